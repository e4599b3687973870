//! Tests of the descriptions of changes.

use quorate_proto::etcdserverpb::{
    AuthRoleAddRequest, AuthUserAddRequest, DeleteRangeRequest, LeaseRevokeRequest, PutRequest,
    RangeRequest,
};

use super::*;
use crate::apply::{DeleteReply, PutReply, RangeReply};

fn op(request: Request) -> RequestOp {
    RequestOp {
        request: Some(request),
    }
}

fn put(key: &'static str) -> RequestOp {
    op(Request::RequestPut(PutRequest {
        key: key.into(),
        ..Default::default()
    }))
}

fn delete(key: &'static str) -> RequestOp {
    op(Request::RequestDeleteRange(DeleteRangeRequest {
        key: key.into(),
        ..Default::default()
    }))
}

fn json(change: Option<Change>) -> String {
    serde_json::to_string(&change.unwrap()).unwrap()
}

/// Regression: the log reported both branches as applied.
#[test]
fn applied_transaction_lists_only_the_taken_branches() {
    let nested = TxnRequest {
        success: vec![put("not")],
        failure: vec![put("yes")],
        ..Default::default()
    };
    let read = op(Request::RequestRange(RangeRequest {
        key: "r".into(),
        ..Default::default()
    }));
    let txn = TxnRequest {
        success: vec![read, op(Request::RequestTxn(nested)), delete("d")],
        failure: vec![delete("not")],
        ..Default::default()
    };
    let put_reply = OpReply::Put(PutReply {
        revision: 9,
        previous: Default::default(),
    });
    let nested = OpReply::Txn(TxnReply {
        revision: 0,
        succeeded: false,
        replies: vec![put_reply],
    });
    let deleted = OpReply::Delete(DeleteReply {
        revision: 9,
        deleted: 1,
        previous: Default::default(),
    });
    let replies = vec![OpReply::Range(RangeReply::default()), nested, deleted];
    let reply = Reply::Op(OpReply::Txn(TxnReply {
        revision: 9,
        succeeded: true,
        replies,
    }));
    let command = Command::Txn(txn.clone());
    assert_eq!(
        json(Change::done(&command, &reply)),
        r#"{"operation":"txn","ranges":[{"operation":"put","key":"yes"},{"operation":"delete","key":"d"}],"revision":9}"#
    );
    let reply = Reply::Op(OpReply::Txn(TxnReply {
        revision: 8,
        succeeded: false,
        replies: Vec::new(),
    }));
    let failed = Command::Txn(TxnRequest {
        failure: Vec::new(),
        ..txn
    });
    assert_eq!(
        json(Change::done(&failed, &reply)),
        r#"{"operation":"txn","revision":8}"#
    );
    let asked = json(Change::of_command(&command));
    assert_eq!(
        asked.matches("not").count(),
        2,
        "what is refused is told whole: {asked}"
    );
}

#[test]
fn revoked_lease_lists_deleted_keys_and_role_changes_have_an_auth_revision() {
    let revoke = Command::LeaseRevoke(LeaseRevokeRequest { id: 7 });
    let reply = Reply::LeaseRevoked {
        revision: 7,
        keys: ["a", "b"].into_iter().collect(),
    };
    assert_eq!(
        json(Change::done(&revoke, &reply)),
        concat!(
            r#"{"operation":"lease revoke","ranges":[{"operation":"delete","key":"a"},{"operation":"delete","key":"b"}],"#,
            r#""subject":"0000000000000007","revision":7}"#
        )
    );
    let add = Command::Auth(AuthCommand::RoleAdd(AuthRoleAddRequest {
        name: "r".into(),
    }));
    let reply = Reply::UsersChanged {
        revision: 9,
        auth_revision: 5,
    };
    assert_eq!(
        json(Change::done(&add, &reply)),
        r#"{"operation":"role add","subject":"r","auth_revision":5}"#
    );
}

#[test]
fn values_and_passwords_are_not_logged() {
    let put = PutRequest {
        key: "a\0\"".into(),
        value: "secret".into(),
        ..PutRequest::default()
    };
    assert_eq!(
        json(Change::of_command(&Command::Put(put))),
        r#"{"operation":"put","ranges":[{"operation":"put","key":"a\\x00\\\""}]}"#
    );
    let add = AuthUserAddRequest {
        name: "bob".into(),
        hashed_password: "secret".into(),
        ..Default::default()
    };
    let add = Change::of_command(&Command::Auth(AuthCommand::UserAdd(add)));
    assert_eq!(json(add), r#"{"operation":"user add","subject":"bob"}"#);
}

#[test]
fn long_login_names_are_truncated() {
    assert_eq!(Change::login("alice"), Change::of("login", "alice"));
    let long = Change::login(&"ä".repeat(100_000));
    assert_eq!(
        long.subject.as_ref().map(String::len),
        Some(2 * LOGIN_NAME_CHARS_MAX)
    );
    assert_eq!(
        long.detail.as_deref(),
        Some("shortened; the name has 200000 bytes")
    );
}
