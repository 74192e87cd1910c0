//! The errors for refused rows, with PostgreSQL's fields and texts. ORMs read the columns and values from their details.

use std::borrow::Cow;

use photondb_base::TableId;
use photondb_catalog::State;
use photondb_datum::Datum;
use photondb_exec::StatementTable;
use photondb_sql_functions::quote_identifier;
use photondb_sql_plan::{Index, Table, TableColumn, bind_row_expression, parse_expression};
use photondb_sql_value::{Environment, Error, SqlState, Value, stored, to_text};
use photondb_table::{BrokenReference, DuplicateKey, FailedCheck, RefusedRow, USER_COLUMN, Violation};

use crate::compile::Failure;
use crate::describe::{describe, foreign_key_name};
use crate::notes::Notes;

/// Longer values of a key are cut off. PostgreSQL's indexes refuse them.
const VALUE_BYTES_MAX: usize = 8192;

/// The error for a row that a write to `table` has refused.
pub fn refused_write(
    stored: &StatementTable,
    table: &Table,
    environment: &dyn Environment,
    row: &RefusedRow,
) -> Error {
    let violations = Violations {
        state: stored.catalog(),
        table,
        notes: &Notes::read(stored.config()),
        environment,
        is_definition: false,
        is_restricted: stored.is_restricted(),
    };
    violations.error(row)
}

/// The same for a row that was checked after its statement.
pub fn refused_row(
    state: &State,
    table: TableId,
    environment: &dyn Environment,
    row: &RefusedRow,
    is_restricted: bool,
) -> Error {
    let Some(stored) = state.table_by_id(table) else { return crate::conflict() };
    let table = &crate::describe(state, stored, &[]);
    Violations { state, table, notes: &Notes::read(stored), environment, is_definition: false, is_restricted }
        .error(row)
}

/// Converts the violations of one table.
pub(crate) struct Violations<'a> {
    pub state: &'a State,
    pub table: &'a Table,
    pub notes: &'a Notes,
    pub environment: &'a dyn Environment,
    /// Whether the rows exist, and the constraint is new.
    pub is_definition: bool,
    /// Whether errors may name no more tables than their messages in ReQL.
    pub is_restricted: bool,
}

impl Violations<'_> {
    pub fn error(&self, row: &RefusedRow) -> Error {
        let plain = |state| Error::new(state, &row.message);
        let of_column = |state, column: &str| plain(state).with_column(column);
        let error = match row.violation.as_deref() {
            None => plain(SqlState::DATA_EXCEPTION),
            Some(Violation::Unique(duplicate)) => self.duplicate(duplicate),
            Some(Violation::NotNull(column)) => self.null_value(column),
            Some(Violation::WrongType(column)) => of_column(SqlState::DATATYPE_MISMATCH, column),
            Some(Violation::TooLong(column)) => of_column(SqlState::STRING_DATA_RIGHT_TRUNCATION, column),
            Some(Violation::OutOfRange(column)) => of_column(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, column),
            Some(Violation::NotIndexable(column)) => of_column(SqlState::FEATURE_NOT_SUPPORTED, column),
            Some(Violation::Check(check)) => self.failed_check(check),
            Some(Violation::MissingReference(reference)) => self.missing_reference(reference),
            Some(Violation::StillReferenced(reference)) => self.still_referenced(reference, &row.message),
            Some(Violation::Rule) => plain(SqlState::INSUFFICIENT_PRIVILEGE),
            Some(Violation::WriteHook) => plain(SqlState::RAISE_EXCEPTION),
            Some(Violation::ChangedByTrigger) => Error::new(
                SqlState::TRIGGERED_DATA_CHANGE_VIOLATION,
                "the row was already modified by an operation that the current command has triggered",
            )
            .with_hint("Use an AFTER trigger instead of a BEFORE trigger to change other rows."),
            Some(Violation::TooLarge) => plain(SqlState::PROGRAM_LIMIT_EXCEEDED),
        };
        if error.table().is_some() { error } else { self.in_table(error, self.table) }
    }

    fn null_value(&self, column: &str) -> Error {
        let subject = format!("column \"{column}\" of relation \"{}\"", self.table.name);
        let text = if self.is_definition {
            format!("{subject} contains null values")
        } else {
            format!("null value in {subject} violates not-null constraint")
        };
        Error::new(SqlState::NOT_NULL_VIOLATION, text).with_column(column)
    }

    fn failed_check(&self, check: &FailedCheck) -> Error {
        let name = check.name.as_str();
        if let Some(note) = self.notes.checked_enum(name) {
            let message = format!("invalid input value for enum {}", note.name);
            return Error::new(SqlState::INVALID_TEXT_REPRESENTATION, message);
        }
        let table = &self.table.name;
        let text = if self.is_definition {
            format!("check constraint \"{name}\" of relation \"{table}\" is violated by some row")
        } else {
            format!("new row for relation \"{table}\" violates check constraint \"{name}\"")
        };
        // Compiled checks raise only constants. One that was written in ReQL can raise a value of the row.
        let raised = check.raised.as_deref().filter(|_| self.notes.checks.contains_key(name));
        let error = raised
            .and_then(Failure::from_raised)
            .unwrap_or_else(|| Error::new(SqlState::CHECK_VIOLATION, text));
        error.with_constraint(name)
    }

    fn duplicate(&self, duplicate: &DuplicateKey) -> Error {
        let stored = duplicate.index.as_deref();
        let index = self.table.indexes.iter().find(|index| index.stored_name.as_deref() == stored);
        let name = index.map(|index| index.name.as_str()).or(stored);
        let name = name.map_or_else(|| format!("{}_pkey", self.table.name), str::to_owned);
        let (text, problem) = if self.is_definition {
            ("could not create unique index", "is duplicated")
        } else {
            ("duplicate key value violates unique constraint", "already exists")
        };
        let error =
            Error::new(SqlState::UNIQUE_VIOLATION, format!("{text} \"{name}\"")).with_constraint(name);
        match index.zip(duplicate.key.as_ref()).and_then(|(index, key)| self.index_key(index, key)) {
            Some(key) => error.with_detail(format!("{key} {problem}.")),
            None => error,
        }
    }

    /// Shows the value of an index. `None` for a function of ReQL, which has no columns.
    fn index_key(&self, index: &Index, key: &Datum) -> Option<String> {
        let note = index.stored_name.as_ref().and_then(|name| self.notes.indexes.get(name));
        let columns: Vec<TableColumn> = if index.columns.is_empty() {
            note?.parts.iter().map(|(text, _)| self.computed_column(text)).collect::<Option<_>>()?
        } else {
            let quoted = |column: &TableColumn| TableColumn {
                name: quote_identifier(&column.name).into_owned(),
                ..column.clone()
            };
            index
                .columns
                .iter()
                .map(|position| self.table.columns.get(*position).map(quoted))
                .collect::<Option<_>>()?
        };
        let prefix = usize::from(index.has_user_prefix || self.table.is_per_user() && note.is_some());
        let mut values = parts(key, prefix + columns.len())?.split_off(prefix);
        if note.is_some_and(|note| note.are_nulls_equal) {
            // These are stored as `[false, value]`, or as `[true]` for null.
            for value in &mut values {
                *value = parts(value, 2).and_then(|mut pair| pair.pop()).unwrap_or(Datum::Null);
            }
        }
        Some(self.key_text(columns.into_iter().zip(values)))
    }

    fn computed_column(&self, expression: &str) -> Option<TableColumn> {
        let bound = bind_row_expression(&parse_expression(expression).ok()?, self.table, None).ok()?;
        Some(TableColumn { name: expression.to_owned(), ty: bound.ty, ..TableColumn::default() })
    }

    fn missing_reference(&self, reference: &BrokenReference) -> Error {
        let (referring, name) = self.constraint(reference);
        let referring = if self.is_restricted { Cow::Borrowed(self.table) } else { referring };
        let text = format!(
            "insert or update on table \"{}\" violates foreign key constraint \"{name}\"",
            referring.name
        );
        let key = self.reference_key(&referring, reference).unwrap_or_else(|| "Key".to_owned());
        let detail = if self.is_restricted {
            format!("{key} is not present in the referenced table.")
        } else {
            format!("{key} is not present in table \"{}\".", self.described(reference.referenced).name)
        };
        let error = Error::new(SqlState::FOREIGN_KEY_VIOLATION, text);
        self.in_table(error, &referring).with_constraint(name).with_detail(detail)
    }

    fn still_referenced(&self, reference: &BrokenReference, message: &str) -> Error {
        let (referring, name) = self.constraint(reference);
        let referenced =
            if self.is_restricted { Cow::Borrowed(self.table) } else { self.described(reference.referenced) };
        let text = format!(
            "update or delete on table \"{}\" violates foreign key constraint \"{name}\" on table \"{}\"",
            referenced.name, referring.name
        );
        let detail = match self.reference_key(&referenced, reference) {
            Some(key) => format!("{key} is still referenced from table \"{}\".", referring.name),
            None => message.to_owned(),
        };
        let error = Error::new(SqlState::FOREIGN_KEY_VIOLATION, text);
        self.in_table(error, &referring).with_constraint(name).with_detail(detail)
    }

    /// The table that declares a foreign key, and its name in SQL. A cascade can reach those of other tables.
    fn constraint(&self, reference: &BrokenReference) -> (Cow<'_, Table>, String) {
        if self.is_definition || reference.referring.0 == self.table.id {
            return (
                Cow::Borrowed(self.table),
                foreign_key_name(&self.table.name, self.notes, &reference.name),
            );
        }
        let table = self.described(reference.referring);
        let name = foreign_key_name(&table.name, &notes_of(self.state, reference.referring), &reference.name);
        (table, name)
    }

    /// A table that is being defined may not be in the catalog yet.
    fn described(&self, id: TableId) -> Cow<'_, Table> {
        match self.state.table_by_id(id).filter(|_| id.0 != self.table.id) {
            Some(other) => Cow::Owned(describe(self.state, other, &[])),
            None => Cow::Borrowed(self.table),
        }
    }

    fn reference_key(&self, table: &Table, reference: &BrokenReference) -> Option<String> {
        let values = parts(reference.key.as_ref()?, reference.columns.len())?;
        let column = |name: &str| match table.columns.iter().find(|column| column.name == name) {
            Some(column) => column.clone(),
            None => TableColumn { name: name.to_owned(), is_inferred: true, ..TableColumn::default() },
        };
        let all = reference.columns.iter().map(|name| column(name)).zip(values);
        Some(self.key_text(all.filter(|(column, _)| !table.is_per_user() || column.name != USER_COLUMN)))
    }

    fn key_text(&self, parts: impl Iterator<Item = (TableColumn, Datum)>) -> String {
        let mut names = Vec::new();
        let mut values = Vec::new();
        for (column, datum) in parts {
            let mut text = self.value_text(&column, &datum).unwrap_or_else(|| datum.print());
            if text.len() > VALUE_BYTES_MAX {
                text.truncate(text.floor_char_boundary(VALUE_BYTES_MAX));
                text.push_str("...");
            }
            names.push(column.name);
            values.push(text);
        }
        format!("Key ({})=({})", names.join(", "), values.join(", "))
    }

    /// A value as a query of this session would print it. `None` for null, and if it does not fit its column.
    fn value_text(&self, column: &TableColumn, datum: &Datum) -> Option<String> {
        let inferred = stored::infer_type(datum)?;
        let ty = if column.is_inferred { inferred } else { column.ty };
        let value = match stored::from_datum(datum, ty)? {
            Value::Numeric(number) if number.scale() < column.scale_min => {
                number.round(column.scale_min as i32).into()
            }
            value => value,
        };
        to_text(&value, ty, self.environment).ok()
    }
}

/// The values of a key with this many parts. Only several form an array.
fn parts(key: &Datum, count: usize) -> Option<Vec<Datum>> {
    if count == 1 {
        return Some(vec![key.clone()]);
    }
    Some(key.as_array()?.to_vec()).filter(|values| values.len() == count)
}

fn notes_of(state: &State, table: TableId) -> Notes {
    state.table_by_id(table).map(|table| Notes::read(table)).unwrap_or_default()
}

impl Violations<'_> {
    /// Names a table, and its schema as the connection knows it.
    fn in_table(&self, error: Error, table: &Table) -> Error {
        let connected = self.environment.system_function("current_database", &[]).unwrap_or_default();
        let own = connected.as_text().unwrap_or_else(|| crate::root_database(self.state, &table.schema));
        error.with_schema(crate::schema_name(self.state, own, &table.schema)).with_table(&table.name)
    }
}
