//! The gRPC service for other members: it receives messages and snapshots and answers their calls.
//!
//! Every call is checked first: is it for this member of this cluster, and is the caller still a
//! member?

use std::{io, sync::Arc};

use futures_util::{StreamExt, TryStreamExt, future::BoxFuture, stream::BoxStream};
use quorate_config::limits::{PEER_VERSION, RELEASE};
use quorate_net::{accept::Listener, http_limits, log_limiter::LogLimiter};
use quorate_proto::peer::{
    self as wire,
    peer_server::{Peer, PeerServer},
};
use quorate_runtime::background::spawn_task;
use quorate_state::auth::Author;
use tokio::{
    runtime::Handle,
    sync::{mpsc, watch},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming, metadata::MetadataMap};
use tracing::{debug, info, warn};

use super::{
    accept::Incoming,
    calls::{
        repair::send_rows,
        traits::{HashScope, RepairStep},
    },
    directories::CompareError,
    etcd::serve::EtcdService,
    history::Verdict,
    inbound::Inbound,
    introduction::{Ids, Mismatch, check, dialled_url, relay_of},
    keep_alive::PING_TIMEOUT,
    link_limits::{
        AcceptLimits, KEEP_ALIVE_INTERVAL_SERVER, RECEIVE_BYTES_MAX, SNAPSHOT_REPORTS_QUEUED_MAX,
        SNAPSHOT_RESUME_TIMEOUT, STOP_TIMEOUT,
    },
    links::{connectivity::Side, outbox::Outbox},
    message_stream::{MessageStream, removed_status},
    message_type::Route,
    pages::WithPages,
    snapshot::{receive, receive_slot::ReceiveSlot},
};

/// Serves the peer protocol on bound listeners until `shutdown` completes.
///
/// Then open calls are ended; this takes at most [`STOP_TIMEOUT`]. Run it on the raft thread. With
/// an outbox, this member connects back to each caller without waiting for its retry pause.
///
/// # Errors
/// When a listener cannot be used at all. A failed accept is logged and tried again.
pub fn serve(
    listeners: Vec<Listener>,
    handshake_runtime: Handle,
    inbound: Arc<dyn Inbound>,
    ids: Ids,
    outbox: Option<Arc<Outbox>>,
    limits: AcceptLimits,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, io::Result<()>> {
    // An async function is compiled in the crate that polls it. The box keeps that work here.
    Box::pin(serve_until(
        listeners,
        handshake_runtime,
        inbound,
        ids,
        outbox,
        limits,
        shutdown,
    ))
}

async fn serve_until(
    listeners: Vec<Listener>,
    handshake_runtime: Handle,
    inbound: Arc<dyn Inbound>,
    ids: Ids,
    outbox: Option<Arc<Outbox>>,
    limits: AcceptLimits,
    shutdown: BoxFuture<'static, ()>,
) -> io::Result<()> {
    let (stop, stopping) = watch::channel(false);
    let slot = Arc::new(ReceiveSlot::new(SNAPSHOT_RESUME_TIMEOUT));
    let etcd = EtcdService {
        ids,
        inbound: Arc::clone(&inbound),
        outbox: outbox.clone(),
        stopping: stopping.clone(),
    };
    let service = PeerService {
        ids,
        inbound,
        outbox,
        slot,
        stopping: stopping.clone(),
        warnings: Arc::new(LogLimiter::for_peers()),
        snapshot_lines: Arc::new(LogLimiter::for_peers()),
    };
    let service = WithPages {
        grpc: PeerServer::new(service).max_decoding_message_size(RECEIVE_BYTES_MAX),
        etcd,
    };
    let serving = http_limits::peer_server()
        .accept_http1(true)
        .http2_keepalive_interval(Some(KEEP_ALIVE_INTERVAL_SERVER))
        .http2_keepalive_timeout(Some(PING_TIMEOUT))
        .serve_with_incoming_shutdown(
            service,
            Incoming::new(listeners, handshake_runtime, limits)?,
            stopped(stopping),
        );
    tokio::pin!(serving);
    tokio::select! {
        ended = &mut serving => return ended.map_err(io::Error::other),
        () = shutdown => {}
    }
    stop.send_replace(true);
    match tokio::time::timeout(STOP_TIMEOUT, serving).await {
        Ok(ended) => ended.map_err(io::Error::other),
        Err(_) => {
            debug!("some peers kept their connections open during shutdown");
            Ok(())
        }
    }
}

/// The gRPC service, shared by all connections.
struct PeerService {
    ids: Ids,
    inbound: Arc<dyn Inbound>,
    outbox: Option<Arc<Outbox>>,
    slot: Arc<ReceiveSlot>,
    stopping: watch::Receiver<bool>,
    /// Keyed by the caller and the cluster id that it sent.
    warnings: Arc<LogLimiter<(u64, u64)>>,
    /// A leader repeats a snapshot that fails each second.
    snapshot_lines: Arc<LogLimiter<&'static str>>,
}

impl PeerService {
    /// Checks the metadata of a call and returns the id of the caller.
    fn admit(&self, metadata: &MetadataMap) -> Result<u64, Status> {
        let from = check(metadata, self.ids).map_err(|mismatch| {
            self.log_mismatch(&mismatch, metadata);
            Status::failed_precondition(mismatch.reason)
        })?;
        if self.inbound.is_removed(from) {
            if self.warnings.is_due((from, self.ids.cluster_id)) {
                warn!(peer = %format_args!("{from:x}"), "refused a call from a removed member");
            }
            return Err(removed_status(&*self.inbound));
        }
        // The caller may not know yet that this member rejects its certificate.
        let is_rejected =
            |outbox: &Outbox| outbox.peer(from).is_some_and(|peer| peer.is_rejected());
        if relay_of(metadata).is_some() && self.outbox.as_deref().is_some_and(is_rejected) {
            return Err(Status::unavailable(
                "the direct connection is rejected, so a relay is too",
            ));
        }
        Ok(from)
    }

    /// Logs a call for another member or cluster, unless that was done recently.
    fn log_mismatch(&self, mismatch: &Mismatch, metadata: &MetadataMap) {
        if !self.warnings.is_due((mismatch.from, mismatch.cluster_id)) {
            return;
        }
        let is_replaced =
            dialled_url(metadata).is_some_and(|url| self.is_url_of_other_member(mismatch, url));
        let text = if is_replaced {
            "ignored streaming request; ID mismatch"
        } else {
            "refused a call from a peer"
        };
        warn!(peer = %format_args!("{:x}", mismatch.from), reason = mismatch.reason, "{text}");
    }

    /// Returns whether another member of this cluster expects a third one at `url`, where this
    /// member listens. Scripts delete the data directory after etcd's log line for that.
    ///
    /// Unlike etcd, members also try URLs that are not in the member list. Those do not count.
    /// Source: etcd 3.7, `streamHandler` in `server/etcdserver/api/rafthttp/http.go`.
    fn is_url_of_other_member(&self, call: &Mismatch, url: &str) -> bool {
        let members = self.inbound.cluster(0).members;
        let find = |id| members.iter().find(|member| member.id == id);
        let is_from_peer = call.cluster_id == self.ids.cluster_id
            && call.from != self.ids.member_id
            && find(call.from).is_some();
        let is_listed =
            |member: &wire::ClusterMember| member.peer_urls.iter().any(|listed| listed == url);
        is_from_peer
            && call.to != 0
            && !self.inbound.is_removed(call.to)
            && find(call.to).is_none_or(is_listed)
    }

    fn accept_stream(
        &self,
        request: Request<Streaming<wire::Batch>>,
        expected: Route,
    ) -> Result<Response<MessageStream>, Status> {
        let from = self.admit(request.metadata())?;
        self.call_back(from);
        let outbox = self.outbox.clone();
        // Responses to this member's requests may have been lost on the caller's old route.
        if let Some(peer) = outbox.as_ref().and_then(|outbox| outbox.peer(from)) {
            let via = relay_of(request.metadata());
            peer.stream_opened(expected, Side::Peer, via, &*self.inbound);
        }
        Ok(Response::new(MessageStream::new(
            self.ids,
            from,
            expected,
            request.into_inner(),
            Arc::clone(&self.inbound),
            outbox,
            Box::pin(stopped(self.stopping.clone())),
        )))
    }

    /// Compares the directory ids of a damaged member. Unlike other callers, it does not call
    /// `Identify` first.
    async fn check_directories(
        &self,
        from: u64,
        directories: &[wire::Directory],
    ) -> Result<&Arc<Outbox>, Status> {
        let outbox = self.outbox()?;
        outbox
            .directories()
            .compare(from, directories)
            .await
            .map_err(|error| Status::failed_precondition(error.to_string()))?;
        Ok(outbox)
    }

    fn outbox(&self) -> Result<&Arc<Outbox>, Status> {
        let outbox = self.outbox.as_ref();
        outbox.ok_or_else(|| Status::unavailable("this member has no links"))
    }

    /// Connects to a caller at once, because its call shows that it runs.
    fn call_back(&self, from: u64) {
        if let Some(outbox) = &self.outbox {
            outbox.retry_now(from);
        }
    }
}

#[tonic::async_trait]
impl Peer for PeerService {
    type ReplicateStream = MessageStream;
    type FetchSnapshotStream = ReceiverStream<Result<wire::SnapshotChunk, Status>>;
    type ControlStream = MessageStream;
    type ProbeStream = BoxStream<'static, Result<wire::Pong, Status>>;
    type SnapshotStream = ReceiverStream<Result<wire::SnapshotAnswer, Status>>;

    async fn replicate(
        &self,
        request: Request<Streaming<wire::Batch>>,
    ) -> Result<Response<MessageStream>, Status> {
        self.accept_stream(request, Route::Replicate)
    }

    async fn control(
        &self,
        request: Request<Streaming<wire::Batch>>,
    ) -> Result<Response<MessageStream>, Status> {
        self.accept_stream(request, Route::Control)
    }

    async fn probe(
        &self,
        request: Request<Streaming<wire::Ping>>,
    ) -> Result<Response<Self::ProbeStream>, Status> {
        let from = self.admit(request.metadata())?;
        let router = Arc::clone(&self.outbox()?.router);
        let pings = request
            .into_inner()
            .take_until(stopped(self.stopping.clone()));
        let own = self.ids.member_id;
        let pongs = pings.map_ok(move |ping| router.respond(own, from, &ping));
        Ok(Response::new(pongs.boxed()))
    }

    async fn snapshot(
        &self,
        request: Request<Streaming<wire::SnapshotChunk>>,
    ) -> Result<Response<Self::SnapshotStream>, Status> {
        let from = self.admit(request.metadata())?;
        let (answers, answered) = mpsc::channel(SNAPSHOT_REPORTS_QUEUED_MAX);
        let inbound = Arc::clone(&self.inbound);
        let slot = Arc::clone(&self.slot);
        let ids = self.ids;
        let stopping = self.stopping.clone();
        let lines = Arc::clone(&self.snapshot_lines);
        if lines.is_due("began") {
            info!(
                peer = %format_args!("{from:x}"),
                "receiving a snapshot from a peer; this member is behind until that has ended"
            );
        }
        spawn_task(async move {
            let receiving =
                receive::receive(&inbound, &slot, ids, from, request.into_inner(), &answers);
            let received = tokio::select! {
                received = receiving => received,
                () = stopped(stopping) => Err(Status::unavailable("this member is stopping")),
            };
            let answer = received.map(|applied_index| wire::SnapshotAnswer {
                answer: Some(wire::snapshot_answer::Answer::Result(
                    wire::SnapshotResult { applied_index },
                )),
            });
            if let Err(status) = &answer
                && lines.is_due("failed")
            {
                warn!(
                    peer = %format_args!("{from:x}"),
                    reason = status.message(),
                    "failed to receive a snapshot from a peer"
                );
            }
            if answers.send(answer).await.is_err() {
                debug!(
                    peer = %format_args!("{from:x}"),
                    "a peer disconnected before it got the result of its snapshot transfer"
                );
            }
        });
        Ok(Response::new(ReceiverStream::new(answered)))
    }

    async fn lease_keep_alive(
        &self,
        request: Request<wire::LeaseId>,
    ) -> Result<Response<wire::LeaseKeepAliveReply>, Status> {
        self.admit(request.metadata())?;
        let wire::LeaseId {
            id,
            others,
            user,
            auth_revision,
        } = request.into_inner();
        let author = Author {
            user,
            revision: auth_revision,
        };
        let mut renewed = self
            .inbound
            .lease_keep_alive([vec![id], others].concat(), Some(author))
            .await?
            .into_iter();
        let ttl_secs = renewed.next().unwrap_or_default();
        Ok(Response::new(wire::LeaseKeepAliveReply {
            ttl_secs,
            others: renewed.collect(),
        }))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<wire::LeaseTimeToLiveQuery>,
    ) -> Result<Response<wire::LeaseTimeToLiveReply>, Status> {
        self.admit(request.metadata())?;
        let wire::LeaseTimeToLiveQuery { id, keys } = request.into_inner();
        self.inbound
            .lease_time_to_live(id, keys)
            .await
            .map(Response::new)
    }

    async fn promote_member(
        &self,
        request: Request<wire::Promotion>,
    ) -> Result<Response<wire::PromoteReply>, Status> {
        self.admit(request.metadata())?;
        let verdict = self.inbound.promote_member(request.into_inner()).await?;
        Ok(Response::new(wire::PromoteReply {
            verdict: verdict.into(),
        }))
    }

    async fn are_current(
        &self,
        request: Request<wire::CurrentQuery>,
    ) -> Result<Response<wire::CurrentReply>, Status> {
        self.admit(request.metadata())?;
        let verdict = self.inbound.are_current(request.into_inner()).await;
        let are_current = verdict.ok_or_else(|| Status::unavailable("there is no verdict"))?;
        Ok(Response::new(wire::CurrentReply { are_current }))
    }

    async fn hash_kv(
        &self,
        request: Request<wire::HashQuery>,
    ) -> Result<Response<wire::HashReply>, Status> {
        self.admit(request.metadata())?;
        self.inbound
            .hash(HashScope::History(request.into_inner().revision))
            .await
            .map(Response::new)
    }

    async fn hash_compaction(
        &self,
        request: Request<wire::HashQuery>,
    ) -> Result<Response<wire::HashReply>, Status> {
        self.admit(request.metadata())?;
        self.inbound
            .hash(HashScope::Compaction(request.into_inner().revision))
            .await
            .map(Response::new)
    }

    async fn hash_changes(
        &self,
        request: Request<wire::ChangesQuery>,
    ) -> Result<Response<wire::HashReply>, Status> {
        self.admit(request.metadata())?;
        let wire::ChangesQuery { after, to } = request.into_inner();
        self.inbound
            .hash(HashScope::Changes { after, to })
            .await
            .map(Response::new)
    }

    async fn report_damage(
        &self,
        request: Request<wire::DamageReport>,
    ) -> Result<Response<wire::DamageReply>, Status> {
        let from = self.admit(request.metadata())?;
        self.check_directories(from, &request.get_ref().directories)
            .await?;
        let step = if request.get_ref().is_repaired {
            RepairStep::Finish
        } else {
            RepairStep::Report
        };
        Ok(Response::new(wire::DamageReply {
            is_repair_requested: self.inbound.repair_step(from, step).await?,
        }))
    }

    async fn fetch_snapshot(
        &self,
        request: Request<wire::Introduction>,
    ) -> Result<Response<Self::FetchSnapshotStream>, Status> {
        let from = self.admit(request.metadata())?;
        let outbox = self
            .check_directories(from, &request.get_ref().directories)
            .await?;
        self.inbound.repair_step(from, RepairStep::Fetch).await?;
        send_rows(Arc::clone(&outbox.source)).map(Response::new)
    }

    async fn reach_me_at(
        &self,
        request: Request<wire::Dialer>,
    ) -> Result<Response<wire::MovedMembers>, Status> {
        let from = self.admit(request.metadata())?;
        let Some(outbox) = &self.outbox else {
            return Ok(Response::new(wire::MovedMembers::default()));
        };
        outbox.add_caller(from, request.into_inner().peer_urls);
        Ok(Response::new(wire::MovedMembers {
            members: outbox.moved_members(from),
        }))
    }

    async fn identify(
        &self,
        request: Request<wire::Introduction>,
    ) -> Result<Response<wire::Identity>, Status> {
        let from = self.admit(request.metadata())?;
        let wire::Introduction {
            version,
            directories,
            delete_bytes_max,
            history,
            release,
        } = request.into_inner();
        let mut known = Vec::new();
        if let Some(outbox) = &self.outbox {
            let verdict = history.map(|history| outbox.meetings().meet(history));
            let is_refused = verdict.and_then(Verdict::refusal).is_some();
            let directories = if is_refused { &[] } else { &directories[..] };
            match outbox.directories().compare(from, directories).await {
                Ok(()) => {}
                // The caller sees the mismatch in the response and sends no messages.
                Err(CompareError::DirectoryMismatch(disagreement)) => {
                    debug!(
                        peer = %format_args!("{from:x}"),
                        %disagreement,
                        "a connecting peer reports different data directory ids"
                    );
                }
                Err(error @ CompareError::NotSaved(_)) => {
                    return Err(Status::unavailable(error.to_string()));
                }
            }
            known = outbox.directories().announced();
            if !version.is_empty()
                && let Some(peer) = outbox.peer(from)
            {
                peer.on_introduced(version, delete_bytes_max, release);
                // If this member cannot connect to the caller, only this call shows that it no
                // longer runs etcd.
                peer.etcd.store(None);
            }
        }
        self.call_back(from);
        let Ids {
            cluster_id,
            member_id,
        } = self.ids;
        Ok(Response::new(wire::Identity {
            cluster_id,
            member_id,
            version: PEER_VERSION.to_owned(),
            directories: known,
            delete_bytes_max: self
                .outbox
                .as_ref()
                .map_or(0, |it| it.dialer.introduction().delete_bytes_max),
            history: self.outbox.as_ref().map(|it| it.meetings().own()),
            release: RELEASE.to_owned(),
        }))
    }

    async fn cluster_information(
        &self,
        request: Request<wire::ClusterQuery>,
    ) -> Result<Response<wire::ClusterAnswer>, Status> {
        let wire::ClusterQuery { member_id, history } = request.into_inner();
        let (Some(history), Some(outbox)) = (history, &self.outbox) else {
            return Ok(Response::new(self.inbound.cluster(member_id)));
        };
        outbox.meetings().meet(history);
        Ok(Response::new(wire::ClusterAnswer {
            was_removed: self.inbound.is_removed(member_id),
            ..outbox.meetings().own()
        }))
    }
}

/// Completes when the member stops, or when the sender of the signal is dropped.
async fn stopped(mut stopping: watch::Receiver<bool>) {
    if stopping.wait_for(|stopping| *stopping).await.is_err() {
        debug!("shutdown was not announced");
    }
}
