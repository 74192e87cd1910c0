//! Finishes the changes of columns that a stopped server or a former leader has left.

use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_catalog::Catalog;

/// Time between two attempts, for example while a shard cannot be reached.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The thread that removes leftovers from documents.
pub(crate) struct LeftoverRemoval {
    cancel: Cancel,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl LeftoverRemoval {
    /// Starts it, if a table has leftovers.
    pub(crate) fn start(catalog: &Arc<Catalog>) -> Option<Self> {
        let mut tables = catalog.state().tables_with_leftovers();
        tables.first()?;
        let cancel = Cancel::default();
        let catalog = Arc::clone(catalog);
        let own = cancel.clone();
        let remove = move || {
            while !tables.is_empty() && !own.is_cancelled() {
                tables.retain(|table| {
                    let Err(error) = own.scope(|| catalog.lock_shape(*table).map(drop)) else { return false };
                    tracing::warn!(%table, %error, "the fields of an unfinished change of columns are not removed yet");
                    true
                });
                if !tables.is_empty() {
                    thread::park_timeout(RETRY_INTERVAL);
                }
            }
        };
        let thread = thread::Builder::new().name("leftovers".to_owned()).spawn(remove);
        let thread =
            thread.inspect_err(|error| tracing::warn!(%error, "leftovers of columns are not removed")).ok();
        Some(Self { cancel, thread: Mutex::new(thread) })
    }

    /// Ends it, and waits for that.
    pub(crate) fn stop(&self) {
        self.cancel.cancel();
        if let Some(thread) = self.thread.lock().take() {
            thread.thread().unpark();
            drop(thread.join());
        }
    }
}
