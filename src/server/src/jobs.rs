//! The running queries, for the system table `jobs`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_catalog::Principal;
use photondb_datum::Text;
use photondb_exec::MemoryUse;

use crate::slow_queries::SlowQueries;

/// A running query.
#[derive(Clone, Debug)]
pub struct Job {
    /// Number of the query since the start of the process.
    pub number: u64,
    /// On whose behalf the query runs.
    pub principal: Principal,
    /// The query in its wire form.
    pub query: Bytes,
    /// The database or schema in which a statement of SQL looks for its tables. `None` for other requests.
    pub namespace: Option<Text>,
    /// When the query started.
    pub started: Instant,
    /// The query's memory.
    pub memory: Arc<MemoryUse>,
    cancel: Cancel,
}

/// All queries that run on workers. Cheaper ones are not listed because they end at once.
#[derive(Debug, Default)]
pub struct Jobs {
    state: Mutex<State>,
    /// The slow queries that have ended.
    pub slow: SlowQueries,
}

#[derive(Debug, Default)]
struct State {
    /// The number of the next query.
    next: u64,
    running: BTreeMap<u64, Job>,
}

/// Removes the query from the list when dropped.
#[derive(Debug)]
pub struct JobGuard {
    jobs: Arc<Jobs>,
    number: u64,
}

impl Jobs {
    /// Adds a query.
    pub fn begin(
        self: &Arc<Self>,
        principal: Principal,
        query: Bytes,
        cancel: Cancel,
        memory: Arc<MemoryUse>,
    ) -> JobGuard {
        self.begin_in(None, principal, query, cancel, memory)
    }

    /// Adds a query, with its [`Job::namespace`].
    pub fn begin_in(
        self: &Arc<Self>,
        namespace: Option<Text>,
        principal: Principal,
        query: Bytes,
        cancel: Cancel,
        memory: Arc<MemoryUse>,
    ) -> JobGuard {
        let mut state = self.state.lock();
        let number = state.next;
        state.next += 1;
        let started = Instant::now();
        state.running.insert(number, Job { number, principal, query, namespace, started, memory, cancel });
        JobGuard { jobs: Arc::clone(self), number }
    }

    /// Returns the running queries.
    pub fn list(&self) -> Vec<Job> {
        self.state.lock().running.values().cloned().collect()
    }

    /// Terminates a query; its client receives an error. Returns false if the query has ended
    /// already.
    pub fn stop(&self, number: u64) -> bool {
        match self.state.lock().running.get(&number) {
            Some(job) => {
                job.cancel.terminate();
                true
            }
            None => false,
        }
    }
}

impl Drop for JobGuard {
    fn drop(&mut self) {
        let ended = self.jobs.state.lock().running.remove(&self.number);
        if let Some(job) = ended {
            self.jobs.slow.record(&job);
        }
    }
}
