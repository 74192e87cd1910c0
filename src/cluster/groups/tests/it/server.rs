//! One server with real groups, director and catalog. Its root is an engine in memory, so that a test decides what happens
//! between two steps, and which [`Mistake`] is made.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, OnceLock};
use std::thread::{self, ThreadId};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{GroupId, IndexId, LogPosition, LogPositions, SystemClock, SystemRandom, TableId};
use photondb_catalog::{
    Catalog, CatalogOptions, ClusterMember, DEFAULT_TAG, LEVEL, Replicas, ServerId, State, TableEdit,
    TableOptions,
};
use photondb_datum::{Datum, key};
use photondb_groups::{Environment, Groups, Lane, RootLeader, Router};
use photondb_replica::{BatchFollower, EntryId, FollowedEngine, Member, Members, Role, Status};
use photondb_storage::{
    Batch, DiskEngine, Engine, MemoryEngine, OpenOptions, RealDisk, Snapshot, StorageError, TreeId,
};
use photondb_table::{
    Conflict, Evaluator, ForwardedWrite, GroupSubscription, IndexFunction, IndexProgress, LocalShards,
    LocalShardsOptions, PartSummary, PartitionBy, PartitionView, PartitionedTable, Partitions, ReadOp,
    ReturnChanges, RootSnapshots, RowError, Shards, Skip, StoredRow, Subscriber, TableError, TableSizes,
    ViewKind, WriteHook, WriteKind, WriteOp, WritePause, byte_form,
};
use tempfile::TempDir;
use tokio::runtime::{Builder, Handle, Runtime};
use uuid::Uuid;

const OWN: ServerId = ServerId(1);
/// The tree of the root with the catalog.
const METADATA: TreeId = TreeId(0);
/// Where a group stores its prepared commits.
const PREPARED: TreeId = TreeId(14);
/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(120);

/// It has one thread, so a task that blocked would hold up all others.
pub static RUNTIME: LazyLock<Runtime> =
    LazyLock::new(|| Builder::new_multi_thread().worker_threads(1).enable_time().build().expect("a runtime"));

/// A broken rule, which a test must notice.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Mistake {
    /// A table switches to its new groups while the old ones accept writes.
    NoFence,
    /// A group lifts its fence without following the latest catalog.
    StaleSource,
    /// The root's leader does not name its term in its writes.
    UnnamedTerm,
    /// The next leader of a group does not know its prepared commit.
    ForgottenPrepared,
}

/// What outlives a restart.
pub struct Root {
    mistake: Option<Mistake>,
    pub engine: Arc<FollowedEngine>,
    pub term: AtomicU64,
    /// While it is set, the groups see this state instead of the newest one.
    pub lagging: Mutex<Option<Arc<State>>>,
    /// A batch that the root has committed, and that this server only gets when it catches up.
    pub undelivered: Mutex<Option<Batch>>,
    /// The background work that this thread starts is lost.
    pub loses_work_of: Mutex<Option<ThreadId>>,
    /// How often work has got a thread.
    pub started_work: AtomicUsize,
    running_work: AtomicUsize,
    switch: Arc<SwitchHook>,
}

/// Runs once, when a move has copied its last rows and is about to switch.
#[derive(Default)]
struct SwitchHook {
    is_frozen: AtomicBool,
    work: Mutex<Option<Box<dyn FnOnce() + Send>>>,
}

impl BatchFollower for SwitchHook {
    fn apply(&self, engine: &dyn Engine, batch: Batch) -> Result<LogPosition, StorageError> {
        if batch.changes(METADATA) && self.is_frozen.swap(false, Ordering::SeqCst) {
            let work = self.work.lock().take();
            if let Some(work) = work {
                work();
            }
        }
        engine.append(batch)
    }
}

struct TestEnvironment {
    root: Arc<Root>,
    leader: Arc<OnceLock<RootLeader>>,
}

impl Environment for TestEnvironment {
    fn send(&self, to: ServerId, _: Lane, _: Vec<u8>) {
        panic!("there is no server {to}");
    }

    fn spawn(&self, work: Box<dyn FnOnce() + Send>) {
        if *self.root.loses_work_of.lock() == Some(thread::current().id()) {
            return;
        }
        let root = Arc::clone(&self.root);
        root.started_work.fetch_add(1, Ordering::SeqCst);
        root.running_work.fetch_add(1, Ordering::SeqCst);
        thread::spawn(move || {
            work();
            root.running_work.fetch_sub(1, Ordering::SeqCst);
        });
    }

    fn runtime(&self) -> &Handle {
        RUNTIME.handle()
    }

    fn block(&self, work: &mut dyn FnMut()) {
        tokio::task::block_in_place(work);
    }

    fn open_engine(&self, directory: &Path) -> Result<Arc<dyn Engine>, StorageError> {
        let engine = DiskEngine::open(OpenOptions::new(Arc::new(RealDisk::open(directory, None)?)))?;
        if self.root.mistake == Some(Mistake::ForgottenPrepared) && directory.ends_with("data") {
            let mut batch = Batch::new();
            batch.drop_tree(PREPARED);
            engine.commit(batch)?;
        }
        Ok(Arc::new(engine))
    }

    fn disk_full(&self) -> Option<StorageError> {
        None
    }

    fn round_trip(&self, _: ServerId) -> Option<Duration> {
        None
    }

    fn stored_witness(&self) -> Vec<u8> {
        Vec::new()
    }

    fn store_witness(&self, _: &[u8]) {}

    fn timeout_factor(&self) -> f64 {
        1.0
    }

    fn root_status(&self) -> Status {
        let term = self.root.term.load(Ordering::SeqCst);
        let member = Member { id: Uuid::from_u128(OWN.0), name: "one".to_owned(), address: String::new() };
        Status {
            own: 1,
            role: Role::Leader { term },
            members: Members { by_number: [(1, (member, true))].into(), ..Members::default() },
            last: EntryId { term, index: 0 },
            ..Status::default()
        }
    }

    fn root_snapshot(&self) -> Arc<dyn Snapshot> {
        self.root.engine.snapshot()
    }

    fn root_tables(&self) -> Option<Arc<LocalShards>> {
        Some(Arc::clone(&self.leader.get()?.tables))
    }

    fn root_state(&self) -> Option<Arc<State>> {
        // In this order, a lag that begins meanwhile is noticed.
        let newest = self.leader.get()?.catalog.state();
        Some(self.root.lagging.lock().clone().unwrap_or(newest))
    }

    fn catalog_version(&self) -> u64 {
        self.root_state().map_or(0, |state| state.version())
    }

    fn catch_up(&self) -> bool {
        if let Some(batch) = self.root.undelivered.lock().take() {
            self.root.engine.commit(batch).expect("it is applied");
        }
        if self.root.mistake != Some(Mistake::StaleSource) {
            *self.root.lagging.lock() = None;
        }
        true
    }

    fn has_guarded_feeds(&self) -> bool {
        false
    }
}

/// The router of the root's leader, which tells the hook about fences.
struct LeaderRouter {
    inner: Router,
    root: Arc<Root>,
}

impl Partitions for LeaderRouter {
    fn fence(&self, table: &PartitionedTable) -> Result<WritePause, TableError> {
        self.root.switch.is_frozen.store(true, Ordering::SeqCst);
        if self.root.mistake == Some(Mistake::NoFence) {
            Ok(WritePause::default())
        } else {
            self.inner.fence(table)
        }
    }

    fn view(&self, root: Arc<dyn Snapshot>, kind: ViewKind) -> Arc<dyn PartitionView> {
        self.inner.view(root, kind)
    }

    fn moment(
        &self,
        tables: Option<&[TableId]>,
        kind: ViewKind,
        snapshots: RootSnapshots<'_>,
    ) -> Result<Option<Arc<dyn PartitionView>>, TableError> {
        self.inner.moment(tables, kind, snapshots)
    }

    fn logged(
        &self,
        tables: &[PartitionedTable],
        snapshots: RootSnapshots<'_>,
    ) -> Result<Arc<dyn PartitionView>, TableError> {
        self.inner.logged(tables, snapshots)
    }

    fn read_home(&self, root: &dyn Snapshot, table: TableId) -> Result<bool, TableError> {
        self.inner.read_home(root, table)
    }

    fn write(
        &self,
        table: &PartitionedTable,
        parts: Vec<(GroupId, Bytes)>,
    ) -> Vec<Result<PartSummary, TableError>> {
        self.inner.write(table, parts)
    }

    fn forward(&self, table: &PartitionedTable, group: GroupId, op: Bytes) -> ForwardedWrite {
        self.inner.forward(table, group, op)
    }

    fn subscribe(
        &self,
        table: &PartitionedTable,
        subscriber: Arc<dyn Subscriber>,
    ) -> Result<(Arc<dyn PartitionView>, Arc<dyn GroupSubscription>), TableError> {
        self.inner.subscribe(table, subscriber)
    }

    fn subscribe_from_arrival(
        &self,
        table: &PartitionedTable,
        subscriber: Arc<dyn Subscriber>,
    ) -> Arc<dyn GroupSubscription> {
        self.inner.subscribe_from_arrival(table, subscriber)
    }

    fn wait_for_arrival(&self, table: &PartitionedTable) -> Result<LogPositions, TableError> {
        self.inner.wait_for_arrival(table)
    }

    fn wait_for_delivery(&self, table: TableId, positions: &LogPositions) -> Result<(), TableError> {
        self.inner.wait_for_delivery(table, positions)
    }

    fn index_progress(&self, table: &PartitionedTable, index: IndexId) -> Result<IndexProgress, TableError> {
        self.inner.index_progress(table, index)
    }

    fn sizes(&self, table: &PartitionedTable) -> TableSizes {
        self.inner.sizes(table)
    }
}

struct NoFunctions;

impl Evaluator for NoFunctions {
    fn index_function(&self, _: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError> {
        Err(RowError::new("These tables have no indexes."))
    }

    fn write_hook(&self, _: &[u8]) -> Result<Arc<dyn WriteHook>, RowError> {
        Err(RowError::new("These tables have no write hooks."))
    }
}

pub struct Server {
    pub root: Arc<Root>,
    pub catalog: Arc<Catalog>,
    pub tables: Arc<LocalShards>,
    groups: Arc<Groups>,
    folder: Arc<TempDir>,
}

impl Server {
    pub fn start(mistake: Option<Mistake>) -> Self {
        let engine = Arc::new(FollowedEngine::new(Arc::new(MemoryEngine::new())));
        let switch = Arc::<SwitchHook>::default();
        engine.set_read_replica(Some(Arc::clone(&switch) as _));
        let root = Root {
            mistake,
            engine,
            term: AtomicU64::new(0),
            lagging: Mutex::default(),
            undelivered: Mutex::default(),
            loses_work_of: Mutex::default(),
            started_work: AtomicUsize::new(0),
            running_work: AtomicUsize::new(0),
            switch,
        };
        Self::open(Arc::new(root), Arc::new(tempfile::tempdir().expect("a temporary folder")))
    }

    /// Begins new terms of the root and of all groups, which only know what is stored.
    pub fn restart(self) -> Self {
        self.restart_after(|_| ())
    }

    /// The same after a change of the folder of the groups.
    pub fn restart_after(self, change: impl FnOnce(&Path)) -> Self {
        let root = Arc::clone(&self.root);
        let folder = Arc::clone(&self.folder);
        let groups_folder = self.groups_folder();
        drop(self);
        change(&groups_folder);
        Self::open(root, folder)
    }

    fn open(root: Arc<Root>, folder: Arc<TempDir>) -> Self {
        let term = root.term.fetch_add(1, Ordering::SeqCst) + 1;
        let leader = Arc::default();
        let environment = TestEnvironment { root: Arc::clone(&root), leader: Arc::clone(&leader) };
        let groups = Groups::start(OWN, folder.path().join("groups"), Box::new(environment));
        let named_term = (root.mistake != Some(Mistake::UnnamedTerm)).then_some(term);
        let router = LeaderRouter { inner: groups.router(named_term), root: Arc::clone(&root) };
        let engine: Arc<dyn Engine> = Arc::clone(&root.engine) as _;
        let clock = Arc::new(SystemClock::default());
        let tables = LocalShards::new(
            Arc::clone(&engine),
            Arc::new(NoFunctions),
            clock,
            LocalShardsOptions::default(),
        );
        let tables = Arc::new(tables.with_partitions(Arc::new(router)));
        let catalog = open_catalog(&engine, &tables);
        let database = RootLeader { catalog: Arc::clone(&catalog), engine, tables: Arc::clone(&tables) };
        groups.set_director(Some(leader.get_or_init(|| database).clone()));
        groups.wake();
        Self { root, catalog, tables, groups, folder }
    }

    /// The router of another server, which is not held back by the root's leader.
    pub fn router(&self) -> Router {
        self.groups.router(None)
    }

    pub fn groups_folder(&self) -> PathBuf {
        self.folder.path().join("groups")
    }

    pub fn create_table(&self, database: &str, name: &str, shards: usize) -> PartitionedTable {
        let options = TableOptions { shards, partition: Some(PartitionBy::Key), ..TableOptions::default() };
        let created = self.catalog.edit().create_table(database, name, options).expect("a table");
        let id = created.outcome.new.expect("it exists").id;
        self.wait_for_moves(id);
        partitioned(&self.catalog.state(), id)
    }

    /// Moves a table to new groups. `before_switch` gets the catalog as it is after the last rows were copied.
    pub fn move_table(
        &self,
        table: TableId,
        shards: usize,
        before_switch: impl FnOnce(Arc<State>) + Send + 'static,
    ) {
        let catalog = Arc::clone(&self.catalog);
        *self.root.switch.work.lock() = Some(Box::new(move || before_switch(catalog.state())));
        let shards = self.catalog.shards(None, shards, &Replicas::count(1)).expect("a placement");
        let edit = TableEdit { shards: Some(shards), ..TableEdit::default() };
        drop(self.catalog.edit().configure_table(table, edit).expect("it is accepted"));
        self.wait_for_moves(table);
        assert!(self.root.switch.work.lock().is_none(), "the table has not switched");
    }

    fn wait_for_moves(&self, table: TableId) {
        wait("the table arrives", || {
            let state = self.catalog.state();
            !state.is_moving(state.table_by_id(table).expect("it exists")) && self.groups.moves().is_empty()
        });
        wait("the background work ends", || self.root.running_work.load(Ordering::SeqCst) == 0);
    }

    /// As `unsafe_rollback` does. Returns whether a group has needed it.
    pub fn repair(&self, table: TableId) -> bool {
        let state = self.catalog.state();
        self.groups
            .repair(state.table_by_id(table).expect("it exists"), false, false)
            .expect("it is repaired")
    }

    pub fn count(&self, table: TableId) -> u64 {
        self.try_count(table).expect("the groups answer")
    }

    pub fn try_count(&self, table: TableId) -> Result<u64, TableError> {
        self.tables.count(&ReadOp::all(table))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.groups.shut_down();
        self.tables.shut_down();
    }
}

fn open_catalog(engine: &Arc<dyn Engine>, tables: &Arc<LocalShards>) -> Arc<Catalog> {
    let settings = photondb_catalog::Server {
        id: OWN,
        name: "one".into(),
        tags: [DEFAULT_TAG.into()].into_iter().collect(),
        started_ms: 1,
        level: LEVEL,
        ..Default::default()
    };
    let options = CatalogOptions { member: Some(settings.clone()), ..CatalogOptions::default() };
    let random = Arc::new(SystemRandom::default());
    let catalog =
        Catalog::open(Arc::clone(engine), Arc::clone(tables) as _, random, options).expect("a catalog");
    drop(catalog.register_server(settings).expect("it is registered"));
    catalog.set_members(vec![ClusterMember {
        id: OWN,
        name: "one".into(),
        is_leader: true,
        votes: true,
        is_nonvoting: false,
        is_ready: true,
        is_connected: true,
        is_full: false,
    }]);
    catalog
}

pub fn wait(what: &str, condition: impl Fn() -> bool) {
    let begun = Instant::now();
    while !condition() {
        assert!(begun.elapsed() < PATIENCE, "{what}");
        thread::sleep(Duration::from_millis(5));
    }
}

/// A table with the groups that it has in a state.
pub fn partitioned(state: &State, id: TableId) -> PartitionedTable {
    let layout =
        state.table_by_id(id).and_then(|table| table.partitioning.layout()).expect("it is partitioned");
    PartitionedTable { id, primary_key: "id".into(), layout }
}

pub fn row(id: i32) -> StoredRow {
    (key::encode_long_primary(&id.into()).expect("a key"), Some(Datum::object([("id", Datum::from(id))])))
}

pub fn insertion(table: TableId, id: i32) -> WriteOp {
    WriteOp {
        table,
        kind: WriteKind::Insert { documents: row(id).1.into_iter().collect(), conflict: Conflict::Error },
        durability: None,
        return_changes: ReturnChanges::No,
        skip: Skip::Nothing,
        now_seconds: 0.0,
        rules: None,
        revision: None,
        own_checks: None,
        load: None,
    }
}

/// Sends one row to its group, once. Returns whether it was stored, and false if the group has refused it.
pub fn insert(router: &Router, table: &PartitionedTable, id: i32) -> bool {
    let op = byte_form::encode(&insertion(table.id, id)).expect("it has a byte form");
    match router.write(table, vec![(table.layout.group_of(&row(id).0), op.into())]).swap_remove(0) {
        Ok(part) => part.summary.inserted == 1,
        Err(TableError::Moved) => false,
        Err(error) => panic!("the write has failed: {error}"),
    }
}
