//! Each line of `data/v2/etcd-3.4.23.jsonl` is a request with the response of etcd 3.4.23. All are
//! sent in order to one new server.
//!
//! `@5` stands for the index at the start of the section plus 5. Dates, ids and counters are
//! replaced by placeholders. `createdIndex` is not compared.

use std::{sync::LazyLock, time::Duration};

use futures_util::{StreamExt, stream};
use http::{Response, response::Parts};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use regex::{Captures, Regex};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{Client, FORM};
use crate::common::{Cluster, DEADLINE};

const RECORDING: &str = include_str!("../data/v2/etcd-3.4.23.jsonl");
/// Time in which an open wait must stay silent.
const SILENT_FOR: Duration = Duration::from_millis(100);
const INDEX: &str = "X-Etcd-Index";

#[tokio::test]
async fn responses_match_the_recording() {
    let cluster = Cluster::start(1, &["--bcrypt-cost=4", "--cors=*"]).await;
    let mut replay = Replay {
        client: Client::of(&cluster.members[0]),
        base: 0,
    };
    let mut section = Value::Null;
    let mut differences = Vec::new();
    // Unlike in etcd, guests begin without permissions.
    let is_shared = |line: &&str| !line.contains("by+a+guest");
    for line in RECORDING.lines().filter(is_shared) {
        let mut expected: Value = serde_json::from_str(line).unwrap();
        if section != expected["section"] {
            section = expected["section"].clone();
            replay.base = replay.send(&json!(["GET", "/v2/keys"])).await.headers()[INDEX]
                .to_str()
                .unwrap()
                .parse()
                .unwrap();
        }
        let mut actual = replay.run(&expected).await;
        [&mut actual, &mut expected]
            .into_iter()
            .for_each(remove_variable_fields);
        if actual != expected {
            differences.push(format!("is       {actual}\nexpected {expected}"));
        }
    }
    assert!(
        differences.is_empty(),
        "{} cases differ:\n{}",
        differences.len(),
        differences.join("\n")
    );
}

struct Replay {
    client: Client,
    /// The index at the start of the section.
    base: i64,
}

impl Replay {
    /// Runs a recorded case. Returns it with the response of this server.
    async fn run(&self, recorded: &Value) -> Value {
        let case = &recorded["case"];
        let mut actual = recorded.clone();
        let repeats = stream::iter(1..case[3]["times"].as_u64().unwrap_or(1));
        repeats
            .for_each_concurrent(32, async |_| drop(self.send(case).await))
            .await;
        let (head, body) = self.send(case).await.into_parts();
        for (at, next) in case[3]["then"].as_array().into_iter().flatten().enumerate() {
            actual["then"][at] = self.send(next).await.status().as_u16().into();
        }
        let text = read_body(body, recorded).await;
        let lines: Result<Vec<Value>, _> = text.lines().map(serde_json::from_str).collect();
        actual["body"] = self.normalize("", lines.map_or(text.into(), Value::Array));
        actual["status"] = head.status.as_u16().into();
        actual["type"] = head
            .headers
            .get("content-type")
            .map_or("", |kind| kind.to_str().unwrap())
            .split(';')
            .next()
            .into();
        actual["headers"] = self.headers(&head, case[0] == "OPTIONS");
        if actual["body"][0]["action"] == "expire" {
            // On a slow machine, the node expires before the wait begins.
            actual["headers"][INDEX] = recorded["headers"][INDEX].clone();
        }
        actual
    }

    async fn send(&self, case: &Value) -> Response<Incoming> {
        static RELATIVE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"@(\d+)").unwrap());
        let absolute =
            |found: &Captures| (self.base + found[1].parse::<i64>().unwrap()).to_string();
        let field =
            |at: usize| RELATIVE.replace_all(case[at].as_str().unwrap_or_default(), absolute);
        let client = Client {
            login: case[3]["auth"].as_str().map(str::to_owned),
            ..self.client.clone()
        };
        client
            .send(
                &field(0),
                &field(1),
                case[3]["type"].as_str().unwrap_or(FORM),
                &field(2),
            )
            .await
    }

    fn headers(&self, head: &Parts, is_options: bool) -> Value {
        let names = [
            INDEX,
            "X-Etcd-Cluster-Id",
            "X-Raft-Index",
            "X-Raft-Term",
            "Allow",
            "Location",
        ];
        let mut headers = json!({});
        for name in names
            .into_iter()
            .chain(is_options.then_some("Access-Control-Allow-Methods"))
        {
            let Some(value) = head.headers.get(name).map(|value| value.to_str().unwrap()) else {
                continue;
            };
            headers[name] = match name {
                INDEX => self.relative(value).into(),
                _ if name.starts_with("X-") => "some".into(),
                _ => value.into(),
            };
        }
        headers
    }

    fn relative(&self, index: &str) -> String {
        if index == "0" {
            index.to_owned()
        } else {
            format!("@{}", index.parse::<i64>().unwrap() - self.base)
        }
    }

    /// Inserts the placeholders of the recording into the value of the field `name`.
    fn normalize(&self, name: &str, value: Value) -> Value {
        let varying = [
            "name",
            "uptime",
            "etcdserver",
            "etcdcluster",
            "Success",
            "Fail",
            "Count",
            "Cnt",
            "watchers",
        ];
        match value {
            Value::Object(mut fields) => {
                if fields.get("errorCode") == Some(&json!(210)) {
                    fields["cause"] = "(the library's own words)".into();
                }
                fields
                    .into_iter()
                    .map(|(name, value)| (name.clone(), self.normalize(&name, value)))
                    .collect()
            }
            Value::Array(items) => items
                .into_iter()
                .map(|item| self.normalize(name, item))
                .collect(),
            _ if ["modifiedIndex", "index"].contains(&name) => {
                self.relative(&value.to_string()).into()
            }
            _ if varying.iter().any(|end| name.ends_with(end)) => "N".into(),
            Value::String(text) if name != "value" => self.normalize_text(&text).into(),
            value => value,
        }
    }

    fn normalize_text(&self, text: &str) -> String {
        static PATTERNS: LazyLock<[Regex; 5]> = LazyLock::new(|| {
            [
                r"\[(\d+)( != |/)(\d+)\]",
                r"\d{20}",
                r"^\d{4}-\d\d-\d\dT[\d:.]+Z$",
                r"^[0-9a-f]{8,16}$",
                r"127\.0\.0\.1:\d+",
            ]
            .map(|pattern| Regex::new(pattern).unwrap())
        });
        let [pair, in_order, date, id, address] = &*PATTERNS;
        let text = pair.replace(text, |found: &Captures| {
            format!(
                "[{}{}{}]",
                self.relative(&found[1]),
                &found[2],
                self.relative(&found[3])
            )
        });
        let text = in_order.replace(&text, |found: &Captures| self.relative(&found[0]));
        address
            .replace(&id.replace(&date.replace(&text, "DATE"), "ID"), "HOST:PORT")
            .into_owned()
    }
}

/// Reads a body to its end. A wait that stays open is read until it is silent.
async fn read_body(mut body: Incoming, recorded: &Value) -> String {
    let mut text = String::new();
    loop {
        let is_complete = recorded["open"] == true
            && text.lines().count() >= recorded["body"].as_array().unwrap().len();
        match timeout(
            if is_complete { SILENT_FOR } else { DEADLINE },
            body.frame(),
        )
        .await
        {
            Ok(Some(frame)) => {
                text += str::from_utf8(&frame.unwrap().into_data().unwrap()).unwrap();
            }
            Err(elapsed) if !is_complete => panic!("{elapsed}: {recorded}"),
            _ => return text,
        }
    }
}

/// Removes `createdIndex`, and rounds TTLs to hundreds, because a slow machine lowers them.
/// `storage` is in `/version` since etcd 3.6.
fn remove_variable_fields(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| name != "createdIndex" && name != "storage");
            let hundreds = (fields
                .remove("ttl")
                .and_then(|ttl| ttl.as_u64())
                .unwrap_or(0)
                + 50)
                / 100;
            fields.extend((hundreds > 0).then(|| ("ttl".to_owned(), (100 * hundreds).into())));
            fields.values_mut().for_each(remove_variable_fields);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_variable_fields),
        _ => {}
    }
}
