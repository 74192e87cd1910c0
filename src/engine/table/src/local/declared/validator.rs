//! Checking one document against columns and checks.

use std::sync::Arc;

use photondb_datum::{Datum, FieldLookup, Object, ObjectRef, Text, pseudo};

use crate::declarations::{
    Column, ColumnDefault, ColumnType, Declarations, FileLimits, UniqueKey, key_value, listed,
};
use crate::error::RowError;
use crate::files;
use crate::function::{CheckFunction, DefaultFunction, Evaluator};
use crate::ids::IdKind;
use crate::local::keys;
use crate::local::unique::shown;
use crate::violation::{FailedCheck, RefusedRow, Violation};
use crate::write::OwnChecks;

/// A function, or why it cannot be loaded. Then it refuses the rows that need it.
type Loaded<F> = Result<Arc<F>, RowError>;

/// Declarations with their functions.
pub(crate) struct Validator {
    pub(crate) columns: Vec<LoadedColumn>,
    pub(crate) key_columns: Vec<Text>,
    primary_key: Text,
    unique_keys: Vec<UniqueKey>,
    checks: Vec<(Text, Loaded<dyn CheckFunction>)>,
}

pub(crate) struct LoadedColumn {
    pub(crate) field: FieldLookup,
    pub(crate) default: Option<LoadedDefault>,
    /// Whether it is the primary key, or a part of it.
    pub(crate) is_key: bool,
    column_type: ColumnType,
    is_nullable: bool,
    files: Option<FileLimits>,
}

pub(crate) enum LoadedDefault {
    Value(Datum),
    Id(IdKind),
    Caller,
    Function(Loaded<dyn DefaultFunction>),
    Identity { start: u64 },
}

impl Validator {
    pub(super) fn new(declarations: &Declarations, primary_key: &Text, evaluator: &dyn Evaluator) -> Self {
        let load = |column: &Column| LoadedColumn {
            field: FieldLookup::new(column.name.clone()),
            default: column.default.as_ref().map(|default| match default {
                ColumnDefault::Value(value) => LoadedDefault::Value(value.clone()),
                ColumnDefault::Id(kind) => LoadedDefault::Id(*kind),
                ColumnDefault::Caller => LoadedDefault::Caller,
                ColumnDefault::Function(text) => LoadedDefault::Function(evaluator.default_function(text)),
                ColumnDefault::Identity { start } => LoadedDefault::Identity { start: *start },
            }),
            is_key: declarations.primary_columns(primary_key).contains(&column.name),
            column_type: column.column_type,
            is_nullable: column.is_nullable,
            files: column.holds_files().then(|| column.files.clone()),
        };
        let checks = declarations.checks.iter();
        Self {
            columns: declarations.columns.iter().map(load).collect(),
            key_columns: declarations.key_columns.clone(),
            primary_key: primary_key.clone(),
            unique_keys: declarations.unique_keys.clone(),
            checks: checks
                .map(|check| (check.name.clone(), evaluator.check_function(&check.function)))
                .collect(),
        }
    }

    /// The row with its columns in their stored form, if it meets the declarations.
    pub(crate) fn validate(
        &self,
        row: Object,
        now_seconds: f64,
        own_checks: Option<&dyn OwnChecks>,
    ) -> Result<Object, RefusedRow> {
        let view = row.view();
        let stored = self.columns.iter().take_while(|column| column.is_plainly_stored_in(view)).count();
        let row = self.columns[stored..].iter().try_fold(row, |row, column| column.store_in(row))?;
        self.check_row(&row, now_seconds, own_checks)?;
        Ok(row)
    }

    /// Whether a new row needs no default, and [`Validator::validate`] would return it as it is.
    #[inline]
    pub(crate) fn is_met_by(
        &self,
        row: &Object,
        view: ObjectRef<'_>,
        now_seconds: f64,
        own_checks: Option<&dyn OwnChecks>,
    ) -> bool {
        self.columns.iter().all(|column| column.is_complete_in(row, view))
            && self.check_row(row, now_seconds, own_checks).is_ok()
    }

    /// Restores the timestamps of a row that a driver has read and written back with milliseconds.
    pub(crate) fn keep_microseconds(&self, old: &Datum, mut row: Object) -> Object {
        for column in self.columns.iter().filter(|column| column.column_type.is_timestamp()) {
            let name = column.field.name();
            if let Some((new, old)) = row.find(&column.field).zip(old.get(name))
                && new != old
                && is_same_in_milliseconds(&new, &old)
            {
                row = row.with(name.clone(), old);
            }
        }
        row
    }

    /// Checks a stored row, whose columns must have their stored form already.
    pub(crate) fn verify(&self, row: &Object, now_seconds: f64) -> Result<(), RefusedRow> {
        for column in &self.columns {
            if let Some((found, stored)) = column.conversion(row)?.filter(|(found, stored)| found != stored) {
                let message = format!(
                    "Column `{}` has the value `{}`, but the type {} stores it as `{}`.",
                    column.field.name(),
                    shown(&found),
                    column.column_type,
                    shown(&stored)
                );
                return Err(RefusedRow::new(Violation::WrongType(column.field.name().clone()), message));
            }
        }
        self.check_row(row, now_seconds, None)
    }

    /// The primary key that the `key_columns` of a row form.
    pub(crate) fn composite_key(&self, row: &Object) -> Result<Datum, RefusedRow> {
        key_value(&Datum::Object(row.clone()), &self.key_columns).ok_or_else(|| {
            let message =
                format!("The columns {} of the primary key must have values.", listed(&self.key_columns));
            let missing =
                self.key_columns.iter().find(|name| row.get(name).is_none_or(|value| value.is_null()));
            RefusedRow::new(Violation::NotNull(missing.unwrap_or(&self.primary_key).clone()), message)
        })
    }

    fn check_row(
        &self,
        row: &Object,
        now_seconds: f64,
        own_checks: Option<&dyn OwnChecks>,
    ) -> Result<(), RefusedRow> {
        if !self.key_columns.is_empty() && row.get(&self.primary_key) != Some(self.composite_key(row)?) {
            return Err(RowError::new(format!(
                "The primary key `{}` must be the array of {}, so these columns cannot be changed.",
                self.primary_key,
                listed(&self.key_columns)
            ))
            .into());
        }
        self.unique_keys.iter().try_for_each(|key| check_indexable(key, row))?;
        if self.checks.is_empty() {
            return Ok(());
        }
        let stored = Datum::Object(row.clone());
        let row = self.for_checks(row);
        for (name, check) in &self.checks {
            let by_table = || check.as_ref().map_err(Clone::clone)?.passes(&row, &stored, now_seconds);
            let raised = match own_checks.and_then(|own| own.passes(name, &stored)).unwrap_or_else(by_table) {
                Ok(true) => continue,
                Ok(false) => None,
                Err(error) => Some(error.message),
            };
            let problem = raised.as_ref().map(|raised| format!(" {raised}")).unwrap_or_default();
            let message = format!("The document fails the check `{name}`.{problem}");
            return Err(RefusedRow::new(
                Violation::Check(FailedCheck { name: name.clone(), raised }),
                message,
            ));
        }
        Ok(())
    }

    /// The row as checks see it. ReQL would compare null, and numbers that are stored as strings, by their types.
    fn for_checks(&self, row: &Object) -> Datum {
        let mut seen = match row.view().iter().any(|(_, value)| value.is_null()) {
            true => row.iter().filter(|(_, value)| !value.is_null()).collect(),
            false => row.clone(),
        };
        for column in self.columns.iter().filter(|column| column.column_type.stores_numbers_as_strings()) {
            if let Some(value) = row.find(&column.field).filter(|value| !value.is_null()) {
                seen = seen.with(column.field.name().clone(), nearest_numbers(value));
            }
        }
        Datum::Object(seen)
    }
}

impl LoadedColumn {
    #[inline]
    fn is_plainly_stored_in(&self, row: ObjectRef<'_>) -> bool {
        let value = self.field.of(row).filter(|value| !value.is_null());
        value.map_or(self.is_nullable, |value| self.column_type.is_plainly_stored(value))
    }

    /// Whether a new row has this column in its stored form, or rightly lacks it.
    #[inline]
    pub(crate) fn is_complete_in(&self, row: &Object, view: ObjectRef<'_>) -> bool {
        match self.field.of(view) {
            None => self.is_nullable && self.default.is_none(),
            Some(value) if value.is_null() => self.is_nullable,
            Some(value) => {
                self.column_type.is_plainly_stored(value) || matches!(self.conversion(row), Ok(None))
            }
        }
    }

    /// The row with this column in its stored form.
    pub(crate) fn store_in(&self, row: Object) -> Result<Object, RefusedRow> {
        if self.is_plainly_stored_in(row.view()) {
            return Ok(row);
        }
        Ok(match self.conversion(&row)? {
            Some((_, stored)) => row.with(self.field.name().clone(), stored),
            None => row,
        })
    }

    /// The value in a row and its stored form, unless they are identical.
    fn conversion(&self, row: &Object) -> Result<Option<(Datum, Datum)>, RefusedRow> {
        let name = self.field.name();
        let Some(found) = row.find(&self.field).filter(|found| !found.is_null()) else {
            let missing = || {
                RefusedRow::new(
                    Violation::NotNull(name.clone()),
                    format!("Column `{name}` must have a value."),
                )
            };
            return self.is_nullable.then_some(None).ok_or_else(missing);
        };
        let stored = self.column_type.stored_form(&found).map_err(|expected| {
            let column_type = self.column_type;
            let violation = column_type.violation(name.clone(), &found);
            let found = shown(&found);
            RefusedRow::new(
                violation,
                format!(
                    "Column `{name}` has the type {column_type}: expected {expected}, but found `{found}`."
                ),
            )
        })?;
        if let Some(limits) = &self.files {
            check_files(name, limits, &stored)?;
        }
        let is_identical = found.is_clone_of(&stored) || found.view().is_identical(stored.view());
        Ok((!is_identical).then_some((found, stored)))
    }
}

fn check_files(column: &Text, limits: &FileLimits, value: &Datum) -> Result<(), RefusedRow> {
    for file in files::listed_in(value) {
        let media_type = file.get("type").and_then(|name| name.as_text().cloned()).unwrap_or_default();
        if let Some(problem) = limits.refusal(&media_type, files::size_of(&file)) {
            let message = format!("Column `{column}` {problem}.");
            return Err(RefusedRow::new(Violation::OutOfRange(column.clone()), message));
        }
    }
    Ok(())
}

/// Fails if the index of a unique key would omit a row that has all its columns, and so miss duplicates.
fn check_indexable(key: &UniqueKey, row: &Object) -> Result<(), RefusedRow> {
    let is_indexable = |column: &&Text| match row.get(column) {
        Some(value @ (Datum::Array(_) | Datum::Object(_))) => keys::secondary(&value).is_ok(),
        _ => true,
    };
    key.columns.iter().find(|column| !is_indexable(column)).map_or(Ok(()), |column| {
        let message = format!(
            "Column `{column}` belongs to the unique key `{}`, so it cannot contain objects, or arrays with null.",
            key.name
        );
        Err(RefusedRow::new(Violation::NotIndexable(column.clone()), message))
    })
}

/// Whether `new` is `old` with all times rounded or cut to milliseconds.
fn is_same_in_milliseconds(new: &Datum, old: &Datum) -> bool {
    if let (Datum::Array(new), Datum::Array(old)) = (new, old) {
        let is_kept = |(new, old): (Datum, Datum)| new == old || is_same_in_milliseconds(&new, &old);
        return new.len() == old.len() && new.iter().zip(old.iter()).all(is_kept);
    }
    let microseconds = |time: &Datum| {
        pseudo::epoch_microseconds(pseudo::epoch_time(time.as_object().filter(|_| time.is_time())?))
    };
    microseconds(new).zip(microseconds(old)).is_some_and(|(new, old)| {
        new % 1000 == 0 && (old.saturating_sub(999)..=old.saturating_add(500)).contains(&new)
    })
}

/// Converts a string of digits, or each one in an array.
fn nearest_numbers(value: Datum) -> Datum {
    match &value {
        Datum::Array(elements) => Datum::array(elements.iter().map(nearest_numbers)),
        _ => value.as_str().and_then(|digits| digits.parse().ok()).map_or(value, Datum::Number),
    }
}
