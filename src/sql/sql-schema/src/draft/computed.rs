//! The parts of a table that SQL computes for each write: generated columns, the checks that ReQL cannot express, and the
//! columns that triggers name.

use std::convert::Infallible;
use std::ops::ControlFlow;

use photondb_base::TableId;
use photondb_sql_functions::Volatility;
use photondb_sql_plan::procedural::parse_condition;
use photondb_sql_plan::{
    Expr, ExprKind, Stability, Table, Trigger, ast, bind_table_expression, parse_expression,
    with_absolute_times,
};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type};

use super::{Draft, Step, column_ident, mentions, normalized, with_renamed_column};
use crate::notes::Notes;
use crate::routines::called_overload;

fn invalid(message: impl Into<String>) -> Error {
    Error::new(SqlState::INVALID_OBJECT_DEFINITION, message)
}

/// Whether an expression calls a stored function.
pub(super) fn calls_routine(expr: &Expr) -> bool {
    let mut is_found = false;
    expr.visit(&mut |part| {
        is_found |= matches!(&part.kind, ExprKind::Call(function, _) if function.is_stored_call())
    });
    is_found
}

/// Whether a trigger names a column, after `UPDATE OF` or in its condition.
fn names_column(trigger: &Trigger, column: &str) -> bool {
    let reads = |text: &String| {
        parse_condition(text).is_ok_and(|query| {
            query.names.iter().any(|name| name.path.get(1).is_some_and(|field| field == column))
        })
    };
    trigger.columns.iter().any(|name| name == column) || trigger.condition.iter().any(reads)
}

impl Draft<'_> {
    /// Binds an expression of one row, which may call stored functions.
    pub(super) fn bind(&self, expr: &ast::Expr, ty: Option<Type>) -> Result<Expr> {
        bind_table_expression(expr, &self.table, ty, self.host.schema())
    }

    /// A new expression of one row whose calls keep the functions that they find in the session.
    pub fn with_bound_calls(&self, expr: &ast::Expr) -> Result<ast::Expr> {
        crate::calls::bound_expression(self.host, &self.table, expr)
    }

    /// An expression of one row that means the same in every session, because its constant times have their offsets.
    pub fn absolute(&self, expr: &ast::Expr) -> ast::Expr {
        let absolute =
            with_absolute_times(expr, &self.table, None, self.host.schema(), self.host.environment());
        absolute.unwrap_or_else(|| expr.clone())
    }

    /// Binds an expression for the documents that the table has already. `None` for a new table.
    pub(super) fn bind_for_stored_rows(
        &self,
        expr: &ast::Expr,
        ty: Type,
        what: &str,
    ) -> Result<Option<Expr>> {
        if self.old.is_none() {
            return Ok(None);
        }
        let is_unchanged = |name: &photondb_datum::Text| {
            let ty_in = |columns: &[photondb_sql_plan::TableColumn]| {
                columns.iter().find(|column| column.name == name.as_str()).map(|column| column.ty)
            };
            let is_rewritten = |step: &Step| matches!(step, Step::Compute(column, ..) | Step::Remove(column) if column == name);
            ty_in(&self.old_columns) == ty_in(&self.table.columns) && !self.steps().iter().any(is_rewritten)
        };
        if !normalized(expr).1.iter().all(is_unchanged) {
            return Err(Error::unsupported(format!(
                "{what} on a column that the same statement adds or changes"
            ))
            .with_hint("Use a statement for each."));
        }
        let stored = Table { columns: self.old_columns.clone(), ..self.table.clone() };
        bind_table_expression(expr, &stored, Some(ty), self.host.schema()).map(Some)
    }

    /// Whether an expression only depends on its row. A stored function is taken at its word.
    pub(super) fn is_immutable(&self, expr: &Expr) -> bool {
        let is_promised = |(table, position): (u128, usize)| {
            let overloads =
                self.state.table_by_id(TableId(table)).map(|holder| Notes::read(holder).functions);
            overloads.unwrap_or_default().get(position).is_some_and(|it| it.stability == Stability::Immutable)
        };
        let depends_on_zone = |from: Type, to: Type| {
            from.kind != to.kind
                && from.kind != Kind::Unknown
                && [from.kind, to.kind].contains(&Kind::Timestamptz)
        };
        let is_own_immutable = match &expr.kind {
            ExprKind::Call(function, _) if function.is_stored_call() => {
                called_overload(expr).is_some_and(is_promised)
            }
            // It is only stable for the types whose text depends on settings.
            ExprKind::Call(function, operands) if function.name == "||" => !operands.iter().any(|operand| {
                matches!(
                    operand.ty.kind,
                    Kind::Date | Kind::Timestamp | Kind::Timestamptz | Kind::Interval | Kind::Record
                ) && !operand.ty.is_array
            }),
            ExprKind::Call(function, _) => function.volatility == Volatility::Immutable,
            ExprKind::Cast(operand, _) if matches!(operand.kind, ExprKind::Literal(_)) => {
                !crate::compile::is_cast_of_now(expr)
            }
            ExprKind::Cast(operand, _) => !depends_on_zone(operand.ty, expr.ty),
            _ => true,
        };
        is_own_immutable && expr.operands().into_iter().all(|operand| self.is_immutable(operand))
    }

    /// Notes the expression of a new column. [`Draft::check_generated`] binds it, when all columns are known.
    pub(super) fn set_generated(&mut self, name: &str, expr: &ast::Expr) -> Result<()> {
        let position = self.position(name)?;
        let expr = &if self.old.is_some() {
            self.with_bound_calls(expr)?
        } else {
            self.unbound_columns.push(name.to_owned());
            expr.clone()
        };
        let text = normalized(expr).0;
        self.table.columns[position].generated = Some(text.clone());
        self.notes.column(name).generated = Some(text);

        let ty = self.table.columns[position].ty;
        if let Some(value) = self.bind_for_stored_rows(expr, ty, "a generated column")? {
            self.rewrite(Some(Step::Compute(name.into(), ty, value)));
        }
        Ok(())
    }

    /// Makes a generated column an ordinary one, which keeps its values.
    pub fn drop_generated(&mut self, name: &str) -> Result<()> {
        let position = self.position(name)?;
        if self.table.columns[position].generated.take().is_none() {
            let message = format!(
                "column \"{name}\" of relation \"{}\" is not a stored generated column",
                self.table.name
            );
            return Err(Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        self.notes.column(name).generated = None;
        Ok(())
    }

    pub(super) fn check_generated(&mut self) -> Result<()> {
        for column in self.table.columns.clone() {
            let Some(text) = &column.generated else { continue };
            let written = parse_expression(text)?;
            let mut expr = self.absolute(&written);
            if let Some(position) = self.unbound_columns.iter().position(|name| *name == column.name) {
                self.unbound_columns.swap_remove(position);
                expr = self.with_bound_calls(&expr)?;
            }
            if expr != written {
                let position = self.position(&column.name)?;
                self.table.columns[position].generated = Some(normalized(&expr).0);
                self.notes.column(&column.name).generated = Some(normalized(&expr).0);
            }
            if !self.is_immutable(&self.bind(&expr, Some(column.ty))?) {
                return Err(invalid("generation expression is not immutable"));
            }
            for input in normalized(&expr).1 {
                if self.table.columns[self.position(&input)?].generated.is_some() {
                    return Err(invalid(format!(
                        "cannot use generated column \"{input}\" in column generation expression"
                    )));
                }
                // The expression relies on its type.
                self.declare(&input)?;
            }
        }
        Ok(())
    }

    /// Has the stored rows tested against a check that only SQL can evaluate.
    pub(super) fn verify_with_sql(&mut self, name: &str, condition: &ast::Expr) -> Result<()> {
        if let Some(test) =
            self.bind_for_stored_rows(condition, Kind::Bool.into(), "a check that only SQL can evaluate")?
        {
            self.needs_copy = true;
            self.rewrite(Some(Step::Verify(name.into(), test)));
        }
        Ok(())
    }

    /// Tests the stored rows against a check that only SQL can evaluate. Writes of 0.1.5 could skip those, and no others.
    pub fn validate_constraint(&self, name: &str) -> Result<()> {
        self.existing_constraint(name)?;
        let Some(check) =
            self.notes.checks.get(name).filter(|check| check.reql == photondb_table::CHECK_OF_SQL)
        else {
            return Ok(());
        };
        let condition = parse_expression(&check.sql)?;
        let test = self.bind_for_stored_rows(&condition, Kind::Bool.into(), "VALIDATE CONSTRAINT")?;
        test.map_or(Ok(()), |test| self.verify_stored_rows(name, &test))
    }

    pub fn remove_check(&mut self, name: &str) {
        self.declarations.checks.retain(|check| check.name != *name);
        self.notes.checks.remove(name);
    }

    /// Removes the triggers and the generated columns that need a column, as `CASCADE` does.
    pub fn drop_computed_from(&mut self, column: &str) -> Result<()> {
        self.notes.triggers.retain(|trigger| !names_column(trigger, column));

        let reads =
            |note: &crate::notes::ColumnNote| note.generated.iter().any(|text| mentions(text, column));
        let generated: Vec<_> =
            self.notes.columns.iter().filter(|(_, note)| reads(note)).map(|(name, _)| name.clone()).collect();
        for name in generated {
            self.notes.triggers.retain(|trigger| !names_column(trigger, &name));
            self.drop_column(&name)?;
        }
        Ok(())
    }

    /// Fails if a generated column or a trigger needs a column that is dropped, or gets another type.
    pub(super) fn check_not_computed_from(&self, column: &str, state: SqlState) -> Result<()> {
        let reads = |(_, note): &(&String, &crate::notes::ColumnNote)| {
            note.generated.iter().any(|text| mentions(text, column))
        };
        let generated =
            self.notes.columns.iter().find(reads).map(|(name, _)| format!("generated column \"{name}\""));
        let trigger = || {
            Some(format!(
                "trigger \"{}\"",
                self.notes.triggers.iter().find(|it| names_column(it, column))?.name
            ))
        };
        generated.or_else(trigger).map_or(Ok(()), |user| {
            Err(Error::new(
                state,
                format!("cannot drop or retype column \"{column}\", because {user} uses it"),
            )
            .with_hint("Drop that first."))
        })
    }

    /// Lets generated columns and triggers follow a column to its new name.
    pub(super) fn rename_in_computed(&mut self, old: &str, new: &str) -> Result<()> {
        let of_notes = self.notes.columns.values_mut().map(|note| &mut note.generated);
        for text in
            of_notes.chain(self.table.columns.iter_mut().map(|column| &mut column.generated)).flatten()
        {
            *text = with_renamed_column(text, old, new)?;
        }

        for trigger in self.notes.triggers.iter_mut().filter(|trigger| names_column(trigger, old)) {
            trigger.columns.iter_mut().filter(|name| *name == old).for_each(|name| new.clone_into(name));
            let Some(text) = &mut trigger.condition else { continue };
            let mut expr = parse_expression(text)?;
            let ControlFlow::<Infallible>::Continue(()) = ast::visit_expressions_mut(&mut expr, |expr| {
                if let ast::Expr::CompoundIdentifier(parts) = expr
                    && let [_, field] = &mut parts[..]
                    && photondb_sql_plan::identifier(field) == old
                {
                    *field = column_ident(new);
                }
                ControlFlow::Continue(())
            });
            *text = expr.to_string();
        }
        Ok(())
    }
}
