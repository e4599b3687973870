//! Bugs around a step of the apply thread: they change its input, or the state that it leaves.

use std::{mem, sync::Arc, time::Instant};

use quorate_core::internals::{ApplyTask, Assembly, Progress, StoreHistory, WatchHandle};
use quorate_proto::etcdserverpb::request_op::Request;
use quorate_raft::{Committed, EntryKind};
use quorate_state::{
    apply::{Command, Effect, Fault, Proposal},
    auth::Author,
    membership::{Member, MemberChange, Operation},
    mvcc::RevisionChanges,
};
use quorate_storage::revision::Revision;

use super::{
    super::{member::ELECTION, session::ROOT},
    Bug,
};

/// What the bugs of one process remember between steps.
#[derive(Default)]
pub(crate) struct ApplyBugs {
    /// The member that the last membership change added.
    added: Option<Member>,
    /// The id of the last applied proposal of this member.
    last_own_id: u64,
}

impl ApplyBugs {
    /// Runs a step of the apply thread with this bug. Returns whether it installed a snapshot.
    ///
    /// # Errors
    /// The fault for which the member stops.
    pub(crate) fn step(
        &mut self,
        bug: Option<Bug>,
        assembly: &mut Assembly,
    ) -> Result<bool, Fault> {
        match bug {
            Some(Bug::LogCutTooEarly) => report_applied_as_flushed(assembly),
            Some(Bug::LeaseKeepsKey) => keep_keys_attached(assembly),
            Some(Bug::LeaseTimeLost) => shorten_leases(assembly),
            Some(Bug::SnapshotSkipsWatchers) => install_without_watchers(assembly),
            Some(Bug::ChangeAppliedTwice) => self.repeat_addition(assembly),
            Some(Bug::SharedProposalIds) => {
                // See `first_proposal_id` for the layout of ids.
                let prefix = assembly.apply.member_id & 0xffff;
                change_proposals(assembly, |proposal| {
                    if proposal.id >> 48 == prefix {
                        self.last_own_id = proposal.id;
                    } else {
                        proposal.id = self.last_own_id + 1;
                    }
                })
            }
            Some(Bug::PutNotChecked) => change_proposals(assembly, |proposal| {
                if matches!(proposal.command, Command::Put(_)) {
                    proposal.author = Author {
                        user: ROOT.into(),
                        revision: u64::MAX,
                    };
                }
            }),
            Some(Bug::CleanUpWithoutCondition) => change_proposals(assembly, |proposal| {
                if let Command::Txn(txn) = &mut proposal.command {
                    txn.compare.truncate(1);
                }
            }),
            Some(Bug::WonWithoutRewrite) => change_proposals(assembly, |proposal| {
                if let Command::Txn(txn) = &mut proposal.command {
                    txn.success.retain(|op| {
                        !matches!(&op.request, Some(Request::RequestPut(put)) if put.ignore_value)
                    });
                }
            }),
            _ => assembly.apply.step(),
        }
    }

    fn repeat_addition(&mut self, assembly: &mut Assembly) -> Result<bool, Fault> {
        let mut repeated = None;
        let installed = visit_entries(assembly, |entry| {
            if entry.kind == EntryKind::ConfChange
                && let Some(change) = MemberChange::from_context(&entry.data)
            {
                repeated = mem::replace(
                    &mut self.added,
                    (change.operation() == Operation::Add).then(|| change.member()),
                );
            }
        })?;
        if let Some(member) = repeated {
            assembly
                .apply
                .state
                .members
                .write()
                .set(member, &assembly.apply.backend.state().active);
        }
        Ok(installed)
    }
}

fn report_applied_as_flushed(assembly: &mut Assembly) -> Result<bool, Fault> {
    let installed = assembly.apply.step()?;
    let applied = assembly.apply.applier.lock().applied().clone();
    assembly.server.node.progress(Progress::Flushed {
        state: applied,
        catch_up_bytes: 0,
    });
    Ok(installed)
}

fn keep_keys_attached(assembly: &mut Assembly) -> Result<bool, Fault> {
    let state = &assembly.server.state;
    let before: Vec<_> = state
        .lessor
        .read()
        .iter()
        .map(|(id, lease)| (id, lease.keys()))
        .collect();
    let installed = assembly.apply.step()?;
    let mut lessor = state.lessor.write();
    for (id, keys) in before {
        for (key, sub) in keys.iter().zip(0..) {
            if lessor
                .get(id)
                .is_some_and(|lease| !lease.keys().contains(key))
            {
                let revision = Revision::new(state.store.current_revision(), sub);
                lessor.attach(id, key, revision, &assembly.apply.backend.state().active);
            }
        }
    }
    Ok(installed)
}

fn shorten_leases(assembly: &mut Assembly) -> Result<bool, Fault> {
    let server = &assembly.server;
    let was_leading = server.leases.is_leading();
    let installed = assembly.apply.step()?;
    if !was_leading && let Some(term) = server.leases.leading_term() {
        let grants: Vec<_> = server
            .state
            .lessor
            .read()
            .iter()
            .map(|(id, _)| Effect::LeaseGranted { id, ttl_secs: 0 })
            .collect();
        server
            .leases
            .applied(term, &grants, server.clock.now() + ELECTION);
    }
    Ok(installed)
}

fn install_without_watchers(assembly: &mut Assembly) -> Result<bool, Fault> {
    let Ok(task) = assembly.apply.tasks.try_recv() else {
        return Ok(false);
    };
    if matches!(task.1, ApplyTask::InstallSnapshot { .. }) {
        assembly.apply.watch = WatchHandle::new(
            Arc::new(StoreHistory(Arc::clone(&assembly.server.state.store))),
            quorate_core::config::MemoryShares::of(usize::MAX),
        )
        .0;
    }
    let before = assembly.server.state.store.current_revision();
    let result = run_task(assembly, task);
    assembly.apply.watch = assembly.watch.clone();
    if matches!(result, Ok(true)) {
        let skipped = before + 1..=assembly.server.state.store.current_revision();
        assembly.watch.publish(
            skipped
                .map(|revision| {
                    Arc::new(RevisionChanges {
                        revision,
                        changes: Vec::new().into(),
                    })
                })
                .collect(),
        );
    }
    result
}

/// Runs a step in which each proposal is changed before it is applied. The log keeps the original.
fn change_proposals(
    assembly: &mut Assembly,
    mut change: impl FnMut(&mut Proposal),
) -> Result<bool, Fault> {
    visit_entries(assembly, |entry| {
        if entry.kind == EntryKind::Proposal && !entry.data.is_empty() {
            let mut proposal = Proposal::decode(entry.data.clone())
                .expect("simulated members have the same version");
            change(&mut proposal);
            entry.data = proposal.encode();
        }
    })
}

/// Calls `visit` with each entry of the next step, and then runs the step.
fn visit_entries(
    assembly: &mut Assembly,
    visit: impl FnMut(&mut Committed),
) -> Result<bool, Fault> {
    let Ok(mut task) = assembly.apply.tasks.try_recv() else {
        return Ok(false);
    };
    if let ApplyTask::Entries(entries) = &mut task.1 {
        entries.iter_mut().for_each(visit);
    }
    run_task(assembly, task)
}

/// Runs a task that was taken from the queue of the apply thread.
fn run_task(assembly: &mut Assembly, task: (Instant, ApplyTask)) -> Result<bool, Fault> {
    let (sender, receiver) = tokio::sync::mpsc::unbounded_channel();
    sender.send(task).expect("the receiver exists");
    let queue = mem::replace(&mut assembly.apply.tasks, receiver);
    let result = assembly.apply.step();
    assembly.apply.tasks = queue;
    result
}
