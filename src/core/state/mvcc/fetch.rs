//! Reads the records of a reply from a view, when only their revisions are known.

use std::borrow::Cow;

use bytes::Bytes;
use prost::Message;
use quorate_storage::{
    backend::{Result, unpacked_len},
    revision::Revision,
};

use super::{
    kv_list::KvList,
    located::{Located, Shown},
    record::{decode_record, frame_len},
    view::View,
};

/// A read of keys without their values ends after this many bytes of records. Its result is small,
/// so the size of that does not limit the work.
const RECORD_BYTES_FOR_KEYS: usize = 4 << 20;
/// About this many records show whether a larger number of them is cached. Fewer are read one by
/// one, so short lists make no system call.
pub(super) const SAMPLES: usize = 8;
/// Of this many records in a list, one at most is a sample.
const PUTS_PER_SAMPLE: usize = 32;

impl Located {
    /// Removes and reads as many records as fit into `bytes_max`, or fewer if it leaves out large
    /// values. The revision of `view` does not matter.
    ///
    /// # Errors
    /// [`Missing`](quorate_storage::backend::BackendError::Missing) if a sweep has deleted one of
    /// them, and those of the disk.
    pub fn read(&mut self, view: &View, mut bytes_max: usize) -> Result<KvList> {
        let mut list = KvList::default();
        let Shown::Key { with_lease } = self.shown else {
            let mut records = Vec::new();
            while let Some(revision) = self.take_next(&mut bytes_max) {
                records.push((revision, None));
            }
            view.copy_records(&records, &mut list)?;
            return Ok(list);
        };
        let mut record_bytes = 0;
        while record_bytes < RECORD_BYTES_FOR_KEYS
            && let Some(revision) = self.take_next(&mut bytes_max)
        {
            let record = view.record_at(revision, false)?.into_owned();
            record_bytes += record.len();
            let mut kv = decode_record(record.into(), revision)?;
            kv.value = Bytes::new();
            if !with_lease {
                kv.lease = 0;
            }
            list.push(&kv.encode_to_vec());
        }
        Ok(list)
    }
}

impl View {
    /// Announces that the puts with these ascending revisions are read next, up to about
    /// `bytes_max`. If a sample of them is not cached, the disk reads them together.
    pub(super) fn expect_puts(&self, revisions: &[Revision], bytes_max: usize) -> Result<()> {
        if revisions.len() < SAMPLES {
            return Ok(());
        }
        let distance = PUTS_PER_SAMPLE.max(revisions.len() / SAMPLES);
        let samples: Vec<_> = revisions.iter().step_by(distance).copied().collect();
        let disk = self.disk()?;
        if disk.are_puts_cold(&samples)? {
            disk.request_puts(revisions, bytes_max)?;
        }
        Ok(())
    }

    /// Appends the records of these revisions to `list`, in the same order. Those whose content is
    /// not given are read. None of them may be a tombstone.
    ///
    /// The disk stores records by revision, so they are read in that order. For a large listing
    /// this is several times faster than the order of keys.
    pub(super) fn copy_records(
        &self,
        wanted: &[(Revision, Option<Bytes>)],
        list: &mut KvList,
    ) -> Result<()> {
        let mut to_read = Vec::new();
        let mut records = Vec::with_capacity(wanted.len());
        for (at, (revision, record)) in wanted.iter().enumerate() {
            if record.is_none() {
                to_read.push((*revision, at));
            }
            records.push(Cow::Borrowed(record.as_deref().unwrap_or_default()));
        }
        to_read.sort_unstable();
        let revisions: Vec<_> = to_read.iter().map(|(revision, _)| *revision).collect();
        self.expect_puts(&revisions, usize::MAX)?;
        for (revision, at) in to_read {
            records[at] = self.stored_record(revision, false)?;
        }
        let lengths = records.iter().map(|record| unpacked_len(record));
        list.reserve(lengths.map(frame_len).sum());
        let disk = self.disk()?;
        for ((revision, _), record) in wanted.iter().zip(&records) {
            list.push_stored(disk, *revision, record)?;
        }
        Ok(())
    }
}
