//! The leader's task that removes the rows of deleted and expired collections. Its steps share the queues of clients.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_datum::Text;
use photondb_server::Context;
use photondb_server::database::OpenDatabase;
use photondb_server::procedures::Call;
use photondb_server::protocol::ClientSession;
use tokio::time::sleep;

use crate::RESP;
use crate::keyspace::{DATABASE, Keyspace, Shared};
use crate::procedure::format::Operation;
use crate::reply::Reply;

/// Time between two looks at the buckets.
const PERIOD: Duration = Duration::from_secs(5);
/// Time between two searches for heads that another protocol has deleted.
const ORPHANS_PERIOD: Duration = Duration::from_secs(6 * 60 * 60);

struct Sweeper {
    session: ClientSession,
    database: Arc<OpenDatabase>,
}

/// Runs until the term ends.
pub(crate) async fn run(context: Arc<Context>, database: Arc<OpenDatabase>) {
    let sweeper = Sweeper { session: ClientSession::internal(context, DATABASE), database };
    let mut next_search = Instant::now();
    loop {
        sleep(PERIOD).await;
        if Instant::now() >= next_search {
            for bucket in
                sweeper.select(sweeper.buckets(), |keyspace| keyspace.has_spread_collections()).await
            {
                sweeper.find_orphans(&bucket).await;
            }
            next_search = Instant::now() + ORPHANS_PERIOD;
        }
        let mut buckets = sweeper.buckets();
        while !buckets.is_empty() {
            for bucket in
                sweeper.select(std::mem::take(&mut buckets), |keyspace| keyspace.needs_sweep()).await
            {
                if sweeper.step(Operation::Sweep, &bucket, &[]).await.is_some() {
                    buckets.push(bucket);
                }
            }
        }
    }
}

impl Sweeper {
    fn buckets(&self) -> Vec<Text> {
        let state = self.database.catalog.state();
        state.database(DATABASE).map(|database| state.table_names(database.id).collect()).unwrap_or_default()
    }

    /// The buckets that pass a test. This is no call, so an idle server counts no queries.
    async fn select(
        &self,
        mut buckets: Vec<Text>,
        test: fn(&mut Keyspace<'_>) -> Result<bool, Reply>,
    ) -> Vec<Text> {
        if buckets.is_empty() {
            return buckets;
        }
        let executor = Arc::clone(&self.database.executor);
        let principal = self.session.principal().clone();
        let select = move || {
            executor.read_documents(&principal, |documents| {
                let shared = Shared::default();
                buckets.retain(|bucket| {
                    test(&mut Keyspace::new(documents, bucket.clone(), &shared)) == Ok(true)
                });
                Ok(buckets)
            })
        };
        self.session.context().workers.run(select).await.flatten().unwrap_or_default()
    }

    async fn find_orphans(&self, bucket: &Text) {
        let mut position = Bytes::new();
        while let Some(next) = self.step(Operation::FindOrphans, bucket, &position).await
            && !next.is_empty()
        {
            position = next;
        }
    }

    /// `None` after a failure. The next period tries again.
    async fn step(&self, operation: Operation, bucket: &Text, position: &[u8]) -> Option<Bytes> {
        let request = [&operation.begin(bucket, 0), position].concat();
        let reply = self.session.call(Call::writing(RESP, bucket.clone(), request.into())).await;
        reply
            .inspect_err(|failure| tracing::debug!(error = %failure.error, %bucket, "a bucket was not swept"))
            .ok()
    }
}
