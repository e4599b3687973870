//! Measures how long a cluster has no leader after its leader is killed.
//!
//! After `kill -9`, a client sends a put to both survivors every 10 ms, without waiting for earlier
//! ones. Two times are measured:
//!
//! - the first response to any put;
//! - the first status of a survivor that names a new leader.
//!
//! Followers draw their election timeout from `[timeout, 2 * timeout)`. One follower waits for 1.5
//! timeouts on average; the first of two waits for less.
//!
//! `QUORATE_TEST_FAILOVER_KILLS` sets the number of kills. `QUORATE_TEST_FAILOVER_SERVERS` adds
//! command lines of other servers, separated by `;`, which are measured in turn with the server
//! under test.

use std::{
    collections::BTreeMap,
    env,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use quorate_proto::etcdserverpb::PutRequest;
use tokio::{
    task::JoinSet,
    time::{Instant, interval, sleep, timeout},
};

use crate::common::{Clients, Cluster, DEADLINE, ServerCommand, range_all, wait_for};

const KILLS: usize = 2;
const PUT_INTERVAL: Duration = Duration::from_millis(10);
/// Pause before the next kill, so that heartbeats are regular again.
const SETTLE: Duration = Duration::from_millis(700);

/// A server with its measurements.
struct MeasuredServer {
    name: String,
    cluster: Cluster,
    puts: Vec<Duration>,
    leaders: Vec<Duration>,
    errors: BTreeMap<String, usize>,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_leader_is_replaced() {
    let kills = env::var("QUORATE_TEST_FAILOVER_KILLS")
        .map_or(KILLS, |text| text.parse().expect("a number of kills"));
    let mut servers = vec![server("under test".into(), ServerCommand::under_test()).await];
    for line in env::var("QUORATE_TEST_FAILOVER_SERVERS")
        .unwrap_or_default()
        .split(';')
        .filter(|line| !line.trim().is_empty())
    {
        servers.push(server(line.trim().to_owned(), ServerCommand::from_line(line)).await);
    }
    for _ in 0..kills {
        for server in &mut servers {
            server.kill_leader().await;
        }
    }
    for server in &mut servers {
        server.report();
    }
}

async fn server(name: String, command: ServerCommand) -> MeasuredServer {
    let cluster = Cluster::start_with(&command, 3, &[]).await;
    MeasuredServer {
        name,
        cluster,
        puts: Vec::new(),
        leaders: Vec::new(),
        errors: BTreeMap::new(),
    }
}

impl MeasuredServer {
    async fn kill_leader(&mut self) {
        let old = self.cluster.leader().await;
        sleep(SETTLE).await;
        let mut survivors = Vec::new();
        for i in (0..3).filter(|&i| i != old) {
            survivors.push(Clients::to(&self.cluster.members[i].endpoint()).await);
        }
        let killed_id = survivors[0]
            .status()
            .await
            .expect("a survivor answers")
            .leader;
        for clients in &mut survivors {
            range_all(clients).await.expect("a survivor serves");
        }
        let killed_at = Instant::now();
        self.cluster.members[old].kill();
        let (put, leader) = tokio::join!(
            first_put(&survivors, killed_at),
            first_leader(&survivors, killed_id, killed_at)
        );
        let (put, errors) =
            put.unwrap_or_else(|| panic!("{}: no put within {DEADLINE:?}", self.name));
        self.puts.push(put);
        self.leaders
            .push(leader.unwrap_or_else(|| panic!("{}: no leader within {DEADLINE:?}", self.name)));
        for error in errors {
            *self.errors.entry(error).or_default() += 1;
        }
        self.cluster.members[old].restart().await;
        let endpoint = self.cluster.members[old].endpoint();
        wait_for("the killed member serves again", async || {
            range_all(&mut Clients::try_to(&endpoint).await?).await.ok()
        })
        .await;
    }

    fn report(&mut self) {
        let Self {
            name,
            puts,
            leaders,
            errors,
            ..
        } = self;
        for (what, times) in [("put", puts), ("leader", leaders)] {
            times.sort_unstable();
            let min = times[0];
            let median = times[times.len() / 2];
            let max = times[times.len() - 1];
            let mean =
                times.iter().sum::<Duration>() / u32::try_from(times.len()).expect("few kills");
            println!(
                "{name}: {what} after {} kills: min {:.0} ms, median {:.0} ms, mean {:.0} ms, max {:.0} ms",
                times.len(),
                1e3 * min.as_secs_f64(),
                1e3 * median.as_secs_f64(),
                1e3 * mean.as_secs_f64(),
                1e3 * max.as_secs_f64(),
            );
        }
        println!("{name}: errors before the first successful put: {errors:?}");
    }
}

/// Returns the time of the first successful put, and the errors before it.
async fn first_put(survivors: &[Clients], killed_at: Instant) -> Option<(Duration, Vec<String>)> {
    let done = Arc::new(AtomicBool::new(false));
    let errors = Arc::new(Mutex::new(Vec::new()));
    let (answered, mut first) = tokio::sync::mpsc::channel(1);
    let send = async {
        let mut ticks = interval(PUT_INTERVAL);
        let mut sends = JoinSet::new();
        loop {
            ticks.tick().await;
            for clients in survivors {
                let mut kv = clients.kv.clone();
                let answered = answered.clone();
                let done = done.clone();
                let errors = errors.clone();
                sends.spawn(async move {
                    let request = PutRequest {
                        key: "failover".into(),
                        ..Default::default()
                    };
                    match kv.put(request).await {
                        // The channel has a capacity of one, so only the first is kept.
                        Ok(_) => drop(answered.try_send(killed_at.elapsed())),
                        Err(status) if !done.load(Ordering::Relaxed) => {
                            errors.lock().push(status.message().to_owned());
                        }
                        Err(_) => {}
                    }
                });
            }
        }
    };
    let put = tokio::select! {
        put = timeout(DEADLINE, first.recv()) => put.ok().flatten()?,
        () = send => return None,
    };
    done.store(true, Ordering::Relaxed);
    let errors = std::mem::take(&mut *errors.lock());
    Some((put, errors))
}

/// Returns the time when a survivor first named a new leader.
async fn first_leader(survivors: &[Clients], killed: u64, killed_at: Instant) -> Option<Duration> {
    let mut survivors = survivors.to_vec();
    timeout(DEADLINE, async {
        let mut ticks = interval(PUT_INTERVAL);
        loop {
            ticks.tick().await;
            for clients in &mut survivors {
                if clients
                    .status()
                    .await
                    .is_ok_and(|status| status.leader != 0 && status.leader != killed)
                {
                    return killed_at.elapsed();
                }
            }
        }
    })
    .await
    .ok()
}
