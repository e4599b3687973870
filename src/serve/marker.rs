//! `--marker-file`: the place of the file which shows that a member has had data.

use std::{
    env,
    path::{self, Component, Path, PathBuf},
};

use quorate_command_line::Program;

use super::{flags, settings::Settings};

/// The value that turns the marker off.
const NONE: &str = "none";

/// Returns the path of the marker.
///
/// Under the name `etcd` there is none by default. Its scripts, such as `kubeadm reset`, delete the
/// data directory in order to begin again.
pub(super) fn path(settings: &Settings, program: Program, data_dir: &Path) -> Option<PathBuf> {
    match settings.get(flags::MARKER_FILE) {
        Some(path) => Some(path).filter(|path| path != Path::new(NONE)),
        None if program == Program::Quorate => {
            let path = default_path(data_dir);
            if path.is_none() {
                tracing::warn!(
                    "there is no home directory for the marker, so this member may found an empty \
                     cluster if it loses its volume; --marker-file names a place"
                );
            }
            path
        }
        None => None,
    }
}

fn default_path(data_dir: &Path) -> Option<PathBuf> {
    let given = env::var_os("XDG_STATE_HOME").map(PathBuf::from);
    let state = given
        .filter(|path| path.is_absolute())
        .or_else(|| Some(env::home_dir()?.join(".local/state")))?;
    // Links are not followed, because their targets may be missing when the marker matters.
    let name = name_of(&path::absolute(data_dir).ok()?);
    Some(state.join("quorate").join(name))
}

/// Returns a relative path that is different for each data directory.
fn name_of(data_dir: &Path) -> PathBuf {
    let mut name = PathBuf::new();
    for component in data_dir.components() {
        match component {
            Component::Normal(part) => name.push(part),
            Component::ParentDir => _ = name.pop(),
            _ => {}
        }
    }
    name.as_mut_os_string().push(".marker");
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_spellings_of_a_directory_have_one_marker() {
        for spelling in ["/srv/m1.etcd", "/srv/./m1.etcd/", "/../srv/a/../m1.etcd"] {
            assert_eq!(name_of(spelling.as_ref()), Path::new("srv/m1.etcd.marker"));
        }
    }
}
