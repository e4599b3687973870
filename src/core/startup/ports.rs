//! Ports of a member: for clients (gRPC and HTTP), for metrics, and for other members.

use std::{sync::Arc, time::Duration};

use futures_util::FutureExt;
use http::Request;
use quorate_config::{ListenUrl, ServerConfig};
use quorate_http::health::{facts::HealthFacts, server_facts::ServerHealth};
use quorate_http::{
    json_gateway::JsonGateway,
    log_level::{LogLevelService, SetLogLevel},
    pages::HttpService,
    router::HttpRouter,
    v2::KeysApi,
};
use quorate_listener::{
    accept, bind::Listener, early, grpc::handler::NoServices, holding::Holder,
    http::origins::AllowedOrigins, limits::connection_limits::ConnectionLimits, requests::Serves,
    traces::Traces,
};
use quorate_net::accept::RefusedClients;
use quorate_peer::{
    self as peer, Outbox,
    join::{JoinPage, serve_newcomer},
};
use quorate_proto::peer::ClusterAnswer;
use quorate_runtime::background::all_ended;
use quorate_server::{MemoryBudget, Waiting, metrics::Metrics};
use tokio::{runtime::Handle, sync::watch, task::JoinSet, time::timeout};
use tokio_util::sync::CancellationToken;

use super::{
    error::ServeError, running_member::RunningMember, services::grpc_router, threads::Runtimes,
    tls_files::MemberTls,
};

/// Addresses that are bound but not served yet. Those for clients and metrics answer probes.
pub(crate) struct BoundPorts {
    /// What the probes report.
    pub waiting: Waiting,
    clients: Vec<(Listener, Serves)>,
    /// Metrics and health; served before the member serves clients.
    metrics: Vec<Listener>,
    /// Empty until [`Self::bind_peers`].
    peers: Vec<Listener>,
    refused: RefusedClients,
}

/// The metrics and traces of a member, and the function that changes its log level.
pub(crate) struct Monitoring {
    pub metrics: Arc<Metrics>,
    pub traces: Option<Arc<Traces>>,
    pub set_log_level: Option<SetLogLevel>,
}

/// The running listeners.
#[derive(Default)]
pub(crate) struct ServingPorts {
    clients: JoinSet<()>,
    peers: JoinSet<()>,
    /// Stops the listeners for other members. They run longer than those for clients, whose
    /// requests need the other members.
    close_peers: CancellationToken,
    /// Lets the stopping listeners for clients close the connections that are still open.
    pub requests_ended: CancellationToken,
    /// The connections of clients. `None` in a witness.
    pub connections: Option<ConnectionLimits>,
}

impl ServingPorts {
    /// Serves the other members until [`Self::close_peers`].
    fn serve_peers(
        &mut self,
        listeners: Vec<Listener>,
        inbound: Arc<dyn peer::Inbound>,
        ids: peer::Ids,
        outbox: &Arc<Outbox>,
        runtimes: &Runtimes,
    ) {
        let serving = peer::serve(
            listeners.into_iter().map(|it| it.socket).collect(),
            runtimes.jobs.clone(),
            inbound,
            ids,
            Some(Arc::clone(outbox)),
            peer::AcceptLimits::DEFAULT,
            self.close_peers.clone().cancelled_owned().boxed(),
        );
        let task = async move {
            if let Err(error) = serving.await {
                tracing::error!(%error, "peer listener failed");
            }
        };
        self.peers.spawn_on(task, &runtimes.peers);
    }

    /// Waits until all client connections are closed. May be cancelled.
    pub(crate) async fn clients_ended(&mut self) {
        all_ended(&mut self.clients).await;
    }

    /// Waits for [`Self::clients_ended`], and closes the connections that are still open after `limit`.
    pub(crate) async fn end_clients_within(&mut self, limit: Duration) {
        if timeout(limit, self.clients_ended()).await.is_err() {
            self.clients.shutdown().await;
        }
    }

    /// Begins to close the connections of other members.
    pub(crate) fn close_peers(&self) {
        self.close_peers.cancel();
    }

    /// Closes the connections of other members and waits for their listeners.
    pub(crate) async fn end_peers(mut self) {
        self.close_peers();
        all_ended(&mut self.peers).await;
    }
}

impl BoundPorts {
    /// Binds the addresses for clients and metrics, whose connections are then held on `runtime`.
    /// Advertised client URLs with port 0 get the port that the system has chosen.
    ///
    /// # Errors
    /// If an address cannot be bound; the text names its flag.
    pub(crate) fn bind(
        config: &mut ServerConfig,
        member_tls: &MemberTls,
        waiting: Waiting,
        runtime: &Handle,
    ) -> Result<Self, ServeError> {
        let has_http_ports = !config.listen_client_http.is_empty();
        let holder = Holder::new(config, waiting.clone());
        let refused = RefusedClients::default();
        let bind = |urls: &[ListenUrl], flag, port| {
            let tls = member_tls.clients.as_ref();
            let mut listeners = Listener::bind_all(urls, flag, "", tls, config)?;
            for listener in &mut listeners {
                listener.socket.refusals = refused.at_port(port);
                listener.held = Some(holder.hold(listener.socket.clone(), runtime));
            }
            Ok::<_, ServeError>(listeners)
        };
        let serves = if has_http_ports {
            Serves::Grpc
        } else {
            Serves::GrpcAndHttp
        };
        let grpc = bind(&config.listen_client, "listen-client-urls", "client")?
            .into_iter()
            .map(|listener| (listener, serves));
        let http = bind(
            &config.listen_client_http,
            "listen-client-http-urls",
            "client",
        )?;
        let clients: Vec<_> = grpc
            .chain(http.into_iter().map(|listener| (listener, Serves::Http)))
            .collect();
        let metrics = bind(&config.listen_metrics, "listen-metrics-urls", "metrics")?;
        log_listening(clients.iter().map(|(listener, _)| listener).chain(&metrics));
        let ports = Self {
            waiting,
            clients,
            metrics,
            peers: Vec::new(),
            refused,
        };
        fill_in_ports(&mut config.advertise_client_urls, &ports.grpc_urls());
        Ok(ports)
    }

    /// Binds the addresses for other members, and advertises them like [`Self::bind`].
    ///
    /// # Errors
    /// If an address cannot be bound; the text names its flag.
    pub(crate) fn bind_peers(
        &mut self,
        config: &mut ServerConfig,
        member_tls: &MemberTls,
    ) -> Result<(), ServeError> {
        self.peers = Listener::bind_all(
            &config.listen_peer,
            "listen-peer-urls",
            "peer-",
            member_tls.peers.as_ref(),
            config,
        )?;
        for listener in &mut self.peers {
            listener.socket.refusals = self.refused.at_port("peer");
        }
        log_listening(&self.peers);
        let peer_urls: Vec<_> = self
            .peers
            .iter()
            .map(|listener| listener.url().to_owned())
            .collect();
        fill_in_ports(&mut config.initial_advertise_peer_urls, &peer_urls);
        for member in &mut config.initial_cluster {
            if member.name == config.name {
                fill_in_ports(&mut member.peer_urls, &peer_urls);
            }
        }
        Ok(())
    }

    /// Returns the client URLs that serve gRPC, with their actual ports.
    pub(crate) fn grpc_urls(&self) -> Vec<String> {
        self.clients
            .iter()
            .filter(|(_, serves)| !matches!(serves, Serves::Http))
            .map(|(listener, _)| listener.url().to_owned())
            .collect()
    }

    /// Serves `history` and `page` to other members, until the future is dropped. `on_call` is called when a
    /// member tries to connect, or one of a cluster that has served asks for the history.
    pub(crate) async fn serve_newcomer(
        &self,
        history: ClusterAnswer,
        page: Option<JoinPage>,
        on_call: impl Fn() + Clone + Send + Sync + 'static,
    ) -> ServeError {
        let peers = self.peers.iter().map(|listener| listener.socket.clone());
        let on_question = on_call.clone();
        let on_history = move |caller: ClusterAnswer| {
            if caller.origin != 0 && caller.successor.is_empty() {
                on_question();
            }
        };
        let Err(error) = serve_newcomer(peers.collect(), history, page, on_call, on_history).await;
        ServeError::Runtime(error)
    }

    /// Passes the histories of the members that call to `on_history`, until the future is dropped.
    pub(crate) async fn receive_histories(
        &self,
        own: ClusterAnswer,
        on_history: impl Fn(ClusterAnswer) + Clone + Send + Sync + 'static,
    ) -> ServeError {
        let peers = self.peers.iter().map(|listener| listener.socket.clone());
        let Err(error) = serve_newcomer(peers.collect(), own, None, || {}, on_history).await;
        ServeError::Runtime(error)
    }

    /// Waits until another member calls this member or this cluster at a peer port.
    pub(crate) async fn called(&self, ids: peer::Ids) {
        let called = CancellationToken::new();
        let report = called.clone();
        let on_request = move |request: &Request<_>| {
            if peer::is_call_for(request.headers(), ids) {
                report.cancel();
            }
        };
        called
            .run_until_cancelled(early::refuse(&self.peers, on_request))
            .await;
    }

    /// Starts the listeners. Metrics and other members are served at once, clients as soon as
    /// `ready` is true. Until then their connections are held.
    pub(crate) fn serve(
        self,
        config: &ServerConfig,
        member: &RunningMember,
        monitoring: &Monitoring,
        ready: &watch::Receiver<bool>,
        stop: &CancellationToken,
        runtimes: &Runtimes,
    ) -> ServingPorts {
        let metrics = &monitoring.metrics;
        let jobs = &runtimes.jobs;
        let mut serving = ServingPorts::default();
        let leader = Arc::clone(&member.outbox);
        let grpc = grpc_router(member.server.clone(), &member.watch, leader, jobs);
        let facts = Arc::new(ServerHealth::new(
            member.server.clone(),
            member.watch.clone(),
            ready.clone(),
            self.waiting,
        ));
        let mut connections =
            ConnectionLimits::new(config, Arc::clone(&member.server.memory().budget))
                .with_traces(config, monitoring.traces.clone())
                .with_threads(&runtimes.clients);
        connections.refused = self.refused;
        connections.requests_ended = Some(serving.requests_ended.clone());
        serving.connections = Some(connections.clone());
        jobs.spawn(connections.enforce_limits().boxed());
        jobs.spawn(connections.follow_drain(member.server.node.drain()).boxed());
        let mut http = pages(config, facts, metrics);
        let serve = |listener, serves, http: &HttpRouter| {
            let grpc = Box::new(grpc.clone());
            let http = Arc::new(http.clone());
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

        // Only the client ports have the APIs over HTTP.
        http.gateway = config
            .json_gateway
            .then(|| JsonGateway::new(grpc.clone(), Arc::clone(metrics), connections.clone()));
        let keys = KeysApi::new(
            member.server.clone(),
            Arc::clone(&connections.unfinished),
            stop.clone(),
        );
        jobs.spawn(Arc::clone(&keys).follow_leaders().boxed());
        http.keys = config.http_keys.then_some(keys);
        http.log_level = monitoring
            .set_log_level
            .clone()
            .map(|set_level| LogLevelService {
                server: member.server.clone(),
                set_level,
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

        let inbound = Arc::clone(&member.inbound);
        serving.serve_peers(self.peers, inbound, member.ids, &member.outbox, runtimes);
        serving
    }

    /// Starts the listeners of a witness, for metrics and for other members.
    pub(crate) fn serve_witness(
        self,
        config: &ServerConfig,
        (handler, ids): (Arc<impl peer::Inbound + HealthFacts + 'static>, peer::Ids),
        metrics: Arc<Metrics>,
        outbox: &Arc<Outbox>,
        stop: &CancellationToken,
        runtimes: &Runtimes,
    ) -> ServingPorts {
        let mut serving = ServingPorts::default();
        let connections = ConnectionLimits::new(config, MemoryBudget::new(config.memory_shares()));
        runtimes.jobs.spawn(connections.enforce_limits().boxed());
        let http = Arc::new(pages(config, handler.clone(), &metrics));
        for listener in self.metrics {
            let service = accept::serve(
                listener,
                Serves::Http,
                Box::new(NoServices),
                http.clone(),
                Arc::clone(&metrics),
                connections.clone(),
                stop.clone(),
            );
            serving.clients.spawn_on(service, &runtimes.jobs);
        }
        serving.serve_peers(self.peers, handler, ids, outbox, runtimes);
        serving
    }
}

/// Returns the pages for health and metrics, without any API.
fn pages(config: &ServerConfig, facts: Arc<dyn HealthFacts>, metrics: &Arc<Metrics>) -> HttpRouter {
    HttpRouter {
        endpoints: HttpService::new(facts, Arc::clone(metrics), &config.command_line)
            .with_listen_urls(config),
        gateway: None,
        keys: None,
        log_level: None,
        origins: Arc::new(AllowedOrigins::of_member(config)),
    }
}

fn log_listening<'a>(listeners: impl IntoIterator<Item = &'a Listener>) {
    for listener in listeners {
        tracing::info!(url = listener.url(), "listening");
    }
}

/// Replaces each URL with port 0 by that of the listener with the same scheme and host.
fn fill_in_ports(advertised: &mut [String], listening: &[String]) {
    for url in advertised {
        let Some(without_port) = url.strip_suffix(":0") else {
            continue;
        };
        let prefix = format!("{without_port}:");
        if let Some(chosen) = listening.iter().find(|url| url.starts_with(&prefix)) {
            url.clone_from(chosen);
        }
    }
}
