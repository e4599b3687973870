//! Information about the client's connection that requests carry.

use std::{fmt, future::Future, pin::Pin, sync::Arc};

use http::Extensions;
use parking_lot::Mutex;
use quorate_net::{accept::ClientRefusals, tls::PeerCertificate};
use quorate_security::users::Source;
use quorate_server::metrics::Metrics;
use tokio_util::sync::CancellationToken;

use super::calls::CallQueue;
use crate::limits::{connection_limits::ConnectionLimits, connections::ConnectionUsage};

/// Information about a connection that does not depend on its requests.
///
/// Calls reach what all connections share through it. So they change only its reference count,
/// which stays in the cache of one core.
pub struct ConnectionInfo {
    /// The client's address, for logs.
    pub address: Arc<str>,
    /// The client's address in the form under which failed logins are counted.
    pub source: Source,
    /// What the client uses over this connection.
    pub usage: Arc<ConnectionUsage>,
    pub after_upgrade: AfterUpgrade,
    /// Runs work in the task of the connection. `None` in HTTP/1.
    pub calls: Option<CallQueue>,
    /// Cancelled when a client of HTTP/1 closes its sending side during a call. The call continues,
    /// but the client has usually given up. `None` in HTTP/2.
    pub input_ended: Option<CancellationToken>,
    /// The client's verified certificate, if its name may identify a user.
    pub certificate: Option<PeerCertificate>,
    pub metrics: Arc<Metrics>,
    pub limits: ConnectionLimits,
}

impl ConnectionInfo {
    /// Returns the counter for the refused logins of this client.
    pub fn refusals(&self) -> ClientRefusals {
        // The address of a Unix socket is no IP address.
        let remote = self.address.parse().ok();
        let port = self.limits.refused.at_port("client");
        port.of(remote, Arc::clone(&self.usage.client.identity.certificate))
    }
}

impl fmt::Debug for ConnectionInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConnectionInfo")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

/// Adds the client's connection and certificate to a request, for handlers that look for them
/// there.
pub fn add_connection(
    extensions: &mut Extensions,
    connection: &Arc<ConnectionInfo>,
    certificate: Option<&PeerCertificate>,
) {
    extensions.insert(Arc::clone(connection));
    if let Some(certificate) = certificate {
        extensions.insert(certificate.clone());
    }
}

/// Work that continues on a connection after its last HTTP request has changed the protocol. The
/// connection keeps its slot meanwhile.
#[derive(Default)]
pub struct AfterUpgrade(Mutex<Option<UpgradedWork>>);

type UpgradedWork = Pin<Box<dyn Future<Output = ()> + Send>>;

impl AfterUpgrade {
    pub fn set(&self, work: impl Future<Output = ()> + Send + 'static) {
        *self.0.lock() = Some(Box::pin(work));
    }

    pub fn take(&self) -> Option<UpgradedWork> {
        self.0.lock().take()
    }
}
