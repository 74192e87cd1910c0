//! GraphQL on tables: their schema, each operation as one query of ReQL, and its result as a response.
//!
//! `apollo-compiler` parses, validates and introspects. The catalog names the types and fields.
//!
//! Invariants:
//!
//! * This crate reads no documents. Permissions, row rules and transactions apply because its caller runs the query like
//!   any other.
//! * A schema depends only on the catalog and on which tables the principal may read.
//! * A client's values become literals of the query, and never terms.
//! * A document is measured before it is validated. Arguments, introspection and responses take their memory from a budget.
//!
//! Does not know about: HTTP, WebSockets, threads, or where a query runs.

#![deny(missing_docs)]

mod access;
mod arguments;
mod batch;
mod condition;
mod document;
mod error;
mod function;
mod introspection;
pub mod limits;
mod live;
mod mutation;
mod operation;
mod order;
mod page;
mod request;
mod response;
mod row_limit;
mod rows;
mod scalars;
mod schema;
mod selection;
mod service;
mod source;
mod tree;

pub use error::Error;
pub use live::{LiveResult, Skipped};
pub use operation::{Operation, OperationKind};
pub use request::{Request, parse_json};
pub use response::Responder;
pub use service::{Service, Target};
