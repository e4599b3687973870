//! Offers `quorate recover in-place` while this member could replace a cluster that is lost.
//!
//! | member | offers when |
//! |---|---|
//! | a standby | it has lost its cluster |
//! | a stale member | the witness refuses its vote, and the member with the last writes is away |
//! | with `--join`, the best survivor | too few voters answer; see `managed/running.rs` |
//!
//! Of the members that reach each other, only the one with the newest log offers it.

use std::{path::PathBuf, sync::Arc, time::Instant};

use futures_util::future::{join, join_all};
use jiff::Timestamp;
use quorate_peer::{Inbound, Outbox};
use quorate_proto::{is_standby, is_witness, peer::ClusterAnswer};
use quorate_server::{ServerHandle, join::link::Repetition};
use quorate_state::membership::Member;
use quorate_storage::data_dir::recovery_offer::{self, Offer};

use crate::{asker::Asker, running_member::RunningMember};

/// A standby or a stale member offers a recovery after this many election timeouts.
const LOST_AFTER_ELECTIONS: u32 = 2;

/// The offer in the data directory of a running member. Its methods write small files, so they run
/// on the thread that started the member.
pub(crate) struct Offers {
    root: PathBuf,
    asker: Asker,
    server: ServerHandle,
    inbound: Arc<dyn Inbound>,
    outbox: Arc<Outbox>,
    offered: Option<Offer>,
    /// The loss that the last run has stated. It is still an upper bound.
    earlier_loss: Option<String>,
    /// When this member was last known to be neither stale nor a standby that lags.
    current_at: Instant,
    repetition: Repetition,
}

/// The name and the id of another process, and its answer.
type Asked = (String, u64, Option<ClusterAnswer>);

/// What the other members with data have answered.
#[derive(Default)]
struct Others {
    /// The names of those that have not answered, in order.
    silent: Vec<String>,
    /// The name of the one that must be recovered instead of this member.
    better: Option<String>,
}

impl Offers {
    /// Withdraws the offer of an earlier run.
    pub(crate) fn new(asker: Asker, member: &RunningMember) -> Self {
        let root = asker.config.data_dir.clone();
        // Without it, the next offer only says less.
        let earlier = recovery_offer::offered(&root).ok().flatten();
        let offers = Self {
            root,
            asker,
            server: member.server().clone(),
            inbound: member.inbound().0.clone(),
            outbox: Arc::clone(member.outbox()),
            offered: None,
            earlier_loss: earlier.map(|it| it.loss).filter(|it| !it.is_empty()),
            current_at: member.server().clock.now(),
            repetition: Repetition::default(),
        };
        offers.write();
        offers
    }

    /// Keeps the offer of a standby or a stale member up to date, until it is accepted.
    pub(crate) async fn wait_for_request(mut self) {
        while !self.update(None).await {
            self.server.next_check(self.offered.is_some()).await;
        }
    }

    /// Makes the offer of a standby or a stale member, or else `other`. Returns whether an operator
    /// has accepted it. A request for an earlier offer is dropped, because the facts have changed.
    pub(crate) async fn update(&mut self, other: Option<Offer>) -> bool {
        let has_lost_cluster = self.has_lost_cluster();
        // The others were asked a moment ago. Silent ones would delay the recovery again.
        if has_lost_cluster && self.is_requested() {
            return true;
        }
        let (offer, advice) = if has_lost_cluster {
            let (offer, advice) = self.own_offer().await;
            (offer, Some(advice))
        } else {
            (other, None)
        };
        let is_unchanged = offer == self.offered;
        if !is_unchanged {
            self.offered = offer;
            self.write();
        }
        // The advised command needs the file, so that comes first.
        if let Some(advice) = advice
            && self.repetition.is_due(&advice, self.server.clock.now())
        {
            tracing::error!("{advice}");
        }
        is_unchanged && self.is_requested()
    }

    fn is_requested(&self) -> bool {
        self.offered.is_some() && recovery_offer::is_requested(&self.root)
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

    /// Whether this member is stale, or a standby without a leader, and has been so for some time.
    /// [`Self::update`] then logs the advice.
    pub(crate) fn has_lost_cluster(&mut self) -> bool {
        let server = &self.server;
        let (own, now) = (server.identity.member_id, server.clock.now());
        let status = server.node.status();
        // A standby that is only slow, or that starts, still hears its leader.
        let is_lost = if is_standby(own) {
            status.is_cut_off || status.leader == 0
        } else {
            status.is_stale
        };
        if !is_lost {
            self.current_at = now;
            return false;
        }
        let patience = server.config.election_timeout * LOST_AFTER_ELECTIONS;
        let has_data = server.state.members.read().get(own).is_some();
        has_data && (status.is_cut_off || now >= self.current_at + patience)
    }

    /// Returns the offer of a standby or a stale member, and what an operator can do.
    async fn own_offer(&self) -> (Option<Offer>, String) {
        let (problem, loss) = if is_standby(self.server.identity.member_id) {
            ("this standby has lost its cluster", self.loss_of_standby())
        } else {
            (
                "this member is stale and never leads: it lacks writes, and waits for the member \
                 that has them",
                "The writes that were made while this member was down or behind would be lost."
                    .to_owned(),
            )
        };
        let Others { silent, better } = self.ask_others().await;
        let silent = silent.join(", ");
        let (advice, offer) = match better {
            // An election is possible, or a link is missing. No data is gone.
            _ if silent.is_empty() => ("All members answer; see their logs".to_owned(), None),
            Some(name) => {
                let advice = format!(
                    "There is no answer from {silent}. If they will not return, recover from \
                     {name}, whose data is at least as new. See its log, or stop it and run \
                     `quorate recover plan` there"
                );
                (advice, None)
            }
            None => {
                let advice = format!(
                    "Only if {silent} will not return, accept the loss with `quorate recover \
                     in-place {} --without-silent`. {loss}",
                    self.root.display()
                );
                (advice, Some(Offer { silent, loss }))
            }
        };
        (offer, format!("{problem}. {advice}"))
    }

    /// Asks the other members with data for the end of their logs.
    async fn ask_others(&self) -> Others {
        let own = self.inbound.cluster(0);
        let own_id = self.server.identity.member_id;
        // Members with `--join` use the same order. The id decides between equal logs.
        let rank = |answer: &ClusterAnswer, id| (answer.last_term, answer.last_index, id);
        let mut best = rank(&own, own_id);
        let mut others = Others::default();
        let (mut answers, unknown) = join(self.ask_members(), self.ask_unknown(&own)).await;
        answers.extend(unknown);
        for (name, id, answer) in answers {
            // A cluster that was founded again with the same flags has the same id.
            let is_related = |it: &ClusterAnswer| {
                it.cluster_id == own.cluster_id && (it.origin == own.origin || own.origin == 0)
            };
            match answer.filter(is_related).map(|it| rank(&it, id)) {
                None => others.silent.push(name),
                Some(rank) if rank > best => (best, others.better) = (rank, Some(name)),
                Some(_) => {}
            }
        }
        others.silent.sort();
        others
    }

    async fn ask_members(&self) -> Vec<Asked> {
        let mut members = self.server.members();
        members.retain(|it| it.id != self.server.identity.member_id && !is_witness(it.id));
        let ask = async |member: Member| {
            let asking = self.outbox.ask_cluster(member.id);
            let answer = tokio::time::timeout(self.server.config.election_timeout, asking).await;
            let name = if member.is_started() {
                member.name
            } else {
                format!("{:x}", member.id)
            };
            (name, member.id, answer.ok().and_then(Result::ok))
        };
        join_all(members.into_iter().map(ask)).await
    }

    /// Asks the listed processes that are not in this member's own list of members.
    async fn ask_unknown(&self, own: &ClusterAnswer) -> Vec<Asked> {
        let known = own.members.iter().flat_map(|it| &it.peer_urls);
        let ask = async |url: String| {
            let answer = self.asker.ask(&url).await;
            let mut members = answer.iter().flat_map(|it| &it.members);
            match members.find(|it| it.peer_urls.contains(&url)) {
                Some(member) => (member.name.clone(), member.id, answer),
                None => (url, 0, answer),
            }
        };
        join_all(self.asker.unknown_urls(known).into_iter().map(ask)).await
    }

    fn loss_of_standby(&self) -> String {
        let revision = self.server.state.store.current_revision();
        let millis = self.server.up_to_date().map(|it| it.unix_millis);
        let time = millis.and_then(|it| Timestamp::from_millisecond(it.cast_signed()).ok());
        match (time, &self.earlier_loss) {
            (Some(time), _) => format!(
                "This standby has revision {revision}, and every write that was acknowledged \
                 before {time:.3}. Later writes may be lost."
            ),
            (None, Some(earlier)) => earlier.clone(),
            (None, None) => format!(
                "This standby has revision {revision}. It has not caught up since its start, so \
                 all later writes may be lost."
            ),
        }
    }
}
