//! A member without threads and network. It tracks which states a crash may leave at each point of
//! the record.

use std::{
    path::Path,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use quorate_core::{
    config::ServerConfig,
    internals::{BackendFiles, Defragmentation, OpenedMember, open_member},
};
use quorate_raft::{HardState, LogPoint, LogState, LogStore, LogWrite, Node, NodeOptions, recover};
use quorate_storage::{
    backend::Durable,
    data_dir::DataDir,
    wal::{LogSettings, SegmentLog},
};

use super::{
    disk::Disk,
    reference::{History, Machine, References},
};

/// The cluster ID and member ID that the first opened member got.
static IDS: OnceLock<(u64, u64)> = OnceLock::new();
/// Segments are small, so that they are often created and removed. The mark is synced only then and
/// at a stop, so that a seed decides the calls.
const LOG_SETTINGS: LogSettings = LogSettings {
    segment_bytes: 16 << 10,
    mark_delay: Duration::from_hours(1),
};
/// Rows in each step of a compaction.
const SWEEP_ROWS: usize = 7;

/// The log on the disk. `history` also has the entries that were cut off, to compute the
/// expected state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogModel {
    pub state: LogState,
    pub history: Arc<History>,
}

impl LogModel {
    /// Returns the log after a write. `leader` has the entries up to the point of a reset.
    pub fn after(&self, write: &LogWrite, leader: &History) -> Self {
        let mut next = self.clone();
        let history = Arc::make_mut(&mut next.history);
        if let Some(point) = write.reset {
            *history = leader
                .range(..=point.index)
                .map(|(&index, entry)| (index, entry.clone()))
                .collect();
            next.state.start = point;
            next.state.last = point;
            next.state.snapshot_index = next.state.snapshot_index.max(point.index);
        }
        next.state.snapshot_index = next.state.snapshot_index.max(write.snapshot_index);
        if let (Some(first), Some(last)) = (write.entries.first(), write.entries.last()) {
            history.split_off(&first.index);
            history.extend(
                write
                    .entries
                    .iter()
                    .map(|entry| (entry.index, entry.clone())),
            );
            next.state.last = LogPoint {
                index: last.index,
                term: last.term,
            };
        }
        next.state.hard_state = write.hard_state.unwrap_or(next.state.hard_state);
        if let Some(point) = write
            .cut
            .filter(|point| point.index > next.state.start.index)
        {
            next.state.start = point;
        }
        next
    }

    fn term_at(&self, index: u64) -> Option<u64> {
        let LogState { start, last, .. } = self.state;
        if index == start.index {
            return Some(start.term);
        }
        (index > start.index && index <= last.index).then(|| self.history[&index].term)
    }
}

/// A state file: the last applied entry, and the history up to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateModel {
    pub point: LogPoint,
    pub history: Arc<History>,
}

/// What may be found after a crash: one of these logs with one of these state files.
#[derive(Clone, Debug)]
pub struct AllowedStates {
    pub logs: Vec<LogModel>,
    pub states: Vec<StateModel>,
    /// Whether a file is damaged, so that the state or the start of the log may have to move.
    pub is_damaged: bool,
}

impl AllowedStates {
    /// Adds what a start may make of a damaged directory: an earlier state that ends at `applied`,
    /// and a log that begins there. [`Member::finish`] shows that nothing is lost.
    fn after_repairs(&self, applied: LogPoint) -> Self {
        let mut allowed = self.clone();
        for log in self.logs.iter().filter(|_| self.is_damaged) {
            let mut moved = log.clone();
            moved.state.start = applied;
            allowed.logs.push(moved);
            allowed.states.push(StateModel {
                point: applied,
                history: Arc::clone(&log.history),
            });
        }
        allowed
    }
}

/// Tracks the allowed states and attaches them to marks in the record.
pub struct Tracker {
    pub disk: Arc<Disk>,
    pub allowed: Vec<AllowedStates>,
    now: Arc<Mutex<AllowedStates>>,
}

impl Tracker {
    pub fn new(disk: Arc<Disk>, first: AllowedStates) -> Self {
        let mut tracker = Self {
            disk,
            allowed: Vec::new(),
            now: Arc::new(Mutex::new(first.clone())),
        };
        tracker.set(first);
        tracker
    }

    fn set(&mut self, allowed: AllowedStates) {
        self.disk.mark(self.allowed.len());
        *self.now.lock().unwrap() = allowed.clone();
        self.allowed.push(allowed);
    }

    /// Returns the currently allowed states. The result stays valid when the tracker is gone.
    pub fn allowed_now(&self) -> Arc<Mutex<AllowedStates>> {
        Arc::clone(&self.now)
    }

    fn now(&self) -> &AllowedStates {
        self.allowed.last().expect("`new` sets the first states")
    }

    fn logs(&mut self, logs: Vec<LogModel>) {
        self.set(AllowedStates {
            logs,
            ..self.now().clone()
        });
    }

    fn states(&mut self, states: Vec<StateModel>) {
        self.set(AllowedStates {
            states,
            ..self.now().clone()
        });
    }
}

/// A running member. See the module.
pub struct Member {
    pub tracker: Tracker,
    pub log: Arc<SegmentLog>,
    pub machine: Machine,
    dir: Arc<DataDir>,
    pub model: LogModel,
    pub durable: StateModel,
}

pub fn config(root: &Path) -> ServerConfig {
    ServerConfig {
        data_dir: root.join("data"),
        ..ServerConfig::default()
    }
}

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}

impl Member {
    /// Opens the directory as a start does, and compares the result with the allowed states.
    pub fn open(root: &Path, mut tracker: Tracker) -> Result<Self, String> {
        let opened = open_member(&config(root), LOG_SETTINGS).map_err(text)?;
        let OpenedMember {
            dir,
            state,
            applier,
            log,
            identity,
            seeds: _,
        } = opened;
        let backend = Arc::clone(state.store.backend());
        // All members have the same configuration, so they must get the same IDs.
        let ids = (identity.cluster_id, identity.member_id);
        if *IDS.get_or_init(|| ids) != ids {
            return Err("WRONG: the member has other ids".into());
        }
        let found = log.state().map_err(text)?;
        let applied = applier.applied().point();
        let allowed = tracker.now().after_repairs(applied);
        let Some(model) = allowed
            .logs
            .iter()
            .find(|model| model.state == found)
            .cloned()
        else {
            let may: Vec<_> = allowed.logs.iter().map(|model| model.state).collect();
            return Err(format!(
                "WRONG: the log is {found:?}, expected one of {may:?}"
            ));
        };
        if found.last.index > found.start.index {
            let entries = log
                .entries(found.start.index + 1, found.last.index + 1, u64::MAX)
                .map_err(text)?;
            if !entries.iter().eq(model
                .history
                .range(found.start.index + 1..)
                .map(|(_, entry)| entry))
            {
                return Err("WRONG: entries of the log are not those that were written".into());
            }
        }
        let Some(durable) = allowed
            .states
            .iter()
            .find(|state| state.point == applied)
            .cloned()
        else {
            let may: Vec<_> = allowed.states.iter().map(|state| state.point).collect();
            return Err(format!(
                "WRONG: the state is of {applied:?}, expected one of {may:?}"
            ));
        };
        tracker.set(AllowedStates {
            logs: vec![model.clone()],
            states: vec![durable.clone()],
            is_damaged: false,
        });
        let machine = Machine::new(backend, applier)?;
        let mut member = Self {
            tracker,
            log,
            machine,
            dir,
            model,
            durable,
        };
        member.recover()?;
        Ok(member)
    }

    /// Stops without a last flush and starts again.
    pub fn restart(self, root: &Path) -> Result<Self, String> {
        let Self {
            tracker,
            log,
            machine,
            dir,
            ..
        } = self;
        tracker.disk.set_stopping(true);
        drop((log, machine, dir));
        tracker.disk.set_stopping(false);
        Self::open(root, tracker)
    }

    /// Reconciles log and state, as the start of the node loop does.
    fn recover(&mut self) -> Result<(), String> {
        let before = self.model.clone();
        let point = self.durable.point;
        let fits = before.term_at(point.index) == Some(point.term);
        if !fits {
            let old = before.state.hard_state;
            let term = old.term.max(point.term).max(before.state.last.term);
            let hard_state = Some(HardState {
                term,
                vote: old.vote,
                commit: point.index,
            });
            let write = LogWrite {
                reset: Some(point),
                hard_state,
                ..LogWrite::default()
            };
            self.model = before.after(&write, &self.durable.history);
            self.tracker.logs(vec![before.clone(), self.model.clone()]);
        }
        let state = recover(self.log.as_ref(), self.machine.applier.applied()).map_err(text)?;
        if (state.start, state.last) != (self.model.state.start, self.model.state.last) {
            return Err(format!(
                "WRONG: recovered to {state:?} instead of {:?}",
                self.model.state
            ));
        }
        let old = before.state.hard_state;
        let new = state.hard_state;
        if new.term < old.term
            || new.vote != old.vote
            || new.commit < old.commit.min(state.last.index)
        {
            return Err(format!(
                "WRONG: the hard state went from {old:?} to {new:?}"
            ));
        }
        if !fits {
            self.tracker.logs(vec![self.model.clone()]);
        }
        // `Node::new` panics if log and state contradict each other.
        let options = NodeOptions {
            id: 1,
            election_ticks: 10,
            election_seed: 1,
            pre_vote: true,
            start_nonce: 1,
            window_bytes_max: 1 << 20,
            append_bytes_max: 1 << 20,
            kept_bytes_max: u64::MAX,
            cut_entries_min: 1,
        };
        drop(
            Node::new(
                options,
                Arc::clone(&self.log) as Arc<dyn LogStore>,
                &state,
                self.machine.applier.applied().clone(),
            )
            .map_err(|fault| fault.to_string())?,
        );
        Ok(())
    }

    /// Writes to the log. `leader` has the entries up to the point of a reset.
    pub fn write(&mut self, writes: &[LogWrite], leader: &History) -> Result<(), String> {
        let next = writes.iter().fold(self.model.clone(), |model, write| {
            model.after(write, leader)
        });
        self.tracker.logs(vec![self.model.clone(), next.clone()]);
        if let Err(fault) = self.log.write(writes) {
            assert!(
                self.log.write(&[LogWrite::default()]).is_err(),
                "the log accepted a write after a failed write"
            );
            return Err(text(fault));
        }
        self.model = next;
        self.tracker.logs(vec![self.model.clone()]);
        Ok(())
    }

    /// Applies the entries up to `index`.
    pub fn apply(&mut self, index: u64) -> Result<(), String> {
        for at in self.machine.applied().index + 1..=index {
            self.machine.apply(&self.model.history[&at])?;
        }
        Ok(())
    }

    /// Flushes once. Returns whether there is more to compact.
    pub fn flush(&mut self) -> Result<bool, String> {
        let next = StateModel {
            point: self.machine.applied(),
            history: Arc::clone(&self.model.history),
        };
        self.tracker
            .states(vec![self.durable.clone(), next.clone()]);
        let more = self.machine.flush(SWEEP_ROWS)?;
        self.durable = next;
        self.tracker.states(vec![self.durable.clone()]);
        // Small steps, so that crashes and other flushes happen between them.
        for _ in 0..3 {
            self.machine
                .backend
                .state()
                .durable
                .pack(4000)
                .map_err(text)?;
        }
        Ok(more)
    }

    /// Defragments the state file, as the flush thread does.
    pub fn defragment(&mut self) -> Result<(), String> {
        let durable = Arc::clone(&self.machine.backend.state().durable);
        let mut running =
            Defragmentation::begin(durable, Arc::clone(&self.dir) as _).map_err(text)?;
        while !running.step(64 << 10).map_err(text)? {}
        let (file, copy) = running.finish().map_err(text)?;
        file.install().map_err(|error| format!("FATAL: {error}"))?;
        self.machine.backend.exchange(copy);
        Ok(())
    }

    /// Installs the snapshot that `leader` has at `point`, as the apply loop does. Then
    /// resets the log.
    pub fn install(&mut self, leader: &Arc<History>, point: LogPoint) -> Result<(), String> {
        let path = self.dir.new_state_path();
        let received = self.dir.create_unsynced(&path).map_err(text)?;
        copy_rows(
            super::reference::machine(leader, point.index)
                .backend
                .state()
                .durable
                .as_ref(),
            &*received,
        )?;
        let next = StateModel {
            point,
            history: Arc::clone(leader),
        };
        self.tracker
            .states(vec![self.durable.clone(), next.clone()]);
        let opened = self.dir.seal(&path, received).map_err(text)?;
        let announcement = LogWrite {
            snapshot_index: point.index,
            ..LogWrite::default()
        };
        self.write(&[announcement], leader)?;
        self.dir.install_state(&path).map_err(text)?;
        self.durable = next;
        self.tracker.states(vec![self.durable.clone()]);
        self.machine.install(opened)?;
        assert_eq!(self.machine.applied(), point);
        let hard_state = HardState {
            commit: point.index,
            ..self.model.state.hard_state
        };
        let hard_state = Some(HardState {
            term: hard_state.term.max(point.term),
            ..hard_state
        });
        self.write(
            &[LogWrite {
                reset: Some(point),
                hard_state,
                ..LogWrite::default()
            }],
            leader,
        )
    }

    /// Replays the rest of the log, flushes and compacts everything, and compares all rows with
    /// those of a member that never crashed.
    pub fn finish(&mut self, references: &References) -> Result<(), String> {
        self.apply(self.model.state.last.index)?;
        while self.flush()? {}
        let have = self.machine.digest()?;
        let want = references.digest(&self.model.history, self.model.state.last.index);
        if have != want {
            return Err(format!(
                "WRONG: the rows at {:?} are not those of a run without a crash",
                self.machine.applied()
            ));
        }
        Ok(())
    }
}

pub fn copy_rows(from: &dyn Durable, to: &dyn Durable) -> Result<(), String> {
    let mut rows = Vec::new();
    let source = from.read().map_err(text)?;
    for table in quorate_storage::backend::Table::ALL {
        for row in source.scan(table, &[]).map_err(text)? {
            let (key, value) = row.map_err(text)?;
            rows.push((table, key, value));
        }
    }
    // In more than one commit, like a large snapshot.
    for part in rows.chunks(rows.len().div_ceil(2).max(1)) {
        to.commit(&mut |batch| {
            part.iter()
                .try_for_each(|(table, key, value)| batch.append(*table, key, value))
        })
        .map_err(text)?;
    }
    Ok(())
}
