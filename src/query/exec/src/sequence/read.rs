//! Reads of tables: which rows, by which index, in which order.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::IndexId;
use photondb_datum::{Datum, Text};
use photondb_plan::feed::FeedScope;
use photondb_reql::TermId;
use photondb_table::{
    DatumRange, Direction, DocumentSet, KeyRange, Narrowed, Program, ReadMode, ReadOp, ReadSnapshot,
    Source as ReadSource, WithinOp,
};

use crate::error::Result;
use crate::explain::is_unknown;
use crate::value::TableRef;

/// A read of a table. It can be restricted to a range or some keys, and ordered by an index.
#[derive(Clone)]
pub(crate) struct TableRead {
    pub(crate) table: Arc<TableRef>,
    /// The index to which `source` refers. `None` for the primary key.
    pub(crate) index: Option<IndexRef>,
    pub(crate) source: TableSource,
    /// Set by `orderBy({index})`. `None` if any order is allowed.
    pub(crate) order: Option<Direction>,
    pub(crate) mode: ReadMode,
    /// The `table` term, to which errors about the read as a whole refer.
    pub(crate) site: TermId,
    pub(crate) choice: Option<Arc<Choice>>,
}

/// What the planner has added to a read.
pub(crate) enum Choice {
    /// It is only right in this state.
    Pinned(Option<ReadSnapshot>),
    /// Its filters drop the documents that are in none of these sets.
    Within(Arc<[DocumentSet]>),
}

/// A secondary index by name. A missing one only causes an error when it is read.
#[derive(Clone, Debug)]
pub(crate) struct IndexRef {
    pub(crate) name: Text,
    pub(crate) found: Result<IndexId>,
}

impl IndexRef {
    /// The id of the index, or the error why it cannot be read.
    pub(crate) fn id(&self) -> Result<IndexId> {
        self.found.clone()
    }
}

/// The rows that are read.
#[derive(Clone, Debug)]
pub(crate) enum TableSource {
    All,
    Between(DatumRange),
    /// `getAll`: sorted keys, possibly with repetitions.
    Keys(Vec<Datum>),
    /// The documents that an index has found for the filters.
    Found(FoundRows),
    /// Entries of a geospatial index. Each row is returned once.
    Raw(Vec<KeyRange>),
    /// The rows that match a query of an index of a named kind.
    Search(Datum),
}

/// The documents that an index has found.
#[derive(Clone, Debug)]
pub(crate) struct FoundRows {
    /// Their encoded primary keys, in ascending order.
    pub(crate) keys: Arc<[Bytes]>,
    /// Number of all documents in the table.
    pub(crate) rows_total: u64,
    /// Whether `keys` is missing, because a query that is only explained does not know the values yet.
    pub(crate) is_postponed: bool,
    /// The state in which they were found, if they must be read there.
    snapshot: Option<ReadSnapshot>,
}

impl FoundRows {
    pub(crate) fn new(found: Narrowed, snapshot: Option<ReadSnapshot>) -> Self {
        Self { keys: found.keys.into(), rows_total: found.rows_total, is_postponed: false, snapshot }
    }

    /// Keeps only the keys in a range.
    pub(super) fn retain(&mut self, range: &KeyRange) {
        self.keys = self.keys.iter().filter(|key| range.contains(key)).cloned().collect();
    }

    pub(crate) fn postponed(rows_total: u64) -> Self {
        Self { keys: Arc::default(), rows_total, is_postponed: true, snapshot: None }
    }
}

impl TableSource {
    /// Whether there can be no rows, regardless of the table's content.
    pub(crate) fn is_empty(&self) -> bool {
        match self {
            Self::Keys(keys) => keys.is_empty(),
            Self::Between(DatumRange { left, right }) => match (left, right) {
                (Bound::Included(left), Bound::Included(right)) => {
                    left > right && !is_unknown(left) && !is_unknown(right)
                }
                (
                    Bound::Included(left) | Bound::Excluded(left),
                    Bound::Included(right) | Bound::Excluded(right),
                ) => left >= right && !is_unknown(left) && !is_unknown(right),
                _ => false,
            },
            Self::All | Self::Found(_) | Self::Raw(_) | Self::Search(_) => false,
        }
    }
}

impl TableRead {
    pub(crate) fn all(table: Arc<TableRef>, mode: ReadMode, site: TermId) -> Self {
        Self { table, index: None, source: TableSource::All, order: None, mode, site, choice: None }
    }

    pub(crate) fn pin(&mut self, snapshot: Option<ReadSnapshot>) {
        self.choice = Some(Arc::new(Choice::Pinned(snapshot)));
    }

    pub(crate) fn restrict(&mut self, sets: Arc<[DocumentSet]>) {
        self.choice = Some(Arc::new(Choice::Within(sets)));
    }

    /// The name of the index, as in errors and `info`.
    pub(crate) fn index_name(&self) -> &Text {
        self.index.as_ref().map_or(&self.table.primary_key, |index| &index.name)
    }

    /// The operation for the shards.
    pub(crate) fn into_operation(self, program: Option<Arc<dyn Program>>) -> Result<ReadOp> {
        let mut snapshot =
            if let TableSource::Found(found) = &self.source { found.snapshot.clone() } else { None };
        let mut source = match (self.index, self.source) {
            // If there can be no rows, a missing index or invalid bounds are no errors.
            (_, source) if source.is_empty() => ReadSource::PrimaryKeys(Vec::new()),
            (_, TableSource::Found(found)) => ReadSource::StoredKeys(found.keys.to_vec()),
            (None, TableSource::All) => ReadSource::Primary(DatumRange::all()),
            (None, TableSource::Between(range)) => ReadSource::Primary(range),
            (None, TableSource::Keys(keys)) => ReadSource::PrimaryKeys(keys),
            (Some(index), TableSource::All) => {
                ReadSource::Index { index: index.id()?, ranges: vec![DatumRange::all()] }
            }
            (Some(index), TableSource::Between(range)) => {
                ReadSource::Index { index: index.id()?, ranges: vec![range] }
            }
            (Some(index), TableSource::Keys(mut keys)) => {
                // The rows for repeated keys are repeated by a stage of `getAll`.
                keys.dedup();
                let ranges = keys.into_iter().map(DatumRange::point).collect();
                ReadSource::Index { index: index.id()?, ranges }
            }
            (Some(index), TableSource::Raw(ranges)) => ReadSource::RawIndex { index: index.id()?, ranges },
            (Some(index), TableSource::Search(query)) => ReadSource::Search { index: index.id()?, query },
            (None, TableSource::Raw(_) | TableSource::Search(_)) => ReadSource::PrimaryKeys(Vec::new()),
        };
        match self.choice.as_deref() {
            None => {}
            Some(Choice::Pinned(pinned)) => snapshot.clone_from(pinned),
            Some(Choice::Within(sets)) => {
                source = ReadSource::Within(Box::new(WithinOp { source, sets: Arc::clone(sets) }))
            }
        }
        Ok(ReadOp {
            table: self.table.id,
            source,
            direction: self.order.unwrap_or(Direction::Forward),
            mode: self.mode,
            snapshot,
            program,
            index_values: false,
        })
    }

    /// The documents that a changefeed on this read includes.
    pub(crate) fn feed_scope(&self) -> Result<FeedScope> {
        Ok(match (&self.index, &self.source) {
            // The feed includes the whole table. The filter after the read selects the rows.
            (None, TableSource::All)
            | (_, TableSource::Raw(_) | TableSource::Found(_) | TableSource::Search(_)) => {
                FeedScope::Primary { range: DatumRange::all() }
            }
            (None, TableSource::Between(range)) => FeedScope::Primary { range: range.clone() },
            (None, TableSource::Keys(keys)) => FeedScope::PrimaryKeys { keys: keys.clone() },
            (Some(index), TableSource::All) => {
                FeedScope::Index { index: index.id()?, ranges: vec![DatumRange::all()] }
            }
            (Some(index), TableSource::Between(range)) => {
                FeedScope::Index { index: index.id()?, ranges: vec![range.clone()] }
            }
            (Some(index), TableSource::Keys(keys)) => FeedScope::Index {
                index: index.id()?,
                ranges: keys.iter().cloned().map(DatumRange::point).collect(),
            },
        })
    }
}
