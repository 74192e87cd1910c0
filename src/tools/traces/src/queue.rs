//! The spans that wait for the exporter's thread.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// A bounded queue that is read in batches. Adding to it never waits for its reader.
pub(crate) struct Queue<T> {
    state: Mutex<State<T>>,
    /// Notified when a batch is full, or the queue is closed.
    ready: Condvar,
    items_max: usize,
    batch_items_max: usize,
}

struct State<T> {
    items: VecDeque<T>,
    dropped: usize,
    is_closed: bool,
}

/// What the reader gets.
#[derive(Debug, PartialEq)]
pub(crate) struct Batch<T> {
    /// Empty if nothing has arrived in time.
    pub(crate) items: Vec<T>,
    /// The number of items that have found the queue full since the last batch.
    pub(crate) dropped: usize,
}

impl<T> Queue<T> {
    pub(crate) fn new(items_max: usize, batch_items_max: usize) -> Self {
        let state = State { items: VecDeque::new(), dropped: 0, is_closed: false };
        Self { state: Mutex::new(state), ready: Condvar::new(), items_max, batch_items_max }
    }

    /// Adds an item, or drops it if the queue is full.
    pub(crate) fn push(&self, item: T) {
        let mut state = self.state.lock();
        if state.items.len() >= self.items_max {
            state.dropped += 1;
            return;
        }

        state.items.push_back(item);
        if state.items.len() == self.batch_items_max {
            self.ready.notify_one();
        }
    }

    /// Waits for a full batch, but no longer than `delay`. `None` when the queue is closed and empty.
    pub(crate) fn next_batch(&self, delay: Duration) -> Option<Batch<T>> {
        let mut state = self.state.lock();
        let waits = |state: &mut State<T>| !state.is_closed && state.items.len() < self.batch_items_max;
        self.ready.wait_while_for(&mut state, waits, delay);
        if state.is_closed && state.items.is_empty() {
            return None;
        }

        let count = state.items.len().min(self.batch_items_max);
        let items = state.items.drain(..count).collect();
        Some(Batch { items, dropped: std::mem::take(&mut state.dropped) })
    }

    /// Lets the reader take the rest without a delay.
    pub(crate) fn close(&self) {
        self.state.lock().is_closed = true;
        self.ready.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_counts_what_it_drops() {
        const LONG: Duration = Duration::from_secs(3600);
        let queue = Queue::new(3, 2);
        assert_eq!(queue.next_batch(Duration::ZERO), Some(Batch { items: vec![], dropped: 0 }));

        (1..=5).for_each(|item| queue.push(item));
        assert_eq!(queue.next_batch(LONG), Some(Batch { items: vec![1, 2], dropped: 2 }));

        queue.close();
        assert_eq!(queue.next_batch(LONG), Some(Batch { items: vec![3], dropped: 0 }));
        assert_eq!(queue.next_batch(LONG), None);
    }
}
