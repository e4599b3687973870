//! The Cluster service: lists, adds, removes, updates, promotes and switches members.

use std::{sync::Arc, time::Duration};

use quorate_peer::LeaderLink;
use quorate_proto::{
    etcdserverpb::{
        Member, MemberAddRequest, MemberAddResponse, MemberListRequest, MemberListResponse,
        MemberPromoteRequest, MemberPromoteResponse, MemberRemoveRequest, MemberRemoveResponse,
        MemberUpdateRequest, MemberUpdateResponse,
    },
    history::Requester,
    metadata::{ALL, CLIENT_URLS, SWITCHED, VOTERS, WAS_REMOVED},
    peer::{PromoteVerdict, Promotion},
    storage::{SwitchMemberRequest, SwitchMemberResponse},
};
use quorate_security::audit::Change;
use quorate_server::{
    ChangeError, Initiator, ServerHandle, Unavailable,
    api_error::ApiError,
    members::{
        changes::{NewRole, add_member, promote_member_here, remove_member},
        switch::switch_member,
    },
};
use quorate_state::{
    apply::Command,
    membership::{self, check_peer_urls},
    refusal::{Refusal, SitesRefusal},
};
use tonic::{
    Status,
    metadata::{MetadataMap, MetadataValue},
};

use super::grpc::{audited, credentials::RequestCredentials, response_body::WithMetadata};

/// Pause before the next attempt to promote a member at the leader.
const PROMOTE_PAUSE: Duration = Duration::from_millis(50);

/// Serves `etcdserverpb.Cluster`.
#[derive(Clone)]
pub struct ClusterService {
    server: ServerHandle,
    leader: Arc<dyn LeaderLink>,
}

impl ClusterService {
    pub fn new(server: ServerHandle, leader: Arc<dyn LeaderLink>) -> Self {
        Self { server, leader }
    }

    fn members(&self) -> Vec<Member> {
        self.server.members().into_iter().map(to_wire).collect()
    }

    /// Lists the members.
    ///
    /// # Errors
    /// "User name is empty" or "invalid auth token". A linearizable request also needs a quorum.
    pub async fn list(
        &self,
        credentials: &RequestCredentials,
        request: MemberListRequest,
    ) -> Result<WithMetadata<MemberListResponse>, Status> {
        // This comes first, because a follower may not know yet that no login is needed any more.
        if request.linearizable {
            self.server.linearizable().await?;
        }
        credentials.require_user(&self.server).await?;
        let asked = credentials.metadata();
        let mut members = self.server.members();
        hide_learner_urls(&mut members, &asked);
        let mut metadata = MetadataMap::new();
        for member in members.iter().filter(|member| member.is_switched) {
            let id = format!("{:x}", member.id).parse();
            metadata.append(SWITCHED, id.expect("digits are valid in metadata"));
        }
        let members = members.into_iter().map(to_wire).collect();
        let member = asked.get_bin(WAS_REMOVED);
        if let Some(member) =
            member.and_then(|it| String::from_utf8(it.to_bytes().ok()?.into()).ok())
        {
            let was_removed = self.server.state.members.read().was_removed(&member);
            let answer = MetadataValue::from_bytes(was_removed.to_string().as_bytes());
            metadata.insert_bin(WAS_REMOVED, answer);
        }
        let header = Some(self.server.header());
        Ok(WithMetadata(
            MemberListResponse { header, members },
            metadata,
        ))
    }

    /// Changes the peer URLs of a member.
    ///
    /// # Errors
    /// "Permission denied" unless the caller is root, "member not found", invalid or taken URLs, or
    /// a timeout.
    pub async fn update(
        &self,
        credentials: &RequestCredentials,
        request: MemberUpdateRequest,
    ) -> Result<MemberUpdateResponse, Status> {
        let is_root = credentials.require_current_root(&self.server);
        let command = Command::MemberUpdate(request);
        audited::check_and_propose(&self.server, credentials, is_root, command).await?;
        Ok(MemberUpdateResponse {
            header: Some(self.server.header()),
            members: self.members(),
        })
    }

    /// Adds a voter or a learner.
    ///
    /// # Errors
    /// Those of [`add_as`].
    pub async fn add(
        &self,
        credentials: &RequestCredentials,
        request: MemberAddRequest,
    ) -> Result<MemberAddResponse, Status> {
        let role = if request.is_learner {
            NewRole::Learner
        } else {
            NewRole::Voter
        };
        add_as(&self.server, credentials, &request.peer_ur_ls, role).await
    }

    /// Removes a member.
    ///
    /// # Errors
    /// "Permission denied" unless the caller is root, "member not found", "not enough started
    /// members", "unhealthy cluster", or a timeout.
    pub async fn remove(
        &self,
        credentials: &RequestCredentials,
        request: MemberRemoveRequest,
    ) -> Result<MemberRemoveResponse, Status> {
        let MemberRemoveRequest { id } = request;
        let change = || Change::of_member("member remove", id);
        let server = self.server.clone();
        let removing = move |requester| async move {
            Ok(remove_member(&server, id, Initiator::Client(requester)).await?)
        };
        audited::run(
            &self.server,
            credentials,
            change,
            credentials.require_current_root(&self.server),
            removing,
        )
        .await?;
        let mut members = self.members();
        // If this member was the one removed, it may stop before its own list shows that.
        members.retain(|member| member.id != id);
        Ok(MemberRemoveResponse {
            header: Some(self.server.header()),
            members,
        })
    }

    /// Promotes a learner to a voting member.
    ///
    /// Only the leader knows whether the learner is up to date. Other members ask the leader until
    /// it decides or the request times out.
    ///
    /// # Errors
    /// "Permission denied" unless the caller is root, "member not found", "can only promote a
    /// learner member" if it is a voter or is behind, "not enough started members", or a timeout.
    pub async fn promote(
        &self,
        credentials: &RequestCredentials,
        request: MemberPromoteRequest,
    ) -> Result<MemberPromoteResponse, Status> {
        let MemberPromoteRequest { id } = request;
        let change = || Change::of_member("member promote", id);
        let service = self.clone();
        let token = credentials.token().map(str::to_owned);
        let promoting = move |requester| async move {
            let limit = service.server.config.request_timeout();
            let promoted = service
                .server
                .clock
                .timeout(limit, service.promote_at_leader(id, requester, token))
                .await;
            promoted
                .unwrap_or(Err(ChangeError::Unavailable(Unavailable::Timeout)))
                .map_err(Status::from)
        };
        audited::run(
            &self.server,
            credentials,
            change,
            credentials.require_current_root(&self.server),
            promoting,
        )
        .await?;
        Ok(MemberPromoteResponse {
            header: Some(self.server.header()),
            members: self.members(),
        })
    }

    /// Makes a standby a voter, or a voter a standby.
    ///
    /// # Errors
    /// "Permission denied" unless the caller is root, and those of [`switch_member`].
    pub async fn switch(
        &self,
        credentials: &RequestCredentials,
        SwitchMemberRequest { member, votes }: SwitchMemberRequest,
    ) -> Result<SwitchMemberResponse, Status> {
        let name = if votes {
            "member switch to voter"
        } else {
            "member switch to standby"
        };
        let change = || Change::of_member(name, member);
        let server = self.server.clone();
        let switching = move |requester| async move {
            Ok(switch_member(&server, member, votes, Initiator::Client(requester)).await?)
        };
        let is_root = credentials.require_current_root(&self.server);
        audited::run(&self.server, credentials, change, is_root, switching).await?;
        Ok(SwitchMemberResponse {})
    }

    /// Promotes the learner here if this member leads, or else asks the leader. Repeats that until
    /// a leader has decided.
    async fn promote_at_leader(
        &self,
        id: u64,
        requester: Requester,
        token: Option<String>,
    ) -> Result<(), ChangeError> {
        if self
            .server
            .members()
            .iter()
            .any(|it| it.id == id && it.is_standby())
        {
            return Err(Refusal::from(SitesRefusal::StandbyPromoted).into());
        }
        loop {
            let initiator = Initiator::Client(requester.clone());
            match promote_member_here(&self.server, id, initiator).await {
                Err(ChangeError::NotLeader) => {}
                verdict => return verdict,
            }
            let promotion = Promotion {
                id,
                requester: Some(requester.clone()),
            };
            let promote = |leader| self.leader.promote_member(leader, promotion, token.clone());
            if let Some(answer) = self.server.call_leader(promote).await {
                match answer {
                    Ok(PromoteVerdict::Promoted) => {
                        // The member list in the response must contain the promotion.
                        self.server.linearizable().await?;
                        return Ok(());
                    }
                    Ok(PromoteVerdict::LearnerNotReady) => {
                        return Err(ChangeError::LearnerNotReady);
                    }
                    Ok(PromoteVerdict::MemberNotFound) => {
                        return Err(Refusal::MemberNotFound.into());
                    }
                    Ok(PromoteVerdict::MemberNotLearner) => {
                        return Err(Refusal::MemberNotLearner.into());
                    }
                    Ok(PromoteVerdict::NotEnoughStarted) => {
                        return Err(Refusal::NotEnoughStarted.into());
                    }
                    Ok(PromoteVerdict::NotLeader) => {}
                    Err(error) => {
                        tracing::debug!(
                            %error,
                            "the leader did not answer a promotion request; asking again"
                        );
                    }
                }
            }
            self.server.clock.sleep(PROMOTE_PAUSE).await;
        }
    }
}

/// Adds a member.
///
/// # Errors
/// "Permission denied" unless the caller is root, "given member URLs are invalid", "Peer URLs
/// already exists", "member ID already exist", "too many learner members", "not enough started
/// members", "unhealthy cluster", a rule for witnesses and standbys, or a timeout.
pub async fn add_as(
    server: &ServerHandle,
    credentials: &RequestCredentials,
    peer_urls: &[String],
    role: NewRole,
) -> Result<MemberAddResponse, Status> {
    let change = || Change::of("member add", peer_urls.join(","));
    let check = async { check_peer_urls(peer_urls).ok_or(ApiError::InvalidMemberUrls.into()) };
    let urls = audited::check(server, credentials, change, check).await?;
    let adder = server.clone();
    let adding = move |requester| async move {
        Ok(add_member(&adder, urls, role, Initiator::Client(requester)).await?)
    };
    let is_root = credentials.require_current_root(server);
    let member = audited::run(server, credentials, change, is_root, adding).await?;
    Ok(MemberAddResponse {
        header: Some(server.header()),
        member: Some(to_wire(member)),
        members: server.members().into_iter().map(to_wire).collect(),
    })
}

/// Removes the client URLs of learners, unless the caller needs them.
///
/// Programs such as Patroni use each URL of the list, and stay at a learner that refuses them. Only
/// in gRPC does an ordinary learner keep its URLs: there etcd's client skips learners, and installers
/// ask a learner for its progress.
fn hide_learner_urls(members: &mut [membership::Member], request: &MetadataMap) {
    let wanted = request.get(CLIENT_URLS).and_then(|it| it.to_str().ok());
    for learner in members.iter_mut().filter(|member| member.is_learner) {
        let is_hidden = match wanted {
            Some(ALL) => false,
            Some(VOTERS) => true,
            _ => learner.is_standby(),
        };
        if is_hidden {
            learner.client_urls.clear();
        }
    }
}

fn to_wire(member: membership::Member) -> Member {
    Member {
        id: member.id,
        name: member.name,
        peer_ur_ls: member.peer_urls,
        client_ur_ls: member.client_urls,
        is_learner: member.is_learner,
    }
}
