//! Column names in two rows, such as `Q1` merged above `in` and `out`.

use std::collections::BTreeMap;

use calamine::{DataType, Dimensions, XlsxError};

use super::Workbook;
use crate::message::{Advice, Message, OptionName};

/// A longer text is not part of a name.
const NAME_BYTES_MAX: usize = 512;

/// A header of two rows.
pub struct StackedHeader {
    /// The upper row, from 0.
    pub row: u32,
    /// The name of each column.
    pub names: BTreeMap<u32, String>,
}

impl StackedHeader {
    /// Joins a row and the next one, if a cell is merged across both and another one spans several names.
    pub fn read(
        workbook: &mut Workbook,
        sheet: &str,
        row: u32,
        merged: &[Dimensions],
    ) -> Result<Option<Self>, XlsxError> {
        let areas = || merged.iter().filter(|area| area.start.0 == row);
        let group_ends: BTreeMap<u32, u32> =
            areas().filter(|area| area.end.0 == row).map(|area| (area.start.1, area.end.1)).collect();
        if group_ends.is_empty() || !areas().any(|area| area.end.0 == row + 1) {
            return Ok(None);
        }
        let mut upper = BTreeMap::new();
        let mut joined = BTreeMap::new();
        let mut cells = workbook.worksheet_cells_reader(sheet)?;
        while let Some(cell) = cells.next_cell()?.filter(|cell| cell.get_position().0 <= row + 1) {
            let (cell_row, column) = cell.get_position();
            if cell_row < row || cell.get_value().is_empty() {
                continue;
            }
            let Some(text) = cell.get_value().as_string().filter(|text| text.len() <= NAME_BYTES_MAX) else {
                return Ok(None);
            };
            if cell_row == row {
                upper.insert(column, text);
            } else {
                let group = group_ends.range(..=column).next_back().filter(|(_, end)| column <= **end);
                let above = upper.get(group.map_or(&column, |(start, _)| start));
                joined.insert(column, above.map(|above| format!("{above} {text}")).unwrap_or(text));
            }
        }
        upper.extend(joined);
        Ok(Some(Self { row, names: upper }))
    }

    /// Says where the names come from.
    pub fn note(&self) -> Message {
        let line = self.row + 1;
        Message::new(format!("lines {line} and {} are joined to the column names", line + 1))
            .with(Advice::set(OptionName::HeaderLine, line + 1, "take the names from one line"))
    }
}
