//! Translating the reads of tables within a function.

use std::rc::Rc;
use std::sync::atomic::Ordering;

use photondb_datum::Datum;
use photondb_plan::read::Rewrite;
use photondb_plan::{Call, Expression, Operation};
use photondb_reql::TermType as T;
use photondb_table::Types;

use super::analysis::{Analysis, Input, Presence};
use super::formula::Formula;
use super::table_facts::TableFacts;
use super::translation::{DEPTH_MAX, Scope};
use crate::evaluate;
use crate::explain::unknown_value;
use crate::sequence::Sequence;
use crate::value::{Kind, Value, integer};

/// The rows of a subquery, and what it needs in order not to fail.
struct Rows {
    row: Formula,
    needs: Vec<(Formula, Types)>,
}

impl<'a> Analysis<'a> {
    /// The value of a subquery in a filter that does not depend on the row.
    pub(super) fn evaluate_once(&mut self, expression: &Expression, scope: Scope<'_>) -> Option<Datum> {
        let is_affordable = |analysis: &Self| {
            analysis.is_always_evaluated || analysis.advance.affords(analysis.rows_read_by(expression, scope))
        };
        let value = self.independent_value(expression, scope, is_affordable)?.into_datum().ok()?;
        self.has_evaluated_subquery = true;
        Some(value)
    }

    /// The same for its rows.
    fn collect_once(&mut self, expression: &Expression, scope: Scope<'_>) -> Option<Datum> {
        let is_affordable = |analysis: &Self| {
            let cost = analysis.rows_read_by(expression, scope);
            if analysis.is_always_evaluated {
                analysis.advance.affords_instead_of_subqueries(cost)
            } else {
                analysis.advance.affords(cost)
            }
        };
        let value = self.independent_value(expression, scope, is_affordable)?;
        let rows = match self.env.explainer() {
            Some(_) => Datum::array([unknown_value()]),
            None => Datum::Array(Sequence::from_value(value).ok()?.collect(self.env).ok()?),
        };
        self.has_evaluated_subquery = true;
        Some(rows)
    }

    fn independent_value(
        &mut self,
        expression: &Expression,
        scope: Scope<'_>,
        is_affordable: impl FnOnce(&Self) -> bool,
    ) -> Option<Value> {
        let is_allowed =
            self.may_evaluate_subqueries && self.env.allows(Rewrite::Joins) && self.env.is_repeatable();
        if !is_allowed || scope.varies(expression) {
            return None;
        }
        if !is_affordable(self) {
            self.env.query().ok()?.planner().has_left_subquery.store(true, Ordering::Relaxed);
            return None;
        }

        let value = evaluate::value(self.env, expression, scope.frame()).ok();
        // Otherwise, each part of a subquery that fails would be evaluated again.
        self.may_evaluate_subqueries = value.is_some();
        value
    }

    /// About how many documents a subquery reads, if it reads its selections to their end.
    fn rows_read_by(&self, expression: &Expression, scope: Scope<'_>) -> u64 {
        let Operation::Call(call) = &expression.operation else { return 0 };
        if expression.determinism.allows_folding() || call.term == T::Get || scope.depth > DEPTH_MAX {
            return 0;
        }
        if !is_plain_selection(expression) {
            return call.arguments.iter().map(|argument| self.rows_read_by(argument, scope.deeper())).sum();
        }

        let rows = evaluate::value(self.env, expression, scope.frame()).and_then(Sequence::from_value);
        let analysis = rows.ok().and_then(|rows| Analysis::of(self.env, &rows));
        analysis.map_or(0, |it| it.statically(|| it.fewest_rows(&it.proven_bounds())))
    }

    /// A term that reduces the rows of a table to a value.
    pub(super) fn subquery(&mut self, call: &Call, scope: Scope<'_>) -> Option<Formula> {
        let (first, rest) = call.arguments.split_first()?;
        if !call.options.is_empty() {
            return None;
        }

        let gives = match (call.term, rest) {
            (T::Get, [key]) => {
                let table = self.table(first, scope)?;
                let presence = Presence::FoundBy(self.translate(key, scope));
                return Some(self.add_input(Input::Table(table, presence)));
            }
            (T::Contains, [sought]) => {
                let values = self.collect_once(first, scope)?;
                return Some(self.translate(sought, scope).among(values));
            }
            (T::Sum, [name]) => {
                let Rows { row, mut needs } = self.rows(first, scope)?;
                let field = self.field_of(&row, self.constant(name, scope)?.as_text()?);
                needs.push((field, Types::NUMBER | Types::NULL | Types::MISSING));
                return Some(Formula::Unknown { gives: Types::NUMBERS, needs });
            }
            (T::Count, []) => Types::NUMBER,
            (T::IsEmpty, []) => Types::BOOL,
            (T::Nth, [position]) if self.is_count(position, scope) => Types::ANY,
            (T::CoerceTo, [name]) if self.constant(name, scope)?.as_str()?.eq_ignore_ascii_case("array") => {
                Types::ARRAYS
            }
            _ => return None,
        };
        Some(Formula::Unknown { gives, needs: self.rows(first, scope)?.needs })
    }

    /// A table that the principal can read.
    fn table(&self, expression: &Expression, scope: Scope<'_>) -> Option<Rc<TableFacts<'a>>> {
        if !is_name(expression) || scope.varies(expression) || self.is_static.get() {
            return None;
        }
        let Kind::Table(read) = evaluate::value(self.env, expression, scope.frame()).ok()?.kind else {
            return None;
        };
        TableFacts::new(self.env, &read).map(Rc::new)
    }

    fn rows(&mut self, expression: &Expression, scope: Scope<'_>) -> Option<Rows> {
        if let Some(table) = self.table(expression, scope) {
            return Some(Rows {
                row: self.add_input(Input::Table(table, Presence::Always)),
                needs: Vec::new(),
            });
        }

        let scope = Some(scope.deeper()).filter(|scope| scope.depth <= DEPTH_MAX)?;
        let call = self.plain_call(expression)?;
        let (first, rest) = call.arguments.split_first()?;
        if call.term == T::GetAll {
            return self.rows_of_keys(call, scope);
        }
        if !call.options.is_empty() {
            return None;
        }

        let Rows { mut row, mut needs } = self.rows(first, scope)?;
        needs.push((row.clone(), Types::OBJECT));
        match (call.term, rest) {
            (T::Filter, [Expression { operation: Operation::Function(predicate), .. }]) => {
                needs.push((self.apply_inner(predicate, &row, scope), Types::ANY));
            }
            (T::Filter, [pattern]) => needs.push((self.translate(pattern, scope), Types::VALUES)),
            (T::Map, [Expression { operation: Operation::Function(function), .. }]) => {
                row = self.apply_inner(function, &row, scope);
                needs.push((row.clone(), Types::VALUES));
            }
            (T::Bracket | T::GetField, [name]) => {
                row = self.field_of(&row, self.constant(name, scope)?.as_text()?)
            }
            (T::Pluck | T::Without, _) => {
                row = Formula::Projected(Box::new(row), self.projection(call, scope)?)
            }
            (T::OrderBy, [_, ..]) if rest.iter().all(|key| self.is_sorted_field(key, scope)) => {}
            (T::Limit | T::Skip, [count]) if self.is_count(count, scope) => {}
            _ => return None,
        }
        Some(Rows { row, needs })
    }

    fn rows_of_keys(&mut self, call: &Call, scope: Scope<'_>) -> Option<Rows> {
        let (table, keys) = call.arguments.split_first()?;
        let table = self.table(table, scope)?;
        if let Some(name) = call.option("index") {
            let name = self.constant(name, scope)?;
            table.indexes().iter().find(|index| Some(&index.name) == name.as_text())?;
        }

        let needs = keys.iter().map(|key| (self.translate(key, scope), Types::PRIMARY_KEYS)).collect();
        Some(Rows { row: self.add_input(Input::Table(table, Presence::Always)), needs })
    }

    fn is_sorted_field(&self, key: &Expression, scope: Scope<'_>) -> bool {
        // `asc` and `desc` return their argument.
        matches!(self.constant(key, scope), Some(Datum::String(_)))
    }

    fn is_count(&self, expression: &Expression, scope: Scope<'_>) -> bool {
        let count = self.constant(expression, scope).and_then(|count| integer(&count).ok());
        count.is_some_and(|count| (0..=i32::MAX.into()).contains(&count))
    }
}

/// Whether it selects documents of a table, and has no subquery.
pub(crate) fn is_plain_selection(expression: &Expression) -> bool {
    let Operation::Call(call) = &expression.operation else { return false };
    match (call.term, &call.arguments[..]) {
        (T::GetAll | T::Between | T::Filter, [rows, rest @ ..]) => {
            (call.depth as usize) < DEPTH_MAX
                && rest.iter().all(|argument| argument.determinism.allows_folding())
                && is_plain_selection(rows)
        }
        (term, _) => term == T::Table && is_name(expression),
    }
}

/// Whether it names a table or a database without reading anything.
fn is_name(expression: &Expression) -> bool {
    let Operation::Call(call) = &expression.operation else { return false };
    let mut parts = call.arguments.iter().chain(call.options.iter().map(|(_, option)| option));
    matches!(call.term, T::Table | T::Db)
        && (call.depth as usize) < DEPTH_MAX
        && parts.all(|part| part.determinism.allows_folding() || is_name(part))
}
