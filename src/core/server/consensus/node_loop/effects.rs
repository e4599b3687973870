//! Carries out the effects of the node: sends messages, passes entries on, and writes the log.

use std::sync::Arc;

use quorate_raft::{Committed, Effects, Leadership, LogFault, LogWrite};

use super::NodeLoop;
use crate::consensus::{group_writer::GroupWriter, mailbox::Control, tasks::ApplyTask};

/// After a batch of committed entries with this many bytes, further ones wait for the next turn.
const LARGE_BATCH_BYTES: usize = 2 * 1024 * 1024;

impl NodeLoop {
    /// Carries out the effects of the node until it has none, or until a part of a long backlog is
    /// passed on. The rest may have to be read from a slow disk, and heartbeats must not wait for it.
    pub(super) fn handle_effects(&mut self) -> Result<(), LogFault> {
        self.has_postponed_entries = false;
        while !self.has_postponed_entries {
            self.node.set_overloaded(self.backlog.is_full());
            let Some(mut effects) = self.node.poll() else {
                break;
            };
            (self.wiring.on_effects)(&mut effects);
            self.publish_status();
            let Effects {
                mut send,
                write,
                committed,
                install_snapshot,
                reads,
                leadership,
            } = effects;
            if let Some(leadership) = leadership {
                self.leadership_changed(leadership);
            }
            if !send.is_empty() {
                // A member must learn of its removal before the link to it is closed.
                if !self.node.has_pending_change() {
                    self.commit_notices
                        .delay(&mut send, self.wiring.clock.now());
                }
                self.wiring.transport.send(send);
            }
            self.send_to_apply(committed);
            if let Some(point) = install_snapshot {
                // The snapshot may contain these proposals, so they must not be proposed again.
                self.in_flight.retain(|sent| sent.term > point.term);
                (self.wiring.apply)(ApplyTask::InstallSnapshot {
                    index: point.index,
                    term: point.term,
                });
            }
            for read in reads {
                self.reads.answer(read);
            }
            if let Some(write) = write {
                self.write(write)?;
            }
        }
        self.publish_status();
        Ok(())
    }

    /// Passes committed entries to the apply thread. The only member applies a single entry itself
    /// if it can.
    fn send_to_apply(&mut self, committed: Vec<Committed>) {
        let Some(last) = committed.last() else { return };
        self.requeue_lost(&committed);
        let bytes = committed.iter().map(|entry| entry.data.len()).sum();
        self.backlog.push(last.index, committed.len(), bytes);
        self.has_postponed_entries =
            bytes >= LARGE_BATCH_BYTES && last.index < self.node.status().committed;
        if self.is_alone && committed.len() == 1 {
            let is_applied = self.try_apply.as_ref().is_some_and(|apply| apply(last));
            if is_applied {
                return;
            }
        }
        (self.wiring.apply)(ApplyTask::Entries(committed));
    }

    /// Writes to the log. The only member does that itself, unless the writer has earlier writes.
    fn write(&mut self, write: LogWrite) -> Result<(), LogFault> {
        let number = write.number;
        if self.is_alone && self.writing == 0 {
            self.log.write(std::slice::from_ref(&write))?;
            self.node.persisted(number);
            return Ok(());
        }
        if self.writer.is_none() {
            self.writer = Some(self.start_writer()?);
        }
        let writer = self.writer.as_mut().expect("just started");
        self.writing = number;
        writer.write(write);
        Ok(())
    }

    /// Starts the background writer, which reports durable writes through the mailbox.
    fn start_writer(&self) -> Result<Box<dyn GroupWriter>, LogFault> {
        let mailbox = Arc::clone(&self.mailbox);
        let done = move |result| mailbox.control(Control::Persisted(result));
        (self.wiring.start_writer)(Box::new(done)).map_err(|error| LogFault::Io {
            place: self.log.place(),
            detail: error.to_string(),
        })
    }

    fn leadership_changed(&mut self, leadership: Leadership) {
        let Leadership {
            term,
            leader,
            is_self,
        } = leadership;
        tracing::info!(term, leader = %format!("{leader:x}"), is_self, "leadership changed");
        self.awaits_successor &= leader == 0;
        self.reads.leader_changed();
        self.in_flight.retain(|sent| sent.number.is_some());
        self.leadership.send_replace(leadership);
        (self.wiring.apply)(ApplyTask::Leadership {
            term,
            leader,
            is_self,
        });
    }

    fn publish_status(&self) {
        *self.published.history.lock() = self.node.history();
        let status = self.node.status();
        self.published.update(
            &status,
            self.is_alone && status.applied >= self.alone_since_index,
        );
    }
}
