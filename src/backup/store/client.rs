//! The client of a store.
//!
//! It uses no conditional puts, no ranged gets and no order of listings, because stores differ in
//! these. The time limits are our own. Those of `object_store` cover a whole request, and so end a
//! steady transfer.

use std::{
    fs::{self, DirBuilder, DirEntry, File, Permissions},
    io::{self, Read, Seek, Write},
    os::unix::fs::{DirBuilderExt, PermissionsExt},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream::FuturesUnordered};
use object_store::{
    MultipartUpload, ObjectStore, ObjectStoreExt, local::LocalFileSystem, path::Path,
};
use quorate_storage::writeback::PacedWriter;
use tempfile::NamedTempFile;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};
use url::Url;

use super::{
    cloud::{self, with_root_cause},
    scratch::{Upload, append},
};
use crate::{
    error::{Error, Result},
    names::Object,
};

/// A larger object is uploaded in parts of this size. S3 allows 10,000 parts, which makes 80 GiB.
const PART_BYTES: u64 = 8 << 20;
/// Parts that are uploaded at a time. More would share a slow link until each is too late.
const PARTS_AT_A_TIME: usize = 2;
/// The longest pause between two parts for a local folder.
const PART_PAUSE_MAX: Duration = Duration::from_millis(200);
/// The name of a large file in a local folder begins with this until the file is complete.
const UNFINISHED: &str = "unfinished#";
/// Such a file is abandoned if it has not changed for this long.
const ABANDONED_AFTER: Duration = Duration::from_hours(24);
/// How long a store may be silent. An upload gets further time for its bytes.
const SILENCE_MAX: Duration = Duration::from_secs(30);
const UPLOAD_BYTES_PER_SEC_MIN: u64 = 20_000;
/// Repetitions of a failed request, within about 3 s.
const RETRIES: usize = 5;

/// A client of the place. Clones share their connections.
#[derive(Clone, Debug)]
pub struct Store {
    url: String,
    prefix: Path,
    retrying: Arc<dyn ObjectStore>,
    /// For puts. In some stores, a put that is cut off deletes what its repetition has written.
    once: Arc<dyn ObjectStore>,
    folder: Option<PathBuf>,
}

impl Store {
    /// Whether a text is meant as a URL. A mistyped one must not become a local folder.
    pub fn is_url(text: &str) -> bool {
        let Some((scheme, _)) = text.split_once(':') else {
            return false;
        };
        text.contains("://") || cloud::SCHEMES.contains(&scheme)
    }

    /// Checks that a text can name a store. Nothing is opened. A URL that passes has no secret, so
    /// messages may show it.
    ///
    /// # Errors
    /// [`Error::Url`] if it is a malformed URL, or has a user, a port, a query or a fragment. A path
    /// is refused if it looks like a mistyped URL, or like a connection string of Azure.
    pub fn check_place(place: &str) -> Result<()> {
        parse_url(place).map(drop)
    }

    /// Returns a URL without its user, password, query and fragment. It may be malformed.
    pub fn without_secrets(url: &str) -> String {
        if is_connection_string(url) {
            return "***".into();
        }
        let (scheme, rest) = url.split_at(url.find("://").map_or(0, |at| at + 3));
        let host_at = rest.rfind('@').map_or(0, |at| at + 1);
        let query_at = rest.find(['?', '#', '&']).unwrap_or(rest.len());
        let user = if host_at > 0 { "***@" } else { "" };
        let query = if query_at < rest.len() { "?***" } else { "" };
        // A query may have an `@`, and a password may have a `?`. Nothing is shown then.
        let public = rest.get(host_at..query_at).unwrap_or_default();
        // What looks like a port may be a password without its `@`.
        match public
            .split_once(':')
            .filter(|(host, _)| !host.contains('/'))
        {
            Some((host, _)) => format!("{scheme}{user}{host}:***"),
            None => format!("{scheme}{user}{public}{query}"),
        }
    }

    /// Prepares the client, with the credentials in the environment. With `create`, a local folder
    /// is created.
    ///
    /// # Errors
    /// If the URL or the settings in the environment are malformed, or the local folder does not
    /// exist. A bucket needs the feature `cloud-stores`.
    pub fn open(place: &str, create: bool) -> Result<Self> {
        let Some(url) = parse_url(place)? else {
            return Self::open_folder(place, place.into(), create);
        };
        if url.scheme() == "file" {
            let folder = url.to_file_path().map_err(|()| bad_url(place))?;
            return Self::open_folder(place, folder, create);
        }
        Ok(Self {
            url: place.into(),
            prefix: Path::from_url_path(url.path()).map_err(|error| Error::store(place, error))?,
            retrying: cloud::client(&url, RETRIES)?,
            once: cloud::client(&url, 0)?,
            folder: None,
        })
    }

    fn open_folder(place: &str, folder: PathBuf, create: bool) -> Result<Self> {
        let failed = |error: io::Error| Error::store(place, error);
        if create {
            create_folder(&folder).map_err(failed)?;
        }
        // The library's own error for an unreadable folder hides the cause.
        folder.read_dir().map_err(failed)?;
        // The library resolves links only once, and all objects must stay together.
        let folder = folder.canonicalize().map_err(failed)?;
        let files = LocalFileSystem::new_with_prefix(&folder)
            .map_err(|error| Error::store(place, error))?;
        let files = Arc::new(files.with_fsync(true));
        Ok(Self {
            url: place.into(),
            prefix: Path::default(),
            retrying: files.clone(),
            once: files,
            folder: Some(folder),
        })
    }

    /// Whether an object appears only when it is complete. That is known only of local folders.
    pub(crate) fn is_atomic(&self) -> bool {
        self.folder.is_some()
    }

    /// The URL or path, as it was given.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Calls `each` with the name and size of each object directly below the prefix, in any order.
    pub(crate) async fn list(&self, mut each: impl FnMut(&str, u64) -> Result<()>) -> Result<()> {
        if let Some(folder) = &self.folder {
            // The library would enter subfolders, and fail at one such as `lost+found`.
            let failed = |error: io::Error| Error::store(&self.url, error);
            let mut files = tokio::fs::read_dir(folder).await.map_err(failed)?;
            while let Some(file) = files.next_entry().await.map_err(failed)? {
                match file.metadata().await {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    found => each(
                        &file.file_name().to_string_lossy(),
                        found.map_err(failed)?.len(),
                    )?,
                }
            }
            return Ok(());
        }
        let mut listing = self.retrying.list(Some(&self.prefix));
        while let Some(found) = self.limited(0, listing.try_next()).await? {
            if let Some(name) = found.location.filename()
                && self.path(name) == found.location
            {
                each(name, found.size)?;
            }
        }
        Ok(())
    }

    /// Uploads an object under a name that was never used. It may be called again after an error.
    pub(crate) async fn upload(&self, upload: &mut Upload) -> Result<()> {
        upload.object.attempt = rand::random();
        self.put(&upload.object.to_string(), &mut upload.contents)
            .await
    }

    /// Uploads all of `contents` as the object `name`.
    ///
    /// # Errors
    /// [`Error::Store`] if the store fails or does not answer in time, or [`Error::Scratch`] if
    /// `contents` cannot be read.
    pub async fn put(&self, name: &str, contents: &mut (impl Read + Seek + Send)) -> Result<()> {
        let path = self.path(name);
        let bytes = contents.seek(io::SeekFrom::End(0))?;
        contents.rewind()?;
        if bytes <= PART_BYTES {
            return self
                .limited(bytes, self.once.put(&path, read_part(contents)?.into()))
                .await
                .map(drop);
        }
        if let Some(folder) = self.folder.clone() {
            return self.put_file(folder, path.as_ref(), contents, bytes).await;
        }
        let mut upload = self.limited(0, self.retrying.put_multipart(&path)).await?;
        let sent = self.put_parts(&mut *upload, contents, bytes).await;
        if sent.is_err() {
            // If this fails too, the parts remain until a lifecycle rule of the bucket removes
            // them.
            let _ = self.limited(0, upload.abort()).await;
        }
        sent
    }

    /// Writes a large object into a local folder. The library would pass all its bytes to the disk
    /// at once, which stalls a member on that disk.
    async fn put_file(
        &self,
        folder: PathBuf,
        name: &str,
        contents: &mut (dyn Read + Send),
        bytes: u64,
    ) -> Result<()> {
        let path = folder.join(name);
        let create = {
            let folder = folder.clone();
            move || unfinished_file(&folder)
        };
        let creating = async { spawn_blocking(create).await? };
        let (file, temporary) = self.limited(0, creating).await?.into_parts();

        let mut file = PacedWriter::uncached(file);
        for _ in 0..bytes.div_ceil(PART_BYTES) {
            let began = Instant::now();
            let appending = append(file, vec![read_part(contents)?]);
            file = self.limited(PART_BYTES, appending).await?;
            // A disk at its limit of throughput delays all requests. So this takes half of its time.
            sleep(began.elapsed().min(PART_PAUSE_MAX)).await;
        }

        let complete = move || {
            file.sync()?;
            temporary.persist(path)?;
            File::open(folder)?.sync_all()
        };
        let completing = async { spawn_blocking(complete).await? };
        self.limited(bytes / 100, completing).await
    }

    /// Deletes the files that killed processes have left in a local folder. Each may have the size
    /// of a snapshot.
    pub(crate) async fn delete_abandoned_files(&self) -> Result<()> {
        let Some(folder) = self.folder.clone() else {
            return Ok(());
        };
        let deleting = async { spawn_blocking(move || delete_abandoned(&folder)).await? };
        self.limited(0, deleting).await
    }

    /// Uploads `contents`, at most `PARTS_AT_A_TIME` parts at once, and completes the upload.
    async fn put_parts(
        &self,
        upload: &mut dyn MultipartUpload,
        contents: &mut (dyn Read + Send),
        bytes: u64,
    ) -> Result<()> {
        let mut sending = FuturesUnordered::new();
        for _ in 0..bytes.div_ceil(PART_BYTES) {
            if sending.len() == PARTS_AT_A_TIME {
                sending.try_next().await?;
            }
            sending.push(self.limited(
                PART_BYTES * PARTS_AT_A_TIME as u64,
                upload.put_part(read_part(contents)?.into()),
            ));
        }
        while let Some(sent) = sending.next().await {
            sent?;
        }
        // Some stores copy all parts now. They get a hundredth of the time for the upload.
        self.limited(bytes / 100, upload.complete()).await.map(drop)
    }

    /// Downloads the object `name` to `to`, and returns whether it exists. `progress` is called
    /// with the size of each piece, and ends the download by returning `false`.
    ///
    /// # Errors
    /// [`Error::Store`] if the store fails or is silent for 30 seconds, or [`Error::Scratch`] if
    /// writing to `to` fails.
    pub async fn get(
        &self,
        name: &str,
        to: &mut dyn Write,
        progress: &dyn Fn(u64) -> bool,
    ) -> Result<bool> {
        let found = self
            .limited(0, async {
                unless_missing(self.retrying.get(&self.path(name)).await)
            })
            .await?;
        let Some(mut pieces) = found.map(|found| found.into_stream()) else {
            return Ok(false);
        };
        while let Some(piece) = self.limited(0, pieces.try_next()).await? {
            to.write_all(&piece)?;
            if !progress(piece.len() as u64) {
                break;
            }
        }
        Ok(true)
    }

    /// Deletes an object. It is no error if another process has done that before.
    pub(crate) async fn delete(&self, object: &Object) -> Result<()> {
        self.limited(0, async {
            unless_missing(self.retrying.delete(&self.path(&object.to_string())).await)
        })
        .await
        .map(drop)
    }

    fn path(&self, name: &str) -> Path {
        self.prefix.clone().join(name)
    }

    /// Runs a request that sends this many bytes, with a time limit.
    async fn limited<T, E: std::error::Error + 'static>(
        &self,
        bytes: u64,
        request: impl Future<Output = Result<T, E>>,
    ) -> Result<T> {
        let limit = SILENCE_MAX + Duration::from_secs(bytes / UPLOAD_BYTES_PER_SEC_MIN);
        let problem = match tokio::time::timeout(limit, request).await {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(error)) => with_root_cause(&error),
            Err(_) => format!("no answer within {limit:?}"),
        };
        Err(Error::store(&self.url, problem))
    }
}

fn create_folder(folder: &std::path::Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

/// Creates a temporary file as the library does: its name has a `#`, the umask or the folder's ACL
/// sets its permissions, and a removed folder is created again.
fn unfinished_file(folder: &std::path::Path) -> io::Result<NamedTempFile> {
    create_folder(folder)?;
    tempfile::Builder::new()
        .prefix(UNFINISHED)
        .permissions(Permissions::from_mode(0o666))
        .tempfile_in(folder)
}

/// Goes on after a file that cannot be deleted, and returns the last such error.
fn delete_abandoned(folder: &std::path::Path) -> io::Result<()> {
    let delete_if_old = |file: &DirEntry| {
        let age = file.metadata()?.modified()?.elapsed();
        if age.is_ok_and(|age| age > ABANDONED_AFTER) {
            fs::remove_file(file.path())?;
        }
        Ok::<_, io::Error>(())
    };
    let mut result = Ok(());
    for file in folder.read_dir()? {
        let file = file?;
        let name = file.file_name().to_string_lossy().into_owned();
        // Another process may complete or delete it meanwhile.
        if name.starts_with(UNFINISHED)
            && let Err(error) = delete_if_old(&file)
            && error.kind() != io::ErrorKind::NotFound
        {
            result = Err(io::Error::other(format!("{name}: {error}")));
        }
    }
    result
}

fn read_part(contents: &mut (dyn Read + Send)) -> io::Result<Bytes> {
    let mut part = Vec::new();
    contents.take(PART_BYTES).read_to_end(&mut part)?;
    Ok(part.into())
}

/// Turns the error for a missing object into `None`.
fn unless_missing<T>(result: object_store::Result<T>) -> object_store::Result<Option<T>> {
    if matches!(result, Err(object_store::Error::NotFound { .. })) {
        Ok(None)
    } else {
        result.map(Some)
    }
}

/// The domains of Azure that `object_store` 0.14 accepts in a URL.
const AZURE_DOMAINS: [&str; 2] = [".core.windows.net", ".fabric.microsoft.com"];

/// Parses the URL of a store. `None` if `place` is a local path.
fn parse_url(place: &str) -> Result<Option<Url>> {
    let has_query = place.contains(['?', '&']) && place.contains('=');
    if has_query || is_connection_string(place) {
        return Err(bad_url(place));
    }
    if !Store::is_url(place) {
        let (first, rest) = place.split_once('/').unwrap_or((place, ""));
        let lacks_colon = cloud::SCHEMES.contains(&first) && rest.starts_with('/');
        let has_password = first
            .rsplit_once('@')
            .is_some_and(|(user, _)| user.contains(':'));
        return if lacks_colon || has_password {
            Err(bad_url(place))
        } else {
            Ok(None)
        };
    }
    let url = Url::parse(place).map_err(|_| bad_url(place))?;
    let names_store = if url.scheme() == "file" {
        url.to_file_path().is_ok()
    } else {
        cloud::SCHEMES.contains(&url.scheme())
            && url.has_host()
            && Path::from_url_path(url.path()).is_ok()
    };
    // Azure writes the container as the user: `az://container@account.dfs.core.windows.net`.
    let is_azure = |host: &str| AZURE_DOMAINS.iter().any(|domain| host.ends_with(domain));
    let names_container = url.scheme() == "az" && url.host_str().is_some_and(is_azure);
    let has_user = url.password().is_some() || (!url.username().is_empty() && !names_container);
    // A password that begins with a slash would pass for an empty port and a path.
    let has_port = place
        .split('/')
        .nth(2)
        .is_some_and(|host| host.contains(':'));
    let has_other_parts = has_port || url.query().is_some() || url.fragment().is_some();
    if !names_store || has_user || has_other_parts {
        return Err(bad_url(place));
    }
    Ok(Some(url))
}

fn is_connection_string(text: &str) -> bool {
    text.contains("AccountKey=") || text.contains("SharedAccessSignature=")
}

fn bad_url(place: &str) -> Error {
    Error::Url(Store::without_secrets(place))
}
