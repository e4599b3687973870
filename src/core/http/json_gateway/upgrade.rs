//! Recognises a request for a WebSocket.

use http::{
    HeaderMap, HeaderName,
    header::{CONNECTION, UPGRADE},
};

/// Whether a request asks for a WebSocket.
pub(super) fn asks_for_websocket(headers: &HeaderMap) -> bool {
    lists(headers, CONNECTION, "upgrade") && lists(headers, UPGRADE, "websocket")
}

/// Whether a header has this word in its list.
pub(super) fn lists(headers: &HeaderMap, name: HeaderName, word: &str) -> bool {
    let mut words = headers
        .get_all(name)
        .into_iter()
        .flat_map(|value| value.as_bytes().split(|byte| *byte == b','));
    words.any(|listed| listed.trim_ascii().eq_ignore_ascii_case(word.as_bytes()))
}
