//! Stands in for the exporter in a build without the cargo feature `traces`.

use std::time::Duration;

use http::HeaderMap;
use tonic::Code;

use crate::{config::TracingConfig, server::Stage};

/// Why the exporter cannot start.
#[derive(Debug, thiserror::Error)]
#[error(
    "--enable-distributed-tracing needs the cargo feature `traces`, which this build lacks; \
     remove the flag, or build with `--features traces`"
)]
pub struct TracesError;

/// An exporter that cannot be created.
pub(crate) enum Traces {}

/// A span that cannot be created.
pub(crate) enum CallSpan {}

impl Traces {
    /// Always fails.
    pub(crate) fn start(_: &TracingConfig) -> Result<Self, TracesError> {
        Err(TracesError)
    }

    pub(crate) fn begin(&self, _: &str, _: &HeaderMap, _: &str) -> Option<CallSpan> {
        match *self {}
    }

    pub(crate) fn shut_down(&self) {
        match *self {}
    }
}

impl CallSpan {
    pub(crate) fn end(self, _: Code, _: &[(Stage, Duration)]) {
        match self {}
    }
}
