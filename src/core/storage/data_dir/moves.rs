//! Moves files within a data directory, so that a crash at any moment loses none of them.
//!
//! A file first gets its new name, and then loses its old one. A mark in `member/` exists until all
//! files are moved, so the next start continues the work.

use std::{
    fs::{
        File, {self},
    },
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use super::{
    DataDir, DataDirError, Result,
    files::{files_in, io_error, remove_file, replace_file, sync_dir},
    paths::{
        DAMAGED, DIRECTORIES, IDENTITY, LAST_RUN, LOCK, UNFINISHED, has_old_layout, log_dir,
        log_files, member_dir, old_state_file, state_file,
    },
};

/// Work on a directory that takes several steps.
#[derive(Clone, Copy, Debug)]
pub(super) enum Mark {
    /// The files of an earlier build are moved to `member/`.
    Layout,
    /// The log is moved to `--wal-dir`.
    Log,
    /// etcd's files are converted to ours.
    FromEtcd,
    /// Our files are converted to etcd's.
    ToEtcd,
}

impl Mark {
    const fn name(self) -> &'static str {
        match self {
            Self::Layout => "moving-files",
            Self::Log => "moving-log",
            Self::FromEtcd => "converting",
            Self::ToEtcd => "exporting",
        }
    }

    pub(super) fn is_set(self, root: &Path) -> bool {
        member_dir(root).join(self.name()).exists()
    }

    pub(super) fn set(self, root: &Path) -> Result<()> {
        replace_file(&member_dir(root), self.name(), b"")
    }

    pub(super) fn remove(self, root: &Path) -> Result<()> {
        remove_files(&[member_dir(root).join(self.name())])
    }
}

/// Whether the files of an earlier build have yet to be moved, or some of them.
pub fn needs_new_layout(root: &Path) -> bool {
    has_old_layout(root) || Mark::Layout.is_set(root)
}

impl DataDir {
    /// Moves the files of an earlier build from the root of the directory to `member/`.
    pub(super) fn move_old_layout(&self) -> Result<()> {
        let root = &self.root;
        let member = member_dir(&self.root);
        let old_dir = root.join("log");
        let new_dir = log_dir(root, None);
        let is_old_log_used =
            !is_same_dir(&old_dir, &self.log) && (self.log == new_dir || !self.has_log()?);
        let old_log = if is_old_log_used && old_dir.is_dir() {
            log_files(&old_dir)?
        } else {
            Vec::new()
        };
        let is_only_log = !old_log.is_empty() && !member.join(IDENTITY).exists();
        if !needs_new_layout(root) && !is_only_log {
            return Ok(());
        }
        let state = old_state_file(root);
        if !Mark::Layout.is_set(root) {
            // Without its state, the directory stays as it is for `recover salvage`.
            if state.is_err() && root.join(IDENTITY).exists() {
                return state.map(drop);
            }
            tracing::info!(path = %member.display(), "moving the member's files to a new folder; earlier builds cannot open it");
            Mark::Layout.set(root)?;
        }
        if let Ok(state) = state {
            link_or_copy(&state, &state_file(root))?;
            sync_dir(&self.states())?;
        }
        move_files(&old_log, &new_dir)?;
        let notes =
            [DIRECTORIES, LAST_RUN, DAMAGED, UNFINISHED, IDENTITY].map(|name| root.join(name));
        move_files(
            &notes
                .into_iter()
                .filter(|path| path.exists())
                .collect::<Vec<_>>(),
            &member,
        )?;
        remove_files(&files_in(&root.join("state"))?)?;
        remove_files(&[root.join(LOCK)])?;
        // A folder stays if it is a mount point or has other files.
        drop(fs::remove_dir(root.join("state")));
        if is_old_log_used {
            drop(fs::remove_file(old_dir.join(LOCK)).and_then(|()| fs::remove_dir(&old_dir)));
        }
        Mark::Layout.remove(root)
    }

    /// Moves a log in `member/wal` to `--wal-dir`. A restore that was not given that flag has put
    /// it there.
    pub(super) fn move_log(&self) -> Result<()> {
        let default = log_dir(&self.root, None);
        let files = log_files(&default)?;
        let is_begun = Mark::Log.is_set(&self.root);
        if is_same_dir(&default, &self.log) {
            return if is_begun {
                Err(DataDirError::LogMoving {
                    path: default.display().to_string(),
                })
            } else {
                Ok(())
            };
        }
        if !is_begun {
            if files.is_empty() {
                return Ok(());
            }
            if self.has_log()? {
                return Err(DataDirError::TwoLogs {
                    own: default.display().to_string(),
                    other: self.log.display().to_string(),
                });
            }
            tracing::info!(to = %self.log.display(), "moving the raft log to --wal-dir");
            Mark::Log.set(&self.root)?;
        }
        move_files(&files, &self.log)?;
        Mark::Log.remove(&self.root)
    }
}

pub(super) fn is_same_dir(left: &Path, right: &Path) -> bool {
    let id = |path: &Path| path.metadata().ok().map(|dir| (dir.dev(), dir.ino()));
    id(left) == id(right)
}

/// Moves files of one folder to another folder, which may be on another file system.
pub(super) fn move_files(files: &[PathBuf], to: &Path) -> Result<()> {
    if files
        .first()
        .and_then(|file| file.parent())
        .is_none_or(|from| is_same_dir(from, to))
    {
        return Ok(());
    }
    for file in files {
        link_or_copy(
            file,
            &to.join(file.file_name().expect("the path is that of a file")),
        )?;
    }
    sync_dir(to)?;
    remove_files(files)
}

/// Gives a file a second name, or copies it if that is impossible. The caller syncs the folder.
pub(super) fn link_or_copy(from: &Path, to: &Path) -> Result<()> {
    remove_file(to)?;
    let linked = fs::hard_link(from, to).or_else(|_| fs::copy(from, to).map(drop));
    linked
        .and_then(|()| File::open(to)?.sync_all())
        .map_err(io_error(to))
}

/// Removes files of one folder durably. They need not exist.
pub(super) fn remove_files(files: &[PathBuf]) -> Result<()> {
    files.iter().try_for_each(|file| remove_file(file))?;
    files
        .first()
        .and_then(|file| file.parent())
        .map_or(Ok(()), sync_dir)
}
