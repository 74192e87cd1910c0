//! The rows of results, and the cursors of `DECLARE`.

use std::sync::Arc;

use photondb_sql_exec::Row;
use photondb_sql_plan::OutputColumn;
use photondb_sql_value::budget::Reservation;
use photondb_sql_value::{Error, Kind, Result, SqlState, Value};

use super::SqlSession;
use super::block::Block;
use super::requests::Rest;
use crate::errors::{rows_lost, too_many};
use crate::host::RowAccess;
use crate::limits::ConversionLimits;
use crate::reply::{Reply, Tag};
use crate::request::{Description, Execution, Inputs, Output, SessionFacts, Work, row_bytes};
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
    /// Set while some of these rows wait for a later fetch.
    memory: Option<Reservation>,
    rest: Option<Rest>,
    guard: Option<Box<AccessGuard>>,
}

/// Ends a result whose reader has lost the permission, even if its rows have arrived.
pub(super) struct AccessGuard {
    /// The encoded [`RowAccess`].
    access: String,
    acting_user: Option<Arc<str>>,
    /// The round of the session at the last check.
    round: u64,
    /// The version of the catalog at the last check, unless that was the statement's own.
    version: Option<u64>,
    is_unread: bool,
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
            source: Source::Own(Buffer { rows: rows.into_iter(), memory: None, rest, guard: None }),
            fetched: 0,
        }
    }

    pub(super) fn guarded(mut self, guard: Option<Box<AccessGuard>>) -> Self {
        if let Source::Own(buffer) = &mut self.source {
            buffer.guard = guard;
        }
        self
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

    pub(crate) fn description(&self) -> Arc<Description> {
        Arc::clone(&self.description)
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
        let batch = self.next_rows(rows, rows_max).await;
        self.checked(batch)
    }

    /// The same without aborting the transaction after an error.
    pub(super) async fn next_rows(&mut self, rows: &mut Rows, rows_max: usize) -> Result<Vec<Row>> {
        let is_committed_write = matches!(rows.completion, Completion::Fixed(_))
            && !self.block.as_ref().is_some_and(Block::is_hosted);
        let batch = match &mut rows.source {
            // It must not be reported as failed.
            Source::Own(buffer) if is_committed_write => self.take(buffer, rows_max).await,
            Source::Own(buffer) => {
                let batch = self.take(buffer, rows_max).await?;
                self.count_waiting_rows(buffer).map(|()| batch)
            }
            Source::Cursor(name, count) => {
                let wanted = (*count - rows.fetched).min(rows_max as u64);
                self.take_from_cursor(name, wanted as usize).await
            }
        };
        batch.inspect(|batch| rows.fetched += batch.len() as u64)
    }

    /// The guard for the `text` of a response.
    pub(super) fn access_guard(&self, access: String) -> Option<Box<AccessGuard>> {
        let acting_user = self.environment.facts.acting_user.clone();
        (!access.is_empty()).then(|| {
            Box::new(AccessGuard { access, acting_user, round: self.round, version: None, is_unread: true })
        })
    }

    /// Asks a host in each further round, and whenever the catalog of this server has changed.
    async fn check_access(&mut self, guard: &mut AccessGuard, needs_batch: bool) -> Result<()> {
        let is_same_round = guard.round == self.round;
        if std::mem::take(&mut guard.is_unread) && is_same_round {
            return Ok(());
        }
        let checked = guard
            .version
            .map_or_else(|| RowAccess::decode(&guard.access).map(|access| access.version), Ok)?;
        // A proxy has no catalog.
        let current = self.client.context().catalog().map(|state| state.version());
        if !is_same_round || current.map_or(needs_batch, |current| current > checked) {
            let facts =
                SessionFacts { acting_user: guard.acting_user.clone(), ..self.environment.facts.clone() };
            match Box::pin(self.send_beside_transaction(facts, Work::CheckAccess(guard.access.clone()))).await
            {
                Err(error) if error.state() == SqlState::FEATURE_NOT_SUPPORTED => {
                    self.check_access_here(guard)?
                }
                checked => drop(checked?),
            }
        }
        guard.round = self.round;
        guard.version = current.max(Some(checked));
        Ok(())
    }

    /// A leader before version 0.1.4 cannot check access. If this server cannot either, the rows are withheld.
    fn check_access_here(&self, guard: &AccessGuard) -> Result<()> {
        let state =
            self.client.context().catalog().filter(|_| guard.acting_user.is_none()).ok_or_else(rows_lost)?;
        RowAccess::decode(&guard.access)?.check_in(&state, self.client.principal())
    }

    async fn take(&mut self, buffer: &mut Buffer, rows_max: usize) -> Result<Vec<Row>> {
        let needs_batch = buffer.rows.len() == 0;
        if let Some(guard) = &mut buffer.guard
            && rows_max > 0
            && (!needs_batch || buffer.rest.is_some())
        {
            self.check_access(guard, needs_batch).await?;
        }
        while buffer.rows.len() == 0
            && rows_max > 0
            && let Some(rest) = buffer.rest.take()
        {
            let timeout = self.settings().statement_timeout();
            let (mut response, rest) = Box::pin(self.fetch_batch(rest, timeout)).await?;
            self.absorb(&mut response)?;
            buffer.rows = response.rows.into_iter();
            buffer.memory = None;
            buffer.rest = rest;
        }
        Ok(buffer.rows.by_ref().take(rows_max).collect())
    }

    /// Takes memory for the unread rows of a batch, because a session can have many cursors, portals and loops.
    fn count_waiting_rows(&self, buffer: &mut Buffer) -> Result<()> {
        let waiting = buffer.rows.as_slice();
        if waiting.is_empty() {
            buffer.memory = None;
        } else if buffer.memory.is_none() {
            // The batch has passed the limit that the session has set.
            let limits =
                ConversionLimits::within(self.client.context(), self.client.restricted_limits(), None);
            let mut memory = Reservation::new(&limits.memory);
            memory.grow(waiting.iter().map(|row| row_bytes(row)).sum())?;
            buffer.memory = Some(memory);
        }
        Ok(())
    }

    /// An error closes the cursor.
    async fn take_from_cursor(&mut self, name: &str, rows_max: usize) -> Result<Vec<Row>> {
        let (name, mut cursor) = self.cursors.remove_entry(name).ok_or_else(|| no_cursor(name))?;
        let rows = self.take(&mut cursor.buffer, rows_max).await?;
        self.count_waiting_rows(&mut cursor.buffer)?;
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
        let client = &self.client;
        let cursors_max = client
            .context()
            .restricted_limits(client.principal())
            .map_or(CURSORS_MAX, |limits| limits.cursors_max as usize);
        if self.cursors.len() >= cursors_max {
            return Err(too_many("cursors", cursors_max));
        }
        let (response, rest) = self.send_execution(Execution { statement, inputs }, is_last).await?;
        let guard = self.access_guard(response.text);
        let mut buffer = Buffer { rows: response.rows.into_iter(), memory: None, rest, guard };
        self.count_waiting_rows(&mut buffer)?;

        let cursor = Cursor {
            description: response.description.unwrap_or_default(),
            is_held,
            depth: Some(self.block().depth()),
            buffer,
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
