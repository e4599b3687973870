//! Requests that wait for the outcome of their proposal.
//!
//! Proposal ids are consecutive, so the requests are kept in a queue indexed by id. The oldest are
//! at the front, where expired ones are found without a timer for each request.

use std::{
    collections::VecDeque,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quorate_state::{apply::Reply, refusal::Refusal};
use tokio::sync::oneshot;

use crate::{
    admission::{
        memory::{Account, Charge},
        write_queue::WritePermit,
    },
    unavailable::Unavailable,
};

/// The outcome of a request.
pub(crate) type Outcome = Result<Result<Reply, Refusal>, Unavailable>;

/// What a waiting request receives.
pub struct Delivery {
    pub outcome: Outcome,
    /// Counts the reply in the memory budget until the request has received it.
    pub charge: Option<Charge>,
    /// `None` if the request ended without being applied.
    pub times: Option<ApplyTimes>,
}

/// When an entry was committed, and when the apply thread began and finished it.
#[derive(Clone, Copy)]
pub struct ApplyTimes {
    pub committed: Instant,
    pub began: Instant,
    pub finished: Instant,
}

impl From<Outcome> for Delivery {
    fn from(outcome: Outcome) -> Self {
        Self {
            outcome,
            charge: None,
            times: None,
        }
    }
}

struct PendingRequest {
    reply: oneshot::Sender<Delivery>,
    deadline: Instant,
    /// Kept here, because the proposal continues even if its client disconnects.
    permit: Option<WritePermit>,
    memory: ReplyMemory,
}

/// The memory for the reply to a write.
#[derive(Clone)]
pub struct ReplyMemory {
    /// The account that is charged for the reply.
    pub account: Arc<Account>,
    /// The bytes that the request has charged in advance.
    pub reserved_bytes: usize,
    /// Whether the reply is for a client of this member, rather than for a job or another member.
    pub is_for_client: bool,
}

/// Requests that wait for their proposal to be applied here. Admission limits their number.
pub struct PendingRequests {
    queue: Mutex<Queue>,
    timeout: Duration,
}

struct Queue {
    /// Id of the first slot.
    base: u64,
    /// A finished request leaves an empty slot. The first slot is never empty.
    slots: VecDeque<Option<PendingRequest>>,
    waiting: usize,
    closed: bool,
}

impl PendingRequests {
    /// Ids start after `first`, which must differ between all members and all their starts: see
    /// [`first_proposal_id`].
    pub fn new(first: u64, timeout: Duration) -> Self {
        Self {
            queue: Mutex::new(Queue {
                base: first + 1,
                slots: VecDeque::new(),
                waiting: 0,
                closed: false,
            }),
            timeout,
        }
    }

    /// Registers a request and returns its proposal id. `None` after [`Self::close`]: the request
    /// must not be proposed.
    pub fn add(
        &self,
        now: Instant,
        permit: Option<WritePermit>,
        memory: ReplyMemory,
    ) -> Option<(u64, oneshot::Receiver<Delivery>)> {
        let (reply, receiver) = oneshot::channel();
        let mut queue = self.queue.lock();
        if queue.closed {
            return None;
        }
        let id = queue.base + queue.slots.len() as u64;
        queue.slots.push_back(Some(PendingRequest {
            reply,
            deadline: now + self.timeout,
            permit,
            memory,
        }));
        queue.waiting += 1;
        Some((id, receiver))
    }

    /// Returns the memory of the request that waits for this proposal, if its client is still
    /// connected.
    pub(crate) fn memory_of(&self, id: u64) -> Option<ReplyMemory> {
        let queue = self.queue.lock();
        queue
            .get(id)
            .filter(|request| !request.reply.is_closed())
            .map(|request| request.memory.clone())
    }

    /// Whether the request of a client waits for this proposal.
    pub(crate) fn has_client(&self, id: u64) -> bool {
        self.memory_of(id).is_some_and(|it| it.is_for_client)
    }

    /// Delivers outcomes. Ids without a waiting request are ignored.
    pub fn answer(&self, outcomes: impl Iterator<Item = (u64, Outcome)>) {
        self.deliver(outcomes.map(|(id, outcome)| (id, outcome.into())));
    }

    /// As [`Self::answer`], with charges to the memory budget.
    pub fn deliver(&self, outcomes: impl Iterator<Item = (u64, Delivery)>) {
        let mut ready = Vec::with_capacity(outcomes.size_hint().0);
        let mut queue = self.queue.lock();
        for (id, outcome) in outcomes {
            if let Some(waiter) = queue.take(id) {
                ready.push((waiter, outcome));
            }
        }
        drop(queue);
        for (waiter, outcome) in ready {
            if let Some((permit, times)) = waiter.permit.zip(outcome.times) {
                permit.applied_in(times.finished - times.began);
            }
            // The client may be gone. Its write has happened all the same.
            let _ = waiter.reply.send(outcome);
        }
    }

    /// Frees the capacity of all waiting writes. Their proposals may be lost with the old leader,
    /// and must not block new writes until they time out.
    pub(crate) fn leader_changed(&self) {
        for request in self.queue.lock().slots.iter_mut().flatten() {
            request.permit = None;
        }
    }

    /// Ends requests whose deadline has passed.
    pub(crate) fn expire(&self, now: Instant, error: impl Fn() -> Unavailable) {
        let mut late = Vec::new();
        let mut queue = self.queue.lock();
        while let Some(oldest) = queue.get(queue.base)
            && oldest.deadline <= now
        {
            let id = queue.base;
            late.extend(queue.take(id));
        }
        drop(queue);
        for waiter in late {
            let _ = waiter.reply.send(Err(error()).into());
        }
    }

    /// Ends all requests and refuses new ones, because the member stops. Their proposals may still
    /// be applied.
    pub fn close(&self) {
        let mut queue = self.queue.lock();
        let slots = std::mem::take(&mut queue.slots);
        queue.waiting = 0;
        queue.closed = true;
        drop(queue);
        for waiter in slots.into_iter().flatten() {
            let _ = waiter
                .reply
                .send(Err(Unavailable::StoppedInProgress).into());
        }
    }

    /// Number of waiting requests.
    pub fn len(&self) -> usize {
        self.queue.lock().waiting
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl Queue {
    fn slot_of(&self, id: u64) -> Option<usize> {
        usize::try_from(id.checked_sub(self.base)?).ok()
    }

    fn get(&self, id: u64) -> Option<&PendingRequest> {
        self.slots.get(self.slot_of(id)?)?.as_ref()
    }

    /// Removes a request, and then the empty slots at the front.
    fn take(&mut self, id: u64) -> Option<PendingRequest> {
        let at = self.slot_of(id)?;
        let request = self.slots.get_mut(at)?.take()?;
        self.waiting -= 1;
        while matches!(self.slots.front(), Some(None)) {
            self.slots.pop_front();
            self.base += 1;
        }
        Some(request)
    }
}

/// Returns a start for proposal ids that differs from those of other members and earlier starts.
/// From the highest bits: 2 bytes of the member id, 5 bytes of the wall clock in milliseconds, 1
/// byte for counting.
pub fn first_proposal_id(member_id: u64, unix_millis: u64) -> u64 {
    (member_id & 0xffff) << 48 | (unix_millis & 0xff_ffff_ffff) << 8
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryBudget;

    fn memory() -> ReplyMemory {
        ReplyMemory {
            account: MemoryBudget::with_limits(1, 1).account(),
            reserved_bytes: 0,
            is_for_client: true,
        }
    }

    #[test]
    fn each_request_gets_its_own_outcome_once() {
        let pending_requests = PendingRequests::new(100, Duration::from_secs(7));
        let now = Instant::now();
        let (a, mut got_a) = pending_requests.add(now, None, memory()).unwrap();
        let (b, mut got_b) = pending_requests.add(now, None, memory()).unwrap();
        assert_eq!((a, b), (101, 102));
        let has = |id| pending_requests.memory_of(id).is_some();
        pending_requests.answer(
            [
                (b, Ok(Ok(Reply::Done))),
                (b, Err(Unavailable::Timeout)),
                (7, Err(Unavailable::Timeout)),
            ]
            .into_iter(),
        );
        assert!(!has(b) && has(a));
        assert_eq!(got_b.try_recv().unwrap().outcome, Ok(Ok(Reply::Done)));
        assert!(got_a.try_recv().is_err());
        pending_requests.expire(now + Duration::from_secs(8), || Unavailable::Timeout);
        assert_eq!(got_a.try_recv().unwrap().outcome, Err(Unavailable::Timeout));
        assert!(pending_requests.is_empty());
        let (c, got_c) = pending_requests.add(now, None, memory()).unwrap();
        assert_eq!(c, 103);
        assert!(has(c) && !has(c + 1) && !has(7));
        drop(got_c);
        assert!(!has(c), "its client has gone");
    }

    #[test]
    fn closing_ends_all_requests_and_refuses_new_ones() {
        let pending_requests = PendingRequests::new(0, Duration::from_secs(7));
        let now = Instant::now();
        let (_, mut got) = pending_requests.add(now, None, memory()).unwrap();
        pending_requests.close();
        assert_eq!(
            got.try_recv().unwrap().outcome,
            Err(Unavailable::StoppedInProgress)
        );
        assert!(pending_requests.is_empty());
        assert!(pending_requests.add(now, None, memory()).is_none());
    }
}
