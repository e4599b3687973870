//! Proposes the events that no other entry shows: elections, recoveries, and maintenance.
//!
//! An event needs an entry, so that all members have it with the same time. The empty entry of a new
//! leader has neither a time nor a name.

use quorate_proto::history::{EventKind, Requester};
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

/// Announces each term in which this member leads, and before that the recovery of its cluster.
pub async fn announce_leadership(server: &ServerHandle, rounds: Rounds) {
    let mut announced_term = 0;
    loop {
        let term = server.progress.term();
        if term != announced_term && is_current_leader(server) && announce(server, term).await {
            announced_term = term;
        }
        rounds.wait().await;
    }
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

/// Returns whether the term needs no further attempt.
async fn announce(server: &ServerHandle, term: u64) -> bool {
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
    let election = Change::of_member("elect", server.identity.member_id)
        .detail(format!("term {term}"))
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
