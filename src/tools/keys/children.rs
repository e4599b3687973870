//! One level of the tree that `/` forms in the names of keys.

use bytes::Bytes;
use quorate_client::{
    Client, Error,
    gotext::quote,
    keys::{range::prefix_end, requests, scan::Scan},
};
use quorate_proto::etcdserverpb::RangeRequest;

/// A key, or a directory: the common beginning of keys, up to a `/`.
pub struct Child {
    pub path: Bytes,
    pub is_directory: bool,
    /// The number of keys at all levels below a directory; 1 for a key.
    pub keys: i64,
}

/// The children of a prefix, in order. The keys in large directories are counted by the server.
pub struct Children<'c> {
    pub prefix: Bytes,
    pub scan: Scan<'c>,
}

impl<'c> Children<'c> {
    /// Opens a prefix at a revision, or the newest for 0.
    ///
    /// # Errors
    /// Those of [`Scan::start`], for example if the revision has been compacted.
    pub async fn of(client: &'c Client, prefix: Bytes, revision: i64) -> Result<Self, Error> {
        let request = RangeRequest {
            keys_only: true,
            ..requests::with_prefix(&prefix, revision)
        };
        let scan = Scan::start(client, request).await?;
        Ok(Self { prefix, scan })
    }

    /// Opens a prefix at the newest revision, and leaves out the keys before `from`.
    ///
    /// # Errors
    /// Those of [`Scan::start`].
    pub async fn from_key(client: &'c Client, prefix: Bytes, from: &Bytes) -> Result<Self, Error> {
        let mut request = RangeRequest {
            keys_only: true,
            ..requests::with_prefix(&prefix, 0)
        };
        request.key = request.key.max(from.clone());
        let scan = Scan::start(client, request).await?;
        Ok(Self { prefix, scan })
    }

    /// Opens a directory that the user has named. Only the root may be empty.
    ///
    /// # Errors
    /// Those of [`Self::of`], and [`Error::Other`] if a directory other than the root has no keys.
    pub async fn of_directory(
        client: &'c Client,
        name: &[u8],
        revision: i64,
    ) -> Result<Self, Error> {
        let children = Self::of(client, directory(name), revision).await?;
        if children.scan.count == 0 && !name.is_empty() {
            return Err(Error::Other(format!(
                "there are no keys below {}",
                quote(&children.prefix)
            )));
        }
        Ok(children)
    }

    /// Returns the next child. The keys in a directory are counted and skipped.
    ///
    /// # Errors
    /// Those of [`Scan::next`].
    pub async fn next(&mut self) -> Result<Option<Child>, Error> {
        Ok(self.next_with_children().await?.map(|(child, _)| child))
    }

    /// Like [`Self::next`]. A directory comes with its children, without a further request.
    ///
    /// # Errors
    /// Those of [`Scan::next`].
    pub async fn next_with_children(&mut self) -> Result<Option<(Child, Option<Self>)>, Error> {
        let Some(key) = self.scan.peek().await?.map(|kv| kv.key.clone()) else {
            return Ok(None);
        };
        let name = key.get(self.prefix.len()..).unwrap_or_default();
        let Some(slash) = memchr::memchr(b'/', name) else {
            self.scan.next().await?;
            let child = Child {
                path: key,
                is_directory: false,
                keys: 1,
            };
            return Ok(Some((child, None)));
        };
        let prefix = Bytes::copy_from_slice(&key[..=self.prefix.len() + slash]);
        let scan = self.scan.skip_to(prefix_end(&prefix)).await?;
        let child = Child {
            path: prefix.clone(),
            is_directory: true,
            keys: scan.count as i64,
        };
        Ok(Some((child, Some(Self { prefix, scan }))))
    }
}

/// The prefix of the keys in a directory: its name with a final `/`. The root has no name.
pub fn directory(name: &[u8]) -> Bytes {
    if name.is_empty() || name.ends_with(b"/") {
        Bytes::copy_from_slice(name)
    } else {
        [name, b"/"].concat().into()
    }
}
