//! The terms that fetch the selected columns and relations of rows.
//!
//! A fetched row is its document. If relations are selected, it is an array of the document and their values, so that
//! no alias can collide with a column.

use std::collections::BTreeSet;

use photondb_catalog::graphql::ExposedRelation;
use photondb_datum::{Datum, DatumRef, Text};
use photondb_reql::{TermId, TermType as T};

use crate::condition::{Condition, filter};
use crate::limits::{FIRST_MAX, ROWS_MAX};
use crate::order::Order;
use crate::row_limit::{self, Extent, Rows};
use crate::scalars::is_indexable;
use crate::source::{PAGES_SUFFIX, Source};
use crate::tree::{Tree, Variable};

/// The types of ReQL that can be looked up, also as the elements of an array.
pub(crate) const KEY_TYPES: [&str; 5] = ["NUMBER", "STRING", "BOOL", "PTYPE<TIME>", "PTYPE<BINARY>"];

/// What is needed of each row of a table.
pub(crate) struct Projection<'a> {
    pub(crate) source: &'a Source,
    pub(crate) columns: BTreeSet<Text>,
    pub(crate) needs_document: bool,
    pub(crate) lookups: Vec<Lookup<'a>>,
}

/// A selected relation.
pub(crate) struct Lookup<'a> {
    pub(crate) relation: &'a ExposedRelation,
    /// The caller's `uid`, if the index has that before the columns of the relation.
    pub(crate) prefix: Option<Datum>,
    pub(crate) conditions: Vec<Condition>,
    /// The value of `first`, if it is given.
    pub(crate) first: Option<usize>,
    pub(crate) cut: Cut,
    pub(crate) projection: Projection<'a>,
}

/// Which of the matching rows a relation fetches.
pub(crate) enum Cut {
    /// All. A list fails if they exceed the limit, because it could not show that it lacks some.
    Whole,
    /// So many, in the order of their primary keys.
    First(usize),
    /// So many, in this order.
    Sorted(usize, Order),
}

/// The document of a fetched row.
pub(crate) fn document_of(row: DatumRef<'_>) -> DatumRef<'_> {
    row.as_array().and_then(|parts| parts.get(0)).unwrap_or(row)
}

impl<'a> Projection<'a> {
    pub(crate) fn new(source: &'a Source) -> Self {
        Self { source, columns: BTreeSet::new(), needs_document: false, lookups: Vec::new() }
    }

    /// How many rows a fetched row contains with itself, if each list has the rows that `length_of` says.
    pub(crate) fn rows_with(&self, length_of: fn(&Lookup<'_>) -> usize) -> usize {
        let of_lookup = |lookup: &Lookup<'_>| {
            let length = if lookup.relation.is_list { length_of(lookup) } else { 1 };
            length.saturating_mul(lookup.projection.rows_with(length_of))
        };
        self.lookups.iter().map(of_lookup).fold(1, usize::saturating_add)
    }

    /// Whether a single document can lead to many lookups.
    pub(crate) fn has_relations_in_lists(&self) -> bool {
        self.lookups.iter().any(|Lookup { relation, projection, .. }| {
            relation.is_list && !projection.lookups.is_empty() || projection.has_relations_in_lists()
        })
    }

    fn pluck(&self, tree: &Tree, input: TermId) -> TermId {
        if self.needs_document {
            return input;
        }
        tree.term(
            T::Pluck,
            [input].into_iter().chain(self.columns.iter().map(|name| tree.value(name.clone()))),
        )
    }

    pub(crate) fn row(&self, tree: &Tree, row: Variable) -> TermId {
        let document = self.pluck(tree, tree.variable(row));
        if self.lookups.is_empty() {
            return document;
        }
        let lookups =
            self.lookups.iter().map(|lookup| (lookup.term(tree, self.source, row), Some(lookup.rows())));
        row_limit::array_of(tree, [(document, None)].into_iter().chain(lookups).collect())
    }

    /// Fetches a document that may be null.
    pub(crate) fn optional(&self, tree: &Tree, document: TermId) -> TermId {
        tree.bind(document, |row| {
            tree.term(T::Branch, [tree.variable(row), self.row(tree, row), tree.null()])
        })
    }

    /// Fetches each document of a sequence.
    pub(crate) fn stream(&self, tree: &Tree, rows: TermId) -> TermId {
        if self.lookups.is_empty() {
            self.pluck(tree, rows)
        } else {
            tree.each(T::Map, rows, |row| self.row(tree, row))
        }
    }

    /// The same as an array. If up to `length` documents can have too many rows, the query counts them as it goes.
    pub(crate) fn array(&self, tree: &Tree, rows: TermId, length: usize) -> TermId {
        if row_limit::rows_max((Extent::List(length), self)) > ROWS_MAX {
            return row_limit::fetch_all(tree, rows, self);
        }
        tree.term(T::CoerceTo, [self.stream(tree, rows), tree.value("array")])
    }
}

impl Lookup<'_> {
    /// The most rows that it has as a list.
    pub(crate) fn length(&self) -> usize {
        match self.cut {
            Cut::Whole => FIRST_MAX,
            Cut::First(length) | Cut::Sorted(length, _) => length,
        }
    }

    pub(crate) fn rows(&self) -> Rows<'_> {
        let extent = if self.relation.is_list { Extent::List(self.length()) } else { Extent::Row };
        (extent, &self.projection)
    }

    /// Fetches the rows of a list. The entries of one value in an index have the order of their primary keys.
    fn list(&self, tree: &Tree, matches: TermId) -> TermId {
        let fetch = |rows, length| {
            self.projection.array(tree, tree.term(T::Limit, [rows, tree.number(length)]), length)
        };
        match &self.cut {
            Cut::First(length) => fetch(matches, *length),
            Cut::Sorted(length, order) => fetch(order.sort(tree, self.projection.source, matches), *length),
            Cut::Whole => tree.bind(fetch(matches, FIRST_MAX + 1), |rows| {
                let count = tree.term(T::Count, [tree.variable(rows)]);
                let is_cut = tree.term(T::Gt, [count, tree.number(FIRST_MAX)]);
                tree.term(T::Branch, [is_cut, self.too_long(tree), tree.variable(rows)])
            }),
        }
    }

    /// The error for a whole list that has too many rows.
    pub(crate) fn too_long(&self, tree: &Tree) -> TermId {
        let name = &self.relation.name;
        let message = format!(
            "`{name}` has more than {FIRST_MAX} rows. Give it `first`, or read its pages from `{name}{PAGES_SUFFIX}`."
        );
        tree.term(T::Error, [tree.value(message)])
    }

    /// What must hold for a row so that its lookup does not fail.
    pub(crate) fn guards(&self, tree: &Tree, parent: &Source, row: Variable) -> Vec<TermId> {
        self.relation.columns.iter().flat_map(|column| key_guards(tree, parent, row, column)).collect()
    }

    /// Fetches the relation of one row.
    pub(crate) fn term(&self, tree: &Tree, parent: &Source, row: Variable) -> TermId {
        let ExposedRelation { columns, index, is_list, .. } = self.relation;
        let target = self.projection.source;
        let prefix = self.prefix.iter().map(|uid| tree.value(uid.clone()));
        let arguments = [
            tree.table(target),
            tree.key(prefix.chain(columns.iter().map(|it| tree.field(row, it))).collect()),
        ];
        let matches = || {
            let rows = tree.with_options(T::GetAll, arguments, [("index", tree.value(index.clone()))]);
            filter(tree, target, rows, &self.conditions)
        };
        let found = if *is_list {
            self.list(tree, matches())
        } else if *index == target.table().primary_key && self.conditions.is_empty() {
            self.projection.optional(tree, tree.term(T::Get, arguments))
        } else {
            let only = tree.term(T::Nth, [matches(), tree.number(0)]);
            self.projection.optional(tree, tree.term(T::Default, [only, tree.null()]))
        };
        let guards = self.guards(tree, parent, row);
        if guards.is_empty() {
            return found;
        }
        tree.term(
            T::Branch,
            [tree.term(T::And, guards), found, if *is_list { tree.empty_array() } else { tree.null() }],
        )
    }
}

/// What must hold so that the lookup of a column does not fail.
fn key_guards(tree: &Tree, source: &Source, row: Variable, column: &Text) -> Vec<TermId> {
    let mut guards = Vec::from_iter((!source.is_required(column)).then(|| tree.has(row, column)));
    let is_typed = source.column(column).is_some_and(|field| field.is_declared && is_indexable(field));
    if !is_typed && !source.indexes[0].columns.contains(column) {
        let type_of = |value| tree.term(T::TypeOf, [value]);
        let is_key = |value| {
            tree.term(T::Contains, [tree.value(Datum::array(KEY_TYPES.map(Datum::from))), type_of(value)])
        };
        let is_array = tree.term(T::Eq, [type_of(tree.field(row, column)), tree.value("ARRAY")]);
        let has_other = tree
            .each(T::Contains, tree.field(row, column), |it| tree.term(T::Not, [is_key(tree.variable(it))]));
        let is_compound = tree.term(T::And, [is_array, tree.term(T::Not, [has_other])]);
        guards.push(tree.term(T::Or, [is_key(tree.field(row, column)), is_compound]));
    }
    guards
}
