//! `WITH` before a write.

use photondb_sql_functions::Volatility;
use photondb_sql_value::Result;

use super::common_tables::{Definitions, define};
use super::{Binder, refuse};
use crate::expr::{Expr, ExprKind, SubqueryKind};
use crate::plan::Plan;
use crate::statement::{Change, InsertSource, Write};

impl Binder<'_> {
    /// Gives the tables of `WITH` to each plan of a write that reads one, because these plans run separately.
    pub(super) fn define_in_write(&mut self, write: &mut Write, definitions: &Definitions) -> Result<()> {
        let mut plans = plans_of(write);
        plans.retain(|plan| reads_common_table(plan));
        let is_repeatable = plans.len() < 2 || !definitions.iter().any(|(_, plan)| is_volatile(plan));
        refuse(&[(!is_repeatable, "a table of WITH with volatile functions in several clauses of a write")])?;
        let mut size = 0;
        definitions.iter().for_each(|(_, plan)| plan.visit_expressions(&mut |_| size += 1));
        self.count_nodes(size * plans.len())?;
        for plan in plans {
            *plan = define(definitions.clone(), std::mem::replace(plan, Plan::single_row()));
        }
        Ok(())
    }
}

pub(super) fn is_volatile(plan: &Plan) -> bool {
    let mut is_found = false;
    plan.visit_expressions(&mut |part| {
        is_found |=
            matches!(part.kind, ExprKind::Call(function, _) if function.volatility == Volatility::Volatile);
    });
    is_found
}

fn reads_common_table(plan: &Plan) -> bool {
    fn is_input(plan: &Plan) -> bool {
        matches!(plan, Plan::CommonTable(..)) || plan.inputs().into_iter().any(is_input)
    }
    let mut is_found = is_input(plan);
    plan.visit_expressions(&mut |part| {
        is_found |= matches!(&part.kind, ExprKind::Subquery(_, inner) if is_input(inner))
    });
    is_found
}

/// The plans of a write, and the outermost subqueries of its expressions.
fn plans_of(write: &mut Write) -> Vec<&mut Plan> {
    let mut plans = Vec::new();
    let mut exprs: Vec<&mut Expr> = write.returning.iter_mut().collect();
    match &mut write.change {
        Change::Delete(targets) => plans.push(&mut targets.plan),
        Change::Update(targets, assignments) => {
            plans.push(&mut targets.plan);
            exprs.extend(assignments.iter_mut().flat_map(|(_, value)| value));
        }
        Change::Insert(insert) => {
            match &mut insert.source {
                InsertSource::Query(plan) => plans.push(plan),
                InsertSource::Values(rows) => exprs.extend(rows.iter_mut().flatten().flatten()),
            }
            if let Some(clause) = &mut insert.on_conflict {
                exprs.extend(
                    clause.assignments.iter_mut().flat_map(|(_, value)| value).chain(&mut clause.condition),
                );
            }
        }
    }
    while let Some(expr) = exprs.pop() {
        match expr {
            Expr { kind: ExprKind::Subquery(kind, plan), .. } => {
                plans.push(plan);
                if let SubqueryKind::Any(_, value) = kind {
                    exprs.push(value);
                }
            }
            other => exprs.extend(other.operands_mut()),
        }
    }
    plans
}
