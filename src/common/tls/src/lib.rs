//! Certificates: reading them from PEM files, and verifying those of peers.
//!
//! Invariants:
//!
//! * An error names the file that causes it.
//! * An expired certificate is never accepted, not even if it is listed as trusted.
//!
//! Does not know about: sockets, protocols, who issues certificates.

mod files;
mod trust;

pub use files::{TlsError, TlsFiles, expiry_seconds, read_certificates, read_key};
pub use trust::Trust;
