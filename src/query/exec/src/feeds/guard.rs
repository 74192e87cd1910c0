//! Ending changefeeds whose users may no longer see the same documents.
//!
//! Whatever takes a right away marks the guards of the feeds first, and a feed checks its guard after it has taken rows.
//! So no change that is made later reaches the reader.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use photondb_base::{DatabaseId, TableId};
use photondb_catalog::{Permission, Principal, SYSTEM_DATABASE_ID, Scope, State, StateObserver, Table};
use photondb_datum::Text;
use photondb_plan::feed::Wake;
use photondb_plan::shared_values::SharedValues;
use photondb_reql::{Reason, ReqlError};
use photondb_table::Column;
use smallvec::SmallVec;

use super::lookups::{FollowedLookups, LookupKey};
use super::quota::FeedCounts;
use crate::error::EvalError;
use crate::rules::{Reference, readable_rules};

/// The open changefeeds of all users but `admin`, those on credentials, and all subscriptions of SQL.
#[derive(Debug, Default)]
pub(crate) struct FeedGuards {
    guards: Mutex<GuardList>,
    pub(super) lookups: SharedValues<LookupKey, FollowedLookups>,
    pub(super) counts: Arc<FeedCounts>,
    pub(super) shape_counts: Arc<FeedCounts>,
}

/// Guards, which are not kept alive.
#[derive(Debug, Default)]
pub(super) struct GuardList(Vec<Weak<Guard>>);

/// The rights with which a changefeed was opened, and the error after they have changed.
pub(crate) struct Guard {
    principal: Principal,
    is_restricted: bool,
    tables: Box<[GuardedTable]>,
    /// The tables that rules have read, each with a hash of the names under which they found it and its indexes.
    read_by_rules: Mutex<Vec<(TableId, u64)>>,
    /// The tables to which rules refer, each with the version of the rules that open it.
    referenced: Mutex<Vec<(TableId, Option<u64>)>>,
    ended: OnceLock<Box<ReqlError>>,
    wake: Mutex<Option<Wake>>,
}

/// A table of a changefeed.
pub(crate) struct GuardedTable {
    pub(crate) database: DatabaseId,
    pub(crate) id: TableId,
    /// The version of the rules that apply to the feed, if any.
    pub(crate) rules_version: Option<u64>,
    pub(crate) definition: Option<KnownDefinition>,
}

/// A table as its reader knows it, for a feed that ends when the name of the table or the type of a column changes.
#[derive(Clone)]
pub(crate) struct KnownDefinition {
    pub(crate) table: Arc<Table>,
    pub(crate) needed: NeededColumns,
}

/// The declared columns without which a subscription ends.
#[derive(Clone, Debug)]
pub enum NeededColumns {
    /// Others may come and go.
    Named(Vec<Text>),
    /// Exactly those that the table has at the start.
    All,
}

/// Ends a feed which has to be opened again. Clients recognise the message by its beginning.
pub(super) fn rules_changed() -> ReqlError {
    let message = "The rules have changed, or something that they depend on.  Open the changefeed again.";
    ReqlError::op_failed(message).because(Reason::RulesChanged)
}

impl std::fmt::Debug for Guard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Guard").field("user", self.principal.user()).finish_non_exhaustive()
    }
}

impl GuardList {
    pub(super) fn add(&mut self, guard: &Arc<Guard>) {
        // Remove ended feeds when the list is full, and leave room for as many as remain, so that the costs are amortised.
        if self.0.len() == self.0.capacity() {
            self.0.retain(|guard| guard.strong_count() > 0);
            self.0.reserve(self.0.len());
        }
        self.0.push(Arc::downgrade(guard));
    }

    /// The guards of the feeds that are still open.
    pub(super) fn open(&mut self) -> Vec<Arc<Guard>> {
        self.0.retain(|guard| guard.strong_count() > 0);
        self.0.iter().filter_map(Weak::upgrade).collect()
    }
}

impl FeedGuards {
    /// Creates the guard of a feed. It learns about all later changes of the metadata.
    pub(super) fn add(
        &self,
        principal: Principal,
        is_restricted: bool,
        tables: Box<[GuardedTable]>,
    ) -> Arc<Guard> {
        let guard = Arc::new(Guard {
            principal,
            is_restricted,
            tables,
            read_by_rules: Mutex::default(),
            referenced: Mutex::default(),
            ended: OnceLock::new(),
            wake: Mutex::default(),
        });
        self.guards.lock().add(&guard);
        guard
    }

    /// Lets a principal's further feeds end one that has lost its client. See [`Executor::offer_feed`](crate::Executor::offer_feed).
    pub(crate) fn offer(&self, principal: &Principal, end: &Wake) {
        self.counts.offer(principal, end);
    }

    /// Whether there may be a feed that a change of the metadata ends.
    pub(crate) fn is_in_use(&self) -> bool {
        !self.guards.lock().0.is_empty()
    }

    fn check_all(&self, state: &State) {
        let guards = self.guards.lock().open();
        let wakes: Vec<Wake> = guards.iter().filter_map(|guard| guard.check(state)).collect();
        wakes.into_iter().for_each(|wake| wake());
    }
}

impl StateObserver for FeedGuards {
    fn changed(&self, _old: &Arc<State>, new: &Arc<State>, _author: Option<&Principal>) {
        self.check_all(new);
    }

    fn reloaded(&self, _old: &Arc<State>, new: &Arc<State>) {
        self.check_all(new);
    }
}

impl Guard {
    /// Fails if the feed has to end.
    #[inline]
    pub(super) fn verdict(&self) -> Result<(), ReqlError> {
        self.ended.get().map_or(Ok(()), |error| Err(ReqlError::clone(error)))
    }

    /// Sets the callback of the reader.
    pub(super) fn on_ready(&self, wake: Wake) {
        *self.wake.lock() = Some(wake);
    }

    /// The callback of the reader.
    pub(super) fn waker(&self) -> Option<Wake> {
        self.wake.lock().clone()
    }

    /// Marks the feed as ended. Returns the callback that informs its reader, unless it had ended before.
    pub(super) fn end(&self, error: ReqlError) -> Option<Wake> {
        self.ended.set(Box::new(error)).ok().and_then(|()| self.waker())
    }

    /// Records that rules have read a table.
    pub(super) fn add_read_by_rules(&self, state: &State, table: TableId) {
        let mut tables = self.read_by_rules.lock();
        if tables.iter().all(|(known, _)| *known != table) {
            tables.reserve_exact(1);
            tables.push((table, names(state, table)));
        }
    }

    /// Records that rules depend on those of another table.
    pub(super) fn add_reference(&self, state: &State, reference: &Reference) {
        self.add_read_by_rules(state, reference.table.id);
        let version = reference.view.as_ref().map(|view| view.rules().version());
        self.referenced.lock().push((reference.table.id, version));
    }

    /// The tables that rules have read.
    pub(super) fn tables_read_by_rules(&self) -> SmallVec<[TableId; 1]> {
        self.read_by_rules.lock().iter().map(|(table, _)| *table).collect()
    }

    /// Ends the feed if its user has other rights in a state. Returns the callback that informs its reader.
    pub(super) fn check(&self, state: &State) -> Option<Wake> {
        let has_other_role = state.is_restricted(&self.principal) != self.is_restricted;
        let is_renamed = self.read_by_rules.lock().iter().any(|(table, hash)| names(state, *table) != *hash);
        let has_other_rules = self
            .referenced
            .lock()
            .iter()
            .any(|(table, version)| readable_rules(state, &self.principal, *table) != *version);
        if has_other_role || is_renamed || has_other_rules {
            return self.end(rules_changed());
        }
        self.end(self.tables.iter().find_map(|table| self.objection(state, table))?)
    }

    /// Why the feed cannot continue on a table.
    fn objection(&self, state: &State, table: &GuardedTable) -> Option<ReqlError> {
        if let Some(known) = &table.definition
            && state.table_by_id(table.id).is_none_or(|now| !known.suits(now))
        {
            return Some(ReqlError::op_failed("The table was altered or dropped."));
        }
        // The table may have been moved. A dropped one ends the feed with another error.
        let (database, rules) = match table.database {
            SYSTEM_DATABASE_ID => (SYSTEM_DATABASE_ID, None),
            _ => state.table_by_id(table.id).map(|config| (config.database, config.rules.as_ref()))?,
        };
        let scope = Scope::Table(database, table.id);
        let access = match table.rules_version {
            None => state.check_access(&self.principal, Permission::Read, scope),
            version if version != rules.map(|rules| rules.version) => return Some(rules_changed()),
            Some(_) => state.check_access_under_rules(&self.principal, Permission::Read, scope),
        };
        let error = EvalError::from(access.err()?);
        Some(error.without_location())
    }
}

impl KnownDefinition {
    fn suits(&self, new: &Table) -> bool {
        let old = &self.table;
        let columns = &old.declarations().columns;
        let suits = |column: &Column| match new.declarations().column(&column.name) {
            Some(now) => now.column_type == column.column_type,
            None => matches!(&self.needed, NeededColumns::Named(names) if !names.contains(&column.name)),
        };
        let has_unwanted =
            matches!(self.needed, NeededColumns::All) && new.declarations().columns.len() > columns.len();
        (old.database, &old.name) == (new.database, &new.name) && !has_unwanted && columns.iter().all(suits)
    }
}

/// A hash of the names of a table, its database and its indexes.
fn names(state: &State, table: TableId) -> u64 {
    let mut hasher = DefaultHasher::new();
    if let Some(table) = state.table_by_id(table) {
        let database = state.database_by_id(table.database).map(|database| database.name.as_str());
        (database, table.name.as_str()).hash(&mut hasher);
        table.indexes.iter().for_each(|(name, index)| (name.as_str(), index.id).hash(&mut hasher));
    }
    hasher.finish()
}
