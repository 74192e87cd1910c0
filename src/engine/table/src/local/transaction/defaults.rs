//! The defaults that a transaction has computed, such as identities. Later attempts get the same ones, so that they give the
//! same answers and skip no numbers.

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_datum::{Datum, Text};
use rustc_hash::FxHashMap;

#[derive(Default)]
pub(crate) struct ComputedDefaults(Mutex<FxHashMap<(TableId, Text), Values>>);

/// The defaults of one column, in the order of their rows.
#[derive(Default)]
struct Values {
    all: Vec<Datum>,
    /// How many of them this attempt has used.
    used: usize,
    /// How many it had used at the last mark.
    marked: usize,
}

impl ComputedDefaults {
    /// The next value of a column from an earlier attempt, or else a new one.
    pub(crate) fn repeat_or<E>(
        &self,
        (table, column): (TableId, &Text),
        compute: impl FnOnce() -> Result<Datum, E>,
    ) -> Result<Datum, E> {
        let mut columns = self.0.lock();
        let values = columns.entry((table, column.clone())).or_default();
        if values.used == values.all.len() {
            values.all.push(compute()?);
        }
        values.used += 1;
        Ok(values.all[values.used - 1].clone())
    }

    /// Makes the next value of a column a new one.
    pub(super) fn discard_unused(&self, table: TableId, column: &Text) {
        if let Some(values) = self.0.lock().get_mut(&(table, column.clone())) {
            values.all.truncate(values.used);
        }
    }

    pub(super) fn mark(&self) {
        self.0.lock().values_mut().for_each(|values| values.marked = values.used);
    }

    pub(super) fn rewind(&self) {
        self.0.lock().values_mut().for_each(|values| values.used = values.marked);
    }

    /// Hands the values over to an attempt that has the same writes.
    pub(super) fn take(&self) -> Self {
        Self(Mutex::new(std::mem::take(&mut *self.0.lock())))
    }

    /// Hands the values over to the next attempt.
    pub(super) fn take_for_restart(&self) -> Self {
        let mut columns = std::mem::take(&mut *self.0.lock());
        columns.values_mut().for_each(|values| values.used = 0);
        Self(Mutex::new(columns))
    }
}
