//! `top`: shows the busiest prefixes and clients of each second.

use std::{cmp::Reverse, collections::BTreeMap};

use console::Term;
use futures_util::future::join_all;
use quorate_client::call;
use quorate_proto::storage::{ActivityRequest, Traffic};

use super::support::{
    client::{endpoints::endpoints, own_call_error},
    context::Context,
    error::{CliError, Kind, note},
    output::{Cell, Row, clear_screen, row},
};

/// Show the busiest prefixes and clients, with their operations and bytes per second
///
/// Each member counts its own clients. A transaction counts as if its compares hold.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// Ask all members of the cluster
    #[arg(long)]
    cluster: bool,
    /// Levels of paths in a prefix
    #[arg(long, value_name = "LEVELS", default_value = "2")]
    depth: u32,
    /// Show single keys instead of prefixes; a range counts for its first key
    #[arg(long, conflicts_with = "depth")]
    keys: bool,
    /// Prefixes and clients to show
    #[arg(long, value_name = "COUNT", default_value = "10")]
    limit: usize,
    /// End after this number of updates
    #[arg(long, value_name = "COUNT")]
    count: Option<u64>,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let endpoints = endpoints(context, self.cluster).await?;
        let clients = endpoints
            .iter()
            .map(|endpoint| context.global.client_of(endpoint))
            .collect::<Result<Vec<_>, _>>()?;
        let request = ActivityRequest {
            millis: 1000,
            depth: self.depth,
            by_key: self.keys,
        };
        let mut is_complete = true;
        for _ in 0..self.count.unwrap_or(u64::MAX) {
            let output = context.output()?;
            let calls = clients
                .iter()
                .map(|client| call!(client, Idempotent, storage.activity(request)));
            let mut replies = Vec::new();
            let mut errors = Vec::new();
            for (endpoint, reply) in endpoints.iter().zip(join_all(calls).await) {
                match reply {
                    Ok(reply) => replies.push(reply),
                    // All endpoints have failed.
                    Err(error) if errors.len() + 1 == endpoints.len() => {
                        return Err(own_call_error(error));
                    }
                    Err(error) => errors.push(format!("{endpoint} is not counted: {error}")),
                }
            }
            let kind = if self.keys { "key" } else { "prefix" };
            let mut rows = self.busiest(kind, replies.iter().flat_map(|reply| &reply.paths));
            rows.extend(self.busiest("client", replies.iter().flat_map(|reply| &reply.clients)));
            if Term::stdout().is_term() && !output.has_layout() {
                clear_screen()?;
                let (height, _) = Term::stdout().size();
                // Two lines are for titles, and one is for the cursor.
                let other_lines = 3 + errors.len();
                rows.truncate(usize::from(height).saturating_sub(other_lines).max(1));
                let title = if rows.is_empty() {
                    "No requests"
                } else {
                    "Requests"
                };
                note(format_args!("{title} in the last second. Ctrl-C ends."));
            }
            output.rows(&rows)?;
            for error in &errors {
                note(error);
            }
            is_complete &= errors.is_empty();
        }
        if is_complete {
            Ok(())
        } else {
            Err(CliError::already_reported(Kind::General))
        }
    }

    /// Adds up the traffic of all members by name. Returns those with the most operations.
    fn busiest<'a>(
        &self,
        kind: &str,
        of_members: impl Iterator<Item = &'a Traffic>,
    ) -> Vec<Row<'static>> {
        let mut sums = BTreeMap::<_, Traffic>::new();
        for traffic in of_members {
            let sum = sums.entry(&traffic.name).or_default();
            sum.reads += traffic.reads;
            sum.writes += traffic.writes;
            sum.read_bytes += traffic.read_bytes;
            sum.written_bytes += traffic.written_bytes;
        }
        let mut sums: Vec<_> = sums.into_iter().collect();
        sums.sort_by_key(|(_, sum)| Reverse(sum.reads + sum.writes));
        let rows = sums.into_iter().take(self.limit).map(|(name, sum)| {
            let name = if name.is_empty() {
                "(no prefix)".into()
            } else {
                name.clone()
            };
            row![
                "kind" => kind,
                "name" => Cell::Key(name),
                "reads" => sum.reads,
                "writes" => sum.writes,
                "read_bytes" => Cell::Size(sum.read_bytes.cast_signed()),
                "written_bytes" => Cell::Size(sum.written_bytes.cast_signed()),
            ]
        });
        rows.collect()
    }
}
