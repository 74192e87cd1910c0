//! The commands that run queries.

pub mod acting;
pub mod plan;
pub mod query;
pub mod refusals;
pub mod repl;
pub mod shell_files;
pub mod sql;
