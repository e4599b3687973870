//! The open client connections. Decides which of them to close when a resource runs short.
//!
//! | resource | connections that are closed |
//! |---|---|
//! | connection slots | the one that has been idle for longest, at least 5 seconds |
//! | memory for responses | slow readers, largest first, until half of it is free |
//!
//! No connection is closed while there is enough for all. A client whose connection is closed can
//! connect again at once.

use std::{
    cmp::Reverse,
    fmt,
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::{Buf, Bytes};
use parking_lot::Mutex;
use tokio::{sync::oneshot, time::sleep};

use crate::{
    listener::counter::{Counted, Counter},
    server::{ReadShare, ResponseBudget, WriteAccount},
};

/// Period of the checks.
const CHECK_PERIOD: Duration = Duration::from_millis(500);
/// Checks in a row that must find a connection idle before it is closed for another one: 5 seconds.
const IDLE_CHECKS_MIN: u32 = 10;
/// A client is slow if it would need more checks than this to read all that it has not read:
/// 5 minutes.
const READ_WITHIN_CHECKS: u64 = 600;
/// Checks in a row that must find a client slow before its connection is closed: a second.
const SLOW_CHECKS_MIN: u32 = 2;
/// Approximate memory of a call in progress, if it is a watch.
const CALL_BYTES: usize = 24 * 1024;
/// Limits for the calls in progress on all connections. Within them, the number depends on the
/// memory.
const CALLS_MIN: usize = 16 * 1024;
const CALLS_MAX: usize = 256 * 1024;
/// Approximate memory of an unread response besides its data.
const RESPONSE_BYTES: usize = 2 * 1024;

/// Why the server closes a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CloseReason {
    #[error("it was idle for longest, and there are no more free connections")]
    Idle,
    #[error("it did not read its responses, and memory for responses was short")]
    Unread,
}

impl CloseReason {
    /// Label for the metric `connections_closed`.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Unread => "unread",
        }
    }
}

/// All open client connections.
pub(crate) struct Connections {
    open: Mutex<Vec<OpenConnection>>,
    shared: Arc<Shared>,
}

/// What all connections share.
struct Shared {
    /// The calls in progress on all connections.
    calls: Counter,
    calls_max: usize,
    budget: Arc<ResponseBudget>,
}

/// A connection, and what the last checks found.
struct OpenConnection {
    usage: Arc<ConnectionUsage>,
    close: oneshot::Sender<CloseReason>,
    read_bytes: u64,
    idle_checks: u32,
    slow_checks: u32,
}

impl OpenConnection {
    /// Updates the counts of idle and slow checks. A client counts as slow only while the memory
    /// for responses is short.
    fn check(&mut self, is_memory_short: bool) {
        let before = self.read_bytes;
        self.read_bytes = self.usage.read_bytes.load(Ordering::Relaxed);
        let is_idle = self.usage.calls() == 0 && self.read_bytes == before;
        let readable_in_time = (self.read_bytes - before) * READ_WITHIN_CHECKS;
        let is_slow = is_memory_short && readable_in_time < self.usage.unread_bytes() as u64;
        self.idle_checks = if is_idle { self.idle_checks + 1 } else { 0 };
        self.slow_checks = if is_slow { self.slow_checks + 1 } else { 0 };
    }

    fn close(self, reason: CloseReason) {
        // An error means that the connection has ended already.
        let _ = self.close.send(reason);
    }
}

impl Connections {
    /// Creates an empty list. Unread responses count in `budget`. Calls may use about `calls_bytes`
    /// of memory.
    pub(crate) fn new(budget: Arc<ResponseBudget>, calls_bytes: usize) -> Self {
        let calls_max = (calls_bytes / CALL_BYTES).clamp(CALLS_MIN, CALLS_MAX);
        Self::with_calls_max(budget, calls_max)
    }

    fn with_calls_max(budget: Arc<ResponseBudget>, calls_max: usize) -> Self {
        Self {
            open: Mutex::default(),
            shared: Arc::new(Shared {
                calls: Counter::default(),
                calls_max,
                budget,
            }),
        }
    }

    /// Adds a connection. It has ended when the receiver is dropped, and must be closed when the
    /// receiver gets a reason.
    pub(crate) fn add(&self) -> (Arc<ConnectionUsage>, oneshot::Receiver<CloseReason>) {
        let usage = Arc::new(ConnectionUsage {
            shared: Arc::clone(&self.shared),
            calls: Counter::default(),
            unread_bytes: AtomicUsize::new(0),
            read_bytes: AtomicU64::new(0),
            reads: ReadShare::default(),
            writes: WriteAccount::default(),
        });
        let (close, close_requested) = oneshot::channel();
        let connection = OpenConnection {
            usage: Arc::clone(&usage),
            close,
            read_bytes: 0,
            idle_checks: 0,
            slow_checks: 0,
        };
        self.open.lock().push(connection);
        (usage, close_requested)
    }

    /// Closes the connection that has been idle for longest, if there is one.
    pub(crate) fn close_idlest(&self) {
        let mut open = self.open.lock();
        let is_idle =
            |at: &usize| open[*at].idle_checks >= IDLE_CHECKS_MIN && open[*at].usage.calls() == 0;
        if let Some(idlest) = (0..open.len())
            .filter(is_idle)
            .max_by_key(|at| open[*at].idle_checks)
        {
            open.swap_remove(idlest).close(CloseReason::Idle);
        }
    }

    /// Checks all connections periodically, until the future is dropped.
    pub(crate) async fn check_periodically(&self) {
        loop {
            sleep(CHECK_PERIOD).await;
            self.check();
        }
    }

    /// Closes slow connections until half of the memory for responses is free.
    fn check(&self) {
        let mut open = self.open.lock();
        open.retain(|connection| !connection.close.is_closed());
        let mut excess = self.shared.budget.excess();
        for connection in open.iter_mut() {
            connection.check(excess > 0);
        }
        if excess == 0 {
            return;
        }
        open.sort_by_cached_key(|connection| Reverse(connection.usage.unread_bytes()));
        for connection in std::mem::take(&mut *open) {
            if excess > 0 && connection.slow_checks >= SLOW_CHECKS_MIN {
                excess = excess.saturating_sub(connection.usage.unread_bytes());
                connection.close(CloseReason::Unread);
            } else {
                open.push(connection);
            }
        }
    }
}

/// What a client uses over one connection.
pub struct ConnectionUsage {
    shared: Arc<Shared>,
    /// The calls in progress on this connection.
    calls: Counter,
    /// Memory of the responses that the client has not read.
    unread_bytes: AtomicUsize,
    /// Bytes of responses that the client has read so far.
    read_bytes: AtomicU64,
    reads: ReadShare,
    writes: WriteAccount,
}

impl fmt::Debug for ConnectionUsage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConnectionUsage")
            .field("calls", &self.calls())
            .field("unread_bytes", &self.unread_bytes())
            .finish_non_exhaustive()
    }
}

/// A call in progress.
pub(crate) struct ActiveCall {
    _on_connection: Counted,
    _on_member: Counted,
}

impl ConnectionUsage {
    fn calls(&self) -> usize {
        self.calls.get()
    }

    /// Whether streams must send nothing more, because this connection has much unread data and
    /// memory is short.
    pub(crate) fn is_congested(&self) -> bool {
        self.unread_bytes() > self.shared.budget.large_bytes() && self.is_memory_short()
    }

    /// Whether the unread responses of all clients take too much memory.
    pub(crate) fn is_memory_short(&self) -> bool {
        self.shared.budget.excess() > 0
    }

    pub(crate) fn unread_bytes(&self) -> usize {
        self.unread_bytes.load(Ordering::Relaxed)
    }

    /// Counts a call until the result is dropped.
    ///
    /// Returns `None` if this connection has as many calls as all connections together may still
    /// begin. One greedy client gets half of all calls, two get a third each, so there are always
    /// some left for others.
    pub(crate) fn begin_call(&self) -> Option<ActiveCall> {
        let all = &self.shared.calls;
        let free = self.shared.calls_max.saturating_sub(all.get());
        (self.calls() < free).then(|| ActiveCall {
            _on_connection: self.calls.add(),
            _on_member: all.add(),
        })
    }

    /// Returns the connection's writes that wait for capacity.
    pub fn writes(&self) -> &WriteAccount {
        &self.writes
    }

    /// Returns the connection's limits for long reads.
    pub fn reads(&self) -> &ReadShare {
        &self.reads
    }

    /// Counts a part of a response until the client has read it.
    pub(crate) fn count_unread(self: &Arc<Self>, data: Bytes) -> UnreadData {
        UnreadData {
            charge: Some(self.charge(data.len() + RESPONSE_BYTES)),
            data,
        }
    }

    /// Counts memory for responses until the result is dropped.
    pub(crate) fn charge(self: &Arc<Self>, bytes: usize) -> UnreadCharge {
        self.unread_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.shared.budget.add_unread(bytes);
        UnreadCharge {
            bytes,
            usage: Arc::clone(self),
        }
    }
}

/// Memory that a connection uses for responses.
pub(crate) struct UnreadCharge {
    bytes: usize,
    usage: Arc<ConnectionUsage>,
}

impl Drop for UnreadCharge {
    fn drop(&mut self) {
        self.usage
            .unread_bytes
            .fetch_sub(self.bytes, Ordering::Relaxed);
        self.usage.shared.budget.remove_unread(self.bytes);
    }
}

/// A part of a response. The HTTP library drops it when the client has read it.
#[derive(Default)]
pub(crate) struct UnreadData {
    data: Bytes,
    charge: Option<UnreadCharge>,
}

impl Buf for UnreadData {
    fn remaining(&self) -> usize {
        self.data.len()
    }

    fn chunk(&self) -> &[u8] {
        &self.data
    }

    fn advance(&mut self, bytes: usize) {
        self.data.advance(bytes);
        if let Some(charge) = &self.charge {
            charge
                .usage
                .read_bytes
                .fetch_add(bytes as u64, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;

    use super::*;

    type Added = (Arc<ConnectionUsage>, oneshot::Receiver<CloseReason>);

    fn check(connections: &Connections, times: u32) {
        (0..times).for_each(|_| connections.check());
    }

    fn close_reasons<const N: usize>(added: &mut [Added; N]) -> [Option<CloseReason>; N] {
        added
            .each_mut()
            .map(|(_, close_requested)| close_requested.try_recv().ok())
    }

    #[test]
    fn longest_idle_connection_is_closed() {
        let connections = Connections::new(ResponseBudget::new(1 << 20), 0);
        let mut added = [connections.add(), connections.add(), connections.add()];
        let _call = added[2].0.begin_call();
        check(&connections, 1);
        added[0]
            .0
            .count_unread(Bytes::from_static(b"answer"))
            .advance(6);
        check(&connections, IDLE_CHECKS_MIN - 2);
        connections.close_idlest();
        assert_eq!(
            close_reasons(&mut added),
            [None; 3],
            "no connection was idle for long enough"
        );
        check(&connections, 1);
        connections.close_idlest();
        assert_eq!(
            close_reasons(&mut added),
            [None, Some(CloseReason::Idle), None]
        );
        check(&connections, IDLE_CHECKS_MIN);
        connections.close_idlest();
        connections.close_idlest();
        assert_eq!(
            close_reasons(&mut added),
            [Some(CloseReason::Idle), None, None],
            "the last one has a call in progress"
        );
    }

    #[test]
    fn largest_slow_readers_are_closed_until_half_of_the_memory_is_free() {
        let connections = Connections::new(ResponseBudget::new(20_000_000), 0);
        let mut added = [connections.add(), connections.add(), connections.add()];
        let unread = |at: usize, bytes| added[at].0.count_unread(Bytes::from(vec![7; bytes]));
        let _small = unread(0, 1_000_000);
        check(&connections, 100);
        let _large = unread(1, 3_000_000);
        let mut steady = unread(2, 3_500_000);
        for _ in 0..SLOW_CHECKS_MIN {
            assert_eq!(close_reasons(&mut added), [None; 3]);
            steady.advance(6_000);
            check(&connections, 1);
        }
        assert_eq!(
            close_reasons(&mut added),
            [None, Some(CloseReason::Unread), None]
        );
    }

    #[test]
    fn greedy_clients_leave_calls_for_others() {
        let connections = Connections::with_calls_max(ResponseBudget::new(100), 9);
        let greedy = connections.add().0;
        let other = connections.add().0;
        let last = connections.add().0;
        let begin_all =
            |usage: &ConnectionUsage| from_fn(|| usage.begin_call()).collect::<Vec<_>>();
        let calls = [begin_all(&greedy), begin_all(&other), begin_all(&last)];
        assert_eq!(calls.each_ref().map(Vec::len), [5, 2, 1]);
        drop(calls);
        assert_eq!(begin_all(&last).len(), 5);
    }
}
