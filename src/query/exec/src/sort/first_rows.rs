//! Finding the first rows in an order. Only rows that may be among them are kept.

use std::collections::BinaryHeap;
use std::sync::Arc;

use photondb_datum::Datum;

use crate::encoding::{Decoded, Decoder, Encode, Encoder};
use crate::environment::Environment;
use crate::error::Result;
use crate::sequence::{Density, RowDetacher, RowRef, RowTransform, Sequence};
use crate::terms::order::{OrderKeys, Rank, RankedRow};

/// The order and the number of rows.
pub(crate) struct FirstRows {
    keys: OrderKeys,
    /// Whether each key is descending.
    directions: Vec<bool>,
    limit: usize,
    /// Applied to the rows that are kept.
    transforms: Vec<Arc<dyn RowTransform>>,
}

/// The first rows so far, in a heap with the last of them at the top.
pub(crate) struct FirstSoFar {
    rows: BinaryHeap<RankedRow>,
    /// Number of rows examined.
    seen: u64,
    row_detacher: RowDetacher,
}

impl Encode for FirstRows {
    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        self.keys.encode(out)?;
        out.number(self.limit as u64);
        out.transforms(&self.transforms)
    }
}

impl FirstRows {
    pub(crate) fn decode(input: &mut Decoder<'_>) -> Decoded<Self> {
        let (keys, limit) = (OrderKeys::decode(input)?, input.size()?);
        let transforms = input.list(Decoder::transform)?;
        Ok(Self { directions: keys.directions(), keys, limit, transforms })
    }

    /// Finds the first `limit` rows of a sequence. If possible, its last stages are removed and
    /// only applied to those rows. They are not removed if a profile measures all stages.
    pub(crate) fn new(keys: OrderKeys, limit: usize, sequence: &mut Sequence, measured: bool) -> Self {
        let transforms = match keys.fields() {
            Some(fields) if !measured => sequence.take_last_stages(&fields),
            _ => Vec::new(),
        };
        Self { directions: keys.directions(), keys, limit, transforms }
    }

    /// The same without stages.
    pub(crate) fn by(keys: OrderKeys, limit: usize) -> Self {
        Self { directions: keys.directions(), keys, limit, transforms: Vec::new() }
    }

    pub(crate) fn keys(&self) -> &OrderKeys {
        &self.keys
    }

    /// The direction of the first key.
    pub(crate) fn is_descending(&self) -> Option<bool> {
        self.directions.first().copied()
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    pub(crate) fn start(&self) -> FirstSoFar {
        FirstSoFar { rows: BinaryHeap::new(), seen: 0, row_detacher: RowDetacher::new(Density::Sparse) }
    }

    /// Adds a row after all others. Returns the growth of the kept rows in bytes.
    pub(crate) fn offer(
        &self,
        env: &Arc<Environment>,
        so_far: &mut FirstSoFar,
        row: RowRef<'_>,
    ) -> Result<isize> {
        so_far.seen += 1;
        // For equal rows, the earlier one is first.
        let loses =
            |last: &RankedRow| self.keys.compare_stored(env, row.view(), last).map(|order| order.is_ge());
        if so_far.rows.len() >= self.limit && so_far.rows.peek().and_then(loses) == Some(true) {
            return Ok(0);
        }
        let values = self.keys.values(env, &row.datum())?;
        let rank = Rank::all(values, &self.directions);
        let position = so_far.seen;
        self.take(so_far, rank, position, || self.transformed(env, row.into_datum()))
    }

    /// Applies the stages that were removed from the sequence.
    pub(crate) fn transformed(&self, env: &Arc<Environment>, row: Datum) -> Result<Datum> {
        self.transforms
            .iter()
            .try_fold(row, |row, transform| Ok(transform.apply(env, &row)?.unwrap_or(Datum::Null)))
    }

    /// Keeps a row if it is among the first.
    fn take(
        &self,
        so_far: &mut FirstSoFar,
        rank: Vec<Rank>,
        position: u64,
        row: impl FnOnce() -> Result<Datum>,
    ) -> Result<isize> {
        let FirstSoFar { rows, row_detacher, .. } = so_far;
        let mut ranked = RankedRow::new(rank, position, Datum::Null);
        let mut grown = 0;
        if rows.len() >= self.limit {
            if rows.peek().is_none_or(|last| ranked >= *last) {
                return Ok(0);
            }
            grown -= rows.pop().map_or(0, |last| last.memory_bytes().cast_signed());
        }
        ranked.row = row()?;
        ranked.keep(row_detacher);
        grown += ranked.memory_bytes().cast_signed();
        rows.push(ranked);
        Ok(grown)
    }

    /// Combines the results of two parts. The rows of `left` are before those of `right`.
    pub(crate) fn merge(&self, mut left: FirstSoFar, right: FirstSoFar) -> Result<FirstSoFar> {
        for ranked in right.rows {
            let position = left.seen + ranked.position;
            self.take(&mut left, ranked.rank, position, || Ok(ranked.row))?;
        }
        left.seen += right.seen;
        Ok(left)
    }

    /// The inverse of [`FirstSoFar::into_datum`].
    pub(crate) fn so_far(&self, datum: &Datum) -> Option<FirstSoFar> {
        let Datum::Array(parts) = datum else { return None };
        let mut parts = parts.iter();
        let seen = parts.next()?.as_number()? as u64;
        let ranked = |datum: Datum| {
            let Datum::Array(parts) = datum else { return None };
            let (Datum::Array(values), position, row) =
                (parts.get(0)?, parts.get(1)?.as_number()?, parts.get(2)?)
            else {
                return None;
            };
            let value = |value: Datum| Some(value.as_array()?.get(0));
            let values = values.iter().map(value).collect::<Option<_>>()?;
            Some(RankedRow::new(Rank::all(values, &self.directions), position as u64, row))
        };
        let rows = parts.map(ranked).collect::<Option<_>>()?;
        Some(FirstSoFar { rows, seen, row_detacher: RowDetacher::new(Density::Sparse) })
    }
}

impl FirstSoFar {
    /// The keys of the last row, if there are `limit` rows already.
    pub(crate) fn last_rank(&self, limit: usize) -> Option<&[Rank]> {
        self.rows.peek().filter(|_| self.rows.len() >= limit).map(|last| last.rank.as_slice())
    }

    /// The rows in order.
    pub(crate) fn into_rows(self) -> impl Iterator<Item = Datum> {
        self.rows.into_sorted_vec().into_iter().map(|ranked| ranked.row)
    }

    /// Converts the result to data, in which form shards return it: the number of rows, and for
    /// each kept row its sort keys (each in an array), its position and the row.
    pub(crate) fn into_datum(self) -> Datum {
        let ranked = |RankedRow { rank, position, row, .. }: RankedRow| {
            let value = |rank: &Rank| Datum::array(rank.value().cloned());
            Datum::array([Datum::array(rank.iter().map(value)), Datum::Number(position as f64), row])
        };
        Datum::array(
            std::iter::once(Datum::Number(self.seen as f64)).chain(self.rows.into_iter().map(ranked)),
        )
    }
}
