//! Response headers: ids of the cluster and member, revision and Raft term.

use quorate_proto::etcdserverpb::ResponseHeader;

use crate::server::ServerHandle;

/// The fields of a response header that do not depend on the request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemberFacts {
    pub cluster_id: u64,
    pub member_id: u64,
    /// Term of the last entry that this member applied.
    pub raft_term: u64,
}

/// Provides the fields for response headers. Called for each response, so it must be cheap.
pub trait HeaderFacts: Send + Sync + 'static {
    fn header(&self) -> MemberFacts;
}

/// Reports whether this member has a leader.
pub(crate) trait LeaderWatch: Send + Sync + 'static {
    fn has_leader(&self) -> bool;
}

impl HeaderFacts for ServerHandle {
    fn header(&self) -> MemberFacts {
        let identity = self.identity();
        MemberFacts { cluster_id: identity.cluster_id, member_id: identity.member_id, raft_term: self.applied_term() }
    }
}

impl LeaderWatch for ServerHandle {
    fn has_leader(&self) -> bool {
        self.node().status().leader != 0
    }
}

/// The header for a response at `revision`. 0 stands for the store's current revision, as in etcd.
pub fn at(server: &ServerHandle, revision: i64) -> Option<ResponseHeader> {
    let revision = if revision == 0 { server.store().current_revision() } else { revision };
    Some(ResponseHeader { revision, ..without_revision(server) })
}

/// The header for responses about members, which have no revision.
pub(crate) fn without_revision(server: &ServerHandle) -> ResponseHeader {
    let MemberFacts { cluster_id, member_id, raft_term } = server.header();
    ResponseHeader { cluster_id, member_id, revision: 0, raft_term }
}
