//! Tests of the client against servers that fail on purpose.

use std::{pin::Pin, sync::Arc, time::Duration};

use quorate_proto::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, PutRequest,
    PutResponse, RangeRequest, RangeResponse, RangeStreamResponse, TxnRequest, TxnResponse,
    kv_server::{Kv, KvServer},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
};
use tokio_stream::{Stream, wrappers::TcpListenerStream};
use tonic::transport::{Endpoint, Server};

use super::*;

fn options(fakes: &[&Fake]) -> Options {
    Options {
        dial_timeout: Duration::from_millis(500),
        ..Options::new(fakes.iter().map(|fake| &fake.endpoint))
    }
}

fn client(fakes: &[&Fake]) -> Client {
    Client::new(options(fakes)).unwrap()
}

fn client_with_timeout(fake: &Fake, request_timeout: Duration) -> Client {
    Client::new(Options {
        request_timeout,
        ..options(&[fake])
    })
    .unwrap()
}

/// A server that counts requests, fails a configured number, and sends empty responses to the
/// others.
struct Fake {
    endpoint: String,
    state: Arc<Mutex<FakeState>>,
    task: JoinHandle<()>,
}

#[derive(Default)]
struct FakeState {
    requests: usize,
    failures: Vec<Status>,
    /// Never respond.
    silent: bool,
    deadline: Option<String>,
}

impl Fake {
    async fn start(failures: Vec<Status>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = listener.local_addr().unwrap().to_string();
        let state = Arc::new(Mutex::new(FakeState {
            failures,
            ..FakeState::default()
        }));
        let service = KvServer::new(FakeKv(state.clone()));
        let serving =
            Server::builder().serve_with_incoming(service, TcpListenerStream::new(listener));
        let task = tokio::spawn(async { serving.await.unwrap() });
        Self {
            endpoint,
            state,
            task,
        }
    }

    /// An address without a listener.
    async fn stopped() -> Self {
        let fake = Self::start(Vec::new()).await;
        fake.task.abort();
        // The listener is closed when the task has been dropped.
        while !fake.task.is_finished() {
            tokio::task::yield_now().await;
        }
        fake
    }

    fn requests(&self) -> usize {
        self.state.lock().requests
    }
}

impl Drop for Fake {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct FakeKv(Arc<Mutex<FakeState>>);

impl FakeKv {
    async fn answer<Q, A: Default>(&self, request: Request<Q>) -> Result<Response<A>, Status> {
        let silent = {
            let mut state = self.0.lock();
            state.requests += 1;
            state.deadline = request
                .metadata()
                .get("grpc-timeout")
                .map(|value| value.to_str().unwrap().to_owned());
            state.silent
        };
        if silent {
            pending::<()>().await;
        }
        self.0
            .lock()
            .failures
            .pop()
            .map_or(Ok(Response::new(A::default())), Err)
    }
}

#[tonic::async_trait]
impl Kv for FakeKv {
    type RangeStreamStream =
        Pin<Box<dyn Stream<Item = Result<RangeStreamResponse, Status>> + Send>>;

    async fn range(
        &self,
        request: Request<RangeRequest>,
    ) -> Result<Response<RangeResponse>, Status> {
        self.answer(request).await
    }
    async fn range_stream(
        &self,
        _: Request<RangeRequest>,
    ) -> Result<Response<Self::RangeStreamStream>, Status> {
        Err(Status::unimplemented(""))
    }
    async fn put(&self, request: Request<PutRequest>) -> Result<Response<PutResponse>, Status> {
        self.answer(request).await
    }
    async fn delete_range(
        &self,
        request: Request<DeleteRangeRequest>,
    ) -> Result<Response<DeleteRangeResponse>, Status> {
        self.answer(request).await
    }
    async fn txn(&self, request: Request<TxnRequest>) -> Result<Response<TxnResponse>, Status> {
        self.answer(request).await
    }
    async fn compact(
        &self,
        request: Request<CompactionRequest>,
    ) -> Result<Response<CompactionResponse>, Status> {
        self.answer(request).await
    }
}

async fn get(client: &Client) -> Result<RangeResponse, Error> {
    client
        .call(
            Retry::Idempotent,
            RangeRequest::default(),
            async |connection, request| connection.kv().range(request).await,
        )
        .await
}

async fn put(client: &Client) -> Result<PutResponse, Error> {
    client
        .call(
            Retry::AtMostOnce,
            PutRequest::default(),
            async |connection, request| connection.kv().put(request).await,
        )
        .await
}

#[tokio::test]
async fn read_is_repeated_while_server_is_unavailable() {
    let fake = Fake::start(vec![Status::unavailable("etcdserver: no leader"); 3]).await;
    get(&client(&[&fake])).await.unwrap();
    assert_eq!(fake.requests(), 4);
}

#[tokio::test]
async fn read_is_repeated_until_its_deadline() {
    let fake = Fake::start(vec![Status::unavailable("starting"); 101]).await;
    let client = client_with_timeout(&fake, Duration::from_hours(1));
    get(&client).await.unwrap();
}

#[tokio::test]
async fn write_is_sent_once() {
    let fake = Fake::start(vec![
        Status::unavailable("etcdserver: request timed out");
        3
    ])
    .await;
    let error = put(&client(&[&fake])).await.unwrap_err();
    assert_eq!(
        (error.code(), error.to_string().as_str()),
        (Code::Unavailable, "etcdserver: request timed out")
    );
    assert_eq!(fake.requests(), 1);
}

#[tokio::test]
async fn refused_read_is_not_repeated() {
    let fake = Fake::start(vec![Status::out_of_range(rpc_error::REQUIRED_FUTURE)]).await;
    assert_eq!(
        get(&client(&[&fake])).await.unwrap_err().to_string(),
        rpc_error::REQUIRED_FUTURE
    );
    assert_eq!(fake.requests(), 1);
}

#[tokio::test]
async fn request_refused_by_learner_goes_to_next_endpoint() {
    let refusal = Status::failed_precondition("etcdserver: rpc not supported for learner");
    let learner = Fake::start(vec![refusal.clone()]).await;
    let voter = Fake::start(Vec::new()).await;
    put(&client(&[&learner, &voter])).await.unwrap();
    assert_eq!((learner.requests(), voter.requests()), (1, 1));

    let alone = Fake::start(vec![refusal]).await;
    assert_eq!(
        put(&client(&[&alone])).await.unwrap_err().code(),
        Code::FailedPrecondition
    );
}

#[tokio::test]
async fn unreachable_endpoint_is_skipped() {
    let stopped = Fake::stopped().await;
    let fake = Fake::start(Vec::new()).await;
    put(&client(&[&stopped, &fake])).await.unwrap();
    get(&client(&[&stopped, &fake])).await.unwrap();
    assert_eq!(fake.requests(), 2);
}

#[tokio::test]
async fn write_goes_to_the_next_endpoint_if_its_connection_cannot_be_restored() {
    let stopped = Fake::stopped().await;
    let fake = Fake::start(Vec::new()).await;
    let client = client(&[&stopped, &fake]);
    // Like a channel whose member has stopped: it connects again at the next request.
    let channel = Endpoint::try_from(format!("http://{}", stopped.endpoint))
        .unwrap()
        .connect_lazy();
    client.state.lock().open = Some(Connection {
        channel,
        traffic: crate::Traffic::default(),
        login: Login::default(),
        request_bytes_max: 100,
        response_bytes_max: 100,
    });
    put(&client).await.unwrap();
    assert_eq!(fake.requests(), 1);
}

#[tokio::test]
async fn deadline_is_sent_and_enforced() {
    let fake = Fake::start(Vec::new()).await;
    fake.state.lock().silent = true;
    let error = get(&client_with_timeout(&fake, Duration::from_millis(200)))
        .await
        .unwrap_err();
    assert!(matches!(error, Error::Deadline { .. }), "{error:?}");
    // That request may not have arrived in time.
    let answering = Fake::start(Vec::new()).await;
    get(&client_with_timeout(&answering, Duration::from_hours(1)))
        .await
        .unwrap();
    assert!(answering.state.lock().deadline.is_some());
}

#[tokio::test]
async fn deadline_error_names_last_connection_error() {
    let stopped = Fake::stopped().await;
    let start = Instant::now();
    let error = get(&client_with_timeout(&stopped, Duration::from_secs(2)))
        .await
        .unwrap_err();
    assert!(start.elapsed() >= Duration::from_secs(2));
    let Error::Deadline {
        last: Some(last), ..
    } = error
    else {
        panic!("{error:?}")
    };
    assert!(last.starts_with(&stopped.endpoint), "{last}");
}

#[tokio::test]
async fn connecting_has_a_deadline_even_if_the_call_has_none() {
    let stopped = Fake::stopped().await;
    let client = client_with_timeout(&stopped, Duration::from_millis(200));
    let rpc = client.call_until(
        None,
        Retry::AtMostOnce,
        TxnRequest::default(),
        async |connection, request| connection.kv().txn(request).await,
    );
    assert!(matches!(rpc.await.unwrap_err(), Error::Deadline { .. }));
}

#[tokio::test]
async fn too_large_request_is_not_sent() {
    let fake = Fake::start(Vec::new()).await;
    let client = Client::new(Options {
        request_bytes_max: 100,
        ..options(&[&fake])
    })
    .unwrap();
    let request = PutRequest {
        value: vec![0; 200].into(),
        ..Default::default()
    };
    let rpc = client.call(Retry::AtMostOnce, request, async |connection, request| {
        connection.kv().put(request).await
    });
    assert_eq!(
        rpc.await.unwrap_err().to_string(),
        "rpc error: code = ResourceExhausted desc = trying to send message larger than max \
         (203 vs. 100)"
    );
    assert_eq!(fake.requests(), 0);
}

/// A proxy in front of `fake`. It closes the first connection with `last_frame` when a request has
/// arrived, and forwards later connections.
async fn closing_proxy(fake: &Fake, last_frame: &'static [u8]) -> (String, JoinHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let behind = fake.endpoint.clone();
    let task = tokio::spawn(async move {
        let (mut first, _) = listener.accept().await.unwrap();
        first.write_all(SETTINGS).await.unwrap();
        until_request(&mut first).await;
        first.write_all(last_frame).await.unwrap();
        first.shutdown().await.unwrap();
        loop {
            let (mut client, _) = listener.accept().await.unwrap();
            let mut server = TcpStream::connect(&behind).await.unwrap();
            tokio::spawn(
                async move { tokio::io::copy_bidirectional(&mut client, &mut server).await },
            );
        }
    });
    (address, task)
}

/// An empty SETTINGS frame.
const SETTINGS: &[u8] = &[0, 0, 0, 4, 0, 0, 0, 0, 0];
/// A GOAWAY frame without an error: no request was processed.
const GOAWAY_NONE_PROCESSED: &[u8] = &[0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
/// A GOAWAY frame without an error: stream 1, the first request, was processed.
const GOAWAY_FIRST_PROCESSED: &[u8] = &[0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0];
/// An `RST_STREAM` frame with `REFUSED_STREAM` for stream 1.
const FIRST_REFUSED: &[u8] = &[0, 0, 4, 3, 0, 0, 0, 0, 1, 0, 0, 0, 7];

/// Reads the client's frames up to its first HEADERS.
async fn until_request(stream: &mut TcpStream) {
    let mut preface = [0; 24];
    stream.read_exact(&mut preface).await.unwrap();
    loop {
        let mut head = [0; 9];
        stream.read_exact(&mut head).await.unwrap();
        let length = u32::from_be_bytes([0, head[0], head[1], head[2]]);
        stream
            .read_exact(&mut vec![0; length as usize])
            .await
            .unwrap();
        if head[3] == 1 {
            return;
        }
    }
}

async fn put_through(last_frame: &'static [u8]) -> (Result<PutResponse, Error>, usize) {
    let fake = Fake::start(Vec::new()).await;
    let (address, task) = closing_proxy(&fake, last_frame).await;
    let answer = put(&client(&[&fake]).for_endpoint(&address).unwrap()).await;
    task.abort();
    (answer, fake.requests())
}

#[tokio::test]
async fn write_is_repeated_only_if_the_server_has_not_processed_it() {
    for last_frame in [GOAWAY_NONE_PROCESSED, FIRST_REFUSED] {
        let (answer, arrived) = put_through(last_frame).await;
        answer.unwrap();
        assert_eq!(arrived, 1);
    }

    for last_frame in [GOAWAY_FIRST_PROCESSED, b""] {
        let (answer, arrived) = put_through(last_frame).await;
        assert!(answer.is_err());
        assert_eq!(arrived, 0, "it may have taken effect");
    }
}

#[test]
fn futures_can_be_spawned() {
    fn require_send(_: impl Future<Output = Result<(), Error>> + Send + 'static) {}
    let client = Client::new(Options::new(["127.0.0.1:1"])).unwrap();
    require_send(async move {
        client.put("a", "b").await?;
        client.get("a").await?;
        client.get_prefix("a").await?;
        client.delete("a").await?;
        client.watch(crate::Watch::key("a")).await?.events().await?;
        client.lock("a", 10).await?.release().await
    });
}
