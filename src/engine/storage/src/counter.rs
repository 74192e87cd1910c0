//! Counters that many threads increment often.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

/// Cells of a counter. Threads that write to the same cache line slow each other down, so they are
/// spread over several.
const PLACES: usize = 8;

/// A counter that consists of several cells. Each thread adds to one of them.
#[derive(Debug, Default)]
pub(crate) struct Counter([Place; PLACES]);

/// Aligned so that processors never fetch two cells together.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Place(AtomicU64);

thread_local! {
    static PLACE: usize = {
        static THREADS: AtomicUsize = AtomicUsize::new(0);
        THREADS.fetch_add(1, Ordering::Relaxed) % PLACES
    };
}

impl Counter {
    pub(crate) fn increment(&self) {
        let place = PLACE.try_with(|place| *place).unwrap_or(0);
        if let Some(Place(number)) = self.0.get(place) {
            number.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(crate) fn get(&self) -> u64 {
        self.0.iter().map(|place| place.0.load(Ordering::Relaxed)).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_of_all_threads_are_added() {
        let counter = Counter::default();
        std::thread::scope(|scope| {
            for _ in 0..2 * PLACES {
                scope.spawn(|| (0..100).for_each(|_| counter.increment()));
            }
        });
        assert_eq!(counter.get(), 2 * PLACES as u64 * 100);
    }
}
