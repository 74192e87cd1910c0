//! Finding different cells of a column that would become the same number, such as 1.1 and 1.10.

use std::collections::HashMap;

use super::facts::Sample;
use super::number::{DecimalMark, WrittenNumber};
use super::records::Record;
use super::spelling::Spelling;
use crate::message::excerpt;

/// Maximum number of numbers that are remembered, for all columns together.
const VALUES_MAX: usize = 200_000;

/// The bits of the value of a cell.
fn bits(cell: &str, mark: DecimalMark) -> Option<u64> {
    WrittenNumber::read(cell)?.value(mark).map(f64::to_bits)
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
    /// For each column, its decimal mark if it is searched.
    columns: Vec<Option<DecimalMark>>,
    /// The first unusual cell for each column and value.
    unusual: HashMap<(usize, u64), Box<Sample>>,
    verdicts: Vec<Verdict>,
}

impl CollisionSearch {
    /// Searches the columns that are not `None`.
    pub fn new(columns: Vec<Option<DecimalMark>>) -> Self {
        let verdicts = columns.iter().map(|_| Verdict::Distinct).collect();
        Self { columns, unusual: HashMap::new(), verdicts }
    }

    /// Adds a row in the first pass.
    pub fn remember(&mut self, record: &Record) {
        for (column, cell, mark) in cells(&self.columns, record) {
            let Some(value) = bits(cell, mark).filter(|_| !Spelling::new(cell, mark).is_plain()) else {
                continue;
            };
            let key = (column, value);
            if self.unusual.contains_key(&key) {
                continue;
            }
            if self.unusual.len() < VALUES_MAX {
                self.unusual.insert(key, Sample::new(cell, record.line));
            } else {
                self.verdicts[column] = Verdict::Unknown;
            }
        }
    }

    /// Adds a row in the second pass.
    pub fn compare(&mut self, record: &Record) {
        for (column, cell, mark) in cells(&self.columns, record) {
            let other = bits(cell, mark).and_then(|value| self.unusual.get(&(column, value)));
            if let Some(other) = other.filter(|other| other.text != excerpt(cell))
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
    columns: &'a [Option<DecimalMark>],
    record: &'a Record,
) -> impl Iterator<Item = (usize, &'a str, DecimalMark)> {
    let cells = record.cells().zip(columns).enumerate();
    cells.filter_map(|(column, (cell, searched))| Some((column, cell, (*searched)?)))
}
