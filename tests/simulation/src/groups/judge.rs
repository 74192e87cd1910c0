//! What the clients have seen, and whether the final rows explain it.

use std::ops::Range;

use super::Result;
use super::tables::{KEYS, Rows};
use crate::{End, Step, Transaction, TransactionHistory};

/// The rows of one view, which need not be of one moment.
struct Snapshot {
    called: u64,
    rows: Rows,
}

#[derive(Default)]
pub(super) struct Judge {
    history: TransactionHistory,
    snapshots: Vec<Snapshot>,
    last_number: u64,
}

impl Judge {
    /// A number that nobody has appended.
    pub(super) fn new_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Notes a transaction before its commit, so that its outcome stays unknown after a crash. Returns its position.
    pub(super) fn begin(&mut self, called: u64, steps: Vec<Step>) -> usize {
        self.history.transactions.push(Transaction { called, steps, end: End::Unknown });
        self.history.transactions.len() - 1
    }

    pub(super) fn end(&mut self, position: usize, result: &Result<()>, at: u64) {
        self.history.transactions[position].end = match result {
            Ok(()) => End::Committed { at },
            Err(error) if error.is_outcome_unknown() => End::Unknown,
            Err(_) => End::Aborted,
        };
    }

    /// Notes rows that must be those of one moment within some time.
    pub(super) fn add_moment(&mut self, time: Range<u64>, rows: &Rows) {
        let steps = rows.iter().map(|(key, row)| Step::Read { key: *key, list: row.list.clone() });
        let position = self.begin(time.start, steps.collect());
        self.end(position, &Ok(()), time.end);
    }

    /// Notes rows that must have no half transaction, and all that were acknowledged before a time.
    pub(super) fn add_snapshot(&mut self, called: u64, rows: Rows) {
        self.snapshots.push(Snapshot { called, rows });
    }

    pub(super) fn check(&self, last: &Rows) -> Result<(), String> {
        let lists = last.iter().map(|(key, row)| (*key, row.list.clone())).collect();
        self.history.check(&lists).map_err(|anomaly| anomaly.to_string())?;

        for snapshot in &self.snapshots {
            let Snapshot { called, rows } = snapshot;
            self.check_snapshot(snapshot, last).map_err(|fault| {
                format!("a snapshot {fault}\nit was called at {called}, and has {rows:?}")
            })?;
        }
        Ok(())
    }

    /// Fails if the rows of a restored backup have half a transaction.
    pub(super) fn check_restored(&self, rows: Rows, last: &Rows) -> Result<(), String> {
        let snapshot = Snapshot { called: 0, rows };
        self.check_snapshot(&snapshot, last)
            .map_err(|fault| format!("a restored backup {fault}\nit has {:?}", snapshot.rows))
    }

    fn check_snapshot(&self, Snapshot { called, rows }: &Snapshot, last: &Rows) -> Result<(), String> {
        if let Some(key) = rows.keys().find(|key| !last[key].list.starts_with(&rows[key].list)) {
            return Err(format!("has a list for key {key} that does not lead to {:?}", last[key]));
        }

        for (position, transaction) in self.history.transactions.iter().enumerate() {
            let is_seen = |step: &Step| match step {
                Step::Append { key, number } => Some(rows.get(key)?.list.contains(number)),
                Step::Read { .. } => None,
            };
            let appends = || transaction.steps.iter().filter_map(is_seen);
            if appends().all(|is_seen| is_seen) {
                continue;
            }
            if appends().any(|is_seen| is_seen) {
                return Err(format!("has half of transaction {position}: {transaction:?}"));
            }
            if matches!(transaction.end, End::Committed { at } if at < *called) {
                return Err(format!("lacks the acknowledged transaction {position}: {transaction:?}"));
            }
        }

        let total: i32 = rows.values().map(|row| row.balance).sum();
        if rows.len() as u64 == KEYS && total != 0 {
            return Err(format!("has balances that total {total}"));
        }
        Ok(())
    }
}
