//! Each line of `data/gateway/etcd-3.7.5.jsonl` is a request with the status, content type and body
//! that etcd 3.7.5 returned. All are sent in order to one new server.
//!
//! Ids, terms, sizes, ports and tokens differ between runs. They are replaced by placeholders.

use std::{sync::LazyLock, time::Duration};

use bytes::Bytes;
use http::{Request, header::CONTENT_TYPE};
use http_body_util::{BodyExt, Full};
use regex::Regex;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::timeout;

use crate::common::{
    Cluster, DEADLINE,
    http::{read, send},
    wait_until,
};

const RECORDING: &str = include_str!("../data/gateway/etcd-3.7.5.jsonl");
/// Time in which a stream without responses must stay silent.
const SILENT_FOR: Duration = Duration::from_millis(300);

/// The method, path, body and `Authorization` of a request, and its response. Status 0 means that
/// the server does not answer.
#[derive(Deserialize)]
struct Case {
    case: Vec<Option<String>>,
    status: u16,
    #[serde(rename = "type")]
    content_type: String,
    body: String,
}

#[tokio::test]
async fn responses_match_the_recording() {
    let cluster = Cluster::single().await;
    let endpoint = cluster.members[0].endpoint();
    let ask_version = || {
        Request::get("/version")
            .header("host", "localhost")
            .body(Full::<Bytes>::default())
            .expect("a valid request")
    };
    let decided = async || read(send(&endpoint, ask_version()).await).await.1["storage"] == "3.7.0";
    wait_until("the cluster has decided on a version", decided).await;
    let mut token = String::new();
    let mut differences = Vec::new();
    for line in RECORDING.lines() {
        let case: Case = serde_json::from_str(line).expect("a recorded case is JSON");
        let response = ask(&endpoint, &case, &mut token).await;
        let expected = (case.status, case.content_type.clone(), case.body.clone());
        if response != expected {
            differences.push(format!(
                "{:?}\n  is       {response:?}\n  expected {expected:?}",
                case.case
            ));
        }
    }
    assert!(
        differences.is_empty(),
        "{} cases differ:\n{}",
        differences.len(),
        differences.join("\n")
    );
}

async fn ask(endpoint: &str, case: &Case, token: &mut String) -> (u16, String, String) {
    let field = |at: usize| case.case.get(at).cloned().flatten().unwrap_or_default();
    let method = field(0);
    let path = field(1);
    let authorization = field(3).replace("TOKEN", token);
    let mut request = Request::builder()
        .method(&*method)
        .uri(&path)
        .header("host", "localhost");
    if !authorization.is_empty() {
        request = request.header("authorization", authorization);
    }
    let sent = send(
        endpoint,
        request
            .body(Full::new(Bytes::from(field(2))))
            .expect("a valid request"),
    );
    if case.status == 0 {
        return match timeout(SILENT_FOR, sent).await {
            Err(_) => (0, String::new(), "TimeoutError".to_owned()),
            Ok(response) => (
                response.status().as_u16(),
                String::new(),
                "a response".to_owned(),
            ),
        };
    }
    let response = sent.await;
    let status = response.status().as_u16();
    let content_type = response.headers().get(CONTENT_TYPE).cloned();
    let content_type = content_type.map_or(String::new(), |kind| {
        kind.to_str().expect("ASCII").to_owned()
    });
    // Streams stay open after the expected responses.
    let messages = serde_json::from_str::<Vec<Value>>(&case.body)
        .map_or(usize::MAX, |messages| messages.len());
    let mut text = String::new();
    let mut body = response.into_body();
    let is_stream = ["/v3/watch", "/v3/election/observe"].contains(&&*path);
    while !is_stream || text.lines().count() < messages {
        let Some(frame) = timeout(DEADLINE, body.frame())
            .await
            .expect("the rest in time")
        else {
            break;
        };
        text += std::str::from_utf8(&frame.expect("a complete body").into_data().expect("data"))
            .expect("UTF-8");
    }
    if let Some(found) = TOKEN.captures(&text) {
        found[1].clone_into(token);
    }
    (
        status,
        content_type
            .split(';')
            .next()
            .expect("a first part")
            .to_owned(),
        normalize(&text, &path),
    )
}

static TOKEN: LazyLock<Regex> = LazyLock::new(|| pattern(r#""token": ?"([^"]*)""#));
static RULES: LazyLock<Vec<(Regex, &str)>> = LazyLock::new(|| {
    let numbers = "cluster_id|member_id|raft_term|leader|raftIndex|raftAppliedIndex|raftTerm|dbSize|dbSizeInUse|dbSizeQuota|hash|memberID";
    vec![
        (
            pattern(&format!(r#""({numbers})": "?\d+"?"#)),
            r#""$1": "N""#,
        ),
        (pattern(r#""token": "[^"]*""#), r#""token": "some""#),
        (pattern(r#""ID": "\d{12,}""#), r#""ID": "N""#),
        (pattern(r#""TTL": "49\d\d""#), r#""TTL": "N""#),
        (pattern(r"127\.0\.0\.1:\d\d+"), "127.0.0.1:PORT"),
    ]
});

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a valid pattern")
}

/// Formats a body as the recording does: its JSON messages as a list with spaces, with
/// placeholders.
fn normalize(text: &str, path: &str) -> String {
    if path.starts_with("/debug") {
        return if text.is_empty() {
            String::new()
        } else {
            "(some)".to_owned()
        };
    }
    let messages: Result<Vec<Value>, _> = text
        .lines()
        .filter(|line| !line.trim().is_empty())
        .map(serde_json::from_str)
        .collect();
    let Ok(mut messages) = messages else {
        let mut lines: Vec<&str> = text.lines().collect();
        lines.sort_unstable();
        return lines.join("\n");
    };
    for message in &mut messages {
        // The error text for malformed JSON may differ.
        let is_ours = message["message"].as_str().is_some_and(|text| {
            !["etcdserver", "auth", "mvcc"]
                .iter()
                .any(|start| text.starts_with(start))
        });
        if message["code"] == 3 && is_ours {
            message["message"] = "(about the JSON)".into();
        }
    }
    RULES
        .iter()
        .fold(spaced(&Value::Array(messages)), |text, (pattern, by)| {
            pattern.replace_all(&text, *by).into_owned()
        })
}

/// Writes JSON with a space after each comma and colon.
fn spaced(value: &Value) -> String {
    match value {
        Value::Array(items) => format!(
            "[{}]",
            items.iter().map(spaced).collect::<Vec<_>>().join(", ")
        ),
        Value::Object(fields) => {
            let fields: Vec<_> = fields
                .iter()
                .map(|(name, value)| format!("{}: {}", Value::from(name.as_str()), spaced(value)))
                .collect();
            format!("{{{}}}", fields.join(", "))
        }
        value => value.to_string(),
    }
}
