//! Values that expressions evaluate to: data, sequences, tables and others.

use std::ops::RangeInclusive;
use std::sync::Arc;

use photondb_base::inline_budget;
use photondb_base::{DatabaseId, IdentifierFormat, TableId};
use photondb_datum::json::exact_number;
use photondb_datum::{Array, Datum, Text};
use photondb_reql::{ErrorKind, TermId};

use crate::error::{EvalError, Result};
use crate::function::{Function, is_true};
use crate::rules::RowView;
use crate::sequence::{Groups, Sequence, TableRead};
use crate::terms::write::SelectionConditions;

/// A value and the term that returned it, for errors about its type.
pub(crate) struct Value {
    pub(crate) kind: Kind,
    pub(crate) site: TermId,
}

/// The kinds of values that `typeOf` distinguishes.
pub(crate) enum Kind {
    Datum(Datum),
    Database(DatabaseRef),
    Table(Box<TableRead>),
    /// A table with a range or an order of an index.
    TableSlice(Box<TableRead>),
    /// Rows of a table, which can be written to.
    Selection(Arc<TableRef>, Box<Sequence>),
    /// Rows of a table that are already in memory, which can be written to.
    SelectionArray(Arc<TableRef>, Array),
    /// One row of a table, or null if it does not exist.
    Row(Box<Row>),
    Sequence(Box<Sequence>),
    Grouped(Groups),
    Function(Arc<Function>),
}

/// A database found by name.
#[derive(Clone, Debug)]
pub(crate) struct DatabaseRef {
    pub(crate) id: DatabaseId,
    pub(crate) name: Text,
}

/// A table found by name.
#[derive(Clone, Debug)]
pub(crate) struct TableRef {
    pub(crate) id: TableId,
    pub(crate) database: DatabaseRef,
    pub(crate) name: Text,
    pub(crate) primary_key: Text,
    /// Whether this is a table of the `rethinkdb` database.
    pub(crate) system: bool,
    /// How the rows of a system table identify databases, tables and servers.
    pub(crate) identifiers: IdentifierFormat,
    /// Whether the table contains configuration. Then writing a row requires only the `config`
    /// permission for the database or table that the row describes.
    pub(crate) configuration: bool,
    /// What a restricted principal may see of it. Without a view, such a principal cannot open it.
    pub(crate) view: Option<Arc<RowView>>,
    /// Whether one of its defaults is the `uid` of the writer.
    pub(crate) needs_caller: bool,
    /// Whether its writes need a statement that fires triggers.
    pub(crate) may_fire_triggers: bool,
    /// Whether it only stands for a view of SQL, and must not be taken for an empty table.
    pub(crate) is_plain_view: bool,
    /// Whether it is a view or a rollup, which is only read while it leaves out no documents.
    pub(crate) may_lack_documents: bool,
    /// Collects how its rows are selected, if they are about to be written.
    pub(crate) conditions: Option<Arc<SelectionConditions>>,
}

impl TableRef {
    /// `db.table`, as in error messages.
    pub(crate) fn full_name(&self) -> String {
        format!("{}.{}", self.database.name, self.name)
    }
}

/// How a row was found, which decides what a changefeed of it watches.
pub(crate) enum RowOrigin {
    /// By its primary key.
    Key,
    /// As the first row in the order of an index.
    First(Box<TableRead>),
}

/// One row of a table.
pub(crate) struct Row {
    pub(crate) table: Arc<TableRef>,
    pub(crate) key: Datum,
    /// Null if the row does not exist.
    pub(crate) datum: Datum,
    pub(crate) origin: RowOrigin,
}

impl Value {
    pub(crate) fn new(kind: Kind, site: TermId) -> Self {
        Self { kind, site }
    }

    pub(crate) fn datum(datum: Datum, site: TermId) -> Self {
        Self { kind: Kind::Datum(datum), site }
    }

    /// Returns the value as data. Streams and tables are errors.
    pub(crate) fn into_datum(self) -> Result<Datum> {
        match self.kind {
            Kind::Datum(datum) => Ok(datum),
            Kind::Row(row) => Ok(row.datum),
            _ => Err(self.type_error("DATUM")),
        }
    }

    /// Returns the value as an integer. Errors refer to the value.
    pub(crate) fn into_integer(self) -> Result<i64> {
        let site = self.site;
        let datum = self.into_datum()?;
        integer(&datum).map_err(|error| error.at(site))
    }

    /// Like [`into_integer`](Self::into_integer), for a number in a range.
    pub(crate) fn into_integer_within(self, range: RangeInclusive<i64>) -> Result<i64> {
        let site = self.site;
        let integer = self.into_integer()?;
        if range.contains(&integer) {
            return Ok(integer);
        }
        Err(EvalError::logic(format!("Integer too large: {integer}")).at(site))
    }

    pub(crate) fn into_text(self) -> Result<Text> {
        let site = self.site;
        let datum = self.into_datum()?;
        let text = text(&datum).map_err(|error| error.at(site))?;
        // Most terms read the whole text.
        inline_budget::before_steps(text.len() / 256)?;
        Ok(text)
    }

    /// Returns the truth value; only null and false are false.
    pub(crate) fn into_bool(self) -> Result<bool> {
        self.into_datum().map(|datum| is_true(&datum))
    }

    pub(crate) fn into_number(self) -> Result<f64> {
        let site = self.site;
        let datum = self.into_datum()?;
        number(&datum).map_err(|error| error.at(site))
    }

    /// Returns the value as data, if it is data or a single row.
    pub(crate) fn as_datum(&self) -> Option<&Datum> {
        match &self.kind {
            Kind::Datum(datum) => Some(datum),
            Kind::Row(row) => Some(&row.datum),
            _ => None,
        }
    }

    /// The result of `typeOf`.
    pub(crate) fn type_name(&self) -> &'static str {
        match &self.kind {
            Kind::Datum(datum) => datum.type_name(),
            Kind::Database(_) => "DB",
            Kind::Table(_) => "TABLE",
            Kind::TableSlice(_) => "TABLE_SLICE",
            Kind::Selection(..) => "SELECTION<STREAM>",
            Kind::SelectionArray(..) => "SELECTION<ARRAY>",
            Kind::Row(_) => "SELECTION<OBJECT>",
            Kind::Sequence(sequence) if sequence.is_grouped() => "GROUPED_STREAM",
            Kind::Sequence(_) => "STREAM",
            Kind::Grouped(_) => "GROUPED_DATA",
            Kind::Function(_) => "FUNCTION",
        }
    }

    /// The type's name in error messages about wrong types.
    pub(crate) fn raw_type_name(&self) -> &'static str {
        match &self.kind {
            Kind::Datum(_) => "DATUM",
            Kind::Database(_) => "DATABASE",
            Kind::Table(_) => "TABLE",
            Kind::TableSlice(_) => "TABLE_SLICE",
            Kind::Selection(..) | Kind::SelectionArray(..) => "SELECTION",
            Kind::Row(_) => "SINGLE_SELECTION",
            Kind::Sequence(_) => "SEQUENCE",
            Kind::Grouped(_) => "GROUPED_DATA",
            Kind::Function(_) => "FUNCTION",
        }
    }

    pub(crate) fn print(&self) -> Result<String> {
        if let Some(datum) = self.as_datum() {
            return print(datum);
        }
        Ok(match &self.kind {
            Kind::SelectionArray(table, _) | Kind::Selection(table, _) => {
                format!("SELECTION ON table({})", table.name)
            }
            Kind::TableSlice(read) => format!("SELECTION ON table({})", read.table.name),
            Kind::Database(database) => format!("db(\"{}\")", database.name),
            Kind::Table(read) => format!("table(\"{}\")", read.table.name),
            _ => format!("VALUE {}", self.raw_type_name()),
        })
    }

    /// "Expected type X but found Y:" followed by the printed value. For null, the error counts as
    /// a missing value.
    pub(crate) fn type_error(&self, expected: &str) -> EvalError {
        let printed = match self.print() {
            Ok(printed) => printed,
            Err(error) => return error,
        };
        let kind = if self.as_datum().is_some_and(Datum::is_null) {
            ErrorKind::NonExistence
        } else {
            ErrorKind::QueryLogic
        };
        let message = format!("Expected type {expected} but found {}:\n{printed}", self.raw_type_name());
        EvalError::new(kind, message).at(self.site)
    }
}

/// Prints data for an error message. Data that JSON cannot represent is an error.
fn print(datum: &Datum) -> Result<String> {
    datum.check_printable()?;
    Ok(datum.print())
}

/// "Expected type X but found Y." For null, the error counts as a missing value.
pub(crate) fn wrong_type(expected: &str, found: &Datum) -> EvalError {
    let kind = if found.is_null() { ErrorKind::NonExistence } else { ErrorKind::QueryLogic };
    EvalError::new(kind, format!("Expected type {expected} but found {}.", found.type_name()))
}

pub(crate) fn number(datum: &Datum) -> Result<f64> {
    match datum {
        Datum::Number(n) => Ok(*n),
        other => Err(wrong_type("NUMBER", other)),
    }
}

pub(crate) fn text(datum: &Datum) -> Result<Text> {
    match datum {
        Datum::String(text) => Ok(text.clone()),
        other => Err(wrong_type("STRING", other)),
    }
}

/// Up to this number, every integer can be represented as a double.
const INTEGER_MAX: f64 = 9_007_199_254_740_992.0;

pub(crate) fn integer(datum: &Datum) -> Result<i64> {
    let n = number(datum)?;
    let beyond = match n {
        _ if n > INTEGER_MAX => " (>2^53)",
        _ if n < -INTEGER_MAX => " (<-2^53)",
        _ if n.fract() != 0.0 => "",
        _ => return Ok(n as i64),
    };
    Err(EvalError::logic(format!("Number not an integer{beyond}: {}", exact_number(n))))
}

/// An integer as a count or position, unless it is negative. With 32 bits, larger ones than any memory holds are lowered.
#[inline]
pub(crate) fn to_count(integer: i64) -> Option<usize> {
    usize::try_from(integer.min(isize::MAX as i64)).ok()
}
