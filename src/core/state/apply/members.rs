//! Applies the commands for members and for the version of the cluster.

use quorate_proto::{
    etcdserverpb::MemberUpdateRequest, membershippb::ClusterMemberAttrSetRequest,
    storage::PreferredLeaders,
};

use super::{
    outcome::{Applied, Effect},
    reply::Reply,
    shared_state::SharedState,
};
use crate::{
    alarm::AlarmKind,
    membership::{Member, MemberChange, Operation},
};

/// Changes the list of members. A removed member no longer counts as damaged.
pub(super) fn change(state: &SharedState, change: &MemberChange) -> Applied {
    let generation = state.generation();
    let member = change.member().id;
    if let Err(refusal) = state.members.write().apply(change, &generation) {
        return Applied::refused(refusal);
    }
    if change.operation() != Operation::Remove {
        return Applied::done(Reply::Done, vec![Effect::MembersChanged]);
    }
    // The removal of an excluded member ends its repair. Other alarms remain, as in etcd.
    let mut alarms = state.alarms.write();
    if alarms.has(AlarmKind::Damaged, member) {
        alarms.disarm(AlarmKind::Corrupt, member, &generation);
    }
    Applied::done(Reply::Done, vec![Effect::MemberRemoved { member }])
}

/// Changes the peer URLs of a member.
pub(super) fn update(state: &SharedState, request: &MemberUpdateRequest) -> Applied {
    let member = Member {
        id: request.id,
        peer_urls: request.peer_ur_ls.clone(),
        ..Member::default()
    };
    change(state, &MemberChange::new(Operation::Update, member))
}

/// Stores the name and the client URLs that a member has published.
pub(super) fn set_attributes(
    state: &SharedState,
    request: &ClusterMemberAttrSetRequest,
) -> Applied {
    let own = request.member_attributes.clone().unwrap_or_default();
    let generation = state.generation();
    state
        .members
        .write()
        .set_attributes(request.member_id, own.name, own.client_urls, &generation);
    Applied::done(Reply::Done, vec![Effect::MembersChanged])
}

/// Replaces the preferred leaders.
pub(super) fn prefer_leaders(state: &SharedState, wanted: &PreferredLeaders) -> Applied {
    let mut members = state.members.write();
    if let Err(refusal) = members.check_preferred_leaders(&wanted.names) {
        return Applied::refused(refusal);
    }
    members.set_preferred_leaders(wanted.clone(), &state.generation());
    Applied::done(Reply::Done, Vec::new())
}

/// Sets the version of the cluster.
pub(super) fn set_version(state: &SharedState, version: &str) -> Applied {
    let version = version.to_owned();
    state
        .members
        .write()
        .set_cluster_version(version.clone(), &state.generation());
    Applied::done(Reply::Done, vec![Effect::ClusterVersion { version }])
}
