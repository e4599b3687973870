//! `quota`: sets, removes and lists the quotas of prefixes and the rates of users.

use std::ffi::OsString;

use bytesize::ByteSize;
use clap::builder::NonEmptyStringValueParser;
use quorate_client::{Client, call};
use quorate_proto::{
    etcdserverpb::{AuthStatusRequest, AuthUserListRequest},
    storage::{ListQuotasRequest, Quota},
};

use super::support::{
    client::own_call_error,
    context::Context,
    error::{CliError, note},
    key,
    output::{Cell, Row, row},
};

/// Limit the keys below a prefix, or the requests of a user
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// Set the limits of a prefix, or the rate of a user; they replace the earlier ones
    ///
    /// A rate counts reads, writes, new leases and new watchers, at each member separately. Requests
    /// above it wait, and fail with "too many requests" if they would miss their deadline. Renewals
    /// and revocations of leases never wait.
    Set {
        #[command(flatten)]
        subject: Subject,
        /// Limit for the names and current values of the keys, such as 500MB or 1GiB
        #[arg(
            long,
            value_name = "SIZE",
            value_parser = parse_size,
            required_unless_present_any = ["keys", "rate", "name"],
            conflicts_with = "name",
        )]
        bytes: Option<i64>,
        /// Limit for the number of keys
        #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i64).range(1..), conflicts_with = "name")]
        keys: Option<i64>,
        /// Limit for the user's requests per second
        #[arg(
            long,
            value_name = "COUNT",
            value_parser = clap::value_parser!(u32).range(1..),
            conflicts_with = "prefix",
            required_unless_present = "prefix",
        )]
        rate: Option<u32>,
    },
    /// Remove the limits of a prefix, or the rate of a user
    Remove(Subject),
    /// List the quotas and their usage
    List,
}

#[derive(Clone, Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Subject {
    /// Prefix of keys
    prefix: Option<OsString>,
    /// Name of a user, in place of a prefix
    #[arg(long, value_name = "USER", value_parser = NonEmptyStringValueParser::new())]
    name: Option<String>,
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let session = context.session()?;
        session.output.check_rows()?;
        let client = &session.client;
        let change = match self {
            Self::Set {
                subject,
                bytes,
                keys,
                rate,
            } => Some(Quota {
                keys_max: keys.unwrap_or(0),
                bytes_max: bytes.unwrap_or(0),
                rate_max: rate.unwrap_or(0),
                ..subject.without_limits()
            }),
            Self::Remove(subject) => Some(subject.without_limits()),
            Self::List => None,
        };
        let reply = match change.clone() {
            Some(quota) => call!(client, AtMostOnce, storage.set_quota(quota)).await,
            None => {
                call!(
                    client,
                    Idempotent,
                    storage.list_quotas(ListQuotasRequest {})
                )
                .await
            }
        };
        let quotas = reply.map_err(own_call_error)?.quotas;
        let rows: Vec<_> = quotas.iter().cloned().map(to_row).collect();
        session.output.rows(&rows)?;

        let is_changed = |quota: &&Quota| {
            change
                .as_ref()
                .is_some_and(|it| it.prefix == quota.prefix && it.user == quota.user)
        };
        match quotas.iter().find(is_changed) {
            Some(quota) => warn_if_unused(client, quota).await,
            None => Ok(()),
        }
    }
}

impl Subject {
    fn without_limits(self) -> Quota {
        Quota {
            prefix: key::bytes(self.prefix.unwrap_or_default()),
            user: self.name.unwrap_or_default(),
            ..Quota::default()
        }
    }
}

/// Warns of a quota that limits nothing yet, because its name may be mistyped.
async fn warn_if_unused(client: &Client, quota: &Quota) -> Result<(), CliError> {
    let user = &quota.user;
    if user.is_empty() {
        if quota.keys == 0 {
            note("The quota is set, but no key has this prefix yet.");
        }
        return Ok(());
    }
    let status = call!(client, Idempotent, auth.auth_status(AuthStatusRequest {})).await?;
    let users = call!(client, Idempotent, auth.user_list(AuthUserListRequest {})).await?;
    if !status.enabled {
        note("The rate is set, but has no effect until authentication is enabled.");
    } else if !users.users.contains(user) {
        note(format_args!(
            "The rate is set, but there is no user {user:?} yet."
        ));
    }
    Ok(())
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
    let is_of_prefix = quota.user.is_empty();
    let of_prefix = |cell: Cell| if is_of_prefix { cell } else { Cell::NULL };
    row![
        "prefix" => of_prefix(Cell::Key(quota.prefix)),
        "keys" => of_prefix(quota.keys.into()),
        "keys_max" => (quota.keys_max != 0).then_some(quota.keys_max),
        "bytes" => of_prefix(Cell::Size(quota.bytes)),
        "bytes_max" => if quota.bytes_max == 0 { Cell::NULL } else { Cell::Size(quota.bytes_max) },
        "user" => (!is_of_prefix).then_some(quota.user),
        "rate_max" => (quota.rate_max != 0).then_some(quota.rate_max),
    ]
}
