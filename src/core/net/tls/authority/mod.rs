//! A small certificate authority in one folder, for `quorate cert` and `quorate dev`.
//!
//! Keys use ECDSA with P-256, which every client of etcd supports. No key and no certificate is
//! ever overwritten. [`revocation`] keeps the list of revoked certificates, and [`succession`]
//! prepares the authority that replaces this one.

mod issued;
mod revocation;
mod succession;

use std::{
    fs,
    io::{self, Write},
    net::IpAddr,
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose,
};
use rustls::pki_types::DnsName;
use time::{Duration, OffsetDateTime};
use x509_parser::{parse_x509_certificate, pem::parse_x509_pem};

pub use self::{issued::Issued, revocation::REVOCATION_LIST, succession::BOTH_AUTHORITIES};
use super::{self_signed::BACKDATED, settings::IdentityFiles};
use crate::{clock, text};

/// The common name of all members. The peer port admits no other, so a client cannot join.
const MEMBER_NAME: &str = "quorate-member";
/// Members are also valid for these hosts, so that commands work on their own machines.
const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "::1"];
const AUTHORITY_DAYS: u16 = 3650;
/// Renewed certificates get a number up to this one in their file names.
const RENEWALS_MAX: u32 = 1000;

/// Why no certificate was made.
#[derive(Debug, thiserror::Error)]
pub enum AuthorityError {
    #[error("{}: {}", .0.display(), .1)]
    File(PathBuf, io::Error),
    #[error("{} exists, and is not overwritten; use `quorate cert issue`, or another folder", .0.display())]
    Exists(PathBuf),
    #[error("{0:?} is neither a host name nor an IP address; give it without a scheme and a port")]
    Host(String),
    #[error(
        "{0:?} cannot name a client; use 1 to 64 letters, digits and -_.@, and not {MEMBER_NAME}"
    )]
    Client(String),
    #[error("ca.pem and ca.key in {} are not a pair that `quorate cert init` has made", .0.display())]
    Foreign(PathBuf),
    #[error("the authority in {} has expired; make a new one in another folder", .0.display())]
    Expired(PathBuf),
    #[error("{} is not a certificate that this authority has issued", .0.display())]
    NotIssued(PathBuf),
    #[error("{} is not a revocation list of this authority; restore it from a member's copy", .0.display())]
    ForeignList(PathBuf),
    #[error("{} was not made from this authority by `quorate cert rotate`; name a new folder", .0.display())]
    NotSuccessor(PathBuf),
    #[error(transparent)]
    Making(#[from] rcgen::Error),
}

type Result<T> = std::result::Result<T, AuthorityError>;

/// Whom a certificate is for. Its names are checked.
pub struct Subject {
    /// Such as `member-10.0.0.1` or `client-root`. The names of its files begin with this.
    pub title: String,
    common_name: String,
    /// Empty for a client.
    hosts: Vec<String>,
}

impl Subject {
    /// A member at `host`, which clients may also reach under the names in `aliases`.
    ///
    /// # Errors
    /// [`AuthorityError::Host`] if `host` or an alias is neither a host name nor an IP address.
    pub fn member(host: &str, aliases: &[String]) -> Result<Self> {
        let mut hosts = [&[host.to_owned()], aliases, &LOOPBACK.map(str::to_owned)].concat();
        hosts.sort();
        hosts.dedup();
        for host in &hosts {
            let name = host.strip_prefix("*.").unwrap_or(host);
            if host.parse::<IpAddr>().is_err() && DnsName::try_from(name).is_err() {
                return Err(AuthorityError::Host(host.clone()));
            }
        }
        Ok(Self {
            title: format!("member-{}", host.replace(['*', ':'], "_")),
            common_name: MEMBER_NAME.into(),
            hosts,
        })
    }

    /// A client. With authentication, it acts as the user of this name.
    ///
    /// # Errors
    /// [`AuthorityError::Client`] unless the name has 1 to 64 ASCII letters, digits and `-_.@`. The
    /// common name of the members, `quorate-member`, is refused too.
    pub fn client(name: &str) -> Result<Self> {
        let is_plain = name
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || "-_.@".contains(it));
        if !is_plain || !(1..=64).contains(&name.len()) || name == MEMBER_NAME {
            return Err(AuthorityError::Client(name.into()));
        }
        Ok(Self {
            title: format!("client-{name}"),
            common_name: name.into(),
            hosts: Vec::new(),
        })
    }
}

/// An authority whose files are `ca.pem` and `ca.key`.
pub struct Authority {
    dir: PathBuf,
    issuer: Issuer<'static, KeyPair>,
    not_after: OffsetDateTime,
}

impl Authority {
    /// Creates the folder if needed, and an authority for ten years in it.
    ///
    /// # Errors
    /// [`AuthorityError::Exists`] if the folder has `ca.pem` or `ca.key`, [`AuthorityError::File`]
    /// if it cannot be written, and [`AuthorityError::Making`] if key generation or signing fails.
    pub fn create(dir: &Path) -> Result<Self> {
        let key = KeyPair::generate()?;
        let certificate = authority_params(&key).self_signed(&key)?;
        fs::create_dir_all(dir).map_err(at(dir))?;
        write_pair(&files(dir, "ca"), &certificate.pem(), &key)?;
        Self::open(dir)
    }

    /// Reads an authority that [`Self::create`] has made.
    ///
    /// # Errors
    /// [`AuthorityError::File`] if a file cannot be read, [`AuthorityError::Foreign`] if the two
    /// files are not such a pair, and [`AuthorityError::Expired`] if the certificate has expired.
    pub fn open(dir: &Path) -> Result<Self> {
        let IdentityFiles { cert, key } = files(dir, "ca");
        let cert = text::read(&cert).map_err(at(&cert))?;
        let key = text::read(&key).map_err(at(&key))?;
        let authority = Self::parse(dir, cert.as_bytes(), &key)
            .ok_or_else(|| AuthorityError::Foreign(dir.into()))?;
        if authority.not_after <= now() {
            return Err(AuthorityError::Expired(dir.into()));
        }
        Ok(authority)
    }

    /// Writes a new key, and a certificate that ends after `days`, or with the authority. If the
    /// subject has files already, the new ones get a number.
    ///
    /// Returns the names and values of the flags with which a server or a client uses the files.
    ///
    /// # Errors
    /// [`AuthorityError::Making`] if key generation or signing fails, [`AuthorityError::File`] if a
    /// file cannot be written, and [`AuthorityError::Exists`] if all numbers up to 1000 are taken.
    pub fn issue(&self, subject: &Subject, days: u16) -> Result<Vec<(&'static str, String)>> {
        let is_member = !subject.hosts.is_empty();
        let mut params = params(&subject.common_name, days);
        params.subject_alt_names = CertificateParams::new(subject.hosts.clone())?.subject_alt_names;
        params.not_after = params.not_after.min(self.not_after);
        params.is_ca = IsCa::ExplicitNoCa;
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if is_member {
            params
                .extended_key_usages
                .push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        let key = KeyPair::generate()?;
        let certificate = params.signed_by(&key, &self.issuer)?;

        let mut pair = files(&self.dir, &subject.title);
        for number in 2..=RENEWALS_MAX {
            if existing(&pair).is_none() {
                break;
            }
            pair = files(&self.dir, &format!("{}+{number}", subject.title));
        }
        write_pair(&pair, &certificate.pem(), &key)?;
        Ok(self.flags(pair, is_member))
    }

    /// Returns its common name, such as `quorate-ca-0123456789abcdef`.
    pub fn name(&self) -> String {
        authority_name(self.issuer.key())
    }

    fn flags(&self, pair: IdentityFiles, is_member: bool) -> Vec<(&'static str, String)> {
        let paths = [files(&self.dir, "ca").cert, pair.cert, pair.key];
        let [ca, cert, key] = paths.map(|path| path.display().to_string());
        if !is_member {
            return vec![("cacert", ca), ("cert", cert), ("key", key)];
        }
        vec![
            ("trusted-ca-file", ca.clone()),
            ("cert-file", cert.clone()),
            ("key-file", key.clone()),
            ("client-cert-auth", "true".into()),
            ("peer-trusted-ca-file", ca),
            ("peer-cert-file", cert),
            ("peer-key-file", key),
            ("peer-client-cert-auth", "true".into()),
            ("peer-cert-allowed-cn", MEMBER_NAME.into()),
        ]
    }

    /// The name of an authority follows from its key, so equal names show that both files match.
    fn parse(dir: &Path, cert: &[u8], key: &str) -> Option<Self> {
        let key = KeyPair::from_pem(key).ok()?;
        let (_, pem) = parse_x509_pem(cert).ok()?;
        let (_, cert) = parse_x509_certificate(&pem.contents).ok()?;
        let name = cert.subject().iter_common_name().next()?.as_str().ok()?;
        (name == authority_name(&key)).then(|| Self {
            dir: dir.into(),
            not_after: cert.validity().not_after.to_datetime(),
            issuer: Issuer::new(authority_params(&key), key),
        })
    }
}

/// Two authorities have different names, so that one file can hold both during a rotation.
fn authority_name(key: &KeyPair) -> String {
    let end = key
        .public_key_raw()
        .last_chunk()
        .expect("a public key is longer");
    format!("quorate-ca-{:016x}", u64::from_be_bytes(*end))
}

fn authority_params(key: &KeyPair) -> CertificateParams {
    let mut params = params(&authority_name(key), AUTHORITY_DAYS);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn params(common_name: &str, days: u16) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params
        .distinguished_name
        .push(DnType::CommonName, common_name);
    params.not_before = now() - BACKDATED;
    params.not_after = now() + Duration::days(days.into());
    params
}

fn now() -> OffsetDateTime {
    OffsetDateTime::UNIX_EPOCH + Duration::seconds((clock::unix_millis() / 1000).cast_signed())
}

fn files(dir: &Path, title: &str) -> IdentityFiles {
    IdentityFiles {
        cert: dir.join(format!("{title}.pem")),
        key: dir.join(format!("{title}.key")),
    }
}

fn existing(pair: &IdentityFiles) -> Option<&PathBuf> {
    [&pair.cert, &pair.key]
        .into_iter()
        .find(|path| path.symlink_metadata().is_ok())
}

fn write_pair(pair: &IdentityFiles, certificate: &str, key: &KeyPair) -> Result<()> {
    if let Some(path) = existing(pair) {
        return Err(AuthorityError::Exists(path.clone()));
    }
    write_new(&pair.key, &key.serialize_pem(), 0o600).map_err(at(&pair.key))?;
    write_new(&pair.cert, certificate, 0o644).map_err(at(&pair.cert))
}

fn write_new(path: &Path, text: &str, mode: u32) -> io::Result<()> {
    let mut file = fs::File::options()
        .write(true)
        .create_new(true)
        .mode(mode)
        .open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

fn at(path: &Path) -> impl Fn(io::Error) -> AuthorityError {
    move |error| AuthorityError::File(path.into(), error)
}
