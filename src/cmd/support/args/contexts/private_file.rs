//! A small text file that only its owner can read.
//!
//! It is changed in place, so that it keeps its owner and its links. Readers take a shared lock.

use std::{
    fs::{self, DirBuilder, File, Permissions},
    io,
    os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt, PermissionsExt, chown},
    path::Path,
};

use rustix::process::geteuid;

const FILE_MODE: u32 = 0o600;
const FOLDER_MODE: u32 = 0o700;

/// Opens and locks the file for a change. It creates the file and its folders if they are missing.
pub(super) fn open(path: &Path) -> io::Result<File> {
    let missing: Vec<_> = path.ancestors().take_while(|it| !it.exists()).collect();
    let folder = path.parent().expect("the path has a folder");
    DirBuilder::new()
        .recursive(true)
        .mode(FOLDER_MODE)
        .create(folder)?;
    let file = File::options()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(FILE_MODE)
        .open(path)?;
    // `sudo` may keep the home folder of its user, who must be able to use what is created there.
    if geteuid().is_root() {
        for created in missing.into_iter().rev() {
            let above = fs::metadata(created.parent().expect("the root folder exists"))?;
            chown(created, Some(above.uid()), Some(above.gid()))?;
        }
    }
    file.lock()?;
    Ok(file)
}

/// Replaces the text. The old one stays readable if the disk is full.
pub(super) fn rewrite(file: &File, text: &str) -> io::Result<()> {
    file.set_permissions(Permissions::from_mode(FILE_MODE))?;
    // Line ends reserve the space first, and later cover the rest of a longer old text.
    let old_bytes = file.metadata()?.len() as usize;
    let mut padded = vec![b'\n'; old_bytes.max(text.len())];
    file.write_all_at(&padded[old_bytes..], old_bytes as u64)?;
    padded[..text.len()].copy_from_slice(text.as_bytes());
    file.write_all_at(&padded, 0)?;
    file.set_len(text.len() as u64)?;
    file.sync_all()
}
