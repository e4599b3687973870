//! What a new witness or standby learns from the members that call it.
//!
//! It may be unable to connect to them, for example because they are behind NAT. But each member
//! sends its history to a member without a link once a second, and that has the member list.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use quorate_config::ServerConfig;
use quorate_proto::{is_witness, peer::ClusterAnswer};

use super::asking::Round;
use crate::{error::ServeError, ports::BoundPorts};

/// Further callers are ignored until the next round.
const CALLERS_MAX: usize = 16;

/// The histories that have arrived since the last round, by the peer URL of their sender.
#[derive(Clone, Default)]
pub(crate) struct Callers(Arc<Mutex<BTreeMap<String, ClusterAnswer>>>);

impl Callers {
    /// Serves the peer ports, until the future is dropped.
    pub(crate) async fn listen(&self, config: &ServerConfig, ports: &BoundPorts) -> ServeError {
        let own = ClusterAnswer {
            peer_urls: config.initial_advertise_peer_urls.clone(),
            ..ClusterAnswer::default()
        };
        let callers = self.clone();
        let record = move |history| callers.record(history);
        ports.receive_histories(own, record).await
    }

    /// Uses the histories as the answers of a round that has none.
    pub(super) fn complete(&self, round: &mut Round) {
        let histories = std::mem::take(&mut *self.0.lock());
        if round.answers.is_empty() {
            for (url, history) in histories {
                round.add(url, history);
            }
        }
    }

    fn record(&self, history: ClusterAnswer) {
        // The list of a witness or of a replaced member may be outdated.
        let is_current = !is_witness(history.member_id) && history.successor.is_empty();
        let mut histories = self.0.lock();
        if let Some(url) = history.peer_urls.first()
            && is_current
            && histories.len() < CALLERS_MAX
        {
            histories.insert(url.clone(), history);
        }
    }
}
