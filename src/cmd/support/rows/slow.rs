//! Slow requests.

use jiff::tz::TimeZone;
use quorate_proto::storage::SlowRequest;
use serde_json::{Value, json};

use super::time::{micros_as_seconds, micros_text};
use crate::cmd::support::output::{Cell, Row, row};

/// Describes a request for a reader.
pub(crate) fn short_row(member: &str, request: &SlowRequest, zone: TimeZone) -> Row<'static> {
    let local_time = end_of(request).to_zoned_datetime(zone);
    let method = request.method.rsplit('/').next().unwrap_or_default();
    let slowest_stage = slowest_stage(request);
    let who = if request.user.is_empty() {
        &request.client
    } else {
        &request.user
    };
    let size = request.request_bytes.max(request.response_bytes);
    row![
        "time" => local_time.strftime("%m-%d %T").to_string(),
        "member" => member,
        "took" => micros_text(request.micros),
        "call" => method,
        "key" => Cell::Key(request.key.clone()),
        "size" => Cell::Size(size.cast_signed()),
        "client" => who.as_str(),
        "slowest_stage" => slowest_stage,
    ]
}

/// Describes a request with all its fields.
pub(crate) fn full_row(member: &str, request: SlowRequest) -> Row<'static> {
    let stages: Vec<Value> = request
        .stages
        .iter()
        .map(|stage| json!({"name": stage.name, "seconds": micros_as_seconds(stage.micros)}))
        .collect();
    row![
        "time" => end_of(&request).to_string(),
        "member" => member,
        "seconds" => micros_as_seconds(request.micros),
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
