//! Tests of the node loop with real threads. A simple consumer replaces the state machine.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use bytes::Bytes;
use crossbeam_channel::{Receiver, unbounded};
use parking_lot::{Condvar, Mutex};
use quorate_peer::{NoPeers, SharedTransport, Transport};
use quorate_proto::peer as wire;
use quorate_raft::{
    AppliedState, EntryKind, LogEntry, LogFault, LogState, LogStore, LogWrite, MembershipChange,
    Role, bootstrap,
};
use quorate_runtime::clock::Clock;
use quorate_storage::data_dir::{DataDir, LogOwner};
use quorate_testing::{
    MemoryLog,
    log_files::{create_log, reopen_log},
};

use super::{TIMEOUT, options};
use crate::{
    consensus::{
        freezes::Freezes,
        group_writer::group_writer,
        node_handle::NodeHandle,
        node_loop::{LoopOptions, NodeLoop, Wiring},
        tasks::{ApplyTask, Progress},
    },
    unavailable::Unavailable,
};

/// The progress of a member: its applied index and the number of applied proposals.
#[derive(Default)]
struct Applied {
    index: AtomicU64,
    count: Mutex<u64>,
    newer: Condvar,
}

impl Applied {
    fn wait_for(&self, count: u64) {
        let deadline = Instant::now() + TIMEOUT;
        let mut seen = self.count.lock();
        while *seen < count {
            assert!(
                !self.newer.wait_until(&mut seen, deadline).timed_out(),
                "{} of {count} entries were applied",
                *seen
            );
        }
    }
}

struct Member {
    handle: NodeHandle,
    applied: Arc<Applied>,
    dropped: Receiver<u64>,
    faults: Receiver<String>,
    threads: Vec<JoinHandle<()>>,
}

fn member(id: u64, voters: &[u64], log: Arc<dyn LogStore>, transport: SharedTransport) -> Member {
    member_with(options(id), voters, log, transport)
}

fn member_with(
    options: LoopOptions,
    voters: &[u64],
    log: Arc<dyn LogStore>,
    transport: SharedTransport,
) -> Member {
    if log.state().unwrap().is_empty() {
        bootstrap(
            &*log,
            voters
                .iter()
                .map(|&id| (id, Bytes::copy_from_slice(&id.to_be_bytes())))
                .collect(),
        )
        .unwrap();
    }
    let (tasks_in, tasks) = unbounded();
    let (dropped_in, dropped) = unbounded();
    let (faults_in, faults) = unbounded();
    let wiring = Wiring {
        freezes: Arc::new(Freezes::new(Duration::from_hours(1))),
        on_effects: Box::new(|_| {}),
        space_for_backlog: Box::new(|| u64::MAX),
        may_have_etcd: Box::new(|| false),
        metrics: Arc::new(crate::metrics::Metrics::new(&[], false)),
        apply: Box::new(move |task| drop(tasks_in.send(task))),
        transport,
        dropped: Box::new(move |id, _| dropped_in.send(id).unwrap()),
        snapshot_refused: Box::new(|index| panic!("state of {index} refused")),
        start_writer: group_writer(Arc::clone(&log)),
        clock: Clock::System,
    };

    let (handle, raft) = NodeLoop::new(options, log, AppliedState::default(), wiring).unwrap();
    let raft = raft.run(handle.clone(), Box::new(|_| false), move |text| {
        faults_in.send(text).unwrap();
    });
    let raft = thread::spawn(|| {
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap()
            .block_on(raft);
    });
    let applied = Arc::new(Applied::default());
    let consumer = thread::spawn({
        let handle = handle.clone();
        let applied = Arc::clone(&applied);
        move || consume(&tasks, &handle, &applied)
    });
    Member {
        handle,
        applied,
        dropped,
        faults,
        threads: vec![raft, consumer],
    }
}

fn consume(tasks: &Receiver<ApplyTask>, handle: &NodeHandle, applied: &Applied) {
    let mut state = AppliedState::default();
    let mut flushed = 0;
    for task in tasks {
        let ApplyTask::Entries(entries) = task else {
            continue;
        };
        let mut proposals = 0;
        for entry in entries {
            assert_eq!(entry.index, state.index + 1);
            state.index = entry.index;
            state.term = entry.term;
            if entry.kind == EntryKind::ConfChange {
                let id = u64::from_be_bytes(entry.data[..8].try_into().unwrap());
                let is_learner = entry.data.len() > 8;
                let change = if is_learner {
                    MembershipChange::AddLearner(id)
                } else {
                    MembershipChange::AddVoter(id)
                };
                state.configuration = state.configuration.after(change);
                handle.progress(Progress::ConfChange {
                    index: entry.index,
                    accepted: true,
                    configuration: state.configuration.clone(),
                });
            } else if !entry.data.is_empty() {
                proposals += 1;
            }
        }
        applied.index.store(state.index, Ordering::Release);
        handle.progress(Progress::Applied(state.index));
        if state.index > flushed + 1000 {
            flushed = state.index;
            handle.progress(Progress::Flushed {
                state: state.clone(),
                catch_up_bytes: 0,
            });
        }
        *applied.count.lock() += proposals;
        applied.newer.notify_all();
    }
}

impl Member {
    fn stop(self, transfer: bool) {
        self.handle.stop(transfer);
        for thread in self.threads {
            thread.join().unwrap();
        }
    }

    fn wait_until(&self, what: &str, reached: impl Fn(&NodeHandle) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        while !reached(&self.handle) {
            assert!(
                Instant::now() < deadline,
                "{what}: {:?}",
                self.handle.status()
            );
            thread::park_timeout(Duration::from_millis(1));
        }
    }
}

/// Delivers messages directly to the mailboxes of other members.
#[derive(Default)]
struct Switch {
    members: Mutex<BTreeMap<u64, NodeHandle>>,
}

impl Transport for Switch {
    fn send(&self, messages: Vec<wire::Message>) {
        let members = self.members.lock();
        for message in messages {
            if let Some(to) = members.get(&message.to) {
                to.deliver(vec![message]);
            }
        }
    }

    fn set_peers(&self, _: Vec<(u64, Vec<String>)>) {}

    fn active_since(&self, _: u64) -> Option<Instant> {
        None
    }

    fn version_of(&self, _: u64) -> Option<String> {
        None
    }
}

fn cluster() -> (Arc<Switch>, BTreeMap<u64, Member>) {
    let switch = Arc::new(Switch::default());
    let members: BTreeMap<_, _> = (1..=3)
        .map(|id| {
            (
                id,
                member(
                    id,
                    &[1, 2, 3],
                    Arc::new(MemoryLog::default()),
                    Arc::clone(&switch) as SharedTransport,
                ),
            )
        })
        .collect();
    for (&id, member) in &members {
        switch.members.lock().insert(id, member.handle.clone());
    }
    (switch, members)
}

fn leader_of(members: &BTreeMap<u64, Member>) -> u64 {
    let first = members.values().next().unwrap();
    first.wait_until("a leader that all know", |_| {
        let leader = first.handle.status().leader;
        leader != 0
            && members
                .values()
                .all(|member| member.handle.status().leader == leader)
            && members
                .get(&leader)
                .is_some_and(|leader| leader.handle.status().role == Role::Leader)
    });
    first.handle.status().leader
}

fn cpu_time() -> Duration {
    let used = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    Duration::new(used.tv_sec as u64, used.tv_nsec as u32)
}

#[test]
fn single_member_applies_ten_thousand_entries_in_order() {
    let directory = tempfile::tempdir().unwrap();
    let paths = DataDir::open(directory.path(), None).unwrap().log();
    let log = Arc::new(create_log(&paths, LogOwner::new(1, 1)));
    let alone = member(1, &[1], log, Arc::new(NoPeers));
    alone.wait_until("it leads at once", |handle| {
        handle.status().role == Role::Leader && handle.status().committed == 2
    });
    assert!(alone.handle.status().is_alone);

    let data = Bytes::from(vec![7; 256]);
    let cpu = cpu_time();
    let clock = Instant::now();
    for id in 0..10_000 {
        alone.handle.queue_proposal(id, data.clone()).unwrap();
    }
    alone.applied.wait_for(10_000);
    let cpu = cpu_time().saturating_sub(cpu);
    let clock = clock.elapsed();
    eprintln!(
        "batched: {:?} CPU and {:?} an entry",
        cpu / 10_000,
        clock / 10_000
    );

    let mut latencies: Vec<_> = (0..500)
        .map(|round| {
            let sent = Instant::now();
            alone.handle.queue_proposal(round, data.clone()).unwrap();
            alone.applied.wait_for(10_001 + round);
            sent.elapsed()
        })
        .collect();
    latencies.sort();
    eprintln!(
        "one in flight: median {:?}, p99 {:?}",
        latencies[250], latencies[495]
    );

    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    let index = runtime
        .block_on(alone.handle.read_index(Default::default()))
        .unwrap();
    assert_eq!(index, alone.applied.index.load(Ordering::Acquire));
    alone.stop(false);
    let log = reopen_log(&paths);
    assert_eq!(log.state().unwrap().last.index, 2 + 10_500);
}

/// Regression: the only voter read at once from its applied state, while a learner already showed a
/// later entry that the voter had committed.
#[test]
fn sole_voter_with_a_learner_reads_at_its_commit_index() {
    let voter = member(1, &[1], Arc::new(MemoryLog::default()), Arc::new(NoPeers));
    voter.wait_until("it leads alone", |handle| {
        handle.status().role == Role::Leader && handle.status().is_alone
    });
    let context = [&2u64.to_be_bytes()[..], b"learner"].concat();
    voter
        .handle
        .queue_change(7, MembershipChange::AddLearner(2), context.into())
        .unwrap();
    voter.wait_until("it is not alone", |handle| !handle.status().is_alone);
    voter.handle.queue_proposal(1, "put".into()).unwrap();
    voter.applied.wait_for(1);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    let index = runtime
        .block_on(voter.handle.read_index(Default::default()))
        .unwrap();
    assert_eq!(
        index,
        voter.handle.status().committed,
        "it still decides alone, and says how far"
    );
    voter.stop(false);
}

#[test]
fn single_member_restarts_with_its_log() {
    let directory = tempfile::tempdir().unwrap();
    let paths = DataDir::open(directory.path(), None).unwrap().log();
    drop(create_log(&paths, LogOwner::new(1, 1)));
    for round in 0..3 {
        let log = Arc::new(reopen_log(&paths));
        let alone = member(1, &[1], log, Arc::new(NoPeers));
        alone.wait_until("it leads", |handle| handle.status().role == Role::Leader);
        assert_eq!(alone.handle.status().term, 2 + round);
        alone.handle.queue_proposal(1, "put".into()).unwrap();
        alone.applied.wait_for(round + 1);
        alone.stop(true);
    }
}

#[test]
fn three_members_accept_proposals_and_reads_everywhere() {
    let (_switch, members) = cluster();
    leader_of(&members);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    for (round, member) in (1..).zip(members.values()) {
        for id in 0..100 {
            member.handle.queue_proposal(id, "put".into()).unwrap();
        }
        members
            .values()
            .for_each(|member| member.applied.wait_for(100 * round));
        let seen = members
            .values()
            .map(|member| member.applied.index.load(Ordering::Acquire))
            .max()
            .unwrap();
        for reader in members.values() {
            let answer = runtime.block_on(async {
                tokio::time::timeout(TIMEOUT, reader.handle.read_index(Default::default())).await
            });
            assert!(answer.unwrap().unwrap() >= seen);
        }
    }
    members.into_values().for_each(|member| member.stop(false));
}

#[test]
fn stopping_leader_transfers_leadership() {
    let (switch, mut members) = cluster();
    let leader = leader_of(&members);
    members[&leader]
        .handle
        .queue_proposal(1, "put".into())
        .unwrap();
    members
        .values()
        .for_each(|member| member.applied.wait_for(1));
    let term = members[&leader].handle.status().term;
    members.remove(&leader).unwrap().stop(true);
    switch.members.lock().remove(&leader);
    let next = leader_of(&members);
    assert_ne!(next, leader);
    assert_eq!(
        members[&next].handle.status().term,
        term + 1,
        "no election timed out in between"
    );
    members.into_values().for_each(|member| member.stop(false));
}

/// A log on a disk that can be stalled.
#[derive(Default)]
struct StallingLog {
    log: MemoryLog,
    is_stalled: Mutex<bool>,
    resumed: Condvar,
}

impl StallingLog {
    fn set_stalled(&self, is_stalled: bool) {
        *self.is_stalled.lock() = is_stalled;
        self.resumed.notify_all();
    }
}

impl LogStore for StallingLog {
    fn place(&self) -> String {
        self.log.place()
    }

    fn state(&self) -> Result<LogState, LogFault> {
        self.log.state()
    }

    fn entries(&self, low: u64, high: u64, bytes_max: u64) -> Result<Vec<LogEntry>, LogFault> {
        self.log.entries(low, high, bytes_max)
    }

    fn write(&self, writes: &[LogWrite]) -> Result<(), LogFault> {
        let mut is_stalled = self.is_stalled.lock();
        while *is_stalled {
            self.resumed.wait(&mut is_stalled);
        }
        drop(is_stalled);
        self.log.write(writes)
    }
}

/// Without the transfer it would lead on, because heartbeats need no disk.
#[test]
fn leader_with_a_stalled_disk_transfers_leadership() {
    let switch = Arc::new(Switch::default());
    let logs: BTreeMap<u64, _> = (1..=3)
        .map(|id| (id, Arc::new(StallingLog::default())))
        .collect();
    let members: BTreeMap<_, _> = logs
        .iter()
        .map(|(&id, log)| {
            (
                id,
                member(
                    id,
                    &[1, 2, 3],
                    Arc::clone(log) as _,
                    Arc::clone(&switch) as SharedTransport,
                ),
            )
        })
        .collect();
    for (&id, member) in &members {
        switch.members.lock().insert(id, member.handle.clone());
    }
    let leader = leader_of(&members);
    members[&leader]
        .handle
        .queue_proposal(1, "put".into())
        .unwrap();
    members
        .values()
        .for_each(|member| member.applied.wait_for(1));
    let term = members[&leader].handle.status().term;
    logs[&leader].set_stalled(true);
    members[&leader]
        .handle
        .queue_proposal(2, "put".into())
        .unwrap();
    // The other two members have the entry and form a quorum.
    members
        .iter()
        .filter(|(id, _)| **id != leader)
        .for_each(|(_, member)| member.applied.wait_for(2));
    members[&leader].wait_until("another one leads", |handle| {
        ![0, leader].contains(&handle.status().leader)
    });
    assert_eq!(
        members[&leader].handle.status().term,
        term + 1,
        "no election timed out in between"
    );
    logs[&leader].set_stalled(false);
    members[&leader]
        .handle
        .queue_proposal(3, "put".into())
        .unwrap();
    members
        .values()
        .for_each(|member| member.applied.wait_for(3));
    members.into_values().for_each(|member| member.stop(false));
}

#[test]
fn proposal_without_a_leader_times_out() {
    let options = LoopOptions {
        request_timeout: Duration::from_millis(300),
        ..options(1)
    };
    let limit = options.request_timeout.saturating_sub(options.tick * 2);
    let lonely = member_with(
        options,
        &[1, 2, 3],
        Arc::new(MemoryLog::default()),
        Arc::new(NoPeers),
    );
    let sent = Instant::now();
    lonely.handle.queue_proposal(42, "put".into()).unwrap();
    assert_eq!(lonely.dropped.recv_timeout(TIMEOUT), Ok(42));
    assert!(sent.elapsed() >= limit);
    let handle = lonely.handle.clone();
    lonely.handle.queue_proposal(43, "put".into()).unwrap();
    lonely.stop(true);
    assert_eq!(
        handle.queue_proposal(44, "put".into()),
        Err(Unavailable::Stopped)
    );
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    assert_eq!(
        runtime.block_on(handle.read_index(Default::default())),
        Err(Unavailable::Stopped)
    );
}

#[test]
fn failed_log_write_stops_the_member_with_a_reason() {
    let log = Arc::new(MemoryLog::default());
    let alone = member(
        1,
        &[1],
        Arc::clone(&log) as Arc<dyn LogStore>,
        Arc::new(NoPeers),
    );
    alone.wait_until("it leads", |handle| handle.status().role == Role::Leader);
    alone.applied.wait_for(0);
    log.fail_writes();
    alone.handle.queue_proposal(1, "put".into()).unwrap();
    let fault = alone.faults.recv_timeout(TIMEOUT).unwrap();
    assert!(fault.contains("raft log in memory"), "{fault}");
    assert_eq!(*alone.applied.count.lock(), 0, "nothing is acknowledged");
    assert_eq!(
        alone.handle.queue_proposal(2, "put".into()),
        Err(Unavailable::Stopped)
    );
    alone.stop(false);
}

#[test]
fn invalid_peer_message_is_dropped() {
    let alone = member(1, &[1], Arc::new(MemoryLog::default()), Arc::new(NoPeers));
    alone.handle.deliver(vec![wire::Message {
        r#type: 77,
        to: 1,
        from: 2,
        ..Default::default()
    }]);
    alone.handle.queue_proposal(1, "put".into()).unwrap();
    alone.applied.wait_for(1);
    alone.stop(false);
}
