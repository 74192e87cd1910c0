//! The table that a write changes, and the fields that it can name.

use std::sync::Arc;

use photondb_sql_value::{CastContext, Error, Kind, Result, SqlState, Type};
use sqlparser::ast;

use super::coercion::can_coerce;
use super::tables::DOCUMENT_COLUMN;
use super::{TEXT, UNKNOWN, fail};
use crate::names::{identifier, table_name};
use crate::plan::Field;
use crate::schema::{DELETED_COLUMN, Identity, Table, TableColumn, TableKind};

/// The table that a write changes. If it has no declared columns, the write can add fields.
pub(super) struct Target {
    pub table: Arc<Table>,
    /// Its alias, or else its name.
    pub name: String,
}

impl Target {
    pub fn new(table: Arc<Table>, alias: Option<&ast::Ident>) -> Result<Self> {
        match table.kind {
            TableKind::Stored => {
                Ok(Self { name: alias.map_or_else(|| table.name.clone(), identifier), table })
            }
            TableKind::View(_) => Err(Error::unsupported("writing to a view")),
            TableKind::Sequence | TableKind::Enum(_) | TableKind::Function(_) => {
                fail(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is not a table", table.name))
            }
            TableKind::MaterializedView => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("cannot change materialized view \"{}\"", table.name),
            ),
            TableKind::System => {
                let message = format!("permission denied for table {}", table.name);
                Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).with_schema(&table.schema))
            }
        }
    }

    pub fn field(&mut self, name: &str) -> Result<Field> {
        if let Some(position) = self.table.columns.iter().position(|column| column.name == name) {
            if self.table.columns[position].is_hidden {
                let error =
                    Error::new(SqlState::GENERATED_ALWAYS, format!("column \"{name}\" is set by the server"));
                return Err(if name == DELETED_COLUMN {
                    error
                        .with_hint("DELETE deletes rows, and UPDATE with SET _deleted = false recovers them.")
                } else {
                    error
                });
            }
            return Ok(Field::Column(position));
        }
        if name == DOCUMENT_COLUMN {
            return Ok(Field::Document);
        }
        // A name that differs only in its case is a forgotten pair of quotes, not a new field.
        if self
            .table
            .columns
            .iter()
            .any(|column| !column.is_inferred || column.name.eq_ignore_ascii_case(name))
        {
            return self.missing(name);
        }
        let columns = &mut Arc::make_mut(&mut self.table).columns;
        columns.push(TableColumn {
            name: name.to_owned(),
            ty: UNKNOWN,
            is_inferred: true,
            ..TableColumn::default()
        });
        super::select_list::check_width(columns.len()).map(|()| Field::Column(columns.len() - 1))
    }

    pub fn written_field(&mut self, written: &ast::ObjectName) -> Result<Field> {
        let name = table_name(written)?;
        match &name.schema {
            Some(qualifier) => self.missing(qualifier),
            None => self.field(&name.name),
        }
    }

    pub fn missing<T>(&self, name: &str) -> Result<T> {
        fail(
            SqlState::UNDEFINED_COLUMN,
            format!("column \"{name}\" of relation \"{}\" does not exist", self.table.name),
        )
    }

    pub fn column(&self, field: Field) -> Option<&TableColumn> {
        if let Field::Column(position) = field { self.table.columns.get(position) } else { None }
    }

    /// Lets a field without a declaration take the values of a type as they are. A guess from other documents only
    /// decides what strings and parameters mean, so it never rounds a number.
    pub fn adapt(&mut self, field: Field, value: Type) {
        let Field::Column(position) = field else { return };
        let column = &self.table.columns[position];
        let is_wider =
            value.kind != column.ty.kind && !(value.kind.is_string() && column.ty.kind.is_string());
        let is_key =
            self.table.indexes.iter().any(|index| index.is_primary && index.columns.contains(&position));
        let ty = match value.kind {
            _ if !column.is_inferred => return,
            Kind::Unknown if column.ty == UNKNOWN || column.is_mostly_text => TEXT,
            Kind::Unknown if column.ty.is(Kind::Int8) && !is_key => Type::new(Kind::Float8),
            Kind::Numeric => Type { kind: Kind::Float8, ..value.without_modifier() },
            _ if value != UNKNOWN
                && is_wider
                && (column.ty == UNKNOWN || !can_coerce(value, column.ty, CastContext::Implicit)) =>
            {
                value.without_modifier()
            }
            _ => return,
        };
        Arc::make_mut(&mut self.table).columns[position].ty = ty;
    }

    pub fn is_computed(&self, field: Field) -> bool {
        self.column(field).is_some_and(|column| column.generated.is_some())
    }

    pub fn check_not_generated(&self, field: Field) -> Result<()> {
        match self.column(field) {
            Some(column) if column.identity == Some(Identity::Always) || column.generated.is_some() => fail(
                SqlState::GENERATED_ALWAYS,
                format!("column \"{}\" is GENERATED ALWAYS, so its value must be DEFAULT", column.name),
            ),
            _ => Ok(()),
        }
    }
}
