//! The checksum at the end of each row.

use super::super::{BackendError, Result, Row, Table};

pub(crate) const CHECKSUM_BYTES: usize = 4;

pub(crate) fn checksum(table: Table, key: &[u8], value: &[u8]) -> [u8; CHECKSUM_BYTES] {
    crc32c::crc32c_append(crc32c::crc32c_append(table as u32, key), value).to_le_bytes()
}

/// Verifies the checksum of a row and returns the value without it.
pub(crate) fn checked<'a>(table: Table, key: &[u8], stored: &'a [u8]) -> Result<&'a [u8]> {
    if let Some((value, sum)) = stored.split_last_chunk::<CHECKSUM_BYTES>()
        && *sum == checksum(table, key, value)
    {
        return Ok(value);
    }
    Err(BackendError::damaged(table, key))
}

pub(crate) fn checked_row(table: Table, (key, stored): Row<'_>) -> Result<Row<'_>> {
    Ok((key, checked(table, key, stored)?))
}

/// Like [`checked_row`], but faster, for a key that is directly followed by its stored value.
#[inline]
pub(crate) fn checked_joined_row(table: Table, bytes: &[u8], key_bytes: usize) -> Result<Row<'_>> {
    if let Some((row, sum)) = bytes.split_last_chunk::<CHECKSUM_BYTES>()
        && *sum == crc32c::crc32c_append(table as u32, row).to_le_bytes()
        && let Some(row) = row.split_at_checked(key_bytes)
    {
        return Ok(row);
    }
    checked_row(table, bytes.split_at(key_bytes))
}
