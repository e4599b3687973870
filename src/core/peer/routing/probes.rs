//! Pings one peer over a separate connection, which is direct also while the links use a relay.

use std::sync::Arc;

use futures_util::stream;
use tonic::Status;
use tracing::debug;

use super::router::Router;
use crate::{
    link_limits::RETRY_PAUSE_MAX,
    links::{
        dial::{Client, causes},
        remote::Peer,
    },
};

/// Sends each ping of the router to a peer, until the task is aborted.
pub(crate) async fn keep_probing(peer: Arc<Peer>, router: Arc<Router>) {
    let mut ticks = router.ping.subscribe();
    while ticks.changed().await.is_ok() {
        // The control link finds out whether the peer runs, and whether it runs Quorate.
        if peer.client().is_none() {
            continue;
        }
        let ended = match peer.dial_directly(router.keep_alive).await {
            Ok(dialled) => {
                peer.direct_channel.store(Some(Arc::new(dialled.channel)));
                let ended = exchange_pings(dialled.client, peer.id, &router).await;
                peer.direct_channel.store(None);
                router.on_disconnect(peer.id);
                ended.map_err(|status| causes(&status))
            }
            Err(error) => Err(error.to_string()),
        };
        if let Err(reason) = ended {
            debug!(peer = %format_args!("{:x}", peer.id), reason, "cannot ping a peer");
        }
        if peer.is_rejected() {
            tokio::time::sleep(RETRY_PAUSE_MAX).await;
        }
    }
}

/// Sends pings and records their responses until the stream ends.
async fn exchange_pings(mut client: Client, peer: u64, router: &Router) -> Result<(), Status> {
    let mut ticks = router.ping.subscribe();
    ticks.mark_changed();
    let pings = stream::unfold(ticks, |mut ticks| async move {
        ticks.changed().await.ok()?;
        let ping = ticks.borrow_and_update().clone();
        Some((ping, ticks))
    });
    // HTTP/2 polls the pings in another task, which must end with this one.
    let (pings, handle) = stream::abortable(pings);
    let _end = EndPings(handle);
    let mut responses = client.probe(pings).await?.into_inner();
    while let Some(pong) = responses.message().await? {
        router.on_response(peer, &pong);
    }
    Ok(())
}

/// Ends a stream of pings when it is dropped.
struct EndPings(stream::AbortHandle);

impl Drop for EndPings {
    fn drop(&mut self) {
        self.0.abort();
    }
}
