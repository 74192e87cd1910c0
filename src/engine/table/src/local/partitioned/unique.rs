//! Unique values across partitions.
//!
//! Each group indexes its own rows. A write that gives a row a unique value therefore runs as a transaction, which reads that
//! value in all groups. Its commit validates these reads, and locks them until it is applied.

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, key};
use photondb_storage::Snapshot;

use super::{Result, WithValues};
use crate::local::table::{OpenIndex, TableState};
use crate::local::unique::Duplicate;
use crate::{
    Budget, DatumRange, PartitionedTable, Partitions, ReadOp, RivalScope, Source, TableError, ViewKind,
};

impl TableState {
    /// Whether rows in different groups could have the same value of a unique index.
    pub(crate) fn is_unique_across_groups(&self, index: &OpenIndex) -> bool {
        let Some(layout) = self.layout.partitions.filter(|layout| layout.count > 1) else { return false };
        index.unique && !layout.by.keeps_together(self.layout.declarations.as_deref(), &index.name.read())
    }

    pub(crate) fn rival_scope(&self) -> RivalScope {
        if self.indexes.iter().any(|index| self.is_unique_across_groups(index)) {
            RivalScope::AllGroups
        } else {
            RivalScope::OwnGroup
        }
    }
}

/// Searches a new index, whose parts all groups have built, for a value that two rows have. `should_continue` can end that.
pub(crate) fn find_duplicate(
    partitions: &dyn Partitions,
    table: &PartitionedTable,
    index: &OpenIndex,
    root: impl FnOnce() -> Arc<dyn Snapshot>,
    should_continue: impl Fn() -> bool,
) -> Result<Option<Duplicate>> {
    // Commits that were prepared during the build may have missed a rival. The fence waits until they are applied.
    drop(partitions.fence(table)?);

    let source = Source::Index { index: index.id, ranges: vec![DatumRange::all()] };
    let op =
        ReadOp { program: Some(Arc::new(WithValues)), index_values: true, ..ReadOp::new(table.id, source) };
    let mut stream = partitions.view(root(), ViewKind::Snapshot).read(table, op, None)?;

    let mut previous: Option<(Datum, Bytes)> = None;
    let mut has_more = true;
    while has_more {
        if !should_continue() {
            return Err(TableError::NoIndex(index.id));
        }
        let mut results = Vec::new();
        has_more = stream.next_batch(Budget::default(), &mut results)?;

        for [value, document] in results.as_chunks().0 {
            let primary = key::encode_long_primary(&document.get(&table.primary_key).unwrap_or(Datum::Null))
                .map_err(|error| TableError::Key(error.into()))?;
            if let Some((known, other)) = previous.replace((value.clone(), primary.clone()))
                && known == *value
                && other != primary
            {
                return Ok(Some(Duplicate::new(known, primary, other)));
            }
        }
    }
    Ok(None)
}
