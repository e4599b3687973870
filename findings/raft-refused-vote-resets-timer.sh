#!/bin/bash
# The crate raft 0.7.0, without pre-votes: a request for a vote in a new term resets the election timer, also if
# the vote is refused. So the member with the newest log waits longer for each candidate that cannot win. In
# figure 2 of the Raft paper, only a granted vote resets the timer.
# Seen:
#   alone: campaigns at tick 10
#   after a refused vote at tick 9: campaigns at tick 19
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'rm -rf "$dir"' EXIT
cargo init --quiet --name finding --vcs none --edition 2021
cargo add --quiet raft@=0.7.0 --no-default-features --features protobuf-codec
cargo add --quiet slog@2
cat >src/main.rs <<'RUST'
use raft::{prelude::*, storage::MemStorage, StateRole};

/// Returns the tick at which a follower campaigns. Its timeout is always 10 ticks.
fn campaign_tick(request_at: Option<u32>) -> raft::Result<u32> {
    let mut snapshot = Snapshot::default();
    let metadata = snapshot.mut_metadata();
    (metadata.index, metadata.term) = (10, 1);
    metadata.mut_conf_state().voters = vec![1, 2, 3];
    let store = MemStorage::new();
    store.wl().apply_snapshot(snapshot)?;
    let config = Config { election_tick: 10, min_election_tick: 10, max_election_tick: 11, ..Config::new(1) };
    let mut node = RawNode::new(&config, store, &slog::Logger::root(slog::Discard, slog::o!()))?;

    let mut tick = 0;
    while node.raft.state == StateRole::Follower {
        tick += 1;
        node.tick();
        if request_at == Some(tick) {
            // The candidate's log ends at entry 5.
            let msg_type = MessageType::MsgRequestVote;
            node.step(Message { msg_type, from: 2, to: 1, term: 2, log_term: 1, index: 5, ..Default::default() })?;
            assert!(node.raft.msgs[0].reject);
        }
    }
    Ok(tick)
}

fn main() -> raft::Result<()> {
    println!("alone: campaigns at tick {}", campaign_tick(None)?);
    println!("after a refused vote at tick 9: campaigns at tick {}", campaign_tick(Some(9))?);
    Ok(())
}
RUST
seen=$(cargo run --quiet)
echo "$seen"
[[ $seen == *'at tick 10'*'campaigns at tick 19' ]]
