//! A small server in the same process.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    pin::Pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use hyper::{body::Incoming, server::conn::http2, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorate_proto::{
    etcdserverpb::{
        CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse,
        LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse,
        LeaseLeasesRequest, LeaseLeasesResponse, LeaseRevokeRequest, LeaseRevokeResponse,
        LeaseTimeToLiveRequest, LeaseTimeToLiveResponse, PutRequest, PutResponse, RangeRequest,
        RangeResponse, RangeStreamResponse, TxnRequest, TxnResponse, WatchRequest, WatchResponse,
        kv_server::{Kv, KvServer},
        lease_server::{Lease, LeaseServer},
        request_op,
        watch_request::RequestUnion,
        watch_server::{Watch, WatchServer},
    },
    mvccpb::{Event, KeyValue},
};
use tokio::{net::TcpListener, sync::broadcast};
use tokio_stream::{Stream, StreamExt};
use tonic::{Request, Response, Status, Streaming, body::Body};
use tower_service::Service;

type Answers<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// A server that sends empty responses and records the requests.
#[derive(Clone)]
pub(crate) struct Fake {
    pub keys: Arc<Mutex<BTreeSet<Vec<u8>>>>,
    pub puts: Arc<AtomicU64>,
    pub serializable_reads: Arc<AtomicU64>,
    pub keep_alives: Arc<AtomicU64>,
    pub events: broadcast::Sender<KeyValue>,
    /// Refuses every put whose number is a multiple of this.
    pub refuse_every: u64,
    /// Duration of a read.
    pub read_time: Duration,
}

impl Fake {
    pub(super) fn new() -> Fake {
        Fake {
            keys: Arc::default(),
            puts: Arc::default(),
            serializable_reads: Arc::default(),
            keep_alives: Arc::default(),
            events: broadcast::channel(1 << 12).0,
            refuse_every: u64::MAX,
            read_time: Duration::ZERO,
        }
    }

    /// Serves until the test ends.
    pub(super) async fn serve(&self) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let fake = self.clone();
        tokio::spawn(async move {
            loop {
                let (socket, _) = listener.accept().await.unwrap();
                socket.set_nodelay(true).unwrap();
                let fake = fake.clone();
                let service = service_fn(move |request| fake.clone().route(request));
                let connection = http2::Builder::new(TokioExecutor::new())
                    .serve_connection(TokioIo::new(socket), service);
                tokio::spawn(connection);
            }
        });
        address
    }

    pub(super) async fn route(
        self,
        request: http::Request<Incoming>,
    ) -> Result<http::Response<Body>, !> {
        let path = request.uri().path().to_owned();
        match path.split('/').nth(1).unwrap() {
            "etcdserverpb.KV" => KvServer::new(self).call(request).await,
            "etcdserverpb.Lease" => LeaseServer::new(self).call(request).await,
            _ => WatchServer::new(self).call(request).await,
        }
    }

    pub(super) fn put_one(&self, put: PutRequest) -> Result<(), Status> {
        if (self.puts.fetch_add(1, Ordering::Relaxed) + 1).is_multiple_of(self.refuse_every) {
            return Err(Status::resource_exhausted(
                "etcdserver: mvcc: database space exceeded",
            ));
        }
        self.keys.lock().unwrap().insert(put.key.to_vec());
        // There may be no watcher.
        let _ = self.events.send(KeyValue {
            key: put.key,
            value: put.value,
            ..KeyValue::default()
        });
        Ok(())
    }

    pub(super) fn put_count(&self) -> u64 {
        self.puts.load(Ordering::Relaxed)
    }

    pub(super) fn key_count(&self) -> usize {
        self.keys.lock().unwrap().len()
    }
}

#[tonic::async_trait]
impl Kv for Fake {
    type RangeStreamStream = Answers<RangeStreamResponse>;

    async fn range(
        &self,
        request: Request<RangeRequest>,
    ) -> Result<Response<RangeResponse>, Status> {
        tokio::time::sleep(self.read_time).await;
        if request.into_inner().serializable {
            self.serializable_reads.fetch_add(1, Ordering::Relaxed);
        }
        Ok(Response::new(RangeResponse::default()))
    }

    async fn range_stream(
        &self,
        _: Request<RangeRequest>,
    ) -> Result<Response<Self::RangeStreamStream>, Status> {
        Err(Status::unimplemented("range_stream"))
    }

    async fn put(&self, request: Request<PutRequest>) -> Result<Response<PutResponse>, Status> {
        self.put_one(request.into_inner())?;
        Ok(Response::new(PutResponse::default()))
    }

    async fn delete_range(
        &self,
        _: Request<DeleteRangeRequest>,
    ) -> Result<Response<DeleteRangeResponse>, Status> {
        Ok(Response::new(DeleteRangeResponse::default()))
    }

    async fn txn(&self, request: Request<TxnRequest>) -> Result<Response<TxnResponse>, Status> {
        let mut keys = BTreeSet::new();
        for op in request.into_inner().success {
            let Some(request_op::Request::RequestPut(put)) = op.request else {
                return Err(Status::invalid_argument("not a put"));
            };
            if !keys.insert(put.key.clone()) {
                return Err(Status::invalid_argument(
                    "etcdserver: duplicate key given in txn request",
                ));
            }
            self.put_one(put)?;
        }
        Ok(Response::new(TxnResponse::default()))
    }

    async fn compact(
        &self,
        _: Request<CompactionRequest>,
    ) -> Result<Response<CompactionResponse>, Status> {
        Err(Status::unimplemented("compact"))
    }
}

#[tonic::async_trait]
impl Lease for Fake {
    type LeaseKeepAliveStream = Answers<LeaseKeepAliveResponse>;

    async fn lease_grant(
        &self,
        request: Request<LeaseGrantRequest>,
    ) -> Result<Response<LeaseGrantResponse>, Status> {
        let ttl = request.into_inner().ttl;
        Ok(Response::new(LeaseGrantResponse {
            id: 77,
            ttl,
            ..LeaseGrantResponse::default()
        }))
    }

    async fn lease_revoke(
        &self,
        _: Request<LeaseRevokeRequest>,
    ) -> Result<Response<LeaseRevokeResponse>, Status> {
        Err(Status::unimplemented("lease_revoke"))
    }

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        let keep_alives = self.keep_alives.clone();
        let answers = request.into_inner().map(move |request| {
            let id = request?.id;
            if id != 77 {
                return Err(Status::not_found("etcdserver: requested lease not found"));
            }
            keep_alives.fetch_add(1, Ordering::Relaxed);
            Ok(LeaseKeepAliveResponse {
                id,
                ttl: 100,
                ..LeaseKeepAliveResponse::default()
            })
        });
        Ok(Response::new(Box::pin(answers)))
    }

    async fn lease_time_to_live(
        &self,
        _: Request<LeaseTimeToLiveRequest>,
    ) -> Result<Response<LeaseTimeToLiveResponse>, Status> {
        Err(Status::unimplemented("lease_time_to_live"))
    }

    async fn lease_leases(
        &self,
        _: Request<LeaseLeasesRequest>,
    ) -> Result<Response<LeaseLeasesResponse>, Status> {
        Err(Status::unimplemented("lease_leases"))
    }
}

#[tonic::async_trait]
impl Watch for Fake {
    type WatchStream = Answers<WatchResponse>;

    async fn watch(
        &self,
        request: Request<Streaming<WatchRequest>>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let mut requests = request.into_inner();
        let mut events = self.events.subscribe();
        let (answers, receiver) = tokio::sync::mpsc::channel(64);
        tokio::spawn(async move {
            let mut watched = Vec::new();
            loop {
                tokio::select! {
                    request = requests.next() => {
                        let Some(Ok(request)) = request else { return };
                        let Some(RequestUnion::CreateRequest(create)) = request.request_union else {
                            return;
                        };
                        watched.push(create.key);
                        let created = WatchResponse { created: true, ..WatchResponse::default() };
                        if answers.send(Ok(created)).await.is_err() { return }
                    }
                    Ok(kv) = events.recv() => {
                        for _ in watched.iter().filter(|key| **key == kv.key) {
                            let event = Event { kv: Some(kv.clone()), ..Event::default() };
                            let events = vec![event];
                            let response = WatchResponse { events, ..WatchResponse::default() };
                            if answers.send(Ok(response)).await.is_err() { return }
                        }
                    }
                }
            }
        });
        Ok(Response::new(Box::pin(
            tokio_stream::wrappers::ReceiverStream::new(receiver),
        )))
    }
}
