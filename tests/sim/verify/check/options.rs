//! Facts about a run that its history does not contain.

use super::super::history::Moment;

/// How a run is checked.
#[derive(Clone, Debug)]
pub struct Options {
    /// Compactions also come from outside the recorded clients, such as from automatic compaction.
    pub external_compaction: bool,
    /// How much faster than the history's clock a member's clock may run, in thousandths. A lease
    /// may end earlier by the same factor.
    pub clock_error_permille: u64,
    /// The quiet time at the end of the run. Without it, leases that fail to expire are
    /// not reported.
    pub quiet: Option<Quiet>,
    /// Limit of steps for the search of an order, for each key.
    pub register_steps_max: usize,
    /// Whether the header of every watch response, also of one with events, promises that all
    /// events up to its revision were sent.
    ///
    /// This holds for Quorate. In etcd the header can be ahead while a watcher catches up.
    pub headers_report_progress: bool,
    /// Whether an event may lack its previous value without a compaction. etcd 3.5 has sent the
    /// first event of a watcher so.
    pub may_lack_prev_kv: bool,
    /// Whether a lease may have a negative remaining time. etcd reports that while its revocation
    /// is overdue.
    pub may_report_overdue_leases: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            external_compaction: false,
            clock_error_permille: 0,
            quiet: None,
            register_steps_max: 200_000,
            headers_report_progress: true,
            may_lack_prev_kv: false,
            may_report_overdue_leases: false,
        }
    }
}

/// A time without faults and client requests in which the cluster has a leader. The ledger was read
/// at its end.
#[derive(Clone, Copy, Debug)]
pub struct Quiet {
    pub from: Moment,
    pub until: Moment,
    /// How long the end of a lease may take beyond its TTL. This covers an election, the leader's
    /// expiry check and the revocation.
    pub grace: Moment,
}
