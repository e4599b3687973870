//! What operators see of a running cluster.
//!
//! | file | subject |
//! |---|---|
//! | `metrics` | every metric changes when its event happens |
//! | `alerts` | alert rules and the dashboard, evaluated by a real Prometheus |
//! | `traces` | spans that arrive at a collector |
//! | `logs` | slow requests, and changes of the log level |
//! | `overload` | which requests wait, and which are refused |

mod alerts;
mod logs;
mod metrics;
mod overload;
mod traces;

use std::time::Duration;

use bytes::Bytes;
use http::Request;
use http_body_util::Full;
use serde_json::Value;

use crate::{
    common::{Member, wait_until},
    gateway::{read, send},
};

/// Far above the time for anything here.
const WITHIN: Duration = Duration::from_secs(60);

pub async fn get(endpoint: &str, path: &str) -> (u16, Value) {
    read(send(endpoint, Request::get(path).header("host", "localhost").body(Full::<Bytes>::default()).unwrap()).await).await
}

async fn scrape(member: &Member) -> String {
    get(&member.endpoint(), "/metrics").await.1.as_str().unwrap().to_owned()
}

/// The sum of all series of a metric. For a histogram, the number of observations.
fn total(scrape: &str, name: &str) -> f64 {
    let rests = scrape.lines().filter_map(|line| line.strip_prefix(name));
    let series = rests.filter(|rest| rest.trim_start_matches("_count").starts_with([' ', '{']));
    series.map(|rest| rest.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
}

async fn wait_until_positive(member: &Member, name: &str) {
    wait_until(WITHIN, &format!("{name} is above 0"), async || total(&scrape(member).await, name) > 0.0).await;
}
