//! Finding the channels for which a change is relevant, without examining all of them.

use std::collections::HashMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::IndexId;
use photondb_datum::Datum;
use photondb_plan::feed::Wake;
use photondb_table::{Change, DatumRange};
use smallvec::SmallVec;

use crate::channel::Channel;
use crate::interest::Interest;
use crate::ranges::Ranges;
use crate::shared_change::SharedChange;

type Channels = SmallVec<[Arc<Channel>; 1]>;

/// The callbacks of readers to wake for a change.
pub(crate) type Wakes = SmallVec<[Wake; 4]>;

/// The channels of a table, by their interest.
#[derive(Default)]
pub(crate) struct Routes {
    /// Channels for which all changes are relevant.
    all: Vec<Arc<Channel>>,
    points: HashMap<Bytes, Channels>,
    ranges: Ranges<Bytes, Arc<Channel>>,
    indexes: HashMap<IndexId, IndexRoutes>,
}

/// Channels by index values.
#[derive(Default)]
struct IndexRoutes {
    points: HashMap<Datum, Channels>,
    ranges: Ranges<Datum, Arc<Channel>>,
}

impl Routes {
    pub(crate) fn add(&mut self, channel: &Arc<Channel>) {
        match &channel.expression.interest {
            Interest::All => self.all.push(Arc::clone(channel)),
            Interest::Point(key) => self.points.entry(key.clone()).or_default().push(Arc::clone(channel)),
            Interest::Keys(keys) => {
                for key in keys.keys() {
                    self.points.entry(key.clone()).or_default().push(Arc::clone(channel));
                }
            }
            Interest::Range(range) => {
                self.ranges.add(range.start.clone(), range.end.clone(), Arc::clone(channel));
            }
            Interest::Index { index, ranges } => {
                let routes = self.indexes.entry(*index).or_default();
                for range in ranges {
                    routes.add(range, channel);
                }
            }
        }
    }

    pub(crate) fn remove(&mut self, channel: &Arc<Channel>) {
        match &channel.expression.interest {
            Interest::All => {
                if let Some(at) = self.all.iter().position(|other| Arc::ptr_eq(other, channel)) {
                    self.all.swap_remove(at);
                }
            }
            Interest::Point(key) => remove_point(&mut self.points, key, channel),
            Interest::Keys(keys) => {
                for key in keys.keys() {
                    remove_point(&mut self.points, key, channel);
                }
            }
            Interest::Range(range) => {
                self.ranges.remove(&range.start, |other| Arc::ptr_eq(other, channel));
            }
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
        let mut shared = None;
        let mut send = |channel: &Arc<Channel>| {
            let share = || SharedChange::new(Arc::clone(change), channel.gauge());
            channel.send(shared.get_or_insert_with(share), wakes);
        };
        self.all.iter().for_each(&mut send);
        self.points.get(&change.key).into_iter().flatten().for_each(&mut send);
        self.ranges.around(&change.key, &mut send);
        for (index, routes) in &self.indexes {
            routes.of_change(*index, change).iter().for_each(&mut send);
        }
    }

    /// Removes and returns all channels. Some may appear several times.
    pub(crate) fn clear(&mut self) -> Vec<Arc<Channel>> {
        let mut channels = std::mem::take(&mut self.all);
        channels.extend(self.points.drain().flat_map(|(_, channels)| channels));
        channels.extend(std::mem::take(&mut self.ranges).into_values());
        for (_, routes) in self.indexes.drain() {
            channels.extend(routes.into_channels());
        }
        channels
    }
}

impl IndexRoutes {
    fn add(&mut self, range: &DatumRange, channel: &Arc<Channel>) {
        match point(range) {
            Some(value) => self.points.entry(value.clone()).or_default().push(Arc::clone(channel)),
            None => self.ranges.add(range.left.clone(), range.right.clone(), Arc::clone(channel)),
        }
    }

    fn remove(&mut self, range: &DatumRange, channel: &Arc<Channel>) {
        match point(range) {
            Some(value) => remove_point(&mut self.points, value, channel),
            None => self.ranges.remove(&range.left, |other| Arc::ptr_eq(other, channel)),
        }
    }

    /// The channels that are interested in an index value of the document before or after a change.
    /// Each appears once.
    fn of_change(&self, index: IndexId, change: &Change) -> Vec<Arc<Channel>> {
        // Without values, send the change to all of them. They report why the index cannot be used.
        let Some(values) = change.index_values(index) else { return self.channels() };
        let mut found = Vec::new();
        for value in values.old.iter().chain(&values.new) {
            found.extend(self.points.get(value).into_iter().flatten().cloned());
            self.ranges.around(value, &mut |channel| found.push(Arc::clone(channel)));
        }
        distinct(found)
    }

    fn channels(&self) -> Vec<Arc<Channel>> {
        let mut channels: Vec<_> = self.points.values().flatten().cloned().collect();
        self.ranges.for_each(&mut |channel| channels.push(Arc::clone(channel)));
        distinct(channels)
    }

    fn into_channels(self) -> impl Iterator<Item = Arc<Channel>> {
        self.points.into_values().flatten().chain(self.ranges.into_values())
    }
}

fn distinct(mut channels: Vec<Arc<Channel>>) -> Vec<Arc<Channel>> {
    channels.sort_unstable_by_key(|channel| Arc::as_ptr(channel).addr());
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

fn remove_point<K: std::hash::Hash + Eq>(points: &mut HashMap<K, Channels>, key: &K, channel: &Arc<Channel>) {
    let Some(channels) = points.get_mut(key) else { return };
    if let Some(at) = channels.iter().position(|other| Arc::ptr_eq(other, channel)) {
        channels.swap_remove(at);
    }
    if channels.is_empty() {
        points.remove(key);
    }
}
