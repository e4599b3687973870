//! Membership changes for requests: checks, and the proposal.
//!
//! Checks on the member list run twice: here, so that a refusal costs no log entry, and again when
//! the entry is applied (`membership::change`). Which members are connected and
//! [current](super::current) can only be checked here.

use std::{sync::atomic::Ordering, time::Duration};

use quorate_proto::{MemberKind, is_witness};
use quorate_state::{
    membership::{Member, MemberChange, Operation, added_member_id, quorum},
    refusal::{Refusal, SitesRefusal},
};

use super::current::{are_current, without};
use crate::{handle::ServerHandle, proposals::Initiator, unavailable::Unavailable};

/// How long a member must have been connected to count as connected. Source: etcd 3.7,
/// `server/etcdserver/server.go`.
const CONNECTED_FOR: Duration = Duration::from_secs(5);
/// Tenths of the leader's log that a learner needs before it can be promoted. Source: etcd 3.7,
/// `server/etcdserver/server.go`.
const READY_TENTHS: u64 = 9;
/// How many election timeouts a removal waits for a successor that it needs. A transfer takes up to
/// three syncs in a row, and each of them may take almost one.
const SUCCESSOR_ELECTIONS: u32 = 3;

/// Why a change was refused, or why its outcome is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// Too few members are current for the cluster to survive the change safely.
    #[error("unhealthy cluster")]
    Unhealthy,
    #[error("the learner is not in sync with the leader")]
    LearnerNotReady,
    /// Only the leader knows the progress of learners.
    #[error("not leader")]
    NotLeader,
    /// The list of `--join` on the member with this id is too short for a switch of sites.
    #[error(
        "member {0:x} would list too few of the voters, and could found a second cluster after a \
         loss of data; put the peer URLs of both sites in its --join or --join-file"
    )]
    ListOutgrown(u64),
}

/// What a new member is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewRole {
    Voter,
    Learner,
    Witness,
    Standby,
}

/// Adds a member with these peer URLs, which were checked before, and returns it.
///
/// # Errors
/// See [`ChangeError`].
pub async fn add_member(
    server: &ServerHandle,
    peer_urls: Vec<String>,
    role: NewRole,
    initiator: Initiator,
) -> Result<Member, ChangeError> {
    let (kind, is_learner) = match role {
        NewRole::Voter => (MemberKind::Full, false),
        NewRole::Learner => (MemberKind::Full, true),
        NewRole::Witness => (MemberKind::Witness, false),
        NewRole::Standby => (MemberKind::Standby, true),
    };
    if kind != MemberKind::Full {
        // A member of an older release or of etcd would apply the entry differently.
        server.linearizable().await?;
        server.state.members.read().check_new_kind(kind)?;
    }
    let voters = server.voter_ids();
    if server.config.strict_reconfig_check {
        if !is_learner && !server.state.members.read().may_add_voter() {
            return Err(Refusal::NotEnoughStarted.into());
        }
        let needed = quorum(voters.len() + 1);
        if voters.len() > 1 && connected(server, &voters) < needed {
            return Err(ChangeError::Unhealthy);
        }
        // Until the new voter runs, the others must be a quorum without it.
        let demand = |voters: &[u64]| (voters.to_vec(), quorum(voters.len() + 1));
        if voters.len() > 1 && !is_learner && !are_current(server, demand).await {
            return Err(ChangeError::Unhealthy);
        }
    }
    let id = kind.id_from(added_member_id(
        &peer_urls,
        server.clock.unix_millis() / 1000,
    ));
    let member = Member {
        id,
        peer_urls,
        is_learner,
        ..Member::default()
    };
    let change = MemberChange::new(Operation::Add, member.clone());
    change_members(server, change, initiator).await?;
    Ok(member)
}

/// Removes a member. A leader first transfers leadership if another member can take it.
///
/// # Errors
/// See [`ChangeError`].
pub async fn remove_member(
    server: &ServerHandle,
    id: u64,
    initiator: Initiator,
) -> Result<(), ChangeError> {
    check_witness_keeps_voters(server, id)?;
    if server.config.strict_reconfig_check {
        check_removal(server, id)?;
        check_remaining_voters(server, id).await?;
    }
    // Of two members, the remaining one would need the vote of the removed one if it did not
    // receive the change.
    let needs_successor = server.config.strict_reconfig_check && server.voter_ids().len() == 2;
    if !move_leadership_from(server, id, needs_successor).await && needs_successor {
        return Err(ChangeError::Unhealthy);
    }
    let mut change = MemberChange::new(
        Operation::Remove,
        Member {
            id,
            ..Member::default()
        },
    );
    change.retires = true;
    let outcome = change_members(server, change, initiator).await;
    // If this member removes itself, it may be stopped before it has applied the removal. That is a
    // success.
    let stopped = outcome == Err(ChangeError::Unavailable(Unavailable::StoppedInProgress));
    let has_removed_itself =
        id == server.identity.member_id && server.quorum.removed.load(Ordering::SeqCst);
    if stopped && has_removed_itself {
        Ok(())
    } else {
        outcome
    }
}

/// Refuses to leave a witness with a single full voter, unless the removed one is down anyway.
fn check_witness_keeps_voters(server: &ServerHandle, id: u64) -> Result<(), Refusal> {
    if server.is_connected_to(id) && server.state.members.read().is_needed_beside_witness(id) {
        return Err(SitesRefusal::TooFewFullVoters.into());
    }
    Ok(())
}

/// Refuses the removal of a voter if the remaining ones might have no quorum.
fn check_removal(server: &ServerHandle, id: u64) -> Result<(), ChangeError> {
    let members = server.state.members.read();
    if members.get(id).is_some_and(|member| member.is_learner) {
        return Ok(());
    }
    if !members.may_remove_voter(id) {
        return Err(Refusal::NotEnoughStarted.into());
    }
    let voters: Vec<u64> = members.voters().map(|member| member.id).collect();
    let has_full_follower = members.full_voters().count() > 1;
    drop(members);
    // A frozen or slow member still has its links, but commits already rely on the witness.
    if is_witness(id) && has_full_follower && server.node.status().has_single_copy {
        return Err(ChangeError::Unhealthy);
    }
    // An unreachable member is not part of the current quorum.
    let is_down = !server.is_connected_to(id);
    // The connected voters must be one more than a majority of those that remain. Source: etcd 3.7,
    // `server/etcdserver/server.go`.
    let remaining = voters.len().saturating_sub(1);
    let needed = quorum(remaining) + 1;
    // A member behind a relay votes, so the others must be a quorum without it.
    let available = connected(server, &voters) + usize::from(server.is_relayed(id));
    if is_down || available >= needed {
        Ok(())
    } else {
        Err(ChangeError::Unhealthy)
    }
}

/// Refuses the removal of a voter, unless a quorum of the remaining ones is current. That also holds
/// for a voter that is not connected, because it may return just in time to commit its removal.
pub(crate) async fn check_remaining_voters(
    server: &ServerHandle,
    id: u64,
) -> Result<(), ChangeError> {
    let demand = |voters: &[u64]| {
        let remaining = without(voters, id);
        let needed = quorum(remaining.len());
        (remaining, needed)
    };
    if server.voter_ids().contains(&id) && !are_current(server, demand).await {
        return Err(ChangeError::Unhealthy);
    }
    Ok(())
}

/// Counts those of `members` that have been connected long enough, including this one.
/// A member behind a relay does not count, because a change may remove that relay.
fn connected(server: &ServerHandle, members: &[u64]) -> usize {
    let now = server.clock.now();
    let is_long_ago = |since| now.saturating_duration_since(since) >= CONNECTED_FOR;
    let is_connected = |id: u64| {
        let since = server.transport.active_since(id);
        id == server.identity.member_id
            || (since.is_some_and(is_long_ago) && !server.is_relayed(id))
    };
    members.iter().filter(|id| is_connected(**id)).count()
}

/// Transfers leadership away from `id` if it leads. Returns `false` if no other member took
/// over in time. If the removal needs a successor, a slow one is good enough, and has more time.
pub(super) async fn move_leadership_from(
    server: &ServerHandle,
    id: u64,
    needs_successor: bool,
) -> bool {
    let has_other_voters = server
        .state
        .members
        .read()
        .full_voters()
        .any(|member| member.id != id);
    if server.node.status().leader != id || !has_other_voters {
        return true;
    }
    let own = server.identity.member_id;
    if own == id {
        server.node.hand_over();
    } else if !server.is_learner() && (needs_successor || !server.node.status().slow_disk) {
        server.node.transfer_leader(own);
    }
    let mut leadership = server.node.leadership();
    let other_leads = async {
        leadership
            .wait_for(|now| now.leader != 0 && now.leader != id)
            .await
            .is_ok()
    };
    let elections = if needs_successor {
        SUCCESSOR_ELECTIONS
    } else {
        1
    };
    let timeout = server.config.election_timeout * elections;
    let moved = server
        .clock
        .timeout(timeout, other_leads)
        .await
        .unwrap_or(false);
    if !moved {
        tracing::warn!(
            member_id = %format!("{id:x}"),
            "no other member took over from the leader in time"
        );
    }
    moved
}

/// Promotes a learner that has at least 90 % of the leader's log.
///
/// # Errors
/// [`ChangeError::NotLeader`] if this member does not lead. See [`ChangeError`] for the others.
pub async fn promote_member_here(
    server: &ServerHandle,
    id: u64,
    initiator: Initiator,
) -> Result<(), ChangeError> {
    let promoted = promote_learner(server, id, initiator).await;
    match promoted {
        Ok(()) => server.metrics.learner_promote_successes.inc(),
        Err(ChangeError::NotLeader) => {}
        Err(error) => server
            .metrics
            .learner_promote_failures
            .with_label_values(&[&error.to_string()])
            .inc(),
    }
    promoted
}

/// Promotes a learner that has at least `READY_TENTHS` tenths of the log, and has applied most of
/// that. Fails on a follower.
async fn promote_learner(
    server: &ServerHandle,
    id: u64,
    initiator: Initiator,
) -> Result<(), ChangeError> {
    check_promotion(server, id).await?;
    let change = MemberChange::new(
        Operation::Promote,
        Member {
            id,
            ..Member::default()
        },
    );
    change_members(server, change, initiator).await
}

/// Checks on the leader that a learner is ready to vote.
pub(super) async fn check_promotion(server: &ServerHandle, id: u64) -> Result<(), ChangeError> {
    let Some(followers) = server.node.followers().await else {
        return Err(ChangeError::NotLeader);
    };
    let leader_index = followers
        .matched
        .get(&server.identity.member_id)
        .copied()
        .unwrap_or_default();
    let Some(&matched) = followers.matched.get(&id) else {
        return Err(Refusal::MemberNotFound.into());
    };
    if matched * 10 < leader_index * READY_TENTHS || followers.overloaded.contains(&id) {
        return Err(ChangeError::LearnerNotReady);
    }
    if server.config.strict_reconfig_check {
        if !server.state.members.read().may_promote() {
            return Err(Refusal::NotEnoughStarted.into());
        }
        // etcd 3.7 promotes a learner that has died, even if that ends the quorum.
        let demand = |voters: &[u64]| {
            let mut promoted = without(voters, id);
            promoted.push(id);
            let needed = quorum(promoted.len());
            (promoted, needed)
        };
        let is_learner = !server.voter_ids().contains(&id);
        if is_learner && !are_current(server, demand).await {
            return Err(ChangeError::LearnerNotReady);
        }
    }
    Ok(())
}

/// Proposes a change without checking which members are connected.
pub(crate) async fn change_members(
    server: &ServerHandle,
    change: MemberChange,
    initiator: Initiator,
) -> Result<(), ChangeError> {
    // A change that goes to a stalled leader is lost, and is never proposed again. A read follows
    // the leadership, so it ends when a leader answers. For a member that is cut off, the proposal
    // gives the error that clients expect.
    match server.linearizable_or_refused(Some(Duration::ZERO)).await {
        Ok(()) | Err(Unavailable::NoLeader) => {}
        Err(unavailable) => return Err(unavailable.into()),
    }
    server.propose_change(change, initiator).await??;
    Ok(())
}
