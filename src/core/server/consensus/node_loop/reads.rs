//! Linearizable reads that wait for a read index, and the rounds that fetch it.
//!
//! A round confirms the leader's commit index as of its start. So a read joins only a round that
//! starts after the read arrived (section 6.4 of Ongaro's dissertation on Raft). One round runs at
//! a time, as in etcd; reads that arrive meanwhile share the next one.
//!
//! A slow round is requested again, because its request may be lost. The first answer counts, even
//! to the first request: between distant or busy members it is only slow.

use std::{
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

use quorate_raft::ReadReady;

use crate::{consensus::mailbox::ReadWaiter, unavailable::Unavailable};

/// Rounds without an answer for this long are requested again.
const RETRY_AFTER: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct PendingReads {
    waiting: Vec<ReadWaiter>,
    round: Option<Round>,
    last_request: u64,
    /// When the last request was sent.
    last_sent: Option<Instant>,
}

struct Round {
    /// The number of its first request. An answer to this or any later request completes the round.
    request: u64,
    waiters: Vec<ReadWaiter>,
}

impl PendingReads {
    /// Adds newly arrived reads.
    pub(crate) fn take(&mut self, arrived: &mut Vec<ReadWaiter>) {
        self.waiting.append(arrived);
    }

    /// Starts a round for all waiting reads, if there is a leader. Returns the number of the
    /// request to send.
    pub(crate) fn begin(&mut self, leader: u64, now: Instant) -> Option<u64> {
        if self.waiting.is_empty() || self.has_round() || leader == 0 {
            return None;
        }
        for waiter in &self.waiting {
            waiter.is_closed.store(true, Ordering::SeqCst);
        }
        let request = self.next_request(now);
        self.round = Some(Round {
            request,
            waiters: std::mem::take(&mut self.waiting),
        });
        Some(request)
    }

    fn next_request(&mut self, now: Instant) -> u64 {
        self.last_sent = Some(now);
        self.last_request += 1;
        self.last_request
    }

    /// Whether no read waits for a round.
    pub(crate) fn is_idle(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Whether a round is in progress, so that new reads must wait.
    pub(crate) fn has_round(&self) -> bool {
        self.round.is_some()
    }

    /// Completes the round, unless this is a late answer to an earlier one.
    pub(crate) fn answer(&mut self, read: ReadReady) {
        if let Some(round) = self.round.take_if(|round| round.request <= read.request) {
            reply_to(round.waiters, Ok(read.index));
        }
    }

    /// Removes reads whose callers have given up. Returns the number of a new request if the round
    /// in progress is late.
    pub(crate) fn retry(&mut self, now: Instant) -> Option<u64> {
        self.waiting.retain(|waiter| !waiter.reply.is_closed());
        let round = self.round.as_mut()?;
        round.waiters.retain(|waiter| !waiter.reply.is_closed());
        if round.waiters.is_empty() {
            self.round = None;
            return None;
        }
        if now.saturating_duration_since(self.last_sent?) < RETRY_AFTER {
            return None;
        }
        Some(self.next_request(now))
    }

    /// Returns the number of a new request if a round is in progress.
    pub(crate) fn repeat(&mut self, now: Instant) -> Option<u64> {
        self.has_round().then(|| self.next_request(now))
    }

    /// Lets the reads of the round in progress wait for a new round, with the next leader.
    pub(crate) fn leader_changed(&mut self) {
        if let Some(round) = self.round.take() {
            self.waiting.extend(round.waiters);
        }
    }

    /// Ends all reads with `error`.
    pub(crate) fn fail(&mut self, error: Unavailable) {
        if let Some(round) = self.round.take() {
            reply_to(round.waiters, Err(error));
        }
        reply_to(std::mem::take(&mut self.waiting), Err(error));
    }
}

fn reply_to(waiters: Vec<ReadWaiter>, read_index: Result<u64, Unavailable>) {
    for waiter in waiters {
        // The caller may have given up.
        let _ = waiter.reply.send(read_index);
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot::{self, Receiver, error::TryRecvError};

    use super::*;

    type Answer = Receiver<Result<u64, Unavailable>>;

    fn arrive(reads: &mut PendingReads) -> Answer {
        let (reply, answer) = oneshot::channel();
        reads.take(&mut vec![ReadWaiter {
            reply,
            is_closed: Default::default(),
        }]);
        answer
    }

    #[test]
    fn read_never_joins_an_earlier_round() {
        let mut reads = PendingReads::default();
        let now = Instant::now();
        let mut first = arrive(&mut reads);
        let mut second = arrive(&mut reads);
        let round = reads.begin(1, now).unwrap();
        let mut late = arrive(&mut reads);
        let waiters = reads
            .round
            .iter()
            .flat_map(|round| &round.waiters)
            .chain(&reads.waiting);
        assert!(
            waiters
                .map(|waiter| waiter.is_closed.load(Ordering::SeqCst))
                .eq([true, true, false])
        );
        reads.answer(ReadReady {
            request: round,
            index: 7,
        });
        assert_eq!(
            (first.try_recv(), second.try_recv()),
            (Ok(Ok(7)), Ok(Ok(7)))
        );
        assert_eq!(late.try_recv(), Err(TryRecvError::Empty));
        assert_eq!(reads.begin(1, now), Some(round + 1));
    }

    #[test]
    fn round_needs_a_leader_and_the_end_of_the_last_one() {
        let mut reads = PendingReads::default();
        let now = Instant::now();
        let _first = arrive(&mut reads);
        assert_eq!(reads.begin(0, now), None);
        let earlier = ReadReady {
            request: reads.begin(1, now).unwrap(),
            index: 9,
        };
        let mut second = arrive(&mut reads);
        assert_eq!(reads.begin(1, now), None);
        reads.answer(earlier);
        reads.begin(1, now).unwrap();
        reads.answer(earlier);
        assert_eq!(
            second.try_recv(),
            Err(TryRecvError::Empty),
            "a repeated answer is too old for the next round"
        );
    }

    #[test]
    fn lost_round_is_retried_for_reads_that_still_wait() {
        let mut reads = PendingReads::default();
        let now = Instant::now();
        let mut waits = arrive(&mut reads);
        let gone = arrive(&mut reads);
        let lost = reads.begin(1, now).unwrap();
        drop(gone);
        assert_eq!(reads.retry(now + RETRY_AFTER / 2), None);
        let again = reads.retry(now + RETRY_AFTER).unwrap();
        assert!(again > lost);
        assert_eq!(reads.round.as_ref().unwrap().waiters.len(), 1);
        reads.answer(ReadReady {
            request: again,
            index: 4,
        });
        assert_eq!(waits.try_recv(), Ok(Ok(4)));
        assert_eq!(reads.retry(now + 9 * RETRY_AFTER), None, "no read waits");
    }

    /// Regression: rounds that took longer than half a second were abandoned and restarted forever.
    /// With members 320 ms apart, no follower answered a linearizable read.
    #[test]
    fn slow_answer_to_the_first_request_counts_after_retries() {
        let mut reads = PendingReads::default();
        let mut now = Instant::now();
        let mut read = arrive(&mut reads);
        let first = reads.begin(1, now).unwrap();
        for _ in 0..5 {
            now += RETRY_AFTER;
            assert!(reads.retry(now).is_some());
        }
        let mut late = arrive(&mut reads);
        reads.answer(ReadReady {
            request: first,
            index: 3,
        });
        let second = reads.begin(1, now).unwrap();
        assert_eq!(
            (read.try_recv(), late.try_recv()),
            (Ok(Ok(3)), Err(TryRecvError::Empty))
        );
        reads.answer(ReadReady {
            request: second - 1,
            index: 4,
        });
        assert_eq!(
            late.try_recv(),
            Err(TryRecvError::Empty),
            "that question was asked before the read came"
        );
        reads.answer(ReadReady {
            request: second,
            index: 5,
        });
        assert_eq!(late.try_recv(), Ok(Ok(5)));
    }

    #[test]
    fn round_starts_again_with_a_new_leader() {
        let mut reads = PendingReads::default();
        let now = Instant::now();
        let mut read = arrive(&mut reads);
        reads.begin(1, now);
        reads.leader_changed();
        let request = reads.begin(2, now).unwrap();
        reads.answer(ReadReady { request, index: 8 });
        assert_eq!(read.try_recv(), Ok(Ok(8)));
    }
}
