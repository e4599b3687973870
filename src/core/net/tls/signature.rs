//! Verifies signatures outside handshakes: those of revocation lists, and of certificates that
//! webpki cannot parse.

use rustls::{crypto::aws_lc_rs::default_provider, pki_types::SubjectPublicKeyInfoDer};
use webpki::RawPublicKeyEntity;
use x509_parser::{
    asn1_rs::{BitString, ToDer},
    x509::{AlgorithmIdentifier, SubjectPublicKeyInfo},
};

/// Returns whether the message was signed with this key, by an algorithm that handshakes support
/// too.
pub(crate) fn has_signed(
    key: &SubjectPublicKeyInfo<'_>,
    algorithm: &AlgorithmIdentifier<'_>,
    signature: &BitString<'_>,
    message: &[u8],
) -> bool {
    let key = SubjectPublicKeyInfoDer::from(key.raw);
    let Ok(key) = RawPublicKeyEntity::try_from(&key) else {
        return false;
    };
    let Some(algorithm) = encode(algorithm) else {
        return false;
    };
    let supported = default_provider().signature_verification_algorithms.all;
    // For ECDSA there is one per curve. `verify_signature` rejects those of another curve.
    let mut candidates = supported
        .iter()
        .filter(|supported| supported.signature_alg_id().as_ref() == algorithm);
    candidates.any(|candidate| {
        key.verify_signature(*candidate, message, &signature.data)
            .is_ok()
    })
}

/// Encodes an algorithm and its parameters as rustls does, in DER without the enclosing sequence.
fn encode(algorithm: &AlgorithmIdentifier<'_>) -> Option<Vec<u8>> {
    let mut der = algorithm.algorithm.to_der_vec().ok()?;
    if let Some(parameters) = &algorithm.parameters {
        der.extend(parameters.to_der_vec().ok()?);
    }
    Some(der)
}
