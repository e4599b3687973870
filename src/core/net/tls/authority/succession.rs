//! Prepares the authority that replaces another one.

use std::{collections::BTreeMap, path::Path};

use super::{Authority, AuthorityError, Issued, Result, at, files, write_new};
use crate::{text, tls::settings::IdentityFiles};

/// The bundle with the old and the new authority, in the folder of the new one.
pub const BOTH_AUTHORITIES: &str = "both-ca.pem";

impl Authority {
    /// Makes a new authority in the folder `to`, which must not exist. Each member and client of
    /// this one gets a certificate for `days`, unless its newest one is revoked or all have expired.
    ///
    /// # Errors
    /// Those of [`Self::create`], [`Self::issue`] and [`Self::revoke`].
    pub fn create_successor(&self, to: &Path, days: u16) -> Result<Self> {
        let current = self.current()?;
        let successor = Self::create(to)?;
        for issued in current.values() {
            successor.issue(&issued.subject(), days)?;
        }
        // A list of the old authority cannot be used without that authority.
        successor.revoke(&[])?;
        // This file comes last, and shows that the folder is complete.
        let both = to.join(BOTH_AUTHORITIES);
        write_new(&both, &self.bundle_with(&successor)?, 0o644).map_err(at(&both))?;
        Ok(successor)
    }

    /// Opens a folder that [`Self::create_successor`] has completed.
    ///
    /// # Errors
    /// [`AuthorityError::NotSuccessor`] if it is any other folder, and those of [`Self::open`].
    pub fn open_successor(&self, to: &Path) -> Result<Self> {
        let not_successor = || AuthorityError::NotSuccessor(to.into());
        let both = text::read(&to.join(BOTH_AUTHORITIES)).map_err(|_| not_successor())?;
        let successor = Self::open(to)?;
        if both != self.bundle_with(&successor)? {
            return Err(not_successor());
        }
        Ok(successor)
    }

    /// Returns the newest usable files of a client, if it has any.
    ///
    /// # Errors
    /// Those of [`Self::unexpired`], and [`AuthorityError::ForeignList`].
    pub fn files_of_client(&self, name: &str) -> Result<Option<IdentityFiles>> {
        let issued = self.current()?.remove(&format!("client-{name}"));
        Ok(issued.map(|issued| IdentityFiles {
            key: issued.path.with_extension("key"),
            cert: issued.path,
        }))
    }

    /// Returns the newest certificate of each subject by its title, unless it is revoked.
    fn current(&self) -> Result<BTreeMap<String, Issued>> {
        let revoked = self.revocations()?;
        let mut all = self.unexpired()?;
        all.sort_by_cached_key(Issued::title_and_number);
        let mut newest = BTreeMap::new();
        for issued in all {
            newest.insert(issued.title_and_number().0, issued);
        }
        newest.retain(|_, issued| !revoked.contains_key(&issued.serial));
        Ok(newest)
    }

    fn bundle_with(&self, other: &Self) -> Result<String> {
        let paths = [self, other].map(|authority| files(&authority.dir, "ca").cert);
        paths
            .iter()
            .map(|path| text::read(path).map_err(at(path)))
            .collect()
    }
}
