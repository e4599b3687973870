//! Tests of the order in which writes begin, and of their refusals.

use std::{collections::VecDeque, pin::pin, time::Instant};

use bytes::Bytes;
use futures_util::{
    FutureExt,
    future::{BoxFuture, Fuse},
};
use quorate_proto::etcdserverpb::PutRequest;
use quorate_runtime::clock::now;
use quorate_state::apply::Command;
use quorate_testing::SimulatedClock;

use super::*;
use crate::{MemoryBudget, Phase, testing::isolated_server};

const TIMEOUT: Duration = Duration::from_secs(7);
const BYTES_MAX: usize = 1 << 20;

type Write<'a> = Fuse<BoxFuture<'a, Result<WritePermit, Unavailable>>>;

struct Fixture {
    queue: WriteQueue,
    start: Instant,
    time: Arc<SimulatedClock>,
    clock: Clock,
    accounts: [WriteAccount; 50],
    memory: [Arc<Account>; 50],
}

impl Fixture {
    fn new() -> Self {
        let budget = MemoryBudget::with_limits(BYTES_MAX, BYTES_MAX);
        let start = now();
        let time = Arc::new(SimulatedClock::new(start, 0));
        Self {
            queue: WriteQueue::default(),
            memory: std::array::from_fn(|_| budget.account()),
            start,
            clock: Clock::Custom(time.clone()),
            time,
            accounts: std::array::from_fn(|_| WriteAccount::default()),
        }
    }

    fn write(&self, account: usize, deposit: Deposit, timeout: Option<Duration>) -> Write<'_> {
        let writer = Writer {
            account: Some(&self.accounts[account]),
            timeout,
            memory: Some(&self.memory[account]),
            ..Writer::default()
        };
        self.queue
            .admit(deposit, writer, &self.clock, TIMEOUT)
            .boxed()
            .fuse()
    }

    /// Takes all capacity.
    fn block(&self) -> WritePermit {
        let write = self.write(0, Deposit::WHOLE, None);
        write.now_or_never().unwrap().unwrap()
    }

    /// Queues one write for each of `accounts`, and applies them one at a time, each in the
    /// milliseconds of its account. Returns the accounts in the order of their turns.
    fn turns(&self, accounts: &[usize], millis: &[u64]) -> Vec<usize> {
        let write = |&account| self.write(account, Deposit::WHOLE, None);
        let mut writes: Vec<_> = accounts.iter().map(write).collect();
        let next = |_| {
            let (at, permit) = begun(&mut writes).pop().unwrap();
            permit.applied_in(Duration::from_millis(millis[accounts[at]]));
            accounts[at]
        };
        accounts.iter().map(next).collect()
    }
}

/// Returns the writes that have begun since the last call, with their positions.
fn begun(writes: &mut [Write<'_>]) -> Vec<(usize, WritePermit)> {
    let all = writes.iter_mut().enumerate();
    all.filter_map(|(at, write)| Some((at, write.now_or_never()?.unwrap())))
        .collect()
}

fn is_refused(write: &mut Write<'_>) -> bool {
    matches!(
        write.now_or_never(),
        Some(Err(Unavailable::TooManyRequests))
    )
}

#[test]
fn connections_get_equal_time_although_their_writes_look_alike() {
    let turns = Fixture::new().turns(&[0, 0, 0, 1, 1, 1, 1, 1, 1, 1], &[30, 10]);
    assert_eq!(turns, [0, 1, 1, 1, 0, 1, 1, 1, 0, 1]);
}

#[test]
fn idle_connection_saves_no_turns() {
    let fixture = Fixture::new();
    fixture.turns(&[0; 100], &[10]);
    let turns = fixture.turns(&[1, 1, 1, 0, 0, 0], &[10, 10]);
    assert_eq!(turns, [1, 0, 1, 0, 1, 0]);
}

#[test]
fn small_write_passes_the_large_ones_of_many_connections() {
    let fixture = Fixture::new();
    let large = |account| fixture.write(account, Deposit::WHOLE, None);
    let mut writes: Vec<_> = (0..49).map(large).collect();
    for _ in 0..3 {
        let (_, permit) = begun(&mut writes).pop().unwrap();
        permit.applied_in(Duration::from_millis(100));
    }
    let small = Deposit {
        work: 1,
        ..Deposit::WHOLE
    };
    let mut small = fixture.write(49, small, None);
    assert!((&mut small).now_or_never().is_none());
    drop(begun(&mut writes));
    assert!(small.now_or_never().unwrap().is_ok());
}

#[test]
fn large_write_is_not_passed_for_ever() {
    let fixture = Fixture::new();
    let full = fixture.block();
    let small = Deposit {
        work: CAPACITY / 4,
        ..Deposit::WHOLE
    };
    let mut writes = vec![fixture.write(1, Deposit::WHOLE, None)];
    writes.extend((2..50).map(|account| fixture.write(account, small, None)));
    assert!(begun(&mut writes).is_empty());
    drop(full);
    let positions: Vec<_> = begun(&mut writes).iter().map(|(at, _)| *at).collect();
    assert_eq!(positions, [0, 1, 2, 3]);
}

#[test]
fn long_scans_begin_together_once_they_have_proved_cheap() {
    let scan = Deposit {
        work: CAPACITY / 16,
        bytes: 0,
        has_long_scan: true,
    };
    for (millis, expected) in [(1, [2, 16]), (300, [2, 1])] {
        let fixture = Fixture::new();
        let mut writes: Vec<_> = (0..40).map(|_| fixture.write(0, scan, None)).collect();
        for count in expected {
            let permits = begun(&mut writes);
            assert_eq!(permits.len(), count);
            for (_, permit) in permits {
                permit.applied_in(Duration::from_millis(millis));
            }
        }
    }
}

#[test]
fn writes_wait_until_their_deadline() {
    let fixture = Fixture::new();
    let _full = fixture.block();
    let timeouts = [None, Some(Duration::from_secs(5)), Some(10 * TIMEOUT)].repeat(1000);
    let write = |timeout| fixture.write(1, Deposit::WHOLE, timeout);
    let mut writes: Vec<_> = timeouts.into_iter().map(write).collect();
    let refused = [0, 3999, 4000, 6999, 7000].map(|millis| {
        let now = fixture.start + Duration::from_millis(millis);
        fixture.time.set(now, 0);
        writes.iter_mut().map(is_refused).filter(|&is| is).count()
    });
    assert_eq!(refused, [0, 0, 1000, 0, 2000]);
    assert_eq!(fixture.queue.waiting(), 0);
}

/// Regression: each write began just before its client gave up, so none was answered.
#[test]
fn clients_that_do_not_announce_their_timeout_get_answers_under_overload() {
    const PATIENCE_STEPS: usize = 20;
    const STEPS: usize = 400;
    for arrivals in [2, 10] {
        let fixture = Fixture::new();
        let mut waiting = VecDeque::new();
        let mut in_progress = Some(fixture.block());
        let mut answered = 0;
        // Each step applies one write.
        for step in 0..STEPS {
            let arrive = |_| (step, fixture.write(1, Deposit::WHOLE, None));
            waiting.extend((0..arrivals).map(arrive));
            waiting.retain_mut(|(sent_at, write)| {
                step - *sent_at < PATIENCE_STEPS && write.now_or_never().is_none()
            });
            drop(in_progress.take());
            waiting.retain_mut(|(sent_at, write)| {
                let Some(permit) = write.now_or_never() else {
                    return true;
                };
                in_progress = Some(permit.unwrap());
                answered += usize::from(step + 1 - *sent_at < PATIENCE_STEPS);
                false
            });
        }
        assert!(
            answered > STEPS * 95 / 100,
            "{answered} at {arrivals} times"
        );
    }
}

#[test]
fn cancelled_write_lets_newer_ones_pass_for_at_most_one_round() {
    for (cancelled, expected) in [(1, [0, 1, 2, 3, 4]), (0, [3, 4, 5, 0, 1])] {
        let fixture = Fixture::new();
        let mut in_progress = fixture.block();
        let write = || fixture.write(1, Deposit::WHOLE, None);
        let mut writes: Vec<_> = (0..4).map(|_| write()).collect();
        assert!(begun(&mut writes).is_empty());
        drop(writes.remove(cancelled));
        for expected in expected {
            writes.push(write());
            assert!(begun(&mut writes).is_empty());
            drop(in_progress);
            let (at, permit) = begun(&mut writes).pop().unwrap();
            assert_eq!(at, expected);
            in_progress = permit;
        }
    }
}

#[test]
fn connection_that_fills_the_memory_does_not_lock_out_others() {
    let fixture = Fixture::new();
    let full = fixture.block();
    let mut writes =
        [(1, 2 * BYTES_MAX), (1, 1), (2, 10), (3, BYTES_MAX)].map(|(account, bytes)| {
            let deposit = Deposit {
                bytes,
                ..Deposit::WHOLE
            };
            fixture.write(account, deposit, None)
        });
    assert_eq!(
        writes.each_mut().map(is_refused),
        [false, true, false, true]
    );

    // One write is cancelled after it got its turn, and one before.
    drop(full);
    drop(writes);
    let state = fixture.queue.state.lock();
    let held: usize = fixture
        .memory
        .iter()
        .map(|memory| memory.held(Phase::Request))
        .sum();
    assert_eq!((state.in_progress, held), (0, 0));
    assert!(state.lanes.is_empty() && state.order.is_empty());
}

#[test]
fn capacity_is_kept_until_the_outcome_although_the_client_disconnects() {
    let fixture = Fixture::new();
    let server = isolated_server();
    let memory = crate::consensus::pending_requests::ReplyMemory {
        account: Arc::clone(server.memory()),
        reserved_bytes: 0,
        is_for_client: true,
    };
    let pending = &server.admission.pending_requests;
    let (id, client) = pending
        .add(now(), Some(fixture.block()), memory.clone())
        .unwrap();
    drop(client);
    assert_eq!(fixture.queue.state.lock().in_progress, CAPACITY);
    pending.answer([(id, Err(Unavailable::Timeout))].into_iter());
    assert_eq!(fixture.queue.state.lock().in_progress, 0);

    let _lost = pending.add(now(), Some(fixture.block()), memory.clone());
    pending.leader_changed();
    assert_eq!(fixture.queue.state.lock().in_progress, 0);
}

/// Only the encoded bytes of a waiting write are counted.
#[tokio::test]
async fn waiting_write_does_not_keep_its_request() {
    let server = isolated_server();
    let key = Bytes::from(vec![7]);
    let queue = &server.admission.write_queue;
    let full = queue.admit(Deposit::WHOLE, Writer::default(), &server.clock, TIMEOUT);
    let _full = full.await.unwrap();
    let mut write = pin!(server.propose(Command::Put(PutRequest {
        key: key.clone(),
        ..Default::default()
    })));
    assert!(write.as_mut().now_or_never().is_none());
    assert_eq!((queue.waiting(), key.is_unique()), (1, true));
}
