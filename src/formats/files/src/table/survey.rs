//! The first pass over a table: its layout, which rows are documents, and facts about their cells.

use std::collections::HashSet;
use std::io::Read;

use photondb_base::limits::VALUE_BYTES_MAX;

use super::facts::ColumnFacts;
use super::layout::{FENCE, HeaderPlace, Layout, is_total, is_units, may_be_units, separator_of_names};
use super::names;
use super::records::{Delimiter, Quoting, Record, Records, trimmed};
use crate::ReadOptions;
use crate::declared::DeclaredColumn;
use crate::error::FileError;
use crate::format::refuse_other_language;
use crate::message::{Advice, Message, Occurrences, OptionName, Setting, SettingValue, excerpt};
use crate::source::{HEAD_BYTES, Source};
use crate::text::{Encoding, TextReader};

/// Minimum number of lines from which the layout is detected, however long they are.
const HEAD_LINES_MIN: u64 = 8;
/// Maximum length of these lines in bytes, and thereby of a header.
const HEAD_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The records of a file.
pub type FileRecords = Records<TextReader<Box<dyn Read + Send>>>;

/// The parts of a file that belong to the table.
pub struct Table {
    /// The name of the file for errors.
    name: String,
    pub encoding: Encoding,
    pub layout: Layout,
    pub names: Vec<String>,
    /// Marks columns without a name and without values.
    pub unused: Vec<bool>,
    /// For each column, its declaration in the table that receives it.
    pub declared: Vec<Option<DeclaredColumn>>,
    /// Whether the file leaves out quotes where it can, so that `""` differs from an empty cell.
    pub marks_empty_texts: bool,
    /// Whether it was converted from a workbook.
    pub is_sheet: bool,
    /// Whether `""` alone on a line is a row.
    has_empty_rows: bool,
    /// Lines with units or totals.
    skipped: Vec<u64>,
    all_rows: bool,
    row_bytes_max: usize,
}

/// What a record is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RecordKind {
    Values,
    /// Blank, or mentioned by another note.
    Ignored,
    Comment,
    RepeatedHeader,
    /// A line of hyphens, as below the header in Markdown.
    Rule,
}

/// The result of reading the whole file once.
pub struct Survey {
    pub table: Table,
    pub facts: Vec<ColumnFacts>,
    pub notes: Vec<Message>,
}

impl Table {
    /// Reads the records of an opened source.
    pub fn records(&self, input: Box<dyn Read + Send>) -> FileRecords {
        Records::new(&self.name, TextReader::new(input, self.encoding), self.layout.separator)
            .with_quoting(self.layout.quoting)
            .with_row_bytes_max(self.row_bytes_max)
    }

    /// Reads the next record that contains values. Returns `false` at the end.
    pub fn read_values(&self, records: &mut FileRecords, record: &mut Record) -> Result<bool, FileError> {
        while records.read(record)? {
            if self.kind(record) == RecordKind::Values {
                return self.check(record).map(|()| true);
            }
        }
        Ok(false)
    }

    /// Whether blanks around the names show that the file has them for readability.
    pub fn has_padded_names(&self) -> bool {
        let mut names = self.layout.header.iter().flat_map(Record::exact_cells);
        names.any(|(name, is_quoted)| !is_quoted && trimmed(name) != name)
    }

    /// Whether a record is a valid row of declared columns. It is then imported, whatever it looks like.
    fn fits(&self, record: &Record) -> bool {
        let fits = |(declared, (cell, is_quoted)): (&Option<DeclaredColumn>, (&str, bool))| match declared {
            Some(column) if cell.is_empty() && !is_quoted => column.is_nullable,
            Some(column) => column.parse(cell).is_ok(),
            None => self.all_rows,
        };
        record.line >= self.layout.first_line
            && record.len() == self.names.len()
            && self.declared.iter().any(Option::is_some)
            && self.declared.iter().zip(record.exact_cells()).all(fits)
    }

    fn kind(&self, record: &Record) -> RecordKind {
        match self.apparent_kind(record) {
            RecordKind::Values => RecordKind::Values,
            _ if self.fits(record) => RecordKind::Values,
            other => other,
        }
    }

    fn apparent_kind(&self, record: &Record) -> RecordKind {
        let is_empty_text = || self.has_empty_rows && record.exact_cells().eq([("", true)]);
        let Layout { first_line, is_fenced, header, .. } = &self.layout;
        let is_fence = *is_fenced && record.cells().next().is_some_and(|cell| cell.starts_with(FENCE));
        if record.line < *first_line || record.is_blank() && !is_empty_text() || is_fence {
            RecordKind::Ignored
        } else if self.all_rows {
            RecordKind::Values
        } else if self.skipped.contains(&record.line) {
            RecordKind::Ignored
        } else if header.as_ref().is_some_and(|header| is_same(header, record)) {
            RecordKind::RepeatedHeader
        } else if self.is_comment(record) {
            RecordKind::Comment
        } else if record.line == *first_line && is_rule(record) {
            RecordKind::Rule
        } else {
            RecordKind::Values
        }
    }

    /// Whether a record that begins with `#` is a comment. Values do, too: `#ff0000`, `# of items`.
    fn is_comment(&self, record: &Record) -> bool {
        let Some((first, false)) = record.exact_cells().next() else { return false };
        let Some(rest) = first.trim_start().strip_prefix('#') else { return false };
        let is_sentence = rest.is_empty() || rest.starts_with([' ', '\t', '#']);
        let others = || record.exact_cells().skip(1).map(|(cell, _)| cell);
        let has_all_cells = record.len() == self.names.len();
        if is_sentence {
            // Commas in a sentence are followed by spaces. Spreadsheets add empty cells.
            !has_all_cells || others().all(|cell| cell.is_empty() || cell.starts_with(' '))
        } else {
            !has_all_cells && (record.len() == 1 || self.layout.has_comments)
        }
    }

    /// Fails for a record with more values than there are columns.
    fn check(&self, record: &Record) -> Result<(), FileError> {
        let columns = self.names.len();
        if record.len() <= columns || record.cells().skip(columns).all(str::is_empty) {
            return Ok(());
        }
        let separator = char::from(self.layout.separator);
        let mut message = Message::new(format!(
            "{} values for {columns} columns; values that contain `{separator}` need quotes",
            record.len()
        ));
        if columns == 1 {
            message = message.with(single_column());
        }
        Err(FileError::advised(&self.name, record.line, message))
    }
}

/// Whether a record repeats the header, as in concatenated files. A single name may also be a
/// value.
fn is_same(header: &Record, record: &Record) -> bool {
    header.len() > 1 && header.len() == record.len() && header.cells().eq(record.cells())
}

fn is_rule(record: &Record) -> bool {
    let is_drawn = |cell: &str| cell.chars().all(|character| "-:+".contains(character));
    record.cells().all(is_drawn) && record.cells().any(|cell| cell.contains("---"))
}

fn single_column() -> Advice {
    Advice::set(OptionName::Delimiter, Delimiter::NONE, "read each line as one value")
}

fn all_rows(purpose: &str) -> Advice {
    Advice::new(OptionName::AllRows, SettingValue::On, purpose)
}

fn other_header(purpose: &str) -> Advice {
    Advice::new(OptionName::HeaderLine, SettingValue::Placeholder("LINE"), purpose)
}

impl Survey {
    /// Reads the whole table once. `is_edited` says whether it is an export that was changed.
    pub fn new(
        name: &str,
        source: &mut Source,
        encoding: Encoding,
        options: &ReadOptions,
        is_edited: bool,
    ) -> Result<Self, FileError> {
        let text = head(name, source, encoding, options)?;
        let is_export = (options.is_export || options.exported.is_some()) && !is_edited;
        let mut separator = options.delimiter.map(Delimiter::byte);
        let mut place = match options.header_line {
            Some(line) => HeaderPlace::Line(line),
            None if options.no_header => HeaderPlace::Nowhere,
            None if is_export => HeaderPlace::Line(1),
            None => HeaderPlace::Unknown,
        };
        let is_declared = |name: &str| options.declared_column(name, |_| false).is_some();
        if place != HeaderPlace::Nowhere
            && options.header_line.is_none()
            && let Some(found) = separator_of_names(&text, separator, is_declared)
        {
            separator = Some(found);
            place = HeaderPlace::Line(1);
        }
        if place == HeaderPlace::Unknown && options.delimiter.is_none() {
            refuse_other_language(name, &text)?;
        }
        let quoting = if options.no_quotes { Quoting::Literal } else { Quoting::Enclosing };
        let layout = Layout::find(&text, separator, quoting, place, source.cancel());
        drop(text);
        check_layout(name, &layout, options)?;
        let mut notes = if options.header_line.is_none() { layout_notes(&layout) } else { Vec::new() };
        notes.extend(replaced_row(&layout, &options.custom_header));
        let names = names::of_columns(&layout, options);
        let has_plain_names = layout
            .header
            .iter()
            .flat_map(Record::exact_cells)
            .any(|(name, is_quoted)| !is_quoted && !name.is_empty());
        let mut table = Table {
            declared: declared_columns(&names, options),
            marks_empty_texts: has_plain_names,
            is_sheet: false,
            has_empty_rows: has_plain_names && names.len() == 1 && !is_export,
            name: name.to_owned(),
            encoding,
            layout,
            unused: vec![false; names.len()],
            names,
            skipped: Vec::new(),
            all_rows: options.all_rows || is_export,
            row_bytes_max: options.document_bytes_max.unwrap_or(VALUE_BYTES_MAX),
        };
        if !is_export {
            names::check_lengths(name, &table.names, table.layout.first_line)?;
        }
        let mut records = table.records(source.open().map_err(|error| FileError::reading(name, error))?);
        let facts = collect(&mut records, &mut table, &mut notes)?;
        names::complete(&mut table.names, &mut table.unused, &facts, table.layout.first_line, &mut notes);
        Ok(Self { table, facts, notes })
    }
}

/// For each name, the column of the table that receives it. A repeated name belongs to none.
fn declared_columns(names: &[String], options: &ReadOptions) -> Vec<Option<DeclaredColumn>> {
    let all: HashSet<&str> = names.iter().map(String::as_str).collect();
    let mut taken = HashSet::new();
    let declared = names.iter().map(|name| {
        let column = options.declared_column(name, |other| all.contains(other))?;
        (options.wants(name) && taken.insert(name)).then(|| column.clone())
    });
    declared.collect()
}

/// The first lines of a text, from which its layout is detected.
fn head(
    name: &str,
    source: &mut Source,
    encoding: Encoding,
    options: &ReadOptions,
) -> Result<String, FileError> {
    let input = source.open_uncounted().map_err(|error| FileError::reading(name, error))?;
    let mut input = TextReader::new(input, encoding);
    let lines_min = options.header_line.unwrap_or_default().saturating_add(HEAD_LINES_MIN);
    let mut text = Vec::new();
    let mut lines = 0;
    let mut is_quoted = false;
    while lines < lines_min {
        let start = text.len();
        let read = input.by_ref().take(HEAD_BYTES as u64).read_to_end(&mut text);
        if read.is_ok_and(|count| count == HEAD_BYTES) && text.len() < HEAD_BYTES_MAX {
            for pair in text[start..].windows(2) {
                is_quoted ^= pair[1] == b'"' && !options.no_quotes;
                lines += u64::from(!is_quoted && !is_line_end(&pair[0]) && is_line_end(&pair[1]));
            }
        } else if text.len() < HEAD_BYTES_MAX {
            return whole_text(name, &text, input);
        } else {
            break;
        }
    }
    let Some(end) = text.iter().rposition(is_line_end) else {
        return Err(FileError::line(
            name,
            1,
            format!("the first line is longer than {HEAD_BYTES_MAX} bytes"),
        ));
    };
    Ok(String::from_utf8_lossy(&text[..=end]).into_owned())
}

/// A text after which `rest` has ended or failed.
fn whole_text(name: &str, text: &[u8], mut rest: impl Read) -> Result<String, FileError> {
    rest.read(&mut [0]).map_err(|error| FileError::reading(name, error))?;
    let text = String::from_utf8_lossy(text);
    if text.trim().is_empty() {
        return Err(FileError::whole(name, "the file is empty"));
    }
    Ok(text.into_owned())
}

fn is_line_end(byte: &u8) -> bool {
    matches!(byte, b'\n' | b'\r')
}

/// Fails if it is unclear where the names of the columns are.
fn check_layout(name: &str, layout: &Layout, options: &ReadOptions) -> Result<(), FileError> {
    let header_line = layout.first_line.saturating_sub(1);
    if options.header_line.is_some_and(|line| line != header_line || layout.header.is_none()) {
        let message = Message::new("does not fit: no row of the file begins on that line");
        return Err(FileError::Option { option: OptionName::HeaderLine, message });
    }
    if layout.is_doubtful && options.custom_header.is_empty() {
        let mut no_header = Advice::new(
            OptionName::CustomHeader,
            SettingValue::Placeholder("NAME,NAME,..."),
            "import it as values",
        );
        no_header.settings.insert(0, Setting { option: OptionName::NoHeader, value: SettingValue::On });
        let message = Message::new("the first line seems to contain values instead of column names")
            .with(no_header)
            .with(Advice::set(OptionName::HeaderLine, header_line, "take the names from it"));
        return Err(FileError::advised(name, header_line, message));
    }
    if let Some(title) = &layout.doubtful_title {
        let text = format!(
            "`{}` could be a title, or the name of the only column, whose values contain `{}`",
            title.text,
            char::from(layout.separator)
        );
        let message = Message::new(text)
            .with(Advice::set(OptionName::HeaderLine, header_line, "skip it as a title"))
            .with(single_column());
        return Err(FileError::advised(name, title.line, message));
    }
    Ok(())
}

fn layout_notes(layout: &Layout) -> Vec<Message> {
    let mut notes = Vec::new();
    if let (Some(first), Some(last)) = (layout.above.first(), layout.above.last()) {
        let lines = if first == last { format!("line {first}") } else { format!("lines {first} to {last}") };
        let note = Message::new(format!("{lines} above the column names: skipped"));
        notes.push(note.with(other_header("take the names from another line")));
    }
    if layout.may_be_title {
        let line = layout.first_line - 1;
        let text = format!("line {line} is the name of the only column, although an empty line follows");
        notes.push(Message::new(text).with(other_header("skip it as a title")));
    }
    notes
}

/// The note about a first row that is replaced by the user's `names`, although it may contain values.
fn replaced_row(layout: &Layout, names: &[String]) -> Option<Message> {
    let header = layout.header.as_ref().filter(|_| layout.is_header_like_rows && !names.is_empty())?;
    if header.cells().zip(names).any(|(cell, name)| !cell.is_empty() && cell.eq_ignore_ascii_case(name)) {
        return None;
    }
    let separator = if layout.separator.is_ascii_graphic() { char::from(layout.separator) } else { ' ' };
    let row = excerpt(&header.cells().collect::<Vec<&str>>().join(&separator.to_string()));
    let text =
        format!("line {} (`{row}`) is replaced as the header, but looks like the rows below it", header.line);
    Some(Message::new(text).with(Advice::new(OptionName::NoHeader, SettingValue::On, "import it as values")))
}

/// Counts the records between the rows that are skipped or suspicious.
#[derive(Default)]
struct OddRecords {
    comments: Occurrences,
    headers: Occurrences,
    rules: Occurrences,
    /// Rows of values that begin like comments.
    like_comments: Occurrences,
    /// Rows of declared columns that repeat their names.
    like_headers: Occurrences,
    /// Rows of a single cell in a table with more columns, such as footnotes.
    lone_cells: Occurrences,
    /// Records whose quotes enclose what looks like further rows.
    joined_rows: Occurrences,
    /// Number of rows with fewer cells than there are columns.
    short_rows: u64,
}

impl OddRecords {
    fn add(&mut self, kind: RecordKind, record: &Record, table: &Table) {
        let first = || record.cells().next().unwrap_or_default();
        let columns = table.names.len();
        if record.may_be_several_rows(table.layout.separator, columns) {
            self.joined_rows.add(record.line, || first().lines().next().unwrap_or_default().to_owned());
        }
        self.short_rows += u64::from(kind == RecordKind::Values && record.len() < columns);

        let counter = match kind {
            RecordKind::Comment => &mut self.comments,
            RecordKind::RepeatedHeader => &mut self.headers,
            RecordKind::Rule => &mut self.rules,
            RecordKind::Values if table.all_rows => return,
            RecordKind::Values if first().starts_with("# ") => &mut self.like_comments,
            RecordKind::Values
                if table.layout.header.as_ref().is_some_and(|header| is_same(header, record)) =>
            {
                &mut self.like_headers
            }
            RecordKind::Values if record.len() == 1 && table.names.len() > 1 => &mut self.lone_cells,
            RecordKind::Values | RecordKind::Ignored => return,
        };
        counter.add(record.line, || excerpt(first()));
    }

    fn notes(&self) -> impl Iterator<Item = Message> {
        let skipped = [
            self.comments.note("comments between the rows", "skipped"),
            self.headers.note("repetitions of the header", "skipped"),
            self.rules.note("lines of hyphens", "skipped"),
        ];
        let imported = [
            self.like_comments
                .note("rows that begin like comments", "imported, because they have all columns"),
            self.like_headers
                .note("rows that repeat the header", "imported, because they fit the declared columns"),
            self.lone_cells.note("rows with a single cell", "imported, although they may be remarks"),
        ];
        let skipped = skipped.into_iter().flatten().map(|note| note.with(all_rows("import them")));
        let joined = self
            .joined_rows
            .note("quotes around lines that look like rows", "these lines are imported as one row");
        skipped.chain(imported.into_iter().flatten()).chain(joined.map(|note| note.with(Advice::no_quotes())))
    }

    /// Fails if the file ends in the middle of a row. A last row that alone lacks cells, but has its line break, gets a note.
    fn check_last(
        &self,
        last: &Record,
        table: &Table,
        facts: &[ColumnFacts],
    ) -> Result<Option<Message>, FileError> {
        let columns = table.names.len();
        // A single cell is a remark and has its own note, unless it continues a column of numbers.
        let is_remark = !self.lone_cells.is_empty() && !facts.first().is_some_and(ColumnFacts::are_numbers);
        if self.short_rows != 1 || last.len() >= columns || is_remark || table.skipped.contains(&last.line) {
            return Ok(None);
        }

        let cells = format!("only {} of {columns} cells", last.len());
        if last.is_unterminated && !table.all_rows {
            let message = Message::new(format!("the file seems to be cut off: its last row has {cells}"));
            return Err(FileError::advised(&table.name, last.line, message.with(all_rows("import the row"))));
        }
        Ok(Some(Message::new(format!("line {} is the last row, and has {cells}: imported", last.line))))
    }
}

fn add(facts: &mut [ColumnFacts], record: &Record) {
    facts.iter_mut().zip(record.cells()).for_each(|(facts, cell)| facts.add(cell, record.line));
}

/// Examines all cells. Whether the first and the last row are documents depends on the others.
fn collect(
    records: &mut FileRecords,
    table: &mut Table,
    notes: &mut Vec<Message>,
) -> Result<Vec<ColumnFacts>, FileError> {
    let mut facts = vec![ColumnFacts::default(); table.names.len()];
    let mut odd = OddRecords::default();
    let mut first = None;
    let mut last = None::<Record>;
    let mut record = Record::default();
    while records.read(&mut record)? {
        let kind = table.kind(&record);
        odd.add(kind, &record, table);
        if kind != RecordKind::Values {
            continue;
        }
        table.check(&record)?;
        table.marks_empty_texts =
            table.marks_empty_texts || record.exact_cells().any(|cell| cell == ("", false));
        match (&first, &mut last) {
            (None, _) => first = Some(std::mem::take(&mut record)),
            (Some(_), None) => last = Some(std::mem::take(&mut record)),
            (Some(_), Some(last)) => {
                add(&mut facts, last);
                std::mem::swap(last, &mut record);
            }
        }
    }
    match (&first, &last) {
        (Some(first), Some(last)) if !table.all_rows => add_ends(first, last, &mut facts, table, notes),
        (first, last) => first.iter().chain(last).for_each(|record| add(&mut facts, record)),
    }
    notes.extend(odd.notes());
    if let Some(last) = last.or(first) {
        notes.extend(odd.check_last(&last, table, &facts)?);
    }
    Ok(facts)
}

/// Adds the first row unless it contains units, and the last one unless it contains totals.
fn add_ends(
    first: &Record,
    last: &Record,
    facts: &mut [ColumnFacts],
    table: &mut Table,
    notes: &mut Vec<Message>,
) {
    let mut add_unless = |is_skipped: bool, record: &Record, what: &str, facts: &mut [ColumnFacts]| {
        if is_skipped && table.fits(record) {
            let text = format!(
                "line {} looks like {what}: imported, because it fits the declared columns",
                record.line
            );
            notes.push(Message::new(text));
            add(facts, record);
        } else if is_skipped {
            table.skipped.push(record.line);
            let note = Message::new(format!("line {} contains {what}: skipped", record.line));
            notes.push(note.with(all_rows("import it")));
        } else {
            add(facts, record);
        }
    };
    let has_units = may_be_units(first)
        && (is_units(first, facts) || {
            let mut with_last = facts.to_vec();
            add(&mut with_last, last);
            is_units(first, &with_last)
        });
    add_unless(has_units, first, "units", facts);
    add_unless(is_total(last, facts), last, "totals", facts);
}
