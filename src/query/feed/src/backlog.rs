//! A numbered list of events. The newest ones are kept as they arrived, and the others are copied or spilled.

use std::collections::VecDeque;

use crate::event::Event;
use crate::expression::Expression;
use crate::gauge::Charge;
use crate::limits::{RECENT_BYTES_MAX, RECENT_EVENTS_MAX};

/// While memory is scarce, the limits of recent events are divided by this.
const SCARCITY_DIVISOR: usize = 8;
/// Lists with at most this capacity are neither counted nor shrunk.
const SMALL_CAPACITY: usize = 64;

/// Events, each of which is removed when all its readers have passed it.
#[derive(Default)]
pub(crate) struct Backlog {
    entries: VecDeque<Entry>,
    /// Number of the first entry, counted from the start of the channel.
    first: u64,
    bytes: u64,
    /// Number of entries at the front that are in their [stored](Event::stored) form.
    stored: usize,
    /// The size of the others.
    recent_bytes: usize,
    /// The memory of a long list. Events count their own, because channels share them.
    charge: Option<Charge>,
}

pub(crate) struct Entry {
    pub(crate) event: Event,
    /// The size with which it arrived.
    pub(crate) bytes: u32,
    readers_left: u32,
}

/// Neither memory nor disk can take more events.
pub(crate) struct NoRoom;

impl Backlog {
    pub(crate) fn first(&self) -> u64 {
        self.first
    }

    /// Number of the next event.
    pub(crate) fn end(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Whether it has more than a reader that keeps up would leave.
    pub(crate) fn is_long(&self) -> bool {
        self.len() >= RECENT_EVENTS_MAX
            || self.bytes >= RECENT_BYTES_MAX as u64
            || self.is_spilled(self.first)
    }

    pub(crate) fn is_spilled(&self, number: u64) -> bool {
        self.get(number).is_some_and(|entry| matches!(entry.event, Event::Spilled(_)))
    }

    /// Number of the oldest event that is as it arrived.
    pub(crate) fn first_recent(&self) -> u64 {
        self.first + self.stored as u64
    }

    pub(crate) fn get(&self, number: u64) -> Option<&Entry> {
        self.entries.get(number.checked_sub(self.first)? as usize)
    }

    /// Appends an event. The caller then calls [`Backlog::enforce_limits`].
    pub(crate) fn push(&mut self, event: Event, readers: u32) {
        let bytes = u32::try_from(event.bytes()).unwrap_or(u32::MAX);
        self.bytes += u64::from(bytes);
        self.recent_bytes += bytes as usize;
        self.entries.push_back(Entry { event, bytes, readers_left: readers });
    }

    /// Stores the events that no longer count as recent. After a failure, the caller has to drop some.
    pub(crate) fn enforce_limits(&mut self, expression: &Expression) -> Result<(), NoRoom> {
        let context = &expression.context;
        if self.entries.capacity() > SMALL_CAPACITY {
            let bytes = self.list_bytes();
            self.charge.get_or_insert_with(|| Charge::new(&context.list_gauge, 0)).set(bytes);
            expression.check_list_room(self.len())?;
        }

        let divisor = if context.gauge.is_half_full() { SCARCITY_DIVISOR } else { 1 };
        let events_max = RECENT_EVENTS_MAX / divisor;
        let bytes_max = RECENT_BYTES_MAX / divisor;
        // A single event may have any size, or it could never be delivered.
        while self.recent() > events_max || (self.recent() > 1 && self.recent_bytes > bytes_max) {
            self.store_next(expression)?;
        }

        // Very many channels can exhaust the memory with their recent events alone.
        if context.gauge.is_full() {
            self.store_all(expression);
        }
        Ok(())
    }

    /// Stores the recent events too, as far as there is room.
    pub(crate) fn store_all(&mut self, expression: &Expression) {
        while self.recent() > 0 && self.store_next(expression).is_ok() {}
    }

    fn recent(&self) -> usize {
        self.len() - self.stored
    }

    fn list_bytes(&self) -> usize {
        self.entries.capacity() * size_of::<Entry>()
    }

    fn store_next(&mut self, expression: &Expression) -> Result<(), NoRoom> {
        let entry = &mut self.entries[self.stored];
        entry.event = entry.event.stored(&expression.context, self.bytes).ok_or(NoRoom)?;
        self.recent_bytes -= entry.bytes as usize;
        self.stored += 1;
        Ok(())
    }

    /// Records that a reader has passed the events from `from` to before `to`. Returns the number of their changes.
    pub(crate) fn pass(&mut self, from: u64, to: u64) -> u64 {
        let mut changes = 0;
        for entry in self.entries.range_mut((from - self.first) as usize..(to - self.first) as usize) {
            entry.readers_left -= 1;
            changes += entry.event.change_count();
        }

        while let Some(entry) = self.entries.pop_front_if(|entry| entry.readers_left == 0) {
            self.first += 1;
            self.bytes -= u64::from(entry.bytes);
            match self.stored {
                0 => self.recent_bytes -= entry.bytes as usize,
                _ => self.stored -= 1,
            }
        }

        if self.entries.capacity() > SMALL_CAPACITY.max(4 * self.len()) {
            self.entries.shrink_to(2 * self.len());
            let bytes = if self.entries.capacity() > SMALL_CAPACITY { self.list_bytes() } else { 0 };
            self.charge.iter_mut().for_each(|charge| charge.set(bytes));
        }
        changes
    }
}
