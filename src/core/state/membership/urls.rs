//! Parses the URLs of members: a scheme with host and port and nothing else, or with the path of a
//! unix socket.
//!
//! Servers check the URLs of new members here, and commands check their flags. The errors have
//! etcd's words where etcd has the same error.
//!
//! Source: etcd 3.7, `client/pkg/types/urls.go`. In addition a host must not be empty, a port must
//! be valid, and a socket needs a path: a member with any other URL would be unreachable.

use std::path::PathBuf;

use thiserror::Error;
use url::Host;

/// Why a URL is invalid. Every message contains the URL.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum UrlError {
    #[error("URL scheme must be http, https, unix, or unixs: {0}")]
    Scheme(String),
    #[error("URL address does not have the form \"host:port\": {0}")]
    HostPort(String),
    #[error("URL has a port outside 0 to 65535: {0}")]
    Port(String),
    #[error("URL must not contain a path: {0}")]
    Path(String),
    #[error("URL of a unix socket must name it: {0}")]
    NoSocketPath(String),
}

/// A valid URL of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParsedUrl {
    pub tls: bool,
    pub address: UrlAddress,
}

/// The socket that a URL names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UrlAddress {
    /// An IPv6 host has no brackets here.
    Tcp {
        host: String,
        port: u16,
    },
    Unix(PathBuf),
}

/// Parses a URL such as `https://host:2380` or `unix://path`. The scheme may have any case.
///
/// # Errors
/// - [`UrlError::Scheme`]: the scheme is missing, or is not `http`, `https`, `unix` or `unixs`.
/// - [`UrlError::HostPort`]: the address does not have the form `host:port`.
/// - [`UrlError::Port`]: the port is not a number from 0 to 65535.
/// - [`UrlError::Path`]: a path, a query or a fragment follows the port.
/// - [`UrlError::NoSocketPath`]: the URL of a Unix socket has no path.
pub fn parse_url(text: &str) -> Result<ParsedUrl, UrlError> {
    let (scheme, rest) = text
        .split_once("://")
        .ok_or_else(|| UrlError::Scheme(text.to_owned()))?;
    let scheme = scheme.to_ascii_lowercase();
    let tls = matches!(scheme.as_str(), "https" | "unixs");
    match scheme.as_str() {
        "http" | "https" => {
            let (address, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
            let (host, port) =
                host_and_port(address).ok_or_else(|| UrlError::HostPort(text.to_owned()))?;
            let port = port.parse().map_err(|_| UrlError::Port(text.to_owned()))?;
            if !path.is_empty() {
                return Err(UrlError::Path(text.to_owned()));
            }
            Ok(ParsedUrl {
                tls,
                address: UrlAddress::Tcp {
                    host: host.to_owned(),
                    port,
                },
            })
        }
        "unix" | "unixs" if rest.is_empty() => Err(UrlError::NoSocketPath(text.to_owned())),
        "unix" | "unixs" => Ok(ParsedUrl {
            tls,
            address: UrlAddress::Unix(PathBuf::from(rest)),
        }),
        _ => Err(UrlError::Scheme(text.to_owned())),
    }
}

/// Checks and sorts the peer URLs of a new member. Duplicates are kept. `None` if there are none or
/// one is invalid.
pub fn check_peer_urls(urls: &[String]) -> Option<Vec<String>> {
    let mut checked: Vec<_> = urls.iter().map(|url| url.trim().to_owned()).collect();
    checked.sort_unstable();
    (!checked.is_empty() && checked.iter().all(|url| parse_url(url).is_ok())).then_some(checked)
}

/// Splits `host:port`. An IPv6 host must have brackets, which are removed.
fn host_and_port(text: &str) -> Option<(&str, &str)> {
    let (host, port) = text.rsplit_once(':')?;
    // The `url` crate follows browsers and rejects a host name that ends in a number. etcd accepts
    // one, such as `etcd.1`. It also accepts letters beyond ASCII, for which the crate has no
    // tables here.
    // The crate knows no zones either, as in `[fe80::1%25eth0]`.
    let without_zone = match host.split_once("%25") {
        Some((address, zone))
            if address.starts_with('[') && zone.len() > 1 && zone.ends_with(']') =>
        {
            format!("{address}]")
        }
        _ => host.to_owned(),
    };
    let ascii = without_zone.replace(|letter: char| !letter.is_ascii(), "x");
    let is_valid = Host::parse(&ascii).is_ok() || Host::parse(&format!("{ascii}.name")).is_ok();
    if host.is_empty() || !is_valid {
        return None;
    }
    let bare = host
        .strip_prefix('[')
        .and_then(|host| host.strip_suffix(']'))
        .unwrap_or(host);
    Some((bare, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_invalid_url_has_its_own_error() {
        for (text, error) in [
            ("127.0.0.1:2379", UrlError::Scheme as fn(String) -> UrlError),
            ("", UrlError::Scheme),
            ("a:2380", UrlError::Scheme),
            ("ftp://127.0.0.1:1", UrlError::Scheme),
            ("http://127.0.0.1", UrlError::HostPort),
            ("http://a/path", UrlError::HostPort),
            ("http://:2380", UrlError::HostPort),
            ("http://[::1]", UrlError::HostPort),
            ("http://::1:2379", UrlError::HostPort),
            ("http://u@h:1", UrlError::HostPort),
            ("http://a b:1", UrlError::HostPort),
            ("http://127.0.0.1:x", UrlError::Port),
            ("http://127.0.0.1:", UrlError::Port),
            ("http://127.0.0.1:65536", UrlError::Port),
            ("http://127.0.0.1:2379/", UrlError::Path),
            ("http://a:2380/path", UrlError::Path),
            ("http://a:2380?x", UrlError::Path),
            ("unix://", UrlError::NoSocketPath),
        ] {
            assert_eq!(parse_url(text), Err(error(text.to_owned())));
        }
    }

    #[test]
    fn parts_are_read() {
        let tcp = |tls, host: &str, port| {
            Ok(ParsedUrl {
                tls,
                address: UrlAddress::Tcp {
                    host: host.into(),
                    port,
                },
            })
        };
        assert_eq!(
            parse_url("http://my_host.example:80"),
            tcp(false, "my_host.example", 80)
        );
        assert_eq!(parse_url("https://etcd.1:2380"), tcp(true, "etcd.1", 2380));
        assert_eq!(parse_url("HTTPS://[::1]:2380"), tcp(true, "::1", 2380));
        assert_eq!(
            parse_url("unixs://m1:1"),
            Ok(ParsedUrl {
                tls: true,
                address: UrlAddress::Unix("m1:1".into())
            })
        );
        assert_eq!(
            parse_url("unix:///run/q"),
            Ok(ParsedUrl {
                tls: false,
                address: UrlAddress::Unix("/run/q".into())
            })
        );
    }

    #[test]
    fn peer_urls_are_sorted_and_all_must_be_valid() {
        let check = |urls: &[&str]| {
            check_peer_urls(&urls.iter().map(|url| (*url).to_owned()).collect::<Vec<_>>())
        };
        assert_eq!(
            check(&["https://b:2380", " http://a:80", "unix://m1:1"]).unwrap(),
            ["http://a:80", "https://b:2380", "unix://m1:1"]
        );
        assert_eq!(check(&[]), None);
        assert_eq!(check(&["http://a:2380", "nonsense"]), None);
    }

    #[test]
    fn mangled_urls_are_refused_or_end_with_their_address() {
        let good = [
            "http://10.0.0.1:2380",
            "https://[::1]:2380",
            "unix:///run/q.sock",
            "http://\u{fc}ber.example:80",
            "http://h:",
        ];
        quorate_testing::mangle::never_panics_on_text(&good, |text| {
            let is_end = |address| match address {
                UrlAddress::Tcp { host, port } => {
                    !host.is_empty() && text.ends_with(&port.to_string())
                }
                UrlAddress::Unix(path) => text.ends_with(path.to_str().unwrap()),
            };
            assert!(
                parse_url(text).map_or(true, |url| is_end(url.address)),
                "{text}"
            );
        });
    }
}
