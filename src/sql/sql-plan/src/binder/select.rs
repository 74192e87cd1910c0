//! One `SELECT`: puts its clauses into the order in which they are evaluated.

use std::mem;

use photondb_sql_value::{Error, Result};
use sqlparser::ast;

use super::comparisons::filter;
use super::hidden_columns::DeletionFilter;
use super::queries::BoundQuery;
use super::scope::{Clause, Scope};
use super::{Binder, refuse};
use crate::expr::{Expr, ExprKind};
use crate::plan::{Plan, RowLocking, SetCall};

impl Binder<'_> {
    /// Binds a `SELECT`, with the order and the limit of the query whose body it is.
    pub(super) fn select(&mut self, select: &ast::Select, query: Option<&ast::Query>) -> Result<BoundQuery> {
        if select.into.is_some() {
            return Err(Error::unsupported("SELECT INTO").with_hint("Use CREATE TABLE … AS SELECT."));
        }
        let has_foreign_order =
            !select.cluster_by.is_empty() || !select.distribute_by.is_empty() || !select.sort_by.is_empty();
        refuse(&[
            (select.top.is_some(), "TOP"),
            (select.qualify.is_some(), "QUALIFY"),
            (select.prewhere.is_some(), "PREWHERE"),
            (!select.lateral_views.is_empty(), "LATERAL VIEW"),
            (!select.connect_by.is_empty(), "CONNECT BY"),
            (has_foreign_order, "CLUSTER, DISTRIBUTE or SORT BY"),
        ])?;
        let outer = mem::replace(&mut self.deletion_filter, DeletionFilter::new(select.selection.as_ref()));
        let mut source = self.sources(None, &select.from)?;
        self.deletion_filter = outer;
        let locks = super::locking::row_locks(&mut source, query.map_or(&[], |query| &query.locks))?;
        let scope = Scope::new(source.namespace, Clause::Output);
        Ok(self.in_scope(scope, |binder| binder.clauses(source.plan, select, query, locks))?.0)
    }

    pub(super) fn where_clause(&mut self, plan: Plan, condition: Option<&ast::Expr>) -> Result<Plan> {
        let Some(condition) = condition else { return Ok(plan) };
        let condition =
            self.in_clause(Clause::Scalar("WHERE"), |binder| binder.condition(condition, "WHERE"))?;
        Ok(filter(plan, condition))
    }

    fn clauses(
        &mut self,
        source: Plan,
        select: &ast::Select,
        query: Option<&ast::Query>,
        locks: Vec<RowLocking>,
    ) -> Result<BoundQuery> {
        self.define_windows(&select.named_window)?;
        let mut items = self.select_list(&select.projection)?;
        let mut plan = self.where_clause(source, select.selection.as_ref())?;
        let mut having = self.in_clause(Clause::Grouped("HAVING"), |binder| {
            select.having.as_ref().map(|condition| binder.condition(condition, "HAVING")).transpose()
        })?;
        self.scope().calls.shares_volatile = true;
        let mut ordering = self.ordering(&mut items, query, select.distinct.as_ref())?;
        let groups = self.in_clause(Clause::Expanded("GROUP BY"), |binder| {
            binder.group_by(&select.group_by, &mut items)
        })?;
        let mut calls = mem::take(&mut self.scope().calls);

        let is_grouped = groups.is_written
            || having.is_some()
            || !calls.aggregates.is_empty()
            || !calls.groupings.is_empty();
        if query.is_some_and(|query| !query.locks.is_empty()) {
            refuse(&[
                (is_grouped, "FOR UPDATE or FOR SHARE with aggregates or GROUP BY"),
                (!calls.windows.is_empty(), "FOR UPDATE or FOR SHARE with window functions"),
                (
                    !matches!(select.distinct, None | Some(ast::Distinct::All)),
                    "FOR UPDATE or FOR SHARE with DISTINCT",
                ),
            ])?;
        }
        ordering.locks = locks;
        if is_grouped {
            plan = expand(plan, take_sets_of(&groups.keys, &mut calls.sets));
            let outputs = items.iter_mut().map(|item| &mut item.expr).chain(&mut having).collect();
            plan = self.group(plan, groups, &mut calls, outputs)?;
        }
        if let Some(condition) = having {
            plan = filter(plan, condition);
        }
        if !calls.windows.is_empty() {
            plan = Plan::Window(Box::new(plan), calls.windows);
        }
        self.arrange(plan, calls.sets, items, ordering)
    }
}

pub(super) fn reads_set(exprs: &[Expr], set: &SetCall) -> bool {
    let is_column = |part: &Expr| set.columns.iter().any(|column| part.kind == ExprKind::Column(column.id));
    exprs.iter().any(|expr| expr.contains(&is_column))
}

/// Removes the set-returning functions that some expressions need.
fn take_sets_of(exprs: &[Expr], sets: &mut Vec<SetCall>) -> Vec<SetCall> {
    let mut needed: Vec<SetCall> = Vec::new();
    for position in (0..sets.len()).rev() {
        let set = &sets[position];
        if reads_set(exprs, set) || needed.iter().any(|outer| reads_set(&outer.arguments, set)) {
            needed.insert(0, sets.remove(position));
        }
    }
    needed
}

/// Evaluates set-returning functions side by side, but each after those in its arguments.
pub(super) fn expand(mut plan: Plan, mut sets: Vec<SetCall>) -> Plan {
    while !sets.is_empty() {
        let is_ready = |set: &SetCall| !sets.iter().any(|inner| reads_set(&set.arguments, inner));
        let (ready, later) = sets.iter().cloned().partition(is_ready);
        plan = Plan::Expand(Box::new(plan), ready, None);
        sets = later;
    }
    plan
}
