//! Proposals: a command with its id and its user, as the data of a log entry.

use std::ops::RangeInclusive;

use bytes::{Buf, Bytes};
use prost::{
    DecodeError, Message,
    encoding::{
        DecodeContext, WireType, decode_key, decode_varint, encode_key, encode_varint,
        encoded_len_varint, key_len, message, skip_field, uint32,
    },
};
use quorate_proto::{etcdserverpb::RequestHeader, nested_txn::encode_txn};

use super::{command::Command, memory_limit::MemoryLimit, v2_request::V2Request};
use crate::{auth::Author, history::Stamp};

const TAG_HEADER: u32 = 100;
/// A field that etcd does not have. It is left out if there is no limit.
const TAG_MEMORY_LIMIT: u32 = 20_013;
/// Another such field. It is left out until the cluster has its feature.
const TAG_STAMP: u32 = 20_014;
/// The tags of the commands that grant, revoke and expire a lease.
const TAGS_OF_LEASES: [u32; 3] = [8, 9, 20_002];
/// The tags of the commands of etcd's Auth service.
const TAGS_OF_USERS: RangeInclusive<u32> = 1000..=1204;

/// A replicated command with its origin.
#[derive(Clone, Debug, PartialEq)]
pub struct Proposal {
    /// Identifies the waiting request on the proposing member. Unique among pending proposals.
    pub id: u64,
    /// The user, as authenticated by the proposing member. Empty while authentication is disabled,
    /// and for commands of the members themselves.
    pub author: Author,
    pub command: Command,
    /// The limit of the proposing member.
    pub memory_limit: MemoryLimit,
    /// `None` until the cluster has [`Feature::History`](crate::membership::Feature::History).
    pub origin: Option<Stamp>,
}

impl Proposal {
    /// Creates a proposal without a user, a limit and a stamp.
    pub fn new(id: u64, command: Command) -> Self {
        Self {
            id,
            author: Author::default(),
            command,
            memory_limit: MemoryLimit::NONE,
            origin: None,
        }
    }

    /// Encodes a proposal for the log, in one allocation.
    pub fn encode(&self) -> Bytes {
        let stamp = self.origin.as_ref();
        Self::prepare(self.author.clone(), &self.command, self.memory_limit, stamp)(self.id)
    }

    /// Encodes a proposal whose id is not known yet. The result adds the id, without copying the
    /// command.
    pub fn prepare(
        author: Author,
        command: &Command,
        memory_limit: MemoryLimit,
        stamp: Option<&Stamp>,
    ) -> impl FnOnce(u64) -> Bytes + use<> {
        let framed = |tag, len: usize| key_len(tag) + encoded_len_varint(len as u64) + len;
        let mut header = RequestHeader {
            id: u64::MAX,
            username: author.user,
            auth_revision: author.revision,
        };
        // The buffer begins with space for the longest header. The real one is later written to the
        // end of that space, and the rest is cut off.
        let header_max = framed(TAG_HEADER, Message::encoded_len(&header));
        let body_len = command.body_len();
        let mut out = Vec::with_capacity(
            header_max + framed(command.tag(), body_len) + Self::extension_len(memory_limit, stamp),
        );
        out.resize(header_max, 0);
        encode_key(command.tag(), WireType::LengthDelimited, &mut out);
        encode_varint(body_len as u64, &mut out);
        match command {
            Command::Txn(txn) => encode_txn(txn, &mut out),
            _ => command.body().encode_to(&mut out),
        }
        if memory_limit != MemoryLimit::NONE {
            uint32::encode(TAG_MEMORY_LIMIT, &memory_limit.mebibytes, &mut out);
        }
        if let Some(stamp) = stamp {
            message::encode(TAG_STAMP, stamp, &mut out);
        }
        move |id| {
            header.id = id;
            let unused = header_max - framed(TAG_HEADER, Message::encoded_len(&header));
            let mut place = &mut out[unused..header_max];
            message::encode(TAG_HEADER, &header, &mut place);
            let mut out = Bytes::from(out);
            out.advance(unused);
            out
        }
    }

    /// Returns the bytes of the fields that etcd does not have.
    pub fn extension_len(memory_limit: MemoryLimit, stamp: Option<&Stamp>) -> usize {
        let of_limit = if memory_limit == MemoryLimit::NONE {
            0
        } else {
            uint32::encoded_len(TAG_MEMORY_LIMIT, &memory_limit.mebibytes)
        };
        of_limit + stamp.map_or(0, |stamp| message::encoded_len(TAG_STAMP, stamp))
    }

    /// Returns the id of an encoded proposal without decoding the rest. `None` if the bytes do not
    /// begin with one.
    pub fn id_of(mut bytes: &[u8]) -> Option<u64> {
        let header = (TAG_HEADER, WireType::LengthDelimited);
        if decode_key(&mut bytes).ok()? != header || decode_varint(&mut bytes).ok()? == 0 {
            return None;
        }
        // The id is the first field of the header. It is absent if it is 0.
        if decode_key(&mut bytes).ok()? != (1, WireType::Varint) {
            return None;
        }
        decode_varint(&mut bytes).ok()
    }

    /// Returns the command of an encoded proposal if it grants or revokes a lease, or belongs to the
    /// Auth service. Other commands are not decoded, so the cost does not depend on their size.
    pub fn decode_if_about_leases_or_users(data: &Bytes) -> Option<Command> {
        let mut rest = &data[..];
        while !rest.is_empty() {
            let (tag, wire_type) = decode_key(&mut rest).ok()?;
            if TAGS_OF_LEASES.contains(&tag) || TAGS_OF_USERS.contains(&tag) {
                return Some(Self::decode(data.clone()).ok()?.command);
            }
            skip_field(wire_type, tag, &mut rest, DecodeContext::default()).ok()?;
        }
        None
    }

    /// Decodes the data of a log entry.
    ///
    /// # Errors
    /// [`UnknownCommand`] if the bytes are not a proposal, or contain an unknown operation. The
    /// entry must not be skipped then, since other members may have applied it.
    pub fn decode(mut bytes: Bytes) -> Result<Self, UnknownCommand> {
        if let Some(request) = V2Request::of(&bytes) {
            return Ok(Self::new(0, request.command()));
        }
        let mut header = RequestHeader::default();
        let mut command = None;
        let mut memory_limit = MemoryLimit::NONE;
        let mut origin = None;
        while !bytes.is_empty() {
            let (tag, wire_type) = decode_key(&mut bytes)?;
            if tag == TAG_MEMORY_LIMIT {
                let context = DecodeContext::default();
                uint32::merge(wire_type, &mut memory_limit.mebibytes, &mut bytes, context)?;
                continue;
            }
            if wire_type != WireType::LengthDelimited {
                skip_field(wire_type, tag, &mut bytes, DecodeContext::default())?;
                continue;
            }
            let len = decode_varint(&mut bytes)? as usize;
            if len > bytes.len() {
                return Err(UnknownCommand("an operation is cut off".into()));
            }
            let body = bytes.split_to(len);
            if tag == TAG_HEADER {
                header = RequestHeader::decode(body)?;
            } else if tag == TAG_STAMP {
                origin = Some(Stamp::decode(body)?);
            } else {
                command = Command::decode_body(tag, body)?.or(command);
            }
        }
        let command = command
            .ok_or_else(|| UnknownCommand("an operation that this version does not know".into()))?;
        let RequestHeader {
            id,
            username: user,
            auth_revision: revision,
        } = header;
        Ok(Self {
            id,
            author: Author { user, revision },
            command,
            memory_limit,
            origin,
        })
    }
}

/// The data of a log entry is damaged or contains an unknown operation.
#[derive(Debug, thiserror::Error)]
#[error("log entry: {0}")]
pub struct UnknownCommand(String);

impl From<DecodeError> for UnknownCommand {
    fn from(error: DecodeError) -> Self {
        Self(error.to_string())
    }
}

#[cfg(test)]
mod tests;
