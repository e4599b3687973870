//! Restarts members one by one with the operator's command, and stops at the first trouble.

use std::{path::PathBuf, time::Duration};

use quorate_client::{Client, gotext::format_duration};
use quorate_planner::view::{MemberView, View};
use quorate_proto::MemberKind;
use tokio::time::{Instant, sleep, timeout};

use super::{
    Trouble,
    drain::{can_be_drained, drain, hand_over, set_drained},
    process::Process,
    stop,
    unfinished::Unfinished,
    wait::{Wait, find_again},
};
use crate::cluster::{overview, status::StatusCollector};

/// Clients of gRPC connect again after pauses that begin at 1 s and grow with the time that their
/// member is away, up to 2 min. So they are back after that time plus [`RETURN_MARGIN`].
/// Source: gRPC's `doc/connection-backoff.md`.
const RETURN_MARGIN: Duration = Duration::from_secs(2);
const RETURN_TIME_MAX: Duration = Duration::from_secs(150);

/// The times of a rolling restart.
#[derive(Clone, Copy, Debug)]
pub struct Times {
    /// The limit of each wait, and of each command.
    pub timeout: Duration,
    /// How long the old process may still answer after the command has ended.
    pub stop_timeout: Duration,
    /// The pause in which clients return to a member. `None` lets it follow from its absence.
    pub pause: Option<Duration>,
}

/// Why the operator's command has not succeeded.
pub struct CommandFailure {
    pub reason: String,
    /// Whether its work may go on, as after a signal or a lost connection.
    pub may_continue: bool,
}

/// A rolling restart in progress. Its notes go to [`Client::warn`].
pub struct RollingRestart {
    collector: StatusCollector,
    times: Times,
    /// The members that are still to be restarted, as they were at the beginning.
    remaining: Vec<MemberView>,
    /// The ids of the members that were not healthy then.
    unhealthy: Vec<u64>,
    /// A client of the member that may be drained, until it has restarted.
    drained: Option<Client>,
    unfinished: Unfinished,
}

impl RollingRestart {
    /// Prepares the restart of these `members` of the view. It notes its progress in `folder`.
    pub fn new(
        collector: StatusCollector,
        view: &View,
        members: Vec<MemberView>,
        times: Times,
        folder: Option<PathBuf>,
    ) -> Self {
        let unhealthy = members.iter().filter(|member| !view.is_healthy(member));
        Self {
            collector,
            times,
            unhealthy: unhealthy.map(|member| member.id).collect(),
            remaining: members,
            drained: None,
            unfinished: Unfinished { folder },
        }
    }

    /// Restarts the next member, and returns it. Returns `None` after the last one.
    ///
    /// `command` restarts a member, or returns why it has failed. After an error, and if the future
    /// is dropped, call [`Self::undo_drain`].
    ///
    /// # Errors
    /// Any [`Trouble`] but that a member cannot be drained.
    pub async fn next(
        &mut self,
        command: impl AsyncFn(&MemberView) -> Result<(), CommandFailure>,
    ) -> Result<Option<MemberView>, Trouble> {
        if self.remaining.is_empty() {
            return Ok(None);
        }
        let (view, member) = self.wait_for_turn().await?;
        let began = Instant::now();
        let old = Process::of(&self.collector, &view, &member).await;
        if view.is_healthy(&member) {
            self.take_out_of_service(&view, &member).await?;
        }

        self.run_command(&member, &old, command).await?;
        let returned = self.wait_for_new_process(&member, &old).await;
        self.forget(&member);
        returned?;
        self.drained = None;
        self.remaining.retain(|it| it.id != member.id);

        if member.kind() == MemberKind::Full && !self.remaining.is_empty() {
            let return_time = (began.elapsed() + RETURN_MARGIN).min(RETURN_TIME_MAX);
            sleep(self.times.pause.unwrap_or(return_time)).await;
        }
        Ok(Some(member))
    }

    /// Runs the command. It continues if this run ends. The drain and the note then stay, so that the
    /// next run begins with this member, and stops no other one beside it.
    async fn run_command(
        &mut self,
        member: &MemberView,
        old: &Process,
        command: impl AsyncFn(&MemberView) -> Result<(), CommandFailure>,
    ) -> Result<(), Trouble> {
        self.note(&format!("Running the command for {}", member.title()));
        if let Err(error) = self.unfinished.add(member, old) {
            self.note(&format!(
                "The progress cannot be noted in $XDG_STATE_HOME: {error}"
            ));
        }
        let drained = self.drained.take();
        let ran = timeout(self.times.timeout, command(member)).await;
        let ran = ran.unwrap_or_else(|_| {
            Err(CommandFailure {
                reason: format!(
                    "it still runs after {}",
                    format_duration(self.times.timeout)
                ),
                may_continue: true,
            })
        });
        let reason = match ran {
            Ok(()) => {
                self.drained = drained;
                return Ok(());
            }
            Err(failure) if failure.may_continue => {
                format!("{}, so a drain of this member stays", failure.reason)
            }
            Err(failure) => {
                self.drained = drained;
                self.forget(member);
                failure.reason
            }
        };
        let member = member.title();
        Err(Trouble::CommandFailed { member, reason })
    }

    fn forget(&self, member: &MemberView) {
        if let Err(error) = self.unfinished.remove(member) {
            self.note(&format!("The note in $XDG_STATE_HOME stays: {error}"));
        }
    }

    /// Ends the drain of a member that was not restarted. One that has stopped has lost its drain.
    pub async fn undo_drain(&mut self) {
        if let Some(client) = self.drained.take()
            && client.connect_once().await.is_some()
            && let Err(error) = set_drained(&client, false).await
        {
            self.note(&format!("The member may still be drained: {error}"));
        }
    }

    /// Waits until the next member may stop. Returns it, with the state of the cluster.
    async fn wait_for_turn(&mut self) -> Result<(View, MemberView), Trouble> {
        let wait = Wait::new(self.times.timeout);
        let mut has_reported = false;
        loop {
            let view = wait.view(&mut self.collector).await?;
            let mut stopping = self.unfinished.members(&self.collector, &view).await;
            let drained = view.members.iter().filter(|it| it.is_drained());
            stopping.extend(drained.map(|it| it.id));
            let member = self.choose(&view, &stopping)?.clone();
            let Err(trouble) = self.check(&view, &member, &stopping).await else {
                return Ok((view, member));
            };
            // In a cluster of one or two voters, no wait helps.
            let votes = view.tally();
            if !member.is_learner && votes.voters <= votes.quorum() {
                return Err(trouble);
            }
            if !std::mem::replace(&mut has_reported, true) {
                self.note(&format!("Waiting: {trouble}"));
            }
            wait.pause_after(trouble).await?;
        }
    }

    /// Returns the member that goes next. An interrupted run may have left one down or `stopping`, so
    /// those go first. The witness follows the followers, because upgraded ones notice its restart.
    fn choose<'v>(&self, view: &'v View, stopping: &[u64]) -> Result<&'v MemberView, Trouble> {
        let remaining = self.remaining.iter().map(|it| find_again(view, it));
        let remaining = remaining.collect::<Result<Vec<_>, _>>()?;
        let next = remaining.into_iter().min_by_key(|member| {
            let is_leader = view.leader() == Some(member.id);
            let is_witness = member.kind() == MemberKind::Witness;
            let is_in_service = !self.is_still_unhealthy(view, member);
            (
                is_in_service,
                !stopping.contains(&member.id),
                is_leader,
                is_witness,
                &member.name,
            )
        });
        Ok(next.expect("a member remains"))
    }

    fn is_still_unhealthy(&self, view: &View, member: &MemberView) -> bool {
        self.unhealthy.contains(&member.id) && !view.is_healthy(member)
    }

    /// Checks that a member may stop. A healthy one may only if the whole cluster is sound.
    async fn check(
        &self,
        view: &View,
        member: &MemberView,
        stopping: &[u64],
    ) -> Result<(), Trouble> {
        if !member.is_started() {
            let text = format!("{} has never started; start or remove it", member.title());
            return Err(Trouble::Unhealthy(text));
        }
        if !self.is_still_unhealthy(view, member)
            && let Some(problem) = first_problem(view)
        {
            return Err(Trouble::Unhealthy(problem));
        }
        let is_stopping_voter = |it: &&MemberView| stopping.contains(&it.id) && !it.is_learner;
        if !stopping.contains(&member.id)
            && view.is_healthy(member)
            && let Some(other) = view.members.iter().find(is_stopping_voter)
        {
            return Err(Trouble::Unhealthy(format!(
                "{} may be about to stop, because it is drained, or its restart was interrupted; \
                 restart it first, or undrain it if you have drained it yourself",
                other.title()
            )));
        }
        stop::check(&self.collector, view, member).await
    }

    /// Moves the leadership and the clients away, as far as the release of the member allows.
    async fn take_out_of_service(
        &mut self,
        view: &View,
        member: &MemberView,
    ) -> Result<(), Trouble> {
        if let Some(status) = member.status().filter(|_| can_be_drained(member)) {
            // A drain from before this run is the operator's, and outlasts a trouble.
            if !status.is_drained {
                self.drained = Some(self.collector.client_of(&status.endpoint)?);
            }
            drain(&self.collector, view, member).await?;
        } else {
            hand_over(&self.collector, view, member).await?;
        }
        // The drain may have taken some seconds.
        let wait = Wait::new(self.times.timeout);
        let view = wait.view(&mut self.collector).await?;
        stop::wait_until_dispensable(&mut self.collector, view, member, &wait).await
    }

    /// Waits until another process than `old` runs as the member, and is healthy.
    async fn wait_for_new_process(
        &mut self,
        member: &MemberView,
        old: &Process,
    ) -> Result<(), Trouble> {
        let wait = Wait::new(self.times.timeout);
        let began = Instant::now();
        loop {
            let is_overdue = began.elapsed() >= self.times.stop_timeout;
            let view = wait.view(&mut self.collector).await?;
            let now = find_again(&view, member)?;
            let process = Process::of(&self.collector, &view, now).await;
            let trouble = match view.fault(now) {
                Some(problem) => format!("{} has not come back: {problem}", member.title()),
                None if process.replaces(old) => return Ok(()),
                None if !is_overdue => format!("{} has not restarted yet", member.title()),
                None if old.is_known() => return Err(Trouble::NotRestarted(member.title())),
                None => {
                    self.note(&format!(
                        "No member can tell whether {} has restarted",
                        member.title()
                    ));
                    return Ok(());
                }
            };
            wait.pause_after(Trouble::Unhealthy(trouble)).await?;
        }
    }

    fn note(&self, text: &str) {
        self.collector.client().warn(text);
    }
}

/// Returns a problem that a restart could make worse. The alarm `NOSPACE` is none, because a higher
/// quota needs a restart.
fn first_problem(view: &View) -> Option<String> {
    let of_member = |it: &MemberView| Some(format!("{}: {}", it.title(), view.fault(it)?));
    let alarms = overview::alarms(view).into_iter();
    let mut alarms = alarms.filter(|(kind, _)| kind != "NOSPACE");
    let alarm = alarms
        .next()
        .map(|(kind, of)| format!("alarm {kind} of member {of}"));
    let conflict = overview::conflicts(view).pop_first().cloned();
    view.members
        .iter()
        .find_map(of_member)
        .or(alarm)
        .or(conflict)
}
