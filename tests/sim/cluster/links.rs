//! Links between members: messages, snapshots and requests to the leader.

use std::{cell::RefCell, rc::Rc, sync::Arc};

use futures_util::FutureExt;
use quorate_core::internals::{
    BackendSnapshotSource, Inbound, Routes, SnapshotReceiver, SnapshotSender, SnapshotSource,
    message_type,
};
use quorate_proto::peer::{self as wire, snapshot_chunk::Part};

use super::{Cluster, Event};
use crate::{
    backup::check_backup,
    member::{MachineState, Process},
    network::Nanos,
    plan::{MILLIS, SECONDS},
    planted,
    transport::{LeaderCall, LeaderRequest},
};

/// Bytes in a chunk of a snapshot. Small, so that even a short transfer can be interrupted in many
/// places.
const CHUNK_BYTES: usize = 512;
/// Pause before an interrupted snapshot transfer resumes.
const RESUME_PAUSE: Nanos = 100 * MILLIS;
/// How long both sides keep an interrupted snapshot transfer.
const RESUME_TIMEOUT: Nanos = 3 * SECONDS;

pub(super) enum LinkEvent {
    Message {
        from: usize,
        to: usize,
        message: Box<wire::Message>,
    },
    /// The sender notices that a message was lost.
    Unreachable {
        from: usize,
        incarnation: u64,
        to: usize,
    },
    /// A member learns that `peer` has connected to it over a new route.
    RouteChanged {
        at: usize,
        peer: usize,
    },
    /// The next part of a snapshot arrives, or an attempt to resume.
    SnapshotPart(u64),
    /// A request arrives at the leader.
    LeaderCall {
        from: usize,
        to: usize,
        call: LeaderCall,
    },
    NotifyRemovedMembers,
    /// The members ping each other. The event carries the routes of each member.
    Pings(Vec<Routes>),
    /// The result of a request to the leader arrives where it was made.
    Reply {
        to: usize,
        incarnation: u64,
        reply: Box<dyn FnOnce()>,
    },
}

/// Results of requests to the leader: position and incarnation of the caller, delay, and the
/// function that delivers the result.
pub(super) type Replies = Rc<RefCell<Vec<(usize, u64, Nanos, Box<dyn FnOnce()>)>>>;

/// A snapshot transfer in progress.
pub(super) struct Transfer {
    from: usize,
    from_incarnation: u64,
    to: usize,
    sending: SnapshotSender,
    /// The part in flight. `None` at the beginning of an attempt.
    part: Option<Part>,
    /// What the receiver has stored, with its incarnation.
    receiving: Option<(u64, SnapshotReceiver)>,
    /// When the receiver last stored a part.
    progressed_at: Nanos,
    began_at: Nanos,
    /// Of the sender, at the beginning.
    compact_revision: i64,
}

impl Transfer {
    /// Returns whether this machine is the sender or the receiver.
    pub(crate) fn is_of(&self, at: usize) -> bool {
        self.from == at || self.to == at
    }
}

impl Cluster {
    fn position(&self, id: u64) -> Option<usize> {
        self.members
            .iter()
            .position(|member| member.id == id && id != 0)
    }

    /// Sends a message from one member to another.
    pub(super) fn send(&mut self, from: usize, mut message: wire::Message) {
        let Some(to) = self.position(message.to) else {
            return;
        };
        planted::change_message(self.member_options.bug, &self.members, &mut message);
        self.trace.record(
            self.now,
            "send",
            &[
                from as u64,
                to as u64,
                message.r#type as u64,
                message.term,
                message.index,
            ],
        );
        if self.members[to].state == MachineState::Witness {
            self.check_message_to_witness(from, &message);
        }
        if message.r#type == message_type::SNAPSHOT {
            return self.send_snapshot(from, to, message);
        }
        let Some(delay) = self.network.passage(from, to, &mut self.random) else {
            if self.random.percent(50) {
                let incarnation = self.members[from].incarnation;
                self.schedule_after(
                    MILLIS,
                    Event::Link(LinkEvent::Unreachable {
                        from,
                        incarnation,
                        to,
                    }),
                );
            }
            return;
        };
        // Only proposals that are bound to a term may be repeated. Others are sent once, over a
        // stream.
        let is_unbound = message.r#type == message_type::PROPOSE && message.context.is_empty();
        let doubles = !is_unbound && self.random.permille(self.network.doubled_permille);
        let doubles = doubles || planted::repeats_message(self.member_options.bug, &message);
        if doubles && let Some(mut later) = self.network.passage(from, to, &mut self.random) {
            // Some copies arrive after the next election.
            if self.random.percent(10) {
                later += self.random.within(0..3 * SECONDS);
            }
            let message = Box::new(message.clone());
            self.schedule_after(
                delay + later,
                Event::Link(LinkEvent::Message { from, to, message }),
            );
        }
        let mut arrival = self.now + delay;
        if self.plan.ordered {
            let last = self.last_arrival.entry((from, to)).or_default();
            arrival = arrival.max(*last + 1);
            *last = arrival;
        }
        self.schedule_at(
            arrival,
            Event::Link(LinkEvent::Message {
                from,
                to,
                message: Box::new(message),
            }),
        );
    }

    pub(super) fn link_event(&mut self, event: LinkEvent) {
        match event {
            LinkEvent::NotifyRemovedMembers => self.notify_removed_members(),
            LinkEvent::Pings(routes) => self.exchange_pings(routes),
            LinkEvent::Message { from, to, message } => {
                let event = Event::Link(LinkEvent::Message { from, to, message });
                let Some(Event::Link(LinkEvent::Message { message, .. })) =
                    self.defer_if_paused(to, event)
                else {
                    return;
                };
                // Messages in flight are lost when the link is cut.
                if self.network.is_cut(from, to) {
                    return;
                }
                self.trace.record(
                    self.now,
                    "arrive",
                    &[from as u64, to as u64, message.r#type as u64, message.index],
                );
                if self.members[to].state == MachineState::Witness {
                    return self.witness_receives(to, &message);
                }
                // Meanwhile another member may have been set up on the machine.
                let receiver = &self.members[to];
                if let Some(process) = receiver
                    .process
                    .as_ref()
                    .filter(|_| receiver.id == message.to)
                {
                    let id = receiver.id;
                    let sender = message.from;
                    let is_removed = process.assembly.inbound.is_removed(sender);
                    process.transport.add_caller(sender);
                    process.assembly.inbound.deliver(vec![*message]);
                    self.settle(to);
                    if is_removed && self.members[from].id == sender {
                        self.notify_removed(from, id);
                    }
                }
            }
            LinkEvent::Unreachable {
                from,
                incarnation,
                to,
            } => {
                let to = self.members[to].id;
                let member = &self.members[from];
                if let Some(sender) = member
                    .process
                    .as_ref()
                    .filter(|_| member.incarnation == incarnation)
                {
                    sender.assembly.inbound.unreachable(to);
                    self.settle(from);
                }
            }
            LinkEvent::RouteChanged { at, peer } => {
                if let Some(process) = &self.members[at].process {
                    process
                        .assembly
                        .inbound
                        .route_changed(self.members[peer].id);
                    self.settle(at);
                }
            }
            LinkEvent::SnapshotPart(number) => self.part_arrives(number),
            LinkEvent::LeaderCall { from, to, call } => {
                let event = Event::Link(LinkEvent::LeaderCall { from, to, call });
                let Some(Event::Link(LinkEvent::LeaderCall { call, .. })) =
                    self.defer_if_paused(to, event)
                else {
                    return;
                };
                self.leader_call_arrives(from, to, call);
            }
            LinkEvent::Reply {
                to,
                incarnation,
                reply,
            } => {
                if self.members[to].incarnation == incarnation && self.members[to].process.is_some()
                {
                    reply();
                    self.settle(to);
                }
            }
        }
    }

    fn send_snapshot(&mut self, from: usize, to: usize, message: wire::Message) {
        self.check_backup(from);
        let member = &self.members[from];
        let Some(process) = &member.process else {
            return;
        };
        let store = &process.assembly.server.state.store;
        let source = BackendSnapshotSource::new(&process.assembly.server);
        let number = self.next_transfer;
        // A real member would wait for the slice that is being swept. Here Raft asks again.
        match source.open(message).now_or_never() {
            Some(Ok(opened)) => {
                let sending = SnapshotSender::new(opened, number, CHUNK_BYTES);
                self.next_transfer += 1;
                let from_incarnation = member.incarnation;
                let transfer = Transfer {
                    from,
                    from_incarnation,
                    to,
                    sending,
                    part: None,
                    receiving: None,
                    progressed_at: self.now,
                    began_at: self.now,
                    compact_revision: store.compact_revision(),
                };
                self.transfers.insert(number, transfer);
                self.schedule_part(number);
            }
            Some(Err(_)) | None => {
                let to = self.members[to].id;
                process.assembly.inbound.snapshot_sent(to, None);
            }
        }
    }

    fn schedule_part(&mut self, number: u64) {
        let from = self.transfers[&number].from;
        let to = self.transfers[&number].to;
        match self.network.passage(from, to, &mut self.random) {
            Some(delay) => self.schedule_after(delay, Event::Link(LinkEvent::SnapshotPart(number))),
            None => self.transfer_interrupted(number),
        }
    }

    /// Handles the loss of the part in flight. The transfer resumes where the receiver stopped,
    /// unless it made no progress for [`RESUME_TIMEOUT`].
    fn transfer_interrupted(&mut self, number: u64) {
        let now = self.now;
        let transfer = self
            .transfers
            .get_mut(&number)
            .expect("a transfer ends once");
        transfer.part = None;
        if now - transfer.progressed_at >= RESUME_TIMEOUT {
            return self.end_transfer(number, None);
        }
        self.schedule_after(RESUME_PAUSE, Event::Link(LinkEvent::SnapshotPart(number)));
    }

    fn part_arrives(&mut self, number: u64) {
        // The transfer ended because its sender or receiver was replaced.
        let Some(transfer) = self.transfers.get(&number) else {
            return;
        };
        let to = transfer.to;
        let Some(event) = self.defer_if_paused(to, Event::Link(LinkEvent::SnapshotPart(number)))
        else {
            return;
        };
        drop(event);
        let transfer = self
            .transfers
            .get_mut(&number)
            .expect("a transfer ends once");
        let from = transfer.from;
        let sends = self.members[from].process.is_some()
            && self.members[from].incarnation == transfer.from_incarnation;
        let is_refused = self.members[to]
            .process
            .as_ref()
            .is_some_and(|process| process.assembly.inbound.is_removed(self.members[from].id));
        if !sends || is_refused {
            return self.end_transfer(number, None);
        }
        let receiver = &self.members[to];
        if transfer
            .receiving
            .as_ref()
            .is_some_and(|(incarnation, _)| *incarnation != receiver.incarnation)
        {
            // The receiver has restarted and lost what it had stored.
            transfer.receiving = None;
            transfer.part = None;
        }
        if receiver.process.is_none() || self.network.is_cut(from, to) {
            return self.transfer_interrupted(number);
        }
        self.trace
            .record(self.now, "snapshot part", &[from as u64, to as u64]);
        match transfer.part.take() {
            None => self.begin_attempt(number),
            Some(Part::Header(_)) => unreachable!("the header is what an attempt begins with"),
            Some(Part::NextRowsBytes(_)) => unreachable!("only real links announce chunks"),
            Some(Part::Rows(chunk)) => {
                let Some((_, receiving)) = &mut transfer.receiving else {
                    return self.transfer_interrupted(number);
                };
                if receiving.take(&chunk).is_err() {
                    return self.end_transfer(number, None);
                }
                // In a real cluster the sender learns this a little later.
                transfer.sending.confirm(receiving.tally().chunks() - 1);
                transfer.progressed_at = self.now;
                self.send_part(number);
            }
            Some(Part::Trailer(trailer)) => {
                let Some((_, receiving)) = transfer.receiving.take() else {
                    return self.transfer_interrupted(number);
                };
                let finished = receiving.finish(trailer);
                self.settle(to);
                self.end_transfer(number, finished.ok());
            }
        }
    }

    /// Begins an attempt: the receiver reports how much it has stored.
    fn begin_attempt(&mut self, number: u64) {
        let from = self.transfers[&number].from;
        let to = self.transfers[&number].to;
        // A receiver takes one snapshot at a time. This one replaces an interrupted one, and one of
        // the same sender.
        for other in self
            .transfers
            .iter_mut()
            .filter(|(other, _)| **other != number)
            .map(|(_, other)| other)
        {
            if other.to == to && (other.from == from || other.part.is_none()) {
                other.receiving = None;
            }
        }
        let transfer = self
            .transfers
            .get_mut(&number)
            .expect("a transfer ends once");
        let receiver = &self.members[to];
        let Some(process) = &receiver.process else {
            return self.transfer_interrupted(number);
        };
        if transfer.receiving.is_none() {
            let header = transfer.sending.header();
            let sink = header
                .message
                .as_ref()
                .and_then(|message| process.assembly.inbound.begin_snapshot(message).ok());
            let Some(sink) = sink else {
                return self.end_transfer(number, None);
            };
            let sender = self.members[from].id;
            transfer.receiving = Some((
                receiver.incarnation,
                SnapshotReceiver::new(sender, header.nonce, sink),
            ));
        }
        let (_, receiving) = transfer.receiving.as_ref().expect("just made");
        let stored = receiving.tally();
        if transfer.sending.resume_at(stored.into()).is_err() {
            return self.end_transfer(number, None);
        }
        if stored.chunks() > 0 {
            self.trace.record(
                self.now,
                "snapshot resumed",
                &[from as u64, to as u64, stored.chunks()],
            );
        }
        self.send_part(number);
    }

    fn send_part(&mut self, number: u64) {
        let transfer = self
            .transfers
            .get_mut(&number)
            .expect("a transfer ends once");
        match transfer.sending.next_part() {
            Ok(part) => {
                transfer.part = Some(part);
                self.schedule_part(number);
            }
            Err(_) => self.end_transfer(number, None),
        }
    }

    fn end_transfer(&mut self, number: u64, delivered_index: Option<u64>) {
        let Some(transfer) = self.transfers.remove(&number) else {
            return;
        };
        let ok = delivered_index.is_some();
        self.trace.record(
            self.now,
            "snapshot sent",
            &[transfer.from as u64, transfer.to as u64, u64::from(ok)],
        );
        if ok {
            let before = self.members[transfer.to]
                .received_snapshot
                .replace(self.now);
            if before.is_some_and(|when| self.now < when + 1_000 * MILLIS) {
                let at = transfer.to as u64;
                self.trace
                    .record(self.now, "two snapshots within a second", &[at]);
            }
        }
        let header = transfer.sending.header().message.as_ref();
        let announced = header.and_then(|message| message.snapshot.as_ref());
        if delivered_index > announced.map(|snapshot| snapshot.index) {
            let at = transfer.to as u64;
            self.trace
                .record(self.now, "snapshot newer than announced", &[at]);
        }
        let to = self.members[transfer.to].id;
        let sender = &self.members[transfer.from];
        if let Some(process) = sender
            .process
            .as_ref()
            .filter(|_| sender.incarnation == transfer.from_incarnation)
        {
            let is_defragmented = sender
                .defragmented
                .is_some_and(|when| when >= transfer.began_at);
            if ok
                && is_defragmented
                && process.assembly.server.state.store.compact_revision()
                    > transfer.compact_revision
            {
                self.trace.record(
                    self.now,
                    "sender compacted and defragmented",
                    &[transfer.from as u64, transfer.to as u64],
                );
            }
            process.assembly.inbound.snapshot_sent(to, delivered_index);
            drop(transfer.receiving);
            self.settle(transfer.from);
        }
    }

    /// Sends a member's request to the leader.
    pub(super) fn call_leader(&mut self, from: usize, call: LeaderCall) {
        if matches!(call.request, LeaderRequest::Hash(..)) {
            self.trace
                .record(self.now, "hash requested", &[from as u64]);
        }
        let Some(to) = self.position(call.leader) else {
            return;
        };
        // Dropping a lost request reports to the caller that the leader is unreachable.
        if let Some(delay) = self.network.passage(from, to, &mut self.random) {
            self.schedule_after(delay, Event::Link(LinkEvent::LeaderCall { from, to, call }));
        } else {
            let incarnation = self.members[from].incarnation;
            self.schedule_after(
                100 * MILLIS,
                Event::Link(LinkEvent::Reply {
                    to: from,
                    incarnation,
                    reply: Box::new(move || drop(call)),
                }),
            );
        }
    }

    fn leader_call_arrives(&mut self, from: usize, to: usize, call: LeaderCall) {
        let incarnation = self.members[from].incarnation;
        let caller = self.members[from].id;
        let back = self.network.passage(to, from, &mut self.random);
        let is_leader = self.members[to].id == call.leader;
        let admits =
            |process: &&mut Process| is_leader && !process.assembly.inbound.is_removed(caller);
        let Some(process) = self.members[to].process.as_mut().filter(admits) else {
            let reply = Box::new(move || drop(call));
            return self.schedule_after(
                MILLIS,
                Event::Link(LinkEvent::Reply {
                    to: from,
                    incarnation,
                    reply,
                }),
            );
        };
        let inbound = Arc::clone(&process.assembly.inbound);
        let replies = Rc::clone(&self.replies);
        process.pool.spawn(async move {
            let reply: Box<dyn FnOnce()> = match call.request {
                LeaderRequest::RenewLeases(ids, author, reply) => {
                    let answer = inbound.lease_keep_alive(ids, Some(author)).await;
                    Box::new(move || drop(reply.send(answer)))
                }
                LeaderRequest::AreCurrent(query, reply) => {
                    let verdict = inbound.are_current(query).await;
                    let answer = verdict.ok_or_else(|| tonic::Status::unavailable("no verdict"));
                    Box::new(move || drop(reply.send(answer)))
                }
                LeaderRequest::Hash(scope, reply) => {
                    let answer = inbound.hash(scope).await;
                    Box::new(move || drop(reply.send(answer)))
                }
                LeaderRequest::PromoteMember(promotion, reply) => {
                    let answer = inbound.promote_member(promotion).await;
                    Box::new(move || drop(reply.send(answer)))
                }
                LeaderRequest::LeaseTimeToLive(id, keys, reply) => {
                    let answer = inbound.lease_time_to_live(id, keys).await;
                    Box::new(move || drop(reply.send(answer)))
                }
            };
            // If the response is lost, the request has taken effect all the same.
            if let Some(back) = back {
                replies.borrow_mut().push((from, incarnation, back, reply));
            }
        });
        self.settle(to);
    }

    /// Sends the results that are ready.
    pub(super) fn send_replies(&mut self) {
        let replies = std::mem::take(&mut *self.replies.borrow_mut());
        for (to, incarnation, delay, reply) in replies {
            self.schedule_after(
                delay,
                Event::Link(LinkEvent::Reply {
                    to,
                    incarnation,
                    reply,
                }),
            );
        }
    }
}

impl Cluster {
    /// Checks a backup of the state that a member is about to send. It is often being compacted or
    /// defragmented then, or members change.
    fn check_backup(&mut self, at: usize) {
        let Some(process) = &self.members[at].process else {
            return;
        };
        if let Err(error) = check_backup(Arc::clone(
            &process
                .assembly
                .server
                .state
                .store
                .backend()
                .state()
                .durable,
        )) {
            self.finding(format!(
                "a backup of member {} is wrong: {error}",
                self.members[at].id
            ));
        }
    }
}
