//! What a tracer learns about a request.

use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use crate::context::SpanContext;

/// A sampled span.
#[derive(Debug)]
#[non_exhaustive]
pub struct SpanRecord {
    /// The span itself.
    pub context: SpanContext,
    /// `None` if it begins a trace.
    pub parent: Option<SpanContext>,
    /// The address of the client, at the server to which that is connected.
    pub client: Option<IpAddr>,
    /// The request.
    pub subject: Subject,
    /// How the request has ended.
    pub outcome: Outcome,
    /// When it began.
    pub start: SystemTime,
    /// How long it took, by a clock that does not jump.
    pub duration: Duration,
}

/// A request.
#[derive(Debug)]
#[non_exhaustive]
pub enum Subject {
    /// The beginning of a query or a call in its wire form. Unlike the other variants, **it has values**. The tracer
    /// removes them on its own thread, because that needs the syntax tree.
    Frame(Vec<u8>),
    /// A statement of SQL.
    Statement {
        /// Its text without values.
        outline: String,
        /// The database of the session.
        database: String,
    },
    /// The call of a procedure, such as that for the commands of Redis.
    Procedure {
        /// The name of the procedure.
        name: String,
        /// What it is asked for, without keys or values.
        outline: String,
    },
    /// A request at the HTTP port.
    Http {
        /// `None` for a method that no standard defines.
        method: Option<&'static str>,
        /// The pattern of the path. The path itself may contain a key.
        route: Option<&'static str>,
        /// `http` or `https`.
        scheme: &'static str,
    },
}

impl Subject {
    /// The number of bytes that are kept of a frame.
    pub const FRAME_BYTES_MAX: usize = 16 * 1024;

    /// Copies the beginning of a frame's body. Sharing it would keep the whole buffer of a connection.
    pub fn frame(body: &[u8]) -> Self {
        Self::Frame(body[..body.len().min(Self::FRAME_BYTES_MAX)].to_vec())
    }
}

/// How a request has ended.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// No error is known.
    Done,
    /// With the kind of ReQL's errors that has this name.
    Failed(&'static str),
    /// With the error of SQL that has this code.
    SqlState(String),
    /// With this status of HTTP.
    Status(u16),
}
