//! A rolling restart, as in an upgrade: clients that retry see no error.

use std::{
    error::Error,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use quorate_proto::etcdserverpb::{PutRequest, RangeRequest};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use tonic::Code;

use crate::common::{Clients, Cluster, DEADLINE, range_all};

const CLIENTS: usize = 8;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Default)]
struct Stats {
    puts: u64,
    retried: u64,
    longest: Duration,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retrying_clients_see_no_error_in_a_rolling_restart() {
    let mut cluster = Cluster::start(3, &[]).await;
    let stop = Arc::new(AtomicBool::new(false));
    let mut clients = JoinSet::new();
    for number in 0..CLIENTS {
        clients.spawn(write(number, cluster.endpoints(), Arc::clone(&stop)));
    }
    // One of the three is the leader.
    for at in 0..3 {
        cluster.leader().await;
        let status = cluster.members[at].terminate().await;
        assert!(status.success(), "{status}");
        cluster.members[at].restart().await;
    }
    cluster.leader().await;
    stop.store(true, Ordering::SeqCst);
    let mut all = Stats::default();
    while let Some(ended) = clients.join_next().await {
        let stats = ended.unwrap().unwrap_or_else(|error| panic!("{error}"));
        all.puts += stats.puts;
        all.retried += stats.retried;
        all.longest = all.longest.max(stats.longest);
    }
    println!(
        "{} puts, {} of them retried, the longest took {:?}",
        all.puts, all.retried, all.longest
    );
    let held = range_all(&mut cluster.clients().await).await.unwrap();
    assert_eq!(
        held.count.unsigned_abs(),
        all.puts,
        "each acknowledged put is stored"
    );
}

/// Writes and reads back in a loop, and switches to another member after each failure. Returns an
/// error if retries take longer than [`DEADLINE`].
async fn write(
    number: usize,
    endpoints: Vec<String>,
    stop: Arc<AtomicBool>,
) -> Result<Stats, String> {
    let mut stats = Stats::default();
    let mut at = number;
    let mut clients: Option<Clients> = None;
    while !stop.load(Ordering::SeqCst) {
        let begun = Instant::now();
        let mut failed = String::new();
        loop {
            // Later attempts wait longer, so that a slow machine finishes too.
            let limit = REQUEST_TIMEOUT + begun.elapsed();
            match timeout(
                limit,
                put_and_get(
                    &mut clients,
                    &endpoints[at % endpoints.len()],
                    number,
                    stats.puts,
                ),
            )
            .await
            {
                Ok(Ok(())) => break,
                Ok(Err(error)) => failed = error,
                Err(_) => failed = format!("no answer within {limit:?}"),
            }
            if begun.elapsed() > DEADLINE {
                return Err(format!(
                    "client {number} tried for {:?}; last: {failed}",
                    begun.elapsed()
                ));
            }
            clients = None;
            at += 1;
            sleep(RETRY_INTERVAL).await;
        }
        stats.puts += 1;
        stats.retried += u64::from(!failed.is_empty());
        stats.longest = stats.longest.max(begun.elapsed());
    }
    Ok(stats)
}

async fn put_and_get(
    clients: &mut Option<Clients>,
    endpoint: &str,
    number: usize,
    turn: u64,
) -> Result<(), String> {
    if clients.is_none() {
        *clients = Some(Clients::try_to(endpoint).await.ok_or("no connection")?);
    }
    let clients = clients.as_mut().expect("connected above");
    // A separate key for each put. The first attempt of a retried put may be applied late, and
    // would overwrite the value of the next put.
    let key = format!("client/{number}/{turn}");
    let put = PutRequest {
        key: key.clone().into(),
        value: turn.to_string().into(),
        ..Default::default()
    };
    let assert_retryable = |status: tonic::Status| {
        // Clients do not retry other errors.
        let lost_connection = status.source().is_some();
        assert!(
            lost_connection || status.code() == Code::Unavailable,
            "{status:?}"
        );
        status.to_string()
    };
    clients.kv.put(put).await.map_err(assert_retryable)?;
    let get = RangeRequest {
        key: key.into(),
        ..Default::default()
    };
    let found = clients
        .kv
        .range(get)
        .await
        .map_err(assert_retryable)?
        .into_inner();
    assert_eq!(
        found.kvs[0].value,
        turn.to_string(),
        "a read returns the acknowledged value"
    );
    Ok(())
}
