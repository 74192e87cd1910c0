//! Finding different cells of a column that would become the same value: numbers such as 1.1 and
//! 1.10, and times that differ by less than a millisecond.

use std::collections::HashMap;

use super::facts::Sample;
use super::moment::{DateOrder, WrittenTime};
use super::number::{DecimalMark, WrittenNumber};
use super::records::Record;
use super::spelling::Spelling;
use crate::message::excerpt;

/// Maximum number of numbers, and of times, that are remembered, for all columns together.
const VALUES_MAX: usize = 200_000;

/// How the cells of a searched column are read.
#[derive(Clone, Copy)]
pub enum Searched {
    Numbers(DecimalMark),
    Times(DateOrder),
}

impl Searched {
    /// The bits of the value of a cell.
    fn value(self, cell: &str) -> Option<u64> {
        let value = match self {
            Self::Numbers(mark) => WrittenNumber::read(cell)?.value(mark),
            Self::Times(order) => WrittenTime::read(cell)?.value(order)?.get("epoch_time")?.as_number(),
        };
        // Times that are rounded up to 1970 are a negative zero.
        value.map(|value| if matches!(self, Self::Times(_)) { value + 0.0 } else { value }.to_bits())
    }

    /// Whether the value of a cell may be that of a different one.
    fn is_unusual(self, cell: &str) -> bool {
        match self {
            Self::Numbers(mark) => WrittenNumber::read(cell).is_some_and(|number| {
                number.value(mark).is_some() && (number.is_imprecise || !Spelling::new(cell, mark).is_plain())
            }),
            Self::Times(_) => lost_digits(cell).is_some_and(|digits| !digits.is_empty()),
        }
    }

    /// Whether two cells with the same value differ. Two spellings of the same instant do not.
    fn differ(self, cell: &str, other: &Sample) -> bool {
        match self {
            Self::Numbers(_) => other.text != excerpt(cell),
            Self::Times(_) => lost_digits(cell) != lost_digits(&other.text),
        }
    }
}

fn lost_digits(cell: &str) -> Option<&str> {
    WrittenTime::read(cell).map(|time| time.lost_digits)
}

/// The result for a column.
pub enum Verdict {
    /// Different cells have different values.
    Distinct,
    /// These two cells have the same value.
    Collision(Box<Sample>, Box<Sample>),
    /// There were too many values to compare them all.
    Unknown,
}

/// A search in two passes over a table. At least one cell of a colliding pair has an unusual
/// spelling. The first pass remembers the values of those, and the second compares all cells with them.
pub struct CollisionSearch {
    /// For each column, how it is read if it is searched.
    columns: Vec<Option<Searched>>,
    /// The first unusual cell for each column and value.
    unusual: HashMap<(usize, u64), Box<Sample>>,
    /// How many of these are numbers and times. Neither kind takes the room of the other.
    numbers: usize,
    times: usize,
    verdicts: Vec<Verdict>,
}

impl CollisionSearch {
    /// Searches the columns that are not `None`.
    pub fn new(columns: Vec<Option<Searched>>) -> Self {
        let verdicts = columns.iter().map(|_| Verdict::Distinct).collect();
        Self { columns, unusual: HashMap::new(), numbers: 0, times: 0, verdicts }
    }

    /// Adds a row in the first pass.
    pub fn remember(&mut self, record: &Record) {
        for (column, cell, searched) in cells(&self.columns, record) {
            let Some(value) = searched.is_unusual(cell).then(|| searched.value(cell)).flatten() else {
                continue;
            };
            let key = (column, value);
            if self.unusual.contains_key(&key) {
                continue;
            }
            let count = match searched {
                Searched::Numbers(_) => &mut self.numbers,
                Searched::Times(_) => &mut self.times,
            };
            if *count < VALUES_MAX {
                *count += 1;
                self.unusual.insert(key, Sample::new(cell, record.line));
            } else {
                self.verdicts[column] = Verdict::Unknown;
            }
        }
    }

    /// Adds a row in the second pass.
    pub fn compare(&mut self, record: &Record) {
        for (column, cell, searched) in cells(&self.columns, record) {
            let other = searched.value(cell).and_then(|value| self.unusual.get(&(column, value)));
            if let Some(other) = other.filter(|other| searched.differ(cell, other))
                && !matches!(self.verdicts[column], Verdict::Collision(..))
            {
                let this = Sample::new(cell, record.line);
                self.verdicts[column] = match this.line < other.line {
                    true => Verdict::Collision(this, other.clone()),
                    false => Verdict::Collision(other.clone(), this),
                };
            }
        }
    }

    /// The result for each column.
    pub fn finish(self) -> Vec<Verdict> {
        self.verdicts
    }
}

/// The cells in the searched columns of a row, with their positions.
fn cells<'a>(
    columns: &'a [Option<Searched>],
    record: &'a Record,
) -> impl Iterator<Item = (usize, &'a str, Searched)> {
    let cells = record.cells().zip(columns).enumerate();
    cells.filter_map(|(column, (cell, searched))| Some((column, cell, (*searched)?)))
}
