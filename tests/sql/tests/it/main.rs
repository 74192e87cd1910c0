//! SQL through the port of a running server.

mod administration;
mod applications;
mod catalog;
mod definitions;
mod drivers;
mod exchange;
mod interfaces;
mod logic;
mod matrix;
mod rights;
mod sessions;
mod storages;
mod survival;
mod tables;
mod tpch;

// This dependency only gives the server the feature `sql`.
use photondb as _;
