//! The checks that compare members.

use std::collections::BTreeSet;

use super::{
    finding::{Finding, Verdict},
    measure::Facts,
};
use crate::cmd::support::cluster::{overview, view::View};

/// A member that is this many entries behind causes a warning. etcd refuses writes at 5,000.
const LAG_WARNING: u64 = 1000;
const LAG_CRITICAL: u64 = 5000;
/// Clocks that differ by this many seconds cause a warning.
/// Source: etcd 3.7, `server/etcdserver/api/rafthttp/probing_status.go`.
const SKEW_WARNING: f64 = 1.0;

pub(crate) fn run(view: &View, members: &[Facts]) -> Vec<Finding> {
    let mut findings = vec![quorum(view).of("quorum", None)];
    for member in &view.members {
        if let Some(problem) = view.problem(member) {
            let remedy = if member.status().is_some() {
                "The member runs. Check that it can reach a quorum at their peer URLs."
            } else {
                "Start the member or read its log. If its data is lost, run `quorate member replace`. If it runs, check \
                 that its client URL can be reached from here."
            };
            let name = if member.is_started() { member.name.clone() } else { member.title() };
            findings.push(Verdict::ok(problem).warning_if(true, remedy).of("member", Some(&name)));
        }
    }
    if !members.is_empty() {
        let checks = [
            ("versions", versions(members)),
            ("lag", lag(view)),
            ("hashes", hashes(view, members)),
            ("alarms", alarms(view)),
            ("clocks", clocks(members)),
        ];
        findings.extend(checks.map(|(check, verdict)| verdict.of(check, None)));
    }
    findings
}

fn quorum(view: &View) -> Verdict {
    let tally = view.tally();
    if !tally.has_quorum() && overview::has_quorum(view) {
        return Verdict::ok(format!("{tally}; a quorum works, but not all of it can be reached from here"))
            .warning_if(true, "Name an address of each member in --endpoints.");
    }
    let spare = tally.healthy.saturating_sub(tally.quorum());
    let outlook = if tally.has_quorum() { format!("{spare} more may fail") } else { "the quorum is lost".to_owned() };
    Verdict::ok(format!("{tally}; {outlook}"))
        .critical_if(!tally.has_quorum(), "Bring the missing members back. If they are lost for good, run `quorate recover`.")
        .warning_if(tally.healthy < tally.voters, "Repair the unhealthy members before you restart any other.")
        .warning_if(tally.voters == 2, "Add a third member: with two, the failure of either stops the cluster.")
        .note_if(tally.voters == 1, "Use three members if the cluster must survive the loss of a machine.")
        .note_if(tally.voters.is_multiple_of(2), "Use an odd number of voters: one voter less survives as many failures.")
}

fn versions(members: &[Facts]) -> Verdict {
    let versions: BTreeSet<_> = members.iter().map(|member| &member.status.version).collect();
    if versions.len() == 1 {
        return Verdict::ok(format!("all run {}", members[0].status.version));
    }
    let each: Vec<_> = members.iter().map(|member| format!("{} runs {}", member.name, member.status.version)).collect();
    Verdict::ok(each.join(", ")).warning_if(true, "Finish the upgrade, one member at a time.")
}

fn lag(view: &View) -> Verdict {
    let remedy = "If the lag stays in `quorate status --watch`, check that member's disk, CPU and network.";
    match view.members.iter().filter_map(|member| Some((view.lag(member)?, &member.name))).max() {
        None => Verdict::unknown("no member reports its position", "Restore the quorum first."),
        Some((0, _)) => Verdict::ok("no reachable member is behind"),
        Some((lag, name)) => Verdict::ok(format!("{name} is furthest behind, by {lag} entries"))
            .warning_if(lag >= LAG_WARNING, remedy)
            .critical_if(lag >= LAG_CRITICAL, remedy),
    }
}

fn hashes(view: &View, members: &[Facts]) -> Verdict {
    let answers = members.iter().filter_map(|member| Some((&member.name, member.hash.as_ref()?)));
    let hashes: Vec<_> = answers.clone().filter_map(|(name, hash)| Some((name, hash.as_ref().ok()?))).collect();
    // Hashes are comparable only after the same compaction.
    let compactions: BTreeSet<_> = hashes.iter().map(|(_, hash)| hash.compact_revision).collect();
    let distinct: BTreeSet<_> = hashes.iter().map(|(_, hash)| (hash.compact_revision, hash.hash)).collect();
    if distinct.len() > compactions.len() {
        let each: Vec<_> = hashes.iter().map(|(name, hash)| format!("{name} has {}", hash.hash)).collect();
        return Verdict::ok(format!("the data differs at revision {}: {}", hashes[0].1.hash_revision, each.join(", ")))
            .critical_if(true, "Save a snapshot of each member. Then replace the one that differs from the majority.");
    }
    if let Some(failure) = answers.into_iter().find_map(|(name, hash)| Some(format!("{name}: {}", hash.as_ref().err()?))) {
        return Verdict::unknown(&failure, "Run again later, as a user with the role root.");
    }
    match hashes[..] {
        [] => Verdict::unknown("no voter was asked", "Run without --skip-hash."),
        [_] if view.tally().voters > 1 => Verdict::unknown("only one voter answers", "Run again when the others are back."),
        [_] => Verdict::ok("there is no second voter to compare with"),
        _ if compactions.len() > 1 => Verdict::unknown("the members have different compact revisions", "Run again."),
        [(_, first), ..] => Verdict::ok(format!("{} voters agree at revision {}", hashes.len(), first.hash_revision)),
    }
}

fn alarms(view: &View) -> Verdict {
    let alarms = overview::alarms(view);
    let each: Vec<_> = alarms.iter().map(|(kind, member)| format!("{kind} of member {member}")).collect();
    Verdict::ok(if each.is_empty() { "none".to_owned() } else { each.join(", ") })
        .critical_if(
            alarms.iter().any(|(kind, _)| kind == "CORRUPT"),
            "Run `quorate member repair NAME`. With etcd, replace the member, then run `quorate alarm disarm`.",
        )
        .critical_if(
            !alarms.is_empty(),
            "Run `quorate compaction REVISION`, `quorate defrag --cluster` and `quorate alarm disarm`.",
        )
}

fn clocks(members: &[Facts]) -> Verdict {
    let offsets: Vec<_> = members.iter().filter_map(|member| Some((member.name.as_str(), member.clock_offset?))).collect();
    if offsets.is_empty() {
        return Verdict::unknown("no member reports its time", "Make /version available on the client port.");
    }
    // Only a difference beyond the error of the measurement counts.
    let skew = |clocks: &[(&str, (f64, f64))]| {
        clocks.iter().flat_map(|(_, (least, _))| clocks.iter().map(move |(_, (_, most))| least - most)).fold(0.0, f64::max)
    };
    let (between, with_ours) = (skew(&offsets), skew(&[&offsets[..], &[("", (0.0, 0.0))]].concat()));
    if with_ours < SKEW_WARNING {
        return Verdict::ok(format!("no difference of {SKEW_WARNING} s or more"));
    }
    let each: Vec<_> = offsets.iter().map(|(name, (least, most))| format!("{name} {:+.1} s", least.midpoint(*most))).collect();
    Verdict::ok(format!("compared with this machine: {}", each.join(", ")))
        .warning_if(between >= SKEW_WARNING, "Synchronize the clocks with NTP: certificates and tokens depend on them.")
        .note_if(true, "The members agree with each other. Check the clock of this machine.")
}
