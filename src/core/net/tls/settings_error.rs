//! Errors in TLS files and settings. Each text names the file and the remedy.

use std::path::PathBuf;

use thiserror::Error;

/// Why a TLS configuration cannot be created.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum TlsError {
    #[error("can't read {what} {}: {reason}", .path.display())]
    Read {
        what: &'static str,
        path: PathBuf,
        reason: String,
    },
    /// The file is empty or contains something else.
    #[error("{} holds no {what} in PEM form{instead}", .path.display())]
    Nothing {
        what: &'static str,
        path: PathBuf,
        instead: &'static str,
    },
    #[error("{} is damaged: {reason}", .path.display())]
    Damaged { path: PathBuf, reason: String },
    #[error(
        "the key in {} does not belong to the certificate in {}: their public keys differ, or \
         the certificate has a curve without a name",
        .key.display(),
        .cert.display()
    )]
    KeyMismatch { cert: PathBuf, key: PathBuf },
    #[error(
        "the key in {} can't be used: {reason}; make a new key with RSA of 2048 to 8192 bits, \
         ECDSA P-256, P-384 or P-521, or Ed25519",
        .path.display()
    )]
    Key { path: PathBuf, reason: String },
    #[error(
        "the key in {} is encrypted, and a server cannot ask for its password; store it \
         without one",
        .path.display()
    )]
    EncryptedKey { path: PathBuf },
    #[error("the certificate in {} can't be used: {reason}", .path.display())]
    Certificate { path: PathBuf, reason: String },
    #[error(
        "the revocation list in {} was issued by \"{issuer}\", which is none of the \
         authorities in {}; add that authority's certificate there",
        .path.display(), .ca.display()
    )]
    ForeignRevocationList {
        path: PathBuf,
        issuer: String,
        ca: PathBuf,
    },
    #[error(
        "the revocation list in {} is not signed by \"{issuer}\" of {}, which it names as its \
         issuer",
        .path.display(),
        .ca.display()
    )]
    ForgedRevocationList {
        path: PathBuf,
        issuer: String,
        ca: PathBuf,
    },
    #[error(
        "a revocation list, {}, needs the authorities whose certificates it revokes: set \
         --{flag} too",
        .path.display()
    )]
    RevocationListAlone { path: PathBuf, flag: &'static str },
    #[error("the operating system has no authorities to trust: {0}")]
    NoSystemAuthorities(String),
    #[error("the minimum TLS version is above the maximum")]
    VersionsCross,
    #[error("there is no TLS cipher suite {name:?}; known are {known}")]
    UnknownCipherSuite { name: String, known: String },
    #[error("none of the TLS cipher suites {given} is supported; supported are {supported}")]
    NoCipherSuite { given: String, supported: String },
    #[error(
        "cipher suites can't be chosen when only TLS 1.3 is allowed: all its suites are secure"
    )]
    CipherSuitesOfTls13,
    #[error("a certificate can't be made: {0}")]
    Making(String),
    #[error("can't write {}: {reason}", .path.display())]
    Write { path: PathBuf, reason: String },
    #[error("TLS can't be set up: {0}")]
    Setup(String),
}
