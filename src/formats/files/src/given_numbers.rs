//! The numbers that imported documents bring for identity columns. The identities have to continue beyond them.

use photondb_datum::{Datum, Text};

/// The highest number with which an identity can continue.
const NEXT_MAX: f64 = (1_u64 << 52) as f64;

/// The highest number that each identity column has been given.
#[derive(Debug, Default)]
pub struct GivenNumbers(Vec<(Text, Option<f64>)>);

impl GivenNumbers {
    /// Observes some columns.
    pub fn new(columns: impl IntoIterator<Item = Text>) -> Self {
        Self(columns.into_iter().map(|column| (column, None)).collect())
    }

    /// Notes the numbers of a document.
    pub fn add(&mut self, document: &Datum) {
        for (column, highest) in &mut self.0 {
            // A declared `bigint` is converted to digits.
            let given = document
                .get(column)
                .and_then(|value| value.as_number().or_else(|| value.as_str()?.parse().ok()));
            if let Some(given) = given.filter(|given| *given < NEXT_MAX) {
                *highest = Some(highest.map_or(given, |known| known.max(given)));
            }
        }
    }

    /// Whether no document has had a number.
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|(_, highest)| highest.is_none())
    }

    /// The `next_identities` to set, for those that a table has now. `None` if all are beyond the given numbers.
    pub fn continuation(&self, present: &Datum) -> Option<Datum> {
        let behind = |(column, highest): &(Text, Option<f64>)| {
            let next = highest.as_ref()?.floor() + 1.0;
            (present.get(column)?.as_number()? < next).then(|| (column.clone(), Datum::Number(next)))
        };
        let raised: Vec<_> = self.0.iter().filter_map(behind).collect();
        (!raised.is_empty()).then(|| Datum::object(raised))
    }
}
