//! Creates the data directory of one member of a new etcd cluster.
//!
//! ```text
//! member/snap/db       the data, with the members of the new cluster
//! member/snap/*.snap   a Raft snapshot with the same members
//! member/wal/*.wal     a log entry for each member
//! ```
//!
//! Everything is written to `member.part`, which is renamed when it is complete. Until then `member`
//! is a file, so that etcd does not start as an empty member.

use std::{
    fs::{self, DirBuilder, File},
    io::{BufWriter, Write},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use super::{
    error::{BackupError, at, io_at},
    file::open,
};
use crate::offline::{
    new_cluster::NewCluster,
    recovery::{DataPaths, disk_space, survivor::Survivor},
};
use quorate_state::etcd::{EtcdFileError, ForNewCluster, copy, export as export_state, member_json};
use quorate_storage::{
    backend::Durable,
    bbolt::{Buckets, measure, write},
    data_dir::{DataDirError, unchanged::is_vacant},
    etcd_log::new_member::{FIRST_FILE, first_etcd_log, first_etcd_snapshot},
};

/// The text of the placeholder file `member`, which exists until the export is complete.
const UNFINISHED: &str = "`quorate migrate export` has not finished. Run it again.\n";

/// Where the data of an export comes from.
#[derive(Clone, Debug)]
pub enum Export {
    Backup(PathBuf),
    /// A data directory of ours that no server uses. It is not changed.
    Member(DataPaths),
}

/// Creates the data directory of etcd for the member `cluster.own`. Returns whether the data has TTLs
/// of the v2 API, which etcd ignores.
///
/// # Errors
/// If the source is damaged or in use, or `data_dir` is not empty or lacks space. etcd does not
/// start on the directory of an interrupted export.
pub fn export(from: &Export, cluster: &NewCluster, data_dir: &Path) -> Result<bool, BackupError> {
    let part = begin(data_dir)?;
    // If the removal fails too, the next attempt removes the folder.
    let has_ttls = fill(&part, from, cluster).inspect_err(|_| drop(fs::remove_dir_all(&part)))?;
    let member = data_dir.join("member");
    fs::remove_file(&member).and_then(|()| fs::rename(&part, &member)).map_err(io_at(&member))?;
    sync(data_dir).map(|()| has_ttls)
}

fn fill(part: &Path, from: &Export, cluster: &NewCluster) -> Result<bool, BackupError> {
    let database = part.join("snap/db");
    let has_ttls = match from {
        Export::Backup(path) => {
            let backup = open(path, true)?;
            write_database(path, &database, cluster, |file| copy(&backup, file))?
        }
        Export::Member(paths) => {
            let scratch = tempfile::tempdir_in(part).map_err(io_at(part))?;
            let member = Survivor::open(paths)?;
            disk_space::check_file(part, member.state.sizes()?.in_use)?;
            let state = member.copy_state(&scratch.path().join("state.mdb"))?;
            let disk = state.read()?;
            write_database(&paths.data_dir, &database, cluster, |file| export_state(disk.as_ref(), file))?
        }
    };
    let mut members: Vec<_> = cluster.members.iter().map(|member| (member.id, member_json(member))).collect();
    members.sort();
    let log = first_etcd_log(cluster.own, cluster.cluster_id, &members);
    create_file(&part.join("wal").join(FIRST_FILE), |file| Ok(file.write_all(&log)?))?;
    let (name, snapshot) = first_etcd_snapshot(&members);
    create_file(&part.join("snap").join(name), |file| Ok(file.write_all(&snapshot)?))?;
    [&part.join("snap"), &part.join("wal"), part].into_iter().try_for_each(sync).map(|()| has_ttls)
}

/// Creates `member.part` with its folders, and removes that of an interrupted attempt.
fn begin(data_dir: &Path) -> Result<PathBuf, BackupError> {
    let part = data_dir.join("member.part");
    if part.exists() {
        fs::remove_dir_all(&part).map_err(io_at(&part))?;
    }
    let member = data_dir.join("member");
    if member.is_file() && fs::read(&member).is_ok_and(|text| UNFINISHED.as_bytes().starts_with(&text)) {
        fs::remove_file(&member).map_err(io_at(&member))?;
    }
    if !is_vacant(data_dir)? {
        return Err(DataDirError::NotEmpty { path: data_dir.display().to_string() }.into());
    }
    for folder in [part.join("snap"), part.join("wal")] {
        DirBuilder::new().recursive(true).mode(0o700).create(&folder).map_err(io_at(&folder))?;
    }
    create_file(&member, |file| Ok(file.write_all(UNFINISHED.as_bytes())?))?;
    sync(data_dir)?;
    Ok(part)
}

/// Writes the database with the rows that `fill` adds. They come from `source`. Returns whether they
/// have TTLs of the v2 API.
fn write_database(
    source: &Path,
    path: &Path,
    cluster: &NewCluster,
    fill: impl Fn(&mut dyn Buckets) -> Result<(), EtcdFileError>,
) -> Result<bool, BackupError> {
    let has_ttls = std::cell::Cell::new(false);
    let fill = |file: &mut dyn Buckets| {
        let mut file = ForNewCluster::new(file, &cluster.members);
        fill(&mut file)?;
        has_ttls.set(file.has_ttls());
        Ok::<_, EtcdFileError>(file.end_bucket()?)
    };
    let bytes = measure(fill).map_err(at(source))?;
    disk_space::check_file(path, bytes)?;
    create_file(path, |file| write(file, bytes, fill)).map(|()| has_ttls.get())
}

pub(super) fn create_file(
    path: &Path,
    fill: impl FnOnce(&mut dyn Write) -> Result<(), EtcdFileError>,
) -> Result<(), BackupError> {
    let create = || {
        let mut file = BufWriter::new(File::create(path)?);
        fill(&mut file)?;
        file.flush()?;
        file.get_ref().sync_all()?;
        Ok::<_, EtcdFileError>(())
    };
    create().map_err(at(path))
}

pub(super) fn sync(folder: &Path) -> Result<(), BackupError> {
    File::open(folder).and_then(|folder| folder.sync_all()).map_err(io_at(folder))
}
