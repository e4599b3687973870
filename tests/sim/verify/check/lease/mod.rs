//! Checks leases: they do not end early, do not come back, and expire.
//!
//! - A response to a grant or a renewal promises a full TTL, counted from the start of the request.
//!   Before that time, no client may see the lease end, unless a client revoked it. Its end shows
//!   as deleted keys or as a refusal.
//! - After its end was seen, no response may treat the lease as alive.
//! - A revocation deletes all keys of the lease.
//! - In the quiet time at the end of the run, leases without renewals expire.
//!
//! A lease ID that is granted again belongs to a new lease. For such IDs only the unambiguous cases
//! are checked.

use std::collections::BTreeMap;

use quorate_proto::etcdserverpb::request_op::Request;

use super::{
    super::{
        history::{Answer, Call, History, Moment, Outcome},
        model::{Past, refusal},
    },
    content::{Role, each_op, role},
    effects::{Cause, Effects},
    finding::{self, Finding, Findings, seconds},
    known::ObservedRevisions,
    options::{Options, Quiet},
};

pub(crate) const EARLY: &str = "a lease does not expire before the reported deadline";
pub(crate) const REVIVED: &str = "an expired or revoked lease stays expired";
pub(crate) const REVOKED: &str = "revoking a lease deletes all of its keys";
pub(crate) const NOT_EXPIRED: &str = "a lease that is not renewed expires";
pub(crate) const TERMS: &str = "a lease has the id and TTL of its request";

const SECOND: Moment = 1_000_000_000;

pub fn check(
    history: &History,
    past: &Past,
    known: &ObservedRevisions,
    effects: &Effects,
    options: &Options,
) -> Vec<Finding> {
    let mut leases: BTreeMap<i64, Lease> = BTreeMap::new();
    for (index, operation) in history.operations.iter().enumerate() {
        record_operation(&mut leases, history, index, &operation.call);
    }
    for revision in past.revisions() {
        if let Some(Cause::LeaseEnd {
            lease,
            or_operations,
        }) = effects.cause(revision.revision)
        {
            let end = End {
                revision: revision.revision,
                seen: known.first_seen(revision.revision),
                certain: or_operations.is_empty(),
            };
            leases.entry(*lease).or_default().ends.push(end);
        }
    }
    let mut checker = Checker {
        history,
        past,
        options,
        findings: Findings::default(),
    };
    // Grants without a response have ID 0 here. They promise nothing.
    for (id, lease) in leases.iter().filter(|(id, _)| **id != 0) {
        checker.check_not_early(*id, lease);
        checker.check_not_revived(*id, lease);
        checker.check_revocations(*id, lease);
        if let Some(quiet) = &options.quiet {
            checker.check_expired(*id, lease, quiet);
        }
    }
    for index in 0..history.operations.len() {
        checker.check_terms(index, &leases);
    }
    checker.findings.into_vec()
}

/// What the history contains about one lease ID.
#[derive(Debug, Default)]
struct Lease {
    /// Grants that may have taken effect.
    grants: Vec<usize>,
    /// Responses that promise a full TTL: index of the operation, and the TTL in seconds.
    promises: Vec<(usize, i64)>,
    /// Grants and renewals that may have extended the lease.
    renewals: Vec<usize>,
    /// Revocations that may have taken effect.
    revokes: Vec<usize>,
    /// Responses that report the lease as missing, and responses that prove it alive.
    missing: Vec<usize>,
    alive: Vec<usize>,
    /// Revisions that deleted its keys.
    ends: Vec<End>,
}

#[derive(Debug)]
struct End {
    revision: i64,
    seen: Option<Moment>,
    /// No other operation can have made this revision.
    certain: bool,
}

fn record_operation(
    leases: &mut BTreeMap<i64, Lease>,
    history: &History,
    index: usize,
    call: &Call,
) {
    let operation = &history.operations[index];
    let is_unknown = matches!(operation.outcome, Outcome::Unknown(_));
    let not_found = matches!(&operation.outcome, Outcome::Refused(text) if text.contains(refusal::LEASE_NOT_FOUND));
    match (call, operation.answer()) {
        (Call::LeaseGrant(_), Some(Answer::LeaseGrant(answer))) => {
            let lease = leases.entry(answer.id).or_default();
            lease.grants.push(index);
            lease.renewals.push(index);
            lease.promises.push((index, answer.ttl));
        }
        (Call::LeaseGrant(grant), None) if is_unknown => {
            let lease = leases.entry(grant.id).or_default();
            lease.grants.push(index);
            lease.renewals.push(index);
        }
        (Call::LeaseKeepAlive(request), answer) => {
            let lease = leases.entry(request.id).or_default();
            match answer {
                Some(Answer::LeaseKeepAlive(answer)) if answer.ttl > 0 => {
                    lease.promises.push((index, answer.ttl));
                    lease.renewals.push(index);
                    lease.alive.push(index);
                }
                Some(_) => lease.missing.push(index),
                None if is_unknown => lease.renewals.push(index),
                None => {}
            }
        }
        // A positive answer comes from the leader's memory, and no guarantee depends on it.
        (Call::LeaseTimeToLive(request), Some(Answer::LeaseTimeToLive(answer)))
            if answer.ttl < 0 =>
        {
            leases.entry(request.id).or_default().missing.push(index);
        }
        (Call::LeaseRevoke(request), answer) => {
            let lease = leases.entry(request.id).or_default();
            if not_found {
                lease.missing.push(index);
            } else if is_unknown || answer.is_some() {
                lease.revokes.push(index);
            }
        }
        (Call::Put(put), Some(_)) if put.lease != 0 => {
            leases.entry(put.lease).or_default().alive.push(index);
        }
        (Call::Put(put), None) if not_found => {
            leases.entry(put.lease).or_default().missing.push(index);
        }
        _ => {}
    }
}

struct Checker<'a> {
    history: &'a History,
    past: &'a Past,
    options: &'a Options,
    findings: Findings,
}

impl Checker<'_> {
    fn show(&self, index: usize) -> String {
        finding::operation(self.history, index)
    }

    /// Returns how long a promise holds at least, by the fastest possible clock.
    fn until(&self, promise: usize, ttl_secs: i64) -> Moment {
        let ttl = u64::try_from(ttl_secs).unwrap_or(0).saturating_mul(SECOND);
        let error = ttl / 1000 * self.options.clock_error_permille.min(1000);
        self.history.operations[promise]
            .begun
            .saturating_add(ttl - error)
    }

    /// Whether a client's revocation may have ended the lease by this time.
    fn may_be_revoked(&self, lease: &Lease, by: Moment) -> bool {
        lease
            .revokes
            .iter()
            .any(|index| self.history.operations[*index].begun <= by)
    }

    fn check_not_early(&mut self, id: i64, lease: &Lease) {
        let regranted = lease.grants.len() > 1;
        let last_answer = self
            .history
            .operations
            .iter()
            .map(|operation| operation.ended)
            .max()
            .unwrap_or(0);
        let end_of_run = self
            .options
            .quiet
            .as_ref()
            .map_or(last_answer, |quiet| quiet.until.max(last_answer));
        for end in lease.ends.iter().filter(|end| end.certain) {
            let seen = end.seen.unwrap_or(end_of_run);
            if self.may_be_revoked(lease, seen) {
                continue;
            }
            for (index, ttl) in &lease.promises {
                let promise = &self.history.operations[*index];
                let is_grant = matches!(promise.call, Call::LeaseGrant(_));
                // The header is taken after the grant. If its revision is below that of the end, it
                // was this lease that ended.
                let belongs = !regranted
                    || (is_grant
                        && promise
                            .header_revision()
                            .is_some_and(|revision| revision < end.revision));
                if belongs && promise.begun <= seen && seen < self.until(*index, *ttl) {
                    let shown = self.show(*index);
                    let until = seconds(self.until(*index, *ttl));
                    let revision = end.revision;
                    let seen = seconds(seen);
                    self.findings
                        .add(EARLY, || format!("lease {id} ended at {revision}, seen at {seen}; until {until} by {shown}"));
                }
            }
        }
        for missing in &lease.missing {
            let operation = &self.history.operations[*missing];
            if self.may_be_revoked(lease, operation.ended) {
                continue;
            }
            // Promised before the request began, and still valid when its response arrived.
            let broken = lease.promises.iter().find(|(index, ttl)| {
                self.history.operations[*index].ended < operation.begun
                    && operation.ended < self.until(*index, *ttl)
            });
            if let Some((index, _)) = broken {
                let missing = self.show(*missing);
                let shown = self.show(*index);
                self.findings.add(EARLY, || {
                    format!("{missing}, against the promise of {shown}")
                });
            }
        }
    }

    fn check_not_revived(&mut self, id: i64, lease: &Lease) {
        if lease.grants.len() > 1 {
            return;
        }
        let answered = |index: &&usize| self.history.operations[**index].answer().is_some();
        let revoked = lease
            .revokes
            .iter()
            .filter(answered)
            .map(|index| self.history.operations[*index].ended)
            .min();
        let ended = lease
            .ends
            .iter()
            .filter(|end| end.certain)
            .filter_map(|end| end.seen)
            .chain(revoked)
            .min();
        for index in &lease.alive {
            let operation = &self.history.operations[*index];
            if ended.is_some_and(|ended| ended < operation.begun) {
                let shown = self.show(*index);
                self.findings
                    .add(REVIVED, || format!("lease {id} had ended: {shown}"));
            }
            // The order of the ledger also shows violations that no client could see.
            let made = if let Role::Made(revision) = role(operation) {
                revision
            } else {
                0
            };
            if let Some(end) = lease
                .ends
                .iter()
                .find(|end| end.certain && end.revision < made)
            {
                let shown = self.show(*index);
                let at = end.revision;
                self.findings
                    .add(REVIVED, || format!("lease {id} had ended at {at}: {shown}"));
            }
        }
    }

    fn check_revocations(&mut self, id: i64, lease: &Lease) {
        if lease.grants.len() > 1 {
            return;
        }
        for index in &lease.revokes {
            let Some(revision) = self.history.operations[*index].header_revision() else {
                continue;
            };
            let left = self.past.at(revision).attached(id).next();
            if let Some(kv) = left {
                let shown = self.show(*index);
                let key = kv.key.clone();
                self.findings.add(REVOKED, || {
                    format!("{key:?} was left at {revision} by {shown}")
                });
            }
        }
    }

    fn check_expired(&mut self, id: i64, lease: &Lease, quiet: &Quiet) {
        let last_renewal = lease
            .renewals
            .iter()
            .map(|index| self.history.operations[*index].ended)
            .max()
            .unwrap_or(0);
        let ttl_secs = lease.promises.iter().map(|(_, ttl)| *ttl).max();
        let asked =
            lease
                .grants
                .iter()
                .filter_map(|index| match &self.history.operations[*index].call {
                    Call::LeaseGrant(grant) => Some(grant.ttl),
                    _ => None,
                });
        let ttl = u64::try_from(asked.chain(ttl_secs).max().unwrap_or(i64::MAX))
            .unwrap_or(0)
            .saturating_mul(SECOND);
        let ttl_max = ttl.saturating_add(ttl / 1000 * self.options.clock_error_permille);
        let expected_end = last_renewal
            .max(quiet.from)
            .saturating_add(ttl_max)
            .saturating_add(quiet.grace);
        let left = self.past.newest().attached(id).next();
        if let Some(kv) = left.filter(|_| expected_end <= quiet.until) {
            let key = kv.key.clone();
            let expected_end = seconds(expected_end);
            let until = seconds(quiet.until);
            self.findings.add(NOT_EXPIRED, || {
                format!("lease {id} should have expired at {expected_end}, but {key:?} is there at {until}")
            });
        }
    }

    /// Checks that responses about a lease match the request, and that keys are only attached to
    /// leases that were requested.
    fn check_terms(&mut self, index: usize, leases: &BTreeMap<i64, Lease>) {
        let operation = &self.history.operations[index];
        let fits = match (&operation.call, operation.answer()) {
            (Call::LeaseGrant(grant), Some(Answer::LeaseGrant(answer))) => {
                answer.id != 0
                    && (grant.id == 0 || grant.id == answer.id)
                    && answer.ttl >= grant.ttl
                    && answer.error.is_empty()
            }
            (Call::LeaseKeepAlive(request), Some(Answer::LeaseKeepAlive(answer))) => {
                answer.id == request.id
                    && (answer.ttl == 0 || self.granted(leases, request.id, answer.ttl))
            }
            (Call::LeaseTimeToLive(request), Some(Answer::LeaseTimeToLive(answer))) => {
                // A new leader extends leases, so the remaining time can exceed the granted TTL.
                let is_plausible = answer.ttl >= 0 || self.options.may_report_overdue_leases;
                let alive = is_plausible && self.granted(leases, request.id, answer.granted_ttl);
                let missing = answer.ttl == -1 && answer.granted_ttl == 0 && answer.keys.is_empty();
                answer.id == request.id && (alive || missing)
            }
            (Call::LeaseGrant(grant), None) => {
                let exists = matches!(&operation.outcome, Outcome::Refused(text) if text.contains(refusal::LEASE_EXISTS));
                !exists || self.was_requested(leases, grant.id, operation.ended)
            }
            (call, Some(_)) => attached_leases(call, operation.answer())
                .iter()
                .all(|id| self.was_requested(leases, *id, operation.ended)),
            _ => true,
        };
        if !fits {
            let shown = self.show(index);
            self.findings.add(TERMS, || shown);
        }
    }

    /// Whether the lease may have been granted with this TTL. For grants without a response, only
    /// the requested TTL is known.
    fn granted(&self, leases: &BTreeMap<i64, Lease>, id: i64, ttl_secs: i64) -> bool {
        let grants = [id, 0]
            .into_iter()
            .filter_map(|id| leases.get(&id))
            .flat_map(|lease| &lease.grants);
        grants
            .map(|index| &self.history.operations[*index])
            .any(|grant| match (&grant.call, grant.answer()) {
                (_, Some(Answer::LeaseGrant(answer))) => answer.ttl == ttl_secs,
                (Call::LeaseGrant(request), _) => request.ttl <= ttl_secs,
                _ => false,
            })
    }

    fn was_requested(&self, leases: &BTreeMap<i64, Lease>, id: i64, by: Moment) -> bool {
        let grants = [id, 0]
            .into_iter()
            .filter_map(|id| leases.get(&id))
            .flat_map(|lease| &lease.grants);
        grants
            .map(|index| &self.history.operations[*index])
            .any(|grant| grant.begun <= by)
    }
}

/// Returns the leases to which a request has certainly attached keys.
fn attached_leases(call: &Call, answer: Option<&Answer>) -> Vec<i64> {
    let mut leases = Vec::new();
    let mut put = |op: &Request| {
        if let Request::RequestPut(put) = op {
            leases.push(put.lease);
        }
    };
    match (call, answer) {
        (Call::Put(request), Some(_)) => put(&Request::RequestPut(request.clone())),
        (Call::Txn(txn), Some(Answer::Txn(answer)))
            if txn.failure.is_empty() && answer.succeeded =>
        {
            each_op(txn, &mut |op| {
                // The branch taken by a nested transaction is not determined.
                put(op);
            });
        }
        _ => {}
    }
    leases.retain(|lease| *lease != 0);
    leases
}

#[cfg(test)]
mod tests;
