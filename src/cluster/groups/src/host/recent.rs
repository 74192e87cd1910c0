//! The recent changes of the tables that have feeds. Each replica keeps them, so a feed continues at the next leader.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_base::{GroupId, LogId, LogPosition, TableId};
use photondb_catalog::ServerId;
use photondb_datum::{Datum, packed};
use photondb_protocol::records::Records;
use photondb_storage::{Batch, Engine, Operation, StorageError, TreeId};
use photondb_table::Change;

use crate::Result;
use crate::message::{ChangeBatch, FollowRequest};

/// Changes are kept for so long, and up to so many bytes in each group.
const AGE_MAX: Duration = Duration::from_secs(30);
const BYTES_MAX: usize = 32 << 20;
/// Size after which a batch for a feed is full.
const BATCH_BYTES: usize = 4 << 20;
/// A waiting request is dropped after this time. Its sender repeats it sooner.
const REQUEST_AGE_MAX: Duration = Duration::from_secs(5);
/// A table is watched until no feed has asked for so long.
const IDLE_MAX: Duration = Duration::from_secs(60);
/// The same after its arrival, while no feed is known to have followed it.
const UNCLAIMED_MAX: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(crate) struct RecentChanges {
    /// The watched tables, by the trees of their documents.
    trees: HashMap<TreeId, TableId>,
    tables: BTreeMap<TableId, Watched>,
    /// The tables that are moving here, with the attempts of their moves.
    arriving: BTreeMap<TableId, u64>,
    /// In the order of the log.
    changes: VecDeque<(Instant, Change)>,
    bytes: usize,
    waiting: BTreeMap<(ServerId, u64), (Instant, FollowRequest)>,
}

struct Watched {
    /// All its changes after this index are kept.
    since: u64,
    /// The index of the last one.
    last: u64,
    asked_at: Instant,
    idle_max: Duration,
    /// The attempt of the move with which the watch has begun, and the index then.
    arrival: Option<(u64, u64)>,
    /// When the table has left the group. Its changes stay for the feeds that lag.
    departed_at: Option<Instant>,
}

fn size(change: &Change) -> usize {
    size_of::<Change>()
        + change.key.len()
        + change.old.iter().chain(&change.new).map(Datum::packed_bytes).sum::<usize>()
}

impl RecentChanges {
    /// Watches the tables that the records at an index name.
    pub(super) fn follow(&mut self, records: &Records, index: u64) {
        let layouts = records.watched.iter().filter_map(|table| Some(&records.served(*table).ok()?.layout));
        self.trees = layouts.map(|layout| (layout.tree, layout.id)).collect();
        let is_watched = |table: &TableId| self.trees.values().any(|watched| watched == table);
        self.tables.retain(|table, watched| {
            if records.served(*table).is_err() {
                watched.departed_at.get_or_insert_with(Instant::now);
                return true;
            }
            watched.departed_at.is_none() && is_watched(table)
        });

        for table in self.trees.values() {
            let arrival = self.arriving.get(table).map(|attempt| (*attempt, index));
            self.tables.entry(*table).or_insert_with(|| Watched {
                since: index,
                last: 0,
                asked_at: Instant::now(),
                idle_max: if arrival.is_some() { UNCLAIMED_MAX } else { IDLE_MAX },
                arrival,
                departed_at: None,
            });
        }

        let arriving = records.tables.iter().filter(|(_, record)| record.attempt != 0);
        self.arriving = arriving.map(|(table, record)| (*table, record.attempt)).collect();
    }

    /// The index at which a move has brought a table, if it has been watched since.
    pub(super) fn arrival(&mut self, table: TableId, attempt: u64) -> Option<u64> {
        self.note_use(table);
        let (_, index) = self.tables.get(&table)?.arrival.filter(|(known, _)| *known == attempt)?;
        Some(index)
    }

    /// The changes in a batch that is about to be applied, without their position.
    pub(super) fn collect(
        &self,
        group: GroupId,
        engine: &dyn Engine,
        batch: &Batch,
    ) -> Result<Vec<Change>, StorageError> {
        let mut changes = Vec::new();
        if self.trees.is_empty() {
            return Ok(changes);
        }
        let trees = engine.snapshot();
        let mut latest = HashMap::new();
        // A copy, because a part of a page or of an entry would keep all of it in memory.
        let document = |stored: Bytes| packed::decode(Bytes::copy_from_slice(&stored)).ok();
        for operation in batch.operations() {
            let (tree, key, new) = match operation {
                Operation::Put { tree, key, value } => (tree, key, Some(value)),
                Operation::Delete { tree, key } => (tree, key, None),
                Operation::DropTree { .. } => continue,
            };
            let Some(&table) = self.trees.get(&tree) else { continue };
            let new = new.and_then(document);
            let old = match latest.insert((tree, key.clone()), new.clone()) {
                Some(earlier) => earlier,
                None => trees.get(tree, &key)?.and_then(document),
            };
            if old.is_some() || new.is_some() {
                changes.push(Change {
                    table,
                    log: LogId(group.0),
                    position: LogPosition(0),
                    key: Bytes::copy_from_slice(&key),
                    old,
                    new,
                    index_values: Vec::new(),
                });
            }
        }
        Ok(changes)
    }

    pub(super) fn add(&mut self, changes: Vec<Change>, index: u64) {
        if changes.is_empty() {
            return;
        }
        // Beforehand, so that a single commit above the limit reaches the feeds.
        self.trim();
        let now = Instant::now();
        for change in changes {
            self.bytes += size(&change);
            self.tables.entry(change.table).and_modify(|watched| watched.last = index);
            self.changes.push_back((now, Change { position: LogPosition(index), ..change }));
        }
    }

    pub(super) fn trim(&mut self) {
        while self.changes.front().is_some_and(|(at, _)| self.bytes > BYTES_MAX || at.elapsed() > AGE_MAX)
            && let Some((_, change)) = self.changes.pop_front()
        {
            self.bytes -= size(&change);
            self.tables
                .entry(change.table)
                .and_modify(|watched| watched.since = watched.since.max(change.position.0));
        }
        self.waiting.retain(|_, (at, _)| at.elapsed() < REQUEST_AGE_MAX);
        self.tables.retain(|_, watched| watched.departed_at.is_none_or(|at| at.elapsed() < AGE_MAX));
    }

    pub(super) fn note_use(&mut self, table: TableId) {
        if let Some(watched) = self.tables.get_mut(&table) {
            watched.asked_at = Instant::now();
            watched.idle_max = IDLE_MAX;
        }
    }

    /// The watched tables for which no feed has asked for long. Feeds only ask this replica since it has begun to lead.
    pub(super) fn unused(&self, leading_since: Instant) -> Vec<TableId> {
        let unused = self.tables.iter().filter(|(_, watched)| {
            watched.departed_at.is_none() && watched.asked_at.max(leading_since).elapsed() > watched.idle_max
        });
        unused.map(|(table, _)| *table).collect()
    }

    pub(super) fn ask(&mut self, from: ServerId, request: FollowRequest) {
        self.note_use(request.table);
        // Requests run on different threads, so an earlier one may arrive later.
        let key = (from, request.id);
        if self.waiting.get(&key).is_none_or(|(_, known)| known.after <= request.after) {
            self.waiting.insert(key, (Instant::now(), request));
        }
    }

    /// Answers the requests that need not wait any more, when the log is applied up to an index. The flag marks the last
    /// changes of a table that has left.
    pub(super) fn take_answers(&mut self, index: u64, decided: u64) -> Vec<(ServerId, ChangeBatch, bool)> {
        let has_news = |request: &FollowRequest| {
            self.tables.get(&request.table).is_none_or(|watched| {
                watched.departed_at.is_some() || watched.last.max(watched.since) > request.after
            })
        };
        let due: Vec<_> = self
            .waiting
            .extract_if(.., |_, (_, request)| request.after <= index && (!request.waits || has_news(request)))
            .collect();

        let answer = |((server, _), (_, request)): ((ServerId, u64), (Instant, FollowRequest))| {
            let batch = self.answer(request, index, decided);
            let has_left =
                self.tables.get(&request.table).is_some_and(|watched| watched.departed_at.is_some());
            let is_last = has_left && batch.until == index;
            (server, batch, is_last)
        };
        due.into_iter().map(answer).collect()
    }

    fn answer(&self, request: FollowRequest, mut until: u64, decided: u64) -> ChangeBatch {
        if self.tables.get(&request.table).is_none_or(|watched| watched.since > request.after) {
            return ChangeBatch { request, until, decided, changes: None };
        }
        let first = self.changes.partition_point(|(_, change)| change.position.0 <= request.after);
        let mut changes = Vec::new();
        let mut bytes = 0;
        for (_, change) in self.changes.range(first..).filter(|(_, change)| change.table == request.table) {
            if change.position.0 > until {
                break;
            }
            bytes += size(change);
            if bytes > BATCH_BYTES {
                until = change.position.0;
            }
            changes.push(change.clone());
        }
        ChangeBatch { request, until, decided, changes: Some(changes) }
    }
}
