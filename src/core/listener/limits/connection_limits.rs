//! Connection limits and settings that all client listeners share.

use std::{sync::Arc, time::Duration};

use futures_util::FutureExt;
use quorate_config::{ServerConfig, Share};
use quorate_net::{
    accept::{ConnectionTask, RefusedClients, RejectionLog, Slots},
    http_limits::ping_interval,
    log_limiter::LogLimiter,
    tls::accept::{HALF_OPEN_MAX, HANDSHAKE_TIMEOUT, Handshakes},
};
use quorate_peer::AcceptLimits;
use quorate_server::{
    MemoryBudget,
    consensus::drain::Drain,
    metrics::{Metrics, fd_limit},
};
use tokio::{runtime::Handle, sync::watch};
use tokio_util::sync::CancellationToken;

use super::{connections::Connections, unfinished_requests::UnfinishedRequests};
use crate::{
    counter::Counter,
    grpc::{call_reports::CallReports, gzip::DecompressionBudget},
    http::host_whitelist::HostWhitelist,
    traces::Traces,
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
pub struct ConnectionLimits {
    pub slots: Arc<Slots>,
    threads: Arc<[ClientThread]>,
    pub streams_max: u32,
    pub ping_interval: Duration,
    pub ping_timeout: Duration,
    pub decompression: DecompressionBudget,
    pub rejections: Arc<RejectionLog>,
    /// The refused handshakes and logins at all ports of the member.
    pub refused: RefusedClients,
    pub handshakes: Arc<Handshakes>,
    pub hosts: Arc<HostWhitelist>,
    pub connections: Arc<Connections>,
    pub unfinished: Arc<UnfinishedRequests>,
    pub reports: Arc<CallReports>,
    /// Whether requests carry the client's certificate.
    pub pass_certificate: bool,
    /// If it is set, a stopping listener closes no connection before this is cancelled.
    pub requests_ended: Option<CancellationToken>,
}

/// A thread that serves connections.
struct ClientThread {
    runtime: Handle,
    connections: Counter,
}

impl ConnectionLimits {
    /// Takes the limits from the configuration and the number of file descriptors. Those for
    /// memory follow from `budget`.
    pub fn new(config: &ServerConfig, budget: Arc<MemoryBudget>) -> Self {
        Self::with_slots(config, budget, slots_of_process())
    }

    /// Whether a request is still arriving, or a response is still on its way to its client.
    pub fn has_transfers(&self) -> bool {
        self.unfinished.has_partial_message() || self.connections.are_delivering()
    }

    pub fn with_slots(config: &ServerConfig, budget: Arc<MemoryBudget>, slots: usize) -> Self {
        let unfinished = Arc::new(UnfinishedRequests::within(Arc::clone(&budget)));
        let decompression = DecompressionBudget::new(budget.shares.get(Share::GzipGrowth));
        let connections = Arc::new(Connections::new(budget));
        let close_idlest = {
            let connections = Arc::clone(&connections);
            let warnings = LogLimiter::for_peers();
            move || {
                if warnings.is_due(()) {
                    tracing::warn!(
                        "clients have reached the limit of connections, so new ones wait until an \
                         idle one is closed; raise the limit of open files, or stop the client that \
                         leaks connections"
                    );
                }
                connections.close_idlest();
            }
        };
        Self {
            slots: Arc::new(Slots::new(slots).closing_idle(SLOT_INTERVAL, close_idlest)),
            threads: Arc::default(),
            requests_ended: None,
            streams_max: match config.max_concurrent_streams {
                // As in etcd, this means no limit.
                0 => STREAMS_MAX,
                limit => limit.min(STREAMS_MAX),
            },
            ping_interval: ping_interval(config.grpc_keepalive_interval),
            ping_timeout: config.grpc_keepalive_timeout,
            decompression,
            rejections: Arc::default(),
            refused: RefusedClients::default(),
            reports: Arc::new(CallReports::new(
                config.warning_unary_request_duration,
                config.warning_apply_duration,
                None,
            )),
            handshakes: Handshakes::new(half_open_max(slots), HANDSHAKE_TIMEOUT),
            hosts: Arc::new(HostWhitelist::new(config)),
            unfinished,
            connections,
            pass_certificate: config.client_tls.client_cert_auth,
        }
    }

    /// Returns the task that sends the clients away whenever the member goes out of service.
    pub fn follow_drain(
        &self,
        mut drain: watch::Receiver<Drain>,
    ) -> impl Future<Output = ()> + use<> {
        let connections = Arc::clone(&self.connections);
        async move {
            while drain.changed().await.is_ok() {
                let is_out = drain.borrow_and_update().is_out_of_service();
                connections.set_out_of_service(is_out);
            }
        }
    }

    /// Sends sampled calls to `traces`.
    pub fn with_traces(self, config: &ServerConfig, traces: Option<Arc<Traces>>) -> Self {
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
    pub fn with_threads(self, threads: &[Handle]) -> Self {
        self.slots
            .shrink(FDS_PER_THREAD * threads.len(), CONNECTIONS_MIN as usize);
        let threads = threads.iter().map(|runtime| ClientThread {
            runtime: runtime.clone(),
            connections: Counter::default(),
        });
        Self {
            threads: threads.collect(),
            ..self
        }
    }

    /// Assigns the work of a connection to the thread with the fewest connections.
    pub(crate) fn assign_thread(
        &self,
        work: impl Future<Output = ()> + Send + 'static,
    ) -> ConnectionTask {
        let least_busy = self
            .threads
            .iter()
            .min_by_key(|thread| thread.connections.get());
        let Some(thread) = least_busy else {
            return ConnectionTask::on_this_runtime(work);
        };
        let counted = thread.connections.add();
        ConnectionTask {
            runtime: thread.runtime.clone(),
            work: work.map(|()| drop(counted)).boxed(),
        }
    }

    /// Closes connections that do not read while memory is short. Must run once, beside the
    /// listeners.
    pub fn enforce_limits(&self) -> impl Future<Output = ()> + use<> {
        let connections = Arc::clone(&self.connections);
        async move { connections.check_periodically().await }
    }

    /// Counts and logs a connection that is closed because its client violated the protocol.
    pub fn report_violation(&self, metrics: &Metrics, remote: &str, error: &str) {
        metrics
            .connections_closed
            .with_label_values(&["protocol"])
            .inc();
        self.rejections.log(remote, error);
    }
}

/// Returns how many clients this process can serve with its file descriptors.
pub(crate) fn slots_of_process() -> usize {
    usize::try_from(connections_max(fd_limit())).unwrap_or(usize::MAX)
}

/// Returns how many of `slots` connections may be half open.
pub(crate) fn half_open_max(slots: usize) -> usize {
    HALF_OPEN_MAX.min(slots / HALF_OPEN_FRACTION)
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
