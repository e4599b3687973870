//! What was measured at a member. Times are in seconds.

use quorate_planner::view::MemberStatus;
use quorate_proto::etcdserverpb::HashKvResponse;

use crate::cluster::metrics::Metrics;

#[derive(Clone, Debug, Default)]
pub(crate) struct Facts {
    pub id: u64,
    pub name: String,
    /// The status before the measurements, but with the applied index after them.
    pub status: MemberStatus,
    /// The voters whose links to this member matter for the quorum. Empty for a learner.
    pub other_voters: Vec<u64>,
    /// The most bytes in use at any member, which is about the size of a snapshot.
    pub largest_state: i64,
    /// The metrics before and after the measurements. Empty if they are not available.
    pub earlier_metrics: Metrics,
    pub metrics: Metrics,
    /// The arguments of the server, if it shows them.
    pub command_line: Vec<String>,
    /// Times of requests that the member answers alone, and of those that pass through the log.
    pub round_trips: Vec<f64>,
    pub commits: Vec<f64>,
    /// Whether a request that passes through the log has timed out.
    pub is_stalled: bool,
    pub clock_offset: Option<ClockOffset>,
    pub certificates: Vec<Certificate>,
    /// `None` if it was not requested.
    pub hash: Option<Result<HashKvResponse, String>>,
    /// Whether the hash was not requested because it would stop the writes of this etcd.
    pub is_hash_too_long: bool,
    /// Why measurements have failed.
    pub failures: Vec<String>,
}

/// The bounds of the time by which a clock is ahead of ours.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ClockOffset {
    pub least: f64,
    pub most: f64,
}

/// A TLS file, with the time until it expires.
#[derive(Clone, Debug)]
pub(crate) struct Certificate {
    pub file: String,
    pub time_left: f64,
}

impl Facts {
    pub(crate) fn is_quorate(&self) -> bool {
        self.metrics
            .value("quorate_election_timeout_seconds")
            .is_some()
    }

    /// Returns the result of a measurement, or records its failure.
    pub(super) fn or_record_failure<T>(
        &mut self,
        what: &str,
        result: anyhow::Result<T>,
    ) -> Option<T> {
        if let Err(error) = &result {
            self.failures.push(format!("{what}: {error:#}"));
        }
        result.ok()
    }
}

/// Returns the last value of `--name=value` or `--name value`.
pub(super) fn flag_value<'a>(command_line: &'a [String], name: &str) -> Option<&'a str> {
    let words: Vec<_> = command_line
        .iter()
        .flat_map(|word| word.split('='))
        .collect();
    let pair = words
        .windows(2)
        .rfind(|pair| pair[0].trim_start_matches('-') == name)?;
    Some(pair[1])
}
