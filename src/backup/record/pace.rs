//! Decides when the open segment is sealed.

use std::time::Duration;

use tokio::time::Instant;

use crate::contents::segment::Poll;

/// A segment is sealed after each poll, or at this age if the poll is late.
const SEGMENT_AGE_MAX: Duration = Duration::from_millis(1300);

/// Without changes, the pause between segments doubles up to this limit.
const IDLE_PAUSE_MAX: Duration = Duration::from_secs(30);

pub(super) struct Pace {
    /// Whether the open segment has a change.
    pub has_news: bool,
    /// When it got its last poll.
    polled: Option<Instant>,
    /// When it was opened.
    began: Instant,
    /// How long it stays open without a change.
    idle_pause: Duration,
    /// The revisions of the last poll.
    revision: i64,
    compact_revision: i64,
}

impl Pace {
    pub(super) fn new() -> Self {
        Self {
            has_news: false,
            polled: None,
            began: Instant::now(),
            idle_pause: Duration::ZERO,
            revision: 0,
            compact_revision: 0,
        }
    }

    pub(super) fn add_poll(&mut self, poll: &Poll) {
        let has_leases = !poll.leases.is_empty() || !poll.ended_leases.is_empty();
        let has_settings = poll.users.is_some() || poll.quotas.is_some();
        let has_advanced =
            poll.revision != self.revision || poll.compact_revision != self.compact_revision;
        self.has_news |= has_leases || has_settings || has_advanced;
        self.revision = poll.revision;
        self.compact_revision = poll.compact_revision;
        self.polled = Some(Instant::now());
    }

    /// Whether the segment should be sealed. `is_behind` means that polls still wait for their
    /// events.
    ///
    /// A segment without changes is sealed too. It shows that the times up to its last poll can be
    /// restored.
    pub(super) fn is_due(&self, is_behind: bool) -> bool {
        if self.has_news && self.began.elapsed() >= SEGMENT_AGE_MAX {
            return true;
        }
        match self.polled {
            Some(polled) if !is_behind => self.has_news || polled >= self.began + self.idle_pause,
            _ => false,
        }
    }

    /// Begins the next segment.
    pub(super) fn sealed(&mut self) {
        self.idle_pause = if self.has_news {
            Duration::ZERO
        } else {
            IDLE_PAUSE_MAX.min(self.began.elapsed() * 2)
        };
        self.has_news = false;
        self.polled = None;
        self.began = Instant::now();
    }
}
