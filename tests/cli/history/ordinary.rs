//! Restarts, kills and replacements under load are no other history.

use std::{fs, time::Duration};

use futures_util::{StreamExt, stream};
use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::layout::{Layout, Site, WITNESS};
use crate::common::{
    Clients,
    command::{etcdctl, output},
    remedies::{attempt, replace, replacement, step},
    wait_until,
};

/// Parts of the lines that a process logs about another history.
const ALARMS: [&str; 3] = ["another history", "two clusters", "has replaced"];

#[derive(Clone, Copy, Debug)]
enum Event {
    Restart,
    Kill,
    /// Each process is killed with a chance of one half, so a quorum may be among them.
    KillSeveral,
    KillAll,
    Replace,
}

const EVENTS: [Event; 5] = [
    Event::Restart,
    Event::Kill,
    Event::KillSeveral,
    Event::KillAll,
    Event::Replace,
];

#[tokio::test]
async fn ordinary_events_raise_no_alarm() {
    run(Layout::new(2, Some(WITNESS), true), EVENTS.len()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long search"]
async fn a_thousand_ordinary_events_raise_no_alarm() {
    let events = 1000 / Layout::all().count();
    let runs = stream::iter(Layout::all());
    runs.for_each_concurrent(5, |layout| run(layout, events))
        .await;
}

async fn run(layout: Layout, events: usize) {
    let mut site = Site::start(layout, &["--snapshot-catchup-entries=10"]).await;
    let mut random = StdRng::seed_from_u64(layout.processes() as u64);
    let endpoints = site.cluster.endpoints()[..layout.full].to_vec();
    let happening = async {
        for event in EVENTS.into_iter().cycle().take(events) {
            let at = random.random_range(0..layout.full);
            let mut several = site.all();
            several.retain(|_| random.random());
            happen(&mut site, event, at, &several).await;
            site.write(at, "event").await;
        }
    };
    tokio::select! {
        () = happening => {}
        never = keep_writing(&endpoints) => match never {},
    }

    site.settle().await;
    assert_eq!(step(&site.cluster, &["alarm", "list"]).await, "");
    for member in &site.cluster.members {
        let log = member.log_text();
        let alarm = |line: &&str| ALARMS.iter().any(|text| line.contains(text));
        assert_eq!(log.lines().find(alarm), None, "{layout:?}");
    }
}

/// Keeps writes in flight, so that logs end differently. Many of them fail.
async fn keep_writing(endpoints: &[String]) -> ! {
    let put = ["put", "load", "value", "--command-timeout=1s"];
    loop {
        output(&mut etcdctl(endpoints, &put)).await;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

async fn happen(site: &mut Site, event: Event, at: usize, several: &[usize]) {
    let stopped = match event {
        Event::Restart | Event::Kill => vec![at],
        Event::KillSeveral => several.to_vec(),
        Event::KillAll => site.all(),
        Event::Replace => return replace_member(site, at).await,
    };
    match event {
        Event::Restart => site.terminate(&stopped).await,
        _ => site.kill(&stopped),
    }
    site.restart(&stopped).await;
}

async fn replace_member(site: &mut Site, at: usize) {
    wait_until("the cluster is healthy", async || {
        let (_, status) = attempt(&site.cluster, &["status"]).await;
        status.starts_with("Healthy")
    })
    .await;
    site.settle().await;
    let mut clients = Clients::to(&site.at(at).endpoint()).await;
    let id = clients.status().await.unwrap().header.unwrap().member_id;
    site.kill(&[at]);
    if site.layout.has_join {
        fs::remove_dir_all(&site.at(at).data_dir).unwrap();
        site.restart(&[at]).await;
    } else {
        let command = replacement(site.at(at), id);
        replace(&mut site.cluster, at, &command).await;
    }
}
