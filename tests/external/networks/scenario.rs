//! A cluster in a test network that serves clients while the network changes.
//!
//! The clients are those of [`crate::common::faults`]: they write, read, watch and hold leases, and
//! record what they see. After each step, members must accept writes. At the end, the checkers
//! verify the whole history.

use std::{sync::Arc, time::Duration};

use quorate_proto::etcdserverpb::{MoveLeaderRequest, PutRequest};
use rand::RngExt;
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{Instant, sleep, timeout_at},
};

use super::lab::{TestNetwork, address, endpoint, set_urls};
use crate::common::{
    Clients, Cluster, DEADLINE, ServerCommand, env_number,
    faults::{
        context::RunContext,
        nemesis::{EventLog, leader},
        run::{RunClients, assert_no_findings, put, write},
    },
    retry, wait_for,
};

/// How long clients use the cluster in each step.
const STEP_SECS: u64 = 1;
/// A write through a follower is lost if the leader is. Longer than a write takes with 300 ms in
/// each direction. Later attempts wait longer.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(20);

pub struct Scenario<'a> {
    pub network: &'a TestNetwork,
    pub cluster: Cluster,
    pub ids: Vec<u64>,
    context: Arc<RunContext>,
    event_log: EventLog,
    clients: RunClients,
    /// Writes that check whether members serve.
    attempts: JoinSet<()>,
    findings: Vec<String>,
}

impl<'a> Scenario<'a> {
    /// Starts a cluster whose members know each other by `hosts`, and its clients. In a mixed
    /// cluster, the first member leads.
    pub async fn start(network: &'a TestNetwork, flags: &[&str], hosts: &[String]) -> Self {
        Self::start_with_scheme(network, flags, hosts, "http").await
    }

    /// Like [`Scenario::start`], with this scheme in the peer URLs.
    pub async fn start_with_scheme(
        network: &'a TestNetwork,
        flags: &[&str],
        hosts: &[String],
        scheme: &str,
    ) -> Self {
        let mut cluster = network.cluster(flags);
        for (i, member) in cluster.members.iter_mut().enumerate() {
            set_urls(member, i, 0, hosts, scheme);
            member.start();
        }
        cluster
            .all_ready()
            .await
            .unwrap_or_else(|text| panic!("{text}"));
        network.replace_members(&mut cluster).await;
        let endpoints: Vec<_> = (0..hosts.len()).map(endpoint).collect();
        let mut ids = Vec::new();
        for endpoint in &endpoints {
            ids.push(
                Clients::to(endpoint)
                    .await
                    .status()
                    .await
                    .unwrap()
                    .header
                    .unwrap()
                    .member_id,
            );
        }
        let seed = env_number("QUORATE_TEST_FAULT_SEED").unwrap_or_else(|| rand::rng().random());
        let has_etcd = network.mix.is_some() || ServerCommand::is_reference_server();
        let context =
            RunContext::with_etcd(has_etcd, endpoints.clone(), endpoints, ids.clone(), seed);
        let event_log = EventLog::new(context.clone());
        let clients = RunClients::start(&context);
        let scenario = Self {
            network,
            cluster,
            ids,
            context,
            event_log,
            clients,
            attempts: JoinSet::new(),
            findings: Vec::new(),
        };
        if network.mix.is_some() {
            scenario.lead(0).await;
        }
        scenario
    }

    /// Like [`Scenario::start`], with members that know each other by address.
    pub async fn start_by_address(network: &'a TestNetwork, size: usize, flags: &[&str]) -> Self {
        let hosts: Vec<_> = (0..size).map(|i| address(i, 0).to_string()).collect();
        Self::start(network, flags, &hosts).await
    }

    /// Starts a member again. The checkers then expect that it does not answer from before.
    pub fn restart(&mut self, i: usize) {
        self.context.recorder.start(self.ids[i]);
        self.cluster.members[i].start();
    }

    /// Returns the index of the leader.
    pub async fn leader(&self) -> usize {
        wait_for("there is a leader", async || leader(&self.context).await).await
    }

    /// Makes a member the leader.
    pub async fn lead(&self, i: usize) {
        let request = MoveLeaderRequest {
            target_id: self.ids[i],
        };
        retry("the leadership moves", async || {
            Clients::to(&endpoint(self.leader().await))
                .await
                .maintenance
                .move_leader(request)
                .await
                .ok()
        })
        .await;
    }

    /// Writes a key through one member until it is acknowledged.
    pub async fn put(&self, member: usize, key: &str, value: &[u8]) {
        let request = PutRequest {
            key: key.as_bytes().to_vec().into(),
            value: value.to_vec().into(),
            ..Default::default()
        };
        while put(&self.context, member, DEADLINE, request.clone())
            .await
            .is_none()
        {
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Checks that each of these members accepts a write, and lets the clients use the cluster.
    /// Call it after a change, which `what` describes.
    pub async fn step(&mut self, what: &str, members: &[usize]) {
        self.check(what, members, members.len()).await;
    }

    /// Like [`Scenario::step`], for a change that leaves any majority.
    pub async fn step_with_majority(&mut self, what: &str) {
        let all: Vec<_> = (0..self.ids.len()).collect();
        self.check(what, &all, all.len() / 2 + 1).await;
    }

    async fn check(&mut self, what: &str, members: &[usize], needed: usize) {
        self.event_log.note(what);
        let begun = Instant::now();
        let end = begun + DEADLINE;
        let (served, mut serving) = mpsc::unbounded_channel();
        for &i in members {
            let context = self.context.clone();
            let served = served.clone();
            self.attempts.spawn(async move {
                while Instant::now() < end {
                    if write(&context, i, WRITE_TIMEOUT + begun.elapsed() / 4)
                        .await
                        .is_some()
                    {
                        // Unused if enough members serve already.
                        let _ = served.send(i);
                        return;
                    }
                    sleep(RETRY_PAUSE).await;
                }
            });
        }
        let mut found = Vec::new();
        while found.len() < needed
            && let Ok(Some(i)) = timeout_at(end, serving.recv()).await
        {
            found.push(i);
        }
        self.event_log.note(&format!(
            "members {found:?} serve after {:?}",
            begun.elapsed()
        ));
        if found.len() < needed {
            self.findings.push(format!(
                "{what}: after {DEADLINE:?} only members {found:?} accept writes"
            ));
        }
        let secs = env_number("QUORATE_TEST_NETWORK_SECS").unwrap_or(STEP_SECS);
        sleep(Duration::from_secs(secs)).await;
    }

    /// Ends the load. Watches stay.
    pub fn stop_load(&self) {
        self.context.stop();
    }

    /// Heals the network, and checks what the clients saw.
    pub async fn finish(mut self) {
        self.network.heal();
        let all: Vec<_> = (0..self.ids.len()).collect();
        self.step("healed", &all).await;
        let Self {
            mut cluster,
            context,
            event_log,
            clients,
            attempts,
            mut findings,
            ..
        } = self;
        attempts.join_all().await;
        let history = clients
            .finish_run(
                &context,
                &all,
                &mut cluster,
                &event_log,
                None,
                &mut findings,
            )
            .await;

        assert_no_findings(&mut cluster, &event_log, &history, &findings, context.seed);
    }
}
