//! The HTTP keys API under `/v2/`.
//!
//! | file | subject |
//! |---|---|
//! | `conformance` | recorded answers of etcd 3.4.23 to 202 requests |
//! | `cluster` | several members, elections, snapshots and backups |
//! | `shared_data` | the same keys through the v3 API: events, TTLs, compaction, alarms |
//! | `copies` | directories and TTLs in `export`, `import`, `cp`, `mv`, `make-mirror`, `edit` and `cas` |
//! | `backups` | directories and TTLs in continuous backups |
//! | `reverts` | directories and TTLs in `revert` |
//! | `users` | passwords, permissions and the audit log |
//! | `bad_input` | endless bodies, deep paths, huge listings, clients that do not read |

mod backups;
mod bad_input;
mod cluster;
mod conformance;
mod copies;
mod reverts;
mod shared_data;
mod users;

use std::collections::BTreeMap;

use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use serde_json::Value;

use crate::common::{
    Member,
    http::{read, send},
    wait_until,
};

const FORM: &str = "application/x-www-form-urlencoded";

/// Files and directories with and without TTLs, some of them empty.
const SAMPLE: [(&str, &str); 7] = [
    ("/app/plain", "value=1"),
    ("/app/lock", "value=2&ttl=1000"),
    ("/app/empty", "dir=true"),
    ("/app/empty-expiring", "dir=true&ttl=2000"),
    ("/app/session", "dir=true&ttl=3000"),
    ("/app/session/sub/a", "value=3"),
    ("/app/session/b", "value=4&ttl=4000"),
];

/// The value and the time of expiry of each node. A directory has no value.
type Nodes = BTreeMap<String, (Option<String>, Option<String>)>;

/// A client of one member.
#[derive(Clone)]
struct Client {
    endpoint: String,
    /// `NAME:PASSWORD`.
    login: Option<String>,
}

impl Client {
    fn of(member: &Member) -> Self {
        Self {
            endpoint: member.endpoint(),
            login: None,
        }
    }

    fn with_login(&self, name: &str, password: &str) -> Self {
        Self {
            login: Some(format!("{name}:{password}")),
            ..self.clone()
        }
    }

    /// Sends a request, and waits for the head of the response.
    async fn send(
        &self,
        method: &str,
        path: &str,
        content_type: &str,
        body: &str,
    ) -> Response<Incoming> {
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header("host", "localhost")
            .header("content-type", content_type);
        if let Some(login) = &self.login {
            request = request.header(
                "authorization",
                format!("Basic {}", BASE64_STANDARD.encode(login)),
            );
        }
        send(
            &self.endpoint,
            request
                .body(Full::new(Bytes::from(body.to_owned())))
                .unwrap(),
        )
        .await
    }

    /// Sends a request for a key. Returns the status and the body.
    async fn ask(&self, method: &str, key: &str, form: &str) -> (u16, Value) {
        read(
            self.send(method, &format!("/v2/keys{key}"), FORM, form)
                .await,
        )
        .await
    }

    async fn get(&self, key: &str) -> Value {
        self.ask("GET", key, "").await.1
    }

    /// Writes a key, which must succeed. Returns the index.
    async fn put(&self, key: &str, form: &str) -> i64 {
        let (_, body) = self.ask("PUT", key, form).await;
        body["node"]["modifiedIndex"]
            .as_i64()
            .unwrap_or_else(|| panic!("{key}: {body}"))
    }

    /// Writes keys with their forms.
    async fn put_all(&self, forms: &[(&str, &str)]) {
        for (key, form) in forms {
            self.put(key, form).await;
        }
    }

    /// Returns the nodes at and below a path, by the rest of their paths.
    async fn nodes(&self, path: &str) -> Nodes {
        let mut nodes = Nodes::new();
        let mut pending = vec![
            self.get(&format!("{path}?recursive=true&quorum=true"))
                .await["node"]
                .take(),
        ];
        while let Some(node) = pending.pop() {
            pending.extend(node["nodes"].as_array().into_iter().flatten().cloned());
            if let Some(key) = node["key"].as_str() {
                let text = |field: &str| node[field].as_str().map(str::to_owned);
                nodes.insert(
                    key[path.len()..].to_owned(),
                    (text("value"), text("expiration")),
                );
            }
        }
        nodes
    }

    /// Waits until a node is gone.
    async fn expires(&self, key: &str) {
        wait_until("the node expires", async || {
            self.ask("GET", key, "").await.0 == 404
        })
        .await;
    }

    /// Begins a wait. [`event`] reads its result.
    async fn wait(&self, key: &str, query: &str) -> Response<Incoming> {
        self.send("GET", &format!("/v2/keys{key}?wait=true&{query}"), FORM, "")
            .await
    }

    /// Returns the first event at or below a key, from `index` on.
    async fn event_from(&self, key: &str, index: i64) -> Value {
        event(
            self.wait(key, &format!("recursive=true&waitIndex={index}"))
                .await,
        )
        .await
    }
}

async fn event(wait: Response<Incoming>) -> Value {
    read(wait).await.1
}

/// Returns `ACTION KEY` for an event, and the whole body otherwise.
fn summary(body: &Value) -> String {
    let parts = body["action"].as_str().zip(body["node"]["key"].as_str());
    parts.map_or_else(
        || body.to_string(),
        |(action, key)| format!("{action} {key}"),
    )
}

/// Returns the keys of the children of the response's node.
fn children(body: &Value) -> Vec<&str> {
    body["node"]["nodes"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|node| node["key"].as_str().unwrap())
        .collect()
}
