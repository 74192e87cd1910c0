//! The rows of results, and the cursors of `DECLARE`.

use std::sync::Arc;

use photondb_sql_exec::Row;
use photondb_sql_plan::OutputColumn;
use photondb_sql_value::{Error, Kind, Result, SqlState, Value};

use super::SqlSession;
use super::link::Rest;
use crate::errors::too_many;
use crate::reply::{Reply, Tag};
use crate::request::{Description, Execution, Inputs, Output};
use crate::statement::Statement;

/// Maximum number of cursors of a session.
const CURSORS_MAX: usize = 1000;

/// The rows of a statement. Dropping them releases their snapshot and their memory.
pub struct Rows {
    pub(super) description: Arc<Description>,
    pub(super) completion: Completion,
    source: Source,
    fetched: u64,
}

/// The command tag of rows.
pub(super) enum Completion {
    /// A command with the number of rows that were fetched.
    Counted(&'static str),
    Fixed(Tag),
}

enum Source {
    Own(Buffer),
    /// A cursor, and the number of rows to take from it.
    Cursor(String, u64),
}

/// Rows that have arrived, and the way to the others.
struct Buffer {
    rows: std::vec::IntoIter<Row>,
    rest: Option<Rest>,
}

pub(super) struct Cursor {
    pub(super) description: Arc<Description>,
    pub(super) is_held: bool,
    /// The number of savepoints when it was declared. `None` if its transaction has been committed.
    pub(super) depth: Option<usize>,
    buffer: Buffer,
}

impl Completion {
    pub(super) fn tag(&self, rows: u64) -> Tag {
        match self {
            Self::Counted(command) => Tag::counted(command, rows),
            Self::Fixed(tag) => tag.clone(),
        }
    }
}

impl Rows {
    pub(super) fn new(
        description: Arc<Description>,
        rows: Vec<Row>,
        rest: Option<Rest>,
        completion: Completion,
    ) -> Self {
        Self {
            description,
            completion,
            source: Source::Own(Buffer { rows: rows.into_iter(), rest }),
            fetched: 0,
        }
    }

    /// One row, with the names and types of its values.
    pub(crate) fn single<const N: usize>(values: [(&str, Kind, Value); N]) -> Self {
        let split = |(name, kind, value): (&str, Kind, Value)| {
            (OutputColumn { name: name.to_owned(), ty: kind.into(), origin: None }, value)
        };
        let (columns, row) = values.into_iter().map(split).unzip();
        let description = Description { parameters: Arc::default(), columns: Some(columns) };
        Self::new(Arc::new(description), vec![row], None, Completion::Counted("SELECT"))
    }

    /// Their columns.
    pub fn columns(&self) -> &[OutputColumn] {
        self.description.columns.as_deref().unwrap_or_default()
    }

    /// The command tag, once all rows have been fetched.
    pub fn tag(&self) -> Tag {
        self.completion.tag(self.fetched)
    }
}

impl SqlSession {
    /// Returns the next rows, at most `rows_max`, and none only at the end. After an error, drop the rows.
    pub async fn fetch(&mut self, rows: &mut Rows, rows_max: usize) -> Result<Vec<Row>> {
        self.check_not_failed()?;
        let batch = match &mut rows.source {
            Source::Own(buffer) => self.take(buffer, rows_max).await,
            Source::Cursor(name, count) => {
                let wanted = (*count - rows.fetched).min(rows_max as u64);
                self.take_from_cursor(name, wanted as usize).await
            }
        };
        self.checked(batch).inspect(|batch| rows.fetched += batch.len() as u64)
    }

    async fn take(&mut self, buffer: &mut Buffer, rows_max: usize) -> Result<Vec<Row>> {
        while buffer.rows.len() == 0
            && rows_max > 0
            && let Some(rest) = buffer.rest.take()
        {
            let timeout = self.settings().statement_timeout();
            let (mut response, rest) = Box::pin(self.link.fetch(rest, timeout)).await?;
            self.absorb(&mut response)?;
            *buffer = Buffer { rows: response.rows.into_iter(), rest };
        }
        Ok(buffer.rows.by_ref().take(rows_max).collect())
    }

    /// An error closes the cursor.
    async fn take_from_cursor(&mut self, name: &str, rows_max: usize) -> Result<Vec<Row>> {
        let (name, mut cursor) = self.cursors.remove_entry(name).ok_or_else(|| no_cursor(name))?;
        let rows = self.take(&mut cursor.buffer, rows_max).await?;
        self.cursors.insert(name, cursor);
        Ok(rows)
    }

    pub(super) async fn declare(
        &mut self,
        name: &str,
        statement: Statement,
        mut inputs: Inputs,
        is_held: bool,
        is_last: bool,
    ) -> Result<()> {
        if is_held {
            inputs.output = Output::HeldRows;
        } else if is_last {
            self.explicit_block("DECLARE CURSOR")?;
        }
        if statement.effects().write.is_some() {
            return Err(Error::new(SqlState::SYNTAX_ERROR, "a cursor must be declared for a query"));
        }
        if self.cursors.contains_key(name) {
            return Err(Error::new(SqlState::DUPLICATE_CURSOR, format!("cursor \"{name}\" already exists")));
        }
        let client = self.link.client();
        let cursors_max = client
            .context()
            .restricted_limits(client.principal())
            .map_or(CURSORS_MAX, |limits| limits.cursors_max as usize);
        if self.cursors.len() >= cursors_max {
            return Err(too_many("cursors", cursors_max));
        }
        let (response, rest) = self.send_execution(Execution { statement, inputs }, is_last).await?;
        let cursor = Cursor {
            description: response.description.unwrap_or_default(),
            is_held,
            depth: Some(self.block().depth()),
            buffer: Buffer { rows: response.rows.into_iter(), rest },
        };
        self.cursors.insert(name.to_owned(), cursor);
        Ok(())
    }

    /// Runs `FETCH` or `MOVE`.
    pub(super) async fn advance(&mut self, name: &str, count: Option<u64>, is_move: bool) -> Result<Reply> {
        let mut rows = Rows {
            description: Arc::clone(&self.cursors.get(name).ok_or_else(|| no_cursor(name))?.description),
            completion: Completion::Counted(if is_move { "MOVE" } else { "FETCH" }),
            source: Source::Cursor(name.to_owned(), count.unwrap_or(u64::MAX)),
            fetched: 0,
        };
        if !is_move {
            return Ok(Reply::Rows(rows));
        }
        while !self.fetch(&mut rows, usize::MAX).await?.is_empty() {}
        Ok(Reply::Done(rows.tag()))
    }
}

pub(super) fn no_cursor(name: &str) -> Error {
    Error::new(SqlState::INVALID_CURSOR_NAME, format!("cursor \"{name}\" does not exist"))
}
