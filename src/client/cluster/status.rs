//! Fetches the member list, and the status of every member from its own address, all concurrently.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
};

use futures_util::future::join_all;
use parking_lot::Mutex;
use quorate_proto::{
    etcdserverpb::{Member, MemberListRequest, MemberListResponse, RangeRequest, StatusRequest},
    metadata::{ETCD_MODE, QUORATE, WAS_REMOVED},
};
use tokio::{task::JoinSet, time::Instant};
use tonic::{Code, metadata::MetadataValue};

use super::view::{Answer, MemberStatus, MemberView, View};
use crate::{
    call,
    client::{Client, Retry},
    error::Error,
};

/// The status of a cluster at one moment: the member list as received, and its assessment.
#[derive(Clone, Debug)]
pub struct ClusterStatus {
    pub reply: MemberListResponse,
    pub view: View,
    /// Whether [`StatusCollector::checking_removal_of`]'s member was removed from the cluster.
    /// `None` from etcd's servers, which do not report that.
    pub was_removed: Option<bool>,
}

/// Fetches the cluster's status repeatedly, and learns the addresses of the members on the way.
#[derive(Debug)]
pub struct StatusCollector {
    /// The endpoints that the caller has named.
    given_endpoints: Vec<String>,
    /// Uses the given endpoints and those that members have published, because the
    /// given endpoint may belong to the member that is removed.
    client: Client,
    failed_checks: BTreeMap<u64, u32>,
    /// A member that may have been removed: its id in hexadecimal, or its name.
    possibly_removed: Option<String>,
}

impl StatusCollector {
    /// Creates a collector that begins with the endpoints of a client. Does not connect yet.
    pub fn new(client: Client) -> Self {
        Self {
            given_endpoints: client.options().endpoints.clone(),
            client,
            failed_checks: BTreeMap::new(),
            possibly_removed: None,
        }
    }

    /// Also asks the server each time whether this member was removed: its id in hexadecimal, or
    /// its name.
    pub fn checking_removal_of(mut self, member: Option<String>) -> Self {
        self.possibly_removed = member;
        self
    }

    pub fn client(&self) -> &Client {
        &self.client
    }

    /// A client of the one member at an endpoint.
    ///
    /// # Errors
    /// As [`Client::for_endpoint`].
    pub fn client_of(&self, endpoint: &str) -> Result<Client, Error> {
        self.client.for_endpoint(endpoint)
    }

    /// Fetches the member list, then the status of each member. Each of the two may take the
    /// command's timeout. A linearizable list is confirmed by a quorum.
    ///
    /// # Errors
    /// The member list cannot be fetched.
    pub async fn fetch(&mut self, linearizable: bool) -> Result<ClusterStatus, Error> {
        let request = MemberListRequest { linearizable };
        let was_removed = Mutex::new(None);
        let list = self
            .client
            .call(
                Retry::Idempotent,
                request,
                async |connection, mut request| {
                    if let Some(member) = &self.possibly_removed {
                        request
                            .metadata_mut()
                            .insert_bin(WAS_REMOVED, MetadataValue::from_bytes(member.as_bytes()));
                    }
                    let reply = connection.cluster().member_list(request).await?;
                    let answer = reply
                        .metadata()
                        .get_bin(WAS_REMOVED)
                        .and_then(|answer| answer.to_bytes().ok());
                    *was_removed.lock() = answer.map(|answer| *answer == *b"true");
                    Ok(reply)
                },
            )
            .await;
        // The next attempt goes to another member, in case this one never answers.
        let reply = list.inspect_err(|error| self.client.fail_over(&error.to_string()))?;
        self.learn_endpoints(&reply.members);
        let cluster = reply.header.unwrap_or_default().cluster_id;
        let deadline = self.client.deadline();
        let mut probes = JoinSet::new();
        for (at, member) in reply.members.iter().enumerate() {
            let client = self.client.clone();
            let member = member.clone();
            probes.spawn(async move { (at, probe(&client, &member, cluster, deadline).await) });
        }
        let mut answers = probes.join_all().await;
        answers.sort_by_key(|(at, _)| *at);
        let members = reply
            .members
            .iter()
            .zip(answers)
            .map(|(member, (_, answer))| member_view(member, answer));
        let mut view = View {
            members: members.collect(),
        };
        self.count_failed_checks(&mut view);
        Ok(ClusterStatus {
            reply,
            view,
            was_removed: was_removed.into_inner(),
        })
    }

    /// Adds the answers of given endpoints that no member advertises, such as tunnels.
    ///
    /// # Errors
    /// One of them belongs to another cluster.
    pub async fn with_given_endpoints(
        &self,
        ClusterStatus {
            reply, mut view, ..
        }: ClusterStatus,
    ) -> Result<View, Error> {
        let urls = reply.members.iter().flat_map(|member| &member.client_ur_ls);
        let others = self
            .given_endpoints
            .iter()
            .filter(|endpoint| !urls.clone().any(|url| names_url(endpoint, url)));
        let answers =
            join_all(others.map(|endpoint| {
                fetch_status(&self.client, endpoint, false, self.client.deadline())
            }))
            .await;
        for ((cluster, id), status) in answers.into_iter().flatten() {
            if reply
                .header
                .is_some_and(|header| header.cluster_id != cluster)
            {
                let text = format!(
                    "{} belongs to another cluster than the other endpoints",
                    status.endpoint
                );
                return Err(Error::Other(text));
            }
            if let Some(member) = view
                .members
                .iter_mut()
                .find(|member| member.id == id && member.status().is_none())
            {
                member.answer = Answer::Status(status);
            }
        }
        Ok(view)
    }

    fn learn_endpoints(&mut self, members: &[Member]) {
        let mut endpoints = self.given_endpoints.clone();
        for url in members
            .iter()
            .filter(|member| !member.is_learner)
            .flat_map(|member| &member.client_ur_ls)
        {
            let known = endpoints.iter().any(|endpoint| names_url(endpoint, url));
            if !known && self.client.for_endpoint(url).is_ok() {
                endpoints.push(url.clone());
            }
        }
        if endpoints != self.client.options().endpoints
            && let Ok(client) = self.client.with_endpoints(endpoints)
        {
            self.client = client;
        }
    }

    fn count_failed_checks(&mut self, view: &mut View) {
        let healthy: Vec<bool> = view
            .members
            .iter()
            .map(|member| view.is_healthy(member))
            .collect();
        let mut counts = BTreeMap::new();
        for (member, healthy) in view.members.iter_mut().zip(healthy) {
            if !healthy {
                member.failed_checks = self
                    .failed_checks
                    .get(&member.id)
                    .copied()
                    .unwrap_or(0)
                    .saturating_add(1);
                counts.insert(member.id, member.failed_checks);
            }
        }
        self.failed_checks = counts;
    }
}

fn names_url(endpoint: &str, url: &str) -> bool {
    endpoint == url
        || url
            .split_once("://")
            .is_some_and(|(_, bare)| endpoint == bare)
}

fn member_view(member: &Member, answer: Answer) -> MemberView {
    let mut peer_urls = member.peer_ur_ls.clone();
    peer_urls.sort();
    MemberView {
        id: member.id,
        name: member.name.clone(),
        peer_urls,
        is_learner: member.is_learner,
        answer,
        failed_checks: 0,
    }
}

/// Asks one member at all its client URLs. The first successful response counts.
async fn probe(client: &Client, member: &Member, cluster: u64, deadline: Instant) -> Answer {
    if member.name.is_empty() {
        return Answer::Unreachable("not started".to_owned());
    }
    if member.client_ur_ls.is_empty() {
        return Answer::Unreachable("has no client URLs".to_owned());
    }
    let mut requests = JoinSet::new();
    for url in &member.client_ur_ls {
        let client = client.clone();
        let url = url.clone();
        let is_learner = member.is_learner;
        requests.spawn(async move { fetch_status(&client, &url, is_learner, deadline).await });
    }
    let mut reasons = Vec::new();
    while let Some(answer) = requests.join_next().await {
        match answer {
            Ok(Ok((ids, status))) if ids == (cluster, member.id) => return Answer::Status(status),
            Ok(Ok(((cluster, id), status))) => {
                reasons.push(format!(
                    "{}: another member answers there, {id:x} of cluster {cluster:x}",
                    status.endpoint
                ));
            }
            Ok(Err(reason)) => reasons.push(reason),
            Err(error) => reasons.push(error.to_string()),
        }
    }
    reasons.sort();
    Answer::Unreachable(reasons.join("; "))
}

/// Asks one address for its cluster id, member id and status.
async fn fetch_status(
    client: &Client,
    url: &str,
    is_learner: bool,
    deadline: Instant,
) -> Result<((u64, u64), MemberStatus), String> {
    let client = client
        .for_endpoint(url)
        .map_err(|error| error.to_string())?;
    let connected = tokio::time::timeout_at(deadline, client.connect_once())
        .await
        .ok()
        .flatten();
    if connected.is_none() {
        return Err(client
            .last_error()
            .unwrap_or_else(|| format!("{url}: no answer in time")));
    }
    let is_etcd_mode = AtomicBool::new(false);
    let is_quorate = AtomicBool::new(false);
    // Not repeated: each fetch sends one request.
    let status = client
        .call_until(
            Some(deadline),
            Retry::AtMostOnce,
            StatusRequest {},
            async |connection, request| {
                let status = connection.maintenance().status(request).await?;
                is_etcd_mode.store(status.metadata().contains_key(ETCD_MODE), Ordering::Relaxed);
                // Earlier builds have only the first mark.
                is_quorate.store(
                    [ETCD_MODE, QUORATE]
                        .iter()
                        .any(|mark| status.metadata().contains_key(*mark)),
                    Ordering::Relaxed,
                );
                Ok(status)
            },
        )
        .await
        .map_err(|error| format!("{url}: {}", reason(&error)))?;
    let header = status.header.unwrap_or_default();
    Ok((
        (header.cluster_id, header.member_id),
        MemberStatus {
            endpoint: url.to_owned(),
            leader: status.leader,
            term: status.raft_term,
            committed: status.raft_index,
            applied: status.raft_applied_index,
            version: status.version,
            db_size: status.db_size,
            db_size_in_use: status.db_size_in_use,
            quota: status.db_size_quota,
            revision: header.revision,
            errors: status.errors,
            is_quorate: is_quorate.into_inner(),
            etcd_mode: is_etcd_mode.into_inner().then_some(status.storage_version),
            // A learner does not serve linearizable reads.
            read_error: if is_learner {
                None
            } else {
                check_read(&client, deadline).await
            },
        },
    ))
}

/// Tries a linearizable read of any key. Returns the reason of a failure.
async fn check_read(client: &Client, deadline: Instant) -> Option<String> {
    let request = RangeRequest {
        key: "health".into(),
        ..Default::default()
    };
    let read = call!(
        client,
        AtMostOnce,
        kv.range(request),
        until = Some(deadline)
    )
    .await;
    match read {
        // A refusal for lack of permission also needs the quorum.
        Err(error) if error.code() != Code::PermissionDenied => {
            Some(format!("does not serve: {}", reason(&error)))
        }
        _ => None,
    }
}

fn reason(error: &Error) -> String {
    match error {
        Error::Deadline { .. } => "no answer in time".to_owned(),
        _ => error.to_string(),
    }
}
