//! TLS for all protocols.
//!
//! A protocol with a [`TlsEndpoint`] rejects clients without TLS, with an error message in its own
//! format. Certificates can be reloaded while the server is running. Existing connections keep the
//! old one.

mod endpoint;
mod socket;

pub use endpoint::{TlsEndpoint, TlsProtocol};
pub use photondb_tls::{TlsError, TlsFiles};
pub(crate) use socket::DriverSocket;
