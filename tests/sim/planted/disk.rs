//! Bugs that damage a member's log or database.

use std::sync::Arc;

use quorate_raft::{AppliedState, HardState, LogStore, LogWrite};
use quorate_state::{
    apply::{encode_applied, read_applied},
    membership::Membership,
    mvcc::MvccStore,
};
use quorate_storage::{
    backend::{
        Durable, Result, Table,
        index::{AllVersions, VersionList, replace_trees},
        table::meta,
    },
    revision::Revision,
};
use quorate_testing::MemoryStore;

use super::{super::disk::Disk, Bug};

/// Simulated disks do not fail while a member starts.
const READABLE: &str = "a simulated disk works after its repair";

/// Damages the disk of a member that is about to start again.
pub(crate) fn damage_disk(bug: Option<Bug>, disk: &Arc<Disk>) {
    let log = disk.state().expect(READABLE);
    let write = |write: LogWrite| disk.write(&[write]).expect(READABLE);
    match bug {
        Some(Bug::ForgottenVote) => {
            write(LogWrite {
                hard_state: Some(HardState {
                    vote: 0,
                    ..log.hard_state
                }),
                ..LogWrite::default()
            });
        }
        Some(Bug::ForgottenEntry) if log.last.index > log.start.index + 1 => {
            // Writing an entry removes all entries after it.
            let entries = disk
                .entries(log.last.index - 1, log.last.index, u64::MAX)
                .expect(READABLE);
            write(LogWrite {
                entries,
                ..LogWrite::default()
            });
        }
        Some(Bug::AppliedIndexBehind) => {
            change_applied(&*disk.open_state(), |applied| {
                applied.index = applied.index.saturating_sub(1);
            });
        }
        Some(Bug::LearnersVote) => change_applied(&*disk.open_state(), |applied| {
            let configuration = &mut applied.configuration;
            configuration.voters.append(&mut configuration.learners);
            configuration.voters.sort_unstable();
        }),
        Some(Bug::AppliedIndexAhead) => {
            change_applied(&*disk.open_state(), |applied| applied.index += 1);
        }
        Some(Bug::LearnersNotStored) => change_applied(&*disk.open_state(), |applied| {
            applied.configuration.learners.clear();
        }),
        Some(Bug::RemovedVotes) => {
            let members = Membership::load(disk.open_state().read().expect(READABLE).as_ref())
                .expect(READABLE);
            change_applied(&*disk.open_state(), |applied| {
                let voters = &mut applied.configuration.voters;
                voters.extend(members.removed());
                voters.sort_unstable();
                voters.dedup();
            });
        }
        Some(Bug::ReusedRevision) => forget_last_delete(&*disk.open_state()).expect(READABLE),
        Some(Bug::TokensNotLoaded) => clear(&*disk.open_state(), &[Table::Token]),
        _ => {}
    }
}

/// Damages a received snapshot before it replaces the `old` database.
pub(crate) fn damage_snapshot(bug: Option<Bug>, old: &dyn Durable, snapshot: &dyn Durable) {
    match bug {
        Some(Bug::SnapshotWithoutLeases) => clear(snapshot, &[Table::Lease, Table::Attach]),
        Some(Bug::SnapshotWithoutUsers) => clear(snapshot, &[Table::User, Table::Role]),
        Some(Bug::SnapshotKeepsConfiguration) => {
            let old = read_applied(old.read().expect(READABLE).as_ref()).expect(READABLE);
            change_applied(snapshot, |applied| {
                applied.configuration = old.configuration;
            });
        }
        _ => {}
    }
}

/// Removes versions that compaction must keep, before a flush sweeps the history.
///
/// # Errors
/// If the disk is full.
pub(crate) fn damage_history(bug: Option<Bug>, store: &MvccStore) -> Result<()> {
    let compact = store.compact_revision();
    let tombstone = match bug {
        Some(Bug::LostTombstone) => true,
        Some(Bug::LostNewest) => false,
        _ => return Ok(()),
    };
    let state = &*store.backend().state().durable;
    let disk = state.read()?;
    let kept = MemoryStore::default();
    let mut has_lost = false;
    kept.commit(&mut |batch| {
        let mut list = VersionList(batch);
        for version in AllVersions::new(&*disk)? {
            let (key, entry) = version?;
            if entry.revision.main <= compact && entry.version.tombstone == tombstone {
                has_lost = true;
            } else if entry.version.tombstone || !entry.is_swept(&*disk, compact)? {
                list.add(&key, entry.revision, entry.version)?;
            }
        }
        Ok(())
    })?;
    if !has_lost {
        return Ok(());
    }
    state.commit(&mut |batch| replace_trees(&*disk, batch, &*kept.read()?))
}

/// Lowers the current revision if it ended with a delete. The keys stay deleted.
fn forget_last_delete(state: &dyn Durable) -> Result<()> {
    let rows = state.read()?;
    let last = rows
        .last(Table::Record)?
        .and_then(|(key, _)| Revision::from_record_key(key));
    let Some((last, true)) = last else {
        return Ok(());
    };
    delete_rows(state, Table::Record, |key, _| {
        Revision::from_record_key(key).is_some_and(|(at, _)| at.main == last.main)
    })?;
    state.commit(&mut |batch| {
        batch.put(
            Table::Meta,
            meta::CURRENT_REVISION,
            &(last.main - 1).to_le_bytes(),
        )
    })
}

fn change_applied(state: &dyn Durable, change: impl FnOnce(&mut AppliedState)) {
    let mut applied = read_applied(state.read().expect(READABLE).as_ref()).expect(READABLE);
    change(&mut applied);
    let encoded = encode_applied(&applied);
    state
        .commit(&mut |batch| batch.put(Table::Meta, meta::APPLIED, &encoded))
        .expect(READABLE);
}

fn clear(state: &dyn Durable, tables: &[Table]) {
    for &table in tables {
        delete_rows(state, table, |_, _| true).expect(READABLE);
    }
}

fn delete_rows(
    state: &dyn Durable,
    table: Table,
    matches: impl Fn(&[u8], &[u8]) -> bool,
) -> Result<()> {
    let rows = state.read()?;
    state.commit(&mut |batch| {
        for row in rows.scan(table, &[])? {
            let (key, value) = row?;
            if matches(key, value) {
                batch.delete(table, key)?;
            }
        }
        Ok(())
    })
}
