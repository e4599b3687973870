//! The space of a prefix, and the result of a search.

use bytes::Bytes;
use quorate_proto::storage::PrefixUsage;
use quorate_tools::keys::search::Match;

use crate::cmd::support::output::{Cell, Row, row};

/// Describes the space of a prefix, or with `by_key` of a key.
pub(crate) fn usage_row(usage: &PrefixUsage, by_key: bool) -> Row<'static> {
    let title = if by_key { "key" } else { "prefix" };
    let mut row = vec![(title, Cell::Key(usage.prefix.clone()))];
    row.extend(row![
        "keys" => usage.keys,
        "bytes" => Cell::Size(usage.bytes.cast_signed()),
        "versions" => usage.versions,
        "version_bytes" => Cell::Size(usage.version_bytes.cast_signed()),
    ]);
    row
}

/// Describes where a text was found.
pub(crate) fn match_row(key: Bytes, found: Match) -> Row<'static> {
    // An excerpt is no document, so it is shown like a key.
    let (place, text) = match found {
        Match::Key => ("key", Cell::NULL),
        Match::Value(text) => ("value", Cell::Key(text)),
        Match::Field(text) => ("field", Cell::Key(text)),
    };
    row!["key" => Cell::Key(key), "in" => place, "text" => text]
}
