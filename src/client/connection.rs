//! An open connection to one member: the clients of its services, and the check of its health.

use std::{pin::pin, time::Duration};

use quorate_proto::{
    etcdserverpb::{
        HashKvRequest, MemberListRequest, SnapshotRequest, StatusRequest, StatusResponse,
        auth_client::AuthClient, cluster_client::ClusterClient, kv_client::KvClient,
        lease_client::LeaseClient, maintenance_client::MaintenanceClient,
        watch_client::WatchClient,
    },
    history::history_client::HistoryClient,
    storage::storage_client::StorageClient,
    unary::RequestBytes,
    v3electionpb::election_client::ElectionClient,
    v3lockpb::lock_client::LockClient,
};
use tokio::time::{Instant, sleep, timeout_at};
use tonic::{
    Code, Request, Response, Status,
    metadata::MetadataValue,
    service::{Interceptor, interceptor::InterceptedService},
    transport::Channel,
};

use crate::{
    login::Login,
    observed::Traffic,
    rpc_error::{self, NO_LEADER, is_unavailable},
};

/// API version that is sent to the server, which counts clients by it.
const API_VERSION: &str = "3.7";

/// How often a slow request checks whether its member still has a leader.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// If a member is silent for this long during such a check, another endpoint is used.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(2);

/// An open connection to one endpoint.
#[derive(Clone, Debug)]
pub struct Connection {
    pub(crate) channel: Channel,
    /// Tells a slow link from a silent member.
    pub traffic: Traffic,
    pub(crate) login: Login,
    pub(crate) request_bytes_max: usize,
    pub(crate) response_bytes_max: usize,
}

/// Refuses a unary request that is too large, and adds the credentials to all others.
#[derive(Clone, Debug)]
pub struct BeforeSending {
    login: Login,
    request_bytes_max: usize,
}

impl Interceptor for BeforeSending {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        // tonic has the same limit, but reports it as a broken stream. The text is that of gRPC for
        // Go.
        match request.extensions().get() {
            Some(RequestBytes(bytes)) if *bytes > self.request_bytes_max => {
                Err(Status::resource_exhausted(format!(
                    "trying to send message larger than max ({bytes} vs. {})",
                    self.request_bytes_max
                )))
            }
            _ => self.login.call(request),
        }
    }
}

macro_rules! services {
    ($($(#[$doc:meta])* $name:ident: $client:ident),+ $(,)?) => {
        impl Connection {
            $($(#[$doc])*
            pub fn $name(self) -> $client<InterceptedService<Channel, BeforeSending>> {
                let before_sending = BeforeSending {
                    login: self.login,
                    request_bytes_max: self.request_bytes_max,
                };
                $client::with_interceptor(self.channel, before_sending)
                    .max_encoding_message_size(self.request_bytes_max)
                    .max_decoding_message_size(self.response_bytes_max)
            })+
        }
    };
}

services! {
    /// Keys and transactions.
    kv: KvClient,
    /// Watches that end with the connection.
    watch: WatchClient,
    /// Leases.
    lease: LeaseClient,
    /// Membership.
    cluster: ClusterClient,
    /// Operations on one member.
    maintenance: MaintenanceClient,
    /// Usage, prefix quotas and repair. Only Quorate has this service.
    storage: StorageClient,
    /// The origins of revisions, and the events of the cluster. Only Quorate has this service.
    history: HistoryClient,
    /// Users and roles.
    auth: AuthClient,
    /// Locks. The server waits until a lock is free.
    lock: LockClient,
    /// Elections. The server waits until the campaign is won.
    election: ElectionClient,
}

impl Connection {
    /// Returns when the member stops answering or has no leader. A member that was just cut off
    /// from the others needs an election timeout to notice that.
    pub(crate) async fn until_unusable(&self) -> Status {
        let mut connection = self.clone();
        loop {
            sleep(LEADER_CHECK_INTERVAL).await;
            match connection.unless_silent(connection.check_leader()).await {
                Some(Err(status)) if status.message() == NO_LEADER => return status,
                // Servers check the leader before the token, and etcd logs each expired token.
                Some(Err(status)) if status.code() == Code::Unauthenticated => {
                    connection.login = Login::default();
                }
                None => return Status::unavailable("no answer in time"),
                Some(_) => {}
            }
        }
    }

    /// Checks that the member has a leader, and returns its status.
    pub(crate) async fn check_leader(&self) -> Result<Response<StatusResponse>, Status> {
        let mut request = Request::new(StatusRequest {});
        require_leader(&mut request);
        let status = self.clone().maintenance().status(request).await?;
        // Unlike etcd, Quorate accepts the call while an election may still end soon.
        if status.get_ref().leader == 0 {
            return Err(Status::unavailable(NO_LEADER));
        }
        Ok(status)
    }

    /// Asks for the id of the member's cluster, which needs no leader. Returns `None` if the member
    /// refuses the request.
    pub(crate) async fn cluster_id(&self) -> Result<Option<u64>, String> {
        match self.clone().maintenance().status(StatusRequest {}).await {
            Ok(status) => Ok(status.into_inner().header.map(|header| header.cluster_id)),
            Err(status) if is_unavailable(&status) => Err(rpc_error::text(&status)),
            Err(_) => Ok(None),
        }
    }

    /// Checks that the member answers, votes and has a leader. Otherwise it returns the problem.
    pub(crate) async fn check_voter(&self) -> Result<(), String> {
        match self.unless_silent(self.check_leader()).await {
            None => Err("no answer in time".to_owned()),
            Some(Ok(status)) if status.get_ref().is_learner => Err("it is a learner".to_owned()),
            Some(Err(status)) if is_unavailable(&status) => Err(status.message().to_owned()),
            // Servers check the leader first. So a refusal for a missing login also proves a
            // leader.
            Some(_) => Ok(()),
        }
    }

    /// Waits for an answer of the member. Returns `None` if it is silent for [`SILENCE_MAX`].
    async fn unless_silent<T>(&self, answer: impl Future<Output = T>) -> Option<T> {
        let since = Instant::now();
        let mut answer = pin!(answer);
        loop {
            let overdue_at = self
                .traffic
                .overdue_at(since, SILENCE_MAX, crate::BUSY_WAIT_MAX);
            if Instant::now() >= overdue_at {
                return None;
            }
            if let Ok(answer) = timeout_at(overdue_at, &mut answer).await {
                return Some(answer);
            }
        }
    }
}

/// Adds the API version, which every request carries.
pub(crate) fn announce_version<T>(request: &mut Request<T>) {
    request.metadata_mut().insert(
        "client-api-version",
        MetadataValue::from_static(API_VERSION),
    );
}

/// Tells Quorate that a write takes back an earlier change.
pub(crate) fn mark_as_undo<T>(request: &mut Request<T>) {
    let value = MetadataValue::from_static(quorate_proto::metadata::UNDO);
    request
        .metadata_mut()
        .insert(quorate_proto::metadata::CAUSE, value);
}

/// Makes Quorate send a native snapshot. etcd sends its own format all the same.
pub fn ask_for_native_snapshot(request: &mut Request<SnapshotRequest>) {
    let value = MetadataValue::from_static("true");
    request
        .metadata_mut()
        .insert(quorate_proto::metadata::NATIVE_SNAPSHOT, value);
}

/// Makes Quorate add the origins of the revisions to a snapshot in etcd's format.
pub fn ask_for_history(request: &mut Request<SnapshotRequest>) {
    let value = MetadataValue::from_static("true");
    request
        .metadata_mut()
        .insert(quorate_proto::metadata::WITH_HISTORY, value);
}

/// Asks a member of Quorate to compute a hash with a low priority, so that its other requests come
/// first. On a busy machine, the hash then takes several times as long.
pub fn ask_for_low_priority(request: &mut Request<HashKvRequest>) {
    let value = MetadataValue::from_static("true");
    request
        .metadata_mut()
        .insert(quorate_proto::metadata::LOW_PRIORITY, value);
}

/// Makes Quorate list the client URLs of standbys too, which it hides from ordinary clients.
pub fn ask_for_all_client_urls(request: &mut Request<MemberListRequest>) {
    let value = MetadataValue::from_static(quorate_proto::metadata::ALL);
    request
        .metadata_mut()
        .insert(quorate_proto::metadata::CLIENT_URLS, value);
}

/// Makes the server refuse the stream while it has no leader. So a stream to a partitioned member
/// ends instead of going silent.
pub fn require_leader<T>(request: &mut Request<T>) {
    announce_version(request);
    request
        .metadata_mut()
        .insert("hasleader", MetadataValue::from_static("true"));
}
