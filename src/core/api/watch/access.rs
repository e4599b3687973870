//! Permission checks for watchers.

use std::pin::Pin;

use bytes::Bytes;
use tonic::Status;

use crate::{api::grpc::credentials::RequestCredentials, server::ServerHandle};

/// Checks permissions for watchers, once for each when it is created.
pub(crate) trait WatchAccess: Send + Sync + 'static {
    /// Checks that the caller may read the range. `range_end` is as in the request.
    ///
    /// # Errors
    /// Same as etcd.
    fn may_watch<'a>(&'a self, credentials: &'a RequestCredentials, key: &'a Bytes, range_end: &'a Bytes) -> WatchVerdict<'a>;
}

/// See [`WatchAccess::may_watch`].
pub(crate) type WatchVerdict<'a> = Pin<Box<dyn Future<Output = Result<(), Status>> + Send + 'a>>;

impl WatchAccess for ServerHandle {
    fn may_watch<'a>(&'a self, credentials: &'a RequestCredentials, key: &'a Bytes, range_end: &'a Bytes) -> WatchVerdict<'a> {
        Box::pin(async move {
            if self.state().auth.is_enabled() {
                credentials.authorize(self, |auth, author| auth.check_range(author, key, range_end)).await?;
            }
            Ok(())
        })
    }
}
