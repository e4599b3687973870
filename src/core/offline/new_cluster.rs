//! A new cluster that continues with existing data: its ids and members, its state and its log.
//!
//! All members begin with the same state at the same index, so each of their directories can be
//! made separately.

use quorate_raft::{
    AppliedState, Configuration, HardState, LogFault, LogPoint, LogStore, LogWrite,
};
use quorate_state::{
    apply::encode_applied,
    etcd::add_empty_record,
    membership::{Member, cluster_id, member_id},
    mvcc::StoredRevisions,
};
use quorate_storage::{
    backend::{Durable, Result, Table, table::meta},
    data_dir::DataDir,
    wal::EngineLog,
};

use crate::config::{BootstrapError, InitialMember, ServerConfig};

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
    ) -> std::result::Result<Self, BootstrapError> {
        let config = ServerConfig {
            name: name.to_owned(),
            initial_advertise_peer_urls: advertise_peer_urls.to_vec(),
            initial_cluster: initial_cluster.to_vec(),
            ..ServerConfig::default()
        };
        config.check_bootstrap()?;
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

    /// Makes `state` the first state of this cluster: writes its members, the applied position
    /// `point` and `revision`. With `compacted`, all earlier history counts as compacted.
    pub(crate) fn take_over(
        &self,
        state: &dyn Durable,
        point: LogPoint,
        revision: i64,
        compacted: bool,
    ) -> Result<()> {
        let configuration = Configuration {
            voters: self.voters(),
            ..Configuration::default()
        };
        let applied = AppliedState {
            index: point.index,
            term: point.term,
            configuration,
        };
        clear(state, Table::Member)?;
        let is_raised = revision > StoredRevisions::read(&*state.read()?)?.current;
        state.commit(&mut |batch| {
            if is_raised {
                add_empty_record(batch, revision)?;
            }
            for member in &self.members {
                batch.put(Table::Member, &member.id.to_be_bytes(), &member.encode())?;
            }
            batch.put(Table::Meta, meta::APPLIED, &encode_applied(&applied))?;
            batch.put(Table::Meta, meta::CURRENT_REVISION, &revision.to_le_bytes())?;
            if compacted {
                batch.put(Table::Meta, meta::COMPACT_REVISION, &revision.to_le_bytes())?;
            }
            Ok(())
        })
    }

    fn voters(&self) -> Vec<u64> {
        let mut voters: Vec<_> = self.members.iter().map(|member| member.id).collect();
        voters.sort_unstable();
        voters
    }
}

/// Deletes all rows of a small table.
pub fn clear(state: &dyn Durable, table: Table) -> Result<()> {
    let keys = state
        .read()?
        .scan(table, &[])?
        .map(|row| row.map(|(key, _)| key.to_vec()))
        .collect::<Result<Vec<_>>>()?;
    state.commit(&mut |batch| keys.iter().try_for_each(|key| batch.delete(table, key)))
}

/// Starts an empty log after `point`.
pub(crate) fn start_log(
    dir: &DataDir,
    point: LogPoint,
    term: u64,
) -> std::result::Result<(), LogFault> {
    let log = EngineLog::open(dir.log())?;
    let hard_state = Some(HardState {
        term: term.max(point.term),
        vote: 0,
        commit: point.index,
    });
    log.write(&[LogWrite {
        reset: Some(point),
        hard_state,
        ..LogWrite::default()
    }])
}
