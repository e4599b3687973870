//! The output formats of the commands. They write to any writer, and decide nothing about it.
//!
//! ```text
//! etcdctl's commands ─► Reply ─┬─► etcdctl/     the exact formats of --write-out
//!                              └─► reply_rows ─┐
//! our own commands ───► Row ───────────────────┴─► layout: table, JSON, YAML, CSV, plain
//! ```
//!
//! [`Decode`] shows the bytes of keys and values. This code runs for each byte of a list, so it is a
//! separate crate, which is optimised for speed.

mod cell;
mod decode;
mod etcdctl;
mod layout;
pub mod reply_rows;
mod table;

pub use cell::{Cell, Row};
pub use decode::{Decode, printable};
pub use etcdctl::{AuthReply, Format, Health, Printer, Reply, printer, write_range};
pub use layout::{Layout, RowWriter};
use quorate_values::{kubernetes, lossless, yaml};

/// Why a reply was not printed.
#[derive(Debug, thiserror::Error)]
pub enum PrintError {
    /// The format with this name cannot print it.
    #[error("{0} not supported as output format")]
    Unsupported(&'static str),
    #[error(transparent)]
    Io(#[from] std::io::Error),
}
