//! SQL as JSON, for HTTP, WebSockets and the command line.
//!
//! Over HTTP, a request has a session of its own and gets all its results at once. A connection of the command line keeps
//! its session, and gets one result or a part of one in each answer.

mod json;
mod objects;
mod script;
mod subscription;

use std::time::Instant;

use bytes::Bytes;
use photondb_server::BoxFuture;
use photondb_server::metrics::QueryKind;
use photondb_server::protocol::ClientSession;
use photondb_server::sql_text::{SqlAnswer, SqlChannel, SqlForm, SqlLifetime, SqlSubscriber};
use photondb_sql_value::{Error, SqlState};
use serde_json::json;

use crate::errors::from_reql;
use crate::{Settings, SqlSession, TransactionStatus};
use json::{Failure, Request, write_with_array};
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
        script: None,
        subscription: None,
        session: None,
    })
}

struct Channel {
    client: ClientSession,
    lifetime: SqlLifetime,
    route: Route,
    /// The rest of the last request.
    script: Option<Script>,
    /// The subscription with which it has ended.
    subscription: Option<PolledSubscription>,
    session: Option<SqlSession>,
}

impl SqlChannel for Channel {
    fn set_route(&mut self, form: SqlForm, socket_url: String) {
        self.route = Route { form, socket_url: Some(socket_url) };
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
            let (kind, status, mut fields, results) = match self.results(request).await {
                Ok(results) => (QueryKind::Sequence, 200, json!({ "status": "success" }), results),
                Err(failure) => {
                    self.abandon().await;
                    (
                        QueryKind::Error,
                        failure.status(),
                        json!({ "status": "error", "error": failure.to_json() }),
                        Vec::new(),
                    )
                }
            };
            self.client.metrics().record(kind, began.elapsed());
            let took = if self.route.form == SqlForm::Versioned { "took" } else { "took_ms" };
            fields[took] = json!(began.elapsed().as_micros() as f64 / 1000.0);
            if let Some(session) = self.session.as_ref().filter(|_| self.lifetime == SqlLifetime::Connection)
            {
                fields["has_session"] = json!(true);
                fields["hides_credentials"] = json!(self.client.principal().hides_credentials());
                fields["has_more"] = json!(self.script.is_some() || self.subscription.is_some());
                fields["in_transaction"] = json!(session.status() != TransactionStatus::Idle);
            }
            let mut json = Vec::new();
            write_with_array(&fields, "results", &results, &mut json);
            SqlAnswer { status, json }
        })
    }
}

impl Channel {
    /// Returns JSON objects, separated by commas.
    async fn results(&mut self, body: Bytes) -> Result<Vec<u8>, Failure> {
        let client = &self.client;
        client.lease().check().map_err(from_reql)?;
        let limits = client.context().restricted_limits(client.principal());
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
        let has_parts = self.lifetime == SqlLifetime::Connection;
        if let Some(definition) = script.final_subscription(session).filter(|_| has_parts) {
            session.sync().await?;
            if session.status() != TransactionStatus::Idle {
                let message = "SUBSCRIBE TO cannot run inside a transaction block";
                return Err(Error::new(SqlState::ACTIVE_SQL_TRANSACTION, message).into());
            }
            let subscription = PolledSubscription::start(client.clone(), definition, script.wants_text());
            return self.subscription.insert(subscription).next_part().await;
        }
        let bytes_max = if has_parts || limits.is_some() { SMALL_ANSWER_BYTES_MAX } else { ANSWER_BYTES_MAX };
        let mut results = Vec::new();
        loop {
            script.write_next(session, client, Budget { bytes_max, has_parts }, &mut results).await?;
            if script.is_done() {
                break;
            }
            if has_parts {
                self.script = Some(script);
                return Ok(results);
            }
            if results.len() > bytes_max + ANSWER_MARGIN_BYTES {
                let message = "the results are too large for one answer";
                return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).into());
            }
            results.push(b',');
            tokio::task::coop::consume_budget().await;
        }
        session.sync().await?;
        if !has_parts && session.status() != TransactionStatus::Idle {
            let message = "a transaction must end within its request, so this one is rolled back";
            return Err(Error::new(SqlState::INVALID_TRANSACTION_STATE, message).into());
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
