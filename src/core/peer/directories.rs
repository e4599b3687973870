//! Detects members that have lost their data, by comparing random ids of data directories.
//!
//! The ids of members and clusters are derived from URLs and a token. So they repeat when a cluster
//! is created again with the same flags, or when a member restarts without its data. Raft cannot
//! distinguish such a member from the old one: it treats entries with equal index and term as
//! equal, and the votes that the old member gave are forgotten.
//!
//! Therefore each data directory has a random id. Whenever two members connect, each sends the ids
//! that it knows, including its own:
//!
//! - If both agree, or meet for the first time, each saves the id of the other. Messages may
//!   follow.
//! - If one has another directory than before, no messages follow. Their histories are foreign.
//!
//! Three rules make this safe:
//!
//! - An id is durable before the first message. So a member knows the directory of every member
//!   that may rely on its promises.
//! - Only the ids of the two members themselves are compared. What a peer knows about third members
//!   is ignored, because it may have met one that had lost its data.
//! - The cluster has an id too, its *origin*. The members agree on it through the log before any of
//!   them serves clients. So members that have never met notice that their logs are of different
//!   clusters.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use quorate_proto::peer as wire;
use quorate_runtime::blocking::spawn_blocking;

/// Ids of data directories, by member.
pub type DirectoryIds = BTreeMap<u64, u64>;

/// Saves the known ids durably. May block.
pub(crate) type SaveDirectories = Box<dyn Fn(&DirectoryIds) -> Result<(), String> + Send + Sync>;

/// The key under which the cluster's origin is stored among the directory ids. No member has the id
/// 0.
pub const CLUSTER: u64 = 0;

/// Number of members that are remembered. Each replaced member adds one, because member ids are not
/// reused.
const MEMBERS_MAX: usize = 4096;

/// Two members know different data directories of the same member.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", describe(.about))]
pub struct DirectoryMismatch {
    /// The members in question, or 0 for the cluster. Never empty.
    pub about: Vec<u64>,
}

fn describe(about: &[u64]) -> String {
    let members: Vec<String> = about
        .iter()
        .filter(|id| **id != CLUSTER)
        .map(|id| format!("{id:x}"))
        .collect();
    if members.is_empty() {
        return "its data belongs to another cluster that was created with the same flags".into();
    }
    format!(
        "it knows other data directories of the members {}: one of these lost its data, or the \
         cluster was recreated with the same flags",
        members.join(", ")
    )
}

/// Why no messages may be exchanged on a new connection.
#[derive(Clone, Debug, thiserror::Error)]
pub enum CompareError {
    #[error(transparent)]
    DirectoryMismatch(#[from] DirectoryMismatch),
    #[error("the ids of data directories can't be written: {0}")]
    NotSaved(String),
}

/// The known ids of data directories.
pub struct Directories {
    /// The id of this member.
    own: u64,
    known: Mutex<DirectoryIds>,
    /// Locked while the ids are being saved.
    save: Mutex<SaveDirectories>,
}

impl Directories {
    /// Starts with the known ids, including that of this member.
    pub fn new(own: u64, known: DirectoryIds, save: SaveDirectories) -> Self {
        Self {
            own,
            known: Mutex::new(known),
            save: Mutex::new(save),
        }
    }

    /// Starts without ids: sends none and accepts every peer.
    pub fn unknown() -> Self {
        Self::new(0, DirectoryIds::new(), Box::new(|_| Ok(())))
    }

    /// The ids to send to a peer.
    pub fn announced(&self) -> Vec<wire::Directory> {
        self.known
            .lock()
            .iter()
            .map(|(&member, &id)| wire::Directory { member, id })
            .collect()
    }

    /// Adds the ids of this member and of the members that a history lists.
    ///
    /// After a crash, the entry with the origin may wait in the log for a quorum that never returns.
    /// The saved origin then takes its place. That does not apply to a member without a revision,
    /// for which even an ancestor would count as a successor.
    pub(crate) fn add_to(&self, history: &mut wire::ClusterAnswer) {
        let is_listed = |id| history.members.iter().any(|member| member.id == id);
        let mut known = self.announced();
        known.retain(|it| [CLUSTER, self.own].contains(&it.member) || is_listed(it.member));
        history.directories = known;
        if history.origin == 0 && history.revision != 0 && !history.members.is_empty() {
            history.origin = self.origin().unwrap_or_default();
        }
    }

    /// The random id of this member's data directory. 0 if it has none.
    pub fn own_id(&self) -> u64 {
        self.known
            .lock()
            .get(&self.own)
            .copied()
            .unwrap_or_default()
    }

    /// Returns the origin of the cluster. A member has it before it first serves clients.
    pub fn origin(&self) -> Option<u64> {
        self.known.lock().get(&CLUSTER).copied()
    }

    /// Saves the origin of the cluster.
    ///
    /// # Errors
    /// A mismatch means that this member has met peers of another cluster.
    pub async fn set_origin(self: &Arc<Self>, origin: u64) -> Result<(), CompareError> {
        self.save_new([(CLUSTER, origin)].into()).await
    }

    /// Compares the known ids with those that `member` sent, and saves the id of its directory.
    ///
    /// # Errors
    /// [`CompareError::DirectoryMismatch`] if an id contradicts a known one, or
    /// [`CompareError::NotSaved`] if a new id cannot be written to disk.
    pub async fn compare(
        self: &Arc<Self>,
        member: u64,
        announced: &[wire::Directory],
    ) -> Result<(), CompareError> {
        let of_both = announced
            .iter()
            .filter(|directory| [member, self.own, CLUSTER].contains(&directory.member));
        let theirs: DirectoryIds = of_both
            .map(|directory| (directory.member, directory.id))
            .collect();
        self.save_new(theirs).await
    }

    /// Checks `theirs` against the known ids, and durably adds those that are new.
    async fn save_new(self: &Arc<Self>, theirs: DirectoryIds) -> Result<(), CompareError> {
        let both_have_ids = !theirs.is_empty() && !self.known.lock().is_empty();
        if !both_have_ids || self.merged(&theirs)?.is_none() {
            return Ok(());
        }
        let this = Arc::clone(self);
        let saved = spawn_blocking(move || this.save_merged(&theirs)).await;
        saved.unwrap_or_else(|error| Err(CompareError::NotSaved(error.to_string())))
    }

    fn save_merged(&self, theirs: &DirectoryIds) -> Result<(), CompareError> {
        let save = self.save.lock();
        // Checked again, because another peer may have been compared in the meantime.
        if let Some(merged) = self.merged(theirs)? {
            save(&merged).map_err(CompareError::NotSaved)?;
            *self.known.lock() = merged;
        }
        Ok(())
    }

    /// Returns the known ids with `theirs` added, or `None` if they contain no new ones.
    fn merged(&self, theirs: &DirectoryIds) -> Result<Option<DirectoryIds>, DirectoryMismatch> {
        let known = self.known.lock();
        let differs = |(member, id): (&u64, &u64)| {
            known
                .get(member)
                .is_some_and(|known| known != id)
                .then_some(*member)
        };
        let about: Vec<u64> = theirs.iter().filter_map(differs).collect();
        if !about.is_empty() {
            return Err(DirectoryMismatch { about });
        }
        let news: Vec<_> = theirs
            .iter()
            .filter(|(member, _)| !known.contains_key(member))
            .take(MEMBERS_MAX.saturating_sub(known.len()))
            .collect();
        if news.is_empty() {
            return Ok(None);
        }
        let mut merged = known.clone();
        merged.extend(news);
        Ok(Some(merged))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a member with these known ids, and the ids that it saved last.
    fn member(own: u64, known: &[(u64, u64)]) -> (Arc<Directories>, Arc<Mutex<DirectoryIds>>) {
        let saved = Arc::<Mutex<DirectoryIds>>::default();
        let save = Arc::clone(&saved);
        let write = move |known: &DirectoryIds| {
            *save.lock() = known.clone();
            Ok(())
        };
        (
            Arc::new(Directories::new(
                own,
                known.iter().copied().collect(),
                Box::new(write),
            )),
            saved,
        )
    }

    async fn compare(
        one: &Arc<Directories>,
        other: &Arc<Directories>,
    ) -> Result<(), DirectoryMismatch> {
        match one.compare(other.own, &other.announced()).await {
            Ok(()) => Ok(()),
            Err(CompareError::DirectoryMismatch(disagreement)) => Err(disagreement),
            Err(error) => panic!("{error}"),
        }
    }

    #[tokio::test]
    async fn directory_ids_of_members_are_learned_and_saved() {
        // Member 3 has lost its data since member 2 met it.
        let (one, saved) = member(1, &[(1, 11)]);
        let (two, _) = member(2, &[(2, 21), (3, 31)]);
        assert_eq!(compare(&one, &two).await, Ok(()));
        assert_eq!(
            *saved.lock(),
            [(1, 11), (2, 21)].into(),
            "what it says of others does not count"
        );
        assert_eq!(compare(&one, &member(3, &[(3, 33)]).0).await, Ok(()));
        assert_eq!(
            compare(&one, &two).await,
            Ok(()),
            "and is no reason to disagree"
        );
        saved.lock().clear();
        assert_eq!(compare(&one, &two).await, Ok(()));
        assert!(saved.lock().is_empty(), "there was nothing new");
        assert_eq!(
            compare(&one, &Arc::new(Directories::unknown())).await,
            Ok(()),
            "a member without ids"
        );
    }

    #[tokio::test]
    async fn both_sides_detect_a_changed_data_directory() {
        let (one, saved) = member(1, &[(1, 13)]);
        let (two, _) = member(2, &[(1, 11), (2, 21)]);
        assert_eq!(
            compare(&one, &two).await,
            Err(DirectoryMismatch { about: vec![1] })
        );
        assert_eq!(
            compare(&two, &one).await,
            Err(DirectoryMismatch { about: vec![1] })
        );
        assert!(
            saved.lock().is_empty(),
            "nothing is taken over from a stranger"
        );
    }

    /// Regression: two members that had never met took entries of different clusters for equal.
    #[tokio::test]
    async fn members_of_different_clusters_never_agree() {
        let (one, saved) = member(1, &[(1, 11)]);
        let (two, _) = member(2, &[(2, 21)]);
        let (three, _) = member(3, &[(3, 31)]);
        one.set_origin(77).await.unwrap();
        two.set_origin(78).await.unwrap();
        let mismatch = compare(&one, &two).await.unwrap_err();
        assert_eq!(
            mismatch,
            DirectoryMismatch {
                about: vec![CLUSTER]
            }
        );
        assert!(
            mismatch.to_string().contains("another cluster"),
            "{mismatch}"
        );
        assert_eq!(
            compare(&three, &one).await,
            Ok(()),
            "a new member learns the origin"
        );
        assert!(compare(&three, &two).await.is_err());
        assert!(three.set_origin(78).await.is_err());
        assert_eq!(saved.lock().get(&CLUSTER), Some(&77));
    }

    #[tokio::test]
    async fn number_of_known_members_is_limited() {
        let known: Vec<_> = (1..MEMBERS_MAX as u64).map(|member| (member, 1)).collect();
        let (one, saved) = member(1, &known);
        for member in MEMBERS_MAX as u64..MEMBERS_MAX as u64 + 3 {
            one.compare(member, &[wire::Directory { member, id: 1 }])
                .await
                .unwrap();
        }
        assert_eq!(saved.lock().len(), MEMBERS_MAX);
    }
}
