//! Prints replies. A command passes a [`Reply`] and never formats it itself; each format is a
//! [`reply::Printer`].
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
//!
//! `--output` is our own. It prints rows of named cells in any [`Layout`]. Replies are converted to
//! rows by [`reply_rows`]. Commands that etcdctl does not have pass rows directly:
//!
//! ```text
//! output.rows(&[row!["name" => name, "size" => Cell::Size(bytes)]])   a short list
//! output.list(), then push and end                                    a list of any length
//! output.result("Moved 3 keys", row!["keys" => 3])                    a sentence, or a row with -o
//! ```

mod auth;
mod cell;
mod decode;
mod fields;
mod format;
mod guided;
mod json;
mod kubernetes;
mod layout;
mod list;
mod lossless;
mod protobuf;
mod reply;
mod reply_rows;
mod rows;
mod simple;
mod table;
mod yaml;

pub(crate) use auth::{AuthReply, write_range};
pub(crate) use cell::{Cell, Row, row};
pub(crate) use decode::{Decode, printable};
pub(crate) use format::{Format, ReportFormat, unsupported};
pub(crate) use guided::{MemberDetail, PlanStep, Votes};
pub(crate) use layout::Layout;
pub(crate) use list::{FirstRow, List, Output, RowOptions, clear_screen, line};
pub(crate) use lossless::{from_lossless, lossless};
pub(crate) use reply::Reply;
pub(crate) use reply_rows::{event_cell, key_row};
pub(crate) use rows::Health;

#[cfg(test)]
pub(crate) mod samples;
