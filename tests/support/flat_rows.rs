//! The contents of a store in a form that does not depend on the shape of its index.

use quorate_storage::backend::{
    DurableRead, Result, Table,
    index::{FlatVersions, flat_row},
    table::meta,
};

/// A table, a key and a value.
type FlatRow = (Table, Vec<u8>, Vec<u8>);

/// Returns all rows in order, with the flat rows of the index instead of its nodes, as a snapshot
/// has them.
pub fn flat_rows(disk: &dyn DurableRead) -> Result<Vec<FlatRow>> {
    let mut rows = Vec::new();
    let compact = meta::revision(disk, meta::COMPACT_REVISION)?.unwrap_or(-1);
    for table in Table::ALL.into_iter().filter(|table| *table != Table::Node) {
        for row in disk.scan(table, &[])? {
            rows.push(row.map(|(key, value)| (table, key.to_vec(), value.to_vec()))?);
        }
    }
    for version in FlatVersions::after(disk, &[])? {
        let (key, entry) = version?;
        rows.extend(
            (!entry.is_swept(disk, compact)?)
                .then(|| flat_row(&key, entry.revision, &entry.version)),
        );
    }
    rows.sort();
    Ok(rows)
}
