//! Reads the path of an HTTP request as etcd does. Source: Go 1.26, `net/http/server.go`.

use std::borrow::Cow;

use http::{HeaderValue, Response, StatusCode, Uri, header::LOCATION};
use percent_encoding::percent_decode_str;
use quorate_state::tree::path;

/// Returns a redirect if the path contains `//`, `.` or `..`. Its status keeps method and body.
pub fn redirect_to_clean<B>(uri: &Uri, empty: B) -> Option<Response<B>> {
    let mut clean = String::from_utf8_lossy(&path::clean(uri.path().as_bytes())).into_owned();
    if clean.is_empty() || uri.path().ends_with('/') {
        clean.push('/');
    }
    if clean == uri.path() {
        return None;
    }
    let query = uri.query().map_or_default(|query| format!("?{query}"));
    // Browsers would read `/\name` as the address of another host.
    let location = HeaderValue::try_from(clean.replace('\\', "%5C") + &query).ok()?;
    let mut response = Response::new(empty);
    *response.status_mut() = StatusCode::TEMPORARY_REDIRECT;
    response.headers_mut().insert(LOCATION, location);
    Some(response)
}

/// Returns the path without escapes such as `%65`.
pub fn unescaped_path(uri: &Uri) -> Cow<'_, str> {
    percent_decode_str(uri.path()).decode_utf8_lossy()
}
