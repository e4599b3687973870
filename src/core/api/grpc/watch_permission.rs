//! The permission to watch, which is checked when a watcher is created and again for its events.
//!
//! etcd checks only the creation. There, a user keeps getting events after it has lost its role or
//! its password.

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_proto::etcdserverpb::WatchCreateRequest;
use quorate_server::{ServerHandle, api_error::ApiError};
use quorate_state::auth::Author;
use quorate_watch::{Delivery, Events, Notice};
use tonic::Status;

use super::{credentials::RequestCredentials, stream_user::StreamUser};

/// What the checks of the watchers of a stream have found.
#[derive(Default)]
pub(crate) struct WatchPermission(Mutex<Checked>);

#[derive(Default)]
struct Checked {
    user: StreamUser,
    /// The revision of users at which all watchers were permitted, or 0.
    revision: u64,
    has_watchers: bool,
    /// Whether the newest watcher has the options that etcd's `grpc-proxy` always sets.
    may_be_of_proxy: bool,
}

impl WatchPermission {
    /// Checks that `author` may create a watcher. `key` replaces that of the request.
    ///
    /// # Errors
    /// "User name is empty", or "permission denied".
    pub(crate) fn check_watcher(
        &self,
        server: &ServerHandle,
        credentials: &RequestCredentials,
        author: &Author,
        key: &Bytes,
        create: &WatchCreateRequest,
    ) -> Result<(), Status> {
        let mut user = StreamUser::default();
        let mut revision = 0;
        if server.state.auth.is_enabled() {
            let auth = server.state.auth.read();
            auth.check_range(author, key, &create.range_end)
                .map_err(ApiError::from)?;
            user = credentials.stream_user(&auth, author);
            revision = auth.revision();
        }
        let mut known = self.0.lock();
        if known.user.name().is_empty() {
            // Watchers from before users were required were never checked.
            known.revision = if known.has_watchers { 0 } else { revision };
            known.user = user;
        }
        known.has_watchers = true;
        known.may_be_of_proxy = create.prev_kv && create.progress_notify;
        Ok(())
    }

    /// Returns the user of the stream, or an empty name.
    pub(crate) fn user(&self) -> String {
        self.0.lock().user.name().to_owned()
    }

    /// Waits until the login of the stream has ended. A stream that may be of etcd's `grpc-proxy`
    /// is left to [`Self::check_delivery`].
    pub(crate) async fn login_ended(&self, server: &ServerHandle) -> Status {
        let user = {
            let known = self.0.lock();
            if known.may_be_of_proxy {
                StreamUser::default()
            } else {
                known.user.clone()
            }
        };
        user.ended(server).await
    }

    /// Withholds events that the user may no longer read.
    ///
    /// etcd's `grpc-proxy` shares one watcher among its clients. The only end of it that they are
    /// told about is a compaction; after any other they would wait for ever. So its watchers end in
    /// that way, and each client then watches again as its own user. Source: etcd 3.7,
    /// `server/proxy/grpcproxy/watcher.go`.
    ///
    /// # Errors
    /// `Unavailable` for all other watchers, which ends the stream. Clients then create their
    /// watchers again. Those that are still permitted continue, and the others are refused.
    pub(crate) fn check_delivery(
        &self,
        server: &ServerHandle,
        delivery: &mut Delivery,
    ) -> Result<(), Status> {
        let Notice::Events(events) = &delivery.notice else {
            return Ok(());
        };
        if !server.state.auth.is_enabled() {
            return Ok(());
        }
        let known = self.0.lock();
        if may_read(server, &known, events) {
            return Ok(());
        }
        tracing::warn!("ended a watch whose user has lost a permission or its password");
        if !known.may_be_of_proxy {
            let text = "quorate: the permissions of this watch stream have changed";
            return Err(Status::unavailable(text));
        }
        let first = events.decode().into_iter().find_map(|event| event.kv);
        delivery.notice = Notice::Canceled {
            compact_revision: first.map_or(delivery.revision, |kv| kv.mod_revision),
        };
        delivery.revision = 0;
        Ok(())
    }
}

/// Whether the user may read the keys of these events now. Its token does not matter any more.
fn may_read(server: &ServerHandle, checked: &Checked, events: &Events) -> bool {
    let auth = &server.state.auth;
    if checked.revision == auth.revision() {
        return true;
    }
    let auth = auth.read();
    let Some(author) = checked.user.author(&auth) else {
        return false;
    };
    let may_read_key = |key| auth.check_range(&author, &key, &Bytes::new()).is_ok();
    auth.check_root(&author).is_ok()
        || events
            .decode()
            .into_iter()
            .filter_map(|event| event.kv)
            .all(|kv| may_read_key(kv.key))
}
