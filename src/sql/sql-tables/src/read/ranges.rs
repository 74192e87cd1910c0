//! The ranges of stored keys in which an ordered index has some values.

use std::ops::Bound::{self, Excluded, Included, Unbounded};

use photondb_base::IndexId;
use photondb_datum::{Datum, key};
use photondb_exec::{StatementTable, sql_keys};
use photondb_sql_exec::Nulls;
use photondb_sql_plan::{Index, LetterCase, Table, TableColumn};
use photondb_sql_value::{Kind, Result, Value};
use photondb_table::{DatumRange, DocumentSet, Source};

use super::index_id;
use super::key_forms::{
    EXACT_INTEGER_MAX, has_one_stored_form, has_zero_byte, is_always_indexed, is_stored_in_order,
    stored_bound, stored_key,
};
use super::letter_case::{Spelling, after_prefix, spellings};
use super::segment::Segment;

/// The primary key or a secondary index.
pub(super) struct OrderedIndex<'a> {
    table: &'a Table,
    stored: &'a StatementTable,
    index: &'a Index,
    parts: &'a [usize],
    /// `None` for the primary key.
    id: Option<IndexId>,
    /// The caller, if its entries begin with a user.
    user: Option<Datum>,
}

impl<'a> OrderedIndex<'a> {
    pub(super) fn new(table: &'a Table, stored: &'a StatementTable, position: usize) -> Result<Self> {
        let index = &table.indexes[position];
        let id = index.stored_name.is_some().then(|| index_id(stored, index)).transpose()?;
        let user = index.has_user_prefix.then(|| stored.caller()).flatten().map(Datum::String);
        Ok(Self { table, stored, index, parts: index.parts(), id, user })
    }

    /// At least the rows that begin with one of some keys, each of them once.
    pub(super) fn keys(&self, keys: &[Vec<Value>]) -> Vec<Segment> {
        let Some(first) = keys.first() else { return Vec::new() };
        let length = if self.finds_scalars(keys) { 1 } else { first.len().min(self.searchable_columns()) };
        if length == 0 {
            let is_narrower = self.index.predicate.is_some() && self.has_all_values();
            return vec![if is_narrower { self.segment(&[], Unbounded, Unbounded) } else { Segment::all() }];
        }
        if first[0].is_null() && !self.is_wrapped(0) {
            return self.nulls(&[]).into_iter().collect();
        }
        if let Some((position, case)) = self.converted_part(length) {
            return keys.iter().filter_map(|key| self.spelled(key, position, case)).flatten().collect();
        }
        let mut prefixes: Vec<_> = keys.iter().filter_map(|key| self.prefix(&key[..length])).collect();
        // Different values can be rounded to the same key.
        prefixes.sort_unstable();
        prefixes.dedup();
        if length < self.parts.len() {
            return prefixes.iter().map(|prefix| self.segment(prefix, Unbounded, Unbounded)).collect();
        }
        let is_single = prefixes.len() == 1;
        let keys = prefixes.into_iter().map(|parts| self.whole_key(parts));
        vec![Segment::new(match self.id {
            Some(index) => Source::Index { index, ranges: keys.map(DatumRange::point).collect() },
            // The read of a single key tolerates an invalid one.
            None => {
                Source::PrimaryKeys(keys.filter(|key| is_single || self.stored.is_valid_key(key)).collect())
            }
        })]
    }

    /// The rows with values for all parts of a secondary index, if they are those of one stored value.
    pub(super) fn set(&self, key: &[Value]) -> Option<DocumentSet> {
        let is_exact = self.searchable_columns() == key.len()
            && self.converted_part(key.len()).is_none()
            && !self.index.may_omit_rows();
        let value = self.whole_key(self.prefix(key).filter(|_| is_exact)?);
        key::encode_secondary(&value).ok()?;
        Some(DocumentSet::IndexValue { index: self.id?, value })
    }

    fn whole_key(&self, mut parts: Vec<Datum>) -> Datum {
        parts.splice(..0, self.user.clone());
        if parts.len() == 1 { parts.swap_remove(0) } else { Datum::from(parts) }
    }

    /// The first of some parts that converts the case of a text.
    fn converted_part(&self, length: usize) -> Option<(usize, LetterCase)> {
        (0..length)
            .find_map(|position| Some((position, self.table.computed_part(self.parts[position])?.case?)))
    }

    /// The rows that match a key up to such a part.
    fn spelled(&self, key: &[Value], position: usize, case: LetterCase) -> Option<Vec<Segment>> {
        let prefix = self.prefix(&key[..position])?;
        let Value::Text(converted) = &key[position] else { return None };
        let part = |text: &str| Datum::String(text.into());
        let segment = |Spelling { text, is_whole }| {
            let end = if is_whole {
                Included(part(&text))
            } else {
                after_prefix(&text).map_or(Unbounded, |end| Excluded(part(&end)))
            };
            self.segment(&prefix, Included(part(&text)), end).overlapping()
        };
        Some(spellings(converted, case).into_iter().map(segment).collect())
    }

    /// The rows with a prefix whose next column is null.
    fn nulls(&self, prefix: &[Datum]) -> Option<Segment> {
        if self.is_wrapped(prefix.len()) {
            return Some(self.segment(prefix, Included(wrapped_null()), Unbounded));
        }
        Some(Segment { nulls_of: Some((self.id?, self.parts[0])), ..Segment::all() })
    }

    /// At least the rows with a prefix whose next column is in a range, in ascending order.
    pub(super) fn range(
        &self,
        prefix: &[Value],
        lower: Bound<&Value>,
        upper: Bound<&Value>,
        nulls: Nulls,
    ) -> Vec<Segment> {
        let next = prefix.len();
        if self.converted_part(next).is_some() {
            return self.keys(&[prefix.to_vec()]);
        }
        let column = self.column(next);
        if next >= self.searchable_columns() || !is_stored_in_order(column) {
            let segments = self.keys(&[prefix.to_vec()]).into_iter();
            return segments.map(|segment| segment.sorted_by(&self.parts[next..])).collect();
        }
        let Some(prefix) = self.prefix(prefix) else { return Vec::new() };
        let mut segments = match column.ty.kind {
            Kind::Int8 => self.big_integer_range(&prefix, lower, upper),
            _ => vec![self.between(&prefix, lower, upper)],
        };
        match nulls {
            Nulls::Omitted => {}
            Nulls::First => drop(segments.splice(..0, self.nulls(&prefix))),
            Nulls::Last => segments.extend(self.nulls(&prefix)),
        }
        segments
    }

    /// The index has the numbers, then the strings of negative values in descending order, then those of positive ones.
    fn big_integer_range(
        &self,
        prefix: &[Datum],
        lower: Bound<&Value>,
        upper: Bound<&Value>,
    ) -> Vec<Segment> {
        // An inferred column may have fractions next to a bound, which must be noticed.
        let is_inferred = self.column(prefix.len()).is_inferred;
        let inclusive = |bound: Bound<&Value>, step: i64, extreme: i64| match bound {
            Included(Value::Int(value)) => *value,
            Excluded(Value::Int(value)) if is_inferred => *value,
            Excluded(Value::Int(value)) => value.saturating_add(step),
            _ => extreme,
        };
        let low = inclusive(lower, 1, i64::MIN);
        let high = inclusive(upper, -1, i64::MAX);
        let within =
            |min: i64, max: i64| Some((low.max(min), high.min(max))).filter(|(low, high)| low <= high);
        let between =
            |(first, last)| self.between(prefix, Included(&Value::Int(first)), Included(&Value::Int(last)));
        let mut segments = Vec::new();
        if let Some((low, high)) = within(i64::MIN, -EXACT_INTEGER_MAX - 1) {
            let mut negative = between((high, low));
            match &self.parts[prefix.len()..] {
                [_] => negative.reverse(),
                // Reading backwards would reverse the later columns, too.
                columns => negative = negative.sorted_by(columns),
            }
            segments.push(negative);
        }
        segments.extend(within(-EXACT_INTEGER_MAX, EXACT_INTEGER_MAX).map(between));
        segments.extend(within(EXACT_INTEGER_MAX + 1, i64::MAX).map(between));
        segments
    }

    fn between(&self, prefix: &[Datum], lower: Bound<&Value>, upper: Bound<&Value>) -> Segment {
        let next = prefix.len();
        let part = |bound| stored_bound(bound, self.column(next)).map(|key| self.wrapped(next, key));
        let end = match part(upper) {
            Unbounded if self.is_wrapped(next) => Excluded(wrapped_null()),
            end => end,
        };
        self.segment(prefix, part(lower), end)
    }

    /// The entries with a prefix whose next part is within bounds.
    fn segment(&self, prefix: &[Datum], lower: Bound<Datum>, upper: Bound<Datum>) -> Segment {
        let start = || self.user.iter().chain(prefix).cloned();
        let before = |part: Option<Datum>| Datum::array(start().chain(part));
        let after = |part: Option<Datum>| Datum::array(start().chain(part).chain([Datum::MaxVal]));
        let range = if self.parts.len() == 1 && self.user.is_none() {
            DatumRange::new(lower, upper)
        } else {
            let start = match lower {
                Included(part) => before(Some(part)),
                Excluded(part) => after(Some(part)),
                Unbounded => before(None),
            };
            let end = match upper {
                Included(part) => after(Some(part)),
                Excluded(part) => before(Some(part)),
                Unbounded => after(None),
            };
            DatumRange::new(Included(start), Excluded(end))
        };
        Segment::new(match self.id {
            Some(index) => Source::Index { index, ranges: vec![range] },
            None => Source::Primary(range),
        })
    }

    /// The stored parts for the values of the first columns. `None` if no row can have them.
    fn prefix(&self, values: &[Value]) -> Option<Vec<Datum>> {
        let part = |(position, value): (usize, &Value)| {
            if value.is_null() {
                return self.is_wrapped(position).then(wrapped_null);
            }
            let key = stored_key(value, self.column(position))?;
            (self.id.is_some() || !has_zero_byte(&key)).then(|| self.wrapped(position, key))
        };
        values.iter().enumerate().map(part).collect()
    }

    /// Whether its only column is a field of mixed scalars, and the keys are scalars too. It has all rows with those.
    fn finds_scalars(&self, keys: &[Vec<Value>]) -> bool {
        let column = self.column(0);
        let is_scalar = |value| {
            matches!(stored_key(value, column), Some(Datum::String(_) | Datum::Number(_) | Datum::Bool(_)))
        };
        self.parts.len() == 1
            && column.has_only_scalars
            && column.ty.is(Kind::Jsonb)
            && keys.iter().all(|key| key.first().is_some_and(is_scalar))
    }

    /// How many of the first columns can be searched. None can if the index may omit rows without nulls.
    fn searchable_columns(&self) -> usize {
        let columns = (0..self.parts.len()).map(|position| self.column(position));
        if !self.has_all_values() {
            return 0;
        }
        columns.take_while(|column| has_one_stored_form(column)).count()
    }

    fn has_all_values(&self) -> bool {
        self.id.is_none() || (0..self.parts.len()).all(|position| is_always_indexed(self.column(position)))
    }

    fn column(&self, position: usize) -> &'a TableColumn {
        self.table.part(self.parts[position])
    }

    fn is_wrapped(&self, position: usize) -> bool {
        self.index.wrapped_columns.contains(&self.parts[position])
    }

    fn wrapped(&self, position: usize, key: Datum) -> Datum {
        if self.is_wrapped(position) { sql_keys::wrap(key) } else { key }
    }
}

fn wrapped_null() -> Datum {
    sql_keys::wrap(Datum::Null)
}
