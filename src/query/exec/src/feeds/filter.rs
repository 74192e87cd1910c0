//! Finding what all documents have in common that the filters of a changefeed keep.
//!
//! A changed document for which a filter fails is not in the feed. So each part of a conjunction counts here, whereas an
//! index can only serve those that come before the first one that may fail.

use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use photondb_datum::{Datum, Text};
use photondb_plan::feed_filter::{Condition, DocumentField, FeedFilter, FieldBound};
use photondb_plan::{Call, Expression, Operation, Slot};
use photondb_reql::TermType as T;
use photondb_table::DatumRange;

use crate::environment::Environment;
use crate::error::Result;
use crate::function::Function;
use crate::planner::Analysis;
use crate::sequence::{FilterDefault, Stage, TableRead};

/// Terms that are nested more deeply give no conditions.
const DEPTH_MAX: usize = 32;
/// The same for fields.
const PATH_NAMES_MAX: usize = 8;

/// What is known about the documents of a read that some stages keep.
pub(crate) fn filter_of(
    env: &Arc<Environment>,
    read: &TableRead,
    stages: &[Stage],
) -> Result<Option<Arc<FeedFilter>>> {
    if stages.is_empty() || read.table.system || env.explainer().is_some() {
        return Ok(None);
    }

    let mut conditions = Vec::new();
    let mut projections = Vec::new();
    for stage in stages {
        match stage {
            Stage::Filter { predicate, default: FilterDefault::Skip } => {
                let mut found = Predicate { env, function: predicate }.conditions();
                found.retain(|condition| {
                    condition.iter().all(|bound| is_unchanged(&bound.field, &projections))
                });
                conditions.append(&mut found);
            }
            Stage::Filter { .. } | Stage::Repeat(_) | Stage::Meter(..) => {}
            Stage::Apply(_) => projections.push(stage),
            Stage::Map(_) | Stage::ConcatMap(_) | Stage::Group(_) => break,
        }
    }
    let search = Analysis::of_feed(env, read, stages).and_then(|analysis| analysis.feed_search());
    Ok(FeedFilter::new(conditions, search))
}

fn is_unchanged(field: &DocumentField, projections: &[&Stage]) -> bool {
    let name = match field {
        DocumentField::Value(path) => &path[0],
        DocumentField::Elements(name) => name,
    };
    projections.iter().all(|stage| matches!(stage, Stage::Apply(projection) if projection.keeps(name)))
}

struct Predicate<'a> {
    env: &'a Arc<Environment>,
    function: &'a Function,
}

impl Predicate<'_> {
    /// Conditions that all hold for each row for which it is true.
    fn conditions(&self) -> Vec<Condition> {
        if let Some(pattern) = self.function.constant_pattern(self.env) {
            return of_pattern(Vec::new(), pattern);
        }
        match self.function.as_closure() {
            Some((template, _)) if self.function.arity() == Some(1) => self.of_term(&template.body, 0),
            _ => Vec::new(),
        }
    }

    fn of_term(&self, term: &Expression, depth: usize) -> Vec<Condition> {
        let Some(call) = plain_call(term) else { return Vec::new() };
        let operands = call.arguments.iter().map(|operand| self.of_term(operand, depth + 1));
        match (call.term, call.arguments.as_slice()) {
            (T::And, _) if depth < DEPTH_MAX => operands.flatten().collect(),
            (T::Or, _) if depth < DEPTH_MAX => operands.reduce(either).unwrap_or_default(),
            (T::Eq | T::Lt | T::Le | T::Gt | T::Ge, operands) => operands
                .windows(2)
                .filter_map(|pair| self.of_comparison(call.term, &pair[0], &pair[1]))
                .collect(),
            // Whichever bounds its options exclude.
            (T::During, [time, start, end]) => {
                [self.of_comparison(T::Ge, time, start), self.of_comparison(T::Le, time, end)]
                    .into_iter()
                    .flatten()
                    .collect()
            }
            (T::Contains, [list, sought @ ..]) => {
                sought.iter().filter_map(|value| self.of_search(list, value)).collect()
            }
            _ => Vec::new(),
        }
    }

    fn of_comparison(&self, relation: T, left: &Expression, right: &Expression) -> Option<Condition> {
        let (path, value, is_mirrored) = match self.path(left) {
            Some(path) => (path, self.constant(right)?, false),
            None => (self.path(right)?, self.constant(left)?, true),
        };
        let range = match (relation, is_mirrored) {
            (T::Lt, false) | (T::Gt, true) => DatumRange::new(Unbounded, Excluded(value)),
            (T::Le, false) | (T::Ge, true) => DatumRange::new(Unbounded, Included(value)),
            (T::Gt, false) | (T::Lt, true) => DatumRange::new(Excluded(value), Unbounded),
            (T::Ge, false) | (T::Le, true) => DatumRange::new(Included(value), Unbounded),
            _ => DatumRange::point(value),
        };
        Some(vec![FieldBound { field: DocumentField::Value(path), range }])
    }

    /// A field is in a constant list, or a constant is in the list of a field.
    fn of_search(&self, list: &Expression, sought: &Expression) -> Option<Condition> {
        if let Some(path) = self.path(sought) {
            let Datum::Array(values) = self.constant(list)? else { return None };
            return Some(
                values.iter().map(|value| equal(DocumentField::Value(path.clone()), value)).collect(),
            );
        }

        let [name] = <[Text; 1]>::try_from(self.path(list)?).ok()?;
        Some(vec![equal(DocumentField::Elements(name), self.constant(sought)?)])
    }

    fn constant(&self, term: &Expression) -> Option<Datum> {
        self.function.constant_part(self.env, term)
    }

    /// The names that lead from the row to a field, as in `row('a')('b')`. There is at least one.
    fn path(&self, mut term: &Expression) -> Option<Vec<Text>> {
        let mut path = Vec::new();
        while path.len() < PATH_NAMES_MAX {
            let call = plain_call(term)?;
            let (T::Bracket | T::GetField, [parent, name]) = (call.term, call.arguments.as_slice()) else {
                return None;
            };
            path.insert(0, self.constant(name)?.as_text()?.clone());

            if let Operation::Variable(Slot::Parameter(0)) = parent.operation {
                return Some(path);
            }
            term = parent;
        }
        None
    }
}

fn plain_call(term: &Expression) -> Option<&Call> {
    match &term.operation {
        Operation::Call(call) if !call.spliced && !term.grouped => Some(call),
        _ => None,
    }
}

fn equal(field: DocumentField, value: Datum) -> FieldBound {
    FieldBound { field, range: DatumRange::point(value) }
}

/// The conditions for the value at a path that matches a pattern.
fn of_pattern(path: Vec<Text>, pattern: Datum) -> Vec<Condition> {
    match pattern {
        Datum::Object(fields) if !fields.is_pseudo() && path.len() < PATH_NAMES_MAX => {
            let of_field = |(name, wanted)| of_pattern([path.clone(), vec![name]].concat(), wanted);
            fields.iter().flat_map(of_field).collect()
        }
        // Other objects match without being equal.
        Datum::Object(_) if !pattern.is_time() => Vec::new(),
        _ if path.is_empty() => Vec::new(),
        value => vec![vec![equal(DocumentField::Value(path), value)]],
    }
}

/// Conditions that hold if all of one list do, or all of another. Branches tend to name their fields in the same order, so
/// those at the same position are combined.
fn either(mut first: Vec<Condition>, second: Vec<Condition>) -> Vec<Condition> {
    first.truncate(second.len());
    for (condition, alternative) in first.iter_mut().zip(second) {
        condition.extend(alternative);
    }
    first
}
