//! Certificate and private key of this side.

use std::{path::Path, sync::Arc};

use rustls::{
    crypto::CryptoProvider,
    sign::{CertifiedKey, SigningKey},
};

use super::{
    certificate::parse,
    files::{CERTIFICATE, Contents},
    key_problem::key_problem,
    settings::IdentityFiles,
    settings_error::TlsError,
};

/// Reads a certificate chain and its key, and checks that they belong together.
pub(crate) fn read(
    contents: &Contents,
    files: &IdentityFiles,
    provider: &CryptoProvider,
) -> Result<Arc<CertifiedKey>, TlsError> {
    let chain = contents.certificates(&files.cert, CERTIFICATE)?;
    let certified = CertifiedKey::new(chain, read_key(contents, &files.key, provider)?);
    let damaged = || TlsError::Certificate {
        path: files.cert.clone(),
        reason: "malformed certificate".to_owned(),
    };
    let parsed = certified.cert.first().and_then(parse).ok_or_else(damaged)?;
    // The public keys are compared here and not by rustls, which cannot parse every certificate
    // that we accept.
    match certified.key.public_key() {
        Some(key) if *key != *parsed.public_key().raw => {
            // The certificate of this key may be the one that was skipped.
            contents.check_sections(&files.cert)?;
            Err(TlsError::KeyMismatch {
                cert: files.cert.clone(),
                key: files.key.clone(),
            })
        }
        _ => Ok(Arc::new(certified)),
    }
}

pub(crate) fn read_key(
    contents: &Contents,
    path: &Path,
    provider: &CryptoProvider,
) -> Result<Arc<dyn SigningKey>, TlsError> {
    let key = contents.key(path)?;
    let unusable = |_| TlsError::Key {
        path: path.to_owned(),
        reason: key_problem(key.secret_der()).unwrap_or_else(|| "it is damaged".to_owned()),
    };
    provider
        .key_provider
        .load_private_key(key.clone_key())
        .map_err(unusable)
}
