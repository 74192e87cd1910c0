//! Collects the conditions by which a query selects the rows that it will write.
//!
//! Each evaluation of `table` has its own `TableRef`, and no variable can hold a selection. So the terms between
//! the table and its write form one chain, and every row at its end has passed all conditions.

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_datum::Datum;
use photondb_plan::{Capture, Expression, FunctionTemplate, Operation, Slot};
use photondb_reql::TermType as T;
use photondb_table::Source;

use crate::evaluate::Invocation;
use crate::frame::Frame;
use crate::function::Function;
use crate::sequence::{FilterDefault, Sequence, Stage, TableRead};

/// The conditions that can be tested under the lock of a row.
#[derive(Default)]
pub(super) struct Conditions {
    /// Reads of secondary indexes.
    pub(super) sources: Vec<Source>,
    pub(super) filters: Vec<Stage>,
}

/// The conditions of a selection so far.
#[derive(Default)]
pub(crate) struct SelectionConditions(Mutex<Conditions>);

impl SelectionConditions {
    /// An empty list, if a selection of this term `table` may reach a write.
    #[inline]
    pub(crate) fn of_table(call: &Invocation<'_>) -> Option<Arc<Self>> {
        let ast = &call.env.ast;
        let mut parent = ast.parent(call.site)?;
        loop {
            match ast.term_type(parent) {
                T::Update | T::Replace | T::Delete => break,
                term if passes_selection_on(term) => parent = ast.parent(parent)?,
                _ => return None,
            }
        }

        // A transaction checks its reads when it commits.
        (call.env.transaction().is_none() && call.env.explainer().is_none()).then(Arc::default)
    }

    pub(super) fn take(&self) -> Conditions {
        std::mem::take(&mut self.0.lock())
    }
}

impl fmt::Debug for SelectionConditions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SelectionConditions")
    }
}

#[rustfmt::skip]
fn passes_selection_on(term: T) -> bool {
    matches!(
        term,
        T::GetAll | T::Between | T::BetweenDeprecated | T::GetIntersecting
            | T::Filter | T::HasFields | T::Difference | T::Intersects | T::Includes
            | T::OrderBy | T::Limit | T::Skip | T::Slice | T::Nth | T::Bracket | T::Sample | T::Min | T::Max
            | T::CoerceTo | T::Branch | T::Default | T::And | T::Or | T::Func | T::Funcall
    )
}

impl TableRead {
    /// Notes that the selected rows are in the current ranges of its index. Primary keys never change.
    #[inline]
    pub(crate) fn note_index(&self) {
        if let Some(conditions) = &self.table.conditions
            && self.index.is_some()
            && let Ok(read) = self.clone().into_operation(None)
        {
            // A read has one index, whose range only narrows.
            conditions.0.lock().sources = vec![read.source];
        }
    }
}

impl Sequence {
    /// Notes a filter of the selected rows, as far as it depends on nothing but the row.
    pub(crate) fn note_filter(&self, stage: &Stage) {
        let Some(conditions) = self.table.as_ref().and_then(|table| table.conditions.as_ref()) else {
            return;
        };
        let Stage::Filter { predicate, default } = stage else { return };
        let filters = &mut conditions.0.lock().filters;

        let default = match default {
            FilterDefault::Value(function) if !function.determinism().allows_folding() => FilterDefault::Keep,
            repeatable => repeatable.clone(),
        };
        if predicate.determinism().allows_folding() {
            filters.push(Stage::Filter { predicate: Arc::clone(predicate), default });
        } else if matches!(default, FilterDefault::Skip | FilterDefault::Fail) {
            // With another default, a row can pass although a part is false.
            let parts = repeatable_conjuncts(predicate).into_iter();
            filters.extend(parts.map(|predicate| Stage::Filter { predicate, default: default.clone() }));
        }
    }
}

/// The operands of `and` in a predicate that use neither tables nor chance, in their order.
fn repeatable_conjuncts(predicate: &Function) -> Vec<Arc<Function>> {
    let Some((template, captured)) = predicate.as_closure() else { return Vec::new() };
    let mut conjuncts = Vec::new();
    let mut waiting = vec![&template.body];
    while let Some(part) = waiting.pop() {
        if part.determinism.allows_folding() {
            conjuncts.push(Arc::new(with_body(template, captured, part)));
        } else if let Operation::Call(call) = &part.operation
            && call.term == T::And
            && !call.spliced
        {
            waiting.extend(call.arguments.iter().rev());
        }
    }
    conjuncts
}

/// A closure that evaluates a part of the body of another one.
fn with_body(template: &FunctionTemplate, captured: &[Datum], body: &Expression) -> Function {
    let captures = template.captures.iter().zip(0..=u16::MAX);
    let part = FunctionTemplate {
        ast: Arc::clone(&template.ast),
        site: body.site,
        parameters: template.parameters.clone(),
        captures: captures
            .map(|(capture, place)| Capture { slot: Slot::Capture(place), ..*capture })
            .collect(),
        body: body.clone(),
        place: None,
        accumulator_fields: Vec::new(),
    };
    Function::closure(&Arc::new(part), Frame::new(captured, &[]))
}
