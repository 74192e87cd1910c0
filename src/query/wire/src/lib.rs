//! The driver protocol without I/O: handshakes, authentication and the states of a connection, for clients
//! and servers. Frames and responses are re-exported from `photondb_frames`.
//!
//! Invariants: no input can cause a panic. Memory grows with the received bytes, never with an
//! announced length. It makes no difference how the bytes are divided into reads. Passwords and
//! keys are never printed, and proofs are compared in constant time.
//!
//! Does not know about: sockets, time, threads, what a query means.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod client;
pub mod gateway;
mod handshake;
pub mod magic;
mod server;
pub mod spans;

pub use photondb_frames::*;
pub use photondb_scram::{NONCE_BYTES, ScramCredentials, ScramError};

pub use client::{ClientHandshake, ClientHandshakeError};
pub use handshake::{Credentials, Handshake, HandshakeError, KEY_USER, MESSAGE_BYTES_MAX, Progress};
pub use server::{Event, ServerProtocol};
