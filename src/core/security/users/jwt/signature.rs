//! Signature algorithms of JWT tokens (RFC 7518, RFC 8037) and their keys.

use aws_lc_rs::{
    error::{KeyRejected, Unspecified},
    hmac,
    rand::SystemRandom,
    signature::{
        self, EcdsaKeyPair, EcdsaSigningAlgorithm, Ed25519KeyPair, KeyPair, ParsedPublicKey,
        RsaEncoding, RsaKeyPair, VerificationAlgorithm,
    },
};
use quorate_net::tls;

/// An algorithm for signing, with its counterpart for verifying.
#[derive(Clone, Copy)]
pub(crate) enum Algorithm {
    /// One secret both signs and verifies.
    Hmac(hmac::Algorithm),
    Rsa(&'static dyn RsaEncoding, &'static dyn VerificationAlgorithm),
    Ecdsa(
        &'static EcdsaSigningAlgorithm,
        &'static dyn VerificationAlgorithm,
    ),
    Ed25519,
}

/// All algorithms, by their names in tokens and flags.
pub(crate) static ALGORITHMS: [(&str, Algorithm); 13] = [
    (
        "RS256",
        Algorithm::Rsa(
            &signature::RSA_PKCS1_SHA256,
            &signature::RSA_PKCS1_2048_8192_SHA256,
        ),
    ),
    (
        "RS384",
        Algorithm::Rsa(
            &signature::RSA_PKCS1_SHA384,
            &signature::RSA_PKCS1_2048_8192_SHA384,
        ),
    ),
    (
        "RS512",
        Algorithm::Rsa(
            &signature::RSA_PKCS1_SHA512,
            &signature::RSA_PKCS1_2048_8192_SHA512,
        ),
    ),
    (
        "PS256",
        Algorithm::Rsa(
            &signature::RSA_PSS_SHA256,
            &signature::RSA_PSS_2048_8192_SHA256,
        ),
    ),
    (
        "PS384",
        Algorithm::Rsa(
            &signature::RSA_PSS_SHA384,
            &signature::RSA_PSS_2048_8192_SHA384,
        ),
    ),
    (
        "PS512",
        Algorithm::Rsa(
            &signature::RSA_PSS_SHA512,
            &signature::RSA_PSS_2048_8192_SHA512,
        ),
    ),
    (
        "ES256",
        Algorithm::Ecdsa(
            &signature::ECDSA_P256_SHA256_FIXED_SIGNING,
            &signature::ECDSA_P256_SHA256_FIXED,
        ),
    ),
    (
        "ES384",
        Algorithm::Ecdsa(
            &signature::ECDSA_P384_SHA384_FIXED_SIGNING,
            &signature::ECDSA_P384_SHA384_FIXED,
        ),
    ),
    (
        "ES512",
        Algorithm::Ecdsa(
            &signature::ECDSA_P521_SHA512_FIXED_SIGNING,
            &signature::ECDSA_P521_SHA512_FIXED,
        ),
    ),
    ("HS256", Algorithm::Hmac(hmac::HMAC_SHA256)),
    ("HS384", Algorithm::Hmac(hmac::HMAC_SHA384)),
    ("HS512", Algorithm::Hmac(hmac::HMAC_SHA512)),
    ("EdDSA", Algorithm::Ed25519),
];

/// Why a file has no usable key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum KeyError {
    #[error("it contains no key, or an encrypted one")]
    Missing,
    #[error("the key is damaged, or not for this sign-method")]
    Unusable,
    #[error("the key is not supported: {0}")]
    Unsupported(String),
}

/// The key that signs tokens.
pub(crate) enum PrivateKey {
    Hmac(hmac::Key),
    Rsa(RsaKeyPair, &'static dyn RsaEncoding),
    Ecdsa(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

/// The key that verifies tokens.
pub(crate) enum PublicKey {
    Hmac(hmac::Key),
    Parsed(ParsedPublicKey),
}

impl Algorithm {
    /// Reads the key that signs: any text for HMAC, else a private key in PEM.
    pub(crate) fn private_key(self, text: &[u8]) -> Result<PrivateKey, KeyError> {
        let der = || {
            first_section(text, &["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY"])
                .map(|(_, der)| der)
        };
        let rejected =
            |der: &[u8]| tls::key_problem(der).map_or(KeyError::Unusable, KeyError::Unsupported);
        Ok(match self {
            // An empty secret would let anyone sign tokens.
            Self::Hmac(_) if text.trim_ascii().is_empty() => return Err(KeyError::Missing),
            Self::Hmac(algorithm) => PrivateKey::Hmac(hmac::Key::new(algorithm, text)),
            Self::Rsa(encoding, _) => {
                let der = der()?;
                let pair = RsaKeyPair::from_pkcs8(&der).or_else(|_| RsaKeyPair::from_der(&der));
                PrivateKey::Rsa(pair.map_err(|_| rejected(&der))?, encoding)
            }
            Self::Ecdsa(algorithm, _) => {
                let der = der()?;
                let pair = EcdsaKeyPair::from_private_key_der(algorithm, &der);
                PrivateKey::Ecdsa(pair.map_err(|_| rejected(&der))?)
            }
            Self::Ed25519 => {
                let der = der()?;
                PrivateKey::Ed25519(Ed25519KeyPair::from_pkcs8(&der).map_err(|_| rejected(&der))?)
            }
        })
    }

    /// Reads the key that verifies, from a public key or a certificate in PEM. HMAC has none and
    /// returns `None`.
    pub(crate) fn public_key(self, text: &[u8]) -> Result<Option<PublicKey>, KeyError> {
        let Some(verification) = self.verification() else {
            return Ok(None);
        };
        let (kind, mut der) =
            first_section(text, &["PUBLIC KEY", "RSA PUBLIC KEY", "CERTIFICATE"])?;
        if kind == "CERTIFICATE" {
            der = tls::public_key_of(&der).ok_or(KeyError::Unusable)?;
        }
        Ok(Some(PublicKey::Parsed(ParsedPublicKey::new(
            verification,
            der,
        )?)))
    }

    /// Returns the key that verifies what this one signs.
    ///
    /// # Errors
    /// [`KeyError::Unusable`] if the key is for another algorithm.
    pub(crate) fn public_half(self, key: &PrivateKey) -> Result<PublicKey, KeyError> {
        let public = match key {
            PrivateKey::Hmac(key) => return Ok(PublicKey::Hmac(key.clone())),
            PrivateKey::Rsa(pair, _) => pair.public_key().as_ref(),
            PrivateKey::Ecdsa(pair) => pair.public_key().as_ref(),
            PrivateKey::Ed25519(pair) => pair.public_key().as_ref(),
        };
        let verification = self.verification().ok_or(KeyError::Unusable)?;
        Ok(PublicKey::Parsed(ParsedPublicKey::new(
            verification,
            public,
        )?))
    }

    fn verification(self) -> Option<&'static dyn VerificationAlgorithm> {
        match self {
            Self::Hmac(_) => None,
            Self::Rsa(_, verification) | Self::Ecdsa(_, verification) => Some(verification),
            Self::Ed25519 => Some(&signature::ED25519),
        }
    }
}

impl PrivateKey {
    pub(crate) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Unspecified> {
        let random = SystemRandom::new();
        Ok(match self {
            Self::Hmac(key) => hmac::sign(key, message).as_ref().to_vec(),
            Self::Rsa(pair, encoding) => {
                let mut signature = vec![0; pair.public_modulus_len()];
                pair.sign(*encoding, &random, message, &mut signature)?;
                signature
            }
            Self::Ecdsa(pair) => pair.sign(&random, message)?.as_ref().to_vec(),
            Self::Ed25519(pair) => pair.try_sign(message)?.as_ref().to_vec(),
        })
    }
}

impl PublicKey {
    /// Returns whether the signature of a message is valid.
    pub(crate) fn has_signed(&self, message: &[u8], signature: &[u8]) -> bool {
        match self {
            Self::Hmac(key) => hmac::verify(key, message, signature).is_ok(),
            Self::Parsed(key) => key.verify_sig(message, signature).is_ok(),
        }
    }
}

impl From<KeyRejected> for KeyError {
    fn from(_: KeyRejected) -> Self {
        Self::Unusable
    }
}

/// Returns the kind and contents of the first PEM section of one of these kinds. Others may precede
/// it: `openssl ecparam` writes the parameters of the curve before the key. Damaged sections are
/// skipped, as in etcd.
fn first_section(text: &[u8], kinds: &[&str]) -> Result<(String, Vec<u8>), KeyError> {
    let mut error = KeyError::Missing;
    for section in tls::pem_sections(&quorate_net::text::decode(text)) {
        match section {
            Ok(section) if kinds.contains(&section.label.as_str()) => {
                return Ok((section.label, section.der));
            }
            Ok(_) => {}
            Err(_) => error = KeyError::Unusable,
        }
    }
    Err(error)
}
