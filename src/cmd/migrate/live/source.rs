//! The cluster whose data is copied: etcd, or Quorate.

use std::{
    collections::{BTreeMap, HashMap},
    path::Path,
};

use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_proto::{
    etcdserverpb::{
        AlarmRequest, AlarmType, AuthRoleListRequest, AuthStatusRequest, AuthUserListRequest, LeaseLeasesRequest,
        LeaseTimeToLiveRequest, MemberListRequest, RangeRequest, StatusRequest, WatchCreateRequest, alarm_request::AlarmAction,
    },
    migration::Lease,
};
use tokio::time::Instant;
use tonic::{Code, Status};

use super::{
    follower::{open_watch, refused},
    target::PATIENCE,
};
use crate::cmd::{
    snapshot::save,
    support::{
        client::{Client, Connection, Retry, RpcError, fetch_page},
        context::Context,
        error::{CliError, Kind},
        rpc_error,
    },
};
use quorate_core::offline::backup::BackupContents;

/// Limit of concurrent requests about leases.
const LEASES_IN_FLIGHT: usize = 64;

pub(crate) struct Source {
    context: Context,
    client: Client,
    pub cluster_id: u64,
}

impl Source {
    /// Connects to the cluster that the context's flags name.
    pub(crate) async fn connect(context: Context) -> Result<Self, CliError> {
        let client = Client::new(&context.global)?;
        // The first answer must come within the command's timeout, so that a mistyped address is noticed.
        let first = client.call(Retry::Idempotent, one_key(0), async |to, request| to.kv().range(request).await).await?;
        let cluster_id = first.header.unwrap_or_default().cluster_id;
        Ok(Self { context, client, cluster_id })
    }

    /// Returns the current revision. Every write that was acknowledged before is in it.
    pub(crate) async fn revision(&self) -> Result<i64, CliError> {
        let reply = self.ask(one_key(0), async |to, request| to.kv().range(request).await).await?;
        Ok(reply.header.unwrap_or_default().revision)
    }

    /// Returns the compact revision, or -1 if there is none. `known` is the result of an earlier call.
    pub(crate) async fn compact_revision(&self, known: i64) -> Result<i64, CliError> {
        match self.ask(one_key(known.max(1)), async |to, request| to.kv().range(request).await).await {
            Err(RpcError::Status(status)) if status.message() == rpc_error::REQUIRED_COMPACTED => {}
            Err(RpcError::Status(status)) if status.message() == rpc_error::REQUIRED_FUTURE => return Ok(known),
            Err(error) => return Err(error.into()),
            Ok(_) => return Ok(known),
        }
        // The server reports the compact revision only to a watch that begins below it.
        let watch = WatchCreateRequest { key: "\0".into(), start_revision: 1, ..WatchCreateRequest::default() };
        let (_requests, mut replies) = open_watch(&self.client, watch).await?;
        while let Some(reply) = replies.message().await.map_err(refused)? {
            if reply.compact_revision > 0 {
                return Ok(reply.compact_revision);
            }
            if reply.canceled {
                break;
            }
        }
        Ok(known)
    }

    pub(crate) fn client(&self) -> &Client {
        &self.client
    }

    /// Saves a backup of one member in `directory`. The file is removed when it is closed.
    pub(crate) fn backup(&mut self, directory: &Path) -> impl Future<Output = Result<BackupContents, CliError>> + Send + use<> {
        let (context, directory) = (self.context.clone(), directory.to_owned());
        // The next attempt asks another member.
        self.context.global.endpoints.rotate_left(1);
        async move {
            let directory = tempfile::Builder::new().prefix("quorate-migrate-").tempdir_in(directory)?;
            let path = directory.path().join("snapshot.db");
            save(&context, &path).await?;
            BackupContents::open(&path).map_err(crate::cmd::support::backup::failure)
        }
    }

    /// Returns whether authentication is enabled, and the revision of users and roles. `None` for etcd 3.4, which has no
    /// such request.
    pub(crate) async fn users_version(&self) -> Result<Option<(bool, u64)>, CliError> {
        match self.ask(AuthStatusRequest {}, async |to, request| to.auth().auth_status(request).await).await {
            Ok(status) => Ok(Some((status.enabled, status.auth_revision))),
            Err(error) if error.code() == Code::Unimplemented => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    pub(crate) async fn has_users(&self) -> Result<bool, CliError> {
        let users = self.ask(AuthUserListRequest {}, async |to, request| to.auth().user_list(request).await).await?;
        let roles = self.ask(AuthRoleListRequest {}, async |to, request| to.auth().role_list(request).await).await?;
        Ok(!users.users.is_empty() || !roles.roles.is_empty())
    }

    /// Returns all leases, without their keys. `known` has the time to live of some, in seconds.
    pub(crate) async fn leases(&self, known: &HashMap<i64, i64>) -> Result<BTreeMap<i64, Lease>, CliError> {
        let all = self.ask(LeaseLeasesRequest {}, async |to, request| to.lease().lease_leases(request).await).await?;
        let describe = async |id| {
            let granted_secs = match known.get(&id) {
                Some(&known) => known,
                None => {
                    let request = LeaseTimeToLiveRequest { id, keys: false };
                    self.ask(request, async |to, request| to.lease().lease_time_to_live(request).await).await?.granted_ttl
                }
            };
            Ok::<_, CliError>((id, Lease { id, granted_secs, keys: Vec::new() }))
        };
        let found = stream::iter(all.leases).map(|lease| describe(lease.id)).buffer_unordered(LEASES_IN_FLIGHT);
        // A lease may have been revoked since the list was made.
        let mut leases: BTreeMap<i64, Lease> = found.try_collect().await?;
        leases.retain(|_, lease| lease.granted_secs > 0);
        Ok(leases)
    }

    /// Describes an endpoint that may serve the v2 store, which etcd had until 3.5.
    ///
    /// It does not matter whether the store looks empty: it hides names that begin with `_`, such as
    /// those of locks, and it stays writable after the switch.
    pub(crate) async fn v2_store(&self) -> Result<Option<String>, CliError> {
        let status = self.ask(StatusRequest {}, async |to, request| to.maintenance().status(request).await).await?;
        if !["3.3.", "3.4.", "3.5."].iter().any(|old| status.version.starts_with(old)) {
            return Ok(None);
        }
        // Each member has its own `--enable-v2`.
        let mut endpoints = self.context.global.endpoints.clone();
        let members =
            self.ask(MemberListRequest::default(), async |to, request| to.cluster().member_list(request).await).await?.members;
        endpoints.extend(members.into_iter().filter_map(|member| member.client_ur_ls.into_iter().next()));
        for endpoint in &endpoints {
            let connector = self.client.connector(endpoint).map_err(|error| CliError::new(Kind::General, error))?;
            match fetch_page(&connector, "/v2/keys/", self.context.global.command_timeout).await {
                Ok(_) => return Ok(Some(format!("{endpoint} serves a v2 store, which is neither copied nor frozen"))),
                Err(error) if error.downcast_ref() == Some(&http::StatusCode::NOT_FOUND) => {}
                Err(error) => return Ok(Some(format!("{endpoint} may serve a v2 store ({error:#})"))),
            }
        }
        Ok(None)
    }

    /// Stops all changes of keys and leases, on all members at the same revision.
    ///
    /// The alarm CORRUPT does that. But etcd allows deletes again when NOSPACE is raised for the first time after it, for
    /// example by a put. So NOSPACE is raised before.
    pub(crate) async fn freeze(&self, session: u64) -> Result<(), CliError> {
        for kind in [AlarmType::Nospace, AlarmType::Corrupt] {
            self.alarm(AlarmAction::Activate, kind, session).await?;
        }
        Ok(())
    }

    /// Allows changes again, unless another alarm forbids them.
    pub(crate) async fn release(&self, session: u64) -> Result<(), CliError> {
        for kind in [AlarmType::Corrupt, AlarmType::Nospace] {
            self.alarm(AlarmAction::Deactivate, kind, session).await?;
        }
        Ok(())
    }

    /// Returns the ids under which the alarm CORRUPT is raised.
    pub(crate) async fn freezes(&self) -> Result<Vec<u64>, CliError> {
        self.alarm(AlarmAction::Get, AlarmType::Corrupt, 0).await
    }

    async fn alarm(&self, action: AlarmAction, kind: AlarmType, member_id: u64) -> Result<Vec<u64>, CliError> {
        let request = AlarmRequest { action: action.into(), member_id, alarm: kind.into() };
        let raised = self.ask(request, async |to, request| to.maintenance().alarm(request).await).await?.alarms;
        Ok(raised.into_iter().filter(|alarm| alarm.alarm() == kind).map(|alarm| alarm.member_id).collect())
    }

    async fn ask<Q: Clone + Sync, A: Send, F, Fut>(&self, request: Q, rpc: F) -> Result<A, RpcError>
    where
        F: Fn(Connection, tonic::Request<Q>) -> Fut + Sync,
        Fut: Future<Output = Result<tonic::Response<A>, Status>> + Send,
    {
        self.client.call_until(Some(Instant::now() + PATIENCE), Retry::Idempotent, request, rpc).await
    }
}

/// A small request, whose response has the current revision.
fn one_key(revision: i64) -> RangeRequest {
    RangeRequest { key: "\0".into(), revision, count_only: true, ..RangeRequest::default() }
}
