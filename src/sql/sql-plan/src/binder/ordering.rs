//! The last steps of a query: `DISTINCT`, `ORDER BY`, `LIMIT` and the projection.

use std::mem;

use photondb_sql_functions::Volatility;
use photondb_sql_value::{Result, SqlState};
use sqlparser::ast::{self, LimitClause, OrderBySort};

use super::expressions::without_parentheses;
use super::literals::integer;
use super::queries::{BoundQuery, Output};
use super::select::{expand, reads_set};
use super::select_list::{Item, check_width};
use super::{Binder, INT8, UNKNOWN, fail, refuse, unsupported};
use crate::expr::{Comparison, Expr, ExprKind};
use crate::names::identifier;
use crate::plan::{
    AggregateCall, FrameBound, FrameUnit, Limit, Plan, RowLocking, SetCall, SortKey, WindowCall,
};

/// Which rows a query returns, in which order. Keys are positions among its items.
#[derive(Default)]
pub(super) struct Ordering<'a> {
    keys: Vec<(usize, &'a ast::OrderByExpr)>,
    distinct: Option<Vec<usize>>,
    offset: Option<Expr>,
    count: Option<Expr>,
    keeps_ties: bool,
    pub locks: Vec<RowLocking>,
}

impl Ordering<'_> {
    /// Whether set-returning functions run after `DISTINCT ON`. In PostgreSQL they do if there is an order, and no key needs them.
    fn postpones(&self, sets: &[SetCall], values: &[Expr]) -> bool {
        let Some(distinct) = &self.distinct else { return false };
        let mut keys = self.keys.iter().map(|(position, _)| position).chain(distinct);
        !self.keys.is_empty() && !keys.any(|position| reads_any(&values[*position], sets))
    }
}

fn reads_any(value: &Expr, sets: &[SetCall]) -> bool {
    sets.iter().any(|set| reads_set(std::slice::from_ref(value), set))
}

pub(super) fn has_order_or_limit(query: &ast::Query) -> bool {
    query.order_by.is_some() || query.limit_clause.is_some() || query.fetch.is_some()
}

pub(super) fn sort_key(expr: Expr, written: &ast::OrderByExpr) -> Result<SortKey> {
    let is_descending = match &written.options.sort {
        None | Some(OrderBySort::Asc) => false,
        Some(OrderBySort::Desc) => true,
        Some(OrderBySort::Using(operator)) => match operator.to_string().as_str() {
            "<" => false,
            ">" => true,
            _ => return unsupported(written),
        },
    };
    Ok(SortKey { expr, is_descending, nulls_first: written.options.nulls_first.unwrap_or(is_descending) })
}

/// The item that a key means by its number or its name.
pub(super) fn referenced_item(items: &[Item], key: &ast::Expr, clause: &str) -> Result<Option<usize>> {
    match without_parentheses(key) {
        _ if let Some(name) = super::variables::bare_name(key) => {
            let name = identifier(name);
            let mut matches = items.iter().enumerate().filter(|(_, item)| item.name.as_ref() == Some(&name));
            let Some((position, first)) = matches.next() else { return Ok(None) };
            if matches.any(|(_, other)| other.expr != first.expr) {
                return fail(SqlState::AMBIGUOUS_COLUMN, format!("{clause} \"{name}\" is ambiguous"));
            }
            Ok(Some(position))
        }
        ast::Expr::Value(value) if !matches!(value.value, ast::Value::Placeholder(_)) => {
            let Ok(number) = value.to_string().parse::<usize>() else {
                return fail(SqlState::SYNTAX_ERROR, format!("non-integer constant in {clause}"));
            };
            if items.get(number.wrapping_sub(1)).is_none_or(|item| item.name.is_none()) {
                return fail(
                    SqlState::INVALID_COLUMN_REFERENCE,
                    format!("{clause} position {number} is not in select list"),
                );
            }
            Ok(Some(number - 1))
        }
        _ => Ok(None),
    }
}

/// Whether evaluating an expression twice could give another result.
pub(super) fn is_volatile(expr: &Expr) -> bool {
    expr.contains(&|part| matches!(part.kind, ExprKind::Call(function, _) if function.volatility == Volatility::Volatile))
}

/// Whether evaluating an expression twice would be slow, or give another result.
fn needs_one_evaluation(expr: &Expr) -> bool {
    is_volatile(expr) || expr.contains(&|part| matches!(part.kind, ExprKind::Subquery(..)))
}

impl Binder<'_> {
    /// Binds the clauses, and adds the items that only they need.
    pub(super) fn ordering<'q>(
        &mut self,
        items: &mut Vec<Item>,
        query: Option<&'q ast::Query>,
        distinct: Option<&ast::Distinct>,
    ) -> Result<Ordering<'q>> {
        let width = items.len();
        let mut ordering = Ordering::default();
        if let Some(order) = query.and_then(|query| query.order_by.as_ref()) {
            let ast::OrderByKind::Expressions(keys) = &order.kind else { return unsupported(order) };
            for key in keys {
                let position = self.key_item(items, &key.expr, "ORDER BY")?;
                if ordering.keys.iter().all(|(earlier, _)| *earlier != position) {
                    ordering.keys.push((position, key));
                }
            }
        }
        ordering.distinct = match distinct {
            None | Some(ast::Distinct::All) => None,
            Some(ast::Distinct::Distinct) if items.len() > width => {
                return fail(
                    SqlState::INVALID_COLUMN_REFERENCE,
                    "for SELECT DISTINCT, ORDER BY expressions must appear in select list",
                );
            }
            Some(ast::Distinct::Distinct) => Some((0..width).collect()),
            Some(ast::Distinct::On(keys)) => {
                let mut keys: Vec<usize> =
                    keys.iter().map(|key| self.key_item(items, key, "DISTINCT ON")).collect::<Result<_>>()?;
                keys.sort_unstable();
                keys.dedup();
                if !ordering.keys.iter().take(keys.len()).all(|(position, _)| keys.contains(position)) {
                    let message = "SELECT DISTINCT ON expressions must match initial ORDER BY expressions";
                    return fail(SqlState::INVALID_COLUMN_REFERENCE, message);
                }
                Some(keys)
            }
        };
        if let Some(query) = query {
            self.limit(query, &mut ordering)?;
        }
        Ok(ordering)
    }

    fn key_item(&mut self, items: &mut Vec<Item>, key: &ast::Expr, clause: &str) -> Result<usize> {
        if let Some(position) = referenced_item(items, key, clause)? {
            return Ok(position);
        }
        let expr = self.expr(key)?;
        if let Some(position) = items.iter().position(|item| item.expr.is_equivalent(&expr)) {
            return Ok(position);
        }
        items.push(Item { name: None, expr });
        check_width(items.len()).map(|()| items.len() - 1)
    }

    fn limit(&mut self, query: &ast::Query, ordering: &mut Ordering<'_>) -> Result<()> {
        match &query.limit_clause {
            Some(LimitClause::LimitOffset { limit, offset, limit_by }) if limit_by.is_empty() => {
                ordering.count = limit.as_ref().map(|count| self.row_count(count, "LIMIT")).transpose()?;
                ordering.offset =
                    offset.as_ref().map(|offset| self.row_count(&offset.value, "OFFSET")).transpose()?;
            }
            Some(LimitClause::OffsetCommaLimit { offset, limit }) => {
                ordering.offset = Some(self.row_count(offset, "OFFSET")?);
                ordering.count = Some(self.row_count(limit, "LIMIT")?);
            }
            Some(other) => return unsupported(other),
            None => {}
        }
        let Some(fetch) = &query.fetch else { return Ok(()) };
        refuse(&[
            (fetch.percent, "FETCH with PERCENT"),
            (fetch.with_ties && ordering.offset.is_some(), "WITH TIES after OFFSET"),
        ])?;
        if ordering.count.is_some() {
            return fail(SqlState::SYNTAX_ERROR, "a query cannot have both LIMIT and FETCH");
        }
        if fetch.with_ties && ordering.keys.is_empty() {
            return fail(SqlState::SYNTAX_ERROR, "WITH TIES cannot be specified without ORDER BY clause");
        }
        ordering.keeps_ties = fetch.with_ties;
        ordering.count = Some(match &fetch.quantity {
            Some(count) => self.row_count(count, "LIMIT")?,
            None => self.implicitly(integer(1), INT8)?,
        });
        Ok(())
    }

    fn row_count(&mut self, count: &ast::Expr, clause: &'static str) -> Result<Expr> {
        let references = self.scope().references;
        let count = self.without_columns(clause, |binder| binder.argument(count, INT8, clause))?;
        if self.scope().references > references {
            return fail(
                SqlState::INVALID_COLUMN_REFERENCE,
                format!("argument of {clause} must not contain variables"),
            );
        }
        Ok(count)
    }

    /// Completes a query. Where possible, items are only computed for the rows that are returned.
    pub(super) fn arrange(
        &mut self,
        mut plan: Plan,
        mut sets: Vec<SetCall>,
        items: Vec<Item>,
        mut ordering: Ordering<'_>,
    ) -> Result<BoundQuery> {
        let mut outputs = Vec::with_capacity(items.len());
        let mut values = Vec::with_capacity(items.len());
        for Item { name, expr } in items {
            let untyped = (expr.ty == UNKNOWN).then(|| expr.clone());
            let value = self.typed(expr);
            outputs.extend(name.map(|name| Output {
                name,
                column: self.column_for(&value),
                origin: self.attribute(&value),
                untyped,
            }));
            values.push(value);
        }
        if !ordering.postpones(&sets, &values) {
            plan = expand(plan, mem::take(&mut sets));
        }
        if ordering.distinct.is_some()
            || ordering.keys.iter().any(|(position, _)| needs_one_evaluation(&values[*position]))
        {
            let mut kept = plan.columns();
            kept.retain(|column| {
                !sets.is_empty() || ordering.locks.iter().any(|lock| lock.key == (*column).into())
            });
            let mut computed: Vec<_> = kept.into_iter().map(|column| (column, column.into())).collect();
            for value in values.iter_mut().filter(|value| !reads_any(value, &sets)) {
                let column = self.column_for(value);
                computed.push((column, mem::replace(value, column.into())));
            }
            plan = Plan::Project(Box::new(plan), computed);
        }
        let keys = ordering
            .keys
            .iter()
            .map(|(position, written)| sort_key(self.comparable(values[*position].clone())?, written));
        let keys = keys.collect::<Result<_>>()?;
        let keys = self.rank_keys(keys)?;
        if let Some(positions) = ordering.distinct {
            let distinct: Vec<Expr> = positions
                .into_iter()
                .map(|position| self.comparable(values[position].clone()))
                .collect::<Result<_>>()?;
            let preference = keys.iter().filter(|key| !distinct.contains(&key.expr)).cloned().collect();
            plan = expand(Plan::Distinct(Box::new(plan), distinct, preference), sets);
        }
        if let Some(count) = ordering.count.take_if(|_| ordering.keeps_ties) {
            plan = self.first_with_ties(plan, keys.clone(), count)?;
        }
        if !keys.is_empty() {
            plan = Plan::Sort(Box::new(plan), keys);
        }
        if !ordering.locks.is_empty() {
            plan = Plan::Lock(Box::new(plan), ordering.locks);
        }

        // As in PostgreSQL, the rows that `OFFSET` skips have their effects.
        let mut columns: Vec<_> = outputs.iter().map(|output| output.column).zip(values).collect();
        if ordering.offset.is_some() && columns.iter().any(|(_, value)| is_volatile(value)) {
            let copies = columns.iter().map(|(column, _)| (*column, (*column).into())).collect();
            plan = Plan::Project(Box::new(plan), mem::replace(&mut columns, copies));
        }
        if ordering.offset.is_some() || ordering.count.is_some() {
            plan = Plan::Limit(
                Box::new(plan),
                Box::new(Limit { offset: ordering.offset, count: ordering.count }),
            );
        }
        Ok(BoundQuery { plan: Plan::Project(Box::new(plan), columns), outputs })
    }

    fn first_with_ties(&mut self, plan: Plan, order: Vec<SortKey>, count: Expr) -> Result<Plan> {
        let (resolution, arguments) = self.resolve("rank", Vec::new())?;
        let window = WindowCall {
            call: AggregateCall {
                function: resolution.function,
                arguments,
                is_distinct: false,
                filter: None,
                order: Vec::new(),
            },
            partition: Vec::new(),
            order,
            unit: FrameUnit::Range,
            start: FrameBound::Unbounded,
            end: FrameBound::CurrentRow,
        };
        let rank = self.column(resolution.result);
        let ranked = Plan::Window(Box::new(plan), vec![(rank, window)]);
        Ok(Plan::Filter(Box::new(ranked), self.compare(Comparison::LessOrEqual, rank.into(), count)?))
    }
}
