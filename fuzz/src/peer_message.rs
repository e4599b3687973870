//! Decodes a batch of messages from other members, and passes them to a Raft node.
//!
//! The node is member 1 of a cluster with the voters 1, 2 and 3 and the learner 4. Message types
//! from [`TICK`] on stand for events within the member, so that it can reach every role.

use std::sync::Arc;

use prost::Message as _;
use quorate_proto::{
    etcdserverpb::PutRequest,
    peer::{Batch, Entry, Message, Snapshot},
};
use quorate_raft::{
    AppliedState, Configuration, EntryKind, LogStore, Node, NodeOptions, announce_snapshot,
    recover, start_after_repair,
};
use quorate_state::apply::{Command, Proposal};
use quorate_testing::MemoryLog;

const PROPOSE: i32 = 2;
const APPEND: i32 = 3;
const APPEND_RESPONSE: i32 = 4;
const VOTE: i32 = 5;
const VOTE_RESPONSE: i32 = 6;
const SNAPSHOT: i32 = 7;
const HEARTBEAT: i32 = 8;
const HEARTBEAT_RESPONSE: i32 = 9;
const TRANSFER_LEADER: i32 = 13;
const READ_INDEX: i32 = 15;
const READ_INDEX_RESPONSE: i32 = 16;
const PRE_VOTE_RESPONSE: i32 = 18;
const TICK: i32 = 32;
const CAMPAIGN: i32 = 33;
const READ: i32 = 34;

/// The index that the member has applied at the start.
const START: u64 = 3;

/// Returns what a follower gets, what a follower gets that is far behind, and what a leader gets.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let of = |r#type, term| Message {
        r#type,
        term,
        from: 2,
        to: 1,
        ..Message::default()
    };
    let put = Command::Put(PutRequest {
        key: "key".into(),
        value: "value".into(),
        ..PutRequest::default()
    });
    let data = Proposal::new(1, put).encode();
    let entries = vec![Entry {
        index: START + 1,
        term: 2,
        data,
        ..Entry::default()
    }];
    let snapshot = Snapshot {
        index: 9,
        term: 2,
        voters: vec![1, 2, 3],
        learners: vec![4],
        ..Snapshot::default()
    };
    let follower = vec![
        Message {
            index: START,
            log_term: 1,
            ..of(VOTE, 2)
        },
        Message {
            index: START,
            log_term: 1,
            entries: entries.clone(),
            ..of(APPEND, 2)
        },
        Message {
            commit: START + 1,
            ..of(HEARTBEAT, 2)
        },
        of(READ, 0),
        Message {
            index: START + 1,
            entries: vec![Entry::default()],
            ..of(READ_INDEX_RESPONSE, 2)
        },
    ];
    let behind = vec![
        Message {
            snapshot: Some(snapshot),
            ..of(SNAPSHOT, 2)
        },
        of(TICK, 0),
    ];
    let leader = vec![
        of(CAMPAIGN, 0),
        of(PRE_VOTE_RESPONSE, 2),
        of(VOTE_RESPONSE, 2),
        Message {
            index: START + 1,
            ..of(APPEND_RESPONSE, 2)
        },
        Message {
            entries: entries.clone(),
            ..of(PROPOSE, 0)
        },
        Message {
            entries,
            ..of(READ_INDEX, 0)
        },
        Message {
            from: 3,
            index: START,
            reject: true,
            reject_hint: 1,
            ..of(APPEND_RESPONSE, 2)
        },
        of(HEARTBEAT_RESPONSE, 2),
        of(TRANSFER_LEADER, 2),
    ];
    [follower, behind, leader]
        .map(|messages| {
            Batch {
                messages,
                ..Batch::default()
            }
            .encode_to_vec()
        })
        .into()
}

/// Returns whether the messages make the member apply anything.
pub(crate) fn check(input: &[u8]) -> bool {
    let Ok(batch) = Batch::decode(input) else {
        return false;
    };
    let mut member = Member::new();
    for (number, message) in (1..).zip(batch.messages) {
        member.handle(number, message);
        member.carry_out_effects();
    }
    // What the member has stored must allow a restart.
    start(&member.log, &member.applied).poll();
    member.applied.index > START
}

struct Member {
    node: Node,
    log: Arc<MemoryLog>,
    applied: AppliedState,
}

impl Member {
    fn new() -> Self {
        let configuration = Configuration {
            voters: vec![1, 2, 3],
            learners: vec![4],
            ..Configuration::default()
        };
        let log = Arc::new(MemoryLog::default());
        let applied = AppliedState {
            index: START,
            term: 1,
            configuration,
            ..AppliedState::default()
        };
        start_after_repair(&*log, &applied, 1).unwrap();
        Self {
            node: start(&log, &applied),
            log,
            applied,
        }
    }

    fn handle(&mut self, number: u64, message: Message) {
        match message.r#type {
            TICK => (0..=message.index % 8).for_each(|_| self.node.tick()),
            CAMPAIGN => self.node.campaign(),
            READ => self.node.read_index(number),
            // A member stops on purpose when the leader reports that its log has lost entries,
            // or when the leader lacks its entry at the applied index.
            APPEND | HEARTBEAT if self.is_disowned_by(&message) => {}
            HEARTBEAT if message.commit > self.node.status().last_index => {}
            SNAPSHOT
                if message
                    .snapshot
                    .as_ref()
                    .is_some_and(|snapshot| self.is_contradicted_by(snapshot)) => {}
            _ => {
                let forwarded = self.node.step(message);
                // A node may refuse proposals.
                _ = self.node.propose(&forwarded);
            }
        }
    }

    fn is_disowned_by(&self, message: &Message) -> bool {
        let lacks_entry = if message.r#type == APPEND {
            message.log_term != self.applied.term
        } else {
            message.reject
        };
        lacks_entry && message.index == self.applied.index
    }

    fn is_contradicted_by(&self, snapshot: &Snapshot) -> bool {
        snapshot.index == self.applied.index && snapshot.term != self.applied.term
    }

    /// Writes and applies at once. Changes of membership are refused.
    fn carry_out_effects(&mut self) {
        while let Some(effects) = self.node.poll() {
            if let Some(write) = effects.write {
                let number = write.number;
                self.log.write(&[write]).unwrap();
                self.node.persisted(number);
            }
            for entry in effects.committed {
                assert_eq!(
                    entry.index,
                    self.applied.index + 1,
                    "committed entries have no gaps"
                );
                assert!(
                    entry.term >= self.applied.term,
                    "terms only grow along the log"
                );
                if entry.kind == EntryKind::ConfChange {
                    self.node
                        .conf_change_applied(entry.index, false, &self.applied.configuration);
                } else if let Ok(proposal) = Proposal::decode(entry.data) {
                    assert_eq!(Proposal::decode(proposal.encode()).unwrap(), proposal);
                }
                self.applied.index = entry.index;
                self.applied.term = entry.term;
                self.node.applied(entry.index);
            }
            if let Some(point) = effects.install_snapshot {
                assert!(
                    point.index > self.applied.index,
                    "a snapshot is newer than the applied state"
                );
                self.applied = AppliedState {
                    index: point.index,
                    term: point.term,
                    configuration: self.node.configuration(),
                    ..AppliedState::default()
                };
                announce_snapshot(&*self.log, point.index).unwrap();
                self.node.snapshot_installed(self.applied.clone());
            }
        }
    }
}

fn start(log: &Arc<MemoryLog>, applied: &AppliedState) -> Node {
    let options = NodeOptions {
        id: 1,
        election_ticks: 4,
        election_seed: 1,
        pre_vote: true,
        start_nonce: 1,
        window_bytes_max: 100,
        append_bytes_max: 100,
        cut_entries_min: 2,
        kept_bytes_max: u64::MAX,
    };
    Node::new(
        options,
        Arc::clone(log) as _,
        &recover(&**log, applied).unwrap(),
        applied.clone(),
    )
    .unwrap()
}
