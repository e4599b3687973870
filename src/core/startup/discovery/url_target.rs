//! Compares URLs by their targets: a host name and its address are the same target.

use std::{collections::BTreeSet, net::IpAddr};

use futures_util::future::join_all;
use quorate_net::host_names;
use quorate_state::membership::{UrlAddress, parse_url};

/// A URL with the addresses of its host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct UrlTarget {
    pub url: String,
    /// Empty if the host is unknown, or the URL has none.
    pub addresses: BTreeSet<IpAddr>,
}

impl UrlTarget {
    /// Resolves the host in the same way as a connection does. An unknown host has no addresses,
    /// and equals only itself.
    pub(crate) async fn resolve(url: &str) -> Self {
        let mut addresses = BTreeSet::new();
        if let Some((host, _)) = host_and_port(url) {
            match host_names::look_up(&host).await {
                Ok(found) => addresses.extend(found.iter().map(|found| found.ip())),
                Err(error) => tracing::warn!(url, %error, "the host of a URL can't be looked up"),
            }
        }
        Self {
            url: url.to_owned(),
            addresses,
        }
    }

    /// Resolves several URLs at the same time.
    pub(crate) async fn resolve_all(urls: &[String]) -> Vec<Self> {
        join_all(urls.iter().map(|url| Self::resolve(url))).await
    }

    /// Returns the scheme, such as `http`.
    pub(crate) fn scheme(&self) -> &str {
        self.url.split_once("://").map_or("", |(scheme, _)| scheme)
    }

    /// Returns whether both have the same port and a common address. Ignores the scheme.
    pub(crate) fn shares_address(&self, other: &Self) -> bool {
        let port = |target: &Self| host_and_port(&target.url).map(|(_, port)| port);
        port(self) == port(other) && !self.addresses.is_disjoint(&other.addresses)
    }

    /// Returns whether both URLs lead to the same target with the same scheme.
    pub(crate) fn is_same_as(&self, other: &Self) -> bool {
        self.url == other.url || (self.scheme() == other.scheme() && self.shares_address(other))
    }
}

/// Returns whether both lists have the same targets, in any order.
pub(crate) fn same_targets(left: &[UrlTarget], right: &[UrlTarget]) -> bool {
    let all_in = |these: &[UrlTarget], those: &[UrlTarget]| {
        these
            .iter()
            .all(|this| those.iter().any(|that| this.is_same_as(that)))
    };
    left.len() == right.len() && all_in(left, right) && all_in(right, left)
}

/// Returns host and port of a URL; an IPv6 address has no brackets.
fn host_and_port(url: &str) -> Option<(String, u16)> {
    match parse_url(url).ok()?.address {
        UrlAddress::Tcp { host, port } => Some((host, port)),
        UrlAddress::Unix(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target(url: &str, addresses: &[&str]) -> UrlTarget {
        UrlTarget {
            url: url.into(),
            addresses: addresses
                .iter()
                .map(|address| address.parse().unwrap())
                .collect(),
        }
    }

    #[test]
    fn host_names_equal_their_addresses() {
        let name = target("http://m1.example:2380", &["192.0.2.1", "2001:db8::1"]);
        let address = target("http://192.0.2.1:2380", &["192.0.2.1"]);
        assert!(name.is_same_as(&address) && address.is_same_as(&name));
        assert!(
            !name.is_same_as(&target("http://192.0.2.1:2381", &["192.0.2.1"])),
            "another port"
        );
        assert!(
            !name.is_same_as(&target("https://192.0.2.1:2380", &["192.0.2.1"])),
            "another scheme"
        );
        assert!(name.shares_address(&target("https://192.0.2.1:2380", &["192.0.2.1"])));
    }

    #[test]
    fn unknown_hosts_equal_only_themselves() {
        let unknown = target("http://nowhere.example:1", &[]);
        assert!(unknown.is_same_as(&unknown));
        assert!(!unknown.is_same_as(&target("http://elsewhere.example:1", &[])));
        assert!(target("unix:///a", &[]).is_same_as(&target("unix:///a", &[])));
        assert!(!target("unix:///a", &[]).is_same_as(&target("unix:///b", &[])));
    }

    #[test]
    fn lists_are_compared_in_any_order() {
        let a = target("http://a:1", &[]);
        let b = target("http://b:1", &[]);
        assert!(same_targets(
            &[a.clone(), b.clone()],
            &[b.clone(), a.clone()]
        ));
        assert!(!same_targets(
            &[a.clone(), b.clone()],
            std::slice::from_ref(&a)
        ));
        assert!(!same_targets(&[a.clone(), a.clone()], &[a, b]));
    }

    #[tokio::test]
    async fn localhost_is_looked_up() {
        let name = UrlTarget::resolve("http://localhost:1").await;
        let address = UrlTarget::resolve("http://127.0.0.1:1").await;
        assert!(name.is_same_as(&address), "{name:?} {address:?}");
        assert_eq!(host_and_port("http://[::1]:5"), Some(("::1".to_owned(), 5)));
    }
}
