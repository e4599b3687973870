//! A peer that accepts calls and heartbeats, but reads neither appends nor the rows of a snapshot.

use quorate_proto::peer::{
    peer_server::{Peer, PeerServer},
    snapshot_answer::Answer,
    snapshot_chunk::Part,
};
use tokio_stream::{StreamExt, wrappers::TcpListenerStream};
use tonic::{Request, Response, Status, Streaming};

use super::*;

/// Starts one. Returns its URL and the calls that it receives.
pub(crate) async fn start(member_id: u64) -> (String, Recorder) {
    let recorded = Recorder::default();
    let deaf = UnresponsivePeer {
        ids: Ids {
            cluster_id: CLUSTER,
            member_id,
        },
        recorded: recorded.clone(),
        unread: Mutex::default(),
        unread_snapshots: Mutex::default(),
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let server = tonic::transport::Server::builder();
    tokio::spawn(
        server.serve_with_incoming(PeerServer::new(deaf), TcpListenerStream::new(listener)),
    );
    (url, recorded)
}

/// The gRPC service of such a peer.
struct UnresponsivePeer {
    ids: Ids,
    recorded: Recorder,
    unread: Mutex<Vec<Streaming<wire::Batch>>>,
    unread_snapshots: Mutex<Vec<Streaming<wire::SnapshotChunk>>>,
}

#[tonic::async_trait]
impl Peer for UnresponsivePeer {
    type ReplicateStream = tokio_stream::Pending<Result<wire::Batch, Status>>;
    type ControlStream = tokio_stream::Pending<Result<wire::Batch, Status>>;

    async fn replicate(
        &self,
        request: Request<Streaming<wire::Batch>>,
    ) -> Result<Response<Self::ReplicateStream>, Status> {
        self.unread.lock().push(request.into_inner());
        Ok(Response::new(tokio_stream::pending()))
    }

    async fn control(
        &self,
        request: Request<Streaming<wire::Batch>>,
    ) -> Result<Response<Self::ControlStream>, Status> {
        let recorded = self.recorded.clone();
        let mut batches = request.into_inner();
        tokio::spawn(async move {
            while let Ok(Some(batch)) = batches.message().await {
                recorded.deliver(batch.messages);
            }
        });
        Ok(Response::new(tokio_stream::pending()))
    }

    type ProbeStream = tokio_stream::Pending<Result<wire::Pong, Status>>;

    async fn probe(
        &self,
        _: Request<Streaming<wire::Ping>>,
    ) -> Result<Response<Self::ProbeStream>, Status> {
        Err(Status::unimplemented("deaf"))
    }

    async fn cluster_information(
        &self,
        _: Request<wire::ClusterQuery>,
    ) -> Result<Response<wire::ClusterAnswer>, Status> {
        Err(Status::unimplemented("deaf"))
    }

    async fn identify(
        &self,
        _: Request<wire::Introduction>,
    ) -> Result<Response<wire::Identity>, Status> {
        let Ids {
            cluster_id,
            member_id,
        } = self.ids;
        Ok(Response::new(wire::Identity {
            cluster_id,
            member_id,
            version: quorate_config::limits::PEER_VERSION.into(),
            ..wire::Identity::default()
        }))
    }

    type SnapshotStream = tokio_stream::adapters::Chain<
        tokio_stream::Once<Result<wire::SnapshotAnswer, Status>>,
        tokio_stream::Pending<Result<wire::SnapshotAnswer, Status>>,
    >;

    async fn snapshot(
        &self,
        request: Request<Streaming<wire::SnapshotChunk>>,
    ) -> Result<Response<Self::SnapshotStream>, Status> {
        let mut unread = request.into_inner();
        if let Some(wire::SnapshotChunk {
            part: Some(Part::Header(header)),
        }) = unread.message().await?
        {
            self.recorded.deliver(vec![header.message.unwrap()]);
        }
        self.unread_snapshots.lock().push(unread);
        let start = wire::SnapshotAnswer {
            answer: Some(Answer::Stored(wire::SnapshotTally::default())),
        };
        Ok(Response::new(
            tokio_stream::once(Ok(start)).chain(tokio_stream::pending()),
        ))
    }

    async fn lease_keep_alive(
        &self,
        _: Request<wire::LeaseId>,
    ) -> Result<Response<wire::LeaseKeepAliveReply>, Status> {
        Err(Status::unimplemented("deaf"))
    }

    async fn lease_time_to_live(
        &self,
        _: Request<wire::LeaseTimeToLiveQuery>,
    ) -> Result<Response<wire::LeaseTimeToLiveReply>, Status> {
        Err(Status::unimplemented("deaf"))
    }

    type FetchSnapshotStream = tokio_stream::Pending<Result<wire::SnapshotChunk, Status>>;

    async fn fetch_snapshot(
        &self,
        _: Request<wire::Introduction>,
    ) -> Result<Response<Self::FetchSnapshotStream>, Status> {
        Err(Status::unimplemented("deaf"))
    }

    async fn report_damage(
        &self,
        _: Request<wire::DamageReport>,
    ) -> Result<Response<wire::DamageReply>, Status> {
        Err(Status::unimplemented("deaf"))
    }

    async fn hash_changes(
        &self,
        _: Request<wire::ChangesQuery>,
    ) -> Result<Response<wire::HashReply>, Status> {
        Err(Status::unimplemented("deaf"))
    }

    async fn hash_compaction(
        &self,
        _: Request<wire::HashQuery>,
    ) -> Result<Response<wire::HashReply>, Status> {
        Err(Status::unimplemented("deaf"))
    }

    async fn hash_kv(
        &self,
        _: Request<wire::HashQuery>,
    ) -> Result<Response<wire::HashReply>, Status> {
        Err(Status::unimplemented("deaf"))
    }

    async fn reach_me_at(
        &self,
        _: Request<wire::Dialer>,
    ) -> Result<Response<wire::MovedMembers>, Status> {
        Ok(Response::new(wire::MovedMembers::default()))
    }

    async fn are_current(
        &self,
        _: Request<wire::CurrentQuery>,
    ) -> Result<Response<wire::CurrentReply>, Status> {
        Err(Status::unimplemented("deaf"))
    }

    async fn promote_member(
        &self,
        _: Request<wire::Promotion>,
    ) -> Result<Response<wire::PromoteReply>, Status> {
        Err(Status::unimplemented("deaf"))
    }
}
