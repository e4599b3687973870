//! Does what the guard of a process has found, and explains it to the operator.

use std::time::Duration;

use quorate_runtime::clock::now;
use quorate_server::{
    Waiting,
    history::{
        guard::Guard,
        rules::conflicts::{Duty, Lack},
    },
    join::link::Repetition,
};

use super::offer::Offers;

/// How often a member with a problem checks whether an operator has accepted its offer.
const REQUEST_INTERVAL: Duration = Duration::from_millis(250);

/// Why a member must stop.
pub(crate) enum Ending {
    /// Its cluster was replaced. The text is for the operator.
    Replaced(String),
    /// Its id belongs to another data directory or cluster.
    Leave { reason: String },
    /// Another history has precedence. `fork` is the index at which the own one has diverged.
    GiveWay { fork: Option<u64> },
    /// An operator has requested a recovery.
    Recover,
}

/// Follows the findings of `guard` until the member `own` must stop. One that gives way keeps running
/// unless `must_restart` says otherwise. It writes small files, so it runs on the thread that
/// started the member.
pub(crate) async fn act(
    guard: &Guard,
    own: u64,
    waiting: &Waiting,
    mut offers: Option<Offers>,
    must_restart: impl Fn(Option<u64>) -> bool,
) -> Ending {
    let mut changes = guard.findings();
    let mut repetition = Repetition::default();
    loop {
        let findings = changes.borrow_and_update().clone();
        let mut problems = findings.texts();
        match findings.duty.clone() {
            Duty::Replaced(successor) => {
                return Ending::Replaced(super::replaced::explain(&successor));
            }
            Duty::Leave(lack) => {
                let reason = explain_leaving(own, lack);
                return Ending::Leave { reason };
            }
            Duty::GiveWay { fork } if must_restart(fork) => return Ending::GiveWay { fork },
            Duty::AwaitRemoval => problems.push("the cluster has removed this member".into()),
            Duty::GiveWay { .. } | Duty::Serve => {}
        }
        if let Some(offers) = &mut offers {
            problems.extend(offers.update(&findings));
            if offers.is_requested() {
                return Ending::Recover;
            }
        }

        // The guard outlives this call, so the wait for a change does not fail.
        if problems.is_empty() {
            let _ = changes.changed().await;
            continue;
        }
        let text = problems.join(". ");
        if repetition.is_due(&text, now()) {
            tracing::error!("{text}");
        }
        let _reason = waiting.because(text);
        let _ = tokio::time::timeout(REQUEST_INTERVAL, changes.changed()).await;
    }
}

fn explain_leaving(own: u64, lack: Lack) -> String {
    match lack {
        Lack::Directory => format!(
            "other members know this member, {own:x}, by another data directory. A member that \
             lost its data must not return under its old id, because it may have lost votes or \
             entries that it had confirmed. Put the old data directory back, or give the member a \
             new id: quorate member replace {own:x} NAME --peer-urls=URL"
        ),
        Lack::Keys => "this member began empty, but another one with the same flags has data. If \
             that was restored, move the empty data directories away, and restore every member \
             from the same file. Otherwise put the old data directory back, or continue from the \
             other member: quorate recover --help"
            .to_owned(),
        Lack::Members => "this data directory belongs to an earlier cluster: most members have \
             started with new ones since. It may hold writes that they lack. To join the present \
             cluster, move it away and start again with the same flags. To keep what is in it \
             instead, see: quorate recover --help"
            .to_owned(),
    }
}
