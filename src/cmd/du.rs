//! `du`: shows which prefixes use the space.

use std::ffi::OsString;

use quorate_client::call;
use quorate_proto::storage::{PrefixUsage, UsageRequest};

use super::support::{
    client::own_call_error,
    context::Context,
    error::{CliError, note},
    key,
    rows::keys::usage_row,
};

/// Show keys, bytes and versions by prefix, the largest first
///
/// Bytes are those of keys and values, without compression. Versions include the history.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// Count only the keys with this prefix
    prefix: Option<OsString>,
    /// Levels of paths to show below the prefix
    #[arg(long, value_name = "LEVELS", default_value = "1")]
    depth: u32,
    /// Show the largest keys instead of paths; this visits every key with the prefix
    #[arg(long)]
    keys: bool,
    /// Rows to show besides the total, at most 1000
    #[arg(long, value_name = "COUNT", default_value = "1000", value_parser = clap::value_parser!(u16).range(..=1000))]
    limit: u16,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let session = context.session()?;
        let request = UsageRequest {
            prefix: key::bytes(self.prefix.unwrap_or_default()),
            depth: self.depth,
            by_key: self.keys,
        };
        let mut usage = call!(session.client, Idempotent, storage.usage(request))
            .await
            .map_err(own_call_error)?;
        let limit = usize::from(self.limit);
        if usage.more || usage.paths.len() > limit {
            usage.paths.truncate(limit);
            let what = if self.keys { "keys" } else { "prefixes" };
            note(format_args!(
                "Only the {} largest {what} are shown.",
                usage.paths.len()
            ));
        }
        let total = PrefixUsage {
            prefix: "(total)".into(),
            ..usage.total.unwrap_or_default()
        };
        let paths = usage.paths.iter().chain([&total]);
        let rows: Vec<_> = paths.map(|path| usage_row(path, self.keys)).collect();
        session.output.rows(&rows)
    }
}
