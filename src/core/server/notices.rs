//! Proposes the events that no other entry shows: elections, recoveries, and maintenance.
//!
//! An event needs an entry, so that all members have it with the same time. The empty entry of a new
//! leader has neither a time nor a name.

use std::time::{Duration, Instant};

use quorate_proto::{
    history::{EventKind, Requester},
    is_witness,
};
use quorate_runtime::background::spawn_task;
use quorate_state::{
    apply::{Change, Command},
    auth::Author,
    history::Notice,
    membership::Feature,
};

use super::{
    admission::write_queue::{ClientIdentity, Writer},
    handle::ServerHandle,
    members::cluster_version::is_current_leader,
    rounds::Rounds,
};

/// A leader that has handed over for a planned stop has left after this time.
const DEPARTURE_TIME: Duration = Duration::from_secs(3);

/// The beginning of a term in which this member leads.
struct Election {
    term: u64,
    at: Instant,
    /// The revision at which a full voter was first seen to be away.
    away_revision: Option<i64>,
    is_announced: bool,
}

/// Announces each term in which this member leads, and before that the recovery of its cluster.
pub async fn announce_leadership(server: &ServerHandle, rounds: Rounds) {
    let mut election: Option<Election> = None;
    loop {
        if is_current_leader(server) {
            let term = server.progress.term();
            election.take_if(|election| election.term != term);
            let election = election.get_or_insert_with(|| Election {
                term,
                at: server.clock.now(),
                away_revision: None,
                is_announced: false,
            });
            if !election.is_announced && may_announce(server, election) {
                election.is_announced = announce(server, election).await;
            }
        }
        rounds.wait().await;
    }
}

/// Whether an entry would make a member stale: the cluster has a witness, and a full voter is away.
/// So entries that no client has asked for wait.
pub(crate) fn entry_would_need_witness(server: &ServerHandle) -> bool {
    let voters = server.voter_ids();
    let is_away = |id: &u64| !is_witness(*id) && !server.is_connected_to(*id);
    voters.iter().copied().any(is_witness) && voters.iter().any(is_away)
}

/// Records work that a client has requested of this member alone, such as a drain.
///
/// That work needs no quorum, so nothing waits for the event. Without a quorum it is lost.
pub fn announce_maintenance(server: &ServerHandle, change: &Change, requester: Requester) {
    let text = {
        let members = server.state.members.read();
        if !members.has(Feature::History) {
            return;
        }
        change.summary(&members)
    };
    let server = server.clone();
    drop(spawn_task(async move {
        let author = Author {
            user: requester.user,
            revision: 0,
        };
        let client = ClientIdentity {
            certificate: requester.certificate.into(),
            host: requester.address.into(),
        };
        let writer = Writer {
            client: Some(&client),
            ..Writer::default()
        };
        let command = notice(EventKind::Maintenance, text);
        if let Err(error) = server.propose_for(&author, writer, command).await {
            tracing::info!(%error, "maintenance may be missing from the events of the cluster");
        }
    }));
}

/// Beside a witness, the notice must not be the entry that makes a stopped member stale.
fn may_announce(server: &ServerHandle, election: &mut Election) -> bool {
    if entry_would_need_witness(server) {
        // After a write, that member is stale anyway.
        let current = server.state.store.current_revision();
        return current > *election.away_revision.get_or_insert(current);
    }
    election.away_revision = None;
    let has_witness = server.voter_ids().into_iter().any(is_witness);
    !has_witness || server.clock.now() - election.at >= DEPARTURE_TIME
}

/// Returns whether the term needs no further attempt.
async fn announce(server: &ServerHandle, election: &Election) -> bool {
    {
        let members = server.state.members.read();
        if !members.has(Feature::History) {
            // A new cluster gets its format soon. The end of an upgrade must not look like an election.
            return members.has_format();
        }
    }
    let recovery = {
        let events = server.state.events.read();
        events.unannounced_recovery().map(str::to_owned)
    };
    let recovery = recovery.map(|text| notice(EventKind::Recovery, text));
    let detail = match (server.clock.now() - election.at).as_secs() {
        0 | 1 => format!("term {}", election.term),
        delay => format!("term {}, {delay} s earlier", election.term),
    };
    let election = Change::of_member("elect", server.identity.member_id)
        .detail(detail)
        .summary(&server.state.members.read());
    let election = notice(EventKind::Election, election);
    for command in recovery.into_iter().chain([election]) {
        if let Err(error) = server.propose(command).await {
            tracing::debug!(%error, "the election is not among the events yet");
            return false;
        }
    }
    true
}

fn notice(kind: EventKind, text: String) -> Command {
    let kind = kind.into();
    Command::Notice(Notice { kind, text })
}
