//! Checks that a member connects from an address that its certificate names.

use std::net::IpAddr;

use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};

use super::certificate::PeerCertificate;
use crate::{dns::Resolver, host_names};

/// Compares the names in a client certificate with the client's address. Source: etcd 3.7,
/// `client/pkg/transport/listener_tls.go`.
///
/// The check succeeds if one of these holds:
///
/// 1. The certificate has no names and addresses.
/// 2. It contains the address.
/// 3. It contains a host name that resolves to the address.
/// 4. DNS or the hosts file maps the address to a name in it. Only this works for a wildcard such
///    as `*.lan`.
///
/// # Errors
/// If none holds; the text lists what was compared.
pub async fn check_address(certificate: &PeerCertificate, remote: IpAddr) -> Result<(), String> {
    check_address_by(certificate, remote, Resolver::of_the_system).await
}

/// Checks that the certificate names `remote`, directly or through DNS. A certificate without DNS
/// names and IP addresses passes.
async fn check_address_by(
    certificate: &PeerCertificate,
    remote: IpAddr,
    resolver: impl FnOnce() -> Resolver,
) -> Result<(), String> {
    let names = &certificate.dns_names;
    let addresses = &certificate.ip_addresses;
    let remote = remote.to_canonical();
    let names_no_host = names.is_empty() && addresses.is_empty();
    let has_address = addresses
        .iter()
        .any(|address| address.to_canonical() == remote);
    if names_no_host || has_address {
        return Ok(());
    }
    // All lookups run at the same time. Each may take seconds, and many names may not exist.
    let by_name = names
        .iter()
        .filter(|name| !name.starts_with("*."))
        .map(|name| check_name(name, remote).left_future());
    let mut lookups: FuturesUnordered<_> = by_name.collect();
    if !names.is_empty() {
        lookups.push(check_reverse(names, remote, resolver()).right_future());
    }
    let mut failures = Vec::new();
    while let Some(checked) = lookups.next().await {
        match checked {
            Ok(()) => return Ok(()),
            Err(failure) => failures.push(failure),
        }
    }
    let because = if failures.is_empty() {
        String::new()
    } else {
        format!(" ({})", failures.join("; "))
    };
    Err(format!(
        "tls: {remote} does not match the names in its certificate, {}{because}; \
         --peer-skip-client-san-verification disables this check",
        certificate.hosts().join(", ")
    ))
}

/// Checks that `name` resolves to the address.
async fn check_name(name: &str, remote: IpAddr) -> Result<(), String> {
    match host_names::look_up(name).await {
        Ok(found)
            if found
                .iter()
                .any(|found| found.ip().to_canonical() == remote) =>
        {
            Ok(())
        }
        Ok(_) => Err(format!("{name} has other addresses")),
        Err(error) => Err(format!("{name}: {error}")),
    }
}

/// Checks that the address resolves to one of `names`.
async fn check_reverse(names: &[String], remote: IpAddr, resolver: Resolver) -> Result<(), String> {
    match resolver.names_of(remote).await {
        Ok(found)
            if found
                .iter()
                .any(|found| names.iter().any(|name| is_named(name, found))) =>
        {
            Ok(())
        }
        Ok(found) if found.is_empty() => Err(format!("{remote} has no name")),
        Ok(found) => Err(format!("{remote} is called {}", found.join(", "))),
        Err(error) => Err(format!("{remote} has no name: {error}")),
    }
}

/// Compares a name in a certificate with a host name. As in etcd, `*` may replace several labels
/// here.
fn is_named(name: &str, found: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let found = found.to_ascii_lowercase();
    match name.strip_prefix('*') {
        Some(domain) if domain.starts_with('.') => found.ends_with(domain),
        _ => name == found,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dns::HostsFile;

    fn certificate(names: &[&str], addresses: &[&str]) -> PeerCertificate {
        PeerCertificate {
            common_name: "m".into(),
            dns_names: names.iter().map(|&name| name.to_owned()).collect(),
            ip_addresses: addresses.iter().map(|text| text.parse().unwrap()).collect(),
        }
    }

    /// Reads a hosts file and asks no name server.
    fn resolver() -> Resolver {
        Resolver::new(
            Vec::new(),
            HostsFile::parse(b"127.0.0.1 n1.lan\n10.0.0.9 n9.example\n"),
        )
    }

    #[tokio::test]
    async fn certificates_are_compared_with_the_remote_address() {
        let here: IpAddr = "127.0.0.1".parse().unwrap();
        for (names, addresses, ok) in [
            (&[][..], &[][..], true),
            (&[], &["127.0.0.1"], true),
            (&[], &["::ffff:127.0.0.1"], true),
            (&[], &["10.0.0.1"], false),
            (&["localhost"], &["10.0.0.1"], true),
            (&["*.example.com"], &[], false),
            (&["*.lan"], &[], true),
            (&["*.LAN"], &["10.0.0.1"], true),
            (&["n1.lan"], &[], true),
            (&["*.n1.lan"], &[], false),
            (&["*"], &[], false),
            (&["*lan"], &[], false),
        ] {
            let verdict = check_address_by(&certificate(names, addresses), here, resolver).await;
            assert_eq!(verdict.is_ok(), ok, "{names:?} {addresses:?}: {verdict:?}");
        }
    }

    #[tokio::test]
    async fn name_without_an_answer_does_not_delay_the_others() {
        let _unanswered = host_names::tests::hold_lookup("unanswered.test");
        let certificate = certificate(&["unanswered.test", "localhost"], &[]);
        let check = check_address_by(&certificate, "127.0.0.1".parse().unwrap(), resolver);
        // The first lookup ends only after 20 s.
        tokio::time::timeout(std::time::Duration::from_secs(15), check)
            .await
            .unwrap()
            .unwrap();
    }

    #[tokio::test]
    async fn refusals_list_all_compared_names() {
        let here: IpAddr = "127.0.0.1".parse().unwrap();
        let refusal = check_address_by(&certificate(&["*.example"], &["10.0.0.1"]), here, resolver)
            .await
            .unwrap_err();
        let begin = "tls: 127.0.0.1 does not match the names in its certificate, *.example, \
             10.0.0.1 (127.0.0.1 is called n1.lan); ";
        assert!(refusal.starts_with(begin), "{refusal}");
    }
}
