//! One transaction with the calls for some rows.

use std::sync::Arc;
use std::time::{Duration, Instant};

use photondb_base::{Cancel, TableId};
use photondb_datum::Datum;
use photondb_exec::{AccessError, RowEdit, StatementCaller, StatementTables, StatementTransaction};
use photondb_reql::ReqlError;
use photondb_table::{ReadMode, Shards, TableError};

use super::job::{Job, Times};
use super::schedules;
use super::statement::{flattened, lock_row, transact};
use crate::database::OpenDatabase;

/// A transaction begins no further call after this time, which keeps its conflicts cheap.
const BATCH_TIME: Duration = Duration::from_millis(50);

/// The calls for some rows.
pub(super) struct Calls<'a> {
    pub(super) database: &'a Arc<OpenDatabase>,
    pub(super) job: &'a Job,
    /// The table with the rows.
    pub(super) rows: TableId,
    pub(super) keys: &'a [Datum],
}

/// What a transaction has committed.
#[derive(Default)]
pub(super) struct Committed {
    /// It has dealt with so many of the first keys.
    pub(super) keys: usize,
    /// So many of these were still due.
    pub(super) runs: u64,
}

/// Why a transaction has failed. If it has committed nevertheless, its rows are no longer due.
pub(super) struct Failed {
    /// The position of the key that it has reached. `None` before the first call, and at the commit.
    pub(super) position: Option<usize>,
    /// `None` if the others would have had to wait for that row.
    pub(super) error: Option<ReqlError>,
}

/// What has become of one row.
enum Call {
    Made,
    NotDue,
    /// A session of SQL has locked it, and it is not alone in its transaction.
    Locked,
}

impl From<ReqlError> for Failed {
    fn from(error: ReqlError) -> Self {
        Self { position: None, error: Some(error) }
    }
}

impl Calls<'_> {
    /// Blocks until the commit is durable.
    pub(super) fn run(&self, cancel: &Cancel) -> Result<Committed, Failed> {
        transact(self.database, Some(&self.job.function), cancel, |caller, attempt| {
            self.attempt(caller, attempt)
        })
    }

    /// A failed call ends the whole attempt, so that nothing of it is left, not even a notification.
    fn attempt(&self, caller: &StatementCaller, attempt: &StatementTransaction) -> Result<Committed, Failed> {
        self.check_unchanged()?;
        let began = Instant::now();
        let mut committed = Committed::default();
        for (position, key) in self.keys.iter().enumerate() {
            let caller = match &self.job.times {
                Times::Rows { keys, .. } => keys.caller(self.database, caller, key),
                Times::Schedule { .. } => caller.clone(),
            };
            match attempt.run(&caller, None, |tables| self.call(&tables, key).map_err(flattened)).flatten() {
                Ok(Call::Made) => committed.runs += 1,
                Ok(Call::NotDue) => {}
                stopped => return Err(Failed { position: Some(position), error: stopped.err() }),
            }
            committed.keys += 1;
            if began.elapsed() > BATCH_TIME {
                break;
            }
        }

        // The calls have used the newest body of the function, which may belong to another owner.
        self.check_unchanged()?;
        Ok(committed)
    }

    /// A walker learns of a pause or another change only a moment later.
    fn check_unchanged(&self) -> Result<(), ReqlError> {
        let state = self.database.catalog.state();
        let current = state.table_by_id(self.job.table).and_then(|table| Job::of(&state, table));
        if current.as_ref() != Some(self.job) {
            return Err(ReqlError::op_failed("The timers have changed during the call."));
        }
        Ok(())
    }

    fn call(&self, tables: &StatementTables, key: &Datum) -> Result<Call, AccessError> {
        let job = self.job;
        let fork = tables.fork().ok_or(TableError::ReadOnly)?;
        let read = || fork.get(self.rows, key, ReadMode::Single, None);
        let now = tables.now_seconds();
        let Some(row) = read()? else { return Ok(Call::NotDue) };
        let Some(due) = job.time_of(&row).filter(|due| *due <= now) else { return Ok(Call::NotDue) };

        if !lock_row(self.database, tables, self.rows, key)? && self.keys.len() > 1 {
            return Ok(Call::Locked);
        }

        let result = tables.call_for_timer(job.function.table, &job.arguments(&row))?;

        match &job.times {
            Times::Schedule { .. } => {
                schedules::advance(fork, self.rows, job, now).map_err(AccessError::Query)?
            }
            // The function has deleted its row.
            Times::Rows { .. } if read()?.is_none() => {}
            Times::Rows { .. } => {
                let next = [(job.field.clone(), result)].into_iter().collect();
                tables.change_for_timer(self.rows, key.clone(), RowEdit::Update(next))?;
            }
        }

        // The function would run without end. A trigger can cause that, too.
        if read()?.and_then(|row| job.time_of(&row)).is_some_and(|next| next <= due) {
            let message = format!("The field `{}` must become null, or a later time than it was.", job.field);
            return Err(AccessError::Query(ReqlError::op_failed(message)));
        }
        Ok(Call::Made)
    }
}
