//! The queue in which writes wait for their turn, so that an overloaded member keeps its speed.
//!
//! ```text
//! connection A: w w w w w ─┐
//! connection B: w ─────────┼─► in progress, up to CAPACITY ─► raft ─► apply
//! connection C: w w ───────┘                                  ▲
//! revocations, compactions, alarms, users and members ────────┘
//! ```
//!
//! 1. A write begins while those in progress hold less than [`CAPACITY`]. So any size fits, and
//!    the queues behind this one stay short.
//! 2. It holds a [`Deposit`] until it is applied, because its cost is not known before.
//! 3. Its connection is then charged what it did cost: the time to apply it, and its bytes.
//! 4. The next turn goes to the connection that was charged least. This is weighted fair queueing
//!    (Demers, Keshav and Shenker, 1989). Smaller writes pass a large one only until their deposits
//!    add up to its own.
//! 5. A connection's writes begin in the order of their arrival. If the oldest one gives up, the next
//!    ones are about to do so too, and would be applied in vain. So the newest ones go first for one
//!    round. This is adaptive LIFO (Maurer, "Fail at Scale", 2015).
//!
//! Each [user](super::users) has such a queue too. Its writes pass that first, and then have one
//! lane in the queue of the member.
//!
//! A write waits until its deadline. It is refused earlier only if the
//! [budget](super::memory) for requests has no memory for it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::{Mutex, MutexGuard};
use quorate_proto::history::Requester;
use quorate_runtime::clock::Clock;
use quorate_state::history::requester;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::memory::{Account, Charge};
use crate::{consensus::freezes::Confirmation, unavailable::Unavailable};

/// An amount of work, in nanoseconds of the apply thread.
pub(crate) type Work = u64;

/// The work that may be in progress. A write whose turn has come waits about this long at most.
pub(super) const CAPACITY: Work = 200_000_000;
/// The work to replicate and store a byte. 33 MB fill the capacity.
pub(super) const WORK_PER_BYTE: Work = 6;

/// What a [trial](super::trial) knows about a write before it is applied.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deposit {
    /// The least part of [`CAPACITY`] that it holds.
    pub work: Work,
    /// The size of the encoded command.
    pub bytes: usize,
    pub has_long_scan: bool,
}

impl Deposit {
    /// Holds all capacity.
    #[cfg(test)]
    pub(crate) const WHOLE: Self = Self {
        work: CAPACITY,
        bytes: 0,
        has_long_scan: false,
    };
}

/// The writes of a member that wait or are in progress.
#[derive(Default)]
pub(crate) struct WriteQueue {
    state: Arc<Mutex<State>>,
    /// The account for writes from inside this process, which have no connection.
    local: WriteAccount,
}

/// The work that one connection was charged. It changes only while the queue is locked.
#[derive(Clone, Default)]
pub struct WriteAccount(Arc<AtomicU64>);

/// The sender of a write. The default is this member itself.
#[derive(Clone, Copy, Default)]
pub struct Writer<'a> {
    pub account: Option<&'a WriteAccount>,
    pub memory: Option<&'a Arc<Account>>,
    /// Whether `memory` counts the message already. Otherwise it is charged while the write waits.
    pub is_charged: bool,
    /// How long the client waits for the response, if it has announced that.
    pub timeout: Option<Duration>,
    /// The time after which a member that is cut off gives the write back, if it does.
    pub refuse_after: Option<Duration>,
    /// Cancelled when the client has gone, if the write's future is not dropped then.
    pub client_gone: Option<&'a CancellationToken>,
    /// The connection, unless the write continues without its client.
    pub confirmation: Option<&'a Confirmation>,
    /// `None` for a write from inside this process.
    pub client: Option<&'a ClientIdentity>,
    /// Whether the client has said that the write takes back an earlier change.
    pub is_undo: bool,
}

/// What the origin of a revision says about a connection.
#[derive(Default)]
pub struct ClientIdentity {
    /// The common name of the client's verified certificate; empty without one.
    pub certificate: Arc<str>,
    /// Such as `10.0.0.7`.
    pub host: Arc<str>,
}

impl Writer<'_> {
    /// Names this client in the history, for a request of `user`.
    pub fn requester(&self, user: &str) -> Requester {
        let (certificate, host) = self.names();
        requester(user, certificate, host)
    }

    /// Returns the certificate and the host of the client.
    pub(crate) fn names(&self) -> (&str, &str) {
        self.client
            .map_or(("", ""), |it| (&it.certificate, &it.host))
    }

    /// Returns how long a request may wait before it begins. One that began after four fifths of
    /// the client's timeout would end when its client has given up.
    pub fn wait_max(&self, request_timeout: Duration) -> Duration {
        self.timeout.map_or(request_timeout, |timeout| {
            request_timeout.min(timeout / 5 * 4)
        })
    }

    pub(crate) fn has_gone(&self) -> bool {
        self.client_gone
            .is_some_and(CancellationToken::is_cancelled)
    }

    /// Runs `work`. Returns `None` if it still waits when the client has gone.
    pub async fn unless_gone<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let Some(client_gone) = self.client_gone else {
            return Some(work.await);
        };
        // The future is boxed, so that it does not enlarge the future of every write.
        Box::pin(async {
            tokio::select! {
                biased;
                done = work => Some(done),
                () = client_gone.cancelled() => None,
            }
        })
        .await
    }
}

/// A write in progress. Dropping it charges its connection, and lets the next writes begin.
pub struct WritePermit {
    state: Arc<Mutex<State>>,
    account: WriteAccount,
    deposit: Deposit,
    /// `None` if the write was not applied.
    apply_work: Option<Work>,
    /// Its permit in the queue of its user.
    of_user: Option<Box<WritePermit>>,
}

impl WriteQueue {
    /// Waits until a write may be proposed.
    ///
    /// # Errors
    /// [`Unavailable::TooManyRequests`] if there is no memory to wait, or after
    /// [`Writer::wait_max`].
    pub(crate) async fn admit(
        &self,
        deposit: Deposit,
        writer: Writer<'_>,
        clock: &Clock,
        request_timeout: Duration,
    ) -> Result<WritePermit, Unavailable> {
        let account = writer.account.unwrap_or(&self.local);
        let (ticket, turn) = {
            let mut state = self.state.lock();

            if state.has_capacity() && state.lanes.is_empty() {
                state.forget_idle_time(account);
                return Ok(state.begin(&self.state, account.clone(), deposit));
            }
            let memory = writer.memory.filter(|_| !writer.is_charged);
            let charge = memory
                .map(|memory| memory.charge_request(deposit.bytes))
                .transpose()?;
            state.push(account, deposit, charge)
        };
        let limit = writer.wait_max(request_timeout);
        let mut turn = scopeguard::guard(turn, |_turn| {
            self.state.lock().give_up(account.id(), ticket);
        });
        // The timer is boxed, so that it does not enlarge the future of every write.
        match Box::pin(writer.unless_gone(clock.timeout(limit, &mut *turn))).await {
            Some(Ok(permit)) => {
                Ok(permit.expect("the queue keeps the sender until it sends a permit"))
            }
            Some(Err(_)) | None => Err(Unavailable::TooManyRequests),
        }
    }

    /// Changes the work that may be in progress, which is [`CAPACITY`] at first.
    pub(crate) fn set_capacity(&self, capacity: Work) {
        self.state.lock().withheld = CAPACITY - capacity;
    }

    /// Returns the number of writes that wait.
    pub(crate) fn waiting(&self) -> usize {
        let state = self.state.lock();
        state.lanes.values().map(|lane| lane.writes.len()).sum()
    }
}

impl WritePermit {
    /// Ends a write that took this long to apply.
    pub(crate) fn applied_in(mut self, time: Duration) {
        self.apply_work = Some(time.as_nanos() as Work);
        if let Some(of_user) = &mut self.of_user {
            of_user.apply_work = self.apply_work;
        }
    }

    /// Keeps the permit of the user's queue until this write ends.
    pub(crate) fn with_permit_of_user(mut self, of_user: Self) -> Self {
        self.of_user = Some(Box::new(of_user));
        self
    }
}

impl Drop for WritePermit {
    fn drop(&mut self) {
        let mut state = self.state.lock();
        state.end(self);
        while state.has_capacity()
            && let Some((turn, permit)) = state.begin_next(&self.state)
        {
            // If the write has just given up, its permit is dropped here, which needs the lock.
            MutexGuard::unlocked(&mut state, || drop(turn.send(permit)));
        }
    }
}

/// Identifies an account while it has waiting writes.
type AccountId = usize;
/// Numbers the waiting writes in the order of their arrival.
type Ticket = u64;
/// The position of a lane: its charge including its next write, and then the age of that write.
type Rank = (Work, Ticket, AccountId);

impl WriteAccount {
    fn id(&self) -> AccountId {
        Arc::as_ptr(&self.0).addr()
    }
}

#[derive(Default)]
struct State {
    /// The deposits of the writes in progress.
    in_progress: Work,
    /// The part of [`CAPACITY`] that this queue may not use.
    withheld: Work,
    /// The charge of a connection that has always used its fair share: the virtual time.
    fair_charge: Work,
    /// Moving averages of the time to apply a write, without and with a long scan. The second is
    /// forgotten when the queue is idle.
    recent_short: Work,
    recent_long: Option<Work>,
    lanes: BTreeMap<AccountId, Lane>,
    order: BTreeSet<Rank>,
    /// The lanes by their charge without their next write.
    order_by_charge: BTreeSet<Rank>,
    /// The deposits of the writes that began since the least charged lane last had a turn.
    passed: Work,
    next_ticket: Ticket,
}

/// The waiting writes of one connection. It has at least one.
struct Lane {
    account: WriteAccount,
    rank: Rank,
    rank_by_charge: Rank,
    writes: BTreeMap<Ticket, WaitingWrite>,
    /// The number of turns that go to the newest write instead of the oldest.
    newest_turns: usize,
}

impl Lane {
    /// Returns the write that gets this connection's next turn.
    fn next_write(&self) -> Option<(&Ticket, &WaitingWrite)> {
        if self.newest_turns > 0 {
            self.writes.last_key_value()
        } else {
            self.writes.first_key_value()
        }
    }
}

struct WaitingWrite {
    deposit: Deposit,
    turn: oneshot::Sender<WritePermit>,
    _charge: Option<Charge>,
}

impl State {
    fn has_capacity(&self) -> bool {
        self.in_progress + self.withheld < CAPACITY
    }

    /// Raises the charge of a connection that has not used its share. It cannot save turns.
    fn forget_idle_time(&self, account: &WriteAccount) {
        account.0.fetch_max(self.fair_charge, Relaxed);
    }

    fn push(
        &mut self,
        account: &WriteAccount,
        deposit: Deposit,
        charge: Option<Charge>,
    ) -> (Ticket, oneshot::Receiver<WritePermit>) {
        let (turn, receiver) = oneshot::channel();
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        let lane = self.lanes.entry(account.id()).or_insert_with(|| Lane {
            account: account.clone(),
            rank: Rank::default(),
            rank_by_charge: Rank::default(),
            writes: BTreeMap::new(),
            newest_turns: 0,
        });
        lane.writes.insert(
            ticket,
            WaitingWrite {
                deposit,
                turn,
                _charge: charge,
            },
        );
        if lane.writes.len() == 1 {
            self.forget_idle_time(account);
            self.reorder(account.id());
        } else if lane.newest_turns > 0 {
            self.reorder(account.id());
        }
        (ticket, receiver)
    }

    /// Removes a write that has not had its turn. Does nothing for any other.
    fn give_up(&mut self, id: AccountId, ticket: Ticket) {
        let Some(lane) = self.lanes.get_mut(&id) else {
            return;
        };
        if lane.writes.remove(&ticket).is_none() {
            return;
        }
        let was_oldest = lane.writes.range(..ticket).next().is_none();
        if was_oldest {
            lane.newest_turns = lane.writes.len();
        }
        self.reorder(id);
    }

    /// Moves a lane after its charge or its next write has changed. An empty one is removed.
    fn reorder(&mut self, id: AccountId) {
        let Some(lane) = self.lanes.get_mut(&id) else {
            return;
        };
        self.order.remove(&lane.rank);
        self.order_by_charge.remove(&lane.rank_by_charge);
        if let Some((&ticket, next)) = lane.next_write() {
            let charge = lane.account.0.load(Relaxed);
            lane.rank = (charge + next.deposit.work, ticket, id);
            lane.rank_by_charge = (charge, ticket, id);
            self.order.insert(lane.rank);
            self.order_by_charge.insert(lane.rank_by_charge);
        } else {
            self.lanes.remove(&id);
        }
    }

    /// Chooses the lane with the lowest rank, unless the least charged one was passed long enough.
    fn choose_next(&mut self) -> Option<Rank> {
        let work_of = |(_, ticket, id): Rank| self.lanes[&id].writes[&ticket].deposit.work;
        let lowest = *self.order.first()?;
        let least_charged = *self.order_by_charge.first()?;
        let passed = self.passed + work_of(lowest);
        if passed < work_of(least_charged) {
            self.passed = passed;
            Some(lowest)
        } else {
            self.passed = 0;
            Some(least_charged)
        }
    }

    /// Begins the waiting write whose turn it is.
    fn begin_next(
        &mut self,
        shared: &Arc<Mutex<Self>>,
    ) -> Option<(oneshot::Sender<WritePermit>, WritePermit)> {
        let (_, ticket, id) = self.choose_next()?;
        let lane = self.lanes.get_mut(&id).expect("each rank has a lane");
        let write = lane.writes.remove(&ticket).expect("the rank names it");
        lane.newest_turns = lane.newest_turns.saturating_sub(1);
        let account = lane.account.clone();
        let permit = self.begin(shared, account, write.deposit);
        self.reorder(id);
        Some((write.turn, permit))
    }

    /// Takes the deposit of a write. It is at least what recent writes of its kind have cost.
    fn begin(
        &mut self,
        shared: &Arc<Mutex<Self>>,
        account: WriteAccount,
        mut deposit: Deposit,
    ) -> WritePermit {
        let recent = if deposit.has_long_scan {
            self.recent_long.unwrap_or(CAPACITY / 2)
        } else {
            self.recent_short
        };
        deposit.work = deposit.work.max(recent);
        let charged = account.0.fetch_add(deposit.work, Relaxed);
        // No other connection is behind this one. Deposits do not count, because they are returned.
        let settled = charged.saturating_sub(self.in_progress);
        self.fair_charge = self.fair_charge.max(settled);
        self.in_progress += deposit.work;
        WritePermit {
            state: Arc::clone(shared),
            account,
            deposit,
            apply_work: None,
            of_user: None,
        }
    }

    /// Replaces the deposit of a write by its cost.
    fn end(&mut self, permit: &WritePermit) {
        let deposit = permit.deposit;
        let cost = permit.apply_work.unwrap_or(0) + deposit.bytes as Work * WORK_PER_BYTE;
        let charged = permit.account.0.load(Relaxed) - deposit.work + cost;
        permit.account.0.store(charged, Relaxed);
        self.reorder(permit.account.id());
        self.fair_charge += cost / (self.lanes.len() as Work + 1);
        self.in_progress -= deposit.work;

        match permit.apply_work {
            Some(work) if deposit.has_long_scan => {
                self.recent_long = Some(self.recent_long.unwrap_or(work).midpoint(work));
            }
            Some(work) => self.recent_short = self.recent_short.midpoint(work),
            None => {}
        }
        if self.in_progress == 0 && self.lanes.is_empty() {
            self.recent_long = None;
        }
    }
}

#[cfg(test)]
mod tests;
