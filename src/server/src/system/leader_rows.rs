//! The system tables of the leader, as the changefeeds of other servers see them.
//!
//! A changefeed compares all rows with the earlier ones. During an election, it gets the last rows again, so it notices
//! nothing but real differences. When the majority is lost, it gets the rows of its own server.

use std::thread::sleep;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::{IdentifierFormat, inline_budget};
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_storage::StorageError;

use super::Sources;

/// How long a new changefeed waits for a leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause before the leader is asked again.
const ASK_PAUSE: Duration = Duration::from_millis(100);

/// The last known rows of one table.
#[derive(Default)]
pub(super) struct LeaderRows {
    with_names: Mutex<Option<Vec<Datum>>>,
    with_ids: Mutex<Option<Vec<Datum>>>,
}

impl LeaderRows {
    fn last(&self, format: IdentifierFormat) -> &Mutex<Option<Vec<Datum>>> {
        match format {
            IdentifierFormat::Name => &self.with_names,
            IdentifierFormat::Uuid => &self.with_ids,
        }
    }

    /// Sets the rows that apply until a leader answers again.
    pub(super) fn replace(&self, format: IdentifierFormat, rows: Vec<Datum>) {
        *self.last(format).lock() = Some(rows);
    }

    /// The rows that the leader has now, or had last. Waits for a leader if they are not known. May block.
    pub(super) fn read(
        &self,
        sources: &Sources,
        table: &str,
        format: IdentifierFormat,
    ) -> Result<Vec<Datum>, ReqlError> {
        // A query that may not wait starts again on another thread, and this result is discarded.
        if let Err(error) = inline_budget::before_waiting() {
            return Err(ReqlError::internal(StorageError::from(error).to_string()));
        }
        let last = self.last(format);
        let began = Instant::now();
        loop {
            let peers = sources.process.peers();
            if let Some(rows) = peers.and_then(|peers| peers.leader_rows(table, format)) {
                *last.lock() = Some(rows.clone());
                return Ok(rows);
            }
            if let Some(rows) = last.lock().clone() {
                return Ok(rows);
            }
            if began.elapsed() >= LEADER_TIMEOUT {
                let message =
                    format!("The cluster has no leader that knows the rows of `rethinkdb.{table}`.");
                return Err(ReqlError::op_failed(message));
            }
            sleep(ASK_PAUSE);
        }
    }
}
