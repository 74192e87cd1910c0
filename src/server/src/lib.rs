//! What all protocols share: databases, listeners, logins, sessions, limits and system tables.
//!
//! A [`Server`] serves a list of [`Listener`]s. Their protocols use the module [`protocol`], whose queries a [`Backend`]
//! runs: on the [`database`] of a single server, or in a cluster.
//!
//! Invariants:
//!
//! * Clients cannot stop the server, and everything that they can make it store has a limit in
//!   `limits.rs`.
//! * If a query panics, only this query fails.
//! * Nothing blocks a thread of the async runtime; work that may block runs on [`Workers`].
//! * The response to a write is sent only when the write has the requested durability.
//! * When a session ends, so do its queries, cursors and feeds.
//!
//! Does not know about: how queries are evaluated, how documents are stored, any protocol of clients, which server leads
//! a cluster, the command line.

pub mod access;
pub mod admission;
pub mod alerts;
mod audit;
pub mod auth;
mod backend;
pub mod backups;
mod box_future;
pub mod cold;
mod conditions;
mod configuration_log;
pub mod connections;
mod context;
pub mod database;
mod disclosure;
pub mod durability;
mod durable_file;
mod error;
pub mod files;
mod forwarded_query;
mod halted_replicas;
pub mod handles;
mod history;
pub mod issues;
mod job_control;
mod jobs;
mod known_queries;
pub mod limits;
mod listener;
pub mod live_queries;
mod log_book;
mod member_issues;
pub mod metrics;
mod own_rows;
mod peers;
mod permits;
pub mod presence;
pub mod procedures;
mod process;
pub mod protocol;
mod protocol_limits;
pub mod query_log;
pub mod query_runner;
pub mod records;
pub mod routing;
mod server;
mod slow_queries;
mod sockets;
pub mod sql_text;
mod stuck_work;
mod subscribers;
pub mod sync;
mod system;
mod timers;
pub mod tls;
mod workers;

pub use audit::{AuditEvent, AuditLog};
pub use backend::{Backend, ClusterAccess, EnteredDatabase, HttpRelay, LocalBackend};
pub use box_future::BoxFuture;
pub use conditions::Conditions;
pub use context::Context;
pub use disclosure::RecordedQuery;
pub use error::ServerError;
pub use jobs::{Job, JobGuard, Jobs};
pub use known_queries::{run_known, run_unknown};
pub use listener::{AllowedNetworks, BoundListener, Listener};
pub use log_book::{LogBook, LogMessage};
pub use peers::{
    BackfillJob, GroupProgress, HaltCause, HaltedReplica, Margin, MoveJob, Peers, ReplicaMoveJob,
    ReplicaProgress,
};
pub use photondb_exec::{RestrictedLimits, client_network};
pub use photondb_storage::Statistics as EngineStatistics;
pub use photondb_system::ShardState;
pub use process::{Activity, Capacity, ListenerFacts, OpenPort, ProcessFacts, ProcessState, ServerTask};
pub use protocol_limits::ProtocolLimits;
pub use server::Server;
pub use subscribers::ClusterSubscribers;
pub use system::{MeasureDisk, Sources, SystemCatalog, audit_records, permissions_of};
pub use workers::{Workers, guarded};

/// The version that drivers receive. They expect a version number of RethinkDB.
pub const SERVER_VERSION: &str = "2.4.4";
