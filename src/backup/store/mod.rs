//! The place of a backup: a prefix in a bucket, or a local folder.
//!
//! | module | purpose |
//! |---|---|
//! | [`client`] | puts, gets, lists and deletes objects, with time limits |
//! | [`cloud`] | the settings for S3, Google Cloud Storage and Azure |
//! | [`scratch`] | temporary files for objects on their way |

mod client;
mod cloud;
mod scratch;

pub use client::Store;
pub use scratch::scratch_file;
pub(crate) use scratch::{BUFFER_BYTES, SnapshotFile, Spool, Upload, append, spool};
