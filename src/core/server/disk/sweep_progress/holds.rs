//! Holds on history: all reasons for which the sweep waits, and their limits.
//!
//! To add a reason, give it a row in the table below. Then call `SweepProgress::hold`, and keep the
//! result for as long as the history is needed.
//! `QUORATE_UPDATE_SCRIPTS=1 cargo test -p quorate-startup manual` updates the manual.

use std::time::{Duration, Instant};

use slab::Slab;

use self::Need::{FullDisk, FullQuota, HalfQuota, Request};

/// Why the history of a compaction should be deleted now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// A request waits for the sweep, or a snapshot has delayed it before.
    Request,
    /// Half of the space quota is in use. History that is not swept counts for it.
    HalfQuota,
    /// The disk has hardly any space for new data.
    FullDisk,
    /// A write does not fit the space quota.
    FullQuota,
}

/// A row of the table of reasons.
pub struct HoldRule {
    /// The name in metrics.
    pub name: &'static str,
    /// A hold ends when it has delayed a sweep for this time.
    pub delay_max: Option<Duration>,
    /// The hold does not delay a sweep that has one of these needs.
    pub gives_way_to: &'static [Need],
    pub purpose: &'static str,
}

macro_rules! reasons {
    ($($reason:ident: $name:literal, $delay_max:expr, $needs:expr, $purpose:literal;)*) => {
        /// Why history is kept although it may be compacted.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum HoldReason {
            $(#[doc = $purpose] $reason,)*
        }

        /// The rules, in the order of [`HoldReason`].
        pub const HOLD_RULES: &[HoldRule] = &[$(HoldRule {
            name: $name,
            delay_max: $delay_max,
            gives_way_to: &$needs,
            purpose: $purpose,
        }),*];
    };
}

reasons! {
    // reason: name, longest delay, the needs to which it gives way,
    Response: "response", Some(Duration::from_secs(45)), [FullQuota],
        "A large response reads its records while the client receives them.";
    Events: "events", Some(Duration::from_secs(1)), [FullDisk, FullQuota],
        "The watch thread needs the previous values of the events before the compaction.";
    Hash: "hash", None, [FullDisk, FullQuota],
        "The hash of the compaction reads the history in short transactions.";
    Snapshot: "snapshot", None, [Request, HalfQuota, FullQuota],
        "A backup or a snapshot for a member reads all records in short transactions.";
    Defragmentation: "defragmentation", None, [HalfQuota, FullQuota],
        "The copy of a defragmentation would have to repeat each delete.";
    // Kubernetes compacts this often, so a slow reader at most doubles the history that is kept.
    LongRead: "long-read", Some(Duration::from_mins(5)), [FullQuota],
        "The file has grown by an eighth during a read transaction, and a sweep would add to that.";
}

// No hold may raise the NOSPACE alarm.
const _: () = {
    let mut row = 0;
    while row < HOLD_RULES.len() {
        assert!(matches!(HOLD_RULES[row].gives_way_to, [.., FullQuota]));
        row += 1;
    }
};

impl HoldReason {
    pub fn rule(self) -> &'static HoldRule {
        &HOLD_RULES[self as usize]
    }
}

/// What the flusher has measured.
#[derive(Clone, Copy)]
pub(crate) struct Measured {
    pub now: Instant,
    pub is_quota_half_full: bool,
    pub is_disk_full: bool,
    /// Whether the file has grown much during a read transaction.
    pub is_growing: bool,
}

/// The holds of a member, and the needs that limit them.
#[derive(Default)]
pub(super) struct Holds {
    entries: Slab<Entry>,
    /// For each [`Need`], the revision up to which it needs the sweep.
    needed: [Option<i64>; FullQuota as usize + 1],
    /// The key of the hold that stands for all long read transactions.
    long_read: Option<usize>,
}

struct Entry {
    reason: HoldReason,
    /// The sweep may go up to this main revision. `None` after the hold has ended.
    revision: Option<i64>,
    /// When it was first seen to delay a sweep.
    delays_since: Option<Instant>,
}

impl Holds {
    /// Adds a hold, and returns its key.
    pub(super) fn insert(&mut self, reason: HoldReason, revision: i64) -> usize {
        self.entries.insert(Entry {
            reason,
            revision: Some(revision),
            delays_since: None,
        })
    }

    pub(super) fn remove(&mut self, key: usize) {
        self.entries.remove(key);
    }

    pub(super) fn has_ended(&self, key: usize) -> bool {
        self.entries[key].revision.is_none()
    }

    /// Ends the holds whose reason is `selected`.
    pub(super) fn end(&mut self, selected: impl Fn(HoldReason) -> bool) {
        for (_, entry) in &mut self.entries {
            if selected(entry.reason) {
                entry.revision = None;
            }
        }
    }

    /// Ends all holds and needs.
    pub(super) fn reset(&mut self) {
        self.end(|_| true);
        self.needed.fill(None);
    }

    /// Records that the sweep is needed up to `revision`.
    pub(super) fn need(&mut self, need: Need, revision: i64) {
        let needed = &mut self.needed[need as usize];
        *needed = (*needed).max(Some(revision));
    }

    /// Whether the sweep is needed beyond `revision`.
    pub(super) fn is_needed_beyond(&self, need: Need, revision: i64) -> bool {
        self.needed[need as usize] > Some(revision)
    }

    /// Applies measurements, and ends the holds that have delayed the sweep from `swept` up to
    /// `compacted` for too long.
    pub(super) fn review(&mut self, swept: i64, compacted: i64, measured: Measured) {
        let now = measured.now;
        self.needed[HalfQuota as usize] = measured.is_quota_half_full.then_some(i64::MAX);
        self.needed[FullDisk as usize] = measured.is_disk_full.then_some(i64::MAX);
        if measured.is_growing && self.long_read.is_none() {
            self.long_read = Some(self.insert(HoldReason::LongRead, swept));
        } else if let Some(key) = self.long_read.take_if(|_| !measured.is_growing) {
            self.remove(key);
        }
        for (_, entry) in &mut self.entries {
            if entry.revision.is_some_and(|revision| revision < compacted) {
                let delay = now - *entry.delays_since.get_or_insert(now);
                let rule = entry.reason.rule();
                if rule.delay_max.is_some_and(|max| delay >= max) {
                    entry.revision = None;
                }
            }
        }
    }

    /// Returns the main revision up to which the holds with a `selected` reason allow the sweep.
    pub(super) fn limit(&self, selected: impl Fn(HoldReason) -> bool) -> i64 {
        let entries = self.entries.iter().filter(|(_, it)| selected(it.reason));
        let limits = entries.map(|(_, entry)| self.limit_of(entry));
        limits.min().unwrap_or(i64::MAX)
    }

    /// Returns the hold that has delayed the sweep up to `compacted` longest, and since when.
    pub(super) fn oldest(&self, compacted: i64) -> Option<(HoldReason, Instant)> {
        let delaying = self
            .entries
            .iter()
            .filter(|(_, it)| self.limit_of(it) < compacted);
        let delays = delaying.filter_map(|(_, it)| Some((it.reason, it.delays_since?)));
        delays.min_by_key(|(_, since)| *since)
    }

    fn limit_of(&self, entry: &Entry) -> i64 {
        let needs = entry.reason.rule().gives_way_to.iter();
        let needed = needs.filter_map(|need| self.needed[*need as usize]);
        needed.fold(entry.revision.unwrap_or(i64::MAX), i64::max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn hold_gives_way_only_to_its_needs_and_only_as_far_as_needed() {
        let mut holds = Holds::default();
        holds.insert(HoldReason::Hash, 5);
        holds.need(Request, 20);
        assert_eq!(holds.limit(|_| true), 5);
        holds.need(FullDisk, 10);
        assert_eq!(holds.limit(|_| true), 10);
    }

    #[test]
    fn time_limit_counts_from_the_compaction_that_the_hold_delays() {
        let start = quorate_runtime::clock::now();
        let mut holds = Holds::default();
        holds.insert(HoldReason::Response, 10);
        holds.insert(HoldReason::Snapshot, 15);
        let mut review = |compacted, second: u32| {
            let measured = Measured {
                now: start + second * SECOND,
                is_quota_half_full: false,
                is_disk_full: false,
                is_growing: false,
            };
            holds.review(5, compacted, measured);
            (holds.limit(|_| true), holds.oldest(compacted))
        };
        let since = |reason, second: u32| Some((reason, start + second * SECOND));
        assert_eq!(review(10, 0), (10, None));
        assert_eq!(review(11, 100), (10, since(HoldReason::Response, 100)));
        assert_eq!(review(20, 144), (10, since(HoldReason::Response, 100)));
        assert_eq!(review(20, 145), (15, since(HoldReason::Snapshot, 144)));
    }

    /// Regression: a slow backup kept the sweep waiting until the space quota was full.
    #[test]
    fn long_read_delays_the_sweep_only_once() {
        let start = quorate_runtime::clock::now();
        let mut holds = Holds::default();
        let mut limit_at = |second: u32, is_growing| {
            let measured = Measured {
                now: start + second * SECOND,
                is_quota_half_full: true,
                is_disk_full: false,
                is_growing,
            };
            holds.review(5, 10, measured);
            holds.limit(|_| true)
        };
        assert_eq!([0, 299].map(|second| limit_at(second, true)), [5; 2]);
        assert_eq!(
            [300, 301].map(|second| limit_at(second, true)),
            [i64::MAX; 2]
        );
        assert_eq!(limit_at(302, false), i64::MAX);
        assert_eq!(limit_at(303, true), 5, "this is another transaction");
    }
}
