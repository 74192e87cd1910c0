//! SQL through the port of a running server.

mod logic;
mod catalog;
mod drivers;
mod interfaces;
mod tpch;
mod sessions;
mod tables;
mod definitions;
