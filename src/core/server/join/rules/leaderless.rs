//! Finds out why a member has no leader.

use quorate_peer::join::{KnownMember, MemberReport};
use quorate_proto::is_witness;
use quorate_state::membership::{ORIGIN_IN_ETCD, has_several_sites, quorum};

use super::{
    lineage::{Lineage, is_raised},
    survey::{Survey, UNRESOLVED, overlap},
};

/// Why a member has no leader.
#[derive(Debug, PartialEq, Eq)]
pub enum Diagnosis {
    /// The cluster continues without this member's data, for the given reason. It must join again.
    Outdated(String),
    /// An unrelated cluster answers at these URLs.
    OtherCluster(Vec<String>),
    /// This member was added, but neither it nor any answering member has received data.
    NoData,
    /// Too few voters answer.
    NoQuorum {
        /// The id and the name of the answering member with the most complete log.
        best: (u64, String),
        /// The names of the members at whose URLs no process answers, those of newcomers with old
        /// data, and further listed URLs without an answer. They may have newer data.
        silent: Vec<String>,
        /// The errors of failed lookups. These processes were not asked, and may well run.
        unresolved: Vec<String>,
    },
}

/// Returns `None` if another member has a leader, or enough voters answer for an election.
pub(crate) fn diagnose(survey: &Survey) -> Option<Diagnosis> {
    let own = survey.cluster();
    if let Some((_, peer)) = survey.peers().find(|(_, peer)| peer.leader != 0) {
        let removed = || Diagnosis::Outdated("the cluster has removed this member".into());
        return peer.is_caller_removed.then(removed);
    }
    if let Some((report, other)) = survey.members().find(|(_, other)| other.leader != 0) {
        // A witness has no log, but its mark must not be lost.
        return Some(if !is_witness(survey.own.id) && replaces(other, own) {
            let reason = format!("cluster {:x} has replaced its cluster", other.cluster_id);
            Diagnosis::Outdated(reason)
        } else {
            Diagnosis::OtherCluster(report.peer_urls.clone())
        });
    }

    let (best, cluster) = survey
        .peers()
        .max_by_key(|(report, peer)| (peer.log_end, report.id))?;
    if cluster.log_end == (0, 0) {
        return Some(Diagnosis::NoData);
    }
    let answering = cluster.voters().filter(|it| survey.is_alive(it.id));
    if answering.count() >= quorum(cluster.voters().count()) {
        return None;
    }
    let is_silent = |member: &&KnownMember| !survey.has_answer_at(member);
    let silent = cluster.members.iter().filter(is_silent);
    let mut silent: Vec<String> = silent.map(name_or_id).collect();
    // A damaged member answers as a newcomer, but may have the only copy of the last writes.
    for report in survey.answers.values().flatten() {
        let name = format!("{} (it runs, but has damaged or old data)", report.name);
        if report.newcomer().is_some_and(|it| it.has_old_data) && !silent.contains(&name) {
            silent.push(name);
        }
    }
    // A survivor that is far behind does not know all members.
    for url in &survey.own.listed {
        let is_known = cluster.members.iter().any(|it| it.peer_urls.contains(url));
        let has_answered = survey.answers.get(url).is_some_and(Result::is_ok);
        if !is_known && !has_answered {
            silent.push(url.clone());
        }
    }
    let reasons = survey.answers.values().filter_map(|it| it.as_ref().err());
    let unresolved = reasons.filter(|reason| reason.starts_with(UNRESOLVED));
    Some(Diagnosis::NoQuorum {
        best: (best.id, best.name.clone()),
        silent,
        unresolved: unresolved.cloned().collect(),
    })
}

fn name_or_id(member: &KnownMember) -> String {
    if member.name.is_empty() {
        format!("{:x}", member.id)
    } else {
        member.name.clone()
    }
}

/// Returns whether `other` was recovered from the own cluster, or this member has no data to lose.
fn replaces(other: &MemberReport, own: &MemberReport) -> bool {
    let is_recovered =
        Lineage::from(other).is_recovered_from(own.into()) || is_recovered_in_etcd_mode(other, own);
    // With several sites, an operator decides when the old members join (`startup/fence.rs`).
    let is_fenced = has_several_sites(own.members.iter().map(|it| it.id));
    (is_recovered && !is_fenced) || own.log_end == (0, 0)
}

/// In etcd mode, a recovery keeps the origin that all converted clusters have. It also keeps the
/// survivor's name and URLs.
fn is_recovered_in_etcd_mode(other: &MemberReport, own: &MemberReport) -> bool {
    let is_kept = |old: &KnownMember| {
        let mut members = other.members.iter();
        members.any(|new| new.name == old.name && overlap(&new.peer_urls, &old.peer_urls))
    };
    [own.origin, other.origin] == [Some(ORIGIN_IN_ETCD); 2]
        && is_raised(own.revision, other.revision)
        && own.members.iter().any(is_kept)
}
