//! A transaction as a definition within it sees it.

use std::sync::Arc;

use parking_lot::MutexGuard;
use photondb_base::TableId;
use photondb_catalog::{BranchSavepoint, CatalogBranch, Table};
use photondb_exec::{HeldMemory, StatementTables};
use photondb_sql_schema::{OpenWork, ViewRows, catalog_error};
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{Acknowledgement, RefusedRow, Savepoint, Transaction};

use super::OpenTransaction;
use super::progress::{Overlay, Progress};
use crate::errors::{from_reql, is_too_large, outside_transactions};
use crate::host::execution::Runner;
use crate::host::truncation::Truncation;
use crate::host::{Served, administration, definition};
use crate::request::{Response, Work};

pub(in crate::host) struct Enclosing<'a> {
    transaction: &'a OpenTransaction,
    runner: Runner<'a>,
    branch: CatalogBranch,
    /// The transaction before the statement.
    definitions: BranchSavepoint,
    rows: Savepoint,
    overlay: Option<Arc<Overlay>>,
}

impl<'a> Enclosing<'a> {
    /// Runs a definition, or a statement that manages users. If it fails, it has changed nothing.
    pub(super) fn serve(transaction: &OpenTransaction, runner: Runner<'_>, work: &Work) -> Result<Served> {
        Enclosing::run(transaction, runner, |runner, enclosing| {
            // Nothing is stored before the commit.
            let unused = &mut Acknowledgement::default();
            match work {
                Work::Define(statement) => definition::run(runner, Some(enclosing), statement, unused),
                Work::Administer(statement) => {
                    administration::run(runner, Some(enclosing), statement, unused)
                }
                Work::UpdateUsers(columns, rows) => {
                    administration::update_users(runner, Some(enclosing), columns, rows, unused)
                }
                _ => Err(outside_transactions()),
            }
        })
    }

    /// Runs `define` on the branch of a transaction, and undoes it after an error.
    pub(super) fn run(
        transaction: &OpenTransaction,
        runner: Runner<'_>,
        define: impl FnOnce(Runner<'_>, &Enclosing<'_>) -> Result<Served>,
    ) -> Result<Served> {
        let mut progress = transaction.progress.lock();
        let branch = progress.begin_definitions(runner)?;
        let view = progress.view(runner);
        let runner = view.runner(runner);
        let definitions = branch.savepoint();
        let rows = progress.attempt.fork().savepoint();
        let enclosing =
            Enclosing { transaction, runner, branch, definitions, rows, overlay: progress.overlay.clone() };
        drop(progress);

        let result = define(runner, &enclosing);
        match result.and_then(|served| enclosing.current().map(|progress| (served, progress))) {
            Ok(((response, rest), mut progress)) => {
                progress.statements += 1;
                // After a count of 0, a follower of version 0.1.5 would commit a large `COPY … FREEZE` in parts.
                Ok((Response { count: 1, ..response }, rest))
            }
            Err(error) => enclosing.undo().and(Err(error)),
        }
    }

    /// The progress, on the newest definitions.
    fn current(&self) -> Result<MutexGuard<'a, Progress>> {
        let mut progress = self.transaction.progress.lock();
        if !progress.is_intact || progress.has_old_definitions(self.runner) {
            progress.advance(self.runner)?;
        }
        Ok(progress)
    }

    /// The same with the rows that a statement would see now.
    fn caught_up(&self) -> Result<MutexGuard<'a, Progress>> {
        let mut progress = self.current()?;
        if progress.is_behind(self.runner) {
            progress.advance(self.runner)?;
        }
        Ok(progress)
    }

    fn undo(&self) -> Result<()> {
        let mut progress = self.transaction.progress.lock();
        progress.attempt.fork().roll_back_to(self.rows.clone());
        progress.overlay.clone_from(&self.overlay);
        progress.is_intact = false;
        progress.roll_back_definitions(self.definitions)
    }

    /// Reads tables as a query of the transaction would. `work` must not use the transaction in another way.
    pub(in crate::host) fn read<T>(&self, work: impl FnOnce(StatementTables) -> Result<T>) -> Result<T> {
        self.caught_up()?.attempt.run(self.runner.caller, None, work).map_err(from_reql)?
    }

    pub(in crate::host) fn truncate(&self, truncation: &Truncation) -> Result<()> {
        let progress = self.caught_up()?;
        let truncated = truncation.run(self.runner, &progress.attempt);
        let locked = self.runner.locks.map_or(Ok(()), |locks| locks.take_noted(progress.attempt.fork()));
        locked.and(truncated)
    }
}

impl Progress {
    /// Gives the transaction a branch of the catalog. From then on, it cannot be replayed.
    fn begin_definitions(&mut self, runner: Runner<'_>) -> Result<CatalogBranch> {
        if let Some(branch) = &self.branch {
            return Ok(branch.clone());
        }
        if self.replays {
            runner.check_may_define()?;
            self.advance(runner)?;
            self.replays = false;
        }
        let branch = self.branch.insert(CatalogBranch::new(&runner.host.descriptions.catalog)).clone();
        self.advance(runner).map(|()| branch)
    }
}

impl OpenWork for Enclosing<'_> {
    fn fork(&self) -> Arc<Transaction> {
        Arc::clone(self.transaction.progress.lock().attempt.fork())
    }

    fn refresh(&self) -> Result<Option<RefusedRow>> {
        Ok(self.transaction.progress.lock().try_advance(self.runner)?.map(|(_, row)| row))
    }

    fn include_new_partitions(&self) -> Result<()> {
        if !self.runner.facts.settings.is_read_committed() && self.fork().has_read_partitions() {
            let message = "a table cannot be rewritten across partitions after a transaction above READ COMMITTED has used partitioned rows";
            let hint = "Run the migration at READ COMMITTED, or begin it with this statement.";
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message).with_hint(hint));
        }
        self.current().map(drop)
    }

    fn hold(&self, tables: &[TableId]) -> Result<()> {
        let before = self.branch.savepoint();
        self.branch.hold(tables).map_err(catalog_error)?;
        // Others may have written these tables until now.
        self.transaction.progress.lock().is_intact &= self.branch.savepoint() == before;
        self.current().map(drop)
    }

    fn undo_statement(&self) -> Result<()> {
        self.undo()?;
        self.current().map(drop)
    }

    fn hold_rows(&self) -> HeldMemory {
        self.runner.caller.hold_rows()
    }

    fn replace_rows(&self, view: &Arc<Table>, rows: ViewRows) -> Result<bool> {
        match self.truncate(&Truncation { tables: vec![Arc::clone(view)], rows: Some(rows) }) {
            Err(error) if is_too_large(&error) => Ok(false),
            result => result.map(|()| true),
        }
    }

    fn refresh_live_view(&self, view: TableId) {
        self.transaction.progress.lock().overlay_mut().refreshed.insert(view);
    }
}
