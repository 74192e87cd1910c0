//! Exports the spans of requests to a collector of OpenTelemetry, as the `OTEL_*` variables say.
//!
//! A request only puts its span into a queue. One thread describes the spans, and sends them in batches over OTLP.
//!
//! Invariants:
//!
//! * Nothing is started, and no connection is made, unless a variable names an endpoint or asks for the exporter.
//! * No request waits for the collector. If the queue is full, spans are dropped, and the log says so.
//! * No value of a query or a document is sent. The log has neither the headers nor the path of the endpoint.
//!
//! Does not know about: protocols, where spans begin, how they cross servers.

mod client;
mod description;
mod error;
mod export;
mod losses;
mod queue;
mod resource;
mod sampling;
mod settings;

pub use error::TracesError;
pub use export::{Export, start};
pub use resource::Instance;
