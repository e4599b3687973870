//! Metrics of gRPC calls. Each method's counters are found by its path, without a lookup of labels.

use std::sync::OnceLock;

use prometheus::{
    Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, Opts, Registry,
};

/// Names of the gRPC codes, by number, as used in labels.
pub(crate) const GRPC_CODES: [&str; 17] = [
    "OK",
    "Canceled",
    "Unknown",
    "InvalidArgument",
    "DeadlineExceeded",
    "NotFound",
    "AlreadyExists",
    "PermissionDenied",
    "ResourceExhausted",
    "FailedPrecondition",
    "Aborted",
    "OutOfRange",
    "Unimplemented",
    "Internal",
    "Unavailable",
    "DataLoss",
    "Unauthenticated",
];

/// The unary methods that wait for other clients.
const WAITING_METHODS: [&str; 2] = ["v3lockpb.Lock/Lock", "v3electionpb.Election/Campaign"];

/// Which sides of a call are streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallKind {
    Unary,
    ClientStream,
    ServerStream,
    BidiStream,
}

impl CallKind {
    fn label(self) -> &'static str {
        match self {
            CallKind::Unary => "unary",
            CallKind::ClientStream => "client_stream",
            CallKind::ServerStream => "server_stream",
            CallKind::BidiStream => "bidi_stream",
        }
    }
}

/// A gRPC method of this server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrpcMethod {
    /// Includes the package: `etcdserverpb.KV`.
    pub service: String,
    pub name: String,
    pub kind: CallKind,
}

/// Metrics of one method.
pub struct MethodMetrics {
    /// Service and method, such as `etcdserverpb.KV/Put`.
    pub name: String,
    pub kind: CallKind,
    pub started: IntCounter,
    pub messages_received: IntCounter,
    pub messages_sent: IntCounter,
    /// Only with extensive metrics.
    pub handling_seconds: Option<Histogram>,
    /// From the first call on: the counters of streams that failed to send and to receive, if it
    /// has them.
    pub failures: OnceLock<Option<[IntCounter; 2]>>,
    handled: Vec<IntCounter>,
}

impl MethodMetrics {
    /// The counter for calls that ended with this code. Unknown codes count as `Unknown`.
    pub fn handled(&self, code: usize) -> &IntCounter {
        const UNKNOWN: usize = 2;
        self.handled.get(code).unwrap_or(&self.handled[UNKNOWN])
    }

    /// Whether the method has one response, and waits for no other client. Only then does the duration
    /// of a call say something about this member.
    pub fn responds_promptly(&self) -> bool {
        self.kind == CallKind::Unary && !WAITING_METHODS.contains(&self.name.as_str())
    }

    /// Whether a call has begun and not ended.
    pub fn has_open_calls(&self) -> bool {
        let ended: u64 = self.handled.iter().map(IntCounter::get).sum();
        self.started.get() > ended
    }
}

/// The metrics of all methods.
pub struct GrpcMetrics {
    pub methods: Vec<MethodMetrics>,
}

impl GrpcMetrics {
    pub(super) fn new(registry: &Registry, methods: &[GrpcMethod], extensive: bool) -> Self {
        const LABELS: [&str; 3] = ["grpc_type", "grpc_service", "grpc_method"];
        const WITH_CODE: [&str; 4] = ["grpc_type", "grpc_service", "grpc_method", "grpc_code"];
        let counter = |name: &str, help: &str, labels: &[&str]| {
            let counter = IntCounterVec::new(Opts::new(name, help), labels)
                .expect("the names and labels are well-formed");
            registry
                .register(Box::new(counter.clone()))
                .expect("these names stand only here");
            counter
        };
        let started = counter("grpc_server_started_total", "RPCs begun", &LABELS);
        let handled = counter(
            "grpc_server_handled_total",
            "RPCs ended, by code",
            &WITH_CODE,
        );
        let received = counter(
            "grpc_server_msg_received_total",
            "Messages received in RPCs",
            &LABELS,
        );
        let sent = counter(
            "grpc_server_msg_sent_total",
            "Messages sent in RPCs",
            &LABELS,
        );
        let handling = extensive.then(|| {
            let options = HistogramOpts::new("grpc_server_handling_seconds", "Duration of an RPC");
            let histogram =
                HistogramVec::new(options, &LABELS).expect("the names and labels are well-formed");
            registry
                .register(Box::new(histogram.clone()))
                .expect("this name stands only here");
            histogram
        });
        let methods = methods.iter().map(|method| {
            let labels = [method.kind.label(), &method.service, &method.name];
            let with_code =
                |code: &&str| handled.with_label_values(&[labels[0], labels[1], labels[2], code]);
            MethodMetrics {
                name: format!("{}/{}", method.service, method.name),
                kind: method.kind,
                started: started.with_label_values(&labels),
                messages_received: received.with_label_values(&labels),
                messages_sent: sent.with_label_values(&labels),
                handling_seconds: handling
                    .as_ref()
                    .map(|histogram| histogram.with_label_values(&labels)),
                failures: OnceLock::new(),
                handled: GRPC_CODES.iter().map(with_code).collect(),
            }
        });
        Self {
            methods: methods.collect(),
        }
    }

    /// Returns the metrics of the method with this path.
    #[cfg(any(test, feature = "testing"))]
    pub fn of(&self, path: &str) -> &MethodMetrics {
        &self.methods[self.find(path).expect("the test names a method")]
    }

    /// Returns the number of the method with this path, such as `/etcdserverpb.KV/Put`.
    pub fn find(&self, path: &str) -> Option<usize> {
        let name = path.strip_prefix('/')?;
        self.methods.iter().position(|method| method.name == name)
    }
}
