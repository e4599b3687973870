//! Authorities and certificates for tests.

use std::{
    fs,
    path::{Path, PathBuf},
};

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DistinguishedName,
    DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose,
    RevokedCertParams, SerialNumber,
};
use time::{Duration, OffsetDateTime};

/// A certificate authority.
pub struct Authority {
    params: CertificateParams,
    key: KeyPair,
    pub pem: String,
}

/// Contents of a certificate.
#[derive(Clone)]
pub struct Leaf<'l> {
    /// Empty means that the certificate has none.
    pub common_name: &'l str,
    /// Names and addresses.
    pub names: &'l [&'l str],
    pub serial: u64,
    /// Validity period in days from now; negative means in the past.
    pub from_days: i64,
    pub until_days: i64,
    pub usages: &'l [ExtendedKeyUsagePurpose],
    pub is_authority: bool,
    /// For an authority: whether its key usage permits signing, and how many intermediates it
    /// allows.
    pub may_sign: bool,
    pub intermediates_max: Option<u8>,
}

/// Extended key usages for servers and clients.
pub const BOTH: &[ExtendedKeyUsagePurpose] = &[
    ExtendedKeyUsagePurpose::ServerAuth,
    ExtendedKeyUsagePurpose::ClientAuth,
];

impl Default for Leaf<'_> {
    fn default() -> Self {
        let names = &["localhost", "127.0.0.1"];
        Self {
            common_name: "server",
            names,
            serial: 1,
            from_days: -1,
            until_days: 300,
            usages: BOTH,
            is_authority: false,
            may_sign: true,
            intermediates_max: None,
        }
    }
}

/// A certificate and its key, in PEM.
pub struct Issued {
    pub cert: String,
    pub key: String,
}

fn params(leaf: &Leaf<'_>, now: OffsetDateTime) -> CertificateParams {
    let names: Vec<String> = leaf.names.iter().map(|&name| name.to_owned()).collect();
    let mut params = CertificateParams::new(names).unwrap();
    let mut subject = DistinguishedName::new();
    if !leaf.common_name.is_empty() {
        subject.push(DnType::CommonName, leaf.common_name);
    }
    params.distinguished_name = subject;
    params.serial_number = Some(SerialNumber::from(leaf.serial));
    params.not_before = now + Duration::days(leaf.from_days);
    params.not_after = now + Duration::days(leaf.until_days);
    params.extended_key_usages = leaf.usages.to_vec();
    // Python 3.13 and later refuse a certificate without it.
    params.use_authority_key_identifier_extension = true;
    if leaf.is_authority {
        params.is_ca = IsCa::Ca(leaf.intermediates_max.map_or(
            BasicConstraints::Unconstrained,
            BasicConstraints::Constrained,
        ));
        params.key_usages = vec![KeyUsagePurpose::CrlSign, KeyUsagePurpose::DigitalSignature];
        if leaf.may_sign {
            params.key_usages.push(KeyUsagePurpose::KeyCertSign);
        }
    }
    params
}

#[allow(
    clippy::disallowed_methods,
    clippy::allow_attributes,
    clippy::allow_attributes_without_reason
)]
fn now() -> OffsetDateTime {
    OffsetDateTime::now_utc()
}

impl Authority {
    pub fn new(name: &str) -> Self {
        Self::of(&Leaf {
            common_name: name,
            names: &[],
            usages: &[],
            is_authority: true,
            ..Leaf::default()
        })
    }

    pub fn of(leaf: &Leaf<'_>) -> Self {
        let params = params(leaf, now());
        let key = KeyPair::generate().unwrap();
        let pem = params.self_signed(&key).unwrap().pem();
        Self { params, key, pem }
    }

    /// Creates an authority that another one has signed.
    pub fn below(above: &Self, leaf: &Leaf<'_>) -> Self {
        let params = params(leaf, now());
        let key = KeyPair::generate().unwrap();
        let pem = params
            .signed_by(&key, &Issuer::from_params(&above.params, &above.key))
            .unwrap()
            .pem();
        Self { params, key, pem }
    }

    /// Returns another self-signed certificate for the same name and key.
    pub fn again(&self, leaf: &Leaf<'_>) -> String {
        params(leaf, now()).self_signed(&self.key).unwrap().pem()
    }

    /// Returns this authority's own certificate with its key.
    pub fn own(&self) -> Issued {
        Issued {
            cert: self.pem.clone(),
            key: self.key.serialize_pem(),
        }
    }

    pub fn issue(&self, leaf: &Leaf<'_>) -> Issued {
        let key = KeyPair::generate().unwrap();
        let issuer = Issuer::from_params(&self.params, &self.key);
        let cert = params(leaf, now()).signed_by(&key, &issuer).unwrap().pem();
        Issued {
            cert,
            key: key.serialize_pem(),
        }
    }

    /// Creates a revocation list.
    pub fn revoke(&self, serials: &[u64]) -> String {
        let now = now();
        let revoked = |serial: &u64| RevokedCertParams {
            serial_number: SerialNumber::from(*serial),
            revocation_time: now - Duration::hours(1),
            reason_code: None,
            invalidity_date: None,
        };
        let list = CertificateRevocationListParams {
            this_update: now - Duration::hours(1),
            next_update: now + Duration::days(90),
            crl_number: SerialNumber::from(1u64),
            issuing_distribution_point: None,
            revoked_certs: serials.iter().map(revoked).collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        list.signed_by(&Issuer::from_params(&self.params, &self.key))
            .unwrap()
            .pem()
            .unwrap()
    }
}

/// Creates a self-signed certificate that is marked as a CA, as many instructions do.
pub fn self_signed(leaf: &Leaf<'_>) -> Issued {
    let key = KeyPair::generate().unwrap();
    let cert = params(leaf, now()).self_signed(&key).unwrap().pem();
    Issued {
        cert,
        key: key.serialize_pem(),
    }
}

/// A directory of certificate files.
pub struct Files<'d>(pub &'d Path);

impl Files<'_> {
    /// Writes `NAME.pem` and `NAME.key`, each atomically.
    pub fn put(&self, name: &str, issued: &Issued) -> (PathBuf, PathBuf) {
        (
            self.write(&format!("{name}.pem"), &issued.cert),
            self.write(&format!("{name}.key"), &issued.key),
        )
    }

    pub fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.0.join(name);
        let new = self.0.join(format!("{name}.new"));
        fs::write(&new, text).unwrap();
        fs::rename(&new, &path).unwrap();
        path
    }
}
