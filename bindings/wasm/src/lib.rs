//! A database in memory that starts no thread: the core of the npm package `@photondb/wasm`.
//!
//! The host passes queries to a [`Database`], takes its replies, and calls [`Database::step`] when that is due. Queries and
//! replies are those of the driver protocol, and the saved bytes are a physical backup. Only the module `abi` is specific to
//! WebAssembly, so the rest is tested natively.
//!
//! Invariants: no call waits for a later one. What needs threads, C or a network fails with an error that says so.
//!
//! Does not know about: workers, where bytes are stored, logins.

#[cfg(target_arch = "wasm32")]
#[allow(unsafe_code)]
mod abi;
mod cursor;
mod database;
mod refusals;
mod saving;
mod services;
mod system;

pub use database::{Database, Options, Reply};
pub use saving::{OpenError, export, load};
