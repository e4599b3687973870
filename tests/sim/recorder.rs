//! Checks during a run: all members must apply the same entries and changes, and each term has one
//! leader.

use std::collections::BTreeMap;

use prost::Message;
use quorate_proto::mvccpb::{Event, KeyValue, event::EventType};
use quorate_raft::{LogEntry, LogKind, LogStore, Role};
use quorate_state::{
    etcd::to_etcd_entry,
    mvcc::{ChangeKind, RevisionChanges},
};
use quorate_verify::history::{Ledger, LedgerRevision};

use super::{
    applied_log::AppliedLog, configurations::Configurations, member::Member, network::Nanos,
};

/// Bytes of history in one read.
const BYTES_PER_READ: usize = 1 << 20;

/// What members have applied so far, and the findings.
#[derive(Default)]
pub(crate) struct Recorder {
    pub ledger: Ledger,
    pub configurations: Configurations,
    /// Term and checksum of each applied entry.
    decided: BTreeMap<u64, (u64, u32)>,
    leaders: BTreeMap<u64, u64>,
    /// Index and term of the newest entry that any member has applied. All acknowledged entries are
    /// up to here.
    pub last_applied: (u64, u64),
    /// Set in runs with users.
    pub applied_log: Option<AppliedLog>,
    /// The first applied entry that etcd does not know.
    pub first_own: Option<LogEntry>,
    pub findings: Vec<String>,
    pub elections: u64,
    pub installs: u64,
}

impl Recorder {
    /// `applied_log` is set in runs with users.
    pub(crate) fn new(applied_log: Option<AppliedLog>) -> Self {
        Self {
            applied_log,
            ..Self::default()
        }
    }

    /// Compares a member with the others after one of its steps.
    pub(crate) fn check_member(&mut self, member: &mut Member, now: Nanos) {
        let id = member.id;
        let Some(process) = &mut member.process else {
            return;
        };
        let status = process.assembly.server.node.status();
        if status.role == Role::Leader {
            let leaders = self.leaders.len();
            let first = *self.leaders.entry(status.term).or_insert(id);
            self.elections += (self.leaders.len() - leaders) as u64;
            if first != id {
                self.findings.push(format!(
                    "members {first} and {id} both led in term {}",
                    status.term
                ));
            }
        }
        let applied = process.assembly.server.progress.index();
        if applied > process.applied_checked {
            // Entries that came with a snapshot are checked on another member.
            let entries = (process.applied_checked + 1..=applied).filter_map(|index| {
                let synced = || member.disk.entries(index, index + 1, u64::MAX).ok()?.pop();
                process.writes.unsynced_entry(index).or_else(synced)
            });
            self.check_entries(entries, id, now);
            process.applied_checked = applied;
            self.last_applied = self
                .last_applied
                .max((applied, process.assembly.server.progress.term()));
        }
        self.findings.extend(self.configurations.check(id, process));
        if Configurations::leads_without_vote(id, process) {
            self.findings.push(format!(
                "member {id:x} leads in term {}, and has no vote",
                status.term
            ));
        }
        let store = &process.assembly.server.state.store;
        let current = store.current_revision();
        if current <= process.revision_checked {
            return;
        }
        while process.revision_checked < current {
            let next = process.revision_checked + 1;
            let read = store
                .history(next, current, BYTES_PER_READ)
                .expect("memory can be read");
            let Some(last) = read.last().map(|last| last.revision) else {
                self.findings.push(format!(
                    "member {id} has nothing at revision {next}, though it is at {current}"
                ));
                break;
            };
            read.iter()
                .for_each(|changes| self.check_changes(id, changes));
            process.revision_checked = last;
        }
        process.revision_checked = current;
    }

    fn check_changes(&mut self, id: u64, changes: &RevisionChanges) {
        let events: Vec<Event> = changes
            .changes
            .iter()
            .map(|change| event(change.kind, &change.record))
            .collect();
        let at = (changes.revision - 2) as usize;
        match self.ledger.revisions.get(at) {
            Some(known) if known.events == events => {}
            Some(known) => self.findings.push(format!(
                "member {id} applied other changes at revision {} than another member: {events:?}, not {:?}",
                changes.revision, known.events
            )),
            None if at == self.ledger.revisions.len() => {
                self.ledger.revisions.push(LedgerRevision { revision: changes.revision, events });
            }
            None => self.findings.push(format!("member {id} came from revision {} to {}", at + 1, changes.revision)),
        }
    }

    fn check_entries(&mut self, entries: impl Iterator<Item = LogEntry>, id: u64, now: Nanos) {
        for entry in entries {
            if entry.kind == LogKind::ConfChange {
                self.configurations.add_entry(entry.index);
            }
            if self
                .first_own
                .as_ref()
                .is_none_or(|first| entry.index < first.index)
                && to_etcd_entry(entry.clone()).is_none()
            {
                self.first_own = Some(entry.clone());
            }
            if let Some(applied_log) = &mut self.applied_log {
                applied_log.record(&entry, now);
            }
            let fact = (entry.term, crc32c::crc32c(&entry.data));
            let decided = *self.decided.entry(entry.index).or_insert(fact);
            if decided != fact {
                self.findings.push(format!(
                    "member {id} applied entry {} of term {}, another member one of term {}",
                    entry.index, fact.0, decided.0
                ));
            }
        }
    }

    /// Checks that applied entries in the members' logs are the ones that were applied.
    pub(crate) fn check_logs(&mut self, members: &[Member]) {
        for member in members {
            for entry in member.disk.log_entries() {
                let fact = (entry.term, crc32c::crc32c(&entry.data));
                let applied = member
                    .process
                    .as_ref()
                    .map_or(0, |process| process.assembly.server.progress.index());
                if entry.index <= applied
                    && self
                        .decided
                        .get(&entry.index)
                        .is_some_and(|decided| *decided != fact)
                {
                    self.findings.push(format!(
                        "the log of member {} has another entry {} than was applied",
                        member.id, entry.index
                    ));
                }
            }
        }
    }
}

fn event(kind: ChangeKind, record: &[u8]) -> Event {
    let kv = KeyValue::decode(record).expect("records are key-values");
    let r#type = match kind {
        ChangeKind::Put => EventType::Put,
        ChangeKind::Delete => EventType::Delete,
    };
    Event {
        r#type: r#type.into(),
        kv: Some(kv),
        prev_kv: None,
    }
}
