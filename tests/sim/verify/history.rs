//! The recorded history of a run: what clients saw, and the changes that the cluster applied.

use quorate_proto::{etcdserverpb as wire, mvccpb::Event};

use super::users::{AuthAnswer, AuthCall, UsersHistory};

/// Nanoseconds since the start of the run, by one clock for all clients.
pub type Moment = u64;

/// Everything that was recorded of a run.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// In any order. Operations of one client do not overlap.
    pub operations: Vec<Operation>,
    /// In any order.
    pub streams: Vec<WatchStream>,
    /// In any order.
    pub starts: Vec<Start>,
    pub ledger: Ledger,
    /// Responses to HashKV, from any member at any time.
    pub hashes: Vec<ObservedHash>,
    /// Present if the run had users.
    pub users: Option<UsersHistory>,
    /// Present if the run had clients of the Lock and Election services, instead of `operations`.
    pub tenures: Option<Vec<Tenure>>,
}

/// A time in which a client has held a lock or led an election. Its lease lived all the time.
#[derive(Clone, Debug)]
pub struct Tenure {
    pub client: u32,
    /// The name of the lock or the election.
    pub name: &'static str,
    /// When the client received the success of its call.
    pub won: Moment,
    /// When the client began to release it.
    pub released: Moment,
    /// Whether the first request to release it found that the key was gone.
    pub had_lost_key: bool,
}

/// The start of a member's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Start {
    pub member: u64,
    /// At the start of the process or earlier.
    pub at: Moment,
}

/// One request of a client and its outcome.
#[derive(Clone, Debug)]
pub struct Operation {
    pub client: u32,
    /// The member that received the request.
    pub member: u64,
    pub call: Call,
    pub begun: Moment,
    /// When the client knew the outcome.
    pub ended: Moment,
    pub outcome: Outcome,
}

/// A request. Writes carry unique values, so that each change can be traced to its request.
#[derive(Clone, Debug, PartialEq)]
pub enum Call {
    Range(wire::RangeRequest),
    Put(wire::PutRequest),
    DeleteRange(wire::DeleteRangeRequest),
    Txn(wire::TxnRequest),
    Compact(wire::CompactionRequest),
    LeaseGrant(wire::LeaseGrantRequest),
    LeaseRevoke(wire::LeaseRevokeRequest),
    LeaseKeepAlive(wire::LeaseKeepAliveRequest),
    LeaseTimeToLive(wire::LeaseTimeToLiveRequest),
    Auth(AuthCall),
}

/// A response.
#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
    Range(wire::RangeResponse),
    Put(wire::PutResponse),
    DeleteRange(wire::DeleteRangeResponse),
    Txn(wire::TxnResponse),
    Compact(wire::CompactionResponse),
    LeaseGrant(wire::LeaseGrantResponse),
    LeaseRevoke(wire::LeaseRevokeResponse),
    LeaseKeepAlive(wire::LeaseKeepAliveResponse),
    LeaseTimeToLive(wire::LeaseTimeToLiveResponse),
    Auth(AuthAnswer),
}

/// The outcome of a request, as far as its client knows.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    Answered(Answer),
    /// The cluster refused the request with this error text. Nothing has changed.
    Refused(String),
    /// The request never took effect. For example, no member was reached.
    Failed(String),
    /// The request may have taken effect, may still do so, or never will. Causes are timeouts, lost
    /// connections and lost leaders.
    Unknown(String),
}

/// One watch stream as its client saw it.
#[derive(Clone, Debug, Default)]
pub struct WatchStream {
    pub client: u32,
    /// The member that served the stream.
    pub member: u64,
    pub begun: Moment,
    /// In the order in which they were sent. The k-th response with `created` belongs to the
    /// k-th request.
    pub creates: Vec<(Moment, wire::WatchCreateRequest)>,
    /// When progress requests were sent.
    pub progress_requests: Vec<Moment>,
    /// In the order in which they were received.
    pub responses: Vec<(Moment, wire::WatchResponse)>,
    /// When the client stopped reading or lost the stream. `None` if it read everything until the
    /// end of the run.
    pub ended: Option<Moment>,
}

/// Every revision of the run in order, as one member reports it.
///
/// The recorder has checked that all members report the same revisions.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    pub revisions: Vec<LedgerRevision>,
}

/// The changes of one main revision. The first is revision 2.
#[derive(Clone, Debug)]
pub struct LedgerRevision {
    pub revision: i64,
    /// In the order of their sub-revisions, as a watcher receives them. `prev_kv` is not set.
    pub events: Vec<Event>,
}

/// A response to HashKV.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObservedHash {
    pub member: u64,
    /// The revision that was hashed.
    pub revision: i64,
    pub compact_revision: i64,
    pub hash: u32,
}

impl Answer {
    /// Returns the header of the response.
    pub fn header(&self) -> Option<&wire::ResponseHeader> {
        match self {
            Self::Range(answer) => answer.header.as_ref(),
            Self::Put(answer) => answer.header.as_ref(),
            Self::DeleteRange(answer) => answer.header.as_ref(),
            Self::Txn(answer) => answer.header.as_ref(),
            Self::Compact(answer) => answer.header.as_ref(),
            Self::LeaseGrant(answer) => answer.header.as_ref(),
            Self::LeaseRevoke(answer) => answer.header.as_ref(),
            Self::LeaseKeepAlive(answer) => answer.header.as_ref(),
            Self::LeaseTimeToLive(answer) => answer.header.as_ref(),
            Self::Auth(answer) => answer.header.as_ref(),
        }
    }

    /// Returns the header for changing it.
    pub(crate) fn header_mut(&mut self) -> &mut Option<wire::ResponseHeader> {
        match self {
            Self::Range(answer) => &mut answer.header,
            Self::Put(answer) => &mut answer.header,
            Self::DeleteRange(answer) => &mut answer.header,
            Self::Txn(answer) => &mut answer.header,
            Self::Compact(answer) => &mut answer.header,
            Self::LeaseGrant(answer) => &mut answer.header,
            Self::LeaseRevoke(answer) => &mut answer.header,
            Self::LeaseKeepAlive(answer) => &mut answer.header,
            Self::LeaseTimeToLive(answer) => &mut answer.header,
            Self::Auth(answer) => &mut answer.header,
        }
    }
}

impl Operation {
    /// Returns the response, if there was one.
    pub fn answer(&self) -> Option<&Answer> {
        if let Outcome::Answered(answer) = &self.outcome {
            Some(answer)
        } else {
            None
        }
    }

    /// Returns the revision in the header of the response.
    pub fn header_revision(&self) -> Option<i64> {
        Some(self.answer()?.header()?.revision)
    }
}
