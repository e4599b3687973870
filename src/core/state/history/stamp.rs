//! The stamp: what a log entry says about its time and its client.

use bytes::Bytes;
use prost::{
    DecodeError, Message,
    encoding::{WireType, encode_key, encode_varint},
};
use quorate_proto::history::Requester;

/// Each name in a stamp is cut to this length.
pub const NAME_BYTES_MAX: usize = 128;

/// When a command was proposed, and for whom.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Stamp {
    /// The time of the cluster on the proposing member, in milliseconds since 1970. 0 if unknown.
    #[prost(uint64, tag = "1")]
    pub millis: u64,
    /// An encoded [`Requester`], as the origins store it. Only an event needs it decoded. Empty for
    /// the commands of the members themselves.
    #[prost(bytes = "bytes", tag = "2")]
    pub requester: Bytes,
    /// Whether the client has said that the write takes back an earlier change.
    #[prost(bool, tag = "3")]
    pub is_undo: bool,
}

impl Stamp {
    pub(crate) fn decode_requester(&self) -> Result<Requester, DecodeError> {
        Requester::decode(&self.requester[..])
    }
}

/// Returns a requester whose names are cut to [`NAME_BYTES_MAX`].
pub fn requester(user: &str, certificate: &str, host: &str) -> Requester {
    Requester {
        user: cut(user).to_owned(),
        certificate: cut(certificate).to_owned(),
        address: cut(host).to_owned(),
    }
}

/// Returns the encoding of [`requester`], without building it first.
pub fn encoded_requester(user: &str, certificate: &str, host: &str) -> Bytes {
    let fields = [(1, cut(user)), (2, cut(certificate)), (3, cut(host))];
    let given = || fields.iter().filter(|(_, name)| !name.is_empty());
    let length = |name: &str| 1 + prost::length_delimiter_len(name.len()) + name.len();
    let mut out = Vec::with_capacity(given().map(|(_, name)| length(name)).sum());
    for (tag, name) in given() {
        encode_key(*tag, WireType::LengthDelimited, &mut out);
        encode_varint(name.len() as u64, &mut out);
        out.extend_from_slice(name.as_bytes());
    }
    out.into()
}

fn cut(name: &str) -> &str {
    &name[..name.floor_char_boundary(NAME_BYTES_MAX)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_of_a_requester_agree() {
        let long = "é".repeat(NAME_BYTES_MAX);
        for (user, certificate, host) in [("", "", ""), ("ann", "", "::1"), (&long, "node", "")] {
            assert_eq!(
                encoded_requester(user, certificate, host),
                requester(user, certificate, host).encode_to_vec()
            );
        }
    }
}
