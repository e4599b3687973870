//! Prints replies. A command passes a [`Reply`] and never formats it itself; each format is a
//! [`Printer`].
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
mod guided;
mod json;
mod kubernetes;
mod layout;
mod list;
mod protobuf;
mod reply_rows;
mod rows;
mod simple;
mod table;
mod yaml;

pub use auth::{AuthReply, write_range};
pub(crate) use cell::row;
pub use cell::{Cell, Row};
pub use decode::{Decode, from_lossless, lossless, printable};
pub use guided::{MemberDetail, PlanStep, Votes};
pub use layout::Layout;
pub use list::{FirstRow, List, RowOptions};
pub use reply_rows::{event_cell, key_row};

use super::error::{CliError, Kind};
use quorate_core::offline::backup::{FileHash, FileStatus};
use quorate_proto::etcdserverpb::{
    AlarmResponse, DeleteRangeResponse, DowngradeResponse, HashKvResponse, LeaseGrantResponse, LeaseKeepAliveResponse,
    LeaseLeasesResponse, LeaseRevokeResponse, LeaseTimeToLiveResponse, MemberAddResponse, MemberListResponse,
    MemberPromoteResponse, MemberRemoveResponse, MemberUpdateResponse, MoveLeaderResponse, PutResponse, RangeResponse,
    ResponseHeader, StatusResponse, TxnResponse, WatchResponse,
};
use std::io::{self, Write};

/// An output format, by its name on the command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Simple,
    Fields,
    Json,
    Table,
    Protobuf,
}

impl Format {
    /// The format of that name.
    pub fn by_name(name: &str) -> Option<Self> {
        Some(match name {
            "simple" => Self::Simple,
            "fields" => Self::Fields,
            "json" => Self::Json,
            "table" => Self::Table,
            "protobuf" => Self::Protobuf,
            _ => return None,
        })
    }
}

/// The health of one endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Health {
    pub endpoint: String,
    /// Duration of the request as printed. Empty if there was no connection.
    pub took: String,
    /// Why it is not healthy.
    pub error: Option<String>,
}

/// A reply to print.
#[derive(Clone, Copy, Debug)]
pub enum Reply<'r> {
    Put(&'r PutResponse),
    Get {
        reply: &'r RangeResponse,
        /// Omit the keys.
        values_only: bool,
    },
    Del(&'r DeleteRangeResponse),
    Txn(&'r TxnResponse),
    Watch(&'r WatchResponse),
    LeaseGrant(&'r LeaseGrantResponse),
    LeaseRevoke {
        id: i64,
        reply: &'r LeaseRevokeResponse,
    },
    LeaseKeepAlive(&'r LeaseKeepAliveResponse),
    LeaseTimeToLive {
        reply: &'r LeaseTimeToLiveResponse,
        /// Whether the attached keys were requested.
        keys: bool,
    },
    LeaseList(&'r LeaseLeasesResponse),
    MemberAdd {
        /// The name for the new member's start, and its peer URLs as given.
        name: &'r str,
        peer_urls: &'r str,
        reply: &'r MemberAddResponse,
    },
    /// A member that was added before and has not been started yet.
    MemberAwaitingStart {
        name: &'r str,
        peer_urls: &'r str,
        reply: &'r MemberAddResponse,
    },
    /// A member for which nothing had to be changed.
    MemberUnchanged {
        id: u64,
        /// The relation of the member to the cluster, such as `is not in`.
        text: &'static str,
        reply: &'r MemberListResponse,
    },
    MemberDetails {
        header: &'r Option<ResponseHeader>,
        members: &'r [MemberDetail<'r>],
    },
    /// The plan of a dry run.
    Plan(&'r [PlanStep]),
    MemberRemove {
        id: u64,
        reply: &'r MemberRemoveResponse,
    },
    MemberUpdate {
        id: u64,
        reply: &'r MemberUpdateResponse,
    },
    MemberPromote {
        id: u64,
        reply: &'r MemberPromoteResponse,
    },
    MemberList(&'r MemberListResponse),
    Health(&'r [Health]),
    Status(&'r [(String, StatusResponse)]),
    HashKv(&'r [(String, HashKvResponse)]),
    MoveLeader {
        from: u64,
        to: u64,
        reply: &'r MoveLeaderResponse,
    },
    Alarm(&'r AlarmResponse),
    Downgrade {
        /// The name of the subcommand.
        step: &'static str,
        reply: &'r DowngradeResponse,
    },
    /// Summary of a snapshot file.
    FileStatus(&'r FileStatus),
    /// HashKV of a snapshot file.
    FileHash(&'r FileHash),
    Auth(AuthReply<'r>),
}

/// One output format.
pub trait Printer {
    /// Writes the reply.
    ///
    /// # Errors
    /// [`Kind::Unsupported`] if this format cannot print the reply; errors of writing.
    fn print(&self, out: &mut dyn Write, reply: Reply<'_>) -> Result<(), CliError>;
}

/// Standard output in the requested format.
pub struct Output {
    format: Format,
    hex: bool,
    options: RowOptions,
    writer: parking_lot::Mutex<layout::RowWriter>,
}

impl Output {
    /// Creates an output. `hex` prints byte strings and ids in hexadecimal, if the format supports
    /// it.
    pub fn new(format: Format, hex: bool) -> Self {
        Self { format, hex, options: RowOptions::default(), writer: Default::default() }
    }

    /// Adds the settings for rows. Every layout counts as [`Format::Json`], so that commands omit
    /// the lines that are meant for people.
    pub fn with(self, options: RowOptions) -> Self {
        Self { format: if options.layout.is_some() { Format::Json } else { self.format }, options, ..self }
    }

    /// Whether the output is a terminal, and no format was requested.
    pub fn is_for_person(&self) -> bool {
        self.options.is_for_person
    }

    /// The format.
    pub fn format(&self) -> Format {
        self.format
    }

    /// Writes the reply and flushes.
    ///
    /// # Errors
    /// As [`Printer::print`].
    pub fn print(&self, reply: Reply<'_>) -> Result<(), CliError> {
        let mut out = io::BufWriter::new(io::stdout().lock());
        self.write(&mut out, reply)?;
        Ok(out.flush()?)
    }

    /// Writes the reply to `out`.
    ///
    /// # Errors
    /// As [`Printer::print`].
    pub fn write(&self, out: &mut dyn Write, reply: Reply<'_>) -> Result<(), CliError> {
        if self.options.layout.is_some() || self.is_for_person() && reply_rows::is_list(reply) {
            let rows = reply_rows::rows(reply);
            let is_notification = rows.is_empty() && matches!(reply, Reply::Watch(_));
            return self.write_rows(out, &rows, !is_notification);
        }
        self.remember(|| reply_rows::rows(reply).into_iter().next());
        let decode = self.options.decode.or(self.is_for_person().then_some(Decode::Auto));
        printer(self.format, self.hex, decode).print(out, reply)
    }
}

/// Writes a line that is the same in every format, and flushes.
///
/// # Errors
/// Errors of writing.
pub fn line(text: &str) -> Result<(), CliError> {
    let mut out = io::stdout().lock();
    writeln!(out, "{text}")?;
    Ok(out.flush()?)
}

/// Erases the screen for the next page. It takes two steps, because terminals copy the screen into
/// their history when all of it is erased at once.
pub fn clear_screen() -> Result<(), CliError> {
    let mut out = io::stdout().lock();
    out.write_all(b"\x1b[2H\x1b[J\x1b[H\x1b[K")?;
    Ok(out.flush()?)
}

fn printer(format: Format, hex: bool, decode: Option<Decode>) -> Box<dyn Printer> {
    match format {
        Format::Simple => Box::new(simple::Simple { hex, decode }),
        Format::Fields => Box::new(fields::Fields { hex }),
        Format::Json => Box::new(json::Json { hex }),
        Format::Table => Box::new(table::Table),
        Format::Protobuf => Box::new(protobuf::Protobuf),
    }
}

/// The error of a format that cannot print a reply.
pub fn unsupported(format: &str) -> CliError {
    CliError::new(Kind::Unsupported, format!("{format} not supported as output format"))
}

#[cfg(test)]
pub(crate) mod samples;
