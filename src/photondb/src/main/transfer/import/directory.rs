//! The files of an export: `DIR/DATABASE/TABLE.json` and `TABLE.info`.

use std::path::{Path, PathBuf};

use photondb_archive::TableDescription;
use photondb_files::{DeclaredColumns, ExportedCells, Format};
use photondb_restore::{Target, declared_columns};

use super::{Input, Origin};
use crate::command_error::CommandError;
use crate::transfer::exported_cells;
use crate::transfer::table_choice::{TableChoice, TableName, is_chosen, unmatched, with_saved_schemas};

/// Returns the selected files of a folder, sorted by name. Hidden files are those of operating
/// systems, such as the `._people.csv` in archives of macOS.
pub fn sources(directory: &Path, choices: &[TableChoice]) -> Result<Vec<Input>, CommandError> {
    let mut sources = Vec::new();
    for folder in entries(directory)?.into_iter().filter(|path| path.is_dir()) {
        for path in entries(&folder)? {
            let Some((table, format)) = stem_and_format(&path) else { continue };
            if table.starts_with('.') || !is_exported(&path, format) {
                continue;
            }
            let Some(database) = folder.file_name().and_then(|name| name.to_str()) else { continue };
            let table = TableName { database: database.to_owned(), table: table.to_owned() };
            let (description, origin) = description(&description_path(&path))?;
            let mut target = Target::described(table, description);
            target.columns = origin.columns().cloned().unwrap_or_default();
            sources.push(Input { path, format, target, origin, source: None });
        }
    }
    let saved = sources.iter().filter_map(|source| source.target.description.as_ref());
    let choices = &with_saved_schemas(choices, saved);
    let names: Vec<(&str, &str)> =
        sources.iter().map(|source| (&*source.target.name.database, &*source.target.name.table)).collect();
    if let Some(choice) = unmatched(choices, &names) {
        let text = format!("{} contains no table that matches `--import {choice}`", directory.display());
        return Err(CommandError::Refused(text));
    }
    if let Some(pair) = sources.windows(2).find(|pair| pair[0].target.name == pair[1].target.name) {
        let [first, second] = [0, 1].map(|position| pair[position].path.display().to_string());
        return Err(CommandError::Refused(format!("{first} and {second} belong to the same table")));
    }
    sources.retain(|source| is_chosen(choices, &source.target.name.database, &source.target.name.table));
    if sources.is_empty() {
        return Err(CommandError::Refused(format!(
            "{} contains no DATABASE/TABLE.json, .ndjson or .csv, and no exported .xlsx or .parquet",
            directory.display()
        )));
    }
    Ok(sources)
}

/// Whether a file belongs to the export. A workbook may also be a user's copy of the CSV file next to it.
fn is_exported(path: &Path, format: Format) -> bool {
    !matches!(format, Format::Xlsx | Format::Parquet)
        || std::fs::read(description_path(path))
            .is_ok_and(|info| exported_cells::has_binary_format(&info, format))
}

fn entries(folder: &Path) -> Result<Vec<PathBuf>, CommandError> {
    let read = || -> std::io::Result<Vec<PathBuf>> {
        let mut paths: Vec<PathBuf> = Vec::new();
        for entry in std::fs::read_dir(folder)? {
            paths.push(entry?.path());
        }
        paths.sort();
        Ok(paths)
    };
    read().map_err(CommandError::file("read", folder))
}

/// Returns the format given by the extension of a file name.
pub fn format_of(path: &Path) -> Option<Format> {
    stem_and_format(path).map(|(_, format)| format)
}

fn stem_and_format(path: &Path) -> Option<(&str, Format)> {
    Format::split_name(path.file_name()?.to_str()?)
}

/// Returns `TABLE.info` for `TABLE.csv` or `TABLE.csv.gz`.
fn description_path(path: &Path) -> PathBuf {
    match stem_and_format(path) {
        Some((stem, _)) => path.with_file_name(format!("{stem}.info")),
        None => path.with_extension("info"),
    }
}

/// Reads the description of a table and the program that wrote it. `None` and `Unknown` if the file
/// does not exist.
fn description(path: &Path) -> Result<(Option<TableDescription>, Origin), CommandError> {
    if !path.exists() {
        return Ok((None, Origin::Unknown));
    }
    let text = photondb_files::read_text(path)?;
    let description = TableDescription::parse(&path.display().to_string(), text.as_bytes())?;
    let columns = Box::new(declared_columns(&description));
    Ok((Some(description), Origin::Export { cells: exported_cells::read(text.as_bytes()), columns }))
}

/// Returns the description next to a single file, and the program that wrote both. A file of that
/// name with other content is ignored, because it may belong to another program.
pub fn description_next_to(path: &Path) -> (Option<TableDescription>, Origin) {
    description(&description_path(path)).unwrap_or((None, Origin::Unknown))
}

impl Origin {
    /// Returns the format of the cells, if this program wrote the file.
    pub fn cells(&self) -> Option<&ExportedCells> {
        match self {
            Self::Export { cells, .. } => cells.as_ref(),
            Self::Unknown => None,
        }
    }

    /// Returns the declared columns of the exported table.
    pub fn columns(&self) -> Option<&DeclaredColumns> {
        match self {
            Self::Export { columns, .. } => Some(columns),
            Self::Unknown => None,
        }
    }
}
