//! Finds out why a private key cannot be used. The TLS library reports only that it failed.

use std::ops::RangeInclusive;

use x509_parser::der_parser::{ber::BerObject, parse_ber};

const RSA_BITS: RangeInclusive<usize> = 2048..=8192;
/// The largest public exponent of an RSA key, as in AWS-LC.
const EXPONENT_BITS_MAX: usize = 33;
/// The fields of an RSA key with two primes. Source: RFC 8017, A.1.2.
const RSA_FIELDS: usize = 9;
/// The fields of a DSA key in the format of OpenSSL.
const DSA_FIELDS: usize = 6;

const RSA: &str = "1.2.840.113549.1.1.1";
const ELLIPTIC_CURVE: &str = "1.2.840.10045.2.1";
/// Ed25519, P-256, P-384 and P-521.
const USABLE: [&str; 4] = [
    "1.3.101.112",
    "1.2.840.10045.3.1.7",
    "1.3.132.0.34",
    "1.3.132.0.35",
];
/// The names of common algorithms and curves that cannot be used.
const UNUSABLE: [(&str, &str); 12] = [
    ("1.2.840.10040.4.1", "DSA"),
    ("1.2.840.113549.1.1.10", "RSA-PSS"),
    ("1.3.101.110", "X25519"),
    ("1.3.101.111", "X448"),
    ("1.3.101.113", "Ed448"),
    ("1.2.840.10045.3.1.1", "P-192"),
    ("1.3.132.0.33", "P-224"),
    ("1.3.132.0.10", "secp256k1"),
    ("1.3.36.3.3.2.8.1.1.7", "brainpoolP256r1"),
    ("1.3.36.3.3.2.8.1.1.11", "brainpoolP384r1"),
    ("1.3.36.3.3.2.8.1.1.13", "brainpoolP512r1"),
    ("1.2.156.10197.1.301", "SM2"),
];

/// Returns what is not supported about a key in PKCS #8, PKCS #1 or SEC 1. Returns `None` if the key
/// is damaged, or of a supported kind.
pub fn key_problem(der: &[u8]) -> Option<String> {
    let (_, key) = parse_ber(der).ok()?;
    let fields = key.as_sequence().ok()?;
    let second = fields.get(1)?;
    if let Ok(algorithm) = second.as_sequence() {
        // PKCS #8 names the algorithm, and wraps a key in one of the other formats.
        return match &*algorithm.first()?.as_oid().ok()?.to_id_string() {
            RSA => {
                let (_, wrapped) = parse_ber(fields.get(2)?.as_slice().ok()?).ok()?;
                rsa_problem(wrapped.as_sequence().ok()?)
            }
            ELLIPTIC_CURVE => curve_problem(algorithm.get(1)?),
            other => Some(format!("its algorithm is {}", unusable_name(other)?)),
        };
    }
    if second.as_biguint().is_err() {
        // SEC 1 has its curve in a tagged field.
        let (_, curve) = parse_ber(fields.get(2)?.as_slice().ok()?).ok()?;
        return curve_problem(&curve);
    }
    if fields.len() == DSA_FIELDS {
        return Some("its algorithm is DSA".to_owned());
    }
    rsa_problem(fields)
}

fn rsa_problem(fields: &[BerObject<'_>]) -> Option<String> {
    if let Some(further_primes) = fields.get(RSA_FIELDS) {
        let primes = 2 + further_primes.as_sequence().ok()?.len();
        return Some(format!(
            "it is an RSA key with {primes} primes, and only two primes are supported"
        ));
    }
    let bits_of = |at: usize| usize::try_from(fields.get(at)?.as_biguint().ok()?.bits()).ok();
    let bits = bits_of(1)?;
    if !RSA_BITS.contains(&bits) {
        return Some(format!("it is an RSA key of {bits} bits"));
    }
    let exponent_bits = bits_of(2)?;
    (exponent_bits > EXPONENT_BITS_MAX).then(|| {
        format!("its exponent has {exponent_bits} bits, and the limit is {EXPONENT_BITS_MAX}")
    })
}

fn curve_problem(curve: &BerObject<'_>) -> Option<String> {
    let Ok(id) = curve.as_oid() else {
        return Some("it has the parameters of a curve instead of its name".to_owned());
    };
    let id = id.to_id_string();
    Some(format!("its curve is {}", unusable_name(&id)?))
}

/// Returns the name of an algorithm or a curve, unless it is supported.
fn unusable_name(id: &str) -> Option<&str> {
    let known = UNUSABLE.iter().find(|(known, _)| *known == id);
    (!USABLE.contains(&id)).then(|| known.map_or(id, |(_, name)| name))
}
