//! The Lease service.
//!
//! Leases are granted and revoked by replicated commands. Only the leader knows when they expire,
//! so other members forward renewals and questions about remaining times to it.

use std::{
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use futures_util::StreamExt;
use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseLeasesRequest,
    LeaseLeasesResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseStatus, LeaseTimeToLiveRequest, LeaseTimeToLiveResponse,
    lease_server,
};
use tokio::sync::mpsc;
use tokio_stream::{Stream, wrappers::ReceiverStream};
use tonic::{Request, Response, Status, Streaming};

use super::grpc::{
    audited,
    blocking::run_blocking,
    credentials::{RequestCredentials, accept_request, check_metadata},
    error::{ApiError, unexpected_reply},
    reads::admit_long_read,
    space_quota::{LEASE_COST_BYTES, check_space},
};
use crate::{
    limits,
    peer::{LeaderFuture, LeaderLink},
    security::{audit::Change, users::Caller},
    server::{
        ServerHandle, Unavailable,
        leases::renewals::{has_many_keys, lease_time_left_here, renew_leases_here},
    },
};
use quorate_state::{
    apply::{Command, Reply},
    auth::{AuthStore, Author},
};

/// Responses to renewals that are queued for a slow client.
const ANSWERS_AHEAD: usize = 128;
/// Requests of a stream that are renewed together, with one confirmation of leadership.
const RENEWALS_AT_ONCE: usize = 1000;
/// Leases that are listed while the lease table is locked.
const LEASES_AT_A_TIME: usize = 10_000;
/// Pause before the next attempt to find a leader that can respond.
const LEADER_POLL: Duration = Duration::from_millis(50);

/// Serves `etcdserverpb.Lease`.
#[derive(Clone)]
pub struct LeaseService {
    server: ServerHandle,
    /// Link to the leader, if that is another member.
    link: Arc<dyn LeaderLink>,
}

impl LeaseService {
    pub fn new(server: ServerHandle, link: Arc<dyn LeaderLink>) -> Self {
        Self { server, link }
    }

    /// Serves `LeaseGrant`.
    ///
    /// # Errors
    /// "No space", "too large lease TTL", "lease already exists", and [those of all
    /// writes](super::kv#errors).
    pub async fn grant(
        &self,
        credentials: &RequestCredentials,
        request: LeaseGrantRequest,
    ) -> Result<LeaseGrantResponse, Status> {
        let ttl = request.ttl.max(self.server.limits.lease_ttl_secs_min);
        let id = if request.id == 0 { random_lease_id() } else { request.id };
        let command = Command::LeaseGrant(LeaseGrantRequest { ttl, id });
        let change = || Change::of_command(&command);
        let caller = audited::check(&self.server, credentials, change, self.check_grant(credentials, ttl)).await?;
        match audited::propose(&self.server, credentials, caller, command).await? {
            Reply::LeaseGranted { revision, id, ttl_secs } => {
                let header = self.server.header_at(revision);
                Ok(LeaseGrantResponse { header, id, ttl: ttl_secs, error: String::new() })
            }
            reply => Err(unexpected_reply(&reply)),
        }
    }

    async fn check_grant(&self, credentials: &RequestCredentials, ttl: i64) -> Result<Caller, Status> {
        check_space(&self.server, LEASE_COST_BYTES).await?;
        let caller = credentials.require_user(&self.server).await?;
        if ttl > limits::LEASE_TTL_SECS_MAX { Err(ApiError::LeaseTtlTooLarge.into()) } else { Ok(caller) }
    }

    /// Serves `LeaseRevoke`.
    ///
    /// # Errors
    /// "Lease not found", and [those of all writes](super::kv#errors). The caller needs write
    /// permission for all keys of the lease.
    pub async fn revoke(
        &self,
        credentials: &RequestCredentials,
        request: LeaseRevokeRequest,
    ) -> Result<LeaseRevokeResponse, Status> {
        let command = Command::LeaseRevoke(request);
        let change = || Change::of_command(&command);
        let caller = audited::check(&self.server, credentials, change, credentials.caller(&self.server)).await?;
        match audited::propose(&self.server, credentials, caller, command).await? {
            Reply::LeaseRevoked { revision, .. } => Ok(LeaseRevokeResponse { header: self.server.header_at(revision) }),
            reply => Err(unexpected_reply(&reply)),
        }
    }

    /// Renews leases for a `LeaseKeepAlive` stream.
    ///
    /// `ids` contains at least one lease. If the caller may not renew one of them, only those
    /// before it are renewed and returned.
    ///
    /// # Errors
    /// "Invalid auth token", or "permission denied" for the first lease. "No leader" or "request
    /// timed out" if no leader responds. An unknown lease is no error: its TTL is 0.
    pub async fn keep_alive(&self, credentials: &RequestCredentials, ids: &[i64]) -> Result<Vec<LeaseKeepAliveResponse>, Status> {
        let mut allowed = ids.len();
        let check = |auth: &AuthStore, author: &Author| {
            let lessor = self.server.state.lessor.read();
            let refused =
                ids.iter().map(|id| auth.check_lease_write(author, *id, &lessor)).enumerate().find(|(_, may)| may.is_err());
            match refused {
                Some((0, refusal)) => return refusal,
                Some((at, _)) => allowed = at,
                None => {}
            }
            Ok(())
        };
        credentials.authorize(&self.server, check).await?;
        let ids = &ids[..allowed];
        // As in etcd, the header shows the revision before the renewal.
        let header = self.server.header_at(0);
        let ttls = self.renew(ids).await?;
        Ok(ids.iter().zip(ttls).map(|(&id, ttl)| LeaseKeepAliveResponse { header, id, ttl }).collect())
    }

    /// Serves `LeaseTimeToLive`.
    ///
    /// # Errors
    /// "Invalid auth token", or "permission denied" if the caller asks for keys that it may not
    /// read. "No leader" or "request timed out" if no leader responds. An unknown lease has the TTL
    /// -1.
    pub async fn time_to_live(
        &self,
        credentials: &RequestCredentials,
        request: LeaseTimeToLiveRequest,
    ) -> Result<LeaseTimeToLiveResponse, Status> {
        let LeaseTimeToLiveRequest { id, keys } = request;
        // The check below compares with this revision of users, not with that in the caller's
        // token. Source: etcd 3.7, `server/etcdserver/v3_server.go`.
        let judged_at = self.server.state.auth.revision();
        let check = |auth: &AuthStore, author: &Author| {
            if keys {
                auth.check_lease_read(author, id, &self.server.state.lessor.read())
            } else {
                auth.check_authenticated(author)
            }
        };
        let caller = credentials.authorize(&self.server, check).await?;
        let has_many_keys = keys && has_many_keys(&self.server, id);
        let _turn = if has_many_keys { Some(admit_long_read(&self.server, credentials).await?) } else { None };
        let here = || lease_time_left_here(&self.server, id, keys);
        let reply = self.ask_leader(here, |leader| self.link.lease_time_to_live(leader, id, keys)).await?;
        if keys && self.server.state.auth.is_enabled() {
            // The leader may return keys that were attached after the first check, or are not yet
            // applied here.
            let auth = self.server.state.auth.read();
            auth.check_auth_revision(judged_at).map_err(ApiError::from)?;
            auth.check_attached_read(&caller.author, &reply.keys).map_err(ApiError::from)?;
        }
        Ok(LeaseTimeToLiveResponse {
            header: self.server.header_at(0),
            id,
            ttl: reply.ttl_secs,
            granted_ttl: reply.granted_ttl_secs,
            keys: reply.keys,
        })
    }

    /// Serves the requests of a stream until one fails. Those that are available at the same time
    /// are renewed together.
    async fn serve_keep_alives(
        &self,
        credentials: &RequestCredentials,
        requests: impl Stream<Item = Result<LeaseKeepAliveRequest, Status>>,
        answers: &mpsc::Sender<Result<LeaseKeepAliveResponse, Status>>,
    ) {
        let mut requests = pin!(requests.ready_chunks(RENEWALS_AT_ONCE));
        while let Some(chunk) = requests.next().await {
            let count = chunk.len();
            let ids: Vec<i64> = chunk.into_iter().map_while(|request| Some(request.ok()?.id)).collect();
            let mut answered = 0;
            while answered < ids.len() {
                let renewed = match self.keep_alive(credentials, &ids[answered..]).await {
                    Ok(renewed) => renewed.into_iter().map(Ok).collect(),
                    Err(status) => vec![Err(status)],
                };
                answered += renewed.len();
                for answer in renewed {
                    let failed = answer.is_err();
                    if answers.send(answer).await.is_err() || failed {
                        return;
                    }
                }
            }
            // The stream is broken, so there is no response to send.
            if ids.len() < count {
                return;
            }
        }
    }

    /// Renews leases at the leader. Returns the TTL of each in seconds, or 0 if there is no such
    /// lease.
    async fn renew(&self, ids: &[i64]) -> Result<Vec<i64>, Status> {
        let mut ttls = Vec::with_capacity(ids.len());
        while ttls.len() < ids.len() {
            let left = &ids[ttls.len()..];
            let here = || renew_leases_here(&self.server, left);
            ttls.extend(self.ask_leader(here, |leader| self.link.lease_keep_alive(leader, left.to_vec())).await?);
        }
        Ok(ttls)
    }

    /// Asks the leader until it responds or the request times out: with `here` if it is this
    /// member, else with `there`.
    ///
    /// If the leader loses its leadership or its connection, the next leader is asked.
    async fn ask_leader<T, H>(&self, here: impl Fn() -> H, there: impl Fn(u64) -> LeaderFuture<T>) -> Result<T, Status>
    where
        H: Future<Output = Result<Option<T>, Unavailable>>,
    {
        let deadline = self.server.clock.now() + self.server.limits.request_timeout;
        loop {
            if let Some(answer) = here().await? {
                return Ok(answer);
            }
            let leader = self.server.node.status().leader;
            if leader != 0 && leader != self.server.identity.member_id {
                let mut leadership = self.server.node.leadership();
                tokio::select! {
                    biased;
                    answer = there(leader) => match answer {
                        Err(status) if status.code() == tonic::Code::Unavailable => {}
                        answer => return answer,
                    },
                    _ = leadership.wait_for(|now| now.leader != leader) => {}
                }
            }
            if self.server.clock.now() >= deadline {
                let leader = self.server.node.status().leader;
                return Err(if leader == 0 { ApiError::NoLeader } else { ApiError::Timeout }.into());
            }
            self.server.clock.sleep(LEADER_POLL).await;
        }
    }
}

#[tonic::async_trait]
impl lease_server::Lease for LeaseService {
    async fn lease_grant(&self, request: Request<LeaseGrantRequest>) -> Result<Response<LeaseGrantResponse>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        self.grant(&credentials, request).await.map(Response::new)
    }

    async fn lease_revoke(&self, request: Request<LeaseRevokeRequest>) -> Result<Response<LeaseRevokeResponse>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        self.revoke(&credentials, request).await.map(Response::new)
    }

    type LeaseKeepAliveStream = Pin<Box<dyn Stream<Item = Result<LeaseKeepAliveResponse, Status>> + Send>>;

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        check_metadata(&self.server, request.metadata().as_ref())?;
        let credentials = RequestCredentials::of_stream(request.metadata().as_ref(), request.extensions());
        let (answers, stream) = mpsc::channel(ANSWERS_AHEAD);
        let (service, requests) = (self.clone(), request.into_inner());
        // Renewals must continue while the client has no capacity for their responses.
        credentials.clone().spawn(async move {
            tokio::select! {
                () = answers.closed() => {}
                () = service.serve_keep_alives(&credentials, requests, &answers) => {}
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(stream))))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<LeaseTimeToLiveRequest>,
    ) -> Result<Response<LeaseTimeToLiveResponse>, Status> {
        let (credentials, request) = accept_request(&self.server, request)?;
        self.time_to_live(&credentials, request).await.map(Response::new)
    }

    async fn lease_leases(&self, request: Request<LeaseLeasesRequest>) -> Result<Response<LeaseLeasesResponse>, Status> {
        let (credentials, LeaseLeasesRequest {}) = accept_request(&self.server, request)?;
        let caller = credentials.require_user(&self.server).await?;
        // This is a long read, because there may be a million leases.
        let _turn = admit_long_read(&self.server, &credentials).await?;
        let server = self.server.clone();
        let leases = run_blocking(move || list_leases(&server, &caller.author)).await?;
        Ok(Response::new(LeaseLeasesResponse { header: self.server.header_at(0), leases }))
    }
}

/// Lists all leases. The caller must have read access to the keys of each. On the leader, those
/// that expire first come first.
fn list_leases(server: &ServerHandle, author: &Author) -> Result<Vec<LeaseStatus>, Status> {
    let state = &server.state;
    let mut ids: Vec<i64> = Vec::new();
    // The leases are listed in slices, since no command can be applied while the table is locked.
    loop {
        let (auth, lessor) = (state.auth.read(), state.lessor.read());
        let known = ids.len();
        ids.extend(lessor.after(ids.last().copied()).take(LEASES_AT_A_TIME).map(|(id, _)| id));
        if known == ids.len() {
            break;
        }
        if auth.is_enabled() {
            ids[known..].iter().try_for_each(|id| auth.check_lease_read(author, *id, &lessor)).map_err(ApiError::from)?;
        }
    }
    if server.leases.is_leading() {
        let now = server.clock.now();
        ids.sort_by_cached_key(|id| server.leases.time_left(*id, now));
    }
    Ok(ids.into_iter().map(|id| LeaseStatus { id }).collect())
}

/// Chooses an id for a lease without one. This must happen before the command is proposed, so that
/// all members use the same id.
#[expect(clippy::disallowed_methods, reason = "random values are chosen before the proposal, so that all members use the same")]
fn random_lease_id() -> i64 {
    rand::random_range(1..=i64::MAX)
}
