//! What the commands that read or write backup files share.

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
    time::Duration,
};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use percent_encoding::percent_decode_str;
use quorate_backup::{Error, Store};
use quorate_client::gotext::parse_duration;
use quorate_core::offline::{OfflineError, etcd_files};
use quorate_tools::reason::Reason;
use url::Url;

use super::error::{CliError, Kind, note};

/// Returns the only argument, a file or directory.
pub(crate) fn one_path(command: &str, args: &[OsString]) -> Result<PathBuf, CliError> {
    let [path] = args else {
        return Err(CliError::bad_args(format!(
            "{command} expects one argument, a path"
        )));
    };
    if path.is_empty() {
        Err(CliError::bad_args("the path is empty"))
    } else {
        Ok(path.into())
    }
}

/// The refusal to replace a file that has keys by one that has none.
pub(crate) fn would_empty(path: &Path) -> CliError {
    let text = format!("there are no keys to save, so {} is kept", path.display());
    CliError::new(Kind::Unmet, text)
        .hint("Check the arguments and the endpoints. If they are right, remove that file.")
}

/// Parses a duration of at least a second. It may be a number of days.
pub(crate) fn parse_period(text: &str) -> Result<Duration, String> {
    let days = text
        .strip_suffix('d')
        .and_then(|days| days.parse::<u16>().ok());
    let period = match days {
        Some(days) => Duration::from_hours(24 * u64::from(days)),
        None => parse_duration(text)?,
    };
    if period < Duration::from_secs(1) {
        Err("it must be at least 1s".into())
    } else {
        Ok(period)
    }
}

/// The variables of the environment whose value must be a URL.
const ENDPOINTS: [&str; 5] = [
    "AWS_ENDPOINT",
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT_URL_S3",
    "AZURE_ENDPOINT",
    "AZURE_STORAGE_ENDPOINT",
];

/// The variables that name a file with a key. `object_store` shows their value if it cannot open it.
const KEY_FILES: [&str; 3] = [
    "GOOGLE_APPLICATION_CREDENTIALS",
    "GOOGLE_SERVICE_ACCOUNT",
    "GOOGLE_SERVICE_ACCOUNT_PATH",
];

/// Opens the place of a backup. With `create`, a local folder is created.
pub(crate) fn open_store(place: &str, create: bool) -> Result<Store, CliError> {
    match place.split_once(':') {
        Some(("s3", _)) => check_variables("AWS_")?,
        Some(("gs", _)) => check_variables("GOOGLE_")?,
        Some(("az", _)) => check_variables("AZURE_")?,
        _ => {}
    }
    let store = Store::open(place, create)?;
    Ok(store.with_warnings(|text| note(format_args!("Warning: {text}"))))
}

/// Checks the variables with a prefix. `object_store` does not name the one that it cannot use.
fn check_variables(prefix: &str) -> Result<(), CliError> {
    for (name, value) in std::env::vars_os() {
        let name = name.to_string_lossy();
        let value = value.to_string_lossy();
        if !name.starts_with(prefix) {
            continue;
        }
        let refusal = |problem| CliError::bad_args(format!("the variable {name} {problem}"));
        // The key of a service account is JSON, and may have line breaks.
        if value.trim_start().starts_with('{') {
            if KEY_FILES.contains(&&*name) {
                return Err(refusal(
                    "must name a file; use GOOGLE_SERVICE_ACCOUNT_KEY for the key itself",
                ));
            }
            continue;
        }
        if value.trim() != value || value.contains(char::is_control) {
            return Err(refusal("has a line break or spaces at an end"));
        }
        let is_url = value
            .parse::<http::Uri>()
            .is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https")));
        if ENDPOINTS.contains(&&*name) && !is_url {
            return Err(refusal("is no URL that begins with http:// or https://"));
        }
        if ENDPOINTS.contains(&&*name) && value.contains(['@', '?']) {
            return Err(refusal("has a user or a query, which errors would show"));
        }
    }
    Ok(())
}

/// Warns if `path` is the state file of a member, and was read without that member's log.
pub(crate) fn warn_if_lagging(path: &Path) {
    if etcd_files::is_state_without_log(path) {
        note(format_args!(
            "Warning: this database file of a member was read without its raft log, so it may lack \
             writes: about 31 s of them if the member was running or had crashed, and more if it was \
             behind its cluster. `quorate recover salvage` on its data directory adds those in the \
             log, and names any that are missing"
        ));
    }
}

/// Makes new files readable only by this user. `object_store` has no setting for that.
pub(crate) fn restrict_new_files() {
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
}

/// Returns the store and the name of the object, if the argument is a URL.
pub(crate) fn object_at(path: &Path) -> Result<Option<(Store, String)>, CliError> {
    let Some(url) = path.to_str().filter(|text| Store::is_url(text)) else {
        return Ok(None);
    };
    // A query would otherwise become a part of the name, and of each message about the object.
    Store::check_place(url)?;
    match url.rsplit_once('/') {
        Some((folder, name)) if !name.is_empty() && !folder.ends_with(":/") => Ok(Some((
            open_store(folder, false)?,
            percent_decode_str(name).decode_utf8_lossy().into(),
        ))),
        _ => Err(CliError::bad_args(format!(
            "{url} names no object; add a name, as in s3://bucket/backup.db"
        ))),
    }
}

/// Turns a URL that begins with `file:` into its path. Any other place stays as it is.
pub(crate) fn local_path(place: PathBuf) -> Result<PathBuf, CliError> {
    let Some(url) = place.to_str().filter(|text| Store::is_url(text)) else {
        return Ok(place);
    };
    Store::check_place(url)?;
    let file = Url::parse(url).ok().filter(|url| url.scheme() == "file");
    Ok(file
        .and_then(|url| url.to_file_path().ok())
        .unwrap_or(place))
}

impl From<Error> for CliError {
    fn from(error: Error) -> Self {
        let text = error.to_string();
        let general = |reason| Self::new(Kind::General, &text).because(reason);
        match error {
            Error::Cluster(error) => error.into(),
            Error::Url(_) | Error::Key(_) => Self::bad_args(text),
            Error::Scratch(_) => Self::new(Kind::Io, text),
            Error::MissingFeature { .. } => Self::new(Kind::Unsupported, text),
            Error::Refused { remedy, .. } => Self::new(Kind::Unmet, text).hint(remedy),
            Error::NoRecipient(_) => Self::bad_args(text)
                .hint("Give --recipient, or use another URL for a backup that is not encrypted."),
            Error::OutsideRoot { .. } => Self::bad_args(text).hint(
                "Give the API server's --etcd-prefix as --kubernetes-prefix. Nothing was \
                 changed.",
            ),
            Error::UnsupportedTtl(_) => Self::new(Kind::Unsupported, text).hint(
                "Restore it with --data-dir and serve it. Then use `quorate export`, and \
                 `quorate import --expiring`.",
            ),
            Error::Store { .. } | Error::Rejected { .. } => general(Reason::Io),
            Error::Empty(_) | Error::NoTimeline(_) | Error::Unreachable { .. } => {
                general(Reason::NotFound)
            }
            Error::Received(_) | Error::Record(_) | Error::Damaged { .. } => {
                general(Reason::Damaged)
            }
            Error::NewerFormat(_) => general(Reason::Unsupported),
            Error::WrongKey(_)
            | Error::NotEncrypted(_)
            | Error::SeveralTimelines(_)
            | Error::ClocksDiffer { .. }
            | Error::Ambiguous(_) => general(Reason::InvalidArgument),
        }
    }
}

/// Converts an error. Its text already includes its causes, so they are not printed again.
pub(crate) fn failure(error: OfflineError) -> CliError {
    CliError::new(Kind::General, error.to_string()).because(offline_reason(&error))
}

/// Returns the reason for a failure of work on files.
fn offline_reason(error: &OfflineError) -> Reason {
    match error {
        OfflineError::Io { .. } | OfflineError::Scratch(_) => Reason::Io,
        OfflineError::Nothing { .. }
        | OfflineError::NoState { .. }
        | OfflineError::NoMember { .. } => Reason::NotFound,
        OfflineError::NoSpace { .. }
        | OfflineError::NoSpaceToConvert { .. }
        | OfflineError::OverQuota { .. } => Reason::NoSpace,
        OfflineError::File { .. }
        | OfflineError::NoDigest { .. }
        | OfflineError::DamagedInTransit
        | OfflineError::Incomplete => Reason::Damaged,
        OfflineError::EtcdLog(_)
        | OfflineError::DataDir(_)
        | OfflineError::Backend(_)
        | OfflineError::Log(_)
        | OfflineError::Apply(_)
        | OfflineError::Defragment(_) => Reason::Failed,
        _ => Reason::Refused,
    }
}

/// A progress bar for bytes. It is shown if standard error is a terminal.
pub(crate) fn progress_bar(title: &'static str) -> ProgressBar {
    let style = ProgressStyle::with_template(
        "{msg} {wide_bar} {bytes}/{total_bytes} {bytes_per_sec} {eta}",
    );
    ProgressBar::with_draw_target(Some(0), ProgressDrawTarget::stderr())
        .with_style(style.expect("the template is a constant that parses"))
        .with_message(title)
}
