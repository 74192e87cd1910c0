//! Queries of clients of protocols other than the driver protocol.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use photondb_base::Cancel;
use photondb_base::limits::ARRAY_SIZE_DEFAULT_MAX;
use photondb_catalog::Principal;
use photondb_datum::Datum;
use photondb_exec::{Answer, Failure, Outcome, ResultStream};
use photondb_plan::feed::FeedStream;
use photondb_reql::text::TextLimits;
use photondb_reql::{
    Ast, ErrorKind, GlobalOptions, Query, ReqlError, StartQuery, TermType, TreeBudget, decode_query_within,
    decode_term_within, encode_start,
};
use photondb_storage::Acknowledgement;
use photondb_wire::Version;

use super::cursor::RowCursor;
use super::feed::{FeedBatch, FeedReader};
use super::relayed_query::{Gateway, RelayedQuery, RelayedRows};
use crate::batch::BatchLimits;
use crate::context::Context;
use crate::durability::{apply, wait_for_log};
use crate::gateway::Ticket;
use crate::limits::OPTIONS_MAX;
use crate::metrics::{ProtocolMetrics, QueryKind};
use crate::query_runner::{QueryRunner, ReadyQuery, Start, decode_again, failure};

/// Runs queries of an authenticated user.
#[derive(Clone)]
pub struct ClientSession {
    runner: QueryRunner,
}

/// A query to run.
#[derive(Clone, Debug)]
pub struct ClientQuery {
    query: Box<StartQuery>,
    wire: Bytes,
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

/// Cancels a query when its client disconnects.
pub(super) struct CancelOnDrop(pub(super) Cancel);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// A query that has run until its first rows.
struct Started {
    /// The result and the profile.
    open: (Open, Option<Datum>),
    /// Position that the log must reach before the result is returned.
    acknowledgement: Acknowledgement,
}

enum Open {
    Atom(Datum),
    Rows(Vec<Datum>, Option<Box<dyn ResultStream>>),
    Feed(Box<dyn FeedStream>, FeedBatch),
}

impl ClientQuery {
    /// Decodes a query in its wire form, `[1, term, options]`.
    pub fn decode(wire: Bytes) -> Result<Self, ReqlError> {
        Self::decode_within(wire, None)
    }

    /// Like [`ClientQuery::decode`]. The memory of a large tree is taken from a budget.
    pub fn decode_within(wire: Bytes, budget: Option<&dyn TreeBudget>) -> Result<Self, ReqlError> {
        match decode_query_within(&wire, budget)? {
            Query::Start(query) => Ok(Self { query, wire }),
            _ => Err(ReqlError::client("Expected a query of the type START.")),
        }
    }

    /// The limits for reading a text that will run with these options, which are given as JSON.
    pub fn text_limits<'a, 'b>(
        options: impl IntoIterator<Item = (&'a str, &'a str)>,
        budget: &'b dyn TreeBudget,
    ) -> TextLimits<'b> {
        let array_size_max = match options.into_iter().filter(|(name, _)| *name == "array_limit").last() {
            None => ARRAY_SIZE_DEFAULT_MAX,
            // The evaluator handles other values, and lower limits, which save little memory.
            Some((_, json)) => json.trim().parse().unwrap_or(usize::MAX).max(ARRAY_SIZE_DEFAULT_MAX),
        };
        TextLimits { array_size_max, budget: Some(budget) }
    }

    /// A syntax tree with the options of `run`, which are given as JSON. The value of `db` is a name.
    /// With `explain`, the result is the query plan.
    pub fn with_options<'a>(
        mut ast: Ast,
        options: impl IntoIterator<Item = (&'a str, &'a str)>,
        explain: bool,
        budget: Option<&dyn TreeBudget>,
    ) -> Result<Self, ReqlError> {
        let mut optargs = GlobalOptions::new();
        for (name, json) in options {
            if optargs.len() == OPTIONS_MAX {
                return Err(ReqlError::compile(format!("A query has more than {OPTIONS_MAX} options.")));
            }
            let value = decode_term_within(json.as_bytes(), budget)?;
            let mut id = ast.copy_subtree(&value, value.root());
            if name == "db" && matches!(ast.constant(id), Some(Datum::String(_))) {
                id = ast.add_term(TermType::Db, [id].into_iter().collect(), Default::default());
            }
            optargs.push((name.into(), id));
        }
        StartQuery::of_tree(ast, optargs, explain).map(Self::of_tree)
    }

    /// A query that was read as a syntax tree.
    pub fn of_tree(query: StartQuery) -> Self {
        let wire = Bytes::from(encode_start(&query));
        Self { query: Box::new(query), wire }
    }

    /// The query in its wire form.
    pub fn wire(&self) -> &Bytes {
        &self.wire
    }

    /// The decoded query.
    pub fn query(&self) -> &StartQuery {
        &self.query
    }
}

impl ClientSession {
    /// Creates a session for an authenticated user. `metrics` counts the queries of the protocol.
    pub fn new(context: Arc<Context>, metrics: Arc<ProtocolMetrics>, principal: Principal) -> Self {
        Self { runner: QueryRunner { context, principal, metrics } }
    }

    /// On whose behalf the queries run.
    pub fn principal(&self) -> &Principal {
        &self.runner.principal
    }

    /// Runs a query, and waits until its writes have the requested durability. Dropping the future
    /// cancels the query.
    pub async fn run(&self, query: ClientQuery) -> Result<QueryReply, ReqlError> {
        if let Some(gateway) = self.runner.context.gateway() {
            return self.run_in_cluster(gateway.as_ref(), query).await;
        }
        let follower = self.runner.context.follower.get();
        let Some(follower) = follower.filter(|follower| (follower.runs)(&query.wire)) else {
            return self.run_here(query).await;
        };
        let (context, refresh) = (Arc::clone(&follower.context), Arc::clone(&follower.refresh));
        context.workers.run(move || refresh()).await?;
        let QueryRunner { principal, metrics, .. } = self.runner.clone();
        Self::new(context, metrics, principal).run_here(query).await
    }

    /// Runs a query here if possible, and otherwise on the leader.
    async fn run_in_cluster(
        &self,
        gateway: &dyn Gateway,
        query: ClientQuery,
    ) -> Result<QueryReply, ReqlError> {
        if gateway.prepare(query.wire.clone()).await {
            let reply = self.run_here(query.clone()).await;
            let kind = reply.as_ref().err().map(|error| error.kind);
            let depends_on_server = matches!(kind, Some(ErrorKind::OpFailed | ErrorKind::Permission));
            if !depends_on_server || query.query.ast.has(TermType::Changes) {
                return reply;
            }
        }
        let QueryRunner { context, principal, metrics } = &self.runner;
        let user = principal.user();
        let client = principal.client().unwrap_or_else(|| SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
        let ticket = Ticket::new(&context.catalog.state(), user, Version::V1_0);
        let ticket =
            ticket.ok_or_else(|| ReqlError::permission(format!("The user `{user}` was removed.")))?;
        let stream = gateway.connect(client, ticket.encode().into());
        let (relayed, first) = RelayedQuery::start(stream, &query.wire).await?;
        let RelayedRows { mut rows, is_value, more, profile } = first;
        let answer = if is_value {
            QueryAnswer::Atom(rows.pop().unwrap_or(Datum::Null))
        } else {
            let (limits, counted) = (BatchLimits::of(&query.query), metrics.queries.enter());
            let cancel = CancelOnDrop(Cancel::default());
            let cursor = || RowCursor::new(Box::new(relayed), limits, cancel, self.runner.clone(), counted);
            QueryAnswer::Rows(rows, more.then(cursor))
        };
        Ok(QueryReply { answer, profile })
    }

    async fn run_here(&self, query: ClientQuery) -> Result<QueryReply, ReqlError> {
        let began = Instant::now();
        let reply = self.answer(query).await;
        let (kind, rows) = match reply.as_ref().map(|reply| &reply.answer) {
            Ok(QueryAnswer::Atom(_)) => (QueryKind::Value, 1),
            Ok(QueryAnswer::Rows(rows, _)) => (QueryKind::Sequence, rows.len()),
            Ok(QueryAnswer::Feed(_)) => (QueryKind::Feed, 0),
            Err(_) => (QueryKind::Error, 0),
        };
        self.runner.record(kind, rows, began.elapsed());
        reply
    }

    async fn answer(&self, query: ClientQuery) -> Result<QueryReply, ReqlError> {
        let context = &self.runner.context;
        self.runner.count()?;
        let counted = self.runner.metrics.queries.enter();
        let limits = BatchLimits::of(&query.query);
        let cancel = Cancel::default();
        let cancel_on_drop = CancelOnDrop(cancel.clone());
        let (open, acknowledgement) = match self.start(query, limits, &cancel).await {
            Ok(Started { open, acknowledgement }) => (Ok(open), acknowledgement),
            Err(Failure { error, acknowledgement }) => (Err(error), acknowledgement),
        };
        let logged = wait_for_log(context.engine.as_ref(), acknowledgement).await;
        let (open, profile) = logged.and(open)?;
        let runner = self.runner.clone();
        let answer = match open {
            Open::Atom(value) => QueryAnswer::Atom(value),
            Open::Rows(rows, rest) => {
                let cursor =
                    rest.map(|stream| RowCursor::new(stream, limits, cancel_on_drop, runner, counted));
                QueryAnswer::Rows(rows, cursor)
            }
            Open::Feed(stream, first) => {
                QueryAnswer::Feed(FeedReader::new(stream, first, limits.rows_max(), cancel_on_drop, runner))
            }
        };
        Ok(QueryReply { answer, profile })
    }

    async fn start(
        &self,
        query: ClientQuery,
        limits: BatchLimits,
        cancel: &Cancel,
    ) -> Result<Started, Failure> {
        let ClientQuery { query, wire } = query;
        let context = &self.runner.context;
        let ready = match ReadyQuery::recognize(&wire) {
            Some(known) => known,
            None => ReadyQuery::new(query, &wire, context),
        };
        let respond = |answer| start(answer, limits, cancel);
        let query = match ready.start(context) {
            Start::Inline => match self.runner.run_short(ready, &wire, cancel, respond) {
                Some(started) => return started,
                None => decode_again(&wire).or_else(failure)?,
            },
            Start::Staged => match self.runner.run_staged(ready, &wire, cancel, respond) {
                Some((started, write)) => {
                    if let Some(write) = write {
                        apply(context.engine.as_ref(), write).await.or_else(failure)?;
                    }
                    return started;
                }
                None => decode_again(&wire).or_else(failure)?,
            },
            Start::OnWorker => ready,
        };
        let admitted = context.admission.admit(wire.len(), async || ()).await;
        let token = cancel.clone();
        let respond = move |answer| start(answer, limits, &token);
        self.runner.run_long(query, wire, cancel, admitted, respond).await
    }
}

/// Reads the first rows of a result. Blocks unless the query is short.
fn start(answer: Answer, limits: BatchLimits, cancel: &Cancel) -> Result<Started, Failure> {
    let Answer { outcome, acknowledgement, profile } = answer;
    let open = match outcome {
        Outcome::Atom(value) => Ok(Open::Atom(value)),
        Outcome::Feed(mut stream) => {
            let mut rows = Vec::new();
            let more = stream.first_batch(&limits.first().budget(), &mut rows);
            more.map(|more| Open::Feed(stream, FeedBatch { rows, more }))
        }
        Outcome::Stream(mut stream) => {
            let mut rows = Vec::new();
            let more = limits.first().pull(stream.as_mut(), cancel, &mut rows);
            more.map(|more| Open::Rows(rows, more.then_some(stream)))
        }
    };
    match open {
        Ok(open) => Ok(Started { open: (open, profile), acknowledgement }),
        Err(error) => Err(Failure { error, acknowledgement }),
    }
}
