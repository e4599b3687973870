//! The URL for an endpoint as users write it.

use crate::error::Error;

/// The URL of `host:port`, `http://host:port`, `https://host:port`, `unix:///path` or
/// `unixs:///path`. `tls_by_default` decides whether an endpoint without a scheme uses TLS.
///
/// # Errors
/// [`Error::BadEndpoint`].
pub fn address(endpoint: &str, tls_by_default: bool) -> Result<String, Error> {
    if endpoint.starts_with("unix:") || endpoint.starts_with("unixs:") {
        return Ok(endpoint.to_owned());
    }
    let (scheme, host) = match endpoint.split_once("://") {
        // Like etcd's client, it ignores a user and a path in a URL.
        Some((scheme, rest)) => {
            let authority = rest
                .split_once('/')
                .map_or(rest, |(authority, _)| authority);
            let host = authority
                .rsplit_once('@')
                .map_or(authority, |(_, host)| host);
            (scheme.to_ascii_lowercase(), host)
        }
        None => {
            let scheme = if tls_by_default { "https" } else { "http" };
            (
                scheme.to_owned(),
                endpoint.strip_suffix('/').unwrap_or(endpoint),
            )
        }
    };
    if !matches!(&*scheme, "http" | "https") || host.is_empty() || host.contains(['/', ' ', '@']) {
        return Err(Error::BadEndpoint(without_user(endpoint)));
    }
    // In Go, a port alone means this machine.
    if host
        .strip_prefix(':')
        .is_some_and(|port| port.parse::<u16>().is_ok())
    {
        return Ok(format!("{scheme}://localhost{host}"));
    }
    Ok(format!("{scheme}://{host}"))
}

/// Removes `user:password@` from an endpoint, so that no message can show it. Like etcd's client,
/// this one does not use that part of a URL. If it is unclear where the host begins, the result is
/// one that [`address`] refuses.
pub fn without_user(endpoint: &str) -> String {
    let is_socket = endpoint.starts_with("unix:") || endpoint.starts_with("unixs:");
    let Some((before, host)) = endpoint.rsplit_once('@').filter(|_| !is_socket) else {
        return endpoint.to_owned();
    };
    match before.split_once("://") {
        Some((scheme, user)) if !user.contains('/') => format!("{scheme}://{host}"),
        _ => format!("***@{host}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoint_scheme_is_optional() {
        let plain = |endpoint| address(endpoint, false).unwrap();
        assert_eq!(plain("127.0.0.1:2379"), "http://127.0.0.1:2379");
        assert_eq!(plain("http://[::1]:2379/"), "http://[::1]:2379");
        assert_eq!(
            plain("unix:///run/quorate.sock"),
            "unix:///run/quorate.sock"
        );
        assert_eq!(plain("https://a:1"), "https://a:1");
        assert_eq!(plain("HTTP://user:secret@a:1/v3"), "http://a:1");
        assert_eq!(plain(":1"), "http://localhost:1");
        assert_eq!(address("a:1", true).unwrap(), "https://a:1");
        assert_eq!(address("http://a:1", true).unwrap(), "http://a:1");
    }

    #[test]
    fn password_is_removed_or_refused() {
        assert_eq!(without_user("https://u:p@q@a:1"), "https://a:1");
        assert_eq!(without_user("unix://a@b"), "unix://a@b");
        for unclear in ["u:p@a:1", "http://u:p/q@a:1", "http://b:2/c@a:1"] {
            assert_eq!(without_user(unclear), "***@a:1");
        }
        assert!(address("***@a:1", false).is_err());
    }

    #[test]
    fn malformed_endpoints_are_refused() {
        for bad in ["", "nourl://", "ftp://a:1", "a:1/path"] {
            assert!(
                matches!(address(bad, false), Err(Error::BadEndpoint(_))),
                "{bad}"
            );
        }
    }
}
