//! Feeds of tables in memory.

mod deliver;
mod memory;
mod model;
mod restricted;
mod rows;
mod shared;
mod spilling;
mod support;
