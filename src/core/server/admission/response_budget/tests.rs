//! Tests of the budget for responses, and of the turns of reads.

use std::{
    pin::pin,
    task::{Context, Poll, Waker},
};

use super::*;

fn poll<F: Future>(future: std::pin::Pin<&mut F>) -> Poll<F::Output> {
    future.poll(&mut Context::from_waker(Waker::noop()))
}

#[test]
fn long_reads_wait_at_a_quarter_of_the_budget_and_short_reads_at_half() {
    let budget = ResponseBudget::new(200);
    assert_eq!(budget.excess(), 0);
    let half = budget.charge(50);
    let mut long = pin!(budget.wait_for_long_read(None));
    assert!(poll(long.as_mut()).is_pending());
    assert_eq!(budget.excess(), 1);
    assert!(poll(pin!(budget.wait_for_short_read())).is_ready());
    let rest = budget.charge(50);
    let mut short = pin!(budget.wait_for_short_read());
    assert!(poll(short.as_mut()).is_pending());
    drop(half);
    assert!(poll(short.as_mut()).is_ready());
    assert!(
        poll(long.as_mut()).is_pending(),
        "a quarter of the budget is still used"
    );
    drop(rest);
    assert!(poll(long.as_mut()).is_ready());
}

#[test]
fn responses_to_writes_are_limited_by_the_rest_of_the_budget() {
    let budget = ResponseBudget::new(20 * limits::WRITE_RESPONSE_BYTES_GUARANTEED);
    assert_eq!(
        budget.range_budget_for_write().bytes_max,
        budget.bytes_max() / 2
    );
    let large = budget.charge(7 * limits::WRITE_RESPONSE_BYTES_GUARANTEED);
    assert_eq!(
        budget.range_budget_for_write().bytes_max,
        3 * limits::WRITE_RESPONSE_BYTES_GUARANTEED
    );
    let rest = budget.charge(budget.bytes_max());
    assert_eq!(
        budget.range_budget_for_write().bytes_max,
        limits::WRITE_RESPONSE_BYTES_GUARANTEED
    );
    drop((large, rest));
    assert_eq!(budget.unread(), 0);
    assert_eq!(
        ResponseBudget::new(usize::MAX)
            .range_budget_for_write()
            .bytes_max,
        limits::TXN_RESPONSE_BYTES_MAX
    );
}

#[test]
fn large_responses_wait_for_memory_and_nothing_waits_for_them() {
    const MIB: usize = 1 << 20;
    let budget = ResponseBudget::new(512 * MIB);
    let mut first = budget.reservation();
    let mut second = budget.reservation();
    let mut small = budget.reservation();
    assert!(
        first.try_reserve(300 * MIB),
        "one response may exceed the part for large ones"
    );
    let charge = budget.charge(300 * MIB);
    let unread = first.hold(Bytes::from(vec![0; 300 * MIB]));
    assert!(!second.try_reserve(17 * MIB));
    assert!(small.try_reserve(16 * MIB));
    assert!(budget.has_capacity() && poll(pin!(budget.wait_for_long_read(None))).is_ready());
    assert_eq!(
        budget.excess(),
        0,
        "slow readers are closed only if another response waits"
    );
    {
        let mut waiting = pin!(second.wait(None));
        assert!(poll(waiting.as_mut()).is_pending());
        assert_eq!(budget.excess(), 300 * MIB);
        drop((unread, charge));
        assert!(poll(waiting.as_mut()).is_ready());
    }
    assert!(!second.needs_turn(), "it continues as a large read");
    assert!(
        second.try_reserve(18 * MIB),
        "a response may have grown a little"
    );
    assert_eq!(budget.excess(), 0);
}

#[test]
fn large_reads_leave_their_turn_to_others() {
    let budget = ResponseBudget::new(1 << 20);
    let mut reads: Vec<_> = (0..LONG_READS_MAX)
        .map(|_| {
            let mut read = budget.reservation();
            let Poll::Ready(turn) = poll(pin!(budget.wait_for_long_read(None))) else {
                panic!("there are turns")
            };
            read.begin(turn);
            read
        })
        .collect();
    let mut other = pin!(budget.wait_for_long_read(None));
    assert!(poll(other.as_mut()).is_pending());
    assert!(reads[0].admit(ResultSize::AtLeast(budget.large_bytes())));
    assert!(poll(other.as_mut()).is_pending());
    assert!(reads[0].admit(ResultSize::ManyKeys));
    assert!(poll(other.as_mut()).is_ready());
    let is_large =
        |read: &mut Reservation| read.admit(ResultSize::AtLeast(budget.large_bytes() + 1));
    assert!(reads[1..LARGE_READS_MAX].iter_mut().all(is_large));
    assert!(!reads[LARGE_READS_MAX].admit(ResultSize::ManyKeys));
    let mut refused = reads.swap_remove(LARGE_READS_MAX);
    let mut waiting = pin!(refused.wait(None));
    assert!(poll(waiting.as_mut()).is_pending());
    reads[0].end_turn();
    assert!(poll(waiting.as_mut()).is_ready());
}

#[test]
fn concurrent_long_reads_are_limited() {
    let budget = ResponseBudget::new(100);
    let greedy = ReadShare::default();
    let other = ReadShare::default();
    let run_all = |share, count: usize| -> Vec<_> {
        let turns = (0..count).map(|_| poll(pin!(budget.wait_for_long_read(share))));
        turns.filter(Poll::is_ready).collect()
    };
    let of_greedy = run_all(Some(&greedy), LONG_READS_MAX);
    assert_eq!(of_greedy.len(), LONG_READS_PER_CONNECTION);
    assert_eq!(
        run_all(Some(&other), 1).len(),
        1,
        "one connection leaves turns for others"
    );
    let mut inside = run_all(None, LONG_READS_MAX);
    assert_eq!(of_greedy.len() + inside.len(), LONG_READS_MAX);
    let mut next = pin!(budget.wait_for_long_read(Some(&other)));
    assert!(poll(next.as_mut()).is_pending());
    inside.pop();
    assert!(poll(next.as_mut()).is_ready());
}
