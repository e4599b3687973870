//! `find`: searches keys and values for a text.

use std::ffi::OsString;

use quorate_client::keys::{requests, scan::Scan};
use quorate_proto::etcdserverpb::RangeRequest;
use quorate_tools::keys::search::Pattern;
use quorate_tools::reason::Reason;

use super::support::{
    context::Session,
    error::{CliError, Kind, note},
    key,
    point::Point,
    rows::keys::match_row,
};

/// Search keys and values for a text, also the fields of Kubernetes objects
///
/// A field is searched in the form "spec.containers[0].image: nginx". The command reads all keys
/// with the prefix at one revision, and shows the first match in each. The exit code is 7 if there is
/// none.
#[derive(Debug, clap::Args)]
#[expect(
    rustdoc::broken_intra_doc_links,
    reason = "the brackets are part of the help text"
)]
pub(crate) struct Args {
    /// Text to search for; no character has a special meaning
    text: OsString,
    /// Search only the keys with this prefix
    prefix: Option<OsString>,
    /// Treat upper and lower case as equal, for the letters of ASCII
    #[arg(short, long)]
    ignore_case: bool,
    /// Search only the names of keys, which is much faster
    #[arg(long)]
    keys_only: bool,
    /// End after this number of matches
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Revision or time to read at, 0 for the newest
    #[arg(long, value_name = "REVISION", default_value = "0")]
    rev: Point,
}

impl Args {
    pub(crate) async fn run(self, Session { client, output }: &Session) -> Result<(), CliError> {
        let text = key::bytes(self.text);
        if text.is_empty() {
            return Err(CliError::bad_args(
                "the text to search for must not be empty",
            ));
        }
        let pattern = Pattern::new(&text, self.ignore_case);
        let revision = self.rev.revision(client).await?;
        let request = RangeRequest {
            keys_only: self.keys_only,
            ..requests::with_prefix(&key::bytes(self.prefix.unwrap_or_default()), revision)
        };
        let mut scan = Scan::start(client, request).await?;
        let mut list = output.list();
        let mut matches = 0;
        while Some(matches) != self.limit
            && let Some(kv) = scan.next().await?
        {
            if let Some(found) = pattern.find_in(&kv) {
                list.push(match_row(kv.key, found))?;
                matches += 1;
            }
        }
        list.end()?;
        if matches == 0 {
            note(format_args!("None of {} keys has this text.", scan.count));
            return Err(CliError::already_reported(Kind::Unmet).because(Reason::NotFound));
        }
        Ok(())
    }
}
