//! A witness: a voter that stores no entries, and never leads.
//!
//! Raft uses the log of a voter for one decision: it refuses its vote to a candidate whose log is
//! older (Raft paper, section 5.4.1). For that, the last position is enough. So a leader sends a
//! witness only a *mark*, which is the position of one of its own entries. The witness acknowledges
//! it like a follower that has the log up to there.
//!
//! `node/marks.rs` decides which marks a leader sends. `docs/internals/witness.md` explains why
//! this is safe.

use quorate_proto::peer as wire;
use raft::eraftpb::MessageType;

use crate::{LogPoint, OLDER_COPY, message_checks, messages};

/// All that a witness must keep across a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct WitnessState {
    pub term: u64,
    /// The member that got the vote of `term`, or 0.
    pub vote: u64,
    /// The newest mark, by term and then by index. A candidate needs a log that is as new.
    pub mark: LogPoint,
}

/// The state of a witness is older than what it has acknowledged. It must stop, because it may also
/// have forgotten a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "this witness knows the log up to index {known}, but has acknowledged {acknowledged}; \
     {OLDER_COPY}; put the newest one back, or replace this member (`quorate member replace`)"
)]
pub struct OutdatedWitness {
    known: u64,
    acknowledged: u64,
}

/// The state machine of a witness. It only responds, and needs no list of members.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Witness {
    id: u64,
    election_ticks: usize,
    state: WitnessState,
    /// 0 unless the leader of the term was heard within an election timeout.
    leader: u64,
    ticks_since_leader: usize,
    /// The time in milliseconds since 1970, set by the caller. Responses report it, and
    /// [`super::term_max`] uses it.
    pub unix_millis: u64,
}

impl Witness {
    /// Starts the witness `id` from its durable state.
    pub fn new(id: u64, election_ticks: usize, state: WitnessState) -> Self {
        Self {
            id,
            election_ticks,
            state,
            leader: 0,
            ticks_since_leader: 0,
            unix_millis: 0,
        }
    }

    /// The state, which must be durable before a response of [`Self::step`] is sent.
    pub fn state(&self) -> WitnessState {
        self.state
    }

    /// The leader, or 0 if none was heard within an election timeout.
    pub fn leader(&self) -> u64 {
        self.leader
    }

    /// Advances the time by one tick, which is one heartbeat interval.
    pub fn tick(&mut self) {
        self.ticks_since_leader += 1;
        if self.leader == 0 || self.ticks_since_leader >= self.election_ticks {
            self.set_leader(0);
        }
    }

    /// Reports that the process of `member` has probably ended. A wrong report is harmless.
    pub fn report_stopped(&mut self, member: u64) {
        if member == self.leader {
            self.set_leader(0);
        }
    }

    /// Processes a message, and returns the response. An invalid message is logged and dropped.
    ///
    /// # Errors
    /// If the message proves that the state is an older copy.
    pub fn step(
        &mut self,
        message: &wire::Message,
    ) -> Result<Option<wire::Message>, OutdatedWitness> {
        let kind = match self.check(message) {
            Ok(kind) => kind,
            Err(invalid) => {
                tracing::warn!("dropped a message from a peer: {invalid}");
                return Ok(None);
            }
        };
        Ok(match kind {
            MessageType::MsgHeartbeat | MessageType::MsgAppend
                if message.term < self.state.term =>
            {
                // The term of this response makes an outdated leader step down.
                Some(self.response(message, MessageType::MsgAppendResponse))
            }
            MessageType::MsgHeartbeat => Some(self.on_heartbeat(message)?),
            MessageType::MsgAppend => self.on_mark(message),
            MessageType::MsgRequestPreVote => self.on_pre_vote(message),
            MessageType::MsgRequestVote => self.on_vote(message),
            _ => None,
        })
    }

    fn check(&self, message: &wire::Message) -> Result<MessageType, messages::InvalidMessage> {
        let kind = messages::kind(message.r#type)?;
        messages::check_envelope(message, kind, self.id)?;
        let WitnessState { term, mark, .. } = self.state;
        message_checks::check(message, term, mark.index, self.unix_millis)?;
        Ok(kind)
    }

    fn on_heartbeat(
        &mut self,
        heartbeat: &wire::Message,
    ) -> Result<wire::Message, OutdatedWitness> {
        // A leader announces no higher commit index than the receiver has acknowledged.
        if heartbeat.commit > self.state.mark.index {
            return Err(OutdatedWitness {
                known: self.state.mark.index,
                acknowledged: heartbeat.commit,
            });
        }
        self.follow(heartbeat);
        Ok(wire::Message {
            context: heartbeat.context.clone(),
            ..self.response(heartbeat, MessageType::MsgHeartbeatResponse)
        })
    }

    /// Stores a mark. It must be of the sender's own term, so that no older leader has a newer one.
    fn on_mark(&mut self, append: &wire::Message) -> Option<wire::Message> {
        if append.log_term != append.term || !append.entries.is_empty() {
            return None;
        }
        self.follow(append);
        if self.is_as_new(append) {
            self.state.mark = LogPoint {
                index: append.index,
                term: append.log_term,
            };
        }
        Some(wire::Message {
            index: self.state.mark.index,
            ..self.response(append, MessageType::MsgAppendResponse)
        })
    }

    /// Reports whether the sender would get the vote (section 9.6 of Ongaro's dissertation).
    fn on_pre_vote(&mut self, request: &wire::Message) -> Option<wire::Message> {
        if self.keeps_leader(request) {
            return None;
        }
        let kind = MessageType::MsgRequestPreVoteResponse;
        if request.term <= self.state.term || !self.is_as_new(request) {
            return Some(self.refusal(request, kind));
        }
        Some(wire::Message {
            term: request.term,
            ..self.response(request, kind)
        })
    }

    fn on_vote(&mut self, request: &wire::Message) -> Option<wire::Message> {
        if request.term < self.state.term || self.keeps_leader(request) {
            return None;
        }
        self.enter_term(request.term);
        let kind = MessageType::MsgRequestVoteResponse;
        let is_free = self.state.vote == 0 || self.state.vote == request.from;
        if !is_free || !self.is_as_new(request) {
            return Some(self.refusal(request, kind));
        }
        self.state.vote = request.from;
        Some(self.response(request, kind))
    }

    /// Whether a request for a vote is ignored, because the leader was heard recently (section
    /// 4.2.3 of Ongaro's dissertation). A transfer of leadership is not.
    fn keeps_leader(&mut self, request: &wire::Message) -> bool {
        // A leader that campaigns has restarted or stepped down.
        if request.from == self.leader && request.term > self.state.term {
            self.set_leader(0);
        }
        self.leader != 0 && request.context != raft::CAMPAIGN_TRANSFER
    }

    /// Whether the log position in a message is at least as new as the mark.
    fn is_as_new(&self, message: &wire::Message) -> bool {
        let mark = self.state.mark;
        (message.log_term, message.index) >= (mark.term, mark.index)
    }

    fn follow(&mut self, message: &wire::Message) {
        self.enter_term(message.term);
        self.set_leader(message.from);
    }

    fn enter_term(&mut self, term: u64) {
        if term > self.state.term {
            self.state.term = term;
            self.state.vote = 0;
            self.set_leader(0);
        }
    }

    fn set_leader(&mut self, leader: u64) {
        self.leader = leader;
        self.ticks_since_leader = 0;
    }

    fn response(&self, request: &wire::Message, kind: MessageType) -> wire::Message {
        wire::Message {
            r#type: kind as i32,
            from: self.id,
            to: request.from,
            term: self.state.term,
            clock_millis: self.unix_millis,
            ..wire::Message::default()
        }
    }

    /// Returns the refusal of a vote. It has the mark, so the candidate learns if it is stale.
    fn refusal(&self, request: &wire::Message, kind: MessageType) -> wire::Message {
        wire::Message {
            reject: true,
            index: self.state.mark.index,
            log_term: self.state.mark.term,
            ..self.response(request, kind)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: u64 = 9;
    const MARKED: WitnessState = WitnessState {
        term: 3,
        vote: 0,
        mark: LogPoint { index: 20, term: 3 },
    };

    fn message(kind: MessageType, from: u64, term: u64, last: (u64, u64)) -> wire::Message {
        wire::Message {
            r#type: kind as i32,
            from,
            to: OWN,
            term,
            log_term: last.0,
            index: last.1,
            ..wire::Message::default()
        }
    }

    /// `last` is the term and the index of the candidate's last entry.
    fn grants(witness: &mut Witness, candidate: u64, term: u64, last: (u64, u64)) -> bool {
        let request = message(MessageType::MsgRequestVote, candidate, term, last);
        witness.step(&request).unwrap().is_some_and(|it| !it.reject)
    }

    #[test]
    fn vote_needs_a_log_that_is_as_new_as_the_mark() {
        for (last, expected) in [
            ((3, 19), false),
            ((2, 99), false),
            ((3, 20), true),
            ((4, 5), true),
        ] {
            let mut witness = Witness::new(OWN, 10, MARKED);
            assert_eq!(grants(&mut witness, 1, 5, last), expected, "{last:?}");
        }
    }

    #[test]
    fn each_term_has_one_vote() {
        let mut witness = Witness::new(OWN, 10, MARKED);
        assert!(grants(&mut witness, 1, 4, (3, 20)));
        let mut restarted = Witness::new(OWN, 10, witness.state());
        assert!(!grants(&mut restarted, 2, 4, (3, 20)));
        assert!(grants(&mut restarted, 2, 5, (3, 20)));
    }

    #[test]
    fn leader_is_kept_for_an_election_timeout() {
        let mut witness = Witness::new(OWN, 10, MARKED);
        let heartbeat = message(MessageType::MsgHeartbeat, 1, 3, (0, 0));
        witness.step(&heartbeat).unwrap();
        for _ in 0..10 {
            assert!(!grants(&mut witness, 2, 4, (3, 20)));
            witness.tick();
        }
        assert!(grants(&mut witness, 2, 4, (3, 20)));
    }

    #[test]
    fn mark_never_becomes_older() {
        let mut witness = Witness::new(OWN, 10, MARKED);
        // A late mark, one of an earlier leader, and one for an entry of an earlier term.
        for (term, mark) in [(3, (3, 15)), (2, (2, 30)), (4, (3, 30))] {
            let append = message(MessageType::MsgAppend, 1, term, mark);
            witness.step(&append).unwrap();
            assert_eq!(witness.state(), MARKED);
        }
    }

    #[test]
    fn older_copy_of_the_state_is_noticed() {
        let heartbeat = wire::Message {
            commit: 21,
            ..message(MessageType::MsgHeartbeat, 1, 3, (0, 0))
        };
        assert!(Witness::new(OWN, 10, MARKED).step(&heartbeat).is_err());
    }
}
