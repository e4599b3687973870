//! Single situations of reads, replication and changes of membership.

use bytes::Bytes;
use quorate_proto::peer as wire;

use super::{
    APPEND_KIND, APPEND_RESPONSE_KIND, Cluster, HEARTBEAT_RESPONSE_KIND, PROPOSE_KIND, Work,
};
use crate::*;

#[test]
fn read_responses_from_before_a_restart_are_ignored() {
    let mut cluster = Cluster::new(3, 9);
    let leader = cluster.elect();
    let follower = leader % 3 + 1;
    cluster.until("it knows the leader", 500, |cluster| {
        cluster.node(follower).status().leader == leader
    });
    cluster.next_request = 0;
    cluster.read(follower);
    cluster.until("the answer is under way", 500, |cluster| {
        cluster
            .network
            .iter()
            .any(|packet| packet.message.r#type == 16 && packet.message.to == follower)
    });
    cluster.crash(follower as usize - 1);
    cluster.start(follower as usize - 1);
    // The number is used again. The old round must not answer it.
    cluster.members[follower as usize - 1]
        .reads
        .insert(1, u64::MAX);
    for _ in 0..100 {
        cluster.step();
    }
    assert_eq!(cluster.reads_answered, 0);
}

/// A leader that has sent three large entries to a follower, and has received no response yet.
struct Replication {
    leader: Node,
    /// A heartbeat response of the follower.
    heartbeat: wire::Message,
    /// The index before the three entries.
    matched: u64,
}

impl Replication {
    fn new() -> Self {
        let mut cluster = Cluster::new(2, 5);
        let id = cluster.elect();
        let mut leader = cluster.members[id as usize - 1].node.take().unwrap();
        let Status {
            term,
            last_index: matched,
            ..
        } = leader.status();
        leader
            .propose(&vec![Bytes::from(vec![7; 100_000]); 3])
            .unwrap();
        let heartbeat = wire::Message {
            r#type: HEARTBEAT_RESPONSE_KIND,
            from: 3 - id,
            to: id,
            term,
            ..Default::default()
        };
        let mut replication = Self {
            leader,
            heartbeat,
            matched,
        };
        assert_eq!(replication.turn([]), [1, 2, 3]);
        replication
    }

    /// The follower's acknowledgement of the entries up to this one.
    fn acknowledgement(&self, entry: u64) -> wire::Message {
        wire::Message {
            r#type: APPEND_RESPONSE_KIND,
            index: self.matched + entry,
            ..self.heartbeat.clone()
        }
    }

    /// The follower's rejection of an append that starts after this entry.
    fn rejection(&self, entry: u64) -> wire::Message {
        wire::Message {
            reject: true,
            reject_hint: self.matched,
            ..self.acknowledgement(entry)
        }
    }

    /// Passes messages to the leader, and returns which of the three entries it then sends.
    fn turn<const N: usize>(&mut self, messages: [wire::Message; N]) -> Vec<u64> {
        for message in messages {
            self.leader.step(message);
        }
        let sent = std::iter::from_fn(|| self.leader.poll()).flat_map(|effects| effects.send);
        let entries = sent
            .filter(|message| message.r#type == APPEND_KIND)
            .flat_map(|message| message.entries);
        entries.map(|entry| entry.index - self.matched).collect()
    }
}

/// Regression: each rejection allowed one more copy of the probe.
#[test]
fn rejections_of_earlier_appends_do_not_repeat_a_probe() {
    let mut replication = Replication::new();
    assert_eq!(replication.turn([replication.rejection(1)]), [1]);
    for entry in [2, 3] {
        assert_eq!(
            replication.turn([replication.rejection(entry), replication.heartbeat.clone()]),
            [0; 0]
        );
    }
    assert_eq!(replication.turn([replication.acknowledgement(1)]), [2, 3]);
}

/// Regression: the heartbeat response caused a probe of the maximum size, which was not removed.
#[test]
fn entries_are_sent_once_if_probing_ends_right_after_a_heartbeat_response() {
    let mut replication = Replication::new();
    assert_eq!(replication.turn([replication.rejection(1)]), [1]);
    assert_eq!(
        replication.turn([
            replication.heartbeat.clone(),
            replication.acknowledgement(1)
        ]),
        [2, 3]
    );
}

#[test]
fn a_long_log_is_replayed_in_parts_as_fast_as_it_is_applied() {
    let mut cluster = Cluster::new(1, 13);
    cluster.until("it leads", 100, |cluster| {
        cluster.step();
        cluster.node(1).campaign();
        cluster.node(1).status().decides_alone
    });
    // Now the rest of the log contains only proposals.
    while cluster.members[0].applied.state.index < 2 {
        cluster.step();
    }
    cluster.flush(0);
    for _ in 0..10 {
        let megabyte = Bytes::from(vec![7; 1 << 20]);
        cluster.node(1).propose(&[megabyte]).unwrap();
        cluster.settle(0);
        cluster.sync_one(0);
    }
    cluster.crash(0);
    cluster.start(0);
    let node = cluster.node(1);
    node.set_overloaded(true);
    assert!(node.poll().is_none());
    node.set_overloaded(false);
    let bytes = |effects: Effects| {
        effects
            .committed
            .iter()
            .map(|entry| entry.data.len())
            .sum::<usize>()
    };
    let first = bytes(node.poll().unwrap());
    assert!((1 << 20..=4 << 20).contains(&first), "{first}");
    node.set_overloaded(true);
    node.read_index(1);
    node.tick();
    node.campaign();
    let while_held: Vec<usize> = std::iter::from_fn(|| node.poll()).map(bytes).collect();
    assert_eq!(while_held, [0], "the campaign has effects, but no entries");
    node.set_overloaded(false);
    let rest: usize = std::iter::from_fn(|| node.poll()).map(bytes).sum();
    assert!(rest > 0 && first + rest <= 10 << 20);
}

#[test]
fn a_refused_membership_change_has_no_effect() {
    let mut cluster = Cluster::new(1, 11);
    cluster.until("it leads", 100, |cluster| {
        cluster.step();
        cluster.node(1).campaign();
        cluster.node(1).status().decides_alone
    });
    cluster
        .node(1)
        .propose_change(MembershipChange::AddVoter(2), "refused".into())
        .unwrap();
    cluster.until("the change is committed", 100, |cluster| {
        cluster.settle(0);
        cluster.sync_one(0);
        cluster.settle(0);
        matches!(cluster.members[0].work.back(), Some(Work::Entry(entry)) if entry.kind == EntryKind::ConfChange)
    });
    let Some(Work::Entry(entry)) = cluster.members[0].work.pop_back() else {
        panic!()
    };
    assert_eq!(entry.data, "refused");
    let alone = Configuration {
        voters: vec![1],
        ..Configuration::default()
    };
    assert_eq!(
        cluster
            .node(1)
            .conf_change_applied(entry.index, false, &alone),
        alone
    );
}

/// The `raft` crate replaces a second change by an empty entry. Its proposer would wait forever.
#[test]
fn a_second_membership_change_waits_until_the_first_is_applied() {
    let mut cluster = Cluster::new(1, 13);
    cluster.until("it leads", 100, |cluster| {
        cluster.step();
        cluster.node(1).campaign();
        cluster.node(1).status().decides_alone
    });
    let first = MembershipChange::Remove(2);
    let second = MembershipChange::Remove(3);
    cluster
        .node(1)
        .propose_change(first, "first".into())
        .unwrap();
    assert_eq!(
        cluster.node(1).propose_change(second, "second".into()),
        Err(ProposeError::ChangePending)
    );
    // A forwarded change is deferred, because its sender would get no error.
    let entry = wire::Entry {
        r#type: 1,
        data: conf_change::encode(second),
        context: "second".into(),
        ..wire::Entry::default()
    };
    let proposed = wire::Message {
        r#type: PROPOSE_KIND,
        from: 9,
        to: 1,
        entries: vec![entry],
        ..wire::Message::default()
    };
    cluster.node(1).step(proposed);
    let mut applied = Vec::new();
    cluster.until("both are applied", 1000, |cluster| {
        cluster.settle(0);
        cluster.sync_one(0);
        cluster.settle(0);
        if let Some(Work::Entry(entry)) = cluster.members[0].work.front()
            && ["first", "second"]
                .iter()
                .any(|context| entry.data == context)
        {
            applied.push(entry.data.clone());
        }
        cluster.apply_one(0);
        applied.len() == 2
    });
    assert_eq!(applied, [Bytes::from("first"), Bytes::from("second")]);
}
