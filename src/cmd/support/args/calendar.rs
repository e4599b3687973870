//! Reads dates and times of day as people write them, such as `yesterday 2pm` or `1 Mar 14:02 UTC`.
//!
//! Without a year, a text means the latest such time that has passed. Without a time of day, it means
//! the start of the day. A text with two meanings is refused.

use std::iter::successors;

use jiff::{
    Timestamp,
    civil::{Date, DateTime, Time, Weekday},
    fmt::strtime::{self, BrokenDownTime},
    tz::{AmbiguousOffset, TimeZone},
};

pub(super) const EXPECTED: &str = "expected a time, such as 14:02, 20m, \"yesterday 14:02\" or \
    2026-03-01T14:02:59Z";
pub(super) const ADD_OFFSET: &str = "add an offset, as in 2026-03-01T15:02:59+01:00";

/// Leap years can be eight years apart.
const DAYS_BACK_MAX: usize = 8 * 366;
const CLOCKS: [&str; 5] = ["%H:%M", "%H:%M:%S%.f", "%I%p", "%I:%M%p", "%I:%M:%S%p"];
const OFFSETS: [&str; 3] = ["%:z", "%z", "%:::z"];
/// The orders of a date's parts. All are tried, to find a second meaning. Two numbers alone are
/// no date, because `14.02` may be a time of day.
const DATES: [&str; 11] = [
    "%Y %m %d", "%d %m %Y", "%m %d %Y", "%d %b %Y", "%d %B %Y", "%b %d %Y", "%B %d %Y", "%d %b",
    "%d %B", "%b %d", "%B %d",
];

/// The parts of a text.
#[derive(Default)]
struct Parts {
    clock: Option<Time>,
    zone: Option<TimeZone>,
    weekday: Option<Weekday>,
    /// The remaining words, in lower case.
    date: Vec<String>,
}

/// The day that a text names.
#[derive(Clone, Copy, PartialEq)]
enum Day {
    Any,
    InAnyYear { month: i8, day: i8 },
    Exact(Date),
}

/// Returns the time that a text means. `local_zone` is called only if the text names no zone.
pub(super) fn read(
    text: &str,
    now: Timestamp,
    local_zone: impl FnOnce() -> Result<TimeZone, String>,
) -> Result<Timestamp, String> {
    let parts = Parts::of(text).ok_or(EXPECTED)?;
    let zone = parts.zone.clone().map_or_else(local_zone, Ok)?;
    let today = zone.to_datetime(now).date();
    let day = match &parts.date.join(" ")[..] {
        "" => Day::Any,
        "today" => Day::Exact(today),
        "yesterday" => Day::Exact(today.yesterday().map_err(|_| EXPECTED)?),
        date => Day::of(date)?,
    };
    let has_weekday = |date: &Date| parts.weekday.is_none_or(|it| it == date.weekday());
    let clock = parts.clock.unwrap_or(Time::midnight());
    if let Day::Exact(date) = day {
        if !has_weekday(&date) {
            return Err(format!("{date} is a {}", date.strftime("%A")));
        }
        return unambiguous(date.to_datetime(clock), &zone);
    }
    let dates = successors(Some(today), |date| date.yesterday().ok()).take(DAYS_BACK_MAX);
    for date in dates.filter(|date| day.includes(*date) && has_weekday(date)) {
        if let Some(time) = if_passed(date.to_datetime(clock), &zone, now)? {
            return Ok(time);
        }
    }
    Err(EXPECTED.into())
}

/// Converts a local time, unless daylight saving repeats or skips it. Where the clocks change at
/// midnight, the day still has one start.
pub(super) fn unambiguous(local: DateTime, zone: &TimeZone) -> Result<Timestamp, String> {
    let candidates = zone.to_ambiguous_timestamp(local);
    if candidates.is_ambiguous() && local.time() != Time::midnight() {
        return Err(format!(
            "a change of the clocks repeats or skips this time; {ADD_OFFSET}"
        ));
    }
    candidates.compatible().map_err(|error| error.to_string())
}

/// Converts a local time, or returns `None` if it is still to come.
fn if_passed(
    local: DateTime,
    zone: &TimeZone,
    now: Timestamp,
) -> Result<Option<Timestamp>, String> {
    let candidates = zone.to_ambiguous_timestamp(local);
    let first = candidates.compatible().map_err(|error| error.to_string())?;
    if first > now {
        return Ok(None);
    }
    let is_repeated = matches!(candidates.offset(), AmbiguousOffset::Fold { .. });
    if is_repeated && candidates.later().is_ok_and(|second| second > now) {
        return Ok(Some(first));
    }
    unambiguous(local, zone).map(Some)
}

impl Parts {
    /// Returns `None` if a part occurs twice, or the text names neither a day nor a time of day.
    fn of(text: &str) -> Option<Self> {
        let mut parts = Self::default();
        let is_filler = |word: &str| matches!(word, "" | "at" | "on");
        let words = text.split([' ', ',']).filter(|word| !is_filler(word));
        let mut words = words.peekable();
        while let Some(word) = words.next() {
            let half_of_day = words.next_if(|next| ["am", "pm"].contains(&&*next.to_lowercase()));
            let word = format!("{word}{}", half_of_day.unwrap_or_default());
            let is_repeated = if let Some(zone) = zone(&word) {
                parts.zone.replace(zone).is_some()
            } else if let Some((clock, zone)) = clock(&word) {
                let has_two_zones = zone.is_some_and(|zone| parts.zone.replace(zone).is_some());
                parts.clock.replace(clock).is_some() || has_two_zones
            } else if let Some(weekday) = first_match(&["%a", "%A"], &word) {
                parts.weekday.replace(weekday.weekday()?).is_some()
            } else {
                let pieces = word.split(['-', '/', '.']).filter(|it| !it.is_empty());
                parts.date.extend(pieces.map(without_ordinal));
                false
            };
            if is_repeated {
                return None;
            }
        }
        let is_empty = parts.clock.is_none() && parts.weekday.is_none() && parts.date.is_empty();
        (!is_empty).then_some(parts)
    }
}

impl Day {
    /// Reads the parts of a date, which single spaces separate.
    fn of(text: &str) -> Result<Self, String> {
        // The library needs no space between two numbers, and would split `1402`.
        let has_all_parts = |format: &&&str| format.split(' ').count() == text.split(' ').count();
        let readings = DATES.iter().filter(has_all_parts);
        let mut days = readings.filter_map(|format| Self::new(&strtime::parse(format, text).ok()?));
        let first = days.next().ok_or(EXPECTED)?;
        if days.any(|other| other != first) {
            return Err(
                "the day and the month could be either way round; write 2026-03-01 or \"1 Mar\""
                    .into(),
            );
        }
        Ok(first)
    }

    fn new(parsed: &BrokenDownTime) -> Option<Self> {
        let (month, day) = (parsed.month()?, parsed.day()?);
        match parsed.year() {
            None => Some(Self::InAnyYear { month, day }),
            // A year with two digits could be the day as well.
            Some(..1000) => None,
            Some(year) => Date::new(year, month, day).ok().map(Self::Exact),
        }
    }

    fn includes(self, date: Date) -> bool {
        match self {
            Self::Any => true,
            Self::InAnyYear { month, day } => (date.month(), date.day()) == (month, day),
            Self::Exact(exact) => exact == date,
        }
    }
}

/// Reads a time of day, and the zone that may follow it without a space.
fn clock(word: &str) -> Option<(Time, Option<TimeZone>)> {
    let (clock, suffix) = word.split_at(word.find(['+', '-', 'Z', 'z']).unwrap_or(word.len()));
    let zone = match suffix {
        "" => None,
        suffix => Some(zone(suffix)?),
    };
    let time = match clock {
        "noon" => Time::constant(12, 0, 0, 0),
        "midnight" => Time::midnight(),
        clock => first_match(&CLOCKS, clock)?.to_time().ok()?,
    };
    Some((time, zone))
}

/// Reads an offset or the name of a zone. Abbreviations such as `CST` have several meanings.
fn zone(word: &str) -> Option<TimeZone> {
    if ["z", "utc", "gmt"].contains(&&*word.to_lowercase()) {
        return Some(TimeZone::UTC);
    }
    if word.contains('/') {
        return TimeZone::get(word).ok();
    }
    Some(first_match(&OFFSETS, word)?.offset()?.to_time_zone())
}

/// Converts `1st` to `1`, and other words to lower case.
fn without_ordinal(word: &str) -> String {
    let word = word.to_lowercase();
    let ending = word.trim_start_matches(|c: char| c.is_ascii_digit());
    match ending {
        "st" | "nd" | "rd" | "th" => word.replace(ending, ""),
        _ => word,
    }
}

fn first_match(formats: &[&str], text: &str) -> Option<BrokenDownTime> {
    formats
        .iter()
        .find_map(|format| strtime::parse(format, text).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads a text in the zone of Berlin, and returns the time in UTC or the error.
    fn at(now: &str, text: &str) -> String {
        let berlin = || Ok(TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap());
        match read(text, now.parse().unwrap(), berlin) {
            Ok(time) => time.strftime("%F %T%.f").to_string(),
            Err(error) => error,
        }
    }

    #[test]
    fn text_without_a_year_means_the_latest_past_time() {
        // A Wednesday, 14:30 in Berlin.
        let now = "2026-03-04T13:30:00Z";
        for (text, meant) in [
            ("14:02", "2026-03-04 13:02:00"),
            ("14:31", "2026-03-03 13:31:00"),
            ("9:05:07.25", "2026-03-04 08:05:07.25"),
            ("2pm", "2026-03-04 13:00:00"),
            ("2:15 PM", "2026-03-04 13:15:00"),
            ("12am", "2026-03-03 23:00:00"),
            ("14:02Z", "2026-03-03 14:02:00"),
            ("14:02 UTC", "2026-03-03 14:02:00"),
            ("14:02+02:00", "2026-03-04 12:02:00"),
            ("yesterday at noon", "2026-03-03 11:00:00"),
            ("today", "2026-03-03 23:00:00"),
            ("Monday 14:02", "2026-03-02 13:02:00"),
            ("wed 15:00", "2026-02-25 14:00:00"),
            ("March 1st", "2026-02-28 23:00:00"),
            ("24 Dec 18:00", "2025-12-24 17:00:00"),
            ("Feb 29 noon", "2024-02-29 11:00:00"),
            ("1 March 2026, 14:02", "2026-03-01 13:02:00"),
            ("2026/03/01 14:02", "2026-03-01 13:02:00"),
            ("13.02.2026 14:02", "2026-02-13 13:02:00"),
            ("2/13/2026 2pm", "2026-02-13 13:00:00"),
            ("Sun Mar  1 14:02:59 UTC 2026", "2026-03-01 14:02:59"),
            ("Sun, 01 Mar 2026 14:02:59 -0500", "2026-03-01 19:02:59"),
        ] {
            assert_eq!(at(now, text), meant, "{text}");
        }
    }

    #[test]
    fn unclear_text_is_refused() {
        let now = "2026-03-04T13:30:00Z";
        for text in ["01/02/2026", "1.2.2026 14:02"] {
            assert!(at(now, text).contains("either way round"), "{text}");
        }
        for text in [
            "14:02 CST",
            "14:02 15:03",
            "30 Feb",
            "UTC",
            "14.02",
            "14.02.26",
            "1402",
            "25:00",
        ] {
            assert_eq!(at(now, text), EXPECTED, "{text}");
        }
        assert_eq!(at(now, "Mon 1 Mar 2026"), "2026-03-01 is a Sunday");
    }

    #[test]
    fn daylight_saving_never_leads_to_a_guess() {
        // On 25 October 2026, 02:30 in Berlin is both 00:30 and 01:30 in UTC.
        assert_eq!(at("2026-10-25T00:15:00Z", "02:30"), "2026-10-24 00:30:00");
        assert_eq!(at("2026-10-25T01:15:00Z", "02:30"), "2026-10-25 00:30:00");
        assert!(at("2026-10-25T09:00:00Z", "02:30").contains("repeats or skips"));
        assert_eq!(at("2026-10-25T09:00:00Z", "14:02"), "2026-10-24 12:02:00");
        // On 29 March 2026 it does not exist.
        assert!(at("2026-03-29T09:00:00Z", "02:30").contains("repeats or skips"));
    }
}
