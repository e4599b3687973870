//! Write transactions, which collect all changes of one main revision.

use std::{cell::RefCell, sync::Arc};

use bytes::Bytes;
use quorate_storage::{
    backend::{
        DurableRead, Found, Generation, KeyList, KeyListBuilder, OverlayVersion, RangeDelete,
        Result, State, Version,
    },
    revision::Revision,
};

use super::{
    event::{Change, ChangeKind, ChangeList, RevisionChanges},
    record::{DeleteEncoder, encode_record, key_of, tombstone_of},
    store::MvccStore,
    view::{View, get_on_disk},
};
use crate::key_range::KeyRange;

/// A delete gets a separate layer if it has this many keys, or steps over this many versions.
const LAYER_STEPS_MIN: usize = 1024;
/// A delete searches at most this many earlier changes of its transaction. Otherwise a wide
/// transaction would take quadratic time.
const SEARCHED_CHANGES_MAX: usize = 128;

/// The writer's read transaction on the disk, kept open for a batch of write transactions.
///
/// It belongs to the backend state under which it was opened: data that was flushed later is still
/// in that state's closed generation. So it is opened again whenever the state has changed. It is
/// closed at the end of a batch, since it prevents the reuse of disk pages.
#[derive(Default)]
pub struct WriterDisk {
    open: Option<(Arc<State>, Box<dyn DurableRead>)>,
}

impl WriterDisk {
    /// Closes the read transaction.
    pub fn close(&mut self) {
        self.open = None;
    }

    fn for_state(&mut self, state: &Arc<State>) -> Result<&dyn DurableRead> {
        if !self
            .open
            .as_ref()
            .is_some_and(|(of, _)| Arc::ptr_eq(of, state))
        {
            self.open = Some((Arc::clone(state), state.durable.read()?));
        }
        let (_, disk) = self.open.as_ref().expect("opened just above");
        Ok(disk.as_ref())
    }
}

/// Collects the changes of one main revision.
///
/// Changes are added directly to the active generation, above the revision of every reader.
/// [`Self::end`] makes them readable. They can't be undone, so every check must happen before the
/// first change.
pub struct WriteTxn<'a> {
    store: &'a MvccStore,
    disk: RefCell<&'a mut WriterDisk>,
    state: Arc<State>,
    before: i64,
    /// Whether the transaction only reads. The writer may then add versions above its revision.
    reads_only: bool,
    /// Number of changes so far.
    sub: u32,
    changes: ChangeList,
    deletes: DeleteEncoder,
    /// The last key that was compared, with its version, until the first change.
    compared: RefCell<Option<(Bytes, Option<Found>)>>,
}

impl<'a> WriteTxn<'a> {
    /// Begins a write transaction. Only one may be open at a time.
    pub fn begin(store: &'a MvccStore, disk: &'a mut WriterDisk) -> Self {
        // The revision is read first, so that everything up to it is in the generations or on disk.
        let before = store.current_revision();
        Self {
            store,
            disk: RefCell::new(disk),
            state: store.backend().state(),
            before,
            reads_only: false,
            sub: 0,
            changes: ChangeList::default(),
            deletes: DeleteEncoder::default(),
            compared: RefCell::default(),
        }
    }

    /// Begins a read-only transaction. Any number may be open, on any thread.
    pub(crate) fn begin_reading(store: &'a MvccStore, disk: &'a mut WriterDisk) -> Self {
        Self {
            reads_only: true,
            ..Self::begin(store, disk)
        }
    }

    /// The main revision before this transaction.
    pub fn before(&self) -> i64 {
        self.before
    }

    /// The main revision of its changes.
    pub fn main(&self) -> i64 {
        self.before + 1
    }

    /// Whether anything was changed.
    pub fn changed(&self) -> bool {
        self.sub > 0
    }

    /// The main revision that an operation reports at this point: the next one, if anything was
    /// changed.
    pub fn revision(&self) -> i64 {
        if self.changed() {
            self.main()
        } else {
            self.before
        }
    }

    /// Returns a view that includes the changes so far.
    pub fn view(&self) -> View {
        self.view_at(self.revision())
    }

    /// Returns a view of the store at `main`, which must be readable.
    pub fn view_at(&self, main: i64) -> View {
        View::new(Arc::clone(&self.state), main)
    }

    /// The generation that gets the changes. Rows of small tables are written there too.
    pub fn generation(&self) -> &Arc<Generation> {
        &self.state.active
    }

    /// Returns the version of `key` at this point, or `None` if it does not exist.
    ///
    /// # Errors
    /// If the state file cannot be read, or its index is damaged.
    pub fn get(&self, key: &Bytes) -> Result<Option<Found>> {
        if self.reads_only {
            return self.view().get(key);
        }
        if let Some((compared, found)) = &*self.compared.borrow()
            && compared == key
        {
            return Ok(found.clone());
        }
        let mut generations = std::iter::once(&self.state.active).chain(self.state.closed.as_ref());
        match generations.find_map(|generation| generation.get(key, i64::MAX)) {
            Some(latest) => Ok(latest),
            None => get_on_disk(
                self.disk.borrow_mut().for_state(&self.state)?,
                key,
                i64::MAX,
            ),
        }
    }

    /// Like [`Self::get`], for a compare. `view` must be that of this point. Most transactions
    /// write the key that they compare, and then need no second search.
    pub(crate) fn get_compared(&self, view: &View, key: &Bytes) -> Result<Option<Found>> {
        if self.reads_only {
            return view.get(key);
        }
        let found = self.get(key)?;
        self.compared.replace(Some((key.clone(), found.clone())));
        Ok(found)
    }

    /// Puts `key`, whose version at this point is `previous`. Returns the revision of the change.
    pub fn put(
        &mut self,
        key: &Bytes,
        value: &[u8],
        lease: i64,
        previous: Option<&Found>,
    ) -> Revision {
        let revision = self.take_revisions(1);
        let version = Version {
            create: previous.map_or(revision.main, |found| found.version.create),
            version: previous.map_or(1, |found| found.version.version + 1),
            lease,
            tombstone: false,
            value_bytes: value.len() as u32,
        };
        let record = encode_record(key, value, revision, &version);
        let key = key_of(&record, key.len());
        self.changes.push(Change {
            kind: ChangeKind::Put,
            key: key.clone(),
            record: record.clone(),
            // Derived from the revisions, as when history is read: a key that is put twice in one
            // transaction has no previous value either time.
            creates: version.create == revision.main,
        });
        self.state.active.insert(
            key,
            revision,
            OverlayVersion {
                version,
                record,
                existed: previous.is_some(),
            },
        );
        revision
    }

    /// Deletes `key`, which must exist.
    pub fn delete(&mut self, key: &[u8]) -> Revision {
        let revision = self.take_revisions(1);
        let change = Change::delete(key, revision.main, &mut self.deletes);
        let tombstone = OverlayVersion {
            version: Version::TOMBSTONE,
            record: tombstone_of(&change.record, key),
            existed: true,
        };
        self.state
            .active
            .insert(change.key.clone(), revision, tombstone);
        self.changes.push(change);
        revision
    }

    /// Makes sure that the transaction has a revision, even if it changes no key of a client.
    ///
    /// Each revision needs a record: etcd takes the revision of a backup from the last one. So this
    /// puts and deletes the empty key, which no request can name.
    pub(crate) fn use_revision(&mut self) -> Result<()> {
        if !self.changed() {
            let key = Bytes::new();
            // A restore with a raised revision leaves this key behind.
            let previous = self.get(&key)?;
            self.put(&key, &[], 0, previous.as_ref());
            self.delete(&key);
        }
        Ok(())
    }

    /// The changes so far.
    pub(crate) fn changes(&self) -> &ChangeList {
        &self.changes
    }

    /// Deletes the keys of `range` in order, and returns their number. `each` is called with each
    /// key and its last version.
    pub(crate) fn delete_range(
        &mut self,
        range: &KeyRange,
        mut each: impl FnMut(&[u8], &Found),
    ) -> Result<usize> {
        let view = self.view();
        if let KeyRange::One(key) = range {
            let Some(found) = self.get(key)? else {
                return Ok(0);
            };
            self.delete(key);
            each(key, &found);
            return Ok(1);
        }
        let mut keys = KeyListBuilder::default();
        let mut scan = view.scan(range)?;
        while let Some((key, found)) = scan.next_key()? {
            each(key, found);
            keys.push(key);
        }
        let keys = keys.finish();
        let steps_taken = usize::MAX - scan.steps_left();
        if steps_taken < LAYER_STEPS_MIN {
            self.delete_each(&keys);
        } else {
            self.add_layer(&keys, Some(range));
        }
        Ok(keys.len())
    }

    /// Deletes the keys of `range` without reading them, and returns their number. The list of these
    /// keys stays pending: see [`pending_deletes`](super::pending_deletes).
    ///
    /// Returns `None` and changes nothing if there are fewer than 1,024 keys, or fewer than `keys_min`.
    /// It also does that if this transaction may have changed the range, because no revision would
    /// then show the deleted keys.
    pub(crate) fn delete_unread(
        &mut self,
        range: &KeyRange,
        keys_min: usize,
    ) -> Result<Option<usize>> {
        if matches!(range, KeyRange::One(_)) || self.may_have_changed(range) {
            return Ok(None);
        }
        let view = self.view_at(self.before);
        // A count steps over all unflushed creations and deletes. So only a range with many keys is
        // counted, because a transaction may repeat the delete of an empty one very often.
        let mut scan = view.scan(range)?;
        for _ in 0..LAYER_STEPS_MIN {
            if scan.next_key()?.is_none() {
                return Ok(None);
            }
        }
        let keys = KeyList::pending(view.totals(range, &mut { usize::MAX })?);
        if keys.len() < keys_min {
            return Ok(None);
        }
        self.add_layer(&keys, Some(range));
        Ok(Some(keys.len()))
    }

    /// Whether this transaction may have changed a key of `range`.
    fn may_have_changed(&self, range: &KeyRange) -> bool {
        if self.changes.single().len() > SEARCHED_CHANGES_MAX {
            return true;
        }
        let mut single = self.changes.single().iter();
        let deletes = self.state.active.deletes();
        let mut own_deletes = deletes.filter(|delete| delete.main == self.main());
        single.any(|change| range.contains(&change.key))
            || own_deletes.any(|delete| range.overlaps(&delete.start, delete.end.as_deref()))
    }

    /// Deletes `keys`, which must exist.
    pub(crate) fn delete_keys(&mut self, keys: &KeyList) {
        if keys.len() < LAYER_STEPS_MIN {
            self.delete_each(keys);
        } else {
            self.add_layer(keys, None);
        }
    }

    fn delete_each(&mut self, keys: &KeyList) {
        for key in keys.iter() {
            self.delete(&key);
        }
    }

    /// Adds the delete of `keys` to the generation, as one layer. `emptied` is the range in which
    /// it leaves no key.
    fn add_layer(&mut self, keys: &KeyList, emptied: Option<&KeyRange>) {
        let (start, end) = match emptied {
            Some(range) => (range.start().clone(), range.end()),
            None => {
                let behind_highest = [&keys.key(keys.len() - 1)[..], &[0]].concat();
                (keys.key(0), Some(behind_highest.into()))
            }
        };
        let first = self.take_revisions(keys.len());
        let delete = RangeDelete {
            start,
            end,
            is_complete: emptied.is_some(),
            main: self.revision(),
            keys: keys.clone(),
            first,
        };
        self.changes.push_deletes(&delete);
        self.state.active.delete_range(delete);
    }

    /// Makes the changes readable. Returns them, or `None` if there were none.
    pub fn end(self) -> Option<RevisionChanges> {
        if !self.changed() {
            return None;
        }
        let revision = self.main();
        assert_eq!(
            self.store.current_revision(),
            self.before,
            "one write transaction at a time"
        );
        assert_eq!(
            self.changes.count(),
            self.sub as usize,
            "each change has one watch event"
        );
        self.store.publish(revision);
        Some(RevisionChanges {
            revision,
            changes: self.changes,
        })
    }

    /// Counts this many changes, and returns the revision of the first.
    fn take_revisions(&mut self, changes: usize) -> Revision {
        assert!(!self.reads_only, "a reading transaction changes nothing");
        self.compared.take();
        let revision = Revision::new(self.main(), self.sub);
        self.sub = u32::try_from(self.sub as usize + changes)
            .expect("one revision has fewer than 2^32 changes");
        revision
    }
}
