//! Reading a sheet of an `.xlsx` workbook. It is converted to CSV with a line for each row, in which
//! only strings have quotes. So names, units and totals are found as in any other table.

mod cells;
mod header;
mod number_format;
mod outline;
mod package;

use std::fmt::Display;
use std::io::{self, BufReader, BufWriter, Write};
use std::ops::RangeInclusive;

use calamine::{DataRef, DataType, Dimensions, Reader, SheetType, SheetVisible, Xlsx};
use photondb_base::Cancel;

use crate::ReadOptions;
use crate::error::FileError;
use crate::format::{ZIP, refuse_binary};
use crate::message::{Advice, Message, Occurrences, OptionName, excerpt};
use crate::source::{Seekable, Source, spool};
use crate::table::{ErrorCell, TableRows, edited, quote_sheet_text};
pub use cells::serial_of_time;
use header::StackedHeader;
use number_format::NumberFormat;
pub use number_format::{FINE_TIME_FORMAT, scaled_format};
use outline::Outline;

/// Maximum number of sheets that a message offers.
const SHEETS_SHOWN_MAX: usize = 30;

type Workbook = Xlsx<BufReader<Seekable>>;

/// Opens the sheet that the options name, or the only one. `name` is the name of the source for errors.
pub fn open(name: &str, source: &mut Source, options: &ReadOptions) -> Result<TableRows, FileError> {
    let invalid = |text: String| FileError::whole(name, text);
    let reading = |error| FileError::reading(name, error);
    let (head, _) = source.head().map_err(reading)?;
    if !head.starts_with(ZIP) {
        refuse_binary(name, &head)?;
        let advice = Advice::set(OptionName::Format, "csv", "read it as text");
        return Err(FileError::Whole {
            name: name.to_owned(),
            message: Message::new("this is not an .xlsx workbook").with(advice),
        });
    }
    let whole_sheet;
    let options = if options.exported.is_some()
        && !options.no_header
        && edited(name, source, options)?.is_none()
    {
        whole_sheet =
            ReadOptions { header_line: options.header_line.or(Some(1)), all_rows: true, ..options.clone() };
        &whole_sheet
    } else {
        options
    };
    let cancel = source.cancel().clone();
    let mut file = source.seekable().map_err(reading)?;
    package::check(&mut file, &cancel).map_err(invalid)?;
    let mut workbook = Workbook::new(BufReader::new(file)).map_err(|error| invalid(damaged(error)))?;
    let mut notes = Vec::new();
    let sheet = choose_sheet(&mut workbook, options.sheet.as_deref(), &mut notes)
        .map_err(|message| FileError::Whole { name: name.to_owned(), message })?;
    let outline = Outline::read(&mut workbook, &sheet, &cancel).map_err(invalid)?;
    let merged = workbook.merge_cells_by_sheet_name(&sheet).map_err(|error| invalid(damaged(error)))?;
    let header =
        match outline.first_wide_row().filter(|_| options.header_line.is_none() && !options.no_header) {
            Some(row) => StackedHeader::read(&mut workbook, &sheet, row, &merged)
                .map_err(|error| invalid(damaged(error)))?,
            None => None,
        };
    let rows = outline.table_rows(header.as_ref().map(|header| header.row), options, &mut notes);
    let mut rows = rows.ok_or_else(|| invalid(format!("the sheet `{}` is empty", excerpt(&sheet))))?;
    let columns: Vec<u32> = outline.columns.into_iter().collect();
    let mut table = spool();
    let mut writer = TableWriter::new(&columns, BufWriter::new(&mut table));
    if let Some(header) = &header {
        for (column, name) in &header.names {
            writer.cell((header.row + 1, *column), &quote_sheet_text(name)).map_err(reading)?;
        }
        notes.push(header.note());
        rows = header.row + 2..=*rows.end();
    }
    notes.extend(merged_cells(&merged, &rows));
    let errors = write_rows(&mut workbook, &sheet, &rows, &cancel, writer).map_err(reading)?;
    let counts_from_1904 = workbook.has_1904_epoch();
    drop(workbook);
    let mut source = Source::from_spool(table).with_cancel(cancel);
    TableRows::open_sheet(name, &mut source, options, sheet, counts_from_1904, notes)
        .map(|rows| rows.refusing(errors))
}

fn choose_sheet(
    workbook: &mut Workbook,
    wanted: Option<&str>,
    notes: &mut Vec<Message>,
) -> Result<String, Message> {
    let mut sheets = workbook.sheets_metadata().to_vec();
    sheets.retain(|sheet| sheet.typ == SheetType::WorkSheet);
    let offer = |text: String, sheets: &[calamine::Sheet]| {
        let advice = sheets
            .iter()
            .take(SHEETS_SHOWN_MAX)
            .map(|sheet| Advice::set(OptionName::Sheet, excerpt(&sheet.name), ""));
        Message { text, advice: advice.collect() }
    };
    if let Some(wanted) = wanted {
        let named = sheets.iter().find(|sheet| sheet.name.to_lowercase() == wanted.to_lowercase());
        let found = named.or_else(|| sheets.get(wanted.parse::<usize>().ok()?.checked_sub(1)?));
        let missing = || offer(format!("the workbook has no sheet `{}`", excerpt(wanted)), &sheets);
        return found.map(|sheet| sheet.name.clone()).ok_or_else(missing);
    }
    if sheets.len() <= SHEETS_SHOWN_MAX {
        // A damaged sheet stays a choice, and fails when it is read.
        sheets.retain(|sheet| has_values(workbook, &sheet.name).unwrap_or(true));
    }
    let (visible, hidden): (Vec<_>, Vec<_>) =
        sheets.iter().cloned().partition(|sheet| sheet.visible == SheetVisible::Visible);
    match visible.as_slice() {
        [only] => {
            notes.extend(
                (!hidden.is_empty()).then(|| offer("hidden sheets are not imported".to_owned(), &hidden)),
            );
            Ok(only.name.clone())
        }
        [] if hidden.is_empty() => Err(Message::new("the workbook is empty")),
        [] => Err(offer("only hidden sheets have values".to_owned(), &hidden)),
        _ => Err(offer(
            format!("the workbook has {} sheets, and one is imported at a time", sheets.len()),
            &sheets,
        )),
    }
}

fn has_values(workbook: &mut Workbook, sheet: &str) -> Result<bool, calamine::XlsxError> {
    let mut cells = workbook.worksheet_cells_reader(sheet)?;
    while let Some(cell) = cells.next_cell()? {
        if !cell.get_value().is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The note about cells that span several rows of the table.
fn merged_cells(areas: &[Dimensions], rows: &RangeInclusive<u32>) -> Option<Message> {
    let mut merged = Occurrences::default();
    for area in areas {
        if area.end.0 > area.start.0 && rows.contains(&area.start.0) {
            merged.add(u64::from(area.start.0) + 1, || {
                format!("{}:{}", cell_name(area.start), cell_name(area.end))
            });
        }
    }
    merged.note("cells that are merged across rows", "only the first of these rows gets the value")
}

/// Returns the cells with errors, which are written as empty ones.
fn write_rows(
    workbook: &mut Workbook,
    sheet: &str,
    rows: &RangeInclusive<u32>,
    cancel: &Cancel,
    mut writer: TableWriter<'_, impl Write>,
) -> io::Result<Vec<ErrorCell>> {
    let mut errors = Vec::new();
    let counts_from_1904 = workbook.has_1904_epoch();
    let mut cells = workbook.worksheet_cells_reader(sheet).map_err(io::Error::other)?;
    let formats = cells.styles().iter().map(|style| style.number_format.as_ref());
    let formats: Vec<_> = formats.map(|format| Some(NumberFormat::parse(&format?.format_code))).collect();
    while let Some((cell, style)) = cells.next_cell_with_style_id().map_err(io::Error::other)? {
        check_cancelled(cancel).map_err(io::Error::other)?;
        let (row, column) = cell.get_position();
        if rows.contains(&row) {
            if let DataRef::Error(error) = cell.get_value()
                && let Ok(column) = writer.columns.binary_search(&column)
            {
                errors.push(ErrorCell { line: u64::from(row) + 1, column, error: error.clone() });
            }
            let format = formats.get(style).and_then(Option::as_ref);
            writer.cell(cell.get_position(), &cells::written(cell.get_value(), format, counts_from_1904))?;
        }
    }
    writer.finish()?;
    Ok(errors)
}

/// Writes cells, which arrive in order, as CSV.
struct TableWriter<'a, W> {
    out: W,
    columns: &'a [u32],
    /// The commas of a whole line.
    commas: Vec<u8>,
    row: u32,
    /// Number of commas on this line, unless it is still empty.
    commas_written: Option<usize>,
}

impl<'a, W: Write> TableWriter<'a, W> {
    fn new(columns: &'a [u32], out: W) -> Self {
        Self {
            out,
            columns,
            commas: vec![b','; columns.len().saturating_sub(1)],
            row: 0,
            commas_written: None,
        }
    }

    fn cell(&mut self, (row, column): (u32, u32), text: &str) -> io::Result<()> {
        let Some(position) = self.columns.binary_search(&column).ok().filter(|_| !text.is_empty()) else {
            return Ok(());
        };
        while self.row < row {
            self.end_line()?;
        }
        let written = self.commas_written.replace(position).unwrap_or(0);
        self.out.write_all(self.commas.get(written..position).unwrap_or_default())?;
        self.out.write_all(text.as_bytes())
    }

    fn end_line(&mut self) -> io::Result<()> {
        if let Some(written) = self.commas_written.take() {
            self.out.write_all(&self.commas[written..])?;
        }
        self.row += 1;
        self.out.write_all(b"\n")
    }

    fn finish(mut self) -> io::Result<()> {
        self.end_line()?;
        self.out.flush()
    }
}

/// The name of the cell in a row and a column, such as `B7`.
fn cell_name((row, column): (u32, u32)) -> String {
    let digits = std::iter::successors(Some(column), |rest| (rest / 26).checked_sub(1));
    let mut letters: Vec<char> = digits.map(|rest| char::from(b'A' + (rest % 26) as u8)).collect();
    letters.reverse();
    format!("{}{}", String::from_iter(letters), u64::from(row) + 1)
}

fn check_cancelled(cancel: &Cancel) -> Result<(), String> {
    if cancel.is_cancelled() { Err("reading was cancelled".to_owned()) } else { Ok(()) }
}

fn damaged(cause: impl Display) -> String {
    const CAUSE_CHARACTERS_MAX: usize = 200;
    format!("the workbook is damaged or incomplete: {:.CAUSE_CHARACTERS_MAX$}", cause.to_string())
}
