//! Merges the rows of several groups, and those of a transaction, into the order of one table.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_base::{GroupId, inline_budget};
use photondb_catalog::ServerId;
use photondb_datum::Datum;
use photondb_storage::{Direction, StorageError};
use photondb_table::{
    Budget, DatumRange, Flow, NearestOp, Overlay, PartitionedTable, ReadOp, Row, RowMachine, RowOrder,
    ShardStream, Source, TableError, ViewKind, WithinOp,
};

use crate::Result;
use crate::calls::{Call, Target};
use crate::message::{Page, Query, Request};
use crate::peers::Lease;
use crate::ranked::{RankedRow, RankedStream, Scan};
use crate::router::view::View;

use photondb_datum::key::{self, encode_primary, encode_secondary_bound};

use super::plan::divide;

/// The first page of each group is short, because many reads only need a few rows. Later ones grow.
const FIRST_PAGE_ROWS: usize = 32;
const PAGE_ROWS_MAX: usize = 8192;
/// The size of the pages of all groups together.
const PAGES_BYTES: usize = 2 << 20;
/// A batch ends after so many rows, even if they have no results.
const BATCH_ROWS_MAX: usize = 16_384;
/// A read that keeps losing its streams gives up when it has returned no row for so long.
const RESUMPTION_TIME_MAX: Duration = Duration::from_secs(20);
const RESUMPTION_PAUSE: Duration = Duration::from_millis(50);

pub(super) fn open(
    view: &View,
    table: &PartitionedTable,
    op: ReadOp,
    overlay: Option<Arc<dyn Overlay>>,
) -> Result<Box<dyn ShardStream>> {
    let mut program = op.program.clone();
    let has_program = program.is_some();
    let mut passes_values = op.index_values;
    let rows = match op.source.unrestricted() {
        Source::Nearest(_) | Source::Search { .. } if overlay.is_some() => {
            return Err(TableError::AcrossPartitions("A search in a transaction that has written the table"));
        }
        Source::Nearest(nearest) => {
            passes_values = true;
            best(view, table, &op, nearest)?
        }
        _ => {
            let order = program
                .as_ref()
                .filter(|program| program.encode().is_some())
                .map(|program| program.row_order());
            let count =
                if order.is_some() && overlay.is_none() { divide(table.layout, &op)?.len() } else { 0 };
            let is_aggregate = order == Some(RowOrder::Irrelevant) && count > 0
                || order == Some(RowOrder::Needed) && count == 1;
            let sent = if is_aggregate {
                program.take()
            } else {
                program.clone().filter(|_| order == Some(RowOrder::Kept))
            };
            let op = ReadOp { program: sent, ..op };
            let may_resume = matches!(view.state.kind(), ViewKind::Read(_)) && overlay.is_none();
            let bookmark = may_resume.then(|| Bookmark::new(view.state.kind(), table, &op, is_aggregate));
            Merged { bookmark, ..Merged::open(view, table, op, is_aggregate, overlay)? }
        }
    };
    Ok(Box::new(MergedStream {
        rows: Some(rows),
        machine: program.map(|program| program.start()),
        has_program,
        passes_values,
    }))
}

/// The best matches of all groups. A filter without a byte form is applied here, to ever more of them.
fn best(view: &View, table: &PartitionedTable, op: &ReadOp, nearest: &NearestOp) -> Result<Merged> {
    let own_filter = nearest.filter.as_ref().filter(|filter| filter.encode().is_none());
    let mut sent =
        NearestOp { filter: nearest.filter.clone().filter(|_| own_filter.is_none()), ..nearest.clone() };
    loop {
        let mut source = Source::Nearest(sent.clone());
        if let Source::Within(within) = &op.source {
            source = Source::Within(Box::new(WithinOp { source, sets: Arc::clone(&within.sets) }));
        }
        let mut merged =
            Merged::open(view, table, ReadOp { source, program: None, snapshot: None, ..*op }, false, None)?;
        let mut filter = own_filter.map(|filter| filter.start());
        let mut rows = Vec::new();
        let mut seen = 0;
        while seen < sent.matches_max
            && rows.len() < nearest.matches_max
            && let Some(row) = merged.next()?
        {
            seen += 1;
            let mut accepted = Vec::new();
            if let Some(filter) = &mut filter {
                evaluate(filter.as_mut(), &row, false, &mut accepted)?;
            }
            rows.extend((filter.is_none() || !accepted.is_empty()).then_some(row));
        }
        if seen < sent.matches_max || rows.len() == nearest.matches_max {
            merged.inputs = vec![Input {
                origin: Origin::Ended,
                rows: rows.into_iter().map(|row| (Bytes::new(), row)).collect(),
            }];
            return Ok(merged);
        }
        sent.matches_max = sent.matches_max.saturating_mul(8);
    }
}

fn evaluate(
    machine: &mut dyn RowMachine,
    row: &RankedRow,
    passes_value: bool,
    out: &mut Vec<Datum>,
) -> Result<Flow> {
    let Some(document) = row.results.first() else { return Ok(Flow::Continue) };
    Ok(machine.row(
        Row {
            document: document.view(),
            storage: &Bytes::new(),
            index_value: row.value.as_ref().filter(|_| passes_value),
        },
        out,
    )?)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    Keys(Direction),
    BestFirst,
}

impl Order {
    /// The index key of a row, which decides before its whole value does.
    fn index_key(self, row: &RankedRow) -> Bytes {
        row.value
            .as_ref()
            .filter(|_| self != Self::BestFirst)
            .and_then(|value| encode_secondary_bound(value).ok())
            .map(|key| key.bytes)
            .unwrap_or_default()
    }

    fn compare(
        self,
        (left_key, left): &(Bytes, RankedRow),
        (right_key, right): &(Bytes, RankedRow),
    ) -> std::cmp::Ordering {
        let ascending = || {
            (left.position, left_key, &left.value, &left.key).cmp(&(
                right.position,
                right_key,
                &right.value,
                &right.key,
            ))
        };
        let distance = |row: &RankedRow| {
            let number = |name| row.value.as_ref()?.get(name)?.as_number();
            number("dist").or_else(|| number("score").map(|score| -score)).unwrap_or(0.0)
        };
        match self {
            Self::Keys(Direction::Forward) => ascending(),
            Self::Keys(Direction::Backward) => ascending().reverse(),
            Self::BestFirst => {
                distance(left).total_cmp(&distance(right)).then_with(|| left.key.cmp(&right.key))
            }
        }
    }
}

enum Origin {
    Group(GroupId, ServerId),
    Transaction(Box<RankedStream>),
    Ended,
}

struct Input {
    origin: Origin,
    rows: VecDeque<(Bytes, RankedRow)>,
}

/// How far a read without a snapshot has come. If a server loses its stream, the read continues there, in a newer state.
struct Bookmark {
    kind: ViewKind,
    table: PartitionedTable,
    op: ReadOp,
    is_aggregate: bool,
    /// The last row that was returned, without its results.
    last: Option<(Bytes, RankedRow)>,
    /// When the streams were lost, if no row has followed.
    lost_at: Option<Instant>,
}

impl Bookmark {
    fn new(kind: ViewKind, table: &PartitionedTable, op: &ReadOp, is_aggregate: bool) -> Self {
        Self { kind, table: table.clone(), op: op.clone(), is_aggregate, last: None, lost_at: None }
    }

    /// Moves on to a row. Returns false if a lost stream has returned it already.
    fn advance(&mut self, order: Order, next: &(Bytes, RankedRow)) -> bool {
        if self.lost_at.is_some() && self.last.as_ref().is_some_and(|last| order.compare(next, last).is_le())
        {
            return false;
        }
        let (index_key, row) = next;
        let rank = RankedRow { value: row.value.clone(), key: row.key.clone(), results: Vec::new(), ..*row };
        self.last = Some((index_key.clone(), rank));
        self.lost_at = None;
        true
    }

    /// A read with all rows after the last one, and few before it. `None` if their order does not tell which these are.
    fn remainder(&self) -> Option<ReadOp> {
        let Some((_, last)) = &self.last else { return Some(self.op.clone()) };
        if self.is_aggregate {
            return None;
        }
        let mut op = self.op.clone();
        narrow(&mut op.source, op.direction, last).then_some(op)
    }
}

/// Lets a source begin at a row, as far as bounds can express that. Returns whether the source has the order of ranks.
fn narrow(source: &mut Source, direction: Direction, row: &RankedRow) -> bool {
    let begin_at = |range: &mut DatumRange, value: Option<Datum>| match (value, direction) {
        (Some(value), Direction::Forward) => range.left = Bound::Included(value),
        (Some(value), Direction::Backward) => range.right = Bound::Included(value),
        (None, _) => {}
    };
    match source {
        Source::Primary(range) => {
            begin_at(range, key::decode(&row.key).ok().filter(|key| encode_primary(key).is_ok()));
        }
        Source::Index { ranges, .. } => {
            if let Some(range) = ranges.get_mut(row.position) {
                begin_at(range, row.value.clone().filter(|value| encode_secondary_bound(value).is_ok()));
            }
        }
        Source::PrimaryKeys(_) | Source::StoredKeys(_) | Source::Search { .. } => {}
        Source::Within(within) => return narrow(&mut within.source, direction, row),
        Source::RawIndex { .. } | Source::Nearest(_) => return false,
    }
    true
}

/// Whether a server has lost a stream, or is closing the replica with it.
fn is_lost_stream(error: &TableError) -> bool {
    matches!(error, TableError::Conflict | TableError::Moved | TableError::Cancelled)
        || error.is_unavailable()
}

struct Merged {
    lease: Lease,
    /// `None` if it reads a snapshot, which ends with the servers that keep it.
    bookmark: Option<Bookmark>,
    inputs: Vec<Input>,
    order: Order,
    overlay: Option<Arc<dyn Overlay>>,
    budget: Budget,
}

impl Merged {
    fn open(
        view: &View,
        table: &PartitionedTable,
        op: ReadOp,
        is_aggregate: bool,
        overlay: Option<Arc<dyn Overlay>>,
    ) -> Result<Self> {
        let order = match op.source.unrestricted() {
            Source::Nearest(_) => Order::BestFirst,
            Source::Search { .. } => Order::Keys(Direction::Forward),
            _ => Order::Keys(op.direction),
        };
        let parts = divide(table.layout, &op)?;
        let rows_max =
            crate::ranked::list_length(&op.source).unwrap_or(0).clamp(FIRST_PAGE_ROWS, PAGE_ROWS_MAX);
        let budget = Budget { rows_max, bytes_max: PAGES_BYTES / parts.len().max(1) };
        let lease = view.peers.lease();
        let scan =
            |op, positions| Scan { op, primary_key: table.primary_key.clone(), positions, is_aggregate };
        let queries: Vec<_> = parts
            .into_iter()
            .map(|part| (part.group, Query::Open((lease.id, scan(part.op, part.positions), budget))))
            .collect();
        let pages = view.ask::<Page>(table, &queries)?;
        view.note_scanned(table.id, pages.iter().map(|(_, page)| page));
        let mut merged =
            Self { lease, bookmark: None, inputs: Vec::new(), order, overlay: overlay.clone(), budget };
        for ((group, _), (server, page)) in queries.iter().zip(pages) {
            merged.lease.holders.get_mut().extend(page.has_more.then_some(server));
            merged.inputs.push(Input { origin: Origin::Group(*group, server), rows: VecDeque::new() });
            merged.add(merged.inputs.len() - 1, page)?;
        }
        if let Some(overlay) = overlay {
            let own = RankedStream::new(
                scan(ReadOp { program: None, ..op }, Vec::new()),
                Box::new(move |op| overlay.read(op)),
            );
            merged.inputs.push(Input { origin: Origin::Transaction(Box::new(own)), rows: VecDeque::new() });
        }
        Ok(merged)
    }

    fn add(&mut self, input: usize, page: Page) -> Result<()> {
        let input = &mut self.inputs[input];
        let overlay = self.overlay.as_ref().filter(|_| matches!(input.origin, Origin::Group(..)));
        for row in page.rows {
            if !overlay.map_or(Ok(false), |overlay| overlay.covers(&row.key))? {
                input.rows.push_back((self.order.index_key(&row), row));
            }
        }
        if !page.has_more {
            input.origin = Origin::Ended;
        }
        Ok(())
    }

    fn needs_pages(&self) -> bool {
        self.inputs.iter().any(|input| input.rows.is_empty() && !matches!(input.origin, Origin::Ended))
    }

    /// Fetches a page for each input that has few rows left, all at the same time.
    fn fetch(&mut self) -> Result<()> {
        TableError::check_cancelled()?;
        let Budget { rows_max, bytes_max } = self.budget;
        self.budget.rows_max = (rows_max * 4).min(PAGE_ROWS_MAX);
        let mut calls = Vec::new();
        let mut asked = Vec::new();
        for number in 0..self.inputs.len() {
            let Input { origin, rows } = &mut self.inputs[number];
            if rows.len() > rows_max / 2
                || rows.iter().flat_map(|(_, row)| &row.results).map(Datum::packed_bytes).sum::<usize>()
                    > bytes_max / 2
            {
                continue;
            }
            match origin {
                Origin::Group(group, server) => {
                    calls.push(Call::new(
                        *group,
                        Target::Server(*server),
                        &Request::Next((self.lease.id, self.budget)),
                    ));
                    asked.push(number);
                }
                Origin::Transaction(stream) => {
                    let page = stream.next_page(self.budget)?;
                    self.add(number, page)?;
                }
                Origin::Ended => {}
            }
        }
        for (number, result) in asked.into_iter().zip(self.lease.peers.call_all(&calls)) {
            self.add(number, result?.1)?;
        }
        Ok(())
    }

    /// Opens the rest of the read after `error` has ended a stream. All groups begin again, so that the rest has no half transaction.
    fn resume(&mut self, mut error: TableError) -> Result<()> {
        while is_lost_stream(&error)
            && let Some(bookmark) = &mut self.bookmark
            && bookmark.lost_at.get_or_insert_with(Instant::now).elapsed() < RESUMPTION_TIME_MAX
            && let Some(op) = bookmark.remainder()
        {
            TableError::check_cancelled()?;
            let peers = &self.lease.peers;

            // The table may have been copied to other groups, as when it splits.
            let state = peers.env.root_state();
            let layout = state.and_then(|state| state.table_by_id(bookmark.table.id)?.partitioning.layout());
            let Some(layout) = layout else { break };
            bookmark.table.layout = layout;

            let view = View::new(peers, bookmark.kind, peers.env.root_snapshot());
            match Self::open(&view, &bookmark.table, op, bookmark.is_aggregate, None) {
                Ok(rest) => {
                    *self = Self { bookmark: self.bookmark.take(), ..rest };
                    return Ok(());
                }
                Err(passing @ (TableError::Conflict | TableError::Moved)) => error = passing,
                Err(error) => return Err(error),
            }
            peers.blocking(|| std::thread::sleep(RESUMPTION_PAUSE));
        }

        Err(match error {
            TableError::Conflict => TableError::unavailable(
                "Cannot perform read: the server of a partition has failed, so the remaining rows are lost. Run the query again.",
            ),
            other => other,
        })
    }

    fn next(&mut self) -> Result<Option<RankedRow>> {
        loop {
            while self.needs_pages() {
                self.fetch().or_else(|error| self.resume(error))?;
            }
            let open = self.inputs.iter_mut().filter(|input| !input.rows.is_empty());
            let first = open.min_by(|left, right| self.order.compare(&left.rows[0], &right.rows[0]));
            let Some(next) = first.and_then(|input| input.rows.pop_front()) else { return Ok(None) };
            if self.bookmark.as_mut().is_none_or(|bookmark| bookmark.advance(self.order, &next)) {
                return Ok(Some(next.1));
            }
        }
    }
}

/// Runs a program on the rows that their groups have not evaluated.
struct MergedStream {
    /// `None` after the end or an error.
    rows: Option<Merged>,
    machine: Option<Box<dyn RowMachine>>,
    has_program: bool,
    passes_values: bool,
}

impl ShardStream for MergedStream {
    fn next_batch(&mut self, budget: Budget, out: &mut Vec<Datum>) -> Result<bool> {
        if self.rows.is_some() {
            inline_budget::before_waiting().map_err(StorageError::from)?;
        }
        let Some(mut rows) = self.rows.take() else { return Ok(false) };
        let end = out.len().saturating_add(budget.rows_max.max(1));
        let mut bytes = 0;
        let mut seen = 0;
        while let Some(row) = rows.next()? {
            let before = out.len();
            match self.machine.as_mut().filter(|_| !row.is_evaluated) {
                None => out.extend(row.results),
                Some(machine) => {
                    if evaluate(machine.as_mut(), &row, self.passes_values, out)? == Flow::Stop {
                        break;
                    }
                }
            }
            bytes += out[before..].iter().map(Datum::packed_bytes).sum::<usize>();
            seen += 1;
            if out.len() >= end || bytes >= budget.bytes_max || seen == BATCH_ROWS_MAX {
                self.rows = Some(rows);
                return Ok(true);
            }
        }
        self.machine.as_mut().map_or(Ok(()), |machine| machine.finish(out))?;
        Ok(false)
    }

    fn skip(&mut self, count: u64) -> Result<u64> {
        let Some(rows) = self.rows.as_mut().filter(|_| !self.has_program) else { return Ok(0) };
        let mut skipped = 0;
        while skipped < count && rows.next()?.is_some() {
            skipped += 1;
        }
        Ok(skipped)
    }
}
