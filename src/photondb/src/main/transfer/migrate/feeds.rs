//! The changefeeds of all tables of one server, on one connection. They carry only keys.
//!
//! Nothing reads them in the background: changes wait in the server's queues, and a feed whose queue overflows is lost.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::time::{Duration, Instant};

use photondb_client::{ClientError, Connection, Response, Term, Token};
use photondb_datum::Datum;
use photondb_reql::TermType;
use photondb_restore::TableName;

use super::documents::Documents;
use super::endpoint::ANSWER_TIMEOUT;
use crate::command_error::CommandError;

/// A batch with fewer rows has emptied the server's queue.
const BATCH_ROWS: u32 = 1_000;
/// Number of keys after which a poll requests no further batches.
const POLLED_KEYS_MAX: usize = 50_000;
/// How long a poll gathers changes, and how long it waits for the batch after a full one.
const POLL_TIME: Duration = Duration::from_millis(20);
const BACKLOG_TIME: Duration = Duration::from_millis(250);
/// The message that stops a query.
const STOP: &[u8] = b"[3]";

pub(super) struct Feeds {
    connection: Connection,
    feeds: HashMap<Token, Feed>,
    /// What has arrived since the last poll.
    changes: Changes,
}

struct Feed {
    table: TableName,
    /// When the awaited batch was requested.
    requested: Option<Instant>,
    /// The changes before this moment have arrived, as far as a client can tell.
    complete_until: Instant,
}

/// The result of a poll.
#[derive(Default)]
pub(super) struct Changes {
    pub(super) keys: BTreeMap<TableName, BTreeSet<Datum>>,
    /// The feeds that have ended or skipped changes, with the reasons.
    pub(super) lost: BTreeMap<TableName, String>,
    /// Whether a batch was full.
    pub(super) had_backlog: bool,
}

impl Changes {
    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.lost.is_empty()
    }
}

impl Feeds {
    pub(super) fn new(connection: Connection) -> Self {
        Self { connection, feeds: HashMap::new(), changes: Changes::default() }
    }

    /// Returns once the feed receives all further writes.
    pub(super) fn open(&mut self, documents: &Documents) -> Result<(), CommandError> {
        let key_or_notice = Term::function(|change| {
            let key = change
                .field("new_val")
                .default(change.field("old_val"))
                .field(documents.primary_key.as_str());
            Term::call(TermType::Branch, &[change.has_fields("error"), change.clone(), key], &[])
        });
        let feed = documents.name.term().changes().map(key_or_notice);
        let batches = [("min_batch_rows", BATCH_ROWS.into()), ("max_batch_rows", BATCH_ROWS.into())];

        self.connection.set_read_timeout(Some(ANSWER_TIMEOUT))?;
        let token = self.connection.send(&feed.start_with(&batches))?;
        let first = self.connection.receive(token)?;
        self.feeds.insert(
            token,
            Feed { table: documents.name.clone(), requested: None, complete_until: Instant::now() },
        );
        self.accept(token, Ok(first)).map(drop)
    }

    /// Stops the feed of a table, if it has one. Its last answers are ignored.
    pub(super) fn close(&mut self, table: &TableName) -> Result<(), CommandError> {
        self.changes.lost.remove(table);
        for (token, _) in self.feeds.extract_if(|_, feed| feed.table == *table) {
            self.connection.send_as(token, STOP)?;
        }
        Ok(())
    }

    /// For each table, the moment up to which the polls have returned its changes.
    pub(super) fn positions(&self) -> impl Iterator<Item = (&TableName, Instant)> {
        self.feeds.values().map(|feed| (&feed.table, feed.complete_until))
    }

    /// Gathers changes for a moment. A query on the same connection tells silence from a server that does not answer.
    pub(super) fn poll(&mut self) -> Result<Changes, CommandError> {
        for token in Vec::from_iter(self.feeds.keys().copied()) {
            self.request(token)?;
        }
        let started = Instant::now();
        let mut ping = Some(self.connection.send(&Term::value(true).start())?);
        self.connection.set_read_timeout(Some(POLL_TIME))?;

        let mut end = started + POLL_TIME;
        let mut keys = 0;
        while ping.is_some() || Instant::now() < end {
            if ping.is_some() && started.elapsed() > ANSWER_TIMEOUT {
                return Err(ClientError::Io(io::ErrorKind::TimedOut.into()).into());
            }
            let (token, body) = match self.connection.receive_any() {
                Err(error) if error.is_timeout() => continue,
                answer => answer?,
            };
            if ping == Some(token) {
                Response::parse(&body)?;
                ping = None;
                continue;
            }

            let rows = self.accept(token, Response::parse(&body))?;
            keys += rows;
            if keys < POLLED_KEYS_MAX {
                self.request(token)?;
                if rows >= BATCH_ROWS as usize {
                    end = Instant::now() + BACKLOG_TIME;
                }
            }
        }

        for feed in self.feeds.values_mut().filter(|feed| feed.requested.is_some_and(|time| time <= started))
        {
            feed.complete_until = started;
        }
        Ok(std::mem::take(&mut self.changes))
    }

    fn request(&mut self, token: Token) -> Result<(), CommandError> {
        if let Some(feed) = self.feeds.get_mut(&token)
            && feed.requested.is_none()
        {
            feed.requested = Some(Instant::now());
            self.connection.continue_query(token)?;
        }
        Ok(())
    }

    /// Takes the keys of a batch, and returns their number.
    fn accept(&mut self, token: Token, batch: Result<Response, ClientError>) -> Result<usize, CommandError> {
        let Some(feed) = self.feeds.get_mut(&token) else { return Ok(0) };
        let table = feed.table.clone();

        let reason = match batch {
            Err(error) => error.to_string(),
            Ok(batch) if !batch.is_partial() => "its changefeed has ended".to_owned(),
            // No key is a plain object, so this is the notice of skipped changes.
            Ok(batch) if batch.rows.iter().any(Datum::is_plain_object) => {
                self.connection.send_as(token, STOP)?;
                "its changefeed has overflowed".to_owned()
            }
            Ok(Response { rows, .. }) => {
                let requested = feed.requested.take();
                if rows.len() >= BATCH_ROWS as usize {
                    self.changes.had_backlog = true;
                } else if let Some(requested) = requested {
                    feed.complete_until = feed.complete_until.max(requested);
                }
                if !rows.is_empty() {
                    self.changes.keys.entry(table).or_default().extend(rows.iter().map(Datum::detached));
                }
                return Ok(rows.len());
            }
        };
        self.feeds.remove(&token);
        self.changes.lost.insert(table, reason);
        Ok(0)
    }
}
