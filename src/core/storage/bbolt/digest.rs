//! The SHA-256 digest of a backup, which follows the last page.
//!
//! All pages have a multiple of 512 bytes. So a file whose length is 32 modulo 512 has a digest.
//! Source: etcd 3.7, `etcdutl/snapshot/v3_snapshot.go`.

use std::io::{self, Write};

use aws_lc_rs::digest::{Context, SHA256, SHA256_OUTPUT_LEN};

use super::{BboltError, ReadAt, Result};

pub const DIGEST_BYTES: usize = SHA256_OUTPUT_LEN;
/// The length of a file without digest is a multiple of this.
const UNIT_BYTES: u64 = 512;
/// Bytes that are read at a time.
const READ_BYTES: usize = 1 << 20;

/// Returns whether a file of this length has a digest.
pub fn has_digest(length: u64) -> bool {
    length % UNIT_BYTES == DIGEST_BYTES as u64
}

/// Writes to another writer, and computes the digest of all bytes.
pub struct DigestWriter<W> {
    out: W,
    context: Context,
}

impl<W: Write> DigestWriter<W> {
    pub fn new(out: W) -> Self {
        Self {
            out,
            context: Context::new(&SHA256),
        }
    }

    /// Returns the digest of all bytes so far.
    pub fn digest(&self) -> [u8; DIGEST_BYTES] {
        self.context
            .clone()
            .finish()
            .as_ref()
            .try_into()
            .expect("SHA-256 has 32 bytes")
    }

    /// Returns the other writer. The digest does not cover what is written to it directly.
    pub fn get_mut(&mut self) -> &mut W {
        &mut self.out
    }
}

impl<W: Write> Write for DigestWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.out.write(bytes)?;
        self.context.update(&bytes[..written]);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Checks the digest at the end of a backup.
///
/// # Errors
/// [`BboltError::NoDigest`] if there is none, [`BboltError::Digest`] if it is wrong.
pub fn verify(file: &impl ReadAt) -> Result<()> {
    let length = file.length()?;
    if !has_digest(length) {
        return Err(BboltError::NoDigest);
    }
    let end = length - DIGEST_BYTES as u64;
    let mut context = Context::new(&SHA256);
    let mut buffer = vec![0; READ_BYTES];
    let mut at = 0;
    while at < end {
        let count = (end - at).min(READ_BYTES as u64) as usize;
        file.read_at(at, &mut buffer[..count])?;
        context.update(&buffer[..count]);
        at += count as u64;
    }
    let mut expected = [0; DIGEST_BYTES];
    file.read_at(end, &mut expected)?;
    if context.finish().as_ref() == expected {
        Ok(())
    } else {
        Err(BboltError::Digest)
    }
}
