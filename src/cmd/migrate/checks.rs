//! The checks before a member of etcd is replaced: some of `doctor`, and some of their own.

use http::{Response, StatusCode};
use quorate_client::{Client, fetch_page};
use quorate_core::config::etcd_releases::{EtcdMode, check_etcd_release};
use quorate_tools::{
    cluster::view::{MemberStatus, MemberView, View},
    doctor::{self, Finding, Hashing, Severity, Verdict},
};
use serde_json::Value;

use crate::cmd::support::error::{CliError, Kind};

/// The checks of `doctor` that must pass before a member is stopped.
const CHECKS: [&str; 9] = [
    "access",
    "member",
    "links",
    "lag",
    "hashes",
    "hashes of etcd",
    "state",
    "alarms",
    "space",
];

/// Runs all checks. They change no data.
pub(super) async fn examine(
    client: &Client,
    hashing: Hashing,
) -> Result<(View, Vec<Finding>), CliError> {
    let (view, mut findings) = doctor::examine(client, hashing).await?;
    findings.retain(|finding| CHECKS.contains(&finding.check));
    // No member should be stopped while the data cannot be compared.
    for finding in findings.iter_mut().filter(|finding| {
        matches!(finding.check, "hashes" | "state") && finding.verdict.severity == Severity::Note
    }) {
        finding.verdict.severity = Severity::Warning;
    }
    if etcd_members(&view).next().is_some() {
        findings.push(spare(&view).of("quorum", None));
    }
    for (member, status) in etcd_members(&view) {
        let version = release(status).warning_if(
            is_ahead_of_cluster(client, status).await?,
            "Finish the upgrade or downgrade of etcd first. Until then, some refused \
             transactions make the members differ.",
        );
        findings.push(version.of("version", Some(&member.name)));
        findings.push(v2_keys(client, status).await?.of("v2", Some(&member.name)));
        let route = doctor::check_peer_urls(client, &member.peer_urls).await;
        findings.push(route.of("peer URL", Some(&member.name)));
    }
    Ok((view, findings))
}

/// The members that answer, and run etcd.
pub(super) fn etcd_members(view: &View) -> impl Iterator<Item = (&MemberView, &MemberStatus)> {
    view.members
        .iter()
        .filter_map(|member| Some((member, member.status().filter(|status| !status.is_quorate)?)))
}

/// Rates whether Quorate can be a member beside this etcd.
fn release(status: &MemberStatus) -> Verdict {
    match check_etcd_release(&status.version) {
        Ok(()) => Verdict::ok(status.program()),
        Err(refusal) => Verdict::ok(format!("{} {}", status.program(), refusal.problem()))
            .critical(&format!("{}.", refusal.remedy())),
    }
}

/// Rates whether a quorum remains while a voter is stopped.
fn spare(view: &View) -> Verdict {
    let tally = view.tally();
    Verdict::ok(tally.to_string())
        .critical_if(
            tally.voters > 1 && tally.healthy <= tally.quorum(),
            "The cluster cannot spare a member. Repair or add one first, or stop all members and \
             replace them together.",
        )
        .note_if(
            tally.voters == 1,
            "The cluster is unavailable while its only voter is replaced.",
        )
}

/// Whether etcd 3.7 runs in a cluster of an earlier version. It applies entries by its own version,
/// and Quorate by the cluster's.
async fn is_ahead_of_cluster(client: &Client, status: &MemberStatus) -> Result<bool, CliError> {
    let Ok(page) = page(client, status, "/version").await? else {
        return Ok(false);
    };
    let versions: Value = serde_json::from_str(page.body()).unwrap_or_default();
    let of_cluster = versions["etcdcluster"].as_str().unwrap_or_default();
    Ok(EtcdMode::is_ahead_of_cluster(&status.version, of_cluster))
}

/// Fetches a page of a member. The outer error is one of the client's options, and the inner one
/// that of the request.
async fn page(
    client: &Client,
    status: &MemberStatus,
    path: &str,
) -> Result<anyhow::Result<Response<String>>, CliError> {
    let connector = client
        .for_endpoint(&status.endpoint)?
        .connector(&status.endpoint);
    Ok(fetch_page(
        &connector.map_err(|error| CliError::new(Kind::General, error))?,
        path,
        client.options().request_timeout,
    )
    .await)
}

/// Looks for keys in etcd's separate v2 store, which a member of Quorate does not keep.
async fn v2_keys(client: &Client, status: &MemberStatus) -> Result<Verdict, CliError> {
    Ok(match page(client, status, "/v2/keys/").await? {
        Ok(page) => {
            let root: Value = serde_json::from_str(page.body()).unwrap_or_default();
            match root["node"]["nodes"][0]["key"].as_str() {
                Some(key) => Verdict::ok(format!("the v2 store has keys, such as {key}")).critical(
                    "Copy them if you need them, delete them, and restart etcd without \
                     --enable-v2.",
                ),
                None => Verdict::ok("the v2 API is on, without keys").warning(
                    "Restart etcd without --enable-v2. Keys that it accepts beside Quorate would \
                     be lost.",
                ),
            }
        }
        Err(error) if error.downcast_ref() == Some(&StatusCode::NOT_FOUND) => {
            Verdict::ok("the v2 API is off")
        }
        Err(error) => Verdict::ok(format!("not checked: {error:#}"))
            .warning("Check that etcd runs without --enable-v2."),
    })
}
