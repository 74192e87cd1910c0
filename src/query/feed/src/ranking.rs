//! The first documents in an order, kept up to date.
//!
//! Changes move documents in and out of the ranking. If a document leaves and its successor is not
//! known, the ranking is read again from the current state of the table. Without an index for the order, that reads
//! all documents of the feed, so such a ranking keeps some successors, and more after each time.
//!
//! A document for which a function of the query fails is left out, whether it is stored already or written later.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use photondb_base::LogPositions;
use photondb_datum::Datum;
use photondb_datum::key::encode_long_primary;
use photondb_plan::feed::{Squash, Wake};
use photondb_plan::feed_access::within_steps;
use photondb_plan::feed_order::Rank;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_table::{Budget, CloseReason, Direction, ReadOp, ReadSnapshot};

use crate::channel::PendingChanges;
use crate::expression::Expression;
use crate::hub::Reader;
use crate::interest::Interest;
use crate::limits::{READING_CHANGES, RECENT_BYTES_MAX};
use crate::queue::Waiting;
use crate::row::Side;
use crate::top::{Order, Place, Top};

/// Maximum number of documents or changes that are processed in one step.
const STEP_ROWS_MAX: usize = 256;
/// The first and the highest number of successors that a ranking without an index keeps.
const SPARE_ROWS_MIN: usize = 16;
const SPARE_ROWS_MAX: usize = 4096;

/// The first documents in an order.
pub(crate) struct Ranking {
    reader: Reader,
    order: Order,
    top: Top,
    /// The ranking includes all changes up to here.
    positions: LogPositions,
}

/// The result of a step.
pub(crate) enum Step {
    /// There were no pending changes.
    Nothing,
    /// The rows that result from some changes. May be empty.
    Rows(Vec<Datum>),
    /// The feed has ended.
    Closed(CloseReason),
}

impl Ranking {
    /// Reads the ranking from a snapshot, after which changes are received.
    pub(crate) fn new(reader: Reader, order: Order) -> Result<Self, ReqlError> {
        let snapshot = reader.start()?;
        let positions = snapshot.positions().clone();
        let mut ranking = Self { reader, order, top: Top::default(), positions };
        let spare_max = if ranking.order.keys.is_some() { SPARE_ROWS_MIN } else { 0 };
        ranking.top = ranking.read_top(snapshot, spare_max)?;
        Ok(ranking)
    }

    /// The initial rows of a feed that begins with the current ranking.
    pub(crate) fn initial(&self) -> Result<VecDeque<Datum>, ReqlError> {
        let format = &self.expression().format;
        let mut rows = VecDeque::with_capacity(self.top.entries.len());
        for (_, document) in self.order.sorted(&self.top.entries) {
            let shown = match &self.order.filter {
                Some(filter) => self.evaluate(|| filter.apply(document))?.flatten().is_some(),
                None => true,
            };
            if shown {
                rows.push_back(format.initial(document.clone(), Some(rows.len())));
            }
        }
        Ok(rows)
    }

    pub(crate) fn expression(&self) -> &Expression {
        self.reader.expression()
    }

    pub(crate) fn on_ready(&self, wake: Wake) {
        self.reader.on_ready(wake);
    }

    pub(crate) fn due_in_us(&self) -> Option<u64> {
        self.reader.due_in_us()
    }

    /// Applies some of the pending changes.
    pub(crate) fn step(&mut self) -> Result<Step, ReqlError> {
        let pending = self.reader.take(Budget { rows_max: STEP_ROWS_MAX, bytes_max: RECENT_BYTES_MAX });
        if pending.skipped == 0 && pending.waiting.is_empty() && !pending.has_more {
            return Ok(pending.closed.map_or(Step::Nothing, Step::Closed));
        }
        let limits = self.expression().limits.clone();
        within_steps(limits.as_deref(), READING_CHANGES + pending.waiting.len(), || self.apply_all(&pending))
            .map(Step::Rows)
    }

    /// Applies changes, and returns the resulting rows.
    fn apply_all(&mut self, pending: &PendingChanges) -> Result<Vec<Datum>, ReqlError> {
        let mut rows = Vec::new();
        self.begin();
        if pending.lost()? > 0 {
            // The current state includes the lost changes.
            self.reload()?;
        }
        for (at, waiting) in pending.waiting.iter().enumerate() {
            self.apply(waiting)?;
            self.check_size(self.top.bytes())?;
            // As in RethinkDB, the changes of one write take effect together in the order of the
            // primary key, and one after the other in that of an index.
            let continues = !matches!(self.expression().interest, Interest::Index { .. })
                && pending.waiting.get(at + 1).is_some_and(|next| waiting.is_in_write_of(next));
            if self.order.squash == Squash::Off && !continues {
                self.make_rows(&mut rows)?;
                self.begin();
            }
        }
        self.make_rows(&mut rows)?;
        Ok(rows)
    }

    /// Fails if a restricted user may not keep documents of this total size.
    fn check_size(&self, bytes: usize) -> Result<(), ReqlError> {
        match self.expression().limits.as_ref().map(|limits| limits.ranking_bytes_max) {
            Some(bytes_max) if bytes > bytes_max => Err(ReqlError::resource_limit(format!(
                "Limit reached: the documents of a changefeed with a `limit` may take at most {bytes_max} bytes."
            ))),
            _ => Ok(()),
        }
    }

    /// Runs a function of the query for one document. `None` if the document is omitted.
    fn evaluate<T>(&self, function: impl FnOnce() -> Result<T, ReqlError>) -> Result<Option<T>, ReqlError> {
        self.unless_omitted(self.expression().within_steps(1, function))
    }

    fn unless_omitted<T>(&self, result: Result<T, ReqlError>) -> Result<Option<T>, ReqlError> {
        match result {
            // Otherwise a restricted user could exhaust the limit once for each stored document.
            Err(error) if error.kind == ErrorKind::ResourceLimit && self.expression().limits.is_some() => {
                Err(error)
            }
            result => self.expression().unless_omitted(result),
        }
    }

    /// The values of the sort keys for a document. `None` if it is omitted.
    fn rank(&self, document: &Datum) -> Result<Option<Vec<Rank>>, ReqlError> {
        let Some(keys) = &self.order.keys else { return Ok(Some(Vec::new())) };
        self.evaluate(|| keys.rank(document))
    }

    /// The places of a document in the order: one for each time that the source finds it. `index_values` are those of a
    /// change, if it has them.
    fn places(
        &self,
        key: &Bytes,
        document: &Datum,
        index_values: Option<&[Datum]>,
    ) -> Result<Vec<Place>, ReqlError> {
        let Some(rank) = self.rank(document)? else { return Ok(Vec::new()) };
        let primary_key = || document.get(&self.order.primary_key).unwrap_or(Datum::Null);
        let mut values = match &self.expression().interest {
            Interest::Index { index, ranges } => {
                let values = self.expression().index_values(*index, document, index_values)?;
                ranges
                    .iter()
                    .flat_map(|range| values.iter().filter(|value| range.contains(value)))
                    .cloned()
                    .collect()
            }
            Interest::Keys(counts) => vec![primary_key(); counts.get(key).copied().unwrap_or(0)],
            Interest::All | Interest::Point(_) | Interest::Range(_) => vec![primary_key()],
        };
        values.sort();

        let mut places: Vec<Place> = Vec::with_capacity(values.len());
        for value in values {
            let copy = places.last().filter(|last| last.value == value).map_or(0, |last| last.copy + 1);
            places.push(Place { rank: rank.clone(), value, key: key.clone(), copy });
        }
        Ok(places)
    }

    fn read_top(&self, snapshot: ReadSnapshot, spare_max: usize) -> Result<Top, ReqlError> {
        let order = &self.order;
        if order.limit == 0 {
            return Ok(Top::default());
        }
        let operation = ReadOp {
            snapshot: Some(snapshot),
            direction: order.direction,
            ..ReadOp::new(self.expression().table, order.source.clone())
        };
        let mut stream = self.expression().read(operation)?;

        let mut top = Top::new(spare_max);
        let mut missing = if order.keys.is_some() { usize::MAX } else { order.skip + order.limit };
        while missing > 0 {
            let (documents, more) =
                stream.next_batch(Budget { rows_max: missing.min(STEP_ROWS_MAX), ..Budget::default() })?;
            for document in &documents {
                let is_kept = self.add_stored(&mut top, document)?;
                missing = missing.saturating_sub(is_kept.into());
            }
            top.touched.clear();
            if !more {
                return Ok(top);
            }
        }

        top.complete = false;
        Ok(top)
    }

    /// Adds a document to a ranking that is being read. Returns whether the filters keep it.
    fn add_stored(&self, top: &mut Top, document: &Datum) -> Result<bool, ReqlError> {
        let order = &self.order;
        let Some(view) = self.unless_omitted(self.expression().view(document))?.flatten() else {
            return Ok(false);
        };
        let Some(key) = document.get(&order.primary_key) else { return Ok(false) };
        let key = encode_long_primary(&key).map_err(|error| ReqlError::logic(error.to_string()))?;

        for place in self.places(&key, document, None)? {
            if top.covers(order, &place, top.last(order)) {
                top.insert(order, place, &view);
                top.trim(order);
                self.check_size(top.bytes())?;
            }
        }
        Ok(true)
    }

    /// Applies a change, or several combined changes of a document.
    fn apply(&mut self, waiting: &Waiting) -> Result<(), ReqlError> {
        let (Some(first), Some(last)) = (waiting.first().change(), waiting.last.change()) else {
            return Ok(());
        };
        if self.positions.include(last.log, last.position) {
            return Ok(());
        }
        let boundary = self.top.last(&self.order).cloned();

        // For combined changes, the ranking may already include the first one.
        let old_places = match &first.old {
            _ if self.positions.include(first.log, first.position) => self.top.places_of(&last.key),
            Some(old) => {
                let values = self.expression().values_of(first).map(|values| values.old.as_slice());
                self.places(&last.key, old, values)?
            }
            None => Vec::new(),
        };
        for place in &old_places {
            self.top.remove(&self.order, place);
        }

        if let Some(new) = &last.new
            && let Some(view) = self.expression().seen(new, 1)?.view
        {
            let values = self.expression().values_of(last).map(|values| values.new.as_slice());
            for place in self.places(&last.key, new, values)? {
                if self.top.covers(&self.order, &place, boundary.as_ref()) {
                    self.top.insert(&self.order, place, &view);
                }
            }
        }

        self.top.trim(&self.order);
        if self.top.entries.len() < self.order.limit && !self.top.complete {
            self.reload()?;
        }
        Ok(())
    }

    /// Reads the ranking again from the current state of the table.
    fn reload(&mut self) -> Result<(), ReqlError> {
        let snapshot = self.reader.start()?;
        self.positions = snapshot.positions().clone();

        let spare_max = (2 * self.top.spare_max).min(SPARE_ROWS_MAX);
        self.top.replace(self.read_top(snapshot, spare_max)?);
        Ok(())
    }

    /// Creates the rows for all changed places. A removed document is combined with an added one in
    /// the same row. Offsets are valid if the rows are applied in order: first the old document is
    /// removed at its offset, then the new one is inserted at its own.
    fn make_rows(&mut self, out: &mut Vec<Datum>) -> Result<(), ReqlError> {
        let touched = std::mem::take(&mut self.top.touched);
        let mut places = std::mem::take(&mut self.top.places_before);
        let (mut left, mut came) = (Vec::new(), Vec::new());
        for (place, before) in touched {
            let before = before.filter(|document| self.order.shows(document));
            let now = self.top.entries.get(&place).filter(|document| self.order.shows(document)).cloned();
            if before == now {
                continue;
            }
            if let Some(document) = before {
                left.push((place.clone(), document));
            }
            if let Some(document) = now {
                came.push((place, document));
            }
        }
        // RethinkDB's order: first documents that stay, by key; then those that left, each with the
        // last of those that came; then the rest of these.
        left.sort_by(|(one, _), (other, _)| one.key.cmp(&other.key));
        if self.order.direction == Direction::Forward {
            came.reverse();
        }
        let mut gone = Vec::new();
        let vacated: BTreeSet<Place> = left.iter().map(|(place, _)| place.clone()).collect();
        for old in left {
            // A document can have several places. It must not move to one that it has yet to leave.
            let same_place = came.iter().position(|(place, _)| *place == old.0);
            let free_place =
                || came.iter().position(|(place, _)| place.key == old.0.key && !vacated.contains(place));
            match same_place.or_else(free_place) {
                Some(at) => self.push_row(Some(&old), Some(&came.remove(at)), &mut places, out)?,
                None => gone.push(old),
            }
        }
        let mut came = came.into_iter();
        for old in gone {
            self.push_row(Some(&old), came.next().as_ref(), &mut places, out)?;
        }
        for new in came {
            self.push_row(None, Some(&new), &mut places, out)?;
        }
        Ok(())
    }

    /// Appends a row, and applies it to the places that readers have seen so far.
    fn push_row(
        &self,
        old: Option<&(Place, Datum)>,
        new: Option<&(Place, Datum)>,
        places: &mut Vec<Place>,
        out: &mut Vec<Datum>,
    ) -> Result<(), ReqlError> {
        let format = &self.expression().format;
        let (mut old_offset, mut new_offset) = (None, None);
        if format.offsets() {
            old_offset = old.map(|(place, _)| self.order.offset(places, place));
            if let Some(at) = old_offset.filter(|at| *at < places.len()) {
                places.remove(at);
            }
            new_offset = new.map(|(place, _)| self.order.offset(places, place));
            if let (Some(at), Some((place, _))) = (new_offset, new) {
                places.insert(at, place.clone());
            }
        }
        if let (Some((old_place, old)), Some((new_place, new))) = (old, new)
            && old_place.key == new_place.key
            && old == new
            && old_offset == new_offset
        {
            // The document moved in the index, but its position in the feed is the same.
            return Ok(());
        }
        let row = format.placed_change(
            old.map(|(_, document)| Side { document, offset: old_offset }),
            new.map(|(_, document)| Side { document, offset: new_offset }),
        );
        self.expression().deliver(row, out)
    }

    /// Records the current order before the first change.
    fn begin(&mut self) {
        if self.expression().format.offsets() && self.top.touched.is_empty() {
            let entries = self.order.sorted(&self.top.entries).into_iter();
            let shown = entries.filter(|(_, document)| self.order.shows(document));
            self.top.places_before = shown.map(|(place, _)| place.clone()).collect();
        }
    }
}
