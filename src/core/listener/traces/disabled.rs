//! Stands in for the exporter in a build without the cargo feature `traces`.

use std::time::Duration;

use http::HeaderMap;
use quorate_config::TracingConfig;
use quorate_server::Stage;
use tonic::Code;

/// Why the exporter cannot start.
#[derive(Debug, thiserror::Error)]
#[error(
    "--enable-distributed-tracing needs the cargo feature `traces`, which this build lacks; \
     remove the flag, or build with `--features traces`"
)]
pub struct TracesError;

/// An exporter that cannot be created.
pub enum Traces {}

/// A span that cannot be created.
pub enum CallSpan {}

impl Traces {
    /// Refuses to export traces, because this build lacks the feature `traces`.
    ///
    /// # Errors
    /// Always [`TracesError`].
    pub fn start(_: &TracingConfig) -> Result<Self, TracesError> {
        Err(TracesError)
    }

    pub fn begin(&self, _: &str, _: &HeaderMap, _: &str) -> Option<CallSpan> {
        match *self {}
    }

    pub fn shut_down(&self) {
        match *self {}
    }
}

impl CallSpan {
    pub fn end(self, _: Code, _: &[(Stage, Duration)]) {
        match self {}
    }
}
