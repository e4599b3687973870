//! Maps all errors to gRPC codes and texts. Both are identical to etcd's, since clients compare
//! them.

use quorate_state::{
    apply::Reply,
    mvcc::RevisionRefusal,
    refusal::{AuthRefusal, MemoryRefusal, QuotaRefusal, Refusal, SitesRefusal},
};
use quorate_storage::backend::BackendError;
use tonic::{Code, Status};

use crate::{ChangeError, ServerHandle, Unavailable, login::LoginError};

/// The first words of each error for a write that exceeds a prefix quota.
pub const PREFIX_QUOTA_EXCEEDED: &str = "quorate: prefix quota exceeded";

/// Declares the errors, each with its gRPC code and its text.
macro_rules! errors {
    ($($name:ident: $code:ident, $text:literal;)*) => {
        /// An error that clients can receive.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ApiError {
            $($name,)*
            Quota(QuotaRefusal),
            Memory(MemoryRefusal),
            Sites(SitesRefusal),
        }

        impl ApiError {
            /// All errors that have no details.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// Returns the gRPC code and text.
            pub const fn code_and_text(self) -> (Code, &'static str) {
                match self {
                    $(Self::$name => (Code::$code, $text),)*
                    Self::Quota(refusal) => quota_code_and_text(refusal),
                    Self::Memory(refusal) => (Code::ResourceExhausted, memory_text(refusal)),
                    Self::Sites(refusal) => (Code::FailedPrecondition, sites_text(refusal)),
                }
            }
        }
    };
}

errors! {
    EmptyKey: InvalidArgument, "etcdserver: key is not provided";
    KeyNotFound: InvalidArgument, "etcdserver: key not found";
    ValueProvided: InvalidArgument, "etcdserver: value is provided";
    LeaseProvided: InvalidArgument, "etcdserver: lease is provided";
    TooManyOps: InvalidArgument, "etcdserver: too many operations in txn request";
    DuplicateKey: InvalidArgument, "etcdserver: duplicate key given in txn request";
    InvalidSortOption: InvalidArgument, "etcdserver: invalid sort option";
    InvalidClientApiVersion: InvalidArgument, "etcdserver: invalid client api version";
    Compacted: OutOfRange, "etcdserver: mvcc: required revision has been compacted";
    FutureRevision: OutOfRange, "etcdserver: mvcc: required revision is a future revision";
    NoSpace: ResourceExhausted, "etcdserver: mvcc: database space exceeded";
    LeaseNotFound: NotFound, "etcdserver: requested lease not found";
    LeaseExists: FailedPrecondition, "etcdserver: lease already exists";
    LeaseTtlTooLarge: OutOfRange, "etcdserver: too large lease TTL";
    MemberNotFound: NotFound, "etcdserver: member not found";
    PeerUrlExists: FailedPrecondition, "etcdserver: Peer URLs already exists";
    MemberExists: FailedPrecondition, "etcdserver: member ID already exist";
    MemberNotLearner: FailedPrecondition, "etcdserver: can only promote a learner member";
    LearnerNotReady: FailedPrecondition,
        "etcdserver: can only promote a learner member which is in sync with leader";
    TooManyLearners: FailedPrecondition, "etcdserver: too many learner members in cluster";
    NotEnoughStarted: Unknown,
        "etcdserver: re-configuration failed due to not enough started members";
    Unhealthy: Unavailable, "etcdserver: unhealthy cluster";
    NotForLearner: FailedPrecondition, "etcdserver: rpc not supported for learner";
    RequestTooLarge: InvalidArgument, "etcdserver: request is too large";
    TooManyKeys: ResourceExhausted,
        "quorate: the transaction is refused: its ranges have too many keys; request fewer \
         at a time";
    TooManyRequests: Unknown, "etcdserver: too many requests";
    NoLeader: Unavailable, "etcdserver: no leader";
    NotLeader: FailedPrecondition, "etcdserver: not leader";
    // Go's client repeats even a write after this code, so it must have had no effect.
    // Source: etcd 3.7, `client/v3/retry_interceptor.go`.
    NotProposed: DeadlineExceeded, "context deadline exceeded";
    Withdrawn: DeadlineExceeded, "etcdserver: no leader";
    ClientGone: Cancelled, "context canceled";
    LeaderChanged: Unavailable, "etcdserver: leader changed";
    Stopped: Unavailable, "etcdserver: server stopped";
    // etcd returns "server stopped" here too. Its clients cannot tell whether a write was
    // applied.
    StoppedInProgress: Unavailable, "etcdserver: server stopped, the request may have been applied";
    Timeout: Unavailable, "etcdserver: request timed out";
    TimeoutLeaderFail: Unavailable,
        "etcdserver: request timed out, possibly due to previous leader failure";
    TimeoutConnectionLost: Unavailable,
        "etcdserver: request timed out, possibly due to connection lost";
    Corrupt: DataLoss, "etcdserver: corrupt cluster";
    BadLeaderTransferee: FailedPrecondition, "etcdserver: bad leader transferee";
    TimeoutLeaderTransfer: Unknown, "etcdserver: request timed out, leader transfer took too long";
    InvalidMemberUrls: InvalidArgument, "etcdserver: given member URLs are invalid";
    UnknownAlarmAction: InvalidArgument, "etcdserver: unknown alarm action";
    DowngradeVersionFormat: InvalidArgument, "etcdserver: wrong downgrade target version format";
    DowngradeTarget: InvalidArgument, "etcdserver: invalid downgrade target version";
    UnknownDowngradeAction: Unknown, "etcdserver: unknown method";
    RangeStreamSort: Unimplemented, "RangeStream does not support custom sort orders";
    RangeStreamFilter: Unimplemented, "RangeStream does not support revision filters";
    AuthUserEmpty: InvalidArgument, "etcdserver: user name is empty";
    UserExists: FailedPrecondition, "etcdserver: user name already exists";
    UserNotFound: FailedPrecondition, "etcdserver: user name not found";
    RoleEmpty: InvalidArgument, "etcdserver: role name is empty";
    RoleExists: FailedPrecondition, "etcdserver: role name already exists";
    RoleNotFound: FailedPrecondition, "etcdserver: role name not found";
    RoleNotGranted: FailedPrecondition, "etcdserver: role is not granted to the user";
    PermissionNotGranted: FailedPrecondition, "etcdserver: permission is not granted to the role";
    PermissionNotGiven: InvalidArgument, "etcdserver: permission not given";
    PermissionDenied: PermissionDenied, "etcdserver: permission denied";
    AuthOldRevision: InvalidArgument, "etcdserver: revision of auth store is old";
    InvalidAuthManagement: InvalidArgument, "etcdserver: invalid auth management";
    RootUserNotExist: FailedPrecondition, "etcdserver: root user does not exist";
    RootRoleNotExist: FailedPrecondition, "etcdserver: root user does not have root role";
    AuthNotEnabled: FailedPrecondition, "etcdserver: authentication is not enabled";
    AuthFailed: InvalidArgument, "etcdserver: authentication failed, invalid user ID or password";
    NoPasswordUser: Unknown, "auth: authentication failed, password was given for no password user";
    InvalidAuthToken: Unauthenticated, "etcdserver: invalid auth token";
    VerifyOnlyKey: Unknown, "auth: token signing attempted with verify-only key";
    PasswordTooLong: Unknown, "bcrypt: password length exceeds 72 bytes";
    DowngradeInProgress: FailedPrecondition, "etcdserver: cluster has a downgrade job in progress";
    TooManyDamaged: FailedPrecondition,
        "quorate: a repair needs a quorum of healthy voters besides the repaired member; \
         run `quorate doctor`, and bring the others back first";
    SharedTtl: FailedPrecondition,
        "quorate: a key and a directory have the same path, and only one can have a \
         TTL; delete or rename one of them";
    EtcdMode: FailedPrecondition,
        "quorate: etcd lacks this feature, and the cluster can still go back to etcd; \
         `quorate migrate finish` ends that";
    UpgradeNotFinished: FailedPrecondition,
        "quorate: the upgrade is not finished, and the previous release lacks this feature; \
         run `quorate upgrade finish` when all members run this release";
}

impl From<ApiError> for Status {
    fn from(error: ApiError) -> Self {
        let (code, text) = error.code_and_text();
        Self::new(code, text)
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Compacted => Self::Compacted,
            Refusal::FutureRevision => Self::FutureRevision,
            Refusal::KeyNotFound => Self::KeyNotFound,
            Refusal::LeaseNotFound => Self::LeaseNotFound,
            Refusal::LeaseExists => Self::LeaseExists,
            Refusal::StaleTerm => Self::LeaderChanged,
            Refusal::NoSpace => Self::NoSpace,
            Refusal::Corrupt => Self::Corrupt,
            Refusal::MemberNotFound => Self::MemberNotFound,
            Refusal::PeerUrlExists => Self::PeerUrlExists,
            Refusal::MemberExists => Self::MemberExists,
            Refusal::MemberNotLearner => Self::MemberNotLearner,
            Refusal::TooManyLearners => Self::TooManyLearners,
            Refusal::NotEnoughStarted => Self::NotEnoughStarted,
            Refusal::Quota(refusal) => Self::Quota(refusal),
            Refusal::Memory(refusal) => Self::Memory(refusal),
            Refusal::Sites(refusal) => Self::Sites(refusal),
            Refusal::TooManyDamaged => Self::TooManyDamaged,
            Refusal::SharedTtl => Self::SharedTtl,
            Refusal::EtcdMode => Self::EtcdMode,
            Refusal::UpgradeNotFinished => Self::UpgradeNotFinished,
            Refusal::LeaseTtlTooLarge => Self::LeaseTtlTooLarge,
            Refusal::Auth(refusal) => refusal.into(),
        }
    }
}

impl From<RevisionRefusal> for ApiError {
    fn from(refusal: RevisionRefusal) -> Self {
        Refusal::from(refusal).into()
    }
}

const fn memory_text(refusal: MemoryRefusal) -> &'static str {
    match refusal {
        MemoryRefusal::Delete => {
            "quorate: a member has too little memory to delete all these keys at once; \
             nothing was changed. Delete the range in parts, or give all members more memory"
        }
        MemoryRefusal::KeysOfLease => {
            "quorate: a member has too little memory for more keys with this lease; use \
             several leases, or give all members more memory"
        }
        MemoryRefusal::KeysOfAllLeases => {
            "quorate: a member has too little memory for more keys with leases; delete some \
             of them, or give all members more memory"
        }
        MemoryRefusal::Leases => {
            "quorate: a member has too little memory for more leases and their keys; revoke \
             those that are not needed, or give all members more memory"
        }
        MemoryRefusal::TreeRecords => {
            "quorate: a member has too little memory for more directories and TTLs of the v2 API; \
             delete some of them, then compact, or give all members more memory"
        }
    }
}

const fn sites_text(refusal: SitesRefusal) -> &'static str {
    match refusal {
        SitesRefusal::OldFormat => {
            "quorate: this needs a format of the cluster, which the leader sets when all members \
             run this release and are connected; first replace or remove a member that is down"
        }
        SitesRefusal::TooFewFullVoters => {
            "quorate: a witness needs two full voters; add one first, or remove the witness"
        }
        SitesRefusal::SecondWitness => {
            "quorate: the cluster already has a witness; use `quorate member replace`"
        }
        SitesRefusal::StandbyPromoted => {
            "quorate: a standby is never promoted; use `quorate member switch`, or if its cluster \
             is lost, `quorate recover in-place`"
        }
        SitesRefusal::CannotSwitch => {
            "quorate: only a standby can be switched to a voter, and only a full voter to a standby"
        }
        SitesRefusal::CannotLead => {
            "quorate: a preferred leader must be the name of a full member; see `quorate member \
             list`"
        }
    }
}

const fn quota_code_and_text(refusal: QuotaRefusal) -> (Code, &'static str) {
    match refusal {
        QuotaRefusal::TooManyKeys => (
            Code::ResourceExhausted,
            "quorate: prefix quota exceeded: too many keys; see `quorate quota list`",
        ),
        QuotaRefusal::TooManyBytes => (
            Code::ResourceExhausted,
            "quorate: prefix quota exceeded: too many bytes; see `quorate quota list`",
        ),
        QuotaRefusal::BelowUsage => (
            Code::FailedPrecondition,
            "quorate: the prefix uses more than this quota; see `quorate du PREFIX`",
        ),
        QuotaRefusal::NotFound => (
            Code::NotFound,
            "quorate: this prefix has no quota; see `quorate quota list`",
        ),
        QuotaRefusal::Invalid => (
            Code::InvalidArgument,
            "quorate: there can be 256 quotas, each for a prefix of 1 to 256 bytes",
        ),
        QuotaRefusal::NoRate => (
            Code::NotFound,
            "quorate: this user has no quota; see `quorate quota list`",
        ),
        QuotaRefusal::InvalidRate => (
            Code::InvalidArgument,
            "quorate: 10000 users can have a rate, each with a name of 1 to 256 bytes and no other \
             limit",
        ),
    }
}

impl From<AuthRefusal> for ApiError {
    fn from(refusal: AuthRefusal) -> Self {
        match refusal {
            AuthRefusal::UserEmpty => Self::AuthUserEmpty,
            AuthRefusal::UserExists => Self::UserExists,
            AuthRefusal::UserNotFound => Self::UserNotFound,
            AuthRefusal::RoleEmpty => Self::RoleEmpty,
            AuthRefusal::RoleExists => Self::RoleExists,
            AuthRefusal::RoleNotFound => Self::RoleNotFound,
            AuthRefusal::RoleNotGranted => Self::RoleNotGranted,
            AuthRefusal::PermissionNotGranted => Self::PermissionNotGranted,
            AuthRefusal::PermissionNotGiven => Self::PermissionNotGiven,
            AuthRefusal::PermissionDenied => Self::PermissionDenied,
            AuthRefusal::OldRevision => Self::AuthOldRevision,
            AuthRefusal::InvalidManagement => Self::InvalidAuthManagement,
            AuthRefusal::RootUserNotExist => Self::RootUserNotExist,
            AuthRefusal::RootRoleNotExist => Self::RootRoleNotExist,
            AuthRefusal::NotEnabled => Self::AuthNotEnabled,
            AuthRefusal::AuthFailed => Self::AuthFailed,
            AuthRefusal::NoPasswordUser => Self::NoPasswordUser,
        }
    }
}

impl From<LoginError> for Status {
    fn from(error: LoginError) -> Self {
        match error {
            LoginError::Refused(refusal) => ApiError::from(refusal).into(),
            LoginError::Unavailable(error) => error.into(),
            LoginError::InvalidToken => ApiError::InvalidAuthToken.into(),
            LoginError::VerifyOnly => ApiError::VerifyOnlyKey.into(),
            LoginError::PasswordTooLong => ApiError::PasswordTooLong.into(),
            LoginError::Internal(text) => Self::internal(format!("quorate: {text}")),
        }
    }
}

impl From<ChangeError> for Status {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Refused(refusal) => ApiError::from(refusal).into(),
            ChangeError::Unavailable(error) => error.into(),
            ChangeError::Unhealthy => ApiError::Unhealthy.into(),
            ChangeError::LearnerNotReady => ApiError::LearnerNotReady.into(),
            ChangeError::ListOutgrown(_) => Self::failed_precondition(format!("quorate: {error}")),
            ChangeError::NotLeader => {
                Self::new(Code::Unavailable, ApiError::NotLeader.code_and_text().1)
            }
        }
    }
}

impl From<Unavailable> for Status {
    fn from(error: Unavailable) -> Self {
        ApiError::from(error).into()
    }
}

impl From<Unavailable> for ApiError {
    fn from(error: Unavailable) -> Self {
        match error {
            Unavailable::TooLarge => Self::RequestTooLarge,
            Unavailable::TooManyKeys => Self::TooManyKeys,
            Unavailable::TooManyRequests => Self::TooManyRequests,
            Unavailable::LeaderChanged => Self::LeaderChanged,
            Unavailable::NoLeader => Self::NoLeader,
            Unavailable::NotProposed => Self::NotProposed,
            Unavailable::Withdrawn => Self::Withdrawn,
            Unavailable::ClientGone => Self::ClientGone,
            Unavailable::Stopped => Self::Stopped,
            Unavailable::StoppedInProgress => Self::StoppedInProgress,
            Unavailable::Timeout => Self::Timeout,
            Unavailable::TimeoutLeaderFail => Self::TimeoutLeaderFail,
        }
    }
}

/// Converts both errors of a read: a fault as [`read_fault`] does, and a refusal to etcd's error.
///
/// # Errors
/// `DataLoss` for a fault (the outer error of `read`), or the status of the refusal (the inner
/// one).
pub fn read_result<T>(
    server: &ServerHandle,
    read: Result<Result<T, impl Into<ApiError>>, BackendError>,
) -> Result<T, Status> {
    match read {
        Ok(Ok(result)) => Ok(result),
        Ok(Err(refusal)) => {
            let error: ApiError = refusal.into();
            Err(error.into())
        }
        Err(fault) => Err(read_fault(server, fault)),
    }
}

/// Reports a failed read of the backend. If the data is damaged, this member stops.
pub fn read_fault(server: &ServerHandle, error: BackendError) -> Status {
    tracing::error!(%error, "read failed");
    let status = Status::data_loss(format!("quorate: {error}"));
    if error.is_damage() {
        (server.on_fault)(error.to_string());
    }
    status
}

/// The error for a reply that does not belong to the command. This would be a bug in this program.
pub fn unexpected_reply(reply: &Reply) -> Status {
    Status::internal(format!("quorate: unexpected reply {reply:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_error_has_its_own_code_or_text() {
        let all = ApiError::ALL.iter().map(|error| error.code_and_text());
        let distinct: std::collections::HashSet<_> = all.collect();
        assert_eq!(distinct.len(), ApiError::ALL.len());
    }
}
