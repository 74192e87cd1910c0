//! The commands of a branch, and what it holds for them.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use photondb_base::{BrokenInvariant, TableId, invariant};
use photondb_datum::Text;
use photondb_storage::Batch;
use photondb_table::{Acknowledgement, LocalShards, TableError, Tables, Transaction, WritePause};

use super::trees::end_reservations;
use super::{BranchSavepoint, Result};
use crate::catalog::Catalog;
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::model::{Index, Table};
use crate::partitions::{PartitionStep, set_pending};
use crate::principal::Principal;
use crate::staging::is_staged;
use crate::state::State;

/// So many trees are reserved at once, because each reservation is a command of the stored catalog.
const RESERVED_TREES_MIN: u64 = 64;

/// Above the versions of all stored states.
static NEXT_PRIVATE_ID: AtomicU64 = AtomicU64::new(1 << 62);

pub(crate) struct Pending {
    parent: Arc<Catalog>,
    pub(super) tables: Arc<LocalShards>,
    log: Mutex<Log>,
}

struct Log {
    /// The stored state to which the commands were last applied.
    base: Arc<State>,
    commands: Vec<Recorded>,
    /// The used part of each reservation.
    used_trees: Vec<Range<u64>>,
    /// The end of the last reservation.
    trees_end: u64,
    /// The stored tables that it has frozen, and whose shapes it has locked.
    held: Vec<TableId>,
    /// The fields that it has written to the stored documents of tables.
    added: Vec<(TableId, Vec<Text>)>,
    /// The pending indexes that it has given to partitioned tables.
    announced: Vec<(TableId, Arc<Index>)>,
    /// The staged tables that it has created in the stored catalog.
    staged: Vec<TableId>,
    /// The versions of the private tables that are open.
    followed: HashMap<TableId, Option<Arc<Table>>>,
    /// Whether the commit has been stored, or may have been.
    is_stored: bool,
}

impl Log {
    /// The pending indexes of a table, if only the first `count` announcements remain.
    fn pending(&self, table: TableId, count: usize) -> Vec<Arc<Index>> {
        let of_table = self.announced.iter().take(count).filter(|(id, _)| *id == table);
        of_table.map(|(_, index)| Arc::clone(index)).collect()
    }

    /// Checks the state that its commit is about to store.
    fn check_commit(&self, current: &State, committed: &State) -> std::result::Result<(), BrokenInvariant> {
        // The commit pauses the served tables that it changes. Its rows would wait for that pause, unless they pass private ones.
        for id in current.changed_tables(committed).into_iter().filter_map(|(old, _)| Some(old?.id)) {
            invariant!(self.followed.contains_key(&id), "a commit only changes private tables, not {id}");
        }

        for (id, index) in &self.announced {
            let stored = current.table_by_id(*id);
            invariant!(
                stored.is_none_or(|table| table.partitioning.pending.iter().any(|it| it.id == index.id)),
                "the index {} of the table {id} is pending until its transaction ends",
                index.id
            );
        }
        Ok(())
    }
}

/// A command with what it has read from the state, so that it has the same result on a newer one.
struct Recorded {
    command: Command,
    author: Option<Principal>,
    version: u64,
    first_tree: u64,
}

impl Pending {
    pub(super) fn new(parent: Arc<Catalog>, tables: Arc<LocalShards>) -> Self {
        let log = Log {
            base: parent.state(),
            commands: Vec::new(),
            used_trees: Vec::new(),
            trees_end: 0,
            held: Vec::new(),
            added: Vec::new(),
            announced: Vec::new(),
            staged: Vec::new(),
            followed: HashMap::new(),
            is_stored: false,
        };
        Self { parent, tables, log: Mutex::new(log) }
    }

    pub(crate) fn base(&self) -> Arc<State> {
        Arc::clone(&self.log.lock().base)
    }

    pub(super) fn is_behind(&self) -> bool {
        self.log.lock().base.version != self.parent.state().version
    }

    pub(super) fn savepoint(&self) -> BranchSavepoint {
        let log = self.log.lock();
        BranchSavepoint {
            commands: log.commands.len(),
            held: log.held.len(),
            added: log.added.len(),
            announced: log.announced.len(),
            staged: log.staged.len(),
        }
    }

    pub(crate) fn hold(&self, tables: &[TableId]) -> Result<()> {
        let mut log = self.log.lock();
        tables.iter().try_for_each(|table| self.hold_one(&mut log, *table))
    }

    fn hold_one(&self, log: &mut Log, table: TableId) -> Result<()> {
        if !log.held.contains(&table) && self.parent.state().table_by_id(table).is_some() {
            self.parent.acquire_shape(table)?;
            log.held.push(table);
            self.tables.hold(table)?;
        }
        Ok(())
    }

    fn release(&self, tables: Vec<TableId>) {
        for table in tables {
            self.tables.release(table);
            self.parent.release_shape(table);
        }
    }

    /// Notes fields that are about to be written to the stored documents of a table.
    pub(crate) fn add_fields(&self, table: TableId, fields: Vec<Text>) -> Result<()> {
        if let Some(stored) = self.parent.state().table_by_id(table) {
            self.parent.set_leftovers(table, [stored.leftovers(), &fields].concat())?;
        }
        self.log.lock().added.push((table, fields));
        Ok(())
    }

    /// Creates a staged table in the stored catalog, where it gets groups. The branch holds it from its first change on.
    pub(crate) fn stage(&self, own: &Catalog, id: TableId, creation: Command) -> Result<()> {
        // A command can take effect and still report an error.
        self.log.lock().staged.push(id);
        self.parent.edit().execute(creation)?;
        self.refresh(own)
    }

    /// Drops the staged tables after the first `kept` ones, unless a commit has published them.
    fn drop_staged(&self, log: &mut Log, kept: usize) -> Result<()> {
        while let Some(&id) = log.staged.iter().skip(kept).next_back() {
            if self.parent.state().table_by_id(id).is_some_and(|table| is_staged(&table.name)) {
                drop(self.parent.edit().drop_table_by_id(id)?);
            }
            log.staged.pop();
        }
        Ok(())
    }

    /// Records a command, and returns the private states before and after it.
    pub(crate) fn execute(
        &self,
        own: &Catalog,
        command: Command,
        author: Option<&Principal>,
    ) -> Result<(Arc<State>, Arc<State>)> {
        let log = &mut *self.log.lock();
        let old = own.state();
        let version = old.version;
        let apply = |first_tree| {
            let edit =
                own.apply(&State { next_tree: first_tree, ..State::clone(&old) }, command.clone(), author)?;
            Ok::<_, CatalogError>(edit.state)
        };
        let mut first_tree = log.used_trees.last().map_or(0, |used| used.end);
        let mut state = apply(first_tree)?;
        crate::partitions::check_branch(&old, &state)?;
        let count = state.next_tree - first_tree;
        // The trees of a table's successor must have higher numbers than its own.
        if count > 0 && (state.next_tree > log.trees_end || self.parent.state().next_tree != log.trees_end) {
            let reserved =
                self.parent.edit().execute(Command::ReserveTrees(count.max(RESERVED_TREES_MIN)))?;
            (first_tree, log.trees_end) = reserved.map(|old, new| (old.next_tree, new.next_tree)).outcome;
            log.used_trees.push(first_tree..first_tree);
            state = apply(first_tree)?;
        }
        if let Some(used) = log.used_trees.last_mut() {
            used.end = state.next_tree;
        }
        log.commands.push(Recorded { command, author: author.cloned(), version, first_tree });
        state.version = version + 1;
        if self.announce_indexes(log, &old, &state)? {
            self.rebuild(own, log)?;
        } else {
            self.adopt(own, log, state)?;
        }
        Ok((old, own.state()))
    }

    /// Lets the groups of partitioned tables build the indexes that a command has added. Returns whether there are any.
    fn announce_indexes(&self, log: &mut Log, old: &State, new: &State) -> Result<bool> {
        let mut has_announced = false;
        for (_, table) in old.changed_tables(new) {
            let Some(table) = table.filter(|table| table.partitioning.is_used()) else { continue };

            // From now on, the table cannot move.
            self.hold_one(log, table.id)?;
            let state = self.parent.state();
            let Some(stored) = state.table_by_id(table.id).filter(|it| it.partitioning.home.is_some()) else {
                continue;
            };

            // Dropped ones stay, because a return to a savepoint can bring them back.
            let earlier = log.announced.len();
            let pending = log.pending(table.id, earlier);
            let known: HashSet<_> = stored.indexes.values().chain(&pending).map(|index| index.id).collect();
            let added = table.indexes.values().filter(|index| !known.contains(&index.id));
            log.announced.extend(added.map(|index| (table.id, Arc::clone(index))));
            if log.announced.len() > earlier {
                let pending = log.pending(table.id, log.announced.len());
                self.parent.partition_step(PartitionStep::SetPending(table.id, pending))?;
                has_announced = true;
            }
        }
        Ok(has_announced)
    }

    /// Withdraws the indexes after the first `kept` announcements. This must precede the release of their tables, whose next
    /// holder announces its own.
    fn withdraw_indexes(&self, log: &mut Log, kept: usize) -> Result<()> {
        while let Some(&(table, _)) = log.announced.iter().skip(kept).next_back() {
            let pending = log.pending(table, kept);
            let state = self.parent.state();
            if state.table_by_id(table).is_some_and(|stored| stored.partitioning.pending != pending) {
                self.parent.partition_step(PartitionStep::SetPending(table, pending))?;
            }
            log.announced.pop();
        }
        Ok(())
    }

    /// The result of all commands on a stored state.
    fn replay(&self, base: &State, commands: &[Recorded]) -> Result<Edit> {
        let mut all =
            Edit { state: base.clone(), batch: Batch::new(), engine: Arc::clone(&self.parent.engine) };
        for Recorded { command, author, version, first_tree } in commands {
            let state = State { version: *version, next_tree: *first_tree, ..all.state };
            let edit = self
                .parent
                .apply(&state, command.clone(), author.as_ref())
                .map_err(|_| CatalogError::Overtaken)?;
            all.batch.extend(&edit.batch);
            all.state =
                State { version: base.version.max(version + 1), next_tree: base.next_tree, ..edit.state };
        }
        Ok(all)
    }

    pub(super) fn refresh(&self, own: &Catalog) -> Result<()> {
        self.rebuild(own, &mut self.log.lock())
    }

    fn rebuild(&self, own: &Catalog, log: &mut Log) -> Result<()> {
        let base = self.parent.state();
        let state = self.replay(&base, &log.commands)?.state;
        log.base = base;
        self.adopt(own, log, state)
    }

    /// Makes a state the private one, and lets the private tables follow it.
    fn adopt(&self, own: &Catalog, log: &mut Log, state: State) -> Result<()> {
        let state = Arc::new(State { private_id: NEXT_PRIVATE_ID.fetch_add(1, Ordering::Relaxed), ..state });
        let base = Arc::clone(&log.base);
        let changed = base.changed_tables(&state).into_iter();
        let mut private: HashMap<_, _> =
            changed.filter_map(|(old, new)| Some((old.or(new)?.id, new.cloned()))).collect();
        for (id, known) in std::mem::take(&mut log.followed) {
            // The transaction may have written to a table that it has created and dropped.
            if base.table_by_id(id).is_none() {
                private.entry(id).or_default();
            }
            match private.get(&id) {
                None => self.tables.revert(id),
                Some(table) if table.as_ref().map(Arc::as_ptr) == known.as_ref().map(Arc::as_ptr) => {
                    log.followed.insert(id, known);
                }
                Some(_) => {}
            }
        }
        own.publish(&state);
        for (id, table) in private {
            if !log.followed.contains_key(&id) {
                self.hold_one(log, id)?;
                let layout = table.as_ref().map(|table| table.layout());
                log.followed.insert(id, table);
                self.tables.follow(vec![(id, layout)], WritePause::default())?;
            }
        }
        Ok(())
    }

    pub(super) fn roll_back_to(&self, own: &Catalog, savepoint: BranchSavepoint) -> Result<()> {
        let log = &mut *self.log.lock();
        log.commands.truncate(savepoint.commands);
        self.rebuild(own, log)?;

        // No private table uses these any more.
        self.drop_staged(log, savepoint.staged)?;
        self.withdraw_indexes(log, savepoint.announced)?;
        if log.base.version != self.parent.state().version {
            self.rebuild(own, log)?;
        }

        while log.added.len() > savepoint.added
            && let Some((table, fields)) = log.added.last().cloned()
        {
            if let Some(stored) = self.parent.state().table_by_id(table) {
                own.remove_fields(table, &fields)?;
                let others = stored.leftovers().iter().filter(|name| !fields.contains(name));
                self.parent.set_leftovers(table, others.cloned().collect())?;
                self.rebuild(own, log)?;
            } else if own.state().table_by_id(table).is_some() {
                own.remove_fields(table, &fields)?;
            }
            log.added.pop();
        }
        let later = log.held.split_off(savepoint.held.min(log.held.len()));
        let (kept, released) =
            later.into_iter().partition::<Vec<_>, _>(|table| log.followed.contains_key(table));
        log.held.extend(kept);
        self.release(released);
        Ok(())
    }

    pub(super) fn commit(&self, author: &Principal, rows: &Transaction) -> Result<Acknowledgement> {
        // The builder records finished indexes, for which it needs the lock.
        self.tables.settle()?;
        let log = &mut *self.log.lock();
        let mut acknowledgement = Acknowledgement::default();
        let mut is_stored = false;
        let append = |mut batch: Batch| {
            batch.expect_sync_before_all_reads();
            let stored = rows.commit_with(batch);
            is_stored = !matches!(stored, Err(TableError::Conflict));
            acknowledgement = stored?;
            Ok(self.parent.engine.applied())
        };
        let stored = self.parent.store(Some(author), true, |current| self.final_edit(log, current), append);
        log.is_stored = is_stored;
        let done = stored?;
        for table in log.followed.values().flatten().filter(|table| !table.leftovers().is_empty()) {
            let removed = if log.held.contains(&table.id) {
                self.parent.remove_leftovers(table.id)
            } else {
                self.parent.lock_shape(table.id).map(drop)
            };
            if let Err(error) = removed {
                tracing::warn!(table = %table.id, %error, "documents keep former columns until the next change or restart");
            }
        }

        self.release(std::mem::take(&mut log.held));
        self.parent.wait_for_homes(&done.old, &done.new);
        Ok(acknowledgement)
    }

    /// The change that the commit stores. The rows only fit it if the private tables are up to date.
    fn final_edit(&self, log: &Log, current: &State) -> Result<Edit> {
        let mut edit = self.replay(current, &log.commands)?;
        let mut kept = HashSet::new();
        for (old, new) in current.changed_tables(&edit.state) {
            let Some(id) = old.or(new).map(|table| table.id) else { continue };
            if !log.followed.contains_key(&id) || old != log.base.table_by_id(id) {
                return Err(TableError::Conflict.into());
            }
            kept.extend(new.into_iter().flat_map(|table| table.trees()));
        }

        for (table, _) in &log.announced {
            set_pending(&mut edit, *table, Vec::new());
        }
        self.parent.engine.poison().enforce(log.check_commit(current, &edit.state))?;
        end_reservations(&mut edit.batch, &log.used_trees, &kept);
        Ok(edit)
    }

    pub(super) fn abandon(&self, own: &Catalog) -> Result<()> {
        drop(self.tables.settle());
        let mut log = self.log.lock();
        let used_trees = std::mem::take(&mut log.used_trees);
        let is_stored = log.is_stored;
        drop(log);

        // A commit whose outcome is unknown may still claim the trees and the fields.
        let undone = if is_stored {
            Ok(())
        } else {
            self.roll_back_to(own, BranchSavepoint::default()).and(self.parent.drop_trees(&used_trees))
        };

        // If the commit is stored after all, nothing is staged or pending any more.
        let log = &mut *self.log.lock();
        let undone = undone.and(self.drop_staged(log, 0)).and(self.withdraw_indexes(log, 0));
        self.release(std::mem::take(&mut log.held));
        undone
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        let held = std::mem::take(&mut self.log.get_mut().held);
        self.release(held);
    }
}
