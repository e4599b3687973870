//! Raises the format of the cluster when all members know a newer one.
//!
//! `quorate_state::membership::FORMAT` lists the formats.

use quorate_state::{
    apply::Command,
    membership::{FORMAT, FormatChange, format_of},
};

use crate::handle::ServerHandle;

/// Proposes the format of this build, if every member is connected and knows it. Otherwise it does
/// nothing, and the leader tries again later.
pub(crate) async fn raise_format(server: &ServerHandle) {
    if server.state.members.read().format() >= FORMAT
        || server.state.etcd_mode().allows_only_etcd_entries
    {
        return;
    }
    let members: Vec<_> = server.members().iter().map(|member| member.id).collect();
    // The version of a member that is not connected may be that of an earlier run.
    let version = |id| {
        server
            .transport
            .active_since(id)
            .and(server.transport.version_of(id))
    };
    let knows = |id: &u64| {
        *id == server.identity.member_id
            || version(*id).is_some_and(|version| format_of(&version) >= FORMAT)
    };
    if !members.iter().all(knows) {
        return;
    }
    let change = FormatChange {
        format: FORMAT,
        members,
    };
    if let Err(error) = server.propose(Command::Format(change)).await {
        tracing::warn!(%error, "the format of the cluster is not raised yet");
    }
}
