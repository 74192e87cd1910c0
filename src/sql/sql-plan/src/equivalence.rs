//! Recognizes an expression that a statement repeats, such as in the select list and in `GROUP BY`.

use std::collections::HashMap;
use std::mem::discriminant;

use crate::expr::{Column, ColumnId, Expr, ExprKind};
use crate::plan::Plan;

impl Expr {
    /// Whether two expressions are equal apart from the ids of the columns that their subqueries define.
    pub(crate) fn is_equivalent(&self, other: &Self) -> bool {
        if self.ty != other.ty || discriminant(&self.kind) != discriminant(&other.kind) {
            return false;
        }
        let has_subquery = |expr: &Self| expr.contains(&|part| matches!(part.kind, ExprKind::Subquery(..)));
        self == other || has_subquery(self) && has_subquery(other) && renumbered(self) == renumbered(other)
    }
}

/// A copy in which the columns of subqueries count down from the highest id.
fn renumbered(expr: &Expr) -> Expr {
    let mut copy = expr.clone();
    let mut ids = HashMap::new();
    copy.rewrite(&mut |part| {
        if let ExprKind::Subquery(_, plan) = &mut part.kind {
            renumber_definitions(plan, &mut ids);
        }
    });
    copy.rewrite(&mut |part| {
        if let ExprKind::Column(id) = &mut part.kind {
            *id = *ids.get(id).unwrap_or(id);
        }
    });
    copy
}

fn renumber_definitions(plan: &mut Plan, ids: &mut HashMap<ColumnId, ColumnId>) {
    fn columns<T>(list: &mut [(Column, T)]) -> impl Iterator<Item = &mut Column> {
        list.iter_mut().map(|(column, _)| column)
    }
    plan.inputs_mut().into_iter().for_each(|input| renumber_definitions(input, ids));
    let defined: Vec<&mut Column> = match plan {
        Plan::Scan(scan) => columns(&mut scan.columns).collect(),
        Plan::Values(list, _) | Plan::Set(_, list, _) | Plan::CommonTable(_, list) => {
            list.iter_mut().collect()
        }
        Plan::Project(_, list) => columns(list).collect(),
        Plan::Aggregate(_, keys, aggregates) => columns(keys).chain(columns(aggregates)).collect(),
        Plan::Window(_, windows) => columns(windows).collect(),
        Plan::Expand(_, sets, ordinality) => {
            sets.iter_mut().flat_map(|set| &mut set.columns).chain(ordinality).collect()
        }
        _ => Vec::new(),
    };
    for column in defined {
        let next = ColumnId(u32::MAX - ids.len() as u32);
        column.id = *ids.entry(column.id).or_insert(next);
    }
}
