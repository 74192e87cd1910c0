//! A client of the driver protocol, with its running queries by token.

mod administration;
mod backup;
mod call;
mod compaction;
mod feed;
mod held;
mod open_query;
mod sql;
mod staged;
mod start;

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_datum::Datum;
use photondb_reql::{Query, ReqlError, decode_query, decode_query_within};
use photondb_server::procedures::CallForm;
use photondb_wire::{
    BinaryMark, Frame, ResponseType, ResponseWriter, Token, write_error, write_server_info,
    write_wait_complete,
};
use tokio::sync::Semaphore;

use crate::fence::Fence;
use crate::host::Origin;
use crate::outbox::Outbox;
use feed::FeedDispatcher;
use held::HeldAnswers;
use open_query::{OpenQuery, Rows, RowsGuard};
use photondb_server::admission::Admitted;
use photondb_server::limits::{
    CONTINUES_PER_CURSOR_MAX, CURSORS_PER_CONNECTION_MAX, INLINE_QUERY_BYTES_MAX, QUERIES_PER_CONNECTION_MAX,
};
use photondb_server::query_runner::{LongQuery, QueryRunner, ReadyQuery, Start};
pub(crate) use sql::SqlClient;
use start::Reply;

/// An authenticated client of the driver protocol.
pub(crate) struct Session {
    runner: QueryRunner,
    origin: Origin,
    outbox: Arc<Outbox>,
    queries: Mutex<HashMap<Token, Arc<OpenQuery>>>,
    dispatcher: FeedDispatcher,
    held: HeldAnswers,
    permits: Arc<Semaphore>,
    fence: Arc<Fence>,
    sql: SqlClient,
}

impl Session {
    pub(crate) fn new(runner: QueryRunner, origin: Origin, outbox: Arc<Outbox>, sql: SqlClient) -> Self {
        Self {
            runner,
            origin,
            outbox,
            queries: Mutex::new(HashMap::new()),
            dispatcher: FeedDispatcher::default(),
            held: HeldAnswers::default(),
            permits: Arc::new(Semaphore::new(QUERIES_PER_CONNECTION_MAX)),
            fence: Arc::new(Fence::default()),
            sql,
        }
    }

    /// Handles a message. Waits while too many queries are running. Responses are appended to the
    /// outbox; those of cheap queries are there after [`Session::release_answers`], and the caller
    /// must flush them. If the message requests more rows of a feed, returns its token.
    pub(crate) async fn handle(self: &Arc<Self>, frame: Frame) -> Option<Token> {
        self.outbox.wait_for_room().await;
        let Frame { token, body } = self.outbox.spans.receive(frame)?;
        if let Some(query) = ReadyQuery::recognize(&body) {
            self.start(token, query, body, None).await;
            return None;
        }
        if let Err(error) = self.runner.check_size(body.len()) {
            self.send_error(token, &error);
            return None;
        }
        if self.origin == Origin::OtherProtocol && BinaryMark::of(&body).is_some() {
            self.start_call(token, body, CallForm::Envelope).await;
            return None;
        }
        // Before waiting, send the responses to earlier queries.
        let admitted =
            self.runner.context.admission.admit(body.len(), async || self.send_ready_responses().await).await;
        let decoded = if body.len() > INLINE_QUERY_BYTES_MAX {
            let body = body.clone();
            let budget = self.runner.context.parse_budget().within(self.runner.restricted_limits());
            let decode = move || decode_query_within(&body, Some(&budget));
            self.runner.on_worker(decode).await.and_then(|decoded| decoded)
        } else {
            decode_query(&body)
        };
        match decoded {
            Ok(Query::Start(query)) => {
                let query = ReadyQuery::new(query, &body, &self.runner);
                self.start(token, query, body, admitted).await;
            }
            Ok(Query::Continue) => return self.next(token).then_some(token),
            Ok(Query::Stop) => self.stop(token),
            Ok(Query::NoreplyWait) => {
                self.release_answers().await;
                self.wait_for_noreply(token);
            }
            Ok(Query::ServerInfo) => self.send_server_info(token),
            Ok(Query::Backup(after)) => self.start_backup(token, after, body).await,
            Ok(Query::Compact) => self.start_compaction(token, body).await,
            Ok(Query::Call { .. }) => match sql::request(&body) {
                Some(request) => self.start_sql(token, request),
                None => self.start_call(token, body, CallForm::Query).await,
            },
            Err(error) => self.send_error(token, &error),
        }
        None
    }

    /// Waits until no query is running. Clients of the oldest protocol version expect this before
    /// the next query.
    pub(crate) async fn wait_until_idle(&self) {
        // `acquire_many` fails only if the semaphore is closed, which never happens.
        drop(self.permits.acquire_many(QUERIES_PER_CONNECTION_MAX as u32).await);
    }

    /// Ends all queries and feeds, because the client has disconnected or the server stops.
    pub(crate) fn close(&self) {
        // First, so that `noreplyWait` is not answered because its queries were cancelled.
        self.outbox.close();
        let queries = std::mem::take(&mut *self.queries.lock());
        for query in queries.values() {
            query.stop();
        }
        self.dispatcher.close();
        self.sql.close();
    }

    /// Starts a query. A short one that takes longer than expected starts again on a worker.
    async fn start(self: &Arc<Self>, token: Token, query: ReadyQuery, body: Bytes, admitted: Admitted) {
        if let Err(error) = self.check_start(token) {
            return self.send_error(token, &error);
        }
        let reply = Reply { noreply: query.noreply(), limits: query.limits() };

        // No response will end this span, so it ends when the query has been started.
        let _span = if reply.noreply { self.outbox.spans.take(token) } else { None };
        let progress = match query.start(&self.runner.database) {
            Start::Inline => {
                self.start_inline(token, query, &body).map_or(ControlFlow::Continue(None), ControlFlow::Break)
            }
            Start::Staged => self.start_staged(token, query, &body),
            Start::OnWorker => {
                return self.start_long(token, LongQuery::OnWorker(query), reply, body, admitted).await;
            }
        };

        let ControlFlow::Continue(forwarded) = progress else {
            if self.held.is_full() {
                self.release_answers().await;
            }
            return;
        };
        match LongQuery::unfinished(forwarded, &body) {
            Ok(query) => self.start_long(token, query, reply, body, None).await,
            Err(error) => self.send_error(token, &error),
        }
    }

    /// Counts a query. Returns an error if its token is in use, or if the client or the user has sent
    /// too many queries.
    fn check_start(&self, token: Token) -> Result<(), ReqlError> {
        self.runner.count()?;
        self.check_token(token)
    }

    /// Sends all available responses.
    async fn send_ready_responses(self: &Arc<Self>) {
        self.release_answers().await;
        self.outbox.flush();
    }

    /// Whether a running query, a cursor or a feed uses the token.
    pub(crate) fn is_open(&self, token: Token) -> bool {
        self.queries.lock().contains_key(&token) || self.dispatcher.has(token)
    }

    /// Returns an error if the token is in use.
    fn check_token(&self, token: Token) -> Result<(), ReqlError> {
        if self.is_open(token) {
            return Err(ReqlError::client(format!("ERROR: duplicate token {}", token.0.cast_signed())));
        }
        Ok(())
    }

    /// Handles a request for more rows. Returns whether it is for a feed.
    fn next(self: &Arc<Self>, token: Token) -> bool {
        if self.next_of_feed(token) {
            return true;
        }
        let query = self.queries.lock().get(&token).cloned();
        let Some(query) = query else {
            // The query may have become a feed in the meantime.
            let is_feed = self.next_of_feed(token);
            if !is_feed {
                self.send_error(token, &not_in_cache(token));
            }
            return is_feed;
        };
        if !query.enter(CONTINUES_PER_CURSOR_MAX) {
            self.refuse_request(token);
            return false;
        }
        let session = Arc::clone(self);
        tokio::spawn(async move {
            session.answer_next(&query).await;
            query.leave();
        });
        false
    }

    async fn answer_next(self: &Arc<Self>, query: &Arc<OpenQuery>) {
        let rows = query.rows().await;
        self.outbox.wait_for_room().await;
        match rows.kind() {
            Rows::Ended if query.is_stopped() => self.send_end(query.token),
            // The query has become a feed since the request arrived.
            Rows::Ended if self.next_of_feed(query.token) => {}
            Rows::Ended => self.send_error(query.token, &not_in_cache(query.token)),
            Rows::Stream => self.next_of_stream(query, rows).await,
        }
        self.outbox.flush();
    }

    fn stop(&self, token: Token) {
        let query = self.queries.lock().remove(&token);
        let feed_requests = self.dispatcher.remove(token);
        if query.is_none() && feed_requests.is_none() {
            return self.send_error(token, &not_in_cache(token));
        }
        if let Some(query) = query {
            query.stop();
        }
        for _ in 0..feed_requests.unwrap_or(0) {
            self.send_end(token);
        }
        self.send_end(token);
    }

    fn wait_for_noreply(self: &Arc<Self>, token: Token) {
        let arrived = self.fence.arrived();
        let session = Arc::clone(self);
        tokio::spawn(async move {
            session.fence.wait(arrived).await;
            session.flush_feeds().await;
            // Under the lock of the outbox, so that the error precedes the success of a concurrent wait. Gateways rely on it.
            session.outbox.append(|out| match session.fence.report(arrived) {
                Ok(()) => write_wait_complete(token, out),
                Err(error) => write_error(token, &error, None, out),
            });
            session.outbox.flush();
        });
    }

    /// Ends a query with `noreply` that has run on the task of the connection.
    fn finish_noreply(&self, error: Option<&ReqlError>) {
        if error.is_some() {
            self.fence.enter().finish(error);
        }
    }

    fn send_server_info(&self, token: Token) {
        let state = self.runner.database.catalog.state();
        let server = state.server();
        let info = Datum::object([
            ("id", Datum::string(server.id.to_string())),
            ("name", Datum::String(server.name.clone())),
            ("proxy", Datum::Bool(false)),
        ]);
        self.outbox.append(|out| write_server_info(token, &info, out));
    }

    fn send_error(&self, token: Token, error: &ReqlError) {
        self.outbox.append(|out| write_error(token, error, None, out));
    }

    /// Sends an empty last batch.
    fn send_end(&self, token: Token) {
        self.outbox.append(|out| {
            ResponseWriter::begin(token, ResponseType::SuccessSequence, out).finish(Some(&[]), None);
        });
    }

    fn refuse_request(&self, token: Token) {
        let error = ReqlError::client(format!(
            "Too many CONTINUE requests (over {CONTINUES_PER_CURSOR_MAX}) wait for token {}.",
            token.0.cast_signed()
        ));
        self.send_error(token, &error);
    }

    /// Registers a query that can return more rows. Returns an error if there are too many.
    fn keep(&self, query: &Arc<OpenQuery>) -> Result<(), ReqlError> {
        self.check_cursors()?;
        self.queries.lock().insert(query.token, Arc::clone(query));
        Ok(())
    }

    fn check_cursors(&self) -> Result<(), ReqlError> {
        if self.queries.lock().len() + self.dispatcher.len() >= CURSORS_PER_CONNECTION_MAX {
            return Err(ReqlError::resource_limit(format!(
                "Too many open cursors on this connection (over {CURSORS_PER_CONNECTION_MAX})."
            )));
        }
        Ok(())
    }

    /// Removes a query that has ended, unless another one has the same token already.
    fn forget(&self, query: &Arc<OpenQuery>) {
        let mut queries = self.queries.lock();
        if queries.get(&query.token).is_some_and(|other| Arc::ptr_eq(other, query)) {
            queries.remove(&query.token);
        }
    }

    /// Ends a query, so that its token can be used again.
    fn end(&self, query: &Arc<OpenQuery>, mut rows: RowsGuard) {
        rows.end();
        self.forget(query);
    }
}

fn not_in_cache(token: Token) -> ReqlError {
    ReqlError::client(format!("Token {} not in stream cache.", token.0.cast_signed()))
}
