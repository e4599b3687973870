//! Reads the changes of a key or a range between two revisions, with their origins.
//!
//! A watch replays them, because reads cannot find deletions. It has no end, so the reader stops at
//! the last revision, at a later one, or when the server reports that it has sent all.

use std::{collections::VecDeque, time::Duration};

use quorate_client::{
    Client, Error, Status, Watch, Watcher,
    history::{find_revision, read_origins},
    keys::requests,
    watcher,
};
use quorate_proto::{etcdserverpb::WatchResponse, history::Origin, mvccpb::KeyValue};
use tokio::time::{Instant, timeout_at};

/// Reading fails after this time without a change or the end.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// Quorate ignores a request for progress while it reads history, so the request is repeated.
const PROGRESS_PAUSE: Duration = Duration::from_millis(2);
/// Old versions of etcd report progress before they have sent the history, if they are asked at once.
const ETCD_PROGRESS_PAUSE: Duration = Duration::from_millis(500);
/// The search for the last changes reads this many revisions first.
const FIRST_WINDOW: i64 = 1000;
/// Each further window of that search is this much larger.
const WINDOW_GROWTH: i64 = 8;

/// A stretch of the history of some keys.
#[derive(Clone)]
pub struct History {
    pub client: Client,
    keys: Watch,
    /// The first revision to read.
    pub first: i64,
    /// The last revision to read. [`Self::ENDLESS`] also waits for future ones.
    pub last: i64,
    /// Whether it is that of a single key which exists now.
    pub exists: bool,
    /// Whether the server records origins.
    pub has_origins: bool,
}

/// What one revision has done to the keys.
pub struct Revision {
    pub number: i64,
    /// `None` if it is unknown.
    pub origin: Option<Origin>,
    /// At least one. A deletion has version 0.
    pub changes: Vec<KeyValue>,
}

/// The revisions that have arrived together.
pub struct Batch {
    pub revisions: Vec<Revision>,
    /// The reader has skipped to this revision, because the ones before it are compacted.
    pub compacted: Option<i64>,
}

impl History {
    /// The value of [`Self::last`] for a history without an end.
    pub const ENDLESS: i64 = i64::MAX;

    /// Returns the whole history of these keys up to now.
    ///
    /// # Errors
    /// Those of [`Client::call`].
    pub async fn of(client: &Client, keys: Watch) -> Result<Self, Error> {
        let (present, now) = requests::get(client, &keys.key, 0).await?;
        let present = present.filter(|_| keys.range_end.is_empty());
        Ok(Self {
            client: client.clone(),
            keys,
            first: 1,
            last: present.as_ref().map_or(now, |kv| kv.mod_revision),
            exists: present.is_some(),
            has_origins: find_revision(client, 0).await?.is_some(),
        })
    }

    /// Begins to read, oldest first.
    pub fn read(&self) -> Reader<'_> {
        Reader {
            history: self,
            watcher: self.watch_from(self.first),
            reached: self.first - 1,
            awaits_deletion: false,
        }
    }

    /// Raises [`Self::first`] until only the last `count` wanted revisions remain. Returns how many
    /// there are. It searches backwards in growing windows, so old history is seldom read.
    ///
    /// # Errors
    /// Those of [`Reader::next`] and of `is_wanted`.
    pub async fn keep_last<E: From<Error>>(
        &mut self,
        count: usize,
        mut is_wanted: impl FnMut(&Revision) -> Result<bool, E>,
    ) -> Result<usize, E> {
        let mut window = self.clone();
        let mut width = FIRST_WINDOW;
        let mut missing = count;
        while missing > 0 && window.last >= self.first {
            window.first = self.first.max(window.last.saturating_sub(width));
            let mut found = VecDeque::new();
            let mut reader = window.read();
            while let Some(batch) = reader.next().await? {
                for revision in &batch.revisions {
                    if is_wanted(revision)? {
                        found.push_back(revision.number);
                    }
                }
                found.drain(..found.len().saturating_sub(missing));
            }
            missing -= found.len();
            if missing == 0 {
                self.first = found[0];
            }
            window.last = window.first - 1;
            width = width.saturating_mul(WINDOW_GROWTH);
        }
        if count == 0 {
            self.first = self.last + 1;
        }
        Ok(count - missing)
    }

    fn watch_from(&self, start_revision: i64) -> Watcher {
        let mut watcher = Watcher::new(&self.client);
        watcher.add(Watch {
            start_revision,
            ..self.keys.clone()
        });
        // An existing key has a change at or after the last revision, which marks the end.
        if self.last != Self::ENDLESS && !self.exists {
            let is_quorate = self.has_origins || self.client.options().dialer.is_some();
            watcher.progress_after = Some(if is_quorate {
                PROGRESS_PAUSE
            } else {
                ETCD_PROGRESS_PAUSE
            });
        }
        watcher
    }
}

/// Reads a [`History`] in batches of limited size. A revision is never split.
pub struct Reader<'h> {
    history: &'h History,
    watcher: Watcher,
    /// All changes up to this revision have been read.
    reached: i64,
    /// A single key that does not exist was last seen with a value, so more must follow.
    awaits_deletion: bool,
}

impl Reader<'_> {
    /// Returns the next revisions, or `None` at the end.
    ///
    /// # Errors
    /// The server cancels the watch or stalls, or those of [`Client::call`].
    pub async fn next(&mut self) -> Result<Option<Batch>, Error> {
        let deadline = Instant::now() + SILENCE_MAX;
        let mut changes = Vec::new();
        let mut compacted = None;
        while changes.is_empty() && compacted.is_none() {
            if self.reached >= self.history.last {
                return Ok(None);
            }
            for reply in self.replies(deadline).await? {
                if self.reached >= self.history.last {
                    break;
                } else if reply.compact_revision != 0 {
                    compacted = Some(reply.compact_revision);
                    changes.extend(self.skip_to(reply.compact_revision).await?);
                } else if reply.canceled {
                    return Err(watcher::cancellation(&reply));
                } else {
                    self.accept(reply, &mut changes);
                }
            }
        }
        changes.retain(|kv| kv.mod_revision <= self.history.last);
        Ok(Some(Batch {
            revisions: self.with_origins(changes).await?,
            compacted,
        }))
    }

    async fn replies(&mut self, deadline: Instant) -> Result<Vec<WatchResponse>, Error> {
        if self.history.last == History::ENDLESS {
            return Ok(self.watcher.next_batch().await);
        }
        let replies = timeout_at(deadline, self.watcher.next_batch()).await;
        let stalled = Status::deadline_exceeded("the server has sent no history for a minute");
        replies.map_err(|_| Error::Status(Box::new(stalled)))
    }

    /// Takes the events of a reply. One without events is a progress notification.
    fn accept(&mut self, reply: WatchResponse, changes: &mut Vec<KeyValue>) {
        if reply.events.is_empty() && self.awaits_deletion {
            return;
        }
        self.reached = self.reached.max(watcher::last_revision(&reply));
        changes.extend(reply.events.into_iter().filter_map(|event| event.kv));
        if self.history.keys.range_end.is_empty()
            && let Some(newest) = changes.last()
        {
            self.awaits_deletion = !self.history.exists && newest.version != 0;
        }
    }

    /// Continues at the compact revision. Returns the older version of a single key that the
    /// compaction has kept. Those of a range would have no order.
    async fn skip_to(&mut self, compacted: i64) -> Result<Option<KeyValue>, Error> {
        let History { client, keys, .. } = self.history;
        let skipped = self.reached + 1..compacted;
        self.reached = compacted - 1;
        self.awaits_deletion = false;
        self.watcher = self.history.watch_from(compacted);
        if !keys.range_end.is_empty() {
            return Ok(None);
        }
        let (kept, _) = requests::get(client, &keys.key, compacted).await?;
        Ok(kept.filter(|kv| skipped.contains(&kv.mod_revision)))
    }

    async fn with_origins(&self, changes: Vec<KeyValue>) -> Result<Vec<Revision>, Error> {
        let mut origins = if self.history.has_origins {
            let numbers: Vec<i64> = changes.iter().map(|kv| kv.mod_revision).collect();
            let origins = read_origins(&self.history.client, numbers).await?;
            origins.unwrap_or_default()
        } else {
            Default::default()
        };
        let mut revisions: Vec<Revision> = Vec::new();
        for kv in changes {
            match revisions.last_mut() {
                Some(last) if last.number == kv.mod_revision => last.changes.push(kv),
                _ => revisions.push(Revision {
                    number: kv.mod_revision,
                    origin: origins.remove(&kv.mod_revision),
                    changes: vec![kv],
                }),
            }
        }
        Ok(revisions)
    }
}
