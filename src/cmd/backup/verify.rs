//! `backup verify`.

use quorate_backup::Verified;

use super::source::Source;
use crate::cmd::support::{
    error::{CliError, Kind},
    gotext::human_bytes,
    output::{Cell, Output, row},
};

/// Read a whole backup, and compare it with the hashes that the cluster reported
///
/// It exits with 1 if an object is missing or damaged, or a hash differs.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    source: Source,
}

impl Args {
    pub(crate) async fn run(self, output: &Output) -> Result<(), CliError> {
        output.check_rows()?;
        let Verified { objects, bytes, hashes, hashed_revision, problems } =
            self.source.read(async |backup| backup.verify().await).await?;
        let compared = match hashes {
            0 => "no hash of the cluster was compared".into(),
            _ => format!("{hashes} of the cluster's hashes agree, up to revision {hashed_revision}"),
        };
        let row = row![
            "objects" => objects,
            "size" => Cell::Size(bytes as i64),
            "hashes" => hashes,
            "hashed_revision" => hashed_revision,
            "problems" => problems.clone(),
        ];
        output.result(&format!("Read {objects} objects of {}; {compared}", human_bytes(bytes)), row)?;
        if problems.is_empty() {
            return Ok(());
        }
        let error = CliError::new(Kind::General, format!("the backup is damaged:\n{}", problems.join("\n")));
        Err(error
            .hint("Put the objects back. A restart of `quorate backup run` saves a new snapshot, for the moments from then on."))
    }
}
