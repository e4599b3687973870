//! Sends traces of calls to an OpenTelemetry collector, over OTLP/gRPC.
//!
//! A call is traced if its `traceparent` header says so. Without the header, the sampling rate
//! decides. A trace has a span for the call and one for each of its stages, but no keys or values.
//!
//! A thread of the library sends the spans in batches. If the collector is slow or absent, spans
//! are dropped. Requests never wait for it.
//!
//! The exporter needs the cargo feature `traces`. Without it, a stand-in takes its place.

#[cfg(not(feature = "traces"))]
mod disabled;
#[cfg(feature = "traces")]
mod exporter;

#[cfg(not(feature = "traces"))]
pub use disabled::{CallSpan, Traces, TracesError};
#[cfg(feature = "traces")]
pub use exporter::{CallSpan, Traces, TracesError};
