//! Decides which cluster serves, if members of two clusters stand behind one list.
//!
//! Clients may reach any listed member, so they would see two stores. All members compare the same
//! facts, and so they choose the same cluster. Nothing is merged or deleted.
//!
//! [`followed_leaders`] finds the second cluster if both have one id.

use std::collections::BTreeSet;

use quorate_peer::join::MemberReport;
use quorate_state::membership::{has_several_sites, quorum, successor_id};

use super::{lineage::Lineage, survey::Survey};

/// The revision of a store in which no key was ever written.
const FIRST_REVISION: i64 = 1;

/// Another cluster behind a list that names this member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rival {
    pub cluster_id: u64,
    /// Its URLs in that list.
    pub urls: Vec<String>,
    /// Why this member must not serve clients. `None` if the other cluster must give way.
    pub precedence: Option<&'static str>,
    rank: Rank,
    /// The list in which it was found.
    list: Vec<String>,
    /// This member's own list at that time.
    own_list: Vec<String>,
}

/// The claim of a cluster to a list. The fields are compared in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// A cluster never gives way to the one that an operator has replaced by it.
    is_successor: bool,
    /// Clients must not see an empty store while their data exists.
    has_data: bool,
    /// The remains of an earlier cluster must not stop one that works.
    has_quorum: bool,
    listed_urls: usize,
}

/// Returns a cluster that has precedence over the own one, or else any other cluster.
///
/// `earlier` is the last result. It holds while a listed member of that cluster is silent, so that
/// a restart there does not send the clients here.
pub(crate) fn find_rival(survey: &Survey, earlier: Option<Rival>) -> Option<Rival> {
    let own_cluster = survey.cluster().cluster_id;
    let is_own = |url: &String| {
        survey
            .report_at(url)
            .is_some_and(|it| it.id == survey.own.id)
    };
    // The lists of other members count too, because the own one may name only this member.
    let lists: BTreeSet<_> = survey.members().map(|(report, _)| &report.listed).collect();
    let mut rivals = Vec::new();
    for list in lists.into_iter().filter(|list| list.iter().any(is_own)) {
        let clusters = list.iter().filter_map(|url| cluster_at(survey, url));
        let others: BTreeSet<_> = clusters.filter(|id| *id != own_cluster).collect();
        rivals.extend(others.into_iter().map(|id| compare(survey, id, list)));
    }

    let still_holds = |rival: &Rival| {
        let was_unlisted =
            |url: &String| rival.own_list.contains(url) && !survey.own.listed.contains(url);
        let is_silent = |url: &String| survey.report_at(url).is_none() && !was_unlisted(url);
        rival.precedence.is_some()
            && rival.urls.iter().any(is_silent)
            && rival.rank >= rank(survey, own_cluster, &rival.list)
    };
    let candidates = earlier.filter(still_holds).into_iter().chain(rivals);
    candidates.max_by_key(|rival| (rival.precedence.is_some(), rival.rank))
}

/// Returns the leaders that are followed by the peers which list this member, or have removed it.
///
/// These peers are in the same cluster, so a member that is up to date knows each of their leaders.
pub(crate) fn followed_leaders(survey: &Survey) -> BTreeSet<u64> {
    let cluster_id = survey.cluster().cluster_id;
    let related = survey.peers().filter(|(report, it)| {
        it.is_caller_removed || report.has_member(cluster_id, survey.own.id)
    });
    related
        .map(|(_, it)| it.leader)
        .filter(|id| *id != 0)
        .collect()
}

fn compare(survey: &Survey, cluster_id: u64, list: &[String]) -> Rival {
    let own = rank(survey, survey.cluster().cluster_id, list);
    let other = rank(survey, cluster_id, list);
    let precedence = if other < own {
        None
    } else if other.is_successor != own.is_successor {
        Some("that cluster has replaced this one by a recovery")
    } else if other.has_data != own.has_data {
        Some("only that cluster has ever had keys")
    } else if other.has_quorum != own.has_quorum {
        Some("only that cluster has a quorum")
    } else if other.listed_urls != own.listed_urls {
        Some("that cluster has more of the listed members")
    } else {
        // No choice is safe. The members that have this list give way.
        (list == survey.own.listed).then_some("both clusters have equally many listed members")
    };
    Rival {
        cluster_id,
        urls: urls_of(survey, cluster_id, list),
        precedence,
        rank: other,
        list: list.to_vec(),
        own_list: survey.own.listed.clone(),
    }
}

fn rank(survey: &Survey, cluster_id: u64, list: &[String]) -> Rank {
    let answered = |id| survey.members_of(cluster_id).any(|(it, _)| it.id == id);
    let is_successor = survey.members_of(cluster_id).any(|(_, new)| {
        let mut others = survey.members().map(|(_, it)| it);
        others.any(|old| succeeds(new, old))
    });
    let mut rank = Rank {
        is_successor,
        has_data: false,
        has_quorum: false,
        listed_urls: urls_of(survey, cluster_id, list).len(),
    };
    for (_, member) in survey.members_of(cluster_id) {
        let answering = member.voters().filter(|voter| answered(voter.id)).count();
        rank.has_data |= member.revision > FIRST_REVISION;
        rank.has_quorum |= member.leader != 0 || answering >= quorum(member.voters().count());
    }
    rank
}

/// Whether one or more recoveries have made `new` from `old`, which had several sites.
fn succeeds(new: &MemberReport, old: &MemberReport) -> bool {
    let ids = || old.members.iter().map(|it| it.id);
    let is_direct = ids().any(|id| successor_id(old.cluster_id, id) == new.cluster_id);
    let is_later = Lineage::from(new).is_recovered_from(old.into());
    is_direct || (is_later && has_several_sites(ids()))
}

/// Returns the URLs of a list that belong to a cluster. A member that is down keeps its URL, unless
/// another cluster answers there.
fn urls_of(survey: &Survey, cluster_id: u64, list: &[String]) -> Vec<String> {
    let belongs = |url: &&String| {
        let mut known = survey
            .members_of(cluster_id)
            .flat_map(|(_, it)| &it.members);
        match cluster_at(survey, url) {
            Some(answering) => answering == cluster_id,
            None => known.any(|member| member.peer_urls.contains(url)),
        }
    };
    list.iter().filter(belongs).cloned().collect()
}

fn cluster_at(survey: &Survey, url: &str) -> Option<u64> {
    Some(survey.report_at(url)?.member()?.cluster_id)
}
