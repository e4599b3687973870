//! The arguments of the commands that read the objects of a backup.

use std::path::PathBuf;

use quorate_backup::{Backup, Error, SecretKeys};

use crate::cmd::support::{
    backup::{open_store, progress_bar},
    error::{CliError, note},
};

#[derive(Debug, clap::Args)]
pub(crate) struct Source {
    /// The backup: a local folder, or a URL that begins with s3://, gs:// or az://
    #[arg(value_name = "URL")]
    url: String,

    /// Decrypt with the secret keys in this file, as `age-keygen` writes it; may be repeated
    #[arg(long, value_name = "FILE")]
    identity: Vec<PathBuf>,
}

impl Source {
    /// Opens the backup, and shows a progress bar while `work` reads it.
    pub(crate) async fn read<T>(&self, work: impl AsyncFnOnce(Backup<'_>) -> Result<T, Error>) -> Result<T, CliError> {
        let (keys, store, bar) = (SecretKeys::read(&self.identity)?, open_store(&self.url, false)?, progress_bar("Downloading"));
        let warn = |text| bar.suspend(|| note(format_args!("Warning: {text}")));
        let progress = |bytes, total| {
            bar.set_length(total);
            bar.set_position(bytes);
        };
        let done = work(Backup::open(store, keys, &warn, &progress).await?).await;
        bar.finish_and_clear();
        Ok(done?)
    }
}
