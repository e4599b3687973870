//! Decides which revisions are listed: those of `--author`, and each only once.

use std::{
    collections::HashSet,
    hash::{BuildHasher, RandomState},
};

use quorate_tools::{keys::history::Revision, reason::Reason};

use crate::cmd::support::{
    error::{CliError, Kind, note},
    rows::origin::is_named,
};

#[derive(Clone)]
pub(super) struct Selection {
    author: Option<String>,
    /// Whether the answer would be wrong without authors.
    needs_authors: bool,
    /// Hashes of the revisions so far, if there are several parts. Those of a backup may overlap, and
    /// those of different clusters may use a number twice.
    seen: Option<HashSet<u64>>,
    hasher: RandomState,
    has_met_author: bool,
    has_met_unknown: bool,
}

impl Selection {
    pub(super) fn new(author: Option<String>, counts_authors: bool, has_parts: bool) -> Self {
        Self {
            needs_authors: author.is_some() || counts_authors,
            author,
            seen: has_parts.then(HashSet::new),
            hasher: RandomState::new(),
            has_met_author: false,
            has_met_unknown: false,
        }
    }

    /// Fails if the selection cannot be made without origins.
    pub(super) fn check_without_origins(&self) -> Result<(), CliError> {
        if !self.needs_authors {
            return Ok(());
        }
        let text = "the authors of these revisions are unknown";
        Err(CliError::new(Kind::Unsupported, text).hint(
            "Authors are recorded neither by etcd, nor in etcd mode, nor before \
             `quorate upgrade finish`.",
        ))
    }

    /// Returns whether a revision is listed.
    ///
    /// # Errors
    /// Its author is needed, and hidden from the user.
    pub(super) fn admits(&mut self, revision: &Revision) -> Result<bool, CliError> {
        if let Some(seen) = &mut self.seen {
            let kv = &revision.changes[0];
            let identity = (revision.number, &kv.key, kv.version, &kv.value);
            if !seen.insert(self.hasher.hash_one(identity)) {
                return Ok(false);
            }
        }
        if !self.needs_authors {
            return Ok(true);
        }
        let Some(origin) = &revision.origin else {
            if self.author.is_some() && !self.has_met_unknown {
                note(format_args!(
                    "Revisions with an unknown author, such as {}, are left out.",
                    revision.number
                ));
            }
            self.has_met_unknown = true;
            return Ok(self.author.is_none());
        };
        self.has_met_author = true;
        let requester = origin.requester.as_ref().ok_or_else(|| {
            CliError::new(Kind::General, "only a user with the role root sees authors")
                .because(Reason::PermissionDenied)
                .hint("Give --user=root, or leave out --author and --by-author.")
        })?;
        let author = self.author.as_ref();
        Ok(author.is_none_or(|name| is_named(requester, name)))
    }

    /// Fails if authors were needed, and none was known.
    pub(super) fn finish(&self) -> Result<(), CliError> {
        if self.has_met_unknown && !self.has_met_author {
            return self.check_without_origins();
        }
        Ok(())
    }
}
