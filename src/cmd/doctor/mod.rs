//! `doctor`: examines a cluster of quorate or etcd, and reports findings with remedies.
//!
//! ```text
//! overview ─► measure ─► Facts of each member ─► cluster_checks ─┬─► findings ─► report
//!               └ metrics                        member_checks ──┘
//! ```
//!
//! Only [`measure`] uses the network. A check whose facts are missing reports that, never success.

mod cluster_checks;
mod finding;
mod measure;
mod member_checks;
mod metrics;
mod report;
#[cfg(test)]
mod tests;

use futures_util::future::join_all;

use super::support::{
    client::Client,
    cluster::{overview, status::StatusCollector, view::View},
    context::Context,
    error::{CliError, Kind},
};
use finding::{Finding, Severity, Verdict};
use measure::Facts;

/// Examine the cluster, and report each problem with its evidence and remedy
///
/// Checks quorum, versions, lag, hashes, alarms, space, disk and network latency, clocks, certificates, file limits and timeouts.
/// No data is changed. The exit code is 0 without problems, 1 for warnings and 2 for critical findings.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate doctor [options]")]
pub(crate) struct Args {
    /// Do not compare the members' data, for which each reads its whole history
    #[arg(long)]
    skip_hash: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let output = context.output()?;
        output.check_rows()?;
        let context = Context { global: context.global.clone().with_password("Password: ")?, ..context.clone() };
        let findings = match overview::view(&mut StatusCollector::new(&context)?).await {
            Ok(view) => diagnose(&view, &self.measure(&context, &view).await?),
            Err(error) => {
                let remedy = "Check that the members run, and check --endpoints, --user and the TLS flags.";
                vec![Verdict::ok(error.to_string()).critical_if(true, remedy).of("access", None)]
            }
        };
        report::print(&output, &findings)?;
        match findings.iter().map(|finding| finding.verdict.severity).max() {
            Some(Severity::Critical) => Err(CliError::already_reported(Kind::Command(2))),
            Some(Severity::Warning) => Err(CliError::already_reported(Kind::General)),
            _ => Ok(()),
        }
    }

    async fn measure(&self, context: &Context, view: &View) -> Result<Vec<Facts>, CliError> {
        let mut reachable = Vec::new();
        for member in &view.members {
            if let Some(status) = member.status() {
                reachable.push((Client::for_endpoint(&context.global, &status.endpoint)?, member, status));
            }
        }
        reachable.sort_by_key(|(_, member, _)| &member.name);
        let measuring = reachable.iter().map(|(client, member, status)| {
            let may_write = view.is_healthy(member) && !member.is_learner;
            measure::member(client, &context.global, &member.name, status, may_write)
        });
        let mut members = join_all(measuring).await;
        // Hashing comes last, because it would disturb the measurements. Learners refuse it.
        if !self.skip_hash {
            let voters = reachable.iter().zip(&mut members).filter(|((_, member, _), _)| !member.is_learner);
            measure::hashes(voters.map(|((client, ..), facts)| (client, facts)).collect()).await;
        }
        Ok(members)
    }
}

fn diagnose(view: &View, members: &[Facts]) -> Vec<Finding> {
    let mut findings = cluster_checks::run(view, members);
    findings.extend(member_checks::run(members));
    findings
}
