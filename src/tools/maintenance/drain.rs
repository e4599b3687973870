//! Moves the leadership and the clients away from a member, and lets them return.

use std::time::Duration;

use quorate_client::{Client, Error, call};
use quorate_planner::view::{MemberView, View};
use quorate_proto::{
    MemberKind,
    etcdserverpb::MoveLeaderRequest,
    storage::{DrainRequest, DrainResponse},
};
use tokio::time::{Instant, sleep};
use tonic::Code;

use super::Trouble;
use crate::cluster::status::StatusCollector;

/// How long the leadership and the clients may take to leave. A frozen client never does.
const LEAVING_TIME: Duration = Duration::from_secs(10);
const CHECK_INTERVAL: Duration = Duration::from_millis(25);

/// Drains a member, and waits until its clients have left. Returns the number of connections that
/// are still open after [`LEAVING_TIME`]. A witness has nothing to give up.
///
/// # Errors
/// [`Trouble::Unsafe`] if no other member could serve, and [`Trouble::CannotDrain`]: nothing has
/// changed. After [`Trouble::Unhealthy`] the member is drained, but still leads.
pub async fn drain(
    collector: &StatusCollector,
    view: &View,
    member: &MemberView,
) -> Result<u64, Trouble> {
    if member.kind() == MemberKind::Witness {
        return Ok(0);
    }
    let client = client_of(collector, view, member)?;
    if !can_be_drained(member) {
        return Err(Trouble::CannotDrain(member.title()));
    }
    if !member.is_learner && successor(view, member).is_none() {
        return Err(Trouble::Unsafe(format!(
            "no other member can take over from {}; undrain or start one first",
            member.title()
        )));
    }
    // The member would hand over by itself, but does not know which members are preferred.
    hand_over(collector, view, member).await?;
    let deadline = Instant::now() + LEAVING_TIME;
    loop {
        let state = set_drained(&client, true).await?;
        let is_late = Instant::now() >= deadline;
        if state.is_out_of_service && (state.leaving_connections == 0 || is_late) {
            return Ok(state.leaving_connections);
        }
        if is_late {
            return Err(Trouble::Unhealthy(format!(
                "{} is drained, but leads and serves until another member can take over",
                member.title()
            )));
        }
        sleep(CHECK_INTERVAL).await;
    }
}

/// Ends the drain of a member, if it has one.
///
/// # Errors
/// The member does not answer, or refuses the user.
pub async fn undrain(
    collector: &StatusCollector,
    view: &View,
    member: &MemberView,
) -> Result<(), Trouble> {
    if member.kind() == MemberKind::Witness {
        return Ok(());
    }
    let client = client_of(collector, view, member)?;
    if can_be_drained(member) {
        set_drained(&client, false).await?;
    }
    Ok(())
}

/// Moves the leadership to the best other member, if `member` has it. A failure is only reported,
/// because a leader also hands over when it is drained or stopped.
pub(super) async fn hand_over(
    collector: &StatusCollector,
    view: &View,
    member: &MemberView,
) -> Result<(), Trouble> {
    let Some(next) = successor(view, member).filter(|_| view.leader() == Some(member.id)) else {
        return Ok(());
    };
    let client = client_of(collector, view, member)?;
    let request = MoveLeaderRequest { target_id: next.id };
    match call!(client, AtMostOnce, maintenance.move_leader(request)).await {
        Err(error) if error.code() == Code::PermissionDenied => return Err(error.into()),
        Err(error) => client.warn(&format!("{} has not taken over: {error}", next.title())),
        Ok(_) => {}
    }
    Ok(())
}

/// Whether a member has answered, and its release knows drains.
pub(super) fn can_be_drained(member: &MemberView) -> bool {
    member.status().is_some_and(|it| it.started.is_some())
}

pub(super) async fn set_drained(client: &Client, is_drained: bool) -> Result<DrainResponse, Error> {
    call!(
        client,
        Idempotent,
        storage.drain(DrainRequest { is_drained })
    )
    .await
}

/// Returns the best other member to lead and serve.
pub(super) fn successor<'v>(view: &'v View, member: &MemberView) -> Option<&'v MemberView> {
    view.successor_of(member).filter(|next| !next.is_drained())
}

fn client_of(
    collector: &StatusCollector,
    view: &View,
    member: &MemberView,
) -> Result<Client, Trouble> {
    let Some(status) = member.status() else {
        let problem = view.problem(member).unwrap_or_default();
        let text = format!("{} does not answer: {problem}", member.title());
        return Err(Trouble::Unreachable(text));
    };
    Ok(collector.client_of(&status.endpoint)?)
}
