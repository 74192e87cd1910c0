//! Why the export cannot start.

use std::io;

use thiserror::Error;

/// Why the export cannot start. No message quotes an endpoint or a header, which may contain credentials.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum TracesError {
    /// Only other exporters than OTLP are asked for.
    #[error("OTEL_TRACES_EXPORTER is `{0}`, but this server has only the exporter `otlp`")]
    Exporter(String),
    /// Another protocol than Protocol Buffers over HTTP is asked for.
    #[error(
        "{variable} is `{protocol}`, but this server speaks only `http/protobuf`: set that, and the collector's endpoint for HTTP, whose port is usually 4318"
    )]
    Protocol {
        /// The name of the variable.
        variable: String,
        /// Its value.
        protocol: String,
    },
    /// This variable is no URL of a collector.
    #[error("{0} must be a URL that begins with http:// or https://")]
    Endpoint(String),
    /// A file with certificates or a key cannot be used.
    #[error("{variable}: {reason}")]
    Certificate {
        /// The name of the variable.
        variable: String,
        /// What is wrong with its file.
        reason: String,
    },
    /// OpenTelemetry's exporter refuses its settings.
    #[error(transparent)]
    Build(#[from] opentelemetry_otlp::ExporterBuildError),
    /// The thread cannot be started.
    #[error("cannot start a thread: {0}")]
    Thread(#[source] io::Error),
}
