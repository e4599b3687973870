//! `compaction`: removes old history.

use std::ffi::OsString;

use quorate_backup::now;
use quorate_client::{Client, call, gotext::parse_int};
use quorate_command_line::Personality;
use quorate_proto::etcdserverpb::CompactionRequest;
use quorate_tools::reason::Reason;

use super::support::{
    args::time::Time,
    context::Context,
    error::{CliError, Kind},
    key,
    output::row,
    point::{Lookup, Point},
};

/// Compact the history up to a revision or time
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate compaction [options] <revision>")]
pub(crate) struct Args {
    /// Oldest revision or time to keep
    #[arg(value_name = "REVISION", num_args = 0..)]
    args: Vec<OsString>,

    /// Wait until the old revisions are removed from the disk
    #[arg(long)]
    physical: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let [point] = &self.args[..] else {
            return Err(CliError::bad_args("compaction command needs 1 argument"));
        };
        let point = key::text(point);
        let point = match parse_int(&point, 10) {
            Ok(revision) => Ok(Point::Revision(revision)),
            Err(error) if context.personality == Personality::Etcdctl => Err(error.to_string()),
            Err(_) => point.parse(),
        };
        let point =
            point.map_err(|why| CliError::new(Kind::General, why).because(Reason::Usage))?;
        let session = context.session()?;
        let revision = match point {
            Point::Revision(revision) => revision,
            Point::Time(time) => {
                let lookup = earlier_meaning(&session.client, &time).await?;
                let compacted = lookup.found.compact_revision.max(0);
                if lookup.found.revision <= compacted {
                    if !lookup.is_limited_by_compaction() {
                        // This fails if there are older revisions whose times are unknown.
                        lookup.revision()?;
                    }
                    let row = row!["compact_revision" => compacted];
                    return session.output.line_or_row("nothing to compact", row);
                }
                lookup.found.revision
            }
        };
        let request = CompactionRequest {
            revision,
            physical: self.physical,
        };
        call!(session.client, AtMostOnce, kv.compact(request)).await?;
        session.output.line_or_row(
            &format!("compacted revision {revision}"),
            row!["compact_revision" => revision],
        )
    }
}

/// Looks up a time by the clock that gives the earlier one, so that a wrong clock removes no more
/// than was asked for.
async fn earlier_meaning(client: &Client, time: &Time) -> Result<Lookup, CliError> {
    let cluster_now = Lookup::of(client, 0).await?.now();
    let millis = time.millis(cluster_now.min(now()));
    let millis = millis.map_err(CliError::bad_args)?;
    Lookup::of(client, millis).await?.in_past()
}
