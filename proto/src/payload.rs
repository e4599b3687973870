//! Copies a payload behind its header.
//!
//! glibc 2.36 copies more than 2,112 bytes with the instruction `rep movsb`. On AMD's Zen 3, that is
//! 30 times slower if the target lies 1 to 31 bytes further into its page than the source. Large
//! buffers begin at a page, so a header of HTTP/2, gRPC or protobuf has just that effect.

use bytes::BufMut;

const PAGE_BYTES: usize = 4096;
/// The distances within a page at which a long copy is slow.
const SLOW_DISTANCES: std::ops::Range<usize> = 1..32;
/// A copy of this size uses other instructions.
const PIECE_BYTES: usize = 2048;

/// Appends `payload`, like [`BufMut::put_slice`]. It is quick only if `out` has the capacity.
#[inline]
pub fn put_payload(out: &mut impl BufMut, payload: &[u8]) {
    if payload.len() > PIECE_BYTES && is_slow(out.chunk_mut().as_mut_ptr(), payload.as_ptr()) {
        for piece in payload.chunks(PIECE_BYTES) {
            out.put_slice(piece);
        }
    } else {
        out.put_slice(payload);
    }
}

#[inline]
fn is_slow(target: *const u8, source: *const u8) -> bool {
    SLOW_DISTANCES.contains(&(target.addr().wrapping_sub(source.addr()) % PAGE_BYTES))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payload_is_complete_at_each_distance() {
        let payload: Vec<_> = (0..5000).map(|at| (at % 251) as u8).collect();
        let mut out = Vec::with_capacity(PAGE_BYTES + payload.len());
        for header_bytes in 0..PAGE_BYTES {
            out.resize(header_bytes, 0);
            put_payload(&mut out, &payload);
            assert!(out[header_bytes..] == payload, "behind {header_bytes}");
        }
    }
}
