//! Keeps the file with the facts for the next start up to date, on a member and on a witness.

use std::path::PathBuf;

use quorate_storage::data_dir::notes::LastRun;

use crate::threads::run_blocking;

/// The file of [`LastRun`] in a data directory.
pub(crate) struct LastRunFile {
    data_dir: PathBuf,
    saved: Option<LastRun>,
    has_failed: bool,
}

impl LastRunFile {
    /// `saved` is the content of the file, if it is known.
    pub(crate) fn new(data_dir: PathBuf, saved: Option<LastRun>) -> Self {
        Self {
            data_dir,
            saved,
            has_failed: false,
        }
    }

    /// Writes the facts unless they are saved. Only the first of several failures is logged.
    pub(crate) async fn update(&mut self, facts: LastRun) {
        if self.saved.as_ref() == Some(&facts) {
            return;
        }
        let data_dir = self.data_dir.clone();
        let written = run_blocking(move || facts.write(&data_dir).map(|()| facts)).await;
        if let Err(error) = &written
            && !self.has_failed
        {
            tracing::warn!(
                %error,
                "the list of peers was not saved; until it is, a repair of this member may not find them"
            );
        }
        self.has_failed = written.is_err();
        self.saved = written.ok();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn failed_write_is_repeated() {
        let facts = || LastRun {
            peers: vec![(2, vec!["http://b:2380".to_owned()])],
            ..LastRun::default()
        };
        let dir = tempfile::tempdir().unwrap();
        let mut file = LastRunFile::new(dir.path().to_owned(), None);
        file.update(facts()).await;
        assert_eq!(LastRun::read(dir.path()), LastRun::default());

        std::fs::create_dir(dir.path().join("member")).unwrap();
        file.update(facts()).await;
        assert_eq!(LastRun::read(dir.path()), facts());
    }
}
