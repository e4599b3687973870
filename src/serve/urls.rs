//! URLs in the server's flags: lists of URLs, and the addresses to listen on.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs},
};

pub use quorate_core::config::parse_url as parse;
use quorate_core::config::{ListenAddress, ListenUrl, ParsedUrl, UrlAddress, UrlError as NoUrl};
use quorate_net::dns::HostsFile;
use thiserror::Error;

/// Why a text is not a valid URL for a flag. Every message contains the URL.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum UrlError {
    #[error(transparent)]
    NoUrl(#[from] NoUrl),
    /// The host is a DNS name. It could resolve to several addresses, or to one of another machine.
    #[error("expected an IP address or localhost in a URL to listen on, not a name: {0}")]
    ListenName(String),
}

/// Parses URLs separated by commas. They are checked, sorted and free of duplicates, but not
/// rewritten.
///
/// # Errors
/// [`UrlError::NoUrl`].
pub fn parse_list(text: &str) -> Result<Vec<String>, UrlError> {
    let mut urls = BTreeSet::new();
    for url in text.split(',').map(str::trim) {
        parse(url)?;
        urls.insert(url.to_owned());
    }
    Ok(urls.into_iter().collect())
}

/// The address to listen on for a URL.
///
/// # Errors
/// [`UrlError::NoUrl`]; [`UrlError::ListenName`] for a DNS name other than `localhost`.
pub(crate) fn to_listen(text: &str) -> Result<ListenUrl, UrlError> {
    let parsed = parse(text)?;
    let address = match parsed.address {
        UrlAddress::Unix(path) => ListenAddress::Unix(path),
        UrlAddress::Tcp { host, port } if host == "localhost" => {
            // Like Go, it takes IPv6 only if the name has no other address.
            let listed = HostsFile::read()
                .addresses_of(&host)
                .into_iter()
                .min_by_key(IpAddr::is_ipv6);
            ListenAddress::Tcp((listed.unwrap_or(Ipv4Addr::LOCALHOST.into()), port).into())
        }
        UrlAddress::Tcp { host, port } => {
            let ip: IpAddr = host
                .parse()
                .map_err(|_| UrlError::ListenName(text.to_owned()))?;
            ListenAddress::Tcp((ip, port).into())
        }
    };
    Ok(ListenUrl {
        text: text.to_owned(),
        address,
        tls: parsed.tls,
    })
}

/// Whether both lists have the same addresses. Names are resolved only if the texts differ.
pub(crate) fn same_places(left: &[String], right: &[String]) -> bool {
    let texts = |urls: &[String]| urls.iter().cloned().collect::<BTreeSet<_>>();
    if texts(left) == texts(right) {
        return true;
    }
    let resolved = |urls: &[String]| urls.iter().map(|url| resolve(url)).collect::<BTreeSet<_>>();
    left.len() == right.len() && resolved(left) == resolved(right)
}

/// A comparable form of a URL: the address of its host, or the text if the host does not resolve.
fn resolve(text: &str) -> String {
    let Ok(ParsedUrl {
        tls,
        address: UrlAddress::Tcp { host, port },
    }) = parse(text)
    else {
        return text.to_owned();
    };
    let found: Vec<SocketAddr> = (host.as_str(), port)
        .to_socket_addrs()
        .unwrap_or_default()
        .collect();
    let ipv4 = found.iter().find(|address| address.is_ipv4());
    match ipv4.or(found.first()) {
        Some(address) => format!("{tls} {address}"),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_is_sorted_without_duplicates() {
        let urls = parse_list("http://b:1, http://a:2,http://b:1").unwrap();
        assert_eq!(urls, ["http://a:2", "http://b:1"]);
    }

    #[test]
    fn listening_needs_an_address_localhost_or_a_socket() {
        let address = |text| to_listen(text).map(|url| url.address);
        assert_eq!(
            address("http://localhost:0"),
            Ok(ListenAddress::Tcp("127.0.0.1:0".parse().unwrap()))
        );
        assert_eq!(
            address("http://[::1]:2379"),
            Ok(ListenAddress::Tcp("[::1]:2379".parse().unwrap()))
        );
        assert_eq!(
            address("unix:///run/q.sock"),
            Ok(ListenAddress::Unix("/run/q.sock".into()))
        );
        assert_eq!(
            address("unix://localhost:m1"),
            Ok(ListenAddress::Unix("localhost:m1".into()))
        );
        assert!(matches!(
            address("http://db.example:2379"),
            Err(UrlError::ListenName(_))
        ));
        assert!(matches!(
            address("http://:2379"),
            Err(UrlError::NoUrl(NoUrl::HostPort(_)))
        ));
        assert!(
            to_listen("https://127.0.0.1:2379").unwrap().tls
                && !to_listen("unix:///s").unwrap().tls
        );
    }

    #[test]
    fn a_name_and_its_address_are_the_same_place() {
        let list = |text: &str| vec![text.to_owned()];
        assert!(same_places(
            &list("http://localhost:2380"),
            &list("http://127.0.0.1:2380")
        ));
        assert!(!same_places(
            &list("http://127.0.0.1:2381"),
            &list("http://127.0.0.1:2380")
        ));
        assert!(!same_places(
            &list("https://127.0.0.1:2380"),
            &list("http://127.0.0.1:2380")
        ));
    }

    #[test]
    fn mangled_lists_are_refused_or_round_trip() {
        quorate_testing::mangle::never_panics_on_text(
            &["http://a:1,https://[::1]:2", "unix://x:1"],
            |text| {
                if let Ok(urls) = parse_list(text) {
                    assert_eq!(parse_list(&urls.join(",")), Ok(urls), "{text}");
                }
            },
        );
    }
}
