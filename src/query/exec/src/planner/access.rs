//! Finding or counting the documents of a filtered table through its indexes.

use std::sync::Arc;

use bytes::Bytes;
use photondb_plan::read::{IndexUse, Rewrite};
use photondb_table::{IndexBounds, NarrowOp, Narrowed, ReadMode, TableError};

use super::analysis::Analysis;
use super::bounds::Bounds;
use super::candidates::Candidate;
use crate::error::Result;
use crate::sequence::{FoundRows, Sequence, Source, TableRead, TableSource};

impl Analysis<'_> {
    /// Whether the whole table is read for some conditions.
    pub(crate) fn filters_scan(&self) -> bool {
        self.base().is_scanned() && self.conditions(usize::MAX).next().is_some()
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

    /// Restricts a scan to the documents that indexes find, if these are at most one of `rows_per_key_min`.
    pub(crate) fn use_index(&self, read: &mut TableRead, rows_per_key_min: u64) -> Result<IndexUse> {
        let mut outcome = IndexUse::None;
        if self.env.allows(Rewrite::Indexes) {
            let bounds = self.proven_bounds();
            if self.is_repeated() && self.read_exact_point(read, &bounds) {
                return Ok(IndexUse::Used);
            }
            outcome = self.narrow(read, &bounds, rows_per_key_min)?;
            if outcome == IndexUse::TooManyRows
                && self.rows_needed.is_some()
                && self.stream_point(read, &bounds)
            {
                return Ok(IndexUse::Used);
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
                Err(error) => return Err(error.into()),
            }
        };

        read.index = table.indexes().iter().find(|index| index.id == id).and_then(|index| index.reference());
        read.source = TableSource::Found(found);
        Ok(IndexUse::Used)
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
        bounds.add_condition(self.source_condition()?);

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
