//! The place of a backup: a prefix in a bucket, or a local folder.
//!
//! It uses no conditional puts, no ranged gets and no order of listings, because stores differ in
//! these. The time limits are our own. Those of `object_store` cover a whole request, and so end a
//! steady transfer.

use std::{
    fmt::Display,
    fs::{DirBuilder, File},
    io::{
        Read, Seek, Write, {self},
    },
    os::unix::fs::DirBuilderExt,
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures_util::{StreamExt, stream::FuturesUnordered};
use object_store::{
    ClientConfigKey, MultipartUpload, ObjectStore, ObjectStoreExt, RetryConfig,
    aws::AmazonS3Builder, azure::MicrosoftAzureBuilder, gcp::GoogleCloudStorageBuilder,
    local::LocalFileSystem, path::Path,
};
use tempfile::SpooledTempFile;
use url::Url;

use crate::{
    error::{Error, Result},
    object::Object,
};

/// A larger object is uploaded in parts of this size. S3 allows 10,000 parts, which makes 80 GiB.
const PART_BYTES: u64 = 8 << 20;
/// Parts that are uploaded at a time. More would share a slow link until each is too late.
const PARTS_AT_A_TIME: usize = 2;
/// How long a store may be silent. An upload gets further time for its bytes.
const SILENCE_MAX: Duration = Duration::from_secs(30);
const UPLOAD_BYTES_PER_SEC_MIN: u64 = 20_000;
/// Repetitions of a failed request, within about 3 s.
const RETRIES: usize = 5;
/// A larger [`Spool`] moves from memory to a temporary file.
const SPOOL_MEMORY_BYTES: usize = 1 << 20;

/// Bytes on their way to or from the store.
pub(crate) type Spool = SpooledTempFile;

pub(crate) fn spool() -> Spool {
    Spool::new(SPOOL_MEMORY_BYTES)
}

/// Creates a temporary file without a name, in `TMPDIR`. Nothing remains of it after a kill.
pub fn scratch_file() -> Result<File> {
    Ok(tempfile::tempfile()?)
}

/// A finished object that waits for its upload.
pub struct Upload {
    pub object: Object,
    pub(crate) contents: Box<dyn Contents>,
}

pub(crate) trait Contents: Read + Seek + Send {}
impl<T: Read + Seek + Send> Contents for T {}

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
        text.contains("://")
            || ["s3:", "gs:", "az:"]
                .iter()
                .any(|scheme| text.starts_with(scheme))
    }

    /// Prepares the client, with the credentials in the environment. With `create`, a local folder
    /// is created.
    ///
    /// # Errors
    /// If the URL or the settings in the environment are malformed, or the local folder does not
    /// exist.
    pub fn open(place: &str, create: bool) -> Result<Self> {
        let failed = |problem: &dyn Display| Error::Store {
            url: place.into(),
            problem: problem.to_string(),
        };
        // A password is not repeated.
        let unknown = || {
            Error::Url(
                place
                    .rsplit_once('@')
                    .map_or(place.into(), |(_, rest)| format!("…@{rest}")),
            )
        };
        let url = Self::is_url(place)
            .then(|| Url::parse(place).map_err(|_| unknown()))
            .transpose()?;
        if let Some(url) = url.as_ref().filter(|url| url.scheme() != "file") {
            let is_plain = url.has_host()
                && url.query().is_none()
                && url.fragment().is_none()
                && url.password().is_none();
            let client = |retries| {
                remote(url, retries)
                    .filter(|_| is_plain)
                    .ok_or_else(unknown)?
                    .map_err(|error| failed(&with_root_cause(&error)))
            };
            let prefix = Path::from_url_path(url.path()).map_err(|error| failed(&error))?;
            return Ok(Self {
                url: place.into(),
                prefix,
                retrying: client(RETRIES)?,
                once: client(0)?,
                folder: None,
            });
        }
        let folder = url
            .map_or_else(|| Ok(place.into()), |url| url.to_file_path())
            .map_err(|()| unknown())?;
        if create {
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(&folder)
                .map_err(|error| failed(&error))?;
        }
        // The library's own error hides the cause.
        folder.read_dir().map_err(|error| failed(&error))?;
        let files = Arc::new(
            LocalFileSystem::new_with_prefix(&folder)
                .map_err(|error| failed(&error))?
                .with_fsync(true),
        );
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

    pub fn url(&self) -> &str {
        &self.url
    }

    /// Calls `each` with the name and size of each object directly below the prefix, in any order.
    pub(crate) async fn list(&self, mut each: impl FnMut(&str, u64) -> Result<()>) -> Result<()> {
        if let Some(folder) = &self.folder {
            // The library would enter subfolders, and fail at one such as `lost+found`.
            let failed = |error: io::Error| Error::Store {
                url: self.url.clone(),
                problem: error.to_string(),
            };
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
        while let Some(found) = self
            .limited(0, async { listing.next().await.transpose() })
            .await?
        {
            if let Some(name) = found
                .location
                .filename()
                .filter(|name| self.path(name) == found.location)
            {
                each(name, found.size)?;
            }
        }
        Ok(())
    }

    /// Uploads an object under a name that was never used. It may be called again after an error.
    pub async fn upload(&self, upload: &mut Upload) -> Result<()> {
        upload.object.attempt = rand::random();
        self.put(&upload.object.to_string(), &mut upload.contents)
            .await
    }

    /// Uploads all of `contents` as the object `name`.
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
        let mut upload = self.limited(0, self.retrying.put_multipart(&path)).await?;
        let sent = self.put_parts(&mut *upload, contents, bytes).await;
        if sent.is_err() {
            // If this fails too, the parts remain until a lifecycle rule of the bucket removes
            // them.
            let _ = self.limited(0, upload.abort()).await;
        }
        sent
    }

    async fn put_parts(
        &self,
        upload: &mut dyn MultipartUpload,
        contents: &mut (dyn Read + Send),
        bytes: u64,
    ) -> Result<()> {
        let mut sending = FuturesUnordered::new();
        for _ in 0..bytes.div_ceil(PART_BYTES) {
            if sending.len() == PARTS_AT_A_TIME {
                sending.next().await.transpose()?;
            }
            sending.push(self.limited(
                PART_BYTES * PARTS_AT_A_TIME as u64,
                upload.put_part(read_part(contents)?.into()),
            ));
        }
        while sending.next().await.transpose()?.is_some() {}
        // Some stores copy all parts now.
        self.limited(bytes / 100, upload.complete()).await.map(drop)
    }

    /// Downloads the object `name` to `to`, and returns whether it exists. `progress` is called
    /// with the size of each piece, and ends the download by returning `false`.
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
        while let Some(piece) = self
            .limited(0, async { pieces.next().await.transpose() })
            .await?
        {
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
    async fn limited<T>(
        &self,
        bytes: u64,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T> {
        let limit = SILENCE_MAX + Duration::from_secs(bytes / UPLOAD_BYTES_PER_SEC_MIN);
        let problem = match tokio::time::timeout(limit, request).await {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(error)) => with_root_cause(&error),
            Err(_) => format!("no answer within {limit:?}"),
        };
        Err(Error::Store {
            url: self.url.clone(),
            problem,
        })
    }
}

/// Returns the client for the scheme of a URL, if it has one.
fn remote(url: &Url, max_retries: usize) -> Option<object_store::Result<Arc<dyn ObjectStore>>> {
    let retry = RetryConfig {
        max_retries,
        ..RetryConfig::default()
    };
    // The library cannot remove its time limit without also dropping the other settings from the
    // environment.
    let timeout = ClientConfigKey::Timeout;
    let never = "1year";
    macro_rules! build {
        ($builder:ty, $key:path) => {
            <$builder>::from_env()
                .with_url(url.as_str())
                .with_config($key(timeout), never)
                .with_retry(retry)
                .build()
                .map(|store| Arc::new(store) as _)
        };
    }
    Some(match url.scheme() {
        "s3" => build!(
            AmazonS3Builder,
            object_store::aws::AmazonS3ConfigKey::Client
        ),
        "gs" => build!(
            GoogleCloudStorageBuilder,
            object_store::gcp::GoogleConfigKey::Client
        ),
        "az" => build!(
            MicrosoftAzureBuilder,
            object_store::azure::AzureConfigKey::Client
        ),
        _ => return None,
    })
}

fn read_part(contents: &mut (dyn Read + Send)) -> io::Result<Bytes> {
    let mut part = Vec::new();
    contents.take(PART_BYTES).read_to_end(&mut part)?;
    Ok(part.into())
}

fn unless_missing<T>(result: object_store::Result<T>) -> object_store::Result<Option<T>> {
    if matches!(result, Err(object_store::Error::NotFound { .. })) {
        Ok(None)
    } else {
        result.map(Some)
    }
}

/// The text of an error. The library leaves out causes such as "connection refused".
fn with_root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    let root = std::iter::successors(Some(error), |error| error.source())
        .last()
        .unwrap_or(error)
        .to_string();
    let text = error.to_string();
    match root {
        _ if root.contains("URL scheme is not allowed") => {
            format!("{text}: set AWS_ALLOW_HTTP=true for an endpoint without TLS")
        }
        _ if text.contains(&root) => text,
        _ => format!("{text}: {root}"),
    }
}
