//! Sessions of an embedding program: queries with a user's permissions, cursors, changefeeds and cancellation.

use std::collections::VecDeque;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

use photondb_base::Cancel;
use photondb_catalog::Principal;
use photondb_datum::Datum;
use photondb_exec::{Answer, MemoryUse, Outcome, Request};
use photondb_plan::feed::{FeedRow, FeedStream};
use photondb_reql::{Reason, ReqlError, StartQuery};
use photondb_server::database::{Closer, DatabaseOwner};
use photondb_table::Budget;

use crate::database::{Database, START_QUERY_TYPE};
use crate::error::RunError;
use crate::rows::Rows;
use crate::term_text;

/// Runs queries with the permissions of a user. Clones are the same session, and other threads can use them to
/// [cancel](Session::cancel) its queries. It keeps the database open, unless that is closed explicitly.
#[derive(Clone)]
pub struct Session {
    database: DatabaseOwner,
    principal: Principal,
    queries: Arc<Mutex<Vec<Weak<Interrupt>>>>,
}

/// Cancels a query, and wakes the thread that waits for its changes.
struct Interrupt {
    cancel: Cancel,
    wake: SyncSender<()>,
}

/// The rows or changes of a query as an iterator, which blocks while a changefeed has none. A single value is one row.
/// It ends after an error. Dropping it ends the query.
pub struct Cursor {
    /// `None` after the end.
    source: Option<Source>,
    is_feed: bool,
    interrupt: Arc<Interrupt>,
    _closer: Arc<Closer>,
}

enum Source {
    Rows(Rows),
    Feed(Feed),
}

struct Feed {
    stream: Box<dyn FeedStream>,
    ready: VecDeque<FeedRow>,
    /// Whether more rows may follow those, or the error that does.
    more: Result<bool, ReqlError>,
    woken: Receiver<()>,
}

impl Database {
    /// Starts a session with the permissions of a user. The program vouches for the user, so no password is needed.
    pub fn session(&self, user: &str) -> Result<Session, RunError> {
        if self.state().user(user).is_none() {
            return Err(ReqlError::permission(format!("The user `{user}` does not exist.")).into());
        }
        Ok(Session {
            database: self.core.clone(),
            principal: Principal::embedded(user),
            queries: Arc::default(),
        })
    }
}

impl Session {
    /// The user's name.
    pub fn user(&self) -> &str {
        self.principal.user()
    }

    /// Runs a term to its end, like [`Database::run`].
    pub fn run(&self, term: &str) -> Result<Vec<Datum>, RunError> {
        self.query(term)?.into_rows()
    }

    /// Starts a term, which may be a changefeed. It has the same forms as for [`Database::run`].
    pub fn query(&self, term: &str) -> Result<Cursor, RunError> {
        let (query, wire) = term_text::read(START_QUERY_TYPE, term)?;
        self.start(query, wire.into())
    }

    /// Starts a query. `wire` is its form for the table of jobs.
    pub(crate) fn start(&self, query: Box<StartQuery>, wire: Vec<u8>) -> Result<Cursor, RunError> {
        let (wake, woken) = sync_channel(1);
        let interrupt = Arc::new(Interrupt { cancel: Cancel::default(), wake });
        let mut queries = self.queries.lock().unwrap_or_else(PoisonError::into_inner);
        queries.retain(|query| query.strong_count() > 0);
        queries.push(Arc::downgrade(&interrupt));
        drop(queries);

        let (principal, cancel) = (self.principal.clone(), interrupt.cancel.clone());
        let memory = Arc::<MemoryUse>::default();
        let process = &self.database.sources.process;
        process.activity.count_query();
        let _job = process.jobs.begin(principal.clone(), wire.into(), cancel.clone(), Arc::clone(&memory));
        let source = match self.database.executor.run(Request { query, principal, cancel, memory }) {
            Ok(Answer { outcome: Outcome::Feed(stream), acknowledgement, .. }) => {
                acknowledgement.wait(self.database.engine.as_ref())?;
                Source::Feed(Feed::start(stream, interrupt.wake.clone(), woken)?)
            }
            answer => Source::Rows(Rows::from_answer(answer, &self.database.engine, Budget::default())?),
        };
        let is_feed = matches!(source, Source::Feed(_));
        Ok(Cursor { source: Some(source), is_feed, interrupt, _closer: Arc::clone(self.database.closer()) })
    }

    /// Cancels the running queries and open cursors of this session, which then return an error. Writes that have been
    /// applied stay. Later queries are not affected.
    pub fn cancel(&self) {
        let queries = std::mem::take(&mut *self.queries.lock().unwrap_or_else(PoisonError::into_inner));
        for query in queries.iter().filter_map(Weak::upgrade) {
            query.cancel.cancel();
            notify(&query.wake);
        }
    }
}

impl Cursor {
    /// Whether the query is a changefeed.
    pub fn is_feed(&self) -> bool {
        self.is_feed
    }

    /// Whether the last row or an error has been returned.
    pub fn has_ended(&self) -> bool {
        self.source.is_none()
    }

    /// Like `next`, with a timeout for changes. [`Cursor::has_ended`] distinguishes the timeout from the end.
    pub fn next_within(&mut self, timeout: Duration) -> Option<Result<Datum, RunError>> {
        self.next_until(Instant::now().checked_add(timeout))
    }

    /// Reads all rows. Changefeeds are refused.
    pub(crate) fn into_rows(self) -> Result<Vec<Datum>, RunError> {
        if self.is_feed { Err(RunError::Endless) } else { self.collect() }
    }

    fn next_until(&mut self, end: Option<Instant>) -> Option<Result<Datum, RunError>> {
        let row = loop {
            match self.source.as_mut()? {
                _ if self.interrupt.cancel.is_cancelled() => {
                    break Some(Err(ReqlError::op_indeterminate("The query was cancelled.")
                        .because(Reason::Cancelled)
                        .into()));
                }
                Source::Rows(rows) => break rows.next(),
                Source::Feed(feed) => match (feed.next_row(), &feed.more) {
                    (Some(row), _) => break Some(Ok(row)),
                    (None, Err(error)) => break Some(Err(error.clone().into())),
                    (None, Ok(false)) => break None,
                    (None, Ok(true)) => feed.wait(end)?,
                },
            }
        };
        if !matches!(row, Some(Ok(_))) {
            self.source = None;
        }
        row
    }
}

impl Iterator for Cursor {
    type Item = Result<Datum, RunError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_until(None)
    }
}

impl Feed {
    fn start(
        mut stream: Box<dyn FeedStream>,
        wake: SyncSender<()>,
        woken: Receiver<()>,
    ) -> Result<Self, ReqlError> {
        let mut first = Vec::new();
        let more = stream.first_batch(&Budget::default(), &mut first)?;
        stream.on_ready(Arc::new(move || notify(&wake)));
        Ok(Self { stream, ready: first.into(), more: Ok(more), woken })
    }

    /// The next row, if one is available.
    fn next_row(&mut self) -> Option<Datum> {
        if self.ready.is_empty() && matches!(self.more, Ok(true)) {
            let mut rows = Vec::new();
            self.more = self.stream.next_batch(&Budget::default(), &mut rows);
            self.ready.extend(rows);
        }
        self.ready.pop_front().map(FeedRow::into_datum)
    }

    /// Waits until there may be rows, including those that `squash` holds back. `None` if `end` has come.
    fn wait(&self, end: Option<Instant>) -> Option<()> {
        let left = match end {
            Some(end) => Some(end.checked_duration_since(Instant::now())?),
            None => None,
        };
        let longest = left.into_iter().chain(self.stream.due_in()).min().unwrap_or(Duration::MAX);
        // The cursor has a sender.
        (self.woken.recv_timeout(longest) != Err(RecvTimeoutError::Disconnected)).then_some(())
    }
}

fn notify(wake: &SyncSender<()>) {
    // If the channel is full, the reader wakes anyway.
    wake.try_send(()).unwrap_or_default();
}
