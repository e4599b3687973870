//! Turns the entries that change the cluster itself into [events](crate::history::Events).
//!
//! An event and a line of the audit log have the same [`Change`]. The audit log gets it with the
//! result of the entry, also while the cluster records no events.

use quorate_proto::{
    MemberKind,
    etcdserverpb::{AlarmRequest, alarm_request::AlarmAction},
    history::{EventKind, Requester},
};

use super::{
    change::Change, command::Command, outcome::Applied, reply::Reply, shared_state::SharedState,
};
use crate::{
    alarm::AlarmKind,
    auth::AuthCommand,
    membership::{Member, MemberChange, Operation},
};

/// The time to store for an entry, and its requester. `None` if it has no stamp.
type Origin<'a> = Option<(u64, &'a Requester)>;

/// Returns the kind of event that a command causes if it succeeds. The state must be that before it.
pub(super) fn kind_of(state: &SharedState, command: &Command) -> Option<EventKind> {
    Some(match command {
        Command::Auth(change) if change.is_about_tokens() => return None,
        Command::Auth(AuthCommand::Enable(_) | AuthCommand::Disable(_)) => EventKind::Auth,
        Command::Auth(
            AuthCommand::RoleAdd(_)
            | AuthCommand::RoleDelete(_)
            | AuthCommand::RoleGrantPermission(_)
            | AuthCommand::RoleRevokePermission(_),
        ) => EventKind::Role,
        Command::Auth(_) => EventKind::User,
        Command::MemberUpdate(_) | Command::PreferLeaders(_) => EventKind::Member,
        Command::MemberAttributes(_) => EventKind::Start,
        Command::Quota(_) => EventKind::Quota,
        Command::Alarm(request) if may_change_alarms(state, request) => EventKind::Alarm,
        Command::Compact(_) => EventKind::Compaction,
        Command::Format(_) | Command::Downgrade(_) => EventKind::Upgrade,
        Command::RaiseRevision(_) => EventKind::Recovery,
        Command::Notice(notice) => notice.kind(),
        _ => return None,
    })
}

/// Records the event of an applied command. Returns its description if users or members have changed.
pub(super) fn record_command(
    state: &SharedState,
    (kind, command): (EventKind, &Command),
    applied: &Applied,
    origin: Origin<'_>,
) -> Option<Change> {
    let reply = applied.outcome.as_ref().ok()?;
    let is_automatic = origin.is_some_and(|(_, requester)| *requester == Requester::default());
    let change = match (command, reply) {
        (Command::Notice(notice), _) => {
            let mut events = state.events.write();
            events.add_notice(notice, origin?, &state.generation());
            return None;
        }
        (Command::Format(_) | Command::RaiseRevision(_), _) if applied.effects.is_empty() => {
            return None;
        }
        (_, Reply::Alarms { raised, .. }) if raised.is_empty() => return None,
        (Command::Format(change), _) if is_automatic => {
            Change::of("begin with format", change.format.to_string())
        }
        (Command::RaiseRevision(raise), _) => Change::of("raise revision to", raise.to.to_string()),
        (Command::MemberAttributes(request), _) => Change::of_member("start", request.member_id),
        (Command::Compact(request), _) if is_automatic => {
            Change::compact(request).detail("automatic")
        }
        _ => Change::done(command, reply)?,
    };
    record(state, kind, &change, origin);
    let is_audited = matches!(
        kind,
        EventKind::Auth | EventKind::User | EventKind::Role | EventKind::Member
    );
    is_audited.then_some(change)
}

/// Records the event of an accepted change of members, and returns its description. The initial
/// members have none.
pub(super) fn record_member_change(
    state: &SharedState,
    entry: &MemberChange,
    origin: Origin<'_>,
) -> Option<Change> {
    let member = entry.member();
    let change = Change::of_members(entry.operation(), &member)?;
    if entry.operation() == Operation::Add {
        let detail = format!("{} at {}", role_of(&member), member.peer_urls.join(","));
        let with_role = change.clone().detail(detail);
        record(state, EventKind::Member, &with_role, origin);
    } else {
        record(state, EventKind::Member, &change, origin);
    }
    Some(change)
}

fn record(state: &SharedState, kind: EventKind, change: &Change, origin: Origin<'_>) {
    if let Some(origin) = origin {
        let text = change.summary(&state.members.read());
        let mut events = state.events.write();
        events.add(kind, text, origin, &state.generation());
    }
}

/// Members raise an alarm again and again while its cause lasts.
fn may_change_alarms(state: &SharedState, request: &AlarmRequest) -> bool {
    match request.action() {
        AlarmAction::Get => false,
        AlarmAction::Activate => AlarmKind::from_number(request.alarm.cast_unsigned())
            .is_some_and(|kind| !state.alarms.read().has(kind, request.member_id)),
        AlarmAction::Deactivate => true,
    }
}

fn role_of(member: &Member) -> &'static str {
    match member.kind() {
        MemberKind::Full if member.is_learner => "learner",
        MemberKind::Full => "voter",
        MemberKind::Witness => "witness",
        MemberKind::Standby => "standby",
    }
}
