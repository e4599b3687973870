//! Writes the segments of a run. It has no clock and no connection: the caller passes in times and
//! changes.

use std::collections::VecDeque;

use quorate_proto::{history::Origin, mvccpb::Event, storage::TreeRevision};
use quorate_state::etcd::Users;

use crate::{
    contents::{
        EventDigest, PublicKeys,
        segment::{Content, Entry, Hash, Poll, Writer},
    },
    error::Result,
    names::{Millis, Object, Run},
    store::Upload,
};

/// A new connection reads the segments with the last 1,000 revisions again, to check the history.
pub(super) const RECENT_REVISIONS: i64 = 1000;

/// The open segment of a run.
pub(crate) struct Recorder {
    keys: PublicKeys,
    /// The segment so far. Its last revision is the last complete one.
    open: Object,
    /// `None` while the segment has no entry.
    writer: Option<Writer>,
    /// The size of its entries before compression.
    bytes: u64,
    /// The digest of its complete revisions.
    complete_digest: EventDigest,
    /// The digest of all its events, also of an incomplete revision.
    running_digest: EventDigest,
    /// The digest of the events of the incomplete revision.
    revision_digest: EventDigest,
    /// That of the last complete one. `None` if the witness of `open` is made from it already.
    last_revision_digest: Option<EventDigest>,
    /// The random id of the cluster, if it runs Quorate, or 0.
    pub origin: u64,
    is_within_revision: bool,
    /// Polls that wait for the events up to their revision.
    polls: VecDeque<(Millis, Poll)>,
    recent: VecDeque<Object>,
}

impl Recorder {
    /// Begins a timeline, whose first event will follow `revision`.
    pub(crate) fn begin(
        keys: PublicKeys,
        cluster: u64,
        timeline: u64,
        revision: i64,
        now: Millis,
    ) -> Self {
        let id = run_id(now);
        let run = Run {
            id,
            cluster,
            timeline,
            parent: 0,
            fork: 0,
            keys: keys.fingerprint(),
        };
        let start = Object {
            run,
            last: revision,
            ended: now,
            ..Object::default()
        };
        Self {
            last_revision_digest: Some(EventDigest::default()),
            ..Self::open_at(keys, start)
        }
    }

    /// Begins a run that continues another. `earlier` has its segments, from the newest backwards.
    /// The run has the other's fingerprint of keys, which the check of the timeline compares.
    pub(crate) fn resume(
        keys: PublicKeys,
        earlier: impl Iterator<Item = Object>,
        now: Millis,
    ) -> Option<Self> {
        let mut earlier = earlier.peekable();
        let tail = *earlier.peek()?;
        let run = Run {
            id: run_id(now),
            parent: tail.run.id,
            fork: tail.number + 1,
            ..tail.run
        };
        let mut recorder = Self::open_at(
            keys,
            Object {
                run,
                number: run.fork,
                ended: tail.ended + 1,
                ..tail
            },
        );
        for segment in earlier.take_while(|segment| segment.last > tail.last - RECENT_REVISIONS) {
            if segment.has_revisions() {
                recorder.recent.push_front(segment);
            }
        }
        Some(recorder)
    }

    /// Opens an empty segment with the run and number of `at`, after its revision and time.
    fn open_at(keys: PublicKeys, at: Object) -> Self {
        let open = Object {
            first: at.last + 1,
            began: at.ended,
            is_encrypted: !keys.is_empty(),
            ..at
        };

        Self {
            keys,
            open,
            writer: None,
            bytes: 0,
            complete_digest: EventDigest::default(),
            running_digest: EventDigest::default(),
            revision_digest: EventDigest::default(),
            last_revision_digest: None,
            origin: 0,
            is_within_revision: false,
            polls: VecDeque::new(),
            recent: VecDeque::new(),
        }
    }

    pub(crate) fn cluster(&self) -> u64 {
        self.open.run.cluster
    }

    /// The open segment.
    pub(crate) fn place(&self) -> &Object {
        &self.open
    }

    /// The last sealed segments that have revisions, oldest first. The cluster must still have
    /// their events.
    pub(crate) fn recent(&self) -> impl Iterator<Item = &Object> {
        self.recent.iter()
    }

    /// The size of the open segment before compression.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The number of polls that have found a revision whose events have not arrived.
    pub(crate) fn waiting_polls(&self) -> usize {
        self.polls.len()
    }

    /// Continues on a new connection, after [`Recorder::seal`]. Nothing is known about the time up
    /// to `now`.
    pub(crate) fn reconnect(&mut self, now: Millis) {
        assert!(
            self.writer.is_none(),
            "the segment of the last connection is sealed"
        );
        self.polls.clear();
        self.open.ended = self.open.ended.max(now);
        self.open.began = self.open.ended;
    }

    /// Adds an event of the revision after the last complete one. Only the first change of a
    /// revision has its `origin`.
    pub(crate) fn event(
        &mut self,
        event: Event,
        origin: Option<Origin>,
        now: Millis,
    ) -> Result<()> {
        // A waiting poll proves that the event is older than its arrival. A revision has one time.
        let time = if self.is_within_revision {
            self.open.ended
        } else {
            self.polls.front().map_or(now, |(time, _)| *time)
        };
        self.is_within_revision = true;
        self.running_digest.add(&event);
        self.revision_digest.add(&event);
        self.write_with_origin(time, Content::Event(event), origin)
    }

    /// Begins a revision with its changes of directories and TTLs.
    pub(crate) fn tree(
        &mut self,
        changed: TreeRevision,
        origin: Option<Origin>,
        now: Millis,
    ) -> Result<()> {
        let time = self
            .polls
            .iter()
            .find(|(_, poll)| poll.revision >= changed.revision)
            .map_or(now, |(time, _)| *time);
        self.is_within_revision = true;
        self.write_with_origin(time, Content::Tree(changed), origin)
    }

    /// Notes that all events up to `revision` have arrived.
    pub(crate) fn complete(&mut self, revision: i64) -> Result<()> {
        if revision > self.open.last {
            self.last_revision_digest = Some(std::mem::take(&mut self.revision_digest));
        }
        self.open.last = revision;
        self.complete_digest = self.running_digest;
        self.is_within_revision = false;
        while let Some((time, poll)) = self
            .polls
            .pop_front_if(|(_, poll)| poll.revision <= revision)
        {
            self.write(time, Content::Poll(poll))?;
        }
        Ok(())
    }

    /// Adds a poll. The cluster had its revision at `time`.
    pub(crate) fn poll(&mut self, poll: Poll, time: Millis) -> Result<()> {
        self.polls.push_back((time, poll));
        if self.is_within_revision {
            Ok(())
        } else {
            self.complete(self.open.last)
        }
    }

    pub(crate) fn hash(&mut self, hash: Hash) -> Result<()> {
        self.write(self.open.ended, Content::Hash(hash))
    }

    pub(crate) fn passwords(&mut self, users: Users) -> Result<()> {
        self.write(self.open.ended, Content::Passwords(users))
    }

    /// Notes that this run has begun a timeline, and ends before its first snapshot. A run without
    /// any entry stays empty.
    pub(crate) fn end_without_snapshot(&mut self) -> Result<()> {
        if self.open.number == 0 && self.writer.is_none() {
            return Ok(());
        }
        self.write(self.open.ended, Content::EndWithoutSnapshot(()))
    }

    /// Whether the segment can be sealed without losing the beginning of a revision.
    pub(crate) fn is_between_revisions(&self) -> bool {
        !self.is_within_revision
    }

    /// Ends the segment, unless it is empty. The events of an incomplete revision do not count, and
    /// must be added again.
    pub(crate) fn seal(&mut self) -> Result<Option<Upload>> {
        let Some(writer) = self.writer.take() else {
            return Ok(None);
        };
        if let Some(digest) = self.last_revision_digest.take() {
            self.open.witness = digest.witness(self.origin, &self.keys);
        }
        let upload = writer.finish(Object {
            digest: self.complete_digest.finish(&self.keys),
            ..self.open
        })?;
        let Object {
            number,
            first,
            last,
            ended,
            ..
        } = upload.object;
        if first <= last {
            self.recent.push_back(upload.object);
            self.recent
                .retain(|segment| segment.last > last - RECENT_REVISIONS);
        }
        // Each segment ends later than the one before, so a time names one segment.
        self.open = Object {
            number: number + 1,
            first: last + 1,
            began: ended,
            ended: ended + 1,
            ..self.open
        };
        self.bytes = 0;
        self.complete_digest = EventDigest::default();
        self.running_digest = EventDigest::default();
        self.revision_digest = EventDigest::default();
        self.is_within_revision = false;
        Ok(Some(upload))
    }

    fn write(&mut self, time: Millis, content: Content) -> Result<()> {
        self.write_with_origin(time, content, None)
    }

    /// Adds an entry. A time before that of the last entry is raised to it.
    fn write_with_origin(
        &mut self,
        time: Millis,
        content: Content,
        origin: Option<Origin>,
    ) -> Result<()> {
        self.open.ended = self.open.ended.max(time);
        let writer = match &mut self.writer {
            Some(writer) => writer,
            none => none.insert(Writer::new(&self.keys)?),
        };
        self.bytes += writer.add(&Entry {
            time: self.open.ended,
            content: Some(content),
            origin,
        })?;
        Ok(())
    }
}

/// Returns a new id. It begins with the time, so that sorted names are in the order of their runs.
fn run_id(now: Millis) -> u64 {
    let seconds = (now / 1000) as u64;
    (seconds << 32) | u64::from(rand::random::<u32>())
}
