//! The server: connections, cursors, protocols and system tables.
//!
//! Invariants:
//!
//! * Clients cannot stop the server, and everything that they can make it store has a limit in
//!   `limits.rs`.
//! * If a query panics, only this query fails.
//! * Nothing blocks a thread of the async runtime; work that may block runs on [`Workers`].
//! * The response to a write is sent only when the write has the requested durability.
//! * When a connection ends, so do its queries, cursors and feeds.
//!
//! The driver protocol is implemented here; other protocols use the module [`protocol`].
//!
//! Does not know about: how queries are evaluated, how documents are stored, other protocols, the
//! command line.

pub mod access;
mod admission;
mod audit;
pub mod backups;
mod batch;
mod box_future;
mod coalescing;
mod configuration_log;
mod context;
mod disclosure;
mod driver_protocol;
mod durability;
mod error;
mod fence;
mod gateway;
mod history;
mod inner_port;
pub mod issues;
mod jobs;
mod known_queries;
pub mod limits;
pub mod listen;
mod log_book;
pub mod metrics;
mod outbox;
mod peers;
mod pipe;
mod places;
pub mod protocol;
pub mod query_log;
mod query_runner;
mod relayed;
mod server;
mod session;
mod slow_queries;
mod system;
pub mod tls;
mod workers;

pub use audit::{AuditEvent, AuditLog, AuditObserver};
pub use box_future::BoxFuture;
pub use configuration_log::ConfigurationLog;
pub use context::{Activity, Context, SERVER_VERSION};
pub use disclosure::{RecordedQuery, without_secrets};
pub use driver_protocol::DRIVER_PROTOCOL;
pub use error::ServerError;
pub use gateway::ticket_of;
pub use inner_port::connect;
pub use jobs::{Job, Jobs};
pub use known_queries::{run_known, run_unknown};
pub use log_book::{LogBook, LogMessage};
pub use peers::{BackfillJob, Peers, ReplicaProgress, Replication, ShardState};
pub use photondb_storage::Statistics as EngineStatistics;
pub use pipe::Pipe;
pub use places::Places;
pub use relayed::{Relayed, relay_for};
pub use server::{Server, ServerOptions};
pub use system::{ListenerFacts, MeasureDisk, ProcessFacts, Sources, SystemCatalog, permissions_of};
pub use workers::{Workers, guarded};
