//! The first rows of a group in the order of `min` or `max`.

use std::cmp::Ordering;

use photondb_datum::Datum;

use super::selection::copy;

/// Where a row is in the input. Of several rows with the same key, the query returns the first.
#[derive(Clone)]
pub(super) struct Place {
    /// The input of a union.
    pub(super) branch: usize,
    pub(super) is_backward: bool,
    pub(super) index_value: Option<Datum>,
    pub(super) primary_key: Datum,
    /// Number of earlier rows of the same document.
    pub(super) ordinal: usize,
}

/// A row with the key by which it is compared.
pub(super) struct Candidate {
    pub(super) key: Datum,
    pub(super) place: Place,
    pub(super) row: Datum,
}

/// Some rows of a group, with the best one first. No other row is better than any of them.
#[derive(Default)]
pub(super) struct BestRows {
    rows: Vec<Candidate>,
    /// Whether the group may have other rows.
    is_partial: bool,
}

impl Candidate {
    fn compare(&self, other: &Self, maximum: bool) -> Ordering {
        let reversed = |order: Ordering, is_reversed: bool| if is_reversed { order.reverse() } else { order };
        let (own, others) = (&self.place, &other.place);
        let stored = || (&own.index_value, &own.primary_key).cmp(&(&others.index_value, &others.primary_key));
        reversed(self.key.cmp(&other.key), maximum)
            .then(own.branch.cmp(&others.branch))
            .then_with(|| reversed(stored(), own.is_backward))
            .then(own.ordinal.cmp(&others.ordinal))
    }

    fn bytes(&self) -> usize {
        let values =
            [&self.key, &self.row, &self.place.primary_key].into_iter().chain(&self.place.index_value);
        size_of::<Self>() + values.map(Datum::memory_bytes).sum::<usize>()
    }

    fn copied(&self) -> Self {
        let Place { index_value, primary_key, .. } = &self.place;
        let (index_value, primary_key) = (index_value.as_ref().map(copy), copy(primary_key));
        Self {
            key: copy(&self.key),
            row: copy(&self.row),
            place: Place { index_value, primary_key, ..self.place },
        }
    }
}

impl BestRows {
    /// The best row. `None` if the group has none, or if it has to be read again.
    pub(super) fn best(&self) -> Option<&Datum> {
        self.rows.first().map(|candidate| &candidate.row)
    }

    /// Adds a row, and keeps at most `rows_max`. Returns the bytes that are newly used, and those that are released.
    pub(super) fn add(&mut self, row: &Candidate, maximum: bool, rows_max: usize) -> (usize, usize) {
        let at = self.rows.partition_point(|other| other.compare(row, maximum).is_le());
        // Unknown rows may be better than one that follows all known ones.
        if at == self.rows.len() && (self.is_partial || at >= rows_max) {
            self.is_partial = true;
            return (0, 0);
        }
        let row = row.copied();
        let used = row.bytes();
        self.rows.insert(at, row);
        let dropped = (self.rows.len() > rows_max).then(|| self.rows.pop()).flatten();
        self.is_partial |= dropped.is_some();
        (used, dropped.map_or(0, |row| row.bytes()))
    }

    /// Removes a row. Returns the bytes that are released.
    pub(super) fn remove(&mut self, row: &Candidate, maximum: bool) -> usize {
        let found = self.rows.binary_search_by(|other| other.compare(row, maximum));
        found.map_or(0, |at| self.rows.remove(at).bytes())
    }
}
