//! Finding indexes whose function fails for many documents. Writes leave those out silently, so a sample has to show it.

use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use photondb_base::{IndexId, TableId};
use photondb_datum::{Datum, packed};
use photondb_storage::{KeyRange, stub};

use super::LocalShards;
use super::table::{OpenIndex, OpenTable};
use crate::error::TableError;
use crate::function::{IndexFunction, Omission};
use crate::read::{Budget, ReadOp};
use crate::shards::{IndexFailures, Shards};

const SAMPLE_ROWS_MAX: u64 = 100;
const SAMPLE_BYTES_MAX: usize = 4 << 20;
/// A function is reported if it fails for one in this many documents, and for at least a few.
const FAILED_SHARE: usize = 4;
const FAILED_MIN: usize = 5;
/// A sample is replaced after one in this many documents was written, and after this time, because a follower does not
/// count its writes.
const WRITTEN_SHARE: u64 = 10;
const SAMPLE_SECONDS_MAX: f64 = 60.0;

/// The result of the last sample for an index.
#[derive(Default)]
pub(super) struct LastSample(Mutex<Option<Sample>>);

#[derive(Clone)]
struct Sample {
    failures: Option<IndexFailures>,
    rows: u64,
    rows_written: u64,
    seconds: f64,
}

impl LocalShards {
    pub(super) fn failures(
        &self,
        table: &OpenTable,
        index: &OpenIndex,
    ) -> Result<Option<IndexFailures>, TableError> {
        let Ok(definition) = index.definition() else { return Ok(None) };
        let function = definition.function.as_ref();
        // A field can only be missing, and a plugin can take seconds for each document.
        if function.field().is_some() || function.calls_plugin() {
            return Ok(None);
        }

        let rows = self.engine().snapshot().count(table.state().layout.tree, &KeyRange::all())?;
        let rows_written = table.rows_written.load(Ordering::Relaxed);
        let seconds = self.context.clock.now_seconds();
        if let Some(last) = index.last_sample.0.lock().as_ref()
            && !table.is_partitioned()
            && rows_written.abs_diff(last.rows_written).max(rows.abs_diff(last.rows)) <= rows / WRITTEN_SHARE
            && seconds - last.seconds < SAMPLE_SECONDS_MAX
        {
            return Ok(last.failures.clone());
        }

        let failures = judge(function, &self.sample(table)?);
        *index.last_sample.0.lock() =
            Some(Sample { failures: failures.clone(), rows, rows_written, seconds });
        Ok(failures)
    }

    pub(super) fn failures_in_open_tables(&self) -> Vec<(TableId, IndexId, IndexFailures)> {
        let mut found = Vec::new();
        for table in self.tables.opened() {
            for index in &table.state().indexes {
                let failures = if table.is_partitioned() {
                    index.last_sample.0.lock().clone().and_then(|last| last.failures)
                } else {
                    self.failures(&table, index).ok().flatten()
                };
                found.extend(failures.map(|failures| (table.id, index.id, failures)));
            }
        }
        found
    }

    /// Documents from all over a table, without those in cold files. Of a partitioned table, the first ones.
    fn sample(&self, table: &OpenTable) -> Result<Vec<Datum>, TableError> {
        let mut documents = Vec::new();
        if table.is_partitioned() {
            let budget = Budget { rows_max: SAMPLE_ROWS_MAX as usize, bytes_max: SAMPLE_BYTES_MAX };
            self.read(ReadOp::all(table.id))?.next_batch(budget, &mut documents)?;
            return Ok(documents);
        }

        let snapshot = self.engine().snapshot();
        let tree = table.state().layout.tree;
        let rows = snapshot.count(tree, &KeyRange::all())?;
        let parts = rows.min(SAMPLE_ROWS_MAX);
        let mut bytes = 0;
        for part in 0..parts {
            // The place within each part varies, so that the sample does not follow a period in the keys.
            let position = part * rows / parts + part % (rows / parts);
            let Some(key) = snapshot.nth_key(tree, &KeyRange::all(), position)? else { continue };
            let Some(stored) = snapshot.get(tree, &key)?.filter(|stored| !stub::is_stub(stored)) else {
                continue;
            };
            bytes += stored.len();
            documents.push(packed::decode(stored)?);
            if bytes >= SAMPLE_BYTES_MAX {
                break;
            }
        }
        Ok(documents)
    }
}

fn judge(function: &dyn IndexFunction, documents: &[Datum]) -> Option<IndexFailures> {
    let omissions: Vec<Omission> =
        documents.iter().filter_map(|document| function.omission(document)).collect();
    let is_index_empty = omissions.len() == documents.len();

    let mut errors = omissions.into_iter().filter_map(|omission| match omission {
        Omission::Failed(message) => Some(message),
        // Partial indexes are written with `r.error`.
        Omission::Raised(message) if is_index_empty => Some(message),
        Omission::Raised(_) | Omission::Missing => None,
    });
    let error = errors.next()?;
    let failed = 1 + errors.count();

    let is_large_share = failed >= FAILED_MIN && failed * FAILED_SHARE >= documents.len();
    is_large_share.then_some(IndexFailures { sampled: documents.len(), failed, error })
}
