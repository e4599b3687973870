//! One step of a planned switch of sites: a standby becomes a voter, or a voter a standby.
//!
//! To consensus, the first is the promotion of a learner. The second changes the quorum like a
//! removal, so it has the checks of one. The member keeps its id, its data and its links.

use quorate_planner::lists::is_outgrown;
use quorate_state::membership::{Member, MemberChange, Operation};

use super::{
    changes::{
        ChangeError, change_members, check_promotion, check_remaining_voters, move_leadership_from,
    },
    current::are_current,
};
use crate::{handle::ServerHandle, proposals::Initiator};

/// Makes a standby a voter if `votes` is set, or else a full voter a standby.
///
/// # Errors
/// [`ChangeError::NotLeader`] if a follower is asked for a new voter. See [`ChangeError`] for the
/// others.
pub async fn switch_member(
    server: &ServerHandle,
    id: u64,
    votes: bool,
    initiator: Initiator,
) -> Result<(), ChangeError> {
    // A member of an older release would stop at the entry.
    server.linearizable().await?;
    server.state.members.read().check_switch(id, votes)?;
    check_lists(server, id, votes).await?;
    let operation = if votes {
        check_promotion(server, id).await?;
        // The other voters may be a quorum without it, but the cluster is about to rely on it.
        if !are_current(server, |_: &[u64]| (vec![id], 1)).await {
            return Err(ChangeError::LearnerNotReady);
        }
        Operation::Activate
    } else {
        check_remaining_voters(server, id).await?;
        if !move_leadership_from(server, id, true).await {
            return Err(ChangeError::Unhealthy);
        }
        Operation::Demote
    };
    let member = Member {
        id,
        ..Member::default()
    };
    change_members(server, MemberChange::new(operation, member), initiator).await
}

/// Refuses a step by which a list of `--join` comes to omit a quorum. If a list does so already, the
/// switch may be the way back.
async fn check_lists(server: &ServerHandle, id: u64, votes: bool) -> Result<(), ChangeError> {
    let lists = server.describe_join(true).await.lists;
    let members = server.state.members.read();
    let urls_of_voters = |has_vote: bool| -> Vec<_> {
        let is_voter = |it: &&Member| {
            if it.id == id {
                has_vote
            } else {
                !it.is_learner
            }
        };
        let voters = members.iter().filter(is_voter);
        voters.map(|it| it.peer_urls.as_slice()).collect()
    };
    let (before, after) = (urls_of_voters(!votes), urls_of_voters(votes));
    for list in lists {
        if let Some(owner) = members.get(list.member)
            && is_outgrown(&list.urls, &owner.peer_urls, &after)
            && !is_outgrown(&list.urls, &owner.peer_urls, &before)
        {
            return Err(ChangeError::ListOutgrown(owner.id));
        }
    }
    Ok(())
}
