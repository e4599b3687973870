//! What must hold before a running member serves clients.

use std::sync::Arc;

use quorate_config::ServerConfig;
use quorate_server::{
    Waiting, agree_on_origin, corruption::check_data_at_start, join::manager::Manager, publish,
    publishing_obstacle,
};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{initial_users, jobs::machine::Machine, marker};

/// Waits until the member has caught up, belongs to its cluster, and has the same data as the
/// others. `waiting` shows the present step.
///
/// # Errors
/// The fault with which the member must stop.
pub(super) async fn become_ready(
    machine: &Machine,
    manager: Option<Arc<Manager>>,
    waiting: &Waiting,
) -> Result<(), String> {
    let Machine { server, outbox, .. } = machine;
    let name = &server.config.name;
    let client_urls = &server.config.advertise_client_urls;

    let catching_up = waiting.because(publishing_obstacle(server.clone()));
    publish(server, name.clone(), client_urls.clone()).await;
    drop(catching_up);
    if server.state.etcd_mode().is_on {
        tracing::info!(
            "the cluster is in etcd mode and can go back to etcd, until `quorate migrate finish`"
        );
    }
    if let Some(manager) = manager {
        manager.wait_until_established(waiting).await;
    }
    let comparing = waiting.because("it checks that no other history has precedence");
    machine.guard.wait_until_clear().await;
    drop(comparing);

    initial_users::create(server, server.config.initial_users.as_ref())
        .await
        .map_err(|error| format!("--initial-users-file: {error}"))?;
    let origin = agree_on_origin(server, outbox.directories().own_id()).await;
    let recorded = outbox.directories().set_origin(origin).await;
    recorded.map_err(|error| format!("this member does not belong to its cluster: {error}"))?;

    let _reason = waiting.because("it compares its data with that of the other members");
    machine.update_last_run().await;
    marker::create(&server.config).await;
    check_data_at_start(server, machine.is_restart).await?;
    tracing::info!(
        member_id = format!("{:x}", server.identity.member_id),
        name,
        ?client_urls,
        "published local member to cluster through raft"
    );
    Ok(())
}

/// Opens the client ports and reports it, unless a fault or a signal has begun the stop.
pub(super) fn announce_ready(
    stop: &CancellationToken,
    serving: &watch::Sender<bool>,
    config: &ServerConfig,
    ready: impl FnOnce(),
) {
    if stop.is_cancelled() {
        return;
    }
    serving.send_replace(true);
    tracing::info!("ready to serve client requests");
    log_client_addresses(config);
    ready();
}

/// Logs etcd's line for each client address. Scripts wait for these lines.
fn log_client_addresses(config: &ServerConfig) {
    for url in config
        .listen_client
        .iter()
        .chain(&config.listen_client_http)
    {
        let address = url
            .text
            .split_once("://")
            .map_or(url.text.as_str(), |(_scheme, address)| address);
        if url.tls {
            tracing::info!(
                traffic = "grpc+http",
                address,
                "serving client traffic securely"
            );
        } else {
            tracing::info!(
                traffic = "grpc+http",
                address,
                "serving client traffic insecurely; this is strongly discouraged!"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stopping_member_does_not_become_ready() {
        let stop = CancellationToken::new();
        let announce = || {
            let (serving, is_serving) = watch::channel(false);
            let mut is_reported = false;
            announce_ready(&stop, &serving, &ServerConfig::default(), || {
                is_reported = true;
            });
            (*is_serving.borrow(), is_reported)
        };
        assert_eq!(announce(), (true, true));
        stop.cancel();
        assert_eq!(announce(), (false, false));
    }
}
