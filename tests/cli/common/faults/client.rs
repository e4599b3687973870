//! A client that records every request. It changes to the next member after a failure, and never
//! repeats a write.

use std::{sync::Arc, time::Duration};

use quorate_proto::etcdserverpb as wire;
use quorate_verify::history::{Answer, Call, Operation, Outcome};
use rand::{RngExt, rngs::StdRng};
use tokio::time::{sleep, timeout};

use super::{context::RunContext, recorder::failure};
use crate::common::Clients;
use crate::common::calls;

/// Longer than an election, shorter than a partition. So clients leave members that are cut off.
const CALL_WITHIN: Duration = Duration::from_secs(2);
const CONNECT_WITHIN: Duration = Duration::from_millis(700);
const AFTER_FAILURE: Duration = Duration::from_millis(30);

pub struct Client {
    pub context: Arc<RunContext>,
    pub number: u32,
    pub random: StdRng,
    at: usize,
    clients: Option<Clients>,
    turn: u64,
}

impl Client {
    pub fn new(context: Arc<RunContext>, number: u32) -> Self {
        Self {
            random: context.random(number),
            at: number as usize % context.ids.len(),
            context,
            number,
            clients: None,
            turn: 0,
        }
    }

    /// Returns a value that no other request uses.
    pub fn value(&mut self) -> bytes::Bytes {
        self.turn += 1;
        format!("{}.{}", self.number, self.turn).into()
    }

    /// Returns a lease id that no other request uses.
    pub fn lease_id(&mut self) -> i64 {
        self.turn += 1;
        i64::from(self.number) << 32 | self.turn as i64
    }

    /// Waits for a random time in `[0, 2 * mean_ms)` milliseconds. Returns false when the run is
    /// over.
    pub async fn next_turn(&mut self, mean_ms: u64) -> bool {
        sleep(Duration::from_micros(
            self.random.random_range(0..2000 * mean_ms.max(1)),
        ))
        .await;
        !self.context.is_stopped()
    }

    /// Returns the current member's id and a connection that has carried a response.
    pub async fn connected(&mut self) -> Option<(u64, Clients)> {
        if self.clients.is_none() {
            self.clients = timeout(
                self.context.patience(CONNECT_WITHIN),
                connect(&self.context.endpoints[self.at]),
            )
            .await
            .ok()
            .flatten();
        }
        match &self.clients {
            Some(clients) => Some((self.context.ids[self.at], clients.clone())),
            None => {
                self.next_member().await;
                None
            }
        }
    }

    pub async fn next_member(&mut self) {
        self.clients = None;
        self.at = (self.at + 1) % self.context.ids.len();
        sleep(AFTER_FAILURE).await;
    }

    /// Sends a request and records the outcome. Returns `None` if there was no response or no
    /// connection.
    pub async fn call(&mut self, call: Call) -> Option<Answer> {
        let (member, mut clients) = self.connected().await?;
        let begun = self.context.recorder.now();
        let answered = timeout(CALL_WITHIN, calls::send(&mut clients, "", call.clone())).await;
        let outcome = match answered {
            Ok(Ok(answer)) => Outcome::Answered(answer),
            Ok(Err(status)) => failure(&status),
            Err(_) => Outcome::Unknown(format!("no answer in {CALL_WITHIN:?}")),
        };
        let ended = self.context.recorder.now();
        if matches!(outcome, Outcome::Unknown(_)) {
            self.next_member().await;
        }
        let answer = match &outcome {
            Outcome::Answered(answer) => {
                self.context.reach(revision(answer));
                Some(answer.clone())
            }
            _ => None,
        };
        self.context.recorder.operation(Operation {
            client: self.number,
            member,
            call,
            begun,
            ended,
            outcome,
        });
        answer
    }

    pub async fn put(&mut self, request: wire::PutRequest) -> Option<wire::PutResponse> {
        match self.call(Call::Put(request)).await? {
            Answer::Put(answer) => Some(answer),
            other => unreachable!("{other:?} is not a response to a put"),
        }
    }

    pub async fn range(&mut self, request: wire::RangeRequest) -> Option<wire::RangeResponse> {
        match self.call(Call::Range(request)).await? {
            Answer::Range(answer) => Some(answer),
            other => unreachable!("{other:?} is not a response to a range"),
        }
    }

    pub async fn txn(&mut self, request: wire::TxnRequest) -> Option<wire::TxnResponse> {
        match self.call(Call::Txn(request)).await? {
            Answer::Txn(answer) => Some(answer),
            other => unreachable!("{other:?} is not a response to a transaction"),
        }
    }
}

/// Connects and requests the status. So a write is not sent to a dead member behind a proxy.
async fn connect(endpoint: &str) -> Option<Clients> {
    let mut clients = Clients::try_to(endpoint).await?;
    clients.status().await.ok()?;
    Some(clients)
}

/// The revision in a response's header.
fn revision(answer: &Answer) -> i64 {
    let header = match answer {
        Answer::Range(answer) => &answer.header,
        Answer::Put(answer) => &answer.header,
        Answer::DeleteRange(answer) => &answer.header,
        Answer::Txn(answer) => &answer.header,
        Answer::Compact(answer) => &answer.header,
        Answer::LeaseGrant(answer) => &answer.header,
        Answer::LeaseRevoke(answer) => &answer.header,
        Answer::LeaseKeepAlive(answer) => &answer.header,
        Answer::LeaseTimeToLive(answer) => &answer.header,
        Answer::Auth(answer) => &answer.header,
    };
    header.as_ref().map_or(0, |header| header.revision)
}
