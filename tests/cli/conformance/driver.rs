//! Sends generated requests to a server and compares each response with a recording.
//!
//! Responses influence the next requests, through their revisions for example. With a recording,
//! the recorded responses are used for this. So one wrong response does not change all later
//! requests. Without a recording, the server's own responses are used, and the steps become a new
//! recording.

use std::{future::Future, io::Read};

use flate2::read::GzDecoder;
use prost::Message;
use quorate_proto::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, HashKvRequest, LeaseGrantRequest, LeaseKeepAliveRequest,
    LeaseLeasesRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest, PutRequest, RangeRequest,
    RangeResponse, RangeStreamResponse, TxnRequest, WatchCreateRequest, range_request::SortTarget,
};
use serde::Deserialize;
use serde_json::{Value, json};
use tonic::{Request, Response, Status};

use super::{
    draw::Draw,
    normal::{self, AssignedLeases},
};
use crate::common::{Clients, Member};

/// A request with its normalized response.
#[derive(Clone, Debug, Deserialize, PartialEq)]
pub struct Step {
    pub op: String,
    pub req: Value,
    pub ans: Value,
}

/// Reads a compressed recording.
pub fn read_recording(bytes: &[u8]) -> Vec<Step> {
    let mut text = String::new();
    GzDecoder::new(bytes)
        .read_to_string(&mut text)
        .expect("a recording is compressed text");
    text.lines()
        .map(|line| serde_json::from_str(line).expect("each line of a recording is a step"))
        .collect()
}

/// A run against one new server.
pub struct Driver {
    pub draw: Draw,
    pub clients: Clients,
    pub endpoint: String,
    pub assigned_leases: AssignedLeases,
    /// The token for requests, if any.
    pub token: Option<String>,
    /// Compares lists of leases without their order.
    pub sorts_leases: bool,
    /// The steps so far. Without a recording they become one.
    pub steps: Vec<Step>,
    recorded: Option<Vec<Step>>,
    differences: Vec<String>,
}

/// Limits for printed differences.
const SHOWN_CHARS: usize = 1500;
const SHOWN_DIFFERENCES: usize = 10;

impl Driver {
    pub async fn new(seed: i64, member: &Member, recorded: Option<Vec<Step>>) -> Self {
        let clients = Clients::to(&member.endpoint()).await;
        let endpoint = member.endpoint();
        let assigned_leases = AssignedLeases::new();
        let steps = Vec::new();
        let differences = Vec::new();
        let token = None;
        let sorts_leases = false;
        Self {
            draw: Draw::new(seed),
            clients,
            endpoint,
            assigned_leases,
            token,
            sorts_leases,
            steps,
            recorded,
            differences,
        }
    }

    /// Returns the recorded response to step `n`, if there is a recording.
    pub fn expected_at(&self, n: usize) -> Option<&Value> {
        Some(&self.recorded.as_ref()?.get(n)?.ans)
    }

    /// Adds a step and compares it with the recording. Returns the response that influences the
    /// next requests.
    pub fn compare_step(&mut self, op: &str, req: Value, ans: Value) -> Value {
        let step = Step {
            op: op.to_owned(),
            req,
            ans,
        };
        let n = self.steps.len();
        let mut steering = step.ans.clone();
        if let Some(recorded) = &self.recorded {
            let expected = recorded
                .get(n)
                .unwrap_or_else(|| panic!("step {n} ({op}) is not in the recording"));
            assert_eq!(
                (op, &step.req),
                (expected.op.as_str(), &expected.req),
                "step {n}: the generated request differs from the recording"
            );
            steering = expected.ans.clone();
            if step.ans != expected.ans && !is_frozen_hash(expected) {
                self.differences.push(difference(n, &step, &expected.ans));
            }
        }
        self.steps.push(step);
        steering
    }

    /// Sends one request and compares the response. Returns the response that influences the next
    /// requests, or `None` if it is an error.
    pub async fn unary<Q: Message, A: Message>(
        &mut self,
        op: &str,
        names: [&str; 2],
        request: Q,
        call: impl Future<Output = Result<Response<A>, Status>>,
    ) -> Option<Value> {
        let actual = call.await.map(Response::into_inner);
        let req = normal::message(names[0], &request, &self.assigned_leases);
        let ans = match &actual {
            Ok(answer) => normal::message(names[1], answer, &self.assigned_leases),
            Err(status) => normal::refusal(status),
        };
        let steering = self.compare_step(op, req, ans);
        if steering.get("code").is_some() {
            return None;
        }
        self.update_revision(&steering);
        Some(steering)
    }

    /// Adds the token to a request.
    pub fn with_token<Q>(&self, request: Q) -> Request<Q> {
        let mut request = Request::new(request);
        if let Some(token) = &self.token {
            request
                .metadata_mut()
                .insert("token", token.parse().expect("a token is plain text"));
        }
        request
    }

    /// Updates the newest revision from a header.
    fn update_revision(&mut self, answer: &Value) {
        let revision = answer["header"]["revision"]
            .as_str()
            .and_then(|text| text.parse().ok())
            .unwrap_or(0);
        self.draw.revision = self.draw.revision.max(revision);
    }

    /// Ends the run. Panics if there are differences.
    pub fn finish(self, what: &str) -> Vec<Step> {
        if let Some(recorded) = &self.recorded {
            assert_eq!(
                self.steps.len(),
                recorded.len(),
                "{what}: the recording has other steps"
            );
        }
        let count = self.differences.len();
        let shown = self
            .differences
            .iter()
            .take(SHOWN_DIFFERENCES)
            .cloned()
            .collect::<Vec<_>>()
            .join("\n");
        assert_eq!(
            count,
            0,
            "{what}: {count} of {} steps differ\n{shown}",
            self.steps.len()
        );
        self.steps
    }

    pub async fn range(&mut self, request: RangeRequest) {
        let mut kv = self.clients.kv.clone();
        self.unary(
            "Range",
            ["RangeRequest", "RangeResponse"],
            request.clone(),
            kv.range(self.with_token(request)),
        )
        .await;
    }

    pub async fn put(&mut self, request: PutRequest) {
        let mut kv = self.clients.kv.clone();
        self.unary(
            "Put",
            ["PutRequest", "PutResponse"],
            request.clone(),
            kv.put(self.with_token(request)),
        )
        .await;
    }

    pub async fn delete(&mut self, request: DeleteRangeRequest) {
        let mut kv = self.clients.kv.clone();
        let names = ["DeleteRangeRequest", "DeleteRangeResponse"];
        self.unary(
            "DeleteRange",
            names,
            request.clone(),
            kv.delete_range(self.with_token(request)),
        )
        .await;
    }

    pub async fn txn(&mut self, request: TxnRequest) {
        let mut kv = self.clients.kv.clone();
        self.unary(
            "Txn",
            ["TxnRequest", "TxnResponse"],
            request.clone(),
            kv.txn(self.with_token(request)),
        )
        .await;
    }

    pub async fn compact(&mut self, request: CompactionRequest) {
        let mut kv = self.clients.kv.clone();
        if self
            .unary(
                "Compact",
                ["CompactionRequest", "CompactionResponse"],
                request,
                kv.compact(self.with_token(request)),
            )
            .await
            .is_some()
        {
            self.draw.compact = request.revision;
        }
    }

    pub async fn hash_kv(&mut self, revision: i64) {
        let mut maintenance = self.clients.maintenance.clone();
        let request = HashKvRequest { revision };
        self.unary(
            "HashKV",
            ["HashKVRequest", "HashKVResponse"],
            request,
            maintenance.hash_kv(self.with_token(request)),
        )
        .await;
    }

    pub async fn lease_grant(&mut self, id: i64, ttl: i64) {
        let mut lease = self.clients.lease.clone();
        let request = LeaseGrantRequest { id, ttl };
        self.unary(
            "LeaseGrant",
            ["LeaseGrantRequest", "LeaseGrantResponse"],
            request,
            lease.lease_grant(self.with_token(request)),
        )
        .await;
    }

    /// Grants a lease whose id the server chooses. Returns the id, or `None` if the recording has
    /// an error.
    pub async fn lease_grant_assigned(&mut self, ttl: i64) -> Option<i64> {
        let request = LeaseGrantRequest { id: 0, ttl };
        let actual = self
            .clients
            .lease
            .clone()
            .lease_grant(self.with_token(request))
            .await
            .map(Response::into_inner);
        // If only the recording has a lease, an id that no server assigns is used instead.
        let id = actual
            .as_ref()
            .map_or(-1 - self.assigned_leases.len() as i64, |answer| answer.id);
        let name = format!("lease{}", self.assigned_leases.len());
        if actual.is_ok()
            || self
                .expected_at(self.steps.len())
                .is_some_and(|answer| answer.get("code").is_none())
        {
            self.assigned_leases.insert(id, name);
        }
        let granted = self
            .unary(
                "LeaseGrant",
                ["LeaseGrantRequest", "LeaseGrantResponse"],
                request,
                async { actual.map(Response::new) },
            )
            .await;
        granted.map(|_| id)
    }

    pub async fn lease_revoke(&mut self, id: i64) {
        let mut lease = self.clients.lease.clone();
        let request = LeaseRevokeRequest { id };
        self.unary(
            "LeaseRevoke",
            ["LeaseRevokeRequest", "LeaseRevokeResponse"],
            request,
            lease.lease_revoke(self.with_token(request)),
        )
        .await;
    }

    pub async fn lease_time_to_live(&mut self, request: LeaseTimeToLiveRequest) {
        let mut lease = self.clients.lease.clone();
        let names = ["LeaseTimeToLiveRequest", "LeaseTimeToLiveResponse"];
        self.unary(
            "LeaseTimeToLive",
            names,
            request,
            lease.lease_time_to_live(self.with_token(request)),
        )
        .await;
    }

    pub async fn lease_leases(&mut self) {
        let mut lease = self.clients.lease.clone();
        let names = ["LeaseLeasesRequest", "LeaseLeasesResponse"];
        let mut listed = lease
            .lease_leases(self.with_token(LeaseLeasesRequest {}))
            .await;
        if self.sorts_leases
            && let Ok(response) = &mut listed
        {
            response.get_mut().leases.sort_by_key(|lease| lease.id);
        }
        self.unary("LeaseLeases", names, LeaseLeasesRequest {}, async {
            listed
        })
        .await;
    }

    /// Sends one renewal. The recorder ignored the revision of the response.
    pub async fn lease_keep_alive(&mut self, id: i64) {
        let request = LeaseKeepAliveRequest { id };
        let signed = self.with_token(tokio_stream::iter([request]));
        let actual = async {
            let mut stream = self
                .clients
                .lease
                .lease_keep_alive(signed)
                .await?
                .into_inner();
            stream
                .message()
                .await?
                .ok_or_else(|| Status::internal("the stream ended without an answer"))
        }
        .await;
        let ans = match &actual {
            Ok(answer) => normal::message("LeaseKeepAliveResponse", answer, &self.assigned_leases),
            Err(status) => normal::refusal(status),
        };
        let req = normal::message("LeaseKeepAliveRequest", &request, &self.assigned_leases);
        self.compare_step("LeaseKeepAlive", req, ans);
    }

    /// Joins the chunks of a streamed range into one response.
    pub async fn range_stream(&mut self, mut request: RangeRequest) {
        // etcd 3.7.5 loses keys of a stream with a sort target alone, which we refuse.
        if request.sort_order == 0 && request.sort_target() != SortTarget::Key {
            request.sort_target = SortTarget::Key.into();
        }
        let mut kv = self.clients.kv.clone();
        let signed = self.with_token(request.clone());
        let joined = async move {
            let mut stream = kv.range_stream(signed).await?.into_inner();
            let mut all = RangeResponse::default();
            while let Some(RangeStreamResponse { range_response }) = stream.message().await? {
                let Some(chunk) = range_response else {
                    continue;
                };
                all.kvs.extend(chunk.kvs);
                if chunk.header.is_some() {
                    all.header = chunk.header;
                    all.more = chunk.more;
                    all.count = chunk.count;
                }
            }
            Ok(Response::new(all))
        };
        self.unary(
            "RangeStream",
            ["RangeRequest", "RangeResponse"],
            request.clone(),
            joined,
        )
        .await;
    }
}

/// Whether etcd was asked for its current hash, and has answered with that of an earlier compaction
/// at revision 0. Such an answer names no revision. This fault is the only recorded one that Quorate
/// does not repeat; `promises` tests the right answer.
pub fn is_frozen_hash(recorded: &Step) -> bool {
    const HASH_OF_NOTHING: u32 = 1_084_519_789;
    recorded.op == "HashKV"
        && recorded.req.get("revision").is_none()
        && recorded.ans["hash"] == HASH_OF_NOTHING
        && recorded.ans.get("hash_revision").is_none()
}

fn difference(n: usize, step: &Step, expected: &Value) -> String {
    let clip = |value: &Value| {
        value
            .to_string()
            .chars()
            .take(SHOWN_CHARS)
            .collect::<String>()
    };
    let request = clip(&step.req);
    let actual = clip(&step.ans);
    let expected = clip(expected);
    format!(
        "step {n} {}\n  request  {request}\n  got      {actual}\n  expected {expected}",
        step.op
    )
}

/// Converts watch requests to the recorder's JSON format.
pub fn watchers_json(asked: &[WatchCreateRequest]) -> Value {
    use base64::{Engine, prelude::BASE64_STANDARD};
    if asked.is_empty() {
        return Value::Null;
    }
    let one = |request: &WatchCreateRequest| {
        let mut fields = serde_json::Map::new();
        let mut set = |name: &str, is_set: bool, value: Value| {
            is_set.then(|| fields.insert(name.to_owned(), value))
        };
        set(
            "key",
            !request.key.is_empty(),
            json!(BASE64_STANDARD.encode(&request.key)),
        );
        set(
            "range_end",
            !request.range_end.is_empty(),
            json!(BASE64_STANDARD.encode(&request.range_end)),
        );
        set(
            "start_revision",
            request.start_revision != 0,
            json!(request.start_revision),
        );
        set(
            "filters",
            !request.filters.is_empty(),
            json!(request.filters),
        );
        set("prev_kv", request.prev_kv, json!(true));
        set("watch_id", request.watch_id != 0, json!(request.watch_id));
        Value::Object(fields)
    };
    asked.iter().map(one).collect()
}
