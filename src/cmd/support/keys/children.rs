//! One level of the tree that `/` forms in the names of keys.

use bytes::Bytes;
use quorate_proto::etcdserverpb::RangeRequest;

use super::{requests, scan::Scan};
use crate::cmd::support::{
    client::Client,
    error::{CliError, Kind},
    gotext::quote,
    key,
    output::{Cell, Row, row},
};

/// A key, or a directory: the common beginning of keys, up to a `/`.
pub(crate) struct Child {
    pub path: Bytes,
    pub is_directory: bool,
    /// The number of keys at all levels below a directory; 1 for a key.
    pub keys: i64,
}

impl Child {
    pub(crate) fn row(&self) -> Row<'static> {
        let kind = if self.is_directory { "dir" } else { "key" };
        row!["name" => Cell::Key(self.path.clone()), "type" => kind, "keys" => self.keys]
    }
}

/// The children of a prefix, in order. The keys in large directories are counted by the server.
pub(crate) struct Children<'c> {
    client: &'c Client,
    pub prefix: Bytes,
    pub scan: Scan<'c>,
}

impl<'c> Children<'c> {
    pub(crate) async fn of(
        client: &'c Client,
        prefix: Bytes,
        revision: i64,
    ) -> Result<Self, CliError> {
        let scan = Scan::start(
            client,
            RangeRequest {
                keys_only: true,
                ..requests::with_prefix(&prefix, revision)
            },
        )
        .await?;
        Ok(Self {
            client,
            prefix,
            scan,
        })
    }

    /// Opens a directory that the user has named. Only the root may be empty.
    pub(crate) async fn of_directory(
        client: &'c Client,
        name: &[u8],
        revision: i64,
    ) -> Result<Self, CliError> {
        let children = Self::of(client, directory(name), revision).await?;
        if children.scan.count == 0 && !name.is_empty() {
            return Err(CliError::new(
                Kind::General,
                format!("there are no keys below {}", quote(&children.prefix)),
            ));
        }
        Ok(children)
    }

    pub(crate) async fn next(&mut self) -> Result<Option<Child>, CliError> {
        let Some(kv) = self.scan.next().await? else {
            return Ok(None);
        };
        let Some(slash) = kv
            .key
            .iter()
            .skip(self.prefix.len())
            .position(|byte| *byte == b'/')
        else {
            return Ok(Some(Child {
                path: kv.key,
                is_directory: false,
                keys: 1,
            }));
        };
        let path = Bytes::copy_from_slice(&kv.key[..=self.prefix.len() + slash]);
        let keys = match self.scan.skip_to(key::prefix_end(&path)) {
            Some(others) => others as i64 + 1,
            None => {
                let count = RangeRequest {
                    count_only: true,
                    ..requests::with_prefix(&path, self.scan.revision())
                };
                requests::range(self.client, count).await?.count
            }
        };
        Ok(Some(Child {
            path,
            is_directory: true,
            keys,
        }))
    }
}

/// The prefix of the keys in a directory: its name with a final `/`. The root has no name.
pub(crate) fn directory(name: &[u8]) -> Bytes {
    if name.is_empty() || name.ends_with(b"/") {
        Bytes::copy_from_slice(name)
    } else {
        [name, b"/"].concat().into()
    }
}
