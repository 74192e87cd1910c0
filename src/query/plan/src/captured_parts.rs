//! Marks the terms of a function that only depend on its captured variables.
//!
//! In `place.do(p => table.filter(row => row('at').intersects(r.circle(p, 100))))`, the circle is the same for all rows.
//! Each closure that is created from the function evaluates it once.

use photondb_base::stack::descend;
use photondb_reql::TermType;

use crate::expression::{Constancy, Expression, Operation, Slot};

/// Marks the largest such terms in the body of a function.
pub(crate) fn mark(body: &mut Expression, places: &mut impl Iterator<Item = u8>) {
    varies(body, places);
}

/// Marks the largest terms that use no parameter, but read tables. Returns whether the expression itself uses one.
pub(crate) fn mark_subqueries(expression: &mut Expression, places: &mut impl Iterator<Item = u8>) -> bool {
    let Operation::Call(call) = &mut expression.operation else { return varies(expression, places) };
    let call = call.as_mut();

    let mut uses_parameter = false;
    let mut subqueries = Vec::new();
    for part in call.arguments.iter_mut().chain(call.options.iter_mut().map(|(_, option)| option)) {
        let is_subquery = !part.determinism.allows_folding() && !part.grouped;
        if descend(call.depth as usize, || mark_subqueries(part, places)) {
            uses_parameter = true;
        } else if let Operation::Call(part) = &mut part.operation
            && is_subquery
            && !matches!(part.term, TermType::Db | TermType::Table | TermType::Args)
        {
            subqueries.push(part);
        }
    }
    if uses_parameter {
        subqueries
            .into_iter()
            .zip(places)
            .for_each(|(part, place)| part.constancy = Constancy::Subquery(place));
    }
    uses_parameter
}

/// Whether the value of an expression may differ between calls. If so, marks its parts for which that is not true.
fn varies(expression: &mut Expression, places: &mut impl Iterator<Item = u8>) -> bool {
    let is_parameter = |slot| matches!(slot, Slot::Parameter(_));
    let call = match &mut expression.operation {
        Operation::Constant(_) | Operation::Placeholder(_) => return false,
        Operation::Variable(slot) => return is_parameter(*slot),
        Operation::Function(inner) => return inner.captures.iter().any(|capture| is_parameter(capture.slot)),
        Operation::StrayLiteral(_) => return true,
        Operation::Call(call) => call.as_mut(),
    };
    let mut is_varying = expression.grouped || !expression.determinism.allows_folding();
    let mut unchanging = Vec::new();
    for part in call.arguments.iter_mut().chain(call.options.iter_mut().map(|(_, option)| option)) {
        if descend(call.depth as usize, || varies(part, places)) {
            is_varying = true;
        } else if let Operation::Call(part) = &mut part.operation {
            // Reading a field costs less than storing it.
            let is_field = part.depth == 1 && matches!(part.term, TermType::Bracket | TermType::GetField);
            unchanging.extend((part.constancy == Constancy::Varies && !is_field).then_some(part));
        }
    }
    if is_varying {
        unchanging
            .into_iter()
            .zip(places)
            .for_each(|(part, place)| part.constancy = Constancy::KeptByClosure(place));
    }
    is_varying
}
