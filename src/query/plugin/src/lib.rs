//! Runs plugins that are WebAssembly modules, with the interpreter wasmi.
//!
//! A module exports `memory`, `photon_alloc(length)` and its functions. A number is an `f64`. Any other value is an address and a
//! length, which a result packs into an `i64`, with the address in the upper half. The only import is
//! `photon.fail(address, length)`.
//!
//! Invariants: a module reaches nothing but its own memory. Every call ends within its fuel, memory and stack. A module cannot
//! observe these limits, because exceeding one ends the call.
//!
//! Does not know about: queries, tables, how plugins are stored, and what the bytes of a value mean.

#![deny(missing_docs)]

mod instance;
mod module;

pub use module::WebAssembly;
