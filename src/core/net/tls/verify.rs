//! The certificate verifiers for rustls: the chain ([`Trust::verify_chain`]), then host names,
//! revocation and allowed names.

use std::sync::Arc;

use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, OtherError, PeerMisbehaved,
    SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::{CryptoProvider, verify_tls13_signature_with_raw_key},
    pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime},
    server::danger::{ClientCertVerified, ClientCertVerifier},
};
use webpki::RawPublicKeyEntity;

use super::{
    certificate::{PeerCertificate, Purpose, ValidityPeriod, public_key_of},
    claimed_name::note_rejected,
    handshake_error::RuleViolation,
    revoked::Revoked,
    trust::Trust,
    webpki_error::from_webpki,
};

/// Rules that apply to a certificate with a valid chain.
#[derive(Debug, Default)]
pub(crate) struct Rules {
    pub allowed_cns: Vec<String>,
    pub allowed_hostnames: Vec<String>,
    pub revoked: Arc<Revoked>,
}

impl Rules {
    /// Checks revocation and the allowed names, but no signatures. An empty list allows any name.
    fn check(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
    ) -> Result<(), Error> {
        let refuse = |broken: RuleViolation| {
            Err(Error::InvalidCertificate(CertificateError::Other(
                OtherError(Arc::new(broken)),
            )))
        };
        if let Some(serial) = self
            .revoked
            .find_revoked(std::iter::once(leaf).chain(intermediates))
        {
            return refuse(RuleViolation::Revoked { serial });
        }
        if !self.allowed_cns.is_empty() {
            let found = PeerCertificate::read(leaf)
                .unwrap_or_default()
                .common_name
                .to_string();
            if !self.allowed_cns.contains(&found) {
                return refuse(RuleViolation::CommonName {
                    found,
                    allowed: self.allowed_cns.clone(),
                });
            }
        }
        if !self.allowed_hostnames.is_empty() {
            let certificate = PeerCertificate::read(leaf).unwrap_or_default();
            if !self
                .allowed_hostnames
                .iter()
                .any(|name| certificate.is_valid_for(name))
            {
                return refuse(RuleViolation::HostName {
                    found: certificate.hosts(),
                    allowed: self.allowed_hostnames.clone(),
                });
            }
        }
        Ok(())
    }
}

/// Returns the key in a certificate. Handshake signatures are verified with it, because rustls
/// cannot parse every certificate that we accept.
fn key_of(certificate: &CertificateDer<'_>) -> Result<SubjectPublicKeyInfoDer<'static>, Error> {
    Ok(public_key_of(certificate)
        .ok_or(CertificateError::BadEncoding)?
        .into())
}

/// Verifies a handshake signature of TLS 1.2 as rustls does, but with only the key. The scheme does
/// not determine the curve, so several algorithms may be tried.
fn verify_tls12(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    provider: &CryptoProvider,
) -> Result<HandshakeSignatureValid, Error> {
    let key = key_of(certificate)?;
    let key = RawPublicKeyEntity::try_from(&key).map_err(from_webpki)?;
    let schemes = provider.signature_verification_algorithms.mapping;
    let algorithms = schemes
        .iter()
        .find(|(scheme, _)| *scheme == signed.scheme)
        .map(|(_, algorithms)| *algorithms);
    let mut rejection = Error::from(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme);
    for algorithm in algorithms.unwrap_or_default() {
        match key.verify_signature(*algorithm, message, signed.signature()) {
            Ok(()) => return Ok(HandshakeSignatureValid::assertion()),
            Err(error) => {
                let is_of_another_curve = matches!(
                    error,
                    webpki::Error::UnsupportedSignatureAlgorithmForPublicKeyContext(_)
                );
                rejection = from_webpki(error);
                if !is_of_another_curve {
                    break;
                }
            }
        }
    }
    Err(rejection)
}

/// Defines the methods for handshake signatures, which the traits for client and server
/// certificates have in common. `$provider` is the field with the [`CryptoProvider`].
macro_rules! verify_handshake_signatures {
    ($provider:tt) => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls12(message, certificate, signed, &self.$provider)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let algorithms = &self.$provider.signature_verification_algorithms;
            verify_tls13_signature_with_raw_key(message, &key_of(certificate)?, signed, algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.$provider
                .signature_verification_algorithms
                .supported_schemes()
        }
    };
}

/// Verifies client certificates.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    pub trust: Trust,
    pub rules: Rules,
    pub provider: Arc<CryptoProvider>,
}

impl ClientCertVerifier for ClientVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.trust.subjects()
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let algorithms = self.provider.signature_verification_algorithms.all;
        let chain = self.trust.verify_chain(
            leaf,
            intermediates,
            Purpose::ClientAuth,
            now,
            ValidityPeriod::Enforced,
            algorithms,
        );
        chain
            .and_then(|()| self.rules.check(leaf, intermediates))
            .inspect_err(|_| note_rejected(leaf))?;
        Ok(ClientCertVerified::assertion())
    }

    verify_handshake_signatures!(provider);
}

/// Verifies server certificates. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct ServerVerifier {
    pub trust: Arc<Trust>,
    pub rules: Arc<Rules>,
    pub provider: Arc<CryptoProvider>,
    /// The host to connect to, if its name has a form that rustls rejects.
    pub host: Option<String>,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let algorithms = self.provider.signature_verification_algorithms.all;
        self.trust.verify_chain(
            leaf,
            intermediates,
            Purpose::ServerAuth,
            now,
            ValidityPeriod::Enforced,
            algorithms,
        )?;
        let certificate = PeerCertificate::read(leaf).unwrap_or_default();
        match &self.host {
            Some(host) if !certificate.is_valid_for(host) => {
                return Err(CertificateError::NotValidForName.into());
            }
            None if !certificate.is_valid_for(&name.to_str()) => {
                let expected = name.to_owned();
                let presented = certificate.hosts();
                return Err(CertificateError::NotValidForNameContext {
                    expected,
                    presented,
                }
                .into());
            }
            _ => {}
        }
        self.rules.check(leaf, intermediates)?;
        Ok(ServerCertVerified::assertion())
    }

    verify_handshake_signatures!(provider);
}

/// Accepts any certificate whose key the server has. The connection is encrypted, but the server is
/// not authenticated.
#[derive(Debug)]
pub(crate) struct AcceptAnyCertificate(pub Arc<CryptoProvider>);

impl ServerCertVerifier for AcceptAnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    verify_handshake_signatures!(0);
}
