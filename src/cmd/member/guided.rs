//! Runs a guided change: fetch the cluster's status, plan the next step, execute it, and repeat
//! until nothing is left to do or the timeout has passed.
//!
//! - No state is kept between runs, so an interruption at any point is harmless. The next run sees
//!   how far the last one came.
//! - A request whose response was lost is not simply sent again. The next status shows whether it
//!   took effect.
//! - stdout gets one message for each change, as the plain commands print it. stderr gets what is
//!   waited for, and the number of votes before each change.

use std::{mem::discriminant, time::Duration};

use quorate_client::{Client, Error as RpcError, gotext::format_duration};
use quorate_platform::StopSignals;
use quorate_proto::{
    MemberKind,
    etcdserverpb::{Member, MemberAddResponse, MemberListResponse},
};
use quorate_tools::reason::Reason;
use quorate_tools::{
    cluster::{
        status::{ClusterStatus, StatusCollector},
        view::View,
    },
    membership::{
        Changed, Goal, Obstacle, Step,
        describe::{self, PlanStep},
        execute,
        failure::{FailureKind, classify},
        plan, view_after,
    },
};
use tokio::time::{Instant, sleep};

use super::{dry_run::print_plan, failures, prefer, with_join};
use crate::cmd::support::{
    client::Patience,
    context::Context,
    error::{CliError, Kind, note},
    output::{Cell, Format, Mode, Output, OutputOptions, Reply, row, unsupported},
};

/// Pause between two status requests while waiting.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Least time between two reports of a wait in which only numbers have changed.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);
/// Attempts to move leadership. After that, the leader is removed while it leads.
const LEADER_MOVES_MAX: u32 = 3;
/// Servers refuse changes until their peer connections are five seconds old. A refusal that lasts
/// this long has another cause than a recent start.
const UNHEALTHY_FOR_SECS: u64 = 15;

/// Stands for a member that was removed earlier, and of which only the name is known.
pub(super) const FORGOTTEN_ID: u64 = 0;

#[derive(Clone, Debug)]
pub(crate) struct Options {
    /// Print the steps without executing them.
    pub dry_run: bool,
    /// Time limit for the whole change, waits included.
    pub timeout: Duration,
    /// The new member's peer URLs as given on the command line.
    pub peer_urls: String,
    /// A member that an earlier run may have removed: its id in hexadecimal, or its name.
    pub possibly_removed: Option<String>,
}

/// Reaches the goal that `make` derives from the first status.
///
/// # Errors
/// Refusals of `make`, of the plan or of the server, and the timeout: exit code 1. Interruption by
/// a signal: 5.
pub(crate) async fn run(
    context: &Context,
    options: Options,
    make: impl FnOnce(&ClusterStatus) -> Result<Goal, CliError>,
) -> Result<(), CliError> {
    let output = context.output()?;
    check_format(&output, options.dry_run)?;
    let mut collector = StatusCollector::new(context.global.client()?)
        .checking_removal_of(options.possibly_removed.clone());
    let deadline = Instant::now() + options.timeout;
    let is_told_to_wait = context.line.has("wait") || context.line.has("timeout");
    let first = first_status(&mut collector, is_told_to_wait.then_some(options.timeout)).await?;
    let goal = make(&first)?;
    with_join::check_before(collector.client(), &first.view, &goal).await?;
    if options.dry_run {
        return dry_run(&output, &first.view, &goal);
    }
    let mut guided = GuidedChange::new(output, collector, goal, options, deadline);
    guided.complete(first).await
}

/// Reaches a goal as one step of a larger command, and reports only on stderr. Returns a client
/// that also knows the other members, because the given one may lead to a removed member.
pub(crate) async fn reach(
    client: Client,
    goal: Goal,
    timeout: Duration,
) -> Result<Client, CliError> {
    let options = Options {
        dry_run: false,
        timeout,
        peer_urls: goal
            .new_member()
            .map_or_default(|new| new.peer_urls.join(",")),
        possibly_removed: None,
    };
    let deadline = Instant::now() + timeout;
    let mut collector = StatusCollector::new(client);
    let first = first_status(&mut collector, Some(timeout)).await?;
    let output = Output::new(Mode::Etcdctl(Format::Simple), OutputOptions::default());
    let mut guided = GuidedChange::new(output, collector, goal, options, deadline);
    guided.prints_notes = true;
    guided.complete(first).await?;
    // This leads the client away from a member that was just removed.
    first_status(&mut guided.collector, Some(timeout)).await?;
    Ok(guided.collector.client().clone())
}

/// Fetches the first status of a command. It must be confirmed by a quorum, because nothing can be
/// changed without one. With `wait`, it is requested again for that time.
pub(crate) async fn first_status(
    collector: &mut StatusCollector,
    wait: Option<Duration>,
) -> Result<ClusterStatus, CliError> {
    let mut patience = Patience::new(wait);
    let error = loop {
        let paused = match collector.fetch(true).await {
            Ok(cluster) => return Ok(cluster),
            Err(error) => patience.pause_after(error).await,
        };
        if let Err(error) = paused {
            break error;
        }
    };
    let timed_out = matches!(error, RpcError::Deadline { .. });
    let cli = CliError::from(error);
    Err(if timed_out && collector.client().last_error().is_none() {
        cli.hint("A member answers, but it has no quorum: see member list --detail")
    } else {
        cli
    })
}

/// Prints the dry run of a change that has one step. `plan` describes it for the present cluster.
pub(crate) async fn print_step(
    context: &Context,
    plan: impl FnOnce(&View) -> Result<PlanStep, CliError>,
) -> Result<(), CliError> {
    let output = context.output()?;
    output.check_rows()?;
    let view = first_status(&mut StatusCollector::new(context.global.client()?), None)
        .await?
        .view;
    print_plan(&output, &[plan(&view)?])
}

/// Refuses formats that cannot print the results, before anything is changed.
fn check_format(output: &Output, dry_run: bool) -> Result<(), CliError> {
    if dry_run {
        return output.check_rows();
    }
    match output.format() {
        Some(Format::Fields) => Err(unsupported("fields")),
        Some(Format::Table) => Err(unsupported("table")),
        _ => Ok(()),
    }
}

fn dry_run(output: &Output, view: &View, goal: &Goal) -> Result<(), CliError> {
    let (steps, refusal) = describe::all_steps(view, goal);
    print_plan(output, &steps)?;
    match refusal {
        None => Ok(()),
        Some(refusal) => Err(failures::explain_obstacle(view, &refusal)),
    }
}

async fn interruption() -> CliError {
    match StopSignals::next().await {
        Ok(()) => CliError::new(Kind::Interrupted, "interrupted").hint(RUN_AGAIN),
        Err(error) => error.into(),
    }
}

const RUN_AGAIN: &str = "Finished steps stay; run the same command again to continue";

struct GuidedChange {
    output: Output,
    /// Whether the changes go to stderr instead of stdout.
    prints_notes: bool,
    collector: StatusCollector,
    goal: Goal,
    options: Options,
    deadline: Instant,
    last_report: Option<Report>,
    leader_moves: u32,
    /// Whether the settings for the first start of the new member have been printed.
    settings_printed: bool,
    /// Whether the last change has been printed.
    printed: bool,
    /// Whether this command has printed the promotion. With `--join`, the leader may be faster.
    has_promoted: bool,
    /// The last transient refusal by a server.
    refusal: Option<Refusal>,
}

/// A line on stderr.
struct Report {
    step: Step,
    text: String,
    at: Instant,
}

struct Refusal {
    text: String,
    /// When the server first gave this text.
    since: Instant,
}

impl GuidedChange {
    fn new(
        output: Output,
        collector: StatusCollector,
        goal: Goal,
        options: Options,
        deadline: Instant,
    ) -> Self {
        Self {
            output,
            prints_notes: false,
            collector,
            goal,
            options,
            deadline,
            last_report: None,
            leader_moves: 0,
            settings_printed: false,
            printed: false,
            has_promoted: false,
            refusal: None,
        }
    }

    /// Takes all steps, and then passes on the preference of a replaced leader.
    async fn complete(&mut self, first: ClusterStatus) -> Result<(), CliError> {
        let old_name = match self.goal {
            Goal::Replace { old, .. } => first.view.get(old).map(|it| it.name.clone()),
            _ => self.options.possibly_removed.clone(),
        };
        let after = tokio::select! {
            result = self.run_steps(first) => result?,
            error = interruption() => return Err(error),
        };
        if let (Some(old), Some(new)) = (old_name, self.goal.new_member())
            && let Err(error) = prefer::pass_on(self.collector.client(), &old, &new.name).await
        {
            note(format_args!(
                "if {old} was a preferred leader, run `quorate member prefer` again: {error}"
            ));
        }
        with_join::report_after(self.collector.client(), &after, &self.goal).await;
        Ok(())
    }

    fn print(&self, reply: Reply<'_>) -> Result<(), CliError> {
        if !self.prints_notes {
            return self.output.print(reply);
        }
        let mut text = Vec::new();
        self.output.write(&mut text, reply)?;
        note(String::from_utf8_lossy(&text).trim_end());
        Ok(())
    }

    /// Plans and takes one step at a time, until the goal is reached. Fails at the deadline or at
    /// an obstacle. After the first step, it waits for a lost quorum to return. Returns the cluster
    /// after the change.
    async fn run_steps(&mut self, first: ClusterStatus) -> Result<View, CliError> {
        let mut cluster = first;
        let mut is_first = true;
        loop {
            let may_move_leader = self.leader_moves < LEADER_MOVES_MAX;
            // After the first step, the command waits for a voter that happens to restart.
            let may_await_quorum = !is_first && Instant::now() < self.deadline;
            match plan(&cluster.view, &self.goal, may_move_leader) {
                Ok(Step::Done) => return self.finish(&cluster).map(|()| cluster.view),
                Ok(step) => {
                    let is_goal_reached = self.take_step(&cluster, step).await?;
                    if is_goal_reached {
                        self.finish(&cluster)?;
                        return Ok(view_after(&cluster.view, &self.goal, step));
                    }
                    if Instant::now() >= self.deadline {
                        return Err(self.timeout_error(&cluster.view, step));
                    }
                }
                Err(obstacle @ Obstacle::QuorumLost { .. }) if may_await_quorum => {
                    self.report_once(Step::AwaitQuorum, obstacle.to_string());
                }
                Err(obstacle) => return Err(failures::explain_obstacle(&cluster.view, &obstacle)),
            }
            is_first = false;
            sleep(POLL_INTERVAL.min(self.deadline.saturating_duration_since(Instant::now()))).await;
            cluster = self.next_status().await?;
        }
    }

    /// Fetches the status, with retries until the deadline.
    async fn next_status(&mut self) -> Result<ClusterStatus, CliError> {
        loop {
            match self.collector.fetch(true).await {
                Ok(cluster) => return Ok(cluster),
                Err(error)
                    if Instant::now() >= self.deadline
                        || classify(&error) == FailureKind::Final =>
                {
                    return Err(CliError::from(error).hint(RUN_AGAIN));
                }
                Err(error) => {
                    self.report_once(
                        Step::AwaitLeader,
                        format!("wait until the cluster answers: {error}"),
                    );
                    sleep(POLL_INTERVAL).await;
                }
            }
        }
    }

    /// Reports and executes a step. Returns whether it has reached the goal.
    async fn take_step(&mut self, cluster: &ClusterStatus, step: Step) -> Result<bool, CliError> {
        let view = &cluster.view;
        self.report_once(step, describe::step(view, &self.goal, step));
        self.print_start_settings(cluster, step)?;
        if matches!(step, Step::MoveLeader { .. }) {
            self.leader_moves += 1;
        }
        match execute(self.collector.client(), view, &self.goal, step).await {
            Ok(Some(changed)) => {
                self.print_change(changed)?;
                self.refusal = None;
                let predicted = view_after(view, &self.goal, step);
                Ok(plan(&predicted, &self.goal, false) == Ok(Step::Done))
            }
            Ok(None) if matches!(step, Step::Activate(_) | Step::Demote(_)) => {
                self.refusal = None;
                Ok(false)
            }
            Ok(None) => Ok(false),
            Err(error) => {
                self.handle_failure(view, step, error)?;
                Ok(false)
            }
        }
    }

    fn print_change(&mut self, changed: Changed) -> Result<(), CliError> {
        self.printed = true;
        let reply = match &changed {
            Changed::Added { name, reply } => {
                self.settings_printed = true;
                Reply::MemberAdd {
                    name,
                    peer_urls: &self.options.peer_urls,
                    reply,
                }
            }
            Changed::Promoted { id, reply } => {
                self.has_promoted = true;
                Reply::MemberPromote { id: *id, reply }
            }
            Changed::Removed { id, reply } => Reply::MemberRemove { id: *id, reply },
        };
        self.print(reply)
    }

    /// Decides whether to continue after a failed step. The next status shows whether it took
    /// effect.
    fn handle_failure(&mut self, view: &View, step: Step, error: RpcError) -> Result<(), CliError> {
        // A leader that does not transfer leadership is removed while it leads.
        if matches!(step, Step::MoveLeader { .. }) {
            note(format_args!("leadership was not moved: {error}"));
            return Ok(());
        }
        self.printed = false;
        let text = error.to_string();
        let earlier = self.refusal.take().filter(|earlier| earlier.text == text);
        let is_new = earlier.is_none();
        if is_new {
            note(format_args!("not yet: {text}"));
        }
        let since = match earlier {
            Some(earlier) => earlier.since,
            None => Instant::now(),
        };
        self.refusal = Some(Refusal { text, since });
        let lasting = since.elapsed() >= Duration::from_secs(UNHEALTHY_FOR_SECS);
        match classify(&error) {
            FailureKind::Transient => Ok(()),
            // The first time, a new status may show which member has these peer URLs. A second such
            // refusal is final.
            FailureKind::StaleView if is_new => Ok(()),
            // A lasting refusal is caused by members that are down.
            FailureKind::Unhealthy if !lasting || describe::unhealthy(view).is_empty() => Ok(()),
            _ => Err(failures::explain_server_error(view, &self.goal, error)),
        }
    }

    /// Prints the final state, unless the last printed change shows it.
    fn finish(&mut self, cluster: &ClusterStatus) -> Result<(), CliError> {
        match &self.goal {
            Goal::Add(new) | Goal::Replace { new, .. } => {
                let member = cluster
                    .reply
                    .members
                    .iter()
                    .find(|member| same_urls(member, &new.peer_urls));
                let is_witness = new.kind == MemberKind::Witness;
                let needs_summary = !self.printed || !(self.has_promoted || is_witness);
                if needs_summary && let Some(member) = member {
                    let text = if new.votes {
                        "is a voting member of"
                    } else if new.kind == MemberKind::Standby {
                        "is a standby of"
                    } else {
                        "is a learner of"
                    };
                    self.print(Reply::MemberUnchanged {
                        id: member.id,
                        text,
                        reply: &cluster.reply,
                    })?;
                }
            }
            Goal::Remove {
                id: FORGOTTEN_ID, ..
            } if matches!(self.output.format(), None | Some(Format::Simple)) => {
                let name = self.options.possibly_removed.as_deref().unwrap_or_default();
                let row = row!["id" => Cell::NULL, "result" => "unchanged"];
                self.output
                    .result(&format!("Member {name} is not in the cluster"), row)?;
            }
            Goal::Switch { .. } => print_roles(&self.output, &cluster.view)?,
            Goal::Remove { id, .. } => {
                if !self.printed {
                    self.print(Reply::MemberUnchanged {
                        id: *id,
                        text: "is not in",
                        reply: &cluster.reply,
                    })?;
                }
            }
        }
        Ok(())
    }

    /// Prints the start settings of a member that an earlier run has added.
    fn print_start_settings(
        &mut self,
        cluster: &ClusterStatus,
        step: Step,
    ) -> Result<(), CliError> {
        let Step::AwaitStart(id) = step else {
            return Ok(());
        };
        if self.settings_printed {
            return Ok(());
        }
        self.settings_printed = true;
        let MemberListResponse { header, members } = cluster.reply.clone();
        let member = members.iter().find(|member| member.id == id).cloned();
        let name = self
            .goal
            .new_member()
            .map_or_default(|new| new.name.clone());
        let reply = MemberAddResponse {
            header,
            member,
            members,
        };
        self.print(Reply::MemberAwaitingStart {
            name: &name,
            peer_urls: &self.options.peer_urls,
            reply: &reply,
        })
    }

    /// Reports a step on stderr. A wait in which only numbers change is reported less often.
    fn report_once(&mut self, step: Step, text: String) {
        if let Some(last) = &self.last_report
            && discriminant(&last.step) == discriminant(&step)
        {
            let is_recent = last.at.elapsed() < REPORT_INTERVAL;
            let is_change = matches!(step, Step::Activate(_) | Step::Demote(_));
            if (is_recent && !is_change) || last.text == text {
                return;
            }
        }
        note(&text);
        self.last_report = Some(Report {
            step,
            text,
            at: Instant::now(),
        });
    }

    fn timeout_error(&self, view: &View, step: Step) -> CliError {
        let limit = format_duration(self.options.timeout);
        let mut text = format!(
            "not done within {limit}: {}",
            describe::step(view, &self.goal, step)
        );
        if let Some(refusal) = &self.refusal {
            text.push_str(&format!("; the last refusal was: {}", refusal.text));
        }
        CliError::new(Kind::General, text)
            .because(Reason::Timeout)
            .hint(RUN_AGAIN)
    }
}

/// Prints the result of a switch.
fn print_roles(output: &Output, view: &View) -> Result<(), CliError> {
    let mut voters: Vec<_> = view.voters().map(|it| it.name.clone()).collect();
    let members = view.members.iter();
    let standbys = members.filter(|it| it.kind() == MemberKind::Standby);
    let mut standbys: Vec<_> = standbys.map(|it| it.name.clone()).collect();
    voters.sort();
    standbys.sort();
    let mut text = format!("Voters: {}", voters.join(", "));
    if !standbys.is_empty() {
        text += &format!("; standbys: {}", standbys.join(", "));
    }
    output.result(&text, row!["voters" => voters, "standbys" => standbys])
}

fn same_urls(member: &Member, sorted: &[String]) -> bool {
    let mut urls = member.peer_ur_ls.clone();
    urls.sort();
    urls == sorted
}
