//! Offers `quorate recover in-place` while this member could replace a cluster that is lost.
//!
//! | member | offers when |
//! |---|---|
//! | a standby | it has lost its cluster |
//! | a stale member | the witness refuses its vote, and the member with the last writes is away |
//! | with `--join`, the best survivor | too few voters answer; see `managed/running.rs` |

use std::{
    path::{Path, PathBuf},
    time::Instant,
};

use jiff::Timestamp;
use quorate_proto::is_standby;
use quorate_server::{ServerHandle, join::link::Repetition};
use quorate_storage::data_dir::recovery_offer::{self, Offer};

/// A standby or a stale member offers a recovery after this many election timeouts.
const LOST_AFTER_ELECTIONS: u32 = 2;

/// The offer in the data directory of a running member. Its methods write small files, so they run
/// on the thread that started the member.
pub(crate) struct Offers {
    root: PathBuf,
    server: ServerHandle,
    offered: Option<Offer>,
    /// When this member was last known to be neither stale nor a standby that lags.
    current_at: Instant,
    repetition: Repetition,
}

impl Offers {
    /// Withdraws the offer of an earlier run.
    pub(crate) fn new(root: &Path, server: ServerHandle) -> Self {
        let offers = Self {
            root: root.to_owned(),
            current_at: server.clock.now(),
            server,
            offered: None,
            repetition: Repetition::default(),
        };
        offers.write();
        offers
    }

    /// Keeps the offer of a standby or a stale member up to date, until it is accepted.
    pub(crate) async fn wait_for_request(mut self) {
        while !self.update(None) {
            self.server.next_check(self.offered.is_some()).await;
        }
    }

    /// Offers what [`Self::own_offer`] returns, or else `other`. Returns whether an operator has
    /// accepted the offer. A request for an earlier one is dropped, because the facts have changed.
    pub(crate) fn update(&mut self, other: Option<Offer>) -> bool {
        let offer = self.own_offer().or(other);
        if offer == self.offered {
            return offer.is_some() && recovery_offer::is_requested(&self.root);
        }
        self.offered = offer;
        self.write();
        false
    }

    fn write(&self) {
        let offer = |()| match &self.offered {
            Some(offer) => recovery_offer::offer(&self.root, offer),
            None => Ok(()),
        };
        if let Err(error) = recovery_offer::withdraw(&self.root).and_then(offer) {
            tracing::error!(%error, "the file for `quorate recover in-place` is not up to date");
        }
    }

    /// Returns and logs the offer of a standby or a stale member.
    fn own_offer(&mut self) -> Option<Offer> {
        let server = &self.server;
        let now = server.clock.now();
        let is_standby = is_standby(server.identity.member_id);
        let status = server.node.status();
        // A standby that is only slow, or that starts, still hears its leader.
        let is_lost = if is_standby {
            status.is_cut_off || status.leader == 0
        } else {
            status.is_stale
        };
        if !is_lost {
            self.current_at = now;
            return None;
        }
        let has_waited =
            now >= self.current_at + server.config.election_timeout * LOST_AFTER_ELECTIONS;
        let has_data = server
            .state
            .members
            .read()
            .get(server.identity.member_id)
            .is_some();
        if !has_data || !(has_waited || status.is_cut_off) {
            return None;
        }
        let (problem, loss) = if is_standby {
            ("this standby has lost its cluster", loss_of_standby(server))
        } else {
            (
                "this member is stale and never leads: it lacks writes, and waits for the member \
                 that has them",
                "The writes that were made while this member was down or behind would be lost."
                    .to_owned(),
            )
        };
        let silent = other_voters(server);
        let text = format!(
            "{problem}. Only if {silent} will not return, accept the loss with `quorate recover \
             in-place {} --without-silent`. {loss}",
            self.root.display()
        );
        if self.repetition.is_due(&text, now) {
            tracing::error!("{text}");
        }
        Some(Offer { silent, loss })
    }
}

/// Names the other full voters, which may have newer data.
fn other_voters(server: &ServerHandle) -> String {
    let members = server.state.members.read();
    let mut names = Vec::new();
    for voter in members.full_voters() {
        if voter.id == server.identity.member_id {
            continue;
        }
        names.push(match server.transport.active_since(voter.id) {
            Some(_) => format!("{} (it runs, and may have newer data)", voter.name),
            None => voter.name.clone(),
        });
    }
    names.sort();
    names.join(", ")
}

fn loss_of_standby(server: &ServerHandle) -> String {
    let revision = server.state.store.current_revision();
    let time = server.up_to_date().map(|it| it.unix_millis.cast_signed());
    match time.and_then(|millis| Timestamp::from_millisecond(millis).ok()) {
        Some(time) => format!(
            "This standby has revision {revision}, and every write that was acknowledged before \
             {time:.3}. Later writes may be lost."
        ),
        None => format!(
            "This standby has revision {revision}. It has not caught up since its start, so all \
             later writes may be lost."
        ),
    }
}
