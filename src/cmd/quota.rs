//! `quota`: sets, removes and lists prefix quotas.

use std::ffi::OsString;

use bytesize::ByteSize;
use quorate_client::call;
use quorate_proto::storage::{ListQuotasRequest, Quota};

use super::support::{
    client::own_call_error,
    context::Context,
    error::CliError,
    key,
    output::{Cell, Row, row},
};

/// Limit the keys below a prefix
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// Set the limits of a prefix; they replace its earlier limits
    Set {
        /// Prefix of existing keys
        prefix: OsString,
        /// Limit for the names and current values of the keys, such as 500MB or 1GiB
        #[arg(
            long,
            value_name = "SIZE",
            value_parser = parse_size,
            required_unless_present = "keys",
        )]
        bytes: Option<i64>,
        /// Limit for the number of keys
        #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i64).range(1..))]
        keys: Option<i64>,
    },
    /// Remove the limits of a prefix
    Remove {
        /// Prefix with a quota
        prefix: OsString,
    },
    /// List the quotas and their usage
    List,
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let session = context.session()?;
        session.output.check_rows()?;
        let set = async |prefix, keys_max, bytes_max| {
            let quota = Quota {
                prefix: key::bytes(prefix),
                keys_max,
                bytes_max,
                ..Quota::default()
            };
            call!(session.client, AtMostOnce, storage.set_quota(quota)).await
        };
        let reply = match self {
            Self::Set {
                prefix,
                bytes,
                keys,
            } => set(prefix, keys.unwrap_or(0), bytes.unwrap_or(0)).await,
            Self::Remove { prefix } => set(prefix, 0, 0).await,
            Self::List => {
                call!(
                    session.client,
                    Idempotent,
                    storage.list_quotas(ListQuotasRequest {})
                )
                .await
            }
        };
        let quotas = reply.map_err(own_call_error)?.quotas;
        let rows: Vec<_> = quotas.into_iter().map(to_row).collect();
        session.output.rows(&rows)
    }
}

fn parse_size(text: &str) -> Result<i64, String> {
    let bytes = text.parse::<ByteSize>()?.as_u64();
    bytes
        .try_into()
        .ok()
        .filter(|bytes| *bytes > 0)
        .ok_or_else(|| "the size must be above 0 and below 8 EiB".to_owned())
}

fn to_row(quota: Quota) -> Row<'static> {
    row![
        "prefix" => Cell::Key(quota.prefix),
        "keys" => quota.keys,
        "keys_max" => (quota.keys_max != 0).then_some(quota.keys_max),
        "bytes" => Cell::Size(quota.bytes),
        "bytes_max" => if quota.bytes_max == 0 { Cell::NULL } else { Cell::Size(quota.bytes_max) },
    ]
}
