//! The session of a client of another protocol than the driver protocol.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_catalog::Principal;
use photondb_datum::Datum;
use photondb_frames::QueryError;
use photondb_reql::{ErrorKind, ReqlError};

use super::cursor::{RowCursor, RowSource};
use super::feed::{FeedReader, FeedSource};
use super::forwarded::{ForwardedCursor, GatewayConnection, Response};
use super::identity::Identity;
use super::listener::Stream;
use super::local_query;
use super::proxy_limits;
use super::query::ClientQuery;
use super::spans::outcome;
use super::ticket::Ticket;
use crate::RestrictedLimits;
use crate::auth::SessionLease;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::metrics::{ProtocolMetrics, QueryKind};
use crate::procedures::{Call, run_call};
use crate::query_runner::QueryRunner;

/// Maximum number of connections to the gateway that a session keeps for its next queries.
const IDLE_CONNECTIONS_MAX: usize = 16;

/// Runs the queries of an authenticated user. Clones share the session.
#[derive(Clone)]
pub struct ClientSession(Arc<SessionState>);

struct SessionState {
    context: Arc<Context>,
    metrics: Arc<ProtocolMetrics>,
    identity: Identity,
    principal: Principal,
    lease: SessionLease,
    client: SocketAddr,
    idle_connections: Mutex<Vec<GatewayConnection>>,
    /// At a proxy, the limits that the leader has reported.
    fetched_limits: OnceLock<Box<RestrictedLimits>>,
}

/// The result of a query, with its profile.
pub struct QueryReply {
    /// The result.
    pub answer: QueryAnswer,
    /// The profile, if the query requested one.
    pub profile: Option<Datum>,
}

/// The result of a query.
pub enum QueryAnswer {
    /// A single value.
    Atom(Datum),
    /// The first rows of a sequence, and a cursor for the remaining ones.
    Rows(Vec<Datum>, Option<RowCursor>),
    /// A changefeed.
    Feed(FeedReader),
}

impl ClientSession {
    /// Starts a session for a client that has logged in.
    pub fn new(
        context: Arc<Context>,
        metrics: Arc<ProtocolMetrics>,
        identity: Identity,
        client: SocketAddr,
    ) -> Self {
        let lease = context.logins.lease(&identity);
        let principal = identity.principal(client);
        Self::with_lease(context, metrics, identity, principal, client, lease)
    }

    fn with_lease(
        context: Arc<Context>,
        metrics: Arc<ProtocolMetrics>,
        identity: Identity,
        principal: Principal,
        client: SocketAddr,
        lease: SessionLease,
    ) -> Self {
        let idle_connections = Mutex::default();
        Self(Arc::new(SessionState {
            context,
            metrics,
            identity,
            principal,
            lease,
            client,
            idle_connections,
            fetched_limits: OnceLock::new(),
        }))
    }

    /// Continues with a newer key or token, which also prolongs the open feeds and cursors. `None` unless it has the same
    /// user, `auth` and limits.
    pub fn renewed(&self, identity: Identity) -> Option<Self> {
        let SessionState { context, metrics, principal, lease, client, .. } = self.0.as_ref();
        let newer = identity.lease().filter(|_| identity.principal(*client).is_same_party(principal))?;
        lease.renew(Arc::clone(newer));
        let principal = identity.principal(*client);
        Some(Self::with_lease(
            Arc::clone(context),
            Arc::clone(metrics),
            identity,
            principal,
            *client,
            lease.clone(),
        ))
    }

    /// A session of the same login that reaches no credentials. It runs requests only on this server.
    #[must_use]
    pub fn hiding_credentials(&self) -> Self {
        let SessionState { context, metrics, identity, principal, lease, client, .. } = self.0.as_ref();
        let (context, metrics) = (Arc::clone(context), Arc::clone(metrics));
        Self::with_lease(
            context,
            metrics,
            identity.clone(),
            principal.hiding_credentials(),
            *client,
            lease.clone(),
        )
    }

    /// A ticket names only the user, so another server would show the credentials that this session hides.
    fn check_may_forward(&self) -> Result<(), ReqlError> {
        if self.0.principal.hides_credentials() {
            return Err(ReqlError::op_failed(
                "This server does not lead its cluster, so the request was not run.",
            ));
        }
        Ok(())
    }

    /// For how long the login is valid. Protocols close the connection when it ends.
    pub fn lease(&self) -> &SessionLease {
        &self.0.lease
    }

    /// Who has logged in.
    pub fn identity(&self) -> &Identity {
        &self.0.identity
    }

    /// On whose behalf the queries run.
    pub fn principal(&self) -> &Principal {
        &self.0.principal
    }

    /// The limits of the user, if it is restricted. A proxy knows them after [`ClientSession::fetch_limits`].
    pub fn restricted_limits(&self) -> Option<RestrictedLimits> {
        self.0.context.restricted_limits(&self.0.principal).or_else(|| Some(**self.0.fetched_limits.get()?))
    }

    /// At a proxy, asks the leader for the limits of the user. They then hold there for the rest of the session.
    pub async fn fetch_limits(&self) {
        if self.0.context.backend.database().is_none()
            && let Some(limits) = Box::pin(proxy_limits::fetch(self)).await
        {
            self.0.fetched_limits.get_or_init(|| Box::new(limits));
        }
    }

    /// The state that all connections of the server share.
    pub fn context(&self) -> &Arc<Context> {
        &self.0.context
    }

    /// The counters of the client's protocol.
    pub fn metrics(&self) -> &Arc<ProtocolMetrics> {
        &self.0.metrics
    }

    /// Runs a query, and waits until its writes have the requested durability. Dropping the future
    /// cancels the query.
    pub async fn run(&self, query: ClientQuery) -> Result<QueryReply, QueryError> {
        let began = Instant::now();
        let span = self.query_span(&query);
        let reply = span.around(pin!(self.0.context.backend.run(self, query))).await;
        span.end(|| outcome(&reply));

        let (kind, rows) = match reply.as_ref().map(|reply| &reply.answer) {
            Ok(QueryAnswer::Atom(_)) => (QueryKind::Value, 1),
            Ok(QueryAnswer::Rows(rows, _)) => (QueryKind::Sequence, rows.len()),
            Ok(QueryAnswer::Feed(_)) => (QueryKind::Feed, 0),
            Err(_) => (QueryKind::Error, 0),
        };
        self.0.metrics.record(kind, began.elapsed());
        self.0.metrics.rows.add(rows);
        reply
    }

    /// For backends: runs a query on a database of this process.
    pub async fn run_on(
        &self,
        database: Arc<OpenDatabase>,
        query: ClientQuery,
    ) -> Result<QueryReply, QueryError> {
        Ok(local_query::run(self.runner(database), query.wire, Some(query.form)).await?)
    }

    /// Like [`ClientSession::run_on`], for a query in its wire form. It is not decoded if its plan is cached.
    pub async fn run_wire_on(
        &self,
        database: Arc<OpenDatabase>,
        wire: Bytes,
    ) -> Result<QueryReply, ReqlError> {
        local_query::run(self.runner(database), wire, None).await
    }

    pub(super) fn runner(&self, database: Arc<OpenDatabase>) -> QueryRunner {
        QueryRunner {
            context: Arc::clone(&self.0.context),
            database,
            principal: self.0.principal.clone(),
            lease: self.0.lease.clone(),
            metrics: Arc::clone(&self.0.metrics),
        }
    }

    /// For backends: has another server run a query. `connect` opens a connection to the gateway for the client, unless
    /// the session has an idle one.
    pub async fn forward(
        &self,
        query: ClientQuery,
        connect: impl FnOnce(SocketAddr, Ticket) -> Box<dyn Stream>,
    ) -> Result<QueryReply, QueryError> {
        let SessionState { metrics, client, idle_connections, .. } = self.0.as_ref();
        self.0.lease.check()?;
        self.check_may_forward()?;
        let (wire, may_write) = query.into_forwarded()?;
        let counted = metrics.queries.enter();
        let idle = idle_connections.lock().pop();
        let mut connection = match idle {
            Some(idle) => idle,
            None => GatewayConnection::new(connect(*client, self.ticket().await)),
        };
        let response = connection.start(&wire, may_write, None).await;
        let rest = match &response {
            Ok(response) if response.more => Some(connection),
            // The gateway disconnects a client whose ticket is refused.
            Err(error) if error.kind == ErrorKind::Permission => None,
            _ => {
                self.keep(connection);
                None
            }
        };
        let Response { mut rows, is_value, more, feed, includes_states, profile } = response?;
        let cursor = |rows| ForwardedCursor::new(rest, rows, Arc::clone(metrics));
        let answer = if let Some(kind) = feed {
            let source = FeedSource::forwarded(cursor(rows));
            QueryAnswer::Feed(FeedReader { source, kind, includes_states, _counted: metrics.feeds.enter() })
        } else if is_value {
            QueryAnswer::Atom(rows.pop().unwrap_or(Datum::Null))
        } else {
            let cursor = || RowCursor { source: RowSource::Forwarded(cursor(Vec::new())), _counted: counted };
            QueryAnswer::Rows(rows, more.then(cursor))
        };
        Ok(QueryReply { answer, profile })
    }

    /// Runs a procedure, and waits until its writes have their durability. A call that writes runs to its end even if the
    /// future is dropped. The protocol adds it to its metrics, because a call may contain several requests.
    pub async fn call(&self, call: Call) -> Result<Bytes, QueryError> {
        call.check_size()?;
        self.0.lease.check()?;
        let writes = call.writes();

        let span = self.call_span(&call);
        let reply = span.around(pin!(self.0.context.backend.call(self, call))).await;
        span.end(|| outcome(&reply));

        let reply = reply?;
        if !writes {
            // The call may have waited, and then read what was written after a revocation.
            self.0.lease.check()?;
        }
        Ok(reply)
    }

    /// For backends: runs a procedure on a database of this process.
    pub async fn call_on(&self, database: &Arc<OpenDatabase>, call: Call) -> Result<Bytes, QueryError> {
        Ok(run_call(&self.0.context, database, &self.0.principal, call).await?)
    }

    /// For backends: has the leader run a procedure. See [`ClientSession::forward`].
    pub async fn forward_call(
        &self,
        call: Call,
        connect: impl FnOnce(SocketAddr, Ticket) -> Box<dyn Stream>,
    ) -> Result<Bytes, QueryError> {
        self.check_may_forward()?;
        let mut idle = self.0.idle_connections.lock().pop();
        // A write into a closed connection would be reported as indeterminate.
        idle.take_if(GatewayConnection::is_closed);
        let mut connection = match idle {
            Some(idle) => idle,
            None => GatewayConnection::new(connect(self.0.client, self.ticket().await)),
        };

        let request = call.to_envelope();
        let response = connection.start(&request, call.writes(), call.cancel.as_ref()).await;
        // The gateway disconnects a client whose ticket is refused.
        if !response.as_ref().is_err_and(|error| error.kind == ErrorKind::Permission) {
            self.keep(connection);
        }
        match response?.rows.pop() {
            Some(Datum::Binary(reply)) => Ok(reply),
            _ => Err(ReqlError::internal("The leader has sent a malformed reply.").into()),
        }
    }

    /// A session outlasts a change of its user's password, as on a single server. So the ticket has the current
    /// credentials, if this server knows them, and says that the client does not.
    async fn ticket(&self) -> Ticket {
        if self.0.identity.is_password() {
            self.0.context.backend.catch_up_credentials().await;
        }
        let state = self.0.context.backend.database().map(|database| database.catalog.state());
        let state = state.filter(|_| self.0.identity.is_password());
        let is_replaced =
            state.as_ref().is_some_and(|state| state.check_password_is_current(&self.0.principal).is_err());
        let current = state.and_then(|state| Identity::current(&state, self.0.identity.user()));
        match current {
            Some(current) if is_replaced => Ticket::for_replaced_password(current),
            current => Ticket::new(current.unwrap_or_else(|| self.0.identity.clone())),
        }
    }

    fn keep(&self, connection: GatewayConnection) {
        let mut idle = self.0.idle_connections.lock();
        if connection.is_idle() && idle.len() < IDLE_CONNECTIONS_MAX {
            idle.push(connection);
        }
    }
}
