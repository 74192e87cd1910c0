//! The driver protocol without I/O: handshakes, authentication, frames and responses, for clients
//! and servers.
//!
//! Invariants: no input can cause a panic. Memory grows with the received bytes, never with an
//! announced length. It makes no difference how the bytes are divided into reads. Passwords and
//! keys are never printed, and proofs are compared in constant time.
//!
//! Does not know about: sockets, time, threads, what a query means.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod client;
mod frame;
pub mod gateway;
mod handshake;
pub mod magic;
mod query_error;
mod response;
mod server;

pub use photondb_scram::{NONCE_BYTES, ScramCredentials, ScramError};

pub use client::{ClientHandshake, ClientHandshakeError};
pub use frame::{
    Frame, FrameTooLarge, HEADER_BYTES, Token, begin_frame, end_frame, split_header, take_frame, write_frame,
};
pub use handshake::{Credentials, Handshake, HandshakeError, KEY_USER, MESSAGE_BYTES_MAX, Progress, Version};
pub use query_error::{Cause, QueryError};
pub use response::{
    ResponseNote, ResponseType, ResponseWriter, write_atom, write_error, write_server_info,
    write_wait_complete,
};
pub use server::{Event, ServerProtocol};
