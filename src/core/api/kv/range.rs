//! `Range`: returns keys and values at one revision.
//!
//! How a range is read depends on the size of its result:
//!
//! - A few keys are read at once, on the thread of the request.
//! - Many keys are read on a blocking thread, in turns with other reads.
//! - Of a large result, only the size is determined first. Its records are read in parts while the
//!   client receives them, so a slow client costs little memory ([`super::range_parts`]).

use quorate_proto::etcdserverpb::RangeRequest;
use quorate_state::{
    apply::{RangeReply, range_options},
    mvcc::{Admission, RangeBudget, ResultSize, run_range_if},
};
use tonic::Status;

use super::{encoding::RangeResponse, range_parts::RangeParts, validate};
use crate::{
    api::grpc::{
        credentials::{RequestCredentials, check_auth_unchanged},
        older_versions,
        reads::{INLINE_READ, admit_short_read, read_at, read_within_limits},
        response_body::{Reserved, UnaryBody, UnaryResponse, body_in_parts},
    },
    runtime::clock,
    server::{PinnedRecords, Reservation, ServerHandle, Stage},
};

/// The response to a client.
pub(crate) struct RangeAnswer {
    response: RangeResponse,
    reservation: Reservation,
    /// The records that are sent in parts, if the response does not have them.
    parts: Option<RangeParts>,
}

impl UnaryResponse for RangeAnswer {
    fn into_body(self) -> Result<UnaryBody, Status> {
        match self.parts {
            Some(parts) => body_in_parts(self.response.into_pieces(), parts),
            None => Reserved(self.response, self.reservation).into_body(),
        }
    }
}

/// How the records of a large result are read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LargeResult {
    AtOnce,
    /// They are only located at first, and read while the response is sent.
    InParts,
}

/// The result of a read: a complete reply, or one whose records are still to be read.
struct Found {
    reply: RangeReply,
    /// The records and their size in the response, if they are to be read in parts.
    records: Option<(PinnedRecords, usize)>,
}

/// Serves `Range` for a caller inside this process, which gets all records at once.
///
/// # Errors
/// Those of [`validate::range`], "compacted", "future revision", "permission denied", and "not
/// supported for learner" unless it is serializable. `Unavailable` if no quorum confirms the read,
/// or if there is no memory for the response.
pub async fn local_range(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: RangeRequest,
) -> Result<RangeResponse, Status> {
    Ok(range(server, credentials, request, LargeResult::AtOnce)
        .await?
        .response)
}

/// Serves `Range`.
///
/// # Errors
/// Those of [`local_range`].
pub(crate) async fn range(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: RangeRequest,
    large: LargeResult,
) -> Result<RangeAnswer, Status> {
    validate::range(&request)?;
    let request_timer = server.metrics.time_request("Range", clock::now());
    if !request.serializable {
        if server.is_learner() {
            return Err(older_versions::not_for_learner(&server));
        }
        server.linearizable().await?;
    }
    admit_short_read(&server, &credentials).await?;
    let caller = credentials
        .authorize(&server, |auth, author| {
            auth.check_range(author, &request.key, &request.range_end)
        })
        .await?;

    let read_timer = server.metrics.time_range(Stage::Read.begin());
    let inline = if request.range_end.is_empty() {
        RangeBudget::UNLIMITED
    } else {
        INLINE_READ
    };
    let mut reservation = server.response_budget.reservation();
    let short = read(
        &server,
        &request,
        inline,
        &mut reservation,
        LargeResult::AtOnce,
    )?;
    let (Found { reply, records }, reservation) = match short {
        Some(found) => (found, reservation),
        // The future is boxed, so that it does not enlarge the future of a short read.
        None => {
            Box::pin(read_long(
                &server,
                &credentials,
                request.clone(),
                reservation,
                large,
            ))
            .await?
        }
    };

    let end = Stage::Respond.begin();
    read_timer.succeeded(end);
    let bytes = records
        .as_ref()
        .map_or(reply.kvs.frames().len(), |(_, bytes)| *bytes);
    server
        .metrics
        .activity
        .read(credentials.address(), &request.key, bytes);
    check_auth_unchanged(&server, &caller)?;
    request_timer.succeeded(end);

    let response = RangeResponse::new(server.header_at(reply.revision), reply);
    let parts = records.map(|(records, bytes)| {
        RangeParts::send(server.clone(), credentials.usage(), records, bytes)
    });
    Ok(RangeAnswer {
        response,
        reservation,
        parts,
    })
}

/// Reads a range of any size on a blocking thread.
async fn read_long(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    request: RangeRequest,
    reservation: Reservation,
    large: LargeResult,
) -> Result<(Found, Reservation), Status> {
    // Without values, a response is small enough to be sent in one piece.
    let large = if request.keys_only {
        LargeResult::AtOnce
    } else {
        large
    };
    let on_thread = server.clone();
    let read_all = move |reservation: &mut _| {
        read(
            &on_thread,
            &request,
            RangeBudget::UNLIMITED,
            reservation,
            large,
        )
    };
    read_within_limits(server, credentials, reservation, read_all).await
}

/// Reads a range. Returns `None` if that takes more than `budget`, or more memory than can be
/// reserved now.
fn read(
    server: &ServerHandle,
    request: &RangeRequest,
    budget: RangeBudget,
    reservation: &mut Reservation,
    large: LargeResult,
) -> Result<Option<Found>, Status> {
    let mut options = range_options(request);
    options.keys_have_leases = options.keys_only && server.state.keys_have_leases();
    let store = &server.state.store;
    let large_bytes = server.response_budget.large_bytes();
    let (found, revision) = read_at(server, request.revision, |view| {
        let mut left = budget;
        let mut bytes_in_parts = None;
        let mut admit = |size| match size {
            ResultSize::Exactly(exact) if large == LargeResult::InParts && exact > large_bytes => {
                bytes_in_parts = Some(exact);
                Admission::InParts
            }
            size => {
                let is_admitted = reservation.admit(size);
                if is_admitted {
                    Admission::Admitted
                } else {
                    Admission::Refused
                }
            }
        };
        let Some(mut found) = run_range_if(view, &options, &mut left, &mut admit)? else {
            return Ok(None);
        };
        let revisions = std::mem::take(&mut found.found);
        let records = bytes_in_parts.map(|bytes| {
            (
                PinnedRecords::new(store, &server.sweep, view.upper().main, revisions),
                bytes,
            )
        });
        Ok(Some((found, records)))
    })?;
    Ok(found.map(|(found, records)| Found {
        reply: RangeReply {
            revision,
            kvs: found.kvs,
            more: found.more,
            count: found.count,
        },
        records,
    }))
}
