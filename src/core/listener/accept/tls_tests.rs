//! Tests TLS connections: certificates of clients, and errors about missing ones.

use std::future::poll_fn;

use http::{Request, Response, StatusCode};
use http_body_util::BodyExt;
use quorate_config::{ListenAddress, ListenUrl, ServerConfig};
use quorate_net::tls::{
    ClientTls, ClientTlsSettings, IdentityFiles, PeerCertificate, ServerTls, TlsSettings,
    connect::Connector,
};
use quorate_server::MemoryBudget;
use quorate_testing::certificates::{Authority, Files, Leaf};
use tonic::transport::{Channel, Endpoint};
use tower_service::Service;

use super::*;
use crate::{
    body::Incoming,
    grpc::handler::TonicHandler,
    http::handler::{Body, complete},
};

/// Responds with the common name in the client's certificate.
struct WhoAmI;

impl HttpHandler for WhoAmI {
    fn handle(&self, request: Request<Incoming>) -> BoxFuture<'static, Response<Body>> {
        let certificate = request.extensions().get::<PeerCertificate>();
        let name = certificate.map_or_else(
            || "anonymous".to_owned(),
            |certificate| certificate.common_name.to_string(),
        );
        Box::pin(async { complete(StatusCode::OK, "text/plain", name) })
    }
}

async fn who_am_i(client_cert_auth: bool) -> String {
    let dir = tempfile::tempdir().unwrap();
    let files = Files(dir.path());
    let authority = Authority::new("authority");
    let ca = files.write("ca.pem", &authority.pem);
    let identity = |name: &str| {
        let (cert, key) = files.put(
            name,
            &authority.issue(&Leaf {
                common_name: name,
                ..Leaf::default()
            }),
        );
        Some(IdentityFiles { cert, key })
    };
    let client_tls = TlsSettings {
        identity: identity("server"),
        ca: Some(ca.clone()),
        client_cert_auth,
        ..TlsSettings::default()
    };
    let calls = ClientTlsSettings {
        identity: identity("alice"),
        ca: Some(ca),
        ..ClientTlsSettings::default()
    };
    let tls = Arc::new(ServerTls::new("test", "trusted-ca-file", &client_tls).unwrap());
    let config = ServerConfig {
        client_tls,
        ..ServerConfig::default()
    };
    let url = ListenUrl {
        text: "https://127.0.0.1:0".to_owned(),
        address: ListenAddress::Tcp(([127, 0, 0, 1], 0).into()),
        tls: true,
    };
    let mut bound = Listener::bind_all(
        std::slice::from_ref(&url),
        "listen-client-urls",
        "",
        Some(&tls),
        &config,
    )
    .unwrap();
    let listener = bound.remove(0);
    let url = listener.url().to_owned();
    let metrics = Arc::new(Metrics::new(&[], false));
    let limits = ConnectionLimits::new(&config, MemoryBudget::with_limits(1 << 30, 1 << 20));
    let stop = CancellationToken::new();
    let grpc = tonic_health::server::health_reporter().1;
    tokio::spawn(serve(
        listener,
        Serves::GrpcAndHttp,
        Box::new(TonicHandler(grpc)),
        Arc::new(WhoAmI),
        metrics,
        limits,
        stop,
    ));

    let connector = Connector::new(&url, Some(&Arc::new(ClientTls::new(&calls).unwrap()))).unwrap();
    let mut channel: Channel = Endpoint::from(connector.uri())
        .connect_with_connector(connector)
        .await
        .unwrap();
    poll_fn(|cx| channel.poll_ready(cx)).await.unwrap();
    let request = Request::builder()
        .uri(format!("{url}/who"))
        .body(tonic::body::Body::empty())
        .unwrap();
    let answer = channel
        .call(request)
        .await
        .unwrap()
        .into_body()
        .collect()
        .await
        .unwrap();
    String::from_utf8(answer.to_bytes().to_vec()).unwrap()
}

#[tokio::test]
async fn certificate_is_passed_on_only_with_client_cert_auth() {
    assert_eq!(who_am_i(true).await, "alice");
    assert_eq!(who_am_i(false).await, "anonymous");
}

#[tokio::test]
async fn missing_certificate_error_names_the_flags() {
    let url = ListenUrl {
        text: "https://127.0.0.1:0".to_owned(),
        address: ListenAddress::Tcp(([127, 0, 0, 1], 0).into()),
        tls: true,
    };
    let error = Listener::bind_all(
        &[url],
        "listen-peer-urls",
        "peer-",
        None,
        &ServerConfig::default(),
    )
    .err()
    .unwrap();
    assert_eq!(
        error.to_string(),
        "https://127.0.0.1:0 (--listen-peer-urls) needs a certificate and its key: set \
         --peer-cert-file and --peer-key-file, or --peer-auto-tls"
    );
}
