//! Checking one document against columns and checks.

use std::sync::Arc;

use photondb_datum::{Datum, FieldLookup, Object, Text};

use crate::declarations::{Column, ColumnDefault, ColumnType, Declarations, key_value, listed};
use crate::error::RowError;
use crate::function::{CheckFunction, DefaultFunction, Evaluator};
use crate::local::unique::shown;

/// Declarations with their functions. One that cannot be loaded refuses the rows that need it.
pub(crate) struct Validator {
    pub(crate) columns: Vec<LoadedColumn>,
    pub(crate) key_columns: Vec<Text>,
    primary_key: Text,
    checks: Vec<(Text, Result<Arc<dyn CheckFunction>, RowError>)>,
}

pub(crate) struct LoadedColumn {
    pub(crate) field: FieldLookup,
    pub(crate) default: Option<LoadedDefault>,
    /// Whether it is the primary key, or a part of it.
    pub(crate) is_key: bool,
    column_type: ColumnType,
    is_nullable: bool,
}

pub(crate) enum LoadedDefault {
    Value(Datum),
    Function(Result<Arc<dyn DefaultFunction>, RowError>),
    Identity { start: u64 },
}

impl Validator {
    pub(super) fn new(declarations: &Declarations, primary_key: &Text, evaluator: &dyn Evaluator) -> Self {
        let load = |column: &Column| LoadedColumn {
            field: FieldLookup::new(column.name.clone()),
            default: column.default.as_ref().map(|default| match default {
                ColumnDefault::Value(value) => LoadedDefault::Value(value.clone()),
                ColumnDefault::Function(text) => LoadedDefault::Function(evaluator.default_function(text)),
                ColumnDefault::Identity { start } => LoadedDefault::Identity { start: *start },
            }),
            is_key: declarations.primary_columns(primary_key).contains(&column.name),
            column_type: column.column_type,
            is_nullable: column.is_nullable,
        };
        let checks = declarations.checks.iter();
        Self {
            columns: declarations.columns.iter().map(load).collect(),
            key_columns: declarations.key_columns.clone(),
            primary_key: primary_key.clone(),
            checks: checks
                .map(|check| (check.name.clone(), evaluator.check_function(&check.function)))
                .collect(),
        }
    }

    /// The row with its columns in their stored form, if it meets the declarations.
    pub(crate) fn validate(&self, row: Object, now_seconds: f64) -> Result<Object, RowError> {
        let row = self.columns.iter().try_fold(row, |row, column| column.store_in(row))?;
        self.check_row(&row, now_seconds)?;
        Ok(row)
    }

    /// Checks a stored row, whose columns must have their stored form already.
    pub(super) fn verify(&self, row: &Object, now_seconds: f64) -> Result<(), RowError> {
        for column in &self.columns {
            if let Some((found, stored)) = column.conversion(row)?.filter(|(found, stored)| found != stored) {
                return Err(RowError::new(format!(
                    "Column `{}` has the value `{}`, but the type {} stores it as `{}`.",
                    column.field.name(),
                    shown(&found),
                    column.column_type,
                    shown(&stored)
                )));
            }
        }
        self.check_row(row, now_seconds)
    }

    /// The primary key that the `key_columns` of a row form.
    pub(crate) fn composite_key(&self, row: &Object) -> Result<Datum, RowError> {
        key_value(&Datum::Object(row.clone()), &self.key_columns).ok_or_else(|| {
            RowError::new(format!(
                "The columns {} of the primary key must have values.",
                listed(&self.key_columns)
            ))
        })
    }

    fn check_row(&self, row: &Object, now_seconds: f64) -> Result<(), RowError> {
        if !self.key_columns.is_empty() && row.get(&self.primary_key) != Some(self.composite_key(row)?) {
            return Err(RowError::new(format!(
                "The primary key `{}` must be the array of {}, so these columns cannot be changed.",
                self.primary_key,
                listed(&self.key_columns)
            )));
        }
        if self.checks.is_empty() {
            return Ok(());
        }
        let row = without_nulls(row);
        for (name, check) in &self.checks {
            let problem = match check
                .as_ref()
                .map_err(Clone::clone)
                .and_then(|check| check.passes(&row, now_seconds))
            {
                Ok(true) => continue,
                Ok(false) => String::new(),
                Err(error) => format!(" {error}"),
            };
            return Err(RowError::new(format!("The document fails the check `{name}`.{problem}")));
        }
        Ok(())
    }
}

impl LoadedColumn {
    /// The row with this column in its stored form.
    pub(crate) fn store_in(&self, row: Object) -> Result<Object, RowError> {
        Ok(match self.conversion(&row)? {
            Some((_, stored)) => row.with(self.field.name().clone(), stored),
            None => row,
        })
    }

    /// The value in a row and its stored form, unless they are identical.
    fn conversion(&self, row: &Object) -> Result<Option<(Datum, Datum)>, RowError> {
        let name = self.field.name();
        let Some(found) = row.find(&self.field).filter(|found| !found.is_null()) else {
            let missing = || RowError::new(format!("Column `{name}` must have a value."));
            return self.is_nullable.then_some(None).ok_or_else(missing);
        };
        let stored = self.column_type.stored_form(&found).map_err(|expected| {
            let (column_type, found) = (self.column_type, shown(&found));
            RowError::new(format!(
                "Column `{name}` has the type {column_type}: expected {expected}, but found `{found}`."
            ))
        })?;
        let is_identical = found.is_clone_of(&stored) || found.view().is_identical(stored.view());
        Ok((!is_identical).then_some((found, stored)))
    }
}

/// ReQL compares null like any other value. Checks treat it as missing instead.
fn without_nulls(row: &Object) -> Datum {
    if row.view().iter().any(|(_, value)| value.is_null()) {
        return Datum::object(row.iter().filter(|(_, value)| !value.is_null()));
    }
    Datum::Object(row.clone())
}
