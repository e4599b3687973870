//! The checks that compare members.

use std::collections::BTreeSet;

use quorate_planner::view::{Answer, MemberView, View};
use quorate_proto::{MemberKind, NOT_SERVING};

use super::{
    facts::{ClockOffset, Facts},
    finding::{Finding, Severity, Verdict},
    hashes, links, settings, sites,
};
use crate::cluster::{metrics::Metrics, overview, upgrade};

/// A member that is this many entries behind causes a warning. etcd refuses writes at 5,000.
const LAG_WARNING: u64 = 1000;
const LAG_CRITICAL: u64 = 5000;
/// Clocks that differ by this many seconds cause a warning.
/// Source: etcd 3.7, `server/etcdserver/api/rafthttp/probing_status.go`.
const SKEW_WARNING: f64 = 1.0;
/// The remedy for a member that reports why it serves no clients.
pub(super) const WAITING_REMEDY: &str =
    "The member runs. Remove the cause that it names; its log has the details.";

pub(crate) fn run(view: &View, members: &[Facts]) -> Vec<Finding> {
    let (links, cuts) = links(members);
    let unchecked = "This holds only if the links work, which was not checked.";
    let mut findings = vec![
        quorum(view, &cuts)
            .note_if(links.severity == Severity::Note, unchecked)
            .of("quorum", None),
    ];
    let remedy = "Finish when you are sure to stay. Until then repairs, prefix \
         quotas and v2 keys are refused.";
    findings.extend(
        overview::etcd_mode(view).map(|mode| Verdict::ok(mode).note(remedy).of("mode", None)),
    );
    let remedy = "Finish when all members run the new release, and you are sure to stay.";
    findings.extend(
        upgrade::describe(view).map(|text| Verdict::ok(text).note(remedy).of("upgrade", None)),
    );
    findings.extend(overview::conflicts(view).into_iter().map(|conflict| {
        let remedy = "Choose the side to keep. A repair or a restart changes nothing.";
        Verdict::ok(conflict.clone())
            .critical(remedy)
            .of("history", None)
    }));
    findings.extend(sites::run(view));
    findings.extend(settings::differences(members));
    findings.extend(
        view.members
            .iter()
            .filter_map(|member| unhealthy_member(view, member, members)),
    );
    if !members.is_empty() {
        findings.push(links.of("links", None));
        findings.extend(view.members.iter().flat_map(|member| detours(view, member)));
        findings.push(versions(view, members).of("versions", None));
        findings.push(lag(view, members).of("lag", None));
        if let Some(verdict) = hashes::compare(view, members) {
            findings.push(verdict.of("hashes", None));
        }
        findings.push(alarms(view).of("alarms", None));
        findings.push(clocks(members).of("clocks", None));
        findings.extend(hashes::unhashed_etcd(members));
    }
    findings
}

/// Rates the quorum. `cuts` are the pairs of voters without a working link.
fn quorum(view: &View, cuts: &[[u64; 2]]) -> Verdict {
    let tally = view.tally();
    if !tally.has_quorum() && overview::has_quorum(view) {
        return Verdict::ok(format!(
            "{tally}; a quorum works, but not all of it can be reached from here"
        ))
        .warning("Name an address of each member in --endpoints.");
    }
    let needed = indispensable_voters(view, cuts);
    let outlook = if !tally.has_quorum() {
        "the quorum is lost".to_owned()
    } else if !needed.is_empty() {
        format!("the loss of {} can stop the cluster", needed.join(" or "))
    } else if cuts.is_empty() {
        format!("{} more may fail", tally.healthy - tally.quorum())
    } else {
        // With broken links, only the loss of a single voter was checked.
        "1 more may fail".to_owned()
    };
    Verdict::ok(format!("{tally}; {outlook}"))
        .critical_if(
            !tally.has_quorum(),
            "Bring the missing members back. If they are lost for good, run `quorate recover`.",
        )
        .warning_if(
            tally.healthy < tally.voters,
            "Bring the unhealthy members back before you restart any other. Their logs show why they \
             have stopped or do not serve.",
        )
        .warning_if(
            tally.voters == 2,
            if view.witness().is_some() {
                "Add a full member: with two voters, the failure of either stops the cluster."
            } else {
                "Add a third member or a witness: with two, the failure of either stops the cluster."
            },
        )
        .warning_if(
            !needed.is_empty() && tally.voters > 1,
            "Repair the links before you restart any member.",
        )
        .note_if(
            tally.voters == 1,
            "Use three members if the cluster must survive the loss of a machine.",
        )
        .note_if(
            tally.voters.is_multiple_of(2),
            "Use an odd number of voters: one voter less survives as many failures.",
        )
}

/// Returns the sorted names of the healthy voters without which no quorum is fully linked.
fn indispensable_voters<'v>(view: &'v View, cuts: &[[u64; 2]]) -> Vec<&'v str> {
    let tally = view.tally();
    let healthy: Vec<_> = view
        .voters()
        .filter(|voter| view.is_healthy(voter))
        .collect();
    let is_needed = |lost: &MemberView| {
        let others: Vec<_> = healthy
            .iter()
            .map(|voter| voter.id)
            .filter(|id| *id != lost.id)
            .collect();
        !has_connected_group(&others, tally.quorum(), cuts)
    };
    let mut needed: Vec<_> = healthy
        .iter()
        .filter(|voter| is_needed(voter))
        .map(|voter| voter.name.as_str())
        .collect();
    needed.sort_unstable();
    needed
}

/// Returns whether `size` of the `voters` all have links to each other. Such a group can always
/// elect a leader if it is a quorum. With fewer links, it depends on which member has the longest
/// log.
fn has_connected_group(voters: &[u64], size: usize, cuts: &[[u64; 2]]) -> bool {
    if size == 0 {
        return true;
    }
    if voters.len() < size {
        return false;
    }
    // The group has the first voter and only voters linked to it, or it lacks the first voter.
    let first = &voters[0];
    let rest = &voters[1..];
    let linked: Vec<_> = rest
        .iter()
        .copied()
        .filter(|id| {
            !cuts
                .iter()
                .any(|cut| cut.contains(first) && cut.contains(id))
        })
        .collect();
    has_connected_group(&linked, size - 1, cuts) || has_connected_group(rest, size, cuts)
}

/// Reports the problem of `member` with a remedy. Returns `None` if it has no problem.
fn unhealthy_member(view: &View, member: &MemberView, members: &[Facts]) -> Option<Finding> {
    let problem = view.problem(member)?;
    let leader = members.iter().find(|it| Some(it.id) == view.leader());
    let verdict = if let Some(snapshot) = leader.and_then(|it| snapshot_for(member, it, &problem)) {
        snapshot
    } else if problem.contains(NOT_SERVING) {
        Verdict::ok(problem).warning(WAITING_REMEDY)
    } else if member.is_learner && !member.is_started() {
        Verdict::ok("this learner has not joined yet")
            .note("Start it, and wait until it has caught up.")
    } else if member.is_learner && member.refuses_login_as_learner() {
        Verdict::unknown(
            "a learner accepts no login",
            "Run again after its promotion.",
        )
    } else if member.status().is_some_and(|it| it.is_stale) {
        Verdict::ok(problem).warning(
            "Start the member that led last. If it is lost for good, the log of this member has \
             the command that accepts the loss.",
        )
    } else if member.answer == Answer::Reached {
        Verdict::ok(problem).warning("The witness runs. Repair the other members.")
    } else if member.kind() == MemberKind::Witness {
        Verdict::ok(problem).warning(
            "Start the witness or read its log, and check its peer URL. If its directory is lost, \
             run `quorate member replace`.",
        )
    } else if member.status().is_some() {
        Verdict::ok(problem).warning(
            "The member runs. Check its disk, and that it can reach a quorum at their peer URLs.",
        )
    } else if view.reported_lag(member).is_some() {
        Verdict::ok(problem).warning(
            "The member runs. If it has just started, wait until it has caught up. Otherwise read \
             its log, and check that its client URL can be reached from here.",
        )
    } else {
        let remedy = "Start the member or read its log. If its data is lost, run \
             `quorate member replace`. If it runs, check that its client URL \
             can be reached from here.";
        Verdict::ok(problem).warning(remedy)
    };
    let name = if member.is_started() {
        member.name.clone()
    } else {
        member.title()
    };
    Some(verdict.of("member", Some(&name)))
}

/// Reports the `problem` of a member for which the `leader` sends snapshots. Returns `None` if it
/// has sent none during the measurements.
fn snapshot_for(member: &MemberView, leader: &Facts, problem: &str) -> Option<Verdict> {
    let count = |metrics: &Metrics, name| {
        let series = format!(
            "etcd_network_snapshot_send_{name}{{To=\"{:x}\"}}",
            member.id
        );
        metrics.value(&series).unwrap_or(0.0)
    };
    let failures = count(&leader.metrics, "failures");
    let has_failed_now = failures > count(&leader.earlier_metrics, "failures");
    if !has_failed_now && count(&leader.metrics, "inflights_total") == 0.0 {
        return None;
    }
    let verdict = Verdict::ok(format!(
        "{problem}; the leader is sending it a snapshot, and {failures} attempts have failed since \
         the leader's start"
    ));
    Some(verdict.warning(&format!(
        "Wait until it has the snapshot, because a restart would begin anew. If further attempts \
         fail, the log of {} names the cause.",
        leader.name
    )))
}

/// Reports each cut link of `member` that is routed around.
fn detours(view: &View, member: &MemberView) -> impl Iterator<Item = Finding> {
    let remedy = "Repair the network between the two members. Do not stop a relay until then.";
    view.detours(member).into_iter().map(move |detour| {
        Verdict::ok(detour)
            .warning(remedy)
            .of("detour", Some(&member.name))
    })
}

/// Rates the links between the voters that answer. It also returns the pairs whose link is down.
fn links(members: &[Facts]) -> (Verdict, Vec<[u64; 2]>) {
    let mut working = 0;
    let mut cuts = Vec::new();
    let mut cut_names = Vec::new();
    let mut unknown_names = Vec::new();
    for (at, a) in members.iter().enumerate() {
        for b in members[at + 1..]
            .iter()
            .filter(|b| a.other_voters.contains(&b.id))
        {
            let names = format!("{} and {}", a.name, b.name);
            match links::works(a, b) {
                Some(true) => working += 1,
                Some(false) => {
                    cuts.push([a.id, b.id]);
                    cut_names.push(names);
                }
                None => unknown_names.push(names),
            }
        }
    }
    let verdict = if !cuts.is_empty() {
        Verdict::ok(format!("no working link between {}", cut_names.join(", "))).warning(
            "Check their peer URLs, firewall, DNS and peer certificates. Their logs name the \
             cause.",
        )
    } else if !unknown_names.is_empty() {
        Verdict::unknown(
            &format!(
                "no metrics of the link between {}",
                unknown_names.join(", ")
            ),
            "Make /metrics available on the client port.",
        )
    } else {
        Verdict::ok(format!(
            "{working} of {working} between the voters that answer are up"
        ))
    };
    (verdict, cuts)
}

fn versions(view: &View, members: &[Facts]) -> Verdict {
    let verdict = Verdict::ok(overview::releases(view));
    if members.iter().any(Facts::is_quorate) && !members.iter().all(Facts::is_quorate) {
        return verdict.note("Run `quorate migrate status` for the next step.");
    }
    let all = view.members.iter();
    let releases: BTreeSet<_> = all.filter_map(|member| view.release_of(member)).collect();
    verdict.warning_if(
        releases.len() > 1,
        "Bring all members to one release, one at a time.",
    )
}

/// Counts the entries that were committed before the measurements, and are not applied after them.
/// Under load, the members' first answers differ by thousands of entries that are only in flight.
fn lag(view: &View, members: &[Facts]) -> Verdict {
    let remedy =
        "If the lag stays in `quorate status --watch`, check that member's disk, CPU and network.";
    let lags = members.iter().filter_map(|member| {
        let lag = view.committed()?.saturating_sub(member.status.applied);
        // A learner is expected to be behind while it catches up, and no write waits for it.
        Some((
            lag >= LAG_WARNING && !view.get(member.id)?.is_learner,
            lag,
            &member.name,
        ))
    });
    // A late voter comes before any other member, and then the largest lag counts.
    match lags.max() {
        None => Verdict::unknown(
            "no member reports its position",
            "Restore the quorum first.",
        ),
        Some((_, 0, _)) => Verdict::ok("no reachable member is behind"),
        Some((is_late_voter, lag, name)) => {
            Verdict::ok(format!("{name} is behind by {lag} entries"))
                .note_if(lag >= LAG_WARNING, remedy)
                .warning_if(is_late_voter, remedy)
                .critical_if(is_late_voter && lag >= LAG_CRITICAL, remedy)
        }
    }
}

fn alarms(view: &View) -> Verdict {
    let alarms = overview::alarms(view);
    let each: Vec<_> = alarms
        .iter()
        .map(|(kind, member)| format!("{kind} of member {member}"))
        .collect();
    Verdict::ok(if each.is_empty() {
        "none".to_owned()
    } else {
        each.join(", ")
    })
    .critical_if(
        !alarms.is_empty() && !overview::conflicts(view).is_empty(),
        "Do what the check \"history\" advises.",
    )
    .critical_if(
        alarms.iter().any(|(kind, _)| kind == "CORRUPT"),
        "If a member waits for its repair, run `quorate member repair NAME`. Otherwise replace \
         the member that differs, then run `quorate alarm disarm`.",
    )
    .critical_if(
        !alarms.is_empty(),
        "Free space as the check \"space\" advises. If the alarm stays, run `quorate defrag \
         --cluster` and `quorate alarm disarm`.",
    )
}

fn clocks(members: &[Facts]) -> Verdict {
    let offsets: Vec<_> = members
        .iter()
        .filter_map(|member| Some((member.name.as_str(), member.clock_offset?)))
        .collect();
    if offsets.is_empty() {
        return Verdict::unknown(
            "no member reports its time",
            "Make /version available on the client port.",
        );
    }
    let mut clocks: Vec<_> = offsets.iter().map(|(_, offset)| *offset).collect();
    let between = largest_skew(&clocks);
    clocks.push(ClockOffset::default());
    let with_ours = largest_skew(&clocks);
    if with_ours < SKEW_WARNING {
        return Verdict::ok(format!("no difference of {SKEW_WARNING} s or more"));
    }
    let each: Vec<_> = offsets
        .iter()
        .map(|(name, offset)| format!("{name} {:+.1} s", offset.least.midpoint(offset.most)))
        .collect();
    // The clock of this machine has a vote too, which decides between two members.
    let is_wrong = |own: ClockOffset| {
        let differs = |other: &&ClockOffset| largest_skew(&[own, **other]) >= SKEW_WARNING;
        clocks.iter().filter(differs).count() * 2 >= clocks.len()
    };
    let wrong = offsets.iter().filter(|(_, offset)| is_wrong(*offset));
    let wrong: Vec<_> = wrong.map(|(name, _)| *name).collect();
    let machines = if wrong.is_empty() {
        "all members".to_owned()
    } else {
        wrong.join(", ")
    };
    Verdict::ok(format!("compared with this machine: {}", each.join(", ")))
        .warning_if(
            between >= SKEW_WARNING,
            &format!(
                "Synchronize the clock of {machines} with NTP: certificates, tokens and the times \
                 of revisions depend on it."
            ),
        )
        .note("The members agree with each other. Check the clock of this machine.")
}

/// Returns the largest difference between two clocks beyond the error of their measurement.
fn largest_skew(clocks: &[ClockOffset]) -> f64 {
    let mut largest: f64 = 0.0;
    for ahead in clocks {
        for behind in clocks {
            largest = largest.max(ahead.least - behind.most);
        }
    }
    largest
}
