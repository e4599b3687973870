//! Prints the table in Markdown, with the worst rows first.

use crate::{plan::Run, process::Cost, setup::Side};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Size {
    Small,
    Large,
}

#[derive(Default)]
pub(crate) struct Report {
    rows: Vec<Row>,
    failures: Vec<(Side, String)>,
}

struct Row {
    name: String,
    interface: String,
    baseline: Baseline,
    /// The cost in each round.
    costs: Vec<((Side, Size), Cost)>,
}

#[derive(PartialEq, Eq)]
enum Baseline {
    Etcd,
    DefaultFormat,
    /// The row with this name, over gRPC or in the default format.
    Row(String),
}

/// The figures of a row. Ratios are those of the larger size, and NaN if a cost is unknown.
struct Line<'a> {
    row: &'a Row,
    millis: f64,
    megabytes: f64,
    growth: f64,
    cpu_ratio: f64,
    peak_ratio: f64,
    format_ratio: f64,
}

impl Report {
    pub(crate) fn add(&mut self, name: String, run: &Run, of: (Side, Size), cost: Cost) {
        let interface = run.interface.name();
        let is_same = |row: &&mut Row| row.name == name && row.interface == interface;
        if let Some(row) = self.rows.iter_mut().find(is_same) {
            row.costs.push((of, cost));
            return;
        }
        let baseline = match &run.group.baseline {
            _ if run.has_counterpart() => Baseline::Etcd,
            Some(row) if !interface.starts_with('-') => {
                Baseline::Row(row.replace("{shape}", run.shape))
            }
            _ => Baseline::DefaultFormat,
        };
        self.rows.push(Row {
            name,
            interface: interface.to_owned(),
            baseline,
            costs: vec![(of, cost)],
        });
    }

    pub(crate) fn add_failure(&mut self, run: &Run, side: Side, error: &anyhow::Error) {
        let text = format!("{}: {error:#}", run.title());
        eprintln!("failed: {text}");
        self.failures.push((side, text));
    }

    /// Whether Quorate has failed. etcd's proxy lacks some methods.
    pub(crate) fn has_failures(&self) -> bool {
        self.failures.iter().any(|(side, _)| *side == Side::Quorate)
    }

    pub(crate) fn print(&self) {
        let mut lines: Vec<_> = self.rows.iter().map(|row| self.line(row)).collect();
        lines.sort_by(|a, b| b.cpu_ratio.total_cmp(&a.cpu_ratio));
        let (of_etcd, others): (Vec<_>, Vec<_>) = lines
            .iter()
            .partition(|line| line.row.baseline == Baseline::Etcd && !line.cpu_ratio.is_nan());

        let within = |limit| of_etcd.iter().filter(|it| it.cpu_ratio <= limit).count();
        let worst = |figure: fn(&Line<'_>) -> f64| lines.iter().map(figure).fold(0.0, f64::max);
        println!(
            "Of {} rows with a counterpart in etcd, {} need at most half of its CPU time, and {} \
             need more than etcd. A format costs at most {:.1} times the default one. Ten times \
             the data costs at most {:.1} times the CPU time.",
            of_etcd.len(),
            within(0.5),
            of_etcd.len() - within(1.0),
            worst(|line| line.format_ratio),
            worst(|line| line.growth),
        );
        print_table(&of_etcd);
        print_table(&others);
        for (side, text) in &self.failures {
            println!("\n{side:?} has failed in {text}");
        }
    }

    fn line<'a>(&self, row: &'a Row) -> Line<'a> {
        let large = (Side::Quorate, Size::Large);
        let plain = |name: &str| {
            let is_plain =
                |it: &&Row| it.name == name && ["gRPC", "default"].contains(&&*it.interface);
            let found = self.rows.iter().find(is_plain);
            found.map_or((f64::NAN, f64::NAN), |it| it.figures(large))
        };
        let (millis, megabytes) = row.figures(large);
        let baseline = match &row.baseline {
            Baseline::Etcd => row.figures((Side::Etcd, Size::Large)),
            Baseline::DefaultFormat => plain(&row.name),
            Baseline::Row(name) => plain(name),
        };
        let is_format = row.interface.starts_with('-');
        Line {
            row,
            millis,
            megabytes,
            growth: millis / row.figures((Side::Quorate, Size::Small)).0,
            cpu_ratio: millis / baseline.0,
            peak_ratio: megabytes / baseline.1,
            format_ratio: if is_format {
                millis / plain(&row.name).0
            } else {
                1.0
            },
        }
    }
}

impl Row {
    /// Returns the milliseconds and megabytes of the round with the median CPU time.
    fn figures(&self, of: (Side, Size)) -> (f64, f64) {
        let rounds = self.costs.iter().filter(|(it, _)| *it == of);
        let mut costs: Vec<_> = rounds.map(|(_, cost)| *cost).collect();
        costs.sort_by_key(|cost| cost.cpu);
        costs
            .get(costs.len() / 2)
            .map_or((f64::NAN, f64::NAN), |it| {
                (it.cpu.as_secs_f64() * 1e3, it.peak_bytes as f64 / 1e6)
            })
    }
}

fn print_table(lines: &[&Line<'_>]) {
    println!("\n| row | interface | CPU (ms) | ratio | peak (MB) | ratio | growth | baseline |");
    println!("|---|---|--:|--:|--:|--:|--:|---|");
    for line in lines {
        let baseline = match &line.row.baseline {
            Baseline::Etcd => "etcd",
            Baseline::DefaultFormat => "default format",
            Baseline::Row(name) => name,
        };
        println!(
            "| `{}` | {} | {:.3} | {:.2} | {:.0} | {:.2} | {:.1} | {baseline} |",
            line.row.name,
            line.row.interface,
            line.millis,
            line.cpu_ratio,
            line.megabytes,
            line.peak_ratio,
            line.growth,
        );
    }
}
