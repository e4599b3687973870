//! [`Chronology`]: turns the stamps of entries into times that never fall.
//!
//! A stamp is the cluster's time as the proposer knew it. It is wrong only if no majority of right
//! clocks exists, as in a cluster of one member. The state machine then sees a jump, and cannot tell
//! which side of it is right. So it *stores* each stamp, notes the jumps, and corrects a stored time
//! when it is *shown*. A wrong guess therefore destroys nothing.
//!
//! | the clock | stored | shown |
//! |---|---|---|
//! | was ahead | 10, 11, 900, 901, 14, 15 | 10, 11, 14, 14, 14, 15 |
//! | was behind | 510, 511, 2, 3, 514, 515 | 510, 511, 511, 511, 514, 515 |
//! | paused | 10, 11, 900, 901 | 10, 11, 900, 901 |
//!
//! After a step back, the new clock is believed: it caps all earlier times. If it later leaps back to
//! where the old clock was, the old clock is believed again. Until that is decided, an idle leader
//! records the time, so that no quiet period looks like that leap.
//!
//! A pause looks like a clock that has jumped ahead. So the *age* of a revision, which automatic
//! compaction uses, counts no jump at all.

#[cfg(test)]
mod tests;

/// The largest step between two stamps that is no jump. It covers the delay of a proposal, and
/// clocks that differ a little.
pub const STEP_MILLIS_MAX: u64 = 30_000;

/// The number of setbacks that are kept, and that of stretches. Before the oldest of them, all
/// revisions have the same time, or the same age.
const JUMPS_MAX: usize = 1000;

/// The place of an entry in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The number of the next event of the cluster.
    pub event: u64,
    /// The revision that it makes, if it makes one: the current revision plus one.
    pub revision: i64,
}

/// The time of the last entry, and the jumps before it. It is part of the replicated state.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Chronology {
    #[prost(uint64, tag = "1")]
    last_millis: u64,
    /// The oldest first.
    #[prost(message, repeated, tag = "2")]
    setbacks: Vec<Setback>,
    /// The oldest first.
    #[prost(message, repeated, tag = "3")]
    stretches: Vec<Stretch>,
}

/// A jump back. Its position is that of the first entry after the jump.
#[derive(Clone, Copy, PartialEq, prost::Message)]
struct Setback {
    #[prost(uint64, tag = "1")]
    event: u64,
    #[prost(int64, tag = "2")]
    revision: i64,
    #[prost(uint64, tag = "3")]
    from_millis: u64,
    #[prost(uint64, tag = "4")]
    to_millis: u64,
    /// The clock has since leapt to `from_millis`, so it was behind after this jump.
    #[prost(bool, tag = "5")]
    is_refuted: bool,
    /// The clock has since reached `from_millis` in small steps. That is final.
    #[prost(bool, tag = "6")]
    is_confirmed: bool,
}

/// The entries between two jumps, described by the first of them.
#[derive(Clone, Copy, PartialEq, prost::Message)]
struct Stretch {
    #[prost(int64, tag = "1")]
    revision: i64,
    #[prost(uint64, tag = "2")]
    millis: u64,
    /// The total length of all earlier stretches.
    #[prost(uint64, tag = "3")]
    counted_millis: u64,
}

impl Chronology {
    /// Takes the stamp of the next entry, and returns the time to store for it. The stamp 0 means
    /// that the proposer did not know the time.
    pub fn advance(&mut self, stamp: u64, at: Position) -> u64 {
        let last = self.last_millis;
        let is_jump = stamp.abs_diff(last) > STEP_MILLIS_MAX;
        if stamp == 0 || (stamp <= last && !is_jump) {
            return last;
        }
        for setback in &mut self.setbacks {
            setback.judge(last, stamp);
        }
        if stamp < last {
            let setback = Setback {
                event: at.event,
                revision: at.revision,
                from_millis: last,
                to_millis: stamp,
                ..Setback::default()
            };
            push_bounded(&mut self.setbacks, setback);
        }
        if is_jump || self.stretches.is_empty() {
            let stretch = Stretch {
                revision: at.revision,
                millis: stamp,
                counted_millis: self.counted_until(last),
            };
            push_bounded(&mut self.stretches, stretch);
        }
        self.last_millis = stamp;
        stamp
    }

    /// The stored time of the last entry. It is 0 before the first stamp.
    pub fn last_millis(&self) -> u64 {
        self.last_millis
    }

    /// Whether a jump forward could still make an earlier clock the believed one.
    pub fn is_undecided(&self) -> bool {
        let is_open = |it: &Setback| !it.is_refuted && !it.is_confirmed;
        self.setbacks.iter().any(is_open)
    }

    /// Returns the time to show for a revision. It never falls from one revision to the next.
    pub fn time_of_revision(&self, revision: i64, stored_millis: u64) -> u64 {
        let earlier = self.setbacks.partition_point(|it| it.revision <= revision);
        self.correct(stored_millis, earlier)
    }

    /// Returns the time to show for an event. It never falls from one event to the next.
    pub fn time_of_event(&self, number: u64, stored_millis: u64) -> u64 {
        let earlier = self.setbacks.partition_point(|it| it.event <= number);
        self.correct(stored_millis, earlier)
    }

    /// Returns the time from a revision until `now_millis`, without the jumps in between. A revision
    /// without a stored time counts from the end of its stretch, or from the first stamp.
    pub fn age_millis(&self, revision: i64, stored_millis: Option<u64>, now_millis: u64) -> u64 {
        let since_last = now_millis.saturating_sub(self.last_millis);
        let now = self.counted_until(if since_last > STEP_MILLIS_MAX {
            self.last_millis
        } else {
            self.last_millis + since_last
        });
        let begun = self.stretches.partition_point(|it| it.revision <= revision);
        let (earlier, later) = self.stretches.split_at(begun);
        let then = match (earlier.last(), stored_millis) {
            (Some(stretch), Some(millis)) => stretch.counted_until(millis),
            _ => later.first().map_or(now, |next| next.counted_millis),
        };
        now.saturating_sub(then)
    }

    /// Returns the newest revision that is older than all remembered stamps.
    pub(super) fn revision_before_first_stamp(&self) -> Option<i64> {
        let first = self.stretches.first()?;
        Some(first.revision.saturating_sub(1))
    }

    /// Forgets what only the ages of revisions below `first` need.
    pub(super) fn forget_before(&mut self, first: i64) {
        let begun = self.stretches.partition_point(|it| it.revision <= first);
        self.stretches.drain(..begun.saturating_sub(1));
    }

    /// Corrects a time that was stored after the first `earlier` setbacks.
    fn correct(&self, stored_millis: u64, earlier: usize) -> u64 {
        let (earlier, later) = self.setbacks.split_at(earlier);
        if later.len() == JUMPS_MAX {
            // Older setbacks may be forgotten.
            return self.correct(later[0].to_millis, 1);
        }
        let refuted = earlier.iter().filter(|it| it.is_refuted);
        let believed = later.iter().filter(|it| !it.is_refuted);
        let raised = refuted.fold(stored_millis, |time, it| time.max(it.from_millis));
        believed.fold(raised, |time, it| time.min(it.to_millis))
    }

    /// Returns the length of all stretches, if the last one ends at `millis`.
    fn counted_until(&self, millis: u64) -> u64 {
        let last = self.stretches.last();
        last.map_or(0, |stretch| stretch.counted_until(millis))
    }
}

impl Setback {
    /// Decides again which clock is believed, after the time has moved from `last` to `stamp`.
    fn judge(&mut self, last: u64, stamp: u64) {
        let has_reached = stamp >= self.from_millis.saturating_sub(STEP_MILLIS_MAX);
        if !has_reached {
            // The old clock would show times in the future.
            self.is_refuted = false;
        } else if !self.is_refuted && !self.is_confirmed {
            let size = self.from_millis.abs_diff(self.to_millis);
            let step = stamp.saturating_sub(last);
            self.is_refuted = step > STEP_MILLIS_MAX && step >= size / 2;
            self.is_confirmed = !self.is_refuted;
        }
    }
}

impl Stretch {
    fn counted_until(self, millis: u64) -> u64 {
        let length = millis.saturating_sub(self.millis);
        self.counted_millis.saturating_add(length)
    }
}

fn push_bounded<T>(jumps: &mut Vec<T>, jump: T) {
    if jumps.len() == JUMPS_MAX {
        jumps.remove(0);
    }
    jumps.push(jump);
}
