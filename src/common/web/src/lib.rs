//! What the ports that speak HTTP share: how they read hosts, origins, credentials, client addresses, ranges and bodies.
//!
//! Invariants:
//!
//! * A body takes memory only for the bytes that have arrived, and never more than its limit.
//! * An address in a header counts only if a trusted proxy has added it.
//!
//! Does not know about: routes, users, the form of error responses.

mod body;
mod forwarded_for;
mod headers;
mod origin;
mod range;

use std::time::Duration;

pub use body::{discard_body, for_each_part, read_body};
pub use forwarded_for::{forwarded_client, is_forwarded};
pub use headers::{bearer, called, check_host, text, upload_metadata};
pub use origin::{is_listed_origin, is_local_name, is_loopback_name};
pub use range::Selection;

/// Why a request cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum WebError {
    /// The header `Host` is missing, repeated or malformed.
    #[error("{0}")]
    Host(&'static str),
    /// The body exceeds this number of bytes.
    #[error("The body is larger than {0} bytes.")]
    TooLarge(usize),
    /// The body has not arrived within this time.
    #[error("The body took longer than {} seconds to arrive.", .0.as_secs())]
    TooSlow(Duration),
    /// The connection has ended, or its bytes are malformed.
    #[error("The body could not be read: {0}.")]
    Unreadable(axum::Error),
}
