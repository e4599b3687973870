//! Bugs that change a client's request or its response.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    time::Instant,
};

use quorate_core::internals::{RequestCredentials, ServerHandle};
use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, LeaseKeepAliveResponse, RequestOp, TxnRequest, request_op::Request,
};
use quorate_state::lease::Lease;
use quorate_verify::history::{Answer, Call, Outcome};
use tokio::sync::OnceCell;
use tonic::Status;

use super::{
    super::{
        calls::{outcome, reencode},
        member::TICK,
    },
    Bug,
    users::{UserBugs, root_credentials},
};

/// What the bugs of one process remember between requests.
#[derive(Default)]
pub(crate) struct RequestBugs {
    /// The read index of the latest quorum round, once the round has ended.
    round: RefCell<Rc<OnceCell<Option<u64>>>>,
    round_started: Cell<Option<Instant>>,
    users: UserBugs,
}

impl RequestBugs {
    /// Changes a client's request or credentials before the request is served. Returns a response
    /// if the request is not to be served at all.
    ///
    /// # Errors
    /// The refusal, if the client may not do this.
    pub(crate) async fn intercept(
        &self,
        bug: Option<Bug>,
        server: &ServerHandle,
        credentials: &mut RequestCredentials,
        call: &mut Call,
    ) -> Result<Option<Answer>, Status> {
        match (bug, call) {
            (Some(Bug::StaleRead), Call::Range(range)) => range.serializable = true,
            (Some(Bug::ReadsCompacted), Call::Range(range))
                if range.revision < server.state.store.compact_revision() =>
            {
                range.revision = 0;
            }
            (Some(Bug::ReadBeforeApplied), Call::Range(range)) if !range.serializable => {
                range.serializable = server.node.read_index(Default::default()).await.is_ok();
            }
            (Some(Bug::ReadJoinsRound), Call::Range(range)) if !range.serializable => {
                if let Some(index) = self.join_round(server).await {
                    server.progress.reached(index).await;
                    range.serializable = true;
                }
            }
            (Some(Bug::HalfTransaction), Call::Txn(request)) => {
                return txn_keeping_first_put(server, request).await.map(Some);
            }
            (Some(Bug::RevokeInParts), Call::LeaseRevoke(request)) => {
                let keys = server.state.lessor.read().get(request.id).map(Lease::keys);
                if let Some([first, _, ..]) = keys.as_deref() {
                    let delete = DeleteRangeRequest {
                        key: first.clone(),
                        ..DeleteRangeRequest::default()
                    };
                    quorate_core::internals::delete_range(
                        server.clone(),
                        root_credentials(),
                        delete,
                    )
                    .await?;
                }
            }
            (Some(Bug::RenewedWithoutLeader), Call::LeaseKeepAlive(request)) => {
                let ttl = server
                    .state
                    .lessor
                    .read()
                    .get(request.id)
                    .map(|lease| lease.granted_secs);
                if let Some(ttl) = ttl {
                    let answer = LeaseKeepAliveResponse {
                        header: server.header_at(0),
                        id: request.id,
                        ttl,
                    };
                    return Ok(Some(Answer::LeaseKeepAlive(answer)));
                }
            }
            (_, call) => self.users.intercept(bug, server, credentials, call).await?,
        }
        Ok(None)
    }

    /// Returns the read index of a recent round, or of a new round. `None` if the round fails.
    async fn join_round(&self, server: &ServerHandle) -> Option<u64> {
        let now = server.clock.now();
        if self
            .round_started
            .get()
            .is_none_or(|started| started + TICK <= now)
        {
            self.round_started.set(Some(now));
            self.round.take();
        }
        let round = Rc::clone(&self.round.borrow());
        *round
            .get_or_init(|| async { server.node.read_index(Default::default()).await.ok() })
            .await
    }
}

/// Swaps the responses of the first two puts.
pub(crate) fn swap_answers(bug: Option<Bug>, done: &mut [(usize, Outcome)]) {
    let mut puts = done
        .iter_mut()
        .map(|(_, outcome)| outcome)
        .filter(|it| matches!(it, Outcome::Answered(Answer::Put(_))));
    if bug == Some(Bug::SwappedAnswers)
        && let (Some(one), Some(other)) = (puts.next(), puts.next())
    {
        std::mem::swap(one, other);
    }
}

async fn txn_keeping_first_put(
    server: &ServerHandle,
    request: &TxnRequest,
) -> Result<Answer, Status> {
    let result =
        quorate_core::internals::local_txn(server.clone(), root_credentials(), request.clone())
            .await;
    if let Err(status) = &result
        && matches!(outcome(status), Outcome::Refused(_))
        && let Some(RequestOp {
            request: Some(Request::RequestPut(put)),
        }) = request.success.first()
    {
        // The client gets the refusal of the transaction in any case.
        let _ = quorate_core::internals::put(server.clone(), root_credentials(), put.clone()).await;
    }
    result.map(|reply| Answer::Txn(reencode(&reply)))
}
