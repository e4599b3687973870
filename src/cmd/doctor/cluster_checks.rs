//! The checks that compare members.

use std::collections::BTreeSet;

use super::{
    finding::{Finding, Severity, Verdict},
    links,
    measure::Facts,
};
use crate::cmd::support::cluster::{
    overview,
    view::{MemberView, View},
};

/// A member that is this many entries behind causes a warning. etcd refuses writes at 5,000.
const LAG_WARNING: u64 = 1000;
const LAG_CRITICAL: u64 = 5000;
/// Clocks that differ by this many seconds cause a warning.
/// Source: etcd 3.7, `server/etcdserver/api/rafthttp/probing_status.go`.
const SKEW_WARNING: f64 = 1.0;

pub(crate) fn run(view: &View, members: &[Facts]) -> Vec<Finding> {
    let (links, cuts) = links(members);
    let unchecked = "This holds only if the links work, which was not checked.";
    let mut findings = vec![
        quorum(view, &cuts)
            .note_if(links.severity == Severity::Note, unchecked)
            .of("quorum", None),
    ];
    let remedy = "Finish when you are sure to stay. Until then repairs, prefix quotas and v2 keys are refused.";
    findings.extend(
        overview::etcd_mode(view)
            .map(|mode| Verdict::ok(mode).note_if(true, remedy).of("mode", None)),
    );
    findings.extend(different_timeouts(members));
    findings.extend(
        view.members
            .iter()
            .filter_map(|member| unhealthy_member(view, member)),
    );
    if !members.is_empty() {
        let checks = [
            ("links", Some(links)),
            ("versions", Some(versions(members))),
            ("lag", Some(lag(view, members))),
            ("hashes", hashes(view, members)),
            ("alarms", Some(alarms(view))),
            ("clocks", Some(clocks(members))),
        ];
        findings.extend(
            checks
                .into_iter()
                .filter_map(|(check, verdict)| Some(verdict?.of(check, None))),
        );
        findings.extend(unhashed_etcd(members));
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
        .warning_if(true, "Name an address of each member in --endpoints.");
    }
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
    let outlook = if !tally.has_quorum() {
        "the quorum is lost".to_owned()
    } else if !needed.is_empty() {
        format!("the loss of {} can stop the cluster", needed.join(" or "))
    } else {
        format!(
            "{} more may fail",
            if cuts.is_empty() {
                tally.healthy - tally.quorum()
            } else {
                1
            }
        )
    };
    Verdict::ok(format!("{tally}; {outlook}"))
        .critical_if(
            !tally.has_quorum(),
            "Bring the missing members back. If they are lost for good, run `quorate recover`.",
        )
        .warning_if(
            tally.healthy < tally.voters,
            "Repair the unhealthy members before you restart any other.",
        )
        .warning_if(
            tally.voters == 2,
            "Add a third member: with two, the failure of either stops the cluster.",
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

/// Returns whether `size` of the `voters` all have links to each other. Such a group can always
/// elect a leader if it is a quorum. With fewer links, it depends on which member has the longest
/// log.
fn has_connected_group(voters: &[u64], size: usize, cuts: &[[u64; 2]]) -> bool {
    let Some((first, rest)) = voters
        .split_first()
        .filter(|_| (1..=voters.len()).contains(&size))
    else {
        return size == 0;
    };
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

fn unhealthy_member(view: &View, member: &MemberView) -> Option<Finding> {
    let problem = view.problem(member)?;
    let verdict = if member.is_learner && !member.is_started() {
        Verdict::ok("this learner has not joined yet")
            .note_if(true, "Start it, and wait until it has caught up.")
    } else if member.is_learner && member.refuses_login_as_learner() {
        Verdict::unknown(
            "a learner accepts no login",
            "Run again after its promotion.",
        )
    } else if member.status().is_some() {
        Verdict::ok(problem).warning_if(
            true,
            "The member runs. Check its disk, and that it can reach a quorum at their peer URLs.",
        )
    } else {
        let remedy = "Start the member or read its log. If its data is lost, run `quorate member replace`. If it runs, check \
                      that its client URL can be reached from here.";
        Verdict::ok(problem).warning_if(true, remedy)
    };
    Some(verdict.of(
        "member",
        Some(&if member.is_started() {
            member.name.clone()
        } else {
            member.title()
        }),
    ))
}

/// Rates the links between the voters that answer. It also returns the pairs whose link is down.
fn links(members: &[Facts]) -> (Verdict, Vec<[u64; 2]>) {
    let pairs = members
        .iter()
        .enumerate()
        .flat_map(|(at, a)| members[at + 1..].iter().map(move |b| (a, b)));
    let pairs = pairs.filter(|(a, b)| a.other_voters.contains(&b.id));
    let in_state = |state| {
        pairs
            .clone()
            .filter(move |(a, b)| links::works(a, b) == state)
    };
    let names = |state| {
        in_state(state)
            .map(|(a, b)| format!("{} and {}", a.name, b.name))
            .collect::<Vec<_>>()
            .join(", ")
    };
    let cuts: Vec<_> = in_state(Some(false)).map(|(a, b)| [a.id, b.id]).collect();
    let verdict = if !cuts.is_empty() {
        Verdict::ok(format!("no working link between {}", names(Some(false))))
            .warning_if(true, "Check their peer URLs, firewall, DNS and peer certificates. Their logs name the cause.")
    } else if in_state(None).next().is_some() {
        Verdict::unknown(
            &format!("no metrics of the link between {}", names(None)),
            "Make /metrics available on the client port.",
        )
    } else {
        Verdict::ok(format!(
            "{0} of {0} between the voters that answer are up",
            pairs.count()
        ))
    };
    (verdict, cuts)
}

fn versions(members: &[Facts]) -> Verdict {
    let versions: BTreeSet<_> = members
        .iter()
        .map(|member| &member.status.version)
        .collect();
    // All builds of Quorate report the same version.
    let format = |member: &Facts| member.metrics.value("quorate_known_format").unwrap_or(0.0);
    let newest = members.iter().map(format).fold(0.0, f64::max);
    if let Some(old) = members
        .iter()
        .find(|member| member.is_quorate() && format(member) < newest)
    {
        return Verdict::ok(format!("{} runs an earlier build", old.name))
            .warning_if(true, "Finish the upgrade, one member at a time.");
    }
    if members.iter().any(Facts::is_quorate) && !members.iter().all(Facts::is_quorate) {
        let each: Vec<_> = members
            .iter()
            .map(|member| format!("{} runs {}", member.name, member.status.program()))
            .collect();
        return Verdict::ok(each.join(", "))
            .note_if(true, "Run `quorate migrate status` for the next step.");
    }
    if versions.len() == 1 {
        return Verdict::ok(format!("all run {}", members[0].status.version));
    }
    let each: Vec<_> = members
        .iter()
        .map(|member| format!("{} runs {}", member.name, member.status.version))
        .collect();
    Verdict::ok(each.join(", ")).warning_if(true, "Finish the upgrade, one member at a time.")
}

/// A voter refuses to vote until its own election timeout has passed. So a long one delays each
/// election.
fn different_timeouts(members: &[Facts]) -> Option<Finding> {
    let voters = members
        .iter()
        .filter(|member| !member.other_voters.is_empty());
    let timeouts = voters.filter_map(|member| {
        Some((
            member.metrics.value("quorate_election_timeout_seconds")?,
            &member.name,
        ))
    });
    let shortest = timeouts.clone().min_by(|a, b| a.0.total_cmp(&b.0))?.0;
    let (longest, name) = timeouts.max_by(|a, b| a.0.total_cmp(&b.0))?;
    let verdict = Verdict::ok(format!(
        "an election timeout of {longest} s, but another voter has {shortest} s"
    ))
    .warning_if(
        true,
        "Give all members the same --heartbeat-interval and --election-timeout.",
    );
    (longest > 2.0 * shortest).then(|| verdict.of("timeouts", Some(name)))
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

fn hashes(view: &View, members: &[Facts]) -> Option<Verdict> {
    const DIFFERS: &str =
        "Save a snapshot of each member. Then replace the one that differs from the majority.";
    let answers = members
        .iter()
        .filter_map(|member| Some((&member.name, member.hash.as_ref()?)));
    let hashes: Vec<_> = answers
        .clone()
        .filter_map(|(name, hash)| Some((name, hash.as_ref().ok()?)))
        .collect();
    // Hashes are comparable only after the same compaction.
    let compactions: BTreeSet<_> = hashes
        .iter()
        .map(|(_, hash)| hash.compact_revision)
        .collect();
    let distinct: BTreeSet<_> = hashes
        .iter()
        .map(|(_, hash)| (hash.compact_revision, hash.hash))
        .collect();
    if distinct.len() > compactions.len() {
        let each: Vec<_> = hashes
            .iter()
            .map(|(name, hash)| format!("{name} has {}", hash.hash))
            .collect();
        return Some(
            Verdict::ok(format!(
                "the data differs at revision {}: {}",
                hashes[0].1.hash_revision,
                each.join(", ")
            ))
            .critical_if(true, DIFFERS),
        );
    }
    if let Some((name, Err(error))) = answers
        .clone()
        .find(|(_, hash)| hash.as_ref().is_err_and(|error| error.contains("DataLoss")))
    {
        return Some(Verdict::ok(format!("{name}: {error}")).critical_if(
            true,
            "Its data is damaged. Run `quorate member repair NAME`, or in etcd mode `quorate member replace`.",
        ));
    }
    if let Some((name, _)) = answers.clone().find(|(_, hash)| {
        hash.as_ref()
            .is_err_and(|error| error.contains("future revision"))
    }) {
        return Some(
            Verdict::ok(format!(
                "the data differs: {name} lacks a revision that another member has"
            ))
            .critical_if(true, DIFFERS),
        );
    }
    if let Some(failure) = answers
        .into_iter()
        .find_map(|(name, hash)| Some(format!("{name}: {}", hash.as_ref().err()?)))
    {
        return Some(Verdict::unknown(
            &failure,
            "Run again when all voters are healthy, as a user with the role root.",
        ));
    }
    Some(match hashes[..] {
        // `unhashed_etcd` explains that no two voters were compared.
        [] | [_] if members.iter().any(|member| member.is_hash_too_long) => return None,
        [] => Verdict::unknown("no voter was asked", "Run without --skip-hash."),
        [_] if view.tally().voters > 1 => Verdict::unknown(
            "only one voter answers",
            "Run again when the others are back.",
        ),
        [_] => Verdict::ok("there is no second voter to compare with"),
        _ if compactions.len() > 1 => {
            Verdict::unknown("the members have different compact revisions", "Run again.")
        }
        [(_, first), ..] => Verdict::ok(format!(
            "{} voters agree at revision {}",
            hashes.len(),
            first.hash_revision
        )),
    })
}

/// Names the members of etcd that were not asked for their hashes.
fn unhashed_etcd(members: &[Facts]) -> Option<Finding> {
    let names: Vec<_> = members
        .iter()
        .filter(|member| member.is_hash_too_long)
        .map(|member| member.name.as_str())
        .collect();
    let reason = format!(
        "{} (needs --hash-etcd, because etcd applies no write while it hashes)",
        names.join(", ")
    );
    let remedy = "Run with --hash-etcd when a pause of 1 to 2 seconds per GB of data does no harm.";
    (!names.is_empty()).then(|| Verdict::unknown(&reason, remedy).of("hashes of etcd", None))
}

fn alarms(view: &View) -> Verdict {
    let alarms = overview::alarms(view);
    let each: Vec<_> = alarms
        .iter()
        .map(|(kind, member)| format!("{kind} of member {member}"))
        .collect();
    Verdict::ok(if each.is_empty() { "none".to_owned() } else { each.join(", ") })
        .critical_if(
            alarms.iter().any(|(kind, _)| kind == "CORRUPT"),
            "If a member waits for its repair, run `quorate member repair NAME`. Otherwise replace the member that differs, \
             then run `quorate alarm disarm`.",
        )
        .critical_if(
            !alarms.is_empty(),
            "Run `quorate compaction REVISION`, `quorate defrag --cluster` and `quorate alarm disarm`.",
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
    // Only a difference beyond the error of the measurement counts.
    let skew = |clocks: &[(&str, (f64, f64))]| {
        clocks
            .iter()
            .flat_map(|(_, (least, _))| clocks.iter().map(move |(_, (_, most))| least - most))
            .fold(0.0, f64::max)
    };
    let between = skew(&offsets);
    let with_ours = skew(&[&offsets[..], &[("", (0.0, 0.0))]].concat());
    if with_ours < SKEW_WARNING {
        return Verdict::ok(format!("no difference of {SKEW_WARNING} s or more"));
    }
    let each: Vec<_> = offsets
        .iter()
        .map(|(name, (least, most))| format!("{name} {:+.1} s", least.midpoint(*most)))
        .collect();
    Verdict::ok(format!("compared with this machine: {}", each.join(", ")))
        .warning_if(
            between >= SKEW_WARNING,
            "Synchronize the clocks with NTP: certificates and tokens depend on them.",
        )
        .note_if(
            true,
            "The members agree with each other. Check the clock of this machine.",
        )
}
