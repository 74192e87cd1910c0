//! What the expressions and the system catalogs of a running statement can ask.

use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::{
    AUTH_DATABASE, Database, DatabaseKind, FILES_DATABASE, Permission, SYSTEM_DATABASE_ID, Scope,
    Table as StoredTable, is_temporary_database,
};
use photondb_exec::HeldMemory;
use photondb_sql_catalog::{self as catalogs, Catalog, Role, Setting, Source};
use photondb_sql_exec::Row;
use photondb_sql_plan::Table;
use photondb_sql_schema::{enumeration, holds_functions, schemas_of};
use photondb_sql_value::stored::json_from_datum;
use photondb_sql_value::{Environment, Error, Result, RoutineCall, SqlState, TimeZone, Value};
use photondb_table::ids::IdKind;

use super::advisory::AdvisoryFunction;
use super::locks::RequestLocks;
use super::names::{Names, Sampling};
use super::routines::Nesting;
use super::sequences::SequenceCalls;
use super::system::{self, SYSTEM_NAMESPACE};
use crate::errors::{cancelled, denied_to_restricted, require_worker, too_many};
use crate::reply::{Notice, Notices, Notification};
use crate::request::{CURSORS_SETTING, ObjectName, Response, SettingChange};
use crate::settings::Settings;

/// A statement that computes for longer moves to a worker, at its next check for cancellation.
const INLINE_TIME_MAX: Duration = Duration::from_millis(5);
/// Maximum size of the settings that one statement changes.
const SETTING_CHANGES_BYTES_MAX: usize = 1 << 20;

pub(super) struct StatementEnvironment {
    pub(super) names: Names,
    catalog: Catalog,
    began: Instant,
    /// The secret key of the random numbers, which a replay uses again.
    seed: RandomState,
    drawn: AtomicU64,
    pub(super) changes: Mutex<Changes>,
    /// Set if stored functions may run within the statement.
    pub(super) nesting: OnceLock<Nesting>,
    pub(super) sequences: Mutex<SequenceCalls>,
    /// The request does not wait for the unread rows of its statement.
    locks: Weak<RequestLocks>,
}

/// What the session has to learn with the next rows.
#[derive(Default)]
pub(super) struct Changes {
    /// The settings after calls of `set_config`.
    pub(super) settings: Option<Settings>,
    pub(super) setting_changes: Vec<SettingChange>,
    notices: Notices,
    notice_memory: Option<HeldMemory>,
    pub(super) notifications: Vec<Arc<Notification>>,
    /// Whether a statement within this one has locked rows or keys before it went on.
    pub(super) has_nested_locks: bool,
}

impl Changes {
    pub(super) fn take_notices(&mut self) -> Vec<Notice> {
        self.notice_memory = None;
        self.notices.take()
    }

    fn setting_changes_bytes(&self) -> usize {
        let size = |change: &SettingChange| change.name.len() + change.value.as_ref().map_or(0, String::len);
        self.setting_changes.iter().map(size).sum()
    }
}

impl StatementEnvironment {
    pub(super) fn new(names: Names, seed: RandomState, locks: Option<&Arc<RequestLocks>>) -> Arc<Self> {
        Arc::new(Self {
            names,
            catalog: Catalog::default(),
            began: Instant::now(),
            seed,
            drawn: AtomicU64::new(0),
            changes: Mutex::default(),
            nesting: OnceLock::new(),
            sequences: Mutex::default(),
            locks: locks.map(Arc::downgrade).unwrap_or_default(),
        })
    }

    /// The environment for a statement within this one. A replay gives it the same random numbers.
    pub(super) fn nested(&self, names: Names) -> Arc<Self> {
        let nested = Self::new(names, self.seed.clone(), self.locks().as_ref());
        nested.drawn.store(self.random(), Ordering::Relaxed);
        nested
    }

    pub(super) fn locks(&self) -> Option<Arc<RequestLocks>> {
        self.locks.upgrade()
    }

    pub(super) fn system_rows(&self, table: &Table) -> Result<Vec<Row>> {
        require_worker()?;
        if table.schema == SYSTEM_NAMESPACE {
            system::rows(&self.names, &table.name)
        } else if table.name == "pg_locks" {
            system::locks::rows(&self.names, table)
        } else {
            self.catalog.rows(self, table)
        }
    }

    pub(super) fn report_changes(&self, response: &mut Response) {
        let mut changes = self.changes.lock();
        response.setting_changes.append(&mut changes.setting_changes);
        response.notices.extend(changes.take_notices());
        drop(changes);
        response.sequence_values = std::mem::take(&mut self.sequences.lock().values);
    }

    /// The locks of the request, if the session has expected the statement to need the leader.
    pub(super) fn leader_locks(&self, purpose: &str) -> Result<Arc<RequestLocks>> {
        if self.names.caller.restricted_limits().is_some() {
            return Err(denied_to_restricted(purpose));
        }
        let locks = self.locks.upgrade().filter(|_| self.sequences.lock().effects.calls_leader);
        locks.ok_or_else(|| Error::unsupported(format!("using {purpose} in a view or a definition")))
    }

    /// Drops the notice if the statement has no memory for it.
    pub(super) fn add_notice(&self, notice: Notice) {
        let Changes { notices, notice_memory, .. } = &mut *self.changes.lock();
        let memory = notice_memory.get_or_insert_with(|| self.names.caller.hold_rows());
        if !notices.is_full() && memory.grow(notice.size_bytes()).is_ok() {
            notices.add(notice);
        }
    }

    /// The memory of a copy of its settings and their changes.
    pub(super) fn settings_bytes(&self) -> usize {
        let changes = self.changes.lock();
        let settings = changes.settings.as_ref().unwrap_or(&self.names.facts.settings);
        settings.size_bytes() + changes.setting_changes_bytes()
    }

    /// The calls of `pg_notify`.
    pub(super) fn take_notifications(&self) -> Vec<Arc<Notification>> {
        std::mem::take(&mut self.changes.lock().notifications)
    }

    pub(super) fn notify(&self, channel: &Value, payload: &Value) -> Result<Value> {
        // The author of a function has chosen its notifications, so they need no rights of its caller.
        if self.names.is_nested {
            self.check_nested_write("NOTIFY")?;
        } else {
            self.leader_locks("notifications")?;
        }
        let [channel, payload] = [channel, payload].map(|value| value.as_text().unwrap_or_default());
        let notification = Notification::checked(self.names.facts.process_id, channel, payload)?;
        self.sequences.lock().count_memory(notification.size_bytes())?;
        self.changes.lock().notifications.push(notification);
        Ok(Value::text(""))
    }

    /// Calls an output function, such as `regclassout`.
    pub(super) fn object_name(&self, function: &str, oid: i64) -> Result<ObjectName> {
        Ok(ObjectName {
            function: function.to_owned(),
            oid,
            name: self.system_function(function, &[Value::Int(oid)])?,
        })
    }

    pub(super) fn current_settings(&self) -> Settings {
        self.changes.lock().settings.clone().unwrap_or_else(|| self.names.facts.settings.clone())
    }

    fn stored(&self, table: &Table) -> Option<&Arc<StoredTable>> {
        self.names.state.table_by_id(TableId(table.id))
    }

    fn sees(&self, database: &Database) -> bool {
        database.name.as_str() == &*self.names.facts.database
            || ![AUTH_DATABASE, FILES_DATABASE].contains(&database.name.as_str())
                && !is_temporary_database(&database.name)
                && self.names.lists(database.id)
    }

    fn sees_all_users(&self) -> bool {
        self.names
            .state
            .check_access(
                self.names.caller.principal(),
                Permission::Read,
                Scope::Database(SYSTEM_DATABASE_ID),
            )
            .is_ok()
    }
}

impl Environment for StatementEnvironment {
    fn time_zone(&self) -> &TimeZone {
        self.names.facts.settings.time_zone()
    }

    fn writes_iso_intervals(&self) -> bool {
        self.names.facts.settings.writes_iso_intervals()
    }

    fn transaction_time(&self) -> i64 {
        self.names.facts.transaction_time_us
    }

    fn statement_time(&self) -> i64 {
        self.names.facts.statement_time_us
    }

    fn random(&self) -> u64 {
        self.seed.hash_one(self.drawn.fetch_add(1, Ordering::Relaxed))
    }

    fn check_cancelled(&self) -> Result<()> {
        if self.began.elapsed() > INLINE_TIME_MAX {
            require_worker()?;
        }
        if self.names.caller.cancel().is_cancelled() { Err(cancelled()) } else { Ok(()) }
    }

    fn system_function(&self, name: &str, arguments: &[Value]) -> Result<Value> {
        self.check_system_call(name)?;

        let column = |oid: &i64| self.catalog.sequence(self, *oid as u32);
        let number = match (name, arguments) {
            ("nextval" | "setval", [Value::Int(oid), rest @ ..]) => {
                self.sequences.lock().change(&self.names, column(oid)?, rest)
            }
            ("currval", [Value::Int(oid)]) => self.sequences.lock().current(&self.names, Some(column(oid)?)),
            ("pg_sequence_last_value" | "pg_sequence_next_value", [Value::Int(oid)]) => {
                let (table, position) = column(oid)?;
                let number = self.sequences.lock().inspect(
                    &self.names,
                    &table,
                    &table.columns[position].name,
                    name == "pg_sequence_last_value",
                )?;
                return Ok(number.map_or(Value::Null, Value::Int));
            }
            ("lastval", []) => self.sequences.lock().current(&self.names, None),
            ("current_user", []) if let Some(user) = &self.names.facts.acting_user => {
                return Ok(Value::text(user));
            }
            ("session_user", []) if let Some(nesting) = self.nesting.get() => {
                return Ok(Value::text(&nesting.session_user));
            }
            ("current_user_id", []) => {
                return Ok(self
                    .names
                    .caller
                    .principal()
                    .uid()
                    .map_or(Value::Null, |uid| Value::text(uid.as_str())));
            }
            ("auth", []) => {
                let auth = json_from_datum(&self.names.caller.principal().auth());
                return Ok(auth.map_or(Value::Null, Value::Jsonb));
            }
            ("pg_notify", [channel, payload]) => return self.notify(channel, payload),
            ("pg_blocking_pids", [Value::Int(process_id)]) => {
                return system::locks::blocking(&self.names, *process_id);
            }
            _ if let Some(function) = AdvisoryFunction::parse(name) => return function.call(self, arguments),
            (_, []) if let Some(kind) = IdKind::parse(name) => return new_id(kind),
            _ => return self.catalog.call(self, name, arguments),
        };
        number.map(Value::Int)
    }

    fn call_routine(&self, call: RoutineCall<'_>) -> Result<Vec<Value>> {
        self.call_stored(call)
    }
}

fn new_id(kind: IdKind) -> Result<Value> {
    let id = kind
        .generate()
        .map_err(|error| Error::new(SqlState::SYSTEM_ERROR, format!("{}() failed: {error}", kind.name())))?;
    Ok(id
        .parse()
        .ok()
        .filter(|_| kind == IdKind::Snowflake)
        .map_or_else(|| Value::text(id.as_str()), Value::Int))
}

impl Source for StatementEnvironment {
    fn user(&self) -> String {
        self.names.caller.principal().user().to_string()
    }

    fn database(&self) -> String {
        self.names.facts.database.to_string()
    }

    fn search_path(&self) -> Vec<String> {
        self.names.search_path().map(str::to_owned).collect()
    }

    fn temporary_schema(&self) -> Option<&str> {
        self.names.facts.temporary_schema.as_deref()
    }

    fn databases(&self) -> Vec<String> {
        let is_database = |database: &&Arc<Database>| !matches!(database.kind, DatabaseKind::Schema { .. });
        let visible =
            self.names.state.databases().filter(|database| is_database(database) && self.sees(database));
        visible.map(|database| database.name.to_string()).collect()
    }

    fn schemas(&self) -> Vec<(String, String)> {
        let Names { state, facts, .. } = &self.names;
        let mut schemas = schemas_of(state, &facts.database);
        for named in self.names.search_path().filter_map(|name| state.database(name).ok()) {
            if named.name.as_str() != &*facts.database
                && schemas.iter().all(|(_, listed)| listed.id != named.id)
            {
                schemas.push((&named.name, named));
            }
        }
        schemas.retain(|(_, database)| self.sees(database));
        schemas.into_iter().map(|(name, database)| (name.to_owned(), database.name.to_string())).collect()
    }

    fn cursors(&self) -> Vec<(String, bool)> {
        let text = self.setting(CURSORS_SETTING).unwrap_or_default();
        let cursors = text.lines().filter_map(|line| line.split_once(' '));
        cursors.map(|(is_held, name)| (name.to_owned(), is_held == "true")).collect()
    }

    fn tables(&self, infers_columns: bool) -> Result<Vec<Arc<Table>>> {
        require_worker()?;
        let state = &self.names.state;
        let mut tables = Vec::new();
        let others = self.schemas().into_iter().map(|(_, database)| database);
        let schemas = others.chain([self.database()]).chain(self.temporary_schema().map(str::to_owned));
        let is_open_type = |table: &StoredTable| {
            self.names.caller.restricted_limits().is_none()
                && self.names.lists(table.database)
                && (enumeration(table).is_some() || holds_functions(table))
        };
        let sampling =
            if self.names.facts.settings.is_pg_dump() { Sampling::EXACT } else { Sampling::QUERIES };
        for database in schemas.filter_map(|name| state.database(&name).ok()) {
            for stored in state
                .tables_of(database.id)
                .filter(|table| self.names.is_visible(table) || is_open_type(table))
            {
                let described = infers_columns.then(|| self.names.describe(stored, sampling).ok()).flatten();
                self.check_cancelled()?;
                // A table that cannot be read now must not hide the others.
                tables.push(described.unwrap_or_else(|| self.names.descriptions.declared(state, stored)));
            }
        }
        Ok(tables)
    }

    fn roles(&self) -> Vec<Role> {
        let role = |name: &str| Role {
            name: name.to_owned(),
            is_superuser: self.names.state.role(name) == Some(photondb_catalog::Role::System),
        };
        if !self.sees_all_users() {
            return vec![role(&self.user())];
        }
        self.names
            .state
            .users()
            .filter(|user| user.deleted_at_ms.is_none())
            .map(|user| role(&user.name))
            .collect()
    }

    fn is_permitted(&self, user: &str, permission: catalogs::Permission, scope: catalogs::Scope<'_>) -> bool {
        let Names { state, caller, .. } = &self.names;
        let is_own = user == caller.principal().user().as_str();
        let permission = match permission {
            catalogs::Permission::Read => Permission::Read,
            catalogs::Permission::Write => Permission::Write,
            catalogs::Permission::Delete => Permission::Delete,
            catalogs::Permission::Truncate => Permission::Truncate,
            catalogs::Permission::Config => Permission::Config,
            catalogs::Permission::Create => Permission::Create,
            catalogs::Permission::Owner => Permission::Owner,
        };
        let scope = match scope {
            catalogs::Scope::Global => Some(Scope::Global),
            catalogs::Scope::Database(name) => {
                state.database(name).ok().map(|database| Scope::Database(database.id))
            }
            catalogs::Scope::Table(table) => match self.stored(table) {
                None => return permission == Permission::Read,
                Some(stored) if is_own => return self.names.may(permission, stored),
                Some(stored) => Some(Scope::Table(stored.database, stored.id)),
            },
        };
        scope.is_some_and(|scope| match is_own {
            true => state.check_access(caller.principal(), permission, scope).is_ok(),
            false => self.sees_all_users() && state.allows(user, permission, scope),
        })
    }

    fn has_usage(&self, user: &str, database: &str) -> bool {
        let state = &self.names.state;
        let (Some(user), Ok(database)) = (state.user(user), state.database(database)) else { return true };
        user.role == Some(photondb_catalog::Role::System)
            || !user.grants.lacks_usage(Scope::Database(database.id))
    }

    fn owners(&self) -> catalogs::Owners {
        let state = &self.names.state;
        let mut owners = catalogs::Owners::default();
        for role in self.roles() {
            let Some(user) = state.user(&role.name) else { continue };
            for ((_, table), _) in
                user.grants.tables.iter().filter(|(_, granted)| granted.owner == Some(true))
            {
                owners.tables.insert(table.0, role.name.clone());
            }
            let owned = user.grants.databases.iter().filter(|(_, granted)| granted.owner == Some(true));
            for database in owned.filter_map(|(id, _)| state.database_by_id(*id)) {
                owners.databases.insert(database.name.to_string(), role.name.clone());
            }
        }
        owners
    }

    fn has_row_rules(&self, table: &Table) -> bool {
        // It would write `ENABLE ROW LEVEL SECURITY` without policies. A copy without rules is closed to restricted users.
        !self.names.facts.settings.is_pg_dump()
            && self.stored(table).is_some_and(|stored| stored.rules.is_some())
    }

    fn estimated_rows(&self, table: &Table) -> Option<u64> {
        let stored = self.stored(table).filter(|stored| {
            self.names.caller.restricted_limits().is_none() && self.names.may(Permission::Read, stored)
        })?;
        Some(self.names.caller.shards().statistics(stored.id).ok()?.rows)
    }

    fn estimated_bytes(&self, table: &Table) -> Option<u64> {
        // It needs the same permissions.
        self.estimated_rows(table)?;
        Some(self.names.caller.shards().sizes(TableId(table.id)).ok()?.document_bytes)
    }

    fn last_value(&self, table: &Table, sequence: &str) -> Option<i64> {
        let column = table
            .columns
            .iter()
            .find(|column| column.sequence.as_ref().is_some_and(|own| own.name == sequence))?;
        self.sequences.lock().inspect(&self.names, table, &column.name, true).ok()?
    }

    fn settings(&self) -> Vec<Setting> {
        self.current_settings()
            .all()
            .into_iter()
            .map(|(name, value, description)| Setting { name, value, description })
            .collect()
    }

    fn setting(&self, name: &str) -> Result<String> {
        self.current_settings().show(name).map(|(_, value)| value)
    }

    fn set(&self, name: &str, value: Option<&str>, is_local: bool) -> Result<String> {
        let mut settings = self.current_settings();
        settings.set(name, value)?;
        let (name, shown) = settings.show(name)?;
        let mut changes = self.changes.lock();
        if changes.setting_changes_bytes() > SETTING_CHANGES_BYTES_MAX {
            return Err(too_many("MiB of changed settings in a statement", SETTING_CHANGES_BYTES_MAX >> 20));
        }
        changes.settings = Some(settings);
        changes.setting_changes.retain(|earlier| earlier.name != name || earlier.is_local != is_local);
        changes.setting_changes.push(SettingChange { name, value: value.map(str::to_owned), is_local });
        Ok(shown)
    }

    fn process_id(&self) -> i32 {
        self.names.facts.process_id
    }

    fn trigger_depth(&self) -> i32 {
        self.nesting.get().map_or(0, Nesting::trigger_depth)
    }
}
