//! The leader's work on rows that are due: it calls stored functions for timers and schedules, and [delivers](deliveries) requests.
//!
//! A call checks that its row is still due, and gives it its next time, in the function's own transaction. So it takes
//! effect exactly once, whatever the leader remembers. All other state is in memory, and the next leader begins without it.

mod alarm;
mod calls;
mod deliveries;
mod failures;
mod job;
mod report;
mod schedules;
mod statement;
mod walker;

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_reql::ReqlError;
use tokio::task::{AbortHandle, JoinSet};

pub(crate) use self::deliveries::DestinationsTable;
use self::deliveries::{Courier, Route};
use self::failures::Failures;
use self::job::Job;
pub(crate) use self::report::{issues, job_rows};
use self::walker::Walker;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::metrics::Count;
use crate::process::ProcessState;

/// Interval at which the leader looks for changes of the catalog.
const CATALOG_PERIOD: Duration = Duration::from_secs(1);
/// Interval at which it reads all due rows. That finds those for which its memory had no room.
const REVIEW_PERIOD: Duration = Duration::from_secs(60);
/// The pause after a table could not be read.
const OUTAGE_PAUSE: Duration = Duration::from_secs(1);

/// What the timers and deliveries of a process do.
#[derive(Default)]
pub struct TimerStatus {
    /// The calls that were committed.
    pub runs: Count,
    /// The calls that have failed.
    pub failures: Count,
    /// The requests that their destinations have accepted.
    pub deliveries: Count,
    /// The attempts to deliver one that have failed.
    pub failed_deliveries: Count,
    tables: Mutex<HashMap<TableId, Weak<Progress>>>,
}

/// What the task of a table reports.
#[derive(Default)]
struct Progress {
    failures: Mutex<Failures>,
    /// The first time in the future at the last reading, or an earlier one that was written since.
    next_time: Mutex<Option<f64>>,
    /// Why the table cannot be read.
    outage: Mutex<Option<String>>,
}

/// What the task of a table does. If any of it changes, another task begins.
#[derive(Clone, PartialEq)]
enum Work {
    Timers(Job),
    Deliveries(Route),
}

impl TimerStatus {
    /// The number of timers and requests that wait for another attempt.
    pub fn failing(&self) -> usize {
        let tables: Vec<_> = self.tables.lock().values().filter_map(Weak::upgrade).collect();
        tables.iter().map(|progress| progress.failures.lock().failing().count()).sum()
    }

    fn progress(&self, table: TableId) -> Option<Arc<Progress>> {
        self.tables.lock().get(&table)?.upgrade()
    }

    fn begin(&self, table: TableId) -> Arc<Progress> {
        let progress = Arc::default();
        let mut tables = self.tables.lock();
        tables.retain(|_, known| known.strong_count() > 0);
        tables.insert(table, Arc::downgrade(&progress));
        progress
    }
}

impl ProcessState {
    pub(crate) fn register_timers(&self) {
        self.register_leader_task("timers", |context, database| Box::pin(supervise(context, database)));
    }
}

/// Keeps a task for each table whose timers or deliveries run, until the term ends.
async fn supervise(context: Arc<Context>, database: Arc<OpenDatabase>) {
    let mut tasks = JoinSet::new();
    let mut running: HashMap<TableId, (Work, AbortHandle)> = HashMap::new();
    let mut known_version = None;
    loop {
        while tasks.try_join_next().is_some() {}
        let version = database.catalog.state().version();
        if known_version != Some(version)
            && let Ok(wanted) = wanted_work(&context, &database).await
        {
            known_version = Some(version);

            // A new task also tries the failed timers at once, which a new body of the function may have mended.
            for (_, (_, task)) in running.extract_if(|table, (work, _)| wanted.get(table) != Some(work)) {
                task.abort();
            }
            for (table, work) in wanted {
                let start = perform(Arc::clone(&context), Arc::clone(&database), table, work.clone());
                running.entry(table).or_insert_with(|| (work, tasks.spawn(start)));
            }
        }
        tokio::time::sleep(CATALOG_PERIOD).await;
    }
}

async fn perform(context: Arc<Context>, database: Arc<OpenDatabase>, table: TableId, work: Work) {
    let progress = context.process.timers.begin(table);
    match work {
        Work::Timers(job) => Walker::new(context, database, job, progress).run().await,
        Work::Deliveries(route) => Courier::new(context, database, route, progress).run().await,
    }
}

async fn wanted_work(
    context: &Context,
    database: &Arc<OpenDatabase>,
) -> Result<HashMap<TableId, Work>, ReqlError> {
    let database = Arc::clone(database);
    let find = move || {
        if let Err(error) = schedules::remove_unused(&database) {
            tracing::debug!(detail = error.message, "the next runs of former schedules stay stored");
        }

        let state = database.catalog.state();
        let work = state.tables_with_timers().filter_map(|table| {
            let timers = Job::of(&state, table).map(Work::Timers);
            Some((table.id, timers.or_else(|| Route::of(table).map(Work::Deliveries))?))
        });
        work.collect()
    };
    context.workers.run(find).await
}

fn failed(error: impl ToString) -> ReqlError {
    ReqlError::op_failed(error.to_string())
}
