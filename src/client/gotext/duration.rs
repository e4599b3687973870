//! Go's durations: `1h2m3.5s`, `300ms`, `1µs`.

use std::time::Duration;

use super::quote;

/// Nanoseconds of each unit. Both the micro sign and the Greek letter are in use.
const UNITS: [(&str, i128); 8] = [
    ("ns", 1),
    ("us", 1_000),
    ("\u{b5}s", 1_000),
    ("\u{3bc}s", 1_000),
    ("ms", 1_000_000),
    ("s", 1_000_000_000),
    ("m", 60_000_000_000),
    ("h", 3_600_000_000_000),
];

/// Parses a duration. A negative one becomes zero, because its deadline has already passed.
///
/// # Errors
/// As [`parse_nanos`].
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    parse_nanos(text).map(from_nanos)
}

/// Converts nanoseconds. A negative value becomes zero.
pub fn from_nanos(nanos: i64) -> Duration {
    Duration::from_nanos(u64::try_from(nanos).unwrap_or(0))
}

/// Parses a duration into nanoseconds.
///
/// # Errors
/// Go's text for what is wrong.
pub fn parse_nanos(text: &str) -> Result<i64, String> {
    let invalid = || format!("time: invalid duration {}", quote(text.as_bytes()));
    let negative = text.starts_with('-');
    let mut rest = text.strip_prefix(['-', '+']).unwrap_or(text);
    if rest == "0" {
        return Ok(0);
    }
    if rest.is_empty() {
        return Err(invalid());
    }
    let mut total: i128 = 0;
    while !rest.is_empty() {
        let (number, after) = rest.split_at(
            rest.find(|c: char| !c.is_ascii_digit() && c != '.')
                .unwrap_or(rest.len()),
        );
        let (name, next) = after.split_at(
            after
                .find(|c: char| c.is_ascii_digit() || c == '.')
                .unwrap_or(after.len()),
        );
        let (whole, fraction, scale) = split_number(number).ok_or_else(invalid)?;
        if name.is_empty() {
            return Err(format!(
                "time: missing unit in duration {}",
                quote(text.as_bytes())
            ));
        }
        let Some((_, unit)) = UNITS.iter().find(|(unit, _)| *unit == name) else {
            return Err(format!(
                "time: unknown unit {} in duration {}",
                quote(name.as_bytes()),
                quote(text.as_bytes())
            ));
        };
        total = total
            .checked_add(whole * unit + fraction * unit / scale)
            .ok_or_else(invalid)?;
        rest = next;
    }
    i64::try_from(if negative { -total } else { total }).map_err(|_| invalid())
}

/// Splits `1.25` into 1, 25 and 100.
fn split_number(number: &str) -> Option<(i128, i128, i128)> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if (whole.is_empty() && fraction.is_empty()) || fraction.contains('.') {
        return None;
    }
    // An hour has fewer than 10^13 nanoseconds, so digits after the eighteenth have no effect.
    let fraction = &fraction[..fraction.len().min(18)];
    let parse = |digits: &str| {
        if digits.is_empty() {
            Some(0)
        } else {
            digits.parse::<u64>().ok().map(i128::from)
        }
    };
    Some((
        parse(whole)?,
        parse(fraction)?,
        10_i128.pow(fraction.len() as u32),
    ))
}

/// Formats a duration in the largest unit in which it is at least one: `1.5ms`, `2m0.25s`.
pub fn format_duration(duration: Duration) -> String {
    let nanos = duration.as_nanos();
    match nanos {
        0 => "0s".to_owned(),
        1..1_000 => format!("{nanos}ns"),
        1_000..1_000_000 => format!("{}µs", decimal(nanos, 1_000)),
        1_000_000..1_000_000_000 => format!("{}ms", decimal(nanos, 1_000_000)),
        _ => {
            let minutes = nanos / 60_000_000_000;
            let seconds = decimal(nanos % 60_000_000_000, 1_000_000_000);
            match (minutes / 60, minutes % 60) {
                (0, 0) => format!("{seconds}s"),
                (0, minutes) => format!("{minutes}m{seconds}s"),
                (hours, minutes) => format!("{hours}h{minutes}m{seconds}s"),
            }
        }
    }
}

fn decimal(value: u128, unit: u128) -> String {
    let digits = unit.ilog10() as usize;
    let text = format!("{}.{:0digits$}", value / unit, value % unit);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_in_all_units() {
        let cases = [
            ("5s", 5_000),
            ("500ms", 500),
            ("1h2m3.5s", 3_723_500),
            ("1.5h", 5_400_000),
            ("0", 0),
            ("+1m", 60_000),
        ];
        for (text, millis) in cases {
            assert_eq!(
                parse_duration(text),
                Ok(Duration::from_millis(millis)),
                "{text}"
            );
        }
        assert_eq!(parse_duration("1µs"), Ok(Duration::from_micros(1)));
        assert_eq!(parse_duration("-5s"), Ok(Duration::ZERO));
    }

    #[test]
    fn nanoseconds_are_exact_and_signed() {
        let cases = [
            ("9223372036854775807ns", i64::MAX),
            ("-1m30s", -90_000_000_000),
            ("3s1ms2h", 7_203_001_000_000),
            ("1\u{3bc}s", 1_000),
            (".5s", 500_000_000),
            ("5.s", 5_000_000_000),
            ("0.3ns", 0),
            ("-0", 0),
        ];
        for (text, nanos) in cases {
            assert_eq!(parse_nanos(text), Ok(nanos), "{text}");
        }
        for text in [
            "-",
            "s",
            ".s",
            ".",
            "1.2.3s",
            "1 s",
            " 1s",
            "1s ",
            "1e3s",
            "1s-1ms",
            "9223372036854775808ns",
        ] {
            assert!(parse_nanos(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn error_texts_match_go() {
        assert_eq!(
            parse_duration("x"),
            Err(r#"time: invalid duration "x""#.to_owned())
        );
        assert_eq!(
            parse_duration(""),
            Err(r#"time: invalid duration """#.to_owned())
        );
        assert_eq!(
            parse_duration("5"),
            Err(r#"time: missing unit in duration "5""#.to_owned())
        );
        assert_eq!(
            parse_duration("5d"),
            Err(r#"time: unknown unit "d" in duration "5d""#.to_owned())
        );
    }

    #[test]
    fn durations_are_printed_as_go_prints_them() {
        let cases = [
            (0, "0s"),
            (999, "999ns"),
            (1_500, "1.5µs"),
            (1_234_567, "1.234567ms"),
            (1_000_000_000, "1s"),
            (61_250_000_000, "1m1.25s"),
            (3_600_000_000_000, "1h0m0s"),
        ];
        for (nanos, text) in cases {
            assert_eq!(format_duration(Duration::from_nanos(nanos)), text);
        }
    }

    #[test]
    fn printed_durations_can_be_parsed() {
        quorate_testing::mangle::never_panics_on_text(
            &["1h15m30.918s", "100ms", "-1.5h", "0"],
            |text| {
                if let Ok(duration) = parse_duration(text) {
                    assert_eq!(
                        parse_duration(&format_duration(duration)),
                        Ok(duration),
                        "{text}"
                    );
                }
            },
        );
    }
}
