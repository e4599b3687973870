//! Elections: when a member may campaign, its timeouts, and transfers of leadership.

use super::Node;

impl Node {
    /// Skips most of the first election timeout: no leader exists when a whole cluster starts.
    /// Source: etcd 3.7, `server/etcdserver/server.go`.
    pub fn skip_first_wait(&mut self) {
        for _ in 1..self.options.election_ticks {
            self.set_election_timeout();
            self.raw.tick();
        }
    }

    /// Starts an election now, unless committed membership changes are not applied yet.
    pub fn campaign(&mut self) {
        if self.may_campaign() {
            // An error means that no election was started.
            let _ = self.raw.campaign();
        }
    }

    /// Transfers leadership to `member`. A follower forwards the request to its leader. The attempt
    /// is abandoned after one election timeout.
    pub fn transfer_leader(&mut self, member: u64) {
        self.raw.transfer_leader(member);
    }

    /// Replaces the election timeout of the `raft` crate by one from the seed, when a wait begins.
    pub(super) fn set_election_timeout(&mut self) {
        if self.raw.raft.election_elapsed == 0 {
            let wait = self.election_timeouts.draw(self.options.election_ticks);
            self.raw.raft.set_randomized_election_timeout(wait);
        }
    }

    /// Whether the timers of elections may run. They always do on a leader. Another member may not
    /// campaign:
    /// - as the only voter, until its whole log is durable: it would be the leader immediately
    /// - while a snapshot is installed: the `raft` crate would read entries that are removed
    pub(super) fn may_campaign(&self) -> bool {
        if self.is_leader() {
            return true;
        }
        let raft = &self.raw.raft;
        let is_written =
            self.unsynced.is_empty() && raft.raft_log.persisted == raft.raft_log.last_index();
        let alone_and_writing = raft.prs().is_singleton() && !is_written;
        !alone_and_writing && !self.is_behind_log()
    }

    /// Whether the log starts after the applied index, because a snapshot is being installed.
    fn is_behind_log(&self) -> bool {
        self.raw.raft.raft_log.applied < self.raw.store().start().index
    }
}
