//! The keys to write back: those of a prefix, or of a Kubernetes namespace.

use bytes::Bytes;
use quorate_client::{Client, gotext::quote, keys::scan::Scan};

use super::{change::Change, namespace::Namespace, objects};
use crate::{error::Result, restore::SavedKeys};

/// What to write back.
pub struct Undo {
    pub selection: Selection,
    /// The prefix of all keys of Kubernetes. It ends with a slash.
    pub kubernetes_root: Bytes,
    /// Whether selected keys that the earlier state lacks are deleted.
    pub deletes_added: bool,
    pub later_changes: LaterChanges,
}

/// What happens to the keys of a reverted revision that have changed again since.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum LaterChanges {
    /// Nothing is written, also of the other keys.
    Stop,
    Keep,
    Overwrite,
}

/// The keys to write back.
pub enum Selection {
    Prefix(Bytes),
    Namespace(Namespace),
}

impl Selection {
    /// A prefix of all selected keys.
    pub(super) fn prefix(&self) -> &Bytes {
        match self {
            Self::Prefix(prefix) => prefix,
            Self::Namespace(namespace) => namespace.root(),
        }
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        match self {
            Self::Prefix(prefix) => key.starts_with(prefix),
            Self::Namespace(namespace) => namespace.contains(key),
        }
    }

    /// Advances a scan of the prefix to the next selected key, and returns its name.
    pub(super) async fn next_key(&self, scan: &mut Scan<'_>) -> Result<Option<Bytes>> {
        while let Some(key) = scan.peek().await?.map(|kv| kv.key.clone()) {
            match self {
                Self::Namespace(namespace) if !namespace.contains(&key) => {
                    scan.skip_to(namespace.next_candidate(&key)).await?;
                }
                _ => return Ok(Some(key)),
            }
        }
        Ok(None)
    }

    /// Warns if a prefix that ends within a name, such as `shop`, reaches the Kubernetes objects of
    /// `shop2`.
    pub(super) fn warn_of_longer_names(
        &self,
        client: &Client,
        changes: &[Change],
        keys: &SavedKeys,
    ) -> Result<()> {
        let Self::Prefix(prefix) = self else {
            return Ok(());
        };
        let ends_within_name = !prefix.is_empty() && !prefix.ends_with(b"/");
        let has_longer_name = |change: &&Change| {
            change
                .key
                .get(prefix.len())
                .is_some_and(|next| *next != b'/')
        };
        if ends_within_name
            && let Some(change) = changes.iter().find(has_longer_name)
            && keys
                .get(&change.key)?
                .is_some_and(|kv| objects::is_object(&kv.value))
        {
            client.warn(&format!(
                "Warning: the prefix also matches {}; end it with a slash, or use \
                 --kubernetes-namespace",
                quote(&change.key)
            ));
        }
        Ok(())
    }
}
