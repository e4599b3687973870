//! Restricts the host names in plain HTTP requests, against DNS rebinding (CVE-2018-5702).
//!
//! The attack: a web page changes the address of its own name to that of this server. Its scripts
//! may then send requests to the server and read the responses. They cannot change the host name in
//! those requests, so a list of allowed names stops them. HTTPS needs no list: the certificate
//! would not match.

use http::{Request, Response, StatusCode, header::HOST};

use super::handler::{Body, failure};

/// The allowed names. If empty, all are allowed.
pub struct HostWhitelist(Vec<String>);

impl HostWhitelist {
    pub fn new(allowed: &[String]) -> Self {
        Self(allowed.to_vec())
    }

    /// Returns an error response if the request's host name is not allowed.
    pub(crate) fn refuse<B>(&self, request: &Request<B>) -> Option<Response<Body>> {
        if self.0.is_empty() {
            return None;
        }
        let name = host_name(request);
        if self.0.contains(&name) {
            return None;
        }
        let text = format!(
            "This request was sent to the host name {name:?}, which is not among those \
             allowed for plain HTTP.\n\
             Use HTTPS, or allow the name: --host-whitelist={name}\n\
             (Without this check web pages could reach the server by DNS rebinding, CVE-2018-5702.)"
        );
        Some(failure(StatusCode::MISDIRECTED_REQUEST, &text))
    }
}

/// The host name of a request, without the port.
fn host_name<B>(request: &Request<B>) -> String {
    let header = request
        .headers()
        .get(HOST)
        .and_then(|host| host.to_str().ok());
    let host = request
        .uri()
        .authority()
        .map(|authority| authority.as_str())
        .or(header)
        .unwrap_or_default();
    let host = host.rsplit_once('@').map_or(host, |(_, host)| host);
    match host.strip_prefix('[') {
        Some(rest) => rest.split(']').next().unwrap_or_default().to_owned(),
        None => host.split(':').next().unwrap_or_default().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(allowed: &[&str], host: &str) -> u16 {
        let hosts = HostWhitelist::new(
            &allowed
                .iter()
                .map(|&name| name.to_owned())
                .collect::<Vec<_>>(),
        );
        let request = Request::builder()
            .uri("/health")
            .header(HOST, host)
            .body(())
            .unwrap();
        hosts
            .refuse(&request)
            .map_or(200, |refusal| refusal.status().as_u16())
    }

    #[test]
    fn only_listed_hosts_are_allowed() {
        assert_eq!(status(&[], "evil.example:2379"), 200);
        assert_eq!(status(&["db.example"], "db.example:2379"), 200);
        assert_eq!(status(&["::1"], "[::1]:2379"), 200);
        assert_eq!(status(&["db.example"], "evil.example:2379"), 421);
        assert_eq!(status(&["db.example"], ""), 421);
    }
}
