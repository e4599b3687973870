//! The life of a member, from its start to its stop.

use std::{path::Path, sync::Arc, thread, time::Duration};

use futures_util::FutureExt;
use parking_lot::Mutex;
use quorate_config::{ListenUrl, MemberKind, ServerConfig};
use quorate_http::log_level::SetLogLevel;
use quorate_listener::{
    grpc::call_metrics, limits::connection_limits::ConnectionLimits, traces::Traces,
};
use quorate_peer::{Outbox, Transport};
use quorate_runtime::{background::return_free_memory, clock::now};
use quorate_server::{
    ServerHandle, Waiting, agree_on_origin,
    history::{guard::Guard, report_conflicts},
    join::manager::Manager,
    metrics::Metrics,
    peers_of, publish, publishing_obstacle, run_auto_compaction, run_background_jobs,
};
use quorate_storage::data_dir::{DataDir, check_layout, notes};
use tokio::{runtime::Handle, sync::watch, time::timeout};
use tokio_util::sync::CancellationToken;

use super::{
    error::ServeError,
    history::{self, Ending, Offers},
    initial_users, joining,
    managed::{entering::FetchSnapshot, network::participant, running::Managed},
    opening::open_unless_stopped,
    ports::{Monitoring, ServingPorts},
    preload::preload_state,
    preparation::{Prepared, prepare},
    recovery, repair,
    restart::{Memory, Restart},
    running_member::RunningMember,
    threads::{RuntimeThreads, Runtimes},
    tls_files::MemberTls,
    upkeep, witness,
};

/// Callbacks into the program that runs the member.
pub struct Hooks {
    /// Called when the member serves clients, with the URLs on which it serves gRPC.
    pub ready: Box<dyn FnOnce(Vec<String>) + Send>,
    /// Changes the program's log level. Without it, `/config/local/log` is not served.
    pub set_log_level: Option<SetLogLevel>,
    /// Supplies the first data, if a member with `--join` founds a cluster.
    pub initial_snapshot: Option<FetchSnapshot>,
}

/// The [`Hooks`] in a form that several starts can use.
struct SharedHooks {
    ready: Arc<dyn Fn(Vec<String>) + Send + Sync>,
    set_log_level: Option<SetLogLevel>,
    initial_snapshot: Option<FetchSnapshot>,
}

impl From<Hooks> for SharedHooks {
    fn from(hooks: Hooks) -> Self {
        let first_ready = Mutex::new(Some(hooks.ready));
        Self {
            ready: Arc::new(move |urls| {
                if let Some(ready) = first_ready.lock().take() {
                    ready(urls);
                }
            }),
            set_log_level: hooks.set_log_level,
            initial_snapshot: hooks.initial_snapshot,
        }
    }
}

/// Interval of the attempts to find the other members; see [`update_peers`].
const PEERS_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How long a stopping member serves its open requests, and those that are still on their way.
const REQUESTS_GRACE: Duration = Duration::from_millis(400);
/// That time while work is in progress. It is etcd's default request timeout.
const WORK_GRACE: Duration = Duration::from_secs(7);
/// When that has run out, the errors of the remaining requests have this long to leave.
const ERRORS_GRACE: Duration = Duration::from_millis(100);
const WORK_CHECK_INTERVAL: Duration = Duration::from_millis(10);
/// How long writing the rest of the audit log may take at the end.
const AUDIT_SHUTDOWN: Duration = Duration::from_secs(5);
/// How long a stop waits for threads that still read the data, such as one that computes a hash.
/// If they take longer, the directory cannot be opened again until they end.
const READERS_WAIT_MAX: Duration = Duration::from_secs(30);
const READERS_CHECK_INTERVAL: Duration = Duration::from_millis(5);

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
    if config.kind == MemberKind::Witness {
        // All members may share one configuration, so the client settings are no error.
        config.listen_client.clear();
        config.listen_client_http.clear();
        config.advertise_client_urls.clear();
    }
    let hooks = SharedHooks::from(hooks);
    let mut cause = None;
    let mut memory = Memory::default();
    // Each further start sets data aside, which has a limit, or follows a meeting with another history.
    loop {
        let mut threads = RuntimeThreads::default();
        let runtimes = threads.start_all().map_err(ServeError::Runtime)?;
        let may_rejoin = config.join.is_some() && !matches!(cause, Some(Restart::AsNewcomer(_)));
        let ended = serve(&mut config, &stop, &hooks, &runtimes, cause, &mut memory);
        drop(threads);
        let restart = match ended {
            Ok(Some(restart)) => restart,
            Ok(None) => return Ok(()),
            Err(error) => Restart::after(&error, may_rejoin)
                .ok_or_else(|| repair::mark_if_damaged(&config, error))?,
        };
        wait_until_closed(&config.data_dir);
        match &restart {
            Restart::Replaced(reason) => notes::mark_replaced(&config.data_dir, reason)?,
            _ if stop.is_cancelled() => return Ok(()),
            Restart::Recovered => recovery::begin(&config)?,
            Restart::AsNewcomer(_) | Restart::GaveWay => {}
        }
        if !matches!(restart, Restart::GaveWay) {
            memory = Memory::default();
        }
        cause = Some(restart);
    }
}

/// Waits until the background threads of a stopped member have closed its files.
pub fn wait_until_closed(data_dir: &Path) {
    let deadline = now() + READERS_WAIT_MAX;
    while DataDir::is_open(data_dir) {
        if now() >= deadline {
            tracing::warn!(?data_dir, "the directory of a stopped member is still open");
            return;
        }
        thread::park_timeout(READERS_CHECK_INTERVAL);
    }
}

/// Starts the member, blocks until it must stop, and then shuts it down.
fn serve(
    config: &mut ServerConfig,
    told_to_stop: &CancellationToken,
    hooks: &SharedHooks,
    runtimes: &Runtimes,
    cause: Option<Restart>,
    memory: &mut Memory,
) -> Result<Option<Restart>, ServeError> {
    let Runtimes { jobs, peers, .. } = runtimes;
    let _inside = jobs.enter();
    let traces = match &config.tracing {
        Some(tracing) => Some(Arc::new(Traces::start(tracing)?)),
        None => None,
    };
    let member_tls = MemberTls::new(config)?;
    let waiting = Waiting::default();
    let preparing = prepare(
        config,
        &member_tls,
        cause,
        hooks.initial_snapshot.clone(),
        &waiting,
        &runtimes.clients[0],
    );
    let Some(prepared) = jobs.block_on(told_to_stop.run_until_cancelled(preparing)) else {
        return Ok(None);
    };
    let prepared = prepared?;

    let metrics = Arc::new(Metrics::new(
        &call_metrics::methods(),
        config.metrics_extensive,
    ));
    metrics.set_features(config);
    metrics.set_settings(config);
    member_tls.report_to(&metrics);
    if config.kind == MemberKind::Witness {
        let ready = || (hooks.ready)(Vec::new());
        let tls = &member_tls;
        return witness::serve(
            config,
            prepared,
            tls,
            metrics,
            runtimes,
            told_to_stop,
            memory,
            ready,
        );
    }
    let Prepared { ports, new_member } = prepared;
    let is_restart = new_member.is_none();
    let join = match &config.join {
        Some(join) => Some((join, participant(config, join, &member_tls)?)),
        None => None,
    };
    let opening = open_unless_stopped(config, new_member, &waiting, told_to_stop);
    let Some(opened) = jobs.block_on(opening)? else {
        return Ok(None);
    };
    // A fault or a removal cancels this too.
    let stop = &CancellationToken::new();
    let member = RunningMember::start(config, opened, stop, &metrics, peers, &member_tls)?;
    let participant = join.as_ref().map(|(_, participant)| participant);
    let met = std::mem::take(&mut memory.met);
    let guard = history::new_guard(config, &member_tls, member.outbox(), participant, met);
    let managed = join.map(|(join, participant)| Managed::new(join, participant, &member));
    let served_until = *memory
        .served_until
        .get_or_insert(member.inbound().0.last_index_at_start);
    let server = member.server().clone();
    preload_state(&server);
    jobs.spawn(run_background_jobs(server.clone()).boxed());
    let watch = member.watch().clone();
    jobs.spawn(watch.run_guard_expiry(server.clock.clone()).boxed());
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
        set_log_level: hooks.set_log_level.clone(),
    };
    let grpc_urls = ports.grpc_urls();
    let serving = ports.serve(config, &member, &monitoring, &is_open, stop, runtimes);
    let outbox = Arc::clone(member.outbox());
    let on_ready = Arc::clone(&hooks.ready);
    let stopping = stop.clone();
    let listening = [
        config.listen_client.clone(),
        config.listen_client_http.clone(),
    ]
    .concat();
    let open = move || announce_ready(&stopping, &opened, &listening, || on_ready(grpc_urls));
    let manager = managed.as_ref().map(|it| Arc::clone(&it.manager));
    let guarding = Arc::clone(&guard);
    jobs.spawn(async move { guarding.run().await }.boxed());
    jobs.spawn(report_conflicts(server.clone(), guard.findings()).boxed());
    let gates = Gates {
        guard: Arc::clone(&guard),
        manager,
        waiting: waiting.clone(),
    };
    let opening = open_for_clients(config.clone(), server, outbox, gates, is_restart, open);
    jobs.spawn(opening.boxed());

    return_free_memory();
    let running = async {
        let guarded = guard_history(member.server(), &guard, &waiting, &is_open, served_until);
        match &managed {
            Some(managed) => tokio::select! {
                restart = guarded => restart,
                restart = managed.run(&waiting, told_to_stop) => restart,
            },
            None => told_to_stop.run_until_cancelled(guarded).await.flatten(),
        }
    };
    let restart = jobs.block_on(stop.run_until_cancelled(running)).flatten();
    stop.cancel();
    memory.met = member.outbox().meetings().met().clone();
    if *is_open.borrow() {
        memory.served_until = Some(u64::MAX);
    }
    // A member that is removed while it serves ends. Otherwise `member remove` would be undone.
    let has_outdated_data = managed.is_some() && member.has_left() && !*is_open.borrow();
    let ended = shut_down(member, serving, jobs);
    if let Some(traces) = monitoring.traces {
        traces.shut_down();
    }
    match ended {
        Ok(()) | Err(ServeError::Removed { .. }) if has_outdated_data => {
            let reason = "the cluster has removed this member";
            Ok(Some(Restart::AsNewcomer(reason.into())))
        }
        Err(ServeError::Fault(_)) if matches!(restart, Some(Restart::Replaced(_))) => Ok(restart),
        ended => ended.map(|()| restart),
    }
}

/// Waits until the history of a member, or an operator's request for a recovery, makes it stop.
async fn guard_history(
    server: &ServerHandle,
    guard: &Guard,
    waiting: &Waiting,
    is_open: &watch::Receiver<bool>,
    served_until: u64,
) -> Option<Restart> {
    // A copy from the time as the only member elects itself at once. Its own entries have no data.
    let is_idle_copy = |fork: Option<u64>| {
        let is_sole_voter = server.voter_ids() == [server.identity.member_id];
        let has_served = *is_open.borrow() || fork.is_none_or(|index| index <= served_until);
        server.config.join.is_some() && is_sole_voter && !has_served
    };
    let must_restart = |fork| *is_open.borrow() || is_idle_copy(fork);
    let offers = Some(Offers::new(server.clone()));
    let own = server.identity.member_id;
    // After a fault, the member ends its requests without a time of grace.
    match history::act(guard, own, waiting, offers, must_restart).await {
        Ending::Recover => Some(Restart::Recovered),
        Ending::GiveWay { fork } if is_idle_copy(fork) => Some(Restart::AsNewcomer(
            "its data is an old copy, from the time when it was the only member".into(),
        )),
        Ending::GiveWay { .. } => Some(Restart::GaveWay),
        Ending::Replaced(reason) => {
            (server.on_fault)(reason.clone());
            Some(Restart::Replaced(reason))
        }
        Ending::Leave { reason } => {
            (server.on_fault)(reason);
            None
        }
    }
}

/// Stops serving, and then the member. Returns the fault that stopped it, if there was one.
fn shut_down(
    member: RunningMember,
    mut serving: ServingPorts,
    jobs: &Handle,
) -> Result<(), ServeError> {
    tracing::info!("stopping");
    let began = now();
    // Watch streams get no further events, so that open connections do not wait for them. Meanwhile
    // leadership is handed over.
    member.begin_stop();
    if !member.is_healthy() {
        // Consensus has ended. The others replace a member at once if it has no connections left.
        serving.close_peers();
        member.server().transport.set_peers(Vec::new());
    }
    let connections = serving.connections.clone();
    let has_open_work = jobs.block_on(async {
        tokio::select! {
            () = serving.clients_ended() => false,
            waited = timeout(WORK_GRACE, grace_period(&member, connections.as_ref())) => waited.is_err(),
        }
    });
    if has_open_work {
        tracing::warn!(waited = ?WORK_GRACE, "the time for open requests has run out; ending them");
    }
    member.end_requests();
    serving.requests_ended.cancel();
    if has_open_work {
        jobs.block_on(serving.end_clients_within(ERRORS_GRACE));
    } else {
        jobs.block_on(serving.clients_ended());
    }
    // A leader needs the answers of its successor, which arrive on the peer ports.
    jobs.block_on(member.server().node.wait_for_hand_over());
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

/// Waits for [`REQUESTS_GRACE`], and then until no work is in progress and its responses are
/// delivered. A fault ends the second wait, because the work may depend on the thread that has failed.
async fn grace_period(member: &RunningMember, connections: Option<&ConnectionLimits>) {
    let is_busy = || {
        has_work(member.server())
            || member.watch().queued_responses() > 0
            || connections.is_some_and(ConnectionLimits::has_transfers)
    };
    tokio::time::sleep(REQUESTS_GRACE).await;
    while member.is_healthy() && is_busy() {
        tokio::time::sleep(WORK_CHECK_INTERVAL).await;
    }
}

/// Whether a call is open that will end by itself, unlike a watch or a wait for a lock. A member that
/// is cut off cannot finish reads and writes, but it can finish a backup or a defragmentation.
fn has_work(server: &ServerHandle) -> bool {
    let is_cut_off = server.node.status().is_cut_off;
    let has_proposals = !is_cut_off && !server.admission.pending_requests.is_empty();
    let mut methods = server.metrics.grpc.methods.iter();
    let has_calls = methods.any(|method| {
        let is_maintenance = method.name.starts_with("etcdserverpb.Maintenance/");
        let is_finite = method.responds_promptly() || method.name.starts_with("etcdserverpb.KV/");
        method.has_open_calls() && (is_maintenance || (is_finite && !is_cut_off))
    });
    has_proposals || has_calls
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

/// What must agree before a member serves clients, and where it shows why it waits.
struct Gates {
    guard: Arc<Guard>,
    manager: Option<Arc<Manager>>,
    waiting: Waiting,
}

/// Publishes the member and checks its data, then opens the client ports.
async fn open_for_clients(
    config: ServerConfig,
    server: ServerHandle,
    outbox: Arc<Outbox>,
    gates: Gates,
    is_restart: bool,
    open: impl FnOnce(),
) {
    let Gates {
        guard,
        manager,
        waiting,
    } = gates;
    let catching_up = waiting.because(publishing_obstacle(server.clone()));
    publish(
        &server,
        config.name.clone(),
        config.advertise_client_urls.clone(),
    )
    .await;
    drop(catching_up);
    if server.state.etcd_mode().is_on {
        tracing::info!(
            "the cluster is in etcd mode and can go back to etcd, until `quorate migrate finish`"
        );
    }
    if let Some(manager) = manager {
        manager.wait_until_established(&waiting).await;
    }
    let comparing = waiting.because("it checks that no other history has precedence");
    guard.wait_until_clear().await;
    drop(comparing);
    if let Err(error) = initial_users::create(&server, &config.initial_users).await {
        return (server.on_fault)(format!("--initial-users-file: {error}"));
    }
    let origin = agree_on_origin(&server, outbox.directories().own_id()).await;
    if let Err(error) = outbox.directories().set_origin(origin).await {
        return (server.on_fault)(format!(
            "this member does not belong to its cluster: {error}"
        ));
    }
    let _reason = waiting.because("it compares its data with that of the other members");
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
    open();
}

/// Opens the client ports and reports it, unless a fault or a signal has begun the stop.
fn announce_ready(
    stop: &CancellationToken,
    opened: &watch::Sender<bool>,
    listening: &[ListenUrl],
    ready: impl FnOnce(),
) {
    if stop.is_cancelled() {
        return;
    }
    opened.send_replace(true);
    tracing::info!("ready to serve client requests");
    log_client_addresses(listening);
    ready();
}

/// Logs etcd's line for each client address. Scripts wait for these lines.
fn log_client_addresses(listening: &[ListenUrl]) {
    for url in listening {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stopping_member_does_not_become_ready() {
        let stop = CancellationToken::new();
        let announce = || {
            let (opened, is_open) = watch::channel(false);
            let mut is_reported = false;
            announce_ready(&stop, &opened, &[], || is_reported = true);
            (*is_open.borrow(), is_reported)
        };
        assert_eq!(announce(), (true, true));
        stop.cancel();
        assert_eq!(announce(), (false, false));
    }
}
