//! What the timers of one table do.

use std::ops::Bound;

use photondb_base::{IndexId, TableId};
use photondb_catalog::{State, Table, TimerRule, takes_arguments};
use photondb_datum::{Datum, Text};
use photondb_table::{DatumRange, ReadOp, Source, timers};

use super::schedules;
use super::statement::{Function, Keys};

/// All that the calls of a table's timers depend on. If any of it changes, they begin anew.
#[derive(Clone, PartialEq)]
pub(super) struct Job {
    /// The table with the setting.
    pub(super) table: TableId,
    pub(super) function: Function,
    /// The fields of a row with its key and its time.
    pub(super) primary_key: Text,
    pub(super) field: Text,
    pub(super) times: Times,
}

/// Where the times are.
#[derive(Clone, PartialEq)]
pub(super) enum Times {
    /// In the rows of the table.
    Rows { index: IndexId, keys: Keys },
    /// In a row of the [schedules].
    Schedule { cron: Text, zone: Text },
}

impl Job {
    /// `None` while the timers of a table cannot run.
    pub(super) fn of(state: &State, table: &Table) -> Option<Self> {
        if table.timers.is_paused || table.is_staged() {
            return None;
        }

        let function = Function::of(state, table)?;
        let job = |primary_key, field, times| Self { table: table.id, function, primary_key, field, times };
        Some(match table.timers.rule.clone()? {
            TimerRule::Due { field, .. } => {
                let index = table.timers.index.as_ref().filter(|index| index.ready)?.id;
                job(table.primary_key.clone(), field, Times::Rows { index, keys: Keys::of(table) })
            }
            TimerRule::Schedule { cron, zone } => {
                job(schedules::KEY.into(), schedules::NEXT.into(), Times::Schedule { cron, zone })
            }
            TimerRule::Deliver { .. } => return None,
        })
    }

    /// The time of a row, in seconds since 1970.
    pub(super) fn time_of(&self, row: &Datum) -> Option<f64> {
        timers::seconds_of(&row.get(&self.field)?)
    }

    /// Reads at least the rows in a range of times, the earliest first. `rows` is their table.
    pub(super) fn read(&self, rows: TableId, start: Bound<f64>, end: Bound<f64>) -> ReadOp {
        let source = match &self.times {
            Times::Rows { index, .. } => {
                let range = DatumRange::new(start.map(Datum::Number), end.map(Datum::Number));
                Source::Index { index: *index, ranges: vec![range] }
            }
            Times::Schedule { .. } => Source::PrimaryKeys(vec![schedules::key_of(self.table)]),
        };
        ReadOp::new(rows, source)
    }

    /// The arguments of the function for a row.
    pub(super) fn arguments(&self, row: &Datum) -> Datum {
        match &self.times {
            Times::Rows { keys, .. } => Datum::array(keys.arguments(row)),
            Times::Schedule { .. }
                if self.function.overloads.iter().any(|function| takes_arguments(function, 1)) =>
            {
                Datum::array(row.get(&self.field))
            }
            Times::Schedule { .. } => Datum::from(Vec::<Datum>::new()),
        }
    }
}
