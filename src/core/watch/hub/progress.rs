//! Progress notifications, which report that a client has all events up to a revision.
//!
//! A client requests one for its whole stream, or lets single watchers get them periodically.

use super::WatchHub;
use crate::{Delivery, Notice, StreamId, delivery::NO_WATCH_ID};

/// Progress requests of one stream that may wait for the hub to reach a revision. More are dropped.
const WAITING_PROGRESS_MAX: usize = 128;

impl WatchHub {
    /// Requests the progress of the whole stream. The response follows when the hub has reached the
    /// revision that is readable now, so it covers every earlier read. There is no response if a
    /// watcher of the stream is not synced then, or has not started.
    pub fn progress_request(&mut self, stream: StreamId) {
        let current = self.history.current_revision();
        let Some(client) = self.streams.get_mut(&stream) else {
            return;
        };
        if client.watchers.is_empty() {
            return;
        }
        if client.progress_at.len() < WAITING_PROGRESS_MAX {
            client.progress_at.push(current);
            self.answer_progress(stream);
        }
    }

    /// Handles the stream's timer: reports progress to each watcher that requested it, is synced,
    /// and had no events since the last tick. If the outlet is full, the next tick begins with the
    /// rest.
    pub fn progress_tick(&mut self, stream: StreamId) {
        let Some(client) = self.streams.get_mut(&stream) else {
            return;
        };
        let first = client.progress_from;
        let from_first = client.watchers.range(first..);
        let before_first = client.watchers.range(..first);
        let mut first_refused = None;
        for (&id, &index) in from_first.chain(before_first) {
            let watcher = &mut self.watchers[index];
            if !watcher.progress_notify {
                continue;
            }
            let was_quiet = std::mem::replace(&mut watcher.quiet, true);
            if !was_quiet || first_refused.is_some() {
                continue;
            }
            let Some(revision) = watcher.synced_revision(self.revision) else {
                continue;
            };
            let sent = watcher
                .outlet
                .try_send(watcher.delivery(revision, Notice::Progress));
            if sent.is_err() {
                first_refused = Some(id);
            }
        }
        client.progress_from = first_refused.unwrap_or(i64::MIN);
    }

    /// Checks the waiting progress requests of all streams, after the hub's revision has risen.
    pub(super) fn answer_waiting_progress(&mut self) {
        for stream in std::mem::take(&mut self.waiting_progress) {
            self.answer_progress(stream);
        }
    }

    /// Responds to the progress requests of a stream whose revision is reached. The response has
    /// the hub's revision, and all watchers of the stream must be exactly there:
    ///
    /// - If a watcher is behind or has not started, there is no response. But while a new revision
    ///   is encoded in steps, the response waits, because etcd would count its watchers as synced.
    /// - If a watcher is ahead, the response waits: revisions on a stream must not go back.
    fn answer_progress(&mut self, stream: StreamId) {
        let client = self
            .streams
            .get_mut(&stream)
            .expect("closing a stream withdraws its requests");
        let watchers = client.watchers.values().map(|&index| &self.watchers[index]);
        // `None` if any watcher is behind or has not started.
        let synced_revisions: Option<Vec<i64>> = watchers
            .map(|watcher| watcher.synced_revision(self.revision))
            .collect();
        let highest = synced_revisions.and_then(|revisions| revisions.into_iter().max());
        let are_all_synced = highest.is_some();
        let is_any_ahead = highest.is_some_and(|highest| highest > self.revision);
        let may_become_synced = !are_all_synced && self.held.first().is_some();

        let due = if is_any_ahead || may_become_synced {
            0
        } else {
            client
                .progress_at
                .partition_point(|&at| at <= self.revision)
        };
        client.progress_at.drain(..due);
        if are_all_synced {
            for _ in 0..due {
                client.outlet.reply(Delivery {
                    watch_id: NO_WATCH_ID,
                    revision: self.revision,
                    may_fragment: false,
                    notice: Notice::Progress,
                });
            }
        }
        if !client.progress_at.is_empty() {
            self.waiting_progress.insert(stream);
        }
    }
}
