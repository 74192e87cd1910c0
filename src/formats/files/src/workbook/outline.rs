//! The first pass over a sheet: which of its rows and columns belong to the table.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use calamine::{DataRef, DataType};
use photondb_base::Cancel;

use super::package::{UNPACKED_BYTES_MAX, too_large};
use super::{Workbook, cell_name, check_cancelled, damaged};
use crate::ReadOptions;
use crate::message::{Advice, Message, Occurrences, OptionName, SettingValue};
use crate::table::is_total_label;

/// The size of a sheet in Excel.
const ROWS_MAX: u32 = 1 << 20;
const COLUMNS_MAX: u32 = 1 << 14;
/// Maximum number of rows with titles above the table, and with remarks below it.
const MARGIN_ROWS_MAX: usize = 20;
/// In a table with this many columns, a row with a single text is unusual.
const WIDE_COLUMNS_MIN: usize = 3;

/// A row that is not empty.
#[derive(Default)]
struct RowShape {
    /// Its number, from 0.
    row: u32,
    cells: u32,
    texts: u32,
    has_formula: bool,
    has_total_label: bool,
}

/// The parts of a sheet that contain something.
#[derive(Default)]
pub struct Outline {
    /// The columns with values, from 0.
    pub columns: BTreeSet<u32>,
    rows: Vec<RowShape>,
    text_bytes: u64,
    uncalculated: Occurrences,
    /// XlsxWriter stores 0 for each formula.
    zero_results: Occurrences,
    has_other_results: bool,
    errors: Occurrences,
}

impl Outline {
    /// Reads a sheet. Returns a message if it is damaged or too large.
    pub fn read(workbook: &mut Workbook, sheet: &str, cancel: &Cancel) -> Result<Self, String> {
        let mut outline = Self::default();
        let mut cells = workbook.worksheet_cells_reader(sheet).map_err(damaged)?;
        let mut previous = None;
        while let Some(cell) = cells.next_cell_with_formula_metadata().map_err(damaged)? {
            check_cancelled(cancel)?;
            if cell.pos.0 >= ROWS_MAX
                || cell.pos.1 >= COLUMNS_MAX
                || previous.replace(cell.pos) >= Some(cell.pos)
            {
                return Err(damaged(format!("the cell {} is out of place", cell_name(cell.pos))));
            }
            outline.add(cell.pos, &cell.value, cell.formula.is_some());
        }
        // Cells share their texts, and empty ones are not stored.
        let bytes = outline.text_bytes + (outline.rows.len() * outline.columns.len()) as u64;
        if bytes > UNPACKED_BYTES_MAX {
            return Err(too_large("the sheet", bytes, UNPACKED_BYTES_MAX));
        }
        Ok(outline)
    }

    fn add(&mut self, position: (u32, u32), value: &DataRef<'_>, has_formula: bool) {
        let (row, column) = position;
        let text = value.get_string();
        match value {
            DataRef::Float(0.0) | DataRef::Int(0) if has_formula => {
                self.zero_results.add(u64::from(row) + 1, || cell_name(position))
            }
            DataRef::DateTime(time) if has_formula && time.as_f64() == 0.0 => {
                self.zero_results.add(u64::from(row) + 1, || cell_name(position))
            }
            DataRef::Empty if has_formula => {
                self.uncalculated.add(u64::from(row) + 1, || cell_name(position))
            }
            DataRef::Error(error) => {
                self.errors.add(u64::from(row) + 1, || format!("{error} in {}", cell_name(position)))
            }
            DataRef::Empty => return,
            _ if text.is_some_and(|text| text.trim().is_empty()) => return,
            _ => self.has_other_results |= has_formula,
        }
        self.columns.insert(column);
        self.text_bytes += text.map_or(0, str::len) as u64;
        let mut shape = self.rows.pop_if(|shape| shape.row == row).unwrap_or_else(|| RowShape {
            row,
            has_total_label: text.is_some_and(is_total_label),
            ..RowShape::default()
        });
        shape.cells += 1;
        shape.texts += u32::from(text.is_some());
        shape.has_formula |= has_formula;
        self.rows.push(shape);
    }

    /// The first row with several cells, if it is near the top.
    pub fn first_wide_row(&self) -> Option<u32> {
        self.rows.iter().take(MARGIN_ROWS_MAX).find(|shape| shape.cells > 1).map(|shape| shape.row)
    }

    /// The rows between the titles and the totals or remarks. `None` for an empty sheet. Other titles
    /// and totals are recognised later, as in CSV. `header` is the first row, if it is known.
    pub fn table_rows(
        &self,
        header: Option<u32>,
        options: &ReadOptions,
        notes: &mut Vec<Message>,
    ) -> Option<RangeInclusive<u32>> {
        let (titles, rest) = self.rows.split_at(match header {
            Some(row) => self.rows.partition_point(|shape| shape.row < row),
            None if options.header_line.is_some() || options.no_header => 0,
            None => title_rows(&self.rows),
        });
        let (table, below) =
            rest.split_at(if options.all_rows { rest.len() } else { self.table_length(rest) });
        let other_header = Advice::new(
            OptionName::HeaderLine,
            SettingValue::Placeholder("LINE"),
            "take the names from another line",
        );
        notes.extend(skipped(titles, "above the column names", other_header));
        let all_rows = Advice::new(OptionName::AllRows, SettingValue::On, "import them");
        notes.extend(skipped(below, "with totals or remarks below the table", all_rows));
        notes.extend(self.uncalculated.note(
            "formulas without a stored result",
            "these cells are left out: open the workbook in a spreadsheet program and save it to calculate them",
        ));
        if !self.has_other_results {
            notes.extend(self.zero_results.note("formulas, all with the stored result 0", "they may never have been calculated: recalculate the workbook in a spreadsheet program and save it"));
        }
        notes.extend(self.errors.note("cells with errors", "these are left out"));
        Some(table.first()?.row..=table.last()?.row)
    }

    /// Number of rows without the remarks that follow an empty row, and without calculated totals.
    fn table_length(&self, rows: &[RowShape]) -> usize {
        let is_remark = |at: &usize| rows[*at].cells == 1 && rows[*at].texts == 1;
        let remarks = (2..rows.len()).rev().take(MARGIN_ROWS_MAX).take_while(is_remark);
        let first_remark = remarks.filter(|at| follows_gap(rows, *at)).last();
        let length = first_remark.filter(|_| self.columns.len() >= WIDE_COLUMNS_MIN).unwrap_or(rows.len());
        match &rows[..length] {
            [_, _, .., last] if last.has_total_label && last.has_formula && last.texts == 1 => length - 1,
            _ => length,
        }
    }
}

fn follows_gap(rows: &[RowShape], at: usize) -> bool {
    rows[at].row > rows[at - 1].row + 1
}

/// Number of rows above the first row of texts that is wider than all of them. It follows an empty row,
/// or separates a narrow title and other texts from rows with values.
fn title_rows(rows: &[RowShape]) -> usize {
    let rows = &rows[..rows.len().min(MARGIN_ROWS_MAX)];
    let width = rows.iter().map(|shape| shape.cells).max().unwrap_or(0);
    let is_header = |at: &usize| {
        let RowShape { cells, texts, .. } = rows[*at];
        let ends_prose = cells == width
            && 2 * rows[0].cells < width
            && rows[..*at].iter().all(|above| above.texts == above.cells)
            && rows[at + 1].texts < rows[at + 1].cells;
        // A row with a remark beside it is wider, too, but the rows around it fit the first one.
        let is_inside_table = *at > 1
            && rows[0].texts > 1
            && rows[..*at].iter().chain(&rows[at + 1..]).all(|other| other.cells <= rows[0].texts);
        texts == cells
            && !is_inside_table
            && 2 * cells > width
            && (follows_gap(rows, *at) || ends_prose)
            && rows[..*at].iter().all(|above| above.cells < cells)
    };
    (1..rows.len().saturating_sub(1)).find(is_header).unwrap_or(0)
}

fn skipped(rows: &[RowShape], what: &str, advice: Advice) -> Option<Message> {
    let first = rows.first()?.row + 1;
    let last = rows.last()?.row + 1;
    let lines = if first == last { format!("line {first}") } else { format!("lines {first} to {last}") };
    Some(Message::new(format!("{lines} {what}: skipped")).with(advice))
}
