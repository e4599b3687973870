//! Replies of guided member changes and of the detailed member list. etcdctl has neither, so these
//! texts are our own.

use quorate_proto::etcdserverpb::Member;

use super::rows::Rows;
use crate::cmd::support::gotext::human_bytes;

/// The votes of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub(crate) struct Votes {
    pub voters: usize,
    /// Number of voters that must agree.
    pub quorum: usize,
    /// Number of healthy voters.
    pub healthy: usize,
}

/// A step in the plan of a dry run.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub(crate) struct PlanStep {
    /// The kind of step, as a constant for programs.
    pub step: &'static str,
    pub text: String,
    pub before: Votes,
    pub after: Votes,
}

/// A member with its status. Fields are `None` if the member did not answer.
#[derive(Clone, Debug)]
pub(crate) struct MemberDetail<'r> {
    pub member: &'r Member,
    /// `leader`, `follower`, `learner`, `unstarted`, or `voter` if there is no leader.
    pub role: &'static str,
    /// Why it is not healthy.
    pub problem: Option<String>,
    /// Committed entries that it has not applied yet.
    pub lag: Option<u64>,
    pub term: Option<u64>,
    pub version: Option<String>,
    /// In bytes.
    pub db_size: Option<i64>,
    /// In bytes.
    pub db_size_in_use: Option<i64>,
    /// The client URL that answered.
    pub endpoint: Option<String>,
}

pub(crate) fn details(list: &[MemberDetail<'_>]) -> Rows<10> {
    let titles = [
        "ID",
        "Name",
        "Role",
        "Health",
        "Lag",
        "Raft Term",
        "Version",
        "DB Size",
        "In Use",
        "Endpoint",
    ];
    let rows = list.iter().map(|detail| {
        let size = |size: Option<i64>| {
            size.map(|size| human_bytes(size.max(0).unsigned_abs()))
                .unwrap_or_default()
        };
        [
            format!("{:x}", detail.member.id),
            detail.member.name.clone(),
            detail.role.to_owned(),
            detail.problem.as_ref().map_or_else(
                || "healthy".to_owned(),
                |problem| format!("unhealthy: {problem}"),
            ),
            detail.lag.map(|lag| lag.to_string()).unwrap_or_default(),
            detail.term.map(|term| term.to_string()).unwrap_or_default(),
            detail.version.clone().unwrap_or_default(),
            size(detail.db_size),
            size(detail.db_size_in_use),
            detail.endpoint.clone().unwrap_or_default(),
        ]
    });
    Rows {
        titles,
        rows: rows.collect(),
    }
}
