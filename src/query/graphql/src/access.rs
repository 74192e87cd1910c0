//! Choosing the index for a list. It may find too many rows, because the conditions are applied to them afterwards.

use std::collections::BTreeSet;

use photondb_datum::{Datum, Text, key};
use photondb_reql::{TermId, TermType as T};

use crate::condition::{Condition, filter};
use crate::error::{Error, Result};
use crate::order::Order;
use crate::scalars::{has_long_decimals, is_indexable};
use crate::source::{ColumnIndex, Source};
use crate::tree::Tree;

/// The rows of a table for which some conditions hold.
pub(crate) struct Access<'a> {
    pub(crate) tree: &'a Tree,
    pub(crate) source: &'a Source,
    pub(crate) conditions: Vec<Condition>,
}

/// The part of an index that has all these rows.
struct Range<'a> {
    index: &'a ColumnIndex,
    /// The values of its first columns.
    fixed: Vec<Datum>,
    /// The closed bounds of the next column.
    lower: Option<Datum>,
    upper: Option<Datum>,
    /// All values of the next column, if that is the last.
    choices: Option<BTreeSet<Datum>>,
}

fn is_key(value: &Datum) -> bool {
    !value.is_geometry() && key::encode_into(value.view(), &mut Vec::new()).is_ok()
}

impl Range<'_> {
    /// Higher if it probably has fewer rows. A single bound says too little.
    fn selectivity(&self) -> usize {
        let is_exact = self.fixed.len() == self.index.columns.len() || self.choices.is_some();
        if is_exact && self.index.is_primary {
            return usize::MAX;
        }
        2 * self.fixed.len()
            + usize::from(self.choices.is_some() || self.lower.is_some() && self.upper.is_some())
    }

    fn is_bounded(&self) -> bool {
        self.lower.is_some() || self.upper.is_some()
    }
}

impl<'a> Access<'a> {
    /// The rows in any order, as a selection.
    pub(crate) fn unordered(&self) -> TermId {
        let tree = self.tree;
        let Some(range) = self.ranges().max_by_key(|range| (range.selectivity(), range.is_bounded())) else {
            return filter(tree, self.source, tree.table(self.source), &self.conditions);
        };
        let rows = match &range.choices {
            _ if range.fixed.len() == range.index.columns.len() => self.get_all(&range, [None]),
            Some(choices) => self.get_all(&range, choices.iter().map(Some)),
            None => self.between(&range, None, None),
        };
        self.filter_range(&range, rows)
    }

    /// Applies the conditions that do not follow from being in a range. Without any, the index alone can count and skip.
    fn filter_range(&self, range: &Range<'_>, rows: TermId) -> TermId {
        // A cursor replaces a whole bound of the primary key, and an index of long decimals is not used for a range.
        let is_exact = !range.index.is_primary && !self.has_long_decimals(range.index);
        let is_implied = |condition: &Condition| match condition {
            Condition::Compare(column, T::Eq, value) if is_exact => {
                range.index.columns.iter().zip(&range.fixed).any(|fixed| fixed == (column, value))
            }
            _ => false,
        };
        filter(self.tree, self.source, rows, self.conditions.iter().filter(|it| !is_implied(it)))
    }

    /// The rows after a cursor. They are sorted unless an index has their order, and no other one finds fewer.
    pub(crate) fn ordered(mut self, order: &Order, cursor: Option<&[Datum]>) -> TermId {
        let best = self.ranges().map(|range| range.selectivity()).max();
        let range = self.range_in_order(order).filter(|range| Some(range.selectivity()) >= best);
        self.conditions.extend(cursor.map(|cursor| order.after(cursor)));
        match range {
            Some(range) => self.in_index_order(&range, order, cursor, self.tie_breaker(&range, order)),
            None => order.sort(self.tree, self.source, self.unordered()),
        }
    }

    /// The rows in an order that a changefeed can follow.
    pub(crate) fn live(&self, order: &Order) -> Result<TermId> {
        let range = self.range_in_order(order).ok_or_else(|| {
            Error::invalid(
                "A subscription needs an index for its order. Create one on the fields of `orderBy`, give them one direction, \
                 and declare them as not nullable or add `isNull: false` to `where`. No index orders JSON, or decimals of \
                 more than 15 digits.",
            )
        })?;
        Ok(self.in_index_order(&range, order, None, None))
    }

    /// The value with which a condition compares a column.
    fn operand(&self, column: &Text, relations: &[T]) -> Option<Datum> {
        self.conditions.iter().find_map(|condition| match condition {
            Condition::Compare(name, relation, value)
                if name == column && relations.contains(relation) && is_key(value) =>
            {
                Some(value.clone())
            }
            _ => None,
        })
    }

    /// The usable indexes. The primary key comes last, so that it wins a tie.
    fn ranges(&self) -> impl Iterator<Item = Range<'a>> {
        self.source.indexes.iter().rev().filter_map(|index| self.range(index))
    }

    fn range(&self, index: &'a ColumnIndex) -> Option<Range<'a>> {
        let fixed: Vec<_> = index.columns.iter().map_while(|column| self.operand(column, &[T::Eq])).collect();
        let rest = &index.columns[fixed.len()..];
        let of_next = |relations: &[T]| self.operand(rest.first()?, relations);
        let choices = of_next(&[T::Contains]).filter(|_| rest.len() == 1 && !self.has_long_decimals(index));
        let choices = choices.and_then(|list| Some(list.as_array()?.iter().collect()));
        // An index omits the rows whose value is null or cannot be a key.
        let is_listed = |column: &Text| {
            self.source.column(column).is_some_and(|field| {
                is_indexable(field)
                    && (self.source.is_required(column)
                        || self.conditions.iter().any(|it| it.implies_key(field)))
            })
        };
        let is_complete = index.is_primary || choices.is_some() || rest.iter().all(is_listed);
        is_complete.then(|| Range {
            index,
            fixed,
            lower: of_next(&[T::Gt, T::Ge]),
            upper: of_next(&[T::Lt, T::Le]),
            choices,
        })
    }

    fn has_long_decimals(&self, index: &ColumnIndex) -> bool {
        index.columns.iter().filter_map(|name| self.source.column(name)).any(has_long_decimals)
    }

    fn range_in_order(&self, order: &Order) -> Option<Range<'a>> {
        let (primary, named) = order.keys.split_last()?;
        let varying: Vec<_> =
            named.iter().filter(|key| self.operand(&key.column, &[T::Eq]).is_none()).collect();
        if varying.iter().any(|key| key.is_descending != primary.is_descending) {
            return None;
        }
        let columns: Vec<_> = varying.iter().map(|key| key.column.clone()).collect();
        let has_order = |range: &Range<'_>| {
            let rest = &range.index.columns[range.fixed.len()..];
            let rest = rest.strip_suffix(std::slice::from_ref(&primary.column)).unwrap_or(rest);
            (rest == columns || range.index.is_primary && rest.starts_with(&columns))
                && !self.has_long_decimals(range.index)
        };
        let ranges = self.ranges().filter(has_order).map(|range| Range { choices: None, ..range });
        ranges.max_by_key(Range::selectivity)
    }

    /// An index has ties in the order of the stored primary keys. For long numbers, cursors need that of their values.
    fn tie_breaker(&self, range: &Range<'_>, order: &Order) -> Option<TermId> {
        let key = order.keys.last()?;
        let field = self.source.column(&key.column)?;
        if range.index.is_primary || !field.is_declared || !field.column_type.stores_numbers_as_strings() {
            return None;
        }

        let name = self.tree.value(key.column.clone());
        Some(if key.is_descending { self.tree.term(T::Desc, [name]) } else { name })
    }

    fn in_index_order(
        &self,
        range: &Range<'_>,
        order: &Order,
        cursor: Option<&[Datum]>,
        tie_breaker: Option<TermId>,
    ) -> TermId {
        let tree = self.tree;
        let start = cursor.and_then(|cursor| index_value(range, order, cursor)).filter(is_key);
        let name = tree.value(range.index.name.clone());
        let (rows, index) = if order.keys.last().is_some_and(|key| key.is_descending) {
            (self.between(range, None, start), tree.term(T::Desc, [name]))
        } else {
            (self.between(range, start, None), name)
        };
        let ordered =
            tree.with_options(T::OrderBy, [rows].into_iter().chain(tie_breaker), [("index", index)]);
        self.filter_range(range, ordered)
    }

    /// Looks up the fixed values, each time followed by another last one.
    fn get_all<'v>(&self, range: &Range<'_>, last: impl IntoIterator<Item = Option<&'v Datum>>) -> TermId {
        let tree = self.tree;
        let keys: Vec<_> = last
            .into_iter()
            .map(|last| compound(range.fixed.iter().chain(last).cloned().collect()))
            .collect();
        let keys = if let [key] = &keys[..] {
            tree.value(key.clone())
        } else {
            tree.term(T::Args, [tree.value(keys)])
        };
        tree.with_options(
            T::GetAll,
            [tree.table(self.source), keys],
            [("index", tree.value(range.index.name.clone()))],
        )
    }

    /// `from` and `to` are values of the index that replace its bounds.
    fn between(&self, range: &Range<'_>, from: Option<Datum>, to: Option<Datum>) -> TermId {
        let tree = self.tree;
        let table = tree.table(self.source);
        let is_whole = range.fixed.is_empty() && !range.is_bounded() && from.is_none() && to.is_none();
        if is_whole || self.has_long_decimals(range.index) {
            return table;
        }
        let bound = |whole: Option<Datum>, next: &Option<Datum>, extreme: T| {
            if let Some(whole) = whole {
                return tree.value(whole);
            }
            let mut parts: Vec<_> = range.fixed.iter().chain(next).map(|it| tree.value(it.clone())).collect();
            parts.resize_with(range.index.columns.len(), || tree.term(extreme, []));
            tree.key(parts)
        };
        let arguments = [table, bound(from, &range.lower, T::Minval), bound(to, &range.upper, T::Maxval)];
        let options =
            [("index", tree.value(range.index.name.clone())), ("right_bound", tree.value("closed"))];
        tree.with_options(T::Between, arguments, options)
    }
}

/// The only part of a key, or an array of several.
pub(crate) fn compound(parts: Vec<Datum>) -> Datum {
    if let [part] = &parts[..] { part.clone() } else { parts.into() }
}

/// What an index has for the row of a cursor.
fn index_value(range: &Range<'_>, order: &Order, cursor: &[Datum]) -> Option<Datum> {
    if range.index.is_primary {
        return cursor.last().cloned();
    }
    let mut parts = range.fixed.clone();
    for column in &range.index.columns[range.fixed.len()..] {
        parts.push(cursor.get(order.keys.iter().position(|key| key.column == *column)?)?.clone());
    }
    Some(compound(parts))
}
