//! Who may use the gateway: tokens, certificates, web origins and host names.

use http::Request;
use http_body_util::Empty;
use quorate_net::tls::connect::Connector;
use serde_json::{Value, json};
use tower_service::Service;

use crate::common::{
    Cluster,
    http::{call, enable_users, post, read, send, send_over},
    tls::Kit,
};

#[tokio::test]
async fn token_is_accepted_with_and_without_bearer() {
    let cluster = Cluster::single().await;
    let endpoint = cluster.members[0].endpoint();
    let token = enable_users(&endpoint).await;
    let status = async |headers: &[(&str, &str)]| {
        call(&endpoint, "/v3/kv/range", headers, &json!({"key": "YQ=="}))
            .await
            .0
    };
    assert_eq!(status(&[("authorization", &token)]).await, 200);
    assert_eq!(
        status(&[("authorization", &format!("Bearer {token}"))]).await,
        200
    );
    assert_eq!(status(&[("grpc-metadata-token", &token)]).await, 200);
    assert_eq!(status(&[]).await, 400);
    let response = send(
        &endpoint,
        post(
            "/v3/kv/range",
            &[("authorization", "x")],
            r#"{"key":"YQ=="}"#,
        ),
    )
    .await;
    assert_eq!(
        (
            response.status().as_u16(),
            &response.headers()["www-authenticate"]
        ),
        (401, &"etcdserver: invalid auth token".parse().unwrap())
    );
}

#[tokio::test]
async fn common_name_of_a_certificate_is_no_user() {
    let kit = Kit::new();
    let cluster = kit.serve(&["--bcrypt-cost=4".to_owned()]).await;
    let url = format!("https://{}", cluster.members[0].endpoint());
    let ask = async |path: &str, body: Value| {
        let mut connector = Connector::new(&url, Some(&kit.client())).unwrap();
        let stream = connector.call(connector.uri()).await.unwrap().into_inner();
        read(send_over(stream, post(path, &[], body.to_string())).await).await
    };
    assert_eq!(ask("/v3/kv/put", json!({"key": "YQ=="})).await.0, 200);
    for (path, body) in [
        (
            "/v3/auth/user/add",
            json!({"name": "root", "password": "pw"}),
        ),
        (
            "/v3/auth/user/add",
            json!({"name": "alice", "password": "pw"}),
        ),
        (
            "/v3/auth/user/grant",
            json!({"user": "root", "role": "root"}),
        ),
        (
            "/v3/auth/user/grant",
            json!({"user": "alice", "role": "root"}),
        ),
        ("/v3/auth/enable", json!({})),
    ] {
        assert_eq!(ask(path, body).await.0, 200, "{path}");
    }
    let (status, text) = ask("/v3/kv/put", json!({"key": "YQ=="})).await;
    assert_eq!(status, 400);
    assert!(
        text.as_str().unwrap().starts_with("CommonName of client"),
        "{text}"
    );
}

#[tokio::test]
async fn only_listed_origins_and_hosts_are_allowed() {
    let cluster = Cluster::start(
        1,
        &["--cors=https://a.example", "--host-whitelist=localhost"],
    )
    .await;
    let endpoint = cluster.members[0].endpoint();
    let ask = async |method: &str, host: &str, origin: &str, upgrade: &str| {
        let request = Request::builder()
            .method(method)
            .uri("/v3/kv/range")
            .header("host", host)
            .header("origin", origin);
        let request = if upgrade.is_empty() {
            request
        } else {
            request.header("upgrade", upgrade)
        };
        let response = send(&endpoint, request.body(Empty::new()).unwrap()).await;
        let allowed = response
            .headers()
            .get("access-control-allow-origin")
            .map(|origin| origin.to_str().unwrap().to_owned());
        (response.status().as_u16(), allowed)
    };
    let good = "https://a.example";
    let bad = "https://b.example";
    assert_eq!(
        ask("OPTIONS", "localhost", good, "").await,
        (200, Some(good.to_owned()))
    );
    assert_eq!(ask("OPTIONS", "localhost", bad, "").await, (200, None));
    assert_eq!(
        ask("POST", "localhost", good, "").await,
        (400, Some(good.to_owned()))
    );
    assert_eq!(ask("GET", "localhost", bad, "websocket").await, (403, None));
    assert_eq!(ask("POST", "evil.example", good, "").await.0, 421);
}

#[tokio::test]
async fn web_pages_are_refused_unless_they_are_allowed() {
    let ask =
        async |cluster: &Cluster, method: &str, path: &str, host: &str, origin: Option<&str>| {
            let mut request = Request::builder()
                .method(method)
                .uri(path)
                .header("host", host);
            if let Some(origin) = origin {
                request = request.header("origin", origin);
            }
            let request = request.body(Empty::new()).unwrap();
            let response = send(&cluster.members[0].endpoint(), request).await;
            let is_readable = response
                .headers()
                .contains_key("access-control-allow-origin");
            (response.status().as_u16(), is_readable)
        };
    let status = "/v3/maintenance/status";
    let page = Some("https://page.example");
    let cluster = Cluster::start(1, &[]).await;
    for (method, path, host, origin, expected) in [
        ("POST", status, "localhost", page, 403),
        ("POST", "/v3beta/kv/range", "localhost", Some("null"), 403),
        (
            "POST",
            status,
            "localhost:2379",
            Some("http://localhost:3000"),
            403,
        ),
        ("GET", "/metrics", "localhost", page, 403),
        // The name of the page leads to the server.
        (
            "POST",
            status,
            "page.example",
            Some("http://page.example"),
            403,
        ),
        ("GET", "/v2/keys/", "page.example", None, 421),
        // Programs.
        ("POST", status, "db.example", None, 200),
        (
            "POST",
            status,
            "127.0.0.1:2379",
            Some("http://127.0.0.1:2379"),
            200,
        ),
        ("GET", "/v2/keys/", "[::1]:2379", None, 200),
    ] {
        let answer = ask(&cluster, method, path, host, origin).await;
        assert_eq!(answer, (expected, false), "{path} {host} {origin:?}");
    }

    let open = Cluster::start(1, &["--cors=*", "--host-whitelist=*"]).await;
    assert_eq!(
        ask(&open, "POST", status, "localhost", page).await,
        (200, true)
    );
    assert_eq!(
        ask(&open, "GET", "/v2/keys/", "db.example", None).await,
        (200, false)
    );
}

#[tokio::test]
async fn gateway_can_be_turned_off() {
    let cluster = Cluster::start(1, &["--enable-grpc-gateway=false"]).await;
    let answer = call(
        &cluster.members[0].endpoint(),
        "/v3/kv/range",
        &[],
        &json!({}),
    )
    .await;
    assert_eq!(answer, (404, json!("404 page not found\n")));
}
