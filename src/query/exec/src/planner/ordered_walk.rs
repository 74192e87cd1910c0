//! Finding the first rows of an order without processing all documents.
//!
//! An index of the first sort keys is read until enough rows have come through the stages. Documents with equal keys are
//! processed together and in their original order, so the result is that of a stable sort.

use std::cmp::Reverse;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::ops::Range;
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::read::Rewrite;
use photondb_reql::TermType as T;
use photondb_table::{Budget, DatumRange, Direction, Types};

use super::analysis::Analysis;
use super::bounds::{Bound, Bounds, is_key};
use super::candidates::Candidate;
use super::formula::{BASE, Formula};
use super::formula_function::FilterRole;
use crate::environment::Environment;
use crate::error::Result;
use crate::function::Function;
use crate::sequence::{
    Density, INNER_BUDGET, RowDetacher, RowRef, Sequence, Source, TableRead, Terminal, TerminalAnswer,
};
use crate::sort::FirstRows;
use crate::terms::order::{OrderKey, OrderKeys};

/// A walk may read so many times as many entries as expected before its progress is judged.
const PATIENCE: u64 = 4;

/// How the first rows are found.
pub(crate) enum FirstRowsPlan {
    /// All rows have to be compared.
    Compared,
    Found(TerminalAnswer),
    /// The query is only explained, and its sequence now has the read that would find them.
    Explained,
}

struct SortKey {
    value: Formula,
    is_descending: bool,
}

/// What is wanted of a sequence.
pub(super) struct Goal {
    pub(super) first: Arc<FirstRows>,
    keys: Vec<SortKey>,
    /// Whether rows without the first key are ignored, instead of being the least.
    ignores_missing: bool,
}

/// The read of an index in the wanted order.
pub(super) struct Walk<'i> {
    candidate: Candidate<'i>,
    /// The parts of the index that are sort keys.
    sorted_parts: &'i [Formula],
    direction: Direction,
    /// Whether these are all keys that can differ.
    has_all_keys: bool,
    /// Whether each entry is a row of the sequence as it is.
    is_exact: bool,
    /// Whether entries with equal keys are in their final order.
    are_ties_sorted: bool,
    entries_expected: u64,
    /// From so many entries on, comparing all rows is cheaper.
    entries_max: u64,
}

impl Analysis<'_> {
    pub(crate) fn first_rows(
        &mut self,
        sequence: &mut Sequence,
        terminal: &Terminal,
    ) -> Result<FirstRowsPlan> {
        if sequence.is_grouped() || matches!(terminal, Terminal::Distinct { .. }) {
            return Ok(self.skip_scan(sequence, terminal).unwrap_or(FirstRowsPlan::Compared));
        }
        let Some(goal) = self.goal(terminal) else { return Ok(FirstRowsPlan::Compared) };
        self.order = goal.keys.first().map(|key| key.value.clone());

        let mut rows = None;
        if let Some((walk, bounds)) = self.choose_walk(&goal) {
            if self.env.explainer().is_some() {
                let index = walk.candidate.index.description();
                self.env.note_rewrite(|| {
                    format!("reads the first rows in the order of {index} instead of comparing all")
                });
                sequence.base_mut().source = Source::Table(Box::new(self.read_of_walk(&walk)));
                return Ok(FirstRowsPlan::Explained);
            }

            // The steps cannot fail. Whatever else does, such as a dropped index, need not fail the query as it is written.
            rows = self.walk(sequence, &goal, &walk, bounds).ok().flatten();
            self.env.check_cancelled()?;
        }
        if rows.is_none() && !goal.ignores_missing {
            rows = self.sort_before_reshaping(sequence, &goal).transpose()?;
        }

        let Some(rows) = rows else { return Ok(FirstRowsPlan::Compared) };
        let answer = match terminal {
            Terminal::Extreme { .. } => {
                rows.into_iter().next().map_or_else(|| terminal.finish(terminal.start()), Ok)?
            }
            _ => self.env.memory.charge(rows.into())?,
        };
        Ok(FirstRowsPlan::Found(TerminalAnswer::Single(answer)))
    }

    /// The rows of an order after the first `skip`, if an index has exactly these rows. It counts them instead of reading them.
    pub(crate) fn page(
        &mut self,
        sequence: &Sequence,
        keys: &OrderKeys,
        skip: u64,
        take: usize,
    ) -> Option<Vec<Datum>> {
        let first = |rows| Arc::new(FirstRows::by(keys.clone(), rows));
        let mut goal = self.goal(&Terminal::First(first(take)))?;
        let bounds = self.bounds(self.conditions(usize::MAX).chain([self.source_condition()?]));
        let indexes = self.base().indexes().iter().filter(|index| !index.is_multi);
        let mut walks =
            indexes.filter_map(|index| self.walk_of(Candidate::new(index, &bounds), &goal, &bounds));
        let whole = walks.find(|walk| walk.is_exact && self.covers(&walk.candidate, &bounds))?;
        self.fails_for_no_row(&goal).then_some(())?;

        let entries = Sequence::table(self.read_of_walk(&whole), sequence.site);
        let Some(document) = entries.first(self.env, skip).ok()? else { return Some(Vec::new()) };
        let subject = &whole.sorted_parts[0];
        let value = subject.to_function(self.env)?.of_row(self.env, &document).ok().filter(is_key)?;

        // Documents with the same value may be in another order in the index, so the walk begins with the first of them.
        let (earlier, rest) = match whole.direction {
            Direction::Forward => ((Unbounded, Excluded(value.clone())), (Included(value), Unbounded)),
            Direction::Backward => ((Excluded(value.clone()), Unbounded), (Unbounded, Included(value))),
        };
        let [earlier, rest] = [earlier, rest].map(|(left, right)| {
            let mut bounds = bounds.clone();
            bounds.add(Bound {
                subject: subject.clone(),
                is_element: false,
                range: DatumRange::new(left, right),
            });
            bounds
        });
        let index = whole.candidate.index;
        let mut earlier = self.read_of(&Candidate::new(index, &earlier));
        earlier.pin(self.base().snapshot());
        let skipped = self.base().handle()?.count(&earlier.into_operation(None).ok()?).ok()?;
        let ties = usize::try_from(skip.checked_sub(skipped)?).ok()?;

        goal.first = first(ties + take);
        let walk = self.walk_of(Candidate::new(index, &rest), &goal, &rest)?;
        let mut rows = self.walk(sequence, &goal, &walk, rest).ok()??;
        Some(rows.split_off(ties.min(rows.len())))
    }

    pub(super) fn goal(&mut self, terminal: &Terminal) -> Option<Goal> {
        let first = match terminal {
            Terminal::First(first) if first.limit() > 0 => Arc::clone(first),
            Terminal::Extreme { maximum, by } => {
                // The index has the only key, so the walk calls no function that stands for the row itself.
                let by = by
                    .clone()
                    .unwrap_or_else(|| Arc::new(Function::constant(Datum::Null, self.env.ast.root())));
                Arc::new(FirstRows::by(OrderKeys::new(vec![OrderKey::new(by, *maximum)]), 1))
            }
            _ => return None,
        };

        let row = [self.row.clone()];
        let mut keys = Vec::new();
        for (function, is_descending) in first.keys().functions().zip(first.keys().directions()) {
            let is_row = matches!(terminal, Terminal::Extreme { by: None, .. });
            let value = if is_row { row[0].clone() } else { self.apply(function, &row) };
            keys.push(SortKey { value, is_descending });
        }
        keys.first()?.value.is_of(BASE).then_some(())?;
        Some(Goal { first, keys, ignores_missing: matches!(terminal, Terminal::Extreme { .. }) })
    }

    pub(super) fn fails_for_no_row(&self, goal: &Goal) -> bool {
        self.never_fails() && goal.keys.iter().all(|key| self.is_within(&key.value, Types::ANY))
    }

    fn choose_walk(&self, goal: &Goal) -> Option<(Walk<'_>, Bounds)> {
        let table = self.base();
        let is_sort_key = |part: &Formula| goal.keys.iter().any(|key| key.value.is_same(part));
        let indexes =
            table.indexes().iter().filter(|index| !index.is_multi && index.parts().iter().any(is_sort_key));
        let indexes: Vec<_> = indexes.collect();
        if indexes.is_empty() || !self.env.allows(Rewrite::Orders) {
            return None;
        }

        let bounds = self.bounds(self.conditions(usize::MAX).chain([self.source_condition()?]));
        let mut walks: Vec<_> = indexes
            .into_iter()
            .filter_map(|it| self.walk_of(Candidate::new(it, &bounds), goal, &bounds))
            .collect();
        walks.sort_by_key(|walk| (Reverse(walk.sorted_parts.len()), walk.candidate.index.parts().len()));

        // If the index alone does not find the rows, they are assumed to be spread evenly over it.
        let is_direct = |walk: &Walk<'_>| walk.candidate.uses_all(&bounds);
        if walks.iter().any(is_direct) {
            walks.retain(is_direct);
        } else if !walks.is_empty() {
            let matches = self.fewest_rows(&bounds).max(1);
            for walk in &mut walks {
                let entries = table.entries(walk.candidate.index, walk.candidate.range())?;
                walk.entries_expected = walk.entries_expected.saturating_mul(entries.max(matches)) / matches;
                walk.entries_max = walk.entries_max.min(matches);
            }
        }

        let best = walks.into_iter().min_by_key(|walk| walk.entries_expected)?;
        (best.entries_expected < best.entries_max && self.fails_for_no_row(goal)).then_some((best, bounds))
    }

    pub(super) fn walk_of<'i>(
        &self,
        candidate: Candidate<'i>,
        goal: &Goal,
        bounds: &Bounds,
    ) -> Option<Walk<'i>> {
        let is_fixed =
            |key: &SortKey| bounds.range(&key.value).is_some_and(|range| range.as_point().is_some());
        let keys: Vec<_> = goal.keys.iter().filter(|key| !is_fixed(key)).collect();
        let is_descending = keys.first()?.is_descending;

        let parts = &candidate.index.parts()[candidate.prefix.len()..];
        let pairs = keys.iter().zip(parts);
        let sorted = pairs
            .take_while(|(key, part)| key.is_descending == is_descending && key.value.is_same(part))
            .count();

        let direction = if is_descending { Direction::Backward } else { Direction::Forward };
        let table = self.base();
        let keeps_source_order =
            self.is_in_key_order() && table.read.order.unwrap_or(Direction::Forward) == direction;
        // Entries with equal values are in the order of their primary keys.
        let is_primary_key =
            |key: &SortKey| key.value.is_same(&Formula::field(BASE, &table.read.table.primary_key));
        let ends_with_key = sorted == parts.len()
            && matches!(keys[sorted..], [last] if last.is_descending == is_descending && is_primary_key(last));
        (sorted > 0).then(|| Walk {
            sorted_parts: &parts[..sorted],
            direction,
            has_all_keys: sorted == keys.len() || ends_with_key,
            is_exact: !bounds.is_loose && candidate.uses_all(bounds) && self.row.is_base_document(),
            are_ties_sorted: candidate.index.id.is_none()
                || ends_with_key
                || keeps_source_order && sorted == keys.len().max(parts.len()),
            entries_expected: goal.first.limit() as u64,
            entries_max: table.rows / self.narrowing.rows_per_key_min.max(1),
            candidate,
        })
    }

    fn read_of_walk(&self, walk: &Walk<'_>) -> TableRead {
        let mut read = TableRead { order: Some(walk.direction), ..self.read_of(&walk.candidate) };
        read.pin(self.base().snapshot());
        read
    }

    /// The first rows. `None` if finding them takes too long, or if the index may lack some.
    pub(super) fn walk(
        &self,
        sequence: &Sequence,
        goal: &Goal,
        walk: &Walk<'_>,
        bounds: Bounds,
    ) -> Result<Option<Vec<Datum>>> {
        let env = self.env;
        let wanted = goal.first.limit();
        let parts = walk.sorted_parts.iter().map(|part| part.to_function(env));
        let Some(parts) = parts.collect::<Option<Vec<_>>>() else { return Ok(None) };
        let are_tied = |left: &Datum, right: &Datum| {
            parts.iter().all(|part| {
                match (part.answer(env, &[left.view()]), part.answer(env, &[right.view()])) {
                    (Ok(left), Ok(right)) => left == right,
                    _ => part.of_row(env, left).ok() == part.of_row(env, right).ok(),
                }
            })
        };

        let mut entries = Sequence::table(self.read_of_walk(walk), sequence.site).open(env)?;
        let mut rows = Vec::new();
        let mut waiting = Vec::new();
        let mut entries_read = 0;
        loop {
            env.check_cancelled()?;
            let waited = waiting.len();
            // One more entry shows whether the last one has a tie.
            let rows_max = (wanted - rows.len() + 1).max(entries_read / 2).min(INNER_BUDGET.rows_max);
            let has_more = entries.next_batch(&Budget { rows_max, ..INNER_BUDGET }, &mut waiting)?;
            entries_read += waiting.len() - waited;

            // The next batch may have further documents with the keys of the last one.
            let mut complete = waiting.len();
            if let Some(last) = waiting.last().filter(|_| has_more && !walk.are_ties_sorted) {
                complete = waiting.partition_point(|document| !are_tied(document, last));
            }
            let mut documents: Vec<_> = waiting.drain(..complete).collect();

            let reached = documents.last().map(|last| parts[0].of_row(env, last)).transpose()?;
            if reached.is_some() {
                if !walk.are_ties_sorted {
                    for run in runs_of_ties(env, &parts[0], &documents) {
                        documents[run]
                            .chunk_by_mut(are_tied)
                            .filter(|ties| ties.len() > 1)
                            .for_each(|ties| self.restore_order(ties));
                    }
                }
                let Some(found) = self.process(sequence, goal, walk, documents) else { return Ok(None) };
                rows.extend(found?);
            }
            if rows.len() >= wanted || !has_more {
                let reached = reached.filter(|_| rows.len() >= wanted);
                rows.truncate(wanted);
                // Otherwise each row could keep a page in memory, for as long as the query keeps the result.
                let mut detacher = RowDetacher::new(Density::Sparse);
                let rows = rows.into_iter().map(|row| detacher.keep(RowRef::Owned(row))).collect();
                return Ok(self.has_missed_nothing(goal, walk, bounds, reached).then_some(rows));
            }

            let held_bytes: usize = rows.iter().chain(&waiting).map(Datum::packed_bytes).sum();
            if held_bytes > env.memory.sort_bytes_max()
                || self.is_hopeless(walk, entries_read as u64, rows.len(), wanted)
            {
                return Ok(None);
            }
        }
    }

    fn is_hopeless(&self, walk: &Walk<'_>, entries_read: u64, found: usize, wanted: usize) -> bool {
        // A scan of columns is much faster still than one of documents, so a walk that finds nothing ends early.
        let trial =
            PATIENCE * walk.entries_expected + walk.entries_max / self.narrowing.rows_per_key_min.max(1);
        let is_too_slow =
            entries_read.saturating_mul(wanted as u64) > walk.entries_max.saturating_mul(found as u64);
        entries_read > trial && is_too_slow
    }

    /// Whether the index has all documents that sort before the value that the walk has reached, or else all at all.
    fn has_missed_nothing(
        &self,
        goal: &Goal,
        walk: &Walk<'_>,
        mut bounds: Bounds,
        reached: Option<Datum>,
    ) -> bool {
        let subject = walk.sorted_parts[0].clone();
        let range = match (reached.filter(is_key), walk.direction) {
            (Some(value), Direction::Backward) => DatumRange::new(Included(value), Unbounded),
            (Some(value), Direction::Forward) => DatumRange::new(Unbounded, Included(value)),
            (None, _) => DatumRange::all(),
        };

        // A bound also says that the value exists, but rows without one sort first.
        let excludes_missing =
            goal.ignores_missing || !matches!(range.left, Unbounded) || bounds.range(&subject).is_some();
        if excludes_missing {
            bounds.add(Bound { subject, is_element: false, range });
        }
        self.covers(&walk.candidate, &bounds)
    }

    /// Puts documents into the order in which the query reads them as it is written.
    fn restore_order(&self, documents: &mut [Datum]) {
        let table = self.base();
        let named = if self.is_in_key_order() { None } else { table.named_index() };
        let named = named.and_then(|index| index.value.to_function(self.env));
        documents.sort_by_cached_key(|document| {
            let value = named.as_ref().and_then(|named| named.of_row(self.env, document).ok());
            (value, document.get(&table.read.table.primary_key))
        });
        if table.read.order == Some(Direction::Backward) {
            documents.reverse();
        }
    }

    /// The first of the rows that the sequence makes of some documents of a walk.
    fn process(
        &self,
        sequence: &Sequence,
        goal: &Goal,
        walk: &Walk<'_>,
        documents: Vec<Datum>,
    ) -> Option<Result<Vec<Datum>>> {
        let first = &goal.first;
        let finished = |rows: Vec<Datum>| {
            rows.into_iter().take(first.limit()).map(|row| first.transformed(self.env, row)).collect()
        };
        if walk.is_exact && walk.has_all_keys {
            return Some(finished(documents));
        }

        let mut rows = sequence.over(documents.into());
        if !self.base().is_scanned() {
            rows.base_mut()
                .insert_stage(0, self.source_condition()?.to_filter(self.env, FilterRole::Required)?);
        }
        if !walk.has_all_keys {
            return Some(self.first_of(rows, Arc::clone(first)));
        }
        Some(
            rows.window(0, Some(first.limit() as u64))
                .collect(self.env)
                .and_then(|rows| finished(rows.into_vec())),
        )
    }

    fn first_of(&self, rows: Sequence, first: Arc<FirstRows>) -> Result<Vec<Datum>> {
        Ok(match rows.run(self.env, Terminal::First(first))? {
            TerminalAnswer::Single(Datum::Array(rows)) => rows.into_vec(),
            _ => Vec::new(),
        })
    }

    /// Finds the first documents, and reshapes only these.
    fn sort_before_reshaping(&self, sequence: &Sequence, goal: &Goal) -> Option<Result<Vec<Datum>>> {
        let table = self.base();
        let condition = Formula::Call(T::And, self.conditions(usize::MAX).cloned().collect());
        let is_of_documents = condition.is_of(BASE) && goal.keys.iter().all(|key| key.value.is_of(BASE));
        // Partitions run stages without lookups themselves.
        let is_costly = self.is_late && (self.inputs.len() > 1 || !table.is_partitioned);
        if !is_costly
            || !is_of_documents
            || !self.env.allows(Rewrite::Projections)
            || !self.fails_for_no_row(goal)
        {
            return None;
        }

        let mut documents = Sequence::table(table.read.clone(), sequence.site);
        if self.conditions(usize::MAX).next().is_some() {
            documents = documents.with(condition.to_filter(self.env, FilterRole::Required)?);
        }
        let key = |key: &SortKey| Some(OrderKey::new(key.value.to_function(self.env)?, key.is_descending));
        let keys = OrderKeys::new(goal.keys.iter().map(key).collect::<Option<_>>()?);

        self.env.note_rewrite(|| "finds the first rows before it reshapes them".to_owned());
        let documents = self.first_of(documents, Arc::new(FirstRows::by(keys, goal.first.limit())));
        Some(
            documents.and_then(|documents| {
                self.first_of(sequence.over(documents.into()), Arc::clone(&goal.first))
            }),
        )
    }
}

/// The runs of documents that may be equal in a sort key. It is computed once for each, and most have no equal.
fn runs_of_ties(env: &Arc<Environment>, key: &Function, documents: &[Datum]) -> Vec<Range<usize>> {
    let values: Vec<_> = documents.iter().map(|document| key.answer(env, &[document.view()]).ok()).collect();
    let mut runs = Vec::new();
    let mut start = 0;
    for run in values.chunk_by(|left, right| left.is_none() || right.is_none() || left == right) {
        if run.len() > 1 {
            runs.push(start..start + run.len());
        }
        start += run.len();
    }
    runs
}
