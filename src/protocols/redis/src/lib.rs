//! The port of PhotonDB for the clients of Redis: RESP2, RESP3, and EnvelopeDB's commands.
//!
//! A connection reads requests, and passes the commands that use keys to one procedure, which runs where their documents
//! are. A bucket is a table of the database `keys`, and a key is a document. A large collection has further ones for its members.
//!
//! Invariants:
//!
//! * Replies and errors are those of Redis 7.2, and have the order of the requests.
//! * A command, a transaction and a script are atomic. A write is answered when it has its table's durability, and is never
//!   repeated after its outcome was lost.
//! * A limit that Redis lacks undoes the whole transaction or script.
//! * The procedure never waits. A blocked client holds no worker, snapshot or query slot.
//! * A subscriber receives every message between its confirmations, in the order of the log, or is disconnected.
//! * Everything that a client can make the server hold in memory has a limit.
//!
//! Does not know about: how documents are stored, which server leads a cluster, ReQL's evaluation.

mod commands;
mod connection;
mod glob;
mod keyspace;
mod listener;
mod numbers;
mod procedure;
mod pubsub;
mod queries;
mod reply;
mod request;
mod script;
mod sweeper;
mod waiters;

use std::sync::Arc;

use photondb_server::ProcessState;

pub use keyspace::DEFAULT_BUCKET;
pub use listener::listener;
pub use procedure::import::import_call;
pub use request::{
    ANONYMOUS_REQUEST_BYTES_MAX, LINE_BYTES_MAX, ProtocolError, REQUEST_BYTES_MAX, RequestParser,
};
pub use script::run_script_alone;

use crate::keyspace::{DATABASE, Shared};
use crate::procedure::Commands;
use crate::procedure::import::{IMPORT, Import};
use crate::pubsub::{ANNOUNCEMENTS, Hub};

/// The name of the listener, and of its procedure.
pub const RESP: &str = "resp";

/// Registers the procedures and reports of the protocol. Every server needs them, because it may lead for others.
pub fn register(process: &ProcessState) {
    let hub = Hub::of(process);
    process.accept_internal_sessions(DATABASE);
    process.leader_calls.register(ANNOUNCEMENTS, Arc::<Hub>::clone(&hub));
    let limits = Arc::clone(&process.protocol_limits);
    let shared = Shared { hub, limits, ..Shared::default() };
    let commands = Arc::new(Commands(shared));
    process.procedures.register(IMPORT, Arc::new(Import(Arc::clone(&commands))));
    process.procedures.register(RESP, commands);
    process.register_leader_task(RESP, |context, database| Box::pin(sweeper::run(context, database)));
}
