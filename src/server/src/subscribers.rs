//! Whether any server of a cluster has a subscriber of a table, which decides over the new rows of ephemeral streams.
//!
//! The leader asks when a row arrives, so subscribing needs no message, and an election loses nothing.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::{TableId, inline_budget};
use photondb_catalog::{Catalog, ServerId};
use photondb_datum::Datum;
use photondb_storage::StorageError;
use photondb_table::{RemoteSubscribers, TableError};

use crate::database::OpenDatabase;
use crate::process::ProcessState;

const REPORT: &str = "table subscribers";
/// For how long rows are kept without asking again. The opposite answer is never reused.
const ANSWER_LIFETIME: Duration = Duration::from_millis(50);

/// Asks the servers of a cluster on behalf of its leader.
pub struct ClusterSubscribers {
    process: Arc<ProcessState>,
    catalog: Weak<Catalog>,
    /// When a table was last found to have a subscriber.
    found_at: Mutex<HashMap<TableId, Instant>>,
}

impl ClusterSubscribers {
    /// Asks for the writable database of a term.
    pub fn new(database: &OpenDatabase) -> Arc<Self> {
        Arc::new(Self {
            process: Arc::clone(&database.sources.process),
            catalog: Arc::downgrade(&database.catalog),
            found_at: Mutex::default(),
        })
    }

    /// Makes a process answer for its read replica, which runs the feeds of its own clients and those of proxies.
    pub fn answer_for(replica: &OpenDatabase) {
        let server = replica.catalog.state().server().id;
        let shards = Arc::downgrade(&replica.sources.shards);
        let report = move |question: &Datum| {
            let (Some(shards), Some(table)) = (shards.upgrade(), question.as_str().and_then(TableId::parse))
            else {
                return Vec::new();
            };
            let has_none = match shards.statistics(table) {
                Ok(statistics) => statistics.subscribers == 0,
                Err(error) => matches!(error, TableError::NoTable(_)),
            };
            Vec::from_iter(has_none.then(|| denial(server)))
        };
        replica.sources.process.reports.register(REPORT, Arc::new(report));
    }

    /// A server that does not answer may have subscribers, who get their rows when it has caught up. Blocks.
    fn do_all_deny(&self, table: TableId) -> bool {
        let (Some(catalog), Some(peers)) = (self.catalog.upgrade(), self.process.peers()) else {
            return false;
        };
        let question = Datum::string(table.to_string());
        let mut denials = self.process.report(REPORT, &question);
        if denials.is_empty() {
            return false;
        }
        denials.extend(peers.reports(REPORT, &question));
        let state = catalog.state();
        !state.members().is_empty()
            && state.members().iter().all(|member| denials.contains(&denial(member.id)))
    }
}

/// The row with which a server says that it has no subscriber.
fn denial(server: ServerId) -> Datum {
    Datum::string(server.to_string())
}

impl RemoteSubscribers for ClusterSubscribers {
    fn may_exist(&self, table: TableId) -> Result<bool, TableError> {
        let is_recent = |found: &Instant| found.elapsed() < ANSWER_LIFETIME;
        if self.found_at.lock().get(&table).is_some_and(is_recent) {
            return Ok(true);
        }
        inline_budget::before_waiting().map_err(StorageError::from)?;
        if self.do_all_deny(table) {
            return Ok(false);
        }
        let mut found_at = self.found_at.lock();
        found_at.retain(|_, found| is_recent(found));
        found_at.insert(table, Instant::now());
        Ok(true)
    }
}
