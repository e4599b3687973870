//! `Range`: returns keys and values at one revision.
//!
//! A few keys are found at once, on the thread of the request. Many keys are found on a blocking
//! thread, in turns with other reads. In both cases only the first records are copied, and the
//! others follow [in parts](super::answer).

use quorate_proto::etcdserverpb::RangeRequest;
use quorate_runtime::clock;
use quorate_server::{
    Account, Cost, PinnedRecords, ResponseSize, SMALL_BYTES, ServerHandle, Stage, Subject, Turn,
    Work, api_error::read_result,
};
use quorate_state::{
    apply::{OpReply, RangeReply, range_options},
    mvcc::{RangeBudget, run_range_within},
};
use tonic::Status;

use super::{answer::answer, validate};
use crate::grpc::{
    credentials::{RequestCredentials, check_auth_unchanged},
    older_versions,
    response_body::Encoded,
};

/// Steps of a read on a thread that serves clients. Longer reads run on a blocking thread. A page
/// of 500 keys fits together with its count, which also steps over the changes that are not flushed
/// yet.
const SHORT_READ_KEYS: usize = 2048;
/// Bytes of records that such a read copies. The rest follows in parts.
const SHORT_READ_BYTES: usize = 1024 * 1024;

/// A reply, and the pin for its located records if it has any.
type Found = (RangeReply, Option<PinnedRecords>);

/// Serves `Range`.
///
/// # Errors
/// Those of [`validate::range`], "compacted", "future revision", "permission denied", and "not
/// supported for learner" unless it is serializable. `Unavailable` if no quorum confirms the read.
/// `ResourceExhausted` if there are too many keys for the memory.
pub(crate) async fn range(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: RangeRequest,
) -> Result<Encoded, Status> {
    Subject::set_keys(&request.key, &request.range_end);
    validate::range(&request)?;
    let request_timer = server.metrics.time_request("Range", clock::now());
    if !request.serializable {
        if server.is_learner() {
            return Err(older_versions::not_for_learner(&server));
        }
        server
            .linearizable_or_refused(credentials.refuse_after())
            .await?;
    }
    let cost = Cost::of_response(ResponseSize::Small);
    let mut permit = credentials.admit(&server, cost).await?;
    let caller = credentials
        .authorize(&server, |auth, author| {
            auth.check_range(author, &request.key, &request.range_end)
        })
        .await?;

    let read_timer = server.metrics.time_range(Stage::Read.begin());
    let memory = permit.memory;
    let (reply, pinned) = match read(&server, &request, short_read_budget(memory))? {
        Some(found) => found,
        None => {
            // The future is boxed, so that it does not enlarge the future of a short read.
            let (found, turn) = Box::pin(read_long(&server, memory, request.clone())).await?;
            permit.turn = Some(turn);
            found
        }
    };

    let end = Stage::Respond.begin();
    read_timer.succeeded(end);
    let bytes = reply.kvs.response_bytes();
    server
        .metrics
        .activity
        .read(credentials.client_name(&caller), &request.key, bytes);
    check_auth_unchanged(&server, &caller)?;
    request_timer.succeeded(end);
    answer(&server, &credentials, OpReply::Range(reply), pinned)
}

/// Returns the limits for a read on a thread that serves clients.
pub(super) fn short_read_budget(memory: &Account) -> RangeBudget {
    RangeBudget {
        keys_max: SHORT_READ_KEYS,
        bytes_max: memory.part_bytes().min(SHORT_READ_BYTES),
        ..RangeBudget::UNLIMITED
    }
}

/// Reads a range of any size on a blocking thread.
async fn read_long(
    server: &ServerHandle,
    memory: &Account,
    request: RangeRequest,
) -> Result<(Found, Turn), Status> {
    if !may_be_sorted(server, memory, &request)? {
        return Err(too_many_keys());
    }
    // Keys are copied from the index. In parts, their values would have to be read too.
    let bytes_max = if request.keys_only {
        memory.budget.scan_bytes()
    } else {
        SMALL_BYTES
    };
    let work = Work::of_ranges([&request]);
    let on_thread = server.clone();
    let scan = move |memory_max| {
        let budget = RangeBudget {
            keys_max: usize::MAX,
            bytes_max,
            memory_max,
            sort_bytes_max: memory_max,
        };
        read(&on_thread, &request, budget)
    };
    let found = server.scan(memory, work, scan).await?;
    found.ok_or_else(too_many_keys)
}

/// Returns `false` if a quick count shows that a sort cannot fit. The refusal then waits for no turn.
fn may_be_sorted(
    server: &ServerHandle,
    memory: &Account,
    request: &RangeRequest,
) -> Result<bool, Status> {
    let options = range_options(request);
    let fits = |keys| options.sort_bytes_min(keys) <= memory.budget.large_scan_bytes();
    if fits(u32::MAX.into()) {
        return Ok(true);
    }
    let count = RangeRequest {
        count_only: true,
        ..request.clone()
    };
    let counted = read(server, &count, short_read_budget(memory))?;
    Ok(counted.is_none_or(|(reply, _)| fits(reply.count)))
}

fn too_many_keys() -> Status {
    Status::resource_exhausted(
        "quorate: this member has too little memory to sort or list the keys of this range; \
         set a limit, request a smaller range, or leave out the order",
    )
}

/// Reads a range. Returns `None` if that takes more than `budget`.
fn read(
    server: &ServerHandle,
    request: &RangeRequest,
    budget: RangeBudget,
) -> Result<Option<Found>, Status> {
    let mut options = range_options(request);
    options.keys_have_leases = options.keys_only && server.state.etcd_mode().keys_have_leases;
    let mut pinned = None;
    let read = server.state.store.read_at(request.revision, |view| {
        let found = run_range_within(view, &options, &mut { budget })?;
        if found
            .as_ref()
            .is_some_and(|found| found.kvs.located.is_some())
        {
            pinned = Some(PinnedRecords::new(server, view.upper().main));
        }
        Ok(found)
    });
    let (found, revision) = read_result(server, read)?;
    Ok(found.map(|found| {
        let reply = RangeReply {
            revision,
            kvs: found.kvs,
            more: found.more,
            count: found.count,
        };
        (reply, pinned)
    }))
}
