//! Calls every method of every service as five kinds of callers, and checks which are refused.
//!
//! The callers: without a token, with an invalid token, a user without roles, a user with a role,
//! and root.
//!
//! The lock and election services are clients of the other services. So they return the same error
//! texts, but, as in etcd, always with the code `Unknown`.

mod calls;

use std::collections::BTreeSet;

use bytes::{Buf, BufMut, Bytes};
use prost::Message;
use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        AuthStatusRequest, HashKvRequest, LeaseGrantRequest, PutRequest, WatchResponse,
    },
};
use tonic::{
    Code, Status, Streaming,
    client::Grpc,
    codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
    transport::Channel,
};

use self::calls::{Access, Call, calls, calls_with_leases_of_other_users, coordination_calls};
use crate::common::{
    Clients, DEADLINE, ServerCommand,
    auth::{BAD_TOKEN, DENIED, NO_USER, cluster, log_in, put, with_token},
    connect,
};

const OBSERVE_CLOSED: &str = "EOF";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Caller {
    Anonymous,
    InvalidToken,
    Bob,
    Alice,
    Root,
}

/// The expected error text; `None` if the caller has access.
fn expected(access: Access, caller: Caller) -> Option<&'static str> {
    match (access, caller) {
        (Access::Nothing, _) => None,
        (_, Caller::InvalidToken) => Some(BAD_TOKEN),
        (Access::ValidToken, _) | (_, Caller::Root) => None,
        (_, Caller::Anonymous) => Some(NO_USER),
        (Access::User, _) | (Access::Role, Caller::Alice) => None,
        (Access::Role | Access::Root, _) => Some(DENIED),
    }
}

#[tokio::test]
async fn every_call_checks_permissions() {
    let all = calls();
    assert_eq!(
        tested_methods(all.iter().chain(&coordination_calls())),
        public_methods(),
        "the test does not call every method"
    );
    check_as_every_caller(&all).await;
}

#[tokio::test]
async fn locks_and_elections_check_key_permissions() {
    let mut all = coordination_calls();
    if !ServerCommand::is_reference_server() {
        all.extend(calls_with_leases_of_other_users());
    }
    check_as_every_caller(&all).await;
}

async fn check_as_every_caller(all: &[Call]) {
    let cluster = cluster(1, &[], &[(Type::Readwrite, "a", "b")]).await;
    let channel = connect(&cluster.members[0].endpoint()).await;
    let mut clients = Clients::over(channel.clone());
    let root = log_in(&mut clients, "root").await;
    for caller in [
        Caller::Anonymous,
        Caller::InvalidToken,
        Caller::Bob,
        Caller::Alice,
        Caller::Root,
    ] {
        let token = match caller {
            Caller::Anonymous => String::new(),
            Caller::InvalidToken => "abcdefghijklmnop.1".into(),
            Caller::Bob => log_in(&mut clients, "bob").await,
            Caller::Alice => log_in(&mut clients, "alice").await,
            Caller::Root => root.clone(),
        };
        ensure_leases(&mut clients, &root).await;
        let before = state(&mut clients, &root).await;
        for Call {
            path,
            request,
            access,
        } in all
        {
            let answer = first_answer(&channel, &token, path, request.clone()).await;
            let actual = access_error(path, answer.as_ref());
            let expected = expected(*access, caller).map(|text| expected_error(path, text));
            if ServerCommand::is_reference_server()
                && expected.is_some()
                && path.ends_with("/Observe")
                && matches!(answer, Ok(None))
            {
                // Another server may end the stream without an error.
                continue;
            }
            assert_eq!(
                actual, expected,
                "{path} as {caller:?}, which needs {access:?}: {answer:?}"
            );
        }
        if matches!(caller, Caller::Anonymous | Caller::InvalidToken) {
            assert_eq!(
                state(&mut clients, &root).await,
                before,
                "{caller:?} changed data"
            );
        }
    }
}

/// Attaches a key to each lease. The leases may exist already.
async fn ensure_leases(clients: &mut Clients, root: &str) {
    for (id, key) in [(7, "a1"), (8, "z1")] {
        match clients
            .lease
            .lease_grant(with_token(root, LeaseGrantRequest { id, ttl: 600 }))
            .await
        {
            Err(status) if status.message() != "etcdserver: lease already exists" => {
                panic!("{status}")
            }
            _ => {}
        }
        clients
            .kv
            .put(with_token(
                root,
                PutRequest {
                    lease: id,
                    ..put(key)
                },
            ))
            .await
            .unwrap();
    }
}

/// Returns the hash of all keys, and the auth revision.
async fn state(clients: &mut Clients, root: &str) -> (u32, u64) {
    let hash = clients
        .maintenance
        .hash_kv(with_token(root, HashKvRequest { revision: 0 }))
        .await
        .unwrap()
        .into_inner()
        .hash;
    let status = clients
        .auth
        .auth_status(with_token(root, AuthStatusRequest {}))
        .await
        .unwrap()
        .into_inner();
    (hash, status.auth_revision)
}

/// The code and text with which a call reports an access error.
fn expected_error(path: &str, text: &str) -> (Code, String) {
    // `Observe` returns the same text for every error.
    let text = if path.ends_with("/Observe") {
        OBSERVE_CLOSED
    } else {
        text
    };
    let code = match text {
        _ if is_coordination(path) => Code::Unknown,
        // A watch is cancelled by a response, which has no code.
        _ if path.ends_with("/Watch") => Code::Ok,
        DENIED => Code::PermissionDenied,
        NO_USER => Code::InvalidArgument,
        _ => Code::Unauthenticated,
    };
    (code, text.to_owned())
}

fn is_coordination(path: &str) -> bool {
    path.starts_with("/v3lockpb.") || path.starts_with("/v3electionpb.")
}

/// Returns the access error of a call. Other errors mean that the caller had access.
fn access_error(path: &str, answer: Result<&Option<Bytes>, &Status>) -> Option<(Code, String)> {
    let (code, text) = match answer {
        Err(status) => (status.code(), status.message().to_owned()),
        Ok(Some(message)) if path.ends_with("/Watch") => {
            let response = WatchResponse::decode(message.clone()).unwrap();
            (
                Code::Ok,
                response
                    .cancel_reason
                    .rsplit_once(" desc = ")
                    .map_or_default(|(_, text)| text.to_owned()),
            )
        }
        Ok(_) => return None,
    };
    let is_access_error = [DENIED, NO_USER, BAD_TOKEN].contains(&text.as_str())
        || (path.ends_with("/Observe") && text == OBSERVE_CLOSED);
    is_access_error.then_some((code, text))
}

fn tested_methods<'c>(calls: impl Iterator<Item = &'c Call>) -> BTreeSet<String> {
    // The health service has no descriptor in our files.
    calls
        .map(|call| call.path.to_owned())
        .filter(|path| !path.starts_with("/grpc.health.v1."))
        .collect()
}

/// The methods of all public services, from their descriptors.
fn public_methods() -> BTreeSet<String> {
    let set = prost_types::FileDescriptorSet::decode(quorate_proto::PUBLIC_DESCRIPTORS).unwrap();
    let mut methods = BTreeSet::new();
    for file in &set.file {
        for service in &file.service {
            let method = |method: &str| format!("/{}.{}/{method}", file.package(), service.name());
            methods.extend(
                service
                    .method
                    .iter()
                    .map(|described| method(described.name())),
            );
        }
    }
    methods
}

/// Sends one request and returns the first response. A unary call is sent as a stream with one
/// message.
async fn first_answer(
    channel: &Channel,
    token: &str,
    path: &'static str,
    request: Bytes,
) -> Result<Option<Bytes>, Status> {
    let mut grpc = Grpc::new(channel.clone());
    grpc.ready().await.expect("the member serves");
    // Some streaming calls respond only while the request stream is open.
    let (sender, requests) = tokio::sync::mpsc::channel(1);
    sender.send(request).await.unwrap();
    let stays_open = path.ends_with("/Watch") || path.ends_with("/LeaseKeepAlive");
    let _open = stays_open.then_some(sender);
    let requests = tokio_stream::wrappers::ReceiverStream::new(requests);
    let answer = async {
        let mut answers: Streaming<Bytes> = grpc
            .streaming(
                with_token(token, requests),
                http::uri::PathAndQuery::from_static(path),
                BytesCodec,
            )
            .await?
            .into_inner();
        answers.message().await
    };
    tokio::time::timeout(DEADLINE, answer)
        .await
        .unwrap_or_else(|_| panic!("no response from {path}"))
}

/// A codec that passes messages as bytes.
#[derive(Clone, Copy, Default)]
struct BytesCodec;

impl Codec for BytesCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for BytesCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(item);
        Ok(())
    }
}

impl Decoder for BytesCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(from.copy_to_bytes(from.remaining())))
    }
}
