//! Aggregates of the documents in a window.

use photondb_datum::{Datum, Text};

use crate::rollup::AGGREGATES;

/// Numbers that are stored for each field.
const FIELD_NUMBERS: usize = 8;
/// From this magnitude on, doubles lack some integers.
const EXACT_INTEGER_MAX: f64 = (1u64 << 53) as f64;

/// The aggregates of some documents. They can be combined in any order.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Summary {
    pub(crate) count: u64,
    fields: Vec<FieldSummary>,
}

/// The aggregates of the numbers in one field.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct FieldSummary {
    count: f64,
    sum: f64,
    /// What additions beyond 2^53 have rounded away. It is added to `sum` before that is stored.
    lost: f64,
    /// Whether it includes a stored sum beyond 2^53, whose last digits are unknown.
    has_rounded_part: bool,
    min: f64,
    max: f64,
    first_time: f64,
    first: f64,
    last_time: f64,
    last: f64,
}

impl Summary {
    /// The summary of no documents, with a number of fields.
    pub(crate) fn empty(fields: usize) -> Self {
        Self { count: 0, fields: vec![FieldSummary::default(); fields] }
    }

    /// The summary of `count` documents that the result of another rollup stands for, given the values of its fields:
    /// aggregates or single numbers. Unless results are ordered by their times, the first and last value are unknown.
    pub(crate) fn from_result(
        count: u64,
        time: f64,
        values: impl Iterator<Item = Option<Datum>>,
        is_ordered: bool,
    ) -> Self {
        let field = |value: Option<Datum>| {
            let known = value.and_then(|value| FieldSummary::from_value(time, &value)).unwrap_or_default();
            if is_ordered { known } else { FieldSummary { first: f64::NAN, last: f64::NAN, ..known } }
        };
        Self { count, fields: values.map(field).collect() }
    }

    /// Adds a document, given the bytes of [`encode_values`]. Of several documents with the same time, the
    /// one that is added last is the last one.
    pub(crate) fn add(&mut self, time: f64, values: &[u8]) {
        self.count += 1;
        for (field, value) in self.fields.iter_mut().zip(numbers(values)) {
            if !value.is_nan() {
                field.merge(&FieldSummary::from_number(time, value));
            }
        }
    }

    /// Adds the documents of another summary with the same fields.
    pub(crate) fn merge(&mut self, other: &Self) {
        self.count = self.count.saturating_add(other.count);
        self.fields.iter_mut().zip(&other.fields).for_each(|(field, other)| field.merge(other));
    }

    /// Whether rounded sums have cancelled each other, so that only the documents have the digits of the rest.
    pub(crate) fn lacks_digits(&self) -> bool {
        self.fields.iter().any(|field| field.has_rounded_part && field.total().abs() < EXACT_INTEGER_MAX)
    }

    /// What gives this summary if it is merged with a part. `None` if the part has as many documents.
    pub(crate) fn without(mut self, part: &Self) -> Option<Self> {
        self.count = self.count.checked_sub(part.count).filter(|count| *count > 0)?;
        for (field, part) in self.fields.iter_mut().zip(&part.fields) {
            *field = match field.count - part.count {
                count if count > 0.0 => FieldSummary { count, sum: field.sum - part.total(), ..*field },
                _ => FieldSummary::default(),
            };
        }
        Some(self)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = self.count.to_le_bytes().to_vec();
        for field in &self.fields {
            let FieldSummary { count, min, max, first_time, first, last_time, last, .. } = *field;
            for number in [count, field.total(), min, max, first_time, first, last_time, last] {
                bytes.extend_from_slice(&number.to_le_bytes());
            }
        }
        bytes
    }

    /// The inverse of [`encode`](Self::encode). `None` for other bytes.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (count, rest) = bytes.split_first_chunk::<8>()?;
        let numbers: Vec<f64> = numbers(rest).collect();
        let (fields, []) = numbers.as_chunks::<FIELD_NUMBERS>() else { return None };
        let field = |&[count, sum, min, max, first_time, first, last_time, last]: &[f64; FIELD_NUMBERS]| {
            let has_rounded_part = sum.abs() >= EXACT_INTEGER_MAX;
            FieldSummary {
                count,
                sum,
                lost: 0.0,
                has_rounded_part,
                min,
                max,
                first_time,
                first,
                last_time,
                last,
            }
        };
        Some(Self { count: u64::from_le_bytes(*count), fields: fields.iter().map(field).collect() })
    }

    /// The aggregates of each field that has numbers, with its name.
    pub(crate) fn describe<'a>(&self, names: &'a [Text]) -> impl Iterator<Item = (&'a Text, Datum)> {
        names.iter().zip(&self.fields).filter(|(_, field)| field.count > 0.0).map(|(name, field)| {
            let numbers = [field.count, field.total(), field.min, field.max, field.first, field.last];
            // The sum can be too large for a number, and merged aggregates can be unknown.
            let parts = AGGREGATES.into_iter().zip(numbers).filter(|(_, number)| number.is_finite());
            (name, Datum::object(parts.map(|(part, number)| (part, Datum::Number(number)))))
        })
    }
}

impl FieldSummary {
    fn from_number(time: f64, value: f64) -> Self {
        Self {
            count: 1.0,
            sum: value,
            min: value,
            max: value,
            first_time: time,
            first: value,
            last_time: time,
            last: value,
            ..Self::default()
        }
    }

    fn total(&self) -> f64 {
        if self.lost == 0.0 { self.sum } else { self.sum + self.lost }
    }

    /// The summary of a number, or of described aggregates. Missing ones are NaN.
    fn from_value(time: f64, value: &Datum) -> Option<Self> {
        if let Some(number) = value.as_number() {
            return Some(Self::from_number(time, number));
        }
        let aggregate = |name| value.get(name).and_then(|number| number.as_number()).unwrap_or(f64::NAN);
        let [count, sum, min, max, first, last] = AGGREGATES.map(aggregate);
        (count > 0.0).then_some(Self { count, sum, min, max, first, last, ..Self::from_number(time, 0.0) })
    }

    fn merge(&mut self, later: &Self) {
        if later.count == 0.0 {
            return;
        }
        if self.count == 0.0 {
            *self = *later;
            return;
        }
        self.count += later.count;
        let sum = self.sum + later.sum;
        if sum.is_finite() && sum.abs() >= EXACT_INTEGER_MAX {
            // Knuth's TwoSum gives the error of the addition.
            let added = sum - self.sum;
            self.lost += (self.sum - (sum - added)) + (later.sum - added);
        }
        self.sum = sum;
        self.lost += later.lost;
        self.has_rounded_part |= later.has_rounded_part;
        self.min = self.min.min(later.min);
        self.max = self.max.max(later.max);
        if later.first_time < self.first_time {
            (self.first_time, self.first) = (later.first_time, later.first);
        }
        if later.last_time >= self.last_time {
            (self.last_time, self.last) = (later.last_time, later.last);
        }
    }
}

/// The numbers of a document. Missing ones are NaN, which no document contains.
pub(crate) fn encode_values(values: impl Iterator<Item = Option<f64>>) -> Vec<u8> {
    values.flat_map(|value| value.unwrap_or(f64::NAN).to_le_bytes()).collect()
}

fn numbers(bytes: &[u8]) -> impl Iterator<Item = f64> {
    let (numbers, _) = bytes.as_chunks::<8>();
    numbers.iter().map(|number| f64::from_le_bytes(*number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partial_sums_may_exceed_the_integers_of_doubles() {
        let summary = |numbers: &[f64]| {
            let mut summary = Summary::empty(1);
            numbers.iter().for_each(|number| summary.add(0.0, &number.to_le_bytes()));
            Summary::decode(&summary.encode()).unwrap()
        };
        let whole = summary(&[EXACT_INTEGER_MAX, 1.0, -EXACT_INTEGER_MAX]);
        assert_eq!((whole.fields[0].total(), whole.lacks_digits()), (1.0, false));

        let mut merged = summary(&[EXACT_INTEGER_MAX, 1.0]);
        assert!(!merged.lacks_digits());
        merged.merge(&summary(&[-5.0]));
        assert!(merged.lacks_digits());
    }

    #[test]
    fn summaries_can_be_combined() {
        let documents = [(3.0, Some(4.0)), (1.0, Some(-2.0)), (2.0, None), (9.0, Some(1.0)), (0.0, None)];
        let summary = |documents: &[(f64, Option<f64>)]| {
            let mut summary = Summary::empty(1);
            documents
                .iter()
                .for_each(|(time, value)| summary.add(*time, &encode_values([*value].into_iter())));
            summary
        };
        let whole = summary(&documents);
        let names = [Text::from("t")];
        let (_, described) = whole.describe(&names).next().unwrap();
        let expected = [("count", 3), ("sum", 3), ("min", -2), ("max", 4), ("first", -2), ("last", 1)];
        assert_eq!(described, Datum::object(expected.map(|(name, number)| (name, Datum::from(number)))));
        for middle in 0..=documents.len() {
            let mut left = summary(&documents[..middle]);
            left.merge(&summary(&documents[middle..]));
            assert_eq!(left, whole);
        }
        assert_eq!(Summary::decode(&whole.encode()), Some(whole.clone()));
        assert_eq!(Summary::decode(&whole.encode()[1..]), None);
        assert_eq!(summary(&documents[2..3]).describe(&names).count(), 0);
    }
}
