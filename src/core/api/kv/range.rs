//! `Range`: returns keys and values at one revision.
//!
//! | result | how it is read |
//! |---|---|
//! | few keys | at once, on the thread of the request |
//! | many keys | on a thread for blocking work, in turns with other reads |
//! | large | first only its size is found. Then it is read in parts while the client receives it, so a slow client costs little memory ([`super::range_parts`]) |

use quorate_proto::etcdserverpb::RangeRequest;
use tonic::Status;

use super::{encoding::RangeResponse, range_parts::RangeParts, validate};
use crate::{
    api::grpc::{
        blocking::run_blocking,
        credentials::{RequestCredentials, check_auth_unchanged},
        error::{ApiError, read_fault},
        header,
        unary::{Reserved, UnaryBody, UnaryResponse, body_from_pieces, body_in_parts, encode_body},
    },
    server::{PinnedRecords, ReadShare, Reservation, ServerHandle, Stage},
};
use quorate_state::{
    apply::{RangeReply, range_options},
    auth::{AuthStore, Author},
    mvcc::{Admission, RangeBudget, ResultSize, run_range_if},
    refusal::Refusal,
};

/// Limits for reads on a thread that serves clients. Larger reads run on a thread for blocking
/// work.
pub(crate) const INLINE_READ: RangeBudget = RangeBudget { keys_max: 256, bytes_max: 1024 * 1024 };
/// Attempts to read a large range: one until it is known to be large, one until its size is known, and
/// more if it has grown meanwhile.
const READ_ATTEMPTS: usize = 5;
/// From this size on, sending records in separate frames is cheaper than copying them once more.
const SEPARATE_FRAME_BYTES: usize = 64 * 1024;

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

impl UnaryResponse for RangeResponse {
    fn into_body(self) -> Result<UnaryBody, Status> {
        if self.kvs.frames().len() < SEPARATE_FRAME_BYTES { encode_body(&self) } else { body_from_pieces(self.into_pieces()) }
    }
}

/// A range that was read, or whose records were found.
struct Found {
    reply: RangeReply,
    /// The records and their size in the response, if they are to be read in parts.
    records: Option<(PinnedRecords, usize)>,
}

/// Serves `Range` inside this process.
///
/// # Errors
/// Same as etcd.
pub async fn range(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: RangeRequest,
) -> Result<RangeResponse, Status> {
    let (found, _) = find(&server, &credentials, request, false).await?;
    Ok(response(&server, found.reply))
}

/// Serves `Range`.
///
/// # Errors
/// Same as etcd.
pub(crate) async fn range_for_client(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: RangeRequest,
) -> Result<RangeAnswer, Status> {
    // Without values, a response is small.
    let may_split = !request.keys_only;
    let (Found { reply, records }, reservation) = find(&server, &credentials, request, may_split).await?;
    let response = response(&server, reply);
    let parts = records.map(|(records, bytes)| RangeParts::send(server, credentials.usage(), records, bytes));
    Ok(RangeAnswer { response, reservation, parts })
}

fn response(server: &ServerHandle, reply: RangeReply) -> RangeResponse {
    RangeResponse::new(header::at(server, reply.revision), reply)
}

async fn find(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    request: RangeRequest,
    may_split: bool,
) -> Result<(Found, Reservation), Status> {
    validate::range(&request)?;
    let request_timer = server.metrics().time_request("Range");
    let may_read = |auth: &AuthStore, author: &Author| auth.check_range(author, &request.key, &request.range_end);
    if !request.serializable {
        if server.is_learner() {
            return Err(ApiError::NotForLearner.into());
        }
        server.linearizable().await?;
    }
    server.admit_short_read(credentials.unread_bytes()).await?;
    let caller = credentials.authorize(server, may_read).await?;
    Stage::Read.begin();
    let read_timer = server.metrics().time_range();
    let inline = if request.range_end.is_empty() { RangeBudget::UNLIMITED } else { INLINE_READ };
    let mut reservation = server.response_budget().reservation();
    let found = match read(server, &request, inline, &mut reservation, false)? {
        Some(found) => found,
        None => read_long(server, &request, &mut reservation, credentials.reads(), may_split).await?,
    };
    read_timer.succeeded();
    let bytes = found.records.as_ref().map_or(found.reply.kvs.frames().len(), |(_, bytes)| *bytes);
    server.activity().read(credentials.address(), &request.key, bytes);
    check_auth_unchanged(server, &caller)?;
    request_timer.succeeded();
    Stage::Respond.begin();
    Ok((found, reservation))
}

/// Reads a range on a thread for blocking work. If the result is large, and there is no turn or no
/// memory for it, it waits and reads the range again.
async fn read_long(
    server: &ServerHandle,
    request: &RangeRequest,
    reservation: &mut Reservation,
    share: Option<&ReadShare>,
    may_split: bool,
) -> Result<Found, Status> {
    for _ in 0..READ_ATTEMPTS {
        if reservation.needs_turn() {
            reservation.begin(server.admit_long_read(share).await?);
        }
        let (on_thread, request) = (server.clone(), request.clone());
        let mut on_thread_reservation = std::mem::replace(reservation, server.response_budget().reservation());
        let found;
        (found, *reservation) = run_blocking(move || {
            let found = read(&on_thread, &request, RangeBudget::UNLIMITED, &mut on_thread_reservation, may_split)?;
            on_thread_reservation.end_turn();
            Ok((found, on_thread_reservation))
        })
        .await?;
        if let Some(found) = found {
            return Ok(found);
        }
        server.admit_large_response(reservation, share).await?;
    }
    Err(ApiError::UnreadResponses.into())
}

/// Reads a range. Returns `None` if that takes more than `budget`, or more memory than can be
/// reserved now. Only finds the records if they are large and `may_split`.
fn read(
    server: &ServerHandle,
    request: &RangeRequest,
    budget: RangeBudget,
    reservation: &mut Reservation,
    may_split: bool,
) -> Result<Option<Found>, Status> {
    let options = range_options(request);
    let (store, large_bytes) = (server.store(), server.response_budget().large_bytes());
    let read = store.read_at(request.revision, |view| {
        let (mut left, mut bytes) = (budget, 0);
        let mut admit = |size| match size {
            ResultSize::Exactly(exact) if may_split && exact > large_bytes => {
                bytes = exact;
                Admission::InParts
            }
            size if reservation.admit(size) => Admission::Admitted,
            _ => Admission::Refused,
        };
        let Some(mut found) = run_range_if(view, &options, &mut left, &mut admit)? else { return Ok(None) };
        let revisions = std::mem::take(&mut found.found);
        let records = (bytes > 0).then(|| (PinnedRecords::new(store, server.sweep(), view.upper().main, revisions), bytes));
        Ok(Some((found, records)))
    });
    let (found, revision) = read.map_err(|error| read_fault(server, error))?.map_err(Refusal::from).map_err(ApiError::from)?;
    Ok(found.map(|(found, records)| Found {
        reply: RangeReply { revision, kvs: found.kvs, more: found.more, count: found.count },
        records,
    }))
}
