//! Classifies failed requests, and explains refusals with a remedy.

use tonic::Code;

use super::{
    describe,
    plan::{Goal, Obstacle},
};
use crate::cmd::support::{
    client::RpcError,
    cluster::view::View,
    error::{CliError, Kind},
    rpc_error,
};

/// How to continue after a failed request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureKind {
    /// It may succeed later, or it may have taken effect: check the status again.
    Transient,
    /// The cluster has changed since its status was fetched: check the status once more.
    StaleView,
    /// Too few members are healthy for a change.
    Unhealthy,
    /// A retry will not help.
    Final,
}

const NOT_LEVEL: &str =
    "etcdserver: can only promote a learner member which is in sync with leader";
const URLS_TAKEN: &str = "etcdserver: Peer URLs already exists";
const UNHEALTHY: &str = "etcdserver: unhealthy cluster";
const NOT_STARTED: &str = "etcdserver: re-configuration failed due to not enough started members";
const TOO_MANY_LEARNERS: &str = "etcdserver: too many learner members in cluster";

/// Messages of transient failures. Lost connections are recognized by their codes.
const TRANSIENT: [&str; 9] = [
    NOT_LEVEL,
    "etcdserver: no leader",
    "etcdserver: not leader",
    "etcdserver: leader changed",
    "etcdserver: server stopped",
    "etcdserver: too many requests",
    "etcdserver: request timed out",
    "etcdserver: request timed out, possibly due to previous leader failure",
    "etcdserver: request timed out, possibly due to connection lost",
];

/// Messages that show that the cluster has changed.
const STALE_VIEW: [&str; 4] = [
    URLS_TAKEN,
    "etcdserver: member ID already exist",
    "etcdserver: member not found",
    "etcdserver: can only promote a learner member",
];

pub(crate) fn classify(error: &RpcError) -> FailureKind {
    let (RpcError::Status(status) | RpcError::Login(status)) = error else {
        return FailureKind::Transient;
    };
    let message = status.message();
    if TRANSIENT.contains(&message) || message == "etcdserver: rpc not supported for learner" {
        return FailureKind::Transient;
    }
    if STALE_VIEW.contains(&message) {
        return FailureKind::StaleView;
    }
    if message == UNHEALTHY || message == NOT_STARTED {
        return FailureKind::Unhealthy;
    }
    let lost = matches!(
        status.code(),
        Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled
    );
    if lost || rpc_error::is_connection_error(status) {
        FailureKind::Transient
    } else {
        FailureKind::Final
    }
}

/// Explains a refusal by a server, with a remedy.
pub(crate) fn explain_server_error(view: &View, goal: &Goal, error: RpcError) -> CliError {
    let message = match &error {
        RpcError::Status(status) | RpcError::Login(status) => status.message().to_owned(),
        _ => String::new(),
    };
    let cli = CliError::from(error);
    let unhealthy = describe::unhealthy(view);
    match message.as_str() {
        UNHEALTHY | NOT_STARTED if !unhealthy.is_empty() => {
            let adding = !matches!(goal, Goal::Remove { .. });
            let remedy = if adding {
                "bring it back, or remove it before another is added"
            } else {
                "bring it back first"
            };
            cli.hint(format!("Not healthy: {}; {remedy}", unhealthy.join(", ")))
        }
        TOO_MANY_LEARNERS => {
            let learners = view.members.iter().filter(|member| member.is_learner);
            let learners: Vec<String> = learners
                .map(|member| format!("{:x} at {}", member.id, member.peer_urls.join(",")))
                .collect();
            cli.hint(format!(
                "Promote or remove the existing learner first: {}",
                learners.join("; ")
            ))
        }
        _ => cli,
    }
}

/// Explains a refusal of the plan, with a remedy.
pub(crate) fn explain_obstacle(view: &View, refusal: &Obstacle) -> CliError {
    let cli = CliError::new(Kind::General, refusal.to_string());
    match refusal {
        Obstacle::QuorumLost { .. } => {
            let unhealthy = describe::unhealthy(view);
            let reason = if unhealthy.is_empty() { String::new() } else { format!("Not healthy: {}. ", unhealthy.join(", ")) };
            cli.hint(format!("{reason}Bring members back or add others first"))
        }
        Obstacle::LastVoter { .. } => cli.hint("Add another member first"),
        Obstacle::NameTaken { .. } => cli.hint("Choose another name for the new member"),
        Obstacle::OtherName { .. } => cli.hint("Check the peer URLs; each member has its own"),
        Obstacle::UrlTaken { .. } => cli.hint("Check the peer URLs, or remove that member first"),
        Obstacle::OtherLearner { .. } => cli.hint("Promote or remove the learner first, or use member remove and member add"),
        Obstacle::UnknownOld { new, .. } => cli.hint(format!(
            "Check the id or name. If it was removed before, continue with: quorate member add {} --peer-urls={} --wait",
            new.name,
            new.peer_urls.join(",")
        )),
    }
}

#[cfg(test)]
mod tests {
    use tonic::Status;

    use super::*;

    #[test]
    fn failures_are_classified() {
        let of = |status: Status| classify(&RpcError::Status(Box::new(status)));
        assert_eq!(
            of(Status::failed_precondition(NOT_LEVEL)),
            FailureKind::Transient
        );
        assert_eq!(
            of(Status::unavailable("connection reset")),
            FailureKind::Transient
        );
        assert_eq!(of(Status::unavailable(UNHEALTHY)), FailureKind::Unhealthy);
        assert_eq!(
            of(Status::failed_precondition(NOT_STARTED)),
            FailureKind::Unhealthy
        );
        assert_eq!(
            of(Status::failed_precondition(URLS_TAKEN)),
            FailureKind::StaleView
        );
        assert_eq!(
            of(Status::not_found("etcdserver: member not found")),
            FailureKind::StaleView
        );
        assert_eq!(
            of(Status::failed_precondition(TOO_MANY_LEARNERS)),
            FailureKind::Final
        );
        assert_eq!(
            of(Status::permission_denied("etcdserver: permission denied")),
            FailureKind::Final
        );
        assert_eq!(
            classify(&RpcError::Deadline {
                last: None,
                diagnosis: None
            }),
            FailureKind::Transient
        );
    }

    #[test]
    fn messages_are_known_to_rpc_error() {
        for message in
            TRANSIENT
                .iter()
                .chain(&STALE_VIEW)
                .chain(&[UNHEALTHY, NOT_STARTED, TOO_MANY_LEARNERS])
        {
            let status = Status::unknown(*message);
            assert_eq!(rpc_error::text(&status), *message);
        }
    }
}
