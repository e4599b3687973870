#!/bin/bash
# The crate raft 0.7.0: while a leader probes a follower, a late rejection moves the next index below what the
# follower has acknowledged. If the log is compacted there, a follower that lacks nothing gets a snapshot.
# etcd's Raft library keeps the next index above the acknowledged one.
# Seen:
#   without the rejection: matched 11, next 12, sent []
#   with the rejection: matched 11, next 6, sent [MsgSnapshot]
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'rm -rf "$dir"' EXIT
cargo init --quiet --name finding --vcs none --edition 2021
cargo add --quiet raft@=0.7.0 --no-default-features --features protobuf-codec
cargo add --quiet slog@2
cat >src/main.rs <<'RUST'
use raft::{prelude::*, storage::MemStorage};

fn main() -> raft::Result<()> {
    // The log is compacted up to entry 10. The new leader appends entry 11.
    let mut snapshot = Snapshot::default();
    let metadata = snapshot.mut_metadata();
    (metadata.index, metadata.term) = (10, 1);
    metadata.mut_conf_state().voters = vec![1, 2, 3];
    let store = MemStorage::new();
    store.wl().apply_snapshot(snapshot)?;
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    let mut leader = RawNode::new(&Config::new(1), store, &logger)?;
    leader.raft.become_candidate();
    leader.raft.become_leader();

    let msg_type = MessageType::MsgAppendResponse;
    let accepted = Message { msg_type, from: 2, to: 1, term: 2, index: 11, ..Default::default() };
    // The follower sent this earlier, when its log ended at entry 5.
    let rejected = Message { reject: true, reject_hint: 5, log_term: 1, ..accepted.clone() };
    leader.step(accepted)?;
    leader.report_unreachable(2);
    show("without", &leader.raft);
    leader.step(rejected)?;
    show("with", &leader.raft);
    Ok(())
}

fn show(case: &str, leader: &Raft<MemStorage>) {
    let follower = leader.prs().get(2).unwrap();
    let sent: Vec<_> = leader.msgs.iter().map(|message| message.msg_type).collect();
    println!("{case} the rejection: matched {}, next {}, sent {sent:?}", follower.matched, follower.next_idx);
}
RUST
seen=$(cargo run --quiet)
echo "$seen"
[[ $seen == *'matched 11, next 12, sent []'*'matched 11, next 6, sent [MsgSnapshot]' ]]
