//! Live migration: fills this cluster with the data of another one, while that is in use.
//!
//! The migration command (`cmd/migrate/live`) reads the other cluster and proposes [`Step`]s. While
//! there is a migration, this cluster serves reads and watches, but refuses changes by clients. The
//! last step opens it for them.
//!
//! **Sessions.** Each run of the command begins a session, which ends the one before. So a run that
//! was paused cannot open this cluster after another run has released the other one. The steps of a
//! session are numbered, so a step that arrives twice has no effect the second time.
//!
//! A session freezes the other cluster with alarms that have the session's id. So a late release by
//! an earlier run does not end the freeze.
//!
//! **History.** Records keep their revisions. They become readable when their revision is complete.
//! After a compaction, the other cluster lacks history. So everything up to its compact revision
//! becomes readable in one step.

use std::collections::HashSet;

use quorate_proto::migration::{Begin, Kept, Leases, Open, Position, Record, Records, State, Step, Users, step::Action};

use super::{
    super::{
        mvcc::ReceivedRecord,
        refusal::{MigrationRefusal, Refusal},
    },
    command::Command,
    migration_state::Migration,
    outcome::Effect,
    shared_state::SharedState,
};
use quorate_storage::{backend::Result, revision::Revision};

/// The freezes of at most this many sessions are remembered. The oldest ones are forgotten first.
const FREEZES_MAX: usize = 1000;
/// Highest revision that is accepted. Counting on from it can never overflow.
const REVISION_MAX: Revision = Revision::new(1 << 62, 1 << 30);
/// The position before the first record. An empty cluster is at revision 1.
const NOTHING: Position = Position { main: 1, sub: 0 };

type Verdict<T> = std::result::Result<T, Refusal>;

impl SharedState {
    /// Returns the state of the migration, with the current revisions of this cluster.
    pub fn migration_state(&self) -> State {
        let state = self.migration.read().state.clone();
        State {
            revision: self.store.current_revision(),
            compact_revision: self.store.compact_revision(),
            auth_enabled: self.auth.is_enabled(),
            auth_revision: self.auth.revision(),
            ..state
        }
    }

    /// Whether a migration can begin or continue here.
    pub fn accepts_migration(&self) -> bool {
        self.migration.read().state.source != 0 || self.is_unused()
    }

    fn is_unused(&self) -> bool {
        let auth = self.auth.read();
        self.store.current_revision() == 1
            && self.store.compact_revision() < 0
            && self.lessor.read().is_empty()
            && auth.users().next().is_none()
            && auth.role_names().next().is_none()
    }
}

/// Applies a step, and returns its effects. A refused step changes nothing.
pub(crate) fn run_step(shared: &SharedState, step: &Step) -> Result<Verdict<Vec<Effect>>> {
    let mut migration = shared.migration.write();
    if migration.has_done(step) {
        return Ok(Ok(Vec::new()));
    }
    let action = match checked(&migration, step) {
        Ok(action) => action,
        Err(refusal) => return Ok(Err(refusal.into())),
    };
    let effects = match action {
        Action::Begin(begin) => begin_session(shared, &mut migration, step.session, begin).map_err(Refusal::from),
        Action::Records(records) => receive(shared, &mut migration, records)?.map_err(Refusal::from),
        Action::Kept(kept) => delete_unkept(shared, &mut migration, kept)?.map_err(Refusal::from),
        Action::Users(users) => receive_users(shared, users).map_err(Refusal::from),
        Action::Leases(leases) => receive_leases(shared, leases)?.map_err(Refusal::from),
        Action::Open(open) => finish(shared, &mut migration, *open).map_err(Refusal::from),
    };
    if effects.is_ok() {
        migration.state.steps = step.number;
        migration.save(&shared.store.backend().state().active);
    }
    Ok(effects)
}

/// Whether the command is a step that adds records. Alarms refuse these, but no other step.
pub(crate) fn adds_data(command: &Command) -> bool {
    matches!(command, Command::Migration(step) if matches!(step.action, Some(Action::Records(_))))
}

/// Checks that the step belongs to the current session, or begins the next one.
fn checked<'s>(migration: &Migration, step: &'s Step) -> std::result::Result<&'s Action, MigrationRefusal> {
    let action = step.action.as_ref().ok_or(MigrationRefusal::Malformed)?;
    let State { session, open, .. } = migration.state;
    let is_next = match action {
        Action::Begin(begin) => begin.previous == session,
        _ => step.session == session,
    };
    if open {
        Err(MigrationRefusal::Finished)
    } else if step.session == 0 || step.number == 0 {
        Err(MigrationRefusal::Malformed)
    } else if is_next {
        Ok(action)
    } else {
        Err(MigrationRefusal::TakenOver)
    }
}

type Checked = std::result::Result<(Vec<ReceivedRecord>, Revision, i64, i64), MigrationRefusal>;
type Done = std::result::Result<Vec<Effect>, MigrationRefusal>;

fn begin_session(shared: &SharedState, migration: &mut Migration, session: u64, begin: &Begin) -> Done {
    let Migration { state } = migration;
    if begin.source == 0 {
        return Err(MigrationRefusal::Malformed);
    }
    if state.source == 0 && !shared.is_unused() {
        return Err(MigrationRefusal::NotEmpty);
    }
    if state.source != begin.source {
        if state.received.is_some_and(|received| received != NOTHING) {
            return Err(MigrationRefusal::OtherSource);
        }
        // The source changes before any key has arrived. Users of the earlier one are removed.
        shared.auth.receive(&Users::default(), &shared.store.backend().state().active);
        state.source = begin.source;
        state.received = Some(NOTHING);
    }
    state.session = session;
    if begin.freezes && !state.freezes.contains(&session) {
        state.freezes.push(session);
        let excess = state.freezes.len().saturating_sub(FREEZES_MAX);
        state.freezes.drain(..excess);
    }
    // Leases of an earlier session may be outdated. They are sent again before this cluster opens.
    let mut lessor = shared.lessor.write();
    let ended = lessor.iter().map(|(id, _)| Effect::LeaseRevoked { id }).collect();
    lessor.clear(&shared.store.backend().state().active);
    Ok(ended)
}

fn receive(shared: &SharedState, migration: &mut Migration, records: &Records) -> Result<Done> {
    let (rows, last, compact, complete) = match check_records(shared, migration, records) {
        Ok(checked) => checked,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let (store, current, compact_before) = (&shared.store, shared.store.current_revision(), shared.store.compact_revision());
    store.add_received(rows)?;
    let last = if complete > last.main { Revision::new(complete, 0) } else { last };
    migration.set_received(last);
    let mut effects = Vec::new();
    if (complete, compact) != (current, compact_before) {
        store.complete_received(complete, compact, last.main == complete);
        effects.push(Effect::HistoryReceived);
    }
    if compact != compact_before {
        effects.push(Effect::Compacted { revision: compact, previous: compact_before });
    }
    Ok(Ok(effects))
}

/// Returns the parsed records, the last revision that is received with them, and the compact revision and
/// the complete revision after them.
fn check_records(shared: &SharedState, migration: &mut Migration, records: &Records) -> Checked {
    let (store, received) = (&shared.store, migration.received());
    let parse = |row: &Record| ReceivedRecord::parse(&row.revision, row.value.clone());
    let rows: Vec<_> = records.records.iter().map(parse).collect::<Option<_>>().ok_or(MigrationRefusal::Malformed)?;
    let Position { main, sub } = records.after.ok_or(MigrationRefusal::Malformed)?;
    let last = rows.last().map_or(Revision::new(main, sub), |row| row.revision);
    let (current, compact_before) = (store.current_revision(), store.compact_revision());
    let compact = if records.compact > 0 { records.compact.max(compact_before) } else { compact_before };
    let complete = records.complete.max(current);
    let ascend = rows.iter().map(|row| row.revision).is_sorted_by(|left, right| left < right);
    let begin_above = rows.first().is_none_or(|row| row.revision > received && row.revision.main > current);
    if Revision::new(main, sub) != received {
        return Err(MigrationRefusal::WrongPosition);
    }
    let is_possible = last.main <= REVISION_MAX.main
        && complete <= REVISION_MAX.main
        && rows.iter().all(|row| row.revision.sub <= REVISION_MAX.sub);
    if !ascend || !begin_above || compact > complete || !is_possible {
        return Err(MigrationRefusal::Malformed);
    }
    let gaps_until = migration.state.gaps_until.max(records.gaps_until);
    if complete > current && compact.max(0) < gaps_until {
        return Err(MigrationRefusal::Gaps);
    }
    migration.state.gaps_until = gaps_until;
    Ok((rows, last, compact, complete))
}

fn delete_unkept(shared: &SharedState, migration: &mut Migration, kept: &Kept) -> Result<Done> {
    let received = migration.received();
    let is_valid =
        kept.mains.len() == kept.subs.len() && kept.from < kept.to && kept.to < kept.at && kept.at <= REVISION_MAX.main;
    if !is_valid || kept.at <= shared.store.current_revision() || kept.at < received.main {
        return Ok(Err(MigrationRefusal::Malformed));
    }
    let revisions: HashSet<_> = kept.mains.iter().zip(&kept.subs).map(|(main, sub)| Revision::new(*main, *sub)).collect();
    let last = shared.store.delete_unkept((kept.from, kept.to), &revisions, kept.at, received)?;
    migration.set_received(last);
    migration.state.gaps_until = migration.state.gaps_until.max(kept.at);
    Ok(Ok(Vec::new()))
}

fn receive_users(shared: &SharedState, users: &Users) -> Done {
    let was_enabled = shared.auth.is_enabled();
    if !shared.auth.receive(users, &shared.store.backend().state().active) {
        return Err(MigrationRefusal::Malformed);
    }
    Ok(if users.enabled && !was_enabled { vec![Effect::AuthenticationReceived] } else { Vec::new() })
}

/// Adds leases and attaches their keys. They do not expire before [`finish`].
fn receive_leases(shared: &SharedState, leases: &Leases) -> Result<Done> {
    let generation = &shared.store.backend().state().active;
    let (view, _) = shared.store.view_at(0).expect("the current revision exists");
    let mut lessor = shared.lessor.write();
    if leases.first {
        lessor.clear(generation);
    }
    for lease in &leases.leases {
        // A lease with many keys comes in several parts.
        lessor.grant(lease.id, lease.granted_secs, generation);
        for key in &lease.keys {
            if let Some(found) = view.get(key)?.filter(|found| found.version.lease == lease.id) {
                lessor.attach(lease.id, key, found.revision, generation);
            }
        }
    }
    Ok(Ok(Vec::new()))
}

/// Opens this cluster for changes. All leases begin with their full time, as after an election.
fn finish(shared: &SharedState, migration: &mut Migration, open: Open) -> Done {
    if open.revision != shared.store.current_revision() || migration.received().main != open.revision {
        return Err(MigrationRefusal::WrongPosition);
    }
    migration.state.open = true;
    let lessor = shared.lessor.read();
    Ok(lessor.iter().map(|(id, lease)| Effect::LeaseGranted { id, ttl_secs: lease.granted_secs }).collect())
}
