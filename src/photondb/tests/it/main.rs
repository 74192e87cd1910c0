//! The integration tests of `photondb`.

mod access;
mod administration;
mod beyond;
mod cluster;
mod command;
mod config;
mod driver_protocol;
mod dump;
mod embedded;
mod exchange;
mod explain;
mod guide;
mod http_term;
mod live;
mod many_tables;
mod migrate;
mod permissions;
mod protocol;
mod query;
mod rollups;
mod session;
mod shell_files;
mod support;
mod system_tables;
mod transactions;
mod views;
