//! Self-signed certificates for `--auto-tls`. They encrypt connections but do not authenticate the
//! server.

use std::{
    fs,
    io::Write,
    net::IpAddr,
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::Path,
};

use rcgen::{
    CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, KeyPair, KeyUsagePurpose,
};
use time::{Duration, OffsetDateTime};

use super::{
    expiry::{DateWarning, Expiry, ExpiryKind},
    files::{CERTIFICATE, Contents, KEY},
    identity,
    protocols::Protocols,
    settings::{AutoTls, IdentityFiles},
    settings_error::TlsError,
};
use crate::clock;

const CERT: &str = "cert.pem";
const KEY_NAME: &str = "key.pem";
/// How far the certificate is valid in the past, for clients whose clock is slow.
pub(super) const BACKDATED: Duration = Duration::hours(1);
const DAYS_PER_YEAR: i64 = 365;
/// Longest validity. Dates after the year 9999 cannot be encoded.
const YEARS_MAX: u32 = 1000;

impl AutoTls {
    /// Returns the paths of the generated certificate and its key.
    pub fn files(&self) -> IdentityFiles {
        IdentityFiles {
            cert: self.dir.join(CERT),
            key: self.dir.join(KEY_NAME),
        }
    }
}

/// Returns the certificate in the directory. Creates a new one if it is missing, unusable or about
/// to expire.
pub(crate) fn load_or_create(auto: &AutoTls) -> Result<IdentityFiles, TlsError> {
    let files = auto.files();
    let now = (clock::unix_millis() / 1000).cast_signed();
    if !is_usable(&files, now) {
        create(auto, &files, now)?;
        tracing::info!(
            cert = %files.cert.display(),
            hosts = ?auto.hosts,
            "made a certificate for this server"
        );
    }
    Ok(files)
}

fn is_usable(files: &IdentityFiles, now: i64) -> bool {
    let Ok(contents) =
        Contents::read(&[(files.cert.clone(), CERTIFICATE), (files.key.clone(), KEY)])
    else {
        return false;
    };
    let Ok(certified) = identity::read(&contents, files, &Protocols::default().provider()) else {
        return false;
    };
    let expiry = Expiry::of_certificates(ExpiryKind::Certificate, &files.cert, &certified.cert);
    // If the certificate is not valid yet, the clock is behind. Clients may trust this very one.
    expiry.is_some_and(|it| matches!(it.warning(now), None | Some(DateWarning::NotYetValid)))
}

/// Generates a key and a self-signed certificate, and writes both. `now` is in Unix seconds.
fn create(auto: &AutoTls, files: &IdentityFiles, now: i64) -> Result<(), TlsError> {
    let making = |error: rcgen::Error| TlsError::Making(error.to_string());
    let mut hosts = auto.hosts.clone();
    hosts.sort();
    hosts.dedup();
    // Unspecified addresses such as `0.0.0.0` identify no host, so they are left out.
    hosts.retain(|host| match host.parse::<IpAddr>() {
        Ok(address) => !address.is_unspecified(),
        Err(_) => !host.is_empty(),
    });

    let mut params = CertificateParams::new(hosts).map_err(making)?;
    let mut subject = DistinguishedName::new();
    subject.push(DnType::OrganizationName, "quorate");
    params.distinguished_name = subject;
    params.key_usages = vec![
        KeyUsagePurpose::DigitalSignature,
        KeyUsagePurpose::KeyEncipherment,
    ];
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    let begin = OffsetDateTime::from_unix_timestamp(now)
        .map_err(|error| TlsError::Making(error.to_string()))?;
    params.not_before = begin - BACKDATED;
    let years = auto.validity_years.min(YEARS_MAX);
    params.not_after = begin + Duration::days(DAYS_PER_YEAR * i64::from(years));
    let key = KeyPair::generate().map_err(making)?;
    let certificate = params.self_signed(&key).map_err(making)?;

    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&auto.dir)
        .map_err(|error| TlsError::Write {
            path: auto.dir.clone(),
            reason: error.to_string(),
        })?;
    write(&files.key, &key.serialize_pem())?;
    write(&files.cert, &certificate.pem())
}

/// Replaces a file atomically; only its owner may read it.
fn write(path: &Path, text: &str) -> Result<(), TlsError> {
    let written = || {
        let new = path.with_extension("new");
        let mut file = fs::OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&new)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&new, path)
    };
    written().map_err(|error: std::io::Error| TlsError::Write {
        path: path.to_owned(),
        reason: error.to_string(),
    })
}
