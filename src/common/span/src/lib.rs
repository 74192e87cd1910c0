//! The hook for traces: protocols begin a [`Span`] for each request, and the [`Tracer`] of the process receives it.
//!
//! Invariants:
//!
//! * Without a tracer, a span allocates nothing, reads no clock and does not describe its request.
//! * No span has the message of an error, because that may quote a document.
//! * A malformed `traceparent` is ignored. It never fails a request.
//!
//! Does not know about: OpenTelemetry, sampling, how a request is described to a collector.

mod carriers;
mod context;
mod record;
mod span;

pub use carriers::{TRACEPARENT, parent_in_comment, parent_in_option, without_option};
pub use context::SpanContext;
pub use record::{Outcome, SpanRecord, Subject};
pub use span::{Span, Tracer, current, install, is_on};
