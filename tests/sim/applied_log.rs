//! Translates applied log entries and the members' users into the types of the checkers.

use std::collections::{BTreeMap, BTreeSet};

use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use quorate_proto::authpb::Permission;
use quorate_raft::{LogEntry, LogKind};
use quorate_state::{
    apply::{Command, Proposal},
    auth::{AuthCommand, ExpiredToken},
};
use quorate_verify::{
    history::Call,
    users::{AppliedEntry, AuthCall, EntryAuthor, LoggedCommand, ObservedUsers, Token},
};

use super::{member::Member, network::Nanos};
use crate::passwords::simulated_password;

/// All entries that any member has applied, in order.
#[derive(Default)]
pub(crate) struct AppliedLog {
    pub entries: Vec<AppliedEntry>,
    /// When the first entry was missed. Later entries are not recorded.
    pub ended: Option<Nanos>,
    /// Index of the entry that issued a token, by the token's digest.
    tokens: BTreeMap<Bytes, u64>,
}

impl AppliedLog {
    /// Records an applied entry, unless another member has applied it before.
    pub(crate) fn record(&mut self, entry: &LogEntry, now: Nanos) {
        let next = self.entries.len() as u64 + 1;
        if entry.index < next || self.ended.is_some() {
            return;
        }
        if entry.index > next {
            self.ended = Some(now);
            return;
        }
        let (by, decision) = self.decision(entry);
        self.entries.push(AppliedEntry {
            index: entry.index,
            applied: now,
            by,
            decision,
        });
    }

    fn decision(&mut self, entry: &LogEntry) -> (EntryAuthor, LoggedCommand) {
        if entry.kind == LogKind::ConfChange || entry.data.is_empty() {
            return (EntryAuthor::default(), LoggedCommand::Nothing);
        }
        let Proposal {
            author, command, ..
        } = Proposal::decode(entry.data.clone()).expect("what was applied can be read");
        let by = EntryAuthor {
            user: author.user,
            revision: author.revision,
        };
        let decision = match command {
            Command::Put(request) => LoggedCommand::Call(Call::Put(request)),
            Command::DeleteRange(request) => LoggedCommand::Call(Call::DeleteRange(request)),
            Command::Txn(request) => LoggedCommand::Call(Call::Txn(request)),
            Command::Compact(request) => LoggedCommand::Call(Call::Compact(request)),
            Command::LeaseGrant(request) => LoggedCommand::Call(Call::LeaseGrant(request)),
            Command::LeaseRevoke(request) => LoggedCommand::Call(Call::LeaseRevoke(request)),
            // An expiry that an earlier leader proposed has no effect.
            Command::LeaseExpire(expiry) if expiry.term == entry.term => {
                LoggedCommand::LeaseEnds(expiry.id)
            }
            Command::Auth(change) => self.auth_decision(change, entry.index),
            // There are no HTTP requests in the simulator.
            Command::Tree(_)
            | Command::TreeTxn(_)
            | Command::Quota(_)
            | Command::Downgrade(_)
            | Command::LeaseExpire(_)
            | Command::LeaseCheckpoint(_)
            | Command::Alarm(_)
            | Command::ClusterVersion(_)
            | Command::ClusterOrigin(_)
            | Command::Format(_)
            | Command::RaiseRevision(_)
            | Command::Nothing
            | Command::EndEtcdMode
            | Command::PreferLeaders(_)
            | Command::MemberAttributes(_)
            | Command::Notice(_)
            | Command::MemberUpdate(_) => LoggedCommand::Nothing,
        };
        (by, decision)
    }

    fn auth_decision(&mut self, change: AuthCommand, index: u64) -> LoggedCommand {
        LoggedCommand::Call(Call::Auth(match change {
            AuthCommand::Enable(_) => AuthCall::Enable,
            AuthCommand::Disable(_) => AuthCall::Disable,
            AuthCommand::UserAdd(mut request) => {
                request.password = password_of(&std::mem::take(&mut request.hashed_password));
                AuthCall::UserAdd(request)
            }
            AuthCommand::UserChangePassword(mut request) => {
                request.password = password_of(&std::mem::take(&mut request.hashed_password));
                AuthCall::UserChangePassword(request)
            }
            AuthCommand::UserDelete(request) => AuthCall::UserDelete(request),
            AuthCommand::UserGrantRole(request) => AuthCall::UserGrantRole(request),
            AuthCommand::UserRevokeRole(request) => AuthCall::UserRevokeRole(request),
            AuthCommand::RoleAdd(request) => AuthCall::RoleAdd(request),
            AuthCommand::RoleDelete(request) => AuthCall::RoleDelete(request),
            AuthCommand::RoleGrantPermission(request) => AuthCall::RoleGrantPermission(request),
            AuthCommand::RoleRevokePermission(request) => AuthCall::RoleRevokePermission(request),
            AuthCommand::Login(_) => unreachable!("simulated clusters in etcd mode have no users"),
            AuthCommand::TokenIssue(issue) => {
                self.tokens.insert(issue.digest, index);
                let over = self.expired_tokens(&issue.expired);
                return LoggedCommand::Login {
                    user: issue.user,
                    revision: issue.revision,
                    over,
                };
            }
            AuthCommand::TokenRenew(renewal) => {
                let tokens = renewal
                    .digests
                    .iter()
                    .filter_map(|digest| self.tokens.get(digest))
                    .copied()
                    .collect();
                let over = self.expired_tokens(&renewal.expired);
                return LoggedCommand::Renewal { tokens, over };
            }
        }))
    }

    /// Returns the indexes of the entries that issued and last renewed each of these tokens.
    fn expired_tokens(&self, expired: &[ExpiredToken]) -> Vec<(u64, u64)> {
        let indexes = |over: &ExpiredToken| Some((*self.tokens.get(&over.digest)?, over.renewed));
        expired.iter().filter_map(indexes).collect()
    }
}

fn password_of(hashed: &str) -> String {
    let hash = BASE64_STANDARD
        .decode(hashed)
        .expect("a hash travels in base64");
    simulated_password(&hash)
        .expect("members of the simulator make such hashes")
        .to_owned()
}

/// Returns the users, roles and tokens that a member knows.
pub(crate) fn users_seen(member: &Member) -> Option<ObservedUsers> {
    let server = &member.process.as_ref()?.assembly.server;
    let store = server.state.auth.read();
    let user = |user: &quorate_state::auth::User| {
        let password = simulated_password(user.password_hash())
            .unwrap_or_default()
            .to_owned();
        (
            user.name().to_owned(),
            (
                password,
                user.roles().iter().cloned().collect::<BTreeSet<_>>(),
            ),
        )
    };
    let granted = |held: &Permission| (held.key.to_vec(), held.range_end.to_vec(), held.perm_type);
    let role = |name: &str| {
        let permissions = store
            .role(name)
            .map(|role| role.key_permission.iter().map(granted).collect());
        (name.to_owned(), permissions.unwrap_or_default())
    };
    let token = |token: &quorate_state::auth::Token| {
        (
            token.index,
            Token {
                user: token.user.clone(),
                renewed: token.renewed,
            },
        )
    };
    Some(ObservedUsers {
        member: member.id,
        applied: server.progress.index(),
        enabled: store.is_enabled(),
        revision: store.revision(),
        users: store.users().map(user).collect(),
        roles: store.role_names().map(role).collect(),
        tokens: store.tokens().iter().map(token).collect(),
    })
}
