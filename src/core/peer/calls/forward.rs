//! Calls to other members, over the connection of the control link.
//!
//! Most calls go to the leader. Only the leader knows the deadlines of leases and the progress of
//! learners.

use std::{error::Error, sync::Arc};

use futures_util::TryFutureExt;
use quorate_proto::peer as wire;
use quorate_state::auth::Author;
use tonic::{Response, Status};

use super::traits::{HashScope, LeaderFuture, LeaderLink};
use crate::{
    etcd::client::HttpPeer,
    link_limits::{FORWARD_TIMEOUT, HASH_TIMEOUT},
    links::{
        dial::{Client, causes},
        outbox::Outbox,
    },
};

/// Errors are those that the leader returned, or `Unavailable` if it did not respond within
/// [`FORWARD_TIMEOUT`].
impl LeaderLink for Outbox {
    fn lease_keep_alive(
        &self,
        leader: u64,
        ids: Vec<i64>,
        author: Author,
    ) -> LeaderFuture<Vec<i64>> {
        if let Some(etcd) = self.etcd(leader) {
            return Box::pin(async move { bounded(etcd.renew(&ids).map_ok(Response::new)).await });
        }
        self.call_until_route_changes(leader, |client| async move {
            let Some((&id, others)) = ids.split_first() else {
                return Ok(Vec::new());
            };
            let request = wire::LeaseId {
                id,
                others: others.to_vec(),
                user: author.user,
                auth_revision: author.revision,
            };
            let reply = bounded(client?.lease_keep_alive(request)).await?;
            Ok([vec![reply.ttl_secs], reply.others].concat())
        })
    }

    fn lease_time_to_live(
        &self,
        leader: u64,
        id: i64,
        keys: bool,
    ) -> LeaderFuture<wire::LeaseTimeToLiveReply> {
        if let Some(etcd) = self.etcd(leader) {
            return Box::pin(async move {
                bounded(etcd.time_to_live(id, keys).map_ok(Response::new)).await
            });
        }
        self.call_until_route_changes(leader, |client| async move {
            bounded(client?.lease_time_to_live(wire::LeaseTimeToLiveQuery { id, keys })).await
        })
    }

    fn promote_member(
        &self,
        leader: u64,
        promotion: wire::Promotion,
        token: Option<String>,
    ) -> LeaderFuture<wire::PromoteVerdict> {
        if let Some(etcd) = self.etcd(leader) {
            return Box::pin(async move {
                bounded(etcd.promote(promotion.id, token).map_ok(Response::new)).await
            });
        }
        let client = self.client(leader);
        Box::pin(async move { Ok(bounded(client?.promote_member(promotion)).await?.verdict()) })
    }
}

impl Outbox {
    /// See [`Transport::revision_of_etcd`](crate::Transport::revision_of_etcd).
    pub(crate) fn ask_for_revision(&self, member: u64) -> LeaderFuture<i64> {
        let etcd = self.etcd(member);
        let cluster_id = self.dialer.ids.cluster_id;
        Box::pin(async move {
            let etcd = etcd.ok_or_else(|| {
                Status::unavailable("no member of etcd is connected with this id")
            })?;
            let hashed = tokio::time::timeout(HASH_TIMEOUT, etcd.hash_at(cluster_id, 0)).await;
            Ok(hashed
                .map_err(|_| Status::unavailable("no answer in time"))??
                .header
                .revision)
        })
    }

    /// See [`Transport::hash`](crate::Transport::hash).
    pub(crate) fn ask_for_hash(
        &self,
        member: u64,
        scope: HashScope,
    ) -> LeaderFuture<wire::HashReply> {
        let client = self.client(member);
        let etcd = self.etcd(member);
        let cluster_id = self.dialer.ids.cluster_id;
        Box::pin(async move {
            let call = async {
                if let Some(etcd) = etcd {
                    return etcd.hash(cluster_id, scope).await.map(Response::new);
                }
                let mut client = client?;
                match scope {
                    HashScope::History(revision) => {
                        client.hash_kv(wire::HashQuery { revision }).await
                    }
                    HashScope::Compaction(revision) => {
                        client.hash_compaction(wire::HashQuery { revision }).await
                    }
                    HashScope::Changes { after, to } => {
                        client.hash_changes(wire::ChangesQuery { after, to }).await
                    }
                }
            };
            let hashed = tokio::time::timeout(HASH_TIMEOUT, call).await;
            hashed
                .map_err(|_| Status::deadline_exceeded(format!("no hash within {HASH_TIMEOUT:?}")))?
                .map(Response::into_inner)
        })
    }
}

impl Outbox {
    /// Asks a connected member what it knows about the cluster.
    ///
    /// # Errors
    /// `Unavailable` if it is not connected, or the link changes. The caller limits the time.
    pub fn ask_cluster(&self, member: u64) -> LeaderFuture<wire::ClusterAnswer> {
        let query = wire::ClusterQuery {
            member_id: self.dialer.ids.member_id,
            history: Some(self.meetings().own()),
        };
        self.call_until_route_changes(member, |client| async move {
            Ok(client?.cluster_information(query).await?.into_inner())
        })
    }

    /// Returns the client of a member that runs etcd and is connected.
    fn etcd(&self, member: u64) -> Option<Arc<HttpPeer>> {
        self.peer(member)
            .filter(|peer| peer.connectivity.active_since().is_some())?
            .etcd
            .load_full()
    }

    /// Makes a call that its caller may repeat. It fails with `Unavailable` as soon as the link
    /// moves to another route, because the response would probably never arrive on the old one.
    pub(crate) fn call_until_route_changes<T, F>(
        &self,
        leader: u64,
        call: impl FnOnce(Result<Client, Status>) -> F,
    ) -> LeaderFuture<T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Status>> + Send + 'static,
    {
        let changes = self.peer(leader).map(|peer| peer.client.subscribe());
        let response = call(self.client(leader));
        let Some(mut changes) = changes else {
            return Box::pin(response);
        };
        Box::pin(async move {
            tokio::select! {
                biased;
                response = response => response,
                _ = changes.changed() => Err(Status::unavailable("the link to the leader changed")),
            }
        })
    }

    fn client(&self, leader: u64) -> Result<Client, Status> {
        self.peer(leader)
            .and_then(|peer| peer.client())
            .ok_or_else(|| Status::unavailable(format!("no connection to member {leader:x}")))
    }
}

async fn bounded<T>(call: impl Future<Output = Result<Response<T>, Status>>) -> Result<T, Status> {
    match tokio::time::timeout(FORWARD_TIMEOUT, call).await {
        Ok(Ok(answer)) => Ok(answer.into_inner()),
        // A status with a cause was created on this side: the connection broke. The code that the
        // library chose does not matter.
        Ok(Err(status)) if status.source().is_some() => Err(Status::unavailable(causes(&status))),
        Ok(Err(status)) => Err(status),
        Err(_) => Err(Status::unavailable(format!(
            "the leader did not answer within {FORWARD_TIMEOUT:?}"
        ))),
    }
}
