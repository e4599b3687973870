//! Finds settings that should be equal on all voters, but differ by more than a factor of two.

use quorate_client::gotext::human_bytes;

use super::{
    facts::Facts,
    finding::{Finding, Verdict},
};

/// The value of a setting at the voter with this name.
type Setting<'f> = (f64, &'f str);

pub(super) fn differences(members: &[Facts]) -> impl Iterator<Item = Finding> {
    [timeouts, quotas, memory]
        .into_iter()
        .filter_map(|check| check(members))
}

/// A voter refuses to vote until its own election timeout has passed. So a long one delays each
/// election.
fn timeouts(members: &[Facts]) -> Option<Finding> {
    let ((shortest, _), (longest, name)) = extremes(members, "quorate_election_timeout_seconds")?;
    let verdict = Verdict::ok(format!(
        "an election timeout of {longest} s, but another voter has {shortest} s"
    ))
    .warning("Give all members the same --heartbeat-interval and --election-timeout.");
    Some(verdict.of("timeouts", Some(name)))
}

fn quotas(members: &[Facts]) -> Option<Finding> {
    let ((least, name), (most, _)) = extremes(members, "etcd_server_quota_backend_bytes")?;
    let verdict = Verdict::ok(format!("a space quota of {}", compared(least, most))).warning(
        "Give all members the same --quota-backend-bytes. A member above its quota raises an alarm that stops the writes of all.",
    );
    Some(verdict.of("space", Some(name)))
}

fn memory(members: &[Facts]) -> Option<Finding> {
    let ((least, name), (most, _)) = extremes(members, "quorate_memory_bytes")?;
    let verdict = Verdict::ok(format!("a memory of {}", compared(least, most))).note(
        "Give all members the same memory, or the same --memory-bytes. The smallest voter \
         limits the size of deletes and leases in the whole cluster.",
    );
    Some(verdict.of("memory", Some(name)))
}

/// Returns the smallest and the largest value of a metric, if they differ too much. A negative value
/// stands for no limit.
fn extremes<'f>(members: &'f [Facts], metric: &str) -> Option<(Setting<'f>, Setting<'f>)> {
    let voters = members
        .iter()
        .filter(|member| !member.other_voters.is_empty());
    let settings = voters
        .filter_map(|member| Some((member.metrics.value(metric)?, member.name.as_str())))
        .map(|(value, name)| (if value < 0.0 { f64::INFINITY } else { value }, name));
    let smallest = settings.clone().min_by(|a, b| a.0.total_cmp(&b.0))?;
    let largest = settings.max_by(|a, b| a.0.total_cmp(&b.0))?;
    (largest.0 > 2.0 * smallest.0).then_some((smallest, largest))
}

fn compared(least_bytes: f64, most_bytes: f64) -> String {
    let least = human_bytes(least_bytes as u64);
    let most = if most_bytes.is_finite() {
        human_bytes(most_bytes as u64)
    } else {
        "no limit".to_owned()
    };
    format!("{least}, but another voter has {most}")
}
