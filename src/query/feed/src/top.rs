//! The first documents in an order, and their pending changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, Text};
use photondb_plan::feed::{FeedScope, FeedTransform, Squash};
use photondb_plan::feed_order::{FeedSort, Rank, RankingPlan, SortKeys};
use photondb_table::{Direction, Source};

use crate::shared_change::copy;

/// Maximum size of the spare documents of a ranking, in bytes.
const SPARE_BYTES_MAX: usize = 1024 * 1024;

type Entries = BTreeMap<Place, Datum>;

/// An order with a limit.
pub(crate) struct Order {
    /// The documents. Without `keys`, it reads them in this order.
    pub(crate) source: Source,
    pub(crate) keys: Option<Arc<dyn SortKeys>>,
    pub(crate) primary_key: Text,
    pub(crate) direction: Direction,
    pub(crate) skip: usize,
    pub(crate) limit: usize,
    pub(crate) squash: Squash,
    /// Selects which of the first documents appear in the feed. `None` for all.
    pub(crate) filter: Option<Arc<dyn FeedTransform>>,
}

/// The place of a document in the order. Documents in a multi index can have several.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    /// The values of the sort keys, if there are any.
    pub(crate) rank: Vec<Rank>,
    /// The value by which the source finds the document.
    pub(crate) value: Datum,
    pub(crate) key: Bytes,
    /// Distinguishes the entries of a document with the same value.
    pub(crate) copy: usize,
}

/// The beginning of the order in three consecutive parts, and the changes of the middle one since rows were last created.
/// A part only has documents if those before it are full.
#[derive(Default)]
pub(crate) struct Top {
    /// The documents before the page of the feed.
    skipped: Entries,
    /// The documents of the feed.
    pub(crate) entries: Entries,
    /// Their successors, which save reading the table when one leaves.
    spare: Entries,
    pub(crate) spare_max: usize,
    /// For each changed place of `entries`, its original content.
    pub(crate) touched: BTreeMap<Place, Option<Datum>>,
    /// The places in the feed before the first change, in order. Only for feeds with offsets.
    pub(crate) places_before: Vec<Place>,
    /// Whether these are all matching documents, instead of the first ones.
    pub(crate) complete: bool,
    /// Memory of all parts in bytes.
    bytes: usize,
    spare_bytes: usize,
}

/// Memory of an entry of a ranking in bytes.
fn entry_bytes(place: &Place, document: &Datum) -> usize {
    let keys = place.rank.iter().filter_map(Rank::value).map(Datum::memory_bytes);
    size_of::<(Place, Datum)>() + document.memory_bytes() + keys.sum::<usize>()
}

impl Order {
    /// `None` for a feed without a limit.
    pub(crate) fn of(
        scope: &FeedScope,
        plan: RankingPlan,
        primary_key: Text,
        squash: Squash,
    ) -> Option<Self> {
        let (keys, direction, limit) = match (plan.sort, scope) {
            (Some(FeedSort { keys, limit }), _) => (Some(keys), Direction::Forward, limit),
            (None, FeedScope::OrderLimit { direction, limit, .. }) => (None, *direction, *limit),
            (None, _) => return None,
        };
        let filter = plan.filter_after_limit;
        Some(Self {
            source: scope.source(),
            keys,
            primary_key,
            direction,
            skip: plan.skip,
            limit,
            squash,
            filter,
        })
    }

    fn last<'a>(&self, entries: &'a Entries) -> Option<&'a Place> {
        match self.direction {
            Direction::Forward => entries.keys().next_back(),
            Direction::Backward => entries.keys().next(),
        }
    }

    fn pop_first(&self, entries: &mut Entries) -> Option<(Place, Datum)> {
        match self.direction {
            Direction::Forward => entries.pop_first(),
            Direction::Backward => entries.pop_last(),
        }
    }

    fn pop_last(&self, entries: &mut Entries) -> Option<(Place, Datum)> {
        match self.direction {
            Direction::Forward => entries.pop_last(),
            Direction::Backward => entries.pop_first(),
        }
    }

    pub(crate) fn is_after(&self, place: &Place, boundary: &Place) -> bool {
        match self.direction {
            Direction::Forward => place > boundary,
            Direction::Backward => place < boundary,
        }
    }

    /// Number of places before another one. `places` must be sorted in this order.
    pub(crate) fn offset(&self, places: &[Place], place: &Place) -> usize {
        places.partition_point(|other| self.is_after(place, other))
    }

    /// Whether a document appears in the feed. If the filter fails, it does not.
    pub(crate) fn shows(&self, document: &Datum) -> bool {
        self.filter.as_ref().is_none_or(|filter| filter.apply(document).is_ok_and(|kept| kept.is_some()))
    }

    /// The entries in this order.
    pub(crate) fn sorted<'a>(&self, entries: &'a Entries) -> Vec<(&'a Place, &'a Datum)> {
        match self.direction {
            Direction::Forward => entries.iter().collect(),
            Direction::Backward => entries.iter().rev().collect(),
        }
    }
}

impl Top {
    /// The ranking of no documents.
    pub(crate) fn new(spare_max: usize) -> Self {
        Self { spare_max, complete: true, ..Self::default() }
    }

    /// Memory of the documents up to the end of the page, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes - self.spare_bytes
    }

    /// The last known place.
    pub(crate) fn last(&self, order: &Order) -> Option<&Place> {
        [&self.spare, &self.entries, &self.skipped].into_iter().find_map(|part| order.last(part))
    }

    /// Whether no unknown document can be before a place, given the last one that was known.
    pub(crate) fn covers(&self, order: &Order, place: &Place, last: Option<&Place>) -> bool {
        self.complete || last.is_some_and(|last| !order.is_after(place, last))
    }

    /// Adds a document. The last one of each full part moves to the next.
    pub(crate) fn insert(&mut self, order: &Order, mut place: Place, document: &Datum) {
        // A read finds a document once for each of its places.
        self.remove(order, &place);

        // Copies, because the originals may be parts of pages.
        place.key = Bytes::copy_from_slice(&place.key);
        for value in place.rank.iter_mut().filter_map(Rank::value_mut).chain([&mut place.value]) {
            *value = copy(value);
        }
        let document = copy(document);
        self.bytes += entry_bytes(&place, &document);
        self.skipped.insert(place, document);

        if self.skipped.len() > order.skip
            && let Some((place, document)) = order.pop_last(&mut self.skipped)
        {
            self.show(place, document);
        }
        if self.entries.len() > order.limit
            && let Some((place, document)) = order.pop_last(&mut self.entries)
        {
            self.note_hidden(&place, &document);
            self.spare_bytes += entry_bytes(&place, &document);
            self.spare.insert(place, document);
        }
    }

    /// Forgets the spare documents beyond their limits.
    pub(crate) fn trim(&mut self, order: &Order) {
        while (self.spare.len() > self.spare_max || self.spare_bytes > SPARE_BYTES_MAX)
            && let Some((place, document)) = order.pop_last(&mut self.spare)
        {
            self.spare_bytes -= entry_bytes(&place, &document);
            self.bytes -= entry_bytes(&place, &document);
            self.complete = false;
        }
    }

    /// Removes a document if it is known. The first one of each later part moves up.
    pub(crate) fn remove(&mut self, order: &Order, place: &Place) {
        if let Some((place, document)) = self.skipped.remove_entry(place) {
            self.bytes -= entry_bytes(&place, &document);
        } else if let Some((place, document)) = self.entries.remove_entry(place) {
            self.bytes -= entry_bytes(&place, &document);
            self.note_hidden(&place, &document);
        } else if let Some((place, document)) = self.spare.remove_entry(place) {
            self.bytes -= entry_bytes(&place, &document);
            self.spare_bytes -= entry_bytes(&place, &document);
        }

        if self.skipped.len() < order.skip
            && let Some((place, document)) = order.pop_first(&mut self.entries)
        {
            self.note_hidden(&place, &document);
            self.skipped.insert(place, document);
        }
        if self.entries.len() < order.limit
            && let Some((place, document)) = order.pop_first(&mut self.spare)
        {
            self.spare_bytes -= entry_bytes(&place, &document);
            self.show(place, document);
        }
    }

    /// The places of a document.
    pub(crate) fn places_of(&self, key: &Bytes) -> Vec<Place> {
        let all = self.skipped.keys().chain(self.entries.keys()).chain(self.spare.keys());
        all.filter(|place| place.key == *key).cloned().collect()
    }

    /// Takes the documents of a newer ranking, and notes the differences.
    pub(crate) fn replace(&mut self, newer: Self) {
        let older = std::mem::replace(self, newer);
        self.touched = older.touched;
        self.places_before = older.places_before;

        for (place, document) in &older.entries {
            self.note_hidden(place, document);
        }
        for place in self.entries.keys() {
            self.touched.entry(place.clone()).or_insert(None);
        }
    }

    fn show(&mut self, place: Place, document: Datum) {
        self.touched.entry(place.clone()).or_insert(None);
        self.entries.insert(place, document);
    }

    /// Notes that a document has been taken from `entries`.
    fn note_hidden(&mut self, place: &Place, document: &Datum) {
        self.touched.entry(place.clone()).or_insert_with(|| Some(document.clone()));
    }
}
