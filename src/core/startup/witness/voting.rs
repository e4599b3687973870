//! Drives the state machine of a witness. Responses leave only after its state is synced.

use std::{pin::pin, sync::Arc, time::Duration};

use quorate_peer::{Outbox, Transport, message_type::HEARTBEAT};
use quorate_proto::peer as wire;
use quorate_raft::{Witness, WitnessState};
use quorate_runtime::{
    blocking::{BlockingError, spawn_blocking},
    clock::{now, unix_millis},
};
use quorate_storage::data_dir::{DataDir, LogOwner};
use tokio::{
    sync::mpsc::Receiver,
    time::{sleep_until, timeout},
};
use tokio_util::sync::CancellationToken;

use super::handler::{End, INPUTS_MAX, Input, WitnessHandler};

/// A witness waits this part (1/8) of a tick for a heartbeat that is late.
const HEARTBEAT_DELAY_PART: u32 = 8;

/// The loop of a witness, which runs on the thread of the links.
pub(super) struct Voting {
    pub witness: Witness,
    /// The heartbeat interval.
    pub tick: Duration,
    /// While a sync takes longer, the witness is not ready.
    pub sync_time_max: Duration,
    pub dir: Arc<DataDir>,
    pub owner: LogOwner,
    pub handler: Arc<WitnessHandler>,
    pub outbox: Arc<Outbox>,
    pub stop: CancellationToken,
}

impl Voting {
    /// Runs until `stop`, or until a fault, which it reports to the handler.
    pub(super) async fn run(mut self, mut inputs: Receiver<Input>) {
        let handler = Arc::clone(&self.handler);
        scopeguard::defer_on_unwind! { handler.end(End::Fault("the witness panicked".into())); }
        let mut last_tick = now();
        let mut next_tick = last_tick + self.tick;
        let mut batch = Vec::new();
        loop {
            tokio::select! {
                biased;
                () = self.stop.cancelled() => return,
                _ = inputs.recv_many(&mut batch, INPUTS_MAX) => {}
                () = sleep_until(next_tick.into()) => {}
            }
            // Like a follower, a witness ticks when the heartbeat arrives, and so wakes only once.
            let has_heartbeat = batch.iter().any(is_heartbeat);
            let time = now();
            if time >= next_tick || (has_heartbeat && time >= last_tick + self.tick / 2) {
                self.witness.tick();
                self.outbox.tick();
                last_tick = time;
                next_tick = time + self.tick;
                if has_heartbeat {
                    next_tick += self.tick / HEARTBEAT_DELAY_PART;
                }
            }
            if let Err(end) = self.turn(std::mem::take(&mut batch)).await {
                return handler.end(end);
            }
        }
    }

    /// Processes inputs with at most one sync, and then sends all responses.
    async fn turn(&mut self, inputs: Vec<Input>) -> Result<(), End> {
        let saved = self.witness.state();
        self.witness.unix_millis = unix_millis();
        let mut responses: Vec<wire::Message> = Vec::new();
        for input in inputs {
            match input {
                Input::Stopped(member) => self.witness.report_stopped(member),
                Input::Message(message) => {
                    if message.r#type == HEARTBEAT {
                        self.outbox.on_heartbeat(message.from);
                    }
                    let stepped = self.witness.step(&message);
                    responses.extend(stepped.map_err(|it| End::Unusable(it.to_string()))?);
                }
            }
        }
        let state = self.witness.state();
        if state != saved {
            self.save(state, saved).await.map_err(End::Fault)?;
        }
        self.handler.set_position(self.witness.leader(), state);
        self.outbox.send(responses);
        Ok(())
    }

    /// Replaces the state `saved` on the disk. A stalled disk does not delay a stop.
    async fn save(&self, state: WitnessState, saved: WitnessState) -> Result<(), String> {
        let (dir, owner) = (Arc::clone(&self.dir), self.owner);
        let write = move || {
            dir.set_witness_state(owner, state)
                .map_err(|it| it.to_string())
        };
        let mut saving = pin!(async {
            match spawn_blocking(write.clone()).await {
                Ok(written) => written,
                // The cluster may need this vote now, so the links wait for the sync.
                Err(BlockingError::NoThread) => write(),
                Err(error) => Err(error.to_string()),
            }
        });
        if let Ok(result) = timeout(self.sync_time_max, &mut saving).await {
            return result;
        }
        tracing::warn!("the disk is stalled; this witness cannot vote until its file is synced");
        self.handler.set_position(0, saved);
        let result = self.stop.run_until_cancelled(saving).await;
        result.ok_or("the disk is stalled")?
    }
}

fn is_heartbeat(input: &Input) -> bool {
    matches!(input, Input::Message(message) if message.r#type == HEARTBEAT)
}
