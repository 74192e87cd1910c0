//! `GROUP BY`, with grouping sets.

use std::collections::{BTreeSet, HashSet};
use std::mem;

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::ast;

use super::expressions::without_parentheses;
use super::literals::{integer, null};
use super::ordering::referenced_item;
use super::scope::{Calls, find_column};
use super::select_list::{Item, check_width};
use super::{Binder, INT4, fail, refuse, unsupported};
use crate::expr::{Column, ColumnId, Comparison, Expr, ExprKind};
use crate::names::identifier;
use crate::plan::{AggregateCall, Join, JoinKind, Plan, SetOperator};

/// PostgreSQL has the same limit.
const SETS_MAX: usize = 4_096;

/// The positions of some keys.
type KeySet = BTreeSet<usize>;

/// The groups that a query forms.
pub(super) struct Groups {
    /// Whether the query has `GROUP BY`.
    pub is_written: bool,
    pub keys: Vec<Expr>,
    sets: Vec<KeySet>,
}

/// Replaces the keys in expressions by the columns of the groups.
struct KeyRewriter<'a> {
    groups: &'a mut Groups,
    /// The column of each key.
    columns: Vec<Column>,
    /// The columns of the rows that are grouped.
    input: HashSet<ColumnId>,
}

fn check_set_count(count: usize) -> Result<()> {
    if count > SETS_MAX {
        return fail(
            SqlState::STATEMENT_TOO_COMPLEX,
            format!("too many grouping sets present (maximum {SETS_MAX})"),
        );
    }
    Ok(())
}

fn product(left: &[KeySet], right: &[KeySet]) -> Result<Vec<KeySet>> {
    check_set_count(left.len() * right.len())?;
    Ok(left.iter().flat_map(|first| right.iter().map(move |second| first | second)).collect())
}

impl Binder<'_> {
    pub(super) fn group_by(&mut self, clause: &ast::GroupByExpr, items: &mut [Item]) -> Result<Groups> {
        let elements = match clause {
            ast::GroupByExpr::Expressions(elements, modifiers) if modifiers.is_empty() => elements,
            other => return unsupported(other),
        };
        let mut keys = Vec::new();
        let mut sets = vec![KeySet::new()];
        for element in elements {
            sets = product(&sets, &self.grouping_element(element, items, &mut keys)?)?;
        }
        refuse(&[(
            sets.len() > 1 && self.scope().has_twin_keys,
            "a repeated column of the result as a key of grouping sets",
        )])?;
        Ok(Groups { is_written: !elements.is_empty(), keys, sets })
    }

    /// The sets that one element of `GROUP BY` or of `GROUPING SETS` stands for.
    fn grouping_element(
        &mut self,
        element: &ast::Expr,
        items: &mut [Item],
        keys: &mut Vec<Expr>,
    ) -> Result<Vec<KeySet>> {
        let mut choices = vec![KeySet::new()];
        match without_parentheses(element) {
            ast::Expr::GroupingSets(lists) => {
                choices.clear();
                for list in lists {
                    match &list[..] {
                        [only] => choices
                            .extend(self.nested(1, |binder| binder.grouping_element(only, items, keys))?),
                        list => choices.push(self.key_set(list, items, keys)?),
                    }
                    check_set_count(choices.len())?;
                }
            }
            ast::Expr::Rollup(lists) => {
                check_width(lists.len())?;
                for list in lists {
                    choices.insert(0, &choices[0] | &self.key_set(list, items, keys)?);
                }
            }
            ast::Expr::Cube(lists) => {
                for list in lists {
                    choices = product(&choices, &[self.key_set(list, items, keys)?, KeySet::new()])?;
                }
            }
            key => choices[0] = self.key_set(std::slice::from_ref(key), items, keys)?,
        }
        Ok(choices)
    }

    /// Binds a list of keys, in which further parentheses mean nothing.
    fn key_set(&mut self, list: &[ast::Expr], items: &mut [Item], keys: &mut Vec<Expr>) -> Result<KeySet> {
        let mut set = KeySet::new();
        for key in list {
            if let ast::Expr::Tuple(inner) = without_parentheses(key) {
                set.extend(self.nested(1, |binder| binder.key_set(inner, items, keys))?);
            } else {
                set.insert(self.group_key(key, items, keys)?);
            }
        }
        Ok(set)
    }

    /// Binds a key and returns its position. Unlike in `ORDER BY`, columns of the input precede those of the result.
    fn group_key(&mut self, key: &ast::Expr, items: &mut [Item], keys: &mut Vec<Expr>) -> Result<usize> {
        let is_input = match super::variables::bare_name(key) {
            Some(name) => {
                let name = identifier(name);
                let is_input = find_column(&self.scope().namespace.columns, &name)?.is_some();
                if !is_input {
                    self.assume_absent(&name, self.scopes.len() - 1)?;
                }
                is_input
            }
            None => false,
        };
        let expr = match if is_input { None } else { referenced_item(items, key, "GROUP BY")? } {
            Some(position) => {
                items[position].expr = self.typed(items[position].expr.clone());
                let expr = &items[position].expr;
                self.scope().has_twin_keys |=
                    can_be_key(expr) && items[..position].iter().any(|item| item.expr == *expr);
                self.copy_of(expr)?
            }
            None => self.expr(key)?,
        };
        let calls = &self.scope().calls;
        let reads = |column: &Column| expr.contains(&|part| part.kind == ExprKind::Column(column.id));
        if calls.is_aggregated(&expr) {
            return fail(SqlState::GROUPING_ERROR, "aggregate functions are not allowed in GROUP BY");
        }
        if calls.windows.iter().any(|(column, _)| reads(column)) {
            return fail(SqlState::WINDOWING_ERROR, "window functions are not allowed in GROUP BY");
        }
        if let Some(position) = keys.iter().position(|known| known.is_equivalent(&expr)) {
            return Ok(position);
        }
        keys.push(self.comparable(expr)?);
        check_width(keys.len()).map(|()| keys.len() - 1)
    }

    /// Groups rows, and makes the expressions that are evaluated afterwards read the groups.
    pub(super) fn group(
        &mut self,
        input: Plan,
        mut groups: Groups,
        calls: &mut Calls,
        outputs: Vec<&mut Expr>,
    ) -> Result<Plan> {
        let mut rewriter = KeyRewriter {
            columns: groups.keys.iter().map(|key| self.column_for(key)).collect(),
            groups: &mut groups,
            input: input.columns().iter().map(|column| column.id).collect(),
        };
        let set_arguments = calls.sets.iter_mut().flat_map(|set| &mut set.arguments);
        let window_inputs = calls.windows.iter_mut().flat_map(|(_, window)| {
            let order = window.order.iter_mut().map(|key| &mut key.expr);
            window
                .call
                .arguments
                .iter_mut()
                .chain(&mut window.call.filter)
                .chain(&mut window.partition)
                .chain(order)
        });
        for expr in
            outputs.into_iter().chain(set_arguments.chain(window_inputs).filter(|input| can_be_key(input)))
        {
            rewriter.rewrite(self, expr)?;
        }
        let columns = rewriter.columns;
        let aggregates = mem::take(&mut calls.aggregates);
        if groups.sets.len() == 1 && calls.groupings.is_empty() {
            return Ok(Plan::Aggregate(
                Box::new(input),
                columns.into_iter().zip(groups.keys).collect(),
                aggregates,
            ));
        }
        self.grouping_sets(input, groups, &columns, aggregates, &calls.groupings)
    }

    /// Pairs each row with each set, and groups by the number of the set and by the keys that it contains.
    fn grouping_sets(
        &mut self,
        input: Plan,
        groups: Groups,
        columns: &[Column],
        mut aggregates: Vec<(Column, AggregateCall)>,
        groupings: &[(Column, Vec<Expr>)],
    ) -> Result<Plan> {
        self.count_nodes(groups.sets.len() * (groups.keys.len() + groupings.len()))?;
        let number = self.column(INT4);
        let numbers =
            Plan::Values(vec![number], (0..groups.sets.len()).map(|set| vec![integer(set as i64)]).collect());
        let is_in_set = |test: &dyn Fn(&KeySet) -> bool| {
            let chosen =
                groups.sets.iter().zip(0..).filter(|(set, _)| test(set)).map(|(_, set)| integer(set));
            let chosen = Expr { kind: ExprKind::Array(chosen.collect()), ty: INT4.array() };
            Expr::predicate(ExprKind::Any(Comparison::Equal, Box::new(number.into()), Box::new(chosen)))
        };
        let mut keys = vec![(self.column(INT4), number.into())];
        for (position, (key, column)) in groups.keys.iter().zip(columns).enumerate() {
            let branch = (is_in_set(&|set| set.contains(&position)), key.clone());
            keys.push((
                *column,
                Expr { kind: ExprKind::Case(vec![branch], Box::new(null(key.ty))), ty: key.ty },
            ));
        }
        for (column, arguments) in groupings {
            keys.push((*column, grouping_bits(&groups, arguments, number)?));
        }

        // An empty set has its group even without rows. So it gets a row of nulls, which the aggregates skip.
        let (rows, is_real) = self.with_null_row(input);
        for (_, call) in &mut aggregates {
            let skipped = Box::new(Expr::boolean(false));
            let own = call
                .filter
                .take()
                .map(|filter| Expr::predicate(ExprKind::Case(vec![(is_real.into(), filter)], skipped)));
            call.filter = Some(own.unwrap_or_else(|| is_real.into()));
        }
        let condition = Expr::predicate(ExprKind::Or(vec![is_real.into(), is_in_set(&KeySet::is_empty)]));
        let pairs =
            Plan::Join(Box::new(Join { kind: JoinKind::Inner, left: rows.plan, right: numbers, condition }));
        let mut plan = Plan::Aggregate(Box::new(pairs), keys, aggregates);
        for expr in plan.expressions_mut() {
            expr.rewrite(&mut |part| {
                if let Some((_, new)) =
                    rows.columns.iter().find(|(old, _)| part.kind == ExprKind::Column(old.id))
                {
                    *part = (*new).into();
                }
            });
        }
        Ok(plan)
    }

    /// Appends a row of nulls. Also returns a column that is true in the other rows.
    fn with_null_row(&mut self, input: Plan) -> (RenamedRows, Column) {
        let columns: Vec<(Column, Column)> =
            input.columns().into_iter().map(|old| (old, self.column(old.ty))).collect();
        let is_real = self.column(super::BOOL);
        let real = columns.iter().map(|(old, _)| (*old).into()).chain([Expr::boolean(true)]).collect();
        let nulls = columns.iter().map(|(old, _)| null(old.ty)).chain([Expr::boolean(false)]).collect();
        let inputs = vec![self.project(input, real), self.project(Plan::single_row(), nulls)];
        let plan = Plan::Set(
            SetOperator::UnionAll,
            columns.iter().map(|(_, new)| *new).chain([is_real]).collect(),
            inputs,
        );
        (RenamedRows { plan, columns }, is_real)
    }
}

/// A plan, with the former and the present identities of its columns.
struct RenamedRows {
    plan: Plan,
    columns: Vec<(Column, Column)>,
}

/// The value of `GROUPING(arguments)` for the set with a number.
fn grouping_bits(groups: &Groups, arguments: &[Expr], number: Column) -> Result<Expr> {
    let positions: Option<Vec<usize>> =
        arguments.iter().map(|argument| groups.keys.iter().position(|key| key == argument)).collect();
    let Some(positions) = positions else {
        return fail(
            SqlState::GROUPING_ERROR,
            "arguments to GROUPING must be grouping expressions of the associated query level",
        );
    };
    let bits = |set: &KeySet| {
        positions.iter().fold(0, |bits, position| bits << 1 | i64::from(!set.contains(position)))
    };
    let branches =
        groups.sets.iter().zip(0..).map(|(set, number)| (integer(number), integer(bits(set)))).collect();
    Ok(Expr { kind: ExprKind::Switch(Box::new(number.into()), branches, Box::new(null(INT4))), ty: INT4 })
}

/// A literal operand keeps its value, even if an equal key is null in some grouping sets.
fn can_be_key(operand: &Expr) -> bool {
    !matches!(operand.kind, ExprKind::Literal(_))
}

impl KeyRewriter<'_> {
    fn rewrite(&mut self, binder: &mut Binder<'_>, expr: &mut Expr) -> Result<()> {
        if let Some(position) = self.groups.keys.iter().position(|key| key.is_equivalent(expr)) {
            *expr = self.columns[position].into();
            return Ok(());
        }
        match &mut expr.kind {
            ExprKind::Column(id) if self.input.contains(id) => return self.add_dependent_key(binder, expr),
            ExprKind::Subquery(_, plan) => self.rewrite_subquery(binder, plan)?,
            _ => {}
        }
        expr.operands_mut()
            .into_iter()
            .filter(|operand| can_be_key(operand))
            .try_for_each(|operand| self.rewrite(binder, operand))
    }

    fn rewrite_subquery(&mut self, binder: &mut Binder<'_>, plan: &mut Plan) -> Result<()> {
        for expr in plan.expressions_mut() {
            if expr.contains(&|part| matches!(&part.kind, ExprKind::Column(id) if self.input.contains(id))) {
                self.rewrite(binder, expr)?;
            }
        }
        plan.inputs_mut().into_iter().try_for_each(|input| self.rewrite_subquery(binder, input))
    }

    /// Accepts a column that is no key if the primary key of its table is.
    fn add_dependent_key(&mut self, binder: &mut Binder<'_>, expr: &mut Expr) -> Result<()> {
        let is_key = |id| {
            let position = self.groups.keys.iter().position(|key| key.kind == ExprKind::Column(id));
            position.is_some_and(|position| self.groups.sets.iter().all(|set| set.contains(&position)))
        };
        let is_dependent = binder.scan_of(expr).is_some_and(|(scan, _)| {
            let primary =
                scan.table.indexes.iter().find(|index| index.is_primary && !index.columns.is_empty());
            primary.is_some_and(|primary| primary.columns.iter().all(|position| is_key(scan.id(*position))))
        });
        if !is_dependent {
            return Err(ungrouped(binder, expr));
        }
        let column = binder.column_for(expr);
        for set in &mut self.groups.sets {
            set.insert(self.columns.len());
        }
        self.columns.push(column);
        self.groups.keys.push(mem::replace(expr, column.into()));
        Ok(())
    }
}

fn ungrouped(binder: &mut Binder<'_>, expr: &Expr) -> Error {
    let name = binder.scope().namespace.relations.iter().find_map(|relation| {
        let column = relation.columns.iter().find(|column| column.expr == *expr)?;
        Some(format!("{}.{}", relation.name, column.name))
    });
    let name = name.unwrap_or_else(|| "*".to_owned());
    Error::new(
        SqlState::GROUPING_ERROR,
        format!("column \"{name}\" must appear in the GROUP BY clause or be used in an aggregate function"),
    )
}
