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
use photondb_base::progress::{Subject, Work, WorkKind};
use photondb_base::{Cancel, GroupId, TableId};
use photondb_catalog::{
    Catalog, CatalogError, GroupSet, PartitionStep, ServerId, ShapeLock, ShardConfig, Table,
};
use photondb_datum::Datum;
use photondb_protocol::leader::Load;
use photondb_protocol::placement::{Destination, begin_move, has_majority};
use photondb_protocol::table_move::{self, Mover};
use photondb_storage::Batch;
use photondb_table::{
    Budget, Change, CloseReason, DatumRange, LocalShards, PartitionedTable, ReadOp, Shards, Source,
    StoredRow, Subscriber, TableError, Tables, WritePause,
};

use crate::Result;
use crate::blocking;
use crate::calls::{Call, Target};
use crate::directory::failure;
use crate::environment::RootLeader;
use crate::message::Request;
use crate::peers::Peers;
use crate::router::{cuts, index_progress};

use super::Director;

/// The rows that are copied together.
const BATCH: Budget = Budget { rows_max: 2048, bytes_max: 2 << 20 };
/// After so many batches, the changed rows are copied, and the scan continues in a newer state.
const BATCHES_PER_SCAN: usize = 16;
/// How long new groups may take until their replicas are ready.
const FOUNDING_TIMEOUT: Duration = Duration::from_secs(45);
const POLL: Duration = Duration::from_millis(20);

/// The move of a table, through all its attempts.
pub(crate) struct RunningMove {
    table: TableId,
    work: Work,
    /// That of the last attempt.
    cancel: Mutex<Cancel>,
    pub(crate) begun: Instant,
    pub(crate) rows_copied: AtomicU64,
    /// Why the last attempt has failed.
    pub(crate) error: Mutex<Option<String>>,
}

fn wait_until(mut condition: impl FnMut() -> Result<bool>) -> Result<()> {
    while !condition()? {
        TableError::check_cancelled()?;
        sleep(POLL);
    }
    Ok(())
}

impl RunningMove {
    pub(super) fn new(catalog: &Catalog, table: TableId) -> Arc<Self> {
        Arc::new(Self {
            table,
            work: catalog.tracker().begin(WorkKind::Move, Subject::Table(table)),
            cancel: Mutex::default(),
            begun: Instant::now(),
            rows_copied: AtomicU64::new(0),
            error: Mutex::default(),
        })
    }

    pub(super) fn cancel(&self) {
        self.cancel.lock().cancel();
    }

    /// Runs an attempt on a thread of its own, which reports its end to the schedule.
    pub(super) fn begin_attempt(
        self: &Arc<Self>,
        peers: &Arc<Peers>,
        director: &Arc<Director>,
        destination: Destination,
        shares_targets: bool,
    ) {
        let cancel = Cancel::default();
        *self.cancel.lock() = cancel.clone();
        let (own, director) = (Arc::clone(self), Arc::clone(director));
        peers.spawn("table-move", move |peers| {
            let _entered = own.work.enter();
            let attempt =
                || cancel.scope(|| own.attempt(peers, &director.root, &destination, shares_targets));
            // A panic is logged, and the director begins again.
            let result = catch_unwind(AssertUnwindSafe(attempt)).unwrap_or_else(|_| {
                Err(TableError::unavailable("The log of the cluster's leader says why."))
            });

            if let Err(error) = &result {
                drop(director.root.catalog.partition_step(PartitionStep::Cancel(own.table)));
                if !cancel.is_cancelled() {
                    own.note_failure(error);
                }
            }
            director.end_attempt(own.table, &result);
        });
    }

    fn note_failure(&self, error: &TableError) {
        // The error may quote a row.
        self.work.waits_for("its next attempt; the table `jobs` says why the last one has failed");
        if self.error.lock().replace(error.to_string()) != Some(error.to_string()) {
            tracing::warn!(table = %self.table, %error, "a table cannot be moved; trying again");
        }
    }

    fn attempt(
        &self,
        peers: &Arc<Peers>,
        root: &RootLeader,
        destination: &Destination,
        shares_targets: bool,
    ) -> Result<()> {
        TableError::check_cancelled()?;
        let id = self.table;
        let Some((before, after)) =
            begin_move(&root.catalog, id, destination, shares_targets).map_err(failure)?
        else {
            return Ok(());
        };
        let table = after.table_by_id(id).ok_or(TableError::NoTable(id))?;
        peers.load_directory();
        match table.partitioning.target() {
            Some(target) => {
                self.work.waits_for("the replicas of its new groups");
                prepare_groups(peers, root, target, !before.has_allocated(target.first))?;
                cuts::keep_rows(peers, root.engine.as_ref(), target.groups())?;
            }
            None => root.tables.reset_trees(id)?,
        }
        let source = peers.root_tables()?;
        let notes = Arc::new(Notes(Mutex::new(Some(BTreeSet::new()))));
        let mut subscription = source.subscribe(id, Arc::clone(&notes) as _)?;
        subscription.take_snapshot();
        self.rows_copied.store(0, Ordering::Relaxed);
        let mut copy = TableCopy {
            peers,
            root,
            source,
            table,
            notes,
            rest: DatumRange::all(),
            running: self,
            indexed_rows: 0,
            loads: 0,
            shape: None,
        };
        blocking::run(table_move::run(&mut copy))?;
        tracing::info!(table = %table.name, "a table has moved");
        Ok(())
    }
}

/// Founds the groups of a set that `is_new`, and waits until all their connected servers have a replica.
fn prepare_groups(peers: &Arc<Peers>, root: &RootLeader, set: &GroupSet, is_new: bool) -> Result<()> {
    let is_connected = |server: ServerId| root.catalog.state().is_connected(server);
    let found = |(group, shard): (GroupId, &ShardConfig)| {
        let founder = [shard.primary].into_iter().chain(shard.voting()).find(|server| is_connected(*server));
        Call::new(group, Target::Server(founder.unwrap_or(shard.primary)), &Request::Found((0, true)))
    };
    let calls: Vec<_> = set.groups().zip(&set.shards).filter(|_| is_new).map(found).collect();
    for result in peers.call_all::<()>(&calls) {
        result.map_err(|error| match error {
            TableError::Conflict => TableError::unavailable("A server for its partitions does not answer."),
            other => other,
        })?;
    }
    let begun = Instant::now();
    let mut led_at = begun;
    wait_until(|| {
        let reports: Option<Vec<_>> = set.groups().map(|group| peers.leader(group)).collect();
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
    peers: &'a Arc<Peers>,
    root: &'a RootLeader,
    /// The read replica, whose subscribers do not slow writers down.
    source: Arc<LocalShards>,
    /// As it was when the attempt began.
    table: &'a Table,
    notes: Arc<Notes>,
    /// The keys that the scan has yet to reach.
    rest: DatumRange,
    running: &'a RunningMove,
    /// How far the build of the index was that it has last waited for.
    indexed_rows: u64,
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

            self.running.rows_copied.fetch_add(documents.len() as u64, Ordering::Relaxed);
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
        if !rows.is_empty() {
            self.running.work.advance();
        }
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
        self.peers
            .call_all::<()>(&parts.into_iter().map(call).collect::<Vec<_>>())
            .into_iter()
            .try_for_each(|result| result.map(drop))
    }

    /// Whether no index is being built, and the target has those that the source has.
    fn has_indexes(&mut self, table: &Table) -> Result<bool> {
        let layout = table.layout();
        let indexes = layout.indexes.iter().map(|index| (index.id, index.stays_in_root()));
        for (index, stays_in_root) in indexes.chain(layout.expiry.map(|expiry| (expiry.id, false))) {
            let mut progress = self.root.tables.index_progress(table.id, index)?;
            if progress.error.is_some() {
                continue;
            }
            if progress.ready
                && !stays_in_root
                && let Some(target) = target_of(table)
            {
                progress = index_progress(self.peers, &target, index)?;
            }
            if !progress.ready {
                if std::mem::replace(&mut self.indexed_rows, progress.rows_processed)
                    != progress.rows_processed
                {
                    self.running.work.advance();
                }
                self.running.work.waits_for("the build of an index");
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
