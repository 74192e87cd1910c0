//! Runs queries and returns the batches of their results.

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use photondb_base::Cancel;
use photondb_datum::Datum;
use photondb_exec::{Answer, BatchLimits, Failure, Outcome, ResultStream, has_written};
use photondb_plan::feed::{FeedKind, FeedStream};
use photondb_reql::{ReqlError, final_error};
use photondb_storage::{Acknowledgement, Seen};
use photondb_wire::{ResponseNote, ResponseType, ResponseWriter, Token, write_atom, write_error};

use super::Session;
use super::held::HeldAnswer;
use super::open_query::{OpenQuery, RowsGuard};
use crate::fence::FenceGuard;
use crate::outbox::Outbox;
use photondb_server::admission::Admitted;
use photondb_server::durability::{wait_for_log, wait_for_seen};
use photondb_server::metrics::QueryKind;
use photondb_server::query_runner::{LongQuery, ReadyQuery, failure};

/// Estimated number of bytes that a row needs in a response in addition to its packed size.
const ROW_BYTES: usize = 16;
/// Estimated size of a response without rows, in bytes.
const ENVELOPE_BYTES: usize = 64;

/// How a client wants to be answered.
#[derive(Clone, Copy)]
pub(super) struct Reply {
    pub(super) noreply: bool,
    pub(super) limits: BatchLimits,
}

/// A query that has run, with its first response.
pub(super) struct Started {
    answer: Vec<u8>,
    kind: QueryKind,
    /// Number of rows in the response.
    rows: usize,
    /// Position that the log must reach before the response is sent.
    acknowledgement: Acknowledgement,
    rest: Rest,
}

impl Started {
    /// Returns the response with a single value.
    pub(super) fn value(token: Token, value: &Datum) -> Self {
        let mut answer = Vec::new();
        write_atom(token, value, None, &mut answer);
        let acknowledgement = Acknowledgement::default();
        Self { answer, kind: QueryKind::Value, rows: 1, acknowledgement, rest: Rest::Nothing }
    }

    /// Returns the response, if no further ones follow.
    pub(super) fn into_whole_answer(self) -> Option<Vec<u8>> {
        matches!(self.rest, Rest::Nothing).then_some(self.answer)
    }
}

/// The remaining results of a query.
enum Rest {
    Nothing,
    Stream(Box<dyn ResultStream>),
    Feed(Box<dyn FeedStream>),
}

impl Session {
    /// Runs a short query on this thread. Returns `None` if it takes too long; then it has changed
    /// nothing.
    pub(super) fn start_inline(self: &Arc<Self>, token: Token, query: ReadyQuery, body: &[u8]) -> Option<()> {
        let began = Instant::now();
        let (noreply, limits) = (query.noreply(), query.limits());
        let cancel = Cancel::default();
        let respond = |answer| first_answer(token, answer, limits, &cancel);
        let (started, seen) = self.runner.run_short(query, body, &cancel, respond)?;
        self.answer_inline(token, began, Reply { noreply, limits }, started, seen);
        Some(())
    }

    /// Sends the response of a query that has run on this thread, now or as soon as its writes are logged and those
    /// that it has seen are durable.
    #[inline]
    pub(super) fn answer_inline(
        self: &Arc<Self>,
        token: Token,
        began: Instant,
        Reply { noreply, limits }: Reply,
        started: Result<Started, Failure>,
        seen: Option<Seen>,
    ) {
        let (rest, acknowledgement) = match &started {
            Ok(started) => (&started.rest, started.acknowledgement),
            Err(failure) => (&Rest::Nothing, failure.acknowledgement),
        };
        let engine = self.runner.database.engine.as_ref();
        let has_written = has_written(acknowledgement);
        let waits_for_feeds = has_written && self.dispatcher.len() > 0;
        if seen.is_none()
            && !matches!(rest, Rest::Stream(_))
            && !waits_for_feeds
            && acknowledgement.is_due(engine)
        {
            self.count(began, &started);
            if noreply {
                self.finish_noreply(started.as_ref().err().map(|failure| &failure.error));
            } else {
                let answer = started.map_err(|failure| failure.error).and_then(|started| {
                    if let Rest::Feed(feed) = started.rest {
                        self.check_cursors()?;
                        self.open_feed(token, limits.rows_max(), feed, Cancel::default());
                    }
                    Ok(started.answer)
                });
                self.send_first_response(token, answer);
            }
            return;
        }
        if seen.is_none() && matches!(rest, Rest::Nothing) && engine.durable() >= acknowledgement.durable {
            let (kind, rows) = figures(&started);
            let answer = started.map(|started| started.answer).map_err(|failure| failure.error);
            let answer = HeldAnswer { token, began, kind, rows, answer, noreply, has_written };
            self.held.hold(answer, acknowledgement.written);
            return;
        }
        let (open, rows) = OpenQuery::new(token, limits, began, self.runner.metrics.queries.enter());
        let guard = noreply.then(|| self.fence.enter());
        if let Err(error) = self.keep(&open) {
            return self.send_error(token, &error);
        }
        let session = Arc::clone(self);
        tokio::spawn(async move {
            let started = wait_for_seen(seen).await.or_else(failure).and(started);
            session.finish_start(&open, rows, started, guard).await;
        });
    }

    /// Runs a query beside the further ones of the connection.
    pub(super) async fn start_long(
        self: &Arc<Self>,
        token: Token,
        query: LongQuery,
        Reply { noreply, limits }: Reply,
        body: Bytes,
        admitted: Admitted,
    ) {
        let counted = self.runner.metrics.queries.enter();
        let (open, rows) = OpenQuery::new(token, limits, Instant::now(), counted);
        if let Err(error) = self.keep(&open) {
            return self.send_error(token, &error);
        }
        let guard = noreply.then(|| self.fence.enter());
        // Before waiting, send the responses to earlier queries.
        if self.permits.available_permits() == 0 {
            self.outbox.flush();
        }
        let Ok(permit) = Arc::clone(&self.permits).acquire_owned().await else { return };
        let session = Arc::clone(self);
        tokio::spawn(async move {
            let cancel = open.cancel.clone();
            let respond = move |answer| first_answer(token, answer, limits, &cancel);
            let started = session.runner.run_long(query, body, &open.cancel, admitted, respond).await;
            session.finish_start(&open, rows, started, guard).await;
            drop(permit);
        });
    }

    /// Waits until the query's writes are logged, and then sends the response. Only a query with `noreply` has a `guard`.
    pub(super) async fn finish_start(
        self: &Arc<Self>,
        query: &Arc<OpenQuery>,
        mut rows: RowsGuard,
        started: Result<Started, Failure>,
        guard: Option<FenceGuard>,
    ) {
        let noreply = guard.is_some();
        let mut feed = None;
        let (kind, row_count) = figures(&started);
        let (answer, acknowledgement) = match started {
            Ok(started) => {
                let mut answer = Ok(started.answer);
                match started.rest {
                    Rest::Stream(stream) if !noreply => match self.runner.keep_cursor(stream) {
                        Ok(stream) => rows.set_stream(stream),
                        Err(error) => answer = Err(error),
                    },
                    Rest::Feed(stream) if !noreply => {
                        answer = self.check_cursors().and(answer);
                        feed = Some(stream);
                    }
                    _ => self.forget(query),
                }
                (answer, started.acknowledgement)
            }
            Err(failure) => (Err(failure.error), failure.acknowledgement),
        };
        let answer = wait_for_log(&self.runner.database, acknowledgement).await.and(answer);
        let kind = if answer.is_ok() { kind } else { QueryKind::Error };
        self.runner.record(kind, row_count, query.began.elapsed());
        if answer.is_err() {
            feed = None;
            rows.end();
            self.forget(query);
        }
        // Keep the lock until the query is registered as a feed, so that requests for its rows
        // wait.
        let rows = feed.is_some().then_some(rows);
        if let Some(guard) = guard {
            return guard.finish(answer.as_ref().err());
        }
        if has_written(acknowledgement) {
            self.flush_feeds().await;
        }
        self.outbox.wait_for_room().await;
        match answer {
            // A cancelled query always returns an empty result.
            Err(_) if query.is_stopped() => self.send_end(query.token),
            answer => self.send_first_response(query.token, answer),
        }
        if let Some(feed) = feed {
            self.become_feed(query, feed);
        }
        drop(rows);
        self.outbox.flush();
    }

    /// Adds a query that was answered immediately to the metrics.
    fn count(&self, began: Instant, started: &Result<Started, Failure>) {
        let (kind, rows) = figures(started);
        self.runner.record(kind, rows, began.elapsed());
    }

    /// Registers the query as a feed.
    fn become_feed(self: &Arc<Self>, query: &Arc<OpenQuery>, feed: Box<dyn FeedStream>) {
        self.open_feed(query.token, query.limits.rows_max(), feed, query.cancel.clone());
        self.forget(query);
        if query.is_stopped() {
            // The query was cancelled before the feed was registered.
            self.dispatcher.remove(query.token);
        }
    }

    pub(super) fn send_first_response(&self, token: Token, answer: Result<Vec<u8>, ReqlError>) {
        send_first_response(&self.outbox, token, answer);
    }

    /// Answers a request for the next batch of a stream.
    pub(super) async fn next_of_stream(&self, query: &Arc<OpenQuery>, mut rows: RowsGuard) {
        let Some(mut stream) = rows.take_stream() else { return };
        let (token, limits, cancel) = (query.token, query.limits, query.cancel.clone());
        let has_written = stream.follows_writes();
        let pulled = self
            .runner
            .on_worker_with(stream.priority(), move || {
                let mut batch = Vec::new();
                let more = limits.pull(stream.as_mut(), &cancel, &mut batch)?;
                let answer = write_batch(token, &batch, more, &[], None)?;
                Ok((answer, batch.len(), more.then_some(stream)))
            })
            .await
            .unwrap_or_else(|error| Err(final_error(error, has_written)));
        match pulled {
            Ok((answer, row_count, rest)) => {
                self.runner.metrics.rows.add(row_count);
                match rest {
                    Some(stream) => rows.set_stream(stream),
                    None => self.forget(query),
                }
                self.outbox.append(|out| out.extend_from_slice(&answer));
            }
            Err(error) => {
                self.end(query, rows);
                if query.is_stopped() {
                    self.send_end(token);
                } else {
                    self.send_error(token, &error);
                }
            }
        }
    }
}

/// Appends the first response of a query to an outbox.
pub(super) fn send_first_response(outbox: &Outbox, token: Token, answer: Result<Vec<u8>, ReqlError>) {
    outbox.append(|out| match answer {
        // Reuse the buffer instead of copying it.
        Ok(answer) if out.is_empty() => *out = answer,
        Ok(answer) => out.extend_from_slice(&answer),
        Err(error) => write_error(token, &error, None, out),
    });
}

/// Creates the first response of a query, including its first rows. Blocks unless the query is
/// cheap.
pub(super) fn first_answer(
    token: Token,
    answer: Answer,
    limits: BatchLimits,
    cancel: &Cancel,
) -> Result<Started, Failure> {
    let Answer { outcome, acknowledgement, profile } = answer;
    let profile = profile.as_ref();
    let mut answer = Vec::new();
    match outcome {
        Outcome::Atom(value) => {
            answer.reserve(answer_bytes(std::slice::from_ref(&value)));
            write_atom(token, &value, profile, &mut answer);
            Ok(Started { answer, kind: QueryKind::Value, rows: 1, acknowledgement, rest: Rest::Nothing })
        }
        Outcome::Stream(stream) => first_rows(token, stream, limits, cancel, profile)
            .map(|started| Started { acknowledgement, ..started })
            .map_err(|error| Failure { error, acknowledgement }),
        Outcome::Feed(feed) => first_of_feed(token, feed, limits, profile)
            .map(|started| Started { acknowledgement, ..started })
            .map_err(|error| Failure { error, acknowledgement }),
    }
}

/// Reads the first rows of a feed. An error is the result of the query. Does not wait for changes,
/// because there may never be any.
fn first_of_feed(
    token: Token,
    mut feed: Box<dyn FeedStream>,
    limits: BatchLimits,
    profile: Option<&Datum>,
) -> Result<Started, ReqlError> {
    let mut rows = Vec::new();
    let more = feed.first_batch(&limits.first().budget(), &mut rows)?;
    let kind = if more { ResponseType::SuccessPartial } else { ResponseType::SuccessSequence };
    let mut answer = Vec::new();
    let mut response = ResponseWriter::begin(token, kind, &mut answer);
    for row in &rows {
        response.row_with(|out| row.write_json(out))?;
    }
    response.finish(Some(&notes(feed.as_ref())), profile);
    Ok(Started {
        answer,
        kind: QueryKind::Feed,
        rows: rows.len(),
        acknowledgement: Acknowledgement::default(),
        rest: if more { Rest::Feed(feed) } else { Rest::Nothing },
    })
}

/// Reads the first batch of a stream. Blocks.
pub(super) fn first_rows(
    token: Token,
    mut stream: Box<dyn ResultStream>,
    limits: BatchLimits,
    cancel: &Cancel,
    profile: Option<&Datum>,
) -> Result<Started, ReqlError> {
    let mut batch = Vec::new();
    let more = limits.first().pull(stream.as_mut(), cancel, &mut batch)?;
    let answer = write_batch(token, &batch, more, &[], profile)?;
    let rest = if more { Rest::Stream(stream) } else { Rest::Nothing };
    Ok(Started {
        answer,
        kind: QueryKind::Sequence,
        rows: batch.len(),
        acknowledgement: Acknowledgement::default(),
        rest,
    })
}

/// Returns the kind of the result and the number of rows in the response.
pub(super) fn figures(started: &Result<Started, Failure>) -> (QueryKind, usize) {
    match started {
        Ok(started) => (started.kind, started.rows),
        Err(_) => (QueryKind::Error, 0),
    }
}

/// Returns the response for a batch of rows.
pub(super) fn write_batch(
    token: Token,
    rows: &[Datum],
    more: bool,
    notes: &[ResponseNote],
    profile: Option<&Datum>,
) -> Result<Vec<u8>, ReqlError> {
    let kind = if more { ResponseType::SuccessPartial } else { ResponseType::SuccessSequence };
    let mut answer = Vec::with_capacity(answer_bytes(rows));
    let mut response = ResponseWriter::begin(token, kind, &mut answer);
    for row in rows {
        response.row(row)?;
    }
    response.finish(Some(notes), profile);
    Ok(answer)
}

/// Estimates the size of a response in bytes. JSON is usually slightly longer than the packed form.
fn answer_bytes(rows: &[Datum]) -> usize {
    let packed: usize = rows.iter().map(|row| row.packed_bytes() + ROW_BYTES).sum();
    packed + packed / 8 + ENVELOPE_BYTES
}

/// Returns the properties of a feed that drivers receive with each batch.
pub(super) fn notes(feed: &dyn FeedStream) -> Vec<ResponseNote> {
    let mut notes = vec![match feed.kind() {
        FeedKind::Sequence => ResponseNote::SequenceFeed,
        FeedKind::Atom => ResponseNote::AtomFeed,
        FeedKind::OrderByLimit => ResponseNote::OrderByLimitFeed,
        FeedKind::Unioned => ResponseNote::UnionedFeed,
    }];
    if feed.includes_states() {
        notes.push(ResponseNote::IncludesStates);
    }
    notes
}
