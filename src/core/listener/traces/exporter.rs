//! Exports spans with the OpenTelemetry libraries. It registers nothing with their global state.

use std::time::{Duration, SystemTime};

use http::HeaderMap;
use opentelemetry::{
    Context, KeyValue,
    propagation::{Extractor, TextMapPropagator},
    trace::{Span, SpanKind, Status, TraceContextExt, Tracer, TracerProvider},
};
use opentelemetry_otlp::{ExporterBuildError, SpanExporter, WithExportConfig};
use opentelemetry_sdk::{
    Resource,
    propagation::TraceContextPropagator,
    trace::{Sampler, SdkTracer, SdkTracerProvider},
};
use quorate_config::TracingConfig;
use quorate_runtime::clock;
use quorate_server::Stage;
use tonic::Code;

/// How long a stopping member waits for the collector.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// Longer trace headers are ignored, because queued spans keep them in memory.
const HEADER_BYTES_MAX: usize = 512;

/// Why the exporter cannot start.
#[derive(Debug, thiserror::Error)]
#[error("--distributed-tracing-address must be HOST:PORT or unix:PATH: {0}")]
pub struct TracesError(#[from] ExporterBuildError);

/// The exporter of traces.
pub struct Traces {
    provider: SdkTracerProvider,
    tracer: SdkTracer,
}

/// The span of a call in progress.
pub struct CallSpan {
    context: Context,
    tracer: SdkTracer,
    start: SystemTime,
}

impl Traces {
    /// Starts the exporter. It connects later, on the current tokio runtime.
    ///
    /// # Errors
    /// If the address is malformed.
    pub fn start(config: &TracingConfig) -> Result<Self, TracesError> {
        let exporter = SpanExporter::builder()
            .with_tonic()
            .with_endpoint(&config.url)
            .build()?;
        let instance = (!config.instance_id.is_empty())
            .then(|| KeyValue::new("service.instance.id", config.instance_id.clone()));
        let resource = Resource::builder()
            .with_service_name(config.service_name.clone())
            .with_attributes(instance)
            .build();
        let sampler = Sampler::ParentBased(Box::new(Sampler::TraceIdRatioBased(
            f64::from(config.samples_per_million) / 1e6,
        )));
        let provider = SdkTracerProvider::builder()
            .with_batch_exporter(exporter)
            .with_resource(resource)
            .with_sampler(sampler)
            .build();
        Ok(Self {
            tracer: provider.tracer("quorate"),
            provider,
        })
    }

    /// Begins the span of a call such as `etcdserverpb.KV/Put`. `None` if the call is not sampled.
    pub fn begin(&self, name: &str, headers: &HeaderMap, client: &str) -> Option<CallSpan> {
        let parent = TraceContextPropagator::new().extract(&TraceHeaders(headers));
        let start = clock::wall_time();
        let span = self
            .tracer
            .span_builder(name.to_owned())
            .with_kind(SpanKind::Server)
            .with_start_time(start);
        let mut span = span.start_with_context(&self.tracer, &parent);
        if !span.is_recording() {
            return None;
        }
        let (service, method) = name.split_once('/').unwrap_or_default();
        let attributes = [
            ("rpc.system", "grpc"),
            ("rpc.service", service),
            ("rpc.method", method),
            ("client.address", client),
        ];
        span.set_attributes(attributes.map(|(key, value)| KeyValue::new(key, value.to_owned())));
        Some(CallSpan {
            context: parent.with_span(span),
            tracer: self.tracer.clone(),
            start,
        })
    }

    /// Sends the remaining spans.
    pub fn shut_down(&self) {
        if let Err(error) = self.provider.shutdown_with_timeout(SHUTDOWN_TIMEOUT) {
            tracing::warn!(%error, "the last traces were not sent");
        }
    }
}

impl CallSpan {
    /// Adds the stages of the call, and ends the span with the call's gRPC code.
    pub fn end(self, code: Code, stages: &[(Stage, Duration)]) {
        let mut time = self.start;
        for (stage, duration) in stages {
            let span = self.tracer.span_builder(stage.name()).with_start_time(time);
            time += *duration;
            span.start_with_context(&self.tracer, &self.context)
                .end_with_timestamp(time);
        }
        let span = self.context.span();
        span.set_attribute(KeyValue::new("rpc.grpc.status_code", code as i64));
        // By OpenTelemetry's conventions, other codes are the client's fault.
        if matches!(
            code,
            Code::Unknown
                | Code::DeadlineExceeded
                | Code::Unimplemented
                | Code::Internal
                | Code::Unavailable
                | Code::DataLoss
        ) {
            span.set_status(Status::error(code.description()));
        }
        span.end();
    }
}

struct TraceHeaders<'a>(&'a HeaderMap);

impl Extractor for TraceHeaders<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        self.0
            .get(key)
            .filter(|value| value.len() <= HEADER_BYTES_MAX)?
            .to_str()
            .ok()
    }

    fn keys(&self) -> Vec<&str> {
        self.0.keys().map(|name| name.as_str()).collect()
    }
}
