//! Computes the columns of subqueries after inner joins, so that they cannot fail for rows without a partner.

use photondb_sql_plan::{Column, Expr, Plan};

use super::analysis::{ColumnSet, contains, has_subquery, is_volatile, references};
use super::decorrelation::can_fail_for_a_row;

type Definitions = Vec<(Column, Expr)>;

/// Takes the columns that can fail and are not `needed` from the projections at the top of a plan. Returns them in
/// steps, each of which reads the plan and the earlier steps.
pub(super) fn postpone_columns(plan: &mut Plan, needed: &ColumnSet) -> Vec<Definitions> {
    let Plan::Project(input, columns) = plan else { return Vec::new() };
    let can_wait = |(column, expr): &(Column, Expr)| {
        !needed.contains(&column.id) && !is_volatile(expr) && !has_subquery(expr)
    };
    let needed_below =
        columns.iter().filter(|column| !can_wait(column)).flat_map(|(_, expr)| references(expr)).collect();
    let mut steps = postpone_columns(input, &needed_below);
    let missing: ColumnSet = steps.iter().flatten().map(|(column, _)| column.id).collect();
    columns.retain(|(column, _)| !missing.contains(&column.id));
    let must_wait =
        |expr: &Expr| contains(expr, can_fail_for_a_row) || !references(expr).is_disjoint(&missing);
    let step: Definitions =
        columns.extract_if(.., |column| can_wait(column) && must_wait(&column.1)).collect();
    if !step.is_empty() {
        steps.push(step);
    }
    let mut read: ColumnSet = steps.iter().flatten().flat_map(|(_, expr)| references(expr)).collect();
    for (column, _) in columns.iter() {
        read.remove(&column.id);
    }
    columns.extend(copies(input).filter(|(column, _)| read.contains(&column.id)));
    steps
}

/// Adds columns to those of a plan.
pub(super) fn with_columns(plan: Plan, definitions: Definitions) -> Plan {
    let columns = copies(&plan).chain(definitions).collect();
    Plan::Project(Box::new(plan), columns)
}

fn copies(plan: &Plan) -> impl Iterator<Item = (Column, Expr)> {
    plan.columns().into_iter().map(|column| (column, column.into()))
}
