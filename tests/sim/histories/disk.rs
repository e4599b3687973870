//! What a member stores, and the history that it reports.

use std::collections::BTreeMap;

use quorate_proto::peer::{Ancestor, ClusterAnswer, ClusterMember, LogHistory};
use quorate_raft::{LogPoint, Terms};

use super::{Bug, network::url_of};

const ORIGIN: u64 = 7;
/// What each recovery adds to the revision.
const REVISION_RAISE: usize = 1_000_000_000;

/// An entry of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub term: u64,
    /// The id of a write, or `None` for the first entry of a leader.
    pub write: Option<u64>,
}

/// The data directory of a member.
#[derive(Clone, Debug, Default)]
pub(super) struct Disk {
    pub cluster: u64,
    /// The clusters from which recoveries have made this one.
    pub ancestors: Vec<u64>,
    /// The id of the voter on each machine that has one.
    pub members: BTreeMap<usize, u64>,
    pub term: u64,
    pub log: Vec<Entry>,
    pub committed: usize,
    /// The mark of a member that knows its cluster to be replaced.
    pub successor: Option<String>,
}

impl Disk {
    pub(super) fn committed_entries(&self) -> &[Entry] {
        &self.log[..self.committed]
    }

    /// Returns the term and the index of the last entry, by which an election ranks logs.
    pub(super) fn rank(&self) -> (u64, u64) {
        let term = self.log.last().map_or(0, |it| it.term);
        (term, self.log.len() as u64)
    }

    pub(super) fn quorum(&self) -> usize {
        self.members.len() / 2 + 1
    }

    pub(super) fn log_history(&self, bug: Option<Bug>) -> LogHistory {
        let mut terms = Terms::default();
        for (index, &Entry { term, write }) in (1..).zip(&self.log) {
            let write = write.filter(|_| bug != Some(Bug::DropsChecksums));
            let data = write.map(u64::to_le_bytes);
            terms.append(LogPoint { index, term }, data.as_ref().map(|it| &it[..]));
        }
        LogHistory {
            terms: terms.to_vec(),
            committed: self.committed as u64,
            last_index: self.log.len() as u64,
        }
    }

    /// Returns the history of the member on the machine `own`, without its leader.
    pub(super) fn history(
        &self,
        own: usize,
        is_connected: impl Fn(usize) -> bool,
        bug: Option<Bug>,
    ) -> ClusterAnswer {
        let member = |(&at, &id): (&usize, &u64)| ClusterMember {
            id,
            name: format!("m{at}"),
            peer_urls: vec![url_of(at)],
            is_connected: at == own || is_connected(at),
            ..ClusterMember::default()
        };
        let ancestor = |&cluster_id: &u64| Ancestor {
            cluster_id,
            origin: ORIGIN,
        };
        let (last_term, last_index) = self.rank();
        let revision = 2 + self.committed + self.ancestors.len() * REVISION_RAISE;
        let mut history = ClusterAnswer {
            members: self.members.iter().map(member).collect(),
            ancestors: self.ancestors.iter().map(ancestor).collect(),
            log: Some(self.log_history(bug)),
            last_term,
            last_index,
            revision: i64::try_from(revision).unwrap(),
            ..self.identity(own)
        };
        if bug == Some(Bug::ForgetsParent) && !self.ancestors.is_empty() {
            history.ancestors.clear();
            history.origin += self.cluster;
        }
        history
    }

    /// Returns what a stopped member tells the others about its successor.
    pub(super) fn notice(&self, own: usize, successor: String) -> ClusterAnswer {
        ClusterAnswer {
            successor,
            ..self.identity(own)
        }
    }

    fn identity(&self, own: usize) -> ClusterAnswer {
        ClusterAnswer {
            cluster_id: self.cluster,
            member_id: self.members[&own],
            origin: ORIGIN,
            peer_urls: vec![url_of(own)],
            ..ClusterAnswer::default()
        }
    }
}
