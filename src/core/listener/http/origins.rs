//! The web origins whose scripts may use the HTTP endpoints (`--cors`).
//!
//! Browsers send a script's request to another origin only if the response's headers allow it.
//! Programs other than browsers ignore them.

use http::{
    HeaderMap, HeaderValue,
    header::{
        ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
        ORIGIN, VARY,
    },
};

/// The allowed origins, such as `https://admin.example`. If empty, all are allowed.
#[derive(Debug, Default)]
pub struct AllowedOrigins(Vec<String>);

impl AllowedOrigins {
    pub fn new(allowed: &[String]) -> Self {
        Self(allowed.to_vec())
    }

    /// Whether a request comes from an allowed origin, or from no web page.
    pub fn allow(&self, request: &HeaderMap) -> bool {
        request
            .get(ORIGIN)
            .is_none_or(|origin| self.0.is_empty() || self.contains(origin))
    }

    /// Whether a request comes from an origin that is listed by its name, or from no web page.
    pub fn allow_by_name(&self, request: &HeaderMap) -> bool {
        request
            .get(ORIGIN)
            .is_none_or(|origin| self.contains(origin))
    }

    fn contains(&self, origin: &HeaderValue) -> bool {
        self.0
            .iter()
            .any(|allowed| allowed.as_bytes() == origin.as_bytes())
    }

    /// Adds the headers that allow a browser to show the response to the script. `origin` is that
    /// of the request.
    pub fn add_headers(&self, origin: Option<HeaderValue>, response: &mut HeaderMap) {
        let allowed = if self.0.is_empty() {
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
        assert_eq!(allowed(&[], None).as_deref(), Some("*"));
        assert_eq!(
            allowed(&[], Some("https://a.example")).as_deref(),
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
