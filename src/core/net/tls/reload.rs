//! Reloads TLS files when they change.
//!
//! The files are checked before each handshake and each outgoing connection, as in etcd. A thread
//! checks them too, so that the log reports unusable files early.
//!
//! 1. A check costs a few `stat` calls.
//! 2. If sizes or times have changed and no program is still writing (see `file_changes`), all
//!    files are read.
//! 3. If the contents have changed, a new value is built from them. If that fails, the old value
//!    stays in use.
//!
//! A certificate and its key are rarely replaced at the same moment. So an error is logged only if
//! it persists for [`LOG_PROBLEM_AFTER`].

use std::{
    path::PathBuf,
    sync::{Arc, Weak},
    thread,
    time::{Duration, Instant},
};

use arc_swap::ArcSwap;
use parking_lot::Mutex;

use super::{
    expiry::{DateWarning, Expiries, Expiry},
    files::{Contents, FileUse},
    settings_error::TlsError,
};
use crate::{clock, file_changes::FileChanges};

/// Shortest time between two checks, so that a flood of handshakes does not cause a flood of `stat`
/// calls.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// Interval of the thread's checks.
const WATCH_PAUSE: Duration = Duration::from_secs(1);
/// How long files must be unusable before this is logged.
const LOG_PROBLEM_AFTER: Duration = Duration::from_millis(750);
/// How often the log repeats a warning about an expiry date.
const EXPIRY_WARNING_PAUSE: Duration = Duration::from_secs(24 * 3600);

/// Builds a value from the contents of the files.
type Make<T> = Box<dyn Fn(&Contents) -> Result<(T, Expiries), TlsError> + Send + Sync>;
/// Called with the expiry dates of the value in use, and whether the files on disk are refused.
type ReloadCallback = Box<dyn Fn(&Expiries, bool) + Send + Sync>;

/// A value built from files, which is rebuilt when they change.
pub(crate) struct Reloading<T> {
    /// Name in the log, such as "client".
    name: &'static str,
    files: Vec<(PathBuf, FileUse)>,
    make: Make<T>,
    current: ArcSwap<T>,
    state: Mutex<State>,
}

struct State {
    checked_at: Instant,
    changes: FileChanges,
    /// Contents of the last attempt to build a value, successful or not.
    last_tried: Option<Contents>,
    /// The files in use that have no damaged section. They must stay so, because a chain or a
    /// bundle that was cut off would lock out clients and members.
    sound_files: Vec<PathBuf>,
    problem: Option<Problem>,
    expiries: Expiries,
    /// Last warning for each expiry date, and when it was logged.
    logged_warnings: Vec<Option<LoggedWarning>>,
    callback: Option<ReloadCallback>,
}

/// Why the files are unusable.
struct Problem {
    reason: String,
    since: Instant,
    is_logged: bool,
}

#[derive(Clone, Copy)]
struct LoggedWarning {
    warning: DateWarning,
    at: Instant,
}

/// A value whose files the thread of [`watch`] checks periodically.
pub trait Watched: Send + Sync {
    /// Reloads changed files, and logs lasting problems and expiry dates.
    fn watch(&self);
}

impl<T: Send + Sync> Reloading<T> {
    /// Builds the first value.
    pub(crate) fn new(
        name: &'static str,
        files: Vec<(PathBuf, FileUse)>,
        make: Make<T>,
    ) -> Result<Self, TlsError> {
        let changes = FileChanges::since_now(
            files.iter().map(|(path, _)| path.clone()).collect(),
            unix_millis(),
        );
        let contents = Contents::read(&files)?;
        let (value, expiries) = make(&contents)?;
        let state = State {
            checked_at: clock::now(),
            changes,
            sound_files: check_files_in_use(name, &files, &contents),
            last_tried: Some(contents),
            problem: None,
            expiries,
            logged_warnings: Vec::new(),
            callback: None,
        };
        Ok(Self {
            name,
            files,
            make,
            current: ArcSwap::from_pointee(value),
            state: Mutex::new(state),
        })
    }

    /// Checks the files and returns the current value.
    pub(crate) fn current(&self) -> Arc<T> {
        self.check_files();
        self.current.load_full()
    }

    /// Calls `callback` with the expiry dates of the current value, and again after each reload.
    /// It is also called when new files have been unusable for a while.
    pub(crate) fn on_reload(&self, callback: ReloadCallback) {
        let mut state = self.state.lock();
        callback(&state.expiries, false);
        state.callback = Some(callback);
    }

    /// Checks whether the files have changed. Returns at once if another thread is doing so.
    pub(crate) fn check_files(&self) {
        let Some(mut state) = self.state.try_lock() else {
            return;
        };
        let now = clock::now();
        if now.duration_since(state.checked_at) >= CHECK_INTERVAL {
            state.checked_at = now;
            self.refresh(&mut state, now, unix_millis());
        }
    }

    /// Builds a new value if the files have changed. After a failure, the old one stays.
    fn refresh(&self, state: &mut State, now: Instant, unix_millis: i64) {
        if !state.changes.need_reload(now, unix_millis) {
            return;
        }
        let contents = match Contents::read(&self.files) {
            Ok(contents) if state.last_tried.as_ref() == Some(&contents) => return,
            Ok(contents) => contents,
            Err(error) => {
                state.last_tried = None;
                // The cause may be a lack of file descriptors, which does not change the files. So
                // try again.
                state.changes.force_reload();
                state.note_problem(now, &error);
                return;
            }
        };
        let mut sound_files = state.sound_files.iter();
        let checked = sound_files.try_for_each(|path| contents.check_sections(path));
        match checked.and_then(|()| (self.make)(&contents)) {
            Ok((value, expiries)) => {
                state.sound_files = check_files_in_use(self.name, &self.files, &contents);
                self.current.store(Arc::new(value));
                tracing::info!(
                    port = self.name,
                    "new TLS files are in use; new connections get them"
                );
                if let Some(callback) = &state.callback {
                    callback(&expiries, false);
                }
                state.expiries = expiries;
                state.problem = None;
                state.logged_warnings = Vec::new();
            }
            Err(error) => state.note_problem(now, &error),
        }
        state.last_tried = Some(contents);
    }
}

/// Returns the files of a port that have no damaged section, and logs the others.
fn check_files_in_use(
    port: &str,
    files: &[(PathBuf, FileUse)],
    contents: &Contents,
) -> Vec<PathBuf> {
    let mut sound_files = Vec::new();
    for (path, _) in files {
        match contents.check_sections(path) {
            Ok(()) => sound_files.push(path.clone()),
            Err(error) => tracing::warn!(port, %error, "a section of a TLS file is ignored"),
        }
    }
    sound_files
}

impl State {
    fn note_problem(&mut self, now: Instant, error: &TlsError) {
        let reason = error.to_string();
        let is_known = self
            .problem
            .as_ref()
            .is_some_and(|known| known.reason == reason);
        if !is_known {
            self.problem = Some(Problem {
                reason,
                since: now,
                is_logged: false,
            });
        }
    }

    /// Returns the warnings about expiry dates that are due: new ones, and each old one once a day.
    /// Each file is tracked separately, so one warning does not hide another.
    fn due_warnings(&mut self, now: Instant, unix_secs: i64) -> Vec<(&Expiry, DateWarning)> {
        self.logged_warnings.resize(self.expiries.len(), None);
        let mut due = Vec::new();
        for (expiry, last) in self.expiries.iter().zip(&mut self.logged_warnings) {
            let Some(warning) = expiry.warning(unix_secs) else {
                continue;
            };
            let is_repeated = last.is_some_and(|last| {
                last.warning == warning && now.duration_since(last.at) < EXPIRY_WARNING_PAUSE
            });
            if !is_repeated {
                *last = Some(LoggedWarning { warning, at: now });
                due.push((expiry, warning));
            }
        }
        due
    }

    fn warn_of_expiry(&mut self, now: Instant, name: &str) {
        let unix_secs = unix_millis() / 1000;
        for (expiry, warning) in self.due_warnings(now, unix_secs) {
            let days = (expiry.until - unix_secs) / (24 * 3600);
            tracing::warn!(
                port = name,
                file = %expiry.path.display(),
                days,
                "the TLS {} {}",
                expiry.kind.name(),
                warning.text()
            );
        }
    }
}

impl<T: Send + Sync> Watched for Reloading<T> {
    fn watch(&self) {
        let mut state = self.state.lock();
        let now = clock::now();
        state.checked_at = now;
        self.refresh(&mut state, now, unix_millis());
        if let Some(problem) = &mut state.problem
            && !problem.is_logged
            && now.duration_since(problem.since) >= LOG_PROBLEM_AFTER
        {
            problem.is_logged = true;
            tracing::warn!(
                port = self.name,
                reason = problem.reason,
                "new TLS files can't be used; the old ones stay in use"
            );
            if let Some(callback) = &state.callback {
                callback(&state.expiries, true);
            }
        }
        state.warn_of_expiry(now, self.name);
    }
}

/// Starts a thread that checks the files of all `watched` values until none is left.
///
/// # Errors
/// If the system cannot start the thread.
pub fn watch(watched: Vec<Weak<dyn Watched>>) -> std::io::Result<()> {
    let check_files = move || {
        loop {
            let live: Vec<_> = watched.iter().filter_map(Weak::upgrade).collect();
            if live.is_empty() {
                return;
            }
            live.iter().for_each(|watched| watched.watch());
            drop(live);
            thread::park_timeout(WATCH_PAUSE);
        }
    };
    thread::Builder::new()
        .name("tls-files".into())
        .spawn(check_files)
        .map(drop)
}

fn unix_millis() -> i64 {
    clock::unix_millis().cast_signed()
}

#[cfg(test)]
mod tests {
    use std::{fs, io::Write, path::Path, time::UNIX_EPOCH};

    use super::{
        super::{expiry::ExpiryKind, files::CERTIFICATE},
        *,
    };
    use crate::file_changes::{QUIET_PERIOD, QUIET_WAIT_MAX};

    /// Accepts any bytes, like a parser that accepts a truncated chain.
    fn bytes_of(file: &Path) -> Reloading<Contents> {
        let make: Make<Contents> = Box::new(|contents| Ok((contents.clone(), Expiries::new())));
        Reloading::new("test", vec![(file.to_owned(), CERTIFICATE)], make).unwrap()
    }

    /// Returns when the file was last written, in milliseconds since 1970.
    fn written(file: &Path) -> i64 {
        let since = fs::metadata(file)
            .unwrap()
            .modified()
            .unwrap()
            .duration_since(UNIX_EPOCH)
            .unwrap();
        i64::try_from(since.as_millis()).unwrap()
    }

    #[test]
    fn a_file_written_in_pieces_is_loaded_when_complete() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("chain.pem");
        fs::write(&path, "old").unwrap();
        let reloading = bytes_of(&path);
        let refresh = |after: Duration, unix_millis| {
            let mut state = reloading.state.lock();
            let checked_at = state.checked_at;
            reloading.refresh(&mut state, checked_at + after, unix_millis);
        };
        let taken = || Contents::clone(&reloading.current.load());
        let read = || Contents::read(&reloading.files).unwrap();
        let old = read();
        let still = i64::try_from(QUIET_PERIOD.as_millis()).unwrap();
        let mut file = fs::File::create(&path).unwrap();
        for piece in ["first", "second", "third"] {
            file.write_all(piece.as_bytes()).unwrap();
            // 400 ms: the pause of a script that writes a chain with several commands.
            for pause in [400, still - 1] {
                refresh(Duration::ZERO, written(&path) + pause);
                assert!(taken() == old, "{piece} {pause}");
            }
        }
        refresh(QUIET_PERIOD, written(&path) + still);
        assert!(taken() == read());
        // A file that is written without end is read after the longest wait.
        file.write_all(b"fourth").unwrap();
        refresh(QUIET_PERIOD, written(&path));
        assert!(taken() != read());
        refresh(QUIET_PERIOD + QUIET_WAIT_MAX, written(&path));
        assert!(taken() == read());
    }

    #[test]
    fn each_expiry_warning_is_logged_once_a_day() {
        const DAY: i64 = 24 * 3600;
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("chain.pem");
        fs::write(&path, "old").unwrap();
        let reloading = bytes_of(&path);
        let mut state = reloading.state.lock();
        // The authority outlives the certificate by an hour; either is warned of in its last
        // quarter.
        let until = |kind, until| Expiry::of(kind, &path, 0, until);
        state.expiries = vec![
            until(ExpiryKind::Certificate, DAY),
            until(ExpiryKind::Authority, DAY + 3600),
        ];
        let began = state.checked_at;
        let mut warnings_at = |secs: i64| {
            let due = state.due_warnings(began + Duration::from_secs(secs.cast_unsigned()), secs);
            due.into_iter()
                .map(|(expiry, warning)| (expiry.kind.name(), warning))
                .collect::<Vec<_>>()
        };
        assert_eq!(warnings_at(DAY / 2), []);
        assert_eq!(
            warnings_at(DAY * 3 / 4 + 1),
            [("certificate", DateWarning::ExpiresSoon)]
        );
        assert_eq!(warnings_at(DAY * 3 / 4 + 2), []);
        assert_eq!(
            warnings_at(DAY * 3 / 4 + 3600),
            [("authority", DateWarning::ExpiresSoon)]
        );
        assert_eq!(
            warnings_at(DAY + 1),
            [("certificate", DateWarning::Expired)]
        );
        assert_eq!(
            warnings_at(DAY + 3601),
            [("authority", DateWarning::Expired)]
        );
        assert_eq!(warnings_at(DAY + 3602), []);
        assert_eq!(
            warnings_at(2 * DAY + 1),
            [("certificate", DateWarning::Expired)],
            "once a day"
        );
    }
}
