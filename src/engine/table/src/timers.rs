//! The hidden indexes with which the server finds the rows that are due: timers by their times, and requests by their lanes.

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, Text, json, pseudo};
use twox_hash::XxHash3_128;

use crate::error::RowError;
use crate::function::IndexFunction;
use crate::index_method::{IndexDefinition, IndexMethod, IndexValue};

/// The stored function of an index is one of these, followed by the field.
const TIMES_PREFIX: &str = "$timers$";
const LANES_PREFIX: &str = "$lanes$";

/// The stored function of the index by the times in a field. Its values are seconds since 1970.
pub fn index_by_time(field: &str) -> Bytes {
    format!("{TIMES_PREFIX}{field}").into()
}

/// The stored function of the index by the [lanes](lane_of) of a field.
pub fn index_by_lane(field: &str) -> Bytes {
    format!("{LANES_PREFIX}{field}").into()
}

/// `None` for the stored functions of other indexes.
pub(crate) fn load_index(stored: &[u8]) -> Option<IndexDefinition> {
    let stored = str::from_utf8(stored).ok()?;
    if let Some(field) = stored.strip_prefix(LANES_PREFIX) {
        let index = Arc::new(ByLane(field.into()));
        return Some(IndexDefinition { function: index.clone(), method: index });
    }
    let index = Arc::new(ByTime(stored.strip_prefix(TIMES_PREFIX)?.into()));
    Some(IndexDefinition { function: index.clone(), method: index })
}

/// A number that the rows with the same value in a field share. It is a hash, because null and objects cannot be keys, and
/// has 52 bits, so that a double is exact. A collision only makes two lanes take turns.
pub fn lane_of(row: &Datum, field: &str) -> u64 {
    let text = json::to_string(&row.get(field).unwrap_or(Datum::Null)).unwrap_or_default();
    XxHash3_128::oneshot(text.as_bytes()) as u64 >> 12
}

/// The seconds since 1970. `None` for any other value than a time.
pub fn seconds_of(time: &Datum) -> Option<f64> {
    if time.is_time() { time.as_object().map(pseudo::epoch_time) } else { None }
}

/// Why a value cannot be in the field that a setting names.
pub(crate) fn unfit_time(setting: &str, field: &str, value: &Datum) -> Option<RowError> {
    if value.is_null() || value.is_time() {
        return None;
    }
    let found = value.type_name();
    Some(RowError::new(format!(
        "The table's `{setting}` needs a time or null in the field `{field}`, but found {found}."
    )))
}

struct ByTime(Text);

impl IndexFunction for ByTime {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        Ok(document.get(&self.0))
    }

    fn may_read(&self, field: &str) -> bool {
        self.0 == *field
    }
}

impl IndexMethod for ByTime {
    fn entries(&self, time: Datum, out: &mut Vec<IndexValue>) -> Result<(), RowError> {
        match seconds_of(&time) {
            Some(seconds) => out.push(IndexValue::Datum(Datum::Number(seconds))),
            None => out.extend(unfit_time("due", &self.0, &time).map(IndexValue::Unfit)),
        }
        Ok(())
    }
}

struct ByLane(Text);

impl IndexFunction for ByLane {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        Ok(Some(Datum::Number(lane_of(document, &self.0) as f64)))
    }

    fn may_read(&self, field: &str) -> bool {
        self.0 == *field
    }
}

impl IndexMethod for ByLane {
    fn entries(&self, lane: Datum, out: &mut Vec<IndexValue>) -> Result<(), RowError> {
        out.push(IndexValue::Datum(lane));
        Ok(())
    }
}
