//! `slow`: shows the last slow requests of all members.

use jiff::tz::TimeZone;
use quorate_tools::activity::clients::slow_requests;

use super::support::{
    client::{each_member, own_call_error},
    context::Context,
    error::{CliError, note},
    rows::slow::{full_row, short_row},
};

/// Show the last slow requests of all members, with their keys, users and stages
///
/// Each member keeps the last 256 gRPC calls that took longer than --warning-unary-request-duration,
/// and reads that took longer than --warning-apply-duration. A restart forgets them. The exit code
/// is 1 if a member does not answer.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// Requests to show; the newest is last
    #[arg(long, value_name = "COUNT", default_value = "20")]
    limit: usize,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let output = context.output()?;
        output.check_rows()?;
        let members = each_member::find(context).await?;
        let listing = slow_requests(&members).await.map_err(own_call_error)?;
        if listing.items.is_empty() && !output.has_layout() {
            note("No slow requests");
        }
        let older = listing.items.len().saturating_sub(self.limit);
        let rows = listing
            .items
            .into_iter()
            .skip(older)
            .map(|(member, request)| {
                if output.has_layout() {
                    full_row(&member, request)
                } else {
                    short_row(&member, &request, TimeZone::system())
                }
            });
        output.rows(&rows.collect::<Vec<_>>())?;
        each_member::report(&listing.problems)
    }
}
