//! How far this member has applied, for requests that wait for it.

use quorate_state::membership::Membership;
use tokio::sync::Notify;

use crate::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// How far this member has applied. The apply thread updates it.
#[derive(Default)]
pub struct ApplyProgress {
    index: AtomicU64,
    term: AtomicU64,
    /// A copy of what the list of members says. Each request reads it, and must not need a lock.
    is_learner: AtomicBool,
    /// The number of waiting requests. Without any, an update need not lock `moved`.
    waiting: AtomicU64,
    moved: Notify,
    /// Notified when an entry has begun a term, or changed the members, an alarm or a version.
    pub(crate) cluster_changed: Notify,
    /// The revision of users and roles at the last notification.
    users_revision: AtomicU64,
    /// Notified when a user or a role has changed.
    pub users_changed: Notify,
}

impl ApplyProgress {
    /// Records that everything up to `index`, of `term`, is applied and readable.
    pub fn advance(&self, index: u64, term: u64) {
        self.term.store(term, Ordering::SeqCst);
        self.index.store(index, Ordering::SeqCst);
        if self.waiting.load(Ordering::SeqCst) > 0 {
            self.moved.notify_waiters();
        }
    }

    /// Records whether this member is a learner among `members`.
    pub(crate) fn set_role(&self, members: &Membership, id: u64) {
        self.is_learner.store(
            members.get(id).is_some_and(|member| member.is_learner),
            Ordering::SeqCst,
        );
    }

    /// Records the revision of users and roles.
    pub(crate) fn set_users_revision(&self, revision: u64) {
        if self.users_revision.swap(revision, Ordering::SeqCst) != revision {
            self.users_changed.notify_waiters();
        }
    }

    pub fn is_learner(&self) -> bool {
        self.is_learner.load(Ordering::SeqCst)
    }

    /// Index of the last applied entry.
    pub fn index(&self) -> u64 {
        self.index.load(Ordering::SeqCst)
    }

    /// Term of the last applied entry.
    pub fn term(&self) -> u64 {
        self.term.load(Ordering::SeqCst)
    }

    /// Waits until everything up to `index` is applied.
    pub async fn reached(&self, index: u64) {
        if self.index() >= index {
            return;
        }
        self.waiting.fetch_add(1, Ordering::SeqCst);
        scopeguard::defer! { self.waiting.fetch_sub(1, Ordering::SeqCst); }
        loop {
            let mut moved = std::pin::pin!(self.moved.notified());
            moved.as_mut().enable();
            if self.index() >= index {
                return;
            }
            moved.await;
        }
    }
}
