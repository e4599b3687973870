//! Adds a prefix to the keys in requests, and removes it from those in responses.

use bytes::{Buf, Bytes};
use prost::Message;
use quorate_client::keys::range::prefix_end;
use quorate_proto::{
    etcdserverpb::{
        DeleteRangeRequest, DeleteRangeResponse, LeaseTimeToLiveResponse, PutRequest, PutResponse,
        RangeRequest, RangeResponse, RangeStreamResponse, TxnRequest, TxnResponse,
        request_op::Request, response_op::Response,
    },
    history::ReadOriginsRequest,
    mvccpb::KeyValue,
    storage::{
        ReadTreeRequest, ReadTreeResponse, TreeChangesRequest, TreeChangesResponse, TreeEntry,
        WriteTreeRequest,
    },
    v3electionpb::{
        CampaignRequest, CampaignResponse, LeaderKey, LeaderRequest, LeaderResponse,
        ProclaimRequest, ResignRequest,
    },
    v3lockpb::{LockRequest, LockResponse, UnlockRequest},
};
use tonic::Status;

use super::wire::{decode, decode_txn, decode_txn_response, encode, encode_txn};

/// The prefix. An empty one changes nothing.
#[derive(Clone)]
pub(crate) struct Namespace(pub Bytes);

impl Namespace {
    /// Adds the prefix to the keys in an encoded request.
    pub(crate) fn request(&self, method: &str, message: Bytes) -> Result<Bytes, Status> {
        match method {
            _ if self.0.is_empty() => Ok(message),
            "Range" | "RangeStream" => edit(&message, |range: &mut RangeRequest| {
                self.add_if_given(&mut range.key, &mut range.range_end);
            }),
            "Put" => edit(&message, |put: &mut PutRequest| {
                self.add_if_given(&mut put.key, &mut Bytes::new());
            }),
            "DeleteRange" => edit(&message, |delete: &mut DeleteRangeRequest| {
                self.add_if_given(&mut delete.key, &mut delete.range_end);
            }),
            "Txn" => {
                let mut txn = decode_txn(&message)?;
                self.add_to_txn(&mut txn);
                Ok(encode_txn(&txn))
            }
            "ReadTree" => edit(&message, |read: &mut ReadTreeRequest| {
                self.add(&mut read.prefix);
                for key in &mut read.keys {
                    self.add(key);
                }
            }),
            // Stored records would show all keys.
            "ReadTreeChanges" if decode::<TreeChangesRequest>(&message)?.as_stored => Err(
                Status::unimplemented("the proxy does not forward stored records to a namespace"),
            ),
            "ReadTreeChanges" => edit(&message, |read: &mut TreeChangesRequest| {
                self.add(&mut read.prefix);
            }),
            "WriteTree" => edit(&message, |write: &mut WriteTreeRequest| {
                if let Some(txn) = &mut write.txn {
                    self.add_to_txn(txn);
                }
                for entry in &mut write.entries {
                    self.add(&mut entry.key);
                }
            }),
            "ReadOrigins" => edit(&message, |read: &mut ReadOriginsRequest| {
                self.add(&mut read.prefix);
            }),
            // Events name the prefixes of roles and quotas.
            "ListEvents" => Err(Status::unimplemented(
                "the proxy does not forward the events of the cluster to a namespace",
            )),
            "Lock" => edit(&message, |lock: &mut LockRequest| self.add(&mut lock.name)),
            "Unlock" => edit(&message, |unlock: &mut UnlockRequest| {
                self.add(&mut unlock.key);
            }),
            "Campaign" => edit(&message, |campaign: &mut CampaignRequest| {
                self.add(&mut campaign.name);
            }),
            "Leader" | "Observe" => edit(&message, |leader: &mut LeaderRequest| {
                self.add(&mut leader.name);
            }),
            "Proclaim" => edit(&message, |proclaim: &mut ProclaimRequest| {
                self.in_leader(&mut proclaim.leader, Self::add);
            }),
            "Resign" => edit(&message, |resign: &mut ResignRequest| {
                self.in_leader(&mut resign.leader, Self::add);
            }),
            _ => Ok(message),
        }
    }

    /// Removes the prefix from the keys in an encoded response.
    pub(crate) fn response(&self, method: &str, message: Bytes) -> Result<Bytes, Status> {
        match method {
            _ if self.0.is_empty() => Ok(message),
            "Range" => edit(&message, |range: &mut RangeResponse| {
                self.remove_from(&mut range.kvs);
            }),
            "RangeStream" => edit(&message, |part: &mut RangeStreamResponse| {
                self.remove_from(
                    part.range_response
                        .iter_mut()
                        .flat_map(|range| &mut range.kvs),
                );
            }),
            "Put" => edit(&message, |put: &mut PutResponse| {
                self.remove_from(&mut put.prev_kv);
            }),
            "DeleteRange" => edit(&message, |delete: &mut DeleteRangeResponse| {
                self.remove_from(&mut delete.prev_kvs);
            }),
            "Txn" | "WriteTree" => {
                let mut txn = decode_txn_response(&message)?;
                self.remove_from_txn(&mut txn);
                Ok(encode(&txn))
            }
            "ReadTree" => edit(&message, |read: &mut ReadTreeResponse| {
                self.remove_from_entries(&mut read.entries);
            }),
            "ReadTreeChanges" => edit(&message, |read: &mut TreeChangesResponse| {
                for changed in &mut read.revisions {
                    self.remove_from_entries(&mut changed.entries);
                }
            }),
            "LeaseTimeToLive" => edit(&message, |lease: &mut LeaseTimeToLiveResponse| {
                lease.keys.retain(|key| key.starts_with(&self.0));
                for key in &mut lease.keys {
                    self.remove(key);
                }
            }),
            "Lock" => edit(&message, |lock: &mut LockResponse| {
                self.remove(&mut lock.key);
            }),
            "Campaign" => edit(&message, |campaign: &mut CampaignResponse| {
                self.in_leader(&mut campaign.leader, Self::remove);
            }),
            "Leader" | "Observe" => edit(&message, |leader: &mut LeaderResponse| {
                self.remove_from(&mut leader.kv);
            }),
            _ => Ok(message),
        }
    }

    /// Moves a range into the namespace. A range without an end stops at the end of the namespace.
    pub(crate) fn add_to_range(&self, key: &mut Bytes, range_end: &mut Bytes) {
        self.add(key);
        match range_end[..] {
            [] => {}
            [0] => *range_end = prefix_end(&self.0),
            _ => self.add(range_end),
        }
    }

    pub(crate) fn remove_from<'p>(&self, pairs: impl IntoIterator<Item = &'p mut KeyValue>) {
        for pair in pairs {
            self.remove(&mut pair.key);
        }
    }

    /// Leaves a missing key as it is, so that the member refuses the request.
    fn add_if_given(&self, key: &mut Bytes, range_end: &mut Bytes) {
        if !key.is_empty() || !range_end.is_empty() {
            self.add_to_range(key, range_end);
        }
    }

    fn add(&self, key: &mut Bytes) {
        *key = [&self.0[..], key].concat().into();
    }

    fn remove(&self, key: &mut Bytes) {
        if key.starts_with(&self.0) {
            key.advance(self.0.len());
        }
    }

    /// Leaves out the directories that contain the whole namespace.
    fn remove_from_entries(&self, entries: &mut Vec<TreeEntry>) {
        entries.retain(|entry| {
            entry
                .key
                .strip_prefix(&self.0[..])
                .is_some_and(|key| !matches!(key, b"" | b"/"))
        });
        for entry in entries {
            self.remove(&mut entry.key);
        }
    }

    fn in_leader(&self, leader: &mut Option<LeaderKey>, change: fn(&Self, &mut Bytes)) {
        if let Some(leader) = leader {
            change(self, &mut leader.name);
            change(self, &mut leader.key);
        }
    }

    fn add_to_txn(&self, txn: &mut TxnRequest) {
        for compare in &mut txn.compare {
            self.add_if_given(&mut compare.key, &mut compare.range_end);
        }
        for request in txn
            .success
            .iter_mut()
            .chain(&mut txn.failure)
            .flat_map(|step| &mut step.request)
        {
            match request {
                Request::RequestRange(range) => {
                    self.add_if_given(&mut range.key, &mut range.range_end);
                }
                Request::RequestPut(put) => self.add_if_given(&mut put.key, &mut Bytes::new()),
                Request::RequestDeleteRange(delete) => {
                    self.add_if_given(&mut delete.key, &mut delete.range_end);
                }
                Request::RequestTxn(txn) => self.add_to_txn(txn),
            }
        }
    }

    fn remove_from_txn(&self, txn: &mut TxnResponse) {
        for response in txn.responses.iter_mut().flat_map(|step| &mut step.response) {
            match response {
                Response::ResponseRange(range) => self.remove_from(&mut range.kvs),
                Response::ResponsePut(put) => self.remove_from(&mut put.prev_kv),
                Response::ResponseDeleteRange(delete) => self.remove_from(&mut delete.prev_kvs),
                Response::ResponseTxn(txn) => self.remove_from_txn(txn),
            }
        }
    }
}

/// Decodes a message, changes it, and encodes it again.
fn edit<M: Message + Default>(
    message: &Bytes,
    change: impl FnOnce(&mut M),
) -> Result<Bytes, Status> {
    let mut message = decode(message)?;
    change(&mut message);
    Ok(encode(&message))
}

#[cfg(test)]
mod tests {
    use quorate_proto::etcdserverpb::ResponseOp;

    use super::*;

    #[test]
    fn responses_of_both_kinds_of_transactions_lose_the_prefix() {
        let with_key = |key: &'static str| {
            let put = PutResponse {
                header: None,
                prev_kv: Some(KeyValue {
                    key: key.into(),
                    ..Default::default()
                }),
            };
            encode(&TxnResponse {
                responses: vec![ResponseOp {
                    response: Some(Response::ResponsePut(put)),
                }],
                ..Default::default()
            })
        };
        for method in ["Txn", "WriteTree"] {
            let response = Namespace("/app".into()).response(method, with_key("/app/key"));
            assert_eq!(response.unwrap(), with_key("/key"), "{method}");
        }
    }
}
