//! The records as ordinary keys, as they are stored before [`TREE_TABLE_FORMAT`].
//!
//! These keys are hashed history, so all members keep writing them until the cluster raises its
//! format. Meanwhile [`Records`] holds a copy of them, which is all that readers use.
//!
//! [`TREE_TABLE_FORMAT`]: crate::membership::TREE_TABLE_FORMAT

use bytes::Bytes;
use prost::Message;

use super::{
    Records,
    records::{EXPIRY, Expiry, LAST_WRITE, PREFIX, Record, is_record},
};
use crate::{
    key_range::KeyRange,
    mvcc::{Change, ChangeKind, Found, View, decode_record},
};
use quorate_storage::{
    backend::{Generation, Result},
    revision::Revision,
};

/// Copies the records among the keys of a view. Their history is not copied.
pub(crate) fn load(view: &View) -> Result<Records> {
    let keys = keys(view)?;
    let mut records = Records::without_table(if keys.is_empty() { 0 } else { view.upper().main });
    for (_, found) in keys {
        records.remember(found.revision, record_of(&view.record(&found)?, found.revision)?);
    }
    Ok(records)
}

/// Copies the changes of records among the changes of revision `main`.
pub(crate) fn follow(records: &mut Records, main: i64, changes: &[Change], out: &Generation) -> Result<()> {
    for change in changes.iter().filter(|change| is_record(&change.key)) {
        let record = match change.kind {
            ChangeKind::Put => record_of(&change.record, Revision::new(main, 0))?,
            ChangeKind::Delete => Record { name: change.key.clone(), ..Record::default() },
        };
        records.add(main, &record, out);
    }
    Ok(())
}

/// Returns the keys that are records.
pub(crate) fn keys(view: &View) -> Result<Vec<(Bytes, Found)>> {
    let (mut scan, mut keys) = (view.scan(&KeyRange::From(PREFIX.into()))?, Vec::new());
    while let Some((key, found)) = scan.next_key(view.upper())?
        && key.starts_with(PREFIX)
    {
        keys.extend(is_record(&key).then_some((key, found)));
    }
    Ok(keys)
}

/// Returns the record of a key for the table, or `None` if it is not needed.
///
/// The tree writes a file and its time of expiry in one revision. A time that a v3 client has added
/// later is dropped, because that client may have had no permission for the file.
pub(crate) fn converted(view: &View, found: &Found) -> Result<Option<Record>> {
    let record = record_of(&view.record(found)?, found.revision)?;
    let Some(path) = record.name.strip_prefix(EXPIRY) else { return Ok((record.name != LAST_WRITE).then_some(record)) };
    let Ok(Expiry { modified, .. }) = Expiry::decode(&record.value[..]) else { return Ok(None) };
    let file = view.newest(&Bytes::copy_from_slice(path))?.filter(|file| !file.version.tombstone);
    let is_forged = modified != found.revision.main && file.is_some_and(|file| file.revision.main == modified);
    Ok((!is_forged).then_some(record))
}

fn record_of(stored: &[u8], revision: Revision) -> Result<Record> {
    let key_value = decode_record(Bytes::copy_from_slice(stored), revision)?;
    Ok(Record { name: key_value.key, value: key_value.value, created: key_value.create_revision })
}
