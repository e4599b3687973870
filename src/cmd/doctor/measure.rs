//! Collects the facts about a member. Times are in seconds.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_core::runtime::clock;
use quorate_net::tls::connect::Connector;
use quorate_proto::etcdserverpb::{
    HashKvRequest, HashKvResponse, LeaseRevokeRequest, RangeRequest, StatusRequest,
};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Status};

use super::{
    links,
    metrics::{Metrics, label},
};
use crate::cmd::support::{
    args::global::Global,
    client::{Client, call, fetch_page},
    cluster::view::{MemberStatus, MemberView, View},
};

/// Measurements are repeated at this interval, for this long. The `Date` header has whole seconds,
/// and the moment at which it changes gives the member's time to about one interval.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
const SAMPLING_TIME: Duration = Duration::from_millis(1100);
/// Time until Quorate measures the next round trip to a peer, in addition to the command's timeout.
/// After it, the link counts as down.
const ROUND_TRIP_TIME: Duration = Duration::from_secs(5);
/// Pause between two requests for the metrics during that time.
const METRICS_INTERVAL: Duration = Duration::from_millis(500);
/// Time for a hash, in addition to the command's timeout.
const HASH_TIME: Duration = Duration::from_secs(60);
/// The beginning of the errors that a server returns when a write takes too long.
const TIMED_OUT: &str = "etcdserver: request timed out";

#[derive(Clone, Debug, Default)]
pub(crate) struct Facts {
    pub id: u64,
    pub name: String,
    /// The status before the measurements, but with the applied index after them.
    pub status: MemberStatus,
    /// The voters whose links to this member matter for the quorum. Empty for a learner.
    pub other_voters: Vec<u64>,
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
    /// Lower and upper bound of the time by which the member's clock is ahead of ours.
    pub clock_offset: Option<(f64, f64)>,
    /// TLS files with the time until they expire.
    pub certificates: Vec<(String, f64)>,
    /// `None` if it was not requested.
    pub hash: Option<Result<HashKvResponse, String>>,
    /// Whether the hash was not requested because it would stop the writes of this etcd.
    pub is_hash_too_long: bool,
    /// Why measurements have failed.
    pub failures: Vec<String>,
}

pub(crate) async fn member(
    client: &Client,
    global: &Global,
    view: &View,
    member: &MemberView,
    status: &MemberStatus,
) -> Facts {
    let may_write = view.is_healthy(member) && !member.is_learner;
    let other_voters = view
        .voters()
        .map(|voter| voter.id)
        .filter(|id| *id != member.id && !member.is_learner)
        .collect();
    let mut facts = Facts {
        id: member.id,
        name: member.name.clone(),
        status: status.clone(),
        other_voters,
        ..Facts::default()
    };
    let Some(connector) = facts.keep(
        "connection",
        client
            .connector(&status.endpoint)
            .map_err(anyhow::Error::msg),
    ) else {
        return facts;
    };
    let within = global.command_timeout;
    let page = async |path| {
        fetch_page(&connector, path, within)
            .await
            .map(http::Response::into_body)
    };
    facts.earlier_metrics = Metrics(
        facts
            .keep("metrics", page("/metrics").await)
            .unwrap_or_default(),
    );
    let end = Instant::now() + ROUND_TRIP_TIME + within;
    let (latencies, offset) = tokio::join!(
        Box::pin(latencies(client, may_write, &mut facts)),
        clock_offset(&connector, within)
    );
    facts.keep("latency", latencies);
    facts.clock_offset = facts.keep("clock", offset);
    while !facts.earlier_metrics.0.is_empty() {
        facts.metrics = Metrics(
            facts
                .keep("metrics", page("/metrics").await)
                .unwrap_or_default(),
        );
        if !links::awaits_round_trip(&facts) || Instant::now() >= end {
            break;
        }
        sleep(METRICS_INTERVAL).await;
    }
    facts.command_line = facts
        .keep(
            "flags",
            page("/debug/vars")
                .await
                .and_then(|page| command_line(&page)),
        )
        .unwrap_or_default();
    let certificates = certificates(&connector, &facts.metrics, within).await;
    facts.certificates = facts.keep("certificate", certificates).unwrap_or_default();
    facts
}

/// Asks the members for their hashes at a revision that all of them must have.
pub(crate) async fn hashes(members: Vec<(&Client, &mut Facts)>) {
    // After a linearizable read, a member has each revision that another one had before, unless
    // their data differs.
    let read = RangeRequest {
        key: "health".into(),
        count_only: true,
        ..RangeRequest::default()
    };
    let reads = members
        .iter()
        .map(|(client, _)| call!(client, AtMostOnce, kv.range(read.clone())));
    let are_current = join_all(reads).await.iter().all(Result::is_ok);
    let revisions = members.iter().map(|(_, facts)| facts.status.revision);
    let revision = if are_current {
        revisions.max()
    } else {
        revisions.min()
    }
    .unwrap_or(0);
    let ask = async |revision| {
        let hashing = members.iter().map(async |(client, _)| {
            let deadline = Some(client.deadline() + HASH_TIME);
            let hash = call!(
                client,
                AtMostOnce,
                maintenance.hash_kv(HashKvRequest { revision }),
                until = deadline
            );
            let hash = hash.await.map_err(|error| error.to_string())?;
            let hash_revision = if revision == 0 {
                hash.header.unwrap_or_default().revision
            } else {
                revision
            };
            Ok::<_, String>(HashKvResponse {
                hash_revision,
                ..hash
            })
        });
        join_all(hashing).await
    };
    let mut hashes = ask(revision).await;
    // At the revision of a compaction, etcd answers with the hash from before it, unless it has
    // restarted since.
    if hashes
        .iter()
        .flatten()
        .any(|hash| hash.compact_revision == revision)
    {
        let newest = ask(0).await;
        if newest.iter().all(|hash| {
            hash.as_ref()
                .is_ok_and(|hash| hash.hash_revision == revision)
        }) {
            hashes = newest;
        }
    }
    members
        .into_iter()
        .zip(hashes)
        .for_each(|((_, facts), hash)| facts.hash = Some(hash));
}

impl Facts {
    pub(crate) fn is_quorate(&self) -> bool {
        self.metrics
            .value("quorate_election_timeout_seconds")
            .is_some()
    }

    /// Returns the result of a measurement, or records its failure.
    fn keep<T>(&mut self, what: &str, result: anyhow::Result<T>) -> Option<T> {
        result
            .map_err(|error| self.failures.push(format!("{what}: {error:#}")))
            .ok()
    }
}

async fn latencies(client: &Client, may_write: bool, facts: &mut Facts) -> anyhow::Result<()> {
    let connection = client
        .connection(client.deadline())
        .await
        .map_err(anyhow::Error::msg)?;
    let mut maintenance = connection.clone().maintenance();
    let mut leases = connection.lease();
    let end = Instant::now() + SAMPLING_TIME;
    loop {
        let sent = Instant::now();
        let status =
            tokio::time::timeout_at(client.deadline(), maintenance.status(StatusRequest {}))
                .await??;
        facts.status.applied = status.get_ref().raft_applied_index;
        facts.round_trips.push(sent.elapsed().as_secs_f64());
        if may_write {
            // No lease has the id 0. The request is written to the log, and then changes nothing.
            let sent = Instant::now();
            let reply = tokio::time::timeout_at(
                client.deadline(),
                leases.lease_revoke(LeaseRevokeRequest { id: 0 }),
            )
            .await;
            match reply.unwrap_or_else(|_| Err(Status::unavailable(TIMED_OUT))) {
                Err(status) if status.message().starts_with(TIMED_OUT) => {
                    facts.is_stalled = true;
                    return Ok(());
                }
                Err(status) if status.code() != Code::NotFound => {
                    anyhow::bail!("{}", status.message())
                }
                _ => facts.commits.push(sent.elapsed().as_secs_f64()),
            }
        }
        if Instant::now() >= end {
            return Ok(());
        }
        sleep(SAMPLE_INTERVAL).await;
    }
}

async fn clock_offset(connector: &Connector, within: Duration) -> anyhow::Result<(f64, f64)> {
    let mut least = f64::MIN;
    let mut most = f64::MAX;
    let end = Instant::now() + SAMPLING_TIME;
    loop {
        let sent = now();
        let page = fetch_page(connector, "/version", within).await?;
        let date = page
            .headers()
            .get(http::header::DATE)
            .ok_or_else(|| anyhow::anyhow!("the response has no date"))?;
        let second = jiff::fmt::rfc2822::DateTimeParser::new()
            .parse_timestamp(date.as_bytes())?
            .as_second() as f64;
        least = least.max(second - now());
        most = most.min(second + 1.0 - sent);
        if Instant::now() >= end {
            // The bounds are in the wrong order if the server has sent a cached date.
            return Ok((least.min(most), most.max(least)));
        }
        sleep(SAMPLE_INTERVAL).await;
    }
}

fn command_line(page: &str) -> anyhow::Result<Vec<String>> {
    let variables: serde_json::Value = serde_json::from_str(page)?;
    Ok(serde_json::from_value(variables["cmdline"].clone())?)
}

/// Returns the time until each certificate expires. Quorate reports all its TLS files. Of etcd,
/// only the client port's certificate is visible.
async fn certificates(
    connector: &Connector,
    metrics: &Metrics,
    within: Duration,
) -> anyhow::Result<Vec<(String, f64)>> {
    let reported = metrics.series("quorate_tls_expiry_timestamp_seconds");
    let mut files: Vec<_> = reported
        .map(|(labels, until)| {
            (
                label(labels, "file").unwrap_or(labels).to_owned(),
                until - now(),
            )
        })
        .collect();
    if files.is_empty()
        && let Some(until) = timeout(within, connector.connect()).await??.peer_expiry()
    {
        files.push((
            "the certificate of the client port".to_owned(),
            until as f64 - now(),
        ));
    }
    Ok(files)
}

fn now() -> f64 {
    clock::unix_millis() as f64 / 1000.0
}
