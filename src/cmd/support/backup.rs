//! What the commands that read or write backup files share.

use std::{
    ffi::OsString,
    fs::File,
    os::fd::AsRawFd,
    path::{Path, PathBuf},
    time::Duration,
};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use percent_encoding::percent_decode_str;
use quorate_backup::{Error, Store, scratch_file};
use quorate_core::offline::OfflineError;

use super::{
    error::{CliError, Kind},
    gotext::parse_duration,
};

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

/// Parses a duration of at least a second. It may be a number of days.
pub(crate) fn parse_period(text: &str) -> Result<Duration, String> {
    let days = text
        .strip_suffix('d')
        .and_then(|days| days.parse::<u16>().ok());
    let period = days.map_or_else(
        || parse_duration(text),
        |days| Ok(Duration::from_hours(24 * u64::from(days))),
    )?;
    if period < Duration::from_secs(1) {
        Err("it must be at least 1s".into())
    } else {
        Ok(period)
    }
}

const ENDPOINTS: [&str; 5] = [
    "AWS_ENDPOINT",
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT_URL_S3",
    "AZURE_ENDPOINT",
    "AZURE_STORAGE_ENDPOINT",
];

/// Opens the place of a backup. With `create`, a local folder is created.
pub(crate) fn open_store(place: &str, create: bool) -> Result<Store, CliError> {
    let family = [("s3:", "AWS_"), ("gs:", "GOOGLE_"), ("az:", "AZURE_")]
        .into_iter()
        .find(|(scheme, _)| place.starts_with(scheme));
    // The library does not name the variable that it cannot use.
    for (name, value) in std::env::vars_os() {
        let name = name.to_string_lossy();
        let value = value.to_string_lossy();
        let is_url = || {
            value
                .parse::<http::Uri>()
                .is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https")))
        };
        let problem = match family {
            Some((_, prefix)) if !name.starts_with(prefix) || value.starts_with('{') => continue,
            Some(_) if value.trim() != value || value.contains(char::is_control) => {
                "has a line break or spaces at an end"
            }
            Some(_) if ENDPOINTS.contains(&&*name) && !is_url() => {
                "is no URL that begins with http:// or https://"
            }
            _ => continue,
        };
        return Err(CliError::bad_args(format!("the variable {name} {problem}")));
    }
    Ok(Store::open(place, create)?)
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

/// Runs `work` on a snapshot file. If `path` is a URL, the file is downloaded first.
pub(crate) async fn with_file<T>(
    path: PathBuf,
    work: impl FnOnce(PathBuf) -> Result<T, CliError>,
) -> Result<T, CliError> {
    let Some((store, name)) = object_at(&path)? else {
        return work(path);
    };
    let mut file = scratch_file()?;
    let url = path.to_string_lossy();
    if !Box::pin(store.get(&name, &mut file, &|_| true)).await? {
        return Err(CliError::new(
            Kind::General,
            format!("{url} does not exist"),
        ));
    }
    let local = path_of(&file);
    work(local.clone())
        .map_err(|error| error.wrapped(|text| text.replace(&*local.to_string_lossy(), &url)))
}

/// Returns a path for a temporary file that has no name.
pub(crate) fn path_of(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

impl From<Error> for CliError {
    fn from(error: Error) -> Self {
        let kind = match error {
            Error::Url(_) | Error::Key(_) => Kind::BadArgs,
            Error::Scratch(_) => Kind::Io,
            _ => Kind::General,
        };
        Self::new(kind, error.to_string())
    }
}

/// Converts an error. Its text already includes its causes, so they are not printed again.
pub(crate) fn failure(error: OfflineError) -> CliError {
    CliError::new(Kind::General, error.to_string())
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
