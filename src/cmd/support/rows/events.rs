//! The events of a cluster.

use jiff::tz::TimeZone;
use quorate_proto::history::{ClusterEvent, EventKind};

use super::{
    origin::{Form, millis_in, requester_cells, requester_text, short_time_text},
    time::{seconds_between, seconds_text},
};
use crate::cmd::support::output::{Row, row};

/// The kinds with their names, on which scripts can rely.
pub(crate) const KINDS: [(EventKind, &str); 12] = [
    (EventKind::Election, "election"),
    (EventKind::Member, "member"),
    (EventKind::Start, "start"),
    (EventKind::Maintenance, "maintenance"),
    (EventKind::Auth, "auth"),
    (EventKind::User, "user"),
    (EventKind::Role, "role"),
    (EventKind::Quota, "quota"),
    (EventKind::Alarm, "alarm"),
    (EventKind::Compaction, "compaction"),
    (EventKind::Upgrade, "upgrade"),
    (EventKind::Recovery, "recovery"),
];

/// Returns the name of an event's kind. A newer release may have further ones.
pub(crate) fn kind_name(event: &ClusterEvent) -> &'static str {
    let known = KINDS.iter().find(|(kind, _)| *kind == event.kind());
    known.map_or("other", |(_, name)| name)
}

pub(crate) fn event_row(event: &ClusterEvent, form: Form, zone: &TimeZone) -> Row<'static> {
    let requester = event.requester.as_ref();
    let mut row = row![
        "time" => millis_in(form, event.millis, zone),
        "kind" => kind_name(event),
        "author" => requester_text(requester),
        "event" => event.text.as_str(),
    ];
    if form == Form::Data {
        row.extend(requester_cells(requester));
        row.extend(row!["number" => event.number]);
    }
    row
}

/// Describes an event in one line.
pub(crate) fn event_text(event: &ClusterEvent, zone: &TimeZone) -> String {
    let time = short_time_text(event.millis, zone);
    let author = requester_text(event.requester.as_ref());
    format!("{time} {author}: {}", event.text)
}

/// Replaces each run of compactions by one author with its last, whose text counts the others. A job
/// that compacts often would otherwise fill the screen.
pub(crate) fn fold_compactions(events: &[ClusterEvent]) -> Vec<ClusterEvent> {
    let is_repeated = |one: &ClusterEvent, next: &ClusterEvent| {
        let are_compactions = [one.kind(), next.kind()] == [EventKind::Compaction; 2];
        are_compactions && one.requester == next.requester
    };
    let fold = |run: &[ClusterEvent]| {
        let (last, earlier) = run.split_last().expect("a run is not empty");
        let mut event = last.clone();
        if let Some(first) = earlier.first() {
            let time = seconds_text(seconds_between(first.millis, last.millis));
            event.text = format!("{} ({} more in {time} before)", last.text, earlier.len());
        }
        event
    };
    events.chunk_by(is_repeated).map(fold).collect()
}
