//! Changes of membership under load, by the commands that an operator uses.
//!
//! 1. The cluster grows from one member.
//! 2. Each member is replaced, the leader too.
//! 3. The cluster shrinks to one member.
//!
//! Each command is interrupted once and run again. `QUORATE_TEST_CHANGES_SIZE` sets the size that
//! the cluster grows to.

use std::{
    env,
    process::Stdio,
    sync::Arc,
    time::{Duration, Instant},
};

use rand::{RngExt, rngs::StdRng};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, Command},
    time::{sleep, timeout},
};

use crate::common::{
    Cluster, DEADLINE, ServerCommand, env_number,
    faults::{
        context::RunContext,
        nemesis::EventLog,
        run::{RunClients, assert_no_findings, progress},
    },
};

const SIZE: usize = 2;
/// The variable that the commands print for a joining member.
const JOIN_WITH: &str = "ETCD_INITIAL_CLUSTER=";

/// Runs the changes. With `etcd`, every second member runs that program, beginning with the first.
pub async fn run(etcd: Option<ServerCommand>) {
    let size = env_number("QUORATE_TEST_CHANGES_SIZE").map_or(SIZE, |size| size as usize);
    let seed = env_number("QUORATE_TEST_FAULT_SEED").unwrap_or_else(|| rand::rng().random());
    // Short logs, so that members need snapshots.
    let flags = [
        "--heartbeat-interval=50",
        "--election-timeout=500",
        "--snapshot-count=500",
    ];
    let mut cluster = Cluster::unjoined(
        &ServerCommand::under_test().and(&["--snapshot-catchup-entries=100"]),
        2 * size,
        &flags,
    );
    for (member, etcd) in cluster
        .members
        .iter_mut()
        .step_by(2)
        .zip(etcd.iter().cycle())
    {
        member.set_command(etcd.clone());
    }
    let first = format!("m1={}", cluster.members[0].peer_url());
    cluster.members[0].set_initial_cluster(&first, "new");

    let endpoints = cluster.endpoints();
    // Members are numbered by index, because their ids are assigned later.
    let context = RunContext::with_etcd(
        etcd.is_some(),
        endpoints.clone(),
        endpoints,
        (1..=2 * size as u64).collect(),
        seed,
    );
    let event_log = EventLog::new(context.clone());
    event_log.note(&format!(
        "QUORATE_TEST_FAULT_SEED={seed}, up to {size} members"
    ));
    let run_clients = RunClients::start(&context);
    let mut operator = Operator {
        context: &context,
        event_log: &event_log,
        random: context.random(1003),
        members: vec![0],
    };
    let mut findings = Vec::new();
    // The clients have started, so that the first responses are checked too.
    cluster.members[0].restart().await;
    let changed = Box::pin(operator.change_all(&mut cluster, size)).await;
    let members = operator.members;
    findings.extend(changed.err());
    progress(&context, &members, &mut cluster, &event_log, &mut findings).await;
    let history = run_clients
        .finish_run(
            &context,
            &members,
            &mut cluster,
            &event_log,
            None,
            &mut findings,
        )
        .await;

    assert_no_findings(&mut cluster, &event_log, &history, &findings, seed);
}

struct Operator<'a> {
    context: &'a Arc<RunContext>,
    event_log: &'a EventLog,
    random: StdRng,
    /// Indices of the current members.
    members: Vec<usize>,
}

impl Operator<'_> {
    async fn change_all(&mut self, cluster: &mut Cluster, size: usize) -> Result<(), String> {
        for index in 1..size {
            let name = cluster.members[index].name.clone();
            let url = cluster.members[index].peer_url();
            self.add(
                cluster,
                index,
                &["add", &name, &format!("--peer-urls={url}"), "--wait"],
            )
            .await?;
        }
        for old in 0..size {
            let new = size + old;
            let name = cluster.members[new].name.clone();
            let url = cluster.members[new].peer_url();
            let old_name = cluster.members[old].name.clone();
            self.add(
                cluster,
                new,
                &["replace", &old_name, &name, &format!("--peer-urls={url}")],
            )
            .await?;
            self.wait_until_stopped(cluster, old).await?;
        }
        while self.members.len() > 1 {
            let leaving = self.members[self.random.random_range(0..self.members.len())];
            let name = cluster.members[leaving].name.clone();
            self.run_to_end(&["remove", &name]).await?;
            self.wait_until_stopped(cluster, leaving).await?;
        }
        Ok(())
    }

    /// Runs a command that adds a member, and starts the member with the printed settings.
    async fn add(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
        arguments: &[&str],
    ) -> Result<(), String> {
        let started = Instant::now();
        let mut command = self.start(arguments);
        let initial_cluster = timeout(DEADLINE, read_setting(&mut command))
            .await
            .map_err(|_| format!("{arguments:?}: no settings"))??;
        // The command is killed, as if the operator had lost the terminal. Then it is run again.
        sleep(Duration::from_millis(self.random.random_range(0..500))).await;
        command.kill().await.map_err(|error| error.to_string())?;
        cluster.members[index].set_initial_cluster(&initial_cluster, "existing");
        self.context.recorder.start(self.context.ids[index]);
        cluster.members[index].start();
        self.run_to_end(arguments).await?;
        cluster.members[index].ready().await?;
        self.members.push(index);
        self.event_log.note(&format!(
            "{} after {:.1?}",
            arguments.join(" "),
            started.elapsed()
        ));
        Ok(())
    }

    /// Waits until a removed member stops. Quorate must exit without an error.
    async fn wait_until_stopped(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
    ) -> Result<(), String> {
        self.members.retain(|&member| member != index);
        let started = Instant::now();
        loop {
            if let Some(status) = cluster.members[index].exited() {
                let text = format!("m{} was removed and exited with {status}", index + 1);
                self.event_log.note(&text);
                // etcd 3.5 may panic while it stops.
                return if status.success() || !cluster.members[index].runs_quorate() {
                    Ok(())
                } else {
                    Err(text)
                };
            }
            if started.elapsed() > DEADLINE {
                return Err(format!("m{} was removed and is still running", index + 1));
            }
            sleep(Duration::from_millis(20)).await;
        }
    }

    async fn run_to_end(&self, arguments: &[&str]) -> Result<(), String> {
        let command = self.start(arguments);
        let ended = timeout(DEADLINE, command.wait_with_output())
            .await
            .map_err(|_| format!("{arguments:?} did not finish"))?;
        let ended = ended.map_err(|error| error.to_string())?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if ended.status.success() {
            return Ok(());
        }
        Err(format!(
            "{arguments:?} ended with {}:\n{}{}",
            ended.status,
            text(&ended.stdout),
            text(&ended.stderr)
        ))
    }

    fn start(&self, arguments: &[&str]) -> Child {
        let endpoints: Vec<_> = self
            .members
            .iter()
            .map(|&member| self.context.direct[member].clone())
            .collect();
        Command::new(env!("CARGO_BIN_EXE_quorate"))
            .arg("member")
            .args(arguments)
            .arg(format!("--endpoints={}", endpoints.join(",")))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("the program starts")
    }
}

/// Reads the value of `ETCD_INITIAL_CLUSTER` that a command prints.
async fn read_setting(command: &mut Child) -> Result<String, String> {
    let mut lines = BufReader::new(command.stdout.take().expect("piped")).lines();
    let mut seen = Vec::new();
    while let Some(line) = lines.next_line().await.map_err(|error| error.to_string())? {
        if let Some(initial_cluster) = line.strip_prefix(JOIN_WITH) {
            return Ok(initial_cluster.trim_matches('"').to_owned());
        }
        seen.push(line);
    }
    Err(format!("a command ended without settings: {seen:?}"))
}
