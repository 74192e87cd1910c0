//! Answers reads, and keeps the states and streams that other servers use.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{IndexId, TableId};
use photondb_catalog::ServerId;
use photondb_datum::packed;
use photondb_storage::{Direction, Fork};
use photondb_table::{
    Budget, DocumentSet, NarrowOp, NearestOp, ReadMode, ReadOp, ReadSnapshot, Shards, Source, TableError,
};

use crate::Result;
use crate::calls::{Answer, Declined};
use crate::groups::Groups;
use crate::host::hosted::Hosted;
use crate::host::records::Records;
use crate::host::store::{Moment, Store};
use crate::host::turns::Turn;
use crate::message::{Freshness, Page, Pinning, Query, ReadRequest, TableVersion, encoded};
use crate::ranked::{RankedStream, Scan};

use crate::message::decoded_with;

/// A view holds writers back for at most so long. Then its commit is validated like any other.
const HOLD_MAX: Duration = Duration::from_secs(2);
/// What a server has used is released when it has been silent for so long.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// Size after which a page of raw entries is full.
const PAGE_BYTES: usize = 1 << 20;

/// The server that uses something, its id there, and the group.
type Key = (ServerId, u64, u64);

/// The state of a group in a view.
pub(crate) struct Pin {
    moment: Moment,
    /// Records what a transaction reads.
    pub(super) fork: Option<Fork>,
    tables: Mutex<BTreeSet<TableId>>,
    turn: Mutex<Option<Turn>>,
}

impl Pin {
    pub(super) fn take_turn(&self) -> Option<Turn> {
        self.turn.lock().take()
    }

    /// Whether the tables that were read still have the same versions.
    pub(super) fn has_same_tables(&self, now: &Records) -> bool {
        let version = |records: &Records, table| Some(records.served(table).ok()?.version);
        self.tables.lock().iter().all(|table| version(&self.moment.records, *table) == version(now, *table))
    }
}

#[derive(Clone)]
enum Item {
    Pin(Arc<Pin>),
    Stream(Arc<Mutex<RankedStream>>),
}

/// The pins and streams of all groups of this server, each with the time of its creation.
#[derive(Default)]
pub(crate) struct Kept(Mutex<BTreeMap<Key, (Instant, Item)>>);

impl Kept {
    fn insert(&self, key: Key, item: Item) {
        self.0.lock().insert(key, (Instant::now(), item));
    }

    pub(super) fn pin(&self, key: Key) -> Result<Arc<Pin>> {
        match self.0.lock().get(&key) {
            Some((_, Item::Pin(pin))) => Ok(Arc::clone(pin)),
            _ => Err(TableError::Conflict),
        }
    }

    pub(super) fn next_page(&self, key: Key, budget: Budget) -> Answer<Page> {
        let Some((_, Item::Stream(stream))) = self.0.lock().get(&key).cloned() else {
            return Err(Declined::Retry);
        };
        Ok(stream.lock().next_page(budget)?)
    }

    pub(crate) fn retain(&self, is_kept: impl Fn(ServerId, u64, u64) -> bool) {
        self.0.lock().retain(|(server, id, group), _| is_kept(*server, *id, *group));
    }

    pub(crate) fn release(&self, server: ServerId, id: u64) {
        self.0.lock().extract_if((server, id, 0)..=(server, id, u64::MAX), |_, _| true).for_each(drop);
    }

    pub(crate) fn end_holds(&self, server: ServerId, id: u64) {
        for (_, (_, item)) in self.0.lock().range((server, id, 0)..=(server, id, u64::MAX)) {
            if let Item::Pin(pin) = item {
                pin.take_turn();
            }
        }
    }

    pub(crate) fn expire(&self, groups: &Groups) {
        let gossip = groups.gossip.read();
        self.0.lock().retain(|(server, ..), (since, item)| {
            if let Item::Pin(pin) = item
                && since.elapsed() > HOLD_MAX
            {
                pin.take_turn();
            }
            gossip.silence(*server).min(since.elapsed()) < SILENCE_MAX
        });
    }
}

/// Returns the index of the state that was read, and the result of the query.
pub(super) fn answer(groups: &Groups, hosted: &Hosted, from: ServerId, request: ReadRequest) -> Answer {
    let store = &hosted.store;
    let key = (from, request.view.unwrap_or(0), store.id);
    let pin = match request.pinning {
        Some(pinning) => Arc::new(new_pin(groups, hosted, pinning, request.table)?),
        None => groups.kept.pin(key)?,
    };
    let query = decoded_with(request.query, store.reader.evaluator().as_ref())?;
    if let Some(table) = request.table {
        let record = pin.moment.records.served(table.id)?;
        if let Some(index) = indexes(&query).into_iter().find(|index| !record.is_ready(*index)) {
            let is_dropped = record.version >= table.version
                && record.layout.indexes.iter().all(|known| known.id != index);
            return Err(if is_dropped { TableError::NoIndex(index).into() } else { Declined::Retry });
        }
        // A backup needs the trees that its catalog names.
        if matches!(query, Query::Trees) && record.version != table.version {
            return Err(TableError::Moved.into());
        }
        pin.tables.lock().insert(table.id);
    }
    let table = request.table.map_or(TableId(0), |table| table.id);
    let result = run(store, &pin, table, query, |id, stream| {
        groups.kept.insert((from, id, store.id), Item::Stream(Arc::new(Mutex::new(stream))))
    });
    let index = pin.moment.index;
    if request.view.is_some() && request.pinning.is_some() {
        groups.kept.insert(key, Item::Pin(pin));
    }
    Ok(encoded(&(index, result?)))
}

fn new_pin(groups: &Groups, hosted: &Hosted, pinning: Pinning, table: Option<TableVersion>) -> Answer<Pin> {
    let store = &hosted.store;
    let mut turn = None;
    let moment = if pinning.freshness == Freshness::Outdated
        && table.is_none_or(|table| store.records().served(table.id).is_ok())
    {
        store.newest()
    } else {
        let term = hosted.term().ok_or(Declined::Retry)?;
        term.catch_up(groups, table, pinning.catalog)?;
        turn = (pinning.freshness == Freshness::Held).then(|| term.turn(true)).transpose()?;
        term.confirm()?;
        match store.settled(pinning.decided) {
            Err(Declined::Failed(_)) if groups.has_lost_decision(store.newest().decided) => {
                store.settled(None)?
            }
            moment => moment?,
        }
    };
    let fork = pinning.records_reads.then(|| Fork::new(Arc::clone(&moment.trees)));
    Ok(Pin { moment, fork, tables: Mutex::default(), turn: Mutex::new(turn) })
}

/// The indexes that must be complete in the state that a query reads.
fn indexes(query: &Query) -> Vec<IndexId> {
    let (Query::Open((_, Scan { op, .. }, _)) | Query::Count(op) | Query::Estimate(op)) = query else {
        return Vec::new();
    };
    let mut indexes = match op.source.unrestricted() {
        Source::Index { index, .. }
        | Source::RawIndex { index, .. }
        | Source::Search { index, .. }
        | Source::Nearest(NearestOp { index, .. }) => vec![*index],
        _ => Vec::new(),
    };
    if let Source::Within(within) = &op.source {
        indexes.extend(within.sets.iter().filter_map(|set| match set {
            DocumentSet::IndexValue { index, .. } => Some(*index),
            DocumentSet::Keys(_) => None,
        }));
    }
    indexes
}

fn run(
    store: &Arc<Store>,
    pin: &Pin,
    table: TableId,
    query: Query,
    keep: impl FnOnce(u64, RankedStream),
) -> Result<Bytes> {
    let trees = pin.fork.as_ref().map_or_else(|| Arc::clone(&pin.moment.trees), Fork::snapshot);
    let snapshot = ReadSnapshot::from(Arc::clone(&trees));
    // What a replica has applied is durable.
    let pinned = move |op| ReadOp { snapshot: Some(snapshot.clone()), mode: ReadMode::Single, ..op };
    Ok(match query {
        Query::Nothing => encoded(&()),
        Query::Get(keys) => {
            let tree = pin.moment.records.served(table)?.layout.tree;
            let get = |key: &Bytes| Ok(trees.get(tree, key)?.map(packed::decode).transpose()?);
            encoded(&keys.iter().map(get).collect::<Result<Vec<_>>>()?)
        }
        Query::Open((id, scan, budget)) => {
            let store = Arc::clone(store);
            let mut stream = RankedStream::new(scan, Box::new(move |op| store.reader.read(pinned(op))));
            let page = stream.next_page(budget)?;
            if page.has_more {
                keep(id, stream);
            }
            encoded(&page)
        }
        Query::Count(op) => encoded(&store.reader.count(&pinned(op))?),
        Query::Estimate(op) => encoded(&store.reader.estimate(&pinned(op))?),
        Query::Narrow(mut op) => {
            // An index may have been completed after the pinned state.
            let record = pin.moment.records.served(table)?;
            for candidates in op.branches.iter_mut().chain([&mut op.candidates]) {
                candidates.retain(|bounds| bounds.index.is_none_or(|index| record.is_ready(index)));
            }

            let snapshot = Some(ReadSnapshot::from(Arc::clone(&pin.moment.trees)));
            encoded(&store.reader.narrow(&NarrowOp { mode: ReadMode::Single, snapshot, ..op })?)
        }
        Query::Skipped(index) => encoded(&store.reader.index_skipped(table, index)?),
        Query::Rivals(documents) => {
            let rivals =
                documents.iter().map(|document| store.reader.rivals(table, document, trees.as_ref()));
            encoded(&rivals.collect::<Result<Vec<_>>>()?.concat())
        }
        Query::Trees => encoded(&trees.trees()?),
        Query::Entries((tree, range)) => {
            let mut cursor = trees.range(tree, range, Direction::Forward);
            let mut entries = Vec::new();
            let mut bytes = 0;
            while bytes < PAGE_BYTES
                && let Some((key, value)) = cursor.next()?
            {
                bytes += key.len() + value.len();
                entries.push((key, value));
            }
            encoded(&entries)
        }
    })
}
