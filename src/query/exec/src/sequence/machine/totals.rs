//! Counts, sums and averages of columns. Numbers are added in the order of their rows, and onto the sum so far, so
//! that rounding does not depend on what is cached.

use std::ops::Range;

use photondb_datum::column::Tag;
use photondb_datum::{Datum, DatumRef};

use super::column_groups::{GroupColumns, Slots};
use super::{Pipeline, Run};
use crate::error::Result;
use crate::kernel::count;
use crate::sequence::{Partial, RowRef, Terminal};

/// Adds the selected rows of a batch to the partial results.
pub(super) struct Totals<'a> {
    pipeline: &'a Pipeline,
    /// The aggregation without its function.
    terminal: Terminal,
    selection: &'a [Tag],
    /// Empty if rows are only counted.
    numbers: &'a [f64],
    groups: Option<(&'a GroupColumns<'a>, Slots)>,
    /// For each slot, the total that is continued here.
    open: Vec<Total>,
    /// A row for each slot with an open total.
    open_rows: Vec<usize>,
}

/// The continuation of a partial result.
#[derive(Clone, Copy, Default)]
struct Total {
    sum: f64,
    /// Number of rows that the partial result lacks.
    added: u64,
}

impl<'a> Totals<'a> {
    pub(super) fn new(
        pipeline: &'a Pipeline,
        selection: &'a [Tag],
        numbers: &'a [f64],
        groups: Option<&'a GroupColumns<'a>>,
    ) -> Self {
        let terminal = match pipeline.terminal {
            Some(Terminal::Sum(_)) => Terminal::Sum(None),
            Some(Terminal::Average(_)) => Terminal::Average(None),
            Some(Terminal::Decimals { is_average, .. }) => Terminal::Decimals { is_average, by: None },
            _ => Terminal::Count,
        };
        let groups = groups.map(|groups| (groups, groups.slots(selection)));
        let open = vec![Total::default(); groups.as_ref().map_or(0, |(_, slots)| slots.count)];
        Self { pipeline, terminal, selection, numbers, groups, open, open_rows: Vec::new() }
    }

    /// Adds rows that need no documents.
    pub(super) fn add(&mut self, run: &mut Run, mut rows: Range<usize>, out: &mut Vec<Datum>) -> Result<()> {
        let Some((groups, slots)) = &self.groups else {
            self.add_without_groups(run, rows);
            return Ok(());
        };
        let close = |run: &mut Run, open: &mut [Total], open_rows: &mut Vec<usize>| {
            for row in open_rows.drain(..) {
                let total = std::mem::take(&mut open[slots.of_rows[row] as usize]);
                groups
                    .with_group(row, |group| run.groups.get_mut(&group).map(|partial| total.store(partial)));
            }
        };
        while let Some(row) = add_to_open(&mut self.open, slots, self.selection, self.numbers, rows.clone()) {
            rows.start = row + 1;
            let number = self.numbers.get(row).copied().unwrap_or_default();
            if let Some(sum) = groups.with_group(row, |group| run.groups.get(&group).map(sum_so_far)) {
                self.open[slots.of_rows[row] as usize] = Total { sum: sum + number, added: 1 };
                self.open_rows.push(row);
                continue;
            }
            // A new group can exceed the memory for groups, and then all of them are returned.
            close(run, &mut self.open, &mut self.open_rows);
            let value = RowRef::View(DatumRef::Number(number), None);
            groups.with_group(row, |group| {
                self.pipeline.emit_to(Some(&self.terminal), run, value, Some(group), out)
            })?;
        }
        close(run, &mut self.open, &mut self.open_rows);
        Ok(())
    }

    fn add_without_groups(&self, run: &mut Run, rows: Range<usize>) {
        let partial = run.single.get_or_insert_with(|| self.terminal.start());
        let selection = &self.selection[rows.clone()];
        // A mask makes zeros of the other rows, because a branch would often be mispredicted.
        let masked = |(number, selected): (&f64, &Tag)| {
            f64::from_bits(number.to_bits() & u64::from(*selected == Tag::True).wrapping_neg())
        };
        let numbers = self.numbers.get(rows).unwrap_or_default().iter().zip(selection).map(masked);
        let sum = numbers.fold(sum_so_far(partial), |sum, number| sum + number);
        Total { sum, added: count(selection, Tag::True) as u64 }.store(partial);
    }
}

/// Adds the selected rows up to the first whose total is not open, and returns that one.
#[inline(never)]
fn add_to_open(
    open: &mut [Total],
    slots: &Slots,
    selection: &[Tag],
    numbers: &[f64],
    rows: Range<usize>,
) -> Option<usize> {
    for ((row, selected), slot) in rows.clone().zip(&selection[rows.clone()]).zip(&slots.of_rows[rows]) {
        if *selected == Tag::True {
            let total = &mut open[*slot as usize];
            if total.added == 0 {
                return Some(row);
            }
            total.sum += numbers.get(row).copied().unwrap_or_default();
            total.added += 1;
        }
    }
    None
}

/// What the numbers of a batch are added to. Decimals begin anew, because only the sum of one batch is exact.
fn sum_so_far(partial: &Partial) -> f64 {
    if let Partial::Sum(sum) | Partial::Average { sum, .. } = partial { *sum } else { 0.0 }
}

impl Total {
    fn store(self, partial: &mut Partial) {
        if let Partial::Decimals(sum) = partial {
            sum.add_integers(self.sum, self.added);
        }
        if let Partial::Sum(sum) | Partial::Average { sum, .. } = partial {
            *sum = self.sum;
        }
        if let Partial::Count(count) | Partial::Average { count, .. } = partial {
            *count += self.added;
        }
    }
}
