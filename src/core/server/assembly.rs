//! [`Assembly`]: all parts of a member, connected but not yet running.
//!
//! The server gives each part a thread. The simulator steps the same parts one by one.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

use parking_lot::{Mutex, RwLock};
use quorate_config::{ServerConfig, Share};
use quorate_peer::SharedTransport;
use quorate_raft::{LogFault, LogStore, announce_snapshot, is_logged};
use quorate_runtime::clock::Clock;
use quorate_security::users::Authenticator;
use quorate_state::{
    apply::{Applier, SharedState},
    membership::Membership,
    mvcc::StoredRevisions,
};
use quorate_storage::backend::{Backend, BackendError};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::{
    admission::parts::AdmissionParts,
    apply::{
        apply_loop::{ApplyLoop, InstallReceived},
        apply_progress::ApplyProgress,
    },
    cluster_clock::ClusterClock,
    commit_check::announce_overdue,
    consensus::{
        freezes::Freezes,
        group_writer::StartWriter,
        node_loop::{LoopOptions, NodeLoop, OnEffects, Wiring},
        pending_requests::{PendingRequests, first_proposal_id},
        tasks::{ApplyTask, QueuedTask},
    },
    corruption::compact_hashes::HashJobs,
    disk::{
        flush_signal::FlushSignal,
        flusher::{Flusher, records_per_plan},
        parts::DiskParts,
        received_snapshots::ReceivedSnapshots,
        state_files::BackendFiles,
        sweep_progress::SweepProgress,
    },
    handle::{Identity, QuorumParts, ServerHandle, ServerParts},
    leases::clock::LeaseClock,
    members::removal::{OnRemoved, RemovalConfirmations},
    metrics::Metrics,
    peer_handler::PeerHandler,
    watch::{handle::WatchHandle, history::StoreHistory, watch_loop::WatchLoop},
};

/// What a member is built from.
pub struct Parts {
    pub identity: Identity,
    pub options: LoopOptions,
    pub config: ServerConfig,
    pub state: SharedState,
    pub applier: Applier,
    pub log: Arc<dyn LogStore>,
    pub start_writer: StartWriter,
    pub files: Arc<dyn BackendFiles>,
    pub transport: SharedTransport,
    pub metrics: Arc<Metrics>,
    pub clock: Clock,
    pub auth: Arc<Authenticator>,
    /// Members named when this one joined. They are contacted until this member finds itself in the
    /// member list.
    pub seeds: Vec<(u64, Vec<String>)>,
    /// Called with the reason why this member must stop.
    pub on_fault: Arc<dyn Fn(String) + Send + Sync>,
    pub on_removed: OnRemoved,
}

/// The parts of a member.
pub struct Assembly {
    pub server: ServerHandle,
    pub watch: WatchHandle,
    /// Handles what other members send.
    pub inbound: Arc<PeerHandler>,
    pub raft: NodeLoop,
    pub apply: ApplyLoop,
    pub flusher: Flusher,
    pub watch_loop: WatchLoop,
    pub hash_jobs: HashJobs,
}

/// Why a member could not be built.
#[derive(Debug, thiserror::Error)]
pub enum AssemblyError {
    #[error(transparent)]
    Log(#[from] LogFault),
    #[error(transparent)]
    Backend(#[from] BackendError),
}

impl Assembly {
    /// Connects the parts of a member.
    ///
    /// # Errors
    /// When the log does not fit the state, or either cannot be read.
    pub fn new(parts: Parts) -> Result<Self, AssemblyError> {
        let Parts {
            identity,
            options,
            config,
            state,
            applier,
            log,
            start_writer,
            files,
            transport,
            metrics,
            clock,
            auth,
            seeds,
            on_fault,
            on_removed,
        } = parts;
        let backend: Arc<Backend> = Arc::clone(state.store.backend());
        let applied = applier.applied().clone();
        let shares = config.memory_shares();
        let received = Arc::new(ReceivedSnapshots::new(Arc::clone(&files)));

        // Consensus.
        let progress = Arc::new(ApplyProgress::default());
        progress.advance(applied.index, applied.term);
        let leases = Arc::new(LeaseClock::new(
            Arc::clone(&state.lessor),
            config.election_timeout,
            clock.now(),
        ));
        let overdue_index = Arc::<AtomicU64>::default();
        let cluster_clock = Arc::new(ClusterClock::new(clock.clone(), state.clone()));
        let pending_requests = Arc::new(PendingRequests::new(
            first_proposal_id(identity.member_id, clock.unix_millis()),
            config.request_timeout(),
        ));
        let (flush, woken) = FlushSignal::new(config.warning_apply_duration);
        let (tasks, task_queue) = unbounded_channel();
        let freezes = Arc::new(Freezes::new(options.tick));
        let wiring = Wiring {
            freezes: Arc::clone(&freezes),
            apply: send_tasks(tasks, clock.clone()),
            transport: Arc::clone(&transport),
            dropped: {
                let requests = Arc::clone(&pending_requests);
                Box::new(move |id, why| requests.answer(std::iter::once((id, Err(why)))))
            },
            snapshot_refused: {
                let received = Arc::clone(&received);
                Box::new(move |index| received.discard(index))
            },
            may_have_etcd: {
                let members = Arc::clone(&state.members);
                Box::new(move || members.read().may_have_etcd())
            },
            space_for_backlog: {
                let flush = flush.clone();
                let shares = shares.clone();
                Box::new(move || flush.usable().by_log.min(shares.memory_bytes() as u64))
            },
            metrics: Arc::clone(&metrics),
            on_effects: on_effects(
                Arc::clone(&leases),
                Arc::clone(&overdue_index),
                Arc::clone(&progress),
                Arc::clone(&cluster_clock),
            ),
            start_writer,
            clock: clock.clone(),
        };
        let (node, mut raft) = NodeLoop::new(options, Arc::clone(&log), applied.clone(), wiring)?;
        if state.members.read().is_removed(identity.member_id) {
            raft.was_removed();
        }

        // What the threads share with requests.
        let StoredRevisions { compact, swept, .. } =
            StoredRevisions::read(backend.state().durable.read()?.as_ref())?;
        let sweep = Arc::new(SweepProgress::new(compact, swept));
        let history = Arc::new(StoreHistory(Arc::clone(&state.store)));
        let (watch, watch_loop) = WatchHandle::new(history, shares.clone());
        let (disk, hash_jobs) = DiskParts::new(flush.clone(), Arc::clone(&sweep));
        let compact_hashes = Arc::clone(&disk.compact_hashes);

        // The entry points for clients and for other members.
        let removed = Arc::<AtomicBool>::default();
        let server = ServerHandle::new(ServerParts {
            identity,
            config,
            state: state.clone(),
            node: node.clone(),
            progress: Arc::clone(&progress),
            leases: Arc::clone(&leases),
            metrics: Arc::clone(&metrics),
            clock: clock.clone(),
            cluster_clock,
            transport: Arc::clone(&transport),
            auth: Arc::clone(&auth),
            admission: AdmissionParts::new(shares.clone(), Arc::clone(&pending_requests), freezes),
            disk,
            quorum: QuorumParts {
                overdue_index,
                removed: Arc::clone(&removed),
                ..QuorumParts::default()
            },
            on_fault,
        });
        let inbound = Arc::new(PeerHandler {
            server: server.clone(),
            log: Arc::clone(&log),
            received: Arc::clone(&received),
            removal: RemovalConfirmations::new(
                identity.member_id,
                mark_removed(removed, on_removed),
            ),
            last_index_at_start: log.state()?.last.index,
            join_page: Default::default(),
        });

        // The apply and flush threads.
        let applier = Arc::new(Mutex::new(applier));
        let apply = ApplyLoop {
            tasks: task_queue,
            shares: shares.clone(),
            applier: Arc::clone(&applier),
            backend: Arc::clone(&backend),
            node: node.clone(),
            pending_requests,
            progress,
            leases,
            flush: flush.clone(),
            sweep: Arc::clone(&sweep),
            watch: watch.clone(),
            compact_hashes,
            metrics: Arc::clone(&metrics),
            auth,
            state: state.clone(),
            install_received: install_received(Arc::clone(&log), received),
            member_id: identity.member_id,
            on_members_changed: update_peers(
                Arc::clone(&state.members),
                transport,
                identity.member_id,
                seeds,
            ),
            clock: clock.clone(),
            known_leader: 0,
            leader: 0,
        };
        let flusher = Flusher {
            records_per_plan: records_per_plan(shares.get(Share::Unflushed)),
            space_quota: server.config.space_quota(),
            applier,
            backend,
            node,
            is_logged: Box::new(move |point| is_logged(&*log, point)),
            signal: flush,
            woken,
            sweep,
            files,
            metrics,
            clock,
            compressor: server.config.compression.then(Mutex::default),
            defragmenting: Mutex::default(),
            log_syncs: Mutex::default(),
        };
        Ok(Self {
            server,
            watch,
            inbound,
            raft,
            apply,
            flusher,
            watch_loop,
            hash_jobs,
        })
    }
}

/// Returns a function that announces a received snapshot in the log, and then installs it.
fn install_received(log: Arc<dyn LogStore>, received: Arc<ReceivedSnapshots>) -> InstallReceived {
    Box::new(move |index| {
        announce_snapshot(&*log, index).map_err(|fault| fault.to_string())?;
        received.install(index)
    })
}

/// Returns a function that queues a task for the apply thread.
fn send_tasks(
    tasks: UnboundedSender<QueuedTask>,
    clock: Clock,
) -> Box<dyn FnMut(ApplyTask) + Send> {
    Box::new(move |task| {
        // This fails only after the apply thread has ended with a fault, which it has reported.
        let _ = tasks.send((clock.now(), task));
    })
}

/// Returns a function that attaches times and the overdue index to messages, and notes
/// committed changes of leases.
fn on_effects(
    leases: Arc<LeaseClock>,
    overdue_index: Arc<AtomicU64>,
    progress: Arc<ApplyProgress>,
    cluster_clock: Arc<ClusterClock>,
) -> OnEffects {
    Box::new(move |effects| {
        cluster_clock.send(effects);
        announce_overdue(&mut effects.send, &overdue_index, progress.index());
        if !effects.committed.is_empty() {
            leases.committed(&effects.committed, progress.index());
        }
    })
}

/// Returns a function that sets `removed` and then calls `on_removed`.
fn mark_removed(removed: Arc<AtomicBool>, on_removed: OnRemoved) -> OnRemoved {
    Box::new(move || {
        removed.store(true, Ordering::SeqCst);
        on_removed();
    })
}

/// Returns a function that connects to the current members and closes the links to all others.
fn update_peers(
    members: Arc<RwLock<Membership>>,
    transport: SharedTransport,
    own: u64,
    seeds: Vec<(u64, Vec<String>)>,
) -> Box<dyn Fn() + Send> {
    Box::new(move || {
        let peers = peers_of(&members.read(), own, &seeds);
        transport.set_peers(peers);
    })
}

/// Returns the members to connect to. While `own` is not in the member list, this includes the
/// `seeds`, which were named when it joined.
pub fn peers_of(
    members: &Membership,
    own: u64,
    seeds: &[(u64, Vec<String>)],
) -> Vec<(u64, Vec<String>)> {
    let mut peers: Vec<_> = members
        .iter()
        .map(|member| (member.id, member.peer_urls.clone()))
        .collect();
    if members.get(own).is_none() {
        peers.extend(
            seeds
                .iter()
                .filter(|(id, _)| members.get(*id).is_none() && !members.is_removed(*id))
                .cloned(),
        );
    }
    peers
}
