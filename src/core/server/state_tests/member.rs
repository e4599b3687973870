//! A member without threads. Each step of its flusher is taken separately, and a crash can happen
//! between any two.

use std::sync::Arc;

use quorate_raft::Committed;
use quorate_state::{
    apply::{Applied, Applier, ClosedGeneration, Reads, SharedState, read_applied},
    mvcc::{Flush, Revision, StoredRevisions},
};
use quorate_storage::backend::{Backend, Durable, Table, index};
use quorate_testing::comparable_rows;
use quorate_verify::model::Model;

use crate::disk::sweep_progress::{Slice, SweepProgress};

pub(crate) struct TestMember {
    disk: Arc<dyn Durable>,
    pub backend: Arc<Backend>,
    pub state: SharedState,
    applier: Applier,
    pub(crate) sweep: SweepProgress,
    compact_on_disk: i64,
    under_way: Option<(Flush, Option<Slice>, i64, bool)>,
}

/// The contents of a member's disk.
pub(crate) struct Dump {
    pub records: Vec<(Revision, bool)>,
    pub index_rows: usize,
    /// Hash of all rows of all tables.
    pub hash: u32,
}

impl TestMember {
    pub(crate) fn open(disk: Arc<dyn Durable>) -> Self {
        let backend = Arc::new(Backend::open(Arc::clone(&disk)).unwrap());
        let state = SharedState::load(Arc::clone(&backend)).unwrap();
        let applier = Applier::open(state.clone()).unwrap();
        let revisions = StoredRevisions::read(disk.read().unwrap().as_ref()).unwrap();
        let sweep = SweepProgress::new(revisions.compact, revisions.swept);
        let compact_on_disk = revisions.compact;
        Self {
            disk,
            backend,
            state,
            applier,
            sweep,
            compact_on_disk,
            under_way: None,
        }
    }

    /// Simulates a crash: everything that is not on the disk is lost.
    pub(crate) fn reopen(&mut self) {
        *self = Self::open(Arc::clone(&self.disk));
    }

    pub(crate) fn applied(&self) -> u64 {
        self.applier.applied().index
    }

    /// Applies an entry for a waiting client.
    pub(crate) fn answer(&mut self, entry: &Committed) -> Applied {
        let applied = self.applier.apply(entry, |_| Reads::ALL).unwrap();
        self.applier.end_batch();
        applied
    }

    /// Applies an entry without a waiting client.
    pub(crate) fn apply(&mut self, entry: &Committed) {
        self.applier.apply(entry, |_| Reads::NONE).unwrap();
        self.applier.end_batch();
    }

    pub(crate) fn allow_sweep(&self) {
        self.sweep.compacted(self.state.store.compact_revision());
    }

    pub(crate) fn close(&mut self, rows: usize) {
        if self.under_way.is_some() {
            return;
        }
        let slice = self.sweep.slice(self.compact_on_disk);
        let ClosedGeneration {
            generation,
            state,
            compact_revision,
            ..
        } = self.applier.close_generation().unwrap();
        // Small plans, because a plan may end between any two revisions.
        let rows = slice.map(|slice| self.sweep.rows(slice, &state, 3 * rows, rows).unwrap());
        let flush = Flush::new(state, generation, rows).unwrap();
        self.under_way = Some((flush, slice, compact_revision, false));
    }

    pub(crate) fn commit(&mut self) {
        if let Some((flush, _, _, committed @ false)) = &mut self.under_way {
            flush.commit().unwrap();
            *committed = true;
        }
    }

    pub(crate) fn finish(&mut self) {
        self.commit();
        let Some((flush, slice, compact, _)) = self.under_way.take() else {
            return;
        };
        let swept = flush.finish(&self.backend);
        self.compact_on_disk = compact;
        if let Some(slice) = slice
            && let Some(swept) = swept
        {
            self.sweep.advance(slice, swept.end);
        }
    }

    /// Installs a snapshot of another member's disk.
    pub(crate) fn receive(&mut self, other: &Self) {
        let index = read_applied(other.disk.read().unwrap().as_ref())
            .unwrap()
            .index;
        if index <= self.applied() {
            return;
        }
        let received = super::memory(1).remove(0);
        let source = other.disk.read().unwrap();
        received
            .commit(&mut |batch| {
                for table in Table::ALL {
                    for row in source.scan(table, &[])? {
                        let (key, value) = row?;
                        batch.append(table, key, value)?;
                    }
                }
                Ok(())
            })
            .unwrap();
        index::check_all(&*received.read().unwrap()).unwrap();
        index::check_all_records(&*received.read().unwrap()).unwrap();
        index::check_attached_keys(&*received.read().unwrap()).unwrap();
        let revisions = StoredRevisions::read(received.read().unwrap().as_ref()).unwrap();
        self.disk = Arc::clone(&received);
        self.applier.install(received).unwrap();
        self.sweep.reset(revisions.compact, revisions.swept);
        assert_eq!(self.applied(), index);
    }

    /// Flushes and sweeps until there is nothing left.
    pub(crate) fn flush_all(&mut self) {
        self.finish();
        loop {
            self.close(7);
            self.finish();
            if self.sweep.slice(self.compact_on_disk).is_none() {
                return;
            }
        }
    }

    pub(crate) fn check_leases(&self, model: &Model) {
        let from_disk = SharedState::load(Arc::clone(&self.backend)).unwrap();
        for lessor in [&self.state.lessor, &from_disk.lessor] {
            let lessor = lessor.read();
            let have: Vec<_> = lessor
                .iter()
                .map(|(id, lease)| (id, lease.remaining_secs, lease.keys()))
                .collect();
            let expected = model
                .leases()
                .iter()
                .map(|(id, lease)| (*id, lease.remaining_secs, model.attached(*id)));
            assert_eq!(have, expected.collect::<Vec<_>>());
        }
    }

    pub(crate) fn dump(&self) -> Dump {
        let disk = self.disk.read().unwrap();
        let rows = comparable_rows(&*disk).unwrap();
        let of =
            |wanted: &'static [Table]| rows.iter().filter(|(table, ..)| wanted.contains(table));
        let records = of(&[Table::Record])
            .map(|(_, key, _)| Revision::from_record_key(key).unwrap())
            .collect();
        let entries = |tree| index::Summary::of_tree(&*disk, tree).unwrap().entries as usize;
        let index_rows = entries(index::IndexTree::Current) + entries(index::IndexTree::History);
        let hash = rows.iter().fold(0, |hash, (_, key, value)| {
            crc32c::crc32c_append(crc32c::crc32c_append(hash, key), value)
        });
        Dump {
            records,
            index_rows,
            hash,
        }
    }
}
