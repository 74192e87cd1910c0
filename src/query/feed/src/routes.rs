//! Finding the channels for which a change is relevant, without examining all of them.
//!
//! A channel is found by its interest, by the values that make documents visible to its readers, or by one condition of
//! its filter: whichever it shares with the fewest other channels.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::IndexId;
use photondb_datum::Datum;
use photondb_plan::feed::Wake;
use photondb_plan::feed_filter::{FieldRoute, RouteField};
use photondb_table::{Change, DatumRange};
use smallvec::SmallVec;

use crate::bucket::{Bucket, address};
use crate::channel::Channel;
use crate::interest::Interest;
use crate::ranges::Ranges;
use crate::sending::Sending;

/// A range with an open end counts as if this many channels had it, because it probably includes many documents.
const OPEN_RANGE_CROWD: usize = 16;

type Channels = Bucket<Channel>;

/// The callbacks of readers to wake for a change.
pub(crate) type Wakes = SmallVec<[Wake; 4]>;

/// The channels of a table.
#[derive(Default)]
pub(crate) struct Routes {
    /// Channels for which all changes are relevant.
    all: Channels,
    points: HashMap<Bytes, Channels>,
    ranges: Ranges<Bytes, Arc<Channel>>,
    indexes: HashMap<IndexId, ValueRoutes>,
    /// The channels that are found by fields, by address. One whose routes have no values is in none of the `fields`.
    found_by_fields: HashMap<usize, (Arc<Channel>, Choice)>,
    fields: HashMap<String, FieldRoutes>,
}

/// The routes of fields by which a channel is found.
#[derive(Clone, Copy)]
enum Choice {
    View,
    /// The condition of its filter with this number.
    Condition(usize),
}

impl Choice {
    fn routes(self, channel: &Channel) -> Option<Vec<FieldRoute>> {
        match self {
            Self::View => channel.expression.restriction()?.routes(),
            Self::Condition(number) => channel.expression.filter.as_ref()?.routes.get(number).cloned(),
        }
    }
}

/// Channels by the values of an index or a field.
#[derive(Default)]
struct ValueRoutes {
    points: HashMap<Datum, Channels>,
    ranges: Ranges<Datum, Arc<Channel>>,
}

/// Channels by the values of a field.
struct FieldRoutes {
    field: Arc<dyn RouteField>,
    values: ValueRoutes,
}

impl Routes {
    pub(crate) fn add(&mut self, channel: &Arc<Channel>) {
        if let Some((choice, routes)) = self.choose_fields(channel) {
            self.found_by_fields.insert(address(channel), (Arc::clone(channel), choice));
            return self.add_fields(channel, &routes);
        }
        match &channel.expression.interest {
            Interest::All => self.all.add(channel),
            Interest::Point(key) => self.points.entry(key.clone()).or_default().add(channel),
            Interest::Keys(keys) => {
                for key in keys.keys() {
                    self.points.entry(key.clone()).or_default().add(channel);
                }
            }
            Interest::Range(range) => {
                self.ranges.add(
                    range.start.clone(),
                    range.end.clone(),
                    address(channel),
                    Arc::clone(channel),
                );
            }
            Interest::Index { index, ranges } => {
                let routes = self.indexes.entry(*index).or_default();
                for range in ranges {
                    routes.add(range, channel);
                }
            }
        }
    }

    /// The fields by which a channel is found best. `None` if its interest is as good. Many users may follow the same value
    /// of an index, each for their own documents, and one user may have many filters.
    fn choose_fields(&self, channel: &Channel) -> Option<(Choice, Vec<FieldRoute>)> {
        let conditions = channel.expression.filter.as_ref().map_or(0, |filter| filter.routes.len());
        let choices = std::iter::once(Choice::View).chain((0..conditions).map(Choice::Condition));
        let possible = choices.filter_map(|choice| Some((choice, choice.routes(channel)?)));
        let (choice, routes) = possible.min_by_key(|(_, routes)| self.field_crowd(routes))?;

        let is_better = self.field_crowd(&routes) < self.interest_crowd(&channel.expression.interest);
        is_better.then_some((choice, routes))
    }

    /// Estimates how many other channels a change finds together with one that has some interest.
    fn interest_crowd(&self, interest: &Interest) -> usize {
        match interest {
            Interest::All => usize::MAX,
            Interest::Range(range) => range_crowd(&self.ranges, &range.start, &range.end),
            Interest::Point(key) => count(&self.points, key),
            Interest::Keys(keys) => keys.keys().map(|key| count(&self.points, key)).sum(),
            Interest::Index { index, ranges } => {
                ranges.iter().map(|range| ValueRoutes::crowd(self.indexes.get(index), range)).sum()
            }
        }
    }

    /// The same for one with some routes.
    fn field_crowd(&self, routes: &[FieldRoute]) -> usize {
        let crowd = |route: &FieldRoute| -> usize {
            let known = self.fields.get(route.field.name()).map(|known| &known.values);
            all_ranges(route).map(|range| ValueRoutes::crowd(known, &range)).sum()
        };
        routes.iter().map(crowd).sum()
    }

    fn add_fields(&mut self, channel: &Arc<Channel>, routes: &[FieldRoute]) {
        for route in routes {
            let new = || FieldRoutes { field: Arc::clone(&route.field), values: ValueRoutes::default() };
            let known = self.fields.entry(route.field.name().to_owned()).or_insert_with(new);
            all_ranges(route).for_each(|range| known.values.add(&range, channel));
        }
    }

    fn remove_fields(&mut self, channel: &Arc<Channel>, routes: &[FieldRoute]) {
        for route in routes {
            let Some(known) = self.fields.get_mut(route.field.name()) else { continue };
            all_ranges(route).for_each(|range| known.values.remove(&range, channel));
            if known.values.is_empty() {
                self.fields.remove(route.field.name());
            }
        }
    }

    pub(crate) fn remove(&mut self, channel: &Arc<Channel>) {
        if let Some((_, choice)) = self.found_by_fields.remove(&address(channel)) {
            return self.remove_fields(channel, &choice.routes(channel).unwrap_or_default());
        }
        match &channel.expression.interest {
            Interest::All => self.all.remove(channel),
            Interest::Point(key) => remove_point(&mut self.points, key, channel),
            Interest::Keys(keys) => {
                for key in keys.keys() {
                    remove_point(&mut self.points, key, channel);
                }
            }
            Interest::Range(range) => self.ranges.remove(&range.start, address(channel)),
            Interest::Index { index, ranges } => {
                let Some(routes) = self.indexes.get_mut(index) else { return };
                for range in ranges {
                    routes.remove(range, channel);
                }
                if routes.is_empty() {
                    self.indexes.remove(index);
                }
            }
        }
    }

    /// Adds a change to all interested channels. Adds the readers to wake to `wakes`.
    pub(crate) fn send(&self, change: &Arc<Change>, wakes: &mut Wakes) {
        let mut sending = Sending::new(change, wakes);
        let mut send = |channel: &Arc<Channel>| sending.send(channel);
        self.all.items().iter().for_each(&mut send);
        under(&self.points, &change.key).iter().for_each(&mut send);
        self.ranges.around(&change.key, &mut send);
        for (index, routes) in &self.indexes {
            routes.of_change(*index, change).iter().for_each(&mut send);
        }
        if !self.fields.is_empty() {
            self.visit_by_fields(change, &mut send);
        }
    }

    /// Visits each channel once whose routes have a value of the document before or after a change.
    fn visit_by_fields(&self, change: &Change, visit: &mut impl FnMut(&Arc<Channel>)) {
        let mut found: SmallVec<[&[Arc<Channel>]; 4]> = SmallVec::new();
        for FieldRoutes { field, values } in self.fields.values() {
            for document in change.old.iter().chain(&change.new) {
                field.visit_values(document, &mut |value| {
                    found.extend(values.points.get(value).map(Bucket::items));
                    values.ranges.around(value, &mut |channel| found.push(std::slice::from_ref(channel)));
                });
            }
        }
        // Usually both versions of the document lead to the same channels.
        found.sort_unstable_by_key(|channels| channels.as_ptr().addr());
        found.dedup_by_key(|channels| channels.as_ptr().addr());
        if let [channels] = found.as_slice() {
            return channels.iter().for_each(visit);
        }
        let mut seen = HashSet::new();
        found.into_iter().flatten().filter(|channel| seen.insert(address(channel))).for_each(visit);
    }

    /// Removes and returns all channels. Some may appear several times.
    pub(crate) fn clear(&mut self) -> Vec<Arc<Channel>> {
        let Self { all, points, ranges, indexes, found_by_fields, .. } = std::mem::take(self);
        let mut channels: Vec<_> = all.into_iter().chain(points.into_values().flatten()).collect();
        channels
            .extend(ranges.into_values().chain(found_by_fields.into_values().map(|(channel, _)| channel)));
        channels.extend(indexes.into_values().flat_map(ValueRoutes::into_channels));
        channels
    }
}

impl ValueRoutes {
    fn is_empty(&self) -> bool {
        self.points.is_empty() && self.ranges.is_empty()
    }

    /// Estimates how many channels a value in a range finds.
    fn crowd(routes: Option<&Self>, range: &DatumRange) -> usize {
        match (routes, range.as_point()) {
            (None, _) => Self::crowd(Some(&Self::default()), range),
            (Some(routes), Some(value)) => count(&routes.points, value),
            (Some(routes), None) => range_crowd(&routes.ranges, &range.left, &range.right),
        }
    }

    fn add(&mut self, range: &DatumRange, channel: &Arc<Channel>) {
        match range.as_point() {
            Some(value) => self.points.entry(value.clone()).or_default().add(channel),
            None => self.ranges.add(
                range.left.clone(),
                range.right.clone(),
                address(channel),
                Arc::clone(channel),
            ),
        }
    }

    fn remove(&mut self, range: &DatumRange, channel: &Arc<Channel>) {
        match range.as_point() {
            Some(value) => remove_point(&mut self.points, value, channel),
            None => self.ranges.remove(&range.left, address(channel)),
        }
    }

    /// The channels that are interested in an index value of the document before or after a change.
    /// Each appears once.
    fn of_change(&self, index: IndexId, change: &Change) -> Vec<Arc<Channel>> {
        // Without values, send the change to all of them. They report why the index cannot be used.
        let Some(values) = change.index_values(index) else { return self.channels() };
        let mut found = Vec::new();
        for value in values.old.iter().chain(&values.new) {
            found.extend_from_slice(under(&self.points, value));
            self.ranges.around(value, &mut |channel| found.push(Arc::clone(channel)));
        }
        distinct(found)
    }

    fn channels(&self) -> Vec<Arc<Channel>> {
        let mut channels: Vec<_> = self.points.values().flat_map(Bucket::items).cloned().collect();
        self.ranges.for_each(&mut |channel| channels.push(Arc::clone(channel)));
        distinct(channels)
    }

    fn into_channels(self) -> impl Iterator<Item = Arc<Channel>> {
        self.points.into_values().flatten().chain(self.ranges.into_values())
    }
}

fn distinct(mut channels: Vec<Arc<Channel>>) -> Vec<Arc<Channel>> {
    channels.sort_unstable_by_key(address);
    channels.dedup_by(|left, right| Arc::ptr_eq(left, right));
    channels
}

fn all_ranges(route: &FieldRoute) -> impl Iterator<Item = DatumRange> {
    route.values.iter().cloned().map(DatumRange::point).chain(route.ranges.iter().cloned())
}

/// Estimates how many ranges overlap a new one. It counts itself, so that a single value wins a tie.
fn range_crowd<K: Ord>(ranges: &Ranges<K, Arc<Channel>>, start: &Bound<K>, end: &Bound<K>) -> usize {
    let (Bound::Included(start) | Bound::Excluded(start), Bound::Included(end) | Bound::Excluded(end)) =
        (start, end)
    else {
        return OPEN_RANGE_CROWD + ranges.len();
    };

    let mut crowd = 1;
    ranges.touching(start, end, &mut || crowd += 1);
    crowd
}

/// The channels under a key.
pub(crate) fn under<'a, K: Hash + Eq>(points: &'a HashMap<K, Channels>, key: &K) -> &'a [Arc<Channel>] {
    points.get(key).map_or(&[], Bucket::items)
}

fn count<K: Hash + Eq>(points: &HashMap<K, Channels>, key: &K) -> usize {
    under(points, key).len()
}

pub(crate) fn remove_point<K: Hash + Eq>(points: &mut HashMap<K, Channels>, key: &K, channel: &Arc<Channel>) {
    let Some(channels) = points.get_mut(key) else { return };
    channels.remove(channel);
    if channels.items().is_empty() {
        points.remove(key);
    }
}
