//! What the metrics of the voters report about the links between them. Times are in seconds.
//!
//! | server | a link is up | its round trip |
//! |---|---|---|
//! | Quorate | `etcd_network_active_peers`, and a new round trip | measured every 5 s |
//! | etcd | `etcd_network_active_peers` | only a mean since the start, which includes handshakes |

use super::facts::Facts;
use crate::cluster::metrics::{Metrics, label};

/// The first of these metrics that a member has is used. The second is smoothed, so it lags.
const ROUND_TRIPS: [&str; 2] = [
    "quorate_peer_round_trip_seconds",
    "etcd_network_peer_round_trip_time_seconds",
];

/// Returns whether two voters can exchange messages, or `None` if that is not known.
///
/// One side is enough: messages flow in both directions if only one of the two can connect.
pub(crate) fn works(a: &Facts, b: &Facts) -> Option<bool> {
    match (reaches(a, b.id), reaches(b, a.id)) {
        (Some(true), _) | (_, Some(true)) => Some(true),
        (Some(false), Some(false)) => Some(false),
        _ => None,
    }
}

/// Returns whether a connected voter still lacks a new round trip. Quorate needs several seconds to
/// close a silent connection, so only a new round trip proves that a link works.
pub(crate) fn awaits_round_trip(member: &Facts) -> bool {
    member.is_quorate()
        && member
            .other_voters
            .iter()
            .any(|&peer| is_connected(member, peer) && round_trip(member, peer).is_none())
}

/// Returns the voter with the longest round trip from this member, and that time.
pub(crate) fn slowest(member: &Facts) -> Option<(u64, f64)> {
    member
        .other_voters
        .iter()
        .filter_map(|&peer| Some((peer, round_trip(member, peer)?)))
        .max_by(|a, b| a.1.total_cmp(&b.1))
}

/// Whether a member's own link to a peer works, or `None` without metrics.
fn reaches(member: &Facts, peer: u64) -> Option<bool> {
    // The metrics describe the route through the relay then.
    if member
        .status
        .detours
        .get(&peer)
        .is_some_and(|via| *via != peer)
    {
        return Some(false);
    }
    if member.metrics.is_empty() {
        return None;
    }
    // A vote that takes longer than the election timeout comes too late. Only Quorate has this
    // metric.
    let election = member.metrics.value("quorate_election_timeout_seconds");
    let is_in_time = election
        .is_none_or(|election| round_trip(member, peer).is_some_and(|time| time < election));
    Some(is_connected(member, peer) && is_in_time)
}

fn is_connected(member: &Facts, peer: u64) -> bool {
    let peer = format!("{peer:x}");
    member
        .metrics
        .series("etcd_network_active_peers")
        .any(|(labels, up)| label(labels, "Remote") == Some(&peer) && up > 0.0)
}

fn round_trip(member: &Facts, peer: u64) -> Option<f64> {
    let since = if member.is_quorate() {
        &member.earlier_metrics
    } else {
        &Metrics::default()
    };
    ROUND_TRIPS.iter().find_map(|name| {
        member
            .metrics
            .mean_since(since, name, &format!("{{To=\"{peer:x}\"}}"))
    })
}
