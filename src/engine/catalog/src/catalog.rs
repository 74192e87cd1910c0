//! The catalog: loads the metadata, provides its current state, and executes commands one by one.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::{Mutex, MutexGuard, RwLock};
use photondb_base::progress::{self, Subject, Tracker, WorkKind};
use photondb_base::{IndexId, LogPosition, Random, TableId, TreeId};
use photondb_datum::Text;
use photondb_scram::{ITERATIONS_DEFAULT, SALT_BYTES, ScramCredentials};
use photondb_storage::{Batch, Engine, Entries, Purpose, Seen};
use photondb_table::{
    IndexObserver, ShardMap, TableError, TableLayout, TableLayouts, Tables, WritePause, delete_sequences,
};

use crate::branch::Pending;
use crate::chunked_map::ChunkedMap;
use crate::codec::{self, METADATA_TREE};
use crate::command::{Command, Edit};
use crate::databases::FIRST_DATABASE;
use crate::declarations;
use crate::directory_record;
use crate::error::CatalogError;
use crate::load;
use crate::model::{CacheSetting, Database, Server, ServerId, Table};
use crate::names::{NameKind, check_name};
use crate::partitions;
use crate::placement::DEFAULT_TAG;
use crate::principal::Principal;
use crate::rollup_targets;
use crate::state::{ClusterMember, State};
use crate::table_directory::DIRECTORY_TABLES_MIN;
use crate::users::{self, ADMIN, Password};
use crate::views;

/// Lower tree numbers are reserved.
pub(crate) const FIRST_TREE: u64 = 16;
const _: () = assert!(METADATA_TREE.0 < FIRST_TREE);
/// Interval at which a statement that waits for an earlier command checks whether it was cancelled.
const CANCEL_CHECK_PERIOD: Duration = Duration::from_millis(250);

/// Initial settings of a new data directory. Ignored for an existing one, unless stated otherwise.
#[derive(Clone, Debug, Default)]
pub struct CatalogOptions {
    /// Name of the server. Also renames an existing server. A random name is used if this is
    /// missing.
    pub server_name: Option<Text>,
    /// Tags of the server in addition to `default`.
    pub server_tags: Vec<Text>,
    /// Size of the page cache in bytes, which holds until the server stops.
    pub cache_bytes: Option<u64>,
    /// The password of `admin`. Empty if this is missing.
    pub initial_password: Option<String>,
    /// The settings with which this server has joined a cluster, which replace those above.
    pub member: Option<Server>,
}

/// The result of a command, with the log position that must be durable before it is acknowledged.
#[derive(Clone, Debug)]
#[must_use]
pub struct Applied<T> {
    /// The result.
    pub outcome: T,
    /// The log position.
    pub position: LogPosition,
}

/// Receives every new state, in order. The next command waits meanwhile, so this must be quick, and
/// must not execute commands.
pub trait StateObserver: Send + Sync {
    /// Receives the states before and after a command. `author` is `None` for commands of the server itself.
    fn changed(&self, old: &Arc<State>, new: &Arc<State>, author: Option<&Principal>);

    /// Receives the states before and after the commands of another server.
    fn reloaded(&self, _old: &Arc<State>, _new: &Arc<State>) {}
}

/// The metadata of a server.
pub struct Catalog {
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) tables: Arc<dyn Tables>,
    pub(crate) random: Arc<dyn Random>,
    state: ArcSwap<State>,
    /// See [`Catalog::set_members`]. Locked while the state is replaced.
    members: Mutex<Option<Arc<[ClusterMember]>>>,
    /// That of the current state.
    admin_password_version: AtomicU64,
    /// See [`Catalog::declarations_stamp`].
    declarations_stamp: AtomicU64,
    is_new: bool,
    /// The settings with which this server has joined a cluster.
    member: Option<Server>,
    /// Held while a command is executed.
    commands: Mutex<Commands>,
    observers: RwLock<Vec<Arc<dyn StateObserver>>>,
    pub(crate) locked_tables: declarations::LockedTables,
    /// Set if this is the catalog of a branch, which stores nothing.
    pub(crate) pending: Option<Arc<Pending>>,
}

/// Executes the commands that users can request, and reports their author to the observers.
#[derive(Clone, Copy)]
pub struct CatalogEditor<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) author: Option<&'a Principal>,
}

impl CatalogEditor<'_> {
    /// The state that a command would lead to, or its error. Nothing is stored.
    pub fn preview(&self, command: Command) -> Result<State, CatalogError> {
        Ok(self.catalog.apply(&self.catalog.state(), command, self.author)?.state)
    }

    pub(crate) fn execute(&self, command: Command) -> Result<Done, CatalogError> {
        self.catalog.execute(command, self.author)
    }
}

/// Data that only the current command may access.
struct Commands {
    /// The version of the state for which the table directory was stored.
    listed_version: Option<u64>,
}

impl Catalog {
    /// Loads the metadata, or creates that of a new data directory with a database `test`. Tables
    /// are opened when they are first used. Those with unfinished indexes or expiring documents are
    /// opened immediately.
    pub fn open(
        engine: Arc<dyn Engine>,
        tables: Arc<dyn Tables>,
        random: Arc<dyn Random>,
        options: CatalogOptions,
    ) -> Result<Arc<Self>, CatalogError> {
        let loaded = load::load_listed(&engine)?;
        let is_new = loaded.is_none();
        let (state, is_listed) = match loaded {
            Some(loaded) => loaded,
            None => (create(engine.as_ref(), random.as_ref(), &options)?, false),
        };
        let listed_version = is_listed.then_some(state.version);
        let state = as_server(state, &options);
        let catalog = Arc::new(Self {
            engine,
            tables,
            random,
            admin_password_version: state.password_version(ADMIN).into(),
            declarations_stamp: new_stamp(&state).into(),
            state: ArcSwap::from_pointee(state),
            members: Mutex::default(),
            is_new,
            member: options.member,
            commands: Mutex::new(Commands { listed_version }),
            observers: RwLock::new(Vec::new()),
            locked_tables: declarations::LockedTables::default(),
            pending: None,
        });
        let weak = Arc::downgrade(&catalog);
        catalog.tables.observe_indexes(Arc::new(ReadyRecorder(weak.clone())));
        catalog.tables.find_rollup_targets(Arc::new(rollup_targets::Targets(weak.clone())));
        if let Some(name) = options.server_name
            && catalog.state().server().name != name
        {
            let renamed = catalog.edit().rename_server(&name)?;
            catalog.engine.wait_durable(renamed.position)?;
        }
        let state = catalog.state();
        for entry in state.tables.unsettled() {
            if let Some(table) = entry.try_table()? {
                catalog.tables.follow(vec![(table.id, Some(table.layout()))], WritePause::default())?;
            }
        }
        catalog.tables.open_when_used(Arc::new(StoredLayouts(weak)));
        Ok(catalog)
    }

    /// The catalog of a branch, which begins with the current state of this one.
    pub(crate) fn with_pending(&self, tables: Arc<dyn Tables>, pending: Arc<Pending>) -> Arc<Self> {
        let state = pending.base();
        let catalog = Arc::new(Self {
            engine: Arc::clone(&self.engine),
            tables,
            random: Arc::clone(&self.random),
            admin_password_version: state.password_version(ADMIN).into(),
            declarations_stamp: new_stamp(&state).into(),
            state: ArcSwap::new(state),
            members: Mutex::default(),
            is_new: false,
            member: None,
            commands: Mutex::new(Commands { listed_version: None }),
            observers: RwLock::default(),
            locked_tables: declarations::LockedTables::default(),
            pending: Some(pending),
        });
        catalog.tables.observe_indexes(Arc::new(ReadyRecorder(Arc::downgrade(&catalog))));
        catalog
    }

    /// Whether the data directory was new.
    pub fn is_new(&self) -> bool {
        self.is_new
    }

    /// The metadata as of now.
    pub fn state(&self) -> Arc<State> {
        self.state.load_full()
    }

    /// Notes that a result describes the metadata, so that it is [held back](Seen) until that is durable.
    pub fn note_described(&self) -> Result<(), CatalogError> {
        Ok(Seen::note(&self.engine, self.engine.applied(), Entries::Tree(METADATA_TREE))?)
    }

    pub(crate) fn publish(&self, state: &Arc<State>) {
        self.admin_password_version.store(state.password_version(ADMIN), Ordering::Release);
        match &*self.members.lock() {
            // They have changed while the command ran.
            Some(members) if *members != state.members => {
                self.state.store(Arc::new(State { members: Arc::clone(members), ..State::clone(state) }));
            }
            _ => self.state.store(Arc::clone(state)),
        }
        self.declarations_stamp.store(new_stamp(state), Ordering::Release);
    }

    /// 0 if no table has ever had declarations. Otherwise, it differs for each state of each catalog. A state that is loaded
    /// afterwards is at least as new.
    #[inline]
    pub fn declarations_stamp(&self) -> u64 {
        self.declarations_stamp.load(Ordering::Acquire)
    }

    /// Whether a principal is `admin`, and its password has not been replaced. Cheaper than loading the metadata.
    #[inline]
    pub fn is_current_admin(&self, principal: &Principal) -> bool {
        let current = self.admin_password_version.load(Ordering::Acquire);
        principal.is_admin() && principal.password().is_none_or(|known| known.version() == current)
    }

    /// An editor for changes that a principal has requested. The caller has checked its permissions.
    pub fn edit_as<'a>(&'a self, author: &'a Principal) -> CatalogEditor<'a> {
        CatalogEditor { catalog: self, author: Some(author) }
    }

    /// An editor for changes that the server makes on its own.
    pub fn edit(&self) -> CatalogEditor<'_> {
        CatalogEditor { catalog: self, author: None }
    }

    /// Where the definitions, commits and moves of this server are listed.
    pub fn tracker(&self) -> &Arc<Tracker> {
        self.tables.tracker()
    }

    /// Sets the servers of the cluster. It does not wait for a command, so that the system tables can report one that is stuck.
    pub fn set_members(&self, members: Vec<ClusterMember>) {
        let mut known = self.members.lock();
        let state = self.state.load_full();
        if *state.members != *members {
            let members = Arc::clone(known.insert(members.into()));
            self.state.store(Arc::new(State { members, ..State::clone(&state) }));
        }
    }

    /// Loads the metadata again if another server has changed it. Returns the new state.
    pub fn reload(&self) -> Result<Option<Arc<State>>, CatalogError> {
        let _commands = self.commands.lock();
        let (old, snapshot) = (self.state(), self.engine.snapshot());
        if load::header(snapshot.as_ref())?.is_some_and(|stored| stored.version == old.version) {
            return Ok(None);
        }
        let Some(new) = load::load(snapshot.as_ref())? else { return Ok(None) };
        let new = match &self.member {
            Some(member) => new.with_member(member),
            None => new,
        };
        let new = Arc::new(State { members: Arc::clone(&old.members), ..new });
        self.publish(&new);
        self.observers.read().iter().for_each(|observer| observer.reloaded(&old, &new));
        Ok(Some(new))
    }

    /// Adds an observer of new states.
    pub fn observe(&self, observer: Arc<dyn StateObserver>) {
        self.observers.write().push(observer);
    }

    /// Stores the table directory, with which the next start can load many tables quickly. Should
    /// be called after the last command. Has no visible effect.
    pub fn list_tables(&self) -> Result<(), CatalogError> {
        let mut commands = self.commands.lock();
        let state = self.state();
        if commands.listed_version == Some(state.version) {
            return Ok(());
        }
        let mut batch = Batch::new();
        let is_listed =
            state.table_count() >= DIRECTORY_TABLES_MIN && directory_record::put(&mut batch, &state);
        if is_listed || directory_record::delete(&mut batch, self.engine.snapshot().as_ref())? {
            self.engine.commit(batch)?;
        }
        commands.listed_version = is_listed.then_some(state.version);
        Ok(())
    }

    /// Applies a command to a copy of a state, and checks the result.
    pub(crate) fn apply(
        &self,
        old: &State,
        command: Command,
        author: Option<&Principal>,
    ) -> Result<Edit, CatalogError> {
        let mut edit = Edit { state: old.clone(), batch: Batch::new(), engine: Arc::clone(&self.engine) };
        let users = command.users();
        command.apply(&mut edit)?;
        author.map_or(Ok(()), |author| old.check_author(&edit.state, author, &users))?;
        declarations::follow_types(old, &mut edit)?;
        declarations::link(old, &mut edit);
        crate::files::follow(old, &mut edit)?;
        crate::derived::keep_closed(old, &mut edit);
        declarations::check(old, &edit.state)?;
        declarations::function_users::check(old, &edit.state)?;
        crate::graphql::check(old, &edit.state)?;
        views::check(old, &edit.state)?;
        crate::dependencies::check(old, &edit.state)?;
        crate::timers::check(old, &edit.state, author)?;
        // By itself, the server only removes what it has left unfinished.
        if author.is_some() {
            crate::dependencies::rules::check(old, &edit.state, self.tables.stored_functions())?;
        }
        partitions::check(old, &mut edit)?;
        crate::sync::check(old, &edit.state)?;
        Ok(edit)
    }

    /// Executes a command: stores the changed metadata, and then makes the tables follow it. If the
    /// metadata cannot be stored, nothing changes.
    fn execute(&self, command: Command, author: Option<&Principal>) -> Result<Done, CatalogError> {
        if let Some(pending) = &self.pending {
            return pending.execute(self, command, author).map(|(old, new)| Done { old, new });
        }
        let change = |old: &State| Ok(partitions::adopt_sets(old, self.apply(old, command, author)?));
        let done = self.store(author, false, change, |mut batch| {
            batch.expect_sync_before_all_reads();
            Ok(self.engine.commit(batch)?)
        })?;
        self.wait_for_homes(&done.old, &done.new);
        Ok(done)
    }

    /// Waits for the end of earlier commands. Those without an author also clean up after a cancelled statement, so they never give up.
    fn wait_for_turn(&self, author: Option<&Principal>) -> Result<MutexGuard<'_, Commands>, TableError> {
        if let Some(commands) = self.commands.try_lock() {
            return Ok(commands);
        }

        let _waiting = progress::waiting_for("an earlier definition");
        loop {
            if let Some(commands) = self.commands.try_lock_for(CANCEL_CHECK_PERIOD) {
                progress::advance();
                return Ok(commands);
            }
            if author.is_some() {
                TableError::check_cancelled()?;
            }
        }
    }

    /// Stores the result of `change` by means of `append`. If the batch gets rows as well, the writes of all changed
    /// tables pause meanwhile.
    pub(crate) fn store(
        &self,
        author: Option<&Principal>,
        has_rows: bool,
        change: impl FnOnce(&State) -> Result<Edit, CatalogError>,
        append: impl FnOnce(Batch) -> Result<LogPosition, CatalogError>,
    ) -> Result<Done, CatalogError> {
        let _work = self.tracker().begin(WorkKind::Definition, Subject::Server).enter();
        let _one_by_one = self.wait_for_turn(author)?;
        let old = self.state();
        let Edit { mut state, mut batch, .. } = change(&old)?;
        state.version = old.version.max(state.version) + 1;
        self.engine.poison().enforce(crate::invariants::check_change(&old, &state))?;
        codec::put_header(&mut batch, &state);
        let changed = old.changed_tables(&state);
        for dropped in changed.iter().filter_map(|(old, new)| old.filter(|_| new.is_none())) {
            if state.format_version >= codec::FORMAT_VERSION_SHARD_MAPS {
                ShardMap::delete(&mut batch, dropped.tree);
            }
            if state.format_version >= codec::FORMAT_VERSION_DECLARATIONS {
                delete_sequences(&mut batch, dropped.tree);
            }
        }
        let frees = changed.iter().any(|(old, new)| loses_trees(*old, *new));
        let losing = changed.iter().filter(|(old, new)| has_rows || loses_trees(*old, *new));
        let losing: Vec<TableId> = losing.filter_map(|(old, _)| Some(old.as_ref()?.id)).collect();
        let layouts: Vec<(TableId, Option<TableLayout>)> = changed
            .into_iter()
            .filter_map(|(old, new)| Some((old.or(new)?.id, new.map(|table| table.layout()))))
            .chain(old.tables_to_reindex(&state).map(|table| (table.id, Some(table.layout()))))
            .collect();
        batch.set_purpose(if frees { Purpose::Freeing } else { Purpose::Maintaining });
        // A write that runs now must not store anything in a tree after it was dropped.
        let pause = self.tables.pause_writes(&losing);
        state.position = append(batch)?;
        let new = Arc::new(state);
        // The stored state is valid, even if serving the tables fails.
        let followed = self.tables.follow(layouts, pause);
        self.publish(&new);
        if let Some(password) = author.and_then(Principal::password) {
            password.follow(&old, &new);
        }
        for observer in self.observers.read().iter() {
            observer.changed(&old, &new, author);
        }
        followed?;
        Ok(Done { old, new })
    }
}

/// The states before and after a command.
pub(crate) struct Done {
    pub(crate) old: Arc<State>,
    pub(crate) new: Arc<State>,
}

impl Done {
    /// The result of the command, which `outcome` takes from both states.
    pub(crate) fn map<T>(self, outcome: impl FnOnce(&State, &State) -> T) -> Applied<T> {
        Applied { outcome: outcome(&self.old, &self.new), position: self.new.position }
    }

    /// Like [`Done::map`], if this can fail.
    pub(crate) fn try_map<T>(
        self,
        outcome: impl FnOnce(&State, &State) -> Result<T, CatalogError>,
    ) -> Result<Applied<T>, CatalogError> {
        Ok(Applied { outcome: outcome(&self.old, &self.new)?, position: self.new.position })
    }
}

fn new_stamp(state: &State) -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    if state.format_version < codec::FORMAT_VERSION_DECLARATIONS {
        0
    } else {
        NEXT.fetch_add(1, Ordering::Relaxed)
    }
}

/// Whether a command drops trees of a table.
fn loses_trees(old: Option<&Arc<Table>>, new: Option<&Arc<Table>>) -> bool {
    let kept: Vec<TreeId> = new.iter().flat_map(|table| table.trees()).collect();
    let is_moving = |table: &Arc<Table>| table.partitioning.moving.is_some();
    old.is_some_and(|table| table.trees().any(|tree| !kept.contains(&tree)))
        || old.is_some_and(is_moving) && !new.is_some_and(is_moving)
}

/// Stores which indexes are complete.
struct ReadyRecorder(Weak<Catalog>);

impl ReadyRecorder {
    /// Returns whether the log contains the record.
    fn record(&self, table: TableId, index: IndexId, ready: bool) -> bool {
        let Some(catalog) = self.0.upgrade() else { return false };
        // Not awaited: a crash that loses this record also loses all later writes.
        let done = catalog.edit().execute(Command::MarkIndex { table, index, ready });
        if let Err(error) = &done {
            tracing::warn!(%table, %index, ready, %error, "could not record the state of an index");
        }
        done.is_ok()
    }
}

impl IndexObserver for ReadyRecorder {
    fn index_ready(&self, table: TableId, index: IndexId) {
        // Without the record, the index can be used until a restart, which builds it again.
        self.record(table, index, true);
    }

    fn index_stale(&self, table: TableId, index: IndexId) -> bool {
        self.record(table, index, false)
    }
}

/// Provides the layouts of tables that are not open. Commands open a table before they change it,
/// so the current state still contains the right layout.
pub(crate) struct StoredLayouts(pub(crate) Weak<Catalog>);

impl TableLayouts for StoredLayouts {
    fn layout(&self, table: TableId) -> Option<TableLayout> {
        Some(self.0.upgrade()?.state().table_by_id(table)?.layout())
    }

    fn deleted_rows(&self, table: TableId) -> Option<photondb_table::DeletedRows> {
        self.0.upgrade()?.state().kept_rows(table)
    }

    fn file_records(&self) -> Option<TableId> {
        Some(self.0.upgrade()?.state().file_store()?.records.id)
    }
}

/// The loaded state with the settings that are not stored.
fn as_server(mut state: State, options: &CatalogOptions) -> State {
    if let Some(member) = &options.member {
        return state.with_member(member);
    }
    // They belong to the cluster from which the data was copied.
    (state.others, state.level) = (Arc::default(), 0);
    let server = Arc::make_mut(&mut state.server);
    server.cache = server.cache.after_start(CacheSetting::given(options.cache_bytes));
    state
}

/// Creates the metadata of a new data directory.
fn create(engine: &dyn Engine, random: &dyn Random, options: &CatalogOptions) -> Result<State, CatalogError> {
    let server = new_server(random, options)?;
    let password = options.initial_password.as_deref().unwrap_or_default();
    let admin = Arc::new(users::admin(new_credentials(random, password.into()), !password.is_empty()));
    let mut state = State {
        format_version: codec::FORMAT_VERSION_FIRST,
        version: 1,
        private_id: 0,
        server: Arc::new(server),
        others: Arc::default(),
        is_member: false,
        level: options.member.as_ref().map_or(0, |member| member.level),
        revision: crate::outdated::REVISION,
        work: None,
        cluster: crate::model::ClusterConfig::default(),
        sharding: None,
        databases: Default::default(),
        databases_by_id: Default::default(),
        tables: Default::default(),
        users: Arc::new(ChunkedMap::from_sorted(vec![(admin.name.clone(), admin.clone())])),
        linked_users: Arc::default(),
        plugins: Arc::default(),
        storages: crate::cold::built_in_storages(),
        next_tree: FIRST_TREE,
        position: LogPosition(0),
        members: Arc::default(),
    };
    let test = Arc::new(Database {
        id: photondb_base::DatabaseId(new_uuid(random)),
        name: Text::from(FIRST_DATABASE),
        kind: crate::model::DatabaseKind::Shared,
    });
    state.put_database(test.clone());
    let mut batch = Batch::new();
    codec::put_header(&mut batch, &state);
    codec::put_database(&mut batch, &test);
    codec::put_user(&mut batch, &admin);
    state.position = engine.commit(batch)?;
    engine.wait_durable(state.position)?;
    Ok(state)
}

/// The settings of a server with a new data directory.
fn new_server(random: &dyn Random, options: &CatalogOptions) -> Result<Server, CatalogError> {
    if let Some(member) = &options.member {
        return Ok(Server { started_ms: 0, ..member.clone() });
    }
    let name = match &options.server_name {
        Some(name) => name.clone(),
        None => Text::from(format!("photondb_{:08x}", random.next_u64() as u32)),
    };
    check_name(NameKind::Server, &name)?;
    let default = Text::from_static(DEFAULT_TAG);
    let tags: BTreeSet<Text> = options.server_tags.iter().cloned().chain([default]).collect();
    tags.iter().try_for_each(|tag| check_name(NameKind::ServerTag, tag))?;
    Ok(Server { id: ServerId(new_uuid(random)), name, tags: tags.into_iter().collect(), ..Server::default() })
}

/// A random UUID, version 4.
pub(crate) fn new_uuid(random: &dyn Random) -> u128 {
    const VERSION: u128 = 0xf << 76;
    const VARIANT: u128 = 0x3 << 62;
    (random.next_u128() & !VERSION & !VARIANT) | (0x4 << 76) | (0x2 << 62)
}

pub(crate) fn new_credentials(random: &dyn Random, password: Password<'_>) -> ScramCredentials {
    let mut salt = [0u8; SALT_BYTES];
    salt.copy_from_slice(&random.next_u128().to_le_bytes());
    // More iterations would not protect an empty password, but would slow down every login.
    let usual = if password.text.is_empty() { 1 } else { ITERATIONS_DEFAULT };
    let iterations = password.iterations.unwrap_or(usual).min(users::ITERATIONS_MAX);
    ScramCredentials::derive_with_saslprep(password.text, salt, iterations)
}
