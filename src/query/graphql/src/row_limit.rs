//! Terms that count rows while they are fetched, for the operations that may exceed the limit.
//!
//! They pass on a *tally*: `[count, values]`.

use photondb_datum::Datum;
use photondb_reql::{TermId, TermType as T};

use crate::error::Error;
use crate::limits::ROWS_MAX;
use crate::rows::Projection;
use crate::tree::{Tree, Variable};

/// How a value contains fetched rows.
#[derive(Clone, Copy)]
pub(crate) enum Extent {
    /// It is one, or null.
    Row,
    /// It is an array of up to so many.
    List(usize),
    /// It is the result of a write: `[count, rows]`.
    Written,
}

pub(crate) type Rows<'a> = (Extent, &'a Projection<'a>);

pub(crate) fn rows_max((extent, projection): Rows<'_>) -> usize {
    let length = match extent {
        Extent::Row => 1,
        Extent::List(length) => length,
        Extent::Written => ROWS_MAX,
    };
    length.saturating_mul(projection.rows_with(|lookup| lookup.length()))
}

/// Evaluates to `value`, or fails if `count` exceeds the limit.
pub(crate) fn within_limit(tree: &Tree, count: TermId, value: TermId) -> TermId {
    let error = tree.term(T::Error, [tree.value(Error::too_many_rows().to_string())]);
    tree.term(T::Branch, [tree.term(T::Gt, [count, tree.number(ROWS_MAX)]), error, value])
}

/// An array of some values, which are evaluated in their order until they have too many rows together.
pub(crate) fn array_of(tree: &Tree, values: Vec<(TermId, Option<Rows<'_>>)>) -> TermId {
    let bounds = values.iter().filter_map(|(_, rows)| rows.map(rows_max));
    // Each value keeps the limit by itself.
    if bounds.clone().count() < 2 || bounds.fold(0, usize::saturating_add) <= ROWS_MAX {
        return tree.term(T::MakeArray, values.into_iter().map(|(value, _)| value));
    }
    let step = |tally, (value, rows)| tree.bind(tally, |tally| add(tree, tally, value, rows));
    tree.term(T::Nth, [values.into_iter().fold(empty_tally(tree), step), tree.number(1)])
}

/// The same for the fetched rows of a sequence of documents.
pub(crate) fn fetch_all(tree: &Tree, documents: TermId, projection: &Projection<'_>) -> TermId {
    let step = tree.function(|[tally, row]| {
        add(tree, tally, projection.row(tree, row), Some((Extent::Row, projection)))
    });
    tree.term(T::Nth, [tree.term(T::Fold, [documents, empty_tally(tree), step]), tree.number(1)])
}

fn empty_tally(tree: &Tree) -> TermId {
    tree.value(Datum::array([0.into(), Datum::array([])]))
}

fn add(tree: &Tree, tally: Variable, value: TermId, rows: Option<Rows<'_>>) -> TermId {
    tree.bind(value, |value| {
        let added = rows.map(|rows| count(tree, tree.variable(value), rows));
        tree.bind(tree.term(T::Add, [tree.item(tally, 0)].into_iter().chain(added)), |sum| {
            let values = tree.term(T::Append, [tree.item(tally, 1), tree.variable(value)]);
            within_limit(tree, tree.variable(sum), tree.term(T::MakeArray, [tree.variable(sum), values]))
        })
    })
}

/// The number of rows in a value, at all depths.
fn count(tree: &Tree, value: TermId, (extent, projection): Rows<'_>) -> TermId {
    let of_row = |row| {
        let related = projection
            .lookups
            .iter()
            .zip(1..)
            .map(|(lookup, slot)| count(tree, tree.item(row, slot), lookup.rows()));
        tree.term(T::Add, [tree.number(1)].into_iter().chain(related))
    };
    match extent {
        Extent::Row => {
            tree.bind(value, |row| tree.term(T::Branch, [tree.variable(row), of_row(row), tree.number(0)]))
        }
        Extent::List(_) if projection.lookups.is_empty() => tree.term(T::Count, [value]),
        Extent::List(_) => tree.each(T::Sum, value, of_row),
        Extent::Written => {
            count(tree, tree.term(T::Nth, [value, tree.number(1)]), (Extent::List(ROWS_MAX), projection))
        }
    }
}
