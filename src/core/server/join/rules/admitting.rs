//! The rules of admission that the leader and a newcomer share.

use quorate_peer::join::{KnownMember, Report};
use quorate_proto::MemberKind;

use super::survey::{Survey, overlap};

/// Returns the id that `member add` or `member replace` has reserved for a newcomer.
///
/// That member has the newcomer's peer URLs, and must never have run: it has published no name, and
/// no member has a link to it. Otherwise the newcomer might have lost votes that it gave under that
/// id. A follower that is cut off may not know that, so the leader must have answered. An added
/// voter may be the reason why there is none; then all other members must have answered.
pub(super) fn reserved_id(survey: &Survey, cluster_id: u64, new: &Report) -> Option<u64> {
    let newcomer = new.newcomer().filter(|it| it.takes_added_id)?;
    let reports = || survey.members_of(cluster_id).map(|(_, report)| report);
    let members = &reports().max_by_key(|report| report.applied)?.members;
    let has_its_urls = |member: &&KnownMember| {
        let mut urls = member.peer_urls.clone();
        urls.sort();
        urls == new.peer_urls
    };
    let id = members.iter().find(has_its_urls)?.id;

    let answered = || survey.members_of(cluster_id);
    let mut others = members.iter().filter(|member| member.id != id);
    let is_current = answered().any(|(from, report)| report.leader == from.id)
        || others.all(|member| answered().any(|(from, _)| from.id == member.id));
    let mut known = reports().flat_map(|report| &report.members);
    let has_run = known.any(|it| it.id == id && (it.is_connected || !it.name.is_empty()));
    let was_its_own = newcomer.former_id == Some(id);
    // This includes an empty name, which could never show that its member has run.
    let is_name_taken = members.iter().any(|member| member.name == new.name);
    let is_of_its_kind = MemberKind::of(id) == MemberKind::of(new.id);
    (is_current && !has_run && !was_its_own && !is_name_taken && is_of_its_kind).then_some(id)
}

/// Checks that no list of founders is outgrown. If all members of such a list lost their data, they
/// would found a second cluster while the first still had a quorum. `kept` are the other members.
pub(super) fn check_founders_stay_a_majority(
    survey: &Survey,
    cluster_id: u64,
    kept: &[&KnownMember],
    new: &Report,
) -> Result<(), String> {
    for (member, _) in survey.members_of(cluster_id) {
        let urls = kept.iter().map(|it| &it.peer_urls).chain([&new.peer_urls]);
        let unlisted = urls.filter(|urls| !overlap(urls, &member.listed)).count();
        let is_founder = overlap(&member.peer_urls, &member.listed);
        let adds_unlisted = !overlap(&new.peer_urls, &member.listed);
        let is_outgrown = unlisted >= member.listed.len()
            || (will_vote(new, cluster_id) && is_outvoted(&member.listed, kept));
        if is_founder && adds_unlisted && is_outgrown {
            return Err(format!(
                "{} would list too few of the members, and could found a second cluster after a \
                 loss of data; add {} to its --join or --join-file",
                member.name, new.peer_urls[0]
            ));
        }
    }
    Ok(())
}

/// Whether the voters that a list omits are a quorum with one more. Listed standbys do not outweigh
/// them, and a switch of sites can leave many of those.
fn is_outvoted(list: &[String], members: &[&KnownMember]) -> bool {
    let count = |is_listed: bool, is_standby: bool| {
        let matches = |it: &&&KnownMember| {
            let kind = MemberKind::now(it.id, it.is_switched);
            overlap(&it.peer_urls, list) == is_listed && (kind == MemberKind::Standby) == is_standby
        };
        members.iter().filter(matches).count()
    };
    let unlisted_voters = count(false, false) + 1;
    let listed_standbys = count(true, true);
    unlisted_voters + listed_standbys > list.len()
}

fn will_vote(new: &Report, cluster_id: u64) -> bool {
    let is_switched = new.newcomer().and_then(|it| it.switched_in) == Some(cluster_id);
    MemberKind::now(new.id, is_switched) != MemberKind::Standby
}
