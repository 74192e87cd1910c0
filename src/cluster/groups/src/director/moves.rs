//! Moves a table to other groups, or to the root, while it is in use.
//!
//! This founds the groups and copies the rows. `photondb_protocol::table_move` has the order of the steps.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{Cancel, TableId};
use photondb_catalog::{CatalogError, GroupSet, PartitionStep, ServerId, ShapeLock, ShardConfig, Table};
use photondb_datum::Datum;
use photondb_protocol::leader::Load;
use photondb_protocol::table_move::{self, Mover};
use photondb_storage::Batch;
use photondb_table::{
    Budget, Change, CloseReason, DatumRange, LocalShards, PartitionedTable, Partitions, ReadOp, Shards,
    Source, StoredRow, Subscriber, TableError, Tables, WritePause,
};

use crate::Result;
use crate::blocking;
use crate::calls::{Call, Target};
use crate::environment::RootLeader;
use crate::groups::Groups;
use crate::message::Request;

use super::{Destination, Director, is_at};
use crate::Router;

/// The rows that are copied together.
const BATCH: Budget = Budget { rows_max: 2048, bytes_max: 2 << 20 };
/// After so many batches, the changed rows are copied, and the scan continues in a newer state.
const BATCHES_PER_SCAN: usize = 16;
/// How long new groups may take until their replicas are ready.
const FOUNDING_TIMEOUT: Duration = Duration::from_secs(45);
/// Pause after the first failed attempt. It doubles up to the second time.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(16);
const POLL: Duration = Duration::from_millis(20);

pub(crate) struct RunningMove {
    pub(super) destination: Destination,
    pub(super) cancel: Cancel,
    pub(crate) begun: Instant,
    pub(crate) rows_copied: AtomicU64,
    /// Why the last attempt has failed.
    pub(crate) error: Mutex<Option<String>>,
}

pub(crate) fn failure(error: CatalogError) -> TableError {
    match error {
        CatalogError::Table(error) => error,
        other => TableError::unavailable(other.to_string()),
    }
}

fn wait_until(mut condition: impl FnMut() -> Result<bool>) -> Result<()> {
    while !condition()? {
        TableError::check_cancelled()?;
        sleep(POLL);
    }
    Ok(())
}

impl RunningMove {
    pub(super) fn start(
        groups: &Arc<Groups>,
        director: &Arc<Director>,
        table: TableId,
        destination: Destination,
    ) -> Arc<Self> {
        let running = Arc::new(Self {
            destination,
            cancel: Cancel::default(),
            begun: Instant::now(),
            rows_copied: AtomicU64::new(0),
            error: Mutex::default(),
        });
        let own = Arc::clone(&running);
        let director = Arc::clone(director);
        groups.spawn("table-move", move |groups| {
            // A panic is logged, and the director begins again.
            drop(catch_unwind(AssertUnwindSafe(|| {
                own.cancel.scope(|| own.run(groups, &director.root, table))
            })));
            director.moves.lock().remove(&table);
        });
        running
    }

    fn run(&self, groups: &Arc<Groups>, root: &RootLeader, table: TableId) {
        let mut pause = RETRY_PAUSE;
        while let Err(error) = self.attempt(groups, root, table) {
            drop(root.catalog.partition_step(PartitionStep::Cancel(table)));
            if self.cancel.is_cancelled() {
                return;
            }
            if self.error.lock().replace(error.to_string()) != Some(error.to_string()) {
                tracing::warn!(%table, %error, "a table cannot be moved; trying again");
            }
            let failed_at = Instant::now();
            drop(wait_until(|| Ok(failed_at.elapsed() > pause)));
            pause = RETRY_PAUSE_MAX.min(2 * pause);
        }
    }

    fn attempt(&self, groups: &Arc<Groups>, root: &RootLeader, id: TableId) -> Result<()> {
        TableError::check_cancelled()?;
        let state = root.catalog.state();
        let partitioning = &state.table_by_id(id).ok_or(TableError::NoTable(id))?.partitioning;
        if partitioning.moving.is_some() {
            // An earlier leader has begun it, and its notes are lost.
            return root.catalog.partition_step(PartitionStep::Cancel(id)).map(drop).map_err(failure);
        }
        if is_at(partitioning.home.as_ref(), &self.destination) {
            return Ok(());
        }
        let shards = self.destination.clone().map(|(_, shards)| shards).unwrap_or_default();
        if !shards.iter().all(|shard| has_majority(shard, |server| state.is_connected(server))) {
            return Err(TableError::unavailable("Too few of the servers for its partitions are connected."));
        }
        let shares_targets = self.error.lock().is_none();
        let (before, after) = root
            .catalog
            .partition_step(PartitionStep::Begin { table: id, shards, shares_targets })
            .map_err(failure)?;
        let table = after.table_by_id(id).ok_or(TableError::NoTable(id))?;
        groups.load_directory();
        match table.partitioning.target() {
            Some(target) => {
                prepare_groups(groups, root, target, !before.has_allocated(target.first))?;
                groups.keep_rows(root.engine.as_ref(), target.groups())?;
            }
            None => root.tables.reset_trees(id)?,
        }
        let source = groups.root_tables()?;
        let notes = Arc::new(Notes(Mutex::new(Some(BTreeSet::new()))));
        let mut subscription = source.subscribe(id, Arc::clone(&notes) as _)?;
        subscription.take_snapshot();
        self.rows_copied.store(0, Ordering::Relaxed);
        let mut copy = TableCopy {
            groups,
            root,
            source,
            table,
            notes,
            rest: DatumRange::all(),
            copied: &self.rows_copied,
            loads: 0,
            shape: None,
        };
        blocking::run(table_move::run(&mut copy))?;
        tracing::info!(table = %table.name, "a table has moved");
        Ok(())
    }
}

pub(crate) fn has_majority(shard: &ShardConfig, counts: impl Fn(ServerId) -> bool) -> bool {
    2 * shard.voting().filter(|server| counts(*server)).count() > shard.voting().count()
}

/// Founds the groups of a set that `is_new`, and waits until all their connected servers have a replica.
fn prepare_groups(groups: &Arc<Groups>, root: &RootLeader, set: &GroupSet, is_new: bool) -> Result<()> {
    let is_connected = |server: ServerId| root.catalog.state().is_connected(server);
    let found = |(group, shard): (u64, &ShardConfig)| {
        let founder = [shard.primary].into_iter().chain(shard.voting()).find(|server| is_connected(*server));
        Call::new(group, Target::Server(founder.unwrap_or(shard.primary)), &Request::Found((0, true)))
    };
    let calls: Vec<_> = set.groups().zip(&set.shards).filter(|_| is_new).map(found).collect();
    for result in groups.call_all::<()>(&calls) {
        result.map_err(|error| match error {
            TableError::Conflict => TableError::unavailable("A server for its partitions does not answer."),
            other => other,
        })?;
    }
    let begun = Instant::now();
    let mut led_at = begun;
    wait_until(|| {
        let reports: Option<Vec<_>> = set.groups().map(|group| groups.leader(group)).collect();
        if reports.is_some() {
            led_at = Instant::now();
        }
        if begun.elapsed() > FOUNDING_TIMEOUT || led_at.elapsed() > FOUNDING_TIMEOUT / 5 {
            return Err(TableError::unavailable(
                "The replicas of its partitions are not ready. The logs of their servers say why.",
            ));
        }
        Ok(reports.is_some_and(|reports| {
            reports.iter().zip(&set.shards).all(|((_, report), shard)| {
                has_majority(shard, |server| report.is_ready(server))
                    && shard.voting().all(|server| report.is_ready(server) || !is_connected(server))
            })
        }))
    })
}

/// The keys of the rows that have changed. `None` if some are unknown.
struct Notes(Mutex<Option<BTreeSet<Bytes>>>);

impl Subscriber for Notes {
    fn change(&self, change: &Arc<Change>) {
        if let Some(keys) = &mut *self.0.lock() {
            keys.insert(Bytes::copy_from_slice(&change.key));
        }
    }

    fn closed(&self, _: CloseReason) {
        *self.0.lock() = None;
    }
}

/// One attempt to copy a table.
struct TableCopy<'a> {
    groups: &'a Arc<Groups>,
    root: &'a RootLeader,
    /// The read replica, whose subscribers do not slow writers down.
    source: Arc<LocalShards>,
    /// As it was when the attempt began.
    table: &'a Table,
    notes: Arc<Notes>,
    /// The keys that the scan has yet to reach.
    rest: DatumRange,
    copied: &'a AtomicU64,
    loads: u64,
    /// Keeps the columns from changing, once all rows have been scanned.
    shape: Option<ShapeLock<'a>>,
}

impl Mover for TableCopy<'_> {
    type Fence = WritePause;

    fn now(&self) -> Duration {
        blocking::now()
    }

    async fn copy_next_rows(&mut self) -> Result<bool> {
        let mut stream = self.source.read(ReadOp::new(self.table.id, Source::Primary(self.rest.clone())))?;
        for _ in 0..BATCHES_PER_SCAN {
            let mut documents = Vec::new();
            // After a failure, another server provides the rest.
            let has_more = match stream.next_batch(BATCH, &mut documents) {
                Err(TableError::Remote(error))
                    if error.kind == photondb_table::RemoteErrorKind::Unavailable =>
                {
                    break;
                }
                has_more => has_more?,
            };
            if let Some(last) = documents.last().and_then(|last| last.get(&self.table.primary_key)) {
                self.rest.left = Bound::Excluded(last);
            }

            self.copied.fetch_add(documents.len() as u64, Ordering::Relaxed);
            self.load(self.keyed(documents)?)?;
            if !has_more {
                self.shape = Some(self.root.catalog.lock_shape(self.table.id).map_err(failure)?);
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn copy_changed_rows(&mut self) -> Result<()> {
        self.changed_rows()
    }

    async fn indexed_version(&mut self) -> Result<Option<u64>> {
        let id = self.table.id;
        let table = self.root.catalog.state().table_by_id(id).cloned().ok_or(TableError::NoTable(id))?;

        // After a repair, the target may lack rows, and the notes may lack changes.
        if epochs(&table) != epochs(self.table) {
            return Err(TableError::unavailable("One of its partitions was repaired meanwhile."));
        }
        if self.has_indexes(&table)? {
            return Ok(Some(table.partitioning.version));
        }
        sleep(POLL);
        Ok(None)
    }

    async fn fence(&mut self) -> Result<WritePause> {
        self.root.tables.freeze(&[self.table.id])
    }

    async fn wait_for_changes(&mut self) -> Result<()> {
        self.source.delivered_snapshot(self.table.id, &[]).map(drop)
    }

    async fn switch(&mut self, version: u64) -> Result<bool> {
        match self.root.catalog.partition_step(PartitionStep::Switch(self.table.id, version)) {
            Ok(_) => Ok(true),
            Err(CatalogError::Overtaken) => Ok(false),
            Err(error) => Err(failure(error)),
        }
    }
}

impl TableCopy<'_> {
    fn changed_rows(&mut self) -> Result<()> {
        let taken = self.notes.0.lock().as_mut().map(std::mem::take);
        let mut keys = taken.ok_or_else(|| TableError::unavailable("Its changes could not be followed."))?;
        let mut stream = self
            .source
            .read(ReadOp::new(self.table.id, Source::StoredKeys(keys.iter().cloned().collect())))?;
        let mut has_more = true;
        while has_more {
            let mut documents = Vec::new();
            has_more = stream.next_batch(BATCH, &mut documents)?;
            let rows = self.keyed(documents)?;
            for (key, _) in &rows {
                keys.remove(key);
            }
            self.load(rows)?;
        }
        let deleted: Vec<_> = keys.into_iter().map(|key| (key, None)).collect();
        deleted.chunks(BATCH.rows_max).try_for_each(|rows| self.load(rows.to_vec()))
    }

    fn keyed(&self, documents: Vec<Datum>) -> Result<Vec<StoredRow>> {
        let row = |document: Datum| {
            let key = photondb_datum::key::encode_long_primary(
                &document.get(&self.table.primary_key).unwrap_or(Datum::Null),
            );
            Ok((key.map_err(|error| TableError::Key(error.into()))?, Some(document)))
        };
        documents.into_iter().map(row).collect()
    }

    fn load(&mut self, rows: Vec<StoredRow>) -> Result<()> {
        TableError::check_cancelled()?;
        let Some(target) = target_of(self.table) else {
            return if rows.is_empty() {
                Ok(())
            } else {
                self.root.tables.force_rows(&[(self.table.id, &rows)], &Batch::new())
            };
        };
        // The first load goes to all groups, so that each has discarded the rows of earlier attempts.
        let mut parts: BTreeMap<_, _> =
            target.layout.groups().filter(|_| self.loads == 0).map(|group| (group, Vec::new())).collect();
        for row in rows {
            parts.entry(target.layout.group_of(&row.0)).or_default().push(row);
        }
        self.loads += 1;
        let attempt = self.table.partitioning.moving.as_ref().map_or(0, |moving| moving.attempt);
        let call = |(group, rows)| {
            Call::new(
                group,
                Target::Leader,
                &Request::Load(Load { table: (&target).into(), attempt, number: self.loads, rows }),
            )
        };
        self.groups
            .call_all::<()>(&parts.into_iter().map(call).collect::<Vec<_>>())
            .into_iter()
            .try_for_each(|result| result.map(drop))
    }

    /// Whether no index is being built, and the target has those that the source has.
    fn has_indexes(&self, table: &Table) -> Result<bool> {
        let layout = table.layout();
        for index in layout.indexes.iter().map(|index| index.id).chain(layout.expiry.map(|expiry| expiry.id))
        {
            let mut progress = self.root.tables.index_progress(table.id, index)?;
            if progress.error.is_some() {
                continue;
            }
            if let Some(target) = target_of(table).filter(|_| progress.ready) {
                progress = Router::new(self.groups, None).index_progress(&target, index)?;
            }
            if !progress.ready {
                return progress.error.map_or(Ok(false), |error| Err(TableError::unavailable(error)));
            }
        }
        Ok(true)
    }
}

fn epochs(table: &Table) -> Vec<u64> {
    table.partitioning.sets().flat_map(|set| set.epochs.iter().copied()).collect()
}

fn target_of(table: &Table) -> Option<PartitionedTable> {
    Some(PartitionedTable {
        id: table.id,
        primary_key: table.primary_key.clone(),
        layout: table.partitioning.target()?.layout(table.partitioning.version),
    })
}
