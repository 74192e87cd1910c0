//! `COPY FROM` within a transaction.
//!
//! Its rows wait on the fork like any others, where their size is limited. A large load into an empty table leaves the fork:
//! the transaction replaces the table by a private one, as `ALTER TABLE` does, and stores all rows there at once. The commit
//! then only publishes that table, and a rollback or a crash drops its trees.

use std::sync::Arc;

use parking_lot::MutexGuard;
use photondb_base::TableId;
use photondb_catalog::{Permission, Scope, Table};
use photondb_datum::Datum;
use photondb_sql_plan::TableLockMode;
use photondb_sql_schema::{bulk_load, refused_row, table_error};
use photondb_sql_tables::Visibility;
use photondb_sql_value::{Error, Result};
use photondb_table::{BulkLoad, Savepoint};

use super::progress::Progress;
use super::{Enclosing, OpenTransaction};
use crate::errors::{cancelled, conflict, from_reql, is_too_large, require_worker};
use crate::host::execution::Runner;
use crate::host::locks::Lock;
use crate::host::routines::Writes;
use crate::host::{Served, definition};
use crate::request::{Execution, Request};

/// For smaller parts, replacing a table costs more than the fork does.
const LARGE_PART_BYTES: usize = 128 << 10;
/// The first part is assumed to need so many times the size of its values in the fork.
const GROWTH_PER_BYTE: usize = 8;

/// Where the rows of the current `COPY` go.
///
/// Idle -> OnFork -> Moving -> Direct -> Idle
pub(super) enum Load {
    Idle,
    /// To the fork, where they follow `start`. The last part has taken `growth_bytes` of memory.
    OnFork {
        start: Savepoint,
        growth_bytes: usize,
    },
    /// To the fork until the end, for this reason.
    Confined(&'static str),
    /// The rows so far have left the fork, and wait for the private table.
    Moving {
        table: TableId,
        documents: Arc<[Datum]>,
    },
    /// To the trees of the private table. Unless it is partitioned, they are complete only when the load is finished.
    Direct(Option<Arc<BulkLoad>>),
    /// Some rows are lost, or cannot be undone. Only a rollback may follow.
    Failed(Error),
}

impl Load {
    pub(super) fn check_not_failed(&self) -> Result<()> {
        if let Self::Failed(error) = self { Err(error.clone()) } else { Ok(()) }
    }
}

impl OpenTransaction {
    /// Inserts a part of a `COPY`.
    pub(super) fn serve_copy<'a>(
        &'a self,
        mut progress: MutexGuard<'a, Progress>,
        runner: Runner<'_>,
        request: &Request,
        execution: &Execution,
    ) -> Result<Served> {
        progress.prepare(runner, request)?;
        let view = progress.view(runner);
        progress.consider_moving(view.runner(runner), execution)?;

        if let Load::Moving { table, documents } = &progress.load {
            require_worker()?;
            let table = *table;
            let documents = Arc::clone(documents);
            // After a wait for a lock, the request runs again, and resumes here.
            MutexGuard::unlocked(&mut progress, || {
                Enclosing::run(self, runner, |runner, enclosing| {
                    definition::replace_for_load(runner, enclosing, table, &documents)
                })
            })?;
            progress.load = Load::Direct(None);
        }

        let view = progress.view(runner);
        let runner = view.runner(runner);
        if !matches!(progress.load, Load::Direct(_)) {
            return progress.insert_on_fork(runner, execution);
        }

        // A run that exceeds the budget of a connection's thread would be repeated.
        require_worker()?;
        let served = progress.insert_directly(runner, execution);
        served.inspect_err(|error| progress.load = Load::Failed(error.clone()))
    }
}

impl Progress {
    /// Notes that a request is no part of the current `COPY`. Each `COPY` begins with such a request, for its description.
    pub(super) fn end_load(&mut self, runner: Runner<'_>, is_undone: bool) -> Result<()> {
        if let (Load::Direct(Some(load)), false) = (&self.load, is_undone) {
            require_worker()?;
            if let Err(error) = finish(self.view(runner).runner(runner), load) {
                self.is_intact = false;
                self.load = Load::Failed(error);
            }
        }

        self.load = match std::mem::replace(&mut self.load, Load::Idle) {
            Load::Idle | Load::OnFork { .. } | Load::Confined(_) => Load::Idle,
            Load::Direct(_) => {
                // Only a newer fork has the stored rows.
                self.is_intact = false;
                Load::Idle
            }
            Load::Moving { .. } => Load::Failed(cancelled()),
            failed @ Load::Failed(_) => failed,
        };
        Ok(())
    }

    /// Takes the load out of the fork before this part, if that is worthwhile and possible.
    fn consider_moving(&mut self, runner: Runner<'_>, execution: &Execution) -> Result<()> {
        let fork = Arc::clone(self.attempt.fork());
        if matches!(self.load, Load::Idle) {
            self.load = Load::OnFork { start: fork.savepoint(), growth_bytes: 0 };
        }
        let Load::OnFork { start, growth_bytes } = &self.load else { return Ok(()) };
        let Some(locks) = runner.locks else { return Ok(()) };

        // The move must precede the part that would fail, because that would use up identities.
        let part_bytes = execution.inputs.size_bytes();
        let expected_bytes = (part_bytes * GROWTH_PER_BYTE).max(2 * growth_bytes);
        let may_overflow = !fork.has_room_for(expected_bytes)
            || fork.memory_bytes() + expected_bytes > runner.caller.tables().memory_bytes_max();
        if !may_overflow && part_bytes < LARGE_PART_BYTES || runner.facts.acting_user.is_some() {
            return Ok(());
        }

        // A move makes other writers wait. Unless they have to anyway, it is only the alternative to an error.
        let ready = runner.plan(&runner.new_resources(), execution, false)?;
        let Some(table) = ready.plan.targets().next() else { return Ok(()) };
        let exclusive = Lock::table(table.id, TableLockMode::AccessExclusive);
        let is_new = is_private(runner, table.id);
        let is_claimed = execution.statement.is_frozen_copy() && locks.held().has(exclusive);
        if !may_overflow && !is_new && !is_claimed {
            return Ok(());
        }

        require_worker()?;
        let scope = Scope::Table(table.database, table.id);
        let obstacle = match obstacle_in_definition(table) {
            Some(obstacle) => Some(obstacle),
            None if runner
                .state()
                .check_access(runner.caller.principal(), Permission::Write, scope)
                .is_err() =>
            {
                Some("may not be written by this user")
            }
            None if !fork.is_empty_before(start, table.id).map_err(table_error)? => Some("is not empty"),
            None if !is_new && fork.may_have_subscribers(table.id).map_err(table_error)? => {
                Some("has changefeeds, or may have some on a server that does not answer")
            }
            None => None,
        };
        if let Some(obstacle) = obstacle {
            self.load = Load::Confined(obstacle);
            return Ok(());
        }

        locks.take(exclusive)?;
        self.load = Load::Moving { table: table.id, documents: fork.take_inserted(start.clone()).into() };
        // The fork of the savepoint may be from before a rebase.
        self.is_intact = false;
        Ok(())
    }

    fn insert_on_fork(&mut self, runner: Runner<'_>, execution: &Execution) -> Result<Served> {
        let bytes_before = self.attempt.fork().memory_bytes();
        let served = self.execute(runner, execution);

        match (&mut self.load, served) {
            (Load::OnFork { growth_bytes, .. }, served) => {
                *growth_bytes = self.attempt.fork().memory_bytes().saturating_sub(bytes_before);
                served
            }
            (Load::Confined(obstacle), Err(error)) if is_too_large(&error) => {
                Err(error
                    .with_detail(format!("The size of this COPY is limited, because its table {obstacle}.")))
            }
            (_, served) => served,
        }
    }

    fn insert_directly(&mut self, runner: Runner<'_>, execution: &Execution) -> Result<Served> {
        let conditions = self.conditions(runner, execution);
        let mut resources = runner.resources_in(&self.attempt, runner.caller.tables(), &conditions);
        let ready = runner.plan(&resources, execution, false)?;

        // The name could have come to mean another table, in an earlier schema of the search path.
        for table in ready.plan.targets() {
            if !is_private(runner, table.id) {
                return Err(conflict());
            }
            self.note_writer(runner, table)?;
            if let Load::Direct(load) = &mut self.load {
                *load = load.take().or_else(|| bulk_load(&runner.state(), table.id));
                resources.visibility = Visibility::Private(load.clone());
            }
        }

        self.statements += 1;
        let served = self.attempt.run(runner.caller, None, |on_fork| {
            // The functions of constraints read what the transaction sees. No replay would repeat their writes.
            resources.environment.allow_routines(&on_fork, Writes::Refused);
            runner.start(resources, &ready, execution)?.first_batch()
        });
        served.map_err(from_reql)?
    }
}

/// Stores the entries that a load has sorted.
fn finish(runner: Runner<'_>, load: &BulkLoad) -> Result<()> {
    let finished = runner.caller.cancel().scope(|| runner.caller.catalog().tables().finish_load(load));
    let Some(row) = finished.map_err(table_error)? else { return Ok(()) };
    let environment = Arc::clone(&runner.new_resources().environment);
    let is_restricted = runner.caller.restricted_limits().is_some();
    Err(refused_row(&runner.state(), load.table(), environment.as_ref(), &row, is_restricted))
}

/// Whether only this transaction knows a table. A partitioned one is in the stored catalog, because it needs groups.
fn is_private(runner: Runner<'_>, table: TableId) -> bool {
    runner.host.descriptions.catalog.state().table_by_id(table).is_none_or(|stored| stored.is_staged())
}

/// Why the rows of a table concern more than its own trees.
fn obstacle_in_definition(table: &Table) -> Option<&'static str> {
    let declarations = table.declarations();
    let has_referrers = table.declared.as_ref().is_some_and(|declared| !declared.referrers.is_empty());
    let obstacles = [
        (!declarations.foreign_keys.is_empty() || has_referrers, "has foreign keys, or others refer to it"),
        (table.view.is_some() || !table.dependents.is_empty(), "belongs to a live view"),
        (!table.rollups.is_empty(), "has rollups"),
        (table.sync.change_log.is_some() || table.sync.is_replica, "has a change log"),
        (declarations.table_type.is_some(), "has a TYPE"),
        (table.rules.is_some(), "has row rules"),
        (!table.file_indexes.is_empty(), "has files"),
        (table.write_hook.is_some(), "has a write hook"),
        (declarations.has_triggers(), "has triggers"),
        (table.expiry.is_some(), "has a time to live"),
        (table.cold.is_some() || table.is_tiered, "has a flush policy"),
        (table.proposal.is_some(), "is being changed"),
    ];
    obstacles.into_iter().find_map(|(applies, obstacle)| applies.then_some(obstacle))
}
