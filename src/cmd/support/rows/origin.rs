//! When a change was made, by whom and why.

use jiff::{Timestamp, tz::TimeZone};
use quorate_client::gotext::Hex16;
use quorate_proto::history::{Cause, Origin, Requester};

use crate::cmd::support::output::{Cell, Layout, Output, Row, row};

/// Stands for a fact that the cluster has not recorded.
pub(crate) const UNKNOWN: &str = "unknown";

/// For whom an origin is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// A table, which has little space.
    Table,
    /// A pipe without a requested format.
    Plain,
    /// A format for programs, in which an unknown fact is null.
    Data,
}

impl Form {
    pub(crate) fn of(output: &Output) -> Self {
        match output.layout() {
            Layout::Table => Self::Table,
            _ if output.has_layout() => Self::Data,
            _ => Self::Plain,
        }
    }

    fn unknown(self) -> Cell {
        match self {
            Self::Data => Cell::NULL,
            Self::Table | Self::Plain => UNKNOWN.into(),
        }
    }
}

/// Returns the time of an origin.
pub(crate) fn time_in(form: Form, origin: Option<&Origin>, zone: &TimeZone) -> Cell {
    origin.map_or_else(|| form.unknown(), |it| millis_in(form, it.millis, zone))
}

/// Returns a time in milliseconds since 1970.
pub(super) fn millis_in(form: Form, millis: u64, zone: &TimeZone) -> Cell {
    match form {
        Form::Table => short_time_text(millis, zone).into(),
        Form::Plain | Form::Data => time_cell(millis),
    }
}

/// Returns the cells `author` and `cause`.
pub(crate) fn author_cells(form: Form, origin: Option<&Origin>) -> Row<'static> {
    let Some(origin) = origin else {
        return row!["author" => form.unknown(), "cause" => form.unknown()];
    };
    let author = match &origin.requester {
        None if form == Form::Data => Cell::NULL,
        requester => requester_text(requester.as_ref()).into(),
    };
    row!["author" => author, "cause" => cause_name(origin)]
}

/// Returns the further cells for programs: the parts of the author, and the lease of the cause.
pub(crate) fn detail_cells(origin: Option<&Origin>) -> Row<'static> {
    let mut row = requester_cells(origin.and_then(|it| it.requester.as_ref()));
    row.push(("ended_lease", Cell::lease(origin.map_or(0, |it| it.lease))));
    row
}

/// Describes an origin in a phrase, such as `at 14:02:59.123 by alice@10.0.0.7 (request)`.
pub(crate) fn origin_text(origin: &Origin, zone: &TimeZone) -> String {
    let time = short_time_text(origin.millis, zone);
    let cause = cause_text(origin);
    match &origin.requester {
        None => format!("at {time} ({cause})"),
        requester => format!(
            "at {time} by {} ({cause})",
            requester_text(requester.as_ref())
        ),
    }
}

/// Like [`time_text`], without the date of today.
pub(super) fn short_time_text(millis: u64, zone: &TimeZone) -> String {
    let text = time_text(millis, zone);
    let today = format!("{} ", zone.to_datetime(Timestamp::now()).date());
    text.strip_prefix(&today).unwrap_or(&text).to_owned()
}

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

/// Whether a name is a part of an author, or the whole as the list shows it.
pub(crate) fn is_named(requester: &Requester, name: &str) -> bool {
    let certificate = name.strip_prefix("CN=").unwrap_or(name);
    requester.user == name
        || requester.address == name
        || (requester.certificate == certificate && !certificate.is_empty())
        || requester_text(Some(requester)) == name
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
