//! Answers the requests that members of etcd send to the peer port. Without etcd mode there are
//! none.
//!
//! etcd takes the statuses 403 and 410 for its removal from the cluster, and 404 on a lease for its
//! end.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::{Method, Request, Response, StatusCode, request::Parts};
use http_body::Frame;
use http_body_util::{BodyExt, Limited, StreamBody};
use prost::Message;
use quorate_config::etcd_releases::check_etcd_release;
use quorate_proto::{
    etcdserverpb::{
        LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseTimeToLiveResponse, ResponseHeader,
    },
    peer::{self as wire, PromoteVerdict, Promotion},
};
use quorate_runtime::clock;
use quorate_state::membership::Member;
use tokio::{sync::watch, time::timeout};
use tonic::{Code, Status, body::Body};

use super::{
    calls::{HashResponse, PROMOTE_REFUSALS, Revision, TimeToLiveRequest, TimeToLiveResponse},
    client::{CLUSTER_ID, full, hex_header},
    codec::{RaftMessage, StreamKind},
    link::send_without_link,
    refusal::{Refusal, bad_request, failure, unknown_lease},
    snapshot,
};
use crate::{
    calls::traits::HashScope,
    inbound::{EtcdCluster, Inbound},
    introduction::Ids,
    keep_alive::{LongRequest, LongRequests},
    link_limits::RECEIVE_BYTES_MAX,
    links::outbox::Outbox,
};

/// A stream without messages sends a sign of life after this time. etcd gives it up after 5
/// seconds.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_millis(1500);

/// The paths of the peer port that only etcd uses.
#[derive(Clone)]
pub(crate) struct EtcdService {
    pub ids: Ids,
    pub inbound: Arc<dyn Inbound>,
    pub outbox: Option<Arc<Outbox>>,
    pub stopping: watch::Receiver<bool>,
}

impl EtcdService {
    pub(crate) async fn answer(self, request: Request<Body>, mode: EtcdCluster) -> Response<Body> {
        let (head, body) = request.into_parts();
        let answered = self.route(&head, body, &mode).await;
        let (status, body) = answered.unwrap_or_else(|(status, text)| (status, full(text + "\n")));
        let response = Response::builder()
            .status(status)
            .header(CLUSTER_ID, format!("{:x}", self.ids.cluster_id));
        response
            .header("x-server-version", mode.version)
            .body(body)
            .unwrap_or_default()
    }

    async fn route(
        &self,
        head: &Parts,
        body: Body,
        mode: &EtcdCluster,
    ) -> Result<(StatusCode, Body), Refusal> {
        let path = head.uri.path();
        let ok = |body: Vec<u8>| Ok((StatusCode::OK, full(body)));
        if head.headers.contains_key(CLUSTER_ID)
            && hex_header(&head.headers, CLUSTER_ID) != Some(self.ids.cluster_id)
        {
            return Err((
                StatusCode::PRECONDITION_FAILED,
                "cluster ID mismatch".into(),
            ));
        }
        match (&head.method, path) {
            (&Method::POST, "/raft") => {
                self.admit(head, StatusCode::FORBIDDEN)?;
                let message = RaftMessage::read(&read(body).await?)
                    .and_then(|message| message.received_by(self.ids.member_id))
                    .map_err(bad_request)?;
                self.inbound.deliver(vec![message]);
                Ok((StatusCode::NO_CONTENT, Body::empty()))
            }
            (&Method::POST, "/raft/snapshot") => {
                let from = self.admit(head, StatusCode::FORBIDDEN)?;
                let _busy = keep_connection_open(head);
                snapshot::receive(&self.inbound, from, self.ids.member_id, body).await?;
                Ok((StatusCode::NO_CONTENT, Body::empty()))
            }
            (&Method::GET, "/raft/probing") => {
                let now = jiff::Timestamp::try_from(clock::wall_time()).unwrap_or_default();
                ok(format!(r#"{{"OK":true,"Now":"{now}"}}"#).into())
            }
            (&Method::GET, "/downgrade/enabled") => ok(mode.is_downgrading.to_string().into()),
            (&Method::POST, "/leases") => {
                ok(self.renew(decode(body).await?).await?.encode_to_vec())
            }
            (&Method::POST, "/leases/internal") => ok(self
                .time_to_live(decode(body).await?)
                .await?
                .encode_to_vec()),
            (&Method::GET, "/members/hashkv") => {
                let _busy = keep_connection_open(head);
                let Revision { revision } =
                    serde_json::from_slice(&read(body).await?).map_err(bad_request)?;
                ok(serde_json::to_vec(&self.hash(revision).await?).expect("numbers are JSON"))
            }
            (&Method::POST, _) if let Some(id) = path.strip_prefix("/members/promote/") => {
                self.promote(id.parse().map_err(bad_request)?).await?;
                ok(members_page(&self.inbound.cluster(0).members).into())
            }
            (&Method::GET, _)
                if let Some(kind) = StreamKind::ALL
                    .into_iter()
                    .find(|kind| path.starts_with(kind.path())) =>
            {
                Ok((StatusCode::OK, self.stream(head, kind)?))
            }
            _ => Err((StatusCode::NOT_FOUND, "404 page not found".into())),
        }
    }

    /// Checks a request below `/raft`, and returns its sender. A removed one gets the status
    /// `if_removed`.
    fn admit(&self, head: &Parts, if_removed: StatusCode) -> Result<u64, Refusal> {
        let from = match hex_header(&head.headers, "x-server-from") {
            Some(from) if head.headers.contains_key(CLUSTER_ID) => from,
            _ => return Err(bad_request("the request names no sender or no cluster")),
        };
        if self.inbound.is_removed(from) {
            return Err((
                if_removed,
                "the member has been permanently removed from the cluster".into(),
            ));
        }
        // etcd sends its messages also to a member that refuses to dial it.
        let version = head
            .headers
            .get("x-server-version")
            .and_then(|version| version.to_str().ok())
            .unwrap_or_default();
        check_etcd_release(version)
            .map_err(|refusal| (StatusCode::PRECONDITION_FAILED, refusal.to_string()))?;
        if let Some(outbox) = &self.outbox {
            // This member may not have applied yet that the sender was added.
            if let Some(urls) = head
                .headers
                .get("x-peerurls")
                .and_then(|urls| urls.to_str().ok())
            {
                outbox.add_caller(from, urls.split(',').map(str::to_owned).collect());
            }
            outbox.retry_now(from);
        }
        Ok(from)
    }

    /// Opens a stream over which the caller reads this member's messages.
    fn stream(&self, head: &Parts, kind: StreamKind) -> Result<Body, Refusal> {
        let from = self.admit(head, StatusCode::GONE)?;
        if hex_header(&head.headers, "x-raft-to") != Some(self.ids.member_id) {
            return Err((StatusCode::PRECONDITION_FAILED, "to field mismatch".into()));
        }
        let peer = self.outbox.as_ref().and_then(|outbox| outbox.peer(from));
        let peer = peer.ok_or((StatusCode::NOT_FOUND, "error sender not found".into()))?;
        let frames = peer.etcd_streams.open(kind);
        let sending = scopeguard::guard(
            send_without_link(peer, kind, Arc::clone(&self.inbound)),
            |task| task.abort(),
        );
        let busy = keep_connection_open(head);
        let frames = stream::unfold(
            (frames, self.clone(), (sending, busy)),
            move |(mut frames, mut service, guards)| async move {
                let next = tokio::select! {
                    // Messages that are queued, such as those that hand leadership over, are still
                    // sent.
                    biased;
                    next = timeout(KEEP_ALIVE_INTERVAL, frames.recv()) => next,
                    _ = service.stopping.wait_for(|stopping| *stopping) => return None,
                };
                let next = match next {
                    Ok(frames) => frames?,
                    Err(_) if service.inbound.etcd_cluster().is_some() => kind.keep_alive(),
                    Err(_) => return None,
                };
                Some((next, (frames, service, guards)))
            },
        );
        let frames = stream::iter([kind.keep_alive()]).chain(frames);
        Ok(Body::new(StreamBody::new(
            frames.map(|bytes| Ok::<_, !>(Frame::data(bytes))),
        )))
    }

    async fn renew(
        &self,
        LeaseKeepAliveRequest { id }: LeaseKeepAliveRequest,
    ) -> Result<LeaseKeepAliveResponse, Refusal> {
        match self
            .inbound
            .lease_keep_alive(vec![id], None)
            .await
            .map_err(failure)?[..]
        {
            [ttl] if ttl > 0 => Ok(LeaseKeepAliveResponse {
                header: None,
                id,
                ttl,
            }),
            _ => Err(unknown_lease()),
        }
    }

    async fn time_to_live(
        &self,
        TimeToLiveRequest { request }: TimeToLiveRequest,
    ) -> Result<TimeToLiveResponse, Refusal> {
        let found = self
            .inbound
            .lease_time_to_live(request.id, request.keys)
            .await
            .map_err(failure)?;
        if found.ttl_secs < 0 && found.granted_ttl_secs == 0 {
            return Err(unknown_lease());
        }
        // The caller fills the header in, and needs it for that.
        let header = Some(ResponseHeader::default());
        Ok(TimeToLiveResponse {
            response: LeaseTimeToLiveResponse {
                header,
                id: request.id,
                ttl: found.ttl_secs,
                granted_ttl: found.granted_ttl_secs,
                keys: found.keys,
            },
        })
    }

    async fn promote(&self, id: u64) -> Result<(), Refusal> {
        let promotion = Promotion {
            id,
            requester: None,
        };
        let verdict: PromoteVerdict = self
            .inbound
            .promote_member(promotion)
            .await
            .map_err(failure)?;
        for (refusal, status, text) in PROMOTE_REFUSALS {
            if refusal == verdict {
                return Err((status, text.into()));
            }
        }
        Ok(())
    }

    /// Returns the hash that was made for a compaction at this revision, or else that of the
    /// history.
    async fn hash(&self, revision: i64) -> Result<HashResponse, Refusal> {
        let found = match self.inbound.hash(HashScope::Compaction(revision)).await {
            // etcd would compare only a hash of all data. One of changes has an impossible compact
            // revision: the lowest real one is -1.
            Ok(found) if found.compact_revision < -1 => {
                Err(Status::failed_precondition("compacted"))
            }
            Err(status) if status.code() == Code::FailedPrecondition => {
                self.inbound.hash(HashScope::History(revision)).await
            }
            found => found,
        };
        let found = found.map_err(|status| match status.message() {
            text if text.contains("future") => {
                bad_request("mvcc: required revision is a future revision")
            }
            text if text.contains("compacted") => {
                bad_request("mvcc: required revision has been compacted")
            }
            _ => failure(status),
        })?;
        // etcd raises an alarm if the revision in the header is above its own. That of its request
        // never is.
        Ok(HashResponse {
            header: Revision { revision },
            hash: found.hash,
            compact_revision: found.compact_revision,
            hash_revision: revision,
        })
    }
}

/// Suspends the idle timeout of the connection of a request, until the result is dropped.
fn keep_connection_open(head: &Parts) -> Option<LongRequest> {
    head.extensions
        .get::<LongRequests>()
        .map(LongRequests::begin)
}

async fn read(body: Body) -> Result<Bytes, Refusal> {
    Ok(Limited::new(body, RECEIVE_BYTES_MAX)
        .collect()
        .await
        .map_err(bad_request)?
        .to_bytes())
}

async fn decode<M: Message + Default>(body: Body) -> Result<M, Refusal> {
    M::decode(read(body).await?).map_err(bad_request)
}

/// Returns the members as JSON, as etcd lists them at `/members` and after a promotion.
pub(crate) fn members_page(members: &[wire::ClusterMember]) -> String {
    let mut objects = Vec::new();
    for listed in members {
        let member = Member {
            id: listed.id,
            name: listed.name.clone(),
            peer_urls: listed.peer_urls.clone(),
            client_urls: listed.client_urls.clone(),
            is_learner: listed.is_learner,
            is_switched: listed.is_switched,
        };
        objects.push(member.to_json());
    }
    format!("[{}]\n", String::from_utf8_lossy(&objects.join(&b',')))
}
