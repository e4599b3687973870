//! Tests of the queue of a link.

use std::task::Waker;

use super::*;

fn message(index: u64, bytes: usize) -> wire::Message {
    let entry = wire::Entry {
        index,
        data: vec![0; bytes].into(),
        ..Default::default()
    };
    wire::Message {
        r#type: APPEND,
        index,
        entries: vec![entry],
        ..Default::default()
    }
}

fn take(stream: &mut Outgoing) -> Poll<Option<Vec<u64>>> {
    let mut context = Context::from_waker(Waker::noop());
    let batch = Pin::new(stream).poll_next(&mut context);
    batch.map(|batch| {
        batch.map(|batch| batch.messages.iter().map(|message| message.index).collect())
    })
}

#[test]
fn queued_messages_leave_in_one_batch_in_order() {
    let queue = Arc::new(Queue::new(100, 1 << 20));
    let mut stream = queue.attach();
    assert_eq!(take(&mut stream), Poll::Pending);
    (0..50).for_each(|index| queue.push(message(index, 10)).unwrap());
    assert_eq!(take(&mut stream), Poll::Ready(Some((0..50).collect())));
    assert_eq!(take(&mut stream), Poll::Pending);
}

#[test]
fn move_to_a_new_route_drops_only_the_waiting_appends() {
    let queue = Arc::new(Queue::new(100, 1 << 20));
    let mut old = queue.attach();
    queue.push(message(1, 10)).unwrap();
    assert_eq!(take(&mut old), Poll::Ready(Some(vec![1])));
    let proposal = wire::Message {
        r#type: crate::message_type::PROPOSE,
        ..message(3, 10)
    };
    queue.push(message(2, 10)).unwrap();
    queue.push(proposal).unwrap();
    assert_eq!(take(&mut queue.attach()), Poll::Ready(Some(vec![3])));
    assert!(queue.take_doubt());
}

#[test]
fn batch_size_is_limited_but_holds_at_least_one_message() {
    let queue = Arc::new(Queue::new(100, 1 << 30));
    let mut stream = queue.attach();
    queue.push(message(1, 3 * BATCH_BYTES_MAX)).unwrap();
    (2..5).for_each(|index| {
        queue
            .push(message(index, BATCH_BYTES_MAX / 2 - 200))
            .unwrap();
    });
    assert_eq!(take(&mut stream), Poll::Ready(Some(vec![1])));
    assert_eq!(take(&mut stream), Poll::Ready(Some(vec![2, 3])));
    assert_eq!(take(&mut stream), Poll::Ready(Some(vec![4])));
}

#[test]
fn full_queue_refuses_by_count_and_by_bytes() {
    let by_count = Queue::new(2, 1 << 20);
    assert_eq!(
        [1, 2, 3].map(|index| by_count.push(message(index, 1))),
        [Ok(()), Ok(()), Err(PushError::Full)]
    );
    let by_bytes = Queue::new(100, 1000);
    assert_eq!(
        [1, 2, 3].map(|index| by_bytes.push(message(index, 300))),
        [Ok(()), Ok(()), Err(PushError::Full)]
    );
}

#[test]
fn empty_queue_takes_one_oversized_message_up_to_the_peers_limit() {
    let queue = Queue::new(100, 1000);
    assert_eq!(queue.push(message(1, 5000)), Ok(()));
    assert_eq!(queue.push(message(2, 1)), Err(PushError::Full));
    let oversized = Queue::new(100, 1000).push(message(1, MESSAGE_BYTES_MAX));
    assert!(
        matches!(oversized, Err(PushError::Oversized(_))),
        "{oversized:?}"
    );
}

#[test]
fn older_stream_ends_and_takes_no_messages() {
    let queue = Arc::new(Queue::new(100, 1000));
    let mut older = queue.attach();
    let mut newer = queue.attach();
    queue.push(message(1, 1)).unwrap();
    assert_eq!(take(&mut older), Poll::Ready(None));
    assert_eq!(take(&mut newer), Poll::Ready(Some(vec![1])));
}

#[test]
fn detach_returns_whether_messages_may_be_lost() {
    let queue = Arc::new(Queue::new(100, 1000));
    assert!(!queue.detach(), "nothing waited");
    queue.push(message(1, 1)).unwrap();
    assert!(queue.detach(), "a waiting message was dropped");
    let mut stream = queue.attach();
    queue.push(message(2, 1)).unwrap();
    assert_eq!(take(&mut stream), Poll::Ready(Some(vec![2])));
    assert!(queue.detach(), "a taken message may not have arrived");
    assert_eq!(take(&mut stream), Poll::Ready(None));
    assert!(!queue.detach());
}

#[test]
fn return_stream_takes_messages_while_the_link_is_down() {
    let queue = Arc::new(Queue::new(100, 1000));
    let mut replaced = queue.attach_return();
    let mut return_stream = queue.attach_return();
    queue.push(message(1, 1)).unwrap();
    assert_eq!(take(&mut replaced), Poll::Ready(None));
    drop(replaced);
    assert_eq!(take(&mut return_stream), Poll::Ready(Some(vec![1])));
    let mut own = queue.attach();
    queue.push(message(2, 1)).unwrap();
    assert_eq!(take(&mut return_stream), Poll::Pending);
    assert_eq!(take(&mut own), Poll::Ready(Some(vec![2])));
    queue.push(message(3, 1)).unwrap();
    assert!(queue.detach(), "the second message may be lost");
    assert_eq!(take(&mut return_stream), Poll::Ready(Some(vec![3])));
    assert!(!queue.detach(), "a failed attempt to connect costs nothing");
    queue.push(message(4, 1)).unwrap();
    drop(return_stream);
    assert!(queue.detach());
    assert!(queue.state.lock().waiting.is_empty());
}

/// Regression: after an outage, a leader's probe went into a dead return stream. No loss was
/// reported, so the follower waited a further election timeout for its entries.
#[test]
fn messages_on_a_return_stream_from_before_a_failure_are_in_doubt() {
    let queue = Arc::new(Queue::new(100, 1000));
    let mut dead = queue.attach_return();
    queue.detach();
    assert!(!queue.take_doubt(), "it has taken nothing");
    queue.push(message(1, 1)).unwrap();
    assert_eq!(take(&mut dead), Poll::Ready(Some(vec![1])));
    let mut new = queue.attach_return();
    assert!(queue.take_doubt());
    queue.push(message(2, 1)).unwrap();
    assert_eq!(take(&mut new), Poll::Ready(Some(vec![2])));
    assert!(!queue.take_doubt(), "this stream is newer than the failure");
}

#[test]
fn large_backlog_waits_for_the_next_attempt_to_connect() {
    let queue = Arc::new(Queue::new(100, 1 << 20));
    queue.detach();
    let mut return_stream = queue.attach_return();
    queue.push(message(1, RETURN_BACKLOG_BYTES_MAX)).unwrap();
    assert_eq!(
        take(&mut return_stream),
        Poll::Pending,
        "a failure before the peer connected does not count"
    );
    assert_eq!(take(&mut queue.attach()), Poll::Ready(Some(vec![1])));

    queue.detach();
    let mut return_stream = queue.attach_return();
    queue.push(message(2, RETURN_BACKLOG_BYTES_MAX)).unwrap();
    assert_eq!(take(&mut return_stream), Poll::Pending);
    assert!(!queue.detach(), "the failed attempt drops nothing");
    assert_eq!(take(&mut return_stream), Poll::Ready(Some(vec![2])));
}

#[test]
fn closed_queue_ends_all_streams_and_drops_messages() {
    let queue = Arc::new(Queue::new(100, 1000));
    let mut stream = queue.attach();
    queue.push(message(1, 1)).unwrap();
    queue.close();
    queue.push(message(2, 1)).unwrap();
    assert_eq!(take(&mut stream), Poll::Ready(None));
    assert_eq!(take(&mut queue.attach()), Poll::Ready(None));
    assert!(queue.state.lock().waiting.is_empty());
}

#[test]
fn large_append_waits_only_once_and_displaces_no_other() {
    let queue = Arc::new(Queue::new(100, 2 * COUNTED_BYTES_MAX));
    let large = message(2, 3 * COUNTED_BYTES_MAX);
    for message in [message(1, 1), large.clone(), large, message(3, 1)] {
        queue.push(message).unwrap();
    }
    let mut stream = queue.attach();
    for index in 1..=3 {
        assert_eq!(take(&mut stream), Poll::Ready(Some(vec![index])));
    }
}
