//! Reads the documents of a file.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use photondb_files::{Description, FileError, Format, ReadOptions, Row, Rows, Source};

use super::flags;
use crate::command_error::CommandError;
use crate::progress::Progress;

/// Stands for the standard input.
const FROM_INPUT: &str = "-";
/// Maximum number of columns in the summary.
const COLUMNS_SHOWN_MAX: usize = 30;

/// The documents of a file.
pub struct FileRows {
    name: String,
    rows: Rows,
    /// The first document, until it is returned.
    first: Option<Row>,
    is_table: bool,
    is_empty: bool,
    bytes_read: Arc<AtomicU64>,
}

/// Opens a file or the standard input.
pub fn source(path: &Path) -> Result<Source, CommandError> {
    if path.is_dir() {
        let text =
            format!("{} is a folder: name its files, or use -d for the folder of an export", path.display());
        return Err(CommandError::Refused(text));
    }
    let opened = match path.as_os_str() == FROM_INPUT {
        true => Source::stream(io::stdin()),
        false => Source::path(path),
    };
    opened.map_err(CommandError::file("open", path))
}

impl FileRows {
    /// Opens a file and reads its first document, so that a file of the wrong kind fails here. A CSV
    /// file is read to its end first, with progress shown in `progress`.
    pub fn open(
        path: &Path,
        mut source: Source,
        format: Format,
        options: &ReadOptions,
        progress: &Progress,
    ) -> Result<Self, CommandError> {
        let (name, bytes_read) = (path.display().to_string(), source.bytes_read());
        progress.set_message(format!("reading {name}"));
        let mut rows = progress.follow(&bytes_read, || Rows::open(&name, &mut source, format, options))?;
        let first = rows.next_row()?;
        Ok(Self {
            name,
            rows,
            is_empty: first.is_none(),
            first,
            is_table: matches!(format, Format::Csv | Format::Xlsx),
            bytes_read,
        })
    }

    /// Returns the next document.
    pub fn next_row(&mut self) -> Result<Option<Row>, FileError> {
        match self.first.take() {
            Some(first) => Ok(Some(first)),
            None => self.rows.next_row(),
        }
    }

    /// Returns the number of bytes read so far. Those of CSV files count twice.
    pub fn bytes_read(&self) -> u64 {
        self.bytes_read.load(Ordering::Relaxed)
    }

    /// Returns the detected format of the file as text.
    pub fn summary(&self) -> String {
        let Description { encoding, separator, columns, sheet, .. } = self.rows.description();
        let encoding = match sheet {
            Some(sheet) => format!("sheet `{sheet}`"),
            None if self.rows.format() == Format::Parquet => "Parquet".to_owned(),
            None => (*encoding).to_owned(),
        };
        let separator = match separator {
            _ if self.rows.format().is_streamed() => return format!("{}: {encoding}", self.name),
            None => String::new(),
            Some('\t') => ", separated by tabs".to_owned(),
            Some(other) => format!(", separated by `{other}`"),
        };
        let shown = columns.iter().take(COLUMNS_SHOWN_MAX).map(|(name, kind)| format!("{name} ({kind})"));
        let mut shown = shown.collect::<Vec<String>>().join(", ");
        if columns.len() > COLUMNS_SHOWN_MAX {
            shown.push_str(&format!(" and {} more", columns.len() - COLUMNS_SHOWN_MAX));
        }
        format!("{}: {encoding}{separator}; columns: {shown}", self.name)
    }

    /// What was detected in the file.
    pub fn description(&self) -> &Description {
        self.rows.description()
    }

    /// Whether the file has no documents.
    pub fn is_empty(&self) -> bool {
        self.is_empty
    }

    /// Whether the first document has a field. Only valid before that document is returned.
    pub fn begins_with_field(&self, name: &str) -> bool {
        self.first.as_ref().is_some_and(|row| row.document.get(name).is_some())
    }

    /// Returns the notes so far, as lines to print.
    pub fn notes(&self) -> Vec<String> {
        let empty = self.is_empty.then(|| format!("note: {} has no documents to import", self.name));
        self.rows.notes().iter().map(|note| format!("note: {}", note.render(flags))).chain(empty).collect()
    }

    /// Whether the file is CSV or a workbook, whose column types and notes are known from the start.
    pub fn is_table(&self) -> bool {
        self.is_table
    }
}
