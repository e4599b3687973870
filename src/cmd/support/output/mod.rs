//! Prints the results of commands.
//!
//! ```text
//! etcdctl's commands ─► Reply ─┬─► etcdctl/     the exact formats of --write-out
//!                              └─► reply_rows ─┐
//! our own commands ───► Row ───────────────────┴─► layout: table, JSON, YAML, CSV, plain
//! ```
//!
//! [`Output`] chooses the path by its [`Mode`]. Our own commands pass rows of named cells:
//!
//! ```text
//! output.rows(&[row!["name" => name, "size" => Cell::Size(bytes)]])   a short list
//! output.list(), then push and end                                    a list of any length
//! output.result("Moved 3 keys", row!["keys" => 3])                    a sentence, or a row with -o
//! ```
//!
//! [`decode`] shows the bytes of keys and values, with the help of [`kubernetes`].

mod cell;
mod decode;
mod etcdctl;
mod layout;
mod reply_rows;
mod stdout;
mod table;
mod yaml;

pub(crate) use cell::{Cell, Row, row};
pub(crate) use decode::{Decode, printable};
pub(crate) use etcdctl::{AuthReply, Format, Health, Reply, unsupported, write_range};
pub(crate) use layout::Layout;
pub(crate) use quorate_tools::values::lossless::lossless;
use quorate_tools::values::{kubernetes, lossless};
pub(crate) use reply_rows::{event_cell, event_row, health_cell, key_row};
pub(crate) use stdout::{
    FirstRow, List, Mode, Output, OutputOptions, clear_screen, line, styled_line,
};
