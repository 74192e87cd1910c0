//! Runs a query of a [`ClientSession`](super::ClientSession) on a database of this process.

use bytes::Bytes;
use photondb_base::Cancel;
use photondb_datum::Datum;
use photondb_exec::{Answer, BatchLimits, Failure, Outcome, ResultStream, has_written};
use photondb_plan::feed::FeedStream;
use photondb_reql::ReqlError;
use photondb_storage::Acknowledgement;

use super::cursor::{LocalCursor, RowCursor, RowSource};
use super::feed::{FeedBatch, FeedReader, FeedSource};
use super::local_feed::LocalFeed;
use super::query::{ClientQuery, QueryForm};
use super::session::{QueryAnswer, QueryReply};
use crate::durability::{apply, wait_for_log, wait_for_seen};
use crate::query_runner::{LongQuery, QueryRunner, ReadyQuery, Staging, Start, failure};

/// Cancels a query when its client disconnects.
pub(super) struct CancelOnDrop(pub(super) Cancel);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// A query that has run until its first rows.
struct StartedQuery {
    result: FirstResult,
    profile: Option<Datum>,
    /// Position that the log must reach before the result is returned.
    acknowledgement: Acknowledgement,
}

enum FirstResult {
    Atom(Datum),
    Rows(Vec<Datum>, Option<Box<dyn ResultStream>>),
    Feed(Box<dyn FeedStream>, FeedBatch),
}

/// Runs a query in its wire form. Unless the caller has decoded it, that happens only if its plan is not cached.
pub(super) async fn run(
    runner: QueryRunner,
    wire: Bytes,
    decoded: Option<QueryForm>,
) -> Result<QueryReply, ReqlError> {
    runner.count()?;
    runner.check_size(wire.len())?;
    let form = match decoded {
        Some(form) => form,
        None => {
            let budget = runner.context.parse_budget().within(runner.restricted_limits());
            ClientQuery::decode_within(wire.clone(), Some(&budget))?.form
        }
    };
    let ready = match form {
        QueryForm::Known(known, bindings) => ReadyQuery::Known(known, bindings),
        // A tree that was not read from the wire form may have a cached plan, too.
        QueryForm::Tree(query) => {
            ReadyQuery::recognize(&wire).unwrap_or_else(|| ReadyQuery::new(query, &wire, &runner))
        }
    };
    let counted = runner.metrics.queries.enter();
    let limits = ready.limits();
    let cancel = Cancel::default();
    let mut cancel_on_drop = CancelOnDrop(cancel.clone());
    let (started, acknowledgement) = match start(&runner, ready, wire, limits, &cancel).await {
        Ok(StartedQuery { result, profile, acknowledgement }) => (Ok((result, profile)), acknowledgement),
        Err(Failure { error, acknowledgement }) => (Err(error), acknowledgement),
    };
    let logged = wait_for_log(&runner.database, acknowledgement).await;
    let (result, profile) = logged.and(started)?;
    if !has_written(acknowledgement) {
        // The query may have waited, and then read what was written after a revocation.
        runner.lease.check()?;
    }
    let answer = match result {
        FirstResult::Atom(value) => QueryAnswer::Atom(value),
        FirstResult::Rows(rows, None) => QueryAnswer::Rows(rows, None),
        FirstResult::Rows(rows, Some(stream)) => {
            let stream = Some(runner.keep_cursor(stream)?);
            let source = RowSource::Local(LocalCursor { stream, limits, cancel_on_drop, runner });
            QueryAnswer::Rows(rows, Some(RowCursor { source, _counted: counted }))
        }
        FirstResult::Feed(stream, first) => {
            // The feed cancels its query from now on.
            let cancel = std::mem::take(&mut cancel_on_drop.0);
            QueryAnswer::Feed(FeedReader {
                kind: stream.kind(),
                includes_states: stream.includes_states(),
                _counted: runner.metrics.feeds.enter(),
                source: FeedSource::Local(
                    LocalFeed::new(stream, limits.rows_max(), cancel, runner).starting_with(first),
                ),
            })
        }
    };
    Ok(QueryReply { answer, profile })
}

async fn start(
    runner: &QueryRunner,
    ready: ReadyQuery,
    wire: Bytes,
    limits: BatchLimits,
    cancel: &Cancel,
) -> Result<StartedQuery, Failure> {
    let database = &runner.database;
    let respond = |answer| read_first(answer, limits, cancel);
    let query = match ready.start(database) {
        Start::Inline => match runner.run_short(ready, &wire, cancel, respond) {
            Some((started, seen)) => return wait_for_seen(seen).await.or_else(failure).and(started),
            None => LongQuery::unfinished(None, &wire).or_else(failure)?,
        },
        Start::Staged => match runner.run_staged(ready, &wire, cancel, respond) {
            Staging::Ended(started, write) => {
                if let Some(write) = write {
                    apply(database.engine.as_ref(), write).await.or_else(failure)?;
                }
                return started;
            }
            Staging::Unfinished(forwarded) => LongQuery::unfinished(forwarded, &wire).or_else(failure)?,
        },
        Start::OnWorker => LongQuery::OnWorker(ready),
    };
    let admitted = runner.context.admission.admit(wire.len(), async || ()).await;
    let token = cancel.clone();
    let respond = move |answer| read_first(answer, limits, &token);
    runner.run_long(query, wire, cancel, admitted, respond).await
}

/// Reads the first rows of a result. Blocks unless the query is short.
fn read_first(answer: Answer, limits: BatchLimits, cancel: &Cancel) -> Result<StartedQuery, Failure> {
    let Answer { outcome, acknowledgement, profile } = answer;
    let result = match outcome {
        Outcome::Atom(value) => Ok(FirstResult::Atom(value)),
        Outcome::Feed(mut stream) => {
            let mut rows = Vec::new();
            let more = stream.first_batch(&limits.first().budget(), &mut rows);
            more.map(|more| FirstResult::Feed(stream, FeedBatch { rows, more }))
        }
        Outcome::Stream(mut stream) => {
            let mut rows = Vec::new();
            let more = limits.first().pull(stream.as_mut(), cancel, &mut rows);
            more.map(|more| FirstResult::Rows(rows, more.then_some(stream)))
        }
    };
    match result {
        Ok(result) => Ok(StartedQuery { result, profile, acknowledgement }),
        Err(error) => Err(Failure { error, acknowledgement }),
    }
}
