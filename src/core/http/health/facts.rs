//! What the health probes and the other pages ask a member. Tests make up the answers.

use futures_util::future::BoxFuture;
use quorate_server::metrics::Metrics;

/// What the HTTP endpoints need to know about the member. Implemented by the server.
pub trait HealthFacts: Send + Sync + 'static {
    /// Reads one key from this member's own data.
    ///
    /// # Errors
    /// If the store cannot be read. The health check's response contains this text.
    fn serializable_read(&self) -> FactFuture<'_>;
    /// Reads one key with confirmation by the quorum, within the request timeout.
    ///
    /// # Errors
    /// If this member does not serve clients yet, the cluster cannot commit, no quorum confirms the
    /// read, or the store cannot be read. The health check's response contains this text.
    fn linearizable_read(&self) -> FactFuture<'_>;
    fn has_leader(&self) -> bool;
    fn is_learner(&self) -> bool;
    /// Active alarms of all members.
    fn alarms(&self) -> Vec<AlarmKind>;
    /// For example `3.7.0`. `None` before the cluster has decided on a version.
    fn cluster_version(&self) -> Option<String>;
    /// Raft status as a JSON object, for `/debug/vars`.
    fn raft_status(&self) -> String;
    /// Updates gauges just before they are rendered.
    fn refresh<'a>(&'a self, metrics: &'a Metrics) -> BoxFuture<'a, ()>;
}

/// Result of a read for a health check.
pub type FactFuture<'a> = BoxFuture<'a, Result<(), String>>;

/// Kind of an alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AlarmKind {
    NoSpace,
    Corrupt,
}

impl AlarmKind {
    pub(super) fn name(self) -> &'static str {
        match self {
            AlarmKind::NoSpace => "NOSPACE",
            AlarmKind::Corrupt => "CORRUPT",
        }
    }
}

/// A result that is available at once.
#[cfg(test)]
pub(crate) fn known<'a>(fact: Result<(), String>) -> FactFuture<'a> {
    Box::pin(std::future::ready(fact))
}
