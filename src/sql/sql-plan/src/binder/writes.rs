//! `UPDATE` and `DELETE`, and what they share with `INSERT`.

use std::sync::Arc;

use photondb_sql_value::{CastContext, Error, Kind, Result, SqlState, Type};
use sqlparser::ast::{self, AssignmentTarget, FromTable, TableFactor, UpdateTableFromKind};

use super::coercion::can_coerce;
use super::expressions::without_parentheses;
use super::hidden_columns::{DeletionFilter, is_recovery, with_rows};
use super::records::{idents, row_constructor};
use super::scope::{Clause, Namespace, Scope};
use super::tables::{Source, field_name, field_type, named_fields};
use super::target::Target;
use super::write_plans::is_volatile;
use super::{Binder, BoundAction, INT4, UNKNOWN, fail, refuse, unsupported};
use crate::expr::{Column, Expr, ExprKind, SubqueryKind};
use crate::names::{identifier, table_name};
use crate::parser::{embedded, parse_expression};
use crate::plan::{Field, Plan};
use crate::schema::{RowSet, Table, TableColumn};
use crate::statement::{Action, Assignment, Change, OutputColumn, Targets, Write};

/// A write, and the columns that it returns.
pub(super) type BoundWrite = (Write, Option<Vec<OutputColumn>>);

impl Binder<'_> {
    pub(super) fn write(
        &mut self,
        statement: &ast::Statement,
        with: Option<&ast::With>,
    ) -> Result<BoundAction> {
        self.is_write = true;
        let ((mut write, columns), definitions) = self.with(with, |binder| match statement {
            ast::Statement::Insert(insert) => binder.insert(insert),
            ast::Statement::Update(update) => binder.update(update),
            ast::Statement::Delete(delete) => binder.delete(delete),
            other => unsupported(other),
        })?;
        if !definitions.is_empty() {
            self.define_in_write(&mut write, &definitions)?;
        }
        Ok((Action::Write(Box::new(write)), columns))
    }

    fn update(&mut self, update: &ast::Update) -> Result<BoundWrite> {
        refuse(&[
            (update.limit.is_some() || !update.order_by.is_empty(), "UPDATE with ORDER BY or LIMIT"),
            (update.or.is_some(), "UPDATE OR"),
        ])?;
        let others = match &update.from {
            Some(UpdateTableFromKind::AfterSet(list) | UpdateTableFromKind::BeforeSet(list)) => &list[..],
            None => &[],
        };
        let recovers = update.assignments.iter().any(is_recovery);
        let (mut target, targets, scope) =
            self.targets(&update.table, others, update.selection.as_ref(), recovers)?;
        refuse(&[(targets.are_deleted && !recovers, "updating deleted rows without SET _deleted = false")])?;
        let written =
            update.assignments.iter().filter(|assignment| !(targets.are_deleted && is_recovery(assignment)));
        let (assignments, scope) = self.in_scope(scope, |binder| binder.assignments(&mut target, written))?;
        self.returning(
            target,
            Change::Update(targets, assignments),
            scope.namespace,
            update.returning.as_deref(),
        )
    }

    fn delete(&mut self, delete: &ast::Delete) -> Result<BoundWrite> {
        refuse(&[(delete.limit.is_some() || !delete.order_by.is_empty(), "DELETE with ORDER BY or LIMIT")])?;
        let (FromTable::WithFromKeyword(tables) | FromTable::WithoutKeyword(tables)) = &delete.from;
        let ([table], []) = (&tables[..], &delete.tables[..]) else {
            return fail(SqlState::SYNTAX_ERROR, "DELETE takes one table, after FROM");
        };
        let (target, targets, scope) = self.targets(
            table,
            delete.using.as_deref().unwrap_or_default(),
            delete.selection.as_ref(),
            false,
        )?;
        self.returning(target, Change::Delete(targets), scope.namespace, delete.returning.as_deref())
    }

    /// Binds the rows that change, and returns the scope in which expressions read them.
    fn targets(
        &mut self,
        table: &ast::TableWithJoins,
        others: &[ast::TableWithJoins],
        condition: Option<&ast::Expr>,
        recovers: bool,
    ) -> Result<(Target, Targets, Scope)> {
        let (TableFactor::Table { name, alias, args: None, sample: None, .. }, []) =
            (&table.relation, &table.joins[..])
        else {
            return fail(
                SqlState::SYNTAX_ERROR,
                "a write changes one table; name others after FROM in UPDATE, or USING in DELETE",
            );
        };
        let target = Target::new(self.written_table(name)?, alias.as_ref().map(|alias| &alias.name))?;
        self.deletion_filter = DeletionFilter::new(condition);
        let rows = if recovers { RowSet::Deleted } else { self.deletion_filter.rows_of(&target.name) };
        let scan = self.scan(&with_rows(&target.table, rows));
        refuse(&[(scan.table.rows == RowSet::All, "a write that may find both deleted and other rows")])?;
        let are_deleted = scan.table.rows == RowSet::Deleted;
        let (key, _) = scan.columns[scan.columns.len() - 1];
        let namespace = Namespace::of_relation(target.name.clone(), named_fields(&scan));
        let source = self.sources(Some(Source { plan: Plan::Scan(scan), namespace }), others)?;
        let scope = Scope::new(source.namespace, Clause::Scalar("UPDATE"));
        let (plan, scope) = self.in_scope(scope, |binder| binder.where_clause(source.plan, condition))?;
        Ok((target, Targets { plan, key, are_deleted }, scope))
    }

    pub(super) fn assignments<'a>(
        &mut self,
        target: &mut Target,
        written: impl IntoIterator<Item = &'a ast::Assignment>,
    ) -> Result<Vec<Assignment>> {
        let mut assignments: Vec<Assignment> = Vec::new();
        for assignment in written {
            let (names, values) = match &assignment.target {
                AssignmentTarget::ColumnName(name) => {
                    (std::slice::from_ref(name), vec![self.value_or_default(&assignment.value)?])
                }
                AssignmentTarget::Tuple(names) => {
                    (&names[..], self.assigned_row(&assignment.value, names.len())?)
                }
            };
            for (name, value) in names.iter().zip(values) {
                let (field, value) = self.assigned_field(target, name, value)?;
                if assignments.iter().any(|(earlier, _)| *earlier == field) {
                    refuse(&[(
                        idents(name).iter().any(embedded::is_expression),
                        "assigning to several elements of one array",
                    )])?;
                    return fail(
                        SqlState::SYNTAX_ERROR,
                        format!("multiple assignments to same column \"{}\"", table_name(name)?),
                    );
                }
                if value.is_some() {
                    target.check_not_generated(field)?;
                }
                target.adapt(field, value.as_ref().map_or(UNKNOWN, |value| value.ty));
                assignments.push((field, self.assign(target, field, value)?));
            }
        }
        Ok(assignments)
    }

    /// The field that an assignment changes, and its whole new value. The two differ in `SET array[position] = value`.
    fn assigned_field(
        &mut self,
        target: &mut Target,
        name: &ast::ObjectName,
        value: Option<Expr>,
    ) -> Result<(Field, Option<Expr>)> {
        let written = idents(name).first().map(embedded::expression).transpose()?;
        let Some(ast::Expr::CompoundFieldAccess { root, access_chain }) = &written else {
            return Ok((target.written_field(name)?, value));
        };
        let refusal = || {
            Error::unsupported("assigning to a part other than one element of an array")
                .with_hint("For JSON, use jsonb_set.")
        };
        let (
            ast::Expr::Identifier(column),
            [ast::AccessExpr::Subscript(ast::Subscript::Index { index })],
            Some(value),
        ) = (&**root, &access_chain[..], value)
        else {
            return Err(refusal());
        };
        let array = self.column_reference(&[ast::Ident::with_quote('"', &target.name), column.clone()])?;
        if !array.ty.is_array {
            return Err(refusal());
        }
        let element = self.coerce(value, array.ty.element(), CastContext::Assignment)?;
        let arguments = vec![array, self.argument(index, INT4, "a subscript")?, element];
        Ok((target.field(&identifier(column))?, Some(self.call("array_set", arguments)?)))
    }

    /// Binds the right side of `SET (a, b) = …`.
    fn assigned_row(&mut self, row: &ast::Expr, width: usize) -> Result<Vec<Option<Expr>>> {
        let mismatch = || fail(SqlState::SYNTAX_ERROR, "number of columns does not match number of values");
        let ast::Expr::Subquery(query) = without_parentheses(row) else {
            let fields = row_constructor(row).unwrap_or_else(|| vec![row]);
            return if fields.len() == width {
                fields.into_iter().map(|field| self.value_or_default(field)).collect()
            } else {
                mismatch()
            };
        };
        let mut values = Vec::new();
        for position in 0..width {
            let query = self.typed_query(query)?;
            if query.outputs.len() != width {
                return mismatch();
            }
            refuse(&[(
                is_volatile(&query.plan),
                "assigning several columns from a subquery with volatile functions",
            )])?;
            let column = query.outputs[position].column;
            let plan = self.project_one(query.plan, column.into());
            values.push(Some(Expr { kind: ExprKind::Subquery(SubqueryKind::Scalar, plan), ty: column.ty }));
        }
        Ok(values)
    }

    /// Binds a value, or `DEFAULT` as `None`.
    pub(super) fn value_or_default(&mut self, value: &ast::Expr) -> Result<Option<Expr>> {
        match without_parentheses(value) {
            ast::Expr::Identifier(word) if word.quote_style.is_none() && identifier(word) == "default" => {
                Ok(None)
            }
            _ => self.expr(value).map(Some),
        }
    }

    /// Converts a value for a field. The table applies defaults, except those that need the session.
    pub(super) fn assign(
        &mut self,
        target: &Target,
        field: Field,
        value: Option<Expr>,
    ) -> Result<Option<Expr>> {
        let value = match (value, target.column(field)) {
            (Some(value), _) => value,
            (None, Some(column @ TableColumn { has_session_default: true, .. })) => {
                let text = &column.default_in(&target.table.schema).unwrap_or_default();
                let outer_home = self.home.replace(target.table.schema.clone());
                let default =
                    self.without_columns("DEFAULT", |binder| binder.expr(&parse_expression(text)?))?;
                self.home = outer_home;
                default
            }
            (None, _) => return Ok(None),
        };
        let ty = field_type(&target.table, field);
        let context = assignment_context(&value, ty);
        if !can_coerce(value.ty, ty, context) {
            let name = field_name(&target.table, field).unwrap_or_default();
            let message = format!(
                "column \"{name}\" is of type {} but expression is of type {}",
                ty.without_modifier(),
                value.ty
            );
            return Err(Error::new(SqlState::DATATYPE_MISMATCH, message).with_hint("Cast the expression."));
        }
        self.coerce(value, ty, context).map(Some)
    }

    /// New columns for one version of the target's row, under a name.
    pub(super) fn row_version(
        &mut self,
        table: &Arc<Table>,
        name: &str,
    ) -> (Vec<(Column, Field)>, Namespace) {
        let scan = self.scan(table);
        let namespace = Namespace::of_relation(name.to_owned(), named_fields(&scan));
        (scan.columns, namespace)
    }

    /// Completes a write. In `sources`, the first relation is the target as it was.
    pub(super) fn returning(
        &mut self,
        target: Target,
        change: Change,
        mut sources: Namespace,
        list: Option<&[ast::SelectItem]>,
    ) -> Result<BoundWrite> {
        let mut write = Write { table: target.table, change, written: Vec::new(), returning: Vec::new() };
        let Some(list) = list else { return Ok((write, None)) };
        if !sources.relations.is_empty() {
            let former = sources.relations.remove(0);
            sources.columns.drain(..former.columns.len());
        }
        let (written, mut namespace) = self.row_version(&write.table, &target.name);
        namespace.append(sources)?;
        let (items, _) = self.in_scope(Scope::new(namespace, Clause::Scalar("RETURNING")), |binder| {
            binder.select_list(list)
        })?;
        let mut columns = Vec::new();
        for item in items {
            let value = self.for_client(item.expr)?;
            columns.push(OutputColumn {
                name: item.name.unwrap_or_default(),
                ty: value.ty,
                origin: self.attribute(&value),
            });
            write.returning.push(value);
        }
        write.written = used_columns(written, &write.returning);
        Ok((write, Some(columns)))
    }
}

/// How a value is converted for a column. `uuid_v7` returns text, which also suits the type `uuid`.
pub(super) fn assignment_context(value: &Expr, ty: Type) -> CastContext {
    let is_uuid = matches!(&value.kind, ExprKind::Call(function, _) if function.name == "uuid_v7");
    if is_uuid && ty.is(Kind::Uuid) { CastContext::Explicit } else { CastContext::Assignment }
}

/// Keeps the columns that some expressions read.
pub(super) fn used_columns<'a>(
    mut columns: Vec<(Column, Field)>,
    exprs: impl IntoIterator<Item = &'a Expr>,
) -> Vec<(Column, Field)> {
    let mut used = std::collections::HashSet::new();
    for expr in exprs {
        expr.visit(&mut |part| {
            used.extend(if let ExprKind::Column(id) = part.kind { Some(id) } else { None })
        });
    }
    columns.retain(|(column, _)| used.contains(&column.id));
    columns
}
