//! What a change of an enum type means for the columns and views that use it.

use std::convert::Infallible;
use std::ops::ControlFlow;
use std::sync::Arc;

use photondb_catalog::{Permission, Table};
use photondb_sql_functions::quote_literal;
use photondb_sql_plan::{ast, bind_row_expression, custom_type_name, parse_expression, table_name};
use photondb_sql_value::{Error, Kind, Result, Type};

use super::Change;
use super::consequences::described;
use crate::calls::Caller;
use crate::dependents::{dependent_views, parse_query, view_note};
use crate::draft::{Step, column_ident, mentions};
use crate::enums::{enum_note, with_oid};
use crate::lookup::RelationKind;
use crate::notes::EnumNote;

/// Gives the casts to a type another name, and returns whether there are any. Without a schema, every one matches.
fn rename_casts(tree: &mut impl ast::VisitMut, schema: Option<&str>, old: &str, new: &[&str]) -> bool {
    let mut is_found = false;
    let ControlFlow::<Infallible>::Continue(()) = ast::visit_expressions_mut(tree, |expr| {
        if let Some(name) = custom_type_name(expr)
            && table_name(name).is_ok_and(|found| {
                found.name == old && schema.is_none_or(|_| found.schema.as_deref() == schema)
            })
        {
            *name = new.iter().map(|part| ast::Ident::with_quote('"', *part)).collect::<Vec<_>>().into();
            is_found = true;
        }
        ControlFlow::Continue(())
    });
    is_found
}

/// Whether a text has a label as a string, or within the string of an array.
fn has_label(caller: &Caller, text: &str, label: &str) -> bool {
    let mut find = |expr: &ast::Expr| {
        let string = match expr {
            ast::Expr::Value(value) | ast::Expr::TypedString(ast::TypedString { value, .. }) => {
                value.clone().into_string()
            }
            _ => None,
        };
        let is_label =
            string.is_some_and(|it| it == label || it.trim_start().starts_with('{') && it.contains(label));
        if is_label { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };
    match caller {
        Caller::View => {
            parse_query(text).is_ok_and(|query| ast::visit_expressions(&query, &mut find).is_break())
        }
        _ => parse_expression(text).is_ok_and(|expr| ast::visit_expressions(&expr, &mut find).is_break()),
    }
}

impl<'a> Change<'a> {
    /// The columns that have the type for which a table stands.
    fn typed_columns(&self, ty: &Table) -> Vec<(&'a Arc<Table>, String)> {
        let Some(EnumNote { oid, .. }) = enum_note(ty) else { return Vec::new() };
        let databases = self.state.databases().map(|database| database.id);
        let mut columns = self.columns_with(databases, &["enumeration"], |note| {
            note.enumeration.as_ref().is_some_and(|own| own.oid == oid)
        });
        columns.retain(|(table, _)| {
            with_oid(self.state, table.database, oid).is_some_and(|(meant, _)| meant.id == ty.id)
        });
        columns
    }

    /// The views with casts to a type, and their queries with a new name for it.
    fn casting_views(&self, ty: &Table, new: [&str; 2]) -> Vec<(&'a Arc<Table>, String)> {
        let schema = self.state.database_name(ty);
        let tables = self.state.databases().flat_map(|database| self.state.tables_of(database.id));
        let renamed = |view: &'a Arc<Table>| {
            let note = view_note(view).filter(|note| note.query.contains(schema.as_str()))?;
            let mut query = parse_query(&note.query).ok()?;
            rename_casts(&mut query, Some(&schema), &ty.name, &new).then(|| (view, query.to_string()))
        };
        tables.filter(|view| !self.is_dropped(view.id)).filter_map(renamed).collect()
    }

    /// Stores the new name or labels of a type, also with its columns. Their rows must have only such labels.
    pub fn set_enum(&mut self, ty: &Arc<Table>, note: &EnumNote) -> Result<()> {
        self.alter(ty)?.notes.enumeration = Some(note.clone());
        for (table, column) in self.typed_columns(ty) {
            let draft = self.adapt(table);
            let position = draft.position(&column)?;
            draft.table.columns[position].enumeration = Some(note.describe());
            draft.notes.column(&column).enumeration = Some(note.clone());
        }
        Ok(())
    }

    /// Makes everything follow a type to its new schema and name.
    pub fn follow_type(&mut self, ty: &Arc<Table>, new: [&str; 2]) -> Result<()> {
        let Some(note) = enum_note(ty) else { return Ok(()) };
        self.set_enum(ty, &EnumNote { name: new[1].to_owned(), ..note })?;
        for (view, query) in self.casting_views(ty, new) {
            self.adapt(view).notes.view.iter_mut().for_each(|note| note.query.clone_from(&query));
        }
        for (table, _) in self.typed_columns(ty) {
            for (caller, text) in self.adapt(table).notes.texts() {
                // The other expressions of a table only know the types of its columns.
                let name = match caller {
                    Caller::View => continue,
                    Caller::Condition(_) => &new[..],
                    _ => &new[1..],
                };
                let mut expr = parse_expression(text)?;
                if rename_casts(&mut expr, None, &ty.name, name) {
                    *text = expr.to_string();
                }
            }
        }
        Ok(())
    }

    /// Fails if a definition that meets values of a type spells out one of its labels.
    fn check_label_unused(&self, ty: &Table, label: &str) -> Result<()> {
        let columns = self.typed_columns(ty);
        let callers = enum_note(ty).map(|note| self.callers_with_type(note.oid)).unwrap_or_default();
        for table in self.tables_with_notes() {
            let typed: Vec<_> =
                columns.iter().filter(|(own, _)| own.id == table.id).map(|(_, name)| name).collect();
            for (caller, text) in self.current_notes(table).texts() {
                let meets_type = match &caller {
                    // It follows.
                    Caller::Default(column) if typed.contains(&column) => false,
                    _ if callers.iter().any(|(own, known)| own.id == table.id && *known == caller) => true,
                    Caller::Generated(column) if typed.contains(&column) => true,
                    Caller::Default(_) => false,
                    _ => typed.iter().any(|column| mentions(text, column)),
                };
                if meets_type && has_label(&caller, text, label) {
                    let user = caller.described(table);
                    return Err(Error::unsupported(format!("renaming a label that {user} depends on"))
                        .with_hint("Drop that, and create it again afterwards."));
                }
            }
        }
        Ok(())
    }

    /// Rewrites the rows and the defaults that have a label.
    pub fn follow_label(&mut self, ty: &Arc<Table>, old: &str, new: &str) -> Result<()> {
        let [old_text, new_text] = [old, new].map(|label| quote_literal(label).to_string());
        let refusal = |table: &Table| {
            Err(Error::unsupported(format!("renaming a label that {} depends on", described(table)))
                .with_hint("Drop the view, the check or the index, and create it again afterwards."))
        };
        self.check_label_unused(ty, old)?;
        let columns = self.typed_columns(ty);
        let mut views: Vec<_> =
            self.casting_views(ty, ["", ""]).into_iter().map(|(view, _)| Arc::clone(view)).collect();
        views.extend(
            columns.iter().flat_map(|(table, _)| dependent_views(self.state, table)).map(|(view, _)| view),
        );
        if let Some(view) = views.iter().find(|view| {
            view_note(view)
                .is_some_and(|note| note.is_materialized || has_label(&Caller::View, &note.query, old))
        }) {
            return refusal(view);
        }
        for (table, column) in
            columns.into_iter().filter(|(table, _)| RelationKind::View.check(table).is_err())
        {
            let draft = self.alter(table)?;
            let texts = draft
                .notes
                .indexes
                .values()
                .map(|index| &index.reql)
                .chain(draft.notes.checks.values().map(|check| &check.reql));
            if draft.notes.view.is_some()
                || texts.into_iter().any(|text| text.contains(&crate::compile::quoted(old)))
            {
                return refusal(table);
            }
            let position = draft.position(&column)?;
            let ty = draft.table.columns[position].ty;
            let mut as_text =
                photondb_sql_plan::Table { columns: draft.old_columns.clone(), ..draft.table.clone() };
            as_text.columns[position].ty = Type { is_array: ty.is_array, ..Type::new(Kind::Text) };
            let replace = |value: &str| match ty.is_array {
                true => format!("array_replace({value}, {old_text}, {new_text})"),
                false => format!("CASE WHEN {value} = {old_text} THEN {new_text} ELSE {value} END"),
            };
            let value = bind_row_expression(
                &parse_expression(&replace(&column_ident(&column).to_string()))?,
                &as_text,
                None,
            )?;
            draft.rewrite(Some(Step::Compute(column.as_str().into(), ty, value)));
            if let Some(default) = draft.notes.column(&column).default.clone() {
                let name = column_ident(
                    &draft.table.columns[position]
                        .enumeration
                        .as_ref()
                        .map_or_else(String::new, |own| own.name.clone()),
                );
                let brackets = if ty.is_array { "[]" } else { "" };
                let text =
                    format!("({})::{name}{brackets}", replace(&format!("{}::text{brackets}", default.sql)));
                draft.set_default(&column, Some(&parse_expression(&text)?))?;
            }
        }
        Ok(())
    }

    /// Drops the columns and views that use a type which is dropped.
    pub(super) fn drop_uses_of_type(&mut self, ty: &Table, cascades: bool) -> Result<()> {
        if RelationKind::Type.check(ty).is_err() {
            return Ok(());
        }
        let casting = self.casting_views(ty, ["", ""]).into_iter().map(|(view, _)| (view, String::new()));
        for (table, column) in casting.chain(self.typed_columns(ty)).collect::<Vec<_>>() {
            if self.is_dropped(table.id) {
                continue;
            }
            if RelationKind::Table.check(table).is_err() {
                self.cascade(cascades, &described(ty), &described(table))?;
                self.drop_tables(vec![Arc::clone(table)], cascades)?;
                continue;
            }
            self.cascade(cascades, &described(ty), &format!("column {column} of {}", described(table)))?;
            self.lookup().require(table, &[Permission::Config])?;
            self.alter(table)?.drop_column(&column)?;
            self.follow_keys(table, &described(ty), cascades)?;
            self.follow_columns(table, cascades)?;
        }
        Ok(())
    }
}
