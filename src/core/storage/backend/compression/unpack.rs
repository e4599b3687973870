//! Reads stored records, which may be plain or compressed.

use std::{borrow::Cow, cell::RefCell, io, sync::OnceLock};

use zstd::zstd_safe::{DCtx, DDict, find_frame_compressed_size};

use super::{
    crc::shift_crc,
    limits::{HEADER_BYTES, RATIO_MAX, TRAILER_BYTES},
};
use crate::backend::{BackendError, DurableRead, Result, Table};

/// Returns the length of a stored record in its plain form.
pub fn unpacked_len(stored: &[u8]) -> usize {
    split_header(stored).map_or(stored.len(), |(_, length, _)| length)
}

/// Returns the plain form of the row of [`Table::Record`] with this key.
///
/// # Errors
/// [`BackendError::Damaged`] if the record or its dictionary is damaged.
pub fn unpack_record<'a>(
    disk: &dyn DurableRead,
    key: &[u8],
    stored: &'a [u8],
) -> Result<Cow<'a, [u8]>> {
    if split_header(stored).is_none() {
        return Ok(Cow::Borrowed(stored));
    }
    let mut plain = Vec::new();
    unpack_record_to(disk, key, stored, &mut plain).map(|()| Cow::Owned(plain))
}

/// Like [`unpack_record`], but appends the plain form to `out`.
///
/// # Errors
/// [`BackendError::Damaged`] if the record or its dictionary is damaged.
pub fn unpack_record_to(
    disk: &dyn DurableRead,
    key: &[u8],
    stored: &[u8],
    out: &mut Vec<u8>,
) -> Result<()> {
    thread_local!(static CONTEXT: RefCell<DCtx<'static>> = RefCell::new(DCtx::create()));
    let Some((number, length, padded)) = split_header(stored) else {
        out.extend_from_slice(stored);
        return Ok(());
    };
    let dictionary = dictionary(disk, number)?;
    out.reserve(length.min(stored.len() * RATIO_MAX));
    let position = out.len() as u64;
    let mut end = io::Cursor::new(out);
    end.set_position(position);
    let unpacked = find_frame_compressed_size(padded).and_then(|frame| {
        CONTEXT.with_borrow_mut(|context| {
            context.decompress_using_ddict(&mut end, &padded[..frame], dictionary)
        })
    });
    if unpacked == Ok(length) {
        Ok(())
    } else {
        Err(BackendError::damaged(Table::Record, key))
    }
}

/// Continues a CRC-32C with the plain form of a stored record.
///
/// # Errors
/// [`BackendError::Damaged`] if a compressed record is too short to hold its CRC. Other damage is
/// not detected, because the stored CRC is used without decompression.
pub fn append_record_crc(
    crc: u32,
    disk: &dyn DurableRead,
    key: &[u8],
    stored: &[u8],
) -> Result<u32> {
    if let Some((_, length, padded)) = split_header(stored)
        && let Some(own) = padded.last_chunk::<TRAILER_BYTES>()
    {
        return Ok(shift_crc(crc, length as u32) ^ u32::from_le_bytes(*own));
    }
    Ok(crc32c::crc32c_append(
        crc,
        &unpack_record(disk, key, stored)?,
    ))
}

/// Returns the number of the dictionary, the plain length, and the rest. `None` for a plain record.
pub(super) fn split_header(stored: &[u8]) -> Option<(u8, usize, &[u8])> {
    let (&[0, number, ref length @ ..], rest) = stored.split_first_chunk::<HEADER_BYTES>()? else {
        return None;
    };
    Some((number, u32::from_le_bytes(*length) as usize, rest))
}

/// Returns a dictionary for decompression, and caches it at its first use.
fn dictionary(disk: &dyn DurableRead, number: u8) -> Result<&DDict<'static>> {
    let slots = disk
        .dictionaries()
        .0
        .get_or_init(|| (0..=u8::MAX).map(|_| OnceLock::new()).collect());
    let slot = &slots[usize::from(number)];
    if let Some(prepared) = slot.get() {
        return Ok(prepared);
    }
    let prepared = disk
        .get(Table::Dictionary, &[number])?
        .and_then(DDict::try_create)
        .ok_or_else(|| damaged_dictionary(&[number]))?;
    Ok(slot.get_or_init(|| prepared))
}

pub(super) fn damaged_dictionary(key: &[u8]) -> BackendError {
    BackendError::damaged(Table::Dictionary, key)
}
