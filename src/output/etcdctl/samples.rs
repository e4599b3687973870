//! Sample replies for the tests of the printers.

use quorate_proto::{
    etcdserverpb::*,
    mvccpb::{Event, KeyValue, event::EventType},
};

use super::{
    columns::Health,
    reply::{Printer, Reply},
};
use crate::PrintError;

/// The output of a printer.
pub(crate) fn printed(printer: &dyn Printer, reply: Reply<'_>) -> String {
    let mut out = Vec::new();
    printer.print(&mut out, reply).unwrap();
    String::from_utf8(out).unwrap()
}

/// The error of a printer that cannot print a reply.
pub(crate) fn refused(printer: &dyn Printer, reply: Reply<'_>) -> String {
    let mut out = Vec::new();
    let error = printer.print(&mut out, reply).unwrap_err();
    assert!(matches!(error, PrintError::Unsupported(_)) && out.is_empty());
    error.to_string()
}

#[expect(
    clippy::unnecessary_wraps,
    reason = "the fields of replies are optional"
)]
pub(crate) fn header() -> Option<ResponseHeader> {
    Some(ResponseHeader {
        cluster_id: 1,
        member_id: 42,
        revision: 7,
        raft_term: 2,
    })
}

pub(crate) fn kv() -> KeyValue {
    KeyValue {
        key: "foo".into(),
        create_revision: 2,
        mod_revision: 3,
        version: 2,
        value: "bar".into(),
        lease: 255,
    }
}

pub(crate) fn put() -> PutResponse {
    PutResponse {
        header: header(),
        prev_kv: Some(kv()),
    }
}

pub(crate) fn range() -> RangeResponse {
    RangeResponse {
        header: header(),
        kvs: vec![kv()],
        more: true,
        count: 3,
    }
}

pub(crate) fn del() -> DeleteRangeResponse {
    DeleteRangeResponse {
        header: header(),
        deleted: 1,
        prev_kvs: vec![kv()],
    }
}

pub(crate) fn txn() -> TxnResponse {
    use response_op::Response;
    let inner = Some(ResponseHeader {
        revision: 7,
        ..Default::default()
    });
    let responses = [
        Response::ResponsePut(PutResponse {
            header: inner,
            ..put()
        }),
        Response::ResponseRange(RangeResponse {
            header: inner,
            ..range()
        }),
        Response::ResponseDeleteRange(DeleteRangeResponse {
            header: inner,
            ..del()
        }),
        Response::ResponseTxn(TxnResponse {
            header: inner,
            succeeded: false,
            responses: Vec::new(),
        }),
    ];
    let responses = responses
        .map(|response| ResponseOp {
            response: Some(response),
        })
        .into();
    TxnResponse {
        header: header(),
        succeeded: true,
        responses,
    }
}

pub(crate) fn watch() -> WatchResponse {
    let gone = KeyValue {
        key: "foo".into(),
        mod_revision: 4,
        ..Default::default()
    };
    let put = Event {
        r#type: EventType::Put.into(),
        kv: Some(kv()),
        prev_kv: None,
    };
    let delete = Event {
        r#type: EventType::Delete.into(),
        kv: Some(gone),
        prev_kv: Some(kv()),
    };
    WatchResponse {
        header: header(),
        events: vec![put, delete],
        ..Default::default()
    }
}

pub(crate) fn grant() -> LeaseGrantResponse {
    LeaseGrantResponse {
        header: header(),
        id: 255,
        ttl: 60,
        error: String::new(),
    }
}

pub(crate) fn keep_alive() -> LeaseKeepAliveResponse {
    LeaseKeepAliveResponse {
        header: header(),
        id: 255,
        ttl: 60,
    }
}

pub(crate) fn time_to_live_reply() -> LeaseTimeToLiveResponse {
    LeaseTimeToLiveResponse {
        header: header(),
        id: 255,
        ttl: 59,
        granted_ttl: 60,
        keys: vec!["a".into(), "b".into()],
    }
}

pub(crate) fn leases() -> LeaseLeasesResponse {
    LeaseLeasesResponse {
        header: header(),
        leases: vec![LeaseStatus { id: 255 }],
    }
}

pub(crate) fn member() -> Member {
    Member {
        id: 42,
        name: "m1".to_owned(),
        peer_ur_ls: vec!["http://a:1".to_owned(), "http://b:1".to_owned()],
        client_ur_ls: vec!["http://a:2".to_owned()],
        is_learner: false,
    }
}

pub(crate) fn members() -> MemberListResponse {
    let header = header().map(|header| ResponseHeader {
        revision: 0,
        ..header
    });
    MemberListResponse {
        header,
        members: vec![member()],
    }
}

pub(crate) fn member_added() -> MemberAddResponse {
    let added = Member {
        id: 43,
        peer_ur_ls: vec!["http://c:1".to_owned()],
        is_learner: true,
        ..Default::default()
    };
    MemberAddResponse {
        header: members().header,
        member: Some(added.clone()),
        members: vec![member(), added],
    }
}

pub(crate) fn statuses() -> Vec<(String, StatusResponse)> {
    let status = StatusResponse {
        header: header(),
        version: "3.7.1".to_owned(),
        db_size: 20_480,
        leader: 42,
        raft_index: 43,
        raft_term: 2,
        raft_applied_index: 43,
        errors: vec!["e1".to_owned(), "e2".to_owned()],
        db_size_in_use: 16_384,
        is_learner: false,
        storage_version: "3.7.0".to_owned(),
        db_size_quota: 2_147_483_648,
        downgrade_info: Some(DowngradeInfo {
            enabled: true,
            target_version: "3.6".to_owned(),
        }),
    };
    vec![("a:2".to_owned(), status)]
}

pub(crate) fn hashes() -> Vec<(String, HashKvResponse)> {
    let reply = HashKvResponse {
        header: header(),
        hash: 1_084_519_789,
        compact_revision: -1,
        hash_revision: 7,
    };
    vec![("a:2".to_owned(), reply)]
}

pub(crate) fn health() -> Vec<Health> {
    let good = Health {
        endpoint: "a:2".to_owned(),
        took: "1.5ms".to_owned(),
        error: None,
    };
    let bad = Health {
        endpoint: "b:2".to_owned(),
        took: "2s".to_owned(),
        error: Some("context <deadline> exceeded".to_owned()),
    };
    vec![good, bad]
}

pub(crate) fn alarms() -> AlarmResponse {
    AlarmResponse {
        header: header(),
        alarms: vec![AlarmMember {
            member_id: 42,
            alarm: AlarmType::Nospace.into(),
        }],
    }
}
