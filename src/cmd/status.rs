//! `status`: one page about the cluster, optionally kept up to date.

use std::{
    io::{self, IsTerminal},
    time::{Duration, Instant},
};

use console::{Color, style};
use quorate_client::gotext::{format_duration, parse_duration};
use quorate_tools::cluster::{
    overview,
    status::StatusCollector,
    view::{MemberStatus, MemberView, View},
};

use super::support::{
    context::Context,
    error::{CliError, Kind, note},
    output::{self, Cell, Row, row},
    signals::Signals,
};

/// Default timeout while watching, so that a silent member does not stall the page.
const WATCH_TIMEOUT: Duration = Duration::from_secs(2);
const INTERVAL_MIN: Duration = Duration::from_millis(100);

/// Show the members of the cluster with their roles, lag and sizes
///
/// Without --watch, the exit code is 1 if the cluster has no quorum.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate status [options]")]
pub(crate) struct Args {
    /// Keep the page up to date until Ctrl-C
    #[arg(long)]
    watch: bool,

    /// Pause between updates, at least 100ms
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = parse_duration)]
    interval: Duration,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        context.output()?.check_rows()?;
        let mut context = Context {
            global: context.global.clone().with_password("Password: ")?,
            ..context.clone()
        };
        if self.watch && context.global.fails_fast {
            context.global.command_timeout = WATCH_TIMEOUT;
        }
        let mut collector = StatusCollector::new(context.global.client()?);
        let view = overview::view(&mut collector).await?;
        if !self.watch {
            print_page(&context, &view, None)?;
            return if overview::has_quorum(&view) {
                Ok(())
            } else {
                Err(CliError::already_reported(Kind::General))
            };
        }
        let mut signals = Signals::listen()?;
        tokio::select! {
            failure = self.follow(&context, collector, view) => failure,
            () = signals.wait() => Ok(()),
        }
    }

    /// Prints the page after each interval. Returns only if the output fails.
    async fn follow(
        &self,
        context: &Context,
        mut collector: StatusCollector,
        first: View,
    ) -> Result<(), CliError> {
        let interval = self.interval.max(INTERVAL_MIN);
        let is_page = !context.output()?.has_layout();
        let mut latest = Ok::<_, CliError>(first);
        let mut before = None::<(i64, Instant)>;
        loop {
            if is_page {
                if io::stdout().is_terminal() {
                    output::clear_screen()?;
                }
                let title = format!(
                    "{}, every {}; Ctrl-C ends",
                    jiff::Zoned::now().strftime("%T"),
                    format_duration(interval)
                );
                output::line(&style(title).dim().to_string())?;
            }
            match &latest {
                Ok(view) => {
                    let now = revision(view);
                    let rate = before.zip(now).map(|((old, at), new)| {
                        (new - old).max(0) as f64 / at.elapsed().as_secs_f64()
                    });
                    before = now.map(|revision| (revision, Instant::now()));
                    print_page(context, view, rate)?;
                }
                Err(error) => note(format_args!("No member answers: {error}")),
            }
            tokio::time::sleep(interval).await;
            latest = overview::view(&mut collector).await.map_err(CliError::from);
        }
    }
}

/// The highest revision that a member reports.
fn revision(view: &View) -> Option<i64> {
    view.members
        .iter()
        .filter_map(|member| Some(member.status()?.revision))
        .max()
}

fn print_page(
    context: &Context,
    view: &View,
    writes_per_second: Option<f64>,
) -> Result<(), CliError> {
    let output = context.output()?;
    let mut members: Vec<_> = view.members.iter().collect();
    members.sort_by_key(|member| &member.name);
    let rows: Vec<_> = members
        .iter()
        .map(|member| member_row(view, member, output.has_layout()))
        .collect();
    if output.has_layout() {
        return output.rows(&rows);
    }
    let problems = members.iter().flat_map(|member| {
        let all = view
            .problem(member)
            .into_iter()
            .chain(view.hidden_faults(member));
        all.map(|problem| format!("{}: {problem}", member.title()))
    });
    let alarms = overview::alarms(view)
        .into_iter()
        .map(|(kind, member)| format!("alarm {kind} of member {member}"));
    let problems: Vec<_> = problems.chain(alarms).collect();
    let tally = view.tally();
    let verdict = if !overview::has_quorum(view) {
        style("No quorum").red()
    } else if problems.is_empty() {
        style("Healthy").green()
    } else {
        style("Degraded").yellow()
    };
    let revision = revision(view)
        .map(|revision| format!("; revision {revision}"))
        .unwrap_or_default();
    let rate = writes_per_second
        .map(|rate| format!(", {rate:.0} writes/s"))
        .unwrap_or_default();
    output::line(&format!("{}: {tally}{revision}{rate}\n", verdict.bold()))?;
    output.rows(&rows)?;
    let releases = overview::releases(view);
    if !releases.is_empty() {
        output::line(&format!("\nRelease: {releases}"))?;
    }
    if let Some(mode) = overview::etcd_mode(view) {
        output::line(&format!("\nIn {mode}."))?;
    }
    if problems.is_empty() {
        Ok(())
    } else {
        output::line(&format!(
            "\n{}\nRun `quorate doctor` for remedies.",
            problems.join("\n")
        ))
    }
}

/// Describes a member. Without details, the row fits 80 columns.
fn member_row(view: &View, member: &MemberView, with_details: bool) -> Row<'static> {
    let status = member.status();
    let role = view.role(member);
    let colour = if view.is_healthy(member) {
        Color::Green
    } else {
        Color::Red
    };
    let size = |bytes: Option<i64>| bytes.map_or(Cell::NULL, Cell::Size);
    let mut row = row![
        "name" => member.name.as_str(),
        "id" => Cell::member(member.id),
        "role" => Cell::Coloured(colour, role.to_owned()),
        "version" => status.map(|status| status.version.as_str()),
        "term" => status.map(|status| status.term),
        "lag" => view.lag(member),
        "size" => size(status.map(|status| status.db_size)),
        "in_use" => size(status.map(|status| status.db_size_in_use)),
    ];
    if with_details {
        row.extend(row![
            "revision" => status.map(|status| status.revision),
            "endpoint" => status.map(|status| status.endpoint.as_str()),
            "errors" => status.map(|status| status.errors.clone()),
            "runs" => status.map(MemberStatus::program),
            "release" => status.map(|status| status.release.as_str()),
            "etcd_mode" => status.map(|status| status.etcd_mode.is_some()),
            "hidden_faults" => view.hidden_faults(member),
            "problem" => view.problem(member),
        ]);
    }
    row
}
