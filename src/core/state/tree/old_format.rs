//! The records as ordinary keys, as they are stored before [`TREE_TABLE_FORMAT`].
//!
//! These keys are hashed history, so all members keep writing them until the cluster raises its
//! format. Meanwhile [`Records`] holds a copy of them, which is all that readers use.
//!
//! [`TREE_TABLE_FORMAT`]: crate::membership::TREE_TABLE_FORMAT

use bytes::Bytes;
use prost::Message;
use quorate_storage::{
    backend::{Generation, Result},
    revision::Revision,
};

use super::{
    Records,
    path::concat,
    records::{DIRECTORY, EXPIRY, Expiry, LAST_WRITE, PREFIX, Record, is_record},
};
use crate::{
    key_range::KeyRange,
    mvcc::{Change, ChangeKind, Found, View, decode_record},
};

/// Copies the records among the keys of a view. Their history is not copied.
pub(crate) fn load(view: &View) -> Result<Records> {
    let keys = keys(view)?;
    let mut records = Records::without_table(if keys.is_empty() {
        0
    } else {
        view.upper().main
    });
    for (_, found) in keys {
        records.remember(
            found.revision,
            record_of(&view.record(&found)?, found.revision)?,
        );
    }
    Ok(records)
}

/// Copies the changes of records among the changes of revision `main`.
pub(crate) fn follow(
    records: &mut Records,
    main: i64,
    changes: &[Change],
    out: &Generation,
) -> Result<()> {
    for change in changes.iter().filter(|change| is_record(&change.key)) {
        let record = match change.kind {
            ChangeKind::Put => record_of(&change.record, Revision::new(main, 0))?,
            ChangeKind::Delete => Record {
                name: change.key.clone(),
                ..Record::default()
            },
        };
        records.add(main, &record, out);
    }
    Ok(())
}

/// Returns the keys that are records.
pub(crate) fn keys(view: &View) -> Result<Vec<(Bytes, Found)>> {
    let mut scan = view.scan(&KeyRange::From(PREFIX.into()))?;
    let mut keys = Vec::new();
    while let Some((key, found)) = scan.next_key()?
        && key.starts_with(PREFIX)
    {
        keys.extend(is_record(key).then(|| (Bytes::copy_from_slice(key), found.clone())));
    }
    Ok(keys)
}

/// Returns the record of a key for the table, or `None` if it is not needed.
///
/// A time of expiry is needed only while its node exists. The tree writes that of a file in the
/// revision of the file; any other was forged by a v3 client. For a directory that cannot be told.
pub(crate) fn converted(view: &View, found: &Found) -> Result<Option<Record>> {
    let record = record_of(&view.record(found)?, found.revision)?;
    let Some(path) = record.name.strip_prefix(EXPIRY) else {
        return Ok((record.name != LAST_WRITE).then_some(record));
    };
    let Ok(Expiry { modified, .. }) = Expiry::decode(&record.value[..]) else {
        return Ok(None);
    };
    let version = |key| view.get(&key);
    let is_of_file = version(Bytes::copy_from_slice(path))?
        .is_some_and(|file| [file.revision.main, found.revision.main] == [modified; 2]);
    let is_of_directory = version(concat(DIRECTORY, path))?
        .is_some_and(|directory| directory.version.create == modified);
    Ok((is_of_file || is_of_directory).then_some(record))
}

fn record_of(stored: &[u8], revision: Revision) -> Result<Record> {
    let key_value = decode_record(Bytes::copy_from_slice(stored), revision)?;
    Ok(Record {
        name: key_value.key,
        value: key_value.value,
        created: key_value.create_revision,
    })
}
