//! Mixes of the [largest requests](super::requests) must not exhaust the memory of a member.
//!
//! The member first gets as many keys with leases as it accepts. In each round, many clients then
//! send a few kinds of requests at the same time, over all protocols. `QUORATE_TEST_MIX_SEED`
//! selects other mixes. `QUORATE_TEST_MIX` names the requests of a single one, as they are printed:
//! `Range: key,AreCurrent`.

use std::{
    collections::BTreeMap,
    env,
    time::{Duration, Instant},
};

use futures_util::future::join_all;
use quorate_proto::etcdserverpb::{LeaseGrantRequest, PutRequest, request_op::Request};
use rand::{
    SeedableRng,
    rngs::StdRng,
    seq::{IndexedRandom, SliceRandom},
};

use super::{
    Group, limited,
    requests::{self, End, Large},
};
use crate::common::{
    Clients, Cluster, LONG_ELECTION_TIMEOUT, ServerCommand, env_number, retry,
    storage::{put_op, txn},
};

const MIB: usize = 1 << 20;
const CLIENTS: usize = 36;
const KINDS_PER_MIX: usize = 3;
/// The request timeout with [`LONG_ELECTION_TIMEOUT`]. No refusal may take longer.
const REFUSAL_TIME_MAX: Duration = Duration::from_secs(45);

/// Regression: key lists of a lease, sorts and puts in gzip ended such a member together.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn some_mixes_fit_into_128_mib() {
    send_mixes("some-mixes", 128 * MIB, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_requests_fit_into_128_mib() {
    send_mixes("small-mixes", 128 * MIB, usize::MAX).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_requests_fit_into_1_gib() {
    send_mixes("large-mixes", 1024 * MIB, usize::MAX).await;
}

async fn send_mixes(name: &str, memory_bytes: usize, rounds_max: usize) {
    let group = Group::create(name, memory_bytes);
    let command = ServerCommand::under_test().behind(limited(group.as_ref(), memory_bytes));
    // Other tests keep their files in memory, which would count against the limit.
    let disk = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let data_dir = format!("--data-dir={}", disk.path().join("data").display());
    let flags = [LONG_ELECTION_TIMEOUT, &data_dir, "--quota-backend-bytes=-1"];
    let mut cluster = Cluster::start_with(&command, 1, &flags).await;
    let endpoint = cluster.members[0].endpoint();
    let mut clients = cluster.clients().await;
    fill_lease(&mut clients, 1, "kept").await;

    let seed = env_number("QUORATE_TEST_MIX_SEED").unwrap_or(1);
    let mut random = StdRng::seed_from_u64(seed);
    let all = requests::all();
    let mixes = named_mixes(&all).unwrap_or_else(|| draw_mixes(&all, &mut random));
    for mix in mixes.into_iter().take(rounds_max) {
        fill_lease(&mut clients, 2, "deleted").await;
        put_values(&mut clients, memory_bytes).await;
        let names: Vec<_> = mix.iter().map(|it| &it.name).collect();
        println!("seed {seed}: {names:?}");

        let ends = send_together(&endpoint, &mix, &mut random).await;
        println!("  {ends:?}");
        let member = &mut cluster.members[0];
        assert_eq!(member.exited(), None, "seed {seed}: {names:?}");
        retry("the member serves", async || {
            clients.clone().status().await.ok()
        })
        .await;
    }
}

/// Returns the mix that `QUORATE_TEST_MIX` names, if it is set.
fn named_mixes(all: &[Large]) -> Option<Vec<Vec<&Large>>> {
    let names = env::var("QUORATE_TEST_MIX").ok()?;
    let find = |name| all.iter().find(|it| it.name == name).expect(name);
    Some(vec![names.split(',').map(find).collect()])
}

/// Returns mixes that have all requests. The first one begins with the same ones for each seed.
fn draw_mixes<'a>(all: &'a [Large], random: &mut StdRng) -> Vec<Vec<&'a Large>> {
    let mut order: Vec<_> = all.iter().collect();
    order[KINDS_PER_MIX..].shuffle(random);
    // Each mix also has one request that is large because of the stored data.
    let on_stored_data = &all[..requests::on_stored_data().len()];
    let complete = |kinds: &[&'a Large]| {
        let mut mix = kinds.to_vec();
        mix.extend(on_stored_data.choose(random));
        mix
    };
    order.chunks(KINDS_PER_MIX).map(complete).collect()
}

/// Lets each client send two requests of the mix. Returns how often each end occurred.
async fn send_together(
    endpoint: &str,
    mix: &[&Large],
    random: &mut StdRng,
) -> BTreeMap<String, usize> {
    let kinds = mix.iter().cycle().take(CLIENTS);
    let forms: Vec<_> = kinds.map(|it| it.forms.choose(random).unwrap()).collect();
    let clients = forms.into_iter().map(async |form| {
        let mut ends = Vec::new();
        for _ in 0..2 {
            let began = Instant::now();
            let end = form.send(endpoint).await;
            if let End::Refused(text) = &end {
                assert!(!text.is_empty(), "a refusal over {}", form.protocol);
                assert!(!text.contains("panicked"), "{text:.200}");
                assert!(began.elapsed() < REFUSAL_TIME_MAX, "{text:.200}");
            }
            ends.push(format!("{:.90}", format!("{end:?}")));
        }
        ends
    });
    let mut counts = BTreeMap::new();
    for end in join_all(clients).await.into_iter().flatten() {
        *counts.entry(end).or_default() += 1;
    }
    counts
}

/// Attaches keys of 200 bytes to a lease until the member refuses them.
async fn fill_lease(clients: &mut Clients, id: i64, folder: &str) {
    let grant = LeaseGrantRequest { id, ttl: 36_000 };
    if let Err(refused) = clients.lease.lease_grant(grant).await {
        assert_eq!(refused.message(), "etcdserver: lease already exists");
    }
    let put = |key: String| {
        Request::RequestPut(PutRequest {
            key: key.into(),
            lease: id,
            ..Default::default()
        })
    };
    loop {
        // New names each time, because a full lease accepts the keys that it has.
        let batch: u32 = rand::random();
        let keys = (0..128).map(|number| format!("/{folder}/{batch:010}{number:0180}"));
        if let Err(refused) = txn(clients, keys.map(put)).await
            && refused.message() != "etcdserver: too many requests"
        {
            assert!(refused.message().contains("too little memory"), "{refused}");
            return;
        }
    }
}

/// Stores as many large values as a watcher may get in one revision.
async fn put_values(clients: &mut Clients, memory_bytes: usize) {
    for number in 0..memory_bytes / MIB / 13 {
        let put = put_op(format!("/values/{number}"), vec![b'v'; MIB]);
        // The calls of the last mix may still hold the memory for requests.
        retry("a large put", async || {
            txn(clients, [put.clone()]).await.ok()
        })
        .await;
    }
}
