//! Continuing the results that a target already has, after a restore or the end of an earlier rollup.
//!
//! What a result counts beyond the documents of its window is stored as if those others had expired. That can be repeated
//! after a crash, because nothing is missing the second time.

use std::ops::Bound;

use bytes::Bytes;
use photondb_storage::{Batch, Direction, KeyRange};

use super::Step;
use super::documents::WindowDocuments;
use super::index::{EXPIRED, key_of};
use super::touched::put_entry;
use crate::error::TableError;
use crate::limits::ROLLUP_WINDOWS_MAX;
use crate::local::read_document;
use crate::local::table::OpenTable;
use crate::local::watch::Watcher;

/// Follows the window in the key of its earlier results. Writers only change the key without it.
const EARLIER: u8 = 0xff;

impl Step<'_> {
    /// Takes over all results of the target. Returns `false` if the server stops.
    pub(super) fn take_over(&self, target: &OpenTable) -> Result<bool, TableError> {
        let state = target.state();
        let windows = WindowDocuments::new(self.rollup.clone(), state.layout.primary_key.clone());
        let mut start: Bound<Bytes> = Bound::Unbounded;
        loop {
            let snapshot = self.worker.engine.snapshot();
            let range = KeyRange::new(start.clone(), Bound::Unbounded);
            let mut keys = snapshot.range(state.layout.tree, range, Direction::Forward);
            let mut batch = Batch::new();
            let mut count = 0;
            while count < ROLLUP_WINDOWS_MAX
                && let Some(window) = keys.next_key()?
            {
                let stored = read_document(target, snapshot.as_ref(), &window)?;
                let mut key = key_of(EXPIRED, &window);
                key.push(EARLIER);
                if let Some(total) = stored.and_then(|stored| windows.summary(&stored))
                    && snapshot.get(self.index.tree, &key)?.is_none()
                    && let Some(earlier) = total.without(&self.summarize(&snapshot, &window)?)
                {
                    put_entry(&mut batch, self.index.tree, key, earlier.encode());
                }
                start = Bound::Excluded(window);
                count += 1;
            }
            // A summary is incomplete then.
            if self.worker.watch().is_stopped() {
                return Ok(false);
            }
            if count == 0 {
                return Ok(true);
            }
            self.commit(batch)?;
        }
    }
}
