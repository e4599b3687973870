//! Tests that drive one node loop turn by turn, and play the other members.

use std::{
    sync::{Arc, OnceLock},
    thread::{self, ThreadId},
    time::{Duration, Instant},
};

use bytes::Bytes;
use crossbeam_channel::{Receiver, unbounded};
use futures_util::FutureExt;
use parking_lot::Mutex;
use quorate_config::limits::FORWARDED_BYTES_MAX;
use quorate_peer::{Transport, message_type};
use quorate_proto::{etcdserverpb::PutRequest, peer as wire};
use quorate_raft::{
    AppliedState, Configuration, LogStore, LogWrite, MembershipChange, Role, bootstrap,
};
use quorate_runtime::clock::Clock;
use quorate_state::apply::{Command, Proposal};
use quorate_testing::{MemoryLog, SimulatedClock};

use super::options;
use crate::consensus::{
    freezes::Freezes,
    group_writer::{GroupWriter, Persisted},
    node_handle::NodeHandle,
    node_loop::{LoopOptions, NodeLoop, Wiring},
    tasks::{ApplyTask, Progress},
};

/// A writer that makes each write durable at once.
struct ImmediateWriter {
    log: Arc<dyn LogStore>,
    persisted: Persisted,
    dropped_on: Arc<OnceLock<ThreadId>>,
}

impl Drop for ImmediateWriter {
    fn drop(&mut self) {
        self.dropped_on.set(thread::current().id()).unwrap();
    }
}

impl GroupWriter for ImmediateWriter {
    fn write(&mut self, write: LogWrite) {
        let number = write.number;
        (self.persisted)(self.log.write(&[write]).map(|()| number));
    }
}

const APPEND_RESPONSE: i32 = 4;
const VOTE_RESPONSE: i32 = 6;
const TIMEOUT_NOW: i32 = 14;

/// Records the messages sent.
#[derive(Default)]
struct SentMessages(Mutex<Vec<wire::Message>>);

impl Transport for SentMessages {
    fn send(&self, messages: Vec<wire::Message>) {
        self.0.lock().extend(messages);
    }

    fn set_peers(&self, _: Vec<(u64, Vec<String>)>) {}

    fn active_since(&self, _: u64) -> Option<Instant> {
        None
    }

    fn version_of(&self, _: u64) -> Option<String> {
        None
    }
}

/// Member 1 of two. The test steps it and plays the other member.
struct Stepped {
    handle: NodeHandle,
    raft: NodeLoop,
    tasks: Receiver<ApplyTask>,
    sent: Arc<SentMessages>,
    clock: Arc<SimulatedClock>,
    configuration: Configuration,
    writer_dropped_on: Arc<OnceLock<ThreadId>>,
}

impl Stepped {
    fn new() -> Self {
        let log: Arc<dyn LogStore> = Arc::new(MemoryLog::default());
        bootstrap(
            &*log,
            [1, 2]
                .map(|id: u64| (id, Bytes::copy_from_slice(&id.to_be_bytes())))
                .to_vec(),
        )
        .unwrap();
        let (tasks_in, tasks) = unbounded();
        let sent = Arc::new(SentMessages::default());
        let writer_dropped_on = Arc::default();
        let unix_millis = quorate_runtime::clock::unix_millis();
        let clock = Arc::new(SimulatedClock::new(Instant::now(), unix_millis));
        let wiring = Wiring {
            freezes: Arc::new(Freezes::new(Duration::from_hours(1))),
            on_effects: Box::new(|_| {}),
            space_for_backlog: Box::new(|| u64::MAX),
            may_have_etcd: Box::new(|| false),
            metrics: Arc::new(crate::metrics::Metrics::new(&[], false)),
            apply: Box::new(move |task| drop(tasks_in.send(task))),
            transport: Arc::clone(&sent) as _,
            dropped: Box::new(|id, why| panic!("proposal {id} is dropped: {why}")),
            snapshot_refused: Box::new(|index| panic!("state of {index} refused")),
            start_writer: {
                let log = Arc::clone(&log);
                let dropped_on = Arc::clone(&writer_dropped_on);
                Box::new(move |persisted| {
                    Ok(Box::new(ImmediateWriter {
                        log: Arc::clone(&log),
                        persisted,
                        dropped_on: Arc::clone(&dropped_on),
                    }))
                })
            },
            clock: Clock::Custom(clock.clone()),
        };
        let mut options = LoopOptions {
            tick: Duration::from_secs(3600),
            ..options(1)
        };
        options.node.election_ticks = 10;
        options.node.pre_vote = false;
        options.request_timeout = Duration::from_secs(3600);
        let (handle, mut raft) =
            NodeLoop::new(options, log, AppliedState::default(), wiring).unwrap();
        raft.begin().unwrap();
        let mut configuration = AppliedState::default().configuration;
        for index in [1, 2] {
            configuration = configuration.after(MembershipChange::AddVoter(index));
            handle.progress(Progress::ConfChange {
                index,
                accepted: true,
                configuration: configuration.clone(),
            });
        }
        let mut stepped = Self {
            handle,
            raft,
            tasks,
            sent,
            clock,
            configuration,
            writer_dropped_on,
        };
        stepped.settle();
        stepped.applied(2);
        stepped
    }

    fn settle(&mut self) {
        for _ in 0..10 {
            self.raft.turn().unwrap();
        }
        self.tasks.try_iter().for_each(drop);
    }

    fn applied(&mut self, index: u64) {
        self.handle.progress(Progress::Applied(index));
        self.settle();
    }

    /// Delivers a message from the other member.
    fn receive(&mut self, message: wire::Message) {
        self.handle.deliver(vec![wire::Message {
            from: 2,
            to: 1,
            ..message
        }]);
        self.settle();
    }

    fn lead(&mut self) {
        self.receive(wire::Message {
            r#type: TIMEOUT_NOW,
            term: 1,
            ..Default::default()
        });
        self.receive(wire::Message {
            r#type: VOTE_RESPONSE,
            term: 2,
            ..Default::default()
        });
        assert_eq!(self.handle.status().role, Role::Leader);
        self.acknowledge(3);
        self.applied(3);
    }

    /// Acknowledges the log up to this index for the other member.
    fn acknowledge(&mut self, index: u64) {
        self.receive(wire::Message {
            r#type: APPEND_RESPONSE,
            term: 2,
            index,
            ..Default::default()
        });
    }
}

#[test]
fn commit_of_a_write_may_wait_but_not_that_of_a_removal() {
    let mut voter = Stepped::new();
    let announced_after = |voter: &mut Stepped, index| {
        voter.settle();
        voter.acknowledge(index);
        voter.sent.0.lock().last().unwrap().commit
    };
    voter.lead();
    for index in [4, 5] {
        voter.handle.queue_proposal(index, "put".into()).unwrap();
        assert_eq!(
            announced_after(&mut voter, index),
            index - 1,
            "only its append has announced the write before it"
        );
    }
    voter
        .handle
        .queue_change(6, MembershipChange::Remove(2), Bytes::new())
        .unwrap();
    assert_eq!(announced_after(&mut voter, 6), 6);
}

/// Regression: one of two voters was removed after it had shown entries that follow the removal.
/// The other one then read at once from its older applied state.
#[test]
fn last_member_applies_committed_entries_before_it_reads_locally() {
    let mut voter = Stepped::new();
    voter.lead();
    voter
        .handle
        .queue_change(7, MembershipChange::Remove(2), Bytes::new())
        .unwrap();
    voter.settle();
    voter.handle.queue_proposal(8, "shown".into()).unwrap();
    voter.settle();
    voter.acknowledge(5);
    assert_eq!(voter.handle.status().committed, 5);

    let configuration = voter.configuration.after(MembershipChange::Remove(2));
    voter.handle.progress(Progress::ConfChange {
        index: 4,
        accepted: true,
        configuration,
    });
    voter.applied(4);
    assert!(
        !voter.handle.status().is_alone,
        "the other one may have shown entry 5"
    );
    voter.applied(5);
    assert!(voter.handle.status().is_alone);
}

/// Regression: a new member learned only at its first tick that no member runs etcd. An earlier
/// write was not proposed again when the leader failed, and timed out.
#[test]
fn proposal_is_bound_as_soon_as_no_member_may_run_etcd() {
    let mut follower = Stepped::new();
    follower.raft.binds_proposals = false;
    follower.receive(wire::Message {
        r#type: message_type::HEARTBEAT,
        term: 2,
        ..Default::default()
    });
    follower.handle.queue_proposal(4, "put".into()).unwrap();
    follower.settle();
    let forwarded = follower.sent.0.lock().pop().unwrap();
    assert_eq!(
        (forwarded.r#type, forwarded.term),
        (message_type::PROPOSE, 2)
    );
}

/// Proposals that together exceed the limit for uncommitted entries.
fn large_puts() -> Vec<Bytes> {
    let put = |id| {
        let put = PutRequest {
            key: "k".into(),
            value: vec![7; 700_000].into(),
            ..PutRequest::default()
        };
        Proposal::new(id, Command::Put(put)).encode()
    };
    (1..=64).map(put).collect()
}

/// Regression: one turn read the whole backlog from a slow disk, and the leader lost its quorum.
#[test]
fn long_backlog_is_passed_on_in_several_turns() {
    let mut leader = Stepped::new();
    leader.lead();
    for data in large_puts().into_iter().take(20) {
        leader.receive(wire::Message {
            r#type: message_type::PROPOSE,
            entries: vec![wire::Entry {
                data,
                ..Default::default()
            }],
            ..Default::default()
        });
    }
    leader.handle.deliver(vec![wire::Message {
        r#type: APPEND_RESPONSE,
        from: 2,
        to: 1,
        term: 2,
        index: 3 + 20,
        ..Default::default()
    }]);
    let mut passed_on = Vec::new();
    while leader.raft.has_work() {
        leader.raft.turn().unwrap();
        let entries = leader.tasks.try_iter().map(|task| task.entries().len());
        passed_on.push(entries.sum::<usize>());
    }
    assert_eq!(passed_on, [5; 4]);
}

/// Regression: these proposals were dropped, and the followers' clients waited until they timed
/// out.
#[test]
fn forwarded_proposals_wait_while_the_leader_is_full() {
    let mut leader = Stepped::new();
    leader.lead();
    for data in large_puts() {
        let entries = vec![wire::Entry {
            data,
            ..Default::default()
        }];
        leader.receive(wire::Message {
            r#type: message_type::PROPOSE,
            entries,
            ..Default::default()
        });
    }
    let mut last = leader.handle.status().last_index;
    assert!(last < 3 + 64, "the leader has taken all at once: {last}");
    while last < 3 + 64 {
        leader.acknowledge(last);
        leader.applied(last);
        let next = leader.handle.status().last_index;
        assert!(next > last, "what was committed makes room");
        last = next;
    }
}

#[test]
fn follower_forwards_within_the_leaders_capacity() {
    let mut follower = Stepped::new();
    follower.receive(wire::Message {
        r#type: message_type::HEARTBEAT,
        term: 5,
        ..Default::default()
    });
    for (id, data) in (1..).zip(large_puts()) {
        follower.handle.queue_proposal(id, data).unwrap();
    }
    follower.settle();
    let mut last = (2, 1);
    while last.0 < 2 + 64 {
        let sent = std::mem::take(&mut *follower.sent.0.lock());
        let passed_on = sent
            .into_iter()
            .filter(|message| message.r#type == message_type::PROPOSE);
        let data: Vec<Bytes> = passed_on
            .flat_map(|message| message.entries)
            .map(|entry| entry.data)
            .collect();
        let bytes: usize = data.iter().map(Bytes::len).sum();
        assert!(
            !data.is_empty() && bytes <= FORWARDED_BYTES_MAX,
            "{bytes} bytes are passed on"
        );
        let is_first = last.0 == 2;
        assert!(!is_first || bytes > FORWARDED_BYTES_MAX / 2, "{bytes}");
        let entries = (last.0 + 1..).zip(data).map(|(index, data)| wire::Entry {
            index,
            term: 5,
            data,
            ..Default::default()
        });
        let entries: Vec<_> = entries.collect();
        let (index, log_term) = last;
        last = (index + entries.len() as u64, 5);
        let append = wire::Message {
            r#type: message_type::APPEND,
            term: 5,
            index,
            log_term,
            commit: last.0,
            ..Default::default()
        };
        follower.receive(wire::Message { entries, ..append });
        follower.applied(last.0);
    }
}

/// Regression: a catch-up kept the raft thread so busy that the links to the other members starved.
#[tokio::test]
async fn loop_pauses_between_its_reads_for_a_follower() {
    let mut leader = Stepped::new();
    leader.lead();
    leader.handle.unreachable(2);
    for (id, data) in (1..=20).zip(large_puts()) {
        leader.handle.queue_proposal(id, data).unwrap();
        leader.settle();
    }
    let Stepped {
        handle, raft, sent, ..
    } = leader;
    handle.deliver(vec![wire::Message {
        from: 2,
        to: 1,
        r#type: APPEND_RESPONSE,
        term: 2,
        index: 4,
        ..Default::default()
    }]);
    let last_sent = || {
        sent.0
            .lock()
            .iter()
            .flat_map(|message| &message.entries)
            .map(|entry| entry.index)
            .max()
            .unwrap()
    };
    let mut running = Box::pin(raft.run(handle, Box::new(|_| false), |fault| panic!("{fault}")));
    let mut poll = || {
        running
            .as_mut()
            .now_or_never()
            .map_or_else(last_sent, |()| panic!("it has ended"))
    };
    let first = poll();
    assert!((5..23).contains(&first), "{first}");
    assert_eq!(
        [poll(), poll()],
        [first; 2],
        "the runtime has not advanced its timers"
    );
}

/// Regression: a stopping member with a stalled disk no longer served its peer port.
#[tokio::test]
async fn stopping_loop_waits_for_the_disk_on_another_thread() {
    let mut leader = Stepped::new();
    leader.lead();
    leader.handle.stop(false);
    leader
        .raft
        .run(leader.handle, Box::new(|_| false), |fault| {
            panic!("{fault}")
        })
        .await;
    assert_ne!(
        *leader.writer_dropped_on.get().unwrap(),
        thread::current().id()
    );
}

/// Regression: a follower whose timer was just ahead of the heartbeats woke twice in each tick.
#[test]
fn timer_of_a_follower_stays_behind_the_heartbeats() {
    const TICK: Duration = Duration::from_secs(3600);
    for eighths in 0..8 {
        let mut follower = Stepped::new();
        let mut now = follower.clock.now() + TICK / 8 * eighths;
        for _ in 0..30 {
            follower.clock.set(now, 0);
            follower.receive(wire::Message {
                r#type: message_type::HEARTBEAT,
                term: 2,
                ..Default::default()
            });
            now += TICK;
            assert_eq!(follower.raft.next_turn(), now + TICK / 8);
        }
        // Without heartbeats, it campaigns within two election timeouts.
        for _ in 0..20 {
            follower.clock.set(follower.raft.next_turn(), 0);
            follower.settle();
        }
        assert_eq!(follower.handle.status().role, Role::Candidate);
    }
}

/// The cancellation of such a proposal may still be in its client's socket.
#[test]
fn follower_holds_the_proposal_that_a_freeze_has_found_in_its_mailbox() {
    let mut follower = Stepped::new();
    follower.receive(wire::Message {
        r#type: message_type::HEARTBEAT,
        term: 2,
        ..Default::default()
    });
    follower.handle.queue_proposal(7, "put".into()).unwrap();
    let mut is_forwarded_after = |pause| {
        let clock = &follower.clock;
        clock.set(clock.now() + pause, clock.unix_millis());
        follower.settle();
        let sent = follower.sent.0.lock();
        sent.iter().any(|it| it.r#type == message_type::PROPOSE)
    };
    assert!(!is_forwarded_after(Duration::from_mins(90)));
    assert!(is_forwarded_after(Duration::from_secs(1)));
}
