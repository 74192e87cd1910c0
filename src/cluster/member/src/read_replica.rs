//! The database that runs the changefeeds and reads of a member's clients. It only applies the changes of the leader, so
//! they continue when another server is elected.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use photondb_catalog::{Server, changes_users, may_have_partitions};
use photondb_groups::Router;
use photondb_replica::BatchFollower;
use photondb_replica::{Replica, ReplicatedEngine};
use photondb_server::database::{DatabaseOptions, DatabaseOwner, DatabaseRole, OpenError, local_tables};
use photondb_server::{ClusterSubscribers, ProcessState};
use photondb_storage::{Batch, Engine, LogPosition, Operation, StorageError};
use photondb_table::LocalShards;
use photondb_table::Shards;
use tokio::sync::Notify;
use tokio::task::spawn_blocking;

use crate::METADATA;
use crate::metadata::Metadata;

/// No server leads in this term, so an engine for it cannot write.
const NO_TERM: u64 = 0;

/// A read-only database that follows the leader.
pub(crate) struct ReadReplica {
    pub(crate) database: DatabaseOwner,
    pub(crate) tables: Arc<LocalShards>,
    metadata: Metadata,
    /// Whether a client has used it. Until then, changed metadata is only loaded on demand.
    is_used: AtomicBool,
    /// Notified when the metadata has changed while the database is used.
    changed: Notify,
    /// Notified when changes have been applied.
    pub(crate) applied: Notify,
    /// The numbers of batches whose application has begun, and whose changes the feeds have received.
    begun: AtomicU64,
    delivered: AtomicU64,
}

impl ReadReplica {
    /// Opens the database. It must receive all changes from now on. Blocks.
    pub(crate) fn open(
        replica: Arc<Replica>,
        options: &DatabaseOptions,
        process: Arc<ProcessState>,
        settings: Server,
        router: Arc<Router>,
    ) -> Result<Arc<Self>, OpenError> {
        let engine =
            Arc::new(ReplicatedEngine::new(replica, NO_TERM).with_external_trees(Arc::clone(&router) as _));
        let role = DatabaseRole::ReadReplica(settings);
        let open_tables = |engine, evaluator, clock| {
            Arc::new(local_tables(engine, evaluator, clock).with_partitions(router).following())
        };
        let (database, tables) = DatabaseOwner::assemble(engine, options, process, role, open_tables)?;
        ClusterSubscribers::answer_for(&database);
        let opened = Arc::new(Self {
            database,
            tables,
            metadata: Metadata::default(),
            is_used: AtomicBool::new(false),
            changed: Notify::new(),
            applied: Notify::new(),
            begun: AtomicU64::new(0),
            delivered: AtomicU64::new(0),
        });
        let weak = Arc::downgrade(&opened);
        opened
            .tables
            .check_metadata(Arc::new(move || weak.upgrade().is_none_or(|replica| replica.load_metadata())));
        Ok(opened)
    }

    /// Keeps the tables and users current from now on, so that the feeds of dropped tables and removed users end.
    pub(crate) fn note_use(&self) {
        if !self.is_used.load(Ordering::Relaxed) {
            self.is_used.store(true, Ordering::Relaxed);
            self.changed.notify_one();
        }
    }

    /// Loads the metadata whenever it has changed. Never returns.
    pub(crate) async fn follow(self: Arc<Self>) {
        loop {
            self.changed.notified().await;
            self.refresh().await;
        }
    }

    /// Makes the database use the tables and users of the last changes that this server has applied.
    pub(crate) async fn refresh(self: &Arc<Self>) {
        if !self.metadata.is_known() {
            let replica = Arc::clone(self);
            // Panics are logged, and the next call tries again.
            drop(spawn_blocking(move || replica.load_metadata()).await);
        }
    }

    /// Loads the metadata if it has changed. Returns whether that was unnecessary, or has failed. Blocks.
    pub(crate) fn load_metadata(&self) -> bool {
        self.metadata.load(|| {
            let catalog = &self.database.catalog;
            let state = catalog.reload()?.unwrap_or_else(|| catalog.state());
            self.tables.refresh(|table| state.table_by_id(table).map(|table| table.layout()))?;
            // Only an open table notices that it has moved to the root, and refuses earlier snapshots.
            state.partitioned_tables().for_each(|table| drop(self.tables.change_log(table.id)));
            self.database.system_tables.wake_feeds();
            Ok(())
        })
    }

    /// Waits until the feeds have received the changes of the batch that is being applied, if there is one.
    pub(crate) async fn until_delivered(&self) {
        let begun = self.begun.load(Ordering::SeqCst);
        loop {
            let mut more = pin!(self.applied.notified());
            // A notification between the check and the wait must not be missed.
            more.as_mut().enable();
            if self.delivered.load(Ordering::SeqCst) >= begun {
                return;
            }
            more.await;
        }
    }
}

/// Whether a change of the metadata may give a table other groups. That drops its trees in the root.
fn may_switch_home(engine: &dyn Engine, batch: &Batch) -> bool {
    batch.operations().any(|operation| matches!(operation, Operation::DropTree { .. }))
        && may_have_partitions(engine.snapshot().as_ref())
}

impl BatchFollower for ReadReplica {
    fn apply(&self, engine: &dyn Engine, batch: Batch) -> Result<LogPosition, StorageError> {
        self.begun.fetch_add(1, Ordering::SeqCst);
        let changes_metadata = batch.changes(METADATA);
        let may_revoke = changes_metadata && changes_users(&batch);
        let may_switch =
            changes_metadata && self.is_used.load(Ordering::Relaxed) && may_switch_home(engine, &batch);
        let applied = match changes_metadata {
            true => self.metadata.change(|| self.tables.apply(engine, batch)),
            false => self.tables.apply(engine, batch),
        };
        let may_end_feeds = changes_metadata && self.database.executor.has_guarded_feeds();
        if may_end_feeds || (may_revoke && self.is_used.load(Ordering::Relaxed)) {
            // The sessions of a deleted user, and feeds that lose a right, must end before the next change reaches them.
            self.load_metadata();
        } else if may_switch {
            // Feeds can only follow a table if they see each of its moves.
            self.load_metadata();
        }
        self.delivered.fetch_add(1, Ordering::SeqCst);
        self.applied.notify_waiters();
        if !self.metadata.is_known() && self.is_used.load(Ordering::Relaxed) {
            self.changed.notify_one();
        }
        applied
    }
}
