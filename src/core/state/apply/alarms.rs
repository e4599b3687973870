//! Applies the commands for alarms, and refuses the commands that an alarm forbids.

use quorate_proto::{
    etcdserverpb::{AlarmRequest, alarm_request::AlarmAction},
    storage::tree_entry::Action,
};
use quorate_raft::Configuration;

use super::{
    command::Command,
    outcome::{Applied, Effect},
    reply::Reply,
    shared_state::SharedState,
};
use crate::{alarm::AlarmKind, membership::quorum, refusal::Refusal};

/// Checks a command against the raised alarms. CORRUPT refuses all changes of keys, leases and
/// history. NOSPACE refuses commands that may need space. CORRUPT takes precedence. Source:
/// etcd 3.7, `server/etcdserver/apply/uber_applier.go`.
pub(super) fn check(state: &SharedState, command: &Command) -> Result<(), Refusal> {
    let etcd_mode = state.etcd_mode();
    let alarms = state.alarms.read();
    let changes = matches!(
        command,
        Command::Put(_)
            | Command::DeleteRange(_)
            | Command::Txn(_)
            | Command::Tree(_)
            | Command::TreeTxn(_)
            | Command::Compact(_)
            | Command::LeaseGrant(_)
            | Command::LeaseRevoke(_)
            | Command::LeaseExpire(_)
    );
    if changes && alarms.is_enforced(AlarmKind::Corrupt, etcd_mode) {
        return Err(Refusal::Corrupt);
    }
    let grows = match command {
        Command::LeaseGrant(_) => true,
        Command::Tree(write) => write.action().stores(),
        Command::TreeTxn(write) => {
            let adds_entry = write
                .entries
                .iter()
                .any(|entry| entry.action() != Action::Remove);
            adds_entry || command.has_put()
        }
        _ => command.has_put(),
    };
    if grows && alarms.is_enforced(AlarmKind::NoSpace, etcd_mode) {
        return Err(Refusal::NoSpace);
    }
    Ok(())
}

/// Lists, raises or disarms alarms.
pub(super) fn apply(
    state: &SharedState,
    configuration: &Configuration,
    request: &AlarmRequest,
) -> Applied {
    let etcd_mode = state.etcd_mode();
    // The numbers of our own kinds mean nothing in etcd.
    let is_known = |kind: &AlarmKind| {
        matches!(kind, AlarmKind::NoSpace | AlarmKind::Corrupt) || !etcd_mode.ignores_own_alarms
    };
    let kind = AlarmKind::from_number(request.alarm.cast_unsigned()).filter(is_known);
    let may_exclude = may_exclude(state, configuration, request.member_id);
    let mut alarms = state.alarms.write();
    let generation = state.generation();
    let member = request.member_id;
    let mut effects = Vec::new();
    let was_raised = kind.is_some_and(|kind| alarms.is_raised(kind));
    let raised = match (request.action(), kind) {
        (AlarmAction::Get, kind) => alarms
            .distinct()
            .filter(|(raised, _)| {
                kind.is_none_or(|kind| kind.public_type() == raised.public_type())
            })
            .collect(),
        (AlarmAction::Activate, Some(AlarmKind::Damaged | AlarmKind::RepairRequested))
            if !may_exclude =>
        {
            return Applied::refused(Refusal::TooManyDamaged);
        }
        (AlarmAction::Activate, Some(kind)) => {
            alarms.raise(kind, member, &generation);
            effects.push(Effect::AlarmRaised { kind, member });
            vec![(kind, member)]
        }
        (AlarmAction::Deactivate, Some(kind)) => {
            if alarms.disarm(kind, member, &generation) {
                vec![(kind, member)]
            } else {
                Vec::new()
            }
        }
        (AlarmAction::Activate | AlarmAction::Deactivate, None) => Vec::new(),
    };
    if let Some(kind) = kind
        && etcd_mode.last_alarm_decides
        && alarms.is_raised(kind) != was_raised
    {
        alarms.ignore_other_kind(kind, &generation);
    }
    Applied::done(
        Reply::Alarms {
            revision: state.store.current_revision(),
            raised,
        },
        effects,
    )
}

/// Whether the undamaged voters are a quorum without this member.
fn may_exclude(state: &SharedState, configuration: &Configuration, member: u64) -> bool {
    let alarms = state.alarms.read();
    let others = configuration
        .voters
        .iter()
        .filter(|id| **id != member && !alarms.has(AlarmKind::Damaged, **id));
    configuration.has(member) && others.count() >= quorum(configuration.voters.len())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use quorate_storage::backend::Backend;
    use quorate_testing::MemoryStore;

    use super::*;

    #[test]
    fn member_is_excluded_only_if_the_undamaged_others_are_a_quorum() {
        let backend = Backend::open(Arc::new(MemoryStore::default())).unwrap();
        let state = SharedState::load(Arc::new(backend)).unwrap();
        let voters = |count| Configuration {
            voters: (1..=count).collect(),
            ..Configuration::default()
        };
        assert!(may_exclude(&state, &voters(3), 1));
        assert!(!may_exclude(&state, &voters(2), 1));
        assert!(!may_exclude(&state, &voters(3), 4), "it is no member");

        let generation = state.generation();
        state
            .alarms
            .write()
            .raise(AlarmKind::Damaged, 2, &generation);
        assert!(!may_exclude(&state, &voters(3), 1));
        assert!(may_exclude(&state, &voters(5), 1));
    }
}
