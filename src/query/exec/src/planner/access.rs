//! Finding or counting the documents of a filtered table through its indexes.

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::Text;
use photondb_plan::read::{IndexUse, Rewrite};
use photondb_table::{IndexBounds, NarrowOp, Narrowed, ReadMode, TableError, Types};

use super::advance::KEY_COST;
use super::analysis::Analysis;
use super::bounds::Bounds;
use super::candidates::Candidate;
use super::formula::Formula;
use super::table_facts::OrderedIndex;
use crate::error::Result;
use crate::sequence::{FoundRows, Sequence, Source, Stage, TableRead, TableSource, Terminal, needs_only};

impl Analysis<'_> {
    /// Whether the whole table is read for some conditions.
    pub(crate) fn filters_scan(&self) -> bool {
        self.base().is_scanned() && self.conditions(usize::MAX).next().is_some()
    }

    /// Whether it is a subquery whose scan has become the read of one value of an index.
    pub(crate) fn reads_point_repeatedly(&self) -> bool {
        self.base().is_scanned() && self.reliance.index.get().is_some() && self.is_repeated()
    }

    /// The search among indexes that a changefeed repeats for each of its snapshots.
    pub(crate) fn feed_search(&self) -> Option<NarrowOp> {
        if !self.filters_scan() || !self.env.allows(Rewrite::Indexes) {
            return None;
        }

        let bounds = self.proven_bounds();
        let branches = self.branch_candidates(&bounds).unwrap_or_default();
        let mut op = self.search(&self.candidates(&bounds), &branches, self.narrowing.rows_per_key_min);
        let uncertain = self.uncertain_candidates(&bounds);
        op.candidates.extend(uncertain.map(|it| IndexBounds { is_covered: false, ..index_bounds(&it) }));
        Some(op).filter(|op| !op.candidates.is_empty() || !op.branches.is_empty())
    }

    fn search(
        &self,
        candidates: &[Candidate<'_>],
        branches: &[Vec<Candidate<'_>>],
        rows_per_key_min: u64,
    ) -> NarrowOp {
        NarrowOp {
            table: self.base().read.table.id,
            candidates: candidates.iter().map(index_bounds).collect(),
            branches: branches.iter().map(|branch| branch.iter().map(index_bounds).collect()).collect(),
            rows_per_key_min,
            mode: ReadMode::Single,
            snapshot: None,
        }
    }

    /// The primary keys of the documents that indexes find, if they are few enough.
    pub(crate) fn found_keys(&self) -> Result<Option<Arc<[Bytes]>>> {
        let mut read = self.base().scan();
        if self.env.allows(Rewrite::Indexes) {
            self.narrow(&mut read, &self.proven_bounds(), self.narrowing.rows_per_key_min)?;
        }
        Ok(if let TableSource::Found(found) = read.source { Some(found.keys) } else { None })
    }

    /// Replaces a scan by the entries of an index that has all fields which are needed, so that no document is read.
    pub(crate) fn use_covering_index(
        &self,
        read: &mut TableRead,
        stages: &[Stage],
        terminal: Option<&Terminal>,
    ) -> bool {
        let table = self.base();
        let is_covering = |index: &OrderedIndex| {
            let has = |name: &Text| {
                *name == table.read.table.primary_key
                    || index.parts().iter().any(|it| it.field_name() == Some(name))
            };
            index.id.is_some() && !index.is_multi && needs_only(stages, terminal, &has)
        };
        // Rules need the whole document.
        let is_possible = table.is_stored_here && table.read.table.view.is_none();
        if !is_possible || !self.env.allows(Rewrite::Indexes) || !table.indexes().iter().any(is_covering) {
            return false;
        }

        let bounds = self.proven_bounds();
        let candidates = self.candidates(&bounds);
        let is_usable = |it: &&Candidate<'_>| {
            it.uses_all(&bounds)
                && is_covering(it.index)
                && !it.is_postponed()
                && (it.is_point() || self.ignores_order(terminal))
        };
        let Some(covering) = candidates.iter().find(is_usable) else { return false };
        let entries = table.entries(covering.index, covering.range()).unwrap_or(u64::MAX);
        if entries.saturating_mul(self.narrowing.rows_per_key_min) > table.rows {
            return false;
        }

        *read = TableRead { order: read.order, ..self.read_of(covering) };
        if !self.statically(|| self.covers(covering, &bounds)) {
            read.pin(table.snapshot());
        }
        self.reliance.index.set(covering.index.id);
        self.env.note_rewrite(|| {
            format!("takes the fields from {} instead of the documents", covering.index.description())
        });
        true
    }

    /// Whether an aggregation has the same result in any order of the rows, and no error.
    fn ignores_order(&self, terminal: Option<&Terminal>) -> bool {
        let numbers = match terminal {
            Some(Terminal::Count) => return self.never_fails(),
            Some(Terminal::Sum(None) | Terminal::Average(None)) => Some(self.row.clone()),
            Some(Terminal::Sum(Some(by)) | Terminal::Average(Some(by))) => {
                by.field_name().map(|name| self.field_of(&self.row, name))
            }
            _ => None,
        };
        let are_numbers = |it: &Formula| self.is_within(it, Types::NUMBER | Types::NULL | Types::MISSING);
        numbers.is_some_and(|numbers| self.never_fails() && are_numbers(&numbers))
    }

    /// Restricts a scan to the documents that indexes find, if these are at most one of `rows_per_key_min`.
    pub(crate) fn use_index(&self, read: &mut TableRead, rows_per_key_min: u64) -> Result<IndexUse> {
        let mut outcome = IndexUse::None;
        if self.env.allows(Rewrite::Indexes) {
            let bounds = self.proven_bounds();
            if self.is_repeated() && self.read_exact_point(read, &bounds) {
                return Ok(IndexUse::Used);
            }
            outcome = self.narrow_within_budget(read, &bounds, rows_per_key_min)?;
            if outcome == IndexUse::TooManyRows {
                if self.rows_needed.is_some() && self.stream_point(read, &bounds) {
                    return Ok(IndexUse::Used);
                }
                outcome = self.narrow_beyond_budget(read, &bounds, rows_per_key_min)?;
            }
        }

        if outcome != IndexUse::Used
            && let Some(found) = self.find_by_hash()?
        {
            read.source = TableSource::Found(FoundRows::new(found, None));
            return Ok(IndexUse::Used);
        }
        Ok(outcome)
    }

    /// Replaces the source of a read by the documents within some bounds, in the order of their primary keys.
    pub(super) fn narrow(
        &self,
        read: &mut TableRead,
        bounds: &Bounds,
        rows_per_key_min: u64,
    ) -> Result<IndexUse> {
        match self.narrow_within_budget(read, bounds, rows_per_key_min)? {
            IndexUse::TooManyRows => self.narrow_beyond_budget(read, bounds, rows_per_key_min),
            outcome => Ok(outcome),
        }
    }

    fn narrow_within_budget(
        &self,
        read: &mut TableRead,
        bounds: &Bounds,
        rows_per_key_min: u64,
    ) -> Result<IndexUse> {
        if self.advance.is_final() {
            return self.collect_keys(read, bounds, rows_per_key_min);
        }
        let keys_max = (self.advance.budget() / KEY_COST).max(1);
        self.collect_keys(read, bounds, rows_per_key_min.max(self.base().rows / keys_max))
    }

    /// Asks for the budget that the keys need, if they would be worth collecting for all rows.
    fn narrow_beyond_budget(
        &self,
        read: &mut TableRead,
        bounds: &Bounds,
        rows_per_key_min: u64,
    ) -> Result<IndexUse> {
        if self.advance.is_final() {
            return Ok(IndexUse::TooManyRows);
        }
        let keys = self.fewest_rows(bounds);
        if keys.saturating_mul(rows_per_key_min) > self.base().rows || !self.advance.affords(keys * KEY_COST)
        {
            return Ok(IndexUse::TooManyRows);
        }
        self.collect_keys(read, bounds, rows_per_key_min)
    }

    fn collect_keys(&self, read: &mut TableRead, bounds: &Bounds, rows_per_key_min: u64) -> Result<IndexUse> {
        let table = self.base();
        let candidates = self.candidates(bounds);
        let branches = self.branch_candidates(bounds);
        let Some(handle) = table.handle().filter(|_| !candidates.is_empty() || branches.is_some()) else {
            return Ok(IndexUse::None);
        };

        let is_impossible = branches.as_ref().is_some_and(Vec::is_empty);
        let branches = branches.unwrap_or_default();
        let postponed = candidates.iter().chain(branches.iter().flatten()).find(|it| it.is_postponed());
        let (id, found) = if let Some(postponed) = postponed {
            (postponed.index.id, FoundRows::postponed(table.rows))
        } else if is_impossible {
            (None, FoundRows::new(Narrowed { index: None, keys: Vec::new(), rows_total: table.rows }, None))
        } else {
            let search = self.search(&candidates, &branches, rows_per_key_min);
            let op = NarrowOp { mode: read.mode, snapshot: table.snapshot(), ..search };
            match handle.narrow(&op) {
                // Otherwise, a commit could change the rows between the round trip that finds them and the one that reads them.
                Ok(Some(found)) => {
                    (found.index, FoundRows::new(found, op.snapshot.filter(|_| table.is_partitioned)))
                }
                // A scan follows the table to its new groups.
                Ok(None) | Err(TableError::Moved) => return Ok(IndexUse::TooManyRows),
                Err(_) if self.has_lost_index() => return Ok(IndexUse::None),
                Err(error) => return Err(error.into()),
            }
        };

        read.index = table.indexes().iter().find(|index| index.id == id).and_then(|index| index.reference());
        read.source = TableSource::Found(found);
        Ok(IndexUse::Used)
    }

    /// Whether an index has been dropped since the analysis began.
    fn has_lost_index(&self) -> bool {
        let table = self.base();
        table.handle().is_some_and(|handle| table.indexes().iter().any(|it| !handle.may_choose_index(it.id)))
    }

    /// Reads like `getAll` if that finds just the rows of the filters. For each row of a subquery, counting them first
    /// would cost more than it can save.
    fn read_exact_point(&self, read: &mut TableRead, bounds: &Bounds) -> bool {
        if bounds.is_loose {
            return false;
        }

        let is_exact = |it: &Candidate<'_>| {
            it.is_point() && it.uses_all(bounds) && it.index.id.is_some() && !it.index.is_multi
        };
        let Some(exact) = self.candidates(bounds).into_iter().find(is_exact) else { return false };
        *read = TableRead { order: read.order, ..self.read_of(&exact) };
        self.reliance.index.set(exact.index.id);
        true
    }

    /// Reads the entries of one value as far as they are needed, instead of collecting them all first.
    fn stream_point(&self, read: &mut TableRead, bounds: &Bounds) -> bool {
        let candidates = self.candidates(bounds);
        let Some((best, entries)) = self.smallest(&candidates) else { return false };
        let is_selective = entries.saturating_mul(self.narrowing.rows_per_key_min) <= self.base().rows;
        let is_in_order = best.is_point() || best.index.id.is_none();
        if !is_in_order || !is_selective && best.index.id.is_some() || !self.has_documents_once(best.index) {
            return false;
        }

        *read = TableRead { order: read.order, ..self.read_of(best) };
        self.reliance.index.set(best.index.id);
        if best.index.is_multi {
            // In a later state, a document may have the value twice.
            read.pin(self.base().snapshot());
        }
        true
    }

    /// Replaces the filters of a sequence that is only counted by the range of an index, if that has the same rows.
    pub(super) fn count_in_index(&self, sequence: &mut Sequence) -> Option<()> {
        if sequence.stages.is_empty() || !self.env.allows(Rewrite::Indexes) {
            return None;
        }
        let mut bounds = Some(self.proven_bounds()).filter(|bounds| !bounds.is_loose)?;
        self.add_bounds(&mut bounds, self.source_condition()?);

        let exact = self.candidates(&bounds).into_iter().find(|candidate| candidate.uses_all(&bounds))?;
        if bounds.is_loose || !self.has_documents_once(exact.index) || !self.is_readable(&exact) {
            return None;
        }

        let mut read = self.read_of(&exact);
        // A single value is covered in any state, and a read without a snapshot can follow a table that moves.
        if exact.index.is_multi || !self.statically(|| self.covers(&exact, &bounds)) {
            read.pin(self.base().snapshot());
        }
        sequence.source = Source::Table(Box::new(read));
        sequence.take_stages(0);
        self.reliance.index.set(exact.index.id);
        self.env.note_rewrite(|| {
            format!("counts the entries of {} instead of filtering rows", exact.index.description())
        });
        Some(())
    }

    /// Some strings can be compared with a primary key, but cannot be the end of a range of them.
    pub(super) fn is_readable(&self, candidate: &Candidate<'_>) -> bool {
        candidate.index.id.is_some() || self.base().entries(candidate.index, candidate.range()).is_some()
    }
}

fn index_bounds(candidate: &Candidate<'_>) -> IndexBounds {
    IndexBounds { index: candidate.index.id, range: candidate.range(), is_covered: true }
}
