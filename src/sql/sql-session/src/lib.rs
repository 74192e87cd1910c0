//! Runs the SQL statements of a client on the tables of PhotonDB.
//!
//! A [`SqlSession`] belongs to the server of its connection, and keeps settings, prepared statements, cursors and the state
//! of `BEGIN`. It turns all work on tables into requests for a *host*: the database of its own process, or that of the leader.
//! The router of `server` chooses between them, and its table of handles keeps transactions, unread rows and temporary schemas.
//!
//! Invariants:
//!
//! * A statement reads one snapshot, and its writes are stored together or not at all, unless `photondb.atomic` is off.
//! * A write is answered only when it has its durability. One whose outcome is unknown is never repeated.
//! * A transaction lives at one host for one term. At `READ COMMITTED` it locks the rows that it writes, and moves its
//!   writes to newer states. Otherwise it only commits after a conflict if a replay gives the same answers.
//! * No worker waits for a lock. The statement is undone, and runs again when it has the lock.
//! * Only work within the inline budget runs on the thread of a connection.
//!
//! Does not know about: the messages of protocols, how plans are run, how rows are stored, which server leads.

mod errors;
mod host;
mod interpreter;
mod limits;
mod reply;
mod request;
mod session;
mod settings;
mod statement;
mod text;
mod wire;

use std::sync::Arc;

use photondb_server::ProcessState;

pub use host::verify_constraints;
pub use limits::ConversionLimits;
pub use photondb_sql_value::budget::set_allocation_counter;
pub use reply::{CopyIn, Notice, Notification, Prepared, Reply, Tag};
pub use session::{Canceller, Rows, SqlSession, TransactionStatus};
pub use settings::Settings;
pub use statement::Statement;
pub use wire::reencode_peer_message;

/// Lets a server run SQL, also for the clients of other servers. Every server needs this, whichever ports it opens.
pub fn register(process: &ProcessState) {
    for revision in [wire::Revision::First, wire::Revision::Second] {
        process.leader_calls.register(revision.procedure(), Arc::new(host::ForwardedCalls(revision)));
    }
    process.sql.get_or_init(|| text::open_channel);
    process.triggers.get_or_init(|| photondb_server::database::TriggerService {
        start: host::triggers_for_reql,
        call: host::call_for_reql,
        lock_row: host::lock_row_for_timer,
    });
}
