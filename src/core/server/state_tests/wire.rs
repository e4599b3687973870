//! Converts commands and replies of the store to the messages that the model uses.

use prost::Message;
use quorate_api::kv::encoding::encode_copied;
use quorate_proto::{
    etcdserverpb::{self as wire, LeaseGrantResponse, LeaseRevokeResponse, ResponseHeader},
    mvccpb::{Event, KeyValue, event::EventType},
};
use quorate_state::{
    apply::{Command, OpReply, RangeReply, Reply},
    mvcc::{ChangeKind, RangeResult, RevisionChanges},
    refusal::Refusal,
};
use quorate_verify::history::{Answer, Call};

use crate::api_error::ApiError;

/// The call that a client would make for this command. `None` for commands that only members send.
pub(crate) fn call(command: &Command) -> Option<Call> {
    Some(match command.clone() {
        Command::Put(request) => Call::Put(request),
        Command::DeleteRange(request) => Call::DeleteRange(request),
        Command::Txn(request) => Call::Txn(request),
        Command::Compact(request) => Call::Compact(request),
        Command::LeaseGrant(request) => Call::LeaseGrant(request),
        Command::LeaseRevoke(request) => Call::LeaseRevoke(request),
        _ => return None,
    })
}

#[expect(clippy::unnecessary_wraps, reason = "as messages have it")]
fn header(revision: i64) -> Option<ResponseHeader> {
    Some(ResponseHeader {
        revision,
        ..ResponseHeader::default()
    })
}

/// Encodes a reply, and checks that the generated message has the same bytes.
fn read<T: Message + Default>(reply: OpReply) -> T {
    let encoded = encode_copied(header(reply.revision()).as_ref(), reply);
    let message = T::decode(encoded.as_slice()).unwrap();
    assert_eq!(message.encode_to_vec(), encoded);
    message
}

/// The answer to a call.
pub(crate) fn answer(call: &Call, outcome: Result<Reply, Refusal>) -> Result<Answer, &'static str> {
    let reply = outcome.map_err(|refusal| ApiError::from(refusal).code_and_text().1)?;
    Ok(match (call, reply) {
        (Call::Put(_), Reply::Op(reply @ OpReply::Put(_))) => Answer::Put(read(reply)),
        (Call::DeleteRange(_), Reply::Op(reply @ OpReply::Delete(_))) => {
            Answer::DeleteRange(read(reply))
        }
        (Call::Txn(_), Reply::Op(reply @ OpReply::Txn(_))) => Answer::Txn(read(reply)),
        (Call::Compact(_), Reply::Compacted { revision }) => {
            Answer::Compact(wire::CompactionResponse {
                header: header(revision),
            })
        }
        (
            Call::LeaseGrant(_),
            Reply::LeaseGranted {
                revision,
                id,
                ttl_secs,
            },
        ) => Answer::LeaseGrant(LeaseGrantResponse {
            header: header(revision),
            id,
            ttl: ttl_secs,
            error: String::new(),
        }),
        (Call::LeaseRevoke(_), Reply::LeaseRevoked { revision, .. }) => {
            Answer::LeaseRevoke(LeaseRevokeResponse {
                header: header(revision),
            })
        }
        (call, reply) => panic!("{reply:?} does not answer {call:?}"),
    })
}

pub(crate) fn range(found: RangeResult, current: i64) -> wire::RangeResponse {
    let reply = RangeReply {
        revision: current,
        kvs: found.kvs,
        more: found.more,
        count: found.count,
    };
    read(OpReply::Range(reply))
}

pub(crate) fn events(changes: &RevisionChanges) -> Vec<Event> {
    let event = |kind: ChangeKind, record: &[u8], creates: bool| {
        let kv = KeyValue::decode(record).unwrap();
        // Like etcd, this goes by revisions: a key put twice in one transaction counts as created
        // twice.
        let is_new = kind == ChangeKind::Put && kv.create_revision == changes.revision;
        assert_eq!(creates, is_new, "{kv:?} at {}", changes.revision);
        let kind = if kind == ChangeKind::Put {
            EventType::Put
        } else {
            EventType::Delete
        };
        Event {
            r#type: kind.into(),
            kv: Some(kv),
            prev_kv: None,
        }
    };
    changes
        .changes
        .iter()
        .map(|change| event(change.kind, &change.record, change.creates))
        .collect()
}
