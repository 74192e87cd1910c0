//! Finding the channels for which a change is relevant, without examining all of them.
//!
//! A channel is found by its interest, or by the values that make documents visible to its readers.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::IndexId;
use photondb_datum::Datum;
use photondb_plan::feed::Wake;
use photondb_plan::feed_access::{RouteField, ViewRoute};
use photondb_table::{Change, DatumRange};
use smallvec::SmallVec;

use crate::bucket::{Bucket, address};
use crate::channel::Channel;
use crate::interest::Interest;
use crate::ranges::Ranges;
use crate::sending::Sending;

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
    indexes: HashMap<IndexId, IndexRoutes>,
    /// The channels that are found by their views, by address. A view without values is in none of the `fields`.
    viewers: HashMap<usize, Arc<Channel>>,
    fields: Vec<FieldRoutes>,
}

/// Channels by index values.
#[derive(Default)]
struct IndexRoutes {
    points: HashMap<Datum, Channels>,
    ranges: Ranges<Datum, Arc<Channel>>,
}

/// Channels by the values of a field that can make a document visible.
struct FieldRoutes {
    field: Arc<dyn RouteField>,
    values: HashMap<Datum, Channels>,
}

impl Routes {
    pub(crate) fn add(&mut self, channel: &Arc<Channel>) {
        let interest = &channel.expression.interest;
        if let Some(routes) = channel.expression.view_routes()
            && self.prefers_view(interest, &routes)
        {
            return self.add_viewer(channel, routes);
        }
        match interest {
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

    /// Whether a channel is better found by its view. Keys of its own are preferred, unless more channels have them:
    /// many users may follow the same value of an index, each for their own documents.
    fn prefers_view(&self, interest: &Interest, routes: &[ViewRoute]) -> bool {
        let with_same_keys: Option<usize> = match interest {
            Interest::All | Interest::Range(_) => None,
            Interest::Point(key) => Some(count(&self.points, key)),
            Interest::Keys(keys) => Some(keys.keys().map(|key| count(&self.points, key)).sum()),
            Interest::Index { index, ranges } => {
                let routes = self.indexes.get(index);
                let with_value = |value| routes.map_or(0, |routes| count(&routes.points, value));
                ranges.iter().map(|range| point(range).map(with_value)).sum()
            }
        };
        let with_same_values = |route: &ViewRoute| -> usize {
            let Some(known) = self.field_position(route).map(|at| &self.fields[at]) else { return 0 };
            route.values.iter().map(|value| count(&known.values, value)).sum()
        };
        with_same_keys.is_none_or(|others| others > routes.iter().map(with_same_values).sum())
    }

    fn field_position(&self, route: &ViewRoute) -> Option<usize> {
        self.fields.iter().position(|known| known.field.name() == route.field.name())
    }

    fn add_viewer(&mut self, channel: &Arc<Channel>, routes: Vec<ViewRoute>) {
        self.viewers.insert(address(channel), Arc::clone(channel));
        for route in routes.into_iter().filter(|route| !route.values.is_empty()) {
            let at = self.field_position(&route).unwrap_or_else(|| {
                self.fields.push(FieldRoutes { field: route.field, values: HashMap::new() });
                self.fields.len() - 1
            });
            for value in route.values {
                self.fields[at].values.entry(value).or_default().add(channel);
            }
        }
    }

    fn remove_viewer(&mut self, channel: &Arc<Channel>) {
        for route in channel.expression.view_routes().into_iter().flatten() {
            let Some(at) = self.field_position(&route) else { continue };
            for value in &route.values {
                remove_point(&mut self.fields[at].values, value, channel);
            }
        }
        self.fields.retain(|known| !known.values.is_empty());
    }

    pub(crate) fn remove(&mut self, channel: &Arc<Channel>) {
        if self.viewers.remove(&address(channel)).is_some() {
            return self.remove_viewer(channel);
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
                if routes.points.is_empty() && routes.ranges.is_empty() {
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
            self.visit_viewers(change, &mut send);
        }
    }

    /// Visits each channel once whose view has a value of the document before or after a change.
    fn visit_viewers(&self, change: &Change, visit: &mut impl FnMut(&Arc<Channel>)) {
        let mut found: SmallVec<[&[Arc<Channel>]; 4]> = SmallVec::new();
        for FieldRoutes { field, values } in &self.fields {
            for document in change.old.iter().chain(&change.new) {
                field.visit_values(document, &mut |value| found.extend(values.get(value).map(Bucket::items)));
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
        let Self { all, points, ranges, indexes, viewers, .. } = std::mem::take(self);
        let mut channels: Vec<_> = all.into_iter().chain(points.into_values().flatten()).collect();
        channels.extend(ranges.into_values().chain(viewers.into_values()));
        channels.extend(indexes.into_values().flat_map(IndexRoutes::into_channels));
        channels
    }
}

impl IndexRoutes {
    fn add(&mut self, range: &DatumRange, channel: &Arc<Channel>) {
        match point(range) {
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
        match point(range) {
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

/// The value of a range that contains only one.
fn point(range: &DatumRange) -> Option<&Datum> {
    match (&range.left, &range.right) {
        (Bound::Included(left), Bound::Included(right)) if left == right => Some(left),
        _ => None,
    }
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
