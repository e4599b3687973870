//! Reads the processor time and memory of a server from its `/metrics` page.

use std::{sync::Arc, time::Duration};

use anyhow::Context;
use quorate_client::fetch_page;
use quorate_net::tls::{ClientTls, connect::Connector};

/// Returns what the server at `url` has used since its start.
pub(crate) async fn read(
    url: &str,
    tls: Option<&Arc<ClientTls>>,
    time_limit: Duration,
) -> anyhow::Result<ServerUsage> {
    let context = || format!("cannot read {url}/metrics");
    let page = fetch_page(&Connector::new(url, tls)?, "/metrics", time_limit)
        .await
        .with_context(context)?
        .into_body();
    let value = |name: &str| {
        let found = page.lines().find_map(|line| {
            line.strip_prefix(name)?
                .strip_prefix(' ')?
                .parse::<f64>()
                .ok()
        });
        found.with_context(|| format!("{url}/metrics has no {name}"))
    };
    let cpu =
        Duration::try_from_secs_f64(value("process_cpu_seconds_total")?).with_context(context)?;
    Ok(ServerUsage {
        cpu,
        memory_bytes: value("process_resident_memory_bytes")? as u64,
    })
}

/// Processor time and resident memory of one or more server processes together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ServerUsage {
    pub cpu: Duration,
    pub memory_bytes: u64,
}
