//! The open client connections. Decides which of them to close when a resource runs short.
//!
//! | resource | connections that are closed |
//! |---|---|
//! | connection slots | the one that has been idle for longest, at least 5 seconds |
//! | memory for responses | slow readers, largest first, until it is not short any more |
//!
//! While there is enough for all, only an operator closes connections. A client whose connection is closed can
//! connect again at once.

use std::{
    cmp::Reverse,
    fmt,
    os::fd::RawFd,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::{Buf, Bytes};
use http::{HeaderMap, HeaderValue};
use parking_lot::Mutex;
use quorate_platform::undelivered_bytes;
use quorate_runtime::clock::{Clock, now};
use quorate_server::{
    Account, CHECK_INTERVAL, Charge, MemoryBudget, Phase, Unavailable, WriteAccount,
    consensus::freezes::Confirmation,
};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::connection::client::Client;

/// Period of the checks while there are connections.
const CHECK_PERIOD: Duration = Duration::from_millis(500);
/// Checks in a row that must find a connection idle before it is closed for another one: 5 seconds.
const IDLE_CHECKS_MIN: u32 = 10;
/// A client is slow if it would need more checks than this to read all that it has not read:
/// 5 minutes.
const READ_WITHIN_CHECKS: usize = 600;
/// The same while the memory is used up, so that other clients wait for it: 30 seconds.
const READ_WITHIN_CHECKS_USED_UP: usize = 60;
/// Checks in a row that must find a client slow before its connection is closed. A second lies
/// between the first and the last one.
const SLOW_CHECKS_MIN: u32 = 3;
/// Approximate memory of a call in progress.
const CALL_BYTES: usize = 8 * 1024;
/// Approximate memory of an unread response besides its data.
const RESPONSE_BYTES: usize = 2 * 1024;
/// So many bytes may be on their way to a client that has no large response to receive.
const IN_FLIGHT_BYTES: usize = 16 * 1024;

/// Why the server closes a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CloseReason {
    #[error("it was idle for longest, and there are no more free connections")]
    Idle,
    #[error("it did not read its responses, and memory for responses was short")]
    Unread,
    #[error("an operator has closed it")]
    Operator,
}

impl CloseReason {
    /// Label for the metric `connections_closed`.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Unread => "unread",
            Self::Operator => "operator",
        }
    }
}

/// All open client connections.
pub struct Connections {
    open: Mutex<Vec<OpenConnection>>,
    budget: Arc<MemoryBudget>,
    is_out_of_service: AtomicBool,
}

/// A connection, and what the last checks found.
struct OpenConnection {
    usage: Arc<ConnectionUsage>,
    http2_socket: Option<RawFd>,
    close: oneshot::Sender<CloseReason>,
    read_bytes: usize,
    idle_checks: u32,
    slow_checks: u32,
}

impl OpenConnection {
    /// Updates the counts of idle and slow checks. A client counts as slow only while the memory
    /// for responses is short.
    fn check(&mut self, is_memory_short: bool, read_within_checks: usize) {
        let before = self.read_bytes;
        self.read_bytes = self.usage.memory.read_bytes.load(Ordering::Relaxed);
        let is_idle = !self.usage.has_calls() && self.read_bytes == before;
        let readable_in_time = (self.read_bytes - before) * read_within_checks;
        let has_unread = self.usage.memory.held(Phase::Unread) > 0;
        let is_slow = is_memory_short && has_unread && readable_in_time < self.usage.unread_bytes();
        self.idle_checks = if is_idle { self.idle_checks + 1 } else { 0 };
        self.slow_checks = if is_slow { self.slow_checks + 1 } else { 0 };
    }

    /// Whether a response waits for the client. In HTTP/2 that includes a large one which the system
    /// holds. Such a client sends while it receives, and a frame that meets a closed socket makes the
    /// system discard the rest.
    fn is_delivering(&self) -> bool {
        // An error means that the connection has ended just now.
        let is_in_flight =
            |socket| undelivered_bytes(socket).is_ok_and(|bytes| bytes > IN_FLIGHT_BYTES);
        self.usage.unread_bytes() > 0 || self.http2_socket.is_some_and(is_in_flight)
    }

    fn close(self, reason: CloseReason) {
        // An error means that the connection has ended already.
        let _ = self.close.send(reason);
    }
}

impl Connections {
    /// Creates an empty list. The connections share `budget`.
    pub fn new(budget: Arc<MemoryBudget>) -> Self {
        Self {
            open: Mutex::default(),
            budget,
            is_out_of_service: AtomicBool::new(false),
        }
    }

    /// Adds a connection. It has ended when the receiver is dropped, and must be closed when the
    /// receiver gets a reason. In HTTP/2, its socket shows what the system has not delivered yet.
    pub fn add(
        &self,
        client: Client,
        http2_socket: Option<RawFd>,
    ) -> (Arc<ConnectionUsage>, oneshot::Receiver<CloseReason>) {
        let usage = Arc::new(ConnectionUsage {
            memory: self.budget.account(),
            writes: WriteAccount::default(),
            confirmation: Confirmation::new(now()),
            client,
            sent_away: CancellationToken::new(),
        });
        let (close, close_requested) = oneshot::channel();
        let connection = OpenConnection {
            usage: Arc::clone(&usage),
            http2_socket,
            close,
            read_bytes: 0,
            idle_checks: 0,
            slow_checks: 0,
        };
        self.open.lock().push(connection);
        (usage, close_requested)
    }

    /// Returns the open connections.
    pub fn list(&self) -> Vec<Arc<ConnectionUsage>> {
        let open = self.open.lock();
        open.iter()
            .filter(|connection| !connection.close.is_closed())
            .map(|connection| Arc::clone(&connection.usage))
            .collect()
    }

    /// Whether the member is drained, and sends its clients away.
    pub fn is_out_of_service(&self) -> bool {
        self.is_out_of_service.load(Ordering::Relaxed)
    }

    /// Begins or ends that state. At its beginning, all connections of HTTP/2 are told to leave.
    pub fn set_out_of_service(&self, is_out: bool) {
        // With the lock, a connection that is added later sees the new state.
        let open = self.open.lock();
        let was_out = self.is_out_of_service.swap(is_out, Ordering::Relaxed);
        if is_out && !was_out {
            let in_http2 = open.iter().filter(|it| it.http2_socket.is_some());
            in_http2.for_each(|connection| connection.usage.sent_away.cancel());
        }
    }

    /// Whether closing the connections would lose a response.
    pub(super) fn are_delivering(&self) -> bool {
        let open = self.open.lock();
        open.iter()
            .filter(|connection| !connection.close.is_closed())
            .any(OpenConnection::is_delivering)
    }

    /// Closes the selected connections, which ends their calls at once. Returns their number.
    pub fn close_selected(&self, is_selected: &dyn Fn(&Arc<ConnectionUsage>) -> bool) -> usize {
        let mut open = self.open.lock();
        open.retain(|connection| !connection.close.is_closed());
        open.extract_if(.., |connection| is_selected(&connection.usage))
            .map(|connection| connection.close(CloseReason::Operator))
            .count()
    }

    /// Closes the connection that has been idle for longest, if there is one.
    pub(crate) fn close_idlest(&self) {
        let mut open = self.open.lock();
        let is_idle =
            |at: &usize| open[*at].idle_checks >= IDLE_CHECKS_MIN && !open[*at].usage.has_calls();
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
            let period = if self.open.lock().is_empty() {
                CHECK_INTERVAL
            } else {
                CHECK_PERIOD
            };
            Clock::System.sleep_to_multiple(period).await;
            self.check();
        }
    }

    /// Closes slow connections until the memory for responses is not short any more.
    fn check(&self) {
        let mut open = self.open.lock();
        open.retain(|connection| !connection.close.is_closed());
        self.budget.wake_all();
        let mut excess = self.budget.excess();
        let read_within_checks = if self.budget.is_used_up() {
            READ_WITHIN_CHECKS_USED_UP
        } else {
            READ_WITHIN_CHECKS
        };
        for connection in open.iter_mut() {
            connection.check(excess > 0, read_within_checks);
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
    pub memory: Arc<Account>,
    writes: WriteAccount,
    pub confirmation: Confirmation,
    pub client: Client,
    /// Cancelled when a drain tells the client to use another member.
    pub sent_away: CancellationToken,
}

impl fmt::Debug for ConnectionUsage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConnectionUsage")
            .field("unread_bytes", &self.unread_bytes())
            .finish_non_exhaustive()
    }
}

impl ConnectionUsage {
    /// Returns the user of the last call that had one, or else an empty name.
    pub fn user(&self) -> Arc<str> {
        let user = self.memory.user();
        user.map_or_else(Arc::default, |user| Arc::clone(&user.name))
    }

    /// Returns the `user` of a call, or the [name](Client::name) of the client if that is empty.
    pub fn name_as(&self, user: &str) -> Arc<str> {
        if user.is_empty() {
            Arc::clone(self.client.name())
        } else {
            user.into()
        }
    }

    fn has_calls(&self) -> bool {
        self.memory.held(Phase::Request) > 0
    }

    /// The memory that is freed when the client has read its responses.
    pub fn unread_bytes(&self) -> usize {
        let phases = [Phase::Result, Phase::Large, Phase::Unread];
        phases.map(|phase| self.memory.held(phase)).iter().sum()
    }

    /// Charges the memory of a call and its headers to the connection, until the result is dropped.
    ///
    /// # Errors
    /// [`Unavailable::TooManyRequests`] if the connection's requests fill its share of the memory;
    /// see [`Account::charge_request`].
    pub fn begin_call(&self, headers: &HeaderMap) -> Result<Charge, Unavailable> {
        self.client.count_call();
        let header_bytes: usize = headers.values().map(HeaderValue::len).sum();
        self.memory.charge_request(CALL_BYTES + header_bytes)
    }

    /// Returns the connection's writes that wait for capacity.
    pub fn writes(&self) -> &WriteAccount {
        &self.writes
    }

    /// Counts a part of a response until the client has read it.
    pub fn count_unread(&self, data: Bytes) -> UnreadData {
        UnreadData {
            charge: Some(
                self.memory
                    .charge(Phase::Unread, data.len() + RESPONSE_BYTES),
            ),
            data,
        }
    }
}

/// A part of a response. The HTTP library drops it when the client has read it.
#[derive(Default)]
pub struct UnreadData {
    data: Bytes,
    charge: Option<Charge>,
}

impl UnreadData {
    /// Removes and returns at most `bytes` from the front. Both parts share their memory, so its
    /// charge stays with the rest.
    pub(crate) fn split_to(&mut self, bytes: usize) -> Self {
        if bytes >= self.data.len() {
            return std::mem::take(self);
        }
        let account = self.charge.as_ref().map(|charge| &charge.account);
        Self {
            data: self.data.split_to(bytes),
            charge: account.map(|account| account.charge(Phase::Unread, 0)),
        }
    }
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
                .account
                .read_bytes
                .fetch_add(bytes, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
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
        let connections = Connections::new(MemoryBudget::with_limits(1 << 30, 1 << 20));
        let mut added = [
            connections.add(Client::default(), None),
            connections.add(Client::default(), None),
            connections.add(Client::default(), None),
        ];
        let _call = added[2].0.begin_call(&HeaderMap::new());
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
    fn trickling_reader_is_closed_only_if_the_memory_is_used_up() {
        for (unread_max, expected) in [(2_000_000, None), (1_000_000, Some(CloseReason::Unread))] {
            let connections = Connections::new(MemoryBudget::with_limits(1 << 30, unread_max));
            let mut added = [connections.add(Client::default(), None)];
            let mut unread = added[0].0.count_unread(vec![7; 1_000_000].into());
            for _ in 0..SLOW_CHECKS_MIN {
                unread.advance(5_000);
                check(&connections, 1);
            }
            assert_eq!(close_reasons(&mut added), [expected]);
        }
    }

    #[test]
    fn largest_slow_readers_are_closed_while_memory_is_short() {
        let connections = Connections::new(MemoryBudget::with_limits(1 << 30, 20_000_000));
        let mut added = [
            connections.add(Client::default(), None),
            connections.add(Client::default(), None),
            connections.add(Client::default(), None),
        ];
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
}
