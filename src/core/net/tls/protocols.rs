//! TLS versions and cipher suites, under the names in etcd's flags, which are Go's.

use std::sync::Arc;

use rustls::{
    CipherSuite, SupportedProtocolVersion,
    crypto::{CryptoProvider, aws_lc_rs},
    version,
};

use super::settings_error::TlsError;

/// A TLS version. Older versions are insecure and not supported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    #[default]
    Tls12,
    Tls13,
}

/// Versions and cipher suites that a handshake may use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Protocols {
    pub min: TlsVersion,
    /// `None` means the newest version.
    pub max: Option<TlsVersion>,
    /// Names of cipher suites for TLS 1.2; empty means all. As in Go, TLS 1.3 always has all of its
    /// suites.
    pub cipher_suites: Vec<String>,
}

/// Supported cipher suites of TLS 1.2.
const SUPPORTED: &[(&str, CipherSuite)] = &[
    (
        "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
        CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
    ),
    (
        "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
        CipherSuite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
    ),
    (
        "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
        CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
    ),
    (
        "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
        CipherSuite::TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
    ),
    (
        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
        CipherSuite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
    ),
    (
        "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
        CipherSuite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
    ),
    // Older names in Go.
    (
        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305",
        CipherSuite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
    ),
    (
        "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
        CipherSuite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
    ),
];

/// Names that etcd accepts but that have no effect here: TLS 1.3 suites are always on, the others
/// are insecure.
const WITHOUT_EFFECT: &[&str] = &[
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
    "TLS_RSA_WITH_RC4_128_SHA",
    "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA",
    "TLS_RSA_WITH_AES_256_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
];

impl Protocols {
    /// Validates the settings. Returns the configured suites that have no effect.
    ///
    /// # Errors
    /// If the lowest version is above the highest, a suite is unknown, or no suite is left.
    pub fn check(&self) -> Result<Vec<String>, TlsError> {
        if self.max.is_some_and(|max| max < self.min) {
            return Err(TlsError::VersionsCross);
        }
        if self.cipher_suites.is_empty() {
            return Ok(Vec::new());
        }
        if self.min == TlsVersion::Tls13 {
            return Err(TlsError::CipherSuitesOfTls13);
        }
        let is_supported = |name: &str| SUPPORTED.iter().any(|(supported, _)| *supported == name);
        if let Some(name) = self
            .cipher_suites
            .iter()
            .find(|name| !is_supported(name) && !WITHOUT_EFFECT.contains(&name.as_str()))
        {
            let known = SUPPORTED
                .iter()
                .map(|(name, _)| *name)
                .chain(WITHOUT_EFFECT.iter().copied());
            return Err(TlsError::UnknownCipherSuite {
                name: name.clone(),
                known: known.collect::<Vec<_>>().join(", "),
            });
        }
        let (chosen, without_effect): (Vec<_>, Vec<_>) = self
            .cipher_suites
            .iter()
            .cloned()
            .partition(|name| is_supported(name));
        // TLS 1.3 still works without them, unless it is turned off.
        if chosen.is_empty() && self.max == Some(TlsVersion::Tls12) {
            let supported = SUPPORTED
                .iter()
                .map(|(name, _)| *name)
                .collect::<Vec<_>>()
                .join(", ");
            return Err(TlsError::NoCipherSuite {
                given: without_effect.join(", "),
                supported,
            });
        }
        let is_of_tls_13 =
            |name: &str| name.starts_with("TLS_AES_") || name.starts_with("TLS_CHACHA20_");
        Ok(without_effect
            .into_iter()
            .filter(|name| !is_of_tls_13(name))
            .collect())
    }

    /// Returns the cryptography provider with the chosen suites.
    pub(super) fn provider(&self) -> Arc<CryptoProvider> {
        let mut provider = aws_lc_rs::default_provider();
        // Go offers this group too.
        provider
            .kx_groups
            .push(aws_lc_rs::kx_group::SECP256R1MLKEM768);
        if !self.cipher_suites.is_empty() {
            let chosen: Vec<CipherSuite> = SUPPORTED
                .iter()
                .filter(|(name, _)| self.cipher_suites.iter().any(|given| given == name))
                .map(|(_, id)| *id)
                .collect();
            provider
                .cipher_suites
                .retain(|suite| suite.tls13().is_some() || chosen.contains(&suite.suite()));
        }
        Arc::new(provider)
    }

    /// Returns the chosen versions.
    pub(super) fn versions(&self) -> Vec<&'static SupportedProtocolVersion> {
        let max = self.max.unwrap_or(TlsVersion::Tls13);
        [
            (TlsVersion::Tls13, &version::TLS13),
            (TlsVersion::Tls12, &version::TLS12),
        ]
        .into_iter()
        .filter(|(version, _)| (self.min..=max).contains(version))
        .map(|(_, supported)| supported)
        .collect()
    }
}

#[cfg(test)]
mod tests {
    use rustls::NamedGroup;

    use super::*;

    fn protocols(min: TlsVersion, max: Option<TlsVersion>, suites: &[&str]) -> Protocols {
        Protocols {
            min,
            max,
            cipher_suites: suites.iter().map(|&name| name.to_owned()).collect(),
        }
    }

    #[test]
    fn all_versions_and_suites_are_enabled_by_default() {
        let all = Protocols::default();
        assert!(all.check().unwrap().is_empty());
        assert_eq!(all.versions().len(), 2);
        assert_eq!(
            all.provider().cipher_suites.len(),
            aws_lc_rs::default_provider().cipher_suites.len()
        );
        assert_eq!(
            protocols(TlsVersion::Tls13, None, &[]).versions(),
            [&version::TLS13]
        );
        assert_eq!(
            protocols(TlsVersion::Tls12, Some(TlsVersion::Tls12), &[]).versions(),
            [&version::TLS12]
        );
    }

    #[test]
    fn post_quantum_key_exchange_is_preferred() {
        assert_eq!(
            Protocols::default().provider().kx_groups[0].name(),
            NamedGroup::X25519MLKEM768
        );
    }

    #[test]
    fn chosen_suites_do_not_affect_tls_1_3() {
        let one = protocols(
            TlsVersion::Tls12,
            None,
            &["TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305"],
        );
        assert!(one.check().unwrap().is_empty());
        let suites: Vec<_> = one
            .provider()
            .cipher_suites
            .iter()
            .filter(|suite| suite.tls13().is_none())
            .map(|s| s.suite())
            .collect();
        assert_eq!(
            suites,
            [CipherSuite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256]
        );
        assert_eq!(
            one.provider()
                .cipher_suites
                .iter()
                .filter(|suite| suite.tls13().is_some())
                .count(),
            3
        );
    }

    #[test]
    fn invalid_choices_are_refused_with_the_reason() {
        let text = |protocols: Protocols| protocols.check().unwrap_err().to_string();
        assert!(
            text(protocols(TlsVersion::Tls12, None, &["TLS_MADE_UP"]))
                .contains("there is no TLS cipher suite \"TLS_MADE_UP\"")
        );
        assert!(
            text(protocols(
                TlsVersion::Tls13,
                None,
                &["TLS_AES_128_GCM_SHA256"]
            ))
            .contains("only TLS 1.3 is allowed")
        );
        let weak = protocols(
            TlsVersion::Tls12,
            Some(TlsVersion::Tls12),
            &["TLS_RSA_WITH_AES_128_CBC_SHA"],
        );
        assert!(
            text(weak).contains(
                "none of the TLS cipher suites TLS_RSA_WITH_AES_128_CBC_SHA is supported"
            )
        );
        assert!(
            text(protocols(TlsVersion::Tls13, Some(TlsVersion::Tls12), &[]))
                .contains("above the maximum")
        );
    }

    #[test]
    fn weak_suites_are_reported_and_ignored() {
        let both = protocols(
            TlsVersion::Tls12,
            None,
            &[
                "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
                "TLS_RSA_WITH_RC4_128_SHA",
                "TLS_AES_128_GCM_SHA256",
            ],
        );
        assert_eq!(both.check().unwrap(), ["TLS_RSA_WITH_RC4_128_SHA"]);
    }
}
