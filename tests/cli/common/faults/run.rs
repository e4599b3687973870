//! One fault run: cluster behind proxies, load, faults, healing, checks.

use std::{env, path::PathBuf, sync::Arc, time::Duration};

use quorate_proto::etcdserverpb::{LeaseLeasesRequest, PutRequest};
use quorate_verify::{
    check::Quiet,
    history::{Answer, Call, History, LedgerRevision, Moment, Operation, Outcome},
};
use rand::RngExt;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

use super::{
    context::RunContext,
    disk::{mount_small_disks, save},
    nemesis::{EventLog, FaultInjector},
    network::Network,
    observer::observe,
    plan::{Class, Plan},
    porcupine::Porcupine,
    traffic, verdict, watchers,
};
use crate::common::{
    Clients, Cluster, DEADLINE, Member, ServerCommand, auth, env_number, header_revision,
    range_all,
    tls::{Kit, Leaf},
    use_tls,
};

/// Longer than an election. Slower progress is logged.
const SLOW_PROGRESS: Duration = Duration::from_secs(2);
const ASK_WITHIN: Duration = Duration::from_secs(3);
/// The cluster is idle if its revision does not change for this time.
const IDLE_TIME: Duration = Duration::from_millis(300);
/// How late a lease may end, in nanoseconds. Only the simulator can check a tighter limit.
const LEASE_GRACE: Moment = DEADLINE.as_nanos() as Moment;
/// Requests that must be answered before the first fault, and again after the last one.
const ANSWERED_MIN: usize = 200;
/// The default of `QUORATE_TEST_FAULT_SECS`.
const FAULT_SECS: u64 = 3;

/// The parameters of a run.
pub struct RunConfig {
    pub size: usize,
    pub classes: &'static [Class],
    pub secs: u64,
    pub seed: u64,
    /// The program of Go's client, if it adds load and checks its own history.
    pub porcupine: Option<PathBuf>,
    /// Whether to check that the checkers detect changes to the history.
    pub proves_checkers: bool,
    /// Whether all ports have mutual TLS, and authentication is on.
    pub is_secured: bool,
    pub mixed: Option<Mixed>,
}

/// A run whose members begin as etcd. Under load, members are swapped for the other program.
pub struct Mixed {
    pub etcd: ServerCommand,
    /// The members to swap before the faults, and after them. Each then leads for a while.
    pub before: Vec<usize>,
    pub after: Vec<usize>,
}

impl RunConfig {
    /// Takes the duration and the seed from the environment.
    pub fn new(size: usize, classes: &'static [Class]) -> Self {
        let secs = env_number("QUORATE_TEST_FAULT_SECS").unwrap_or(FAULT_SECS);
        let seed = env_number("QUORATE_TEST_FAULT_SEED").unwrap_or_else(rand::random);
        Self {
            size,
            classes,
            secs,
            seed,
            porcupine: None,
            proves_checkers: false,
            is_secured: false,
            mixed: None,
        }
    }
}

/// Short election timeouts cause many terms. Short logs force members that were away to receive a
/// snapshot.
const COMMON_FLAGS: [&str; 3] = [
    "--heartbeat-interval=50",
    "--election-timeout=500",
    "--snapshot-count=500",
];
/// No fault may cause a false alarm of corruption.
const OWN_FLAGS: [&str; 2] = [
    "--snapshot-catchup-entries=100",
    "--compact-hash-check-time=1s",
];

fn flags() -> Vec<&'static str> {
    let own = OWN_FLAGS
        .into_iter()
        .filter(|_| !ServerCommand::is_reference_server());
    COMMON_FLAGS.into_iter().chain(own).collect()
}

/// Runs a test. Panics with the seed, the faults and the findings if there are any.
pub async fn run(config: RunConfig) {
    Box::pin(run_all(config)).await;
}

async fn run_all(config: RunConfig) {
    let RunConfig {
        size,
        classes,
        secs,
        seed,
        porcupine,
        proves_checkers,
        is_secured,
        mixed,
    } = config;
    let is_full_disk = classes.contains(&Class::FullDisk);

    let mut network = Network::new(size).await;
    let (command, flags) = match &mixed {
        Some(mixed) => (mixed.etcd.clone(), COMMON_FLAGS.to_vec()),
        None => (ServerCommand::under_test(), flags()),
    };
    let mut cluster =
        Cluster::prepare_with_proxies(&command, size, &flags, Some(network.peer_proxy_ports()));
    let kit = is_secured.then(|| secure(&mut cluster, &network));
    let disks = is_full_disk.then(|| mount_small_disks(&mut cluster));
    network.open(
        &cluster
            .members
            .iter()
            .map(|member| (member.peer_port, member.client_port))
            .collect::<Vec<_>>(),
    );
    for (i, member) in cluster.members.iter_mut().enumerate() {
        member.start();
        network.set_pid(i, Some(member.pid()));
    }
    cluster
        .all_ready()
        .await
        .unwrap_or_else(|text| panic!("{text}"));
    if kit.is_some() {
        auth::enable(&mut cluster.clients().await, &[]).await;
    }
    let has_etcd = mixed.is_some() || ServerCommand::is_reference_server();
    let context = RunContext::with_etcd(
        has_etcd,
        network.client_endpoints(),
        cluster.endpoints(),
        ids(&cluster).await,
        seed,
    );

    let event_log = EventLog::new(context.clone());
    event_log.note(&format!(
        "QUORATE_TEST_FAULT_SEED={seed}, {size} members, {secs} s of {classes:?}"
    ));
    let porcupine =
        porcupine.map(|program| Porcupine::start(&program, &network.client_endpoints(), seed >> 2));
    let run_clients = RunClients::start(&context);
    let mut findings = Vec::new();
    let injector = FaultInjector {
        context: &context,
        network: &network,
        event_log: &event_log,
        disks: disks.as_ref(),
    };
    findings.extend(wait_for_load(&context).await.err());
    if let Some(Mixed { etcd, before, .. }) = &mixed {
        findings.extend(swap(&injector, &mut cluster, etcd, before).await.err());
    }
    Box::pin(inject_faults(
        &injector,
        &mut cluster,
        classes,
        secs,
        &mut findings,
    ))
    .await;
    if let Some(Mixed { etcd, after, .. }) = mixed.as_ref().filter(|_| findings.is_empty()) {
        findings.extend(swap(&injector, &mut cluster, etcd, after).await.err());
    }

    event_log.note("healed");
    let all: Vec<usize> = (0..size).collect();
    progress(&context, &all, &mut cluster, &event_log, &mut findings).await;
    let history = run_clients
        .finish_run(
            &context,
            &all,
            &mut cluster,
            &event_log,
            porcupine,
            &mut findings,
        )
        .await;
    if findings.is_empty() && proves_checkers {
        findings.extend(verdict::undetected_mutations(&history));
    }
    event_log.note(&format!(
        "{} KiB between members",
        network.carried_between_members() >> 10
    ));

    if keeps_directory(&findings)
        && let Some(disks) = &disks
    {
        save(disks, &mut cluster);
    }
    assert_no_findings(&mut cluster, &event_log, &history, &findings, seed);
}

/// Turns all URLs into those of TLS. The certificate of the clients names the user root.
fn secure(cluster: &mut Cluster, network: &Network) -> Kit {
    let kit = Kit::new();
    kit.put(
        "client",
        &Leaf {
            common_name: "root",
            names: &[],
            serial: 20,
            ..Leaf::default()
        },
    );
    [cluster.endpoints(), network.client_endpoints()]
        .concat()
        .into_iter()
        .for_each(|endpoint| use_tls(endpoint, kit.client()));
    let files = [
        ("cert-file", "member.pem"),
        ("key-file", "member.key"),
        ("trusted-ca-file", "ca.pem"),
    ];
    let of_peers = files.map(|(flag, file)| format!("--peer-{flag}={}", kit.text(file)));
    let secure = |member: &mut Member| {
        let urls = member
            .flags()
            .iter()
            .filter(|flag| flag.contains("http://"))
            .map(|flag| flag.replace("http://", "https://"));
        // Since 3.6, etcd refuses all clients if the revocation list is in PEM.
        let of_clients = kit
            .server_flags()
            .into_iter()
            .filter(|flag| !flag.contains("crl-file"));
        let flags: Vec<_> = urls.chain(of_clients).chain(of_peers.clone()).collect();
        member.add_flags(
            &flags
                .iter()
                .map(String::as_str)
                .chain(["--peer-client-cert-auth", "--bcrypt-cost=4"])
                .collect::<Vec<_>>(),
        );
    };
    cluster.members.iter_mut().for_each(secure);
    kit
}

/// Swaps members one at a time. Some are killed for that, and the others are stopped. The error is
/// a finding.
async fn swap(
    injector: &FaultInjector<'_>,
    cluster: &mut Cluster,
    etcd: &ServerCommand,
    order: &[usize],
) -> Result<(), String> {
    let mut random = injector.context.random(1003 + order.len() as u32);
    for &i in order {
        cluster.all_ready().await?;
        let member = &mut cluster.members[i];
        if random.random() {
            member.kill();
        } else {
            member.terminate().await;
        }
        member.swap(etcd, &ServerCommand::under_test().and(&OWN_FLAGS));
        injector.event_log.note(&format!(
            "{} starts as {}",
            member.name,
            if member.runs_quorate() {
                "quorate"
            } else {
                "etcd"
            }
        ));
        injector.start(member, i);
        member.ready().await?;
        wait_for_load(injector.context).await?;
        cluster.move_leader(i).await;
        wait_for_load(injector.context).await?;
    }
    Ok(())
}

/// All client tasks of a run: load, watches and the observer.
pub struct RunClients {
    load: Vec<JoinHandle<()>>,
    watches: Vec<JoinHandle<()>>,
    observer: JoinHandle<Result<Vec<LedgerRevision>, String>>,
}

impl RunClients {
    pub fn start(context: &Arc<RunContext>) -> Self {
        let observer = tokio::spawn(observe(context.clone()));
        Self {
            load: traffic::start(context),
            watches: watchers::start(context),
            observer,
        }
    }

    /// Stops the load, waits until leases have expired and the cluster of `members` is idle, and
    /// checks the history.
    pub async fn finish_run(
        self,
        context: &RunContext,
        members: &[usize],
        cluster: &mut Cluster,
        event_log: &EventLog,
        porcupine: Option<Porcupine>,
        findings: &mut Vec<String>,
    ) -> History {
        let Self {
            load,
            watches,
            observer,
        } = self;
        if !context.is_stopped() {
            findings.extend(wait_for_load(context).await.err());
            context.stop();
        }
        join_all(load, "clients", findings).await;
        match porcupine {
            Some(porcupine) => match porcupine.finish().await {
                Ok(text) => event_log.note(&text),
                Err(text) => findings.push(text),
            },
            None => event_log.note("without Go's client"),
        }
        let from = context.recorder.now();
        findings.extend(wait_for_lease_expiry(context, members).await.err());
        let quiet = Quiet {
            from,
            until: context.recorder.now(),
            grace: LEASE_GRACE,
        };
        if let Some(last) = wait_until_idle(context, members, cluster, event_log, findings).await {
            context.end_at(last);
            join_all(watches, "watches", findings).await;
            match timeout(DEADLINE, observer).await {
                Ok(ledger) => match ledger.expect("an observer does not panic") {
                    Ok(ledger) => context.recorder.ledger(ledger),
                    Err(text) => findings.push(text),
                },
                Err(_) => findings.push(format!("the observer did not receive revision {last}")),
            }
            verdict::compare_members(context, members, last, findings).await;
        }
        let mut history = context.recorder.take();
        verdict::add_unrecorded_writes(&mut history);
        if findings.is_empty() {
            // Without a complete ledger the checkers cannot decide.
            findings.extend(verdict::check(&history, quiet, context.has_etcd, event_log));
        }
        log_summary(&history, event_log);
        history
    }
}

/// Waits until the clients have received [`ANSWERED_MIN`] more answers. The error is a finding.
pub async fn wait_for_load(context: &RunContext) -> Result<(), String> {
    let wanted = context.recorder.answered() + ANSWERED_MIN;
    let answered = async {
        while context.recorder.answered() < wanted {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(DEADLINE, answered)
        .await
        .map_err(|_| format!("fewer than {ANSWERED_MIN} requests were answered in {DEADLINE:?}"))
}

fn keeps_directory(findings: &[String]) -> bool {
    !findings.is_empty() || env::var_os("QUORATE_TEST_FAULT_KEEP").is_some()
}

/// Panics if there are findings. Keeps the logs, the data and the history.
pub fn assert_no_findings(
    cluster: &mut Cluster,
    event_log: &EventLog,
    history: &History,
    findings: &[String],
    seed: u64,
) {
    if keeps_directory(findings) {
        cluster.keep_dir();
        verdict::report(cluster.dir(), event_log, history, findings);
    }
    assert!(
        findings.is_empty(),
        "{} findings, QUORATE_TEST_FAULT_SEED={seed}:\n{}\nkept: {}",
        findings.len(),
        findings.join("\n"),
        cluster.dir().display()
    );
}

/// Injects process faults and network faults at the same time, each from its own plan.
async fn inject_faults(
    injector: &FaultInjector<'_>,
    cluster: &mut Cluster,
    classes: &[Class],
    secs: u64,
    findings: &mut Vec<String>,
) {
    let size = cluster.members.len();
    let plan = |part, is_of_processes| {
        let fits = |class: &Class| class.is_of_processes() == is_of_processes;
        Plan {
            random: injector.context.random(part),
            classes: classes.iter().copied().filter(fits).collect(),
            size,
        }
    };
    let mut of_processes = plan(1001, true);
    let mut of_network = plan(1002, false);
    let end = Instant::now() + Duration::from_secs(secs);
    let processes = async {
        if of_processes.classes.is_empty() {
            Ok(())
        } else {
            injector
                .inject_process_faults(cluster, &mut of_processes, end)
                .await
        }
    };
    let network = async {
        if !of_network.classes.is_empty() {
            injector.inject_network_faults(&mut of_network, end).await;
        }
    };
    // The first finding ends the run.
    let both = async {
        tokio::try_join!(processes, async {
            network.await;
            Ok(())
        })
    };
    findings.extend(Box::pin(both).await.err());
    injector.network.heal();
}

/// Checks that each of these members accepts a write. Returns the revision of the last write.
pub async fn progress(
    context: &RunContext,
    members: &[usize],
    cluster: &mut Cluster,
    event_log: &EventLog,
    findings: &mut Vec<String>,
) -> Option<i64> {
    let begun = Instant::now();
    let mut last = None;
    for &i in members {
        let written = timeout(DEADLINE, async {
            loop {
                if let Some(revision) = write(context, i, ASK_WITHIN + begun.elapsed()).await {
                    return revision;
                }
                sleep(Duration::from_millis(20)).await;
            }
        });
        match written.await {
            Ok(revision) => {
                last = Some(revision);
                if begun.elapsed() > SLOW_PROGRESS {
                    event_log.note(&format!(
                        "m{} accepts writes after {:?}",
                        i + 1,
                        begun.elapsed()
                    ));
                }
            }
            Err(_) => {
                findings.push(format!(
                    "m{} accepts no write within {DEADLINE:?} after healing",
                    i + 1
                ));
                for member in &mut cluster.members {
                    findings.extend(
                        member
                            .exited()
                            .map(|status| format!("{} exited with {status}", member.name)),
                    );
                }
                return None;
            }
        }
    }
    event_log.note(&format!(
        "every member accepts writes after {:?}",
        begun.elapsed()
    ));
    last
}

/// Waits until the revision no longer changes after a write through every member, and returns it.
/// Requests that clients gave up may still be applied later.
async fn wait_until_idle(
    context: &RunContext,
    members: &[usize],
    cluster: &mut Cluster,
    event_log: &EventLog,
    findings: &mut Vec<String>,
) -> Option<i64> {
    let end = Instant::now() + DEADLINE;
    while Instant::now() < end {
        let last = progress(context, members, cluster, event_log, findings).await?;
        sleep(IDLE_TIME).await;
        let now = timeout(context.patience(ASK_WITHIN), async {
            range_all(&mut Clients::try_to(&context.direct[members[0]]).await?)
                .await
                .ok()
        })
        .await;
        if now
            .ok()
            .flatten()
            .is_some_and(|now| header_revision(&now.header) == last)
        {
            return Some(last);
        }
    }
    findings.push(format!(
        "the cluster does not become idle within {DEADLINE:?}"
    ));
    None
}

/// Waits until no member has a lease; no client renews them any more. The error is a finding.
async fn wait_for_lease_expiry(context: &RunContext, members: &[usize]) -> Result<(), String> {
    let end = Instant::now() + DEADLINE;
    for &i in members {
        let endpoint = &context.direct[i];
        loop {
            let asked = timeout(context.patience(ASK_WITHIN), async {
                let mut clients = Clients::try_to(endpoint).await?;
                Some(
                    clients
                        .lease
                        .lease_leases(LeaseLeasesRequest {})
                        .await
                        .ok()?
                        .into_inner()
                        .leases,
                )
            });
            let left = asked.await.ok().flatten();
            if left.as_ref().is_some_and(Vec::is_empty) {
                break;
            }
            if Instant::now() > end {
                return Err(format!(
                    "m{} still has leases {DEADLINE:?} after the last renewal: {left:?}",
                    i + 1
                ));
            }
            sleep(Duration::from_millis(50)).await;
        }
    }
    Ok(())
}

/// Writes through one member and records the request. Returns the revision if it was acknowledged.
pub async fn write(context: &RunContext, member: usize, limit: Duration) -> Option<i64> {
    let value = format!("{member}.{}", context.recorder.now());
    put(
        context,
        member,
        limit,
        PutRequest {
            key: "progress".into(),
            value: value.into(),
            ..Default::default()
        },
    )
    .await
}

/// Like [`write`], with the given request. Await it to the end, or the request is missing in the
/// history.
pub async fn put(
    context: &RunContext,
    member: usize,
    limit: Duration,
    request: PutRequest,
) -> Option<i64> {
    let mut clients = timeout(limit, Clients::try_to(&context.direct[member]))
        .await
        .ok()??;
    let begun = context.recorder.now();
    let call = Call::Put(request.clone());
    let answered = timeout(limit, clients.kv.put(request)).await;
    let (revision, outcome) = match answered {
        Ok(Ok(answer)) => {
            let answer = answer.into_inner();
            (
                Some(header_revision(&answer.header)),
                Outcome::Answered(Answer::Put(answer)),
            )
        }
        Ok(Err(status)) => (None, super::recorder::failure(&status)),
        Err(_) => (None, Outcome::Unknown(format!("no answer in {limit:?}"))),
    };
    let ended = context.recorder.now();
    let client = 900 + member as u32;
    let member = context.ids[member];
    context.recorder.operation(Operation {
        client,
        member,
        call,
        begun,
        ended,
        outcome,
    });
    revision
}

async fn join_all(tasks: Vec<JoinHandle<()>>, what: &str, findings: &mut Vec<String>) {
    let end = Instant::now() + DEADLINE;
    for task in tasks {
        match tokio::time::timeout_at(end, task).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => findings.push(format!("{what}: {error}")),
            Err(_) => findings.push(format!("{what} do not end within {DEADLINE:?}")),
        }
    }
}

async fn ids(cluster: &Cluster) -> Vec<u64> {
    let mut ids = Vec::new();
    for member in &cluster.members {
        let status = Clients::to(&member.endpoint())
            .await
            .status()
            .await
            .expect("a ready member returns its status");
        ids.push(status.header.expect("an answer has a header").member_id);
    }
    ids
}

fn log_summary(history: &History, event_log: &EventLog) {
    let count = |fits: fn(&Outcome) -> bool| {
        history
            .operations
            .iter()
            .filter(|operation| fits(&operation.outcome))
            .count()
    };
    let responses: usize = history
        .streams
        .iter()
        .map(|stream| stream.responses.len())
        .sum();
    event_log.note(&format!(
        "{} faults, {} requests ({} answered, {} refused, {} unknown), {} watch streams with {responses} responses, {} hashes, {} revisions",
        event_log.faults(),
        history.operations.len(),
        count(|outcome| matches!(outcome, Outcome::Answered(_))),
        count(|outcome| matches!(outcome, Outcome::Refused(_))),
        count(|outcome| matches!(outcome, Outcome::Unknown(_))),
        history.streams.len(),
        history.hashes.len(),
        history.ledger.revisions.len(),
    ));
}
