//! `Range`: returns keys and values at one revision.
//!
//! A few keys are found at once, on the thread of the request. Many keys are found on a blocking
//! thread, in turns with other reads. In both cases only the first records are copied, and the
//! others follow [in parts](super::answer).

use std::sync::Arc;

use quorate_listener::grpc::response_body::UnaryBody;
use quorate_proto::etcdserverpb::{
    RangeRequest,
    range_request::{SortOrder, SortTarget},
};
use quorate_runtime::{background::return_free_memory_now, clock};
use quorate_server::{Account, PinnedRecords, SMALL_BYTES, ServerHandle, Stage, Work};
use quorate_state::{
    apply::{OpReply, RangeReply, range_options},
    mvcc::{RangeBudget, run_range_within},
};
use tonic::Status;

use super::{answer::answer, validate};
use crate::grpc::{
    credentials::{RequestCredentials, check_auth_unchanged},
    older_versions,
    reads::{admit_short_read, read_at, run_in_turn, short_read_budget},
};

/// A request with more ranges of several keys is a [`Work::LongScan`].
const RANGES_PER_SCAN_MAX: usize = 4;
/// The turns for a sort, each with the fraction of the memory for sorts that it may take there. The
/// more it may take, the fewer run at a time.
const SORT_TURNS: [(Work, usize); 3] =
    [(Work::Scan, 64), (Work::LongScan, 8), (Work::LargeSort, 1)];

/// A reply, and the pin for its located records if it has any.
type Found = (RangeReply, Option<PinnedRecords>);

/// Serves `Range`.
///
/// # Errors
/// Those of [`validate::range`], "compacted", "future revision", "permission denied", and "not
/// supported for learner" unless it is serializable. `Unavailable` if no quorum confirms the read.
/// `ResourceExhausted` if there are too many keys to sort.
pub(crate) async fn range(
    server: ServerHandle,
    credentials: RequestCredentials,
    request: RangeRequest,
) -> Result<UnaryBody, Status> {
    validate::range(&request)?;
    credentials.wait_for_rate(&server).await?;
    let request_timer = server.metrics.time_request("Range", clock::now());
    if !request.serializable {
        if server.is_learner() {
            return Err(older_versions::not_for_learner(&server));
        }
        server
            .linearizable_or_refused(credentials.refuse_after())
            .await?;
    }
    admit_short_read(&server, &credentials).await?;
    let caller = credentials
        .authorize(&server, |auth, author| {
            auth.check_range(author, &request.key, &request.range_end)
        })
        .await?;

    let read_timer = server.metrics.time_range(Stage::Read.begin());
    let memory = credentials.memory(&server);
    let (reply, pinned) = match read(&server, &request, short_read_budget(memory))? {
        Some(found) => found,
        // The future is boxed, so that it does not enlarge the future of a short read.
        None => Box::pin(read_long(&server, memory, request.clone())).await?,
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

/// The turns in which some ranges are read together.
#[derive(Clone, Copy)]
pub(super) struct ScanTurns {
    is_long: bool,
    is_sorted: bool,
}

impl ScanTurns {
    pub(super) fn of<'a>(ranges: impl IntoIterator<Item = &'a RangeRequest>) -> Self {
        let mut turns = Self {
            is_long: false,
            is_sorted: false,
        };
        let scans = ranges
            .into_iter()
            .filter(|range| !range.range_end.is_empty());
        for (at, range) in scans.enumerate() {
            turns.is_long |= at >= RANGES_PER_SCAN_MAX || range.sort_target() == SortTarget::Value;
            turns.is_sorted |=
                range.sort_target() != SortTarget::Key || range.sort_order() == SortOrder::Descend;
        }
        turns
    }

    /// Runs `scan` on a blocking thread. It gets the bytes that a sort may take, and returns `None`
    /// if it exceeds a limit. A sort then begins again, in the next of [`SORT_TURNS`].
    ///
    /// # Errors
    /// Those of [`run_in_turn`].
    pub(super) async fn run<T: Send + 'static>(
        self,
        server: &ServerHandle,
        memory: &Account,
        scan: impl Fn(usize) -> Result<Option<T>, Status> + Send + Sync + 'static,
    ) -> Result<Option<T>, Status> {
        let scan = Arc::new(scan);
        for &(work, fraction) in &SORT_TURNS[usize::from(self.is_long)..] {
            let scan = Arc::clone(&scan);
            let sort_bytes_max = memory.budget.shares.sorted_keys / fraction;
            let attempt = move || {
                let found = scan(sort_bytes_max);
                if self.is_sorted && work != Work::Scan {
                    // No share counts this memory, so it must not wait for the allocator's delay.
                    return_free_memory_now();
                }
                found
            };
            let found = run_in_turn(server, memory, work, attempt).await?;
            if found.is_some() || !self.is_sorted {
                return Ok(found);
            }
        }
        Ok(None)
    }
}

/// Reads a range of any size on a blocking thread.
async fn read_long(
    server: &ServerHandle,
    memory: &Account,
    request: RangeRequest,
) -> Result<Found, Status> {
    // Keys are copied from the index. In parts, their values would have to be read too.
    let bytes_max = if request.keys_only {
        memory.budget.scan_bytes()
    } else {
        SMALL_BYTES
    };
    let turns = ScanTurns::of([&request]);
    let on_thread = server.clone();
    let scan = move |sort_bytes_max| {
        let budget = RangeBudget {
            bytes_max,
            sort_bytes_max,
            ..RangeBudget::UNLIMITED
        };
        read(&on_thread, &request, budget)
    };
    let found = turns.run(server, memory, scan).await?;
    found.ok_or_else(|| {
        Status::resource_exhausted(
            "quorate: this member has too little memory to sort the keys of this range; set a \
             limit, request a smaller range, or leave out the order",
        )
    })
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
    let (found, revision) = read_at(server, request.revision, |view| {
        let found = run_range_within(view, &options, &mut { budget })?;
        if found
            .as_ref()
            .is_some_and(|found| found.kvs.located.is_some())
        {
            pinned = Some(PinnedRecords::new(server, view.upper().main));
        }
        Ok(found)
    })?;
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
