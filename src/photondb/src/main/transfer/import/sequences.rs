//! Values for columns whose default is `nextval` of a separate sequence, which only SQL can compute.

use std::collections::VecDeque;
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_files::{DeclaredColumn, DeclaredColumns, FileError, Row};

use super::rows::FileRows;
use crate::admin::status::field;
use crate::command_error::CommandError;
use crate::output::plain_text;
use crate::session::SessionPool;
use crate::shell::sql::SqlClient;
use crate::transfer::loader::BATCH_ROWS_MAX;

/// Size of the documents at which no more are read ahead.
const AHEAD_BYTES_MAX: usize = 1 << 20;

/// Reads ahead, so that one request draws exactly as many numbers as a batch needs.
pub struct SequenceDefaults {
    client: SqlClient,
    database: String,
    /// Each with the name of its sequence.
    columns: Vec<(DeclaredColumn, String)>,
    ahead: VecDeque<Row>,
    /// The end of the file or its error, which follows these rows.
    end: Option<Result<(), FileError>>,
}

impl SequenceDefaults {
    /// The defaults in the `info` of a table.
    pub fn new(info: &Datum, pool: &Arc<SessionPool>) -> Self {
        let drawn = |column: &DeclaredColumn| {
            let sequence = sequence_of(&field(info, &["sql", "columns", column.name.as_str()]))?;
            column.has_default.then(|| (column.clone(), sequence))
        };
        Self {
            client: SqlClient::new(Arc::clone(pool)),
            database: plain_text(&field(info, &["db", "name"])),
            columns: DeclaredColumns::from_info(info).iter().filter_map(drawn).collect(),
            ahead: VecDeque::new(),
            end: None,
        }
    }

    /// The next document of a file, with the numbers that it lacks.
    pub fn next_row(&mut self, rows: &mut FileRows) -> Result<Option<Row>, CommandError> {
        if self.columns.is_empty() {
            return Ok(rows.next_row()?);
        }
        if self.ahead.is_empty() {
            self.read_ahead(rows);
            self.fill()?;
        }

        if self.ahead.is_empty() {
            self.end.take().transpose()?;
        }
        Ok(self.ahead.pop_front())
    }

    fn read_ahead(&mut self, rows: &mut FileRows) {
        let mut bytes = 0;
        while self.end.is_none() && self.ahead.len() < BATCH_ROWS_MAX && bytes < AHEAD_BYTES_MAX {
            match rows.next_row() {
                Ok(Some(row)) => {
                    bytes += row.document.packed_bytes();
                    self.ahead.push_back(row);
                }
                end => self.end = Some(end.map(drop)),
            }
        }
    }

    fn fill(&mut self) -> Result<(), CommandError> {
        let Some(first_line) = self.ahead.front().map(|row| row.line) else { return Ok(()) };
        for (column, sequence) in &self.columns {
            let lacking: Vec<&mut Row> =
                self.ahead.iter_mut().filter(|row| row.document.get(&column.name).is_none()).collect();
            if lacking.is_empty() {
                continue;
            }

            let failed = |reason: String| {
                CommandError::Refused(format!(
                    "line {first_line}: no default for `{}`: {reason}",
                    column.name
                ))
            };
            let query =
                format!("SELECT {} FROM generate_series(1, {})", call(&quoted(sequence)), lacking.len());
            let numbers =
                self.client.names(&query, &self.database).map_err(|error| failed(error.to_string()))?;
            for (row, number) in lacking.into_iter().zip(numbers) {
                if let Datum::Object(fields) = row.document.clone() {
                    let value = column.parse(&number).map_err(failed)?;
                    row.document = Datum::Object(fields.with(column.name.clone(), value));
                }
            }
        }
        Ok(())
    }
}

/// The sequence in SQL's note on a column, if the default is only its call. The text of the note is never run, because whoever
/// configures a table could then act with the rights of the importing user.
fn sequence_of(note: &Datum) -> Option<String> {
    let name = plain_text(&note.get("used_sequences")?.as_array()?.get(0)?);
    let default = plain_text(&field(note, &["default", "sql"]));
    (default == call(&name) || default == call(&quoted(&name))).then_some(name)
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn call(identifier: &str) -> String {
    format!("nextval('{}'::regclass)", identifier.replace('\'', "''"))
}
