//! The replies of etcdctl's commands as rows, for `--output`.

use console::Color;
use quorate_proto::{
    etcdserverpb::{Member, ResponseHeader, StatusResponse, TxnResponse, response_op::Response},
    mvccpb::{Event, KeyValue, event::EventType},
};
use serde_json::Value;

use crate::{
    cell::{Cell, Row},
    etcdctl::{AuthReply, Reply, initial_cluster},
    lossless::lossless,
    row,
};

/// Whether a terminal shows the reply as a table by default.
pub fn is_list(reply: Reply<'_>) -> bool {
    use Reply::{Alarm, FileHash, FileStatus, HashKv, Health, MemberList, Status};
    matches!(
        reply,
        MemberList(_) | Health(_) | Status(_) | HashKv(_) | Alarm(_) | FileStatus(_) | FileHash(_)
    )
}

pub fn rows(reply: Reply<'_>) -> Vec<Row<'static>> {
    match reply {
        Reply::Get { reply, .. } => each(&reply.kvs, key_row),
        Reply::Put(reply) => with_keys(
            row!["revision" => revision(&reply.header)],
            reply.prev_kv.as_slice(),
        ),
        Reply::Del(reply) => with_keys(
            row!["deleted" => reply.deleted, "revision" => revision(&reply.header)],
            &reply.prev_kvs,
        ),
        Reply::Txn(reply) => transaction(reply),
        Reply::Watch(reply) => each(&reply.events, event_row),
        Reply::LeaseGrant(reply) => vec![row!["id" => Cell::lease(reply.id), "ttl" => reply.ttl]],
        Reply::LeaseKeepAlive(reply) => {
            vec![row!["id" => Cell::lease(reply.id), "ttl" => reply.ttl]]
        }
        Reply::LeaseRevoke { id, reply } => {
            vec![row!["id" => Cell::lease(id), "revision" => revision(&reply.header)]]
        }
        Reply::LeaseTimeToLive { reply, keys } => vec![row![
            "id" => Cell::lease(reply.id),
            "ttl" => reply.ttl,
            "granted_ttl" => reply.granted_ttl,
            "keys" => keys.then(|| reply.keys.iter().map(|key| lossless(key)).collect::<Value>()),
        ]],
        Reply::LeaseList(reply) => each(&reply.leases, |lease| row!["id" => Cell::lease(lease.id)]),
        Reply::MemberAdd {
            name,
            peer_urls,
            reply,
        }
        | Reply::MemberAwaitingStart {
            name,
            peer_urls,
            reply,
        } => {
            let id = reply.member.as_ref().map_or(0, |member| member.id);
            let cluster = initial_cluster(name, reply);
            vec![row![
                "id" => Cell::member(id),
                "name" => name,
                "peer_urls" => peer_urls,
                "initial_cluster" => cluster,
            ]]
        }
        Reply::MemberUnchanged { id, .. } => {
            vec![row!["id" => Cell::member(id), "result" => "unchanged"]]
        }
        Reply::MemberRemove { id, .. } => {
            vec![row!["id" => Cell::member(id), "result" => "removed"]]
        }
        Reply::MemberUpdate { id, .. } => {
            vec![row!["id" => Cell::member(id), "result" => "updated"]]
        }
        Reply::MemberPromote { id, .. } => {
            vec![row!["id" => Cell::member(id), "result" => "promoted"]]
        }
        Reply::MemberList(reply) => each(&reply.members, member),
        Reply::Health(list) => each(list, |item| {
            row![
                "endpoint" => &*item.endpoint,
                "health" => health_cell(item.error.is_none()),
                "took" => &*item.took,
                "error" => item.error.clone(),
            ]
        }),
        Reply::Status(list) => each(list, |(endpoint, status)| status_row(endpoint, status)),
        Reply::HashKv(list) => each(list, |(endpoint, item)| {
            row![
                "endpoint" => endpoint.as_str(),
                "hash" => item.hash,
                "revision" => Some(item.hash_revision).filter(|known| *known != 0),
            ]
        }),
        Reply::Downgrade { step, reply } => {
            vec![row!["step" => step, "cluster_version" => reply.version.as_str()]]
        }
        Reply::MoveLeader { from, to, .. } => {
            vec![row!["from" => Cell::member(from), "to" => Cell::member(to)]]
        }
        Reply::Alarm(reply) => each(&reply.alarms, |item| {
            row![
                "member" => Cell::member(item.member_id),
                "alarm" => Cell::Coloured(Color::Red, item.alarm().as_str_name().into()),
            ]
        }),
        Reply::FileStatus(item) => vec![row![
            "hash" => format!("{:x}", item.hash),
            "revision" => item.revision,
            "keys" => item.keys,
            "size" => Cell::Size(item.bytes as i64),
            "version" => &*item.version,
        ]],
        Reply::FileHash(item) => {
            vec![row![
                "hash" => item.hash,
                "revision" => item.revision,
                "compact_revision" => item.compact_revision,
            ]]
        }
        Reply::Auth(reply) => auth(reply),
    }
}

/// A key with all its fields.
pub fn key_row(kv: &KeyValue) -> Row<'static> {
    row![
        "key" => Cell::Key(kv.key.clone()),
        "value" => Cell::Value(kv.value.clone()),
        "version" => kv.version,
        "create_revision" => kv.create_revision,
        "mod_revision" => kv.mod_revision,
        "lease" => Cell::lease(kv.lease),
    ]
}

/// The kind of an event.
pub fn event_cell(kind: EventType) -> Cell {
    Cell::Coloured(
        if kind == EventType::Put {
            Color::Green
        } else {
            Color::Red
        },
        kind.as_str_name().into(),
    )
}

fn each<T>(list: &[T], row: fn(&T) -> Row<'static>) -> Vec<Row<'static>> {
    list.iter().map(row).collect()
}

fn revision(header: &Option<ResponseHeader>) -> i64 {
    header.unwrap_or_default().revision
}

/// The health of a member or an endpoint.
pub fn health_cell(is_healthy: bool) -> Cell {
    if is_healthy {
        Cell::Coloured(Color::Green, "healthy".into())
    } else {
        Cell::Coloured(Color::Red, "unhealthy".into())
    }
}

fn value(kv: Option<&KeyValue>) -> Cell {
    kv.map_or(Cell::NULL, |kv| Cell::Value(kv.value.clone()))
}

/// The result of a write, repeated for each previous pair that was requested.
fn with_keys(result: Row<'static>, previous: &[KeyValue]) -> Vec<Row<'static>> {
    if previous.is_empty() {
        return vec![result];
    }
    let row = |kv: &KeyValue| {
        [
            result.clone(),
            row!["key" => Cell::Key(kv.key.clone()), "previous" => value(Some(kv))],
        ]
        .concat()
    };
    previous.iter().map(row).collect()
}

/// An event of a watch.
pub fn event_row(event: &Event) -> Row<'static> {
    let kv = event.kv.clone().unwrap_or_default();
    row![
        "revision" => kv.mod_revision,
        "event" => event_cell(event.r#type()),
        "key" => Cell::Key(kv.key.clone()),
        "value" => value((event.r#type() == EventType::Put).then_some(&kv)),
        "previous" => value(event.prev_kv.as_ref()),
    ]
}

fn member(member: &Member) -> Row<'static> {
    let status = match member {
        _ if member.name.is_empty() => Cell::Coloured(Color::Red, "unstarted".into()),
        _ if member.is_learner => Cell::Coloured(Color::Magenta, "learner".into()),
        _ => "voter".into(),
    };
    row![
        "id" => Cell::member(member.id),
        "name" => &*member.name,
        "status" => status,
        "peer_urls" => member.peer_ur_ls.clone(),
        "client_urls" => member.client_ur_ls.clone(),
    ]
}

/// One row for each returned key, at least one for each operation, and at least one in all.
fn transaction(reply: &TxnResponse) -> Vec<Row<'static>> {
    let row = |operation: Option<&str>, count: i64, kv: Option<&KeyValue>| {
        row![
            "succeeded" => reply.succeeded,
            "revision" => revision(&reply.header),
            "operation" => operation,
            "count" => count,
            "key" => kv.map_or(Cell::NULL, |kv| Cell::Key(kv.key.clone())),
            "value" => value(kv),
        ]
    };
    let mut rows = Vec::new();
    for response in reply.responses.iter().filter_map(|op| op.response.as_ref()) {
        let (operation, count, kvs) = match response {
            Response::ResponseRange(reply) => ("get", reply.count, &reply.kvs[..]),
            Response::ResponsePut(reply) => ("put", 1, reply.prev_kv.as_slice()),
            Response::ResponseDeleteRange(reply) => ("del", reply.deleted, &reply.prev_kvs[..]),
            Response::ResponseTxn(reply) => {
                rows.extend(transaction(reply));
                continue;
            }
        };
        if kvs.is_empty() {
            rows.push(row(Some(operation), count, None));
        }
        for kv in kvs {
            rows.push(row(Some(operation), count, Some(kv)));
        }
    }
    if rows.is_empty() {
        vec![row(None, 0, None)]
    } else {
        rows
    }
}

fn auth(reply: AuthReply<'_>) -> Vec<Row<'static>> {
    match reply {
        AuthReply::Done { text, .. } => vec![row!["result" => text]],
        AuthReply::Role { name, reply } => {
            let rows = reply.perm.iter().map(|held| {
                row![
                    "role" => name,
                    "permission" => held.perm_type().as_str_name().to_lowercase(),
                    "key" => Cell::Key(held.key.clone()),
                    "range_end" => Cell::Key(held.range_end.clone()),
                ]
            });
            rows.collect()
        }
        AuthReply::Roles(reply) => each(&reply.roles, |role| row!["role" => role.as_str()]),
        AuthReply::User { name, reply } => {
            vec![row!["user" => name, "roles" => reply.roles.clone()]]
        }
        AuthReply::Users(reply) => each(&reply.users, |user| row!["user" => user.as_str()]),
        AuthReply::Status(reply) => {
            vec![row!["enabled" => reply.enabled, "auth_revision" => reply.auth_revision]]
        }
    }
}

fn status_row(endpoint: &str, status: &StatusResponse) -> Row<'static> {
    let id = status.header.unwrap_or_default().member_id;
    let role = match status.leader {
        0 => Cell::Coloured(Color::Red, "no leader".into()),
        leader if leader == id => Cell::Coloured(Color::Green, "leader".into()),
        _ if status.is_learner => "learner".into(),
        _ => "follower".into(),
    };
    // Before 3.6, etcd does not report its space quota.
    let quota = if status.db_size_quota == 0 {
        Cell::NULL
    } else {
        Cell::Size(status.db_size_quota)
    };
    let downgrade = status
        .downgrade_info
        .clone()
        .filter(|info| info.enabled)
        .map(|info| info.target_version);
    row![
        "endpoint" => endpoint,
        "id" => Cell::member(id),
        "role" => role,
        "version" => &*status.version,
        "storage" => &*status.storage_version,
        "db_size" => Cell::Size(status.db_size),
        "in_use" => Cell::Size(status.db_size_in_use),
        "quota" => quota,
        "revision" => revision(&status.header),
        "term" => status.raft_term,
        "index" => status.raft_index,
        "applied" => status.raft_applied_index,
        "downgrade" => downgrade,
        "errors" => status.errors.clone(),
    ]
}
