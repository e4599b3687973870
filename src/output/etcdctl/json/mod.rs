//! `json`: one line, in the form that Go's encoder gives etcd's structures.
//!
//! - Most replies are written as their protocol message, by [`plain`]. Zero values are left
//!   out, byte strings are base64, 64-bit integers and enums are numbers.
//! - Replies about leases and watches use the names of the Go client library.
//! - With `--hex`, ids are hexadecimal strings, but only in replies about members.
//! - `<`, `>` and `&` are escaped.

mod encode;
mod view;

use std::io::Write;

use encode::plain;
use quorate_proto::json::{MessageType, Style};
use serde_json::json;
pub(crate) use view::Json;
use view::{Grant, HashKv, Health, Lease, Status, TimeToLive, Txn, Watch};

use super::{
    auth,
    reply::{Printer, Reply},
};
use crate::PrintError;

impl Printer for Json {
    fn print(&self, out: &mut dyn Write, reply: Reply<'_>) -> Result<(), PrintError> {
        match reply {
            Reply::Put(reply) => encode::line(out, &plain(reply)),
            Reply::Get { reply, .. } => encode::line(out, &plain(reply)),
            Reply::Del(reply) => encode::line(out, &plain(reply)),
            Reply::Txn(reply) => encode::line(out, &Txn::of(reply)),
            Reply::Watch(reply) => encode::line(out, &Watch::of(reply)),
            Reply::LeaseGrant(reply) => {
                let grant = Grant {
                    id: reply.id,
                    ttl: reply.ttl,
                    error: Some(&reply.error),
                };
                encode::line(out, &Lease::new(&reply.header, grant))
            }
            Reply::LeaseKeepAlive(reply) => encode::line(
                out,
                &Lease::new(
                    &reply.header,
                    Grant {
                        id: reply.id,
                        ttl: reply.ttl,
                        error: None,
                    },
                ),
            ),
            Reply::LeaseRevoke { reply, .. } => encode::line(out, &plain(reply)),
            Reply::LeaseTimeToLive { reply, .. } => {
                encode::line(out, &Lease::new(&reply.header, TimeToLive::of(reply)))
            }
            Reply::LeaseList(reply) => {
                let leases: Vec<_> = reply
                    .leases
                    .iter()
                    .map(|lease| json!({"id": lease.id}))
                    .collect();
                encode::line(out, &Lease::new(&reply.header, json!({"leases": leases})))
            }
            Reply::MemberAdd { reply, .. } => {
                self.members(out, &reply.header, reply.member.as_ref(), &reply.members)
            }
            Reply::MemberAwaitingStart { reply, .. } => {
                self.members(out, &reply.header, reply.member.as_ref(), &reply.members)
            }
            Reply::MemberUnchanged { id, reply, .. } => self.members(
                out,
                &reply.header,
                reply.members.iter().find(|member| member.id == id),
                &reply.members,
            ),
            Reply::MemberRemove { reply, .. } => {
                self.members(out, &reply.header, None, &reply.members)
            }
            Reply::MemberUpdate { reply, .. } => {
                self.members(out, &reply.header, None, &reply.members)
            }
            Reply::MemberPromote { reply, .. } => {
                self.members(out, &reply.header, None, &reply.members)
            }
            Reply::MemberList(reply) => self.members(out, &reply.header, None, &reply.members),
            Reply::Health(list) => encode::line(out, &non_empty(list.iter().map(Health::of))),
            Reply::Status(list) => encode::line(
                out,
                &non_empty(list.iter().map(|(endpoint, reply)| Status {
                    endpoint,
                    status: plain(reply),
                })),
            ),
            Reply::HashKv(list) => encode::line(
                out,
                &non_empty(list.iter().map(|(endpoint, reply)| HashKv {
                    endpoint,
                    reply: plain(reply),
                })),
            ),
            Reply::MoveLeader { reply, .. } => encode::line(out, &plain(reply)),
            Reply::Downgrade { reply, .. } => encode::line(out, &plain(reply)),
            Reply::Alarm(reply) => encode::line(out, &plain(reply)),
            Reply::Auth(reply) => {
                let (name, encoded) = auth::message(reply);
                let message = MessageType::named(&name).json(encoded.into(), Style::Etcdctl);
                encode::line(out, &message)
            }
            Reply::FileStatus(status) => encode::line(out, status),
            Reply::FileHash(hash) => encode::line(out, hash),
        }
    }
}

/// The list, or `null` when it is empty.
fn non_empty<T>(list: impl Iterator<Item = T>) -> Option<Vec<T>> {
    Some(list.collect()).filter(|list: &Vec<T>| !list.is_empty())
}

#[cfg(test)]
mod tests {
    use quorate_proto::etcdserverpb::{AlarmResponse, PutResponse, RangeResponse, WatchResponse};

    use super::*;
    use crate::etcdctl::samples::*;

    const HEADER: &str = r#"{"cluster_id":1,"member_id":42,"revision":7,"raft_term":2}"#;
    const FLAT: &str = r#""cluster_id":1,"member_id":42,"revision":7,"raft_term":2"#;
    const KV: &str = r#"{"key":"Zm9v","create_revision":2,"mod_revision":3,"version":2,"value":"YmFy","lease":255}"#;

    fn json(reply: Reply<'_>) -> String {
        let text = printed(&Json { hex: false }, reply);
        text.strip_suffix('\n').unwrap().to_owned()
    }

    #[test]
    fn zero_values_are_left_out() {
        assert_eq!(json(Reply::Put(&PutResponse::default())), "{}");
        let empty = RangeResponse {
            header: Some(Default::default()),
            ..Default::default()
        };
        assert_eq!(
            json(Reply::Get {
                reply: &empty,
                values_only: false
            }),
            r#"{"header":{}}"#
        );
    }

    #[test]
    fn pairs_have_base64_and_numbers() {
        assert_eq!(
            json(Reply::Put(&put())),
            format!(r#"{{"header":{HEADER},"prev_kv":{KV}}}"#)
        );
        let reply = range();
        let text = json(Reply::Get {
            reply: &reply,
            values_only: false,
        });
        assert_eq!(
            text,
            format!(r#"{{"header":{HEADER},"kvs":[{KV}],"more":true,"count":3}}"#)
        );
        assert_eq!(
            json(Reply::Del(&del())),
            format!(r#"{{"header":{HEADER},"deleted":1,"prev_kvs":[{KV}]}}"#)
        );
    }

    #[test]
    fn operations_of_a_transaction_are_wrapped() {
        let inner = r#"{"revision":7}"#;
        let expected = format!(
            r#"{{"header":{HEADER},"succeeded":true,"responses":[{{"Response":{{"response_put":{{"header":{inner},"prev_kv":{KV}}}}}}},{{"Response":{{"response_range":{{"header":{inner},"kvs":[{KV}],"more":true,"count":3}}}}}},{{"Response":{{"response_delete_range":{{"header":{inner},"deleted":1,"prev_kvs":[{KV}]}}}}}},{{"Response":{{"response_txn":{{"header":{inner}}}}}}}]}}"#
        );
        assert_eq!(json(Reply::Txn(&txn())), expected);
    }

    #[test]
    fn watches_have_capital_names_and_show_their_zeros() {
        let events = format!(
            r#"[{{"kv":{KV}}},{{"type":1,"kv":{{"key":"Zm9v","mod_revision":4}},"prev_kv":{KV}}}]"#
        );
        let rest = r#""CompactRevision":0,"Canceled":false,"Created":false,"CancelReason":"""#;
        assert_eq!(
            json(Reply::Watch(&watch())),
            format!(r#"{{"Header":{HEADER},"Events":{events},{rest}}}"#)
        );
        let progress = WatchResponse {
            header: header(),
            ..Default::default()
        };
        assert_eq!(
            json(Reply::Watch(&progress)),
            format!(r#"{{"Header":{HEADER},"Events":null,{rest}}}"#)
        );
    }

    #[test]
    fn leases_have_the_header_among_their_fields() {
        assert_eq!(
            json(Reply::LeaseGrant(&grant())),
            format!(r#"{{{FLAT},"ID":255,"TTL":60,"Error":""}}"#)
        );
        assert_eq!(
            json(Reply::LeaseKeepAlive(&keep_alive())),
            format!(r#"{{{FLAT},"ID":255,"TTL":60}}"#)
        );
        assert_eq!(
            json(Reply::LeaseList(&leases())),
            format!(r#"{{{FLAT},"leases":[{{"id":255}}]}}"#)
        );
        let mut reply = time_to_live_reply();
        let text = json(Reply::LeaseTimeToLive {
            reply: &reply,
            keys: true,
        });
        assert_eq!(
            text,
            format!(r#"{{{FLAT},"id":255,"ttl":59,"granted-ttl":60,"keys":["YQ==","Yg=="]}}"#)
        );
        reply.keys.clear();
        let text = json(Reply::LeaseTimeToLive {
            reply: &reply,
            keys: false,
        });
        assert_eq!(
            text,
            format!(r#"{{{FLAT},"id":255,"ttl":59,"granted-ttl":60,"keys":null}}"#)
        );
    }

    #[test]
    fn members_are_numbers_or_hexadecimal_texts() {
        let urls =
            r#""name":"m1","peerURLs":["http://a:1","http://b:1"],"clientURLs":["http://a:2"]"#;
        let header = r#"{"cluster_id":1,"member_id":42,"raft_term":2}"#;
        assert_eq!(
            json(Reply::MemberList(&members())),
            format!(r#"{{"header":{header},"members":[{{"ID":42,{urls}}}]}}"#)
        );
        let header = r#"{"cluster_id":"1","member_id":"2a","raft_term":2}"#;
        let reply = member_added();
        let text = printed(
            &Json { hex: true },
            Reply::MemberAdd {
                name: "m2",
                peer_urls: "",
                reply: &reply,
            },
        );
        let added = r#"{"ID":"2b","peerURLs":["http://c:1"],"isLearner":true}"#;
        let expected = format!(
            r#"{{"header":{header},"member":{added},"members":[{{"ID":"2a",{urls}}},{added}]}}"#
        );
        assert_eq!(text.trim_end(), expected);
    }

    #[test]
    fn endpoints_are_lists() {
        assert_eq!(
            json(Reply::Health(&health())),
            r#"[{"endpoint":"a:2","health":true,"took":"1.5ms"},{"endpoint":"b:2","health":false,"took":"2s","error":"context \u003cdeadline\u003e exceeded"}]"#
        );
        let hash = format!(
            r#"[{{"Endpoint":"a:2","HashKV":{{"header":{HEADER},"hash":1084519789,"compact_revision":-1,"hash_revision":7}}}}]"#
        );
        assert_eq!(json(Reply::HashKv(&hashes())), hash);
        let status = format!(
            r#"[{{"Endpoint":"a:2","Status":{{"header":{HEADER},"version":"3.7.1","dbSize":20480,"leader":42,"raftIndex":43,"raftTerm":2,"raftAppliedIndex":43,"errors":["e1","e2"],"dbSizeInUse":16384,"storageVersion":"3.7.0","dbSizeQuota":2147483648,"downgradeInfo":{{"enabled":true,"targetVersion":"3.6"}}}}}}]"#
        );
        assert_eq!(json(Reply::Status(&statuses())), status);
        assert_eq!(json(Reply::Status(&[])), "null");
    }

    #[test]
    fn alarms_are_numbers() {
        assert_eq!(
            json(Reply::Alarm(&alarms())),
            format!(r#"{{"header":{HEADER},"alarms":[{{"memberID":42,"alarm":1}}]}}"#)
        );
        let disarmed = AlarmResponse {
            header: None,
            ..alarms()
        };
        assert_eq!(
            json(Reply::Alarm(&disarmed)),
            r#"{"alarms":[{"memberID":42,"alarm":1}]}"#
        );
    }
}
