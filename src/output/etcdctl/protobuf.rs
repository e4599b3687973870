//! `protobuf`: the bytes of the reply's message and nothing else.

use std::io::Write;

use prost::Message;
use quorate_proto::etcdserverpb::{ResponseHeader, WatchResponse};

use super::{
    auth,
    format::unsupported,
    reply::{Printer, Reply},
};
use crate::PrintError;

pub(crate) struct Protobuf;

impl Printer for Protobuf {
    fn print(&self, out: &mut dyn Write, reply: Reply<'_>) -> Result<(), PrintError> {
        let bytes = match reply {
            Reply::Put(reply) => reply.encode_to_vec(),
            Reply::Get { reply, .. } => reply.encode_to_vec(),
            Reply::Del(reply) => reply.encode_to_vec(),
            Reply::Txn(reply) => reply.encode_to_vec(),
            // The client manages watch ids itself and prints the cancel reason to stderr, so both
            // are omitted.
            Reply::Watch(reply) => WatchResponse {
                watch_id: 0,
                cancel_reason: String::new(),
                fragment: false,
                ..reply.clone()
            }
            .encode_to_vec(),
            Reply::LeaseRevoke { reply, .. } => reply.encode_to_vec(),
            Reply::MemberAdd { reply, .. } => reply.encode_to_vec(),
            Reply::MemberAwaitingStart { reply, .. } => reply.encode_to_vec(),
            Reply::MemberUnchanged { reply, .. } => reply.encode_to_vec(),
            Reply::MemberRemove { reply, .. } => reply.encode_to_vec(),
            Reply::MemberUpdate { reply, .. } => reply.encode_to_vec(),
            Reply::MemberPromote { reply, .. } => reply.encode_to_vec(),
            Reply::MemberList(reply) => reply.encode_to_vec(),
            Reply::MoveLeader { reply, .. } => reply.encode_to_vec(),
            Reply::Downgrade { reply, .. } => reply.encode_to_vec(),
            Reply::Alarm(reply) => reply.encode_to_vec(),
            Reply::Auth(reply) => auth::message(reply).1,
            // Like etcdctl, prints only the header of lease replies.
            Reply::LeaseGrant(reply) => header_bytes(&reply.header),
            Reply::LeaseKeepAlive(reply) => header_bytes(&reply.header),
            Reply::LeaseTimeToLive { reply, .. } => header_bytes(&reply.header),
            Reply::LeaseList(reply) => header_bytes(&reply.header),
            Reply::Health(_)
            | Reply::Status(_)
            | Reply::HashKv(_)
            | Reply::FileStatus(_)
            | Reply::FileHash(_) => return Err(unsupported("protobuf")),
        };
        Ok(out.write_all(&bytes)?)
    }
}

fn header_bytes(header: &Option<ResponseHeader>) -> Vec<u8> {
    header.unwrap_or_default().encode_to_vec()
}

#[cfg(test)]
mod tests {
    use quorate_proto::etcdserverpb::RangeResponse;

    use super::*;
    use crate::etcdctl::samples::*;

    #[test]
    fn a_reply_can_be_decoded_again() {
        let mut bytes = Vec::new();
        let reply = range();
        Protobuf
            .print(
                &mut bytes,
                Reply::Get {
                    reply: &reply,
                    values_only: false,
                },
            )
            .unwrap();
        assert_eq!(RangeResponse::decode(&*bytes).unwrap(), reply);
    }

    #[test]
    fn a_watch_keeps_its_events() {
        let mut bytes = Vec::new();
        let reply = WatchResponse {
            watch_id: 3,
            ..watch()
        };
        Protobuf.print(&mut bytes, Reply::Watch(&reply)).unwrap();
        assert_eq!(WatchResponse::decode(&*bytes).unwrap(), watch());
    }

    #[test]
    fn lease_replies_are_headers_only() {
        assert_eq!(
            refused(&Protobuf, Reply::HashKv(&hashes())),
            "protobuf not supported as output format"
        );
        let mut bytes = Vec::new();
        Protobuf
            .print(&mut bytes, Reply::LeaseList(&leases()))
            .unwrap();
        assert_eq!(ResponseHeader::decode(&*bytes).ok(), header());
    }
}
