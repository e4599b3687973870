//! The contents of a store in a form that does not depend on the shape of its index.

use quorate_storage::backend::{DurableRead, Result, Table, index::AllVersions, table::meta};

/// A table, a key and a value.
type TableRow = (Table, Vec<u8>, Vec<u8>);

/// Returns all rows in order, with one row for each version instead of the nodes of the index.
///
/// # Errors
/// If the store cannot be read, or a row in it is damaged.
pub fn comparable_rows(disk: &dyn DurableRead) -> Result<Vec<TableRow>> {
    let mut rows = Vec::new();
    let compact = meta::revision(disk, meta::COMPACT_REVISION)?.unwrap_or(-1);
    for table in Table::ALL.into_iter().filter(|table| *table != Table::Node) {
        for row in disk.scan(table, &[])? {
            rows.push(row.map(|(key, value)| (table, key.to_vec(), value.to_vec()))?);
        }
    }
    for version in AllVersions::new(disk)? {
        let (key, entry) = version?;
        if !entry.is_swept(disk, compact)? {
            let value = format!("{} {:?}", entry.revision, entry.version);
            rows.push((Table::Node, key, value.into_bytes()));
        }
    }
    rows.sort();
    Ok(rows)
}
