//! Records the history of a run as its clients see it.

use std::time::Instant;

use parking_lot::Mutex;
use quorate_verify::history::{
    History, LedgerRevision, Moment, ObservedHash, Operation, Outcome, Start, WatchStream,
};
use tonic::Status;

/// Errors that prove that a request changed nothing. After any other error it may have been
/// applied.
const REFUSALS: [&str; 13] = [
    "etcdserver: mvcc: required revision has been compacted",
    "etcdserver: mvcc: required revision is a future revision",
    "etcdserver: mvcc: database space exceeded",
    "etcdserver: requested lease not found",
    "etcdserver: lease already exists",
    "etcdserver: too large lease TTL",
    "etcdserver: duplicate key given in txn request",
    "etcdserver: too many operations in txn request",
    "etcdserver: request is too large",
    "etcdserver: key is not provided",
    "etcdserver: key not found",
    "etcdserver: value is provided",
    "etcdserver: lease is provided",
];

/// The outcome of a failed request.
pub fn failure(status: &Status) -> Outcome {
    if REFUSALS.contains(&status.message()) {
        Outcome::Refused(status.message().to_owned())
    } else {
        Outcome::Unknown(format!("{:?}: {}", status.code(), status.message()))
    }
}

/// The clock and the history that all clients share.
pub struct Recorder {
    started: Instant,
    history: Mutex<History>,
}

impl Recorder {
    pub fn new() -> Self {
        Self {
            started: Instant::now(),
            history: Mutex::default(),
        }
    }

    pub fn now(&self) -> Moment {
        u64::try_from(self.started.elapsed().as_nanos()).expect("the time fits into 64 bits")
    }

    pub fn operation(&self, operation: Operation) {
        self.history.lock().operations.push(operation);
    }

    /// The number of requests that were answered so far.
    pub fn answered(&self) -> usize {
        self.history
            .lock()
            .operations
            .iter()
            .filter(|operation| matches!(operation.outcome, Outcome::Answered(_)))
            .count()
    }

    pub fn stream(&self, stream: WatchStream) {
        self.history.lock().streams.push(stream);
    }

    pub fn hash(&self, hash: ObservedHash) {
        self.history.lock().hashes.push(hash);
    }

    pub fn ledger(&self, revisions: Vec<LedgerRevision>) {
        self.history.lock().ledger.revisions = revisions;
    }

    /// Records that a member is about to start.
    pub fn start(&self, member: u64) {
        let at = self.now();
        self.history.lock().starts.push(Start { member, at });
    }

    /// Compares the ledger with one member's history. Returns the first difference.
    pub fn compare(&self, own: &[LedgerRevision]) -> Option<String> {
        let history = self.history.lock();
        let first = own.first()?;
        let ours = history
            .ledger
            .revisions
            .iter()
            .skip_while(|revision| revision.revision < first.revision);
        let different = ours
            .zip(own)
            .find(|(ours, own)| ours.revision != own.revision || ours.events != own.events);
        different.map(|(ours, own)| format!("has {own:?}, but the ledger has {ours:?}"))
    }

    /// Returns the history and clears the recorder.
    pub fn take(&self) -> History {
        std::mem::take(&mut self.history.lock())
    }
}
