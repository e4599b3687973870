//! The files that rotation has left: their names, their removal and their compression.

use std::{
    collections::BTreeMap,
    fs::{self, File, Metadata},
    io,
    os::unix::fs::{MetadataExt, OpenOptionsExt, fchown},
    path::{Path, PathBuf},
    time::Duration,
};

use flate2::{Compression, write::GzEncoder};
use jiff::{Timestamp, civil::DateTime, tz::TimeZone};

use super::config::Rotation;

const SECS_PER_DAY: u64 = 24 * 60 * 60;
/// The time in the name of an old log file, without its milliseconds.
const STAMP: &str = "%Y-%m-%dT%H-%M-%S";
/// What compression adds to a name.
const GZIP: &str = "gz";

/// The old files of one log.
#[derive(Clone)]
pub(crate) struct OldFiles {
    /// The present file.
    path: PathBuf,
    pub rotation: Rotation,
}

impl OldFiles {
    pub(crate) fn new(path: &Path, rotation: Rotation) -> Self {
        Self {
            path: path.to_owned(),
            rotation,
        }
    }

    pub(crate) fn folder(&self) -> &Path {
        match self.path.parent() {
            Some(folder) if !folder.as_os_str().is_empty() => folder,
            _ => Path::new("."),
        }
    }

    /// Returns `name-2006-01-02T15-04-05.000.ext` for the present time. If that name is taken, `_01`
    /// and so on are added, so that names sort by age.
    pub(crate) fn next_path(&self) -> PathBuf {
        let time = self.now();
        let (stem, extension) = self.name_parts();
        let stamp = time.strftime(STAMP);
        let millis = time.subsec_nanosecond() / 1_000_000;
        let name = |number: u32| {
            let more = if number == 0 {
                String::new()
            } else {
                format!("_{number:02}")
            };
            self.path
                .with_file_name(format!("{stem}-{stamp}.{millis:03}{more}{extension}"))
        };
        (0..=u32::MAX)
            .map(name)
            .find(|path| !path.exists() && !path.with_added_extension(GZIP).exists())
            .expect("one of four billion names is free")
    }

    /// Removes the files above the limits of number and age, and compresses the others if that is
    /// wanted.
    pub(crate) fn tidy(&self) -> io::Result<()> {
        let rotation = &self.rotation;
        let now = self.now();
        let age_max = Duration::from_secs(rotation.age_days_max.saturating_mul(SECS_PER_DAY));
        let mut kept = Vec::new();
        for (position, (stamp, paths)) in self.by_stamp()?.into_iter().rev().enumerate() {
            let is_surplus = rotation.backups_max > 0 && position >= rotation.backups_max;
            // The name tells the age, as in etcd. Some file systems report no times.
            let seconds = stamp.split('.').next().unwrap_or_default();
            let rotated = DateTime::strptime(STAMP, seconds).unwrap_or(now);
            let age = Duration::try_from(now.duration_since(rotated)).unwrap_or_default();
            let is_too_old = rotation.age_days_max > 0 && age > age_max;
            if is_surplus || is_too_old {
                paths.iter().try_for_each(fs::remove_file)?;
            } else {
                kept.extend(paths);
            }
        }
        kept.iter()
            .filter(|path| rotation.compress && path.extension() != Some(GZIP.as_ref()))
            .try_for_each(|path| compress(path))
    }

    /// Lists the files by the time in their names. An interrupted compression leaves two for a time.
    fn by_stamp(&self) -> io::Result<BTreeMap<String, Vec<PathBuf>>> {
        let (stem, extension) = self.name_parts();
        let compressed = format!("{extension}.{GZIP}");
        let mut files = BTreeMap::<_, Vec<_>>::new();
        for entry in fs::read_dir(self.folder())? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let middle = name.strip_prefix(&format!("{stem}-")).and_then(|rest| {
                rest.strip_suffix(&compressed)
                    .or_else(|| rest.strip_suffix(&extension))
            });
            if let Some(stamp) = middle.filter(|middle| is_stamp(middle)) {
                files
                    .entry(stamp.to_owned())
                    .or_default()
                    .push(entry.path());
            }
        }
        Ok(files)
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "rotated files bear the time of day"
    )]
    fn now(&self) -> DateTime {
        let zone = if self.rotation.local_time {
            TimeZone::system()
        } else {
            TimeZone::UTC
        };
        zone.to_datetime(Timestamp::now())
    }

    /// The file name without its extension, and the extension with its dot.
    fn name_parts(&self) -> (String, String) {
        let text =
            |part: Option<&std::ffi::OsStr>| part.map(|part| part.to_string_lossy().into_owned());
        let extension = text(self.path.extension())
            .map_or_else(String::new, |extension| format!(".{extension}"));
        (text(self.path.file_stem()).unwrap_or_default(), extension)
    }
}

/// Creates a new file to append to, with the mode of `model`, and with its owner if that is allowed.
/// The programs that ship logs depend on both.
pub(crate) fn create_like(path: &Path, model: &Metadata) -> io::Result<File> {
    let mut options = File::options();
    options.append(true).create_new(true).mode(model.mode());
    let file = options.open(path)?;
    // Only root can give a file away. Another user may still be able to keep the group.
    let _ = fchown(&file, None, Some(model.gid()));
    let _ = fchown(&file, Some(model.uid()), None);
    Ok(file)
}

/// Replaces a file by a compressed one.
fn compress(path: &Path) -> io::Result<()> {
    let mut plain = File::open(path)?;
    let target = path.with_added_extension(GZIP);
    if target.is_file() {
        fs::remove_file(&target)?;
    }
    let compressed = create_like(&target, &plain.metadata()?)?;
    let mut encoder = GzEncoder::new(compressed, Compression::fast());
    io::copy(&mut plain, &mut encoder)?;
    encoder.finish()?.sync_all()?;
    fs::remove_file(path)
}

/// Whether a text has the form of the time in an old log file's name. This protects all other files
/// from removal.
fn is_stamp(text: &str) -> bool {
    let shape: String = text
        .chars()
        .map(|c| if c.is_ascii_digit() { '0' } else { c })
        .collect();
    let counter = shape.strip_prefix("0000-00-00T00-00-00.000");
    counter.is_some_and(|counter| counter.trim_start_matches(['_', '0']).is_empty())
}
