//! gRPC errors as text, the way etcd's tools print them.
//!
//! Errors that etcd's client library knows by name are printed as the bare message. All others are
//! printed with their code and description. Scripts match on both forms.

use tonic::{Code, Status};

/// Server messages that are printed without their code.
/// Source: etcd 3.7, `api/v3rpc/rpctypes/error.go`.
const KNOWN: [&str; 57] = [
    "etcdserver: key is not provided",
    "etcdserver: key not found",
    "etcdserver: value is provided",
    "etcdserver: lease is provided",
    TOO_MANY_OPS,
    "etcdserver: duplicate key given in txn request",
    "etcdserver: invalid sort option",
    REQUIRED_COMPACTED,
    REQUIRED_FUTURE,
    "etcdserver: mvcc: database space exceeded",
    LEASE_NOT_FOUND,
    "etcdserver: lease already exists",
    "etcdserver: too large lease TTL",
    "etcdserver: member ID already exist",
    "etcdserver: Peer URLs already exists",
    "etcdserver: re-configuration failed due to not enough started members",
    "etcdserver: given member URLs are invalid",
    "etcdserver: member not found",
    "etcdserver: can only promote a learner member",
    "etcdserver: can only promote a learner member which is in sync with leader",
    "etcdserver: too many learner members in cluster",
    "etcdserver: cluster ID mismatch",
    REQUEST_TOO_LARGE,
    "etcdserver: too many requests",
    "etcdserver: root user does not exist",
    "etcdserver: root user does not have root role",
    "etcdserver: user name already exists",
    "etcdserver: user name is empty",
    "etcdserver: user name not found",
    "etcdserver: role name already exists",
    "etcdserver: role name not found",
    "etcdserver: role name is empty",
    "etcdserver: authentication failed, invalid user ID or password",
    "etcdserver: permission denied",
    "etcdserver: role is not granted to the user",
    "etcdserver: permission is not granted to the role",
    "etcdserver: authentication is not enabled",
    "etcdserver: invalid auth token",
    "etcdserver: invalid auth management",
    "etcdserver: revision of auth store is old",
    NO_LEADER,
    "etcdserver: not leader",
    "etcdserver: leader changed",
    "etcdserver: not capable",
    "etcdserver: server stopped",
    "etcdserver: request timed out",
    "etcdserver: request timed out, possibly due to previous leader failure",
    "etcdserver: request timed out, possibly due to connection lost",
    "etcdserver: unhealthy cluster",
    "etcdserver: corrupt cluster",
    "etcdserver: rpc not supported for learner",
    "etcdserver: bad leader transferee",
    "etcdserver: wrong downgrade target version format",
    "etcdserver: invalid downgrade target version",
    "etcdserver: cluster version not found during downgrade",
    "etcdserver: cluster has a downgrade job in progress",
    "etcdserver: no inflight downgrade job",
];

/// A watch or read below the compact revision.
pub const REQUIRED_COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";
/// A watch or read above the current revision.
pub const REQUIRED_FUTURE: &str = "etcdserver: mvcc: required revision is a future revision";
/// The member has no leader.
pub const NO_LEADER: &str = "etcdserver: no leader";
/// The lease does not exist, or no longer.
pub const LEASE_NOT_FOUND: &str = "etcdserver: requested lease not found";
const TOO_MANY_OPS: &str = "etcdserver: too many operations in txn request";
const REQUEST_TOO_LARGE: &str = "etcdserver: request is too large";

/// Whether a server or a proxy has refused a request for its bytes or its number of operations.
pub fn is_too_large(status: &Status) -> bool {
    let text = status.message();
    // "grpc: trying to send" is about a response, so that request was applied.
    matches!(text, TOO_MANY_OPS | REQUEST_TOO_LARGE)
        || text.starts_with("grpc: received message larger than max")
        || text.starts_with("trying to send message larger than max")
}

/// The text printed after `Error: `.
pub fn text(status: &Status) -> String {
    if KNOWN.contains(&status.message()) {
        return status.message().to_owned();
    }
    let message =
        lost_connection(status).map(|cause| format!("error reading from server: {cause}"));
    format!(
        "rpc error: code = {} desc = {}",
        code_name(code(status)),
        message.as_deref().unwrap_or(status.message())
    )
}

/// The status code that gRPC clients in Go report. tonic has none for lost connections.
pub fn code(status: &Status) -> Code {
    if lost_connection(status).is_some() {
        Code::Unavailable
    } else {
        status.code()
    }
}

/// The cause of a lost connection, if that is why the request failed. tonic's own message does not
/// name it.
fn lost_connection(status: &Status) -> Option<String> {
    let mut cause = std::error::Error::source(status);
    while let Some(error) = cause {
        if let Some(error) = error.downcast_ref::<std::io::Error>() {
            return Some(error.to_string());
        }
        if let Some(error) = error.downcast_ref::<h2::Error>() {
            if let Some(error) = error.get_io() {
                return Some(error.to_string());
            }
            // The HTTP/2 library closes the connection if it cannot parse the first bytes.
            let is_other_protocol = error.is_go_away() && error.is_library();
            return is_other_protocol.then(|| {
                format!(
                    "{error}: the response is not HTTP/2; the server may require TLS (https://)"
                )
            });
        }
        cause = error.source();
    }
    None
}

/// Whether the status was created on this side after a connection failure, not sent by a server.
pub fn is_connection_error(status: &Status) -> bool {
    std::error::Error::source(status).is_some()
}

/// Whether the connection is lost, or the member cannot serve requests at present.
pub fn is_unavailable(status: &Status) -> bool {
    is_connection_error(status) || status.code() == Code::Unavailable
}

/// Whether the client, the server or a proxy has stopped waiting.
pub(crate) fn is_timeout(status: &Status) -> bool {
    matches!(status.code(), Code::DeadlineExceeded | Code::Cancelled)
}

/// Whether the same request would be refused again.
pub fn is_permanent(status: &Status) -> bool {
    let has_permanent_code = matches!(
        status.code(),
        Code::FailedPrecondition
            | Code::InvalidArgument
            | Code::PermissionDenied
            | Code::Unauthenticated
            | Code::Unimplemented
    );
    has_permanent_code || is_from_learner(status)
}

/// Whether a learner has refused a request that only voters serve. The code of that error varies.
pub(crate) fn is_from_learner(status: &Status) -> bool {
    status.message() == "etcdserver: rpc not supported for learner"
}

/// Whether the server has certainly not processed the request.
///
/// - The request was never sent: the connection was closed before, or no new one could be made.
/// - The server closed the connection with a GOAWAY without an error. Such a frame names the last
///   request that was processed, and this one came later. Source: RFC 9113, section 6.8.
/// - The server reset the stream with `REFUSED_STREAM`. Source: RFC 9113, section 8.7.
pub fn was_not_processed(status: &Status) -> bool {
    let mut cause = std::error::Error::source(status);
    while let Some(error) = cause {
        if error.is::<tonic::ConnectError>()
            || error
                .downcast_ref::<hyper::Error>()
                .is_some_and(hyper::Error::is_canceled)
        {
            return true;
        }
        if let Some(error) = error.downcast_ref::<h2::Error>() {
            let unprocessed = if error.is_go_away() {
                h2::Reason::NO_ERROR
            } else {
                h2::Reason::REFUSED_STREAM
            };
            return error.is_remote() && error.reason() == Some(unprocessed);
        }
        cause = error.source();
    }
    false
}

/// The name of the code in Go's gRPC library.
fn code_name(code: Code) -> &'static str {
    match code {
        Code::Ok => "OK",
        Code::Cancelled => "Canceled",
        Code::Unknown => "Unknown",
        Code::InvalidArgument => "InvalidArgument",
        Code::DeadlineExceeded => "DeadlineExceeded",
        Code::NotFound => "NotFound",
        Code::AlreadyExists => "AlreadyExists",
        Code::PermissionDenied => "PermissionDenied",
        Code::ResourceExhausted => "ResourceExhausted",
        Code::FailedPrecondition => "FailedPrecondition",
        Code::Aborted => "Aborted",
        Code::OutOfRange => "OutOfRange",
        Code::Unimplemented => "Unimplemented",
        Code::Internal => "Internal",
        Code::Unavailable => "Unavailable",
        Code::DataLoss => "DataLoss",
        Code::Unauthenticated => "Unauthenticated",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_messages_are_printed_without_code() {
        let known = Status::failed_precondition("etcdserver: bad leader transferee");
        assert_eq!(text(&known), "etcdserver: bad leader transferee");
        let other = Status::invalid_argument("etcdserver: permission not given");
        assert_eq!(
            text(&other),
            "rpc error: code = InvalidArgument desc = etcdserver: permission not given"
        );
        assert_eq!(
            text(&Status::cancelled("x")),
            "rpc error: code = Canceled desc = x"
        );
    }

    #[test]
    fn lost_connection_is_unavailable_with_its_cause() {
        let cause = std::io::Error::new(
            std::io::ErrorKind::InvalidData,
            "remote error: tls: certificate required",
        );
        let lost = Status::from_error(Box::new(cause));
        assert_eq!(code(&lost), Code::Unavailable);
        let expected = "rpc error: code = Unavailable desc = error reading from server: \
                        remote error: tls: certificate required";
        assert_eq!(text(&lost), expected);
        assert_eq!(code(&Status::internal("from the server")), Code::Internal);
    }
}
