//! Finding a table in a file: the separator, the names of the columns, and the text around it.

use photondb_base::Cancel;

use super::facts::{ColumnFacts, Example, Sample};
use super::moment::WrittenTime;
use super::number::WrittenNumber;
use super::records::{CELLS_MAX, Quoting, Record, Records, trimmed};
use super::sheet::{CARRIAGE_RETURN, LINE_BREAK};
use super::truth::truth;
use crate::source::Cancellable;

/// Supported separators, in order of preference.
const SEPARATORS: [u8; 4] = [b',', b';', b'\t', b'|'];
/// Number of rows from which the separator and the header are detected.
const SAMPLE_ROWS: usize = 100;
/// Number of cells at which a sample has enough rows.
const SAMPLE_CELLS_MAX: usize = 4 * CELLS_MAX;
/// Number of columns whose types help to find the header.
const COMPARED_COLUMNS_MAX: usize = 256;
/// Number of comments that do not count as rows of the sample.
const COMMENT_ROWS_MAX: usize = 500;
/// Maximum number of rows above the header.
const ROWS_ABOVE_MAX: usize = 20;
/// Years, which may be names of columns.
const YEARS: std::ops::RangeInclusive<f64> = 1800.0..=2200.0;
/// A line before the table that tells Excel which separator is used.
const SEPARATOR_LINE: &str = "sep=";
/// Marks the start and the end of a table that was copied from Markdown.
pub const FENCE: &str = "```";
/// The first words in rows with totals, in lower case.
const TOTALS: [&str; 14] = [
    "total",
    "totals",
    "grand total",
    "sum",
    "summe",
    "gesamt",
    "gesamtsumme",
    "totaal",
    "totale",
    "somme",
    "suma",
    "soma",
    "итого",
    "合計",
];
/// Units that appear in a separate row below the names, in lower case.
const UNITS: [&str; 48] = [
    "-", "\u{2013}", "\u{2014}", "%", "\u{2030}", "\u{b0}", "\u{b0}c", "\u{b0}f", "k", "$", "\u{20ac}",
    "\u{a3}", "\u{a5}", "usd", "eur", "gbp", "jpy", "cny", "chf", "kg", "g", "mg", "t", "lb", "km", "m",
    "cm", "mm", "mi", "ft", "in", "l", "ml", "s", "sec", "ms", "min", "h", "hz", "v", "a", "w", "kw", "kwh",
    "mb", "gb", "pcs", "m\u{b2}",
];

/// The position of the column names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeaderPlace {
    /// On this line, from 1.
    Line(u64),
    /// In the first row that looks like names.
    Unknown,
    /// There are no names.
    Nowhere,
}

/// The position and format of a table.
#[derive(Clone, Debug, Default)]
pub struct Layout {
    /// The separator between cells.
    pub separator: u8,
    /// What quotes mean.
    pub quoting: Quoting,
    /// The names of the columns as written. `None` if the file contains none.
    pub header: Option<Record>,
    /// The line on which the values begin.
    pub first_line: u64,
    /// Whether the table is enclosed by Markdown code fences.
    pub is_fenced: bool,
    /// Whether the header may be a row of values.
    pub is_doubtful: bool,
    /// Whether nothing sets the header apart from the rows below it, as in a table of texts.
    pub is_header_like_rows: bool,
    /// Lines with text above the header.
    pub above: Vec<u64>,
    /// Whether the name of the only column is followed by an empty line, as a title would be.
    pub may_be_title: bool,
    /// A skipped title that could as well be the name of the only column.
    pub doubtful_title: Example,
    /// Whether the header or a line above it is a comment. Without a header, whether the file begins
    /// with comments.
    pub has_comments: bool,
    /// The greatest number of cells in the first rows.
    pub width: usize,
}

/// The separator in a first line such as `sep=;`.
fn named_separator(text: &str) -> Option<u8> {
    let line = text.lines().next()?.trim_matches('"');
    let separator =
        line.get(..SEPARATOR_LINE.len()).filter(|start| start.eq_ignore_ascii_case(SEPARATOR_LINE))?;
    match line.as_bytes().get(separator.len()..)? {
        [byte] if byte.is_ascii() => Some(*byte),
        _ => None,
    }
}

/// The separator with which all cells of the first row are known names.
pub fn separator_of_names(text: &str, separator: Option<u8>, is_known: impl Fn(&str) -> bool) -> Option<u8> {
    let candidates = separator.map_or(SEPARATORS.to_vec(), |separator| vec![separator]);
    candidates.into_iter().find(|separator| {
        let mut names = Record::default();
        Records::new("", text.as_bytes(), *separator).read(&mut names).unwrap_or(false)
            && names.exact_cells().all(|(name, _)| is_known(name) || is_known(trimmed(name)))
    })
}

/// The start of a table in a text.
#[derive(Clone, Copy)]
struct Head<'a> {
    text: &'a str,
    /// The rows above this line are ignored.
    from_line: u64,
    quoting: Quoting,
    cancel: &'a Cancel,
}

impl Head<'_> {
    /// The first rows, including blank ones, up to the first error.
    fn rows(self, separator: u8) -> Vec<Record> {
        let input = Cancellable { input: self.text.as_bytes(), cancel: self.cancel.clone() };
        let mut records = Records::new("", input, separator).with_quoting(self.quoting);
        let mut rows = Vec::new();
        let mut record = Record::default();
        let mut cells = 0;
        let mut samples = 0;
        // The text may end inside of quotes.
        while samples < SAMPLE_ROWS && cells < SAMPLE_CELLS_MAX && records.read(&mut record).unwrap_or(false)
        {
            if record.line >= self.from_line {
                cells += record.len();
                // A long comment, such as a licence, must not hide the table below it.
                samples += usize::from(!is_comment(&record) || rows.len() >= COMMENT_ROWS_MAX);
                rows.push(std::mem::take(&mut record));
            }
        }
        rows
    }
}

/// Number of cells up to the last one that is not blank.
fn extent(row: &Record) -> usize {
    row.cells()
        .enumerate()
        .filter(|(_, cell)| !cell.is_empty())
        .map(|(position, _)| position + 1)
        .last()
        .unwrap_or(0)
}

fn filled(row: &Record) -> usize {
    row.cells().filter(|cell| !cell.is_empty()).count()
}

fn is_comment(row: &Record) -> bool {
    row.cells().next().is_some_and(|cell| cell.starts_with('#'))
}

/// Whether the first rows are comments, and not values such as `#ff0000,red`.
fn begin_with_comments(rows: &[Record]) -> bool {
    let is_table = usual_width(rows).0 > 1;
    let is_sentence = |row: &Record| row.cells().next().is_some_and(|cell| cell.starts_with("# "));
    let mut first = rows.iter().filter(|row| !row.is_blank()).take_while(|row| is_comment(row));
    first.any(|row| is_sentence(row) || is_table && row.len() == 1)
}

/// The most frequent width of rows, and the number of rows with this width.
fn usual_width(rows: &[Record]) -> (usize, usize) {
    let widths: Vec<usize> =
        rows.iter().filter(|row| !is_comment(row)).map(extent).filter(|width| *width > 0).collect();
    let count = |width: usize| widths.iter().filter(|other| **other == width).count();
    widths.iter().map(|width| (count(*width), *width)).max().map_or((0, 0), |(count, width)| (width, count))
}

impl Layout {
    /// Finds the table in the start of a file.
    pub fn find(
        text: &str,
        separator: Option<u8>,
        quoting: Quoting,
        place: HeaderPlace,
        cancel: &Cancel,
    ) -> Self {
        let named = named_separator(text);
        let from_line = if let HeaderPlace::Line(line) = place { line } else { 1 };
        let head = Head { text, from_line, quoting, cancel };
        let separator = separator.or(named).unwrap_or_else(|| find_separator(head));
        let mut rows = head.rows(separator);
        if named.is_some() && from_line <= 1 {
            rows.drain(..1.min(rows.len()));
        }
        let is_fence = |row: &Record| row.cells().next().is_some_and(|cell| cell.starts_with(FENCE));
        let is_fenced = rows.iter().find(|row| !row.is_blank()).is_some_and(is_fence);
        rows.retain(|row| !(is_fenced && is_fence(row)));
        let first_line = rows.first().map_or(1, |row| row.line);
        let has_comments = place == HeaderPlace::Nowhere && begin_with_comments(&rows);
        // Comments above the table do not add columns.
        let start = rows.iter().position(|row| !has_comments || !row.is_blank() && !is_comment(row));
        let width = rows[start.unwrap_or(0)..].iter().map(Record::len).max().unwrap_or_default();
        let mut layout =
            Self { separator, quoting, is_fenced, first_line, has_comments, width, ..Self::default() };
        let header = match place {
            HeaderPlace::Line(_) => Some(0).filter(|_| !rows.is_empty()),
            HeaderPlace::Unknown => find_header(&rows),
            HeaderPlace::Nowhere => None,
        };
        if let Some(header) = header {
            let is_text = |row: &&Record| !row.is_blank();
            layout.above = rows[..header].iter().filter(is_text).map(|row| row.line).collect();
            layout.is_doubtful =
                place == HeaderPlace::Unknown && is_like_data(&rows[header], &rows[header + 1..]);
            layout.is_header_like_rows = layout.is_doubtful
                || place == HeaderPlace::Unknown && has_same_types(&rows[header], &rows[header + 1..]);
            layout.may_be_title = place == HeaderPlace::Unknown
                && usual_width(&rows).0 == 1
                && rows.get(header + 1).is_some_and(Record::is_blank)
                && !rows.iter().skip(header + 2).any(Record::is_blank)
                && rows.len() > header + 3;
            layout.doubtful_title = doubtful_title(&rows, header);
            layout.has_comments = rows[..=header].iter().any(is_comment);
            layout.first_line = rows[header].line + 1;
            let has_row_names = place == HeaderPlace::Unknown && have_row_names(&rows[header..]);
            let mut names = rows.swap_remove(header);
            if has_row_names {
                names.insert_blank();
            }
            layout.header = Some(names);
        }
        layout
    }
}

/// The line directly above the header, if nothing shows that it is a title: it is the only such
/// line, has no separators, and the table contains only text. `name` above `Lee, Ann` looks the same.
fn doubtful_title(rows: &[Record], header: usize) -> Example {
    let (title, above) = rows[..header].split_last()?;
    let is_doubtful = title.len() == 1
        && !title.is_blank()
        && !is_comment(title)
        && above.iter().all(|row| row.is_blank() || is_comment(row))
        && !is_above_values(&rows[header], &rows[header + 1..]);
    is_doubtful.then(|| Sample::new(title.cells().next().unwrap_or_default(), title.line))
}

/// The separator with which most rows have the same number of cells.
fn find_separator(head: Head<'_>) -> u8 {
    let mut best = (0, 0, SEPARATORS[0]);
    // Spaces only separate cells if the names have quotes.
    let first_line = head.text.lines().next().unwrap_or_default();
    let blank = first_line.contains("\" \"").then_some(b' ');
    for separator in SEPARATORS.into_iter().chain(blank) {
        if !head.text.as_bytes().contains(&separator) {
            continue;
        }
        let rows = head.rows(separator);
        let rows: Vec<Record> = rows.into_iter().filter(|row| !row.is_blank() && !is_comment(row)).collect();
        let (width, count) = usual_width(&rows);
        // Rounded, so that a title or a truncated row does not decide.
        let share = count * 1000 / rows.len().max(1);
        let score = (share, width).max(score_below_names(&rows));
        if score.1 > 1 && score > (best.0, best.1) {
            best = (score.0, score.1, separator);
        }
    }
    best.2
}

/// How many rows in 1,000 fit below the first row with several cells, if these are names, and its width. Unlike [`usual_width`], this
/// allows for an optional last column, whose cells are empty or left out.
fn score_below_names(rows: &[Record]) -> (usize, usize) {
    let Some(start) = rows.iter().position(|row| extent(row) > 1) else { return (0, 0) };
    let width = rows[start].len();
    if filled(&rows[start]) < width || !are_names(&rows[start]) {
        return (0, 0);
    }

    let fitting = rows[start..].iter().filter(|row| (2..=width).contains(&row.len())).count();
    // A separator with which all rows have all cells is more likely.
    let is_ragged = rows[start..].iter().any(|row| row.len() != width);
    ((fitting * 1000 / rows.len()).saturating_sub(usize::from(is_ragged)), width)
}

/// Whether the first column contains names of rows and has no name itself, as in files of R: the
/// header has one cell less than every other row.
fn have_row_names(rows: &[Record]) -> bool {
    let Some((header, rows)) = rows.split_first() else { return false };
    let first_cells: Option<Vec<(&str, bool)>> = rows
        .iter()
        .filter(|row| !row.is_blank())
        .map(|row| row.exact_cells().next().filter(|_| row.len() == header.len() + 1))
        .collect();
    let Some(cells) = first_cells.filter(|cells| !cells.is_empty()) else { return false };
    let are_counted = || {
        let numbers: Vec<Option<u64>> = cells.iter().map(|(cell, _)| cell.parse().ok()).collect();
        numbers[0].is_some()
            && numbers.windows(2).all(|pair| pair[0].and_then(|number| number.checked_add(1)) == pair[1])
    };
    cells.iter().all(|(_, is_quoted)| *is_quoted) || cells.len() > 1 && are_counted()
}

/// Whether all cells can be names: not numbers except years, not dates, not booleans.
fn are_names(row: &Record) -> bool {
    let is_name = |cell: &str| match WrittenNumber::read(cell).and_then(|number| number.point) {
        Some(number) => YEARS.contains(&number),
        None => truth(cell).is_none() && WrittenTime::read(cell).is_none(),
    };
    filled(row) > 0 && row.cells().all(|cell| cell.is_empty() || is_name(cell))
}

/// The facts about the first columns below a row of names.
fn first_columns(names: &Record, below: &[Record]) -> Vec<ColumnFacts> {
    let mut columns = vec![ColumnFacts::default(); names.len().min(COMPARED_COLUMNS_MAX)];
    for row in below.iter().filter(|row| !is_comment(row)) {
        columns.iter_mut().zip(row.cells()).for_each(|(facts, cell)| facts.add(cell, row.line));
    }
    columns
}

/// Whether a row of names is above other types of values: text above a column of numbers, dates or
/// booleans.
fn is_above_values(names: &Record, below: &[Record]) -> bool {
    let columns = first_columns(names, below);
    names.cells().zip(&columns).any(|(name, facts)| {
        let is_text = facts.text.is_some() || facts.structures > 0;
        !name.is_empty() && facts.values > 0 && !is_text
    })
}

/// Finds the row with the column names. Titles, comments and names of column groups may precede it.
fn find_header(rows: &[Record]) -> Option<usize> {
    let (usual, _) = usual_width(rows);
    let first = rows.iter().position(|row| !row.is_blank())?;
    let texts =
        |from: usize| (from..rows.len()).filter(|at| !rows[*at].is_blank() && !is_comment(&rows[*at]));
    let mut header = texts(first).next().unwrap_or(first);
    // A comment with as many cells as the table is its header: `#id,name`.
    if let Some(row) = rows[first..header].iter().rposition(|row| extent(row) == usual && usual > 1) {
        return Some(first + row);
    }
    for _ in 0..ROWS_ABOVE_MAX {
        let Some(next) = texts(header + 1).next() else { break };
        let (row, below) = (&rows[header], &rows[next]);
        let is_complete = are_names(below) && extent(below) >= usual && filled(below) + 1 >= usual.max(2);
        let is_apart = row.len() == 1 || next > header + 1 || is_above_values(below, &rows[next + 1..]);
        let is_title = filled(row) == 1 && extent(row) == 1 && usual > 1 && is_apart;
        // A single column may have no name, but several are more likely to have one on the next row.
        let has_gaps = filled(row) + 1 < filled(below) && next + 1 < rows.len();
        let is_group = filled(row) < filled(below)
            && are_names(below)
            && (has_gaps || is_above_values(below, &rows[next + 1..]));
        // Further titles may follow before the names.
        let leads_on = is_title && filled(below) == 1 && usual > 2;
        if !(is_complete && (is_title || is_group) || leads_on) {
            break;
        }
        header = next;
    }
    Some(header)
}

/// Whether the row that should contain names has values like those below it.
fn is_like_data(header: &Record, below: &[Record]) -> bool {
    if are_names(header) {
        return false;
    }
    let numbers: Vec<f64> =
        header.cells().filter_map(|cell| WrittenNumber::read(cell).and_then(|number| number.point)).collect();
    // Columns may be named 0, 1, 2 and so on.
    let are_counted = numbers.len() > 1 && numbers.windows(2).all(|pair| pair[1] - pair[0] == 1.0);
    let dates = header.cells().filter(|cell| WrittenTime::read(cell).is_some()).count();
    if below.iter().all(Record::is_blank) {
        return !are_counted && numbers.len() + dates == filled(header);
    }
    !are_counted && (numbers.len() + dates > 0) && !is_above_values_only(header, below)
}

/// Whether the header contains text above numbers or dates. This is the case for names, but not for
/// values.
fn is_above_values_only(header: &Record, below: &[Record]) -> bool {
    let is_text = |cell: &str| {
        !cell.is_empty()
            && !cell.eq_ignore_ascii_case("nan")
            && WrittenNumber::read(cell).is_none()
            && WrittenTime::read(cell).is_none()
    };
    let columns = first_columns(header, below);
    header
        .cells()
        .zip(&columns)
        .any(|(cell, facts)| is_text(cell) && (facts.are_numbers() || facts.are_dates()))
}

/// Whether a row only has text above columns that have text, too.
fn has_same_types(row: &Record, below: &[Record]) -> bool {
    let is_name = |(cell, column): (&str, &ColumnFacts)| {
        let mut own = ColumnFacts::default();
        own.add(cell, row.line);
        own.text.is_some() && column.values > 0 && column.text.is_none()
    };
    !is_comment(row) && !row.cells().zip(&first_columns(row, below)).any(is_name)
}

/// Whether all cells of a row look like units.
pub fn may_be_units(row: &Record) -> bool {
    let is_unit = |cell: &str| {
        let inner = cell.trim_matches(['[', ']', '(', ')']);
        let is_bracketed = cell.starts_with(['[', '(']) && cell.ends_with([']', ')']);
        let is_short = inner.chars().count() <= 12 && WrittenNumber::read(inner).is_none();
        is_short && (is_bracketed || UNITS.contains(&inner.to_lowercase().as_str()) || inner.contains('/'))
    };
    row.cells().all(|cell| cell.is_empty() || is_unit(cell))
}

/// Whether a row that [`may_be_units`] is above a column of numbers.
pub fn is_units(row: &Record, columns: &[ColumnFacts]) -> bool {
    row.cells().zip(columns).any(|(cell, facts)| !cell.is_empty() && facts.are_numbers())
}

/// Whether a cell is a word such as `Total:`.
pub fn is_total_label(cell: &str) -> bool {
    TOTALS.contains(&cell.trim().trim_end_matches(':').to_lowercase().as_str())
}

/// Whether the last row contains totals: it has a matching label, and the sums are correct.
pub fn is_total(row: &Record, columns: &[ColumnFacts]) -> bool {
    let Some(label) = row.cells().find(|cell| !cell.is_empty()) else { return false };
    if !is_total_label(label) {
        return false;
    }
    let is_sum = |cell: &str, facts: &ColumnFacts| {
        let Some(number) = WrittenNumber::read(cell) else { return false };
        let close = |value: Option<f64>, sum: f64| {
            value.is_some_and(|value| (value - sum).abs() <= 1e-6 * sum.abs().max(value.abs()) + 0.006)
        };
        facts.are_numbers() && (close(number.point, facts.sums[0]) || close(number.comma, facts.sums[1]))
    };
    let cells: Vec<(&str, &ColumnFacts)> =
        row.cells().zip(columns).filter(|(cell, _)| !cell.is_empty()).skip(1).collect();
    !cells.is_empty() && cells.iter().all(|(cell, facts)| is_sum(cell, facts))
}

/// Puts the name of a column on one line, and removes surrounding spaces.
pub fn clean_name(cell: &str) -> String {
    trimmed(cell)
        .replace(LINE_BREAK, " ")
        .replace(CARRIAGE_RETURN, " ")
        .split_whitespace()
        .collect::<Vec<&str>>()
        .join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(text: &str) -> (char, Vec<String>, u64, bool) {
        let layout = Layout::find(text, None, Quoting::Enclosing, HeaderPlace::Unknown, &Cancel::default());
        let names = layout.header.map(|row| row.cells().map(str::to_owned).collect()).unwrap_or_default();
        (char::from(layout.separator), names, layout.first_line, layout.is_doubtful)
    }

    #[test]
    fn separators_are_found() {
        for (text, separator) in [
            ("id,name\n1,a;b\n2,c;d\n", ','),
            ("id;name;price\n1;a;1,5\n2;b;2,5\n", ';'),
            ("id;price;note\n1;1,5;\n2;2,5;ok\n3;3,5;\n4;4,5;ok\n", ';'),
            ("id;price;note\n1;1,5\n2;2,5;ok\n3;3,5\n4;4,5;ok\n", ';'),
            ("Prices\nid;price;note\n1;1,5;\n2;2,5;ok\n3;3,5;\n4;4,5;ok\n5;5,5;\n", ';'),
            ("id\tname\n1\ta, b\n", '\t'),
            ("id|name\n1|a\n", '|'),
            ("name\nAnn\nBob\n", ','),
            ("sep=;\nid;a,b\n1;2,3\n", ';'),
            ("My report\n\nid;name\n1;a\n2;b\n", ';'),
            ("\"a;b\";c\n\"1;2\";3\n", ';'),
            ("\"a b\" \"c\"\n\"1\" 3 4\n\"2\" 5 6\n", ' '),
        ] {
            assert_eq!(header(text).0, separator, "{text:?}");
        }
    }

    #[test]
    fn headers_are_found_below_other_rows() {
        for (text, names, first_line) in [
            ("id,name\n1,a\n", vec!["id", "name"], 2),
            ("My report,\n,\nid,name\n1,a\n2,b\n", vec!["id", "name"], 4),
            ("My report\nid,name\n1,a\n2,b\n", vec!["id", "name"], 3),
            ("# Exported: 2024-01-31\n# Source: x\nid,name\n1,a\n", vec!["id", "name"], 4),
            ("#id,name\n1,a\n", vec!["#id", "name"], 2),
            (
                "Details,,Values,\nname,city,age,size\nAnn,Oslo,30,1.5\nBob,Rome,40,1.6\n",
                vec!["name", "city", "age", "size"],
                3,
            ),
            (",name,age\n0,Ann,30\n1,Bob,40\n", vec!["", "name", "age"], 2),
            ("name,\nAnn,Lee\nBob,Moe\n", vec!["name", ""], 2),
            ("country,2019,2020\nNO,1,2\n", vec!["country", "2019", "2020"], 2),
            ("sep=,\nid,name\n1,a\n", vec!["id", "name"], 3),
            ("Values,,\nfirst,last,team\nAnn,Lee,red\n", vec!["first", "last", "team"], 3),
            ("\"name\",\"age\"\n\"x\",\"Ann\",30\n", vec!["", "name", "age"], 2),
            ("name,age\n1,Ann,30\n2,Bob,40\n", vec!["", "name", "age"], 2),
            ("name,city\n5,Ann,Oslo\n7,Bob,Rome\n", vec!["name", "city"], 2),
            ("```csv\nid,name\n1,a\n```\n", vec!["id", "name"], 3),
        ] {
            let (_, found, line, is_doubtful) = header(text);
            assert_eq!(
                (found, line, is_doubtful),
                (names.into_iter().map(str::to_owned).collect(), first_line, false),
                "{text:?}"
            );
        }
    }

    #[test]
    fn missing_headers_are_suspected() {
        for (text, is_doubtful) in [
            ("1,Ann,30\n2,Bob,40\n", true),
            ("Ann,2024-01-31\nBob,2024-02-01\n", true),
            ("0,1,2\n5,6,7\n", false),
            ("0.5,1.5,1.5\n", true),
            ("NaN,1.5\n2.5,3\n", true),
            ("id,2024-01-31\n", false),
            ("id,2024-01-31,2024-02-01\n1,5,6\n", false),
            ("a,b\nc,d\n", false),
        ] {
            assert_eq!(header(text).3, is_doubtful, "{text:?}");
        }
    }
}
