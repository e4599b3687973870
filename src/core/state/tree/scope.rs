//! The part of a path that a user may access.
//!
//! A file needs the permission for its key. A directory `/a` needs the permission for the prefix
//! `/a/`. Other nodes count as absent, so no response depends on them.

use bytes::Bytes;
use quorate_proto::etcdserverpb::DeleteRangeRequest;

use super::path;
use crate::{
    auth::{AuthStore, Author},
    refusal::AuthRefusal,
};

/// The permissions of a user for one path, its parents and the nodes below it.
#[derive(Clone, Copy, Debug)]
pub struct Scope {
    /// Length of the path of the highest permitted directory.
    top: Option<usize>,
    /// Length of the path itself, if it is permitted as a file.
    file: Option<usize>,
}

impl Scope {
    /// Permits everything.
    pub const ALL: Self = Self {
        top: Some(0),
        file: None,
    };

    /// Returns what the author may read.
    ///
    /// # Errors
    /// The refusals of [`AuthStore::check_range`], if the author may read `path` neither as a file
    /// nor as a directory.
    pub fn for_reading(
        auth: &AuthStore,
        author: &Author,
        path: &Bytes,
    ) -> Result<Self, AuthRefusal> {
        Self::new(path, |(key, range_end)| {
            auth.check_range(author, &key, &range_end)
        })
    }

    /// Returns what the author may write. Refused if that is nothing at `path`.
    pub(crate) fn for_writing(
        auth: &AuthStore,
        author: &Author,
        path: &Bytes,
    ) -> Result<Self, AuthRefusal> {
        Self::new(path, |(key, range_end)| {
            auth.check_delete(
                author,
                &DeleteRangeRequest {
                    key,
                    range_end,
                    prev_kv: false,
                },
            )
        })
    }

    fn new(
        path: &Bytes,
        check: impl Fn((Bytes, Bytes)) -> Result<(), AuthRefusal>,
    ) -> Result<Self, AuthRefusal> {
        let mut directories = [Bytes::new()]
            .into_iter()
            .chain(path::parents(path))
            .chain([path.clone()]);
        let top = directories
            .find(|directory| check(path::range_below(directory)).is_ok())
            .map(|top| top.len());
        match check((path.clone(), Bytes::new())) {
            Err(refusal) if top.is_none() => Err(refusal),
            file => Ok(Self {
                top,
                file: file.ok().map(|()| path.len()),
            }),
        }
    }

    /// Whether a directory or a file at `path` is permitted.
    pub fn permits(self, path: &[u8], is_directory: bool) -> bool {
        if is_directory {
            self.has_directory(path)
        } else {
            self.has_file(path)
        }
    }

    /// Whether a directory at `path` is permitted, with all its contents.
    pub fn has_directory(self, path: &[u8]) -> bool {
        self.top.is_some_and(|top| path.len() >= top)
    }

    /// Whether a file at `path` is permitted.
    pub(crate) fn has_file(self, path: &[u8]) -> bool {
        self.file == Some(path.len()) || self.top.is_some_and(|top| path.len() > top)
    }
}
