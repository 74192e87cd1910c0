//! The constraints that only SQL can evaluate: generated columns, checks, and the values of unique indexes.

use std::sync::Arc;

use photondb_catalog::Table as StoredTable;
use photondb_datum::{Datum, Object, Text};
use photondb_sql_exec::{Context, Evaluator, NoStatistics, PreparedExpressions};
use photondb_sql_plan::{Column, ColumnId, Table, TableColumn, bind_table_expression, parse_expression};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, Value, stored};

use super::rows::RowForm;
use crate::host::names::{Names, Sampling};

/// Those of one table, for one statement.
pub(super) struct TableConstraints {
    stored: Arc<StoredTable>,
    table: Arc<Table>,
    /// The positions of the generated columns.
    generated: Vec<usize>,
    checks: Vec<String>,
    /// The names and types of the fields for indexes.
    index_fields: Vec<(Text, Type)>,
    /// The expressions of these three, in this order.
    expressions: Evaluator,
}

/// What the checks say about a row.
pub(super) enum Verdict {
    /// The row with the fields for its indexes.
    Passed(Object),
    /// The name of a check that is false.
    Failed(String),
}

impl TableConstraints {
    pub(super) fn new(names: &Names, context: &Context, stored: &Arc<StoredTable>) -> Result<Self> {
        let table = names.descriptions.declared(&names.state, stored);
        let schema = names.lookup(Sampling::QUERIES);
        let bind = |text: &str, ty| bind_table_expression(&parse_expression(text)?, &table, ty, &schema);

        let mut expressions = Vec::new();
        let mut generated = Vec::new();
        for (position, column) in table.columns.iter().enumerate() {
            if let Some(text) = &column.generated {
                expressions.push(bind(text, Some(column.ty))?);
                generated.push(position);
            }
        }

        let mut checks = Vec::new();
        for check in table.checks.iter().filter(|check| check.needs_sql) {
            expressions.push(bind(&check.condition, Some(Type::new(Kind::Bool)))?);
            checks.push(check.name.clone());
        }

        let mut index_fields = Vec::new();
        for (field, text) in table.indexes.iter().flat_map(|index| &index.computed_fields) {
            let expression = bind(text, None)?;
            index_fields.push((field.as_str().into(), expression.ty.without_modifier()));
            expressions.push(expression);
        }

        let columns = (0..).zip(&table.columns);
        let input: Vec<_> = columns.map(|(id, column)| Column { id: ColumnId(id), ty: column.ty }).collect();
        let expressions = PreparedExpressions::new(expressions, &input, &NoStatistics)?.start(context);
        Ok(Self {
            stored: Arc::clone(stored),
            table: Arc::clone(&table),
            generated,
            checks,
            index_fields,
            expressions,
        })
    }

    fn form(&self) -> RowForm<'_> {
        RowForm { stored: &self.stored, table: &self.table }
    }

    /// The input of the expressions. The columns that are not wanted are null.
    fn values(&self, fields: &Object, is_wanted: impl Fn(&TableColumn) -> bool) -> Result<Vec<Value>> {
        let document = Datum::Object(fields.clone());
        let read = |column: &TableColumn| match is_wanted(column) && !column.is_inferred {
            true => self.form().value(&document, column),
            false => Ok(Value::Null),
        };
        self.table.columns.iter().map(read).collect()
    }

    /// The row with its generated columns.
    pub(super) fn generate(&self, mut fields: Object) -> Result<Object> {
        if self.generated.is_empty() {
            return Ok(fields);
        }
        let row = self.values(&fields, |column| column.generated.is_none())?;
        for (number, position) in self.generated.iter().enumerate() {
            let column = &self.table.columns[*position];
            let value = self.expressions.evaluate(number, &row)?;
            fields = self.form().with_value(fields, &column.name, &value, column.ty)?;
        }
        Ok(fields)
    }

    /// Tests the checks. Only then are the values for indexes computed, which may rely on them.
    pub(super) fn enforce(&self, mut fields: Object) -> Result<Verdict> {
        if self.checks.is_empty() && self.index_fields.is_empty() {
            return Ok(Verdict::Passed(fields));
        }
        let row = self.values(&fields, |_| true)?;

        let mut numbers = self.generated.len()..;
        for (name, number) in self.checks.iter().zip(&mut numbers) {
            if self.expressions.evaluate(number, &row)? == Value::Bool(false) {
                return Ok(Verdict::Failed(name.clone()));
            }
        }
        for ((field, ty), number) in self.index_fields.iter().zip(numbers) {
            let value = self.expressions.evaluate(number, &row)?;
            fields = fields.with(field.clone(), stored::to_datum(&value, *ty)?);
        }
        Ok(Verdict::Passed(fields))
    }

    /// What is wrong with a stored row.
    pub(super) fn faults(&self, fields: &Object) -> Result<Vec<String>> {
        let mut faults = Vec::new();
        let [stored, generated] = [fields.clone(), self.generate(fields.clone())?].map(Datum::Object);
        for column in self.generated.iter().map(|position| &self.table.columns[*position]) {
            let is_right = stored.get(&column.name) == generated.get(&column.name)
                || self.form().value(&stored, column)? == self.form().value(&generated, column)?;
            if !is_right {
                faults.push(format!("has a wrong value in the generated column `{}`", column.name));
            }
        }

        let indexed = match self.enforce(fields.clone())? {
            Verdict::Passed(indexed) => indexed,
            Verdict::Failed(check) => {
                faults.push(format!("fails the check `{check}`"));
                return Ok(faults);
            }
        };
        let value = |row: &Object, field: &str| row.get(field).unwrap_or(Datum::Null);
        for index in &self.table.indexes {
            if index.computed_fields.iter().any(|(field, _)| value(fields, field) != value(&indexed, field)) {
                faults.push(format!("has escaped the unique index `{}`, and may be a duplicate", index.name));
            }
        }
        Ok(faults)
    }

    /// The error of SQL for a new row that fails a check.
    pub(super) fn violation(&self, check: &str) -> Error {
        let table = &self.table.name;
        let message = format!("new row for relation \"{table}\" violates check constraint \"{check}\"");
        Error::new(SqlState::CHECK_VIOLATION, message).with_table(table).with_constraint(check)
    }
}
