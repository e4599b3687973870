//! Clients of the Lock and Election services, which give up calls and repeat them.
//!
//! Each locker has one lease, which outlives the run. It calls any member, and repeats a call with
//! the same lease when its patience ends. The member of the first call learns of that at once, or
//! seconds later. So several calls and their clean-ups meet at one key.

use std::{cell::RefCell, rc::Rc};

use bytes::Bytes;
use futures_util::{
    FutureExt,
    future::{AbortHandle, LocalBoxFuture, abortable},
};
use quorate_core::internals::{Claim, RequestCredentials, local_txn};
use quorate_proto::etcdserverpb::{
    Compare, DeleteRangeRequest, LeaseGrantRequest, LeaseRevokeRequest, RequestOp, TxnRequest,
    compare::{CompareTarget, TargetUnion},
    request_op::Request,
};
use quorate_verify::history::Tenure;
use tonic::Code;

use super::{Cluster, Event, Phase};
use crate::{
    member::Process,
    network::Nanos,
    plan::{MILLIS, SECONDS},
};

const LOCK: &str = "lock";
const ELECTION: &str = "election";
const LEASE_TTL_SECS: i64 = 3600;
const NETWORK_DELAY: std::ops::Range<Nanos> = 20_000..3 * MILLIS;
/// How long a locker waits for a response, and how long it holds a lock.
const PATIENCE: std::ops::Range<Nanos> = 2 * MILLIS..2 * SECONDS;
const HOLDING: std::ops::Range<Nanos> = MILLIS..SECONDS;
/// How long a member takes to learn that a call was given up.
const CANCEL_DELAY: std::ops::Range<Nanos> = 20_000..3 * SECONDS;

pub(super) enum LockerEvent {
    /// The locker sends its next call.
    Act(usize),
    Arrive(Attempt, Stage),
    /// The locker receives a response, or gives up with [`Reply::None`].
    Ended(Attempt, Reply),
    /// The member learns that the client of a call has gone.
    Cancel(Attempt, AbortHandle),
}

/// One call of a locker.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Attempt {
    locker: usize,
    number: u64,
    member: usize,
    gives_up_at: Nanos,
}

/// What a locker asks for, until it succeeds.
#[derive(Clone, Default)]
pub(super) enum Stage {
    #[default]
    Grant,
    Claim,
    Release {
        key: Bytes,
        revision: i64,
    },
    Revoke,
    Done,
}

pub(super) enum Reply {
    /// An error, or no response.
    None,
    Done,
    Won {
        key: Bytes,
        revision: i64,
    },
    /// The key to release did not exist.
    KeyGone,
}

#[derive(Default)]
pub(super) struct Locker {
    stage: Stage,
    /// The number of the call that it waits for, or will send next.
    number: u64,
    /// The calls of the present stage that have had no success.
    failures: u32,
}

/// Responses that members have completed.
pub(super) type LockerReplies = Rc<RefCell<Vec<(Attempt, Reply)>>>;

impl Cluster {
    pub(super) fn schedule_locker(&mut self, locker: usize, delay: Nanos) {
        self.schedule_after(delay, Event::Locker(LockerEvent::Act(locker)));
    }

    pub(super) fn locker_event(&mut self, event: LockerEvent) {
        match event {
            LockerEvent::Act(locker) => self.locker_acts(locker),
            LockerEvent::Arrive(attempt, stage) => self.locker_call_arrives(attempt, stage),
            LockerEvent::Ended(attempt, reply) => self.locker_call_ends(attempt, reply),
            LockerEvent::Cancel(attempt, call) => {
                call.abort();
                self.settle(attempt.member);
            }
        }
    }

    pub(super) fn send_locker_replies(&mut self) {
        for (attempt, reply) in self.locker_replies.take() {
            let delay = self.random.skewed(NETWORK_DELAY);
            self.schedule_after(delay, Event::Locker(LockerEvent::Ended(attempt, reply)));
        }
    }

    fn locker_acts(&mut self, at: usize) {
        let member = self.random.pick(&self.in_use());
        let locker = &mut self.lockers[at];
        match locker.stage {
            Stage::Done => return,
            Stage::Claim if self.phase == Phase::Quiet => locker.stage = Stage::Revoke,
            _ => {}
        }
        let attempt = Attempt {
            locker: at,
            number: locker.number,
            member,
            gives_up_at: self.now + self.random.skewed(PATIENCE),
        };
        let arrival = LockerEvent::Arrive(attempt, locker.stage.clone());
        let delay = self.random.skewed(NETWORK_DELAY);
        self.schedule_after(delay, Event::Locker(arrival));
        let giving_up = LockerEvent::Ended(attempt, Reply::None);
        self.schedule_at(attempt.gives_up_at, Event::Locker(giving_up));
    }

    /// Serves a call. A member that was paused serves it although the locker has given up.
    fn locker_call_arrives(&mut self, attempt: Attempt, stage: Stage) {
        let arrival = Event::Locker(LockerEvent::Arrive(attempt, stage.clone()));
        if self.defer_if_paused(attempt.member, arrival).is_none() {
            return;
        }
        let member = &mut self.members[attempt.member];
        member.set_clocks(&self.member_options, self.now);
        let Some(process) = member.process.as_mut().filter(|it| it.serves_clients()) else {
            return;
        };
        let (call, handle) = abortable(serve(process, attempt.locker, stage));
        let replies = Rc::clone(&self.locker_replies);
        process.pool.spawn(async move {
            if let Ok(reply) = call.await {
                replies.borrow_mut().push((attempt, reply));
            }
        });
        let cancelled_at = attempt.gives_up_at.max(self.now) + self.random.skewed(CANCEL_DELAY);
        self.schedule_at(
            cancelled_at,
            Event::Locker(LockerEvent::Cancel(attempt, handle)),
        );
        self.settle(attempt.member);
    }

    fn locker_call_ends(&mut self, attempt: Attempt, reply: Reply) {
        let locker = &mut self.lockers[attempt.locker];
        if attempt.number != locker.number {
            return;
        }
        locker.number += 1;
        let failures = std::mem::take(&mut locker.failures);
        let tenures = self.history.tenures.as_mut().expect("there are lockers");
        let client = attempt.locker as u32;
        let mut pause = self.random.skewed(self.plan.think_time.clone());
        match reply {
            Reply::None => locker.failures = failures + 1,
            Reply::Won { key, revision } => {
                locker.stage = Stage::Release { key, revision };
                pause = self.random.skewed(HOLDING);
                tenures.push(Tenure {
                    client,
                    name: name_of(attempt.locker),
                    won: self.now,
                    released: self.now + pause,
                    had_lost_key: false,
                });
                if failures > 0 {
                    self.trace
                        .record(self.now, "won after giving up", &[client.into()]);
                }
            }
            Reply::KeyGone => {
                // An earlier attempt may have released it.
                let own = tenures.iter_mut().rfind(|tenure| tenure.client == client);
                own.expect("it has won").had_lost_key = failures == 0;
                locker.stage = Stage::Claim;
            }
            Reply::Done if matches!(locker.stage, Stage::Revoke) => locker.stage = Stage::Done,
            Reply::Done => locker.stage = Stage::Claim,
        }
        self.schedule_locker(attempt.locker, pause);
    }
}

fn name_of(locker: usize) -> &'static str {
    if locker.is_multiple_of(2) {
        LOCK
    } else {
        ELECTION
    }
}

/// Begins a call at a member. Dropping the result is the end of its connection.
fn serve(process: &mut Process, locker: usize, stage: Stage) -> LocalBoxFuture<'static, Reply> {
    let id = locker as i64 + 1;
    let credentials = RequestCredentials::default();
    let leases = process.lease.clone();
    // A repeated grant or revocation is refused with one of these codes.
    let done_unless_failed = |code: Option<Code>| match code {
        None | Some(Code::FailedPrecondition | Code::NotFound) => Reply::Done,
        Some(_) => Reply::None,
    };
    match stage {
        Stage::Grant => async move {
            let request = LeaseGrantRequest {
                id,
                ttl: LEASE_TTL_SECS,
            };
            let granted = leases.grant(&credentials, request).await;
            done_unless_failed(granted.err().map(|status| status.code()))
        }
        .boxed_local(),
        Stage::Claim => {
            let name = name_of(locker);
            let claim = Claim {
                name: name.into(),
                lease: id,
                value: (name == ELECTION).then(|| id.to_string().into()),
            };
            let (work, response) = process.local.claim(&credentials, claim);
            process.pool.spawn(work);
            let reply = response.map(|won| {
                won.map_or(Reply::None, |won| Reply::Won {
                    key: won.key,
                    revision: won.revision,
                })
            });
            reply.boxed_local()
        }
        Stage::Release { key, revision } => {
            let server = process.assembly.server.clone();
            let released = local_txn(server, credentials, release(key, revision));
            let reply = released.map(|released| match released {
                Ok(response) if response.succeeded => Reply::Done,
                Ok(_) => Reply::KeyGone,
                Err(_) => Reply::None,
            });
            reply.boxed_local()
        }
        Stage::Revoke => async move {
            let revoked = leases.revoke(&credentials, LeaseRevokeRequest { id }).await;
            done_unless_failed(revoked.err().map(|status| status.code()))
        }
        .boxed_local(),
        Stage::Done => unreachable!("a locker that is done sends no call"),
    }
}

/// Deletes the key that was created at `revision`. So a late copy cannot release a later tenure.
fn release(key: Bytes, revision: i64) -> TxnRequest {
    let is_same_key = Compare {
        key: key.clone(),
        target: CompareTarget::Create.into(),
        target_union: Some(TargetUnion::CreateRevision(revision)),
        ..Compare::default()
    };
    let delete = Request::RequestDeleteRange(DeleteRangeRequest {
        key,
        ..DeleteRangeRequest::default()
    });
    TxnRequest {
        compare: vec![is_same_key],
        success: vec![RequestOp {
            request: Some(delete),
        }],
        failure: Vec::new(),
    }
}
