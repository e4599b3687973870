//! Calls with a response to a member of etcd: renewals, remaining times, promotions and hashes.
//!
//! Errors are `Unavailable` unless noted otherwise, so the caller tries again.
//!
//! Source: etcd 3.7, `server/lease/leasehttp/http.go`, and `cluster_util.go` and `corrupt.go` in
//! `server/etcdserver`.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join_all;
use http::{Method, Response, StatusCode, header::AUTHORIZATION, request};
use prost::Message;
use quorate_proto::{
    etcdserverpb::{
        LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseTimeToLiveRequest,
        LeaseTimeToLiveResponse,
    },
    peer::{self as wire, PromoteVerdict},
};
use serde::{Deserialize, Serialize};
use tonic::Status;

use super::client::{CLUSTER_ID, HttpPeer, refusal};
use crate::calls::traits::HashScope;

/// etcd renews one lease in each request. This many are sent at the same time.
const RENEWALS_AT_ONCE: usize = 16;
/// etcd does not wait until it has a revision. It is asked this often, with this pause.
const HASH_ATTEMPTS: usize = 20;
const HASH_PAUSE: Duration = Duration::from_millis(100);

/// The refusals of a promotion, with the status and the text by which etcd recognizes them.
pub(super) const PROMOTE_REFUSALS: [(PromoteVerdict, StatusCode, &str); 5] = [
    (
        PromoteVerdict::MemberNotFound,
        StatusCode::NOT_FOUND,
        "membership: ID not found",
    ),
    (
        PromoteVerdict::MemberNotLearner,
        StatusCode::PRECONDITION_FAILED,
        "membership: can only promote a learner member",
    ),
    (
        PromoteVerdict::LearnerNotReady,
        StatusCode::PRECONDITION_FAILED,
        "etcdserver: can only promote a learner member which is in sync with leader",
    ),
    (
        PromoteVerdict::NotEnoughStarted,
        StatusCode::INTERNAL_SERVER_ERROR,
        "etcdserver: re-configuration failed due to not enough started members",
    ),
    (
        PromoteVerdict::NotLeader,
        StatusCode::INTERNAL_SERVER_ERROR,
        "etcdserver: not leader",
    ),
];

/// The body of a request to `/leases/internal`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct TimeToLiveRequest {
    #[prost(message, required, tag = "1")]
    pub request: LeaseTimeToLiveRequest,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct TimeToLiveResponse {
    #[prost(message, required, tag = "1")]
    pub response: LeaseTimeToLiveResponse,
}

/// The body of a request to `/members/hashkv`, and the header of its response.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Revision {
    pub revision: i64,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct HashResponse {
    pub header: Revision,
    pub hash: u32,
    pub compact_revision: i64,
    pub hash_revision: i64,
}

impl HttpPeer {
    /// Renews the first leases of `ids`. Returns their TTLs in seconds, or 0 for an unknown one.
    pub(crate) async fn renew(&self, ids: &[i64]) -> Result<Vec<i64>, Status> {
        let renew = async |&id| {
            let renewed = self
                .lease_call::<LeaseKeepAliveResponse>("/leases", &LeaseKeepAliveRequest { id })
                .await?;
            Ok(renewed.map_or(0, |renewed| renewed.ttl))
        };
        try_join_all(ids.iter().take(RENEWALS_AT_ONCE).map(renew)).await
    }

    pub(crate) async fn time_to_live(
        &self,
        id: i64,
        keys: bool,
    ) -> Result<wire::LeaseTimeToLiveReply, Status> {
        let request = TimeToLiveRequest {
            request: LeaseTimeToLiveRequest { id, keys },
        };
        Ok(match self.lease_call("/leases/internal", &request).await? {
            Some(TimeToLiveResponse { response }) => wire::LeaseTimeToLiveReply {
                ttl_secs: response.ttl,
                granted_ttl_secs: response.granted_ttl,
                keys: response.keys,
            },
            None => wire::LeaseTimeToLiveReply {
                ttl_secs: -1,
                ..Default::default()
            },
        })
    }

    /// Returns `None` if the lease does not exist.
    async fn lease_call<A: Message + Default>(
        &self,
        path: &str,
        request: &impl Message,
    ) -> Result<Option<A>, Status> {
        let response = self
            .ask(self.request(Method::POST, path), request.encode_to_vec())
            .await?;
        match response.status() {
            StatusCode::OK => A::decode(response.into_body())
                .map(Some)
                .map_err(|error| Status::unavailable(error.to_string())),
            // Any other program at this address would answer so too, but with another text.
            StatusCode::NOT_FOUND if response.body().starts_with(b"lease not found") => Ok(None),
            _ => Err(Status::unavailable(refusal(&response))),
        }
    }

    /// Asks the leader for a promotion. etcd checks the permission again, so it needs the client's
    /// token.
    pub(crate) async fn promote(
        &self,
        id: u64,
        token: Option<String>,
    ) -> Result<PromoteVerdict, Status> {
        let mut request = self.request(Method::POST, &format!("/members/promote/{id}"));
        if let Some(token) = token {
            request = request.header(AUTHORIZATION, token);
        }
        let response = self.ask(request, Vec::new()).await?;
        if response.status() == StatusCode::OK {
            return Ok(PromoteVerdict::Promoted);
        }
        let text = String::from_utf8_lossy(response.body());
        match PROMOTE_REFUSALS
            .iter()
            .find(|(.., known)| text.trim().ends_with(known))
        {
            Some((verdict, ..)) => Ok(*verdict),
            None => Err(Status::unavailable(refusal(&response))),
        }
    }

    /// Asks for a hash. `FailedPrecondition` if the revision is compacted, and `Unimplemented` for
    /// the hash of changes.
    pub(crate) async fn hash(
        &self,
        cluster_id: u64,
        scope: HashScope,
    ) -> Result<wire::HashReply, Status> {
        // For the revision of a recent compaction, etcd returns the hash that it made then.
        let (HashScope::History(revision) | HashScope::Compaction(revision)) = scope else {
            return Err(Status::unimplemented("etcd hashes only its whole history"));
        };
        let HashResponse {
            hash,
            compact_revision,
            ..
        } = self.hash_at(cluster_id, revision).await?;
        Ok(wire::HashReply {
            hash,
            compact_revision,
        })
    }

    /// Asks for the hash of the history up to `revision`. Revision 0 is the current one.
    pub(crate) async fn hash_at(
        &self,
        cluster_id: u64,
        revision: i64,
    ) -> Result<HashResponse, Status> {
        let mut attempts = HASH_ATTEMPTS;
        loop {
            let request = self
                .request(Method::GET, "/members/hashkv")
                .header(CLUSTER_ID, format!("{cluster_id:x}"));
            let response = self
                .ask(
                    request,
                    serde_json::to_vec(&Revision { revision }).expect("a number is JSON"),
                )
                .await?;
            attempts -= 1;
            if response.status() == StatusCode::OK
                && let Ok(hashed) = serde_json::from_slice(response.body())
            {
                return Ok(hashed);
            }

            let text = refusal(&response);
            if text.contains("compacted") {
                return Err(Status::failed_precondition(text));
            }
            let may_catch_up = text.contains("future revision") && attempts > 0;
            if !may_catch_up {
                return Err(Status::unavailable(text));
            }
            tokio::time::sleep(HASH_PAUSE).await;
        }
    }

    async fn ask(
        &self,
        request: request::Builder,
        body: Vec<u8>,
    ) -> Result<Response<Bytes>, Status> {
        self.call(request, body).await.map_err(Status::unavailable)
    }
}
