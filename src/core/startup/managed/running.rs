//! Runs beside a member with `--join`, until that member must be stopped and begun again.

use std::{path::Path, sync::Arc, time::Duration};

use quorate_config::{JoinConfig, ServerConfig};
use quorate_peer::join::JoinPage;
use quorate_runtime::clock::now;
use quorate_server::{
    Waiting,
    join::{
        link::{Participant, Repetition},
        manager::{Displacement, Manager},
        rules::leaderless::Diagnosis,
    },
};
use quorate_storage::data_dir::recovery_offer::Offer;
use tokio_util::sync::CancellationToken;

use crate::{offers::Offers, restart::Restart, running_member::RunningMember};

/// The part of a running member that `--join` adds.
pub(crate) struct Managed {
    pub manager: Arc<Manager>,
    id: u64,
    stop_wait: Duration,
}

impl Managed {
    /// Makes the member answer queries.
    pub(crate) fn new(join: &JoinConfig, participant: Participant, member: &RunningMember) -> Self {
        let manager = Arc::new(Manager::new(
            participant,
            member.server().clone(),
            member.log(),
        ));
        let asked = Arc::clone(&manager);
        let (inbound, ids) = member.inbound();
        let page = || JoinPage::new(join.secret.clone(), move |query| asked.answer(query));
        inbound.join_page.get_or_init(page);
        Self {
            manager,
            id: ids.member_id,
            stop_wait: join.stop_wait,
        }
    }

    /// Manages the membership. Returns `None` when `stop` is cancelled and the member may stop.
    pub(crate) async fn run(
        &self,
        config: &ServerConfig,
        offers: Offers,
        waiting: &Waiting,
        stop: &CancellationToken,
    ) -> Option<Restart> {
        tokio::select! {
            restart = self.manage(&config.data_dir, offers, waiting) => Some(restart),
            displacement = self.manager.wait_until_displaced() => Some(match displacement {
                Displacement::ByRival(urls) => Restart::Displaced(urls),
                Displacement::OldCopy => Restart::AsNewcomer(
                    "its data is an old copy, from before the present leader was added".into(),
                ),
            }),
            () = self.stopped(stop) => None,
        }
    }

    async fn stopped(&self, stop: &CancellationToken) {
        stop.cancelled().await;
        delay_stop(self.stop_wait, self.manager.wait_until_dispensable()).await;
    }

    /// It writes small files, so it runs on the thread that started the member.
    async fn manage(&self, root: &Path, mut offers: Offers, waiting: &Waiting) -> Restart {
        let mut shown = None;
        let mut repetition = Repetition::default();
        loop {
            let diagnosis = self.manager.next_round().await;
            let offer = match &diagnosis {
                Some(Diagnosis::NoQuorum { best, silent, .. }) if best.0 == self.id => {
                    Some(Offer {
                        silent: silent.join(", "),
                        ..Offer::default()
                    })
                }
                _ => None,
            };
            let is_best = offer.is_some();
            if offers.update(offer).await {
                return Restart::Recovered;
            }
            drop(shown.take());
            let text = match diagnosis {
                None => continue,
                Some(Diagnosis::NoQuorum { .. }) if offers.has_lost_cluster() => continue,
                Some(Diagnosis::Outdated(reason)) => return Restart::AsNewcomer(reason),
                Some(Diagnosis::NoData) => String::from(
                    "no member with data answers; start one. If all are lost, move all data \
                     directories away and start with --initial-restore",
                ),
                Some(Diagnosis::OtherCluster(urls)) => format!(
                    "this member has no leader, and another cluster answers at {}; start the \
                     other members of this cluster, or correct the list. To give up this member's \
                     data and join that cluster, move {} away",
                    urls.join(","),
                    root.display()
                ),
                Some(Diagnosis::NoQuorum { unresolved, .. }) if !unresolved.is_empty() => format!(
                    "this member has no leader, and {}. Those members may be running: check the \
                     name server. If their names were deleted with them, see \"A lost quorum\" in \
                     the manual",
                    unresolved.join("; ")
                ),
                Some(Diagnosis::NoQuorum { best, silent, .. }) => {
                    no_quorum(&best.1, is_best.then_some(root), &silent)
                }
            };
            if repetition.is_due(&text, now()) {
                tracing::error!("{text}");
            }
            shown = Some(waiting.because(text));
        }
    }
}

/// Waits for `dispensable`, but at most for `--stop-wait`.
pub(crate) async fn delay_stop(stop_wait: Duration, dispensable: impl Future<Output = ()>) {
    if !stop_wait.is_zero() && tokio::time::timeout(stop_wait, dispensable).await.is_err() {
        tracing::warn!("--stop-wait has passed; stopping although the quorum may be lost");
    }
}

/// Explains a lost quorum. `root` is the data directory, if this member is the best survivor.
fn no_quorum(best: &str, root: Option<&Path>, silent: &[String]) -> String {
    let dir = root.unwrap_or(Path::new("DATA-DIR")).display();
    let (cause, flag) = if silent.is_empty() {
        (
            "too many members have lost their data. To continue".to_owned(),
            "",
        )
    } else {
        let names = silent.join(", ");
        (
            format!("there is no answer from {names}. Only if they are lost for good"),
            " --without-silent",
        )
    };
    format!(
        "the cluster has no quorum: {cause}, run `quorate recover in-place {dir}{flag}` where \
         {best} runs, which has the newest data. To use a backup instead, move all data \
         directories away and start with --initial-restore"
    )
}
