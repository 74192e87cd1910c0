//! Executors that use files for data that does not fit into the memory of a query.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use photondb_base::Cancel;
use photondb_datum::{Datum, json};
use photondb_exec::{
    Executor, MemoryLimits, MemoryPool, MemoryUse, NoSpill, Outcome, Principal, Request, SpillFile,
    SpillSpace,
};
use photondb_table::Budget;

use super::{Absent, executor_spilling, query_of};

/// The memory limit of each query, in bytes. A sort uses a quarter of it.
pub const LIMIT: usize = 2 << 20;

/// Creates files in memory, up to a number.
pub struct Files {
    pub made: AtomicUsize,
    made_max: usize,
}

impl Files {
    pub fn at_most(made_max: usize) -> Arc<Self> {
        Arc::new(Self { made: AtomicUsize::new(0), made_max })
    }
}

impl SpillSpace for Files {
    fn file(&self) -> io::Result<Box<dyn SpillFile>> {
        if self.made.fetch_add(1, Ordering::Relaxed) >= self.made_max {
            return Err(io::ErrorKind::StorageFull.into());
        }
        Ok(Box::new(io::Cursor::new(Vec::new())))
    }
}

pub fn executor(spill: Arc<dyn SpillSpace>) -> Executor {
    executor_within(LIMIT, spill)
}

pub fn executor_within(limit: usize, spill: Arc<dyn SpillSpace>) -> Executor {
    let limits = MemoryLimits { query_bytes: limit, query_bytes_max: limit, total_bytes_max: 4 * limit };
    executor_spilling(Arc::new(Absent), Arc::new(MemoryPool::new(limits)), spill)
}

/// Returns the rows of a query in text form, or its error message.
pub fn rows(executor: &Executor, text: &str, options: &str) -> Result<Vec<Datum>, String> {
    let (query, memory) = (query_of(text, options), Arc::new(MemoryUse::default()));
    let request =
        Request { query, principal: Principal::embedded_admin(), cancel: Cancel::default(), memory };
    let rows = match executor.run(request).map_err(|failure| failure.error.message)?.outcome {
        Outcome::Atom(Datum::Array(rows)) => rows.to_vec(),
        Outcome::Atom(other) => vec![other],
        Outcome::Stream(mut stream) => {
            let mut rows = Vec::new();
            while stream.next_batch(&Budget::default(), &mut rows).map_err(|error| error.message)? {}
            rows
        }
        Outcome::Feed(_) => panic!("{text}"),
    };
    Ok(rows)
}

/// Returns an executor for queries that need little memory.
pub fn small_executor() -> Executor {
    executor_within(32 * LIMIT, Arc::new(NoSpill))
}

/// Returns the rows of a query as JSON, or its error message.
pub fn answer(executor: &Executor, text: &str) -> String {
    rows(executor, text, "{}").map_or_else(|message| message, |rows| json::to_string(&rows.into()).unwrap())
}

/// Compares the results of queries, and reports all that are wrong.
pub fn check_answers<T: AsRef<str>>(executor: &Executor, cases: impl IntoIterator<Item = (T, T)>) {
    let mut wrong = String::new();
    for (query, expected) in cases {
        let (query, expected) = (query.as_ref(), expected.as_ref());
        let found = answer(executor, query);
        if found != expected {
            wrong += &format!("{query}\n  expected {expected}\n  found    {found}\n");
        }
    }
    assert!(wrong.is_empty(), "\n{wrong}");
}
