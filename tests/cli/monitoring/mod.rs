//! What operators see of a running cluster.
//!
//! | file | subject |
//! |---|---|
//! | `metrics` | every metric changes when its event happens |
//! | `traces` | spans that arrive at a collector |
//! | `logs` | slow requests, and changes of the log level |
//! | `clients`, `refused`, `holders`, `top`, `slow_requests` | the commands that name a client |
//! | `events` | what has happened to the cluster |
//! | `absent_members` | what the others report about a member that does not answer |
//! | `tenants` | the rate of a user, and its share beside others |
//! | `overload` | which requests wait, and which are refused |

mod absent_members;
mod clients;
mod events;
mod holders;
mod logs;
mod metrics;
mod overload;
mod refused;
mod slow_requests;
mod tenants;
mod top;
#[cfg(feature = "traces")]
mod traces;

use serde_json::Value;

use crate::common::{Cluster, Member, http::get, storage::run, wait_until};

/// Runs a command that must succeed, and returns its rows.
async fn rows(cluster: &Cluster, line: &str) -> Vec<Value> {
    let text = run(cluster, &format!("{line} -o ndjson")).await.unwrap();
    text.lines()
        .map(|row| serde_json::from_str(row).unwrap())
        .collect()
}

async fn scrape(member: &Member) -> String {
    get(&member.endpoint(), "/metrics")
        .await
        .1
        .as_str()
        .unwrap()
        .to_owned()
}

/// The sum of all series of a metric. For a histogram, the number of observations.
fn total(scrape: &str, name: &str) -> f64 {
    let rests = scrape.lines().filter_map(|line| line.strip_prefix(name));
    let series = rests.filter(|rest| rest.trim_start_matches("_count").starts_with([' ', '{']));
    series
        .map(|rest| rest.rsplit(' ').next().unwrap().parse::<f64>().unwrap())
        .sum()
}

async fn wait_until_positive(member: &Member, name: &str) {
    wait_until(&format!("{name} is above 0"), async || {
        total(&scrape(member).await, name) > 0.0
    })
    .await;
}
