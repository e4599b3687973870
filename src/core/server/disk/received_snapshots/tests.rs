//! Tests of which received snapshots are kept.

use prost::Message;
use quorate_peer::Block;
use quorate_state::membership::FORMAT;
use quorate_storage::{backend::table::meta, data_dir::DataDir};
use quorate_testing::MemoryStore;

use super::*;

fn header(index: u64) -> wire::Message {
    wire::Message {
        snapshot: Some(wire::Snapshot {
            index,
            ..wire::Snapshot::default()
        }),
        ..wire::Message::default()
    }
}

fn receive(snapshots: &Arc<ReceivedSnapshots>, index: u64) -> Option<u64> {
    let sink = snapshots
        .begin(&header(index), NodeHandle::disconnected())
        .ok()?;
    Some(finish_at(sink, index, 0).unwrap())
}

fn finish_at(mut sink: Box<dyn SnapshotSink>, index: u64, term: u64) -> Result<u64, String> {
    let applied = wire::Snapshot {
        index,
        term,
        ..wire::Snapshot::default()
    }
    .encode_to_vec();
    let mut block = Block::new(1 << 20);
    block.push(meta::APPLIED, &applied);
    let chunk = block.seal(Table::Meta.name().into());
    sink.rows(&chunk.table, PackedRows::check(&chunk).unwrap())
        .unwrap();
    sink.finish()
}

#[test]
fn snapshot_may_be_newer_than_announced_within_its_term() {
    let root = tempfile::tempdir().unwrap();
    let dir = Arc::new(DataDir::open(root.path(), None).unwrap());
    let snapshots = Arc::new(ReceivedSnapshots::new(dir));
    let begin = || snapshots.begin(&header(7), NodeHandle::disconnected());
    let error = finish_at(begin().unwrap(), 6, 0).unwrap_err();
    assert_eq!(error, "the snapshot has index 6, its header says 7");
    let error = finish_at(begin().unwrap(), 8, 1).unwrap_err();
    assert!(error.contains("has lost the leadership"), "{error}");
    assert_eq!(finish_at(begin().unwrap(), 8, 0), Ok(8));
}

/// Regression: a later snapshot replaced one that raft had already accepted. The member stopped
/// because the file was gone.
#[test]
fn ready_snapshot_is_not_replaced_by_the_next() {
    let root = tempfile::tempdir().unwrap();
    let dir = Arc::new(DataDir::open(root.path(), None).unwrap());
    dir.open_state().unwrap();
    let snapshots = Arc::new(ReceivedSnapshots::new(dir));
    assert_eq!(receive(&snapshots, 7), Some(7));
    assert_eq!(receive(&snapshots, 9), None);
    snapshots.discard(9);
    assert!(snapshots.install(7).is_ok());
    // A refused snapshot frees the slot.
    assert_eq!(receive(&snapshots, 9), Some(9));
    snapshots.discard(9);
    assert_eq!(receive(&snapshots, 11), Some(11));
    assert!(snapshots.install(11).is_ok());
}

#[test]
fn snapshot_with_an_incomplete_index_is_refused() {
    let root = tempfile::tempdir().unwrap();
    let dir = Arc::new(DataDir::open(root.path(), None).unwrap());
    let snapshots = Arc::new(ReceivedSnapshots::new(dir));
    let mut sink = snapshots
        .begin(&header(7), NodeHandle::disconnected())
        .unwrap();
    let mut block = Block::new(1 << 20);
    block.push(&1_u64.to_be_bytes(), &[1, 0]);
    let chunk = block.seal(Table::Node.name().into());
    sink.rows(&chunk.table, PackedRows::check(&chunk).unwrap())
        .unwrap();
    assert!(sink.finish().unwrap_err().contains("table node"));
    assert_eq!(receive(&snapshots, 7), Some(7));
}

/// Regression: the index of a newer format counted as damage, so the leader sent it without end.
#[test]
fn index_of_a_newer_format_is_not_checked() {
    let received = MemoryStore::default();
    let with_format = |format: u32| {
        let written = received.commit(&mut |batch| {
            batch.put(Table::Meta, meta::FORMAT, &format.to_le_bytes())?;
            batch.put(Table::Node, &1_u64.to_be_bytes(), b"unknown")
        });
        written.unwrap();
        check_index(&*received.read().unwrap())
    };
    assert!(with_format(FORMAT).unwrap_err().is_damage());
    with_format(FORMAT + 1).unwrap();
}
