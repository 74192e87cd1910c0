//! Moves conditions towards the tables, and inlines common tables.

use photondb_sql_plan::{Column, CommonTableId, Expr, Join, JoinKind, Limit, Plan, SetOperator};

use super::Optimizer;
use super::analysis::{
    ColumnSet, as_column, column_set, is_lateral, is_volatile, is_volatile_plan, outer_tables, reads,
    rejects_null,
};
use super::conditions::{conjunction, split, substitute};
use crate::columnar::Layout;

impl Optimizer<'_> {
    /// Optimizes a plan whose rows are filtered by conditions, in their order.
    pub(super) fn push(&mut self, mut plan: Plan, mut conditions: Vec<Expr>) -> Plan {
        match plan {
            Plan::Filter(input, condition) => {
                return self.push(*input, split(condition).into_iter().chain(conditions).collect());
            }
            Plan::Join(join) => return self.push_into_join(*join, conditions),
            Plan::With(id, definition, body) => {
                return self.push_into_with(id, *definition, *body, conditions);
            }
            Plan::Limit(input, limit) => plan = self.limited(*input, limit),
            Plan::Lock(input, locks) => plan = Plan::Lock(Box::new(self.optimize(*input)), locks),
            Plan::Project(input, mut columns) => {
                let input = self.push(*input, move_below(&mut conditions, &columns, &ColumnSet::default()));
                plan = Plan::Project(
                    Box::new(self.join_aggregates(input, columns.iter_mut().map(|(_, expr)| expr))),
                    columns,
                );
            }
            Plan::Set(SetOperator::UnionAll, columns, inputs) => {
                let moved = move_below(&mut conditions, &[], &ColumnSet::default());
                let push = |input: Plan| {
                    let definitions = renaming(&columns, &input);
                    self.push_keeping_columns(
                        input,
                        moved.iter().filter_map(|condition| substitute(condition, &definitions)).collect(),
                    )
                };
                let inputs = inputs.into_iter().map(push).collect();
                plan = Plan::Set(SetOperator::UnionAll, columns, inputs);
            }
            Plan::Set(..) | Plan::Recursive(_) => plan
                .inputs_mut()
                .into_iter()
                .for_each(|input| *input = self.push_keeping_columns(take(input), Vec::new())),
            Plan::Scan(_) | Plan::Values(..) | Plan::CommonTable(..) => {}
            Plan::Aggregate(..)
            | Plan::Window(..)
            | Plan::Expand(..)
            | Plan::Sort(..)
            | Plan::Distinct(..) => {
                let moved = movable_conditions(&plan, &mut conditions);
                let input = plan.inputs_mut().remove(0);
                *input = self.push(take(input), moved);
            }
        }
        self.apply(plan, conditions)
    }

    /// Optimizes a plan whose columns are read by position.
    fn push_keeping_columns(&mut self, plan: Plan, conditions: Vec<Expr>) -> Plan {
        let columns = plan.columns();
        let plan = self.push(plan, conditions);
        if plan.columns() == columns {
            plan
        } else {
            Plan::Project(Box::new(plan), columns.into_iter().map(|column| (column, column.into())).collect())
        }
    }

    /// Computes columns only for the rows within a limit.
    fn limited(&mut self, input: Plan, limit: Box<Limit>) -> Plan {
        match postpone_projection(input) {
            Plan::Project(input, mut columns) if !columns.iter().any(|(_, expr)| is_volatile(expr)) => {
                let input = self.limited(*input, limit);
                Plan::Project(
                    Box::new(self.join_aggregates(input, columns.iter_mut().map(|(_, expr)| expr))),
                    columns,
                )
            }
            input => Plan::Limit(Box::new(self.optimize(input)), limit),
        }
    }

    fn push_into_with(
        &mut self,
        id: CommonTableId,
        mut definition: Plan,
        mut body: Plan,
        conditions: Vec<Expr>,
    ) -> Plan {
        let uses = outer_tables(&body).into_iter().filter(|other| *other == id).count();
        if uses == 0
            || (uses == 1 && !is_volatile_plan(&definition) && inline(&mut body, id, &mut definition))
        {
            return self.push(body, conditions);
        }
        let definition = self.push_keeping_columns(definition, Vec::new());
        let rows = self.estimate(&definition).rows;
        self.common_table_rows.insert(id, rows);
        Plan::With(id, Box::new(definition), Box::new(self.push(body, conditions)))
    }

    fn push_into_join(&mut self, mut join: Join, mut conditions: Vec<Expr>) -> Plan {
        let left_columns = column_set(&join.left);
        let right_columns = column_set(&join.right);
        if join.kind == JoinKind::Left
            && conditions.iter().any(|condition| rejects_null(condition, &right_columns))
        {
            join.kind = JoinKind::Inner;
        }
        if join.kind == JoinKind::Inner && !is_lateral(&join) {
            return self.order_joins(join, conditions);
        }
        let mut own = split(join.condition);
        let mut for_left = Vec::new();
        let mut for_right = Vec::new();
        if join.kind != JoinKind::Full {
            for_left = move_below(&mut conditions, &[], &right_columns);
            for_right = move_below(&mut own, &[], &left_columns);
        }
        let join = Join {
            kind: join.kind,
            left: self.push(join.left, for_left),
            right: self.push(join.right, for_right),
            condition: conjunction(own),
        };
        self.apply(Plan::Join(Box::new(join)), conditions)
    }
}

fn take(plan: &mut Plan) -> Plan {
    std::mem::replace(plan, Plan::Values(Vec::new(), Vec::new()))
}

/// Defines columns as those of a plan, by position.
fn renaming(columns: &[Column], plan: &Plan) -> Vec<(Column, Expr)> {
    columns.iter().copied().zip(plan.columns().into_iter().map(Expr::from)).collect()
}

/// Sorts before a projection rather than after it.
fn postpone_projection(plan: Plan) -> Plan {
    let Plan::Sort(input, mut keys) = plan else { return plan };
    let Plan::Project(input, columns) = *input else { return Plan::Sort(input, keys) };
    let Some(values) = keys.iter().map(|key| substitute(&key.expr, &columns)).collect::<Option<Vec<_>>>()
    else {
        return Plan::Sort(Box::new(Plan::Project(input, columns)), keys);
    };
    keys.iter_mut().zip(values).for_each(|(key, value)| key.expr = value);
    Plan::Project(Box::new(Plan::Sort(input, keys)), columns)
}

/// Takes the conditions that read no blocked column, in terms of the definitions of their columns.
fn move_below(conditions: &mut Vec<Expr>, definitions: &[(Column, Expr)], blocked: &ColumnSet) -> Vec<Expr> {
    let mut moved = Vec::new();
    conditions.retain(|condition| {
        is_volatile(condition)
            || reads(condition, blocked)
            || substitute(condition, definitions).map(|condition| moved.extend(split(condition))).is_none()
    });
    moved
}

/// Takes the conditions that give the same rows when they filter the only input of a node.
fn movable_conditions(plan: &Plan, conditions: &mut Vec<Expr>) -> Vec<Expr> {
    // A condition could tell equal values of other types apart, such as 1.0 and 1.00.
    let is_among = |column: &Column, keys: &[Expr]| {
        Layout::new(column.ty).is_key() && keys.iter().any(|key| as_column(key) == Some(column.id))
    };
    let mut blocked = plan.columns();
    let mut definitions = &[][..];
    match plan {
        Plan::Sort(..) => blocked.clear(),
        Plan::Expand(input, ..) => blocked = blocked.split_off(input.columns().len()),
        Plan::Distinct(_, keys, _) => blocked.retain(|column| !is_among(column, keys)),
        Plan::Window(_, windows) => {
            blocked.retain(|column| !windows.iter().all(|(_, window)| is_among(column, &window.partition)))
        }
        Plan::Aggregate(_, keys, _) if !keys.is_empty() => {
            blocked.retain(|column| {
                !Layout::new(column.ty).is_key() || keys.iter().all(|(key, _)| key != column)
            });
            definitions = keys;
        }
        _ => return Vec::new(),
    }
    move_below(conditions, definitions, &blocked.iter().map(|column| column.id).collect())
}

/// Moves a definition to its only reference, unless that is in a part of the plan that runs many times.
fn inline(plan: &mut Plan, id: CommonTableId, definition: &mut Plan) -> bool {
    match plan {
        Plan::CommonTable(other, columns) if *other == id => {
            let columns = renaming(columns, definition);
            *plan = Plan::Project(Box::new(take(definition)), columns);
            true
        }
        Plan::Recursive(union) => inline(&mut union.base, id, definition),
        Plan::Join(join) if is_lateral(join) => inline(&mut join.left, id, definition),
        _ => plan.inputs_mut().into_iter().any(|input| inline(input, id, definition)),
    }
}
