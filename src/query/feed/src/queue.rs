//! The queue of a reader with `squash`, which combines the changes of each document.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;

use crate::event::Event;
use crate::gauge::{ALLOCATION_BYTES, Charge, Gauge};

/// How long a half-full queue is still held back, in microseconds, so that all changes of a query
/// are delivered together.
const BURST_US: u64 = 5_000;

/// One or several changes of a document that are delivered as one.
pub(crate) struct Waiting {
    /// The oldest of several.
    pub(crate) earlier: Option<Event>,
    pub(crate) last: Event,
}

impl Waiting {
    pub(crate) fn one(event: Event) -> Self {
        Self { earlier: None, last: event }
    }

    pub(crate) fn first(&self) -> &Event {
        self.earlier.as_ref().unwrap_or(&self.last)
    }

    /// Whether this change and the next one come from the same write.
    pub(crate) fn is_in_write_of(&self, next: &Self) -> bool {
        match (self.last.change(), next.first().change()) {
            (Some(this), Some(next)) => (this.log, this.position) == (next.log, next.position),
            _ => false,
        }
    }

    /// Reads spilled events into memory.
    pub(crate) fn load(&mut self, gauge: &Arc<Gauge>) {
        self.last.load(gauge);
        self.earlier.iter_mut().for_each(|earlier| earlier.load(gauge));
        if self.earlier.is_some() && (self.first().change().is_none() || self.last.change().is_none()) {
            *self = Self::one(Event::Lost(1));
        }
    }
}

struct Entry {
    waiting: Waiting,
    /// The key of its document, if later changes may be combined with it.
    key: Option<Bytes>,
    /// The size of its largest event.
    bytes: usize,
}

pub(crate) struct SquashQueue {
    entries: VecDeque<Entry>,
    bytes: u64,
    /// Number of the first entry, counted from the start of the queue.
    front: u64,
    /// For each key, the number of the entry with which a new change is combined.
    joinable: HashMap<Bytes, u64>,
    key_bytes: usize,
    /// When held-back changes can be read.
    due_us: Option<u64>,
    /// The memory of `entries` and `joinable`. Events count their own, because readers share them.
    charge: Charge,
}

impl SquashQueue {
    pub(crate) fn new(gauge: &Arc<Gauge>) -> Self {
        Self {
            entries: VecDeque::new(),
            bytes: 0,
            front: 0,
            joinable: HashMap::new(),
            key_bytes: 0,
            due_us: None,
            charge: Charge::new(gauge, 0),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Number of changes that a reader misses without it.
    pub(crate) fn change_count(&self) -> u64 {
        self.entries.iter().map(|entry| entry.waiting.last.change_count()).sum()
    }

    /// Adds an event that has arrived with some size. Events with the same key are combined.
    pub(crate) fn push(&mut self, event: Event, bytes: usize, key: Option<&Bytes>) {
        if let Some(number) = key.and_then(|key| self.joinable.get(key)) {
            let entry = &mut self.entries[(number - self.front) as usize];
            let previous = std::mem::replace(&mut entry.waiting.last, event);
            entry.waiting.earlier.get_or_insert(previous);
            self.bytes += bytes.saturating_sub(entry.bytes) as u64;
            entry.bytes = entry.bytes.max(bytes);
            return;
        }

        // A key may be a slice of a whole page.
        let key = key.map(|key| Bytes::copy_from_slice(key));
        if let Some(key) = &key {
            self.joinable.insert(key.clone(), self.front + self.len() as u64);
            self.key_bytes += key.len() + ALLOCATION_BYTES;
        }
        self.entries.push_back(Entry { waiting: Waiting::one(event), key, bytes });
        self.bytes += bytes as u64;

        let entries = self.entries.capacity() * size_of::<Entry>();
        self.charge.set(entries + self.joinable.capacity() * size_of::<(Bytes, u64)>() + self.key_bytes);
    }

    /// Holds the queue back for some time after an arrival, unless it is due earlier or half full.
    pub(crate) fn hold_back(&mut self, arrived_us: u64, seconds: f64, rows_max: usize) {
        let held_us = if self.room(rows_max) == 0 { BURST_US } else { (seconds * 1e6) as u64 };
        let due_us = arrived_us.saturating_add(held_us);
        self.due_us = Some(self.due_us.map_or(due_us, |earlier| earlier.min(due_us)));
    }

    /// Number of changes that can be added until the queue is more than half full.
    pub(crate) fn room(&self, rows_max: usize) -> usize {
        (rows_max / 2 + 1).saturating_sub(self.len())
    }

    /// Removes the oldest entry, and returns it with its size.
    pub(crate) fn pop(&mut self) -> Option<(Waiting, usize)> {
        let Entry { waiting, key, bytes } = self.entries.pop_front()?;
        if let Some(key) = key {
            self.joinable.remove(&key);
            self.key_bytes -= key.len() + ALLOCATION_BYTES;
        }
        self.front += 1;
        self.bytes -= bytes as u64;
        Some((waiting, bytes))
    }

    /// When held-back changes can be read.
    pub(crate) fn due_us(&self) -> Option<u64> {
        self.due_us
    }
}
