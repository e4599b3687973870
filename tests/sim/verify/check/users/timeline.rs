//! The users and keys after every log entry, computed by replaying the log on the models.

use bytes::Bytes;
use quorate_proto::{etcdserverpb::LeaseRevokeRequest, mvccpb::Event};

use super::{
    super::{
        super::{
            history::{Call, History, Moment},
            model::{Model, users::Users},
            users::{AppliedEntry, LoggedCommand, Token, UsersHistory},
        },
        finding::{self, Finding, Findings},
    },
    LOG, UNALLOWED,
};

type Verdict = Result<(), &'static str>;

/// The states after all log entries. See the module.
pub(crate) struct Timeline<'a> {
    log: &'a [AppliedEntry],
    /// Users after each entry that changes them.
    users: Vec<(u64, Users)>,
    /// The store's revision after each entry that raises it.
    revisions: Vec<(u64, i64)>,
    /// The model's verdict on each entry.
    verdicts: Vec<Verdict>,
    pub expired_tokens: Vec<ExpiredToken>,
    pub model: Model,
    pub findings: Vec<Finding>,
}

/// A token that was removed as expired, with the entries that issued it, last renewed it and
/// removed it.
#[derive(Clone, Copy)]
pub(crate) struct ExpiredToken {
    pub token: u64,
    pub renewed: u64,
    pub removed: u64,
}

/// The state after a log entry.
#[derive(Clone, Copy)]
pub(crate) struct StateAfter<'a> {
    pub index: u64,
    pub users: &'a Users,
    pub revision: i64,
}

impl<'a> Timeline<'a> {
    pub(crate) fn of(history: &'a History, recorded: &'a UsersHistory) -> Self {
        let model = Model::default();
        let users = Users::default();
        let mut replay = Replay {
            history,
            model,
            users,
            refused: Vec::new(),
            expired_tokens: Vec::new(),
        };
        let mut timeline = Self {
            log: &recorded.log,
            users: vec![(0, Users::default())],
            revisions: vec![(0, 1)],
            verdicts: Vec::new(),
            expired_tokens: Vec::new(),
            model: Model::default(),
            findings: Vec::new(),
        };
        let mut findings = Findings::default();
        for entry in timeline.log {
            let revision = replay.model.revision();
            let verdict = replay.entry(entry);
            timeline.verdicts.push(verdict);
            let changes_users = matches!(
                entry.decision,
                LoggedCommand::Login { .. }
                    | LoggedCommand::Renewal { .. }
                    | LoggedCommand::Call(Call::Auth(_))
            );
            if verdict.is_ok() && changes_users {
                timeline.users.push((entry.index, replay.users.clone()));
            }
            if replay.model.revision() > revision {
                timeline
                    .revisions
                    .push((entry.index, replay.model.revision()));
                if !replay.matches_ledger() {
                    replay.report(entry, &mut findings);
                    break;
                }
                replay.refused.clear();
            }
        }
        if findings.is_empty() && recorded.log_incomplete_since.is_none() {
            replay.check_rest_of_ledger(&mut findings);
        }
        timeline.findings = findings.into_vec();
        timeline.model = replay.model;
        timeline.expired_tokens = replay.expired_tokens;
        timeline
    }

    /// Returns the last entry that any member had applied before this time.
    pub(crate) fn applied_before(&self, moment: Moment) -> u64 {
        self.log.partition_point(|entry| entry.applied < moment) as u64
    }

    /// Returns the last entry that any member may have applied at this time.
    pub(crate) fn applied_until(&self, moment: Moment) -> u64 {
        self.log.partition_point(|entry| entry.applied <= moment) as u64
    }

    /// Returns an entry and the model's verdict on it.
    pub(crate) fn entry(&self, index: u64) -> Option<(&'a AppliedEntry, Verdict)> {
        let at = usize::try_from(index.checked_sub(1)?).ok()?;
        Some((self.log.get(at)?, *self.verdicts.get(at)?))
    }

    pub(crate) fn state_after(&self, index: u64) -> StateAfter<'_> {
        let at = |count: usize| {
            count
                .checked_sub(1)
                .expect("there is one from the beginning")
        };
        let users = &self.users[at(self.users.partition_point(|(from, _)| *from <= index))].1;
        let revision =
            self.revisions[at(self.revisions.partition_point(|(from, _)| *from <= index))].1;
        StateAfter {
            index,
            users,
            revision,
        }
    }

    /// Returns the first and the last entry after which the store was at this revision.
    pub(crate) fn window(&self, revision: i64) -> Option<(u64, u64)> {
        let at = self
            .revisions
            .binary_search_by_key(&revision, |(_, revision)| *revision)
            .ok()?;
        let until = self
            .revisions
            .get(at + 1)
            .map_or(self.log.len() as u64, |(next, _)| next - 1);
        Some((self.revisions[at].0, until))
    }

    /// Returns the keys attached to a lease at a revision.
    pub(crate) fn attached(&self, revision: i64, lease: i64) -> Vec<Bytes> {
        if lease == 0 {
            return Vec::new();
        }
        self.model
            .past()
            .at(revision)
            .attached(lease)
            .map(|kv| kv.key.clone())
            .collect()
    }
}

/// Replays the log on the models.
struct Replay<'a> {
    history: &'a History,
    model: Model,
    users: Users,
    /// Entries without permission since the last revision, with the changes they would have made.
    refused: Vec<(AppliedEntry, Vec<Event>)>,
    expired_tokens: Vec<ExpiredToken>,
}

impl Replay<'_> {
    fn entry(&mut self, entry: &AppliedEntry) -> Verdict {
        let expired = |(token, Token { renewed, .. })| ExpiredToken {
            token,
            renewed,
            removed: entry.index,
        };
        match &entry.decision {
            LoggedCommand::Nothing => Ok(()),
            LoggedCommand::LeaseEnds(id) => self
                .model
                .apply(&Call::LeaseRevoke(LeaseRevokeRequest { id: *id }))
                .map(drop),
            LoggedCommand::Login {
                user,
                revision,
                over,
            } => {
                let removed = self.users.login(entry.index, user, *revision, over)?;
                self.expired_tokens.extend(removed.into_iter().map(expired));
                Ok(())
            }
            LoggedCommand::Renewal { tokens, over } => {
                let removed = self.users.forget(over);
                self.expired_tokens.extend(removed.into_iter().map(expired));
                self.users.renew(entry.index, tokens);
                Ok(())
            }
            LoggedCommand::Call(Call::Auth(change)) => self.users.change(&entry.by, change),
            LoggedCommand::Call(call) => {
                let model = &self.model;
                let attached = |lease| {
                    if lease == 0 {
                        Vec::new()
                    } else {
                        model.attached(lease)
                    }
                };
                // Permission for these is checked when the request arrives, not when the
                // entry is applied.
                let checked_on_arrival = matches!(call, Call::Compact(_) | Call::LeaseGrant(_));
                let verdict = if checked_on_arrival {
                    Ok(())
                } else {
                    self.users.may(&entry.by, call, &attached)
                };
                match verdict {
                    Ok(()) => self.model.apply(call).map(drop),
                    Err(text) => {
                        let changes =
                            matches!(call, Call::Put(_) | Call::DeleteRange(_) | Call::Txn(_));
                        if let Some(events) = changes.then(|| self.model.preview(call)).flatten() {
                            self.refused.push((entry.clone(), events));
                        }
                        Err(text)
                    }
                }
            }
        }
    }

    /// Whether the ledger contains the changes that were just made.
    fn matches_ledger(&self) -> bool {
        self.ledger(self.model.revision()) == Some(self.model.past().events(self.model.revision()))
    }

    fn ledger(&self, revision: i64) -> Option<&[Event]> {
        let at = usize::try_from(revision - 2).ok()?;
        self.history
            .ledger
            .revisions
            .get(at)
            .map(|revision| revision.events.as_slice())
    }

    fn report(&self, entry: &AppliedEntry, findings: &mut Findings) {
        let revision = self.model.revision();
        let has = self.ledger(revision);
        if let Some((refused, _)) = self
            .refused
            .iter()
            .find(|(_, events)| Some(events.as_slice()) == has)
        {
            findings.add(UNALLOWED, || {
                format!(
                    "{revision} was made by entry {}: {}",
                    refused.index,
                    show(refused)
                )
            });
            return;
        }
        let due = finding::short(&format!("{:?}", self.model.past().events(revision)));
        let has = finding::short(&format!("{has:?}"));
        findings.add(LOG, || {
            format!(
                "entry {} makes {revision}: {due}, the ledger has {has}; {}",
                entry.index,
                show(entry)
            )
        });
    }

    /// Checks that the ledger ends with the last revision made by the log.
    fn check_rest_of_ledger(&self, findings: &mut Findings) {
        let next = self.model.revision() + 1;
        let Some(has) = self.ledger(next) else { return };
        match self.refused.iter().find(|(_, events)| events == has) {
            Some((refused, _)) => findings.add(UNALLOWED, || {
                format!("{next} was made by {}", show(refused))
            }),
            None => findings.add(LOG, || {
                format!(
                    "nothing in the log makes {next}: {}",
                    finding::short(&format!("{has:?}"))
                )
            }),
        }
    }
}

fn show(entry: &AppliedEntry) -> String {
    finding::short(&format!("{:?} {:?}", entry.by, entry.decision))
}
