//! What the commands share. Nothing here uses a command.
//!
//! | purpose | modules |
//! |---|---|
//! | reading the command line | [`args`], [`key`], [`line_ends`], [`terminal`] |
//! | reading scripts and other text | [`text_input`], [`stray_syntax`] |
//! | running a command | [`context`], [`runtime`], [`error`], [`json_errors`] |
//! | talking to a cluster | [`client`] |
//! | a time in place of a revision, and the origins of events | [`point`], [`watch_origins`] |
//! | reading saved data instead | [`source`] |
//! | output and progress for many keys | [`keys`] |
//! | backup files | [`backup`], [`backup_args`], [`snapshot_file`] |
//! | files that a command writes | [`destination`] |
//! | printing results | [`output`], and [`rows`] for those that the console shows too |
//! | proxies | [`proxy`] |

pub(crate) mod args;
pub(crate) mod backup;
pub(crate) mod backup_args;
pub(crate) mod client;
pub(crate) mod context;
pub(crate) mod destination;
pub(crate) mod error;
pub(crate) mod json_errors;
pub(crate) mod key;
pub(crate) mod keys;
pub(crate) mod line_ends;
pub(crate) mod output;
pub(crate) mod point;
pub(crate) mod proxy;
pub(crate) mod rows;
pub(crate) mod runtime;
pub(crate) mod snapshot_file;
pub(crate) mod source;
pub(crate) mod state_dir;
pub(crate) mod stray_syntax;
pub(crate) mod terminal;
pub(crate) mod text_input;
pub(crate) mod watch_origins;
