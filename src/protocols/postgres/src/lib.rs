//! The port of PhotonDB for the clients of PostgreSQL.
//!
//! A connection logs its client in, and turns its messages into calls of a `SqlSession`.
//!
//! Invariants:
//!
//! * Replies have the order of the requests. They are sent when the connection would wait for the client, or when many have
//!   accumulated, so a round trip takes one read and one write.
//! * A secret is asked for in clear text only over TLS.
//! * A statement is cancelled when its client disconnects, its login ends, or the server stops.
//! * Everything that a client can make the server hold in memory has a limit.
//!
//! Does not know about: the meaning of statements, tables, which server leads a cluster.

mod cancellation;
mod connection;
mod failure;
mod limits;
mod listener;
mod login;
mod opening;
mod transport;

pub use listener::listener;

/// The name of the listener.
pub const POSTGRES: &str = "postgres";
