//! Information about the client's connection that requests carry.

use std::{fmt, future::Future, pin::Pin, sync::Arc};

use parking_lot::Mutex;

use super::{calls::CallQueue, connections::ConnectionUsage};
use crate::security::users::Source;

/// Information about a connection that does not depend on its requests.
#[derive(Debug)]
pub(crate) struct ConnectionInfo {
    /// The client's address, for logs.
    pub address: Arc<str>,
    /// The client's address in the form under which failed logins are counted.
    pub source: Source,
    /// What the client uses over this connection.
    pub usage: Arc<ConnectionUsage>,
    pub after_upgrade: AfterUpgrade,
    /// Runs work in the task of the connection. `None` in HTTP/1.
    pub calls: Option<CallQueue>,
}

/// Work that continues on a connection after its last HTTP request has changed the protocol. The
/// connection keeps its slot meanwhile.
#[derive(Default)]
pub(crate) struct AfterUpgrade(Mutex<Option<UpgradedWork>>);

type UpgradedWork = Pin<Box<dyn Future<Output = ()> + Send>>;

impl AfterUpgrade {
    pub(crate) fn set(&self, work: impl Future<Output = ()> + Send + 'static) {
        *self.0.lock() = Some(Box::pin(work));
    }

    pub(super) fn take(&self) -> Option<UpgradedWork> {
        self.0.lock().take()
    }
}

impl fmt::Debug for AfterUpgrade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("AfterUpgrade").field(&self.0.lock().is_some()).finish()
    }
}
