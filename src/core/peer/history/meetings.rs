//! The processes that this one has met lately, with their histories.

use std::collections::BTreeMap;

use parking_lot::{Mutex, MutexGuard};
use prost::Message;
use quorate_proto::peer::ClusterAnswer;
use tokio::sync::Notify;

use super::verdict::{Verdict, compare};

/// Further processes are ignored until one of the others is forgotten.
const MEETINGS_MAX: usize = 64;
/// A larger history is ignored. That of seven members has less than 8 KiB.
const HISTORY_BYTES_MAX: usize = 256 * 1024;

/// The last meeting with each process, by its peer URL.
pub type Met = BTreeMap<String, Meeting>;

/// What is known about another process.
#[derive(Clone, Debug, Default)]
pub struct Meeting {
    pub history: ClusterAnswer,
    /// Its list of `--join`, once it has proved that it has this member's secret.
    pub list: Option<Vec<String>>,
    /// The rounds of questions that have ended since.
    pub age: u32,
    /// Whether the meeting still counts while the process is silent, or its cluster elects a leader.
    pub is_binding: bool,
}

impl Meeting {
    /// Whether the process still runs. Its calls may arrive just outside of a round.
    pub fn is_recent(&self) -> bool {
        self.age <= 2
    }
}

/// Describes this process to others, and records what they report.
pub struct Meetings {
    describe: Box<dyn Fn() -> ClusterAnswer + Send + Sync>,
    is_removed: Box<dyn Fn(&ClusterAnswer) -> bool + Send + Sync>,
    met: Mutex<Met>,
    /// Notified after each meeting with another history.
    pub conflict: Notify,
    /// Notified when a process refuses a link. It may belong to another cluster now.
    pub refusal: Notify,
}

impl Meetings {
    /// `describe` returns the present history of this process.
    pub fn new(describe: impl Fn() -> ClusterAnswer + Send + Sync + 'static) -> Self {
        Self {
            describe: Box::new(describe),
            is_removed: Box::new(|_| false),
            met: Mutex::default(),
            conflict: Notify::new(),
            refusal: Notify::new(),
        }
    }

    /// Ignores the processes that the cluster has removed. After `--force-new-cluster`, they may have
    /// another history and a quorum.
    pub(crate) fn without(
        self,
        is_removed: impl Fn(&ClusterAnswer) -> bool + Send + Sync + 'static,
    ) -> Self {
        let is_removed = Box::new(is_removed);
        Self { is_removed, ..self }
    }

    /// Returns the history of this process.
    pub fn own(&self) -> ClusterAnswer {
        (self.describe)()
    }

    /// Locks the recorded meetings.
    pub fn met(&self) -> MutexGuard<'_, Met> {
        let mut met = self.met.lock();
        met.retain(|_, it| !(self.is_removed)(&it.history));
        met
    }

    /// Records the history of a process under the URL that it advertises, and compares it.
    pub fn meet(&self, history: ClusterAnswer) -> Verdict {
        let url = history.peer_urls.first().cloned();
        let name = url.unwrap_or_else(|| format!("{:x}", history.member_id));
        self.meet_at(name, history)
    }

    /// Records the history of the process at `url`, and compares it.
    pub fn meet_at(&self, url: String, mut history: ClusterAnswer) -> Verdict {
        let verdict = compare(&self.own(), &history);
        let mut met = self.met();
        let has_capacity = met.len() < MEETINGS_MAX || met.contains_key(&url);
        if !has_capacity || history.encoded_len() > HISTORY_BYTES_MAX {
            return verdict;
        }
        let meeting = met.entry(url).or_default();
        if meeting.history.cluster_id != history.cluster_id {
            *meeting = Meeting::default();
        }
        if meeting.is_binding && verdict == Verdict::Foreign && history.leader == 0 {
            history.leader = meeting.history.leader;
        }
        meeting.history = history;
        meeting.age = 0;
        if !verdict.is_one_history() {
            self.conflict.notify_one();
        }
        verdict
    }
}

impl Default for Meetings {
    /// Creates the meetings of a process that has no history, and accepts every peer.
    fn default() -> Self {
        Self::new(ClusterAnswer::default)
    }
}
