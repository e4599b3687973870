//! The text of a JWT token (RFC 7519).
//!
//! It has three parts in base64url, separated by dots: header, claims, and a signature over both.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};

use super::signature::{PrivateKey, PublicKey};

/// The smallest number of seconds that does not fit a `u64`.
const SECS_END: f64 = u64::MAX as f64;

/// Why a token cannot be signed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignError {
    #[error("token signing attempted with verify-only key")]
    VerifyOnly,
    #[error("{0}")]
    Internal(String),
}

#[derive(Deserialize)]
struct Header {
    alg: String,
}

/// Validity period of a token in seconds since 1970. A missing bound means no limit.
#[derive(Deserialize)]
struct Times {
    #[serde(default, deserialize_with = "seconds")]
    exp: Option<f64>,
    #[serde(default, deserialize_with = "seconds")]
    nbf: Option<f64>,
}

/// Reads a date. A date that is present must be a number of seconds, not null.
fn seconds<'de, D: Deserializer<'de>>(date: D) -> Result<Option<f64>, D::Error> {
    let secs = f64::deserialize(date)?;
    if (0.0..SECS_END).contains(&secs) {
        Ok(Some(secs.round()))
    } else {
        Err(serde::de::Error::custom("not a date"))
    }
}

/// Signs a token. `algorithm` is the name for its header.
pub(crate) fn encode(
    claims: &impl Serialize,
    algorithm: &str,
    key: &PrivateKey,
) -> Result<String, SignError> {
    let internal = |error: &dyn std::fmt::Display| SignError::Internal(error.to_string());
    let header = serde_json::json!({"typ": "JWT", "alg": algorithm}).to_string();
    let claims = serde_json::to_vec(claims).map_err(|error| internal(&error))?;
    let signed = format!("{}.{}", BASE64.encode(header), BASE64.encode(claims));
    let signature = key
        .sign(signed.as_bytes())
        .map_err(|error| internal(&error))?;
    Ok(format!("{signed}.{}", BASE64.encode(signature)))
}

/// Verifies the algorithm, signature and validity period of a token and returns its claims.
///
/// # Errors
/// The reason, for the server's log.
pub(crate) fn decode<C: DeserializeOwned>(
    token: &str,
    algorithm: &str,
    key: &PublicKey,
    unix_secs: u64,
) -> Result<C, &'static str> {
    let (signed, signature) = token.rsplit_once('.').ok_or("not a token")?;
    let (header, claims) = signed.split_once('.').ok_or("not a token")?;
    let bytes = |part: &str| BASE64.decode(part).map_err(|_| "not in base64url");
    let Header { alg } = serde_json::from_slice(&bytes(header)?).map_err(|_| "malformed header")?;
    if alg != algorithm {
        return Err("signed with another algorithm");
    }
    if !key.has_signed(signed.as_bytes(), &bytes(signature)?) {
        return Err("invalid signature");
    }
    let claims = bytes(claims)?;
    let Times { exp, nbf } = serde_json::from_slice(&claims).map_err(|_| "malformed dates")?;
    let now = unix_secs as f64;
    // A token expires at the second in `exp`, not after it.
    if exp.is_some_and(|exp| exp <= now) {
        return Err("expired");
    }
    if nbf.is_some_and(|nbf| nbf > now) {
        return Err("not valid yet");
    }
    serde_json::from_slice(&claims).map_err(|_| "missing or malformed claims")
}
