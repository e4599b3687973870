//! Compresses the batches between members of Quorate, where that pays.

use prost::Message;
use quorate_proto::peer as wire;
use quorate_storage::batch_compression::{BatchCompressor, ENTRY_BYTES_MAX, decompress};

use super::message_type::{Route, check};

/// Returns `batch` in compressed form, or unchanged.
pub(super) fn compress(batch: wire::Batch, compressor: &mut BatchCompressor) -> wire::Batch {
    let entries = batch.messages.iter().flat_map(|message| &message.entries);
    let sizes = entries.map(|entry| entry.data.len());
    if sizes.clone().any(|bytes| bytes > ENTRY_BYTES_MAX) {
        return batch;
    }
    match compressor.compress(sizes.clone().count(), sizes.sum(), || batch.encode_to_vec()) {
        Some(compressed) => wire::Batch {
            messages: Vec::new(),
            compressed: compressed.into(),
        },
        None => batch,
    }
}

/// Returns the messages of a batch that has arrived at `member` on `stream`.
///
/// # Errors
/// If the batch is damaged, or a message fails its [`check`]. The caller ends the stream.
pub(super) fn checked_messages(
    mut batch: wire::Batch,
    member: u64,
    stream: Route,
) -> Result<Vec<wire::Message>, String> {
    if !batch.compressed.is_empty() {
        let encoded = decompress(&batch.compressed).map_err(|error| error.to_string())?;
        batch.merge(encoded).map_err(|error| error.to_string())?;
    }
    for message in &batch.messages {
        check(message, member, stream)?;
    }
    Ok(batch.messages)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message_type::APPEND;

    #[test]
    fn only_large_batches_of_small_entries_are_compressed() {
        for (bytes, shrinks) in [(100, false), (3000, true), (ENTRY_BYTES_MAX + 1, false)] {
            let entry = wire::Entry {
                data: vec![7; bytes].into(),
                ..Default::default()
            };
            let message = wire::Message {
                r#type: APPEND,
                to: 1,
                entries: vec![entry; 3],
                ..Default::default()
            };
            let batch = wire::Batch {
                messages: vec![message; 2],
                ..Default::default()
            };
            let sent = compress(batch.clone(), &mut BatchCompressor::default());
            assert_eq!(sent.encoded_len() < batch.encoded_len() / 2, shrinks);
            assert!(checked_messages(sent.clone(), 2, Route::Replicate).is_err());
            assert_eq!(
                checked_messages(sent, 1, Route::Replicate),
                Ok(batch.messages)
            );
        }
    }
}
