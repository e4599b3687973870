//! The table of all gRPC methods, and the router that passes each call to its handler.
//!
//! A new method needs a row in [`METHODS`] and a handler. The handler gets the credentials and the
//! decoded message, which is charged already. It [states what else it
//! needs](super::credentials::RequestCredentials::admit), and returns an
//! [`Answer`](super::response_body::Answer).

use std::{future::ready, time::Duration};

use futures_util::TryFutureExt;
use http::{Request, Response};
use prost::Message;
use quorate_listener::{
    connection::info::add_connection,
    grpc::{
        gzip::take_gzip_header,
        handler::{GrpcFuture, GrpcHandler},
        request_body::RequestBody,
        response_body::GrpcBody,
    },
};
use quorate_proto::storage::WriteTreeRequest;
use quorate_security::audit::Change;
use quorate_server::{SMALL_BYTES, ServerHandle};
use tonic::{Status, body::Body, codegen::Service};
use tonic_health::pb::health_server::HealthServer;

use super::{
    audited::audited,
    credentials::requires_leader,
    leader_loss::{LeaderLoss, patience},
    lists::count_in_tree_write,
    older_versions,
    response_body::check_memory_for,
    streaming::respond_with_stream,
    unary::{Call, serve_unary},
};
use crate::{
    auth::AuthService as Auth,
    cluster::ClusterService as Cluster,
    coordination::{LocalClient, election, lock},
    extensions::{activity, clients, events, maintenance, members, origins, quotas},
    health::HealthCheck,
    kv::{range::range, range_stream::range_stream, tree, txn::txn, writes},
    lease::LeaseService as Lease,
    maintenance::{MaintenanceService as Maintenance, downgrade::downgrade},
    reflection::REFLECTION,
    watch::WatchService,
};

/// A call outlives its deadline by this time, in which its client normally cancels it. Go's client
/// would repeat a write whose `DeadlineExceeded` came before its own deadline.
const CANCEL_TIME: Duration = Duration::from_millis(50);

/// All services of the client port.
#[derive(Clone)]
pub struct GrpcRouter {
    pub server: ServerHandle,
    pub watch: WatchService,
    pub lease: Lease,
    pub cluster: Cluster,
    pub auth: Auth,
    pub maintenance: Maintenance,
    pub local: LocalClient,
    pub health: HealthServer<HealthCheck>,
    pub leader_loss: LeaderLoss,
}

/// The members that serve a method.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ServedBy {
    Voters,
    /// Also a standby. It stays a learner, so operators must be able to examine and maintain it.
    Standbys,
    /// Also each learner: its own, possibly outdated data, its status, and its own clients.
    /// [`range`] refuses linearizable ranges there. Source: etcd 3.7, `v3rpc/util.go`.
    All,
}

/// What a method does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// It only reads. So a [source](super::read_only) serves it, and its response may be dropped.
    Reads,
    /// It may propose a command, or needs a running member.
    Acts,
}

/// A row of [`METHODS`].
pub(super) struct Method {
    path: &'static str,
    served_by: ServedBy,
    pub effect: Effect,
    serve: fn(&GrpcRouter, Request<RequestBody>, Effect) -> GrpcFuture,
}

/// Serves a [`Call`] with a handler that takes a field of the router, and borrows the credentials.
macro_rules! call {
    ($call:ident, $field:ident, $handler:path) => {
        |router, request, effect| {
            let service = router.$field.clone();
            let server = router.server.clone();
            serve_unary(
                request,
                server,
                Call::$call,
                move |server, credentials, message| async move {
                    let answer = $handler(&service, &credentials, message).await?;
                    if effect == Effect::Reads {
                        check_memory_for(&answer, credentials.memory(&server))?;
                    }
                    Ok(answer)
                },
            )
        }
    };
}

/// Serves a [`Call`] with a handler of keys. It owns its arguments, which makes its future smaller.
macro_rules! keys {
    ($call:expr, $handler:expr) => {
        |router, request, _| serve_unary(request, router.server.clone(), $call, $handler)
    };
}

macro_rules! methods {
    ($($service:literal { $($name:literal $served_by:ident $effect:ident $serve:expr;)* })*) => {
        &[$($(Method {
            path: concat!("/", $service, "/", $name),
            served_by: ServedBy::$served_by,
            effect: Effect::$effect,
            serve: $serve,
        },)*)*]
    };
}

const WRITE_TREE: Call<WriteTreeRequest> = Call::Nested {
    count: count_in_tree_write,
    decode: |message| WriteTreeRequest::decode(message),
};

/// All methods. The most frequent ones come first, because the table is searched in order.
static METHODS: &[Method] = methods! {
    "etcdserverpb.KV" {
        "Range"        All      Reads keys!(Call::Brief, range);
        "Put"          Voters   Acts  keys!(Call::Brief, audited(writes::put, Change::put));
        "Txn"          Voters   Acts  keys!(Call::TXN, txn);
        "DeleteRange"  Voters   Acts  keys!(Call::Brief, audited(writes::delete_range, Change::delete));
        "Compact"      Voters   Acts  keys!(Call::Brief, audited(writes::compact, Change::compact));
        "RangeStream"  Voters   Reads keys!(Call::Lasting, range_stream);
    }
    "etcdserverpb.Lease" {
        "LeaseKeepAlive"  Voters Acts  keep_alive;
        "LeaseGrant"      Voters Acts  call!(Brief, lease, Lease::grant);
        "LeaseRevoke"     Voters Acts  call!(Brief, lease, Lease::revoke);
        "LeaseTimeToLive" Voters Reads call!(Brief, lease, Lease::time_to_live);
        "LeaseLeases"     Voters Reads call!(Brief, lease, Lease::list);
    }
    "etcdserverpb.Watch" {
        "Watch"        Voters   Reads watch;
    }
    "v3lockpb.Lock" {
        "Lock"         Voters   Acts  call!(Lasting, local, lock::lock);
        "Unlock"       Voters   Acts  call!(Lasting, local, lock::unlock);
    }
    "v3electionpb.Election" {
        "Campaign"     Voters   Acts  call!(Lasting, local, election::campaign);
        "Proclaim"     Voters   Acts  call!(Lasting, local, election::proclaim);
        "Leader"       Voters   Reads call!(Lasting, local, election::leader);
        "Observe"      Voters   Acts  call!(Lasting, local, election::observe);
        "Resign"       Voters   Acts  call!(Lasting, local, election::resign);
    }
    "etcdserverpb.Maintenance" {
        "Status"       All      Reads call!(Lasting, maintenance, Maintenance::status);
        "Alarm"        Voters   Acts  call!(Lasting, maintenance, Maintenance::alarm);
        "Defragment"   Standbys Acts  call!(Lasting, maintenance, Maintenance::defragment);
        "Hash"         Standbys Acts  call!(Lasting, maintenance, Maintenance::hash);
        "HashKV"       Standbys Acts  call!(Lasting, maintenance, Maintenance::hash_kv);
        "Snapshot"     All      Acts  call!(Lasting, maintenance, Maintenance::snapshot);
        "MoveLeader"   Voters   Acts  call!(Lasting, maintenance, Maintenance::move_leader);
        "Downgrade"    Voters   Acts  call!(Lasting, server, downgrade);
    }
    "etcdserverpb.Cluster" {
        "MemberList"    Standbys Reads call!(Lasting, cluster, Cluster::list);
        "MemberAdd"     Voters   Acts  call!(Lasting, cluster, Cluster::add);
        "MemberRemove"  Voters   Acts  call!(Lasting, cluster, Cluster::remove);
        "MemberUpdate"  Voters   Acts  call!(Lasting, cluster, Cluster::update);
        "MemberPromote" Voters   Acts  call!(Lasting, cluster, Cluster::promote);
    }
    "etcdserverpb.Auth" {
        "Authenticate"         Standbys Acts  call!(Lasting, auth, Auth::authenticate);
        "AuthEnable"           Voters   Acts  call!(Lasting, auth, Auth::auth_enable);
        "AuthDisable"          Voters   Acts  call!(Lasting, auth, Auth::auth_disable);
        "AuthStatus"           Voters   Reads call!(Lasting, auth, Auth::auth_status);
        "UserAdd"              Voters   Acts  call!(Lasting, auth, Auth::user_add);
        "UserGet"              Voters   Reads call!(Lasting, auth, Auth::user_get);
        "UserList"             Voters   Reads call!(Lasting, auth, Auth::user_list);
        "UserDelete"           Voters   Acts  call!(Lasting, auth, Auth::user_delete);
        "UserChangePassword"   Voters   Acts  call!(Lasting, auth, Auth::user_change_password);
        "UserGrantRole"        Voters   Acts  call!(Lasting, auth, Auth::user_grant_role);
        "UserRevokeRole"       Voters   Acts  call!(Lasting, auth, Auth::user_revoke_role);
        "RoleAdd"              Voters   Acts  call!(Lasting, auth, Auth::role_add);
        "RoleGet"              Voters   Reads call!(Lasting, auth, Auth::role_get);
        "RoleList"             Voters   Reads call!(Lasting, auth, Auth::role_list);
        "RoleDelete"           Voters   Acts  call!(Lasting, auth, Auth::role_delete);
        "RoleGrantPermission"  Voters   Acts  call!(Lasting, auth, Auth::role_grant_permission);
        "RoleRevokePermission" Voters   Acts  call!(Lasting, auth, Auth::role_revoke_permission);
    }
    "quorate.storage.Storage" {
        "Activity"             All    Reads call!(Lasting, server, activity::observe);
        "SlowRequests"         All    Reads call!(Lasting, server, activity::slow_requests);
        "ListLeases"           All    Reads call!(Lasting, server, activity::list_leases);
        "ListClients"          All    Reads call!(Lasting, watch, clients::list);
        "CloseClients"         All    Acts  call!(Lasting, server, clients::close);
        "Drain"                All    Acts  call!(Lasting, server, maintenance::drain);
        "AreCurrent"           Voters Acts  call!(Lasting, server, maintenance::are_current);
        "Usage"                Voters Reads call!(Lasting, server, quotas::usage);
        "SetQuota"             Voters Acts  call!(Lasting, server, quotas::set);
        "ListQuotas"           Voters Reads call!(Lasting, server, quotas::list);
        "ReadTree"             Voters Reads call!(Lasting, server, tree::read);
        "ReadTreeChanges"      Voters Acts  call!(Lasting, server, tree::read_changes);
        "WriteTree"            Voters Acts  keys!(WRITE_TREE, tree::write);
        "TryHandshakes"        All    Acts  call!(Lasting, server, members::try_handshakes);
        "DescribeJoin"         All    Reads call!(Lasting, server, members::describe_join);
        "Repair"               Voters Acts  call!(Lasting, server, members::repair);
        "AddWitness"           Voters Acts  call!(Lasting, server, members::add_witness);
        "AddStandby"           Voters Acts  call!(Lasting, server, members::add_standby);
        "SwitchMember"         Voters Acts  call!(Lasting, cluster, Cluster::switch);
        "SetPreferredLeaders"  Voters Acts  call!(Lasting, server, members::prefer_leaders);
        "ListPreferredLeaders" Voters Acts  call!(Lasting, server, members::preferred_leaders);
        "EndEtcdMode"          Voters Acts  call!(Lasting, server, members::end_etcd_mode);
        "FinishUpgrade"        Voters Acts  call!(Lasting, server, members::finish_upgrade);
    }
    "quorate.history.History" {
        "ReadOrigins"          Standbys Reads keys!(Call::Brief, origins::read);
        "FindRevision"         Standbys Reads call!(Lasting, server, origins::find);
        "ListEvents"           All      Reads call!(Lasting, server, events::list);
    }
    "grpc.health.v1.Health" {
        "Check"                Voters Acts  health;
        "Watch"                Voters Acts  health;
    }
    "grpc.reflection.v1.ServerReflection" {
        "ServerReflectionInfo" Voters Acts  reflection;
    }
    "grpc.reflection.v1alpha.ServerReflection" {
        "ServerReflectionInfo" Voters Acts  reflection;
    }
};

impl Method {
    pub(super) fn find(path: &str) -> Option<&'static Self> {
        METHODS.iter().find(|method| method.path == path)
    }
}

impl GrpcHandler for GrpcRouter {
    fn for_connection(&self) -> Box<dyn GrpcHandler> {
        Box::new(self.clone())
    }

    fn handle(&mut self, mut request: Request<RequestBody>) -> GrpcFuture {
        if take_gzip_header(request.headers_mut()) {
            request = request.map(|body| body.decompressed(self.server.config.message_bytes_max()));
        }
        // A read does no harm after its deadline, and saves the timer.
        let is_range = request.uri().path() == "/etcdserverpb.KV/Range";
        let timeout = request.body().timeout.filter(|_| !is_range);
        let answer = self.route(request);
        match timeout {
            Some(timeout) => until_deadline(answer, timeout),
            None => answer,
        }
    }
}

impl GrpcRouter {
    fn may_serve(&self, served_by: ServedBy) -> bool {
        served_by == ServedBy::All
            || !self.server.is_learner()
            || (served_by == ServedBy::Standbys && self.server.is_standby())
    }

    /// Clients may list a standby beside the voters. Go's client repeats a refused unary call at
    /// another member, but a stream only after `Unavailable`. Source: etcd 3.7, `client/v3/client.go`.
    fn refusal_of_learner(&self, path: &str) -> Status {
        let refusal = older_versions::not_for_learner(&self.server);
        let is_stream = path.ends_with("/Watch") || path.ends_with("/LeaseKeepAlive");
        if is_stream && self.server.is_standby() {
            Status::unavailable(refusal.message())
        } else {
            refusal
        }
    }

    /// Passes a call to its handler.
    fn route(&self, request: Request<RequestBody>) -> GrpcFuture {
        let path = request.uri().path();
        let method = Method::find(path);
        if !self.may_serve(method.map_or(ServedBy::Voters, |it| it.served_by)) {
            return refuse(self.refusal_of_learner(path));
        }
        let Some(method) = method else {
            return refuse(unknown_method(path));
        };

        // The most frequent calls have no stream that could end.
        let is_unary_kv = path.starts_with("/etcdserverpb.KV/") && !path.ends_with("/RangeStream");
        if is_unary_kv || !requires_leader(request.headers()) {
            return (method.serve)(self, request, method.effect);
        }
        let patience = patience(path, request.headers());
        let answer = (method.serve)(self, request, method.effect);
        let loss = self.leader_loss.clone();
        Box::pin(async move { Ok(loss.end_on_loss(answer.await?, patience)) })
    }
}

/// Drops a call after its client's timeout. The client's cancellation may be lost in a partition,
/// and a write must not be proposed after that.
fn until_deadline(answer: GrpcFuture, timeout: Duration) -> GrpcFuture {
    Box::pin(async move {
        match tokio::time::timeout(timeout.saturating_add(CANCEL_TIME), answer).await {
            Ok(response) => response,
            Err(_) => refuse(Status::deadline_exceeded("context deadline exceeded")).await,
        }
    })
}

fn keep_alive(router: &GrpcRouter, request: Request<RequestBody>, _: Effect) -> GrpcFuture {
    let responses = router.lease.clone().open_stream(request);
    by_tonic(ready(Ok(respond_with_stream(responses))))
}

fn watch(router: &GrpcRouter, request: Request<RequestBody>, _: Effect) -> GrpcFuture {
    let (mut head, body) = request.into_parts();
    add_connection(&mut head.extensions, &body.connection, body.certificate());
    let response = router.watch.serve(Request::from_parts(head, body));
    by_tonic(ready(Ok(response)))
}

fn health(router: &GrpcRouter, request: Request<RequestBody>, _: Effect) -> GrpcFuture {
    // No share counts the messages of tonic's services, so they must be small.
    let mut service = router.health.clone().max_decoding_message_size(SMALL_BYTES);
    by_tonic(service.call(request))
}

fn reflection(_: &GrpcRouter, request: Request<RequestBody>, _: Effect) -> GrpcFuture {
    by_tonic(REFLECTION(request.map(Body::new)))
}

/// Returns the error for a path that is not in the table.
fn unknown_method(path: &str) -> Status {
    let service = service_name(path);
    if METHODS.iter().any(|it| service_name(it.path) == service) {
        Status::unimplemented("")
    } else {
        Status::unimplemented(format!("unknown service {service}"))
    }
}

/// Returns `SERVICE` of the path `/SERVICE/METHOD`, or an empty name for any other path.
fn service_name(path: &str) -> &str {
    let names = path
        .strip_prefix('/')
        .and_then(|names| names.split_once('/'));
    names.map_or("", |(service, _method)| service)
}

pub(super) fn refuse(status: Status) -> GrpcFuture {
    by_tonic(ready(Ok(status.into_http())))
}

/// Converts the response of a service that has one of tonic's bodies.
fn by_tonic(
    answer: impl Future<Output = Result<Response<Body>, !>> + Send + 'static,
) -> GrpcFuture {
    Box::pin(answer.map_ok(|response| response.map(GrpcBody::Tonic)))
}
