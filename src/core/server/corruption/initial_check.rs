//! The corruption check at startup: compares this member's data with the other members' before it
//! serves clients.
//!
//! etcd compares before the member joins the cluster, which works only at a revision that no other
//! member has compacted. This check runs after the member has caught up. So there is always a
//! common revision, and newly applied entries are checked as well.

use std::time::Duration;

use quorate_state::mvcc::KvHash;
use tonic::Code;

use super::hashes::hash_history;
use crate::{
    peer::{HashLink, HashScope},
    server::handle::ServerHandle,
};

/// How long other members have to connect. Unreachable members are skipped.
const CONNECT_WITHIN: Duration = Duration::from_secs(1);
const CONNECT_POLL: Duration = Duration::from_millis(20);
/// Attempts per member. A compaction between the two hashes makes another attempt necessary. After
/// the last one the member is skipped.
const COMPARISONS_MAX: u32 = 30;

/// Why this member must not serve clients.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CorruptionError {
    #[error(
        "found data inconsistency with peers: at revision {revision} the hash is {own} here and {other} on member {member:x}. Compare all \
         members with 'quorate endpoint hashkv --cluster', and replace those that differ from the majority: 'quorate member replace'"
    )]
    Different {
        member: u64,
        revision: i64,
        own: u32,
        other: u32,
    },
    #[error("this member's data can't be read for the corruption check: {0}")]
    Unreadable(String),
}

/// Compares this member's data with each connected member.
///
/// # Errors
/// [`CorruptionError`] at the first difference.
pub(crate) async fn check_corruption(
    server: &ServerHandle,
    link: &dyn HashLink,
) -> Result<(), CorruptionError> {
    let own_id = server.identity.member_id;
    let others: Vec<u64> = server
        .state
        .members
        .read()
        .iter()
        .map(|member| member.id)
        .filter(|id| *id != own_id)
        .collect();
    let mut own = own_hash(server).await?;
    let deadline = server.clock.now() + CONNECT_WITHIN;
    for member in others {
        while server.transport.active_since(member).is_none() && server.clock.now() < deadline {
            server.clock.sleep(CONNECT_POLL).await;
        }
        let mut comparisons = 0;
        let reason = loop {
            comparisons += 1;
            match link.hash(member, HashScope::History(own.revision)).await {
                // The other member compacted the revision before it could hash it.
                Err(status)
                    if status.code() == Code::FailedPrecondition
                        && comparisons < COMPARISONS_MAX =>
                {
                    own = own_hash(server).await?;
                }
                Err(status) => break Some(status.message().to_owned()),
                Ok(other) if other.compact_revision == own.compact_revision => {
                    if other.hash != own.hash {
                        let revision = own.revision;
                        let own = own.hash;
                        let other = other.hash;
                        return Err(CorruptionError::Different {
                            member,
                            revision,
                            own,
                            other,
                        });
                    }
                    break None;
                }
                Ok(_) if comparisons == COMPARISONS_MAX => {
                    break Some("a compaction interrupted every attempt".to_owned());
                }
                Ok(_) => own = own_hash(server).await?,
            }
        };
        let member_id = format!("{member:x}");
        match reason {
            None => tracing::info!(
                member_id,
                revision = own.revision,
                "the data is equal to that of another member"
            ),
            Some(reason) => tracing::warn!(
                member_id,
                reason,
                "the data can't be compared with that of another member"
            ),
        }
    }
    Ok(())
}

async fn own_hash(server: &ServerHandle) -> Result<KvHash, CorruptionError> {
    hash_history(server, 0)
        .await
        .map_err(|status| CorruptionError::Unreadable(status.message().to_owned()))
}
