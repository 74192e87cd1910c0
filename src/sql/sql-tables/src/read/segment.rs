//! The parts of a read.

use photondb_base::IndexId;
use photondb_exec::StatementTable;
use photondb_sql_plan::{FIRST_COMPUTED_PART, Field};
use photondb_table::{DatumRange, Direction, DocumentSet, Source, WithinOp};

use super::nulls::estimate_omitted;

/// One source of a read.
pub(super) struct Segment {
    pub source: Source,
    pub direction: Direction,
    /// The columns by which its rows must be sorted in memory, if the source has another order.
    pub order: Vec<Field>,
    /// An index and its only column, if just the rows with null in that are wanted.
    pub nulls_of: Option<(IndexId, usize)>,
    /// Whether a row can come twice in it, or in another segment with this mark.
    pub may_overlap: bool,
}

impl Segment {
    pub(super) fn new(source: Source) -> Self {
        Self { source, direction: Direction::Forward, order: Vec::new(), nulls_of: None, may_overlap: false }
    }

    pub(super) fn all() -> Self {
        Self::new(Source::Primary(DatumRange::all()))
    }

    /// Plans rely on no order that would need a sort by an expression.
    pub(super) fn sorted_by(self, parts: &[usize]) -> Self {
        let columns = parts.iter().copied().take_while(|part| *part < FIRST_COMPUTED_PART);
        Self { order: columns.map(Field::Column).collect(), ..self }
    }

    pub(super) fn overlapping(self) -> Self {
        Self { may_overlap: true, ..self }
    }

    pub(super) fn within(self, set: DocumentSet) -> Self {
        Self {
            source: Source::Within(Box::new(WithinOp { source: self.source, sets: [set].into() })),
            ..self
        }
    }

    pub(super) fn reverse(&mut self) {
        self.direction = match self.direction {
            // Nulls have no order, and the column cache only serves ascending scans.
            Direction::Forward if self.nulls_of.is_none() => Direction::Backward,
            _ => Direction::Forward,
        };
    }

    /// About how many rows it visits.
    pub(super) fn estimate(&self, table: &StatementTable) -> Option<u64> {
        match (&self.source, self.nulls_of) {
            (_, Some((index, _))) => estimate_omitted(table, index),
            (Source::PrimaryKeys(keys), _) => Some(keys.len() as u64),
            (source, _) => table.estimate(source.clone()).ok(),
        }
    }
}
