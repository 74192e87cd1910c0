//! The frames that carry queries, their responses and their errors. Servers forward the requests of all protocols to each
//! other in them, and drivers use them after their handshake.
//!
//! Invariants: no input can cause a panic. Memory grows with the received bytes, never with an announced length.
//!
//! Does not know about: handshakes, logins, sockets, what a query means.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod frame;
mod mark;
mod query_error;
mod response;
mod version;

pub use frame::{
    Frame, FrameTooLarge, HEADER_BYTES, Token, WITHDRAW, begin_frame, end_frame, split_header, take_frame,
    write_frame,
};
pub use mark::{BinaryMark, write_binary_reply};
pub use query_error::{Cause, QueryError};
pub use response::{
    ResponseNote, ResponseType, ResponseWriter, write_atom, write_error, write_server_info,
    write_wait_complete,
};
pub use version::Version;
