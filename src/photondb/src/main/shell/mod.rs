//! The commands that run queries.

pub mod query;
pub mod repl;
pub mod shell_files;
