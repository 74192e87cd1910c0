//! The database of a command: a server, or a data directory that this process has opened.

mod arguments;
mod credential;
mod web;
mod web_tls;

use std::sync::Arc;
use std::time::Duration;

use photondb::{Database, RunError};
use photondb_client::{ClientError, Connection, Cursor, Term, Token, groups_as_array};
use photondb_datum::Datum;
use photondb_reql::TermType;

pub use arguments::{Address, SessionArguments, SessionPool};
pub use credential::Credential;

use crate::command_error::CommandError;
use crate::output::plain_text;

/// Interval at which a waiting command checks whether to continue.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A session with a database. Several queries can run at the same time.
pub enum Session {
    /// Over the driver protocol.
    Remote(Box<Connection>),
    /// In this process, as `admin`.
    Embedded(Arc<Database>),
}

/// A started query whose result has not been read.
pub enum Ticket {
    /// A query that is running on a server.
    Remote(Token),
    /// A query in this process, or its error.
    Embedded(Box<Result<photondb::Rows, RunError>>),
}

impl Session {
    /// Starts a query in its wire form, `[1, term, options]`, without waiting for its result.
    pub fn send(&mut self, query: &[u8]) -> Result<Ticket, CommandError> {
        match self {
            Self::Remote(connection) => Ok(Ticket::Remote(connection.send(query)?)),
            Self::Embedded(database) => Ok(Ticket::Embedded(Box::new(database.query(query)))),
        }
    }

    /// Waits for the first rows of a query.
    pub fn receive(&mut self, ticket: Ticket) -> Result<Rows<'_>, CommandError> {
        match (self, ticket) {
            (Self::Remote(connection), Ticket::Remote(token)) => {
                Ok(Rows::Remote(connection.cursor_of(token)?))
            }
            (_, Ticket::Embedded(rows)) => Ok(Rows::Embedded(Box::new((*rows)?))),
            (Self::Embedded(_), Ticket::Remote(_)) => {
                Err(CommandError::Refused("the answer belongs to another session".to_owned()))
            }
        }
    }

    /// The same for a query that reads documents. One that cannot be read is an error after which the rows go on.
    pub fn receive_documents(&mut self, ticket: Ticket) -> Result<Rows<'_>, CommandError> {
        match (self, ticket) {
            (Self::Remote(connection), Ticket::Remote(token)) => {
                Ok(Rows::Remote(connection.tolerant_cursor_of(token)?))
            }
            (session, ticket) => session.receive(ticket),
        }
    }

    /// Like [`receive`](Self::receive), but cancels the query and returns `None` as soon as
    /// `should_continue` returns false. Queries in this process cannot be cancelled.
    pub fn receive_while(
        &mut self,
        ticket: Ticket,
        should_continue: &dyn Fn() -> bool,
    ) -> Result<Option<Rows<'_>>, CommandError> {
        if let (Self::Remote(connection), Ticket::Remote(token)) = (&mut *self, &ticket) {
            connection.set_read_timeout(Some(CHECK_INTERVAL))?;
            while !connection.wait(*token)? {
                if !should_continue() {
                    connection.set_read_timeout(None)?;
                    connection.stop(*token)?;
                    return Ok(None);
                }
            }
        }
        self.receive(ticket).map(Some)
    }

    /// Waits for the next batch of a query that [`Rows::pause`] has returned.
    pub fn resume_while(
        &mut self,
        paused: Ticket,
        should_continue: &dyn Fn() -> bool,
    ) -> Result<Option<Rows<'_>>, CommandError> {
        let ticket = self.request_batch(paused)?;
        self.receive_while(ticket, should_continue)
    }

    /// Asks for the next batch of a query that [`Rows::pause`] has returned, without waiting for a server.
    pub fn request_batch(&mut self, mut paused: Ticket) -> Result<Ticket, CommandError> {
        match (self, &mut paused) {
            (Self::Remote(connection), Ticket::Remote(token)) => connection.continue_query(*token)?,
            (_, Ticket::Embedded(rows)) => {
                if let Ok(rows) = rows.as_mut() {
                    rows.fetch()?;
                }
            }
            (Self::Embedded(_), Ticket::Remote(_)) => {}
        }
        Ok(paused)
    }

    /// Ends a query that [`Rows::pause`] has returned.
    pub fn stop(&mut self, paused: Ticket) -> Result<(), CommandError> {
        match (self, paused) {
            (Self::Remote(connection), Ticket::Remote(token)) => Ok(connection.stop(token)?),
            _ => Ok(()),
        }
    }

    /// Removes the timeout that [`receive_while`](Self::receive_while) has set.
    pub fn wait_without_end(&mut self) -> Result<(), CommandError> {
        self.set_timeout(None)
    }

    /// Limits how long a server may be silent while an answer is awaited.
    pub fn set_timeout(&mut self, timeout: Option<Duration>) -> Result<(), CommandError> {
        match self {
            Self::Remote(connection) => Ok(connection.set_read_timeout(timeout)?),
            Self::Embedded(_) => Ok(()),
        }
    }

    /// Runs a query and returns its rows as they arrive.
    pub fn rows(&mut self, query: &[u8]) -> Result<Rows<'_>, CommandError> {
        let ticket = self.send(query)?;
        self.receive(ticket)
    }

    /// The same with [`receive_documents`](Self::receive_documents).
    pub fn documents(&mut self, query: &[u8]) -> Result<Rows<'_>, CommandError> {
        let ticket = self.send(query)?;
        self.receive_documents(ticket)
    }

    /// Runs a query to its end. Returns its single value, or its rows as an array.
    pub fn value(&mut self, query: &[u8]) -> Result<Datum, CommandError> {
        let ticket = self.send(query)?;
        self.receive(ticket)?.into_value()
    }

    /// Runs a term to its end. Returns its single value, or its rows as an array.
    pub fn run(&mut self, term: &Term) -> Result<Datum, CommandError> {
        self.value(&term.start())
    }

    /// Runs a write and returns its summary, or the first error in it.
    pub fn write(&mut self, term: &Term) -> Result<Datum, CommandError> {
        let summary = self.run(term)?;
        match summary.get("first_error") {
            Some(error) => Err(CommandError::Refused(plain_text(&error))),
            None => Ok(summary),
        }
    }

    /// Runs a term that returns an array of names.
    pub fn names(&mut self, term: &Term) -> Result<Vec<String>, CommandError> {
        let names = self.run(term)?;
        let names = names.as_array().into_iter().flatten();
        Ok(names.filter_map(|name| name.as_str().map(str::to_owned)).collect())
    }

    /// Returns the names of all databases.
    pub fn databases(&mut self) -> Result<Vec<String>, CommandError> {
        self.names(&Term::call(TermType::DbList, &[], &[]))
    }
}

/// The rows of a query as an iterator, which reads them in batches. It ends after the last row or
/// an error. Dropping it earlier ends the query.
pub enum Rows<'a> {
    /// From a server.
    Remote(Cursor<'a>),
    /// From this process.
    Embedded(Box<photondb::Rows>),
}

impl Rows<'_> {
    /// Whether the result is a sequence. A single value, including an array, is returned as one
    /// row.
    pub fn is_sequence(&self) -> bool {
        match self {
            Self::Remote(cursor) => cursor.is_sequence(),
            Self::Embedded(rows) => rows.is_sequence(),
        }
    }

    /// Whether the result is a changefeed.
    pub fn is_feed(&self) -> bool {
        match self {
            Self::Remote(cursor) => cursor.is_feed(),
            Self::Embedded(_) => false,
        }
    }

    /// Whether another batch may follow.
    pub fn has_more(&self) -> bool {
        match self {
            Self::Remote(cursor) => cursor.is_open(),
            Self::Embedded(rows) => rows.has_more(),
        }
    }

    /// Returns the rows that have already been received, without waiting.
    pub fn buffered(&mut self) -> Vec<Datum> {
        match self {
            Self::Remote(cursor) => cursor.buffered().collect(),
            Self::Embedded(rows) => rows.buffered().map(groups_as_array).collect(),
        }
    }

    /// The same, with the errors for documents that cannot be read.
    pub fn buffered_results(&mut self) -> Vec<Result<Datum, CommandError>> {
        match self {
            Self::Remote(cursor) => cursor.buffered_results().map(|row| Ok(row?)).collect(),
            Self::Embedded(_) => self.buffered().into_iter().map(Ok).collect(),
        }
    }

    /// Frees the session and leaves the query open, if another batch may follow.
    pub fn pause(self) -> Option<Ticket> {
        match self {
            Self::Remote(cursor) => cursor.detach().map(Ticket::Remote),
            Self::Embedded(rows) => rows.has_more().then(|| Ticket::Embedded(Box::new(Ok(*rows)))),
        }
    }

    /// The profile, if the query requested one.
    pub fn profile(&self) -> Option<&Datum> {
        match self {
            Self::Remote(cursor) => cursor.profile(),
            Self::Embedded(rows) => rows.profile(),
        }
    }

    /// Waits for the next batch while `should_continue` returns true. Returns false if there is none.
    pub fn fetch_while(&mut self, should_continue: &dyn Fn() -> bool) -> Result<bool, CommandError> {
        match self {
            Self::Remote(cursor) => loop {
                match cursor.fetch() {
                    Err(error) if ClientError::is_timeout(&error) => {
                        if !should_continue() {
                            return Ok(false);
                        }
                    }
                    other => return Ok(should_continue() && other?),
                }
            },
            Self::Embedded(rows) => Ok(should_continue() && rows.fetch()?),
        }
    }

    /// Reads to the end. Returns the single value, or the rows as an array.
    pub fn into_value(mut self) -> Result<Datum, CommandError> {
        let is_sequence = self.is_sequence();
        let mut rows = Vec::new();
        for row in &mut self {
            rows.push(row?);
        }
        match rows.pop() {
            Some(value) if !is_sequence => Ok(value),
            last => {
                rows.extend(last);
                Ok(Datum::array(rows))
            }
        }
    }
}

impl Iterator for Rows<'_> {
    type Item = Result<Datum, CommandError>;

    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Self::Remote(cursor) => cursor.next().map(|row| row.map_err(CommandError::from)),
            Self::Embedded(rows) => rows.next().map(|row| Ok(groups_as_array(row?))),
        }
    }
}
