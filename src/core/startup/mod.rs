//! Starts a member, runs it until it is told to stop, and shuts it down.
//!
//! 1. `tls_files` reads certificates and keys.
//! 2. `joining` finds the cluster, if the data directory is new; `discovery` looks members up in
//!    DNS or a discovery service. `repair` replaces the data of a directory that is marked as
//!    damaged. `conversion` converts a directory of etcd.
//! 3. `ports` binds the addresses.
//! 4. `opening` opens the data directory, and `running_member` starts the threads for consensus,
//!    apply, flush and watch.
//! 5. The member publishes its name and URLs through Raft, and then serves clients. `upkeep`
//!    checks its data.
//!
//! To stop, it ends watches and hands leadership over, completes requests, closes the connections
//! of the other members, and flushes the state. [`run`] does all of this.

pub mod discovery;

mod conversion;
mod directories;
mod error;
mod joining;
mod memory;
mod new_member;
pub mod open_files;
mod opening;
mod ports;
mod repair;
mod running_member;
mod threads;
mod tls_files;
mod upkeep;

use std::{sync::Arc, time::Duration};

pub use error::{JoinError, ServeError};
use futures_util::FutureExt;
pub use opening::{OpenedMember, open_member};
use quorate_storage::data_dir::{check_layout, notes};
pub use repair::replace_state_and_log;
use tokio::{runtime::Handle, sync::watch, time::timeout};
pub use tokio_util::sync::CancellationToken;

use self::{
    ports::{BoundPorts, Monitoring, Runtimes, ServingPorts},
    running_member::RunningMember,
    threads::RuntimeThreads,
    tls_files::MemberTls,
};
use crate::{
    api::http::log_level::SetLogLevel,
    config::ServerConfig,
    listener::{grpc::call_metrics, traces::Traces},
    offline::convert::needs_conversion,
    peer::{Outbox, Transport},
    runtime::{background::return_free_memory, clock::now},
    server::{
        ServerHandle, agree_on_origin, metrics::Metrics, peers_of, publish, run_auto_compaction,
        run_background_jobs,
    },
};

/// Callbacks into the program that runs the member.
pub struct Hooks {
    /// Called once, when the member serves clients.
    pub ready: fn(),
    pub set_log_level: SetLogLevel,
}

/// Interval of the attempts to find the other members; see [`update_peers`].
const PEERS_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How long active requests may take after the server is told to stop. The remaining ones get an
/// error; the listeners allow a little more time for that.
const REQUESTS_GRACE: Duration = Duration::from_millis(400);
/// How long writing the rest of the audit log may take at the end.
const AUDIT_SHUTDOWN: Duration = Duration::from_secs(5);

/// Runs a server until `stop` is triggered. Returns `Ok` if it stopped as told, or was removed from
/// its cluster while it ran.
///
/// # Errors
/// If the member cannot start, or stops because of a fault. All acknowledged writes are on disk
/// even then.
pub fn run(
    mut config: ServerConfig,
    stop: CancellationToken,
    hooks: Hooks,
) -> Result<(), ServeError> {
    open_files::raise_limit();
    memory::avoid_huge_pages();
    memory::limit_heap_of_libraries();
    check_layout(&config.data_dir)?;
    // A damaged member restarts with the flags of its first start. It must not remove the other
    // members then, because it needs them for the repair.
    config.force_new_cluster =
        config.force_new_cluster && notes::damage(&config.data_dir)?.is_none();
    let mut threads = RuntimeThreads::default();
    let ended = serve(
        &config,
        &stop,
        hooks,
        &threads.start_all().map_err(ServeError::Runtime)?,
    );
    drop(threads);
    ended.map_err(|error| repair::mark_if_damaged(&config, error))
}

fn serve(
    config: &ServerConfig,
    stop: &CancellationToken,
    hooks: Hooks,
    runtimes: &Runtimes,
) -> Result<(), ServeError> {
    let Runtimes { jobs, peers, .. } = runtimes;
    let _inside = jobs.enter();
    let traces = config
        .tracing
        .as_ref()
        .map(Traces::start)
        .transpose()?
        .map(Arc::new);
    // Joining comes before the ports are bound. Members of a new cluster that start together query
    // each other. An unbound port fails such a query at once. A port that is bound but not served
    // yet would let both members wait for each other.
    let member_tls = MemberTls::new(config)?;
    let mut ports = None;
    let new_member = if needs_conversion(&conversion::paths_of(config))? {
        let ports = ports.insert(BoundPorts::bind(config, &member_tls)?);
        let Some(()) = unless_stopped(stop, jobs, conversion::convert_directory(config, ports))?
        else {
            return Ok(());
        };
        None
    } else if config.has_data() {
        let Some(()) = unless_stopped(stop, jobs, repair::repair_if_damaged(config, &member_tls))?
        else {
            return Ok(());
        };
        None
    } else {
        let found = unless_stopped(stop, jobs, joining::find(config));
        let Some(found) = found.map_err(|error| opening::blame_directory(config, error))? else {
            return Ok(());
        };
        Some(found)
    };
    let is_restart = new_member.is_none();
    // Binding comes before opening the data directory, so a second start with the same ports
    // changes nothing.
    let ports = ports.map_or_else(|| BoundPorts::bind(config, &member_tls), Ok)?;
    if let Some(founder) = new_member
        .as_ref()
        .filter(|member| member.members.len() == 1)
    {
        let checked = unless_stopped(
            stop,
            jobs,
            joining::refuse_running_cluster(config, founder.identity, &ports),
        );
        let Some(()) = checked.map_err(|error| opening::blame_directory(config, error))? else {
            return Ok(());
        };
    }
    let metrics = Arc::new(Metrics::new(
        &call_metrics::methods(),
        config.metrics_extensive,
    ));
    metrics.set_features(config);
    metrics.set_settings(config);
    member_tls.report_to(&metrics);
    let member = RunningMember::start(config, new_member, stop, &metrics, peers, &member_tls)?;
    let server = member.server().clone();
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
    let serving = ports.serve(config, &member, &monitoring, (&is_open, stop), runtimes);
    jobs.spawn(
        open_for_clients(
            config.clone(),
            server,
            Arc::clone(member.outbox()),
            is_restart,
            opened,
            hooks.ready,
        )
        .boxed(),
    );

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

/// Runs work that may take long. Returns `None` if `stop` is triggered first.
fn unless_stopped<T, E: Into<ServeError>>(
    stop: &CancellationToken,
    jobs: &Handle,
    work: impl Future<Output = Result<T, E>>,
) -> Result<Option<T>, ServeError> {
    jobs.block_on(async {
        tokio::select! {
            biased;
            () = stop.cancelled() => Ok(None),
            done = work => done.map(Some).map_err(Into::into),
        }
    })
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
    ready: fn(),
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
    for (address, is_secure) in ports::announcement(&config) {
        if is_secure {
            tracing::info!(
                traffic = "grpc+http",
                address,
                "serving client traffic securely"
            );
            continue;
        }
        tracing::info!(
            traffic = "grpc+http",
            address,
            "serving client traffic insecurely; this is strongly discouraged!"
        );
    }
    ready();
}
