//! Reads for which the query names an index, although another one or the column cache may be cheaper.

use std::ops::Bound::{self, Excluded, Included, Unbounded};
use std::sync::Arc;

use photondb_datum::{Datum, key};
use photondb_plan::read::{IndexUse, Rewrite};
use photondb_reql::TermType as T;
use photondb_table::{DatumRange, DocumentSet, Types};

use super::analysis::Analysis;
use super::bounds::{BRANCHES_MAX, Bounds, is_key};
use super::candidates::{Candidate, types_outside};
use super::formula::{BASE, Formula};
use super::formula_function::FilterRole;
use super::table_facts::OrderedIndex;
use crate::error::Result;
use crate::explain::is_unknown_range;
use crate::sequence::{GroupStage, Sequence, Source, Stage, TableSource, Terminal, is_answered_by_columns};

/// Another index is used if it finds so many times fewer rows than the named one.
const GAIN_MIN: u64 = 4;
/// Maximum number of single documents to which an ordered read is restricted.
const LISTED_DOCUMENTS_MAX: u64 = 4096;

impl Analysis<'_> {
    /// A condition that holds for exactly the documents that the source returns, each of them once.
    pub(super) fn source_condition(&self) -> Option<&Formula> {
        let derive = || {
            let table = self.base();
            if table.is_scanned() {
                return Some(Formula::Call(T::And, Vec::new()));
            }

            let index = table.named_index().filter(|index| index.value.is_of(BASE))?;
            let condition = match &table.read.source {
                TableSource::Keys(keys) => self.condition_of_keys(index, keys)?,
                TableSource::Between(range) => self.condition_of_range(index, range)?,
                TableSource::All => self.condition_of_range(index, &DatumRange::all())?,
                _ => return None,
            };
            // An index omits the documents for which its function fails, whereas a filter would fail.
            self.is_within(&condition, Types::ANY).then_some(condition)
        };
        self.source_condition.get_or_init(derive).as_ref()
    }

    fn condition_of_keys(&self, index: &OrderedIndex, keys: &[Datum]) -> Option<Formula> {
        let value = Formula::clone(&index.value);
        match keys {
            [Datum::Array(key)] if index.is_compound() && key.len() == index.parts().len() => {
                let equal =
                    |(part, key): (&Formula, Datum)| is_key(&key).then(|| part.clone().compared(T::Eq, key));
                Some(Formula::Call(
                    T::And,
                    index.parts().iter().zip(key.iter()).map(equal).collect::<Option<_>>()?,
                ))
            }
            _ if keys.len() > BRANCHES_MAX || !keys.iter().all(is_key) => None,
            [key] if index.is_multi => {
                self.has_documents_once(index).then(|| value.compared(T::Contains, key.clone()))
            }
            _ if index.is_multi => None,
            [key] => Some(value.compared(T::Eq, key.clone())),
            keys => Some(value.among(Datum::array(keys.iter().cloned()))),
        }
    }

    fn condition_of_range(&self, index: &OrderedIndex, range: &DatumRange) -> Option<Formula> {
        let end = |end: &Bound<Datum>, extreme: Datum| match end {
            Included(value) | Excluded(value) if *value == extreme => Some(Unbounded),
            Included(value) | Excluded(value) if !is_key(value) => None,
            end => Some(end.clone()),
        };
        let range = DatumRange::new(end(&range.left, Datum::MinVal)?, end(&range.right, Datum::MaxVal)?);
        if index.is_multi || index.is_compound() {
            return None;
        }

        let mut conditions = Vec::new();
        for (end, closed, open) in [(&range.left, T::Ge, T::Gt), (&range.right, T::Le, T::Lt)] {
            match end {
                Included(value) => {
                    conditions.push(Formula::clone(&index.value).compared(closed, value.clone()))
                }
                Excluded(value) => {
                    conditions.push(Formula::clone(&index.value).compared(open, value.clone()))
                }
                Unbounded => {}
            }
        }

        // The condition must not hold for values that the index omits.
        if !self.base().is_complete(index) {
            self.is_within(&index.value, Types::INDEXED | Types::NULL | types_outside(&range))
                .then_some(())?;
            if range.contains(&Datum::Null) {
                conditions.push(Formula::clone(&index.value).compared(T::Ne, Datum::Null));
            }
        }
        Some(Formula::Call(T::And, conditions))
    }

    /// Whether the source returns its documents in the order of their primary keys, or in the reverse one.
    pub(super) fn is_in_key_order(&self) -> bool {
        let read = &self.base().read;
        read.index.is_none() || matches!(&read.source, TableSource::Keys(keys) if keys.len() == 1)
    }

    pub(super) fn improve_named_source(
        &self,
        sequence: &mut Sequence,
        terminal: Option<&Terminal>,
    ) -> Result<()> {
        let table = self.base();
        let ignores_order =
            matches!(terminal, Some(Terminal::Count)) && self.statically(|| self.never_fails());
        let has_repeats = sequence.stages.iter().any(|stage| matches!(stage, Stage::Repeat(_)));
        // Partitions could not run the filter that stands for the source.
        let is_replaceable = !table.is_partitioned && !has_repeats;

        if self.env.allows(Rewrite::Indexes) {
            let bounds = self.proven_bounds();
            let has_bounds = !bounds.all.is_empty() || !bounds.disjunctions.is_empty();
            let may_reorder = is_replaceable && (self.is_in_key_order() || ignores_order);
            if has_bounds {
                let own_rows = self.shorten_range(sequence, &bounds);
                let Some(source_rows) = own_rows.or_else(|| table.source_rows()) else { return Ok(()) };
                let is_improved = may_reorder && self.replace_index(sequence, bounds.clone(), source_rows)?
                    || self.restrict_to_sets(sequence, &bounds, source_rows)?;
                if is_improved || own_rows.is_some() {
                    return Ok(());
                }
            }
        }
        if let Some(terminal) = terminal.filter(|_| is_replaceable && self.env.allows(Rewrite::Columns)) {
            self.scan_columns(sequence, terminal);
        }
        Ok(())
    }

    /// Leaves out the parts of the named index that the conditions exclude. Returns the number of entries that remain.
    fn shorten_range(&self, sequence: &mut Sequence, bounds: &Bounds) -> Option<u64> {
        let table = self.base();
        let Source::Table(read) = &mut sequence.source else { return None };
        let named = match &read.source {
            TableSource::All => DatumRange::all(),
            TableSource::Between(range) => range.clone(),
            _ => return None,
        };
        let index = table.named_index().filter(|index| !index.is_multi)?;
        let own = Candidate::new(index, bounds);
        if own.is_whole() || own.is_postponed() || is_unknown_range(&named) {
            return None;
        }

        // An invalid bound of the query has to be reported.
        let named_rows = table.source_rows()?;
        let range = named.intersection(&own.range());
        let rows = table.entries(index, range.clone()).filter(|rows| *rows < named_rows)?;
        read.source = TableSource::Between(range);
        self.env
            .note_rewrite(|| format!("reads only the part of {} that the filters keep", index.description()));
        Some(rows)
    }

    /// How many rows the table must have for each one that another index finds.
    fn rows_per_key_min(&self, source_rows: u64, keys_max: u64) -> u64 {
        let gain = GAIN_MIN.min(self.narrowing.rows_per_key_min).max(1);
        self.base().rows.div_ceil(keys_max.min(source_rows / gain).max(1))
    }

    /// Reads the documents that other indexes find, and turns the named one into a filter.
    fn replace_index(&self, sequence: &mut Sequence, mut bounds: Bounds, source_rows: u64) -> Result<bool> {
        let Some(condition) = self.source_condition() else { return Ok(false) };
        self.add_bounds(&mut bounds, condition);

        let rows_per_key_min = self.rows_per_key_min(source_rows, u64::MAX);
        let mut read = self.base().read.clone();
        if self.narrow(&mut read, &bounds, rows_per_key_min)? != IndexUse::Used {
            return Ok(false);
        }

        let Some(filter) = condition.to_filter(self.env, FilterRole::Required) else { return Ok(false) };
        self.note_other_index(read.index_name());
        sequence.source = Source::Table(Box::new(read));
        sequence.insert_stage(0, filter);
        Ok(true)
    }

    /// Keeps the order of the named index, but lets the read omit the documents that other indexes do not find.
    fn restrict_to_sets(&self, sequence: &mut Sequence, bounds: &Bounds, source_rows: u64) -> Result<bool> {
        let table = self.base();
        let Source::Table(read) = &mut sequence.source else { return Ok(false) };
        let candidates = self.candidates(bounds);
        let smallest = self.smallest(&candidates);

        if let Some((best, entries)) = smallest
            && let (Some(index), Some(value)) = (best.index.id, best.range().as_point())
            && !best.index.is_multi
            && entries.saturating_mul(self.rows_per_key_min(source_rows, u64::MAX)) <= table.rows
        {
            read.restrict(Arc::new([DocumentSet::IndexValue { index, value: value.clone() }]));
            self.reliance.index.set(Some(index));
            self.note_other_index(&best.index.name);
            return Ok(true);
        }

        // Partitions would be searched in one state, and read in another.
        if table.is_partitioned {
            return Ok(false);
        }
        // The table cannot decide this under row rules, because it would take the ratio of all its rows.
        let rows_per_key_min = self.rows_per_key_min(source_rows, LISTED_DOCUMENTS_MAX);
        let finds_too_many = smallest.is_some_and(|(best, entries)| {
            !best.is_postponed() && entries.saturating_mul(rows_per_key_min) > table.rows
        });
        if finds_too_many && bounds.disjunctions.is_empty() {
            return Ok(false);
        }

        let mut narrowed = table.scan();
        self.narrow(&mut narrowed, bounds, rows_per_key_min)?;
        let TableSource::Found(found) = &narrowed.source else { return Ok(false) };

        let set = |key: &bytes::Bytes| Some(DocumentSet::Keys(DatumRange::point(key::decode(key).ok()?)));
        let Some(sets) = found.keys.iter().map(set).collect() else { return Ok(false) };
        read.restrict(sets);
        self.note_other_index(narrowed.index_name());
        Ok(true)
    }

    fn note_other_index(&self, name: &str) {
        let named = self.base().read.index_name();
        self.env
            .note_rewrite(|| format!("finds the rows through `{name}`, which leaves fewer than `{named}`"));
    }

    /// Scans the columns of the whole table, if the source has a large part of it and no document is needed.
    fn scan_columns(&self, sequence: &mut Sequence, terminal: &Terminal) -> Option<()> {
        let table = self.base();
        let is_counted = sequence.stages.is_empty() && matches!(terminal, Terminal::Count);
        let is_large = table.source_rows()?.saturating_mul(self.narrowing.rows_per_key_min) >= table.rows;
        if is_counted || !is_large || table.read.index.is_none() || table.read.order.is_some() {
            return None;
        }
        let index = table.named_index()?;
        let Formula::Field { path, .. } = &*index.value else { return None };

        let mut stages = sequence.stages.clone();
        let mut harmless = Types::ANY;
        match stages.first_mut() {
            // Each group keeps the order of its rows.
            Some(Stage::Group(group)) if group.by_index => {
                let functions =
                    group.functions.iter().cloned().chain([index.value.to_function(self.env)?]).collect();
                *group = Arc::new(GroupStage { by_index: false, functions, multi: group.multi });
                // The keys of an index have no time zones.
                harmless = harmless - Types::TIMES - Types::ARRAYS - Types::OTHER;
            }
            _ if self.is_in_key_order() => {}
            _ => return None,
        }
        let uses_columns = table.handle()?.uses_columns(&table.scan().into_operation(None).ok()?);
        if !uses_columns && self.narrowing.rows_min > 0
            || !is_answered_by_columns(self.env, &stages, terminal)
        {
            return None;
        }

        // Knowing the types also shows that all documents are stored here.
        harmless.contains(self.survey(|rows| table.types(path, rows))?).then_some(())?;
        let filter = self.source_condition()?.to_filter(self.env, FilterRole::Required)?;
        is_answered_by_columns(self.env, std::slice::from_ref(&filter), &Terminal::Count).then_some(())?;

        let mut read = table.scan();
        read.pin(table.snapshot());
        sequence.source = Source::Table(Box::new(read));
        sequence.stages = stages;
        sequence.insert_stage(0, filter);
        self.env.note_rewrite(|| {
            format!("scans the column cache, because {} has a large part of the table", index.description())
        });
        Some(())
    }
}
