//! Sends the request of a step.

use quorate_client::{Client, Error, call};
use quorate_planner::{Goal, Step, view::View};
use quorate_proto::etcdserverpb::{
    MemberAddRequest, MemberAddResponse, MemberPromoteRequest, MemberPromoteResponse,
    MemberRemoveRequest, MemberRemoveResponse, MoveLeaderRequest,
};
use quorate_proto::{MemberKind, storage::NewMember};

use super::failure::{FailureKind, classify};

/// A change of the membership, with the server's reply.
#[derive(Debug)]
pub enum Changed {
    Added {
        name: String,
        reply: MemberAddResponse,
    },
    Promoted {
        id: u64,
        reply: MemberPromoteResponse,
    },
    Removed {
        id: u64,
        reply: MemberRemoveResponse,
    },
}

/// Executes a step that was planned for this view and goal. Returns `None` for a move of
/// leadership, and for a wait, which needs no request.
///
/// # Errors
/// A request is sent at most once. The next view shows whether a failed one took effect.
pub async fn execute(
    client: &Client,
    view: &View,
    goal: &Goal,
    step: Step,
) -> Result<Option<Changed>, Error> {
    let changed = match step {
        Step::AddLearner | Step::AddWitness => {
            let new = goal
                .new_member()
                .expect("only a goal with a new member has this step");
            let name = new.name.clone();
            let reply = add_member(client, new.peer_urls.clone(), new.kind, true).await;
            reply.map(|reply| Changed::Added { name, reply })
        }
        Step::Promote(id) => {
            let request = MemberPromoteRequest { id };
            let reply = call!(client, AtMostOnce, cluster.member_promote(request)).await;
            reply.map(|reply| Changed::Promoted { id, reply })
        }
        Step::Remove(id) => {
            let request = MemberRemoveRequest { id };
            let reply = call!(client, AtMostOnce, cluster.member_remove(request)).await;
            reply.map(|reply| Changed::Removed { id, reply })
        }
        Step::MoveLeader { from, to } => {
            // Only the leader can transfer leadership. It has answered, or there would be no such
            // step.
            if let Some(status) = view.get(from).and_then(|leader| leader.status()) {
                let leader = client.for_endpoint(&status.endpoint)?;
                let request = MoveLeaderRequest { target_id: to };
                call!(leader, AtMostOnce, maintenance.move_leader(request)).await?;
            }
            return Ok(None);
        }
        Step::ConfirmDown(_)
        | Step::AwaitStart(_)
        | Step::AwaitAnswer(_)
        | Step::AwaitCatchUp { .. }
        | Step::AwaitLeader
        | Step::AwaitQuorum
        | Step::Done => return Ok(None),
    };
    // The connection may be dead, so the next request uses another endpoint.
    if let Err(error) = &changed
        && classify(error) == FailureKind::Transient
    {
        client.fail_over(&error.to_string());
    }
    changed.map(Some)
}

/// Sends the request that adds a member. `is_learner` matters only for a full member.
///
/// # Errors
/// Those of the server. The request is sent at most once.
pub async fn add_member(
    client: &Client,
    peer_urls: Vec<String>,
    kind: MemberKind,
    is_learner: bool,
) -> Result<MemberAddResponse, Error> {
    match kind {
        MemberKind::Full => {
            let request = MemberAddRequest {
                peer_ur_ls: peer_urls,
                is_learner,
            };
            call!(client, AtMostOnce, cluster.member_add(request)).await
        }
        MemberKind::Witness => {
            call!(
                client,
                AtMostOnce,
                storage.add_witness(NewMember { peer_urls })
            )
            .await
        }
        MemberKind::Standby => {
            call!(
                client,
                AtMostOnce,
                storage.add_standby(NewMember { peer_urls })
            )
            .await
        }
    }
}
