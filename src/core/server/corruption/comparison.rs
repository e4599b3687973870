//! Compares the hashes of all members. A hash that a quorum has is right, whichever member leads.
//!
//! A member of etcd applies no write while it hashes. So above [`ETCD_HASH_BYTES_MAX`], it is asked
//! only for the hashes that it has kept from its compactions, unless a flag requests a comparison
//! of all data.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use quorate_proto::{etcdserverpb::alarm_request::AlarmAction, peer::HashReply};
use quorate_state::{alarm::AlarmKind, membership::quorum};
use quorate_storage::backend::DAMAGE_REMEDY;

use super::hashes::hash_here;
use crate::{
    config::limits::ETCD_HASH_BYTES_MAX,
    peer::{HashLink, HashScope},
    server::handle::ServerHandle,
};

/// Revisions that a starting member compares, and how long it waits for their hashes.
const REVISIONS_AT_START: i64 = 1000;
const AT_START_WITHIN: Duration = Duration::from_millis(500);

/// How long a starting member waits for hashes of all data, the only kind that etcd has.
const WHOLE_AT_START_WITHIN: Duration = Duration::from_secs(10);

/// The reason why a member stops whose hash is not that of a quorum.
pub(crate) const DIFFERS_FROM_PEERS: &str = "found data inconsistency with peers";

const NO_MAJORITY_WITH_ETCD: &str = "the members have different hashes, and none has a quorum; members of etcd 3.5 and 3.6 can \
                                     differ among themselves. Run `quorate migrate status` before you replace another member";

/// Returns the fault with which this member must stop, if the cluster has excluded it.
pub(crate) fn exclusion(server: &ServerHandle) -> Option<String> {
    let alarms = server.state.alarms.read();
    let own = server.identity.member_id;
    let reason = if alarms.has(AlarmKind::RepairRequested, own) {
        "an operator has requested a repair"
    } else {
        DIFFERS_FROM_PEERS
    };
    // A member that is alone, as after `--force-new-cluster`, continues: no other copy is left.
    (alarms.has(AlarmKind::Damaged, own) && !server.node.status().is_alone)
        .then(|| format!("{reason}; {DAMAGE_REMEDY}"))
}

/// Whether the connected voters are a quorum without `member`.
pub(crate) fn has_quorum_without(server: &ServerHandle, member: u64) -> bool {
    let voters: Vec<_> = server
        .members()
        .iter()
        .filter(|known| !known.is_learner)
        .map(|voter| voter.id)
        .collect();
    let is_connected =
        |id| id == server.identity.member_id || server.transport.active_since(id).is_some();
    voters
        .iter()
        .filter(|id| **id != member && is_connected(**id))
        .count()
        >= quorum(voters.len())
}

/// Compares members.
#[derive(Clone)]
pub(crate) struct Comparison {
    pub server: ServerHandle,
    pub link: Arc<dyn HashLink>,
}

/// The result of a comparison.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    /// A quorum has the same hash.
    Decided {
        agreeing: Vec<u64>,
        differing: Vec<u64>,
    },
    /// No hash can have a quorum.
    NoMajority,
    /// Too few members have answered.
    Unknown,
}

#[derive(Clone, Copy)]
struct Answer {
    member: u64,
    votes: bool,
    hash: HashReply,
}

impl Comparison {
    /// Compares the last changes before this member serves clients. Returns the fault if it
    /// differs.
    pub(crate) async fn at_start(&self) -> Option<String> {
        let scope = self
            .changes_after(self.server.state.store.current_revision() - REVISIONS_AT_START)
            .await;
        let limit = if matches!(scope, HashScope::History(_)) {
            WHOLE_AT_START_WITHIN
        } else {
            AT_START_WITHIN
        };
        match self.server.clock.timeout(limit, self.compare(scope)).await {
            Ok(Verdict::Decided { differing, .. })
                if differing.contains(&self.server.identity.member_id) =>
            {
                return Some(format!("{DIFFERS_FROM_PEERS}; {DAMAGE_REMEDY}"));
            }
            Ok(Verdict::Decided { .. }) => {
                tracing::info!("initial corruption checking passed; no corruption")
            }
            Ok(Verdict::NoMajority) if self.server.state.is_etcd_mode() => {
                tracing::warn!("{NO_MAJORITY_WITH_ETCD}")
            }
            _ => tracing::info!(
                "initial corruption check skipped: no quorum of members has answered alike"
            ),
        }
        None
    }

    /// Compares all data. Returns whether a quorum has the same as this member.
    pub(crate) async fn is_confirmed(&self) -> bool {
        let verdict = self
            .compare(HashScope::History(
                self.server.state.store.current_revision(),
            ))
            .await;
        matches!(verdict, Verdict::Decided { agreeing, .. } if agreeing.contains(&self.server.identity.member_id))
    }

    /// Compares new changes and compactions while this member is responsible. It never returns.
    pub(crate) async fn run_incremental(self, interval: Duration) {
        let store = &self.server.state.store;
        let mut checked = store.current_revision();
        let mut compaction = store.compact_revision();
        // Members of etcd may have differed, and the check at the start may have had no quorum. So
        // their last changes are compared until all agree.
        let mut has_changes_of_etcd = self.server.state.is_etcd_mode();
        if has_changes_of_etcd {
            checked -= REVISIONS_AT_START;
        }
        let mut previous = checked;
        loop {
            self.server.clock.sleep(interval).await;
            let current = store.current_revision();
            let compact = store.compact_revision();
            let is_checked =
                self.is_responsible() && self.check(self.changes_after(checked).await).await;
            has_changes_of_etcd &= !is_checked && self.is_responsible();
            if !has_changes_of_etcd {
                // A new leader repeats the last interval, which its predecessor may have missed.
                checked = if is_checked { current } else { previous };
            }
            previous = current;
            if self.is_responsible() && compact != compaction {
                // If etcd has kept no hash of its last compaction, it hashes all data instead. For
                // an earlier compaction it refuses. Source: etcd 3.7,
                // `server/storage/mvcc/hash.go`.
                if !self.has_etcd() {
                    self.check_compaction(compact).await;
                } else if self
                    .server
                    .compact_hashes
                    .get_full(compaction)
                    .await
                    .is_some()
                {
                    self.check_compaction(compaction).await;
                }
                compaction = compact;
            }
        }
    }

    async fn check_compaction(&self, revision: i64) {
        tracing::info!(revision, "starting compact hash check");
        if self.check(HashScope::Compaction(revision)).await {
            tracing::info!(revision, "successfully checked hash on whole cluster");
        }
        tracing::info!(revision, "finished compaction hash check");
    }

    /// Compares all data while this member is responsible. It never returns.
    pub(crate) async fn run_full(self, interval: Duration) {
        tracing::info!(?interval, "enabled corruption checking");
        loop {
            self.server.clock.sleep(interval).await;
            // As in a cluster of etcd, only the leader makes its members hash.
            if self.is_responsible() && (self.server.is_leader() || !self.has_etcd()) {
                let agree = self
                    .check(HashScope::History(
                        self.server.state.store.current_revision(),
                    ))
                    .await;
                tracing::info!(agree, "finished peer corruption check");
            }
        }
    }

    fn is_responsible(&self) -> bool {
        // etcd has no alarm that excludes one member. So in etcd mode each member checks itself.
        (self.server.is_leader() || self.server.state.is_etcd_mode())
            && !self.server.node.status().is_alone
    }

    fn has_etcd(&self) -> bool {
        self.server
            .possible_etcd_members()
            .iter()
            .any(|member| self.server.transport.runs_etcd(member.id))
    }

    /// Returns the smallest scope that has the changes after `revision`, and that all members can
    /// hash. If there is too much data for that, the scope leaves out the members of etcd.
    async fn changes_after(&self, revision: i64) -> HashScope {
        let store = &self.server.state.store;
        if self.has_etcd() && self.is_small_for_etcd().await {
            return HashScope::History(store.current_revision());
        }
        HashScope::Changes {
            after: revision.max(store.compact_revision()).max(0),
            to: store.current_revision(),
        }
    }

    /// Whether etcd hashes this much data quickly. It measures, because the published size lags
    /// behind a received snapshot.
    async fn is_small_for_etcd(&self) -> bool {
        let backend = self.server.state.store.backend();
        let unflushed = backend.unflushed_bytes() as u64;
        let state = backend.state();
        // If the disk fails, the next flush reports that.
        let sizes = tokio::task::spawn_blocking(move || state.durable.sizes()).await;
        matches!(sizes, Ok(Ok(sizes)) if sizes.charged + unflushed <= ETCD_HASH_BYTES_MAX)
    }

    /// Raises alarms for differences. Returns whether a quorum has answered, and all answers agree.
    async fn check(&self, scope: HashScope) -> bool {
        let (kind, members) = match self.compare(scope).await {
            Verdict::Decided { differing, .. } => (AlarmKind::Damaged, differing),
            // The alarm would stop all writes, also on the members of etcd.
            Verdict::NoMajority if !self.server.possible_etcd_members().is_empty() => {
                tracing::warn!(?scope, "{NO_MAJORITY_WITH_ETCD}");
                return false;
            }
            Verdict::NoMajority => (AlarmKind::Corrupt, vec![0]),
            Verdict::Unknown => return false,
        };
        let text = match scope {
            HashScope::Compaction(_) => "Detected compaction hash mismatch",
            _ => "found different hash values from remote peer",
        };
        for member in &members {
            tracing::error!(member_id = format!("{member:x}"), ?scope, "{text}");
            if kind == AlarmKind::Corrupt || !self.server.state.is_etcd_mode() {
                self.server
                    .set_alarm(kind, AlarmAction::Activate, *member)
                    .await;
            } else if *member == self.server.identity.member_id {
                (self.server.on_fault)(format!("{DIFFERS_FROM_PEERS}; {DAMAGE_REMEDY}"));
            }
        }
        members.is_empty()
    }

    async fn compare(&self, scope: HashScope) -> Verdict {
        let verdict = self.compare_at(scope).await;
        let (Verdict::Unknown, HashScope::History(own)) = (&verdict, scope) else {
            return verdict;
        };
        // If this member has applied a write that etcd has refused, etcd lacks its revision.
        let others = self.server.possible_etcd_members();
        let revisions = join_all(
            others
                .iter()
                .map(|member| self.link.revision_of_etcd(member.id)),
        )
        .await;
        match revisions.into_iter().flatten().max() {
            Some(revision) if (1..own).contains(&revision) => {
                self.compare_at(HashScope::History(revision)).await
            }
            _ => verdict,
        }
    }

    async fn compare_at(&self, scope: HashScope) -> Verdict {
        let mut members = self.server.members();
        let voters = members.iter().filter(|member| !member.is_learner).count();
        members.retain(|member| {
            !self
                .server
                .state
                .alarms
                .read()
                .has(AlarmKind::Damaged, member.id)
        });
        if matches!(scope, HashScope::Changes { .. }) && self.has_etcd() {
            members.retain(|member| !self.server.transport.runs_etcd(member.id));
            if members.iter().filter(|member| !member.is_learner).count() < quorum(voters) {
                return Verdict::Unknown;
            }
        }
        let answers = join_all(
            members
                .into_iter()
                .map(|member| self.ask(member.id, !member.is_learner, scope)),
        )
        .await;
        judge(&answers.into_iter().flatten().collect::<Vec<_>>(), voters)
    }

    async fn ask(&self, member: u64, votes: bool, scope: HashScope) -> Option<Answer> {
        let is_own = member == self.server.identity.member_id;
        let hash = if is_own {
            hash_here(&self.server, scope).await
        } else {
            self.link.hash(member, scope).await
        };
        let hash = hash.inspect_err(|status| {
            tracing::debug!(
                member_id = format!("{member:x}"),
                reason = status.message(),
                "no hash from a member"
            );
        });
        Some(Answer {
            member,
            votes,
            hash: hash.ok()?,
        })
    }
}

fn judge(answers: &[Answer], voters: usize) -> Verdict {
    let mut votes = BTreeMap::<_, usize>::new();
    for Answer { hash, .. } in answers.iter().filter(|answer| answer.votes) {
        *votes.entry((hash.compact_revision, hash.hash)).or_default() += 1;
    }
    let Some(((compact, hash), most)) = votes.into_iter().max_by_key(|(_, count)| *count) else {
        return Verdict::Unknown;
    };
    // Hashes with different compact revisions cannot be compared.
    let differing = answers
        .iter()
        .filter(|answer| answer.hash.compact_revision == compact && answer.hash.hash != hash);
    if most >= quorum(voters) {
        let agreeing = answers.iter().filter(|answer| {
            answer.hash
                == HashReply {
                    hash,
                    compact_revision: compact,
                }
        });
        let id = |answer: &Answer| answer.member;
        Verdict::Decided {
            agreeing: agreeing.map(id).collect(),
            differing: differing.map(id).collect(),
        }
    } else if voters - differing.filter(|answer| answer.votes).count() < quorum(voters) {
        Verdict::NoMajority
    } else {
        Verdict::Unknown
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_quorum_of_voters_decides() {
        // Members 1 to 3 vote.
        let verdict = |hashes: &[(u32, i64)]| {
            let answer = |(member, &(hash, compact_revision))| Answer {
                member,
                votes: member <= 3,
                hash: HashReply {
                    hash,
                    compact_revision,
                },
            };
            judge(&(1..).zip(hashes).map(answer).collect::<Vec<_>>(), 3)
        };
        assert_eq!(
            verdict(&[(9, 0), (7, 0), (7, 0), (9, 0)]),
            Verdict::Decided {
                agreeing: vec![2, 3],
                differing: vec![1, 4]
            }
        );
        assert_eq!(
            verdict(&[(9, 5), (7, 0), (7, 0)]),
            Verdict::Decided {
                agreeing: vec![2, 3],
                differing: vec![]
            }
        );
        assert_eq!(verdict(&[(9, 0), (7, 0)]), Verdict::Unknown);
        assert_eq!(
            verdict(&[(9, 0), (8, 0), (7, 0), (7, 0)]),
            Verdict::NoMajority
        );
    }
}
