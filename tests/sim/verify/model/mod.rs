//! The reference model of the store: a plain map with its history.
//!
//! It is written from etcd's rules, independently of the server's data structures.
//!
//! - [`past`]: the versions of all keys.
//! - [`range`](mod@range) and [`txn`]: the requests about keys.
//! - [`hash`]: the number that HashKV returns.
//! - [`users`]: users, roles, permissions and tokens.
//!
//! Compaction removes nothing here. It only limits which revisions can be read. The keys of a lease
//! are those whose newest version names it. Requests must have passed the checks of their form,
//! such as for empty keys.

mod hash;
mod past;
mod range;
#[cfg(test)]
mod tests;
mod txn;
pub mod users;

use std::collections::BTreeMap;

use bytes::Bytes;
pub use past::{Past, View};
use quorate_proto::{
    etcdserverpb::{
        CompactionRequest, CompactionResponse, LeaseGrantRequest, LeaseGrantResponse,
        LeaseKeepAliveResponse, LeaseRevokeResponse, LeaseTimeToLiveRequest,
        LeaseTimeToLiveResponse, RangeRequest, RangeResponse, ResponseHeader,
    },
    mvccpb::Event,
};
pub use range::range;

use super::{
    history::{Answer, Call, LedgerRevision},
    users::{AuthAnswer, AuthResult},
};

/// The error texts of refusals. They are the same as in etcd.
pub mod refusal {
    pub const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";
    pub(crate) const FUTURE_REVISION: &str =
        "etcdserver: mvcc: required revision is a future revision";
    pub(crate) const KEY_NOT_FOUND: &str = "etcdserver: key not found";
    pub const LEASE_NOT_FOUND: &str = "etcdserver: requested lease not found";
    pub(crate) const LEASE_EXISTS: &str = "etcdserver: lease already exists";
}

/// The store with its complete history.
#[derive(Clone, Debug)]
pub struct Model {
    past: Past,
    /// Revisions below it cannot be read. -1 before the first compaction.
    compact: i64,
    leases: BTreeMap<i64, Lease>,
    /// Shorter TTLs are raised to this value.
    pub lease_ttl_secs_min: i64,
}

/// A lease that exists.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lease {
    pub granted_secs: i64,
    /// The remaining time according to the last checkpoint. 0 means the full TTL.
    pub remaining_secs: i64,
}

impl Default for Model {
    fn default() -> Self {
        Self {
            past: Past::default(),
            compact: -1,
            leases: BTreeMap::new(),
            lease_ttl_secs_min: 0,
        }
    }
}

/// Creates a header with the revision alone. The model knows neither member nor term.
#[expect(clippy::unnecessary_wraps, reason = "as messages have it")]
fn header(revision: i64) -> Option<ResponseHeader> {
    Some(ResponseHeader {
        revision,
        ..ResponseHeader::default()
    })
}

impl Model {
    pub fn revision(&self) -> i64 {
        self.past.revision()
    }

    pub fn compact_revision(&self) -> i64 {
        self.compact
    }

    pub fn past(&self) -> &Past {
        &self.past
    }

    pub fn leases(&self) -> &BTreeMap<i64, Lease> {
        &self.leases
    }

    /// Returns the keys attached to a lease, in order.
    pub fn attached(&self, lease: i64) -> Vec<Bytes> {
        self.current()
            .attached(lease)
            .map(|kv| kv.key.clone())
            .collect()
    }

    /// Returns the state at the current revision, without the changes of a running request.
    fn current(&self) -> View<'_> {
        self.past.at(self.revision())
    }

    /// Executes a request.
    ///
    /// # Errors
    ///
    /// The text of the refusal. Then nothing has changed.
    pub fn apply(&mut self, call: &Call) -> Result<Answer, &'static str> {
        let answer = self.answer(call);
        self.past.commit();
        answer
    }

    fn answer(&mut self, call: &Call) -> Result<Answer, &'static str> {
        Ok(match call {
            Call::Range(request) => Answer::Range(self.range(request)?),
            Call::Put(request) => {
                self.check_put(request)?;
                Answer::Put(self.put(request))
            }
            Call::DeleteRange(request) => Answer::DeleteRange(self.delete_range(request)),
            Call::Txn(request) => {
                self.check_txn(request)?;
                Answer::Txn(self.txn(request))
            }
            Call::Compact(request) => Answer::Compact(self.compact(request)?),
            Call::LeaseGrant(request) => Answer::LeaseGrant(self.grant(request)?),
            Call::LeaseRevoke(request) => {
                let id = request.id;
                let before = self.revision();
                self.leases.remove(&id).ok_or(refusal::LEASE_NOT_FOUND)?;
                self.attached(id)
                    .iter()
                    .for_each(|key| self.past.delete(key));
                let revision = before + i64::from(self.past.has_changes());
                Answer::LeaseRevoke(LeaseRevokeResponse {
                    header: header(revision),
                })
            }
            Call::LeaseKeepAlive(request) => {
                let header = header(self.revision());
                let ttl = self.leases.get_mut(&request.id).map_or(0, |lease| {
                    lease.remaining_secs = 0;
                    lease.granted_secs
                });
                Answer::LeaseKeepAlive(LeaseKeepAliveResponse {
                    header,
                    id: request.id,
                    ttl,
                })
            }
            Call::LeaseTimeToLive(request) => Answer::LeaseTimeToLive(self.time_to_live(request)),
            // The store does not know users. See [`users`].
            Call::Auth(_) => Answer::Auth(AuthAnswer {
                header: header(self.revision()),
                result: AuthResult::Done,
            }),
        })
    }

    fn range(&self, request: &RangeRequest) -> Result<RangeResponse, &'static str> {
        let current = self.revision();
        match request.revision {
            at if at > current => Err(refusal::FUTURE_REVISION),
            at if at > 0 && at < self.compact => Err(refusal::COMPACTED),
            at => {
                let view = self.past.at(if at > 0 { at } else { current });
                Ok(RangeResponse {
                    header: header(current),
                    ..range(view, request)
                })
            }
        }
    }

    fn compact(&mut self, request: &CompactionRequest) -> Result<CompactionResponse, &'static str> {
        if request.revision <= self.compact {
            return Err(refusal::COMPACTED);
        }
        if request.revision > self.revision() {
            return Err(refusal::FUTURE_REVISION);
        }
        self.compact = request.revision;
        Ok(CompactionResponse {
            header: header(self.revision()),
        })
    }

    /// Without a requested ID, it takes the lowest free one. The ID that a server chooses cannot
    /// be predicted.
    fn grant(&mut self, request: &LeaseGrantRequest) -> Result<LeaseGrantResponse, &'static str> {
        if self.leases.contains_key(&request.id) {
            return Err(refusal::LEASE_EXISTS);
        }
        let free = || {
            (1..=i64::MAX)
                .find(|id| !self.leases.contains_key(id))
                .expect("there are more numbers than leases")
        };
        let id = if request.id == 0 { free() } else { request.id };
        let ttl = request.ttl.max(self.lease_ttl_secs_min);
        self.leases.insert(
            id,
            Lease {
                granted_secs: ttl,
                remaining_secs: 0,
            },
        );
        Ok(LeaseGrantResponse {
            header: header(self.revision()),
            id,
            ttl,
            error: String::new(),
        })
    }

    /// The model has no clock. The remaining time is that of the last checkpoint.
    fn time_to_live(&self, request: &LeaseTimeToLiveRequest) -> LeaseTimeToLiveResponse {
        let answer = LeaseTimeToLiveResponse {
            header: header(self.revision()),
            id: request.id,
            ttl: -1,
            ..LeaseTimeToLiveResponse::default()
        };
        let Some(lease) = self.leases.get(&request.id) else {
            return answer;
        };
        let keys = if request.keys {
            self.attached(request.id)
        } else {
            Vec::new()
        };
        let ttl = if lease.remaining_secs > 0 {
            lease.remaining_secs
        } else {
            lease.granted_secs
        };
        LeaseTimeToLiveResponse {
            ttl,
            granted_ttl: lease.granted_secs,
            keys,
            ..answer
        }
    }

    /// Sets the remaining time of a lease, as a leader's checkpoint does. 0 means the full TTL.
    pub fn checkpoint(&mut self, lease: i64, remaining_secs: i64) {
        if let Some(lease) = self.leases.get_mut(&lease) {
            lease.remaining_secs = remaining_secs;
        }
    }

    /// Creates the lease if it does not exist, for callers that check leases separately.
    pub(crate) fn assume_lease(&mut self, lease: i64) {
        self.leases.entry(lease).or_default();
    }

    /// Returns the changes that a request would make now, if any.
    pub(crate) fn preview(&mut self, call: &Call) -> Option<Vec<Event>> {
        let before = self.revision();
        self.apply(call).ok()?;
        (self.revision() > before)
            .then(|| self.past.undo())
            .flatten()
            .map(|undone| undone.events)
    }

    /// Removes the newest revision. Leases do not change.
    pub(crate) fn undo(&mut self) {
        self.past.undo();
    }

    /// Appends a revision with the given changes.
    pub fn follow(&mut self, revision: &LedgerRevision) {
        self.past.follow(revision);
    }
}
