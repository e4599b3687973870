//! Remembers on the operator's machine for which members a command of a restart may still run.
//!
//! A drain shows that to all machines, but a witness and the members of etcd and 0.1.0 have none.
//! Each such member has a file that describes its process. It stops counting when another process
//! has replaced that one, or after a day.

use std::{fs, io, path::PathBuf, time::Duration};

use quorate_planner::view::{MemberView, View};

use super::process::Process;
use crate::cluster::status::StatusCollector;

/// Far beyond the time limit of a command, which continues after that limit.
const AGE_MAX: Duration = Duration::from_hours(24);

pub(super) struct Unfinished {
    /// Without a folder, nothing is remembered.
    pub folder: Option<PathBuf>,
}

impl Unfinished {
    pub(super) fn add(&self, member: &MemberView, process: &Process) -> io::Result<()> {
        let path = self.path(member).ok_or(io::ErrorKind::NotFound)?;
        fs::create_dir_all(path.with_file_name(""))?;
        fs::write(path, format!("{process:?}"))
    }

    pub(super) fn remove(&self, member: &MemberView) -> io::Result<()> {
        match self.path(member).map_or(Ok(()), fs::remove_file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    /// Returns the ids of the members that may still be stopped.
    pub(super) async fn members(&self, collector: &StatusCollector, view: &View) -> Vec<u64> {
        let mut ids = Vec::new();
        for member in &view.members {
            if let Some(noted) = self.read(member)
                && noted == format!("{:?}", Process::of(collector, view, member).await)
            {
                ids.push(member.id);
            }
        }
        ids
    }

    /// A file that cannot be read could not be written either, which [`Self::add`] has reported.
    fn read(&self, member: &MemberView) -> Option<String> {
        let path = self.path(member)?;
        let written = path.metadata().and_then(|file| file.modified()).ok()?;
        let is_recent = written.elapsed().unwrap_or_default() < AGE_MAX;
        fs::read_to_string(path).ok().filter(|_| is_recent)
    }

    fn path(&self, member: &MemberView) -> Option<PathBuf> {
        Some(self.folder.as_ref()?.join(format!("{:x}", member.id)))
    }
}
