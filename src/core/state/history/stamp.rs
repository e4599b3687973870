//! The stamp: what a log entry says about its time and its client.

use quorate_proto::history::Requester;

/// Each name in a stamp is cut to this length.
pub const NAME_BYTES_MAX: usize = 128;

/// When a command was proposed, and for whom.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Stamp {
    /// The time of the cluster on the proposing member, in milliseconds since 1970. 0 if unknown.
    #[prost(uint64, tag = "1")]
    pub millis: u64,
    /// Empty for the commands of the members themselves.
    #[prost(message, required, tag = "2")]
    pub requester: Requester,
    /// Whether the client has said that the write takes back an earlier change.
    #[prost(bool, tag = "3")]
    pub is_undo: bool,
}

/// Returns a requester whose names are cut to [`NAME_BYTES_MAX`].
pub fn requester(user: &str, certificate: &str, host: &str) -> Requester {
    let cut = |name: &str| name[..name.floor_char_boundary(NAME_BYTES_MAX)].to_owned();
    Requester {
        user: cut(user),
        certificate: cut(certificate),
        address: cut(host),
    }
}
