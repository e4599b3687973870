//! What a new data directory is created from. `joining` finds it, and `opening` writes it.

use quorate_state::membership::{Member, cluster_id, member_id};

use crate::{
    config::{BootstrapError, InitialMember, ServerConfig},
    server::Identity,
};

/// Identity of a new member, and what its log starts with.
#[derive(Clone, Debug)]
pub(crate) struct NewMember {
    pub identity: Identity,
    /// The first log entries; empty for a member that joins.
    pub members: Vec<Member>,
    /// Ids and peer URLs of the other members, for a member that joins.
    pub peers: Vec<(u64, Vec<String>)>,
    /// The cluster's term, for a member that joins. 0 if it is not known.
    pub term: u64,
}

impl NewMember {
    /// Returns a member of a new cluster. All ids are derived from `initial_cluster` and its token.
    pub(crate) fn from_flags(config: &ServerConfig) -> Result<Self, BootstrapError> {
        let member = |initial: &InitialMember| Member {
            id: member_id(&initial.peer_urls, &config.initial_cluster_token),

            peer_urls: initial.peer_urls.clone(),
            ..Member::default()
        };
        config.check_bootstrap().or_else(|error| match error {
            // Different URLs may lead to the same host. `cmd/serve` has already checked that they
            // do.
            BootstrapError::OtherUrls { .. } => Ok(()),
            other => Err(other),
        })?;
        let members: Vec<_> = config.initial_cluster.iter().map(member).collect();
        let own = config
            .initial_cluster
            .iter()
            .position(|initial| initial.name == config.name)
            .expect("checked just above");
        let cluster_id = cluster_id(members.iter().map(|member| member.id).collect());
        Ok(Self {
            identity: Identity {
                cluster_id,
                member_id: members[own].id,
            },
            members,
            peers: Vec::new(),
            term: 0,
        })
    }
}
