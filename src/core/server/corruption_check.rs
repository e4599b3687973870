//! The corruption check at startup: compares this member's data with the other members' before it
//! serves clients.
//!
//! etcd compares before the member joins the cluster, which works only at a revision that no other
//! member has compacted. This check runs after the member has caught up. So there is always a
//! common revision, and newly applied entries are checked as well.

use std::time::Duration;

use tonic::Code;

use super::ServerHandle;
use crate::core::{
    peer::HashLink,
    state::{
        mvcc::{KvHash, hash_kv},
        refusal::Refusal,
    },
};

/// How long other members have to connect. Unreachable members are skipped.
const CONNECT_WITHIN: Duration = Duration::from_secs(1);
const CONNECT_POLL: Duration = Duration::from_millis(20);
/// Attempts per member. A compaction between the two hashes makes another attempt necessary. After
/// the last one the member is skipped.
const COMPARISONS_MAX: u32 = 30;

/// Why this member must not serve clients.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CorruptionError {
    #[error(
        "found data inconsistency with peers: at revision {revision} the hash is {own} here and {other} on member {member:x}. Compare all \
         members with 'quorate endpoint hashkv --cluster', and replace those that differ from the majority: 'quorate member replace'"
    )]
    Different { member: u64, revision: i64, own: u32, other: u32 },
    #[error("this member's data can't be read for the corruption check: {0}")]
    Unreadable(String),
}

/// Compares this member's data with each connected member.
///
/// # Errors
/// [`CorruptionError`] at the first difference.
pub async fn check_corruption(server: &ServerHandle, link: &dyn HashLink) -> Result<(), CorruptionError> {
    let own_id = server.identity().member_id;
    let others: Vec<u64> = server.state().members.read().iter().map(|member| member.id).filter(|id| *id != own_id).collect();
    let mut own = own_hash(server).await?;
    let deadline = server.clock().now() + CONNECT_WITHIN;
    for member in others {
        while server.transport().active_since(member).is_none() && server.clock().now() < deadline {
            server.clock().sleep(CONNECT_POLL).await;
        }
        let mut comparisons = 0;
        let reason = loop {
            comparisons += 1;
            match link.hash_kv(member, own.revision).await {
                // The other member compacted the revision before it could hash it.
                Err(status) if status.code() == Code::FailedPrecondition && comparisons < COMPARISONS_MAX => {
                    own = own_hash(server).await?;
                }
                Err(status) => break Some(status.message().to_owned()),
                Ok(other) if other.compact_revision == own.compact_revision => {
                    if other.hash != own.hash {
                        let (revision, own, other) = (own.revision, own.hash, other.hash);
                        return Err(CorruptionError::Different { member, revision, own, other });
                    }
                    break None;
                }
                Ok(_) if comparisons == COMPARISONS_MAX => break Some("a compaction interrupted every attempt".to_owned()),
                Ok(_) => own = own_hash(server).await?,
            }
        };
        let member_id = format!("{member:x}");
        match reason {
            None => tracing::info!(member_id, revision = own.revision, "the data is equal to that of another member"),
            Some(reason) => tracing::warn!(member_id, reason, "the data can't be compared with that of another member"),
        }
    }
    Ok(())
}

async fn own_hash(server: &ServerHandle) -> Result<KvHash, CorruptionError> {
    server.hash_kv_here(0).await.map_err(CorruptionError::Unreadable)
}

impl ServerHandle {
    /// Hashes the history up to `revision` (0: the current one) on a thread for blocking work.
    ///
    /// # Errors
    /// A text.
    pub async fn hash_kv_here(&self, revision: i64) -> Result<KvHash, String> {
        let store = self.store().clone();
        let hashing = tokio::task::spawn_blocking(move || hash_kv(&store, revision));
        let hashed = hashing.await.map_err(|error| error.to_string())?;
        hashed.map_err(|error| error.to_string())?.map_err(|refusal| Refusal::from(refusal).to_string())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};

    use quorate_proto::peer as wire;

    use super::{super::background_jobs::tests::isolated_server, *};
    use crate::core::{peer::LeaderFuture, state::membership::Member};

    /// A simulated member that answers with this hash. For the first `compacted_for` requests it is
    /// compacted.
    struct Other {
        hash: u32,
        compacted_for: AtomicI64,
    }

    impl HashLink for Other {
        fn hash_kv(&self, _: u64, _: i64) -> LeaderFuture<wire::HashReply> {
            let left = self.compacted_for.fetch_sub(1, Ordering::Relaxed).max(0);
            let reply = wire::HashReply { hash: self.hash, compact_revision: if left > 0 { left } else { -1 } };
            // Every second request fails because of a compaction.
            let compacted = (left % 2 == 1).then(|| tonic::Status::failed_precondition("compacted"));
            Box::pin(async move { compacted.map_or(Ok(reply), Err) })
        }
    }

    async fn check(hash: u32, compacted_for: i64) -> Result<(), CorruptionError> {
        let server = isolated_server();
        let generation = crate::core::storage::backend::Generation::default();
        server.state().members.write().set(Member { id: 7, ..Member::default() }, &generation);
        check_corruption(&server, &Other { hash, compacted_for: compacted_for.into() }).await
    }

    /// The hash of etcd's empty store.
    const EMPTY: u32 = 1_084_519_789;

    #[tokio::test]
    async fn equal_data_passes_and_a_difference_is_reported() {
        assert_eq!(check(EMPTY, 0).await, Ok(()));
        let different = CorruptionError::Different { member: 7, revision: 1, own: EMPTY, other: 5 };
        assert_eq!(check(5, 0).await, Err(different));
    }

    #[tokio::test]
    async fn hashes_are_compared_at_equal_compact_revisions_only() {
        assert!(check(5, 3).await.is_err(), "compared once the compaction is over");
        assert_eq!(check(5, 100).await, Ok(()), "never comparable");
    }
}
