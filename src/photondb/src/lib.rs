//! PhotonDB as a library: open a database in a directory or in memory, run queries, and serve
//! clients.
//!
//! This crate is the stable interface to the components, and chooses the protocols that a server speaks.
//!
//! Invariants: only one process can open a directory at a time. When [`Database::run`] returns, the
//! writes of the query are as durable as requested.
//!
//! Does not know about: how the components work.
//!
//! ```
//! use photondb::{Database, DatabaseOptions, Datum, Term};
//!
//! let database = Database::open(&DatabaseOptions::in_memory())?;
//! database.run("r.tableCreate('films')")?;
//! database.run("r.table('films').insert([{id: 1, year: 1979}, {id: 2, year: 1986}])")?;
//! assert_eq!(database.run("r.table('films').filter({year: 1979}).count()")?, [Datum::from(1)]);
//! // A query built with Rust functions.
//! let films = Term::table("films").filter(Term::function(|film| film.field("year").gt(1980)));
//! assert_eq!(database.run_term(&films.count())?, [Datum::from(1)]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod backup;
#[cfg(feature = "cluster")]
mod cluster;
mod database;
mod encryption;
mod error;
pub mod extension;
mod protocol_port;
mod rethinkdb_directory;
mod rows;
mod server;
mod session;
mod table_copier;
mod term_text;
mod transaction;

pub use backup::restore_backup;
#[cfg(feature = "cluster")]
pub use cluster::{ClusterMember, ClusterProxy, OpenPorts};
pub use database::Database;
pub use encryption::restore_encrypted_backup;
pub use error::RunError;
pub use extension::Registry;
pub use photondb_backup::BackupError;
pub use photondb_client::Term;
pub use photondb_datum::Datum;
pub use photondb_exec::{Narrowing, Parallelism, RestrictedLimits, TransactionLimits};
pub use photondb_http::HttpOptions;
#[cfg(feature = "cluster")]
pub use photondb_member::{ClusterOptions, Ended, MemberError, ProxyOptions};
#[cfg(feature = "cluster")]
pub use photondb_mesh::ClusterCertificate;
pub use photondb_reql::{Constraint, Entity, ErrorKind, Reason, ReqlError};
pub use photondb_seal::KeyRing;
pub use photondb_server::Capacity;
pub use photondb_server::ProtocolLimits;
pub use photondb_server::access::{AccessOptions, Limit, Network};
pub use photondb_server::database::{
    CacheSize, CacheSizeError, DatabaseOptions, LogKeep, LogKeepError, MemorySize, MemorySizeError,
    OpenError, Place, QueryMemory, memory_bytes,
};
pub use photondb_server::tls::{TlsError, TlsFiles};
pub use photondb_server::{LogBook, ServerError};
pub use protocol_port::ProtocolPort;
#[doc(hidden)]
pub use rethinkdb_directory::refuse_rethinkdb_directory;
pub use rows::Rows;
pub use server::{RpcOptions, Server, ServerOptions};
pub use session::{Cursor, Session};
pub use transaction::Transaction;

#[cfg(doctest)]
#[doc = include_str!("../../../docs/guide/embedding.md")]
struct EmbeddingGuide;
