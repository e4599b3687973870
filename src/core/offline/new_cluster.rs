//! The ids and members of a new cluster that continues with existing data.
//!
//! All members begin with the same state at the same index, so each of their directories can be
//! made separately.

use quorate_config::{BootstrapError, InitialMember, ServerConfig};
use quorate_state::membership::{Member, cluster_id, member_id};

/// Ids and members of the new cluster.
#[derive(Clone, Debug)]
pub struct NewCluster {
    pub cluster_id: u64,
    /// Id and name of the member that gets the directory.
    pub own: u64,
    pub name: String,
    pub members: Vec<Member>,
}

impl NewCluster {
    /// Derives the ids from the flags, as etcd does.
    ///
    /// # Errors
    /// If the flags contradict each other, or the member is not in the cluster.
    pub fn of(
        name: &str,
        advertise_peer_urls: &[String],
        initial_cluster: &[InitialMember],
        token: &str,
    ) -> Result<Self, BootstrapError> {
        let config = ServerConfig {
            name: name.to_owned(),
            initial_advertise_peer_urls: advertise_peer_urls.to_vec(),
            initial_cluster: initial_cluster.to_vec(),
            ..ServerConfig::default()
        };
        config.check_bootstrap()?;
        Self::derive(name, initial_cluster, token)
    }

    /// Like [`Self::of`], for flags that are already checked.
    ///
    /// # Errors
    /// [`BootstrapError::NotListed`] if `initial_cluster` has no member with this name.
    pub fn derive(
        name: &str,
        initial_cluster: &[InitialMember],
        token: &str,
    ) -> Result<Self, BootstrapError> {
        let member = |initial: &InitialMember| Member {
            id: member_id(&initial.peer_urls, token),
            peer_urls: initial.peer_urls.clone(),
            ..Member::default()
        };
        let members: Vec<_> = initial_cluster.iter().map(member).collect();
        let not_listed = || BootstrapError::NotListed {
            name: name.to_owned(),
        };
        let own = initial_cluster
            .iter()
            .position(|initial| initial.name == name)
            .ok_or_else(not_listed)?;
        let cluster_id = cluster_id(members.iter().map(|member| member.id).collect());
        Ok(Self {
            cluster_id,
            own: members[own].id,
            name: name.to_owned(),
            members,
        })
    }

    /// Returns the ids of all members in ascending order.
    pub(super) fn voters(&self) -> Vec<u64> {
        let mut voters: Vec<_> = self.members.iter().map(|member| member.id).collect();
        voters.sort_unstable();
        voters
    }
}
