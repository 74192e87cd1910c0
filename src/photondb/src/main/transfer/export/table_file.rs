//! What is decided about the file of a table before its documents are read.

use photondb_archive::TableDescription;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_files::{DeclaredColumn, DeclaredColumns, ExportedCells};
use photondb_reql::TermType;
use photondb_restore::{JsonTexts, declared_columns};

use super::fields::{BOOL, Fields, INTEGER, NUMBER, STRING, TIME};
use super::{ExportArguments, FileFormat};
use crate::command_error::CommandError;
use crate::session::Session;
use crate::transfer::documents::{in_order, table_term};

/// The primary key of a table of SQL whose key has several columns or none. It is no column.
const HIDDEN_KEY: &str = "_key";

/// A table with the columns of its file.
pub struct TableFile<'a> {
    pub table: &'a TableDescription,
    pub declared: DeclaredColumns,
    /// The other fields. They are not looked for if the file is JSON.
    pub fields: Fields,
    /// The names of the columns, in order.
    pub columns: Vec<String>,
    /// Whether the server can return the trailing zeros of its decimals.
    has_written_digits: bool,
    #[cfg(feature = "sql")]
    pub parquet_columns: Vec<photondb_parquet::FileColumn>,
}

impl<'a> TableFile<'a> {
    /// Finds the columns. Unless the file is JSON, this reads the table.
    pub fn new(
        session: &mut Session,
        table: &'a TableDescription,
        arguments: &ExportArguments,
    ) -> Result<Self, CommandError> {
        let declared = declared_columns(table);
        let has_written_digits = declared.iter().any(DeclaredColumn::keeps_digits)
            && session.value(&JsonTexts::probe().start()).is_ok();
        let mut file = Self {
            table,
            declared,
            has_written_digits,
            fields: Fields::default(),
            columns: arguments.fields.clone(),
            #[cfg(feature = "sql")]
            parquet_columns: Vec::new(),
        };
        if arguments.format.has_columns() {
            file.fields = Fields::read(session, table, &file.declared)?;
            if file.columns.is_empty() {
                file.columns = file.all_columns();
            }
        }
        #[cfg(feature = "sql")]
        if arguments.format == FileFormat::Parquet {
            file.parquet_columns = super::parquet::columns(session, &file)?;
        }
        Ok(file)
    }

    /// The primary key unless it is declared or hidden, the declared columns, and the other fields by name.
    fn all_columns(&self) -> Vec<String> {
        let key = self.table.primary_key.as_str();
        let is_hidden =
            !self.declared.is_empty() && (key == HIDDEN_KEY || self.declared.formed_key().is_some());
        let own_key = Some(key).filter(|_| !is_hidden && self.declared.get(key).is_none());
        let declared = self.declared.iter().map(|column| column.name.as_str());
        let others = self.fields.names().filter(|name| *name != key);
        own_key.into_iter().chain(declared).chain(others).map(str::to_owned).collect()
    }

    /// The query for the documents in the order of their keys.
    pub fn query(&self, arguments: &ExportArguments) -> Vec<u8> {
        let mut documents = in_order(self.table, table_term(self.table, arguments.read_outdated));
        if self.has_written_digits {
            documents = JsonTexts::select_digits(&documents);
        }
        if !arguments.fields.is_empty() {
            let mut terms = vec![documents];
            terms.extend(arguments.fields.iter().map(|field| Term::from(field.as_str())));
            documents = Term::call(TermType::Pluck, &terms, &[]);
        }
        documents.start()
    }

    /// Removes the primary key from a row of that query, if the file has no column for it.
    pub fn without_hidden_key(&self, row: Datum) -> Datum {
        let key = &self.table.primary_key;
        match row {
            Datum::Object(row) if !self.columns.is_empty() && !self.columns.contains(key) => {
                Datum::Object(row.without(key))
            }
            other => other,
        }
    }

    /// For each column of the file, its declaration.
    pub fn declarations(&self) -> Vec<Option<&DeclaredColumn>> {
        self.columns.iter().map(|name| self.declared.get(name)).collect()
    }

    /// How the cells are written, if the format does not say so itself.
    pub fn cells(&self, arguments: &ExportArguments) -> Option<ExportedCells> {
        let is_scalar = |kind: &&str| [STRING, NUMBER, INTEGER, BOOL, TIME].contains(kind);
        match arguments.format {
            FileFormat::Csv => Some(ExportedCells {
                text_columns: self.fields.with_types(|types| matches!(types, [] | [STRING])),
                mixed_columns: self.fields.with_types(|types| types.len() > 1 && types.contains(&STRING)),
                declared_columns: self.declared.iter().map(|column| column.name.to_string()).collect(),
                has_text_marks: arguments.spreadsheet,
                ..ExportedCells::default()
            }),
            FileFormat::Xlsx => Some(ExportedCells {
                json_columns: self.fields.with_types(|types| !types.iter().all(is_scalar)),
                ..ExportedCells::default()
            }),
            FileFormat::Json | FileFormat::Ndjson | FileFormat::Parquet => None,
        }
    }
}
