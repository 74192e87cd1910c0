//! Counts the values that a format cannot hold as they are.

use std::collections::BTreeMap;

use photondb_datum::Datum;
use photondb_datum::pseudo::{TIME_ZONE_UTC, time_zone};

/// The number of values for each column and for what has happened to them.
#[derive(Default)]
pub struct Losses(BTreeMap<(String, &'static str), u64>);

impl Losses {
    /// Counts a value.
    pub fn add(&mut self, column: &str, what: &'static str) {
        self.add_many(column, what, 1);
    }

    /// Counts several values.
    pub fn add_many(&mut self, column: &str, what: &'static str, count: u64) {
        *self.0.entry((column.to_owned(), what)).or_default() += count;
    }

    /// Counts a value if it is a time with another zone than UTC.
    pub fn add_zone(&mut self, column: &str, value: &Datum) {
        if value.is_time() && value.as_object().is_some_and(|time| time_zone(time) != *TIME_ZONE_UTC) {
            self.add(column, "times are written in UTC, without their zones");
        }
    }

    /// One sentence for each count.
    pub fn sentences(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|((column, what), count)| format!("`{column}`: {what} ({count})"))
    }
}
