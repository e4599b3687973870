//! The outputs of the log: stderr, stdout and files, with rotation of full files.
//!
//! Lines are written whole, one at a time. A line that cannot be written is counted. As soon as the
//! output accepts lines again, it reports how many are missing.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    path::{Path, PathBuf},
    time::Duration,
};

use jiff::{Timestamp, civil::DateTime, tz::TimeZone};

use super::config::{LogOutput, Rotation};

const SECS_PER_DAY: u64 = 24 * 60 * 60;
/// The time in the name of an old log file, without its milliseconds.
const STAMP: &str = "%Y-%m-%dT%H-%M-%S";

pub(crate) struct Sink {
    outputs: Vec<Writer>,
}

impl Sink {
    /// Opens the outputs. Existing files are appended to.
    pub(crate) fn open(outputs: &[LogOutput], rotation: Option<&Rotation>) -> anyhow::Result<Self> {
        let writers = outputs.iter().map(|output| {
            let target = match output {
                LogOutput::Stderr => Destination::Stderr,
                LogOutput::Stdout => Destination::Stdout,
                LogOutput::File(path) => {
                    let failed = |error: io::Error| {
                        anyhow::anyhow!("can't open the log file {}: {error}", path.display())
                    };
                    Destination::File(LogFile::open(path, rotation.cloned()).map_err(failed)?)
                }
            };
            Ok(Writer {
                target,
                lines_lost: 0,
            })
        });
        Ok(Self {
            outputs: writers.collect::<anyhow::Result<_>>()?,
        })
    }

    /// Writes a line with its line break to every output. `lines_lost` counts earlier lines that
    /// the queue has dropped.
    pub(crate) fn write(&mut self, line: &[u8], lines_lost: u64) {
        for writer in &mut self.outputs {
            writer.lines_lost += lines_lost;
            writer.write(line);
        }
    }
}

struct Writer {
    target: Destination,
    lines_lost: u64,
}

impl Writer {
    fn write(&mut self, line: &[u8]) {
        if self.lines_lost > 0 {
            let notice = format!(
                "{{\"level\":\"warn\",\"msg\":\"log lines could not be written\",\"lines\":{}}}\n",
                self.lines_lost
            );
            if self.target.write(notice.as_bytes()).is_ok() {
                self.lines_lost = 0;
            }
        }
        if self.target.write(line).is_err() {
            self.lines_lost += 1;
        }
    }
}

enum Destination {
    Stderr,
    Stdout,
    File(LogFile),
}

impl Destination {
    fn write(&mut self, line: &[u8]) -> io::Result<()> {
        match self {
            Destination::Stderr => io::stderr().lock().write_all(line),
            Destination::Stdout => {
                let mut stdout = io::stdout().lock();
                stdout.write_all(line)?;
                stdout.flush()
            }
            Destination::File(file) => file.write(line),
        }
    }
}

/// A log file and its length.
struct LogFile {
    path: PathBuf,
    file: File,
    len_bytes: u64,
    rotation: Option<Rotation>,
}

impl LogFile {
    fn open(path: &Path, rotation: Option<Rotation>) -> io::Result<Self> {
        let file = OpenOptions::new().create(true).append(true).open(path)?;
        let len_bytes = file.metadata()?.len();
        Ok(Self {
            path: path.to_owned(),
            file,
            len_bytes,
            rotation,
        })
    }

    fn write(&mut self, line: &[u8]) -> io::Result<()> {
        let len = line.len() as u64;
        let is_full = |rotation: &Rotation| {
            self.len_bytes > 0 && self.len_bytes + len > rotation.file_bytes_max
        };
        // If rotation fails, the full file keeps growing: a long log is better than none.
        let rotated = if self.rotation.as_ref().is_some_and(is_full) {
            self.rotate()
        } else {
            Ok(())
        };
        self.file.write_all(line)?;
        self.len_bytes += len;
        rotated
    }

    /// Renames the full file and opens a new one. If that fails, lines are still written to the old
    /// one.
    fn rotate(&mut self) -> io::Result<()> {
        let Some(rotation) = self.rotation.clone() else {
            return Ok(());
        };
        let zone = if rotation.local_time {
            TimeZone::system()
        } else {
            TimeZone::UTC
        };
        fs::rename(&self.path, self.backup_path(&zone))?;
        let fresh = Self::open(&self.path, Some(rotation.clone()))?;
        *self = fresh;
        self.prune(&rotation, &zone)
    }

    /// `name-2006-01-02T15-04-05.000.ext`. If that name is taken, `_01` and so on are added, so
    /// that names sort by age.
    #[expect(
        clippy::disallowed_methods,
        reason = "rotated files bear the time of day"
    )]
    fn backup_path(&self, zone: &TimeZone) -> PathBuf {
        let time = zone.to_datetime(Timestamp::now());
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
            .find(|path| !path.exists())
            .expect("one of four billion names is free")
    }

    /// Removes old log files above the limits of number and age.
    #[expect(
        clippy::disallowed_methods,
        reason = "the age of a file is told by the wall clock"
    )]
    fn prune(&self, rotation: &Rotation, zone: &TimeZone) -> io::Result<()> {
        let (stem, extension) = self.name_parts();
        let folder = match self.path.parent() {
            Some(folder) if !folder.as_os_str().is_empty() => folder,
            _ => Path::new("."),
        };
        let mut backups = Vec::new();
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let middle = name
                .strip_prefix(&format!("{stem}-"))
                .and_then(|rest| rest.strip_suffix(&extension));
            if let Some(stamp) = middle.filter(|middle| is_stamp(middle)) {
                backups.push((stamp.to_owned(), entry.path()));
            }
        }
        backups.sort_unstable_by(|left, right| right.cmp(left));
        let now = zone.to_datetime(Timestamp::now());
        let age_max = Duration::from_secs(rotation.age_days_max.saturating_mul(SECS_PER_DAY));
        for (position, (stamp, path)) in backups.iter().enumerate() {
            let is_surplus = rotation.backups_max > 0 && position >= rotation.backups_max;
            // The name tells the age, as in etcd. Some file systems report no times.
            let seconds = stamp.split('.').next().unwrap_or_default();
            let rotated = DateTime::strptime(STAMP, seconds).unwrap_or(now);
            let age = Duration::try_from(now.duration_since(rotated)).unwrap_or_default();
            let is_too_old = rotation.age_days_max > 0 && age > age_max;
            if is_surplus || is_too_old {
                fs::remove_file(path)?;
            }
        }
        Ok(())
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

#[cfg(test)]
mod tests {
    use super::*;

    fn rotation(backups_max: usize) -> Rotation {
        Rotation {
            file_bytes_max: 10,
            age_days_max: 0,
            backups_max,
            local_time: false,
        }
    }

    fn names(dir: &Path) -> Vec<String> {
        let mut names: Vec<_> = fs::read_dir(dir)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    #[test]
    fn full_file_is_rotated_without_losing_lines() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("q-keep.log"), "mine").unwrap();
        let mut file = LogFile::open(&dir.path().join("q.log"), Some(rotation(0))).unwrap();
        for line in [
            "1234\n",
            "5678\n",
            "abcd\n",
            "longer than a whole file\n",
            "x\n",
        ] {
            file.write(line.as_bytes()).unwrap();
        }
        let names = names(dir.path());
        assert_eq!(names.len(), 5, "{names:?}");
        let backups: Vec<_> = names
            .iter()
            .filter(|name| *name != "q.log" && *name != "q-keep.log")
            .collect();
        let mut whole: String = backups
            .iter()
            .map(|name| fs::read_to_string(dir.path().join(name)).unwrap())
            .collect();
        whole += &fs::read_to_string(dir.path().join("q.log")).unwrap();
        assert_eq!(whole, "1234\n5678\nabcd\nlonger than a whole file\nx\n");
    }

    /// Regression: on a file system that reports no times, every old file seemed too old.
    #[test]
    fn age_of_a_backup_is_that_in_its_name() {
        let dir = tempfile::tempdir().unwrap();
        let [old, new] = ["2020", "2999"].map(|year| format!("q-{year}-01-01T00-00-00.000.log"));
        fs::write(dir.path().join(&old), "").unwrap();
        let without_time = File::create(dir.path().join(&new)).unwrap();
        without_time.set_modified(std::time::UNIX_EPOCH).unwrap();
        let by_age = Rotation {
            age_days_max: 30,
            ..rotation(0)
        };
        let mut file = LogFile::open(&dir.path().join("q.log"), Some(by_age)).unwrap();
        file.write(b"123456789\n").unwrap();
        file.write(b"1\n").unwrap();
        let names = names(dir.path());
        assert!(!names.contains(&old) && names.contains(&new), "{names:?}");
    }

    #[test]
    fn oldest_backups_are_removed_and_other_files_kept() {
        let dir = tempfile::tempdir().unwrap();
        for name in [
            "q-2020-01-01T00-00-00.000.log",
            "q-2021-01-01T00-00-00.000.log",
            "q-other.log",
        ] {
            fs::write(dir.path().join(name), "old").unwrap();
        }
        let mut file = LogFile::open(&dir.path().join("q.log"), Some(rotation(2))).unwrap();
        file.write(b"123456789\n").unwrap();
        file.write(b"1\n").unwrap();
        let names = names(dir.path());
        assert_eq!(names.len(), 4, "{names:?}");
        assert!(names.contains(&"q-2021-01-01T00-00-00.000.log".to_owned()));
        assert!(names.contains(&"q-other.log".to_owned()));
    }

    #[test]
    fn existing_file_is_appended_to() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        fs::write(&path, "12345678\n").unwrap();
        let mut file = LogFile::open(&path, Some(rotation(0))).unwrap();
        file.write(b"new\n").unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "new\n");
        assert_eq!(names(dir.path()).len(), 2);
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
    fn lost_lines_are_counted_and_reported_later() {
        let mut writer = Writer {
            target: Destination::File(full_device()),
            lines_lost: 0,
        };
        writer.write(b"a\n");
        writer.write(b"b\n");
        assert_eq!(writer.lines_lost, 2);
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        writer.target = Destination::File(LogFile::open(&path, None).unwrap());
        writer.write(b"c\n");
        assert_eq!(
            fs::read_to_string(path).unwrap(),
            "{\"level\":\"warn\",\"msg\":\"log lines could not be written\",\"lines\":2}\nc\n"
        );
    }

    fn full_device() -> LogFile {
        LogFile::open(Path::new("/dev/full"), None).unwrap()
    }
}
