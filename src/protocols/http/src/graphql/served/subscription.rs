//! A subscription. When its changefeed is interrupted, a list is loaded again, and a stream of changes ends.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use backon::{BackoffBuilder, ExponentialBuilder};
use bytes::Bytes;
use photondb_graphql::{LiveResult, OperationKind, Request, Responder};
use photondb_reql::{ErrorKind, Reason, ReqlError};
use photondb_server::protocol::{FeedReader, QueryAnswer};
use sha2::{Digest, Sha256};
use tokio::time::{sleep, timeout};

use super::failure::Failure;
use super::runner::{Prepared, Runner};
use super::socket::{Event, Sink};
use crate::error::HttpError;

/// How often in a row a list is loaded again without a result.
const RELOADS_MAX: usize = 8;
/// The pauses before these.
const RELOAD_PAUSES: ExponentialBuilder =
    ExponentialBuilder::new().with_min_delay(Duration::from_millis(20)).with_max_times(RELOADS_MAX);
/// How often a list asks whether its table is still paused. A deploy can take any time, so these attempts are not counted.
const PAUSED_PERIOD: Duration = Duration::from_secs(1);
/// How long a list waits for further changes before it is sent, because those of one write arrive one by one.
const GATHER_PAUSE: Duration = Duration::from_millis(2);
/// How often it does so at most.
const GATHERINGS_MAX: usize = 16;

pub(super) struct Subscription {
    runner: Runner,
    request: Request,
    feed: Feed,
}

struct Feed {
    reader: FeedReader,
    wire: Bytes,
    result: LiveResult,
    responder: Arc<Responder>,
    /// The version of the catalog in which the request was last found valid.
    version: Option<u64>,
}

/// What a list keeps when it is loaded again.
#[derive(Default)]
struct Progress {
    last_digest: Option<[u8; 32]>,
    reloads: usize,
}

impl Progress {
    /// The time before a list is loaded again. `None` if it is given up.
    fn pause_after(&mut self, stop: &Stop) -> Option<Duration> {
        match stop {
            Stop::Interrupted(_) => {
                self.reloads += 1;
                RELOAD_PAUSES.build().nth(self.reloads - 1)
            }
            Stop::Paused(_) => Some(PAUSED_PERIOD),
            Stop::Failed(_) => None,
        }
    }
}

/// Why a changefeed has ended.
enum Stop {
    /// Another one may work.
    Interrupted(HttpError),
    /// Another one will work when the table has its rules again.
    Paused(HttpError),
    Failed(Failure),
}

impl From<Stop> for Failure {
    fn from(stop: Stop) -> Self {
        match stop {
            Stop::Interrupted(error) | Stop::Paused(error) => error.into(),
            Stop::Failed(failure) => failure,
        }
    }
}

fn interrupted(why: &str) -> Stop {
    Stop::Interrupted(ReqlError::op_failed(format!("{why} Subscribe again.")).into())
}

fn stop(kind: ErrorKind, error: HttpError) -> Stop {
    if kind == ErrorKind::OpFailed || error.status == StatusCode::TOO_MANY_REQUESTS {
        Stop::Interrupted(error)
    } else {
        Stop::Failed(error.into())
    }
}

impl Subscription {
    pub(super) async fn open(runner: Runner, request: Request, prepared: Prepared) -> Result<Self, Failure> {
        Ok(Self { feed: Feed::open(&runner, prepared).await?, runner, request })
    }

    /// Sends results until it fails.
    pub(super) async fn run(self, sink: Sink) -> Failure {
        let Self { runner, request, feed } = self;
        let is_list = feed.result.is_list();
        let mut progress = Progress::default();
        let Err(mut stop) = feed.follow(&runner, &request, &sink, &mut progress).await;
        while is_list && let Some(pause) = progress.pause_after(&stop) {
            sleep(pause).await;
            let reloading = async {
                let prepared = runner.prepare(&request).await.map_err(Stop::Failed)?;
                Feed::open(&runner, prepared).await?.follow(&runner, &request, &sink, &mut progress).await
            };
            Err(stop) = Box::pin(reloading).await;
        }
        stop.into()
    }
}

impl Feed {
    async fn open(runner: &Runner, Prepared { kind, query, responder }: Prepared) -> Result<Self, Stop> {
        let wire = query.wire().clone();
        let reply = runner.session.run(query).await.map_err(|failure| match failure.reason {
            Reason::Paused => Stop::Paused(failure.into()),
            _ => stop(failure.kind, failure.into()),
        })?;
        let (QueryAnswer::Feed(reader), OperationKind::Subscription(result)) = (reply.answer, kind) else {
            return Err(Stop::Failed(
                HttpError::from(ReqlError::internal("A subscription has no changefeed.")).into(),
            ));
        };
        Ok(Self { reader, wire, result, responder, version: None })
    }

    async fn follow(
        mut self,
        runner: &Runner,
        request: &Request,
        sink: &Sink,
        progress: &mut Progress,
    ) -> Result<Infallible, Stop> {
        loop {
            self.read().await?;
            if self.result.is_list() {
                self.gather().await?;
            }
            self.check_schema(runner, request).await?;
            for result in self.result.take_results() {
                let json = runner
                    .respond(&self.responder, result)
                    .await
                    .map_err(|error| Stop::Failed(error.into()))?;
                progress.reloads = 0;
                if self.result.is_list() {
                    let digest = Sha256::digest(&json).into();
                    if progress.last_digest.replace(digest) == Some(digest) {
                        continue;
                    }
                }
                sink.send(Event::Next(json)).await;
            }
        }
    }

    async fn read(&mut self) -> Result<(), Stop> {
        let batch = self.reader.next().await.map_err(|error| stop(error.kind, error.into()))?;
        for row in &batch.rows {
            self.result
                .apply(row.datum())
                .map_err(|_| interrupted("Changes were skipped, because they were not read in time."))?;
        }
        if batch.more { Ok(()) } else { Err(interrupted("The changefeed has ended.")) }
    }

    async fn gather(&mut self) -> Result<(), Stop> {
        for _ in 0..GATHERINGS_MAX {
            let Ok(read) = timeout(GATHER_PAUSE, self.read()).await else { break };
            read?;
        }
        Ok(())
    }

    /// Fails if the schema has lost something that the request selects.
    async fn check_schema(&mut self, runner: &Runner, request: &Request) -> Result<(), Stop> {
        let version = runner.shared.metadata().version();
        if self.version.replace(version) == Some(version) {
            return Ok(());
        }
        let prepared = Box::pin(runner.prepare(request)).await.map_err(Stop::Failed)?;
        if *prepared.query.wire() == self.wire {
            self.responder = prepared.responder;
        } else if self.result.is_list() {
            return Err(interrupted("The schema has changed."));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_waits_for_a_paused_table_without_using_up_its_reloads() {
        let error = || HttpError::from(ReqlError::op_failed("No."));
        let mut progress = Progress::default();
        assert!((0..100).all(|_| progress.pause_after(&Stop::Paused(error())).is_some()));

        let pauses = (0..100).filter_map(|_| progress.pause_after(&Stop::Interrupted(error())));
        assert_eq!(pauses.count(), RELOADS_MAX);
    }
}
