//! The outputs of the log: stderr, stdout and files.
//!
//! Lines are written whole, one at a time. A line that cannot be written is counted. As soon as the
//! output accepts lines again, it reports how many are missing.

use std::io::{self, Write};

use super::{
    config::{LogOutput, Rotation},
    file::LogFile,
};

pub(crate) struct Sink {
    outputs: Vec<Writer>,
}

impl Sink {
    /// Opens the outputs. Existing files are appended to.
    ///
    /// etcd 3.7 also runs if it cannot open a file that is rotated. Stderr then gets the lines.
    pub(crate) fn open(outputs: &[LogOutput], rotation: Option<&Rotation>) -> anyhow::Result<Self> {
        let mut writers = Vec::new();
        for output in outputs {
            let target = match output {
                LogOutput::Stderr => Destination::Stderr,
                LogOutput::Stdout => Destination::Stdout,
                LogOutput::File(path) => match LogFile::open(path, rotation.cloned()) {
                    Ok(file) => Destination::File(file),
                    Err(error) => {
                        let problem =
                            format!("can't open the log file {}: {error}", path.display());
                        anyhow::ensure!(rotation.is_some(), problem);
                        let notice = serde_json::json!({"level": "warn", "msg": problem});
                        // There is no other place to report that this fails too.
                        let _ = writeln!(io::stderr(), "{notice}");
                        if outputs.contains(&LogOutput::Stderr) {
                            continue;
                        }
                        Destination::Stderr
                    }
                },
            };
            writers.push(Writer {
                target,
                lines_lost: 0,
            });
        }
        Ok(Self { outputs: writers })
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

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;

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
