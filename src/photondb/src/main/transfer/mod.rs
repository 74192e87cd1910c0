//! The commands that move documents into and out of a server.

mod access;
mod backup_in_parts;
mod completeness;
mod destination;
mod documents;
pub mod dump;
pub mod export;
pub mod exported_cells;
mod flaws;
pub mod import;
pub mod loader;
pub mod migrate;
pub mod nameless_file;
mod postponed;
pub mod restore;
mod saved_access;
mod snapshot;
pub mod table_choice;
pub mod table_reader;
pub mod tool_arguments;
