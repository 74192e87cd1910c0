//! The output of results: as tables for people, or as JSON, JSON Lines or CSV for programs.

mod cell;
mod pretty;
mod row_writer;

use std::io::{self, IsTerminal, Write};

use clap::{Args, ValueEnum};
use photondb_datum::Datum;

pub use cell::plain_text;
pub use pretty::write_pretty;
pub use row_writer::{CellStyle, RowWriter, terminal_width};

use crate::command_error::CommandError;

/// The format of the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    /// A table for people, with one document per row and readable times
    Table,
    /// A single JSON text; a sequence is an array
    Json,
    /// JSON, one row per line
    Ndjson,
    /// Comma-separated values with a header line
    Csv,
}

/// Options for the output of a command.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct OutputArguments {
    /// Format of the output: by default a table on a terminal, and otherwise JSON
    #[arg(short, long, value_name = "FORMAT", env = "PHOTONDB_OUTPUT", global = true)]
    output: Option<OutputFormat>,
}

impl OutputArguments {
    /// Selects a format by its name.
    pub fn with_format(self, name: &str) -> Result<Self, String> {
        let format = OutputFormat::from_str(name, true)
            .map_err(|_| format!("`{name}` is not a format; formats are table, json, ndjson and csv"))?;
        Ok(Self { output: Some(format) })
    }

    /// Whether a format was selected.
    pub fn is_given(&self) -> bool {
        self.output.is_some()
    }

    /// The format of rows.
    pub fn format(&self) -> OutputFormat {
        self.output.unwrap_or_else(|| match io::stdout().is_terminal() {
            true => OutputFormat::Table,
            false => OutputFormat::Json,
        })
    }

    /// Prints rows with the given columns.
    pub fn list(&self, columns: &[&str], rows: impl IntoIterator<Item = Datum>) -> Result<(), CommandError> {
        let names = columns.iter().map(|name| (*name).to_owned()).collect();
        let mut writer = RowWriter::new(io::stdout().lock(), self.format()).with_columns(names);

        // Like a table, CSV has only these columns. Its writer refuses to drop a field.
        let is_narrowed = self.format() == OutputFormat::Csv && !columns.is_empty();
        let narrow =
            |row: &Datum| Datum::object(columns.iter().filter_map(|name| Some((*name, row.get(name)?))));
        for row in rows {
            writer.push(if is_narrowed { narrow(&row) } else { row })?;
        }
        writer.finish()
    }

    /// Prints names as a column or as an array of strings.
    pub fn names(&self, column: &str, names: Vec<String>) -> Result<(), CommandError> {
        let names = names.into_iter().map(Datum::string);
        match self.format() {
            OutputFormat::Json | OutputFormat::Ndjson => self.list(&[], names),
            OutputFormat::Table | OutputFormat::Csv => {
                self.list(&[column], names.map(|name| Datum::object([(column.to_owned(), name)])))
            }
        }
    }

    /// Prints an object, in a table with one field per line.
    pub fn record(&self, fields: Vec<(&str, Datum)>) -> Result<(), CommandError> {
        if self.format() != OutputFormat::Table {
            let columns: Vec<&str> = fields.iter().map(|(name, _)| *name).collect();
            return self.one(&columns, Datum::object(fields.iter().cloned()));
        }
        let width = fields.iter().map(|(name, _)| name.chars().count()).max().unwrap_or_default();
        let lines = fields.iter().map(|(name, value)| format!("{name:width$}  {}\n", plain_text(value)));
        write_all(&lines.collect::<String>())
    }

    /// Prints what was done: a sentence, or an object if a format was selected.
    pub fn report(&self, sentence: &str, fields: &[(&str, Datum)]) -> Result<(), CommandError> {
        match self.output {
            None | Some(OutputFormat::Table) => write_all(&format!("{sentence}\n")),
            Some(_) => {
                let columns: Vec<&str> = fields.iter().map(|(name, _)| *name).collect();
                self.one(&columns, Datum::object(fields.iter().cloned()))
            }
        }
    }

    /// Prints a single object, not within an array.
    fn one(&self, columns: &[&str], object: Datum) -> Result<(), CommandError> {
        let format = match self.format() {
            OutputFormat::Json => OutputFormat::Ndjson,
            other => other,
        };
        Self { output: Some(format) }.list(columns, [object])
    }
}

/// Writes a text to the standard output.
pub fn write_all(text: &str) -> Result<(), CommandError> {
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes()).and_then(|()| out.flush()).map_err(CommandError::Output)
}

/// Converts a number to a value.
pub fn number(count: u64) -> Datum {
    Datum::Number(count as f64)
}

/// Formats a number with a noun: `1 table`, `2 tables`, `0 indexes`.
pub fn counted(count: u64, thing: &str) -> String {
    match thing {
        _ if count == 1 => format!("1 {thing}"),
        _ if thing.ends_with(['x', 's']) => format!("{count} {thing}es"),
        _ => match thing.strip_suffix("ry") {
            Some(stem) => format!("{count} {stem}ries"),
            None => format!("{count} {thing}s"),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn singular_and_plural() {
        assert_eq!(counted(1, "table"), "1 table");
        assert_eq!(counted(0, "table"), "0 tables");
        assert_eq!(counted(2, "index"), "2 indexes");
        assert_eq!(counted(3, "index entry"), "3 index entries");
    }
}
