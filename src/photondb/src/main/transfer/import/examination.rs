//! Reads the start of each file before anything is created, and decides what the files of a table share.

use std::collections::{BTreeMap, BTreeSet};

use photondb_datum::Datum;
use photondb_files::{DeclaredColumn, DeclaredColumns, Description, Format};
use photondb_restore::Target;
use photondb_table::{ColumnType, ScalarType};

use super::Job;
use super::rows::FileRows;
use crate::command_error::CommandError;
use crate::progress::Progress;
use crate::session::Session;

/// What the files of one table have shown.
#[derive(Default)]
struct Findings {
    files_with_documents: usize,
    /// The types that each column has in the CSV files.
    types: BTreeMap<String, BTreeSet<&'static str>>,
    /// The columns that the table has to declare to keep their values.
    needed: Vec<DeclaredColumn>,
}

/// Opens each named file, so that an ambiguous one is found before anything is created. Only streams
/// and the first file stay open.
pub fn examine(
    session: &mut Session,
    jobs: &mut [Job<'_>],
    targets: &mut [Target],
    progress: &Progress,
) -> Result<(), CommandError> {
    let mut findings: BTreeMap<usize, Findings> = BTreeMap::new();
    for (position, job) in jobs.iter_mut().enumerate().filter(|(_, job)| job.source.is_some()) {
        let target = &mut targets[job.target];
        let is_kept = position == 0 || !job.file.path.is_file();
        let hidden = Progress::start(0, true);
        let rows = job.open(session, target, if is_kept { progress } else { &hidden })?;
        let found = findings.entry(job.target).or_default();
        if !rows.is_empty() {
            if found.files_with_documents == 0 && !target.existed && job.file.arguments.pkey.is_none() {
                choose_primary_key(target, &rows, progress);
            }
            found.add(rows.description(), job.file.format);
        }
        job.rows = is_kept.then_some(rows);
    }
    for (position, found) in &findings {
        let target = &mut targets[*position];
        if !target.existed {
            found.declare(target);
        }
        if found.files_with_documents > 1 {
            jobs.iter_mut().filter(|job| job.target == *position).try_for_each(|job| found.align(job))?;
        }
    }
    Ok(())
}

impl Findings {
    fn add(&mut self, file: &Description, format: Format) {
        self.files_with_documents += 1;
        self.needed.extend(file.needed_columns.iter().cloned());
        let empty: BTreeSet<&String> = file.empty_columns.iter().collect();
        for (name, kind) in
            file.columns.iter().filter(|(name, _)| format == Format::Csv && !empty.contains(name))
        {
            self.types.entry(name.clone()).or_default().insert(kind);
        }
    }

    /// Gives a new table the columns that its files need.
    fn declare(&self, target: &mut Target) {
        let was_free = target.columns.is_empty();
        // A column whose type differs between the files is text.
        let has_one_type = |name: &str| self.types.get(name).is_none_or(|kinds| kinds.len() == 1);
        for column in self.needed.iter().filter(|column| has_one_type(&column.name)) {
            // Another file may have other digits.
            let has_decimals = |other: &DeclaredColumn| other.name == column.name && other.has_decimals();
            let is_open = self.files_with_documents > 1 && self.needed.iter().any(has_decimals);
            let scalar = if is_open { ScalarType::UnconstrainedNumeric } else { column.column_type.scalar };
            target
                .columns
                .add(DeclaredColumn::new(&column.name, ColumnType { scalar, ..column.column_type }));
        }
        if was_free && !target.columns.is_empty() {
            // By default, SQL would only show the declared columns.
            target.sql_settings = Some(Datum::object([("infers_columns", Datum::Bool(true))]));
        }
    }

    /// Makes a file give its columns the same types as the other files do.
    fn align(&self, job: &mut Job<'_>) -> Result<(), CommandError> {
        let differing = self.types.iter().filter(|(_, kinds)| kinds.len() > 1).map(|(name, _)| name.clone());
        let long =
            self.needed.iter().filter(|column| column.has_numbers()).map(|column| column.name.to_string());
        job.file.text_columns = match job.file.format {
            Format::Csv => differing.collect(),
            Format::Parquet => long.collect(),
            _ => BTreeSet::new(),
        };
        if job.file.path.is_file() {
            job.rows.take_if(|_| !job.file.text_columns.is_empty() || !self.needed.is_empty());
            return Ok(());
        }
        let Some(Description { columns, needed_columns, .. }) = job.rows.as_ref().map(FileRows::description)
        else {
            return Ok(());
        };
        let is_settled =
            |name: &str, kind| kind == "string" || needed_columns.iter().any(|column| column.name == *name);
        match columns
            .iter()
            .find(|(name, kind)| job.file.text_columns.contains(name) && !is_settled(name, *kind))
        {
            Some((name, _)) => Err(CommandError::Refused(format!(
                "`{name}` has different types in the files, and {} cannot be read again: save it as a file",
                job.file.path.display()
            ))),
            None => Ok(()),
        }
    }
}

/// Gives a new table the primary key that its documents had, or suggests it in case of doubt.
fn choose_primary_key(target: &mut Target, rows: &FileRows, progress: &Progress) {
    if let Some(key) = rows.description().primary_key {
        progress.note(&format!(
            "note: the primary key of {} is `{key}`; use --pkey to choose another",
            target.name
        ));
        key.clone_into(&mut target.primary_key);
    } else if rows.begins_with_field("_id") && !rows.begins_with_field(&target.primary_key) {
        progress.note(&format!(
            "note: {} generates its keys; use --pkey _id to keep those of the file",
            target.name
        ));
    }
}

/// The columns of an exported table, for a new one with this primary key.
pub fn columns_for_key(exported: &DeclaredColumns, primary_key: &str) -> DeclaredColumns {
    if exported.formed_key().is_none_or(|key| key == primary_key) {
        return exported.clone();
    }
    let mut columns = DeclaredColumns::default();
    exported.iter().for_each(|column| columns.add(column.clone()));
    columns
}
