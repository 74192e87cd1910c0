//! The leader's thread that flushes by the policies, compacts, and deletes files.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender, TrySendError};
use std::thread::{Builder, JoinHandle};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_base::{Cancel, TableId, TreeId};
use photondb_catalog::{CatalogError, Principal, State, StateObserver, Table};
use photondb_datum::Datum;
use photondb_table::TableError;
use photondb_table::cold::{Files, FlushPolicy, Ledger, Mover, Target};

use super::verification::{Survey, summary};
use super::{ColdTier, TierError};
use crate::issues::Issue;

/// The pause between two rounds.
const PAUSE: Duration = Duration::from_millis(200);
/// After a failure, a table rests twice as long as the last time, up to this.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(10);
/// A policy leaves out users with fewer bytes of hot documents. Otherwise, a million users would cause a million uploads
/// in each interval.
const USER_BYTES_MIN: u64 = 64 * 1024;
/// The next flush waits a millisecond for so many of their documents, because it has to pass them again.
const SKIPPED_ROWS_PER_MS: u64 = 100;

/// The thread of a writable database. It sleeps while no table is tiered.
pub(crate) struct Worker {
    stopping: Cancel,
    wake: SyncSender<()>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

/// What the thread remembers about a table.
#[derive(Default)]
struct Schedule {
    /// Whether the table's files are to be encrypted, and all of them are.
    is_sealed: bool,
    /// When the last flush began, even if it wrote nothing, and how many documents it left out.
    flushed_ms: u64,
    skipped: u64,
    /// When the last failure happened, and the pause after it.
    failure: Option<(Instant, Duration)>,
    survey: Survey,
}

impl Worker {
    /// `None` if the program has no cold tier.
    pub(crate) fn start(tier: &Arc<ColdTier>) -> Option<Arc<Self>> {
        tier.storages().ok()?;
        let stopping = Cancel::default();
        let (wake, woken) = mpsc::sync_channel(1);
        let own = Arc::clone(tier);
        let cancel = stopping.clone();
        let thread = Builder::new().name("cold-tier".into()).stack_size(THREAD_STACK_BYTES);
        let thread = thread.spawn(move || own.work(&cancel, &woken));
        let thread = thread
            .inspect_err(|error| tracing::error!(%error, "could not start the thread that flushes"))
            .ok()?;
        let worker = Arc::new(Self { stopping, wake, thread: Mutex::new(Some(thread)) });
        tier.catalog.observe(worker.clone());
        Some(worker)
    }

    fn wake(&self) {
        if self.wake.try_send(()) == Err(TrySendError::Disconnected(())) {
            tracing::trace!("the thread that flushes has ended");
        }
    }

    /// Ends the thread after its current step, and waits for it.
    pub(crate) fn stop(&self) {
        self.stopping.cancel();
        self.wake();
        if self.thread.lock().take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the thread that flushes panicked");
        }
    }
}

impl StateObserver for Worker {
    fn changed(&self, old: &Arc<State>, new: &Arc<State>, _author: Option<&Principal>) {
        let mut changed =
            old.changed_tables(new).into_iter().flat_map(|(old, new)| old.into_iter().chain(new));
        if changed.any(|table| table.is_tiered) || old.storages().ne(new.storages()) {
            self.wake();
        }
    }
}

impl Schedule {
    /// Encrypts the files from before the server or the storage became encrypted.
    fn seal_if_due(&mut self, mover: &Mover<'_>, target: &Target<'_>) -> Result<(), TableError> {
        self.is_sealed = target.seals && (self.is_sealed || mover.seal_plain_files(target)?);
        Ok(())
    }

    fn flush_if_due(
        &mut self,
        policy: &FlushPolicy,
        mover: &Mover<'_>,
        target: &Target<'_>,
    ) -> Result<(), TableError> {
        let (hot, flushed_ms) = mover.prepare()?;
        self.skipped = self.skipped.min(hot);
        let waited_ms = mover.now_ms.abs_diff(flushed_ms.max(self.flushed_ms));
        let is_due = policy.rows.is_some_and(|rows| hot - self.skipped >= rows)
            || policy.seconds.is_some_and(|seconds| waited_ms / 1000 >= seconds);
        if hot > 0 && is_due && waited_ms >= self.skipped / SKIPPED_ROWS_PER_MS {
            (_, self.skipped) = mover.flush(target, USER_BYTES_MIN)?;
            self.flushed_ms = mover.now_ms;
        }
        Ok(())
    }
}

impl ColdTier {
    fn work(&self, stopping: &Cancel, woken: &Receiver<()>) {
        let mut schedules = HashMap::new();
        while !stopping.is_cancelled() {
            let is_idle = self.round(&mut schedules, stopping);
            match woken.recv_timeout(if is_idle { Duration::MAX } else { PAUSE }) {
                // New settings may have removed the cause.
                Ok(()) => schedules.values_mut().for_each(|schedule| schedule.failure = None),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    /// Works on each table once. Returns whether there is none.
    fn round(&self, schedules: &mut HashMap<TreeId, Schedule>, stopping: &Cancel) -> bool {
        // The engine reports its own damage.
        let Ok(ledgers) = Ledger::all(self.engine.snapshot().as_ref()) else { return false };
        let state = self.catalog.state();
        let mut trees: BTreeMap<TreeId, Option<TableId>> =
            ledgers.iter().map(|ledger| (ledger.0, None)).collect();
        trees.extend(state.tiered_tables().map(|table| (table.tree, Some(table.id))));
        schedules.retain(|tree, _| trees.contains_key(tree));
        self.problems.lock().retain(|tree, _| trees.contains_key(tree));
        self.lost.lock().retain(|(tree, _), _| trees.contains_key(tree));
        for (&tree, &table) in
            trees.iter().take_while(|_| !stopping.is_cancelled() && !self.lacks_members(&state))
        {
            let schedule = schedules.entry(tree).or_default();
            if schedule.failure.is_some_and(|(at, pause)| at.elapsed() < pause) {
                continue;
            }
            let _definitions = self.definitions.read();
            let Some(_turn) = self.try_turn(tree) else { continue };
            match self.work_on(tree, table, schedule, stopping) {
                Ok(()) => {
                    schedule.failure = None;
                    self.problems.lock().remove(&tree);
                }
                Err(
                    TierError::Table(TableError::Cancelled | TableError::NoTable(_))
                    | TierError::Catalog(CatalogError::TableGone),
                ) => {}
                Err(error) => {
                    let pause = schedule.failure.map_or(PAUSE, |(_, pause)| (2 * pause).min(RETRY_PAUSE_MAX));
                    schedule.failure = Some((Instant::now(), pause));
                    if self.problems.lock().insert(tree, error.to_string()).is_none() {
                        tracing::warn!(%error, "work on cold files has failed, and is tried again");
                    }
                }
            }
        }
        trees.is_empty()
    }

    fn work_on(
        &self,
        tree: TreeId,
        table: Option<TableId>,
        schedule: &mut Schedule,
        stopping: &Cancel,
    ) -> Result<(), TierError> {
        let is_cancelled = || stopping.is_cancelled();
        let files = self.files(tree, &is_cancelled)?;
        let state = self.catalog.state();
        let Some(table) = table.and_then(|id| state.table_by_id(id)) else {
            if state.tiered_tables().all(|table| table.tree != tree) {
                files.retire_all()?;
                self.delete_retired(files)?;
                files.remove_ledger()?;
            }
            return Ok(());
        };
        let moved = self.follow_policy(&state, table, files, schedule);
        self.watch_files(tree, &mut schedule.survey).and(moved)
    }

    fn follow_policy(
        &self,
        state: &State,
        table: &Table,
        files: Files<'_>,
        schedule: &mut Schedule,
    ) -> Result<(), TierError> {
        let mover = self.mover(table, files)?;
        let Some(policy) = table.flush_policy() else {
            mover.recall(|| {
                self.catalog.state().table_by_id(table.id).is_some_and(|table| table.cold.is_none())
            })?;
            self.delete_retired(files)?;
            if files.remove_ledger()? {
                self.catalog.edit().set_tiered(table.id, false)?;
            }
            return Ok(());
        };
        // Each part runs even if another one fails.
        let moved = self.with_target(state, table, |target| {
            let flushed = schedule.flush_if_due(policy, &mover, target);
            let sealed = schedule.seal_if_due(&mover, target);
            Ok(flushed.and(sealed).and(mover.review(target))?)
        });
        let deleted = self.delete_retired(files);
        moved.and(deleted.map_err(Into::into))
    }

    /// Why the files of a table cannot be written, read or deleted.
    pub(crate) fn problem(&self, table: &Table) -> Option<String> {
        let missing = self.storages().err().filter(|_| table.is_tiered && table.cold.is_some());
        let missing = missing.map(|error| error.to_string());
        missing.or_else(|| self.loss(table)).or_else(|| self.problems.lock().get(&table.tree).cloned())
    }

    fn loss(&self, table: &Table) -> Option<String> {
        let losses = self.known_losses(table.tree);
        losses.first().map(|(_, first)| summary(first, losses.len()))
    }

    /// An issue for each table with a problem, one for dropped tables, and one if no files may be deleted.
    pub(crate) fn issues(&self) -> Vec<Issue> {
        let issue = |description, info| Issue { kind: "cold_storage", is_critical: false, description, info };
        let state = self.catalog.state();
        let mut of_dropped = self.problems.lock().clone();
        let mut issues = Vec::new();
        for table in state.tiered_tables() {
            of_dropped.remove(&table.tree);
            let loss = self.loss(table);
            let is_critical = loss.is_some();
            let Some(reason) = loss.or_else(|| self.problem(table)) else { continue };
            let database = state.database_name(table);
            let name = format!("{database}.{}", table.name);
            let description = if is_critical {
                format!(
                    "Table `{name}` has lost cold files. {reason} Full backups, and queries that need their documents, fail. Put the files back. If they are lost for good, reconfigure the table with `emergency_repair: \"unsafe_rollback_or_erase\"`."
                )
            } else {
                format!(
                    "The cold files of table `{name}` cannot be written, read or deleted: {}. Flushes wait, and queries that need cold documents may fail. Repair the storage or its settings. The server then continues automatically.",
                    reason.trim_end_matches('.')
                )
            };
            let names = [("db", database), ("reason", reason.into()), ("table", table.name.clone())];
            let info = names.map(|(key, text)| (key, Datum::String(text))).into();
            issues.push(Issue { is_critical, ..issue(description, info) });
        }
        issues.extend(self.ownership.refusal().or_else(|| self.deletion_refusal.lock().clone()).map(
            |reason| Issue {
                kind: "copied_directory",
                is_critical: false,
                description: format!("No cold files are deleted, not even those with erased rows. {reason}"),
                info: vec![("reason", Datum::string(reason))],
            },
        ));
        issues.extend(of_dropped.into_values().min().map(|reason| {
            let description = format!(
                "The cold files of a dropped table cannot be deleted: {}. Repair the storage. If it is gone for good, change it to an empty directory.",
                reason.trim_end_matches('.')
            );
            issue(description, vec![("reason", Datum::string(reason))])
        }));
        issues
    }
}
