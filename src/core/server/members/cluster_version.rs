//! Decides the version of the cluster on its leader, also during a downgrade of etcd's members.

use quorate_config::limits;
use quorate_proto::membershippb::ClusterVersionSetRequest;
use quorate_state::{
    apply::Command,
    membership::{compare_versions, next_cluster_version},
};

use super::format::set_first_format;
use crate::{handle::ServerHandle, rounds::Rounds};

/// Decides the version of the cluster, and its first format.
pub async fn decide_versions(server: &ServerHandle, rounds: Rounds) {
    let is_undecided = || server.state.members.read().decided_version().is_none();
    // The only member of a cluster may lead before its first round.
    decide_cluster_version(server).await;
    loop {
        rounds.wait_less_if(is_undecided).await;
        decide_cluster_version(server).await;
        if is_current_leader(server) {
            set_first_format(server).await;
        }
    }
}

/// Whether this member leads, and has applied an entry of its own term.
pub(crate) fn is_current_leader(server: &ServerHandle) -> bool {
    server.is_leader() && server.progress.term() == server.node.status().term
}

/// Sets the cluster version to the lowest version of all members. Only a current leader does this.
async fn decide_cluster_version(server: &ServerHandle) {
    if !is_current_leader(server) {
        return;
    }
    if let Some(command) = next_step_of_downgrade(server)
        && let Err(error) = server.propose(command).await
    {
        tracing::warn!(%error, "the downgrade has not advanced yet");
    }
    if let Some(ver) = new_cluster_version(server) {
        let command = Command::ClusterVersion(ClusterVersionSetRequest { ver });
        if let Err(error) = server.propose(command).await {
            tracing::warn!(%error, "cluster version not set yet");
        }
    }
}

/// Returns the version that the cluster should get, or `None` if it keeps the present one.
fn new_cluster_version(server: &ServerHandle) -> Option<String> {
    let members = server.state.members.read();
    if members.downgrade().is_some() {
        return None;
    }
    let version_of = |id| {
        if id == server.identity.member_id {
            Some(limits::SERVER_VERSION.to_owned())
        } else {
            server.transport.version_of(id)
        }
    };
    let versions: Vec<_> = members.iter().map(|member| version_of(member.id)).collect();
    if members.etcd_mode().keeps_cluster_version {
        // The cluster keeps its version. Without one, it gets a version at which every etcd can
        // take over.
        (!members.has_release_version()).then(|| limits::OLDEST_ETCD_VERSION.to_owned())
    } else {
        next_cluster_version(
            members.cluster_version(),
            versions.iter().map(Option::as_deref),
        )
    }
}

/// Returns the command that advances a downgrade, if one is due.
///
/// Members of etcd wait until the leader sets the version of a downgrade, and ends it when all have
/// that version. Source: etcd 3.7, `server/etcdserver/version/monitor.go`.
fn next_step_of_downgrade(server: &ServerHandle) -> Option<Command> {
    let ver = server.state.members.read().downgrade()?.to_owned();
    let is_target =
        |version: &str| compare_versions(version, &ver).is_some_and(std::cmp::Ordering::is_eq);
    let others = server.possible_etcd_members();
    if !others
        .iter()
        .any(|member| server.transport.runs_etcd(member.id))
    {
        return None;
    }
    let is_version_set = server
        .state
        .members
        .read()
        .decided_version()
        .is_some_and(is_target);
    if !is_version_set {
        return Some(Command::ClusterVersion(ClusterVersionSetRequest { ver }));
    }
    let is_done = others.iter().all(|member| {
        server
            .transport
            .version_of(member.id)
            .is_some_and(|version| is_target(&version))
    });
    is_done.then(|| Command::Downgrade(Default::default()))
}
