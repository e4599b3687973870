//! The web origins whose scripts may use the HTTP endpoints (`--cors`).
//!
//! Browsers name the origin of a page in each of its requests, except in some with `GET`. Other
//! programs send no origin, or that of the server, as some libraries for WebSockets do.

use http::{
    HeaderMap, HeaderValue, Request,
    header::{
        ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
        ORIGIN, VARY,
    },
};
use quorate_config::ServerConfig;

use super::host_whitelist::{ALL, host_of, is_local_or_address, without_port};

/// The allowed origins, such as `https://admin.example`, or `*` for all.
#[derive(Debug, Default)]
pub struct AllowedOrigins(Vec<String>);

impl AllowedOrigins {
    pub fn new(allowed: &[String]) -> Self {
        Self(allowed.to_vec())
    }

    /// Allows `--cors`, and the advertised URLs. The member has no pages, and no foreign page has its name.
    pub fn of_member(config: &ServerConfig) -> Self {
        Self([&config.cors[..], &config.advertise_client_urls].concat())
    }

    /// Whether a request comes from an allowed origin, or from no web page.
    pub fn allow<B>(&self, request: &Request<B>) -> bool {
        self.allow_all() || self.allow_by_name(request)
    }

    /// Whether a request comes from an origin that is listed by its name, or from no web page.
    pub fn allow_by_name<B>(&self, request: &Request<B>) -> bool {
        let origin = request.headers().get(ORIGIN);
        origin.is_none_or(|origin| self.contains(origin) || is_of_server(origin, host_of(request)))
    }

    fn allow_all(&self) -> bool {
        self.0.iter().any(|allowed| allowed == ALL)
    }

    fn contains(&self, origin: &HeaderValue) -> bool {
        self.0
            .iter()
            .any(|allowed| allowed.as_bytes() == origin.as_bytes())
    }

    /// Adds the headers that allow a browser to show the response to the script. `origin` is that
    /// of the request.
    pub fn add_headers(&self, origin: Option<HeaderValue>, response: &mut HeaderMap) {
        let allowed = if self.allow_all() {
            HeaderValue::from_static("*")
        } else {
            // A cache must not give the response to a page of another origin.
            response.append(VARY, HeaderValue::from_static("Origin"));
            let Some(origin) = origin.filter(|origin| self.contains(origin)) else {
                return;
            };
            origin
        };
        response.insert(
            ACCESS_CONTROL_ALLOW_HEADERS,
            HeaderValue::from_static("accept, content-type, authorization"),
        );
        response.insert(
            ACCESS_CONTROL_ALLOW_METHODS,
            HeaderValue::from_static("POST, GET, OPTIONS, PUT, DELETE"),
        );
        response.insert(ACCESS_CONTROL_ALLOW_ORIGIN, allowed);
    }
}

/// Whether an origin is the server at `host` itself, which has no pages. Over plain HTTP, a foreign
/// page can have the same host name by DNS rebinding, but not the same address.
fn is_of_server(origin: &HeaderValue, host: &str) -> bool {
    let origin = origin.to_str().unwrap_or_default();
    let is_plain = origin.strip_prefix("http://") == Some(host);
    let is_secure = origin.strip_prefix("https://") == Some(host);
    is_secure || (is_plain && is_local_or_address(without_port(host)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allowed(origins: &[&str], origin: Option<&'static str>) -> Option<String> {
        let origins = AllowedOrigins::new(
            &origins
                .iter()
                .map(|&origin| origin.to_owned())
                .collect::<Vec<_>>(),
        );
        let mut headers = HeaderMap::new();
        origins.add_headers(origin.map(HeaderValue::from_static), &mut headers);
        headers
            .get(ACCESS_CONTROL_ALLOW_ORIGIN)
            .map(|value| value.to_str().unwrap().to_owned())
    }

    #[test]
    fn only_listed_origins_are_allowed() {
        assert_eq!(allowed(&[], Some("https://a.example")), None);
        assert_eq!(
            allowed(&["*"], Some("https://a.example")).as_deref(),
            Some("*")
        );
        assert_eq!(
            allowed(&["https://a.example"], Some("https://a.example")).as_deref(),
            Some("https://a.example")
        );
        assert_eq!(
            allowed(&["https://a.example"], Some("https://b.example")),
            None
        );
        assert_eq!(allowed(&["https://a.example"], None), None);
    }
}
