//! Finds the members at which a revocation list is not in force. They report their lists as metrics.

use quorate_client::{Client, Error, fetch_page};
use quorate_planner::view::MemberView;
use quorate_proto::is_witness;

use crate::cluster::{
    metrics::{Metrics, label},
    overview,
    status::StatusCollector,
};

/// Each port with its flag for the list.
const PORTS: [(&str, &str); 2] = [("client", "--client-crl-file"), ("peer", "--peer-crl-file")];

/// Why a member may still accept a revoked certificate.
#[derive(Debug, PartialEq, Eq)]
pub enum Gap {
    /// It was started without this flag.
    NoList(&'static str),
    /// The file of this flag has other entries, or the member runs 0.1.0 and does not report them.
    OtherList(&'static str),
    /// It cannot be asked, for this reason.
    Unknown(String),
}

/// What the members report about a list.
#[derive(Debug, Default)]
pub struct Survey {
    /// Each with the name of its member.
    pub gaps: Vec<(String, Gap)>,
    /// The name and id of the witness, which cannot be asked.
    pub witness: Option<String>,
}

/// Asks all members whether they use the list with this digest, at each port that trusts `authority`.
///
/// # Errors
/// No member answers.
pub async fn survey(client: &Client, authority: &str, digest: &str) -> Result<Survey, Error> {
    let view = overview::view(&mut StatusCollector::new(client.clone())).await?;
    let mut gaps = Vec::new();
    for member in view.members.iter().filter(|it| !is_witness(it.id)) {
        let metrics = match member.status() {
            Some(status) => metrics_of(client, &status.endpoint).await,
            None => Err(view.problem(member).unwrap_or_default()),
        };
        let found = match metrics {
            Ok(metrics) => gaps_in(&metrics, authority, digest),
            Err(problem) => vec![Gap::Unknown(problem)],
        };
        gaps.extend(found.into_iter().map(|gap| (member.title(), gap)));
    }
    let witness = view.witness().map(MemberView::title);
    Ok(Survey { gaps, witness })
}

async fn metrics_of(client: &Client, endpoint: &str) -> Result<Metrics, String> {
    let connector = client.connector(endpoint)?;
    let page = fetch_page(&connector, "/metrics", client.options().request_timeout).await;
    let page = page.map_err(|error| format!("{error:#}"))?;
    Ok(Metrics(page.into_body()))
}

fn gaps_in(metrics: &Metrics, authority: &str, digest: &str) -> Vec<Gap> {
    let has = |metric, wanted: &[(&str, &str)]| {
        let has_all = |labels| {
            wanted
                .iter()
                .all(|(name, value)| label(labels, name) == Some(*value))
        };
        metrics.series(metric).any(|(labels, _)| has_all(labels))
    };
    let mut gaps = Vec::new();
    let mut has_trust = false;
    for (port, flag) in PORTS {
        let port = ("port", port);
        let trust = [port, ("kind", "authority"), ("name", authority)];
        if !has("quorate_tls_authority_info", &trust) {
            continue;
        }
        has_trust = true;
        let list = [port, ("kind", "revocation list")];
        if !has("quorate_tls_expiry_timestamp_seconds", &list) {
            gaps.push(Gap::NoList(flag));
        } else if !has(
            "quorate_tls_revocation_list_info",
            &[port, ("digest", digest)],
        ) {
            gaps.push(Gap::OtherList(flag));
        }
    }
    if !has_trust {
        let problem = "it asks for no certificates of this authority, or is not Quorate";
        gaps.push(Gap::Unknown(problem.to_owned()));
    }
    gaps
}
