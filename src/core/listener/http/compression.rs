//! Compresses pages with gzip. As in etcd, only `/metrics` uses it.

use std::io::Write;

use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use http::{
    HeaderMap, HeaderValue,
    header::{ACCEPT_ENCODING, CONTENT_ENCODING},
};

/// Compresses a page if the request prefers that, and notes it in the headers of the response.
pub fn encode_page(page: String, request: &HeaderMap, response: &mut HeaderMap) -> Bytes {
    let gzip = weight(request, "gzip");
    let plain = weight(request, "identity").or_else(|| weight(request, "*"));
    // With equal weights etcd does not compress.
    if gzip.unwrap_or(0.0) <= plain.unwrap_or(0.0) {
        return page.into();
    }
    response.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder
        .write_all(page.as_bytes())
        .and_then(|()| encoder.finish())
        .expect("memory takes every write")
        .into()
}

/// Returns the weight that `Accept-Encoding` gives an encoding: 0.5 for `gzip;q=0.5`.
fn weight(request: &HeaderMap, encoding: &str) -> Option<f32> {
    let values = request
        .get_all(ACCEPT_ENCODING)
        .iter()
        .filter_map(|value| value.to_str().ok());
    for entry in values.flat_map(|value| value.split(',')) {
        let (name, parameter) = entry.split_once(';').unwrap_or((entry, "q=1"));
        if name.trim() == encoding
            && let Some(number) = parameter.trim().strip_prefix("q=")
            && let Ok(weight) = number.parse()
        {
            return Some(weight);
        }
    }
    None
}
