//! The permission to watch, which is checked when a watcher is created and again for its events.
//!
//! etcd checks only the creation. There, a user keeps getting events after it has lost its role.

use std::sync::OnceLock;

use bytes::Bytes;
use quorate_state::auth::Author;
use tonic::Status;

use super::credentials::RequestCredentials;
use crate::{server::ServerHandle, watch::Events};

/// The user of a watch stream, with the revision of users at its first watcher.
#[derive(Default)]
pub(crate) struct WatchPermission(OnceLock<Author>);

impl WatchPermission {
    /// Checks that the user may watch a range. `range_end` is as in the request.
    ///
    /// # Errors
    /// "Invalid auth token", "user name is empty", or "permission denied".
    pub(crate) async fn check_range(
        &self,
        server: &ServerHandle,
        credentials: &RequestCredentials,
        key: &Bytes,
        range_end: &Bytes,
    ) -> Result<(), Status> {
        let mut checked = Author::default();
        if server.state.auth.is_enabled() {
            // The future is boxed, because it would enlarge the task of every watch stream.
            Box::pin(credentials.authorize(server, |auth, author| {
                checked.user.clone_from(&author.user);
                checked.revision = auth.revision();
                auth.check_range(author, key, range_end)
            }))
            .await?;
        }
        self.0.get_or_init(|| checked);
        Ok(())
    }

    /// Whether the user may read the keys of these events now. Its token does not matter any more.
    pub(crate) fn allows(&self, server: &ServerHandle, events: &Events) -> bool {
        let auth = &server.state.auth;
        let checked = self.0.get().expect("events follow the check of a watcher");
        let is_unchanged = !checked.is_anonymous() && checked.revision == auth.revision();
        if !auth.is_enabled() || is_unchanged {
            return true;
        }
        let auth = auth.read();
        let author = Author {
            user: checked.user.clone(),
            revision: auth.revision(),
        };
        let may_read = |key| auth.check_range(&author, &key, &Bytes::new()).is_ok();
        auth.check_root(&author).is_ok()
            || events
                .decode()
                .into_iter()
                .filter_map(|event| event.kv)
                .all(|kv| may_read(kv.key))
    }
}
