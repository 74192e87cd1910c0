//! SQL as JSON, for HTTP, WebSockets and the command line.
//!
//! Over HTTP, a request has a session of its own and gets all its results at once. A connection of the command line keeps
//! its session, and gets one result or a part of one in each answer.

mod idempotency;
mod json;
mod objects;
mod script;
mod subscription;

use std::time::Instant;

use bytes::Bytes;
use photondb_exec::IdempotencyKey;
use photondb_server::BoxFuture;
use photondb_server::metrics::QueryKind;
use photondb_server::protocol::ClientSession;
use photondb_server::sql_text::{SqlAnswer, SqlChannel, SqlForm, SqlLifetime, SqlSubscriber};
use photondb_sql_value::{Error, SqlState};
use serde::Serialize;

use crate::errors::from_reql;
use crate::session::Repetition;
use crate::{Settings, SqlSession, Tag, TransactionStatus};
use json::{Failure, Request, invalid_request, write_with_array};
pub(crate) use objects::ObjectWriter;
use script::{Budget, Route, Script};
use subscription::PolledSubscription;

/// Larger requests are decoded on a worker.
const INLINE_REQUEST_BYTES_MAX: usize = 16 << 10;
/// The size after which an answer over HTTP gets no more rows.
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// That size for restricted users, and the size of the parts for the command line.
const SMALL_ANSWER_BYTES_MAX: usize = 4 << 20;
/// The room that an answer has beyond that, for its last row and for the columns and messages of its results.
const ANSWER_MARGIN_BYTES: usize = 16 << 20;

pub(crate) fn open_channel(client: ClientSession, lifetime: SqlLifetime) -> Box<dyn SqlChannel> {
    Box::new(Channel {
        client,
        lifetime,
        route: Route { form: SqlForm::Versioned, socket_url: None },
        key: None,
        script: None,
        subscription: None,
        session: None,
    })
}

struct Channel {
    client: ClientSession,
    lifetime: SqlLifetime,
    route: Route,
    /// The idempotency key of its only request.
    key: Option<String>,
    /// The rest of the last request.
    script: Option<Script>,
    /// The subscription with which it has ended.
    subscription: Option<PolledSubscription>,
    session: Option<SqlSession>,
}

/// The statements of one request that have succeeded.
#[derive(Default)]
struct Succeeded {
    tags: Vec<Tag>,
    /// How many of them belong to transactions that have ended, so that a later failure does not undo them.
    committed: usize,
}

impl Succeeded {
    fn add(&mut self, tag: Option<Tag>, session: &SqlSession) {
        self.tags.extend(tag);
        if !session.has_transaction() {
            self.committed = self.tags.len();
        }
    }

    /// The error of the request. An answer with one has no results, which would show what has been written.
    fn error(&self, failure: &Failure) -> serde_json::Value {
        let mut error = failure.to_json();
        if self.committed > 0 {
            error["committed"] = self.tags.iter().take(self.committed).map(Tag::to_string).collect();
        }
        error
    }
}

/// The fields of an answer, except its results.
#[derive(Serialize)]
struct AnswerFields {
    status: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<serde_json::Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    took: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    took_ms: Option<f64>,
    #[serde(flatten)]
    session: Option<SessionFields>,
}

#[derive(Serialize)]
struct SessionFields {
    has_session: bool,
    hides_credentials: bool,
    has_more: bool,
    in_transaction: bool,
}

impl SqlChannel for Channel {
    fn set_route(&mut self, form: SqlForm, socket_url: String) {
        self.route = Route { form, socket_url: Some(socket_url) };
    }

    fn set_idempotency_key(&mut self, key: String) {
        self.key = Some(key);
    }

    fn subscribe(self: Box<Self>, subscriber: SqlSubscriber) -> BoxFuture<'static, serde_json::Value> {
        let client = self.client;
        Box::pin(async move {
            let Err(failure) = subscription::run(client, subscriber).await;
            failure.to_json()
        })
    }

    fn answer(&mut self, request: Bytes) -> BoxFuture<'_, SqlAnswer> {
        Box::pin(async move {
            let began = Instant::now();
            let mut succeeded = Succeeded::default();
            let (results, failure) = match self.results(request, &mut succeeded).await {
                Ok(results) => (results, None),
                Err(failure) => {
                    self.abandon().await;
                    (Vec::new(), Some(failure))
                }
            };
            let elapsed = began.elapsed();
            let kind = if failure.is_some() { QueryKind::Error } else { QueryKind::Sequence };
            self.client.metrics().record(kind, elapsed);

            let time_ms = elapsed.as_micros() as f64 / 1000.0;
            let fields = AnswerFields {
                status: if failure.is_some() { "error" } else { "success" },
                error: failure.as_ref().map(|failure| succeeded.error(failure)),
                took: (self.route.form == SqlForm::Versioned).then_some(time_ms),
                took_ms: (self.route.form == SqlForm::Unversioned).then_some(time_ms),
                session: self.session_fields(),
            };
            let mut json = Vec::new();
            write_with_array(&fields, "results", &results, &mut json);
            SqlAnswer { status: failure.map_or(200, |failure| failure.status()), json }
        })
    }
}

impl Channel {
    /// `None` unless the session outlasts the request.
    fn session_fields(&self) -> Option<SessionFields> {
        if self.lifetime == SqlLifetime::Request {
            return None;
        }
        Some(SessionFields {
            in_transaction: self.session.as_ref()?.status() != TransactionStatus::Idle,
            has_session: true,
            hides_credentials: self.client.principal().hides_credentials(),
            has_more: self.script.is_some() || self.subscription.is_some(),
        })
    }

    /// Returns JSON objects, separated by commas.
    async fn results(&mut self, body: Bytes, succeeded: &mut Succeeded) -> Result<Vec<u8>, Failure> {
        let client = &self.client;
        client.lease().check().map_err(from_reql)?;
        let limits = client.context().restricted_limits(client.principal());
        let key = self.key.take().map(|key| IdempotencyKey::new(&key, [&body[..], &[self.route.form as u8]]));
        let key = key.transpose().map_err(|error| invalid_request(error.message))?;
        let request = match body.len() {
            ..=INLINE_REQUEST_BYTES_MAX => Request::decode(&body)?,
            _ => client
                .context()
                .on_worker(client.principal(), limits, move || Request::decode(&body))
                .await
                .map_err(from_reql)??,
        };
        if request.hide_credentials && self.session.is_none() {
            self.client = client.hiding_credentials();
        }
        let client = &self.client;
        if request.hide_credentials && !client.principal().hides_credentials() {
            let message = "`hide_credentials` must be in the first request of a session";
            return Err(Error::new(SqlState::PROTOCOL_VIOLATION, message).into());
        }
        if let Some(subscription) = self.subscription.take().filter(|_| request.next) {
            return self.subscription.insert(subscription).next_part().await;
        }
        let session = match &mut self.session {
            Some(session) => session,
            None if request.has_session => {
                let message =
                    "another server leads now, so the session has lost its settings and its transaction";
                return Err(Error::new(SqlState::CONNECTION_FAILURE, message).into());
            }
            empty => {
                let settings = Settings::new(client.principal().user());
                empty.insert(
                    SqlSession::open(client.clone(), request.namespace_id.as_deref(), settings).await?,
                )
            }
        };
        let mut script = match (self.script.take(), request.next) {
            (Some(script), true) => script,
            (None, false) => Script::parse(session, request, self.route.clone()).await?,
            _ => return Err(Error::new(SqlState::PROTOCOL_VIOLATION, "`next` must follow `has_more`").into()),
        };
        if self.lifetime == SqlLifetime::Request {
            let repetition = key.as_ref().map(|_| Repetition::of(script.statements())).transpose()?;
            return match key.zip(repetition) {
                None | Some((_, Repetition::Harmless)) => run_whole(session, client, script, succeeded).await,
                Some((key, repetition)) => {
                    Box::pin(idempotency::run_once(session, client, script, &key, repetition)).await
                }
            };
        }

        if let Some(definition) = script.final_subscription(session) {
            session.sync().await?;
            if session.status() != TransactionStatus::Idle {
                let message = "SUBSCRIBE TO cannot run inside a transaction block";
                return Err(Error::new(SqlState::ACTIVE_SQL_TRANSACTION, message).into());
            }
            let subscription = PolledSubscription::start(client.clone(), definition, script.wants_text());
            return self.subscription.insert(subscription).next_part().await;
        }

        let mut results = Vec::new();
        let budget = Budget { bytes_max: SMALL_ANSWER_BYTES_MAX, has_parts: true };
        let tag = script.write_next(session, client, budget, &mut results).await?;
        if script.is_done() {
            session.sync().await?;
        } else {
            succeeded.add(tag, session);
            self.script = Some(script);
        }
        Ok(results)
    }

    /// Ends the statements of a request that has failed.
    async fn abandon(&mut self) {
        self.script = None;
        self.subscription = None;
        if let Some(session) = &mut self.session {
            session.fail();
            // There is nothing left to commit.
            drop(session.sync().await);
            session.take_notices();
        }
    }
}

/// Runs all statements of a request over HTTP. Returns JSON objects, separated by commas.
async fn run_whole(
    session: &mut SqlSession,
    client: &ClientSession,
    mut script: Script,
    succeeded: &mut Succeeded,
) -> Result<Vec<u8>, Failure> {
    let bytes_max =
        if client.restricted_limits().is_some() { SMALL_ANSWER_BYTES_MAX } else { ANSWER_BYTES_MAX };
    let mut results = Vec::new();
    loop {
        let tag =
            script.write_next(session, client, Budget { bytes_max, has_parts: false }, &mut results).await?;
        if script.is_done() {
            break;
        }
        succeeded.add(tag, session);
        if results.len() > bytes_max + ANSWER_MARGIN_BYTES {
            let message = "the results are too large for one answer";
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).into());
        }
        results.push(b',');
        tokio::task::coop::consume_budget().await;
    }

    session.sync().await?;
    if session.status() != TransactionStatus::Idle {
        let message = "a transaction must end within its request, so this one is rolled back";
        return Err(Error::new(SqlState::INVALID_TRANSACTION_STATE, message).into());
    }
    Ok(results)
}
