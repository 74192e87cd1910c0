//! The outcome of a statement, in a form that can be recorded and compared.

use std::fmt;

use postgres::{Client, SimpleQueryMessage};

/// How many lines of a result a report shows.
const MAX_SHOWN_LINES: usize = 12;

/// The outcome of a statement.
#[derive(Clone, Debug)]
pub enum Answer {
    /// No result, but the number in the command tag, or 0.
    Count(u64),
    /// A line with `name:type` for each column, and then a line for each row. ` | ` separates the columns.
    Rows(Vec<String>),
    /// A failure. Only the SQLSTATE is compared.
    Error {
        /// The SQLSTATE, or nothing if the connection failed.
        state: String,
        /// The message.
        message: String,
    },
}

impl Answer {
    /// Runs a statement as a simple query. If it returns rows, it is also prepared, to learn their types.
    pub fn fetch(client: &mut Client, sql: &str, sorts_rows: bool) -> Self {
        Self::try_fetch(client, sql, sorts_rows).unwrap_or_else(|error| match error.as_db_error() {
            Some(error) => {
                Self::Error { state: error.code().code().to_owned(), message: error.message().to_owned() }
            }
            None => Self::Error { state: String::new(), message: format!("{error:?}") },
        })
    }

    fn try_fetch(client: &mut Client, sql: &str, sorts_rows: bool) -> Result<Self, postgres::Error> {
        let mut lines = Vec::new();
        let mut count = 0;
        for message in client.simple_query(sql)? {
            match message {
                SimpleQueryMessage::RowDescription(_) => {
                    let statement = client.prepare(sql)?;
                    lines.push(line(
                        statement
                            .columns()
                            .iter()
                            .map(|column| format!("{}:{}", column.name(), column.type_().name())),
                    ));
                }
                SimpleQueryMessage::Row(row) => {
                    lines.push(line((0..row.len()).map(|index| cell(row.get(index)))))
                }
                SimpleQueryMessage::CommandComplete(rows) => count = rows,
                _ => {}
            }
        }
        let Some(rows) = lines.get_mut(1..) else { return Ok(Self::Count(count)) };
        if sorts_rows {
            rows.sort();
        }
        Ok(Self::Rows(lines))
    }

    /// The SQLSTATE of a failure.
    pub fn state(&self) -> Option<&str> {
        if let Self::Error { state, .. } = self { Some(state) } else { None }
    }

    /// Describes how this answer differs from the expected one. Equal lines are left out.
    pub fn difference(&self, expected: &Self) -> String {
        let (Self::Rows(found), Self::Rows(wanted)) = (self, expected) else {
            return format!("- {expected}\n+ {self}");
        };
        let differing =
            (0..found.len().max(wanted.len())).filter(|index| found.get(*index) != wanted.get(*index));
        let both = |index| {
            [('-', wanted), ('+', found)]
                .map(|(sign, lines)| lines.get(index).map(|line: &String| format!("\n{sign} {line}")))
        };
        let lines: String = differing.flat_map(both).flatten().take(MAX_SHOWN_LINES).collect();
        format!("expected (-) {} lines, found (+) {}:{lines}", wanted.len(), found.len())
    }
}

fn line(cells: impl Iterator<Item = String>) -> String {
    let cells: Vec<_> = cells.collect();
    if cells.is_empty() { "()".to_owned() } else { cells.join(" | ") }
}

/// Text gets quotes if it could be misread without them.
fn cell(text: Option<&str>) -> String {
    match text {
        None => "NULL".to_owned(),
        Some(text)
            if matches!(text, "" | "NULL") || text.trim() != text || text.contains(char::is_control) =>
        {
            format!("'{}'", text.escape_debug())
        }
        Some(text) => text.to_owned(),
    }
}

impl PartialEq for Answer {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Count(a), Self::Count(b)) => a == b,
            (Self::Rows(a), Self::Rows(b)) => a == b,
            _ => self.state().is_some() && self.state() == other.state(),
        }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Count(count) => write!(formatter, "count {count}"),
            Self::Rows(lines) => {
                formatter.write_str(&lines[..lines.len().min(MAX_SHOWN_LINES / 4)].join("\n  "))
            }
            Self::Error { state, message } => write!(formatter, "error {state} {message}"),
        }
    }
}
