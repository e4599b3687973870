//! Passes the name in a rejected client certificate from the verifier to the caller of the handshake.
//!
//! rustls returns only an error, whose kind selects the alert for the client. So the name takes
//! another way. It is not verified: the client may have made the certificate itself.

use std::{cell::Cell, sync::Arc};

use rustls::pki_types::CertificateDer;

use super::certificate::PeerCertificate;

tokio::task_local! {
    static CLAIMED_NAME: Cell<Option<Arc<str>>>;
}

/// Runs a handshake. Also returns the common name of the certificate, if that was rejected.
pub(crate) async fn with_claimed_name<T>(
    handshake: impl Future<Output = T>,
) -> (T, Option<Arc<str>>) {
    let observing = async { (handshake.await, CLAIMED_NAME.with(Cell::take)) };
    CLAIMED_NAME.scope(Cell::default(), observing).await
}

/// Notes that the running handshake has rejected this certificate.
pub(super) fn note_rejected(leaf: &CertificateDer<'_>) {
    let name = PeerCertificate::read(leaf).map(|certificate| certificate.common_name);
    // This fails outside of `with_claimed_name`, where no caller needs the name.
    let _ = CLAIMED_NAME.try_with(|claimed| claimed.set(name));
}
