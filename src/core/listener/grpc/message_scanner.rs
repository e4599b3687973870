//! Counts the gRPC messages in a body, without decoding or copying them.

use crate::body::PREFIX_BYTES;

/// Finds message boundaries in a stream of bytes.
#[derive(Default)]
pub(super) struct MessageScanner {
    prefix: [u8; PREFIX_BYTES],
    /// Bytes of the next prefix that have arrived.
    prefix_len: usize,
    /// Bytes of the current message that are still to come.
    body_left: usize,
    /// Messages whose prefix is complete.
    begun: u64,
}

impl MessageScanner {
    /// Whether a message has begun and is incomplete.
    pub(super) fn is_inside(&self) -> bool {
        self.prefix_len > 0 || self.body_left > 0
    }

    /// Whether there are bytes after the first message.
    pub(super) fn has_data_after_first(&self) -> bool {
        self.begun > 1 || (self.begun == 1 && self.prefix_len > 0)
    }

    /// Counts the messages that begin in `bytes`, the continuation of the bytes before.
    pub(super) fn count(&mut self, mut bytes: &[u8]) -> u64 {
        let mut begun = 0;
        while !bytes.is_empty() {
            let skipped = self.body_left.min(bytes.len());
            self.body_left -= skipped;
            bytes = &bytes[skipped..];
            let taken = (PREFIX_BYTES - self.prefix_len).min(bytes.len());
            self.prefix[self.prefix_len..self.prefix_len + taken].copy_from_slice(&bytes[..taken]);
            self.prefix_len += taken;
            bytes = &bytes[taken..];
            if self.prefix_len == PREFIX_BYTES {
                let [_, length @ ..] = self.prefix;
                self.body_left = u32::from_be_bytes(length) as usize;
                self.prefix_len = 0;
                begun += 1;
            }
        }
        self.begun += begun;
        begun
    }
}
