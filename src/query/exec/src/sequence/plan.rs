//! Planning reads: supplies the planner with facts about a sequence, the catalog and the shards.
//!
//! A filter that uses an index is still applied to each of the documents, so the index may find too
//! many. They are read in the order of primary keys, like the whole table.

use std::sync::Arc;

use photondb_catalog::{Index, Table};
use photondb_plan::read::{
    FieldRanges, IndexUse, Method, ReadFacts, Use, index_ranges, indexed_field, plan_read,
};
use photondb_table::{NarrowOp, ReadMode, ReadOp};

use crate::environment::{Environment, Observer};
use crate::error::{EvalError, Result};
use crate::explain::is_unknown_range;
use crate::row_expression::Bounds;
use crate::sequence::read::{FoundRows, IndexRef, TableRead, TableSource};
use crate::sequence::{FilterDefault, Sequence, Source, Stage, Terminal};
use crate::tables::{Read, TableHandle};

impl Sequence {
    /// Decides how the rows are read, and restricts a read of a table to the rows that an index finds.
    /// Without a terminal, they are returned.
    pub(crate) fn plan(&mut self, env: &Arc<Environment>, terminal: Option<&Terminal>) -> Result<Method> {
        match &mut self.source {
            Source::Table(read) if !read.table.system => {
                let options = &env.options;
                let rows_needed = self.rows_needed;
                let mut facts = TableFacts { env, read, stages: &self.stages, terminal, rows_needed };
                plan_read(&mut facts, options.narrowing, options.parallelism)
            }
            _ => Ok(Method::Read { parts: 1 }),
        }
    }
}

/// See [`ReadFacts::field_ranges`].
pub(crate) fn field_ranges(env: &Arc<Environment>, read: &TableRead, stages: &[Stage]) -> FieldRanges {
    if read.index.is_some() || !matches!(read.source, TableSource::All) {
        return FieldRanges::default();
    }
    let mut bounds = Bounds { never_fails: true, ..Bounds::default() };
    // Rows outside of the bounds reach no later stage, and cause no error in these filters.
    for stage in stages {
        let Stage::Filter { predicate, default: FilterDefault::Skip } = stage else { break };
        if !bounds.never_fails {
            break;
        }
        bounds.and(predicate.bounds(env));
    }
    bounds.fields
}

/// The search for the rows in some ranges, among some indexes and the primary key. `None` if none of them is suitable.
pub(crate) fn narrowing<'a>(
    table: &Table,
    indexes: impl Iterator<Item = &'a Arc<Index>>,
    ranges: &FieldRanges,
    rows_per_key_min: u64,
) -> Option<NarrowOp> {
    let secondary =
        indexes.filter_map(|index| Some((Some(index.id), indexed_field(&index.kind, &index.function)?)));
    let indexes: Vec<_> = secondary.chain([(None, table.primary_key.clone())]).collect();
    let candidates = index_ranges(&indexes, &ranges.all);
    let served = ranges.disjunctions.iter().find_map(|branches| {
        branches
            .iter()
            .map(|branch| Some(index_ranges(&indexes, branch)).filter(|found| !found.is_empty()))
            .collect()
    });
    let branches: Vec<_> = served.unwrap_or_default();
    if candidates.is_empty() && branches.is_empty() {
        return None;
    }
    Some(NarrowOp {
        table: table.id,
        candidates,
        branches,
        rows_per_key_min,
        mode: ReadMode::Single,
        snapshot: None,
    })
}

/// The facts about a read of a table.
struct TableFacts<'a> {
    env: &'a Arc<Environment>,
    read: &'a mut TableRead,
    stages: &'a [Stage],
    terminal: Option<&'a Terminal>,
    rows_needed: Option<u64>,
}

impl TableFacts<'_> {
    fn open_table(&self) -> Result<TableHandle<'_, Read>> {
        self.env.query()?.open_table(&self.read.table)
    }
}

impl ReadFacts for TableFacts<'_> {
    type Error = EvalError;

    fn usage(&self) -> Use {
        match self.terminal {
            None | Some(Terminal::Collect) => Use::Streamed,
            Some(Terminal::Count) => Use::Counted,
            Some(_) => Use::Reduced,
        }
    }

    fn has_stages(&self) -> bool {
        !self.stages.is_empty()
    }

    fn field_ranges(&self) -> FieldRanges {
        field_ranges(self.env, self.read, self.stages)
    }

    fn table_rows(&self) -> Result<u64> {
        Ok(self.open_table()?.estimate(&ReadOp::all(self.read.table.id))?)
    }

    fn rows_needed(&self) -> Option<u64> {
        // Only documents can be recognized if they are found again.
        let are_documents = self.stages.iter().all(|stage| matches!(stage, Stage::Filter { .. }));
        // A profile measures a single read.
        self.rows_needed.filter(|_| are_documents && !matches!(self.env.observer, Observer::Profiler(_)))
    }

    fn use_index(&mut self, ranges: &FieldRanges, rows_per_key_min: u64) -> Result<IndexUse> {
        let state = self.env.query()?.catalog();
        let Some(table) = state.table_by_id(self.read.table.id) else { return Ok(IndexUse::None) };
        let Some(op) = narrowing(table, table.indexes.values(), ranges, rows_per_key_min) else {
            return Ok(IndexUse::None);
        };

        // Otherwise, a commit could change the rows between the round trip that finds them and the one that reads them.
        let needs_snapshot =
            table.partitioning.home.is_some() && self.read.mode != photondb_table::ReadMode::Outdated;
        let snapshot = if needs_snapshot { Some(self.open_table()?.lazy_snapshot()?) } else { None };
        let op = NarrowOp { mode: self.read.mode, snapshot, ..op };

        let mut all = op.candidates.iter().chain(op.branches.iter().flatten());
        let (id, found) = match all.find(|candidate| is_unknown_range(&candidate.range)) {
            Some(postponed) => (postponed.index, FoundRows::postponed(self.table_rows()?)),
            None => match self.open_table()?.narrow(&op) {
                Ok(Some(found)) => (found.index, FoundRows::new(found, op.snapshot.clone())),
                // A scan follows the table to its new groups.
                Ok(None) | Err(photondb_table::TableError::Moved) => return Ok(IndexUse::TooManyRows),
                Err(error) => return Err(error.into()),
            },
        };
        let used = table.indexes.values().find(|index| Some(index.id) == id);
        self.read.index = used.map(|index| IndexRef { name: index.name.clone(), found: Ok(index.id) });
        self.read.source = TableSource::Found(found);
        Ok(IndexUse::Used)
    }

    fn rows(&self) -> Result<u64> {
        let table = self.open_table()?;
        match &self.read.source {
            TableSource::Found(found) => Ok(found.keys.len() as u64),
            TableSource::Keys(keys) if self.read.index.is_none() => Ok(keys.len() as u64),
            // These cannot be divided, and counting them would be a search of its own.
            TableSource::Raw(_) | TableSource::Search(_) => Ok(0),
            _ => {
                let operation = self.read.clone().into_operation(None)?;
                Ok(table.estimate(&operation)?)
            }
        }
    }
}
