//! The formats of etcdctl's `--write-out`. Each is a [`Printer`] of [`Reply`].
//!
//! | format | for |
//! |---|---|
//! | `simple` | people and pipes |
//! | `fields` | tools that read lines |
//! | `json`, `protobuf` | programs |
//! | `table` | lists of members and endpoints |
//!
//! The texts are exactly those of etcdctl, because scripts parse them. As in etcdctl, a format that
//! cannot print a reply fails after the request has been executed.

mod auth;
mod columns;
mod fields;
mod format;
mod json;
mod protobuf;
mod reply;
#[cfg(test)]
mod samples;
mod simple;
mod table;

pub use auth::{AuthReply, write_range};
pub use columns::Health;
pub(crate) use columns::initial_cluster;
pub use format::Format;
pub use reply::{Printer, Reply};

use super::decode::Decode;

/// Returns the printer of a format. Only `simple` uses `decode`.
pub fn printer(format: Format, hex: bool, decode: Option<Decode>) -> Box<dyn Printer> {
    match format {
        Format::Simple => Box::new(simple::Simple { hex, decode }),
        Format::Fields => Box::new(fields::Fields { hex }),
        Format::Json => Box::new(json::Json { hex }),
        Format::Table => Box::new(table::Table),
        Format::Protobuf => Box::new(protobuf::Protobuf),
    }
}
