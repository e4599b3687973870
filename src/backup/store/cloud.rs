//! Builds the clients of S3, Google Cloud Storage and Azure. They need the feature `cloud-stores`.

use std::sync::Arc;

use object_store::ObjectStore;
use url::Url;

use crate::error::{Error, Result};

pub(super) const SCHEMES: [&str; 3] = ["s3", "gs", "az"];

/// Returns a client of the bucket at `url`, with the credentials in the environment.
#[cfg(feature = "cloud-stores")]
pub(super) fn client(url: &Url, max_retries: usize) -> Result<Arc<dyn ObjectStore>> {
    use object_store::{
        ClientConfigKey::Timeout,
        RetryConfig,
        aws::{AmazonS3Builder, AmazonS3ConfigKey},
        azure::{AzureConfigKey, MicrosoftAzureBuilder},
        gcp::{GoogleCloudStorageBuilder, GoogleConfigKey},
    };

    // The library cannot remove its time limit without also dropping the other settings from the
    // environment.
    const NEVER: &str = "1year";
    let retry = RetryConfig {
        max_retries,
        ..RetryConfig::default()
    };
    // The three builders have the same methods, but no common trait.
    macro_rules! build {
        ($builder:ty, $timeout_key:expr) => {
            <$builder>::from_env()
                .with_url(url.as_str())
                .with_config($timeout_key, NEVER)
                .with_retry(retry)
                .build()
                .map(|store| Arc::new(store) as Arc<dyn ObjectStore>)
        };
    }
    let built = match url.scheme() {
        "s3" => build!(AmazonS3Builder, AmazonS3ConfigKey::Client(Timeout)),
        "gs" => build!(GoogleCloudStorageBuilder, GoogleConfigKey::Client(Timeout)),
        "az" => build!(MicrosoftAzureBuilder, AzureConfigKey::Client(Timeout)),
        _ => return Err(Error::Url(url.to_string())),
    };
    built.map_err(|error| Error::store(url.as_str(), with_root_cause(&error)))
}

/// Refuses every bucket.
#[cfg(not(feature = "cloud-stores"))]
pub(super) fn client(url: &Url, _max_retries: usize) -> Result<Arc<dyn ObjectStore>> {
    Err(Error::MissingFeature {
        what: url.to_string(),
        feature: "cloud-stores",
    })
}

/// The text of an error. The library leaves out causes such as "connection refused".
pub(super) fn with_root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    let root = std::iter::successors(Some(error), |error| error.source())
        .last()
        .unwrap_or(error)
        .to_string();
    let text = error.to_string();
    if root.contains("URL scheme is not allowed") {
        format!("{text}: set AWS_ALLOW_HTTP=true for an endpoint without TLS")
    } else if text.contains(&root) {
        text
    } else {
        format!("{text}: {root}")
    }
}
