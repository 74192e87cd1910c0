//! Writes rows in any format.

use std::io::{BufWriter, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use comfy_table::{Cell, CellAlignment, ContentArrangement, Table, presets};
use photondb_datum::{Datum, json};
use photondb_files::{DeclaredColumn, DeclaredColumns, ExportedCells, is_formula, write_record};

use super::OutputFormat;
use super::cell::{csv_text, plain_text};
use crate::command_error::CommandError;

/// Number of rows that determine the columns of a table and their widths.
const ROWS_TOGETHER_MAX: usize = 1_000;
/// The column of rows that are not objects.
const VALUE_COLUMN: &str = "value";
/// Minimum width of a column. If the terminal is too narrow, each field has its own line instead.
const COLUMN_WIDTH_MIN: usize = 8;
/// Lets spreadsheets recognise UTF-8.
const BYTE_ORDER_MARK: &str = "\u{feff}";
/// Without quotes, this cell ends the input of `COPY`.
const END_OF_DATA: &str = "\\.";
/// Maximum number of lines in a cell.
const CELL_LINES_MAX: usize = 6;
/// Lines of a table besides its rows: the borders and the header.
const BORDER_LINES: usize = 4;

/// Writes rows in a format. Only a limited number of rows is in memory.
pub struct RowWriter<W: Write> {
    out: BufWriter<W>,
    format: OutputFormat,
    columns: Vec<String>,
    pending: Vec<Datum>,
    written: u64,
    header_written: bool,
    width: Option<usize>,
    lines_max: Option<usize>,
    delimiter: u8,
    style: CellStyle,
}

/// The style of CSV cells.
#[derive(Clone, Debug, Default)]
pub struct CellStyle {
    /// The format of exported cells, so that an import returns the same documents. In other CSV,
    /// null is an empty cell.
    pub exported: Option<ExportedCells>,
    /// The columns whose values are written as `COPY` writes them.
    pub declared: DeclaredColumns,
    /// Number of texts that a spreadsheet would treat as formulas.
    pub formulas: Arc<AtomicU64>,
}

impl CellStyle {
    /// Whether the file is for a spreadsheet and needs a byte-order mark.
    fn is_for_spreadsheet(&self) -> bool {
        self.exported.as_ref().is_some_and(|cells| cells.has_text_marks)
    }

    /// Returns the text of a cell, and whether it must be in quotes.
    fn cell(&self, column: &str, value: Option<&Datum>) -> (String, bool) {
        let (Some(cells), Some(value)) = (&self.exported, value) else {
            return (value.map(csv_text).unwrap_or_default(), false);
        };
        match value {
            Datum::Null => ("null".to_owned(), false),
            Datum::String(text) => {
                let is_text_column = cells.text_columns.iter().any(|name| name == column);
                let is_quoted = !is_text_column || matches!(text.as_str(), "" | "null");
                (self.marked(text.as_str()), is_quoted)
            }
            other => (csv_text(other), false),
        }
    }

    /// The same for a declared column. `is_alone` says whether the row has no other.
    fn declared_cell(
        &self,
        column: &DeclaredColumn,
        value: Option<Datum>,
        is_alone: bool,
    ) -> Result<(String, bool), CommandError> {
        let Some(value) = value.filter(|value| !value.is_null()) else { return Ok((String::new(), false)) };
        let text = column
            .text(&value)
            .map_err(|text| CommandError::Refused(format!("`{}`: {text}", column.name)))?;
        let is_quoted = text.is_empty() || is_alone && text == END_OF_DATA;
        Ok((if column.has_numbers() { text } else { self.marked(&text) }, is_quoted))
    }

    fn marked(&self, text: &str) -> String {
        let is_formula = is_formula(text);
        if is_formula {
            self.formulas.fetch_add(1, Ordering::Relaxed);
        }
        match is_formula && self.is_for_spreadsheet() {
            true => format!("'{text}"),
            false => text.to_owned(),
        }
    }
}

impl<W: Write> RowWriter<W> {
    /// Creates a writer for `out`.
    pub fn new(out: W, format: OutputFormat) -> Self {
        Self {
            out: BufWriter::new(out),
            format,
            columns: Vec::new(),
            pending: Vec::new(),
            written: 0,
            header_written: false,
            width: terminal_width(),
            lines_max: None,
            delimiter: b',',
            style: CellStyle::default(),
        }
    }

    /// Sets the columns. By default, they are the fields of the first rows.
    #[must_use]
    pub fn with_columns(mut self, columns: Vec<String>) -> Self {
        self.columns = columns;
        self
    }

    /// Sets the number of lines that rows of a table should take together. If they take more, each row
    /// is shortened to one line.
    #[must_use]
    pub fn with_lines_max(mut self, lines_max: Option<usize>) -> Self {
        self.lines_max = lines_max;
        self
    }

    /// Sets the separator of CSV.
    #[must_use]
    pub fn with_delimiter(mut self, delimiter: u8) -> Self {
        self.delimiter = delimiter;
        self
    }

    /// Sets the style of CSV cells.
    #[must_use]
    pub fn with_style(mut self, style: CellStyle) -> Self {
        self.style = style;
        self
    }

    /// Writes a row.
    pub fn push(&mut self, row: Datum) -> Result<(), CommandError> {
        match self.format {
            OutputFormat::Json => {
                let before = if self.written == 0 { "[\n" } else { ",\n" };
                self.write_json(before, &row, "")
            }
            OutputFormat::Ndjson => self.write_json("", &row, "\n"),
            OutputFormat::Table | OutputFormat::Csv => {
                self.pending.push(row);
                if self.pending.len() >= ROWS_TOGETHER_MAX {
                    self.write_pending()?;
                }
                Ok(())
            }
        }
    }

    /// Writes all pending rows, so that the user sees them.
    pub fn flush(&mut self) -> Result<(), CommandError> {
        self.write_pending()?;
        self.out.flush().map_err(CommandError::Output)
    }

    /// Writes the end of the output.
    pub fn finish(mut self) -> Result<(), CommandError> {
        self.write_pending()?;
        match self.format {
            OutputFormat::Json => self.write_text(if self.written == 0 { "[]\n" } else { "\n]\n" })?,
            OutputFormat::Csv if !self.header_written && !self.columns.is_empty() => {
                self.write_header()?;
            }
            // At a terminal, no output would look like a failure.
            OutputFormat::Table if self.written == 0 && self.width.is_some() => {
                self.write_text("No rows.\n")?;
            }
            _ => {}
        }
        self.out.flush().map_err(CommandError::Output)
    }

    fn write_pending(&mut self) -> Result<(), CommandError> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let rows = std::mem::take(&mut self.pending);
        match self.format {
            OutputFormat::Csv => self.write_csv(&rows),
            _ => self.write_table(&rows),
        }
    }

    fn write_table(&mut self, rows: &[Datum]) -> Result<(), CommandError> {
        let columns = match self.columns.is_empty() {
            true => columns_of(rows),
            false => self.columns.clone(),
        };
        self.written += rows.len() as u64;
        if self.width.is_some_and(|width| columns.len() * COLUMN_WIDTH_MIN > width) {
            return self.write_records(&columns, rows);
        }
        let mut text = self.table(&columns, rows, CELL_LINES_MAX).trim_fmt();
        if self.lines_max.is_some_and(|lines_max| text.lines().count() > lines_max + BORDER_LINES) {
            text = self.table(&columns, rows, 1).trim_fmt();
        }
        self.write_text(&format!("{text}\n"))
    }

    fn table(&self, columns: &[String], rows: &[Datum], cell_lines_max: usize) -> Table {
        let mut table = Table::new();
        table.load_style(presets::UTF8_FULL_CONDENSED);
        match self.width {
            Some(width) => {
                table.set_content_arrangement(ContentArrangement::Dynamic);
                table.set_width(u16::try_from(width).unwrap_or(u16::MAX));
            }
            None => {
                table.set_content_arrangement(ContentArrangement::Disabled);
            }
        }
        table.set_header(columns);
        for row in rows {
            let cells = columns.iter().map(|column| match field(row, column) {
                None => Cell::new(""),
                Some(value @ Datum::Number(_)) => {
                    Cell::new(plain_text(&value)).set_alignment(CellAlignment::Right)
                }
                Some(value) => Cell::new(plain_text(&value)),
            });
            let mut row = comfy_table::Row::from(cells.collect::<Vec<Cell>>());
            row.max_height(cell_lines_max);
            table.add_row(row);
        }
        table
    }

    fn write_records(&mut self, columns: &[String], rows: &[Datum]) -> Result<(), CommandError> {
        let width = columns.iter().map(|name| name.chars().count()).max().unwrap_or_default();
        for row in rows {
            let mut text = String::new();
            for (column, value) in columns.iter().filter_map(|name| Some((name, field(row, name)?))) {
                text.push_str(&format!("{column:width$}  {}\n", plain_text(&value)));
            }
            self.write_text(&format!("{text}\n"))?;
        }
        Ok(())
    }

    fn write_csv(&mut self, rows: &[Datum]) -> Result<(), CommandError> {
        if !self.header_written {
            if self.columns.is_empty() {
                self.columns = columns_of(rows);
            }
            self.write_header()?;
        }
        for row in rows {
            self.written += 1;
            if let Some(name) =
                columns_of(std::slice::from_ref(row)).into_iter().find(|name| !self.columns.contains(name))
            {
                return Err(CommandError::Refused(format!(
                    "row {} has a field `{name}`, which the first {ROWS_TOGETHER_MAX} rows do not have, so there is no column for it; select the fields with `pluck`, or use ndjson",
                    self.written
                )));
            }
            let cell = |column: &String| match self.style.declared.get(column) {
                Some(declared) => {
                    self.style.declared_cell(declared, field(row, column), self.columns.len() == 1)
                }
                None => Ok(self.style.cell(column, field(row, column).as_ref())),
            };
            let cells = self.columns.iter().map(cell).collect::<Result<Vec<_>, _>>()?;
            self.write_record(&cells)?;
        }
        Ok(())
    }

    fn write_header(&mut self) -> Result<(), CommandError> {
        self.header_written = true;
        if self.style.is_for_spreadsheet() {
            self.write_text(BYTE_ORDER_MARK)?;
        }
        let names = self.columns.iter().map(|name| (self.style.marked(name), false)).collect::<Vec<_>>();
        self.write_record(&names)
    }

    fn write_record(&mut self, cells: &[(String, bool)]) -> Result<(), CommandError> {
        let line_end = if self.style.is_for_spreadsheet() { "\r\n" } else { "\n" };
        // In a declared column, `""` is not null.
        if matches!(cells, [(cell, false)] if cell.is_empty())
            && self.style.declared.get(&self.columns[0]).is_some()
        {
            return self.write_text(line_end);
        }
        let cells = cells.iter().map(|(cell, is_quoted)| (cell.as_str(), *is_quoted));
        let mut text = Vec::new();
        write_record(cells, self.delimiter, line_end, &mut text);
        self.out.write_all(&text).map_err(CommandError::Output)
    }

    fn write_json(&mut self, before: &str, row: &Datum, after: &str) -> Result<(), CommandError> {
        let mut text = before.as_bytes().to_vec();
        json::write(row, &mut text).map_err(|error| CommandError::Query(error.to_string()))?;
        text.extend_from_slice(after.as_bytes());
        self.written += 1;
        self.out.write_all(&text).map_err(CommandError::Output)
    }

    fn write_text(&mut self, text: &str) -> Result<(), CommandError> {
        self.out.write_all(text.as_bytes()).map_err(CommandError::Output)
    }
}

/// Returns the fields of the rows in the order of their first occurrence, but `id` first.
fn columns_of(rows: &[Datum]) -> Vec<String> {
    let mut columns: Vec<String> = Vec::new();
    let mut known = std::collections::HashSet::new();
    for row in rows {
        let names: Vec<String> = match row.as_object().filter(|_| row.is_plain_object()) {
            Some(object) => object.keys().map(|key| key.as_str().to_owned()).collect(),
            None => vec![VALUE_COLUMN.to_owned()],
        };
        columns.extend(names.into_iter().filter(|name| known.insert(name.clone())));
    }
    columns.sort_by_key(|name| name != "id");
    columns
}

fn field(row: &Datum, column: &str) -> Option<Datum> {
    match row.is_plain_object() {
        true => row.get(column),
        false => (column == VALUE_COLUMN).then(|| row.clone()),
    }
}

/// Returns the width of the terminal in characters; `None` if the output does not go to one.
pub fn terminal_width() -> Option<usize> {
    let size = rustix::termios::tcgetwinsize(std::io::stdout()).ok()?;
    (size.ws_col > 0).then_some(usize::from(size.ws_col))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(format: OutputFormat, columns: &[&str], rows: &[Datum], width: Option<usize>) -> String {
        let mut out = Vec::new();
        let columns = columns.iter().map(|name| (*name).to_owned()).collect();
        let mut writer = RowWriter::new(&mut out, format).with_columns(columns);
        writer.width = width;
        rows.iter().for_each(|row| writer.push(row.clone()).expect("takes it"));
        writer.finish().expect("writes");
        String::from_utf8(out).expect("text")
    }

    fn rows() -> [Datum; 2] {
        [
            Datum::object([("a", Datum::from("x,\"y\"")), ("id", Datum::from(1))]),
            Datum::object([("b", Datum::Null), ("id", Datum::from(20))]),
        ]
    }

    #[test]
    fn every_format() {
        let rows = rows();
        assert_eq!(
            written(OutputFormat::Table, &[], &rows, None),
            "┌────┬───────┬──────┐\n\
             │ id ┆ a     ┆ b    │\n\
             ╞════╪═══════╪══════╡\n\
             │  1 ┆ x,\"y\" ┆      │\n\
             │ 20 ┆       ┆ null │\n\
             └────┴───────┴──────┘\n"
        );
        assert_eq!(written(OutputFormat::Csv, &[], &rows, None), "id,a,b\n1,\"x,\"\"y\"\"\",\n20,,\n");
        assert_eq!(
            written(OutputFormat::Json, &[], &rows, None),
            "[\n{\"a\":\"x,\\\"y\\\"\",\"id\":1},\n{\"b\":null,\"id\":20}\n]\n"
        );
        assert_eq!(
            written(OutputFormat::Ndjson, &[], &rows, None),
            "{\"a\":\"x,\\\"y\\\"\",\"id\":1}\n{\"b\":null,\"id\":20}\n"
        );
    }

    #[test]
    fn exports_distinguish_strings_from_other_values() {
        let texts = ["=1+1", "'=1", "-", "", "null", "7"].map(Datum::from);
        let written = |has_text_marks| {
            let exported = Some(ExportedCells {
                text_columns: vec!["a".to_owned()],
                has_text_marks,
                ..ExportedCells::default()
            });
            let style = CellStyle { exported, ..CellStyle::default() };
            let mut out = Vec::new();
            let columns = vec!["a".to_owned(), "b".to_owned()];
            let mut writer =
                RowWriter::new(&mut out, OutputFormat::Csv).with_columns(columns).with_style(style.clone());
            for text in &texts {
                writer.push(Datum::object([("a", text.clone()), ("b", text.clone())])).expect("takes it");
            }
            writer.push(Datum::object([("a", Datum::Null), ("b", Datum::from(7))])).expect("takes it");
            writer.finish().expect("writes");
            assert_eq!(style.formulas.load(Ordering::Relaxed), 4);
            String::from_utf8(out).expect("text")
        };
        assert_eq!(
            written(false),
            "a,b\n=1+1,\"=1+1\"\n'=1,\"'=1\"\n-,\"-\"\n\"\",\"\"\n\"null\",\"null\"\n7,\"7\"\nnull,7\n"
        );
        let marked = written(true);
        assert!(marked.starts_with("\u{feff}a,b\r\n'=1+1,\"'=1+1\"\r\n''=1,\"''=1\"\r\n-,"), "{marked}");
    }

    #[test]
    fn empty_results_and_narrow_terminals() {
        assert_eq!(written(OutputFormat::Json, &[], &[], None), "[]\n");
        assert_eq!(written(OutputFormat::Csv, &["a", "b"], &[], None), "a,b\n");
        assert_eq!(written(OutputFormat::Table, &[], &[], None), "");
        assert_eq!(written(OutputFormat::Table, &[], &[], Some(20)), "No rows.\n");
        let narrow = written(OutputFormat::Table, &[], &rows(), Some(20));
        assert_eq!(narrow, "id  1\na   x,\"y\"\n\nid  20\nb   null\n\n");
        assert_eq!(written(OutputFormat::Csv, &[], &[Datum::from(3)], None), "value\n3\n");
    }

    #[test]
    fn rows_of_a_page_are_shortened_only_if_necessary() {
        let row = || Datum::object([("text", Datum::string("many words ".repeat(8)))]);
        let lines = |rows: usize, lines_max| {
            let mut out = Vec::new();
            let mut writer = RowWriter::new(&mut out, OutputFormat::Table).with_lines_max(lines_max);
            writer.width = Some(40);
            (0..rows).for_each(|_| writer.push(row()).expect("takes it"));
            writer.finish().expect("writes");
            String::from_utf8(out).expect("text").lines().count() - BORDER_LINES
        };
        assert_eq!((lines(2, None), lines(2, Some(6)), lines(2, Some(5))), (6, 6, 2));
    }

    #[test]
    fn late_fields_are_reported() {
        let mut many: Vec<Datum> =
            (0..ROWS_TOGETHER_MAX as u32).map(|id| Datum::object([("id", Datum::from(id))])).collect();
        many.push(Datum::object([("late", Datum::Null)]));
        let mut writer = RowWriter::new(Vec::new(), OutputFormat::Csv);
        many.into_iter().for_each(|row| writer.push(row).expect("takes it"));
        let error = writer.finish().expect_err("no column").to_string();
        assert!(error.contains("row 1001 has a field `late`"), "{error}");
    }
}
