//! The text of a view or of an expression in a table, which must mean the same in every session.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use photondb_sql_value::{Environment, Error, Kind, Result, Type, Value, parse_text, to_text};
use sqlparser::ast;
use sqlparser::tokenizer::Span;

use super::{Binder, deep_copy, row_expression};
use crate::schema::{Schema, Table};

/// The strings of a query that become dates and times by the clock or the zone of a session.
#[derive(Default)]
pub(super) struct SessionLiterals {
    /// All strings, by their addresses. Bound expressions have no positions, but share these strings.
    written: HashMap<*const u8, (Span, Arc<str>)>,
    times: HashMap<Span, (Arc<str>, Type)>,
}

impl SessionLiterals {
    pub fn note_written(&mut self, value: &Value, span: Span) {
        if let Value::Text(text) = value {
            self.written.insert(text.as_ptr(), (span, Arc::clone(text)));
        }
    }

    /// Notes that a literal is only converted when the query runs.
    pub fn note_deferred(&mut self, value: &Value, ty: Type) {
        if let (Value::Text(text), Kind::Date | Kind::Time | Kind::Timestamp | Kind::Timestamptz) =
            (value, ty.kind)
            && let Some((span, _)) = self.written.get(&text.as_ptr())
        {
            self.times.insert(*span, (Arc::clone(text), ty));
        }
    }

    fn visitor(&self, environment: &dyn Environment) -> impl FnMut(&mut ast::Expr) -> ControlFlow<Error> {
        move |expr| match expr {
            ast::Expr::Value(value) | ast::Expr::TypedString(ast::TypedString { value, .. }) => {
                self.respell(value, environment).map_or_else(ControlFlow::Break, ControlFlow::Continue)
            }
            _ => ControlFlow::Continue(()),
        }
    }

    fn respell(&self, literal: &mut ast::ValueWithSpan, environment: &dyn Environment) -> Result<()> {
        if let Some((text, ty)) = self.times.get(&literal.span) {
            let value = parse_text(text, *ty, environment)?;
            literal.value = ast::Value::SingleQuotedString(to_text(&value, *ty, environment)?);
        }
        // `sqlparser` would take these quotes for escaped already.
        if let ast::Value::SingleQuotedString(text) = &literal.value
            && (text.contains("''") || text.contains("\\'"))
        {
            literal.value = ast::Value::EscapedStringLiteral(text.clone());
        }
        Ok(())
    }
}

/// The text of a query in which all tables have their schemas, and literals of dates and times are absolute.
pub fn qualified_text(
    query: &ast::Query,
    schema: &dyn Schema,
    environment: &dyn Environment,
) -> Result<String> {
    let mut binder = Binder::new(Some(schema), None);
    binder.session_literals = Some(SessionLiterals::default());
    binder.query(query)?;
    let mut query = deep_copy(query);
    let ControlFlow::<std::convert::Infallible>::Continue(()) =
        ast::visit_relations_mut(&mut query, |name| {
            if let Some(last) = name.0.last().and_then(ast::ObjectNamePart::as_ident)
                && let Some((_, table)) = binder.named_tables.iter().find(|(span, _)| *span == last.span)
            {
                *name = vec![ast::Ident::with_quote('"', &table.schema), last.clone()].into();
            }
            ControlFlow::Continue(())
        });

    let ControlFlow::<std::convert::Infallible>::Continue(()) =
        ast::visit_expressions_mut(&mut query, |expr| {
            if let Some(name) = crate::custom_type_name(expr)
                && let Some(last) = name.0.last().and_then(ast::ObjectNamePart::as_ident)
                && let Some((_, database)) = binder.named_types.iter().find(|(span, _)| *span == last.span)
            {
                *name = vec![ast::Ident::with_quote('"', database), last.clone()].into();
            }
            ControlFlow::Continue(())
        });
    let literals = binder.session_literals.unwrap_or_default();
    let outcome = ast::visit_expressions_mut(&mut query, literals.visitor(environment));
    outcome.break_value().map_or_else(|| Ok(query.to_string()), Err)
}

/// An expression of one row in which literals of dates and times are absolute, as in PostgreSQL. `None` if it has none, or is invalid.
pub fn with_absolute_times(
    written: &ast::Expr,
    table: &Table,
    ty: Option<Type>,
    schema: &dyn Schema,
    environment: &dyn Environment,
) -> Option<ast::Expr> {
    // In the condition of a trigger, both versions of a column have its type.
    let mut unqualified = deep_copy(written);
    let ControlFlow::<std::convert::Infallible>::Continue(()) =
        ast::visit_expressions_mut(&mut unqualified, |expr| {
            if let ast::Expr::CompoundIdentifier(parts) = expr
                && let [row, column] = &parts[..]
                && matches!(crate::identifier(row).as_str(), "old" | "new")
            {
                *expr = ast::Expr::Identifier(column.clone());
            }
            ControlFlow::Continue(())
        });

    let mut binder = Binder::new(Some(schema), None);
    binder.session_literals = Some(SessionLiterals::default());
    row_expression(&mut binder, &unqualified, table, ty).ok()?;
    let literals = binder.session_literals.filter(|literals| !literals.times.is_empty())?;
    let mut written = deep_copy(written);
    let outcome = ast::visit_expressions_mut(&mut written, literals.visitor(environment));
    outcome.is_continue().then_some(written)
}
