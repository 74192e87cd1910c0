//! What is known about the table into which a file is imported.

use std::collections::{BTreeMap, BTreeSet};

use photondb_datum::Datum;

use crate::declared::{DeclaredColumn, DeclaredColumns};
use crate::message::{Message, excerpt};

/// Size in bytes at which a sample is complete, even if it has few documents.
const SAMPLE_BYTES_MAX: usize = 1024 * 1024;

/// The primary key of a table, its declared columns, and the types of its fields in a sample of its documents.
#[derive(Clone, Debug, Default)]
pub struct Destination {
    primary_key: String,
    columns: DeclaredColumns,
    is_planned: bool,
    types: BTreeMap<String, BTreeSet<&'static str>>,
    sample_bytes: usize,
}

impl Destination {
    /// Number of documents that a sample should have.
    pub const SAMPLE_DOCUMENTS: u32 = 200;

    /// A table without documents.
    pub fn new(primary_key: &str) -> Self {
        Self { primary_key: primary_key.to_owned(), ..Self::default() }
    }

    /// A table that will be created with the [columns that the file needs](crate::Description::needed_columns).
    pub fn planned(primary_key: &str) -> Self {
        Self { is_planned: true, ..Self::new(primary_key) }
    }

    /// Sets the declared columns.
    #[must_use]
    pub fn with_columns(self, columns: DeclaredColumns) -> Self {
        Self { columns, ..self }
    }

    /// Whether the table will get the columns that the file needs.
    pub fn is_planned(&self) -> bool {
        self.is_planned
    }

    /// The declared columns.
    pub fn columns(&self) -> &DeclaredColumns {
        &self.columns
    }

    /// The columns that the table has when it receives a file that needs these.
    pub(crate) fn columns_with(&self, needed: &[DeclaredColumn]) -> DeclaredColumns {
        let mut columns = self.columns.clone();
        for column in needed.iter().filter(|_| self.is_planned) {
            columns.add(column.clone());
        }
        columns
    }

    /// Adds a document of the table to the sample. Returns whether more are wanted.
    pub fn add(&mut self, document: &Datum) -> bool {
        for (field, value) in document.as_object().into_iter().flat_map(|object| object.iter()) {
            if let Some(kind) = type_name(&value) {
                self.types.entry(field.to_string()).or_default().insert(kind);
            }
        }
        self.sample_bytes += document.packed_bytes();
        self.sample_bytes < SAMPLE_BYTES_MAX
    }

    pub(crate) fn primary_key(&self) -> &str {
        &self.primary_key
    }

    /// Whether the sample has no values.
    pub(crate) fn is_empty(&self) -> bool {
        self.types.is_empty()
    }

    /// The type of a field, if all of its values in the sample have the same one.
    pub(crate) fn only_type(&self, field: &str) -> Option<&'static str> {
        self.types.get(field).filter(|kinds| kinds.len() == 1)?.first().copied()
    }

    /// The note for a field that has a type in the file which it never has in the sample.
    pub(crate) fn mismatch(&self, field: &str, kind: &str) -> Option<Message> {
        if self.columns.get(field).is_some() {
            return None;
        }
        let kinds = self.types.get(field).filter(|kinds| !kinds.contains(kind))?;
        let kinds = kinds.iter().copied().collect::<Vec<&str>>().join(" or ");
        Some(Message::new(format!(
            "`{}` has the type {kind} in this file, but {kinds} in the table, and values of different types are never equal",
            excerpt(field)
        )))
    }
}

/// The type of a value, named like the types of columns. `None` for null, which fits any field.
pub(crate) fn type_name(value: &Datum) -> Option<&'static str> {
    match value {
        Datum::Null => None,
        Datum::Bool(_) => Some("bool"),
        Datum::Number(_) => Some("number"),
        Datum::String(_) => Some("string"),
        _ if value.is_time() => Some("time"),
        _ => Some("json"),
    }
}
