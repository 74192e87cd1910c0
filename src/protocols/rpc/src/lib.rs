//! The Cap'n Proto endpoint: the interface of `proto/photondb.capnp`, over QUIC.
//!
//! Cap'n Proto objects cannot move between threads. So each connection is served by one of a few
//! threads, which also runs its short queries.
//!
//! Invariants:
//!
//! * All connections are encrypted, and a client that does not log in is disconnected.
//! * When a client drops a call or a cursor, or disconnects, its queries end.
//!
//! Does not know about: how queries are evaluated, other protocols, the command line.

mod calls;
mod connection;
mod endpoint;
mod threads;

pub use endpoint::{RPC, listener};
