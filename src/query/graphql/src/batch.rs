//! Loading the relations of many rows together, one level after the other.
//!
//! A *batch* is `[documents, relation…]`, and each relation is a batch again. Where it can, a relation reads the documents
//! for all keys with one lookup. [`Joins`] turns a batch into the [fetched rows](crate::rows) that a response is written from.

use std::collections::HashMap;

use photondb_catalog::graphql::ExposedField;
use photondb_datum::{Datum, Text};
use photondb_reql::{TermId, TermType as T, TreeBudget};
use photondb_table::ScalarType as S;

use crate::access::compound;
use crate::arguments::items;
use crate::condition::filter;
use crate::error::Result;
use crate::limits::{FIRST_MAX, ROWS_MAX};
use crate::row_limit::within_limit;
use crate::rows::{Cut, Lookup, Projection};
use crate::source::Source;
use crate::tree::Tree;

/// Estimated memory of a joined row without its document, in bytes.
const ROW_BYTES: usize = 96;

/// How the relations of a batch belong to its documents.
pub(crate) struct Joins(Vec<Join>);

struct Join {
    is_list: bool,
    /// `None` if it has a value for each row, in their order.
    keys: Option<KeyColumns>,
    nested: Joins,
}

/// The columns that are equal in a row and in its related rows.
struct KeyColumns {
    own: Vec<Text>,
    related: Vec<Text>,
}

/// The most rows that the relations of `length` documents read. `None` if nothing would stop one at the limit.
pub(crate) fn rows_max(projection: &Projection<'_>, length: usize) -> Option<usize> {
    let mut total: usize = 0;
    for lookup in &projection.lookups {
        let related = lookup.rows_for(length);
        if related > ROWS_MAX && lookup.key_columns(projection.source).is_none() {
            return None;
        }
        let related = related.min(ROWS_MAX);
        total += related + rows_max(&lookup.projection, related)?;
    }
    Some(total)
}

/// Fetches a sequence of up to `length` documents as a batch.
pub(crate) fn fetch(
    tree: &Tree,
    rows: TermId,
    mut projection: Projection<'_>,
    length: usize,
) -> (TermId, Joins) {
    let lookups = projection.take_lookups();
    let documents = tree.term(T::CoerceTo, [projection.stream(tree, rows), tree.value("array")]);
    Level { tree, source: projection.source, length, layout: Layout::Documents }.load(documents, lookups)
}

/// The documents of one table in a batch.
struct Level<'a> {
    tree: &'a Tree,
    source: &'a Source,
    /// How many there may be.
    length: usize,
    layout: Layout,
}

/// What the first array of a batch consists of.
#[derive(Clone, Copy)]
enum Layout {
    Documents,
    /// A document or null for each row of the level above.
    Optional,
    /// An array of documents for each of these rows.
    Lists,
}

impl Level<'_> {
    fn load(&self, array: TermId, lookups: Vec<Lookup<'_>>) -> (TermId, Joins) {
        let tree = self.tree;
        if lookups.is_empty() {
            return (tree.term(T::MakeArray, [array]), Joins(Vec::new()));
        }

        let mut joins = Vec::new();
        let batch = tree.bind(array, |array| {
            let mut parts = vec![tree.variable(array)];
            for lookup in lookups {
                let (part, join) = self.relation(self.documents(tree.variable(array)), lookup);
                parts.push(part);
                joins.push(join);
            }
            tree.term(T::MakeArray, parts)
        });
        (batch, Joins(joins))
    }

    fn documents(&self, array: TermId) -> TermId {
        let tree = self.tree;
        match self.layout {
            Layout::Documents => array,
            Layout::Optional => {
                tree.each(T::Filter, array, |row| tree.term(T::Ne, [tree.variable(row), tree.null()]))
            }
            Layout::Lists => tree.each(T::ConcatMap, array, |list| tree.variable(list)),
        }
    }

    fn relation(&self, documents: TermId, mut lookup: Lookup<'_>) -> (TermId, Join) {
        let tree = self.tree;
        let is_list = lookup.relation.is_list;
        let length = lookup.rows_for(self.length).min(ROWS_MAX);
        let nested = lookup.projection.take_lookups();
        let keys = lookup.key_columns(self.source);

        let (array, layout) = if let Some(keys) = &keys {
            lookup.projection.columns.extend(keys.related.iter().cloned());
            (self.by_keys(documents, &lookup, keys), Layout::Documents)
        } else {
            let values = tree.each(T::Map, documents, |row| lookup.term(tree, self.source, row));
            (values, if is_list { Layout::Lists } else { Layout::Optional })
        };
        let (batch, nested) =
            Level { tree, source: lookup.projection.source, length, layout }.load(array, nested);
        (batch, Join { is_list, keys, nested })
    }

    /// The related documents of all rows, each one once. Those of a key have the order of their primary keys.
    fn by_keys(&self, documents: TermId, lookup: &Lookup<'_>, columns: &KeyColumns) -> TermId {
        let tree = self.tree;
        let target = lookup.projection.source;
        let key_of = |row, columns: &[Text]| tree.key(columns.iter().map(|it| tree.field(row, it)).collect());

        let keyed =
            tree.each(T::Filter, documents, |row| tree.term(T::And, lookup.guards(tree, self.source, row)));
        let keys = tree.term(T::Distinct, [tree.each(T::Map, keyed, |row| key_of(row, &columns.own))]);
        let arguments = [tree.table(target), tree.term(T::Args, [keys])];
        let found =
            tree.with_options(T::GetAll, arguments, [("index", tree.value(lookup.relation.index.clone()))]);
        let matches = filter(tree, target, found, &lookup.conditions);
        let fetch =
            |rows| tree.term(T::CoerceTo, [lookup.projection.stream(tree, rows), tree.value("array")]);
        if !lookup.relation.is_list {
            return fetch(matches);
        }

        // At this limit, either one list or the whole response has too many rows.
        let limit = lookup.rows_for(self.length).saturating_add(1).min(ROWS_MAX);
        tree.bind(fetch(tree.term(T::Limit, [matches, tree.number(limit)])), |rows| {
            let count = || tree.term(T::Count, [tree.variable(rows)]);
            let is_long = |count| tree.term(T::Gt, [count, tree.number(FIRST_MAX)]);
            let groups = tree.each(T::Group, tree.variable(rows), |row| key_of(row, &columns.related));
            let lengths = tree.term(T::Ungroup, [tree.term(T::Count, [groups])]);
            let has_long_list =
                tree.each(T::Contains, lengths, |group| is_long(tree.field(group, "reduction")));

            // The response also has the rows that own the lists.
            let all = within_limit(tree, tree.term(T::Add, [count(), tree.number(1)]), tree.variable(rows));
            let checked = tree.term(T::Branch, [has_long_list, lookup.too_long(tree), all]);
            tree.term(T::Branch, [is_long(count()), checked, tree.variable(rows)])
        })
    }
}

impl<'a> Projection<'a> {
    /// Leaves the columns that the relations need in their place.
    fn take_lookups(&mut self) -> Vec<Lookup<'a>> {
        let lookups = std::mem::take(&mut self.lookups);
        self.columns.extend(lookups.iter().flat_map(|lookup| lookup.relation.columns.iter().cloned()));
        lookups
    }
}

impl Lookup<'_> {
    fn rows_for(&self, parents: usize) -> usize {
        if self.relation.is_list { parents.saturating_mul(self.length()) } else { parents }
    }

    /// `None` if each row needs a lookup of its own: for the first rows of a list, or because the related documents do not
    /// show which key has found them.
    fn key_columns(&self, parent: &Source) -> Option<KeyColumns> {
        if self.prefix.is_some() || self.relation.is_list && !matches!(self.cut, Cut::Whole) {
            return None;
        }

        let target = self.projection.source;
        let index = target.indexes.iter().find(|index| index.name == self.relation.index)?;
        let (own, related) = (&self.relation.columns, &index.columns);
        if own.len() != related.len() {
            return None;
        }
        for (own, related) in own.iter().zip(related) {
            if stored_form(parent.column(own)?)? != stored_form(target.column(related)?)? {
                return None;
            }
        }
        Some(KeyColumns { own: own.clone(), related: related.clone() })
    }
}

/// The kinds of columns in which equal keys are stored as equal values.
#[derive(PartialEq)]
enum StoredForm {
    Undeclared,
    Integer,
    Text,
    Uuid,
}

fn stored_form(field: &ExposedField) -> Option<StoredForm> {
    match field.column_type.scalar {
        _ if !field.is_declared => Some(StoredForm::Undeclared),
        _ if field.column_type.is_array => None,
        S::SmallInt | S::Integer | S::BigInt => Some(StoredForm::Integer),
        S::Text | S::VarChar(_) => Some(StoredForm::Text),
        S::Uuid => Some(StoredForm::Uuid),
        _ => None,
    }
}

impl Joins {
    /// The fetched rows of a batch.
    pub(crate) fn rows(&self, batch: &Datum, budget: &dyn TreeBudget) -> Result<Vec<Datum>> {
        let parts = items(batch);
        let Some((documents, relations)) = parts.split_first() else { return Ok(Vec::new()) };
        self.join(items(documents), relations, budget)
    }

    fn join(
        &self,
        documents: Vec<Datum>,
        relations: &[Datum],
        budget: &dyn TreeBudget,
    ) -> Result<Vec<Datum>> {
        budget.take(documents.len() * ROW_BYTES * (1 + self.0.len()))?;
        if self.0.is_empty() {
            return Ok(documents);
        }

        let mut values = Vec::new();
        for (join, batch) in self.0.iter().zip(relations) {
            values.push(join.values(&documents, batch, budget)?.into_iter());
        }
        let row =
            |document| Datum::array([document].into_iter().chain(values.iter_mut().flat_map(Iterator::next)));
        Ok(documents.into_iter().map(row).collect())
    }
}

impl Join {
    /// The value of the relation for each of `parents`.
    fn values(&self, parents: &[Datum], batch: &Datum, budget: &dyn TreeBudget) -> Result<Vec<Datum>> {
        let parts = items(batch);
        let Some((found, relations)) = parts.split_first() else { return Ok(Vec::new()) };
        let found = items(found);

        let Some(keys) = &self.keys else {
            let lists: Vec<_> = found.iter().map(items).collect();
            let mut rows = self.nested.join(lists.concat(), relations, budget)?.into_iter();
            return Ok(lists
                .iter()
                .map(|list| self.value(rows.by_ref().take(list.len()).collect()))
                .collect());
        };

        let found_keys: Vec<_> = found.iter().map(|document| key(document, &keys.related)).collect();
        let mut lists: HashMap<_, Vec<_>> = HashMap::new();
        for (key, row) in found_keys.into_iter().zip(self.nested.join(found, relations, budget)?) {
            lists.entry(key).or_default().push(row);
        }

        // Rows with the same key share their value.
        let values: HashMap<_, _> = lists.into_iter().map(|(key, rows)| (key, self.value(rows))).collect();
        let none = self.value(Vec::new());
        Ok(parents
            .iter()
            .map(|parent| values.get(&key(parent, &keys.own)).unwrap_or(&none).clone())
            .collect())
    }

    fn value(&self, rows: Vec<Datum>) -> Datum {
        if self.is_list { rows.into() } else { rows.into_iter().next().unwrap_or(Datum::Null) }
    }
}

fn key(document: &Datum, columns: &[Text]) -> Datum {
    compound(columns.iter().map(|column| document.get(column).unwrap_or(Datum::Null)).collect())
}
