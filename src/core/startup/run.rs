//! The life of a member, from its start to its stop.

use std::{sync::Arc, time::Duration};

use futures_util::FutureExt;
use quorate_storage::data_dir::{check_layout, notes};
use tokio::{runtime::Handle, sync::watch, time::timeout};
use tokio_util::sync::CancellationToken;

use super::{
    error::ServeError,
    joining,
    ports::{Monitoring, ServingPorts},
    preload::preload_state,
    preparation::{Prepared, prepare},
    repair,
    running_member::RunningMember,
    threads::{RuntimeThreads, Runtimes},
    tls_files::MemberTls,
    upkeep,
};
use crate::{
    api::http::log_level::SetLogLevel,
    config::ServerConfig,
    listener::{grpc::call_metrics, traces::Traces},
    peer::{Outbox, Transport},
    runtime::{background::return_free_memory, clock::now},
    server::{
        ServerHandle, agree_on_origin, metrics::Metrics, peers_of, publish, run_auto_compaction,
        run_background_jobs, run_lease_ages,
    },
};

/// Callbacks into the program that runs the member.
pub struct Hooks {
    /// Called when the member serves clients, with the URLs on which it serves gRPC.
    pub ready: Box<dyn FnOnce(Vec<String>) + Send>,
    /// Changes the program's log level. Without it, `/config/local/log` is not served.
    pub set_log_level: Option<SetLogLevel>,
}

/// Interval of the attempts to find the other members; see [`update_peers`].
const PEERS_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How long active requests may take after the server is told to stop. The remaining ones get an
/// error; the listeners allow a little more time for that.
const REQUESTS_GRACE: Duration = Duration::from_millis(400);
/// How long writing the rest of the audit log may take at the end.
const AUDIT_SHUTDOWN: Duration = Duration::from_secs(5);

/// Runs a server until `stop` is triggered. Returns `Ok` if it stopped as told, or was removed from
/// its cluster while it ran. It blocks the calling thread, and changes no setting of the process.
///
/// # Errors
/// If the member cannot start, or stops because of a fault. All acknowledged writes are on disk
/// even then.
pub fn run(
    mut config: ServerConfig,
    stop: CancellationToken,
    hooks: Hooks,
) -> Result<(), ServeError> {
    check_layout(&config.data_dir)?;
    // A damaged member restarts with the flags of its first start. It must not remove the other
    // members then, because it needs them for the repair.
    config.force_new_cluster =
        config.force_new_cluster && notes::damage(&config.data_dir)?.is_none();
    let mut threads = RuntimeThreads::default();
    let runtimes = threads.start_all().map_err(ServeError::Runtime)?;
    let ended = serve(&mut config, &stop, hooks, &runtimes);
    drop(threads);
    ended.map_err(|error| repair::mark_if_damaged(&config, error))
}

/// Starts the member, blocks until `stop` is cancelled, and then shuts the member down.
fn serve(
    config: &mut ServerConfig,
    stop: &CancellationToken,
    hooks: Hooks,
    runtimes: &Runtimes,
) -> Result<(), ServeError> {
    let Runtimes { jobs, peers, .. } = runtimes;
    let _inside = jobs.enter();
    let traces = match &config.tracing {
        Some(tracing) => Some(Arc::new(Traces::start(tracing)?)),
        None => None,
    };
    let member_tls = MemberTls::new(config)?;
    let Some(prepared) = jobs.block_on(stop.run_until_cancelled(prepare(config, &member_tls)))
    else {
        return Ok(());
    };
    let Prepared { ports, new_member } = prepared?;
    let is_restart = new_member.is_none();

    let metrics = Arc::new(Metrics::new(
        &call_metrics::methods(),
        config.metrics_extensive,
    ));
    metrics.set_features(config);
    metrics.set_settings(config);
    member_tls.report_to(&metrics);
    let member = RunningMember::start(config, new_member, stop, &metrics, peers, &member_tls)?;
    let server = member.server().clone();
    preload_state(&server);
    jobs.spawn(run_lease_ages(server.clone(), Arc::clone(member.outbox()) as _).boxed());
    jobs.spawn(run_background_jobs(server.clone()).boxed());
    if is_restart {
        jobs.spawn(
            update_peers(config.clone(), server.clone(), Arc::clone(member.outbox())).boxed(),
        );
    }
    if let Some(mode) = config.auto_compaction {
        jobs.spawn(run_auto_compaction(server.clone(), mode).boxed());
    }
    let (opened, is_open) = watch::channel(false);
    let monitoring = Monitoring {
        metrics,
        traces,
        set_log_level: hooks.set_log_level,
    };
    let grpc_urls = ports.grpc_urls();
    let serving = ports.serve(config, &member, &monitoring, &is_open, stop, runtimes);
    let outbox = Arc::clone(member.outbox());
    let ready = move || (hooks.ready)(grpc_urls);
    jobs.spawn(open_for_clients(config.clone(), server, outbox, is_restart, opened, ready).boxed());

    return_free_memory();
    jobs.block_on(stop.cancelled());
    let ended = shut_down(member, serving, jobs);
    if let Some(traces) = monitoring.traces {
        traces.shut_down();
    }
    ended
}

/// Stops serving, and then the member. Returns the fault that stopped it, if there was one.
fn shut_down(
    member: RunningMember,
    mut serving: ServingPorts,
    jobs: &Handle,
) -> Result<(), ServeError> {
    tracing::info!("stopping");
    let began = now();
    // Watch streams end at once, so that open connections do not wait for them. Meanwhile
    // leadership is handed over.
    member.begin_stop();
    jobs.block_on(async {
        if timeout(REQUESTS_GRACE, serving.clients_ended())
            .await
            .is_err()
        {
            member.end_requests();
            serving.clients_ended().await;
        }
    });
    member.end_requests();
    jobs.block_on(serving.end_peers());
    if let Some(audit) = member.server().auth.audit()
        && jobs
            .block_on(timeout(AUDIT_SHUTDOWN, audit.flushed()))
            .is_err()
    {
        tracing::error!("the last lines of the audit log are not written");
    }
    let ended = member.end(jobs);
    tracing::info!(took = ?began.elapsed(), "stopped");
    ended
}

/// Finds the URLs of the other members after a restart.
///
/// A member that joined and restarted before it applied its own addition does not know all members.
/// Until it does, it connects to the members that the flags lead to.
async fn update_peers(config: ServerConfig, server: ServerHandle, outbox: Arc<Outbox>) {
    let own = server.identity.member_id;
    while server.state.members.read().get(own).is_none() {
        if let Some(found) = joining::find_peers(&config, server.identity).await {
            // `set_peers` reads the members too. With this lock held, it would wait for a writer
            // that waits for this lock.
            let peers = peers_of(&server.state.members.read(), own, &found);
            outbox.set_peers(peers);
        }
        tokio::time::sleep(PEERS_RETRY_INTERVAL).await;
    }
}

/// Publishes the member and checks its data, then opens the client ports.
async fn open_for_clients(
    config: ServerConfig,
    server: ServerHandle,
    outbox: Arc<Outbox>,
    is_restart: bool,
    opened: watch::Sender<bool>,
    ready: impl FnOnce(),
) {
    publish(
        &server,
        config.name.clone(),
        config.advertise_client_urls.clone(),
    )
    .await;
    if server.state.is_etcd_mode() {
        tracing::info!(
            "the cluster is in etcd mode and can go back to etcd, until `quorate migrate finish`"
        );
    }
    let origin = agree_on_origin(&server, outbox.directories().own_id()).await;
    if let Err(error) = outbox.directories().set_origin(origin).await {
        return (server.on_fault)(format!(
            "this member does not belong to its cluster: {error}"
        ));
    }
    if let Err(fault) = upkeep::start(&config, &server, outbox, is_restart).await {
        return (server.on_fault)(fault);
    }
    let member_id = format!("{:x}", server.identity.member_id);
    let name = &config.name;
    let client_urls = &config.advertise_client_urls;
    tracing::info!(
        member_id,
        name,
        ?client_urls,
        "published local member to cluster through raft"
    );
    opened.send_replace(true);
    tracing::info!("ready to serve client requests");
    log_client_addresses(&config);
    ready();
}

/// Logs etcd's line for each client address. Scripts wait for these lines.
fn log_client_addresses(config: &ServerConfig) {
    for url in config
        .listen_client
        .iter()
        .chain(&config.listen_client_http)
    {
        let address = url
            .text
            .split_once("://")
            .map_or(url.text.as_str(), |(_scheme, address)| address);
        if url.tls {
            tracing::info!(
                traffic = "grpc+http",
                address,
                "serving client traffic securely"
            );
        } else {
            tracing::info!(
                traffic = "grpc+http",
                address,
                "serving client traffic insecurely; this is strongly discouraged!"
            );
        }
    }
}
