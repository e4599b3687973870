//! Tests of the encoding of proposals.

use quorate_proto::etcdserverpb::{
    AuthRoleAddRequest, CompactionRequest, Compare, DeleteRangeRequest, InternalRaftRequest,
    LeaseCheckpoint, LeaseCheckpointRequest, LeaseRevokeRequest, MemberUpdateRequest, PutRequest,
    RequestOp, TxnRequest, request_op::Request,
};
use quorate_testing::mangle::never_panics;

use super::*;
use crate::auth::AuthCommand;

fn stamp() -> Stamp {
    Stamp {
        millis: 1_800_000_000_000,
        requester: crate::history::encoded_requester("u", "node-1", "10.0.0.7"),
        is_undo: true,
    }
}

#[test]
fn the_encoding_is_that_of_the_internal_raft_request() {
    let put = PutRequest {
        key: "k".into(),
        value: "v".into(),
        lease: 5,
        ..PutRequest::default()
    };
    let author = Author {
        user: "u".into(),
        revision: 7,
    };
    let proposal = Proposal {
        id: u64::MAX,
        author,
        command: Command::Put(put.clone()),
        memory_limit: MemoryLimit::NONE,
        origin: Some(stamp()),
    };
    let bytes = proposal.encode();
    let theirs = InternalRaftRequest::decode(bytes.clone()).unwrap();
    let header = theirs.header.unwrap();
    assert_eq!(
        (header.id, header.username.as_str(), header.auth_revision),
        (u64::MAX, "u", 7)
    );
    assert_eq!(theirs.put.unwrap(), put);
    assert_eq!(Proposal::id_of(&bytes), Some(u64::MAX));
    assert_eq!(Proposal::decode(bytes).unwrap(), proposal);
}

#[test]
fn headers_of_any_length_leave_no_gap() {
    for id in (0..64).map(|bit| 1 << bit).chain([0]) {
        for name_bytes in 0..130 {
            let author = Author {
                user: "u".repeat(name_bytes),
                revision: 7,
            };
            let proposal = Proposal {
                id,
                author,
                command: Command::LeaseRevoke(LeaseRevokeRequest { id: 5 }),
                memory_limit: MemoryLimit::of_bytes(id as usize),
                origin: None,
            };
            assert_eq!(Proposal::decode(proposal.encode()).unwrap(), proposal);
        }
    }
}

#[test]
fn unknown_operations_are_not_skipped() {
    // An empty field 15.
    assert!(Proposal::decode(Bytes::from_static(&[0x7a, 0])).is_err());
    assert!(Proposal::decode(Bytes::from_static(&[0xa2, 0x06, 0x7f])).is_err());
}

/// A decoded proposal must be equal after it is encoded and decoded again.
#[test]
fn mangled_entries_never_panic() {
    let range = RequestOp {
        request: Some(Request::RequestDeleteRange(DeleteRangeRequest::default())),
    };
    let txn = TxnRequest {
        compare: vec![Compare {
            key: "k".into(),
            ..Compare::default()
        }],
        success: vec![range],
        failure: vec![],
    };
    let lease = LeaseCheckpoint {
        id: 7,
        remaining_ttl: 60,
    };
    let good: Vec<_> = [
        Command::Put(PutRequest {
            key: "k".into(),
            value: "v".into(),
            lease: 5,
            ..PutRequest::default()
        }),
        Command::Txn(txn),
        Command::Compact(CompactionRequest {
            revision: 9,
            physical: true,
        }),
        Command::LeaseCheckpoint(LeaseCheckpointRequest {
            checkpoints: vec![lease; 3],
        }),
        Command::MemberUpdate(MemberUpdateRequest {
            id: 3,
            peer_ur_ls: vec!["http://a:1".into()],
        }),
        Command::Auth(AuthCommand::RoleAdd(AuthRoleAddRequest {
            name: "r".into(),
        })),
    ]
    .into_iter()
    .map(|command| {
        Proposal {
            id: 1,
            author: Author {
                user: "u".into(),
                revision: 2,
            },
            command,
            memory_limit: MemoryLimit::of_bytes(1 << 30),
            origin: Some(stamp()),
        }
        .encode()
        .to_vec()
    })
    .collect();
    never_panics(&good, |bytes| {
        Proposal::decode_if_about_leases_or_users(&Bytes::copy_from_slice(bytes));
        if let Ok(proposal) = Proposal::decode(Bytes::copy_from_slice(bytes)) {
            assert_eq!(Proposal::decode(proposal.encode()).unwrap(), proposal);
        }
    });
}
