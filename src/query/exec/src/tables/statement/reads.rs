//! The reads of a statement.

use photondb_base::IndexId;
use photondb_datum::Datum;
use photondb_table::{
    Budget, Classifier, DatumRange, FieldCensus, ReadMode, ReadOp, ShardStream, Source, TableError,
};

use super::{Result, StatementTable};
use crate::rules::closed;
use crate::tables::Read;

/// A sample ends early when its documents have this size in bytes.
const SAMPLE_BYTES_MAX: usize = 64 << 20;
/// A sample takes at most one of so many rows that a restricted principal may read.
const ALLOWED_ROWS_PER_SAMPLED: u64 = 10;

impl StatementTable {
    /// Fails unless the principal may read the table.
    pub fn check_read(&self) -> Result<()> {
        self.handle::<Read>().map(drop)
    }

    /// Whether a document of this table can have this primary key.
    pub fn is_valid_key(&self, key: &Datum) -> bool {
        photondb_datum::key::encode_primary_in(key, || self.config.long_keys).is_ok()
    }

    /// The document with a primary key. A value that cannot be a key finds nothing.
    pub fn get(&self, key: &Datum) -> Result<Option<Datum>> {
        match self.handle::<Read>()?.get_at(key, ReadMode::Single, Some(self.snapshot()?)) {
            Err(TableError::Key(_)) if !self.is_valid_key(key) => Ok(None),
            found => Ok(found?),
        }
    }

    /// Opens a read of this table in the statement's snapshot.
    pub fn read(&self, op: ReadOp) -> Result<Box<dyn ShardStream>> {
        Ok(self.handle::<Read>()?.read(self.pinned(op)?)?)
    }

    /// The same in up to `parts` consecutive streams. There are none for a restricted principal, whose limits only hold on
    /// the thread of its statement.
    pub fn read_split(&self, op: ReadOp, parts: usize) -> Result<Vec<Box<dyn ShardStream>>> {
        if self.has_row_rules() || self.statement.env.query()?.restricted_limits().is_some() {
            return Ok(Vec::new());
        }
        Ok(self.handle::<Read>()?.read_split(self.pinned(op)?, parts)?)
    }

    /// The number of visible documents in a source.
    pub fn count(&self, source: Source) -> Result<u64> {
        Ok(self.handle::<Read>()?.count(&self.pinned(ReadOp::new(self.config.id, source))?)?)
    }

    /// The number of documents that a read would visit. It may include hidden ones, so only a planner may use it.
    pub fn estimate(&self, source: Source) -> Result<u64> {
        Ok(self.handle::<Read>()?.estimate(&ReadOp::new(self.config.id, source))?)
    }

    /// Whether an index certainly has an entry for each document, also for the hidden ones, so only a planner may use it.
    /// A transaction never knows, because it would conflict with the writes of all users. Partitions are not asked.
    pub fn is_index_complete(&self, index: IndexId) -> Result<bool> {
        if self.statement.env.transaction().is_some() || self.config.partitioning.home.is_some() {
            return Ok(false);
        }
        let handle = self.handle::<Read>()?;
        let count = |source| -> Result<u64> {
            Ok(handle.count_with_hidden(&self.pinned(ReadOp::new(self.config.id, source))?)?)
        };
        let entries = count(Source::Index { index, ranges: vec![DatumRange::all()] })?;
        Ok(entries == count(Source::Primary(DatumRange::all()))?)
    }

    /// Principals with the same bytes see the same documents. `None` if that also depends on the rows of another table.
    pub fn visibility(&self) -> Option<Vec<u8>> {
        let mut identity = Vec::new();
        match &self.reference.view {
            Some(view) if view.has_references() => return None,
            Some(view) => view.write_identity(&mut identity),
            None => {}
        }
        Some(identity)
    }

    /// At most `count` evenly spaced visible documents. Under row rules they are the first ones, because skipping rows could
    /// use up the principal's allowance. So they are in partitions, where skipping fetches the rows.
    pub fn sample(&self, count: usize) -> Result<Vec<Datum>> {
        let limits = self.statement.env.query()?.restricted_limits();
        let count = limits.map_or(count, |limits| {
            count.min((limits.rows_read_max / ALLOWED_ROWS_PER_SAMPLED).max(1) as usize)
        });
        let all = ReadOp::all(self.config.id);
        let total = if self.has_row_rules() || self.config.partitioning.home.is_some() {
            0
        } else {
            self.count(all.source.clone())?
        };
        let steps = count.saturating_sub(1).max(1) as u64;
        let position = |number: usize| number as u64 * total.saturating_sub(1).max(steps) / steps;
        let mut stream = self.read(all)?;
        let mut documents = Vec::new();
        let mut bytes = 0;
        while documents.len() < count && bytes < SAMPLE_BYTES_MAX {
            TableError::check_cancelled()?;
            let number = documents.len();
            if !stream.next_batch(Budget { rows_max: 1, ..Budget::default() }, &mut documents)? {
                break;
            }
            let Some(document) = documents.get(number) else { continue };
            bytes += document.packed_bytes();
            let gap = position(number + 1) - position(number) - 1;
            if gap > 0 {
                stream.skip(gap)?;
            }
        }
        Ok(documents)
    }

    /// Brings a census of this table's fields to the statement's snapshot. Fails under row rules, as it covers all documents.
    pub fn census(&self, earlier: &FieldCensus, classify: Classifier) -> Result<FieldCensus> {
        if self.handle::<Read>()?.view().is_some() {
            return Err(closed(&self.reference.database.name, &self.reference.name).into());
        }
        let snapshot = self.snapshot()?;
        Ok(self.statement.env.cancel.scope(|| earlier.updated(snapshot, self.config.tree, classify))?)
    }

    fn pinned(&self, op: ReadOp) -> Result<ReadOp> {
        Ok(ReadOp { snapshot: Some(self.snapshot()?.clone()), ..op })
    }
}
