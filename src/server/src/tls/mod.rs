//! TLS for all protocols.
//!
//! A protocol with a [`TlsEndpoint`] rejects clients without TLS, with an error message in its own
//! format. Certificates can be reloaded while the server is running. Existing connections keep the
//! old one.

mod endpoint;

pub use endpoint::{TlsEndpoint, TlsProtocol, begins_with_tls};
pub use photondb_tls::{TlsError, TlsFiles};
