//! The tables of `WITH`.

use std::collections::HashSet;
use std::convert::Infallible;
use std::ops::ControlFlow;

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::ast::{self, SetExpr, Visit, Visitor};

use super::ordering::has_order_or_limit;
use super::queries::{BoundQuery, Output, keeps_duplicates};
use super::tables::column_aliases;
use super::{Binder, fail, refuse};
use crate::names::{TableName, identifier, table_name};
use crate::plan::{CommonTableId, JoinKind, Limit, Plan, Recursive};

/// A table of an enclosing `WITH`.
pub(super) struct CommonTable {
    name: String,
    id: CommonTableId,
    /// Absent while the first rows of a recursion are bound.
    outputs: Option<Vec<Output>>,
    references: usize,
}

/// The plans of the tables that are used, in their order.
pub(super) type Definitions = Vec<(CommonTableId, Plan)>;

pub(super) fn define(definitions: Definitions, body: Plan) -> Plan {
    definitions.into_iter().rfold(body, |body, (id, plan)| Plan::With(id, Box::new(plan), Box::new(body)))
}

impl Binder<'_> {
    /// Binds something that can read the tables of a `WITH`.
    pub(super) fn with<T>(
        &mut self,
        with: Option<&ast::With>,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(T, Definitions)> {
        let Some(with) = with else { return Ok((bind(self)?, Vec::new())) };
        self.nested(with.cte_tables.len(), |binder| {
            let start = binder.common_tables.len();
            let mut plans = Vec::new();
            for table in in_order_of_use(with)? {
                refuse(&[(table.from.is_some(), "FROM before SELECT")])?;
                let name = identifier(&table.alias.name);
                if binder.common_tables[start..].iter().any(|earlier| earlier.name == name) {
                    return fail(
                        SqlState::DUPLICATE_ALIAS,
                        format!("WITH query name \"{name}\" specified more than once"),
                    );
                }
                let query =
                    if with.recursive { binder.recursion(table)? } else { binder.query(&table.query)? };
                binder.declare(table, Some(renamed(query.outputs, &table.alias)?));
                plans.push(match table.materialized {
                    // The optimizer moves no condition below a limit.
                    Some(ast::CteAsMaterialized::Materialized) => {
                        Plan::Limit(Box::new(query.plan), Box::new(Limit { offset: None, count: None }))
                    }
                    _ => query.plan,
                });
            }
            let result = bind(binder)?;
            let used =
                binder.common_tables.drain(start..).zip(plans).filter(|(table, _)| table.references > 0);
            Ok((result, used.map(|(table, plan)| (table.id, plan)).collect()))
        })
    }

    fn declare(&mut self, table: &ast::Cte, outputs: Option<Vec<Output>>) {
        let id = CommonTableId(self.fresh_id());
        self.common_tables.push(CommonTable {
            name: identifier(&table.alias.name),
            id,
            outputs,
            references: 0,
        });
    }

    /// Reads a table of `WITH`, if there is one with this name.
    pub(super) fn common_table(&mut self, name: &str) -> Result<Option<BoundQuery>> {
        let Some(table) = self.common_tables.iter_mut().rfind(|table| table.name == name) else {
            return self.computed_table(name);
        };
        let Some(mut outputs) = table.outputs.clone() else { return misplaced_recursion(name) };
        table.references += 1;
        let id = table.id;
        for output in &mut outputs {
            output.column = self.column_for(&output.column.into());
        }
        Ok(Some(BoundQuery {
            plan: Plan::CommonTable(id, outputs.iter().map(|output| output.column).collect()),
            outputs,
        }))
    }

    /// Binds a table of `WITH RECURSIVE`, which need not refer to itself.
    fn recursion(&mut self, table: &ast::Cte) -> Result<BoundQuery> {
        let position = self.common_tables.len();
        self.declare(table, None);
        let query = match &*table.query.body {
            SetExpr::SetOperation { left, op: ast::SetOperator::Union, set_quantifier, right }
                if !has_order_or_limit(&table.query) =>
            {
                refuse(&[(!table.query.locks.is_empty(), "FOR UPDATE or FOR SHARE in a recursive query")])?;
                let (query, definitions) = self.with(table.query.with.as_ref(), |binder| {
                    let base = binder.body(left)?;
                    binder.common_tables[position].outputs =
                        Some(renamed(base.outputs.clone(), &table.alias)?);
                    let sides = [base, binder.body(right)?];
                    match binder.common_tables[position].references {
                        0 => binder.set_operation(ast::SetOperator::Union, *set_quantifier, sides),
                        _ => binder.recursive_union(position, sides, !keeps_duplicates(*set_quantifier)?),
                    }
                })?;
                BoundQuery { plan: define(definitions, query.plan), ..query }
            }
            _ => self.query(&table.query)?,
        };
        self.common_tables.truncate(position);
        Ok(query)
    }

    fn recursive_union(
        &mut self,
        position: usize,
        mut sides: [BoundQuery; 2],
        is_distinct: bool,
    ) -> Result<BoundQuery> {
        let CommonTable { name, id, references, .. } = &self.common_tables[position];
        let id = *id;
        if *references > 1 || !reads_directly(&sides[1].plan, id) {
            return misplaced_recursion(name);
        }
        sides[0].outputs.iter_mut().for_each(|output| output.untyped = None);
        let types = Self::set_types(ast::SetOperator::Union, &sides)?;
        let [base, step] = sides;
        if let Some((output, ty)) =
            base.outputs.iter().zip(&types).find(|(output, ty)| output.column.ty != **ty)
        {
            let message = format!(
                "column \"{}\" of recursive query \"{name}\" has type {} in non-recursive term but type {ty} overall",
                output.name, output.column.ty
            );
            return fail(SqlState::DATATYPE_MISMATCH, message);
        }
        let outputs: Vec<Output> = base
            .outputs
            .into_iter()
            .map(|output| Output::new(output.name, self.column(output.column.ty)))
            .collect();
        let columns = outputs.iter().map(|output| output.column).collect();
        let union =
            Recursive { id, columns, base: base.plan, step: self.converted(step, &types)?, is_distinct };
        Ok(BoundQuery { plan: Plan::Recursive(Box::new(union)), outputs })
    }
}

/// With `RECURSIVE`, a table can read later ones, which must be bound before it.
fn in_order_of_use(with: &ast::With) -> Result<Vec<&ast::Cte>> {
    if !with.recursive || with.cte_tables.len() == 1 {
        return Ok(with.cte_tables.iter().collect());
    }
    let mut pending: Vec<_> =
        with.cte_tables.iter().map(|table| (table, FreeNames::of(&table.query))).collect();
    let mut ordered = Vec::new();
    while !pending.is_empty() {
        let names: Vec<_> = pending.iter().map(|(table, _)| identifier(&table.alias.name)).collect();
        let ready = pending
            .iter()
            .zip(&names)
            .position(|((_, read), own)| names.iter().all(|name| name == own || !read.contains(name)));
        let ready = ready.ok_or_else(|| Error::unsupported("mutual recursion between the tables of WITH"))?;
        ordered.push(pending.remove(ready).0);
    }
    Ok(ordered)
}

/// Finds the tables that a query reads and does not define.
#[derive(Default)]
struct FreeNames {
    /// The tables of each enclosing query.
    defined: Vec<HashSet<String>>,
    found: HashSet<String>,
}

impl FreeNames {
    fn of(query: &ast::Query) -> HashSet<String> {
        let mut names = Self::default();
        let ControlFlow::Continue(()) = query.visit(&mut names);
        names.found
    }
}

impl Visitor for FreeNames {
    type Break = Infallible;

    fn pre_visit_query(&mut self, query: &ast::Query) -> ControlFlow<Infallible> {
        let tables = query.with.iter().flat_map(|with| &with.cte_tables);
        self.defined.push(tables.map(|table| identifier(&table.alias.name)).collect());
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _query: &ast::Query) -> ControlFlow<Infallible> {
        self.defined.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &ast::TableFactor) -> ControlFlow<Infallible> {
        if let ast::TableFactor::Table { name, args: None, .. } = factor
            && let Ok(TableName { schema: None, name }) = table_name(name)
            && !self.defined.iter().any(|names| names.contains(&name))
        {
            self.found.insert(name);
        }
        ControlFlow::Continue(())
    }
}

fn renamed(mut outputs: Vec<Output>, alias: &ast::TableAlias) -> Result<Vec<Output>> {
    let names = column_aliases(alias, outputs.len())?;
    outputs.iter_mut().zip(names).for_each(|(output, name)| output.name = name);
    outputs.iter_mut().for_each(|output| output.untyped = None);
    Ok(outputs)
}

/// Whether a step reads the previous rows in a way that ends when there are none.
fn reads_directly(plan: &Plan, id: CommonTableId) -> bool {
    match plan {
        Plan::CommonTable(read, _) => *read == id,
        Plan::Aggregate(_, keys, _) if keys.is_empty() => false,
        Plan::Join(join) if join.kind != JoinKind::Inner => {
            join.kind == JoinKind::Left && reads_directly(&join.left, id)
        }
        _ => plan.inputs().into_iter().any(|input| reads_directly(input, id)),
    }
}

fn misplaced_recursion<T>(name: &str) -> Result<T> {
    let message = format!(
        "recursive query \"{name}\" must be a UNION without ORDER BY and LIMIT whose last part refers to it once, outside of \
         subqueries, aggregates and outer joins"
    );
    fail(SqlState::INVALID_RECURSION, message)
}
