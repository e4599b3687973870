//! Reads of the store, and the limits around them.
//!
//! A read waits here for [memory](quorate_server::Account) and for its
//! [turn](Turn). It waits until its client cancels the call, or fails
//! with [`Unavailable::Timeout`] after [`WAIT_MAX`].

use std::time::Duration;

use quorate_server::{
    Account, ServerHandle, Stage, Turn, Unavailable, Work, api_error::read_result,
};
use quorate_state::mvcc::{RangeBudget, View};
use quorate_storage::backend::BackendError;
use tonic::Status;

use super::{blocking::run_blocking, credentials::RequestCredentials};

/// Steps of a read on a thread that serves clients. Longer reads run on a blocking thread. A page
/// of 500 keys fits together with its count, which also steps over the changes that are not flushed
/// yet.
const SHORT_READ_KEYS: usize = 2048;
/// Bytes of records that such a read copies. The rest follows in parts.
const SHORT_READ_BYTES: usize = 1024 * 1024;
/// The longest wait of a call whose client has set no earlier deadline.
const WAIT_MAX: Duration = Duration::from_secs(600);

/// Returns the limits for a read on a thread that serves clients.
pub(crate) fn short_read_budget(memory: &Account) -> RangeBudget {
    RangeBudget {
        keys_max: SHORT_READ_KEYS,
        bytes_max: memory.part_bytes().min(SHORT_READ_BYTES),
        ..RangeBudget::UNLIMITED
    }
}

/// Reads the store at `revision`, where 0 is the current one. Returns the result of `read` and the
/// current revision.
///
/// # Errors
/// "Compacted" or "future revision" if the store lacks this revision. `DataLoss` if `read` fails.
pub(crate) fn read_at<T>(
    server: &ServerHandle,
    revision: i64,
    read: impl FnMut(&View) -> Result<T, BackendError>,
) -> Result<(T, i64), Status> {
    read_result(server, server.state.store.read_at(revision, read))
}

/// Waits until there is memory for a response with few keys.
///
/// # Errors
/// [`Unavailable`] if no memory is free within the request timeout.
pub async fn admit_short_read(
    server: &ServerHandle,
    credentials: &RequestCredentials,
) -> Result<(), Unavailable> {
    let memory = credentials.memory(server);
    if memory.may_read() {
        return Ok(());
    }
    // The future is boxed, so that it does not enlarge the future of every read.
    Box::pin(admit(server, memory.wait_to_read(), Stage::Read)).await
}

/// Waits for a turn to read many keys, and for memory for the response.
///
/// # Errors
/// [`Unavailable`] if the turn does not come within the request timeout.
pub async fn admit_long_read(
    server: &ServerHandle,
    credentials: &RequestCredentials,
) -> Result<Turn, Unavailable> {
    admit(
        server,
        credentials.memory(server).turn(Work::Scan),
        Stage::Read,
    )
    .await
}

/// Runs `work` on a blocking thread when its turn has come. The thread holds the turn until it is
/// done, even if the client disconnects.
///
/// # Errors
/// If the turn does not come within the request timeout, and those of `work`.
pub async fn run_in_turn<T: Send + 'static>(
    server: &ServerHandle,
    memory: &Account,
    kind: Work,
    work: impl FnOnce() -> Result<T, Status> + Send + 'static,
) -> Result<T, Status> {
    let stage = match kind {
        Work::Decode => Stage::Check,
        _ => Stage::Read,
    };
    let turn = admit(server, memory.turn(kind), stage).await?;
    run_with_turn(turn, work).await
}

/// Like [`run_in_turn`], for a turn that has come.
pub(crate) async fn run_with_turn<T: Send + 'static>(
    turn: Turn,
    work: impl FnOnce() -> Result<T, Status> + Send + 'static,
) -> Result<T, Status> {
    // The turn comes back with the result, so the caller charges that before the next work begins.
    let (result, _turn) = run_blocking(move || Ok((work()?, turn))).await?;
    Ok(result)
}

/// Waits for at most [`WAIT_MAX`], and counts that time as the stage `Admission`. Then the stage
/// `next` begins.
pub(crate) async fn admit<T>(
    server: &ServerHandle,
    waiting: impl Future<Output = T>,
    next: Stage,
) -> Result<T, Unavailable> {
    Stage::Admission.begin();
    let admitted = server.clock.timeout(WAIT_MAX, waiting).await;
    next.begin();
    admitted.map_err(|_| Unavailable::Timeout)
}
