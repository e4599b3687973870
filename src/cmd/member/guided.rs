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

use quorate_proto::etcdserverpb::{
    Member, MemberAddRequest, MemberAddResponse, MemberListResponse, MemberPromoteRequest,
    MemberRemoveRequest, MoveLeaderRequest,
};
use tokio::time::{Instant, sleep};

use super::{
    describe,
    dry_run::{PlanStep, print_plan},
    failures::{
        FailureKind, {self},
    },
    plan::{Goal, Obstacle, Step, after, plan},
};
use crate::cmd::support::{
    client::{Client, RpcError, call},
    cluster::{
        status::{ClusterStatus, StatusCollector},
        view::View,
    },
    context::Context,
    error::{CliError, Kind, note},
    gotext::format_duration,
    output::{Format, Output, Reply, unsupported},
    signals::Signals,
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
    let first = first_status(&mut collector).await?;
    let goal = make(&first)?;
    if options.dry_run {
        return dry_run(&output, &first.view, &goal);
    }
    let deadline = Instant::now() + options.timeout;
    let mut guided = GuidedChange {
        output,
        collector,
        goal,
        options,
        deadline,
        last_report: None,
        leader_moves: 0,
        settings_printed: false,
        printed: false,
        refusal: None,
    };
    tokio::select! {
        result = guided.run_steps(first) => result,
        result = interruption() => result,
    }
}

/// Fetches the first status of a command. It must be confirmed by a quorum, because nothing can be
/// changed without one.
pub(crate) async fn first_status(
    collector: &mut StatusCollector,
) -> Result<ClusterStatus, CliError> {
    match collector.fetch(true).await {
        Ok(cluster) => Ok(cluster),
        Err(error) => {
            let timed_out = matches!(error, RpcError::Deadline { .. });
            let cli = CliError::from(error);
            Err(if timed_out && collector.client().last_error().is_none() {
                cli.hint("A member answers, but it has no quorum: see member list --detail")
            } else {
                cli
            })
        }
    }
}

/// Prints the dry run of a change that has one step. `plan` describes it for the present cluster.
pub(crate) async fn print_step(
    context: &Context,
    plan: impl FnOnce(&View) -> Result<PlanStep, CliError>,
) -> Result<(), CliError> {
    let output = context.output()?;
    output.check_rows()?;
    let view = first_status(&mut StatusCollector::new(context.global.client()?))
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

async fn interruption() -> Result<(), CliError> {
    Signals::next().await?;
    Err(CliError::new(Kind::Interrupted, "interrupted").hint(RUN_AGAIN))
}

const RUN_AGAIN: &str = "Finished steps stay; run the same command again to continue";

struct GuidedChange {
    output: Output,
    collector: StatusCollector,
    goal: Goal,
    options: Options,
    deadline: Instant,
    /// The last report: the step, its text, and the time.
    last_report: Option<(Step, String, Instant)>,
    leader_moves: u32,
    /// Whether the settings for the first start of the new member have been printed.
    settings_printed: bool,
    /// Whether the last change has been printed.
    printed: bool,
    /// The last transient refusal by a server: the time of the first such refusal, and its text.
    refusal: Option<(Instant, String)>,
}

impl GuidedChange {
    async fn run_steps(&mut self, first: ClusterStatus) -> Result<(), CliError> {
        let mut cluster = first;
        let mut is_first = true;
        loop {
            let step = match plan(
                &cluster.view,
                &self.goal,
                self.leader_moves < LEADER_MOVES_MAX,
            ) {
                Ok(step) => Some(step),
                // After the first step, the command waits for a voter that happens to restart.
                Err(refusal @ Obstacle::QuorumLost { .. })
                    if !is_first && Instant::now() < self.deadline =>
                {
                    self.report_once(Step::AwaitQuorum, refusal.to_string());
                    None
                }
                Err(refusal) => return Err(failures::explain_obstacle(&cluster.view, &refusal)),
            };
            is_first = false;
            if let Some(step) = step {
                if step == Step::Done {
                    return self.finish(&cluster);
                }
                self.report_step(&cluster.view, step);
                self.print_start_settings(&cluster, step)?;
                match self.execute(&cluster, step).await {
                    Ok(true)
                        if plan(&after(&cluster.view, &self.goal, step), &self.goal, false)
                            == Ok(Step::Done) =>
                    {
                        return self.finish(&cluster);
                    }
                    Ok(_) => {}
                    Err(error) => self.handle_failure(&cluster.view, step, error)?,
                }
                if Instant::now() >= self.deadline {
                    return Err(self.timeout_error(&cluster.view, step));
                }
            }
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
                        || failures::classify(&error) == FailureKind::Final =>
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

    /// Executes a step. Returns whether it changed the membership. Waits need no action here: the
    /// next status shows whether they are over.
    async fn execute(&mut self, cluster: &ClusterStatus, step: Step) -> Result<bool, StepError> {
        let client = self.collector.client();
        let failed = |error| call_failed(client, error);
        match step {
            Step::AddLearner => {
                let new = self
                    .goal
                    .new_member()
                    .expect("only a goal with a new member has this step");
                let name = new.name.clone();
                let urls = new.peer_urls.clone();
                let request = MemberAddRequest {
                    peer_ur_ls: urls,
                    is_learner: true,
                };
                let reply = call!(client, AtMostOnce, cluster.member_add(request))
                    .await
                    .map_err(failed)?;
                let peer_urls = &self.options.peer_urls;
                self.output.print(Reply::MemberAdd {
                    name: &name,
                    peer_urls,
                    reply: &reply,
                })?;
                self.settings_printed = true;
            }
            Step::Promote(id) => {
                let reply = call!(
                    client,
                    AtMostOnce,
                    cluster.member_promote(MemberPromoteRequest { id })
                )
                .await
                .map_err(failed)?;
                self.output
                    .print(Reply::MemberPromote { id, reply: &reply })?;
            }
            Step::Remove(id) => {
                let reply = call!(
                    client,
                    AtMostOnce,
                    cluster.member_remove(MemberRemoveRequest { id })
                )
                .await
                .map_err(failed)?;
                self.output
                    .print(Reply::MemberRemove { id, reply: &reply })?;
            }
            Step::MoveLeader { from, to } => {
                self.leader_moves += 1;
                // Only the leader can transfer leadership. It has answered, or there would be no
                // such step.
                let status = cluster.view.get(from).and_then(|leader| leader.status());
                let Some(status) = status else {
                    return Ok(false);
                };
                let leader = self
                    .collector
                    .client_of(&status.endpoint)
                    .map_err(|error| StepError::Output(error.into()))?;
                let request = MoveLeaderRequest { target_id: to };
                call!(leader, AtMostOnce, maintenance.move_leader(request))
                    .await
                    .map_err(StepError::Rpc)?;
                return Ok(false);
            }
            Step::ConfirmDown(_)
            | Step::AwaitStart(_)
            | Step::AwaitAnswer(_)
            | Step::AwaitCatchUp { .. }
            | Step::AwaitLeader
            | Step::AwaitQuorum
            | Step::Done => return Ok(false),
        }
        self.printed = true;
        self.refusal = None;
        Ok(true)
    }

    /// Decides whether to continue after a failed step. The next status shows whether it took
    /// effect.
    fn handle_failure(
        &mut self,
        view: &View,
        step: Step,
        error: StepError,
    ) -> Result<(), CliError> {
        let error = match error {
            StepError::Output(error) => return Err(error),
            StepError::Rpc(error) => error,
        };
        // A leader that does not transfer leadership is removed while it leads.
        if matches!(step, Step::MoveLeader { .. }) {
            note(format_args!("leadership was not moved: {error}"));
            return Ok(());
        }
        self.printed = false;
        let text = error.to_string();
        let fresh = self.refusal.as_ref().is_none_or(|(_, last)| *last != text);
        if fresh {
            note(format_args!("not yet: {text}"));
        }
        let since = self
            .refusal
            .as_ref()
            .filter(|_| !fresh)
            .map_or_else(Instant::now, |(since, _)| *since);
        self.refusal = Some((since, text));
        let lasting = since.elapsed() >= Duration::from_secs(UNHEALTHY_FOR_SECS);
        match failures::classify(&error) {
            FailureKind::Transient => Ok(()),
            // The first time, a new status may show which member has these peer URLs. A second such
            // refusal is final.
            FailureKind::StaleView if fresh => Ok(()),
            // A lasting refusal is caused by members that are down.
            FailureKind::Unhealthy if !lasting || describe::unhealthy(view).is_empty() => Ok(()),
            _ => Err(failures::explain_server_error(view, &self.goal, error)),
        }
    }

    fn finish(&mut self, cluster: &ClusterStatus) -> Result<(), CliError> {
        match &self.goal {
            Goal::Add(new) | Goal::Replace { new, .. } => {
                let member = cluster
                    .reply
                    .members
                    .iter()
                    .find(|member| same_urls(member, &new.peer_urls));
                if let Some(member) = member.filter(|_| !self.printed || !new.votes) {
                    let text = if new.votes {
                        "is a voting member of"
                    } else {
                        "is a learner of"
                    };
                    self.output.print(Reply::MemberUnchanged {
                        id: member.id,
                        text,
                        reply: &cluster.reply,
                    })?;
                }
            }
            Goal::Remove { id, .. } => {
                if !self.printed {
                    self.output.print(Reply::MemberUnchanged {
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
            .map(|new| new.name.clone())
            .unwrap_or_default();
        let reply = MemberAddResponse {
            header,
            member,
            members,
        };
        self.output.print(Reply::MemberAwaitingStart {
            name: &name,
            peer_urls: &self.options.peer_urls,
            reply: &reply,
        })
    }

    /// Reports the current step on stderr. Waits in which only numbers change are reported less
    /// often.
    fn report_step(&mut self, view: &View, step: Step) {
        self.report_once(step, describe::step(view, &self.goal, step));
    }

    fn report_once(&mut self, step: Step, text: String) {
        let is_repeated = self
            .last_report
            .as_ref()
            .is_some_and(|(last, last_text, at)| {
                discriminant(last) == discriminant(&step)
                    && (*last_text == text || at.elapsed() < REPORT_INTERVAL)
            });
        if !is_repeated {
            note(&text);
            self.last_report = Some((step, text, Instant::now()));
        }
    }

    fn timeout_error(&self, view: &View, step: Step) -> CliError {
        let limit = format_duration(self.options.timeout);
        let mut text = format!(
            "not done within {limit}: {}",
            describe::step(view, &self.goal, step)
        );
        if let Some((_, refusal)) = &self.refusal {
            text.push_str(&format!("; the last refusal was: {refusal}"));
        }
        CliError::new(Kind::General, text).hint(RUN_AGAIN)
    }
}

/// Why a step failed.
enum StepError {
    Rpc(RpcError),
    /// The result could not be printed, or no client could be created.
    Output(CliError),
}

impl From<CliError> for StepError {
    fn from(error: CliError) -> Self {
        Self::Output(error)
    }
}

/// Wraps the failure of a request. If the connection seems dead, the next request uses another
/// endpoint.
fn call_failed(client: &Client, error: RpcError) -> StepError {
    if matches!(error, RpcError::Deadline { .. })
        || failures::classify(&error) == FailureKind::Transient
    {
        client.fail_over(&error.to_string());
    }
    StepError::Rpc(error)
}

fn same_urls(member: &Member, sorted: &[String]) -> bool {
    let mut urls = member.peer_ur_ls.clone();
    urls.sort();
    urls == sorted
}
