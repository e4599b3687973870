//! `doctor`: examines a cluster of quorate or etcd, and reports findings with remedies.
//!
//! ```text
//! overview ─► measure ─► Facts of each member ─► cluster_checks ─┬─► findings ─► report
//!               └ metrics                        member_checks ──┘
//! ```
//!
//! Only [`measure`] uses the network. [`links`] reads the state of the transport from the metrics.
//! A check whose facts are missing reports that, never success.

mod cluster_checks;
mod finding;
mod links;
mod measure;
mod member_checks;
mod metrics;
mod report;
#[cfg(test)]
mod tests;

pub(super) use finding::{Finding, Severity, Verdict};
use futures_util::future::join_all;
use measure::Facts;
use quorate_core::config::limits::ETCD_HASH_BYTES_MAX;
pub(super) use report::print;

use super::support::{
    cluster::{
        overview,
        status::StatusCollector,
        view::{Answer, MemberStatus, View},
    },
    context::Context,
    error::{CliError, Kind},
};

/// Examine the cluster, and report each problem with its evidence and remedy
///
/// Checks quorum, links, versions, lag, hashes, alarms, space, disk and network latency, clocks,
/// certificates, file limits and timeouts. No data is changed. The exit code is 0 without problems,
/// 1 for warnings and 2 for critical findings.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate doctor [options]")]
pub(crate) struct Args {
    /// Do not compare the members' data, for which each reads its whole history
    #[arg(long, conflicts_with = "hash_etcd")]
    skip_hash: bool,
    #[command(flatten)]
    hash_etcd: HashEtcd,
}

/// The option that allows long hashes on members of etcd.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct HashEtcd {
    /// Also compare members of etcd with more than 16 MiB of data; they apply no write for 1 to 2
    /// seconds per GB
    #[arg(long)]
    hash_etcd: bool,
}

impl HashEtcd {
    /// Whether the member may be asked for its hash.
    fn allows(self, status: &MemberStatus) -> bool {
        self.hash_etcd
            || status.is_quorate
            || status.db_size_in_use.cast_unsigned() <= ETCD_HASH_BYTES_MAX
    }
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let output = context.output()?;
        output.check_rows()?;
        let context = Context {
            global: context.global.clone().with_password("Password: ")?,
            ..context.clone()
        };
        let (_, findings) = examine(&context, (!self.skip_hash).then_some(self.hash_etcd)).await?;
        print(&output, &findings)?;
        outcome(&findings)
    }
}

/// Runs all checks, that of the hashes only with `hashes`. The view is empty if no member answers,
/// which is a finding.
///
/// # Errors
/// The options of the client are not valid.
pub(super) async fn examine(
    context: &Context,
    hashes: Option<HashEtcd>,
) -> Result<(View, Vec<Finding>), CliError> {
    let mut collector = StatusCollector::new(context.global.client()?);
    Ok(match settled_view(&mut collector).await {
        Ok(mut view) => {
            let members = measure_members(context, &view, hashes).await?;
            if members
                .iter()
                .any(|facts| !facts.failures.is_empty() || matches!(facts.hash, Some(Err(_))))
            {
                add_new_failures(&mut view, &settled_view(&mut collector).await);
            }
            let findings = diagnose(&mut view, &members);
            (view, findings)
        }
        Err(error) => {
            let remedy =
                "Check that --endpoints names voters that run, and check --user and the TLS flags.";
            (
                View::default(),
                vec![
                    Verdict::ok(error.to_string())
                        .critical_if(true, remedy)
                        .of("access", None),
                ],
            )
        }
    })
}

/// Returns the exit code: 1 for warnings, and 2 for critical findings.
pub(super) fn outcome(findings: &[Finding]) -> Result<(), CliError> {
    match findings
        .iter()
        .map(|finding| finding.verdict.severity)
        .max()
    {
        Some(Severity::Critical) => Err(CliError::already_reported(Kind::Command(2))),
        Some(Severity::Warning) => Err(CliError::already_reported(Kind::General)),
        _ => Ok(()),
    }
}

async fn measure_members(
    context: &Context,
    view: &View,
    hashes: Option<HashEtcd>,
) -> Result<Vec<Facts>, CliError> {
    let mut reachable = Vec::new();
    for member in &view.members {
        if let Some(status) = member.status() {
            reachable.push((context.global.client_of(&status.endpoint)?, member, status));
        }
    }
    reachable.sort_by_key(|(_, member, _)| &member.name);
    let measuring = reachable.iter().map(|(client, member, status)| {
        measure::member(client, &context.global, view, member, status)
    });
    let mut members = join_all(measuring).await;
    // Hashing comes last, because it would disturb the measurements. Learners refuse it.
    if let Some(hashes) = hashes {
        let mut asked = Vec::new();
        for ((client, _, status), facts) in reachable
            .iter()
            .zip(&mut members)
            .filter(|((_, member, _), _)| !member.is_learner)
        {
            if hashes.allows(status) {
                asked.push((client, facts));
            } else {
                facts.is_hash_too_long = true;
            }
        }
        measure::hashes(asked).await;
    }
    Ok(members)
}

/// Asks a second time if a member runs but is not healthy. During a change of the leader, all
/// members can look like that for a moment.
async fn settled_view(collector: &mut StatusCollector) -> Result<View, CliError> {
    let view = overview::view(collector).await?;
    let is_settled = view
        .members
        .iter()
        .all(|member| member.status().is_none() || view.is_healthy(member));
    if is_settled {
        Ok(view)
    } else {
        overview::view(collector).await
    }
}

/// Marks the members that have failed since `view` was taken. The others keep their earlier status,
/// from which their lag is counted.
fn add_new_failures(view: &mut View, later: &Result<View, CliError>) {
    for member in &mut view.members {
        match (later, &mut member.answer) {
            (Ok(later), answer) => {
                if let Some(failed) = later.get(member.id).filter(|now| !later.is_healthy(now)) {
                    answer.clone_from(&failed.answer);
                }
            }
            (Err(error), Answer::Status(status)) => status.read_error = Some(error.to_string()),
            (Err(_), _) => {}
        }
    }
}

fn diagnose(view: &mut View, members: &[Facts]) -> Vec<Finding> {
    // A member whose disk hangs still serves reads, until the next write reaches it.
    for member in &mut view.members {
        if let Answer::Status(status) = &mut member.answer
            && members
                .iter()
                .any(|facts| facts.id == member.id && facts.is_stalled)
        {
            status.read_error = Some("does not complete writes".to_owned());
        }
    }
    let mut findings = cluster_checks::run(view, members);
    findings.extend(member_checks::run(members));
    findings
}
