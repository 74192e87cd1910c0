//! `photondb import --dry-run`: shows how a file would be imported.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use photondb_files::Destination;
use photondb_restore::{PRIMARY_KEY_DEFAULT, Target};

use super::{FileOptions, ImportArguments, Origin, directory, format_and_source, inputs, stored_table};
use crate::command_error::CommandError;
use crate::output::{OutputFormat, RowWriter, write_all};
use crate::printable::printable;
use crate::progress::Progress;

/// Number of documents to show.
const ROWS_SHOWN: usize = 10;

/// Prints the detected format of a file and its first documents. The whole file is read, so that
/// the notes and errors are those of an import.
pub fn print(arguments: &ImportArguments, file: &Path) -> Result<(), CommandError> {
    let (format, source) = format_and_source(arguments, file)?;
    let (_, origin) = directory::description_next_to(file);
    let options =
        FileOptions { path: file.to_owned(), format, origin, arguments, text_columns: BTreeSet::new() };
    let progress = Progress::start(options.bytes(), arguments.tool.quiet);
    let destination = existing_table(arguments, file, &progress).unwrap_or_else(|| {
        let columns = options.origin.columns().filter(|_| arguments.follows_descriptions());
        let primary_key = arguments.pkey.as_deref().unwrap_or(PRIMARY_KEY_DEFAULT);
        Destination::planned(primary_key).with_columns(columns.cloned().unwrap_or_default())
    });
    let mut rows = options.open(source, destination, &progress)?;
    let mut documents = Vec::new();
    let mut bytes_before = rows.bytes_read();
    while let Some(row) = rows.next_row()? {
        if documents.len() < ROWS_SHOWN {
            documents.push(row.document);
        }
        progress.advance(1, rows.bytes_read() - bytes_before);
        bytes_before = rows.bytes_read();
    }
    progress.finish();
    let output = arguments.tool.output;
    if output.is_given() {
        rows.notes()
            .iter()
            .filter(|_| !arguments.tool.quiet)
            .for_each(|note| eprintln!("{}", printable(note)));
    } else {
        let notes = rows.notes().into_iter().map(|note| format!("{}\n", printable(&note)));
        let source = match options.origin {
            Origin::Export { .. } if rows.is_table() => {
                "note: this is an export; TABLE.info in the same folder determines the types\n"
            }
            Origin::Export { .. } | Origin::Unknown => "",
        };
        write_all(&format!("{}\n{source}{}", printable(&rows.summary()), notes.collect::<String>()))?;
    }
    let format = if output.is_given() { output.format() } else { OutputFormat::Ndjson };
    let mut writer = RowWriter::new(io::stdout().lock(), format);
    documents.into_iter().try_for_each(|document| writer.push(document))?;
    writer.finish()
}

/// Reads the table, if the options say that it may exist.
fn existing_table(arguments: &ImportArguments, file: &Path, progress: &Progress) -> Option<Destination> {
    let name = inputs::table_for(arguments, file).ok().filter(|_| arguments.may_exist())?;
    match arguments.tool.session.open() {
        Ok(mut session) => stored_table(&mut session, &Target::described(name, None)),
        Err(error) => {
            progress.note(&format!("note: the columns of {name} are unknown: {error}"));
            None
        }
    }
}
