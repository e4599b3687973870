//! Ports of a member: for clients (gRPC and HTTP), for metrics, and for other members.

use std::{convert::Infallible, sync::Arc, time::Duration};

use futures_util::FutureExt;
use http::{Request, StatusCode};
use quorate_proto::{
    etcdserverpb::{
        auth_server::AuthServer, cluster_server::ClusterServer,
        maintenance_server::MaintenanceServer,
    },
    storage::storage_server::StorageServer,
    v3electionpb::election_server::ElectionServer,
    v3lockpb::lock_server::LockServer,
};
use tokio::{runtime::Handle, sync::watch, task::JoinSet};
use tokio_util::sync::CancellationToken;
use tonic_health::{ServingStatus, pb::health_server::HealthServer, server::HealthReporter};

use super::{
    error::ServeError, memory::client_memory_bytes, running_member::RunningMember,
    tls_files::MemberTls,
};
use crate::{
    api::{
        auth::AuthService,
        cluster::ClusterService,
        coordination::{ElectionService, LocalClient, LockService},
        extensions::ExtensionsService,
        grpc::{leader_loss::LeaderLoss, router::GrpcRouter},
        health::{grpc::HealthCheck, server_facts::ServerHealth},
        http::{
            log_level::{LogLevelService, SetLogLevel},
            pages::HttpService,
            router::HttpRouter,
        },
        json_gateway::JsonGateway,
        lease::LeaseService,
        maintenance::MaintenanceService,
        v2::KeysApi,
        watch::WatchService,
    },
    config::{ListenUrl, ServerConfig},
    listener::{
        accept, bind::Listener, early, early::Versions, http::origins::AllowedOrigins,
        limits::connection_limits::ConnectionLimits, requests::Serves, traces::Traces,
    },
    peer,
    runtime::background::all_ended,
    server::metrics::Metrics,
};

/// Connections wait this long before [`BoundPorts::answer_probes`] takes them. A small directory is
/// converted by then, and its clients need not connect again.
const PROBES_AFTER: Duration = Duration::from_millis(250);

/// Addresses that are bound but not served yet.
pub(crate) struct BoundPorts {
    clients: Vec<(Listener, Serves)>,
    /// Metrics and health; served before the member serves clients.
    metrics: Vec<Listener>,
    peers: Vec<Listener>,
}

/// The metrics and traces of a member, and the function that changes its log level.
pub(crate) struct Monitoring {
    pub metrics: Arc<Metrics>,
    pub traces: Option<Arc<Traces>>,
    pub set_log_level: SetLogLevel,
}

/// Where the tasks of a member run.
pub(crate) struct Runtimes {
    /// The connections of clients. There is one runtime for each core.
    pub clients: Vec<Handle>,
    pub peers: Handle,
    /// The listeners, and all periodic work.
    pub jobs: Handle,
}

/// The running listeners.
pub(crate) struct ServingPorts {
    clients: JoinSet<()>,
    peers: JoinSet<()>,
    /// Stops the listeners for other members. They run longer than those for clients, whose
    /// requests need the other members.
    close_peers: CancellationToken,
}

impl ServingPorts {
    /// Waits until all client connections are closed. May be cancelled.
    pub(crate) async fn clients_ended(&mut self) {
        all_ended(&mut self.clients).await;
    }

    /// Closes the connections of other members and waits for their listeners.
    pub(crate) async fn end_peers(mut self) {
        self.close_peers.cancel();
        all_ended(&mut self.peers).await;
    }
}

impl BoundPorts {
    /// Binds all addresses.
    ///
    /// # Errors
    /// If an address cannot be bound; the text names its flag.
    pub(crate) fn bind(config: &ServerConfig, member_tls: &MemberTls) -> Result<Self, ServeError> {
        let split = !config.listen_client_http.is_empty();
        let bind = |urls: &[ListenUrl], flag| {
            Listener::bind_all(urls, flag, "", member_tls.clients.as_ref(), config)
        };
        let serves = if split {
            Serves::Grpc
        } else {
            Serves::GrpcAndHttp
        };
        let grpc = bind(&config.listen_client, "listen-client-urls")?
            .into_iter()
            .map(|listener| (listener, serves));
        let http = bind(&config.listen_client_http, "listen-client-http-urls")?;
        let clients: Vec<_> = grpc
            .chain(http.into_iter().map(|listener| (listener, Serves::Http)))
            .collect();
        let metrics = bind(&config.listen_metrics, "listen-metrics-urls")?;
        let peers = Listener::bind_all(
            &config.listen_peer,
            "listen-peer-urls",
            "peer-",
            member_tls.peers.as_ref(),
            config,
        )?;
        for listener in clients
            .iter()
            .map(|(listener, _)| listener)
            .chain(&metrics)
            .chain(&peers)
        {
            tracing::info!(url = listener.url(), "listening");
        }
        Ok(Self {
            clients,
            metrics,
            peers,
        })
    }

    /// Answers `/livez` with success and all else with an error, until the future is dropped.
    pub(crate) async fn answer_probes(&self) -> Infallible {
        tokio::time::sleep(PROBES_AFTER).await;
        let all: Vec<_> = self
            .clients
            .iter()
            .map(|(listener, _)| listener)
            .chain(&self.metrics)
            .chain(&self.peers)
            .collect();
        let is_live = |path: &str| path == "/livez" || path.starts_with("/livez/");
        let status = move |request: &Request<_>| {
            if is_live(request.uri().path()) {
                StatusCode::OK
            } else {
                StatusCode::SERVICE_UNAVAILABLE
            }
        };
        early::answer(&all, Versions::Http1, status).await
    }

    /// Waits until another member calls this member or this cluster at a peer port.
    pub(crate) async fn called(&self, ids: peer::Ids) {
        let called = CancellationToken::new();
        let peers = self.peers.iter().collect::<Vec<_>>();
        let report = called.clone();
        let status = move |request: &Request<_>| {
            if peer::is_call_for(request.headers(), ids) {
                report.cancel();
            }
            StatusCode::SERVICE_UNAVAILABLE
        };
        called
            .run_until_cancelled(early::answer(&peers, Versions::Both, status))
            .await;
    }

    /// Starts the listeners. Metrics and other members are served at once, clients as soon as
    /// `ready` is true. Until then client connections wait in the kernel's queue, as with etcd.
    pub(crate) fn serve(
        self,
        config: &ServerConfig,
        member: &RunningMember,
        Monitoring {
            metrics,
            traces,
            set_log_level,
        }: &Monitoring,
        (ready, stop): (&watch::Receiver<bool>, &CancellationToken),
        Runtimes {
            clients,
            peers,
            jobs,
        }: &Runtimes,
    ) -> ServingPorts {
        let mut serving = ServingPorts {
            clients: JoinSet::new(),
            peers: JoinSet::new(),
            close_peers: CancellationToken::new(),
        };
        let grpc = router(config, member, jobs);
        let facts = Arc::new(ServerHealth::new(
            member.server().clone(),
            member.watch().clone(),
            ready.clone(),
        ));
        let connections = ConnectionLimits::new(
            config,
            Arc::clone(&member.server().response_budget),
            client_memory_bytes(),
        )
        .with_traces(config, traces.clone())
        .with_threads(clients);
        jobs.spawn(connections.enforce_limits().boxed());
        let mut http = HttpRouter {
            endpoints: HttpService::new(facts, Arc::clone(metrics), &config.command_line),
            gateway: None,
            keys: None,
            log_level: None,
            origins: Arc::new(AllowedOrigins::new(&config.cors)),
        };
        let serve = |listener, serves, http: &HttpRouter| {
            let grpc = grpc.clone();
            let http = http.clone();
            let metrics = Arc::clone(metrics);
            accept::serve(
                listener,
                serves,
                grpc,
                http,
                metrics,
                connections.clone(),
                stop.clone(),
            )
        };
        for listener in self.metrics {
            serving
                .clients
                .spawn_on(serve(listener, Serves::Http, &http), jobs);
        }
        http.gateway = config
            .json_gateway
            .then(|| JsonGateway::new(grpc.clone(), Arc::clone(metrics), connections.clone()));
        let keys = KeysApi::new(
            member.server().clone(),
            Arc::clone(&connections.unfinished),
            stop.clone(),
        );
        jobs.spawn(Arc::clone(&keys).run().boxed());
        http.keys = config.http_keys.then_some(keys);
        http.log_level = Some(LogLevelService {
            server: member.server().clone(),
            set_level: Arc::clone(set_log_level),
        });
        for (listener, serves) in self.clients {
            let service = serve(listener, serves, &http);
            let mut ready = ready.clone();
            let stop = stop.clone();
            let when_ready = async move {
                tokio::select! {
                    () = stop.cancelled() => return,
                    // The sender is dropped if the member will never be ready.
                    is_ready = ready.wait_for(|ready| *ready) => if is_ready.is_err() { return },
                }
                service.await;
            };
            serving.clients.spawn_on(when_ready, jobs);
        }
        let (inbound, ids) = member.inbound();
        let inbound = Arc::clone(inbound);
        let outbox = Arc::clone(member.outbox());
        let close = serving.close_peers.clone();
        let listeners = self
            .peers
            .into_iter()
            .map(|listener| listener.socket)
            .collect();
        let handshake_runtime = jobs.clone();
        let until = async move { close.cancelled().await };
        serving.peers.spawn_on(
            async move {
                if let Err(error) = peer::serve(
                    listeners,
                    handshake_runtime,
                    inbound,
                    ids,
                    Some(outbox),
                    peer::AcceptLimits::DEFAULT,
                    until,
                )
                .await
                {
                    tracing::error!(%error, "peer listener failed");
                }
            },
            peers,
        );
        serving
    }
}

fn router(config: &ServerConfig, member: &RunningMember, jobs: &Handle) -> GrpcRouter {
    let server = member.server().clone();
    let bytes_max = server.limits.message_bytes_max();
    let reporter = HealthReporter::new();
    jobs.block_on(reporter.set_service_status("", ServingStatus::Serving));
    let leader_loss = {
        let _inside = jobs.enter();
        let node = server.node.clone();
        LeaderLoss::watch(move || node.status().leader != 0, config.election_timeout)
    };
    let leases = LeaseService::new(server.clone(), Arc::clone(member.outbox()) as _);
    let coordinator = LocalClient::new(server.clone(), leases.clone(), member.watch().clone());
    GrpcRouter {
        server: server.clone(),
        watch: WatchService {
            server: server.clone(),
            hub: member.watch().clone(),
            progress_interval: config.watch_progress_notify_interval,
        },
        lease: leases,
        lock: LockServer::new(LockService::new(coordinator.clone()))
            .max_decoding_message_size(bytes_max),
        election: ElectionServer::new(ElectionService::new(coordinator))
            .max_decoding_message_size(bytes_max),
        cluster: ClusterServer::new(ClusterService::new(
            server.clone(),
            Arc::clone(member.outbox()) as _,
        ))
        .max_decoding_message_size(bytes_max),
        auth: AuthServer::new(AuthService::new(server.clone()))
            .max_decoding_message_size(bytes_max),
        maintenance: MaintenanceServer::new(MaintenanceService::new(server.clone()))
            .max_decoding_message_size(bytes_max),
        storage: StorageServer::new(ExtensionsService::new(server.clone()))
            .max_decoding_message_size(bytes_max),
        health: HealthServer::new(HealthCheck::new(reporter)),
        leader_loss,
    }
}

/// Returns the addresses that clients are served on, each with whether it uses TLS. For the log.
pub(crate) fn announcement(config: &ServerConfig) -> Vec<(String, bool)> {
    let host = |url: &ListenUrl| {
        url.text
            .split_once("://")
            .map_or(url.text.clone(), |(_, host)| host.to_owned())
    };
    config
        .listen_client
        .iter()
        .chain(&config.listen_client_http)
        .map(|url| (host(url), url.tls))
        .collect()
}
