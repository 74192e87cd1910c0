//! When the attempts to move tables begin, and when they are cancelled.

use std::collections::BTreeMap;
use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};
use photondb_base::TableId;
use photondb_catalog::{ServerId, State};

use super::settings::{Destination, destination, is_at};

/// Maximum number of tables that are copied at the same time.
const MOVES_MAX: usize = 16;
/// The pauses after failed attempts.
const PAUSES: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(500))
    .with_max_delay(Duration::from_secs(16))
    .without_max_times();

/// The moves of tables during one term of the root.
#[derive(Default)]
pub struct MoveSchedule(BTreeMap<TableId, TableMove>);

struct TableMove {
    destination: Destination,
    phase: Phase,
    pauses: ExponentialBackoff,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Running,
    /// Its attempt has yet to end.
    Cancelled,
    Pausing {
        until: Duration,
    },
}

/// What the caller of [`MoveSchedule::step`] must do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MoveOrder {
    /// Run an attempt, from [`begin_move`](super::begin_move) on, and report its end.
    Begin {
        /// The table.
        table: TableId,
        /// Where it should be.
        destination: Destination,
        /// Whether it may use the target of another move. After a failure it does not, because that target may be the cause.
        shares_targets: bool,
    },
    /// Make the attempt for a table end.
    Cancel(TableId),
}

impl MoveSchedule {
    /// Compares the moves with the settings of tables. `leaving` are the servers that are being removed.
    pub fn step(&mut self, state: &State, leaving: &[ServerId], now: Duration) -> Vec<MoveOrder> {
        let mut orders = Vec::new();
        self.0.retain(|id, known| match (known.follow(state, *id, leaving), known.phase) {
            (false, Phase::Pausing { .. }) => false,
            (false, Phase::Running) => {
                known.phase = Phase::Cancelled;
                orders.push(MoveOrder::Cancel(*id));
                true
            }
            _ => true,
        });

        let is_pausing = |known: &&TableMove| matches!(known.phase, Phase::Pausing { .. });
        let mut attempts = self.0.len() - self.0.values().filter(is_pausing).count();
        for table in state.partitioned_tables() {
            let destination = destination(state, table, leaving);
            let is_due = match self.0.get(&table.id) {
                Some(known) => matches!(known.phase, Phase::Pausing { until } if until <= now),
                None => {
                    table.partitioning.moving.is_some()
                        || !is_at(table.partitioning.home.as_ref(), &destination)
                }
            };
            if !is_due || attempts >= MOVES_MAX {
                continue;
            }

            attempts += 1;
            let failed = self.0.remove(&table.id);
            let shares_targets = failed.is_none();
            let pauses = failed.map_or_else(|| PAUSES.build(), |failed| failed.pauses);
            self.0.insert(
                table.id,
                TableMove { destination: destination.clone(), phase: Phase::Running, pauses },
            );
            orders.push(MoveOrder::Begin { table: table.id, destination, shares_targets });
        }
        orders
    }

    /// Notes that an attempt has ended without an error.
    pub fn succeeded(&mut self, table: TableId) {
        self.0.remove(&table);
    }

    /// Notes that an attempt has failed, or has followed its cancellation.
    pub fn failed(&mut self, table: TableId, now: Duration) {
        match self.0.get_mut(&table) {
            Some(known) if known.phase == Phase::Running => {
                known.phase = Phase::Pausing { until: now + known.pauses.next().unwrap_or_default() };
            }
            _ => drop(self.0.remove(&table)),
        }
    }

    /// Whether a table is being copied, or waits for its next attempt.
    pub fn contains(&self, table: TableId) -> bool {
        self.0.contains_key(&table)
    }
}

impl TableMove {
    /// Returns whether the settings of its table still want this move.
    fn follow(&mut self, state: &State, id: TableId, leaving: &[ServerId]) -> bool {
        let Some(table) = state.table_by_id(id) else { return false };
        let wanted = destination(state, table, leaving);

        // Healing changes the target together with the settings, and what was copied stays valid.
        let target = table.partitioning.target();
        if target.is_some() && is_at(target, &wanted) {
            self.destination.clone_from(&wanted);
        }
        wanted == self.destination && !is_at(table.partitioning.home.as_ref(), &wanted)
    }
}
