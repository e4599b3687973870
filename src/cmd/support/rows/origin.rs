//! When a change was made, by whom and why.

use jiff::{Timestamp, tz::TimeZone};
use quorate_client::gotext::Hex16;
use quorate_proto::history::{Cause, Origin, Requester};

use crate::cmd::support::output::{Cell, Row, row};

/// Stands for a fact that the cluster has not recorded.
pub(crate) const UNKNOWN: &str = "unknown";

/// Formats a time for a reader. Commands accept this text, and it names the same millisecond.
pub(crate) fn time_text(millis: u64, zone: &TimeZone) -> String {
    let local = zone.to_datetime(timestamp(millis));
    // Daylight saving repeats an hour.
    if zone.to_ambiguous_timestamp(local).is_ambiguous() {
        let zoned = timestamp(millis).to_zoned_datetime(zone.clone());
        return zoned.strftime("%F %T%.3f%:z").to_string();
    }
    local.strftime("%F %T%.3f").to_string()
}

/// Formats a time for programs: RFC 3339 in UTC.
pub(crate) fn time_cell(millis: u64) -> Cell {
    format!("{:.3}", timestamp(millis)).into()
}

/// Describes an author for a reader, such as `alice@10.0.0.7`. A certificate is named unless it
/// repeats the user. `None` is an author that the server has hidden.
pub(crate) fn requester_text(requester: Option<&Requester>) -> String {
    let Some(requester) = requester else {
        return "hidden".into();
    };
    let name = match (&requester.user[..], &requester.certificate[..]) {
        (user, "") => user.to_owned(),
        ("", certificate) => format!("CN={certificate}"),
        (user, certificate) if user == certificate => user.to_owned(),
        (user, certificate) => format!("{user},CN={certificate}"),
    };
    match (&name[..], &requester.address[..]) {
        ("", "") => "cluster".into(),
        (only, "") | ("", only) => only.to_owned(),
        (name, address) => format!("{name}@{address}"),
    }
}

/// Returns the parts of an author for programs. Those that it lacks are null.
pub(crate) fn requester_cells(requester: Option<&Requester>) -> Row<'static> {
    let requester = requester.cloned().unwrap_or_default();
    let unless_empty = |text: String| (!text.is_empty()).then_some(text);
    row![
        "user" => unless_empty(requester.user),
        "certificate" => unless_empty(requester.certificate),
        "address" => unless_empty(requester.address),
    ]
}

/// Returns the name of a cause, on which scripts can rely.
pub(crate) fn cause_name(origin: &Origin) -> &'static str {
    match Cause::try_from(origin.cause) {
        Ok(Cause::Request) => "request",
        Ok(Cause::Transaction) => "transaction",
        Ok(Cause::LeaseExpiry) => "lease expiry",
        Ok(Cause::LeaseRevocation) => "lease revocation",
        Ok(Cause::Undo) => "undo",
        Ok(Cause::NodeExpiry) => "TTL expiry",
        Err(_) => UNKNOWN,
    }
}

/// Describes a cause for a reader, with its lease.
pub(crate) fn cause_text(origin: &Origin) -> String {
    match origin.lease {
        0 => cause_name(origin).to_owned(),
        lease => format!("{} {}", cause_name(origin), Hex16(lease)),
    }
}

fn timestamp(millis: u64) -> Timestamp {
    // Only a time beyond the year 9999 gives the default, which is 1970.
    Timestamp::from_millisecond(millis.cast_signed()).unwrap_or_default()
}
