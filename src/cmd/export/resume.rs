//! The two files from which an interrupted export continues: its checkpoint and its partial output.

use std::{
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::Path,
};

use rustix::fs::OFlags;

/// The state of an export to a file.
#[derive(Default, serde::Serialize, serde::Deserialize)]
pub(super) struct Checkpoint {
    pub cluster_id: u64,
    pub prefix: Vec<u8>,
    pub revision: i64,
    pub next_key: Vec<u8>,
    pub keys: u64,
    pub bytes: u64,
}

impl Checkpoint {
    pub(super) fn load(path: &Path) -> io::Result<Self> {
        Ok(serde_json::from_slice(&fs::read(path)?)?)
    }

    pub(super) fn save(&self, path: &Path) -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(path.with_file_name("."))?;
        file.write_all(&serde_json::to_vec(self)?)?;
        Ok(file.into_temp_path().persist(path)?)
    }
}

/// Opens a file to append after its first `valid` bytes. Values may be secret, so it is private.
pub(super) fn open_partial(path: &Path, valid: u64) -> io::Result<File> {
    let not_private =
        || io::Error::other("it exists and is not a private file of this user; remove it");
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
    let opened = File::options()
        .append(true)
        .create(valid == 0)
        .mode(0o600)
        .custom_flags(flags)
        .open(path);
    let file = opened.map_err(|error| {
        if path.is_symlink() {
            not_private()
        } else {
            error
        }
    })?;
    let found = file.metadata()?;
    // Some file systems have no counts, owners or modes. A new file shows what a private one has.
    let new = tempfile::NamedTempFile::new_in(path.with_file_name("."))?;
    let private = new.as_file().metadata()?;
    let is_only_name = found.is_file() && found.nlink() <= 1;
    let is_own = found.uid() == private.uid();
    let others_have_access = found.mode() & 0o077 & !private.mode() != 0;
    if !is_only_name || !is_own || others_have_access {
        return Err(not_private());
    }
    file.try_lock()
        .map_err(|error| io::Error::other(format!("another export may be writing it: {error}")))?;
    if file.metadata()?.len() < valid {
        return Err(io::Error::other(
            "it is shorter than the interrupted export left it",
        ));
    }
    file.set_len(valid)?;
    Ok(file)
}
