//! `quorate-sim`: searches for bugs in simulated clusters under faults.

#![expect(clippy::disallowed_methods, reason = "a search reports its duration")]

use std::{
    collections::BTreeSet,
    io::{self, Write},
    process::ExitCode,
    sync::{
        atomic::{AtomicBool, AtomicU64, Ordering},
        mpsc,
    },
    thread,
    time::{Duration, Instant},
};

use clap::Parser;
use indicatif::{ProgressBar, ProgressStyle};
// Linking this crate sets the allocator.
use quorate_allocator as _;
use quorate_sim::{Options, Report, Scenario, Simulator, faults};

/// Limit of the runs that search for a smaller example of the same bug.
const SHRINK_RUNS: usize = 60;

/// Simulate whole clusters under faults and check what their clients see
///
/// Each seed is one run: members, clients, network, disks and clocks on one thread, in simulated
/// time. A failing run is minimized and printed with the command that reproduces it. The exit code
/// is then 1.
#[derive(Parser, Debug)]
#[command(name = "quorate-sim")]
struct Cli {
    /// Run only this seed
    #[arg(long, conflicts_with_all = ["seeds", "first_seed"])]
    seed: Option<u64>,
    /// Run this many seeds
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// First seed to run
    #[arg(long, default_value_t = 0)]
    first_seed: u64,
    /// Begin no new run after this many seconds
    #[arg(long, value_name = "SECONDS")]
    time: Option<u64>,
    /// Number of parallel runs; by default the number of processors
    #[arg(long)]
    jobs: Option<usize>,
    /// Continue after a failing run
    #[arg(long)]
    keep_going: bool,
    /// Members of each cluster; derived from the seed if not given
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=7))]
    members: Option<u64>,
    /// Seconds of simulated time in which faults happen; derived from the seed if not given
    #[arg(long)]
    fault_secs: Option<u64>,
    /// Scenario to run, such as the conditions of a known etcd bug
    #[arg(long)]
    scenario: Option<Scenario>,
    /// Kinds of faults to disable
    #[arg(long, value_delimiter = ',', value_name = "KIND")]
    without: Vec<faults::Kind>,
    /// Inject at most this many faults
    #[arg(long)]
    faults: Option<usize>,
    /// Use at most this many clients
    #[arg(long)]
    clients: Option<usize>,
    /// Print every event of the run
    #[arg(long, requires = "seed")]
    trace: bool,
}

/// Exits with 1 if a run has found something, and with 2 if the search has failed.
fn main() -> ExitCode {
    match Cli::parse().search() {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("Error: {error}");
            ExitCode::from(2)
        }
    }
}

impl Cli {
    fn options(&self, seed: u64) -> Options {
        Options {
            seed,
            members: self.members.map(|members| members as usize),
            fault_secs: self.fault_secs,
            without: self.without.iter().copied().collect::<BTreeSet<_>>(),
            faults_max: self.faults,
            clients_max: self.clients,
            scenario: self.scenario,
            trace: self.trace,
        }
    }

    /// Runs the seeds. Returns whether no run had findings.
    fn search(&self) -> io::Result<bool> {
        if let Some(seed) = self.seed {
            let report = Simulator::default().run(&self.options(seed));
            if let Some(trace) = &report.trace {
                line(trace.trim_end())?;
            }
            print(&report)?;
            return Ok(report.findings.is_empty());
        }
        self.search_seeds()
    }

    fn search_seeds(&self) -> io::Result<bool> {
        let begun = Instant::now();
        let processors = thread::available_parallelism().map_or(1, usize::from);
        let jobs = self.jobs.unwrap_or(processors).clamp(1, 256);
        let last = self.first_seed.saturating_add(self.seeds);
        let next = AtomicU64::new(self.first_seed);
        let stop = AtomicBool::new(false);
        let limit = self.time.map(Duration::from_secs);
        let (reports, finished) = mpsc::sync_channel(jobs * 2);
        let bar = ProgressBar::new(self.seeds);
        bar.set_style(
            ProgressStyle::with_template("{pos}/{len} runs {wide_bar} {eta}")
                .expect("a valid template"),
        );
        let mut totals = Totals::default();
        let mut bad = Vec::new();
        thread::scope(|scope| {
            for _ in 0..jobs {
                let reports = reports.clone();
                let next = &next;
                let stop = &stop;
                scope.spawn(move || {
                    let simulator = Simulator::default();
                    while !stop.load(Ordering::Relaxed)
                        && limit.is_none_or(|limit| begun.elapsed() < limit)
                    {
                        let seed = next.fetch_add(1, Ordering::Relaxed);
                        if seed >= last {
                            return;
                        }
                        let report = simulator.run(&self.options(seed));
                        // The receiver is gone when the search has ended.
                        if reports.send(report).is_err() {
                            return;
                        }
                    }
                });
            }
            drop(reports);
            for report in finished {
                bar.inc(1);
                totals.add(&report);
                if !report.findings.is_empty() {
                    if !self.keep_going {
                        stop.store(true, Ordering::Relaxed);
                    }
                    bad.push(report);
                }
            }
        });
        bar.finish_and_clear();
        bad.sort_by_key(|report| report.options.seed);
        let simulator = Simulator::default();
        for report in &bad {
            print(&simulator.shrink(report, SHRINK_RUNS))?;
        }
        let real = begun.elapsed().as_secs_f64();
        let hours = totals.simulated_secs / 3600.0;
        line(&format!(
            "{} runs, {} with findings; {:.1} simulated hours in {real:.0} s ({:.1} hours a minute); {} calls, {} revisions, {} \
             watch events, {} faults, {} elections, {} starts, {} snapshots received; {} keys undecided by the linearizability checker",
            totals.runs,
            bad.len(),
            hours,
            hours / real * 60.0,
            totals.operations,
            totals.revisions,
            totals.watch_events,
            totals.faults,
            totals.elections,
            totals.starts,
            totals.installs,
            totals.undecided,
        ))?;
        if totals.runs == 0 {
            return Err(io::Error::other("no seed was run; raise --seeds or --time"));
        }
        Ok(bad.is_empty())
    }
}

#[derive(Default)]
struct Totals {
    runs: u64,
    simulated_secs: f64,
    operations: usize,
    revisions: usize,
    watch_events: usize,
    faults: usize,
    elections: u64,
    starts: u64,
    installs: u64,
    undecided: usize,
}

impl Totals {
    fn add(&mut self, report: &Report) {
        self.runs += 1;
        self.simulated_secs += report.simulated_nanos as f64 / 1e9;
        self.operations += report.operations;
        self.revisions += report.revisions;
        self.watch_events += report.watch_events;
        self.faults += report.faults.len();
        self.elections += report.elections;
        self.starts += report.starts;
        self.installs += report.installs;
        self.undecided += report.undecided.len();
    }
}

fn print(report: &Report) -> io::Result<()> {
    line(&format!(
        "seed {}: {} members, {:.1} simulated seconds, {} events, {} calls, {} revisions, trace {:016x}",
        report.options.seed,
        report.members,
        report.simulated_nanos as f64 / 1e9,
        report.events,
        report.operations,
        report.revisions,
        report.trace_hash,
    ))?;
    for (when, fault) in &report.faults {
        line(&format!("  at {:.6} s: {fault}", *when as f64 / 1e9))?;
    }
    for open in &report.undecided {
        line(&format!("  undecided: {open}"))?;
    }
    if report.findings.is_empty() {
        return line("  nothing is wrong");
    }
    for finding in &report.findings {
        line(&format!("  FOUND {finding}"))?;
    }
    line(&format!("  again with: {}", report.options.command()))
}

fn line(text: &str) -> io::Result<()> {
    writeln!(io::stdout(), "{text}")
}
