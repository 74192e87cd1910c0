//! Answers reads.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{IndexId, TableId};
use photondb_catalog::ServerId;
use photondb_datum::packed;
use photondb_protocol::{
    Answer, Cut, Decisions, Declined, Pin, TableVersion, ViewId, decoded_with, encoded, leader,
};
use photondb_storage::Direction;
use photondb_table::{
    DocumentSet, NarrowOp, NearestOp, ReadMode, ReadOp, ReadSnapshot, Shards, Source, SurveyOp, TableError,
};

use crate::host::Host;
use crate::host::hosted::Hosted;
use crate::host::kept::Item;
use crate::host::store::Store;
use crate::message::{Freshness, Pinning, Query, ReadReply, ReadRequest};
use crate::ranked::{RankedStream, Scan};
use crate::{Result, blocking};

/// Size after which a page of raw entries is full.
const PAGE_BYTES: usize = 1 << 20;

/// The state that a reader wants. `None` for one that accepts outdated states.
type Wanted<'a> = Option<(&'a Cut, &'a Decisions)>;

pub(super) fn answer(
    host: &Host,
    hosted: &Hosted,
    from: ServerId,
    request: ReadRequest,
    wanted: Wanted<'_>,
) -> Answer<ReadReply> {
    let store = &hosted.store;
    let view = ViewId { server: from, number: request.view.unwrap_or(0) };
    let key = (from, view.number, store.id);
    let mut pin = match request.pinning {
        Some(pinning) => {
            if pinning.freshness == Freshness::Held {
                host.kept.insert_unless_pinned(key, Item::Reserving);
            }
            let pin = new_pin(host, hosted, view, pinning, request.table, wanted)?;
            Arc::new(if pinning.records_reads { pin.recording_reads() } else { pin })
        }
        None => host.kept.pin(key)?,
    };

    let query = decoded_with(request.query, store.reader.evaluator().as_ref())?;
    let check = |pin: &Pin| request.table.map_or(Ok(()), |table| check_table(pin, table, &query));
    check(&pin)?;
    if request.view.is_some()
        && request.pinning.is_some()
        && let Some(first) = host.kept.insert_unless_pinned(key, Item::Pin(Arc::clone(&pin)))
    {
        check(&first)?;
        pin = first;
    }

    let table = request.table.map_or(TableId(0), |table| table.id);
    let result = run(store, &pin, table, query, |id, stream| {
        host.kept.insert((from, id, store.id), Item::Stream(Arc::new(Mutex::new(stream))))
    });

    Ok(ReadReply {
        index: pin.state.index,
        is_in_doubt: pin.is_in_doubt,
        catalog: pin.state.records.catalog,
        result: result?,
    })
}

/// Fails unless a pinned state has the table and the indexes that a query needs.
fn check_table(pin: &Pin, table: TableVersion, query: &Query) -> Answer<()> {
    let record = pin.state.records.served(table.id)?;
    if let Some(index) = indexes(query).into_iter().find(|index| !record.is_ready(*index)) {
        let is_dropped =
            record.version >= table.version && record.layout.indexes.iter().all(|known| known.id != index);
        return Err(if is_dropped { TableError::NoIndex(index).into() } else { Declined::Retry });
    }

    // A backup needs the trees that its catalog names.
    if matches!(query, Query::Trees) && record.version != table.version {
        return Err(TableError::Moved.into());
    }
    Ok(())
}

fn new_pin(
    host: &Host,
    hosted: &Hosted,
    view: ViewId,
    pinning: Pinning,
    table: Option<TableVersion>,
    wanted: Wanted<'_>,
) -> Answer<Pin> {
    let store = &hosted.store;
    if pinning.freshness == Freshness::Outdated
        && table.is_none_or(|table| !hosted.has_forgotten() && store.records().served(table.id).is_ok())
    {
        return Ok(Pin::of(store.newest()));
    }

    let term = hosted.term().ok_or(Declined::Retry)?;
    term.catch_up(&host.peers, table, pinning.catalog)?;
    let Some((cut, decisions)) = wanted else {
        // A current state without the reader's decisions could have half a transaction.
        if pinning.freshness != Freshness::Outdated {
            return Err(TableError::Conflict.into());
        }
        return blocking::run(leader::pin(&*term, view, &Cut::Newest, &Decisions::default()));
    };
    match blocking::run(leader::pin(&*term, view, cut, decisions)) {
        // After an emergency repair of the root, no reader will ever have the group's last decision.
        Err(Declined::Failed(_))
            if pinning.decided.is_some() && host.peers.has_lost_decision(store.newest().decided) =>
        {
            blocking::run(leader::pin(&*term, view, &Cut::LoggedNewest, decisions))
        }
        pin => pin,
    }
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
    let trees = pin.trees();
    let snapshot = ReadSnapshot::from(Arc::clone(&trees));
    // What a replica has applied is durable.
    let pinned = move |op| ReadOp { snapshot: Some(snapshot.clone()), mode: ReadMode::Single, ..op };
    Ok(match query {
        Query::Nothing => encoded(&()),
        Query::Get(keys) => {
            let tree = pin.state.records.served(table)?.layout.tree;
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
            let record = pin.state.records.served(table)?;
            for candidates in op.branches.iter_mut().chain([&mut op.candidates]) {
                candidates.retain(|bounds| bounds.index.is_none_or(|index| record.is_ready(index)));
            }

            let snapshot = Some(ReadSnapshot::from(Arc::clone(&pin.state.trees)));
            encoded(&store.reader.narrow(&NarrowOp { mode: ReadMode::Single, snapshot, ..op })?)
        }
        Query::Survey((path, rows_max)) => {
            let snapshot = Some(ReadSnapshot::from(Arc::clone(&trees)));
            encoded(&store.reader.survey(&SurveyOp {
                table,
                path,
                referenced: None,
                rows_max,
                mode: ReadMode::Single,
                snapshot,
            })?)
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
