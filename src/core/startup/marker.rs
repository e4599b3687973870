//! The marker: a file outside the data directory which shows that a member has served a cluster.
//!
//! An empty data directory may be new, or on a volume that is not mounted. Only the marker tells the
//! two apart. A member that has one joins a cluster as usual, but founds no empty one. Deleting the
//! file allows that again.

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{self, Path},
};

use quorate_config::ServerConfig;
use quorate_runtime::blocking::spawn_blocking;

use crate::error::ServeError;

/// Creates the marker unless it exists. The member also runs without one, so a failure is only logged.
pub(crate) async fn create(config: &ServerConfig) {
    let Some(marker) = config.marker_file.clone() else {
        return;
    };
    let data_dir = config.data_dir.clone();
    let path = marker.display().to_string();
    let written = spawn_blocking(move || write(&marker, &data_dir)).await;
    if let Err(error) = written.map_err(io::Error::other).flatten() {
        tracing::warn!(
            path,
            %error,
            "the marker was not created; until it exists, this member may found an empty cluster \
             if it loses its volume; --marker-file names another place"
        );
    }
}

/// Returns the path and the text of the marker, if that exists.
pub(crate) fn describe(marker: &Path) -> Option<String> {
    if !marker.is_file() {
        return None;
    }
    let text = fs::read_to_string(marker).unwrap_or_else(|error| error.to_string());
    Some(format!("{} ({})", marker.display(), text.trim()))
}

/// Refuses to found a cluster if the marker exists.
pub(crate) fn check_founding(config: &ServerConfig) -> Result<(), ServeError> {
    match config.marker_file.as_deref().filter(|it| it.is_file()) {
        Some(marker) => Err(ServeError::DataLost {
            data_dir: config.data_dir.display().to_string(),
            marker: marker.display().to_string(),
        }),
        None => Ok(()),
    }
}

fn write(marker: &Path, data_dir: &Path) -> io::Result<()> {
    if marker.is_file() {
        return Ok(());
    }
    let marker = path::absolute(marker)?;
    let data_dir = path::absolute(data_dir)?;
    if marker.starts_with(&data_dir) {
        return Err(io::Error::other("it would be in the data directory"));
    }
    let folders = || marker.ancestors().skip(1);
    let new_folders = folders().take_while(|folder| !folder.exists()).count();
    folders().take(1).try_for_each(fs::create_dir_all)?;
    let mut file = File::create(&marker)?;
    writeln!(file, "its data was in {}", data_dir.display())?;
    file.sync_all()?;
    folders()
        .take(new_folders + 1)
        .try_for_each(|folder| File::open(folder)?.sync_all())
}
