//! The rows of a query.

use std::collections::VecDeque;

use photondb_datum::Datum;
use photondb_wire::{ResponseNote, ResponseType, Token};

use crate::response::Unreadable;
use crate::{ClientError, Connection, Response, UnreadableRow};

/// What a row that cannot be read does to a cursor.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnUnreadable {
    End,
    Continue,
}

impl OnUnreadable {
    fn receive(
        self,
        connection: &mut Connection,
        token: Token,
    ) -> Result<(Response, Unreadable), ClientError> {
        match self {
            Self::End => Ok((connection.receive(token)?, Vec::new())),
            Self::Continue => Response::parse_tolerantly(&connection.receive_bytes(token)?),
        }
    }
}

/// The rows of a query, fetched batch by batch. The iterator ends after the last row or an error.
pub struct Cursor<'a> {
    connection: &'a mut Connection,
    token: Token,
    on_unreadable: OnUnreadable,
    rows: VecDeque<Result<Datum, UnreadableRow>>,
    notes: Vec<ResponseNote>,
    profile: Option<Datum>,
    sequence: bool,
    open: bool,
    /// The next batch was requested and has not arrived yet.
    waiting: bool,
}

impl<'a> Cursor<'a> {
    pub(crate) fn open(
        connection: &'a mut Connection,
        token: Token,
        on_unreadable: OnUnreadable,
    ) -> Result<Self, ClientError> {
        let (response, unreadable) = on_unreadable.receive(connection, token)?;
        let mut cursor = Self {
            connection,
            token,
            on_unreadable,
            rows: VecDeque::new(),
            notes: Vec::new(),
            profile: None,
            sequence: response.kind != ResponseType::SuccessAtom,
            open: false,
            waiting: false,
        };
        cursor.accept(response, unreadable);
        Ok(cursor)
    }

    /// The query's token.
    pub fn token(&self) -> Token {
        self.token
    }

    /// Notes of the server about the rows.
    pub fn notes(&self) -> &[ResponseNote] {
        &self.notes
    }

    /// The profile, if it was requested.
    pub fn profile(&self) -> Option<&Datum> {
        self.profile.as_ref()
    }

    /// Whether the result is a sequence. A single value, including an array, is returned as one
    /// row.
    pub fn is_sequence(&self) -> bool {
        self.sequence
    }

    /// Whether this is a changefeed, which never ends by itself.
    pub fn is_feed(&self) -> bool {
        use ResponseNote as N;
        let feeds = [N::SequenceFeed, N::AtomFeed, N::OrderByLimitFeed, N::UnionedFeed];
        self.notes.iter().any(|note| feeds.contains(note))
    }

    /// Whether the server may have more rows.
    pub fn is_open(&self) -> bool {
        self.open
    }

    /// The rows that have already arrived. Does not wait.
    pub fn buffered(&mut self) -> impl Iterator<Item = Datum> + '_ {
        self.rows.drain(..).flatten()
    }

    /// The same, with the errors for the unreadable rows of a [tolerant cursor](Connection::tolerant_cursor_of).
    pub fn buffered_results(&mut self) -> impl Iterator<Item = Result<Datum, ClientError>> + '_ {
        self.rows.drain(..).map(|row| row.map_err(ClientError::UnreadableRow))
    }

    /// Fetches the next batch. Returns `false` if there is none. After a timeout, the next call
    /// continues to wait for the same batch.
    pub fn fetch(&mut self) -> Result<bool, ClientError> {
        if !self.open {
            return Ok(false);
        }
        if !self.waiting {
            self.connection.continue_query(self.token)?;
            self.waiting = true;
        }
        match self.on_unreadable.receive(self.connection, self.token) {
            Ok((response, unreadable)) => {
                self.waiting = false;
                self.accept(response, unreadable);
                Ok(true)
            }
            Err(error) => {
                self.open = error.is_timeout();
                Err(error)
            }
        }
    }

    /// Frees the connection and leaves the query open. Returns its token for
    /// [`Connection::continue_query`] or [`Connection::stop`], unless it has ended. Buffered rows are dropped.
    pub fn detach(mut self) -> Option<Token> {
        std::mem::take(&mut self.open).then_some(self.token)
    }

    /// Stops the query and waits for the confirmation.
    pub fn close(mut self) -> Result<(), ClientError> {
        if std::mem::take(&mut self.open) {
            self.connection.stop(self.token)?;
        }
        Ok(())
    }

    fn accept(&mut self, response: Response, unreadable: Unreadable) {
        self.open = response.is_partial();
        let start = self.rows.len();
        self.rows.extend(response.rows.into_iter().map(Ok));
        for (position, row) in unreadable {
            self.rows.insert(start + position, Err(row));
        }
        self.notes = response.notes;
        if response.profile.is_some() {
            self.profile = response.profile;
        }
    }
}

impl Iterator for Cursor<'_> {
    type Item = Result<Datum, ClientError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(row) = self.rows.pop_front() {
                return Some(row.map_err(ClientError::UnreadableRow));
            }
            match self.fetch() {
                Ok(true) => {}
                Ok(false) => return None,
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

impl Drop for Cursor<'_> {
    fn drop(&mut self) {
        if self.open {
            // If writing fails, the connection is broken and the query has ended.
            drop(self.connection.forget(self.token, self.waiting));
        }
    }
}
