//! Estimating the total size of a table's documents from a sample. Trees know their number of keys
//! but not the size of their content.

use parking_lot::Mutex;
use photondb_base::TreeId;
use photondb_storage::{KeyRange, Snapshot, StorageError, stub};

/// Maximum number of documents in a sample. They are evenly distributed over the table.
const SAMPLE_ROWS_MAX: u64 = 32;
/// Sampling stops after this many bytes.
const SAMPLE_BYTES_MAX: u64 = 1024 * 1024;
/// A new sample is taken after one in this many documents was written.
const WRITTEN_SHARE: u64 = 10;

/// The last sample.
#[derive(Default)]
pub(crate) struct SizeEstimate(Mutex<Option<Sample>>);

#[derive(Clone, Copy)]
struct Sample {
    bytes_per_row: f64,
    /// Number of documents when it was taken. A follower does not count its writes.
    rows: u64,
    /// Number of documents written when it was taken.
    rows_written: u64,
}

impl SizeEstimate {
    /// Total size of all documents and their keys in bytes, without unused space in pages and
    /// slots. Exact for tables with few documents.
    pub(crate) fn document_bytes(
        &self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        rows: u64,
        rows_written: u64,
    ) -> Result<u64, StorageError> {
        let mut place = self.0.lock();
        let is_current = |sample: &Sample| {
            rows_written.saturating_sub(sample.rows_written).max(rows.abs_diff(sample.rows))
                <= rows / WRITTEN_SHARE
        };
        let sample = match place.filter(is_current) {
            Some(sample) => sample,
            None => Sample { bytes_per_row: bytes_per_row(snapshot, tree, rows)?, rows, rows_written },
        };
        *place = Some(sample);
        Ok((sample.bytes_per_row * rows as f64).round() as u64)
    }
}

fn bytes_per_row(snapshot: &dyn Snapshot, tree: TreeId, rows: u64) -> Result<f64, StorageError> {
    let sample_rows = rows.min(SAMPLE_ROWS_MAX);
    let (mut looked, mut bytes) = (0u64, 0u64);
    for n in 0..sample_rows {
        // Use the middle of each part, because the first and last documents may be unusual.
        let nth = (2 * n + 1) * rows / (2 * sample_rows);
        let Some(key) = snapshot.nth_key(tree, &KeyRange::all(), nth)? else { continue };
        let Some(value) = snapshot.get(tree, &key)? else { continue };
        looked += 1;
        bytes += (key.len() + stub::value_bytes(&value)) as u64;
        if bytes >= SAMPLE_BYTES_MAX {
            break;
        }
    }
    Ok(bytes as f64 / looked.max(1) as f64)
}
