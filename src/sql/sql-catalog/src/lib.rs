//! `pg_catalog`, `information_schema` and the functions that read them, as PostgreSQL 15 has them.
//!
//! Clients query these tables with ordinary SQL. Their rows are computed from a [`Source`] when a statement reads them.
//!
//! Invariants:
//!
//! * Only what the source lists appears in a row, in a result or in an error.
//! * The connection's database is the schema `public`, and the source names the other schemas.
//! * OIDs are derived from names and from the OIDs of tables, so they are the same after a restart and at every server.
//! * A table takes time linear in the size of the catalog. After that, a function takes constant time.
//!
//! Does not know about: documents, how permissions are stored, or how statements are run.

mod canonical;
mod catalog;
mod cell;
mod definitions;
mod functions;
mod index_methods;
mod names;
mod objects;
mod oids;
mod routines;
mod source;
mod stored;
mod tables;

pub use catalog::Catalog;
pub use cell::Cell;
pub use oids::database_oid;
pub use source::{Owners, Permission, Role, Scope, Setting, Source};
pub use tables::{check_supported, system_table};
