//! Errors of the Lock and Election services.

use tonic::{Code, Status};

/// An error of the queue itself. All texts but one are those of etcd 3.7.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CoordinationError {
    /// The key was deleted while the call waited for a lock.
    LockSessionExpired,
    /// The key was deleted while the call waited for an election. etcd would report this candidate
    /// as the leader.
    ElectionSessionExpired,
    /// The given key and revision are not those of a candidate.
    NotLeader,
    NoLeader,
    MissingLeader,
    /// The watcher for the deletion of an earlier key was refused.
    LostWatcher,
    /// The keys can no longer be read or watched. As in etcd, the client gets no reason.
    ObserveClosed,
}

impl CoordinationError {
    pub const fn text(self) -> &'static str {
        match self {
            Self::LockSessionExpired => "mutex: session is expired",
            Self::ElectionSessionExpired => "election: session is expired",
            Self::NotLeader => "election: not leader",
            Self::NoLeader => "election: no leader",
            Self::MissingLeader => "\"leader\" field must be provided",
            Self::LostWatcher => "lost watcher waiting for delete",
            Self::ObserveClosed => "EOF",
        }
    }
}

impl From<CoordinationError> for Status {
    fn from(refusal: CoordinationError) -> Self {
        Self::unknown(refusal.text())
    }
}

/// Converts an error of the store.
///
/// As in etcd, the text stays and the code becomes `Unknown`. Faults of this member keep their
/// code, and so do temporary errors such as a change of leader, so that clients can retry. etcd
/// changes the latter too.
pub(crate) fn relayed(status: &Status) -> Status {
    let is_refusal =
        status.message().starts_with("etcdserver: ") && status.code() != Code::Unavailable;
    let code = if is_refusal {
        Code::Unknown
    } else {
        status.code()
    };
    Status::new(code, status.message())
}

#[cfg(test)]
mod tests {
    use quorate_server::api_error::ApiError;

    use super::*;

    #[test]
    fn refusals_of_the_store_lose_their_code_and_faults_keep_it() {
        let refused = relayed(&Status::not_found("etcdserver: requested lease not found"));
        assert_eq!(
            (refused.code(), refused.message()),
            (Code::Unknown, "etcdserver: requested lease not found")
        );
        assert_eq!(
            relayed(&Status::data_loss("quorate: a row is damaged")).code(),
            Code::DataLoss
        );
        for passes in [
            ApiError::Stopped,
            ApiError::LeaderChanged,
            ApiError::TimeoutLeaderFail,
        ] {
            assert_eq!(relayed(&passes.into()).code(), Code::Unavailable);
        }
        assert_eq!(
            Status::from(CoordinationError::NoLeader).code(),
            Code::Unknown
        );
    }
}
