//! Connection limits and settings that all client listeners share.

use std::{sync::Arc, time::Duration};

use quorate_net::tls::accept::{HALF_OPEN_MAX, HANDSHAKE_TIMEOUT, Handshakes};
use tokio::{
    runtime::Handle,
    sync::{OwnedSemaphorePermit, Semaphore},
};

use super::{
    call_reports::CallReports, connections::Connections, host_whitelist::HostWhitelist,
    rejections::RejectionLog, traces::Traces, unfinished_requests::UnfinishedRequests,
};
use crate::{
    config::ServerConfig,
    peer::AcceptLimits,
    server::{
        ResponseBudget,
        metrics::{Metrics, fd_limit},
    },
};

/// Minimum of file descriptors reserved for files and peer connections. Source: etcd 3.7,
/// `server/embed/etcd.go`.
const RESERVED_FDS_MIN: u64 = 150;
/// Maximum of reserved file descriptors: those for files, and as many connections as the peer port
/// accepts.
const RESERVED_FDS_MAX: u64 = AcceptLimits::DEFAULT.connections_max as u64
    + AcceptLimits::DEFAULT.half_open_max as u64
    + RESERVED_FDS_MIN;
/// Within these limits, one eighth of all descriptors is reserved.
const RESERVED_FRACTION: u64 = 8;
/// The descriptors of a tokio runtime.
const FDS_PER_THREAD: usize = 4;
/// Connections allowed even if there are few descriptors.
const CONNECTIONS_MIN: u64 = 16;
/// A quarter of all connections may be half open.
const HALF_OPEN_FRACTION: usize = 4;
/// Upper limit for the streams of a connection. etcd has none by default, but each stream takes a
/// few kilobytes.
const STREAMS_MAX: u32 = 64 * 1024;
/// Interval at which idle connections are closed while there are no free slots.
const SLOT_INTERVAL: Duration = Duration::from_secs(1);

/// Limits for client connections, and the state needed to enforce them.
#[derive(Clone)]
pub(crate) struct ConnectionLimits {
    slots: Arc<Semaphore>,
    /// The runtimes for connections. A connection holds a clone of the one that it runs on.
    threads: Arc<[Arc<Handle>]>,
    pub(super) streams_max: u32,
    /// The interval and the timeout of pings.
    pub(super) pings: (Duration, Duration),
    pub(super) rejections: Arc<RejectionLog>,
    pub(super) handshakes: Arc<Handshakes>,
    pub(super) hosts: Arc<HostWhitelist>,
    pub(super) connections: Arc<Connections>,
    pub unfinished: Arc<UnfinishedRequests>,
    pub(super) reports: Arc<CallReports>,
    /// Whether requests carry the client's certificate.
    pub(super) pass_certificate: bool,
}

impl ConnectionLimits {
    /// Takes the limits from the configuration and the number of file descriptors. Unread responses
    /// count in `budget`. Calls may use about `calls_bytes` of memory.
    pub(crate) fn new(
        config: &ServerConfig,
        budget: Arc<ResponseBudget>,
        calls_bytes: usize,
    ) -> Self {
        let connections = usize::try_from(connections_max(fd_limit())).unwrap_or(usize::MAX);
        Self::with_slots(
            config,
            budget,
            calls_bytes,
            connections.min(Semaphore::MAX_PERMITS),
        )
    }

    pub(super) fn with_slots(
        config: &ServerConfig,
        budget: Arc<ResponseBudget>,
        calls_bytes: usize,
        slots: usize,
    ) -> Self {
        Self {
            slots: Arc::new(Semaphore::new(slots)),
            threads: Arc::default(),
            streams_max: config.max_concurrent_streams.min(STREAMS_MAX),
            pings: (
                config.grpc_keepalive_interval,
                config.grpc_keepalive_timeout,
            ),
            rejections: Arc::default(),
            reports: Arc::new(CallReports::new(
                config.warning_unary_request_duration,
                config.warning_apply_duration,
                None,
            )),
            handshakes: Handshakes::new(
                HALF_OPEN_MAX.min(slots / HALF_OPEN_FRACTION),
                HANDSHAKE_TIMEOUT,
            ),
            hosts: Arc::new(HostWhitelist::new(&config.host_whitelist)),
            unfinished: Arc::new(UnfinishedRequests::new(budget.bytes_max())),
            connections: Arc::new(Connections::new(budget, calls_bytes)),
            pass_certificate: config.client_tls.client_cert_auth,
        }
    }

    /// Sends sampled calls to `traces`.
    pub(crate) fn with_traces(self, config: &ServerConfig, traces: Option<Arc<Traces>>) -> Self {
        Self {
            reports: Arc::new(CallReports::new(
                config.warning_unary_request_duration,
                config.warning_apply_duration,
                traces,
            )),
            ..self
        }
    }

    /// Spreads the connections over these runtimes. Otherwise they run on that of their listener.
    pub(crate) fn with_threads(self, threads: &[Handle]) -> Self {
        let spare = self
            .slots
            .available_permits()
            .saturating_sub(CONNECTIONS_MIN as usize);
        self.slots
            .forget_permits(spare.min(FDS_PER_THREAD * threads.len()));
        Self {
            threads: threads.iter().cloned().map(Arc::new).collect(),
            ..self
        }
    }

    /// Returns the runtime with the fewest connections. A connection counts until the result is
    /// dropped.
    pub(super) fn choose_thread(&self) -> Arc<Handle> {
        self.threads
            .iter()
            .min_by_key(|thread| Arc::strong_count(thread))
            .map_or_else(|| Handle::current().into(), Arc::clone)
    }

    /// Closes connections that do not read while memory is short. Must run once, beside the
    /// listeners.
    pub(crate) fn enforce_limits(&self) -> impl Future<Output = ()> + use<> {
        let connections = Arc::clone(&self.connections);
        async move { connections.check_periodically().await }
    }

    /// Counts and logs a connection that is closed because its client violated the protocol.
    pub(crate) fn report_violation(&self, metrics: &Metrics, remote: &str, error: &str) {
        metrics
            .connections_closed
            .with_label_values(&["protocol"])
            .inc();
        self.rejections.log(remote, error);
    }

    /// Waits for a free slot and closes idle connections to get one. Meanwhile new connections wait
    /// in the kernel.
    pub(super) async fn acquire_slot(&self) -> OwnedSemaphorePermit {
        loop {
            if let Ok(slot) = Arc::clone(&self.slots).try_acquire_owned() {
                return slot;
            }
            self.connections.close_idlest();
            let waiting = Arc::clone(&self.slots).acquire_owned();
            if let Ok(slot) = tokio::time::timeout(SLOT_INTERVAL, waiting).await {
                return slot.expect("the semaphore is never closed");
            }
        }
    }
}

/// Number of client connections allowed with this many file descriptors.
fn connections_max(descriptors: u64) -> u64 {
    let reserved = (descriptors / RESERVED_FRACTION).clamp(RESERVED_FDS_MIN, RESERVED_FDS_MAX);
    descriptors.saturating_sub(reserved).max(CONNECTIONS_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptors_are_reserved_for_files_and_members() {
        assert_eq!(connections_max(100), CONNECTIONS_MIN);
        // With the usual limit, 150 descriptors are reserved, as in etcd.
        assert_eq!(connections_max(1024), 1024 - 150);
        assert_eq!(connections_max(4096), 4096 - 512);
        assert_eq!(connections_max(1 << 20), (1 << 20) - 534);
    }
}
