//! `slow`: shows the last slow requests of all members.

use std::time::Duration;

use quorate_client::call;
use quorate_proto::storage::{SlowRequest, SlowRequestsRequest};
use serde_json::{Value, json};

use super::support::{
    client::each_member::ask_each_member,
    context::Context,
    error::{CliError, note},
    output::{Cell, Row, row},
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
        let replies = ask_each_member(context, |client| {
            Box::pin(async move {
                call!(
                    client,
                    Idempotent,
                    storage.slow_requests(SlowRequestsRequest {})
                )
                .await
            })
        })
        .await?;
        let mut requests = Vec::new();
        for (member, reply) in &replies.received {
            requests.extend(reply.requests.iter().map(|one| (member, one.clone())));
        }
        if requests.is_empty() && !output.has_layout() {
            note("No slow requests");
        }
        requests.sort_by_key(|(_, request)| request.end_millis);
        let newest = requests.split_off(requests.len().saturating_sub(self.limit));
        let rows = newest.into_iter().map(|(member, request)| {
            if output.has_layout() {
                full_row(member, request)
            } else {
                short_row(member, request)
            }
        });
        output.rows(&rows.collect::<Vec<_>>())?;
        replies.finish()
    }
}

/// Describes a request for a reader.
fn short_row(member: &str, request: SlowRequest) -> Row<'static> {
    let local_time = end_of(&request).to_zoned(jiff::tz::TimeZone::system());
    let method = request.method.rsplit('/').next().unwrap_or_default();
    let slowest_stage = slowest_stage(&request).to_owned();
    let who = if request.user.is_empty() {
        &request.client
    } else {
        &request.user
    };
    let size = request.request_bytes.max(request.response_bytes);
    row![
        "time" => local_time.strftime("%m-%d %T").to_string(),
        "member" => member,
        "took" => format!("{:.1?}", Duration::from_micros(request.micros)),
        "call" => method,
        "key" => Cell::Key(request.key.clone()),
        "size" => Cell::Size(size.cast_signed()),
        "client" => who.as_str(),
        "slowest_stage" => slowest_stage,
    ]
}

/// Describes a request with all its fields.
fn full_row(member: &str, request: SlowRequest) -> Row<'static> {
    let seconds = |micros: u64| Duration::from_micros(micros).as_secs_f64();
    let stages: Vec<Value> = request
        .stages
        .iter()
        .map(|stage| json!({"name": stage.name, "seconds": seconds(stage.micros)}))
        .collect();
    row![
        "time" => end_of(&request).to_string(),
        "member" => member,
        "seconds" => seconds(request.micros),
        "slowest_stage" => slowest_stage(&request),
        "method" => request.method,
        "code" => request.code,
        "key" => Cell::Key(request.key),
        "range_end" => Cell::Key(request.range_end),
        "user" => request.user,
        "client" => request.client,
        "request_bytes" => Cell::Size(request.request_bytes.cast_signed()),
        "response_bytes" => Cell::Size(request.response_bytes.cast_signed()),
        "stages" => stages,
    ]
}

fn end_of(request: &SlowRequest) -> jiff::Timestamp {
    // Only a clock beyond the year 9999 gives the default, which is 1970.
    jiff::Timestamp::from_millisecond(request.end_millis.cast_signed()).unwrap_or_default()
}

fn slowest_stage(request: &SlowRequest) -> &str {
    let slowest = request.stages.iter().max_by_key(|stage| stage.micros);
    slowest.map_or("", |stage| &stage.name)
}
