//! Tests of the election timer in a cluster without pre-votes.

use quorate_proto::peer as wire;

use super::{VOTE_KIND, node_of, settle};

/// Asks a member for its vote in a new term at each tick, for a log that ends in `log_term`. Returns
/// whether it campaigns within the longest election timeout.
fn campaigns_beside_candidate(log_term: u64) -> bool {
    let (mut node, log) = node_of(1..=3);
    settle(&mut node, &log);
    (0..20).any(|_| {
        node.step(wire::Message {
            r#type: VOTE_KIND,
            from: 1,
            to: 2,
            term: node.status().term + 1,
            log_term,
            index: log_term * node.status().last_index,
            ..wire::Message::default()
        });
        node.tick();
        let sent = settle(&mut node, &log);
        sent.iter().any(|message| message.r#type == VOTE_KIND)
    })
}

/// Regression: members with old logs kept the only possible leader from campaigning.
#[test]
fn only_a_granted_vote_resets_the_timer() {
    assert!(campaigns_beside_candidate(0));
    assert!(!campaigns_beside_candidate(1));
}
