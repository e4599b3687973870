//! One call of `Lock` or `Campaign`, from its key to its response or its clean-up.
//!
//! A client that gives up a call repeats it with the same lease, perhaps at another member. Both
//! calls then use the same key, and the clean-up of the first may be applied at any later time. So
//! the clean-up deletes the key only under a condition that shows that no other call has won:
//!
//! | condition | why no other call has won |
//! |---|---|
//! | An older key exists in the queue. | A call wins only when all older keys are gone. |
//! | This call has created the key, and its version is still 1. | Any other call writes the key again when it finds it. |
//!
//! A call that has found its key may still lose it while it waits. It then fails, as in etcd. It
//! must not join again, because its client may have released the key on purpose.

use std::{collections::VecDeque, time::Duration};

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_proto::{
    etcdserverpb::{ResponseHeader, TxnRequest},
    mvccpb::KeyValue,
};
use tonic::{Code, Status};

use super::{
    error::CoordinationError,
    local_client::{CallerClient, LocalClient},
    queue::{self, Place},
    queue_entry::{QueueEntry, proclaim, rewrite},
    waiting_call::Responder,
};
use crate::{
    api::grpc::{credentials::RequestCredentials, error::ApiError},
    runtime::background::spawn_task,
};

/// Attempts of a clean-up. Each may wait for the request timeout, so they outlast some minutes
/// without a quorum. Afterwards the key stays until its lease ends.
const CLEAN_UPS_MAX: usize = 30;
const CLEAN_UP_PAUSE: Duration = Duration::from_secs(1);
/// The number of [`SettledKeys`]. Beyond it, the oldest is forgotten.
const SETTLED_MAX: usize = 1024;

/// A request for a lock, or for the leadership of an election.
pub struct Claim {
    pub name: Bytes,
    /// With 0, the server grants a lease of 60 s.
    pub lease: i64,
    /// The value of a candidate. `None` for a lock.
    pub value: Option<Bytes>,
}

/// A claim that was granted.
pub struct Won {
    pub key: Bytes,
    pub lease: i64,
    /// The revision at which the key was created.
    pub revision: i64,
    /// The header of the transaction that created or found the key.
    pub joined: ResponseHeader,
    /// The header of the request that showed the key to be the first.
    pub header: ResponseHeader,
}

/// The create revisions of keys whose creator has answered at this member, and never cleans up.
///
/// A holder that calls again need not write such a key. So it causes no revision, as in etcd.
#[derive(Default)]
pub(super) struct SettledKeys(Mutex<VecDeque<i64>>);

impl LocalClient {
    /// Returns the work of a call, and the future of its response. The work must run on a separate
    /// task, because it continues when that future is dropped.
    pub fn claim(
        &self,
        credentials: &RequestCredentials,
        claim: Claim,
    ) -> (
        impl Future<Output = ()> + Send + use<>,
        impl Future<Output = Result<Won, Status>> + Send + use<>,
    ) {
        let (credentials, client_waits) = credentials.detach();
        let (responder, response) = Responder::new();
        let work = serve(self.for_caller(credentials), claim, responder);
        (work, async move {
            let _client_waits = client_waits;
            response.await
        })
    }
}

impl CallerClient {
    /// Waits until the claim is granted.
    ///
    /// # Errors
    /// Those of a transaction, such as "permission denied" and "lease not found", and "session is
    /// expired" if the key was deleted.
    pub(super) async fn acquire(&self, claim: Claim) -> Result<Won, Status> {
        let (work, response) = self.local.claim(&self.credentials, claim);
        spawn_task(work);
        response.await
    }
}

/// Serves a call, and cleans up unless its client receives a success.
async fn serve(client: CallerClient, claim: Claim, mut responder: Responder<Won>) {
    let mut call = match Call::begin(client, claim).await {
        Ok(call) => call,
        Err(status) => {
            responder.send(Err(status));
            return;
        }
    };
    let mut is_clean = match call.win(&mut responder).await {
        Some(Ok(won)) => call.answer(responder, won) || call.clean_up().await,
        Some(Err(status)) => {
            // A client that gets an error expects its key to be gone.
            let is_clean = call.clean_up().await;
            responder.send(Err(status));
            is_clean
        }
        None => call.clean_up().await,
    };
    // A member of etcd does not keep the rules above, so a late clean-up could harm its calls.
    let server = call.client.server();
    for _ in 1..CLEAN_UPS_MAX {
        if is_clean || server.state.is_etcd_mode() {
            return;
        }
        server.clock.sleep(CLEAN_UP_PAUSE).await;
        is_clean = call.clean_up().await;
    }
}

/// A call in progress.
struct Call {
    client: CallerClient,
    claim: Claim,
    entry: QueueEntry,
    /// The key that the clean-up withdraws.
    place: Option<Place>,
}

impl Call {
    async fn begin(client: CallerClient, claim: Claim) -> Result<Self, Status> {
        // Callers without read permission may not join the queue.
        let client = client.identified(&claim.name).await?;
        let entry = QueueEntry::new(&claim.name, client.lease_or_new(claim.lease).await?);
        Ok(Self {
            client,
            claim,
            entry,
            place: None,
        })
    }

    /// Joins the queue and waits to be the first. Returns `None` if the client has gone.
    async fn win(&mut self, responder: &mut Responder<Won>) -> Option<Result<Won, Status>> {
        // This runs to its end even if the client goes, because it may create the key.
        let value = self.claim.value.clone().unwrap_or_default();
        let place = match queue::join(&self.client, &self.entry, value).await {
            Ok(place) => place,
            Err(status) => return Some(Err(status)),
        };
        if place.found.is_some() && !responder.has_client() {
            // The key belongs to another call, which is probably the repetition of this one.
            return None;
        }
        self.place = Some(place.clone());
        let won = responder.unless_gone(self.wait_for_turn(&place)).await?;
        Some(won.and_then(|won| won.ok_or_else(|| self.session_expired())))
    }

    /// Returns the write that a call needs for a key which it has found, if it needs one.
    fn take_over(&self, found: &KeyValue) -> Option<TxnRequest> {
        let (key, revision) = (self.entry.key.clone(), found.create_revision);
        if let Some(value) = self.claim.value.clone().filter(|it| *it != found.value) {
            return Some(proclaim(key, revision, value, self.entry.lease));
        }
        let is_settled = self.client.local.settled().0.lock().contains(&revision);
        let creator_may_clean_up = found.version == 1 && !is_settled;
        creator_may_clean_up.then(|| rewrite(key, revision))
    }

    /// Waits until the key is the first, and no clean-up can delete it. Returns `None` if it was
    /// deleted.
    async fn wait_for_turn(&self, place: &Place) -> Result<Option<Won>, Status> {
        let Self { client, entry, .. } = self;
        if let Some(write) = place.found.as_ref().and_then(|it| self.take_over(it))
            && !client.txn(write).await?.succeeded
        {
            return Ok(None);
        }
        let Some(header) = queue::wait_until_first(client, entry, place).await? else {
            return Ok(None);
        };
        Ok(Some(Won {
            key: entry.key.clone(),
            lease: entry.lease,
            revision: place.revision,
            joined: place.header,
            header,
        }))
    }

    /// Sends the success. Returns `false` if the client has gone.
    fn answer(&self, responder: Responder<Won>, won: Won) -> bool {
        let revision = won.revision;
        let is_creator = self.place.as_ref().is_some_and(|it| it.found.is_none());
        // The lock is held while sending, so that the client's next call finds the revision.
        let mut settled = self.client.local.settled().0.lock();
        let is_sent = responder.send(Ok(won));
        if is_sent && is_creator {
            if settled.len() == SETTLED_MAX {
                settled.pop_front();
            }
            settled.push_back(revision);
        }
        is_sent
    }

    /// Makes one attempt to withdraw the key. Returns whether nothing is left to do.
    async fn clean_up(&self) -> bool {
        let mut done = self.withdraw(&self.client.for_clean_up()).await;
        if done
            .as_ref()
            .is_err_and(|it| it.code() != Code::Unavailable)
        {
            // The user may have lost its permissions. Its key must not block the others.
            done = self.withdraw(&self.client.for_clean_up().into_root()).await;
        }
        done.inspect_err(|status| {
            tracing::debug!(%status, "failed to withdraw the key of a lock or an election");
        })
        .is_ok()
    }

    async fn withdraw(&self, client: &CallerClient) -> Result<(), Status> {
        if self.claim.lease == 0 {
            // The client does not know the id of this lease, so no other call uses it.
            return match client.revoke(self.entry.lease).await {
                Err(status) if !is_lease_gone(&status) => Err(status),
                _ => Ok(()),
            };
        }
        match &self.place {
            Some(place) => queue::withdraw(client, &self.entry, place).await,
            None => Ok(()),
        }
    }

    fn session_expired(&self) -> Status {
        match self.claim.value {
            Some(_) => CoordinationError::ElectionSessionExpired.into(),
            None => CoordinationError::LockSessionExpired.into(),
        }
    }
}

fn is_lease_gone(status: &Status) -> bool {
    status.message() == ApiError::LeaseNotFound.code_and_text().1
}
