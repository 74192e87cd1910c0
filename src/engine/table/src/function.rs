//! Interfaces for functions that convert documents to other values. The evaluator that implements
//! them is injected.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::IndexKind;
use photondb_datum::{Datum, DatumRef, FieldLookup, Text};

use crate::columns::{ColumnBatch, FieldPath};
use crate::derivation::Derivations;
use crate::error::{ProgramError, RowError, TableError};
use crate::index_method::IndexDefinition;
use crate::read::Source;
use crate::view::ViewProgram;
use crate::write::Verb;

/// Loads stored functions. Provided by the crate that assembles the server.
pub trait Evaluator: Send + Sync {
    /// Loads the function of an index.
    fn index_function(&self, stored: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError>;

    /// Whether the last release may have computed other values for the function of an index.
    fn has_index_changed(&self, _stored: &[u8]) -> bool {
        false
    }

    /// The same for the query of a view.
    fn has_view_changed(&self, _query: &str) -> bool {
        false
    }

    /// What the text of a function names by constants, possibly with repetitions. Nothing if it cannot be parsed.
    fn named_inputs(&self, _text: &str) -> Vec<NamedInput> {
        Vec::new()
    }

    /// Whether this server has indexes of a kind other than [`IndexKind::Ordered`], which tables
    /// implement themselves.
    fn has_index_kind(&self, _kind: &IndexKind) -> bool {
        false
    }

    /// Loads an index of such a kind. Returns an error if an option in its function is wrong.
    fn index_definition(&self, kind: &IndexKind, _function: &[u8]) -> Result<IndexDefinition, RowError> {
        Err(no_index_kind(kind))
    }

    /// Loads the write hook of a table.
    fn write_hook(&self, stored: &[u8]) -> Result<Arc<dyn WriteHook>, RowError>;

    /// Loads the function of a check.
    fn check_function(&self, _text: &str) -> Result<Arc<dyn CheckFunction>, RowError> {
        Err(no_declared_functions())
    }

    /// Loads the function for the default of a column.
    fn default_function(&self, _text: &str) -> Result<Arc<dyn DefaultFunction>, RowError> {
        Err(no_declared_functions())
    }

    /// Loads the query of a view.
    fn view(&self, _query: &str) -> Result<Arc<dyn ViewProgram>, RowError> {
        Err(RowError::new("This server has no views."))
    }

    /// Loads a program that [`Program::encode`] has encoded, perhaps on another server.
    fn program(&self, _encoded: Bytes) -> Result<Arc<dyn Program>, RowError> {
        Err(no_byte_form())
    }

    /// Loads the function of a write that [`WriteFunction::encode`] has encoded.
    fn write_function(&self, _encoded: Bytes) -> Result<Arc<dyn WriteFunction>, RowError> {
        Err(no_byte_form())
    }

    /// Loads the function of an insert that [`ConflictFunction::encode`] has encoded.
    fn conflict_function(&self, _encoded: Bytes) -> Result<Arc<dyn ConflictFunction>, RowError> {
        Err(no_byte_form())
    }

    /// Encodes the error of a program. By default, only its message remains.
    fn encode_error(&self, error: &ProgramError) -> Vec<u8> {
        error.to_string().into_bytes()
    }

    /// Decodes an error that [`Evaluator::encode_error`] has encoded.
    fn decode_error(&self, encoded: Bytes) -> ProgramError {
        ProgramError::new(RowError::new(String::from_utf8_lossy(&encoded)))
    }
}

/// A table that a function reads, or an index by which it does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedInput {
    /// The table's database, or `None` for the default one.
    pub database: Option<Text>,
    /// The table's name.
    pub table: Text,
    /// The index's name.
    pub index: Option<Text>,
}

fn no_declared_functions() -> RowError {
    RowError::new("This server cannot load functions of declarations.")
}

fn no_byte_form() -> RowError {
    RowError::new("This server cannot load functions of queries.")
}

/// The error for an index whose kind this server does not have.
pub fn no_index_kind(kind: &IndexKind) -> RowError {
    RowError::new(match kind {
        IndexKind::Named(name) => format!("This server has no indexes of the kind `{name}`."),
        IndexKind::Ordered { .. } | IndexKind::Geo { .. } => {
            "This server has no geospatial indexes.".to_owned()
        }
    })
}

/// Why the function of an index has no value for a document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Omission {
    /// A field is missing or null, as is usual in a sparse index.
    Missing,
    /// The function has raised an error with this message, perhaps to leave the document out.
    Raised(String),
    /// Any other error, with its message.
    Failed(String),
}

/// The function of an index.
pub trait IndexFunction: Send + Sync {
    /// The value of a document, from which the index's method makes entries. `None` if the function
    /// fails or returns nothing: then the index does not contain the document.
    ///
    /// An error means that the value is unknown, for example because a plugin has exceeded a limit. It fails the write or the
    /// build.
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError>;

    /// Why a document has no value, if a field of it has the wrong type. `None` for a missing or null field, and for an
    /// error that the function raises to leave the document out.
    fn type_error(&self, _document: &Datum) -> Option<RowError> {
        None
    }

    /// Why [`value`](Self::value) has nothing for a document. `None` if it has a value, or knows no reasons.
    fn omission(&self, _document: &Datum) -> Option<Omission> {
        None
    }

    /// The field whose value the function returns, if it does nothing else.
    fn field(&self) -> Option<&FieldLookup> {
        None
    }

    /// The position of a field at the top of documents in the array that the function returns, if it is there unchanged.
    fn position_of_field(&self, _field: &str) -> Option<usize> {
        None
    }

    /// Whether its value may depend on a field at the top of documents.
    fn may_read(&self, _field: &str) -> bool {
        true
    }

    /// Whether the index calls a plugin, so that even one document can take seconds.
    fn calls_plugin(&self) -> bool {
        false
    }

    /// Whether two documents certainly have the same value. Cheaper than computing both.
    fn agree(&self, _old: &Datum, _new: &Datum) -> bool {
        false
    }
}

/// The function of a write, applied to one document.
pub trait WriteFunction: Send + Sync {
    /// Returns the new row for the old one, which is null if there is none. Null deletes the row.
    fn new_row(&self, old: &Datum) -> Result<Datum, RowError>;

    /// What a row must satisfy when it is locked. Other rows, and missing ones, are skipped.
    fn condition(&self) -> Option<&dyn WriteCondition> {
        None
    }

    /// Set if it is an update in the sense of SQL.
    fn assignment(&self) -> Option<&dyn Assignment> {
        None
    }

    /// How it uses the old row. Only the tables of an application's replica ask.
    fn derivations(&self) -> Derivations {
        Derivations::default()
    }

    /// Whether the rows that it deletes must be gone, even from a table that keeps deleted rows.
    fn erases(&self) -> bool {
        false
    }

    /// The function in bytes, for [`Evaluator::write_function`]. See [`Program::encode`].
    fn encode(&self) -> Option<Vec<u8>> {
        None
    }
}

/// An update in the sense of SQL, within a transaction. It fires triggers even if it changes nothing, and it may give its
/// row another primary key. After a refusal, its statement must be undone.
pub trait Assignment {
    /// The columns that it sets. Empty for a whole document, which sets those that it changes.
    fn columns(&self) -> &[Text];

    /// Fields that a row loses with its old key, because the transaction has dropped their columns.
    fn leftovers(&self) -> &[Text] {
        &[]
    }
}

/// Why a query has selected the rows of a write. Another write may have changed them since.
pub trait WriteCondition {
    /// The reads that must still find a row. Only [`Source::Index`] is tested, whose ranges must ascend without overlap.
    fn sources(&self) -> &[Source];

    /// Whether a row that they find passes the filters.
    fn holds(&self, row: &Datum) -> Result<bool, RowError>;
}

/// Resolves the conflict of an insert with an existing document.
pub trait ConflictFunction: Send + Sync {
    /// Returns the row to store, given the stored and the inserted one.
    fn resolve(&self, old: &Datum, new: &Datum) -> Result<Datum, RowError>;

    /// See [`WriteFunction::derivations`].
    fn derivations(&self) -> Derivations {
        Derivations::default()
    }

    /// Whether a stored row is left alone, without a write hook or a new stamp.
    fn ignores_conflicts(&self) -> bool {
        false
    }

    /// Whether it can return null, which deletes the stored row.
    fn may_delete(&self) -> bool {
        false
    }

    /// The function in bytes, for [`Evaluator::conflict_function`]. See [`Program::encode`].
    fn encode(&self) -> Option<Vec<u8>> {
        None
    }
}

/// The arguments of a write hook besides the rows.
pub struct WriteHookContext<'a> {
    /// The primary key of the new row, or null if there is none.
    pub primary_key: &'a Datum,
    /// The time of the query.
    pub timestamp: &'a Datum,
    /// Whether the row is inserted, replaced or deleted.
    pub verb: Verb,
}

/// A function that is applied to every write of a table.
pub trait WriteHook: Send + Sync {
    /// Returns the row to store instead of `new`. Either row is null if it does not exist.
    fn apply(&self, context: &WriteHookContext<'_>, old: &Datum, new: &Datum) -> Result<Datum, RowError>;
}

/// The condition of a [`Check`](crate::Check).
pub trait CheckFunction: Send + Sync {
    /// Whether a row may be stored at this time. As in SQL, it may if the result is unknown, because a field is missing.
    /// `row` has no null fields and no numbers as strings, and `stored` is the row as it is.
    fn passes(&self, row: &Datum, stored: &Datum, now_seconds: f64) -> Result<bool, RowError>;
}

/// The function for the default of a column.
pub trait DefaultFunction: Send + Sync {
    /// Computes the value for a row that is written at this time.
    fn value(&self, now_seconds: f64) -> Result<Datum, RowError>;
}

/// The part of a query that runs next to the data: maps, filters and aggregations.
pub trait Program: Send + Sync {
    /// Starts the program for one stream of rows.
    fn start(&self) -> Box<dyn RowMachine>;

    /// The program in bytes, for [`Evaluator::program`]. Only called to send it to another server.
    /// Returns `None` if the program needs something that only this process has. Then the caller must
    /// run it on rows that it fetches.
    fn encode(&self) -> Option<Vec<u8>> {
        None
    }

    /// How its results depend on the order of the rows.
    fn row_order(&self) -> RowOrder {
        RowOrder::Needed
    }

    /// Whether it reads the documents. Otherwise, it may receive null instead of a document that an index
    /// has found.
    fn reads_documents(&self) -> bool {
        true
    }

    /// Whether it has the same results for documents that lack all but some fields at their top. It asks `has` for each field
    /// that it needs.
    fn needs_only(&self, _has: &dyn Fn(&Text) -> bool) -> bool {
        false
    }

    /// The fields that [`RowMachine::batch`] can use instead of documents. Only called for long scans.
    fn fields(&self) -> Vec<FieldPath> {
        Vec::new()
    }
}

/// How the results of a program depend on the order of the rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowOrder {
    /// Each result belongs to one row, and the results have the order of their rows.
    Kept,
    /// The program can run on parts of the rows, whose results are combined in any order.
    Irrelevant,
    /// The program must run on all rows in their order, or on consecutive parts of them.
    Needed,
}

/// A running program.
pub trait RowMachine: Send {
    /// Processes a row and appends the resulting rows.
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> Result<Flow, ProgramError>;

    /// Processes rows with the same effect as [`RowMachine::row`] for each selected one. Returns how many rows it has
    /// passed, which is less than all only if the batch is full or no more are needed.
    fn batch(
        &mut self,
        batch: &mut ColumnBatch<'_>,
        out: &mut Vec<Datum>,
    ) -> Result<(usize, Flow), TableError> {
        batch.by_rows(self, out)
    }

    /// Whether its query has been cancelled, so that it ignores the next row and stops.
    fn is_cancelled(&self) -> bool {
        false
    }

    /// Called once after the last row. Appends the results of aggregations.
    fn finish(&mut self, out: &mut Vec<Datum>) -> Result<(), ProgramError>;
}

/// Whether a program needs more rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flow {
    /// More rows are needed.
    Continue,
    /// No more rows are needed. The stream ends after `finish`.
    Stop,
}

/// A row for a program, borrowed from where it is stored.
#[derive(Clone, Copy)]
pub struct Row<'a> {
    /// The document.
    pub document: DatumRef<'a>,
    /// The buffer that contains the document.
    pub storage: &'a Bytes,
    /// The index value by which the row was found. `None` for reads without an index.
    pub index_value: Option<&'a Datum>,
}

impl Row<'_> {
    /// The document as an owned value that shares the storage.
    pub fn to_datum(&self) -> Datum {
        self.document.to_datum_sharing([self.storage])
    }
}

macro_rules! opaque_debug {
    ($($name:ident),*) => {$(
        impl fmt::Debug for dyn $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(stringify!($name))
            }
        }
    )*};
}

opaque_debug!(Evaluator, IndexFunction, WriteFunction, ConflictFunction, WriteHook, Program);
