//! Snapshots as Raft sees them: the installation of a received one, and the result of a sent one.

use raft::{ProgressState, SnapshotStatus};

use super::{Node, PendingInstall};
use crate::{AppliedState, LogPoint, LogWrite};

impl Node {
    /// Whether the snapshot of this index was accepted and is being, or will be, installed.
    pub fn installs_snapshot(&self, index: u64) -> bool {
        let waiting = self
            .raw
            .snap()
            .map(|snapshot| snapshot.get_metadata().index);
        let installing = self.install.as_ref().map(|install| install.point.index);
        waiting == Some(index) || installing == Some(index)
    }

    /// Asks the caller to install the snapshot at `point`. `write` waits until that is done.
    pub(super) fn begin_install(&mut self, point: LogPoint, mut write: LogWrite) {
        write.cut = None;
        self.changes.clear();
        // The snapshot contains the entries that still wait for a write; they must not
        // follow it.
        self.held_entries.clear();
        self.received = point;
        self.delivered = point.index;
        self.install = Some(PendingInstall { point, write });
        self.out.install_snapshot = Some(point);
    }

    /// Reports that the received snapshot is installed in the backend. The log is reset to it. The
    /// leader gets an acknowledgement when that is durable.
    ///
    /// # Panics
    /// If no snapshot, or another one, was being installed.
    pub fn snapshot_installed(&mut self, state: AppliedState) {
        let install = self.install.take().expect("a state was being installed");
        assert_eq!(
            install.point,
            state.point(),
            "the installed state is the one that was received"
        );
        self.applied = self.applied.max(state.index);
        self.raw.mut_store().set_installed_state(state);
        let mut write = install.write;
        write.reset = Some(install.point);
        let hard_state = write.hard_state.get_or_insert(self.hard_state);
        hard_state.commit = hard_state.commit.max(install.point.index);
        self.out.write = Some(write);
    }

    /// Reports how a snapshot transfer to this member ended: with the index of the snapshot that it
    /// has got, or `None` for a failure.
    pub fn report_snapshot(&mut self, member: u64, index: Option<u64>) {
        let Some(index) = index else {
            return self.raw.report_snapshot(member, SnapshotStatus::Failure);
        };
        // The snapshot may be newer than the one that was asked for. The log may no longer reach
        // back to that one, so a probe there would begin the next snapshot.
        let committed = self.raw.raft.raft_log.committed;
        if let Some(progress) = self.raw.raft.mut_prs().get_mut(member)
            && progress.state == ProgressState::Snapshot
        {
            progress.pending_snapshot = index.min(committed).max(progress.pending_snapshot);
        }
        self.raw.report_snapshot(member, SnapshotStatus::Finish);
    }
}
