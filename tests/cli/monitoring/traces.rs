//! Traces arrive at an OpenTelemetry collector.

use opentelemetry_proto::tonic::{
    collector::trace::v1::{
        ExportTraceServiceRequest, ExportTraceServiceResponse,
        trace_service_server::{TraceService, TraceServiceServer},
    },
    trace::v1::{ResourceSpans, Span},
};
use serde_json::json;
use tokio::{
    net::{TcpListener, UnixListener},
    sync::mpsc,
    time::timeout,
};
use tokio_stream::wrappers::{TcpListenerStream, UnixListenerStream};
use tonic::{Request, Response, Status, transport::Server};

use crate::common::{Cluster, DEADLINE, free_ports, http::call, put, range_all};

struct Collector(mpsc::UnboundedSender<ResourceSpans>);

#[tonic::async_trait]
impl TraceService for Collector {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        request
            .into_inner()
            .resource_spans
            .into_iter()
            .for_each(|spans| self.0.send(spans).unwrap());
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

async fn traced_member(collector: &str, rate: u32) -> Cluster {
    let address = format!("--distributed-tracing-address={collector}");
    let rate = format!("--distributed-tracing-sampling-rate={rate}");
    Cluster::start(
        1,
        &[
            "--enable-distributed-tracing",
            "--distributed-tracing-instance-id=first",
            &address,
            &rate,
        ],
    )
    .await
}

/// Sends a range without a trace and a put within one. Returns the spans up to that of the put.
async fn spans_at_rate(rate: u32) -> Vec<Span> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let cluster = traced_member(&listener.local_addr().unwrap().to_string(), rate).await;
    let (sender, mut received) = mpsc::unbounded_channel();
    tokio::spawn(Server::builder().serve_with_incoming(
        TraceServiceServer::new(Collector(sender)),
        TcpListenerStream::new(listener),
    ));
    range_all(&mut cluster.clients().await).await.unwrap();
    let parent = [(
        "traceparent",
        "00-11111111111111111111111111111111-2222222222222222-01",
    )];
    assert_eq!(
        call(
            &cluster.endpoints()[0],
            "/v3/kv/put",
            &parent,
            &json!({"key": "YQ=="})
        )
        .await
        .0,
        200
    );
    let mut spans: Vec<Span> = Vec::new();
    while spans
        .last()
        .is_none_or(|span| span.name != "etcdserverpb.KV/Put")
    {
        let batch = timeout(DEADLINE, received.recv()).await.unwrap().unwrap();
        assert!(format!("{:?}", batch.resource).contains("first"));
        spans.extend(batch.scope_spans.into_iter().flat_map(|scope| scope.spans));
    }
    spans
}

#[tokio::test]
async fn calls_are_traced_by_their_parent_or_the_sampling_rate() {
    let (by_parent, all) = tokio::join!(spans_at_rate(0), spans_at_rate(1_000_000));
    let (put, stages) = by_parent.split_last().unwrap();
    assert_eq!(
        (&put.trace_id, &put.parent_span_id),
        (&vec![0x11; 16], &vec![0x22; 8])
    );
    assert!(
        stages
            .iter()
            .all(|stage| stage.parent_span_id == put.span_id)
    );
    let names: Vec<_> = stages.iter().map(|stage| &stage.name).collect();
    assert_eq!(
        names,
        [
            "receive request",
            "handle request",
            "wait for capacity",
            "replicate and sync",
            "wait for earlier writes",
            "apply",
            "respond"
        ]
    );
    assert!(all.iter().any(|span| span.name == "etcdserverpb.KV/Range"));
}

#[tokio::test]
async fn member_serves_and_stops_without_its_collector() {
    let mut cluster = traced_member(&format!("127.0.0.1:{}", free_ports(1)[0]), 1_000_000).await;
    let mut clients = cluster.clients().await;
    // More spans than the exporter's queue holds.
    for _ in 0..400 {
        put(&mut clients, "key", "value").await;
    }
    assert!(cluster.members[0].terminate().await.success());
}

#[tokio::test]
async fn traces_reach_a_collector_on_a_socket_file() {
    let dir = tempfile::tempdir().unwrap();
    let socket = dir.path().join("collector.sock");
    let (sender, mut received) = mpsc::unbounded_channel();
    tokio::spawn(Server::builder().serve_with_incoming(
        TraceServiceServer::new(Collector(sender)),
        UnixListenerStream::new(UnixListener::bind(&socket).unwrap()),
    ));
    let cluster = traced_member(&format!("unix://{}", socket.display()), 1_000_000).await;
    range_all(&mut cluster.clients().await).await.unwrap();
    let batch = timeout(DEADLINE, received.recv()).await.unwrap().unwrap();
    assert!(!batch.scope_spans[0].spans.is_empty());
}
