//! Reads a time, as all commands accept it.
//!
//! | form | examples | meaning |
//! |---|---|---|
//! | a duration | `5m`, `1h30m ago`, `2 days ago`, `now` | before the present; a day has 24 hours |
//! | RFC 3339 | `2026-03-01T14:02:59Z`, `2026-03-01 14:02` | local, unless it has a zone |
//! | as people write | `14:02`, `yesterday 2pm`, `1 Mar 14:02 UTC` | see [`super::calendar`] |

use std::str::FromStr;

use jiff::{Span, SpanRelativeTo, Timestamp, civil::DateTime, fmt::temporal::Pieces, tz::TimeZone};
use quorate_backup::{Millis, now};

use super::calendar::{self, ADD_OFFSET, EXPECTED};

/// A time as the user has written it. Its meaning may depend on the present.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Time {
    /// This long before the present.
    Ago(Millis),
    /// A date, a time of day or both.
    Calendar(String),
}

/// Parses a time by the clock of this machine, for data that has no clock, such as a backup.
pub(crate) fn parse_time(text: &str) -> Result<Millis, String> {
    text.parse::<Time>()?.millis(now())
}

impl FromStr for Time {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let time = duration(text).map_or_else(|| Self::Calendar(text.to_owned()), Self::Ago);
        time.millis(now())?;
        Ok(time)
    }
}

impl Time {
    /// Returns the time that is meant in a cluster. A duration counts from the cluster's present.
    /// `14:02` is today if it has passed by either clock, because the user may have read either.
    pub(crate) fn millis_in_cluster(&self, cluster_now: Millis) -> Result<Millis, String> {
        match self {
            Self::Ago(_) => self.millis(cluster_now),
            Self::Calendar(_) => self.millis(cluster_now.max(now())),
        }
    }

    /// Returns the time that is meant when the present is `now`.
    pub(crate) fn millis(&self, now: Millis) -> Result<Millis, String> {
        let millis = match self {
            Self::Ago(millis) => now.saturating_sub(*millis),
            Self::Calendar(text) => {
                let now = Timestamp::from_millisecond(now).map_err(|error| error.to_string())?;
                timestamp(text, now)?.as_millisecond()
            }
        };
        if millis <= 0 {
            return Err("expected a time after 1970".into());
        }
        Ok(millis)
    }
}

/// Parses a duration, with or without "ago". Months and years have no fixed length, and a plus sign
/// would mean the future.
fn duration(text: &str) -> Option<Millis> {
    let text = match text.split_once(' ') {
        None if text == "now" => return Some(0),
        Some(("a" | "an", rest)) => format!("1 {rest}"),
        _ if text.starts_with('+') => return None,
        _ => text.to_owned(),
    };
    // The library would read `14:02:59` as 14 hours and more.
    if text.contains(':') && !text.ends_with("ago") && !text.starts_with('-') {
        return None;
    }
    let span = text.parse::<Span>().ok()?.abs();
    let duration = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    duration.as_millis().try_into().ok()
}

fn timestamp(text: &str, now: Timestamp) -> Result<Timestamp, String> {
    if let Ok(time) = text.parse::<Timestamp>() {
        return Ok(time);
    }
    if let Some(seconds) = text.strip_prefix('@') {
        return Timestamp::strptime("%s%.f", seconds).map_err(|_| EXPECTED.to_owned());
    }
    let Ok(local) = text.parse::<DateTime>() else {
        return calendar::read(text, now, local_zone);
    };
    // RFC 9557 allows the name of a zone in brackets.
    let named = Pieces::parse(text)
        .and_then(|pieces| pieces.to_time_zone())
        .map_err(|_| format!("the time zone in brackets is unknown; {ADD_OFFSET}"))?;
    calendar::unambiguous(local, &named.map_or_else(local_zone, Ok)?)
}

/// Returns the zone of the system, or UTC if the system has no such setting.
fn local_zone() -> Result<TimeZone, String> {
    match TimeZone::try_system() {
        Ok(zone) => Ok(zone),
        Err(_) if std::env::var_os("TZ").is_none() => Ok(TimeZone::UTC),
        Err(_) => Err(format!("the time zone in TZ is unknown; {ADD_OFFSET}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relative_times_lie_in_the_past() {
        let now: Timestamp = "2026-03-01T12:00:00Z".parse().unwrap();
        let minutes_before = |text: &str| {
            let time = text.parse::<Time>().ok()?;
            Some((now.as_millisecond() - time.millis(now.as_millisecond()).ok()?) / 60_000)
        };
        for (text, minutes) in [
            ("now", 0),
            ("20m", 20),
            ("20m ago", 20),
            ("1h30m ago", 90),
            ("an hour ago", 60),
            ("2 days ago", 2880),
            ("-5m", 5),
            ("2026-03-01T11:00:00Z", 60),
            ("@1772362800", 60),
            ("11:00:00Z", 60),
        ] {
            assert_eq!(minutes_before(text), Some(minutes), "{text}");
        }
        let refused = [
            "+20m",
            "in 5m",
            "1 month ago",
            "30000 days ago",
            "ago",
            "",
            "1402",
        ];
        for text in refused {
            assert_eq!(minutes_before(text), None, "{text}");
        }
    }

    #[test]
    fn time_of_day_with_seconds_is_no_duration() {
        assert_eq!("14:02:59".parse(), Ok(Time::Calendar("14:02:59".into())));
    }
}
