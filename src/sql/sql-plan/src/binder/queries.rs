//! Whole queries: set operations, `VALUES`, and what the client gets.

use photondb_sql_value::{CastContext, Result, SqlState, Type};
use sqlparser::ast::{self, SetExpr, SetQuantifier};

use super::coercion::shared_type;
use super::scope::{Clause, NamedValue, Namespace, Scope};
use super::select_list::{Item, check_width};
use super::{Binder, BoundAction, TEXT, fail, refuse, unsupported};
use crate::expr::{Column, Expr};
use crate::plan::{Plan, SetOperator};
use crate::statement::{Action, OutputColumn};

/// A plan with the names of its columns.
pub(super) struct BoundQuery {
    pub plan: Plan,
    pub outputs: Vec<Output>,
}

#[derive(Clone)]
pub(super) struct Output {
    pub name: String,
    pub column: Column,
    pub origin: Option<(u32, i16)>,
    /// The string, `NULL` or parameter that this column is. It is text, unless a union or an insert needs another type.
    pub untyped: Option<Expr>,
}

impl Output {
    pub fn new(name: String, column: Column) -> Self {
        Self { name, column, origin: None, untyped: None }
    }
}

impl BoundQuery {
    /// Expressions that read its columns.
    pub fn values(&self) -> Vec<Expr> {
        self.outputs
            .iter()
            .map(|output| output.untyped.clone().unwrap_or_else(|| output.column.into()))
            .collect()
    }

    pub fn named_values(&self) -> Vec<NamedValue> {
        self.outputs.iter().map(|output| NamedValue::new(&output.name, output.column.into())).collect()
    }
}

impl Binder<'_> {
    /// Binds the query of a statement.
    pub(super) fn result_query(&mut self, query: &ast::Query) -> Result<BoundAction> {
        let query = self.typed_query(query)?;
        let values: Vec<Expr> =
            query.values().into_iter().map(|value| self.for_client(value)).collect::<Result<_>>()?;
        let describe = |(output, value): (Output, &Expr)| OutputColumn {
            name: output.name,
            ty: value.ty,
            origin: output.origin,
        };
        let columns = query.outputs.into_iter().zip(&values).map(describe).collect();
        Ok((Action::Query(self.project(query.plan, values)), Some(columns)))
    }

    /// Turns `regclass` and its relatives into text, because only the statement can look up their names.
    pub(super) fn for_client(&mut self, value: Expr) -> Result<Expr> {
        if value.ty.kind.is_object_name() {
            let ty = Type { is_array: value.ty.is_array, ..TEXT };
            return self.coerce(value, ty, CastContext::Explicit);
        }
        Ok(self.typed(value))
    }

    /// A plan that returns exactly these values.
    pub(super) fn project(&mut self, plan: Plan, values: Vec<Expr>) -> Plan {
        if plan.columns().into_iter().map(Expr::from).collect::<Vec<_>>() == values {
            return plan;
        }
        Plan::Project(
            Box::new(plan),
            values.into_iter().map(|value| (self.column_for(&value), value)).collect(),
        )
    }

    /// Binds a query whose columns do not take their types from its context.
    pub(super) fn typed_query(&mut self, query: &ast::Query) -> Result<BoundQuery> {
        let mut query = self.query(query)?;
        query.outputs.iter_mut().for_each(|output| output.untyped = None);
        Ok(query)
    }

    pub(super) fn query(&mut self, query: &ast::Query) -> Result<BoundQuery> {
        refuse(&[
            (self.schema.is_none(), "a subquery in this place"),
            (
                !query.locks.is_empty() && matches!(*query.body, SetExpr::SetOperation { .. }),
                "FOR UPDATE or FOR SHARE with UNION, INTERSECT or EXCEPT",
            ),
            (query.for_clause.is_some(), "FOR XML, JSON or BROWSE"),
        ])?;

        self.nested(2, |binder| {
            let (mut bound, definitions) =
                binder.with(query.with.as_ref(), |binder| binder.ordered_body(query))?;
            bound.plan = super::common_tables::define(definitions, bound.plan);
            Ok(bound)
        })
    }

    fn ordered_body(&mut self, query: &ast::Query) -> Result<BoundQuery> {
        let mut body = &*query.body;
        while let SetExpr::Query(inner) = body
            && inner.with.is_none()
            && inner.locks.is_empty()
            && !super::ordering::has_order_or_limit(inner)
        {
            body = &inner.body;
        }
        if let SetExpr::Select(select) = body {
            return self.select(select, Some(query));
        }
        refuse(&[(
            !query.locks.is_empty(),
            "FOR UPDATE or FOR SHARE outside of the parentheses of its query",
        )])?;
        let body = self.body(&query.body)?;
        if !super::ordering::has_order_or_limit(query) {
            return Ok(body);
        }
        let mut items: Vec<Item> = body.named_values().iter().map(Item::from).collect();
        let scope = Scope::new(
            Namespace::of_relation(String::new(), body.named_values()),
            Clause::Scalar("ORDER BY"),
        );
        let (ordering, _) = self.in_scope(scope, |binder| binder.ordering(&mut items, Some(query), None))?;
        self.arrange(body.plan, Vec::new(), items, ordering)
    }

    pub(super) fn body(&mut self, body: &SetExpr) -> Result<BoundQuery> {
        self.nested(1, |binder| match body {
            SetExpr::Select(select) => binder.select(select, None),
            SetExpr::Query(query) => binder.query(query),
            SetExpr::Values(values) => binder.values(values),
            SetExpr::SetOperation { left, op, set_quantifier, right } => {
                let sides = [binder.body(left)?, binder.body(right)?];
                binder.set_operation(*op, *set_quantifier, sides)
            }
            SetExpr::Table(table) => unsupported(table),
            _ => Err(photondb_sql_value::Error::unsupported("a write within a subquery")),
        })
    }

    fn values(&mut self, values: &ast::Values) -> Result<BoundQuery> {
        let width = values_width(values)?;
        let mut rows: Vec<Vec<Expr>> = values.rows.iter().map(|_| Vec::with_capacity(width)).collect();
        let mut outputs = Vec::new();
        for position in 0..width {
            let cells = self.without_columns("VALUES", |binder| {
                binder.exprs(values.rows.iter().map(|row| &row.content[position]))
            })?;
            let (cells, ty) = self.unify(cells, "VALUES")?;
            rows.iter_mut().zip(cells).for_each(|(row, cell)| row.push(cell));
            outputs.push(Output::new(format!("column{}", position + 1), self.column(ty)));
        }
        Ok(BoundQuery {
            plan: Plan::Values(outputs.iter().map(|output| output.column).collect(), rows),
            outputs,
        })
    }

    /// The types of the result of a set operation.
    pub(super) fn set_types(
        operator: ast::SetOperator,
        [left, right]: &[BoundQuery; 2],
    ) -> Result<Vec<Type>> {
        let name = operator.to_string();
        if left.outputs.len() != right.outputs.len() {
            return fail(
                SqlState::SYNTAX_ERROR,
                format!("each {name} query must have the same number of columns"),
            );
        }
        left.values()
            .iter()
            .zip(right.values())
            .map(|(left, right)| shared_type(&[left.ty, right.ty], &name))
            .collect()
    }

    /// A plan whose columns are those of a query, with other types.
    pub(super) fn converted(&mut self, query: BoundQuery, types: &[Type]) -> Result<Plan> {
        let values = query.values().into_iter().zip(types).map(|(value, ty)| self.implicitly(value, *ty));
        let values = values.collect::<Result<_>>()?;
        Ok(self.project(query.plan, values))
    }

    pub(super) fn set_operation(
        &mut self,
        operator: ast::SetOperator,
        quantifier: SetQuantifier,
        sides: [BoundQuery; 2],
    ) -> Result<BoundQuery> {
        let is_all = keeps_duplicates(quantifier)?;
        let kind = match (operator, is_all) {
            (ast::SetOperator::Union, _) => SetOperator::UnionAll,
            (ast::SetOperator::Intersect, false) => SetOperator::Intersect,
            (ast::SetOperator::Intersect, true) => SetOperator::IntersectAll,
            (_, false) => SetOperator::Except,
            (_, true) => SetOperator::ExceptAll,
        };
        let types = Self::set_types(operator, &sides)?;
        let columns: Vec<Column> = types.iter().map(|ty| self.column(*ty)).collect();
        for (output, column) in sides.iter().flat_map(|side| side.outputs.iter().zip(&columns)) {
            if let Some(kind) = self.undeclared_json(&output.column.into()) {
                self.json_fields.entry(column.id).or_insert(kind);
            }
            if self.is_undeclared_integer(&output.column.into()) {
                self.undeclared_integers.insert(column.id);
            }
        }
        let outputs = sides[0]
            .outputs
            .iter()
            .zip(&columns)
            .map(|(first, column)| Output::new(first.name.clone(), *column))
            .collect();
        let mut inputs = Vec::new();
        for side in sides {
            match self.converted(side, &types)? {
                Plan::Set(SetOperator::UnionAll, _, nested) if kind == SetOperator::UnionAll => {
                    inputs.extend(nested)
                }
                plan => inputs.push(plan),
            }
        }
        let mut plan = Plan::Set(kind, columns.clone(), inputs);
        if kind != SetOperator::UnionAll || !is_all {
            let keys =
                columns.into_iter().map(|column| self.comparable(column.into())).collect::<Result<_>>()?;
            if kind == SetOperator::UnionAll {
                plan = Plan::Distinct(Box::new(plan), keys, Vec::new());
            }
        }
        Ok(BoundQuery { plan, outputs })
    }
}

pub(super) fn keeps_duplicates(quantifier: SetQuantifier) -> Result<bool> {
    match quantifier {
        SetQuantifier::All => Ok(true),
        SetQuantifier::None | SetQuantifier::Distinct => Ok(false),
        other => unsupported(&other),
    }
}

pub(super) fn values_width(values: &ast::Values) -> Result<usize> {
    let width = values.rows.first().map_or(0, |row| row.content.len());
    if values.rows.iter().any(|row| row.content.len() != width) {
        return fail(SqlState::SYNTAX_ERROR, "VALUES lists must all be the same length");
    }
    check_width(width).map(|()| width)
}
