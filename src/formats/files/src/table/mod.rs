//! Reading tables: CSV and similar formats.

mod collisions;
mod column;
mod declared;
mod facts;
mod inference;
mod layout;
mod meaning;
mod moment;
mod names;
mod number;
mod precision;
mod records;
mod sheet;
mod spelling;
mod survey;
mod truth;
mod typing;
mod write;

use photondb_datum::pseudo::parse_iso8601;
use photondb_datum::{Datum, ObjectBuilder};

pub use column::is_formula;
pub use layout::is_total_label;
pub use moment::{DAYS_TO_1904, DateOrder, WrittenTime, serial_time};
pub use number::{DecimalMark, has_digits, is_exact};
pub use records::Delimiter;
pub use sheet::{ErrorCell, quote_sheet_text};
pub use write::write_record;

use crate::error::FileError;
use crate::message::{Advice, Message, OptionName, SettingValue, limited};
use crate::source::Source;
use crate::text::Encoding;
use crate::value::ColumnType;
use crate::{Description, ExportedCells, ReadOptions, Row, RowReader};
use column::{Column, Reading, TimeNumber, literal, without_text_mark};
use records::Record;
use survey::{FileRecords, Survey, Table};

/// The documents of a table.
pub struct TableRows {
    name: String,
    records: FileRecords,
    record: Record,
    table: Table,
    columns: Vec<Column>,
    /// For each column, the position of its name among the sorted names.
    ranks: Vec<usize>,
    exported: Option<ExportedCells>,
    text_marks: TextMarks,
    description: Description,
    notes: Vec<Message>,
    /// The errors that a sheet has in declared columns, by line.
    refused: Vec<ErrorCell>,
}

/// What happens to the apostrophes with which an export keeps a spreadsheet from running the texts of declared columns
/// as formulas.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TextMarks {
    Removed,
    /// They stay, and the first one gets a note.
    Reported,
    /// An export has said what they mean, or there is nothing more to report.
    Ignored,
}

impl TableRows {
    /// Examines a source. `name` is its name for errors.
    pub fn open(name: &str, source: &mut Source, options: &ReadOptions) -> Result<Self, FileError> {
        let (head, _) = source.head().map_err(|error| FileError::reading(name, error))?;
        let encoding = Encoding::for_file(name, &head, options.encoding)?;
        source.keep().map_err(|error| FileError::reading(name, error))?;
        let text_marks = match (&options.exported, options.text_marks) {
            (Some(_), _) => TextMarks::Ignored,
            (None, true) => TextMarks::Removed,
            (None, false) => TextMarks::Reported,
        };
        let edited = edited(name, source, options)?;
        let as_edited = ReadOptions { exported: None, is_export: true, ..options.clone() };
        let options = if edited.is_some() { &as_edited } else { options };
        let Survey { table, facts, mut notes } =
            Survey::new(name, source, encoding, options, edited.is_some())?;
        let (columns, column_notes) = typing::columns(name, source, &table, &facts, options, edited)?;
        let empty = table.names.iter().zip(&facts).filter(|(_, facts)| facts.values == 0);
        let empty_columns = empty.map(|(name, _)| name.clone()).collect();
        drop(facts);
        notes.extend(column_notes);
        let described = columns.iter().zip(&table.unused).filter(|(_, is_unused)| !**is_unused);
        let description = Description {
            encoding: table.encoding.name(),
            separator: Some(char::from(table.layout.separator)).filter(char::is_ascii),
            columns: described.map(|(column, _)| (column.name.to_string(), column.type_name())).collect(),
            empty_columns,
            ..Description::default()
        };
        Ok(Self {
            exported: options.exported.clone(),
            text_marks,
            ..Self::start(name, source, table, columns, description, notes)?
        })
    }

    /// Examines a sheet that was converted to a table. `notes` are those of the conversion.
    pub fn open_sheet(
        name: &str,
        source: &mut Source,
        options: &ReadOptions,
        sheet: String,
        counts_from_1904: bool,
        mut notes: Vec<Message>,
    ) -> Result<Self, FileError> {
        let json_columns =
            options.exported.as_ref().map(|cells| cells.json_columns.clone()).unwrap_or_default();
        let options = ReadOptions {
            delimiter: Some(Delimiter::COMMA),
            is_export: false,
            exported: None,
            ..options.clone()
        };
        let Survey { mut table, facts, notes: layout_notes } =
            Survey::new(name, source, Encoding::UTF_8, &options, false)?;
        table.is_sheet = true;
        // As in an export, types are not inferred from the texts.
        let options = ReadOptions {
            exported: Some(ExportedCells { json_columns, ..ExportedCells::default() }),
            ..options
        };
        let (mut columns, column_notes) = typing::columns(name, source, &table, &facts, &options, None)?;
        for column in &mut columns {
            if counts_from_1904 && let Reading::Time(order, TimeNumber::Days) = column.reading {
                column.reading = Reading::Time(order, TimeNumber::DaysFrom1904);
            }
        }
        let records = table.records(source.open().map_err(|error| FileError::reading(name, error))?);
        let types = sheet::CellTypes::collect(&table, records, &mut notes)?;
        let mut description =
            Description { encoding: table.encoding.name(), sheet: Some(sheet), ..Description::default() };
        let mut type_notes = Vec::new();
        for (position, column) in
            columns.iter_mut().enumerate().filter(|(position, _)| !table.unused[*position])
        {
            let (mut kind, mut note) =
                types[position].describe(column, &facts[position], options.destination.as_ref());
            if column.reading == Reading::Literal && kind == ColumnType::Time.name() {
                let mut times = Column {
                    reading: Reading::Time(DateOrder::DayFirst, TimeNumber::Days),
                    ..column.clone()
                };
                if let Some(kept) = precision::keep_values(name, &mut times, &facts[position], &options)? {
                    (kind, note) = (times.type_name(), Some(kept));
                    *column = times;
                }
            }
            description.columns.push((column.name.to_string(), kind));
            type_notes.extend(note);
        }
        notes.extend([layout_notes, column_notes, limited(type_notes.into_iter())].concat());
        Self::start(name, source, table, columns, description, notes)
    }

    /// Makes rows fail if they have one of these cells in a declared column, which would otherwise get null or its default.
    pub fn refusing(self, mut errors: Vec<ErrorCell>) -> Self {
        let declared = |cell: &ErrorCell| self.table.declared.get(cell.column).and_then(Option::as_ref);
        errors.retain(|cell| declared(cell).is_some_and(|column| column.is_enforced));
        errors.dedup_by_key(|cell| cell.line);
        Self { refused: errors, ..self }
    }

    /// Begins the pass that returns the documents.
    fn start(
        name: &str,
        source: &mut Source,
        table: Table,
        columns: Vec<Column>,
        mut description: Description,
        notes: Vec<Message>,
    ) -> Result<Self, FileError> {
        let undeclared = columns.iter().zip(&table.declared).filter(|(_, declared)| declared.is_none());
        let needed = undeclared.filter_map(|(column, _)| Some(column.declared.as_ref()?.column.clone()));
        description.needed_columns = needed.collect();
        Ok(Self {
            name: name.to_owned(),
            records: table.records(source.open().map_err(|error| FileError::reading(name, error))?),
            record: Record::default(),
            ranks: ranks(&table.names),
            table,
            columns,
            exported: None,
            text_marks: TextMarks::Ignored,
            description,
            notes,
            refused: Vec::new(),
        })
    }
}

impl RowReader for TableRows {
    fn next_row(&mut self) -> Result<Option<Row>, FileError> {
        if !self.table.read_values(&mut self.records, &mut self.record)? {
            return Ok(None);
        }
        let line = self.record.line;
        if let Ok(found) = self.refused.binary_search_by_key(&line, |cell| cell.line) {
            let ErrorCell { column, error, .. } = &self.refused[found];
            let text = format!("`{}`: the cell has the error {error}", self.table.names[*column]);
            return Err(FileError::line(&self.name, line, text));
        }

        let mut fields = Vec::with_capacity(self.record.len());
        let columns = self.columns.iter().zip(&self.ranks);
        for ((column, rank), (cell, is_quoted)) in columns.zip(self.record.exact_cells()) {
            let cell = match self.text_marks {
                // Other columns always lose the mark.
                _ if column.declared.is_none() => cell,
                TextMarks::Removed => without_text_mark(cell),
                TextMarks::Reported if without_text_mark(cell).len() < cell.len() => {
                    self.notes.push(text_mark_note(&column.name, line));
                    self.text_marks = TextMarks::Ignored;
                    cell
                }
                TextMarks::Reported | TextMarks::Ignored => cell,
            };
            let value = match &self.exported {
                Some(_) if column.declared.is_some() => column.value(cell, is_quoted),
                Some(exported) => Ok(exact_value(column, cell, is_quoted, exported.has_text_marks)),
                None if self.description.sheet.is_some() => sheet::value(column, cell, is_quoted),
                None => column.value(cell, is_quoted),
            };
            let value = value
                .map_err(|error| FileError::line(&self.name, line, format!("`{}`: {error}", column.name)))?;
            fields.extend(value.map(|value| (*rank, &column.name, value)));
        }
        // Fields that are added in the order of their names need not be moved.
        fields.sort_unstable_by_key(|(rank, ..)| *rank);
        let mut object = ObjectBuilder::with_capacity(fields.len());
        object.extend(fields.into_iter().map(|(_, name, value)| (name.clone(), value)));
        let document = object.into_datum();
        let document = document.map_err(|error| FileError::line(&self.name, line, error.to_string()))?;
        Ok(Some(Row { document, line }))
    }

    fn description(&self) -> &Description {
        &self.description
    }

    fn notes(&self) -> Vec<Message> {
        self.notes.clone()
    }
}

fn text_mark_note(column: &str, line: u64) -> Message {
    let text =
        format!("`{column}` begins with an apostrophe in line {line}, as in an export for spreadsheets");
    Message::new(text).with(Advice::new(OptionName::TextMarks, SettingValue::On, "remove the apostrophes"))
}

/// For each name, its position among the sorted names.
fn ranks(names: &[String]) -> Vec<usize> {
    let mut order: Vec<usize> = (0..names.len()).collect();
    order.sort_unstable_by_key(|position| &names[*position]);
    let mut ranks = vec![0; names.len()];
    for (rank, position) in order.into_iter().enumerate() {
        ranks[position] = rank;
    }
    ranks
}

/// The value of a cell in an export of this program. In text columns, quotes only distinguish empty
/// text and `null` from missing values. In other columns, they mark text. Times are ISO 8601 or JSON.
fn exact_value(column: &Column, cell: &str, is_quoted: bool, has_text_marks: bool) -> Option<Datum> {
    match (cell, is_quoted) {
        ("", false) => return None,
        ("null", false) => return Some(Datum::Null),
        _ => {}
    }
    let is_text = column.reading == Reading::Text || is_quoted && !cell.starts_with(['{', '[']);
    let value = if is_text { None } else { literal(cell).or_else(|| parse_iso8601(cell, None).ok()) };
    let text = if has_text_marks { without_text_mark(cell) } else { cell };
    Some(value.unwrap_or_else(|| Datum::string(text)))
}

/// How an export has written the cells, if the file was edited since then.
pub fn edited<'a>(
    name: &str,
    source: &mut Source,
    options: &'a ReadOptions,
) -> Result<Option<&'a ExportedCells>, FileError> {
    let Some(exported @ ExportedCells { checksum: Some(checksum), .. }) = &options.exported else {
        return Ok(None);
    };
    let found = source.checksum().map_err(|error| FileError::reading(name, error))?;
    Ok((found != *checksum).then_some(exported))
}
