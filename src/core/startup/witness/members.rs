//! Keeps the member list of a witness, and publishes its name.
//!
//! A witness applies no entries, so it asks its leader. The list decides only which members it
//! connects to. Its votes do not depend on it. The answer also has the leader's history, by which the
//! witness later notices members that have lost writes.

use quorate_config::ServerConfig;
use quorate_peer::{Outbox, Transport, history::compare, message_type::PROPOSE};
use quorate_proto::peer as wire;
use quorate_server::{CHECK_INTERVAL, attributes_command};
use quorate_state::apply::Proposal;
use tokio::time::{sleep, timeout};

use super::handler::WitnessHandler;
use crate::last_run_file::LastRunFile;

/// Asks the leader for the members once a second. `ready` is called when the list has this witness
/// with its name.
pub(super) async fn follow(
    config: &ServerConfig,
    handler: &WitnessHandler,
    outbox: &Outbox,
    ready: impl FnOnce(),
) -> ! {
    let mut ready = Some(ready);
    let mut file = LastRunFile::new(config.data_dir.clone(), Some(handler.last_run()));
    loop {
        let leader = handler.leader();
        let asking = timeout(config.request_timeout(), outbox.ask_cluster(leader));
        // A leader that does not answer is asked again, or replaced.
        let answer = asking.await.ok().and_then(Result::ok);
        let answer = answer.filter(|it| outbox.meetings().meet(it.clone()).is_one_history());
        if let Some(answer) = answer.or_else(|| history_sent_by(leader, outbox))
            && let Some(own) = answer
                .members
                .iter()
                .find(|it| it.id == handler.ids.member_id)
        {
            let is_published = own.name == config.name;
            adopt(handler, outbox, &mut file, answer).await;
            if !is_published {
                outbox.send(vec![publication(config, handler.ids.member_id, leader)]);
            } else if let Some(ready) = ready.take() {
                crate::marker::create(config).await;
                handler.set_ready();
                tracing::info!("ready to vote as a witness");
                ready();
            }
        }
        let pause = match ready {
            Some(_) => 2 * config.heartbeat_interval,
            None => CHECK_INTERVAL,
        };
        sleep(pause).await;
    }
}

/// Returns the history that the leader has sent lately. It does that if this witness has no
/// connection of its own.
fn history_sent_by(leader: u64, outbox: &Outbox) -> Option<wire::ClusterAnswer> {
    let met = outbox.meetings().met();
    let mut histories = met.values().map(|meeting| &meeting.history);
    let found = histories.find(|history| leader != 0 && history.member_id == leader);
    let found = found.cloned();
    drop(met);
    found.filter(|it| compare(&outbox.meetings().own(), it).is_one_history())
}

/// Adopts the leader's answer, and saves it for the next start.
async fn adopt(
    handler: &WitnessHandler,
    outbox: &Outbox,
    file: &mut LastRunFile,
    answer: wire::ClusterAnswer,
) {
    let before = handler.peers();
    handler.set_cluster(answer);
    let last_run = handler.last_run();
    if last_run.peers != before {
        outbox.set_peers(last_run.peers.clone());
    }
    file.update(last_run).await;
}

/// Returns the proposal of this witness's name. It has no client URLs, so no client dials it.
fn publication(config: &ServerConfig, own: u64, leader: u64) -> wire::Message {
    let proposal = Proposal::new(0, attributes_command(own, config.name.clone(), Vec::new()));
    wire::Message {
        r#type: PROPOSE,
        from: own,
        to: leader,
        entries: vec![wire::Entry {
            data: proposal.encode(),
            ..wire::Entry::default()
        }],
        ..wire::Message::default()
    }
}
