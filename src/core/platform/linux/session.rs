//! The processes of a session.

use std::{fs, path::Path};

use crate::SessionProcess;

/// Returns the processes in the session of this one, and whether each has `variable`, which is
/// `NAME=VALUE`. Processes that end meanwhile are left out.
pub fn processes_of_session(variable: &[u8]) -> Vec<SessionProcess> {
    let Some([.., own_session]) = read_ids(Path::new("/proc/self")) else {
        return Vec::new();
    };
    let read = |folder: &Path| {
        let [id, parent, group, _] = read_ids(folder).filter(|ids| ids[3] == own_session)?;
        let environment = fs::read(folder.join("environ")).unwrap_or_default();
        let mut variables = environment.split(|byte| *byte == 0);
        Some(SessionProcess {
            id,
            parent,
            group,
            has_variable: variables.any(|it| it == variable),
        })
    };
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| read(&entry.path())).collect()
}

/// Reads `ID (NAME) STATE PARENT GROUP SESSION …`, and returns the four ids. The name may contain anything.
fn read_ids(folder: &Path) -> Option<[i32; 4]> {
    let stat = fs::read(folder.join("stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    let (id, _) = stat.split_once(' ')?;
    let (_, fields) = stat.rsplit_once(") ")?;
    let mut numbers = fields.split(' ').skip(1).map(|field| field.parse().ok());
    let mut next = || numbers.next().flatten();
    Some([id.parse().ok()?, next()?, next()?, next()?])
}
