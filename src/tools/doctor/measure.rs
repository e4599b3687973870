//! Collects the facts about a member. Times are in seconds.

use std::{collections::BTreeSet, time::Duration};

use futures_util::future::join_all;
use quorate_client::{Client, call, fetch_page};
use quorate_net::tls::connect::Connector;
use quorate_planner::view::{MemberStatus, MemberView, View};
use quorate_proto::etcdserverpb::{
    HashKvRequest, HashKvResponse, LeaseRevokeRequest, RangeRequest, StatusRequest,
};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::{Code, Status};

use super::{
    facts::{Certificate, ClockOffset, Facts},
    hashes::may_be_wrong_in_etcd,
    links,
};
use crate::cluster::metrics::{Metrics, label};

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

/// Takes all measurements of a member except for its hash. Failures become part of the facts.
pub(crate) async fn member(
    client: &Client,
    view: &View,
    member: &MemberView,
    status: &MemberStatus,
) -> Facts {
    let may_write = view.is_healthy(member) && !member.is_learner;
    let other_voters = if member.is_learner {
        Vec::new()
    } else {
        let voters = view.voters().map(|voter| voter.id);
        voters.filter(|id| *id != member.id).collect()
    };
    let statuses = view.members.iter().filter_map(MemberView::status);
    let largest_state = statuses.map(|status| status.db_size_in_use).max();
    let mut facts = Facts {
        id: member.id,
        name: member.name.clone(),
        status: status.clone(),
        other_voters,
        largest_state: largest_state.unwrap_or(0),
        ..Facts::default()
    };
    let connector = client
        .connector(&status.endpoint)
        .map_err(anyhow::Error::msg);
    let Some(connector) = facts.or_record_failure("connection", connector) else {
        return facts;
    };
    let within = client.options().request_timeout;

    facts.earlier_metrics = read_metrics(&connector, within, &mut facts).await;
    let end = Instant::now() + ROUND_TRIP_TIME + within;
    let (latencies, offset) = tokio::join!(
        Box::pin(latencies(client, may_write, &mut facts)),
        clock_offset(&connector, within)
    );
    facts.or_record_failure("latency", latencies);
    facts.clock_offset = facts.or_record_failure("clock", offset);

    // The metrics are read again until they show a new round trip to each connected voter.
    while !facts.earlier_metrics.is_empty() {
        facts.metrics = read_metrics(&connector, within, &mut facts).await;
        if !links::awaits_round_trip(&facts) || Instant::now() >= end {
            break;
        }
        sleep(METRICS_INTERVAL).await;
    }

    let flags = command_line(client, &status.endpoint).await;
    facts.command_line = facts.or_record_failure("flags", flags).unwrap_or_default();
    let certificates = certificates(&connector, &facts.metrics, within).await;
    facts.certificates = facts
        .or_record_failure("certificate", certificates)
        .unwrap_or_default();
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
        .map(|(client, _)| call!(client, UnlessLeaderless, kv.range(read.clone())));
    let are_current = join_all(reads).await.iter().all(Result::is_ok);
    let revisions = members.iter().map(|(_, facts)| facts.status.revision);
    let revision = if are_current {
        revisions.max()
    } else {
        revisions.min()
    }
    .unwrap_or(0);
    let ask = |revision| {
        join_all(
            members
                .iter()
                .map(move |(client, _)| hash_at(client, revision)),
        )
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
    let distinct: BTreeSet<_> = hashes.iter().flatten().map(|hash| hash.hash).collect();
    for ((client, facts), hash) in members.iter().zip(&mut hashes) {
        if distinct.len() > 1
            && !facts.status.is_quorate
            && let Ok(found) = hash
            && let Ok(connection) = client.connection(client.deadline()).await
            && let Ok(true) =
                timeout_at(client.deadline(), may_be_wrong_in_etcd(&connection, found)).await
        {
            *hash =
                Err("without keys, etcd's hash is wrong until its compaction has ended".to_owned());
        }
    }
    for ((_, facts), hash) in members.into_iter().zip(hashes) {
        facts.hash = Some(hash);
    }
}

/// Asks for the hash at a revision, or at the newest for 0.
async fn hash_at(client: &Client, revision: i64) -> Result<HashKvResponse, String> {
    let deadline = Some(client.deadline() + HASH_TIME);
    let request = HashKvRequest { revision };
    let mut hash = call!(
        client,
        AtMostOnce,
        maintenance.hash_kv(request),
        until = deadline
    )
    .await
    .map_err(|error| error.to_string())?;
    // etcd 3.5 does not name the hashed revision.
    hash.hash_revision = if revision == 0 {
        hash.header.unwrap_or_default().revision
    } else {
        revision
    };
    Ok(hash)
}

/// Samples the times of status requests and, with `may_write`, of commits.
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
        let status = timeout_at(client.deadline(), maintenance.status(StatusRequest {})).await??;
        facts.status.applied = status.get_ref().raft_applied_index;
        facts.round_trips.push(sent.elapsed().as_secs_f64());
        if may_write {
            // No lease has the id 0. The request is written to the log, and then changes nothing.
            let sent = Instant::now();
            let reply = timeout_at(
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

/// Narrows down the member's clock from the `Date` headers of repeated requests.
async fn clock_offset(connector: &Connector, within: Duration) -> anyhow::Result<ClockOffset> {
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
            return Ok(ClockOffset {
                least: least.min(most),
                most: most.max(least),
            });
        }
        sleep(SAMPLE_INTERVAL).await;
    }
}

/// Reads the page of metrics. After a failure it is empty.
async fn read_metrics(connector: &Connector, within: Duration, facts: &mut Facts) -> Metrics {
    let page = fetch_page(connector, "/metrics", within).await;
    match facts.or_record_failure("metrics", page) {
        Some(page) => Metrics(page.into_body()),
        None => Metrics::default(),
    }
}

async fn command_line(client: &Client, endpoint: &str) -> anyhow::Result<Vec<String>> {
    Ok(serde_json::from_value(
        variables(client, endpoint).await?["cmdline"].take(),
    )?)
}

/// Reads the page `/debug/vars`.
pub(super) async fn variables(
    client: &Client,
    endpoint: &str,
) -> anyhow::Result<serde_json::Value> {
    let connector = client.connector(endpoint).map_err(anyhow::Error::msg)?;
    let page = fetch_page(&connector, "/debug/vars", client.options().request_timeout).await?;
    Ok(serde_json::from_str(page.body())?)
}

/// Returns the time until each certificate expires. Quorate reports all its TLS files. Of etcd,
/// only the client port's certificate is visible.
async fn certificates(
    connector: &Connector,
    metrics: &Metrics,
    within: Duration,
) -> anyhow::Result<Vec<Certificate>> {
    let reported = metrics.series("quorate_tls_expiry_timestamp_seconds");
    let mut files: Vec<_> = reported
        .map(|(labels, until)| Certificate {
            file: label(labels, "file").unwrap_or(labels).to_owned(),
            time_left: until - now(),
        })
        .collect();
    if files.is_empty()
        && let Some(until) = timeout(within, connector.connect()).await??.peer_expiry()
    {
        files.push(Certificate {
            file: "the certificate of the client port".to_owned(),
            time_left: until as f64 - now(),
        });
    }
    Ok(files)
}

fn now() -> f64 {
    jiff::Timestamp::now().as_millisecond() as f64 / 1000.0
}
