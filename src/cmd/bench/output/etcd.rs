//! The output of etcd's `benchmark`, which scripts parse, and its files for perfdash.

use std::{env, fs, path::PathBuf};

use anyhow::Context;
use quorate_bench::{Distribution, Report, SLOTS_PER_SECOND, Slot, rounded};
use quorate_client::gotext::format_duration;
use serde_json::json;

use crate::cmd::bench::{flags::Shared, output::text::of_hash_check};

const PERCENTILES: [f64; 8] = [10.0, 25.0, 50.0, 75.0, 90.0, 95.0, 99.0, 99.9];
const HISTOGRAM_STEPS: usize = 10;
const BAR_MAX: u64 = 40;

/// The flags that change a summary.
#[derive(Clone, Copy)]
struct Style {
    /// Numbers have all their digits.
    precise: bool,
    /// A line for each second follows.
    sample: bool,
}

/// One summary in the output of a verb.
struct Block<'a> {
    /// The name for perfdash.
    name: &'a str,
    heading: String,
    distribution: &'a Distribution,
}

/// Returns the output for one run, and writes the files for perfdash if the flags ask for them.
pub(crate) fn text(report: &Report, flags: &Shared) -> anyhow::Result<String> {
    let operation = report.operation.as_str();
    let mut out = match (operation, report.variant) {
        ("range" | "txn-mixed", Some(consistency)) => format!("bench with {consistency} range\n"),
        _ => String::new(),
    };
    if flags.report_perfdash {
        out += &write_perfdash(report)?;
    }
    let style = Style {
        precise: flags.precise,
        sample: flags.sample,
    };
    for block in blocks(report) {
        out += &block.heading;
        out += &summary(block.distribution, style);
        if matches!(operation, "put" | "txn" | "txn-mixed") {
            out.push('\n');
        }
    }
    // The puts of `watch` have no summary, but their errors must not be hidden.
    if operation == "watch"
        && let [_, puts] = &report.parts[..]
    {
        out += &errors(&puts.distribution);
    }
    if let Some(hashkv) = &report.hashkv {
        out += &of_hash_check(hashkv);
    }
    Ok(out)
}

/// Writes a file for each summary. Returns lines with their paths.
pub(crate) fn write_perfdash(report: &Report) -> anyhow::Result<String> {
    let directory = PathBuf::from(
        env::var_os("ARTIFACTS")
            .filter(|name| !name.is_empty())
            .unwrap_or_else(|| "_artifacts".into()),
    );
    let mut out = String::new();
    for Block {
        name, distribution, ..
    } in blocks(report)
    {
        let [_, _, p50, _, p90, _, p99, _] =
            percentiles(distribution).map(|seconds| rounded(seconds * 1e3, 4));
        let data = json!({ "Perc50": p50, "Perc90": p90, "Perc99": p99 });
        let item =
            json!({ "data": data, "labels": { "Operation": name.to_uppercase() }, "unit": "ms" });
        let content = format!("{:#}", json!({ "version": "v1", "dataItems": [item] }));
        let path = directory.join(format!(
            "EtcdAPI_benchmark_{name}_{:.0}.json",
            jiff::Timestamp::now()
        ));
        let written = fs::create_dir_all(&directory).and_then(|()| fs::write(&path, content));
        written.with_context(|| format!("cannot write {}", path.display()))?;
        out += &format!(
            "Successfully created a JSON perf report at {}\n",
            path.display()
        );
    }
    Ok(out)
}

/// Returns the summaries that etcd's tool prints for this load.
fn blocks<'a>(report: &'a Report) -> Vec<Block<'a>> {
    let block = |name: &'a str, heading: &str, distribution: &'a Distribution| Block {
        name,
        heading: heading.to_owned(),
        distribution,
    };
    let whole = &report.distribution;
    match (report.operation.as_str(), &report.parts[..]) {
        ("txn-mixed", [reads, writes]) => vec![
            block(
                "txn-mixed-read",
                &format!("Total Read Ops: {}\nDetails:", reads.figures.requests),
                &reads.distribution,
            ),
            block(
                "txn-mixed-write",
                &format!("Total Write Ops: {}\nDetails:", writes.figures.requests),
                &writes.distribution,
            ),
        ],
        ("watch", [creation, _]) => vec![
            block(
                "watch-make",
                "Watch creation summary:\n",
                &creation.distribution,
            ),
            block("watch-put", "Watch events received summary:\n", whole),
        ],
        ("watch-latency", [puts]) => vec![
            block("watch-latency-put", "\nPut summary:\n", &puts.distribution),
            block("watch-latency-watch", "\nWatch events summary:\n", whole),
        ],
        ("watch-get", _) => vec![block("watch-get", "Get during watch summary:\n", whole)],
        ("txn", _) => vec![block("txn-put", "", whole)],
        ("lease", _) if report.variant == Some("keep-alive") => {
            vec![block("lease-keepalive", "", whole)]
        }
        ("mvcc-put", _) => vec![block("put", "", whole)],
        (name, _) => vec![block(name, "", whole)],
    }
}

fn summary(distribution: &Distribution, style: Style) -> String {
    let Some(fastest) = distribution.at(0) else {
        return errors(distribution);
    };
    let number = |number: f64| {
        if style.precise {
            all_digits(number)
        } else {
            format!("{number:.4}")
        }
    };
    let mut out = "\nSummary:\n".to_owned();
    for (name, seconds) in [
        ("Total", distribution.elapsed.as_secs_f64()),
        ("Slowest", distribution.slowest()),
        ("Fastest", fastest),
        ("Average", distribution.mean),
        ("Stddev", distribution.stddev),
    ] {
        out += &format!("  {name}:\t{} secs.\n", number(seconds));
    }
    out += &format!(
        "  Requests/sec:\t{}\n\nResponse time histogram:\n",
        number(distribution.per_second())
    );
    out += &histogram(distribution, fastest, &number);

    out += "\nLatency distribution:\n";
    // A latency of zero is recorded as one nanosecond.
    for (percent, seconds) in PERCENTILES
        .into_iter()
        .zip(percentiles(distribution))
        .filter(|&(_, seconds)| seconds > 1e-9)
    {
        out += &format!("  {percent}% in {} secs.\n", number(seconds));
    }
    if style.sample {
        out += &samples(&distribution.slots);
    }
    out + &errors(distribution)
}

/// Returns the latency of each of [`PERCENTILES`]. As in etcd, each percentile uses a slower
/// request than the one before. Its value is 0 if there is no such request.
fn percentiles(distribution: &Distribution) -> [f64; 8] {
    let mut index = 0;
    PERCENTILES.map(|percent| {
        let per_mille = (percent * 10.0).round() as u64;
        let rank = (distribution.count() * per_mille).div_ceil(1000);
        index = rank.max(index + 1);
        distribution.at(index).unwrap_or(0.0)
    })
}

/// Returns the lines of `--sample`: latencies and throughput for each second.
fn samples(slots: &[Slot]) -> String {
    let mut out = "\nSample in one second (unix latency throughput):\n".to_owned();
    out += "UNIX-SECOND,MIN-LATENCY-MS,AVG-LATENCY-MS,MAX-LATENCY-MS,AVG-THROUGHPUT\n";
    let second = |slot: &Slot| slot.number / SLOTS_PER_SECOND;
    for slot in slots
        .chunk_by(|a, b| second(a) == second(b))
        .map(Slot::join)
    {
        let latencies = [
            slot.fastest,
            slot.sum.div_f64(slot.count.max(1) as f64),
            slot.slowest,
        ]
        .map(format_duration);
        out += &format!("{},{},{}\n", second(&slot), latencies.join(","), slot.count);
    }
    out + "\n"
}

fn errors(distribution: &Distribution) -> String {
    if distribution.errors.is_empty() {
        return String::new();
    }
    let mut out = "\nError distribution:\n".to_owned();
    for (text, count) in &distribution.errors {
        out += &format!("  [{count}]\t{text}\n");
    }
    out
}

/// Formats a number as Go's `%g` does.
fn all_digits(number: f64) -> String {
    let scientific = format!("{number:e}");
    match scientific
        .split_once('e')
        .map(|(digits, exponent)| (digits, exponent.parse::<i32>()))
    {
        Some((digits, Ok(exponent))) if !(-4..6).contains(&exponent) => {
            format!("{digits}e{exponent:+03}")
        }
        _ => number.to_string(),
    }
}

/// Returns a bar for each of equal steps from the fastest to the slowest latency.
fn histogram(distribution: &Distribution, fastest: f64, number: &dyn Fn(f64) -> String) -> String {
    let step = (distribution.slowest() - fastest) / HISTOGRAM_STEPS as f64;
    let bound = |row: usize| {
        if row == HISTOGRAM_STEPS {
            distribution.slowest()
        } else {
            fastest + step * row as f64
        }
    };
    let mut counts = [0; HISTOGRAM_STEPS + 1];
    for &(latency, count) in &distribution.latencies {
        let row = (0..HISTOGRAM_STEPS)
            .take_while(|&row| bound(row) < latency)
            .count();
        counts[row] += count;
    }

    let mut out = String::new();
    let largest = counts.into_iter().fold(1, u64::max);
    for (row, count) in counts.into_iter().enumerate() {
        out += &format!(
            "  {} [{count}]\t|{}\n",
            number(bound(row)),
            "∎".repeat((count * BAR_MAX / largest) as usize)
        );
    }
    out
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn precise_numbers_are_those_of_go() {
        assert_eq!(
            [0.0, 0.000_125, 0.000_012_5, 123_456.5, 1_234_567.5].map(all_digits),
            ["0", "0.000125", "1.25e-05", "123456.5", "1.2345675e+06"]
        );
    }

    #[test]
    fn histogram_and_percentiles_follow_etcd() {
        let latencies = vec![(1.0, 1), (2.5, 2), (11.0, 1)];
        let text = summary(
            &Distribution {
                elapsed: Duration::from_secs(2),
                latencies,
                ..Distribution::default()
            },
            Style {
                precise: true,
                sample: false,
            },
        );
        let half = "∎".repeat(20);
        assert!(
            text.contains(&format!(
                "\t2\n\nResponse time histogram:\n  1 [1]\t|{half}\n  2 [0]\t|\n  3 \
                 [2]\t|{half}{half}\n"
            )),
            "{text}"
        );
        assert!(
            text.ends_with(
                "distribution:\n  10% in 2.5 secs.\n  25% in 2.5 secs.\n  50% in 11 secs.\n"
            ),
            "{text}"
        );
    }

    #[test]
    fn samples_join_the_slots_of_a_second() {
        let slot = |number, count, millis| {
            let latency = Duration::from_millis(millis);
            Slot {
                number,
                count,
                fastest: latency,
                slowest: latency,
                sum: latency,
            }
        };
        let text = samples(&[
            slot(57, 1, 1),
            slot(58, 0, 0),
            slot(59, 1, 3),
            slot(60, 0, 0),
        ]);
        assert!(
            text.ends_with("THROUGHPUT\n5,1ms,2ms,3ms,2\n6,0s,0s,0s,0\n\n"),
            "{text}"
        );
    }
}
