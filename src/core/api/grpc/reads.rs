//! Reads of the store, and the limits around them.
//!
//! A request waits here until the [response budget](crate::server::admission::response_budget) has
//! memory for its response. A read of many keys also waits for a *turn*, which limits how many such
//! reads run at a time. Unless noted otherwise, a wait fails with [`Unavailable::TooManyRequests`]
//! after the request timeout.

use std::time::Duration;

use quorate_state::mvcc::{RangeBudget, View};
use quorate_storage::backend::BackendError;
use tonic::Status;

use super::{blocking::run_blocking, credentials::RequestCredentials, error::read_result};
use crate::server::{ReadTurn, Reservation, ServerHandle, Stage, Unavailable};

/// Limits for reads on a thread that serves clients. Larger reads run on a blocking thread. A page
/// of 500 keys fits together with its count, which also steps over the changes that are not flushed
/// yet.
pub(crate) const INLINE_READ: RangeBudget = RangeBudget {
    keys_max: 2048,
    bytes_max: 1024 * 1024,
};
/// Attempts of a large read. The first finds that the result is large, and the second finds its
/// size. Further ones are needed only if it has grown meanwhile.
const READ_ATTEMPTS: usize = 5;
/// How long a large read waits for other large reads. Clients usually give up earlier.
const LARGE_READ_WITHIN: Duration = Duration::from_secs(60);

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
pub(crate) async fn admit_short_read(
    server: &ServerHandle,
    credentials: &RequestCredentials,
) -> Result<(), Unavailable> {
    let budget = &server.response_budget;
    if budget.has_capacity() || budget.has_reserve_for(credentials.unread_bytes()) {
        return Ok(());
    }
    admit(server, budget.wait_for_short_read()).await
}

/// Waits until there is memory for the response to a write that returns many keys.
pub(crate) async fn admit_long_response(server: &ServerHandle) -> Result<(), Unavailable> {
    admit(server, server.response_budget.wait_for_long_response()).await
}

/// Waits for a turn to read many keys, and for memory for the response.
pub(crate) async fn admit_long_read(
    server: &ServerHandle,
    credentials: &RequestCredentials,
) -> Result<ReadTurn, Unavailable> {
    admit(
        server,
        server
            .response_budget
            .wait_for_long_read(credentials.reads()),
    )
    .await
}

/// Waits for the memory and the turn that `reservation` did not get at once.
///
/// # Errors
/// [`Unavailable::UnreadResponses`] if there is no memory within the request timeout.
/// [`Unavailable::TooManyRequests`] if there is no turn within [`LARGE_READ_WITHIN`].
pub(crate) async fn admit_large_response(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    reservation: &mut Reservation,
) -> Result<(), Unavailable> {
    let (limit, error) = if reservation.needs_memory() {
        (server.limits.request_timeout, Unavailable::UnreadResponses)
    } else {
        (LARGE_READ_WITHIN, Unavailable::TooManyRequests)
    };
    Stage::Admission.begin();
    server
        .clock
        .timeout(limit, reservation.wait(credentials.reads()))
        .await
        .map_err(|_| error)?;
    Stage::Read.begin();
    Ok(())
}

/// Runs a read of unknown size on a blocking thread, within the limits for turns and memory.
///
/// `read` returns `None` if its reservation does not admit the size of its result. It runs again
/// when the reservation has what was missing.
///
/// # Errors
/// Those of `read` and of the waits. [`Unavailable::UnreadResponses`] after [`READ_ATTEMPTS`].
pub(crate) async fn read_within_limits<T: Send + 'static>(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    mut reservation: Reservation,
    mut read: impl Fn(&mut Reservation) -> Result<Option<T>, Status> + Send + 'static,
) -> Result<(T, Reservation), Status> {
    for _ in 0..READ_ATTEMPTS {
        if reservation.needs_turn() {
            reservation.begin(admit_long_read(server, credentials).await?);
        }
        // The blocking thread must own `read` and `reservation`. It returns them for the next
        // attempt.
        let found;
        (found, read, reservation) = run_blocking(move || {
            let found = read(&mut reservation)?;
            reservation.end_turn();
            Ok((found, read, reservation))
        })
        .await?;
        if let Some(found) = found {
            return Ok((found, reservation));
        }
        admit_large_response(server, credentials, &mut reservation).await?;
    }
    Err(Unavailable::UnreadResponses.into())
}

/// Waits for at most the request timeout, and counts that time as the stage `Admission`.
async fn admit<T>(
    server: &ServerHandle,
    waiting: impl Future<Output = T>,
) -> Result<T, Unavailable> {
    Stage::Admission.begin();
    let admitted = server
        .clock
        .timeout(server.limits.request_timeout, waiting)
        .await;
    Stage::Read.begin();
    admitted.map_err(|_| Unavailable::TooManyRequests)
}
