//! The watch thread: the only one that uses the [`WatchHub`].
//!
//! Other threads leave work in one mailbox: the apply thread adds revisions, watch streams add
//! requests.
//!
//! - Revisions are limited by number and bytes. Beyond that all are dropped, and the hub reads them
//!   from history. So apply never waits.
//! - Requests are limited per stream. Each holds one of [`WATCH_REQUESTS_IN_FLIGHT`] permits until
//!   it was handled.
//! - In each turn the thread takes work from the mailbox and serves one slice of history, so
//!   neither delays the other for long.

use std::{
    collections::{HashMap, VecDeque},
    io,
    panic::AssertUnwindSafe,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll},
    thread::JoinHandle,
};

use parking_lot::{Condvar, Mutex};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;

use super::queue::{QueuedEvents, WatchQueue};
use crate::{
    config::limits::{
        WATCH_FEED_BYTES, WATCH_FEED_REVISIONS, WATCH_REQUESTS_IN_FLIGHT, WATCHERS_BYTES,
        WATCHERS_BYTES_GUARANTEED, WATCHERS_BYTES_PER_STREAM,
    },
    runtime::background::{RETURN_INTERVAL, return_free_memory},
    watch::{
        Delivery, History, HubStats, Interest, Rejection, RevisionChanges, StreamId, WatchFault,
        WatchHub, WatchLimits, WatchSpec,
    },
};

const BOUNDS: WatchLimits = WatchLimits {
    stream_bytes: WATCHERS_BYTES_PER_STREAM,
    all_bytes: WATCHERS_BYTES,
    guaranteed_bytes: WATCHERS_BYTES_GUARANTEED,
};

/// Requests handled in one turn. This limits how long events wait when many watchers are created at
/// once.
const REQUESTS_PER_TURN: usize = 1024;

/// Sends revisions and requests to the watch thread. It is cheap to clone.
#[derive(Clone)]
pub struct WatchHandle {
    shared: Arc<Shared>,
}

struct Shared {
    interest: Arc<Interest>,
    mailbox: Mutex<Mailbox>,
    filled: Condvar,
    next_stream: AtomicU64,
    facts: Mutex<HubStats>,
    /// Events in the queues of all streams.
    queued: Arc<QueuedEvents>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

#[derive(Default)]
struct Mailbox {
    changes: Vec<Arc<RevisionChanges>>,
    changes_bytes: usize,
    /// Revisions were dropped since the last turn.
    overflowed: bool,
    inputs: VecDeque<Input>,
    /// All open streams, to end them when the thread stops.
    streams: HashMap<StreamId, Arc<WatchQueue>>,
    stop: bool,
}

/// A request of a stream to the hub.
struct Input {
    stream: StreamId,
    request: Request,
    _permit: Option<OwnedSemaphorePermit>,
}

enum Request {
    Open(Arc<WatchQueue>),
    Create(WatchSpec),
    Reject(Rejection),
    Cancel(i64),
    Progress,
    Tick,
    Capacity,
    Close,
}

impl WatchHandle {
    /// Returns the handle and the loop, which is not running yet.
    pub fn new(history: Arc<dyn History>) -> (Self, WatchLoop) {
        let interest = Arc::new(Interest::default());
        let shared = Arc::new(Shared {
            interest: Arc::clone(&interest),
            mailbox: Mutex::default(),
            filled: Condvar::new(),
            next_stream: AtomicU64::new(1),
            facts: Mutex::default(),
            queued: Arc::default(),
            thread: Mutex::default(),
        });
        let hub = WatchHub::new(history, interest, BOUNDS);
        (
            Self {
                shared: Arc::clone(&shared),
            },
            WatchLoop { shared, hub },
        )
    }

    /// Whether any watcher needs revisions. The caller must make the revisions readable before it
    /// asks, so that a new watcher finds them in history. [`Self::publish`] checks this itself.
    pub fn active(&self) -> bool {
        self.shared.interest.any()
    }

    /// Sends revisions, in order, that are already readable. Never waits for watchers.
    pub fn publish(&self, changes: Vec<Arc<RevisionChanges>>) {
        if changes.is_empty() || !self.active() {
            return;
        }
        let bytes: usize = changes
            .iter()
            .flat_map(|one| &one.changes)
            .map(|c| c.key.len() + c.record.len())
            .sum();
        let mut dropped = Vec::new();
        self.shared.update_mailbox(|mailbox| {
            if mailbox.stop {
                return;
            }
            let too_many = mailbox.changes.len() + changes.len() > WATCH_FEED_REVISIONS;
            if too_many || mailbox.changes_bytes + bytes > WATCH_FEED_BYTES {
                dropped = std::mem::take(&mut mailbox.changes);
                mailbox.changes_bytes = 0;
                mailbox.overflowed = true;
            } else {
                mailbox.changes.extend(changes);
                mailbox.changes_bytes += bytes;
            }
        });
    }

    /// Notifies the hub that the store was replaced by a newer one. All watchers continue from its
    /// history.
    pub fn reset(&self) {
        self.shared
            .update_mailbox(|mailbox| mailbox.overflowed = true);
    }

    /// Ends all streams that are open now, because authentication was enabled. Clients can open
    /// them again with a user. Requests that are still queued were checked without authentication,
    /// and get no events either.
    pub(crate) fn end_open_streams(&self) {
        let queues: Vec<_> = self
            .shared
            .mailbox
            .lock()
            .streams
            .values()
            .cloned()
            .collect();
        for queue in queues {
            queue.end(Status::unavailable(
                "quorate: authentication was enabled; watch again",
            ));
        }
    }

    /// Opens a stream. After [`Self::stop`] it ends at once.
    pub fn open_stream(&self) -> (WatchRequests, WatchResponses) {
        let stream = self.shared.next_stream.fetch_add(1, Ordering::Relaxed);
        let queue = Arc::new(WatchQueue::new(Arc::clone(&self.shared.queued)));
        let to_hub = Arc::clone(&queue);
        self.shared.update_mailbox(|mailbox| {
            if mailbox.stop {
                to_hub.end(stopped());
                return;
            }
            mailbox.streams.insert(stream, Arc::clone(&to_hub));
            mailbox.inputs.push_back(Input {
                stream,
                request: Request::Open(to_hub),
                _permit: None,
            });
        });
        let shared = Arc::clone(&self.shared);
        let permits = Arc::new(Semaphore::new(WATCH_REQUESTS_IN_FLIGHT));
        let requests = WatchRequests {
            shared: Arc::clone(&shared),
            stream,
            queue: Arc::clone(&queue),
            permits,
        };
        (
            requests,
            WatchResponses {
                shared,
                stream,
                queue,
            },
        )
    }

    /// The number of responses with events that wait for their clients.
    pub(crate) fn queued_responses(&self) -> usize {
        self.shared.queued.responses()
    }

    /// Metrics of the hub as of its last turn.
    pub fn facts(&self) -> HubStats {
        *self.shared.facts.lock()
    }

    /// Ends all streams and the thread, and waits for it. This takes at most one slice of history.
    /// The thread never ends without this call. Further calls are allowed; a call from `on_fault`
    /// does not wait.
    pub fn stop(&self) {
        self.shared.update_mailbox(|mailbox| mailbox.stop = true);
        let thread = self.shared.thread.lock().take();
        if let Some(thread) =
            thread.filter(|thread| thread.thread().id() != std::thread::current().id())
        {
            thread.join().expect("the thread catches its panics");
        }
    }
}

/// Sends a client's requests to the hub. Each call waits while the client has too many unread
/// responses or unanswered requests.
pub struct WatchRequests {
    shared: Arc<Shared>,
    stream: StreamId,
    queue: Arc<WatchQueue>,
    permits: Arc<Semaphore>,
}

impl WatchRequests {
    pub async fn create(&self, spec: WatchSpec) {
        self.send(Request::Create(spec)).await;
    }

    /// Refuses a creation. The refusal is sent in order with the other responses.
    pub async fn reject(&self, rejection: Rejection) {
        self.send(Request::Reject(rejection)).await;
    }

    pub async fn cancel(&self, watch_id: i64) {
        self.send(Request::Cancel(watch_id)).await;
    }

    pub async fn progress(&self) {
        self.send(Request::Progress).await;
    }

    /// Reports that the stream's progress timer has fired.
    pub async fn tick(&self) {
        self.send(Request::Tick).await;
    }

    /// Ends the stream at once, before queued responses.
    pub fn end(&self, status: Status) {
        self.queue.end(status);
    }

    async fn send(&self, request: Request) {
        self.queue.not_full().await;
        let permit = Arc::clone(&self.permits)
            .acquire_owned()
            .await
            .expect("the semaphore is never closed");
        self.shared.input(Input {
            stream: self.stream,
            request,
            _permit: Some(permit),
        });
    }
}

/// Receives the responses for a client. Dropping it closes the stream.
pub struct WatchResponses {
    shared: Arc<Shared>,
    stream: StreamId,
    queue: Arc<WatchQueue>,
}

impl WatchResponses {
    /// The next response. After an error there are no more.
    pub fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<Delivery, Status>> {
        self.queue.poll_take(cx).map_ok(|taken| {
            if taken.has_capacity {
                self.shared.input(Input {
                    stream: self.stream,
                    request: Request::Capacity,
                    _permit: None,
                });
            }
            taken.delivery
        })
    }

    /// Number of queued responses, and the bytes of their events.
    #[cfg(test)]
    pub fn queued(&self) -> (usize, usize) {
        self.queue.queued()
    }
}

impl Drop for WatchResponses {
    fn drop(&mut self) {
        self.queue.close();
        self.shared.update_mailbox(|mailbox| {
            mailbox.streams.remove(&self.stream);
            if !mailbox.stop {
                mailbox.inputs.push_back(Input {
                    stream: self.stream,
                    request: Request::Close,
                    _permit: None,
                });
            }
        });
    }
}

impl Shared {
    fn input(&self, input: Input) {
        self.update_mailbox(|mailbox| {
            if !mailbox.stop {
                mailbox.inputs.push_back(input);
            }
        });
    }

    /// Changes the mailbox and wakes the thread if it sleeps.
    fn update_mailbox(&self, put: impl FnOnce(&mut Mailbox)) {
        put(&mut self.mailbox.lock());
        self.filled.notify_one();
    }

    fn end_streams(&self) {
        let mut mailbox = self.mailbox.lock();
        mailbox.stop = true;
        mailbox.inputs.clear();
        mailbox.changes = Vec::new();
        let streams = std::mem::take(&mut mailbox.streams);
        drop(mailbox);
        for queue in streams.into_values() {
            queue.end(stopped());
        }
    }
}

/// Runs the hub, turn by turn.
pub struct WatchLoop {
    shared: Arc<Shared>,
    hub: WatchHub,
}

impl WatchLoop {
    /// Runs turns on a new thread. When history is unreadable, it calls `on_fault` once and ends:
    /// the member must stop.
    ///
    /// # Errors
    /// The system's error if it cannot start a thread.
    pub fn spawn(mut self, on_fault: impl FnOnce(WatchFault) + Send + 'static) -> io::Result<()> {
        let shared = Arc::clone(&self.shared);
        let thread = std::thread::Builder::new()
            .name("watch".into())
            .spawn(move || {
                let run = std::panic::catch_unwind(AssertUnwindSafe(|| self.run()));
                self.shared.end_streams();
                match run {
                    Ok(Ok(())) => {}
                    Ok(Err(fault)) => on_fault(fault),
                    Err(_) => on_fault(WatchFault("the watch thread panicked".into())),
                }
            })?;
        *shared.thread.lock() = Some(thread);
        Ok(())
    }

    /// Runs turns until stopped.
    fn run(&mut self) -> Result<(), WatchFault> {
        loop {
            let mut mailbox = self.shared.mailbox.lock();
            self.shared.filled.wait_while_for(
                &mut mailbox,
                |mailbox| mailbox.is_empty() && !self.hub.has_work(),
                RETURN_INTERVAL,
            );
            if mailbox.stop {
                return Ok(());
            }
            drop(mailbox);
            self.turn()?;
            return_free_memory();
        }
    }

    /// Whether a turn has anything to do.
    pub fn has_work(&self) -> bool {
        self.hub.has_work() || !self.shared.mailbox.lock().is_empty()
    }

    /// Passes queued revisions and up to `REQUESTS_PER_TURN` requests to the hub, and serves one
    /// slice of history.
    ///
    /// # Errors
    /// When history is unreadable.
    pub fn turn(&mut self) -> Result<(), WatchFault> {
        let hub = &mut self.hub;
        let mut mailbox = self.shared.mailbox.lock();
        let changes = std::mem::take(&mut mailbox.changes);
        mailbox.changes_bytes = 0;
        let overflowed = std::mem::take(&mut mailbox.overflowed);
        let count = mailbox.inputs.len().min(REQUESTS_PER_TURN);
        let inputs: Vec<Input> = mailbox.inputs.drain(..count).collect();
        drop(mailbox);

        if overflowed {
            hub.fall_behind();
        }
        hub.on_changes(&changes)?;
        for Input {
            stream,
            request,
            _permit,
        } in inputs
        {
            match request {
                Request::Open(queue) => hub.open_stream(stream, queue),
                Request::Create(spec) => hub.create(stream, spec),
                Request::Reject(rejection) => hub.reject(stream, rejection),
                Request::Cancel(watch_id) => hub.cancel(stream, watch_id),
                Request::Progress => hub.progress_request(stream),
                Request::Tick => hub.progress_tick(stream),
                Request::Capacity => hub.on_capacity(stream),
                Request::Close => hub.close_stream(stream),
            }
        }
        hub.remove_closed_watchers();
        hub.catch_up()?;
        *self.shared.facts.lock() = hub.facts();
        Ok(())
    }
}

impl Mailbox {
    fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.inputs.is_empty() && !self.overflowed && !self.stop
    }
}

fn stopped() -> Status {
    Status::unavailable("etcdserver: server stopped")
}

#[cfg(test)]
mod tests {
    use std::{
        future::poll_fn,
        sync::mpsc,
        time::{Duration, Instant},
    };

    use bytes::Bytes;

    use super::*;
    use crate::{
        config::limits::WATCH_QUEUE_RESPONSES,
        watch::{
            Notice,
            memory::{MemoryHistory, decode, put, show},
        },
    };

    const DEADLINE: Duration = Duration::from_secs(120);

    struct Rig {
        history: Arc<MemoryHistory>,
        handle: WatchHandle,
        faults: mpsc::Receiver<String>,
    }

    impl Rig {
        fn new() -> Self {
            let history = Arc::new(MemoryHistory::default());
            let (fault, faults) = mpsc::channel();
            let (handle, hub) = WatchHandle::new(history.clone());
            hub.spawn(move |why| fault.send(why.to_string()).expect("the test listens"))
                .unwrap();
            Self {
                history,
                handle,
                faults,
            }
        }

        fn commit(&self, key: &str, value: &str) {
            let changes = self.history.commit(&[put(key, value)]);
            self.handle.publish(vec![changes]);
        }
    }

    impl Drop for Rig {
        fn drop(&mut self) {
            self.handle.stop();
        }
    }

    fn watch_key(key: &'static str, start_revision: i64) -> WatchSpec {
        WatchSpec {
            key: Bytes::from(key),
            start_revision,
            ..WatchSpec::default()
        }
    }

    async fn next(responses: &mut WatchResponses) -> Result<Delivery, Status> {
        tokio::time::timeout(DEADLINE, poll_fn(|cx| responses.poll_next(cx)))
            .await
            .expect("in time")
    }

    async fn until(what: &str, mut holds: impl FnMut() -> bool) {
        let start = Instant::now();
        while !holds() {
            assert!(start.elapsed() < DEADLINE, "{what}");
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    #[tokio::test]
    async fn watcher_sees_every_write_after_its_creation() {
        for _ in 0..50 {
            let rig = Rig::new();
            let history = rig.history.clone();
            let handle = rig.handle.clone();
            let writer = std::thread::spawn(move || {
                for _ in 0..300 {
                    let changes = history.commit(&[put("a", "x")]);
                    handle.publish(vec![changes]);
                }
            });
            let (requests, mut responses) = rig.handle.open_stream();
            requests.create(watch_key("a", 0)).await;
            let created = next(&mut responses).await.unwrap();
            assert!(matches!(created.notice, Notice::Created));
            let mut expected = created.revision + 1;
            while expected <= 301 {
                for event in decode(&next(&mut responses).await.unwrap()) {
                    assert_eq!(event.kv.unwrap().mod_revision, expected);
                    expected += 1;
                }
            }
            writer.join().unwrap();
        }
    }

    #[tokio::test]
    async fn revisions_are_published_only_with_watchers() {
        let rig = Rig::new();
        assert!(!rig.handle.active());
        let (requests, responses) = rig.handle.open_stream();
        requests.create(watch_key("a", 0)).await;
        until("interest is raised", || rig.handle.active()).await;
        drop(responses);
        until("interest is dropped", || !rig.handle.active()).await;
        until("the stream is forgotten", || {
            rig.handle.facts().streams == 0
        })
        .await;
    }

    #[tokio::test]
    async fn slow_client_has_a_bounded_queue_and_misses_nothing() {
        let rig = Rig::new();
        let (requests, mut responses) = rig.handle.open_stream();
        requests.create(watch_key("a", 0)).await;
        until("created", || responses.queued().0 == 1).await;
        for round in 0..5000 {
            rig.commit("a", &round.to_string());
        }
        until("blocked", || rig.handle.facts().slow_watchers == 1).await;
        assert_eq!(responses.queued().0, WATCH_QUEUE_RESPONSES);
        let mut seen = Vec::new();
        while seen.len() < 5000 {
            seen.extend(
                decode(&next(&mut responses).await.unwrap())
                    .iter()
                    .map(show),
            );
        }
        let expected: Vec<String> = (0..5000)
            .map(|round| format!("a={round}@{}", round + 2))
            .collect();
        assert_eq!(seen, expected);
    }

    #[tokio::test]
    async fn queue_is_bounded_in_bytes() {
        let rig = Rig::new();
        let (requests, mut responses) = rig.handle.open_stream();
        requests.create(watch_key("a", 0)).await;
        until("created", || responses.queued().0 == 1).await;
        let large = "x".repeat(1024 * 1024);
        for _ in 0..20 {
            rig.commit("a", &large);
        }
        until("blocked", || rig.handle.facts().slow_watchers == 1).await;
        assert!(responses.queued().1 <= crate::config::limits::WATCH_QUEUE_BYTES);
        let mut seen = 0;
        while seen < 20 {
            seen += decode(&next(&mut responses).await.unwrap()).len();
        }
    }

    #[tokio::test]
    async fn revisions_beyond_the_mailbox_limit_are_read_from_history() {
        let rig = Rig::new();
        let (requests, mut responses) = rig.handle.open_stream();
        requests.create(watch_key("a", 0)).await;
        next(&mut responses).await.unwrap();
        let count = WATCH_FEED_REVISIONS + 10;
        let flood: Vec<_> = (0..count)
            .map(|_| rig.history.commit(&[put("a", "x")]))
            .collect();
        rig.handle.publish(flood);
        let mut expected = 2;
        while expected < count as i64 + 2 {
            for event in decode(&next(&mut responses).await.unwrap()) {
                assert_eq!(event.kv.unwrap().mod_revision, expected);
                expected += 1;
            }
        }
    }

    #[tokio::test]
    async fn client_that_reads_no_responses_is_blocked() {
        let rig = Rig::new();
        let (requests, mut responses) = rig.handle.open_stream();
        let asking = tokio::spawn(async move {
            for _ in 0..1000 {
                requests.create(watch_key("a", 0)).await;
            }
        });
        until("full", || responses.queued().0 >= WATCH_QUEUE_RESPONSES).await;
        for _ in 0..1000 {
            assert!(responses.queued().0 <= WATCH_QUEUE_RESPONSES + WATCH_REQUESTS_IN_FLIGHT);
            next(&mut responses).await.unwrap();
        }
        asking.await.unwrap();
    }

    #[tokio::test]
    async fn fault_ends_streams_and_is_reported() {
        let rig = Rig::new();
        rig.history.commit(&[put("a", "x")]);
        rig.history.fail_reads("torn page");
        let (requests, mut responses) = rig.handle.open_stream();
        requests.create(watch_key("a", 1)).await;
        let end = loop {
            if let Err(status) = next(&mut responses).await {
                break status;
            }
        };
        assert_eq!(end.code(), tonic::Code::Unavailable);
        assert_eq!(
            rig.faults.recv_timeout(DEADLINE).unwrap(),
            "watch history is unreadable: torn page"
        );
    }

    #[tokio::test]
    async fn stopping_ends_open_and_new_streams() {
        let rig = Rig::new();
        let (_requests, mut open) = rig.handle.open_stream();
        rig.handle.stop();
        assert!(next(&mut open).await.is_err());
        let (_requests, mut later) = rig.handle.open_stream();
        assert!(next(&mut later).await.is_err());
    }
}
