//! The contents of a segment: entries in the order of revisions and of time.
//!
//! ```text
//! age( zstd( length(4) Entry, length(4) Entry, …, identity ) )
//! ```
//!
//! The identity is the segment's own name. So a segment that was copied over another one is
//! noticed.

use std::io::{self, BufReader, BufWriter, Read, Seek, SeekFrom, Write};

use prost::Message;
use quorate_proto::{
    history::Origin,
    mvccpb::Event,
    storage::{Quotas, TreeRevision},
};
use quorate_state::etcd::Users;

use super::{
    copy::copy_plain,
    encryption::{Encrypting, PublicKeys, SecretKeys},
};
use crate::{
    error::Result,
    names::{Millis, Object},
    store::{BUFFER_BYTES, Spool, Upload, spool},
};

/// zstd's fastest normal level. Its window of 512 KiB keeps the memory small.
const COMPRESSION_LEVEL: i32 = 1;
/// The size of the length before each entry.
const LENGTH_BYTES: usize = 4;

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Entry {
    /// A time at which the cluster had this change. It never decreases within a timeline.
    #[prost(int64, tag = "1")]
    pub time: Millis,
    #[prost(oneof = "Content", tags = "2, 3, 4, 5, 6, 7")]
    pub content: Option<Content>,
    /// The first entry of a revision has its origin, if that is known. It is no kind of [`Content`],
    /// because release 0.1.0 skips an unknown field, but refuses an unknown kind.
    #[prost(message, optional, tag = "8")]
    pub origin: Option<Origin>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum Content {
    #[prost(message, tag = "2")]
    Event(Event),
    #[prost(message, tag = "3")]
    Poll(Poll),
    #[prost(message, tag = "4")]
    Hash(Hash),
    /// The users of a snapshot. Only a snapshot has the hashes of their passwords.
    #[prost(message, tag = "5")]
    Passwords(Users),
    /// The changed directories and TTLs of the HTTP keys API. They come before the events of their
    /// revision.
    #[prost(message, tag = "6")]
    Tree(TreeRevision),
    /// Ends a run that has begun a timeline, and has saved no snapshot. So none of it can be lost.
    #[prost(message, tag = "7")]
    EndWithoutSnapshot(()),
}

impl Content {
    /// Returns the revision that it changes, if it is a change.
    pub(crate) fn revision(&self) -> Option<i64> {
        match self {
            Self::Event(event) => Some(event.kv.as_ref()?.mod_revision),
            Self::Tree(changed) => Some(changed.revision),
            _ => None,
        }
    }
}

/// What a watch does not show, as read about once a second. Its entry follows the events up to its
/// revision.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Poll {
    #[prost(int64, tag = "1")]
    pub revision: i64,
    /// 0 if nothing was ever compacted.
    #[prost(int64, tag = "2")]
    pub compact_revision: i64,
    /// Whether `leases` has all leases. Otherwise it has those that are new, or whose TTL is known
    /// now.
    #[prost(bool, tag = "3")]
    pub has_all_leases: bool,
    #[prost(message, repeated, tag = "4")]
    pub leases: Vec<Lease>,
    #[prost(int64, repeated, tag = "5")]
    pub ended_leases: Vec<i64>,
    /// Whether leases or their TTLs were left to later polls.
    #[prost(bool, tag = "6")]
    pub is_partial: bool,
    /// The users without their passwords, if they have changed.
    #[prost(message, optional, tag = "7")]
    pub users: Option<Users>,
    /// The limits of all prefix quotas, if they have changed. etcd has none.
    #[prost(message, optional, tag = "8")]
    pub quotas: Option<Quotas>,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Lease {
    #[prost(int64, tag = "1")]
    pub id: i64,
    /// The granted TTL, or 0 if it is not known yet.
    #[prost(int64, tag = "2")]
    pub ttl_secs: i64,
}

/// An answer of the cluster to `HashKV`.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Hash {
    #[prost(int64, tag = "1")]
    pub revision: i64,
    #[prost(int64, tag = "2")]
    pub compact_revision: i64,
    #[prost(uint32, tag = "3")]
    pub hash: u32,
}

/// Compresses and encrypts entries as they arrive.
pub(crate) struct Writer(BufWriter<zstd::Encoder<'static, Encrypting<Spool>>>);

impl Writer {
    pub(crate) fn new(keys: &PublicKeys) -> io::Result<Self> {
        let mut encoder = zstd::Encoder::new(keys.encrypt(spool())?, COMPRESSION_LEVEL)?;
        encoder.include_checksum(true)?;
        Ok(Self(BufWriter::new(encoder)))
    }

    /// Adds an entry, and returns its size before compression.
    pub(crate) fn add(&mut self, entry: &Entry) -> io::Result<u64> {
        write_frame(&mut self.0, entry)
    }

    /// Ends the segment with its identity.
    pub(crate) fn finish(mut self, object: Object) -> io::Result<Upload> {
        self.0.write_all(object.identity().as_bytes())?;
        let compressing = self.0.into_inner()?;
        let encrypting = compressing.finish()?;
        let mut contents = encrypting.finish()?;
        Ok(Upload {
            object: Object {
                bytes: contents.stream_position()?,
                ..object
            },
            contents: Box::new(contents),
        })
    }
}

/// Unpacks a whole segment and checks it. Only then does it return the entries.
pub(crate) fn unpack(
    object: Object,
    stored: impl Read,
    keys: &SecretKeys,
) -> Result<impl Iterator<Item = Result<Entry>>> {
    let mut plain = spool();
    copy_plain(
        &object,
        &mut zstd::Decoder::new(keys.decrypt(&object, stored)?)?,
        &mut plain,
    )?;
    let expected = object.identity();
    let mut found = Vec::new();
    let end = plain
        .stream_position()?
        .saturating_sub(expected.len() as u64);
    plain.seek(SeekFrom::Start(end))?;
    plain.read_to_end(&mut found)?;
    if found != expected.as_bytes() {
        return Err(object.damaged("it has the contents of another object"));
    }
    plain.rewind()?;
    Ok(frames(plain.take(end)).map(move |entry| entry.map_err(|error| object.damaged(error))))
}

/// Writes a message after its length, and returns the size of both.
pub(crate) fn write_frame(to: &mut impl Write, message: &impl Message) -> io::Result<u64> {
    let bytes = message.encode_to_vec();
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    to.write_all(&length.to_le_bytes())?;
    to.write_all(&bytes)?;
    Ok((LENGTH_BYTES + bytes.len()) as u64)
}

/// Reads what [`write_frame`] has written, up to the limit of the reader.
pub(crate) fn frames<M: Message + Default>(
    from: io::Take<impl Read>,
) -> impl Iterator<Item = io::Result<M>> {
    let mut left = from.limit();
    let mut from = BufReader::with_capacity(BUFFER_BYTES, from);
    let mut read = move |left: &mut u64| {
        let mut length = [0; LENGTH_BYTES];
        from.read_exact(&mut length)?;
        let length = u32::from_le_bytes(length);
        *left = left
            .checked_sub(LENGTH_BYTES as u64 + u64::from(length))
            .ok_or(io::ErrorKind::UnexpectedEof)?;
        let mut bytes = vec![0; length as usize];
        from.read_exact(&mut bytes)?;
        Ok(M::decode(bytes::Bytes::from(bytes))?)
    };
    std::iter::from_fn(move || (left > 0).then(|| read(&mut left)))
}
