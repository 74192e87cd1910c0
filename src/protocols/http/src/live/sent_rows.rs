//! The last rows that a changefeed has sent, with their numbers, so that a client can continue after a lost connection.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use photondb_server::protocol::{FeedRow, SharedRow};

use crate::limits::{RESUME_BYTES_MAX, RESUME_ROWS_MAX};

/// The memory of the sent rows of all feeds. A row that several have sent counts once.
#[derive(Default)]
pub(super) struct SentBytes(AtomicUsize);

/// Must be emptied with [`SentRows::forget_all`] before it is dropped.
pub(super) struct SentRows {
    rows: VecDeque<SentRow>,
    bytes: usize,
    /// Number of the first of `rows`. Numbers start at 1.
    first: u64,
    /// Number of the next row that the client gets.
    next: u64,
}

struct SentRow {
    row: Arc<SharedRow>,
    bytes: u32,
    /// When it was sent, in seconds of any clock.
    second: u32,
}

/// The rows after a token are no longer stored.
pub(super) struct TooOld;

impl SentBytes {
    pub(super) fn get(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

impl SentRow {
    /// What it adds to the memory, with the row itself or without. A list may be half empty, and a row has its JSON, too.
    fn memory(&self, is_only_keeper: bool) -> usize {
        let row = if is_only_keeper { size_of::<SharedRow>() + 2 * self.bytes as usize } else { 0 };
        2 * size_of::<Self>() + row
    }
}

impl SentRows {
    pub(super) fn new() -> Self {
        Self { rows: VecDeque::new(), bytes: 0, first: 1, next: 1 }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Number of the last row that the client has got.
    pub(super) fn last(&self) -> u64 {
        self.next - 1
    }

    /// Whether the client has yet to get some rows again.
    pub(super) fn is_rewound(&self) -> bool {
        self.next < self.first + self.rows.len() as u64
    }

    /// Continues with the row after `number`.
    pub(super) fn rewind(&mut self, number: u64) -> Result<(), TooOld> {
        let end = self.first + self.rows.len() as u64;
        self.next = number.checked_add(1).filter(|next| (self.first..=end).contains(next)).ok_or(TooOld)?;
        Ok(())
    }

    /// Returns the rows that the client gets again.
    pub(super) fn take_rewound(&mut self) -> Vec<FeedRow> {
        let again = self.rows.iter().skip((self.next - self.first) as usize);
        let rows: Vec<_> = again.map(|sent| FeedRow::Shared(Arc::clone(&sent.row))).collect();
        self.next += rows.len() as u64;
        rows
    }

    /// Numbers new rows, and keeps the last ones.
    pub(super) fn keep(&mut self, rows: &[FeedRow], second: u32, total: &SentBytes) {
        for row in rows {
            let bytes = u32::try_from(row.datum().packed_bytes()).unwrap_or(u32::MAX);
            let sent = SentRow { row: row.clone().into_shared(), bytes, second };
            total.0.fetch_add(sent.memory(sent.row.add_keeper()), Ordering::Relaxed);
            self.bytes += bytes as usize;
            self.rows.push_back(sent);
            self.next += 1;
            while self.rows.len() > RESUME_ROWS_MAX || self.bytes > RESUME_BYTES_MAX {
                self.forget_first(total);
            }
        }
    }

    /// Forgets the rows that were sent before a second, unless the client has yet to get them again.
    pub(super) fn forget_before(&mut self, second: u32, total: &SentBytes) {
        while self.first < self.next && self.rows.front().is_some_and(|sent| sent.second < second) {
            self.forget_first(total);
        }
        self.rows.shrink_to(2 * self.rows.len());
    }

    pub(super) fn forget_all(&mut self, total: &SentBytes) {
        self.next = self.first + self.rows.len() as u64;
        self.forget_before(u32::MAX, total);
    }

    fn forget_first(&mut self, total: &SentBytes) {
        let Some(sent) = self.rows.pop_front() else { return };
        total.0.fetch_sub(sent.memory(sent.row.remove_keeper()), Ordering::Relaxed);
        self.bytes -= sent.bytes as usize;
        self.first += 1;
    }
}

#[cfg(test)]
mod tests {
    use photondb_datum::Datum;

    use super::*;

    #[test]
    fn a_shared_row_counts_once_and_old_rows_are_forgotten() {
        let total = SentBytes::default();
        let row = [FeedRow::Shared(Arc::new(SharedRow::new(Datum::from("x".repeat(1000)))))];
        let mut feeds = [SentRows::new(), SentRows::new()];
        feeds.iter_mut().for_each(|sent| sent.keep(&row, 5, &total));
        assert!((2000..2400).contains(&total.get()), "{}", total.get());

        let [sent, other] = &mut feeds;
        sent.keep(&[FeedRow::Own(Datum::Null)], 9, &total);
        assert!(sent.rewind(0).is_ok());
        sent.forget_before(6, &total);
        assert_eq!(sent.take_rewound().len(), 2, "the client has yet to get them");

        sent.forget_before(6, &total);
        assert_eq!(
            [0, 1, 2, 3, u64::MAX].map(|row| sent.rewind(row).is_ok()),
            [false, true, true, false, false]
        );
        sent.forget_all(&total);
        other.forget_all(&total);
        assert_eq!(total.get(), 0);
    }
}
