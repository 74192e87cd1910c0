//! The rows of a query.

use std::collections::VecDeque;

use photondb_datum::Datum;
use photondb_wire::{ResponseNote, ResponseType, Token};

use crate::{ClientError, Connection, Response};

/// The rows of a query, fetched batch by batch. The iterator ends after the last row or an error.
pub struct Cursor<'a> {
    connection: &'a mut Connection,
    token: Token,
    rows: VecDeque<Datum>,
    notes: Vec<ResponseNote>,
    profile: Option<Datum>,
    sequence: bool,
    open: bool,
    /// The next batch was requested and has not arrived yet.
    waiting: bool,
}

impl<'a> Cursor<'a> {
    pub(crate) fn open(connection: &'a mut Connection, token: Token) -> Result<Self, ClientError> {
        let response = connection.receive(token)?;
        let mut cursor = Self {
            connection,
            token,
            rows: VecDeque::new(),
            notes: Vec::new(),
            profile: None,
            sequence: response.kind != ResponseType::SuccessAtom,
            open: false,
            waiting: false,
        };
        cursor.accept(response);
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
        self.rows.drain(..)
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
        match self.connection.receive(self.token) {
            Ok(response) => {
                self.waiting = false;
                self.accept(response);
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

    fn accept(&mut self, response: Response) {
        self.open = response.is_partial();
        self.rows.extend(response.rows);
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
                return Some(Ok(row));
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
