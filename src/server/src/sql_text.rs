//! SQL for protocols that do not depend on its crates. Requests and answers are JSON, in the form of `POST /v1/api/sql`.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{Notify, Semaphore};

use crate::box_future::BoxFuture;
use crate::context::Context;
use crate::metrics::ProtocolMetrics;
use crate::protocol::{ClientSession, Identity, MessageQueue};

const NO_SQL: &str =
    "This server was built without SQL. Build it with `cargo build --release -p photondb --features sql`.";

/// Opens a channel for a client. Builds with SQL store one in [`ProcessState::sql`](crate::ProcessState::sql).
pub type SqlService = fn(ClientSession, SqlLifetime) -> Box<dyn SqlChannel>;

/// Runs the SQL of one client. Dropping it cancels its statement, and rolls back its transaction.
pub trait SqlChannel: Send {
    /// Answers a request.
    fn answer(&mut self, request: Bytes) -> BoxFuture<'_, SqlAnswer>;

    /// Sets the form of the answers, and the URL of the WebSocket to which `SUBSCRIBE` refers.
    fn set_route(&mut self, _form: SqlForm, _socket_url: String) {}

    /// Makes the next request write once, however often it is sent with this key. Only for [`SqlLifetime::Request`].
    fn set_idempotency_key(&mut self, _key: String) {}

    /// Runs a subscription until the future is dropped, or returns the error that has ended it, as a JSON object.
    fn subscribe(self: Box<Self>, _subscriber: SqlSubscriber) -> BoxFuture<'static, serde_json::Value> {
        Box::pin(std::future::ready(no_sql()))
    }
}

/// The two forms of answers and messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SqlForm {
    /// That of `/v1/api/sql` and `/v1/ws`.
    Versioned,
    /// That of `/api/sql` and `/ws`.
    Unversioned,
}

/// A subscription that a WebSocket has received.
pub struct SqlSubscriber {
    /// The form of its messages.
    pub form: SqlForm,
    /// Identifies the WebSocket in the cluster.
    pub connection_id: Arc<str>,
    /// The name that the client has given it.
    pub id: Arc<str>,
    /// Unique within the WebSocket, also if the client uses a name again.
    pub number: u64,
    /// The JSON object with its statement and options.
    pub definition: String,
    /// Notified when the client asks for the next batch of initial rows.
    pub next_batch: Arc<Notify>,
    /// Limits the workers that the subscriptions of the WebSocket use at the same time.
    pub workers: Arc<Semaphore>,
    /// The queue of the WebSocket.
    pub out: MessageQueue,
}

/// How long settings, transactions and unread rows last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SqlLifetime {
    /// Until the request has been answered.
    Request,
    /// Until the channel is dropped.
    Connection,
}

/// The results of a request, or its error.
#[derive(Debug)]
pub struct SqlAnswer {
    /// The status for HTTP.
    pub status: u16,
    /// A JSON object.
    pub json: Vec<u8>,
}

impl ClientSession {
    /// Opens a channel for SQL. In a build without SQL, its answers say so.
    pub fn into_sql_channel(self, lifetime: SqlLifetime) -> Box<dyn SqlChannel> {
        match self.context().process.sql.get().copied() {
            Some(service) => service(self, lifetime),
            None => Box::new(NoSql),
        }
    }
}

/// Opens a channel for the connection of a client that has logged in without a [`ClientSession`].
pub fn open_channel(
    context: Arc<Context>,
    metrics: Arc<ProtocolMetrics>,
    identity: Identity,
    client: SocketAddr,
) -> Box<dyn SqlChannel> {
    ClientSession::new(context, metrics, identity, client).into_sql_channel(SqlLifetime::Connection)
}

struct NoSql;

impl SqlChannel for NoSql {
    fn answer(&mut self, _request: Bytes) -> BoxFuture<'_, SqlAnswer> {
        let json = serde_json::json!({ "status": "error", "results": [], "took": 0, "error": no_sql() });
        Box::pin(std::future::ready(SqlAnswer { status: 400, json: json.to_string().into_bytes() }))
    }
}

fn no_sql() -> serde_json::Value {
    serde_json::json!({ "kind": "SqlError", "code": "SQL_EXECUTION_ERROR", "sqlstate": "0A000", "message": NO_SQL })
}
