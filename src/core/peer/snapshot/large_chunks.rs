//! Gives large chunks more time, so that the slowest usable link does not depend on the values.
//!
//! A row is never split, so a chunk can be as large as a request. The sender announces such a
//! chunk, and both sides extend their timeout in proportion.

use std::time::Duration;

use futures_util::{Stream, TryStreamExt};
use quorate_proto::peer::{SnapshotChunk, snapshot_chunk::Part};
use quorate_runtime::clock::{Clock, Elapsed};
use tonic::Status;

use crate::link_limits::{CHUNK_BYTES, RECEIVE_BYTES_MAX, SNAPSHOT_STALL_TIMEOUT};

/// Returns how long a chunk of this size may take.
pub(crate) fn stall_timeout(bytes: u64) -> Duration {
    let bytes = bytes.clamp(CHUNK_BYTES as u64, RECEIVE_BYTES_MAX as u64);
    SNAPSHOT_STALL_TIMEOUT * (bytes / CHUNK_BYTES as u64) as u32
}

/// Returns the size of the rows in a part.
pub(crate) fn rows_bytes(part: &Part) -> u64 {
    match part {
        Part::Rows(chunk) => chunk.rows.len() as u64,
        _ => 0,
    }
}

/// Returns the messages for a part: its announcement if it needs more time, and the part itself.
pub(crate) fn announced(part: Part) -> Vec<SnapshotChunk> {
    let bytes = rows_bytes(&part);
    let is_large = stall_timeout(bytes) > SNAPSHOT_STALL_TIMEOUT;
    let announcement = is_large.then_some(Part::NextRowsBytes(bytes));
    let parts = announcement.into_iter().chain([part]);
    parts
        .map(|part| SnapshotChunk { part: Some(part) })
        .collect()
}

/// Waits for the next message, or for the one that it announces.
pub(crate) async fn next_chunk(
    stream: &mut (impl Stream<Item = Result<SnapshotChunk, Status>> + Unpin),
    clock: &Clock,
) -> Result<Result<Option<SnapshotChunk>, Status>, Elapsed> {
    match clock
        .timeout(SNAPSHOT_STALL_TIMEOUT, stream.try_next())
        .await?
    {
        Ok(Some(SnapshotChunk {
            part: Some(Part::NextRowsBytes(bytes)),
        })) => clock.timeout(stall_timeout(bytes), stream.try_next()).await,
        other => Ok(other),
    }
}

#[cfg(test)]
mod tests {
    use std::{pin::pin, sync::Arc};

    use futures_util::{FutureExt, StreamExt, stream};
    use quorate_proto::peer::Rows;
    use quorate_runtime::clock::now;
    use quorate_testing::SimulatedClock;

    use super::*;

    #[test]
    fn timeout_grows_with_the_chunk() {
        for chunks in [1, 4] {
            let start = now();
            let time = Arc::new(SimulatedClock::new(start, 0));
            let clock = Clock::Custom(time.clone());
            let mut messages = announced(Part::Rows(Rows {
                rows: vec![0; chunks as usize * CHUNK_BYTES].into(),
                ..Rows::default()
            }));
            messages.pop();
            let mut link = stream::iter(messages).map(Ok).chain(stream::pending());
            let mut next = pin!(next_chunk(&mut link, &clock));
            let ended = (0..10).find(|&timeouts| {
                time.set(start + timeouts * SNAPSHOT_STALL_TIMEOUT, 0);
                next.as_mut().now_or_never().is_some()
            });
            assert_eq!(ended, Some(chunks));
        }
    }
}
