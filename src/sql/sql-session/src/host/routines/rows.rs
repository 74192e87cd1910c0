//! Documents as the rows of triggers, and back.

use std::sync::Arc;

use photondb_catalog::Table as StoredTable;
use photondb_datum::{Datum, Object};
use photondb_sql_plan::{Table, TableColumn};
use photondb_sql_value::budget::{MemoryBudget, Reservation};
use photondb_sql_value::{Error, Kind, Record, Result, SqlState, Type, Value, stored};

use crate::interpreter::{RowKind, RowValue, TransitionTable};

/// A table whose rows go to triggers.
#[derive(Clone, Copy)]
pub(super) struct RowForm<'a> {
    pub(super) stored: &'a StoredTable,
    /// It has the declared columns.
    pub(super) table: &'a Table,
}

/// A row with the values of an argument, which is a record or null.
pub(super) fn with_record(mut row: RowValue, value: &Value) -> Result<RowValue> {
    let Value::Record(record) = value else { return Ok(row) };
    let given = record.values.iter().cloned().zip(record.types.iter().copied());
    if row.kind != RowKind::Declared {
        row.fields = record.names.iter().cloned().zip(given).collect();
    } else if has_types(record, row.fields.iter().map(|(_, (_, ty))| *ty)) {
        row.fields.iter_mut().zip(given).for_each(|((_, field), (value, _))| field.0 = value);
    } else {
        return Err(Error::new(
            SqlState::DATATYPE_MISMATCH,
            "a row does not have the columns of the function's parameter",
        ));
    }
    Ok(RowValue { is_null: false, ..row })
}

fn has_types(record: &Record, types: impl ExactSizeIterator<Item = Type>) -> bool {
    let fits = |((value, given), ty): ((&Value, &Type), Type)| {
        value.is_null() || given.without_modifier() == ty.without_modifier()
    };
    record.types.len() == types.len() && record.values.iter().zip(&record.types).zip(types).all(fits)
}

impl RowForm<'_> {
    fn declared_columns(&self) -> impl Iterator<Item = &TableColumn> {
        self.table.columns.iter().filter(|column| !column.is_inferred)
    }

    /// The value of a column. A writer that knows no SQL may have given it in another form than the stored one.
    pub(super) fn value(&self, document: &Datum, column: &TableColumn) -> Result<Value> {
        let Some(given) = document.get(&column.name).filter(|given| !given.is_null()) else {
            return Ok(Value::Null);
        };
        let declared = self.stored.declarations().column(&column.name);
        let converted = if stored::keeps_digits(column.ty) {
            photondb_table::written_digits(document.view()).and_then(|digits| digits.get(&column.name))
        } else {
            declared.and_then(|declared| declared.column_type.stored_form(&given).ok())
        };
        stored::from_datum(converted.as_ref().unwrap_or(&given), column.ty).ok_or_else(|| {
            let message = format!("the value of column \"{}\" is not of type {}", column.name, column.ty);
            Error::new(SqlState::DATATYPE_MISMATCH, message).with_column(&column.name)
        })
    }

    /// `NEW` or `OLD`. If the table infers columns, each undeclared field has the type of its own value.
    pub(super) fn row(&self, document: &Datum) -> Result<RowValue> {
        let declared =
            |column: &TableColumn| Ok((column.name.clone(), (self.value(document, column)?, column.ty)));
        let mut fields: Vec<_> = self.declared_columns().map(declared).collect::<Result<_>>()?;
        if !self.table.is_sampled {
            return Ok(RowValue { fields, kind: RowKind::Declared, is_null: document.is_null() });
        }

        let kind = RowKind::Document(fields.len());
        for (name, value) in document.as_object().into_iter().flat_map(Object::iter) {
            if self.stored.declarations().column(&name).is_none() && name != *photondb_sql_schema::HIDDEN_KEY
            {
                let ty = stored::infer_type(&value).unwrap_or(Kind::Unknown.into());
                fields.push((name.to_string(), (stored::from_datum(&value, ty).unwrap_or_default(), ty)));
            }
        }
        Ok(RowValue { fields, kind, is_null: document.is_null() })
    }

    /// `OLD TABLE` or `NEW TABLE`. It has the declared columns.
    pub(super) fn transition_table<'d>(
        &self,
        documents: impl Iterator<Item = &'d Datum>,
        budget: &Arc<dyn MemoryBudget>,
    ) -> Result<Arc<TransitionTable>> {
        let mut memory = Reservation::new(budget);
        let mut columns: Vec<_> = self.declared_columns().map(|column| (column, Vec::new())).collect();
        for document in documents {
            for (column, values) in &mut columns {
                let value = self.value(document, column)?;
                memory.grow(value.size_bytes())?;
                values.push(value);
            }
        }

        let columns = columns
            .into_iter()
            .map(|(column, values)| (column.name.clone(), column.ty, Value::Array(values.into())))
            .collect();
        Ok(Arc::new(TransitionTable { columns, _memory: memory }))
    }

    /// The document after a trigger has got it as `given`, and has returned a row. Unchanged fields keep their stored form.
    pub(super) fn with_returned(
        &self,
        document: &Datum,
        given: &RowValue,
        returned: &Record,
    ) -> Result<Datum> {
        let Some(mut fields) = document.as_object().cloned() else { return Ok(document.clone()) };
        let names: Vec<&String> = match given.kind {
            RowKind::Declared if has_types(returned, given.fields.iter().map(|(_, (_, ty))| *ty)) => {
                given.fields.iter().map(|(name, _)| name).collect()
            }
            RowKind::Declared => {
                let message = "returned row structure does not match the structure of the triggering table";
                return Err(Error::new(SqlState::DATATYPE_MISMATCH, message));
            }
            _ => returned.names.iter().collect(),
        };

        for (name, _) in given.fields.iter().filter(|(name, _)| !names.contains(&name)) {
            fields = fields.without(name);
        }
        for ((name, value), ty) in names.into_iter().zip(&returned.values).zip(&returned.types) {
            if !given.fields.iter().any(|(known, (old, _))| known == name && old == value) {
                fields = self.with_value(fields, name, value, *ty)?;
            }
        }
        Ok(Datum::Object(fields))
    }

    pub(super) fn with_value(&self, document: Object, name: &str, value: &Value, ty: Type) -> Result<Object> {
        // Without a declaration, a decimal would be stored as a string.
        let is_declared = self.stored.declarations().column(name).is_some();
        let datum = match value {
            Value::Numeric(number) if !is_declared => {
                Datum::Number(number.to_string().parse().map_err(|_| Error::out_of_range(Kind::Float8))?)
            }
            _ if is_declared => stored::to_written(value, ty)?,
            _ => stored::to_datum(value, ty)?,
        };
        Ok(document.with(name.into(), datum))
    }
}
