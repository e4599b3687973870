//! The flags about users: tokens, cost of password checks, and the audit log.

use std::{path::PathBuf, time::Duration};

use quorate_client::gotext::{from_nanos, parse_nanos};
use quorate_core::security::users::{AuditTarget, AuthConfig, JwtConfig, TokenConfig};

use crate::{error::UserFlagError, flags, settings::Settings};

/// The costs that bcrypt supports. Other values mean the default.
/// Source: etcd 3.7, `server/auth/store.go`.
const BCRYPT_COSTS: std::ops::RangeInclusive<u64> = 4..=31;
/// Default validity of a JWT. Source: etcd 3.7, `server/auth/options.go`.
const JWT_TTL: Duration = Duration::from_secs(300);

/// The settings for authentication and audit.
pub(crate) fn auth_config(
    settings: &Settings,
    warnings: &mut Vec<String>,
) -> Result<AuthConfig, UserFlagError> {
    let default = AuthConfig::default();
    let cost = settings.get(flags::BCRYPT_COST);
    let bcrypt_cost = if BCRYPT_COSTS.contains(&cost) {
        u32::try_from(cost).expect("between 4 and 31")
    } else {
        warnings.push(format!(
            "--bcrypt-cost={cost} is not between 4 and 31; using {}",
            default.bcrypt_cost
        ));
        default.bcrypt_cost
    };
    Ok(AuthConfig {
        tokens: tokens(&settings.get(flags::AUTH_TOKEN), warnings)?,
        token_ttl: match settings.get(flags::AUTH_TOKEN_TTL) {
            0 => default.token_ttl,
            secs => Duration::from_secs(secs),
        },
        bcrypt_cost,
        certificates_name_users: settings.get(flags::CLIENT_CERT_AUTH),
        audit: match settings.get(flags::AUDIT_LOG).as_str() {
            "" => None,
            "stderr" => Some(AuditTarget::Stderr),
            path => Some(AuditTarget::File(path.into())),
        },
    })
}

fn tokens(text: &str, warnings: &mut Vec<String>) -> Result<TokenConfig, UserFlagError> {
    let mut parts = text.split(',');
    match parts.next() {
        Some("") | None => Ok(TokenConfig::None),
        // As in etcd, options of simple tokens are ignored.
        Some("simple") => Ok(TokenConfig::Simple),
        Some("jwt") => jwt(parts, warnings).map(TokenConfig::Jwt),
        Some(_) => Err(UserFlagError::Kind(text.to_owned())),
    }
}

/// Parses the `name=value` options of `--auth-token=jwt`. A known option must not be repeated.
fn jwt<'a>(
    options: impl Iterator<Item = &'a str>,
    warnings: &mut Vec<String>,
) -> Result<JwtConfig, UserFlagError> {
    let mut sign_method = None;
    let mut public_key = None;
    let mut private_key = None;
    let mut ttl = None;
    for option in options {
        let wrong = || UserFlagError::Option(option.to_owned());
        let (name, value) = option.split_once('=').ok_or_else(wrong)?;
        // A template leaves an option empty that has no value. etcd takes that for its absence.
        if value.is_empty() {
            continue;
        }
        let slot = match name {
            "sign-method" => &mut sign_method,
            "pub-key" => &mut public_key,
            "priv-key" => &mut private_key,
            "ttl" => &mut ttl,
            // As in etcd, an unknown option causes only a warning.
            _ => {
                warnings.push(format!(
                    "--auth-token: there is no option {name}; it has no effect"
                ));
                continue;
            }
        };
        if slot.replace(value).is_some() {
            return Err(wrong());
        }
    }
    if public_key.is_none() && private_key.is_none() {
        return Err(UserFlagError::Missing("pub-key or priv-key"));
    }
    let ttl = match ttl {
        None => JWT_TTL,
        Some(text) => match parse_nanos(text) {
            Ok(nanos) if nanos > 0 => from_nanos(nanos),
            _ => return Err(UserFlagError::Ttl(text.to_owned())),
        },
    };
    Ok(JwtConfig {
        sign_method: sign_method
            .ok_or(UserFlagError::Missing("sign-method"))?
            .to_owned(),
        public_key: public_key.map(PathBuf::from),
        private_key: private_key.map(PathBuf::from),
        ttl,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_simple_signed_or_none() {
        let read = |text| tokens(text, &mut Vec::new());
        assert_eq!(read(""), Ok(TokenConfig::None));
        assert_eq!(read("simple"), Ok(TokenConfig::Simple));
        let config = read("jwt,pub-key=a.pem,sign-method=RS256,priv-key=b.pem,ttl=10m").unwrap();
        let TokenConfig::Jwt(jwt) = config else {
            panic!("{config:?}")
        };
        assert_eq!(
            (jwt.sign_method.as_str(), jwt.ttl),
            ("RS256", Duration::from_secs(600))
        );
        assert_eq!(
            (jwt.public_key.unwrap(), jwt.private_key.unwrap()),
            ("a.pem".into(), "b.pem".into())
        );
        let TokenConfig::Jwt(jwt) = read("jwt,priv-key=a,pub-key=,sign-method=HS256,ttl=").unwrap()
        else {
            panic!("no signed token")
        };
        assert_eq!(jwt.ttl, JWT_TTL);
    }

    #[test]
    fn unknown_token_options_cause_warnings() {
        let mut warnings = Vec::new();
        assert!(tokens("jwt,priv-key=a,kid=b,sign-method=HS256", &mut warnings).is_ok());
        assert_eq!(
            warnings,
            ["--auth-token: there is no option kid; it has no effect"]
        );
    }

    #[test]
    fn mistakes_in_tokens_are_named() {
        for (text, error) in [
            ("other", UserFlagError::Kind("other".into())),
            ("jwt", UserFlagError::Missing("pub-key or priv-key")),
            ("jwt,pub-key=a", UserFlagError::Missing("sign-method")),
            ("jwt,pub-key", UserFlagError::Option("pub-key".into())),
            (
                "jwt,pub-key=a,pub-key=b,sign-method=RS256",
                UserFlagError::Option("pub-key=b".into()),
            ),
            ("jwt,key=a", UserFlagError::Missing("pub-key or priv-key")),
            (
                "jwt,pub-key=a,sign-method=RS256,ttl=0s",
                UserFlagError::Ttl("0s".into()),
            ),
        ] {
            assert_eq!(tokens(text, &mut Vec::new()), Err(error), "{text}");
        }
    }
}
