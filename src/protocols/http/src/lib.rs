//! The HTTP endpoint: queries as JSON, GraphQL, changefeeds, documents as REST resources, login, health
//! checks, metrics, and the admin interface.
//!
//! A request is converted to a query of [`photondb_server::protocol`], and the query's result to JSON.
//! That module checks permissions and limits in the same way for all protocols.
//!
//! [`BackupFileServer`] is a server of its own, without a database. The invariants concern the endpoint.
//!
//! Invariants:
//!
//! * While `admin` has no password, requests are only accepted under a host name that no other site
//!   can take over (see [`HttpOptions::host_names`]).
//! * Pages of other origins cannot use a browser's credentials.
//! * Restricted principals reach only the routes that `route_access.rs` lists.
//! * Every body, wait and collection has a limit in `limits.rs`.
//! * A request whose client disconnects is cancelled.
//! * Every response contains the request's id, and all errors are JSON objects of the same form, except those of GraphQL.
//!
//! Does not know about: how queries are evaluated, the driver protocol, which server leads a cluster.

mod access_log;
mod accounts;
mod answer;
mod backup_files;
mod backups;
mod body;
mod bundle;
mod caller;
mod channel_body;
mod connection;
mod cookies;
mod cursors;
mod endpoint;
mod error;
mod extract;
mod files;
mod forward;
mod graphql;
mod health;
mod hooks;
mod idempotency_header;
mod keys;
pub mod limits;
mod lines;
mod live;
mod login;
mod metrics;
mod middleware;
mod mount;
mod negotiation;
mod openapi;
mod options;
mod origin;
mod parse;
mod proxy;
mod query;
mod query_request;
mod resources;
mod route_access;
mod router;
mod schema_files;
mod sessions;
mod socket;
mod spans;
mod sql;
mod stack;
mod sync;
mod terms;
mod transaction_header;

pub use backup_files::BackupFileServer;
pub use connection::{HTTP, listener, listener_with};
pub use mount::Mount;
pub use options::HttpOptions;
