//! The driver protocol: the port of RethinkDB's drivers, with their sessions, cursors and changefeeds.
//!
//! Unlike other protocols, it writes responses straight from the results into the connection's buffer, and runs many
//! queries of a connection at once. In a cluster, its frames pass the gateway, and a [`DriverHost`] runs them.
//!
//! Invariants:
//!
//! * Everything that a client can make the server store has a limit in [`photondb_server::limits`].
//! * The response to a write is sent only when the write has the requested durability.
//! * When a connection ends, so do its queries, cursors and feeds.
//!
//! Does not know about: how queries are evaluated, other protocols, which server leads a cluster.

mod coalescing;
mod connection;
mod embedded;
mod fence;
mod host;
mod late_flush;
mod listener;
mod login;
mod outbox;
mod pipe;
mod session;
mod socket;

pub use embedded::{EmbeddedLogin, EmbeddedSocket, serve_embedded};
pub use host::{DriverHost, HostGuard, Origin};
pub use listener::{DRIVER, listener};
pub use pipe::Pipe;
