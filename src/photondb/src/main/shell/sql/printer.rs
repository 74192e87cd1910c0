//! Prints the results of SQL. Unlike the fields of documents, their columns have an order and may share a name.

use std::collections::HashSet;

use comfy_table::{Cell, CellAlignment, ContentArrangement, Table, presets};
use photondb_files::write_record;
use serde_json::json;

use super::answer::{Column, SqlResult, text_of};
use crate::command_error::CommandError;
use crate::output::{OutputFormat, terminal_width, write_all};
use crate::printable::printable;

const NUMBER_TYPES: [&str; 6] = ["smallint", "integer", "bigint", "real", "double precision", "numeric"];
/// If the terminal has less for each column, each value gets its own line.
const COLUMN_WIDTH_MIN: usize = 8;

/// Prints results, which may arrive in parts.
pub struct Printer {
    format: OutputFormat,
    /// Whether the next part continues a result, which then has rows already.
    is_continued: bool,
}

impl Printer {
    pub fn new(format: OutputFormat) -> Self {
        Self { format, is_continued: false }
    }

    pub fn print(&mut self, result: &SqlResult) -> Result<(), CommandError> {
        let is_first = !std::mem::replace(&mut self.is_continued, result.is_partial);
        write_all(&match (&result.message, self.format) {
            (Some(tag), OutputFormat::Table) => format!("{}\n", printable(tag)),
            // Programs read only rows.
            (Some(tag), _) => {
                eprintln!("{}", printable(tag));
                return Ok(());
            }
            (None, OutputFormat::Table) if !is_first && result.rows.is_empty() => return Ok(()),
            (None, OutputFormat::Table) => table(result, terminal_width()),
            (None, OutputFormat::Csv) => csv(result, is_first),
            (None, OutputFormat::Ndjson) => objects(result).map(|row| row + "\n").collect(),
            (None, OutputFormat::Json) if is_first && result.rows.is_empty() => "[]\n".to_owned(),
            (None, OutputFormat::Json) => {
                let before = |position| if is_first && position == 0 { "[\n" } else { ",\n" };
                let rows =
                    objects(result).enumerate().map(|(position, row)| before(position).to_owned() + &row);
                rows.collect::<String>() + if result.is_partial { "" } else { "\n]\n" }
            }
        })
    }
}

fn table(result: &SqlResult, width: Option<usize>) -> String {
    let names: Vec<_> = result.schema.iter().map(|column| printable(&column.name)).collect();
    let shown =
        |value| text_of(value).map_or_else(|| "NULL".to_owned(), |text| printable(&text).into_owned());
    if width.is_some_and(|width| names.len() * COLUMN_WIDTH_MIN > width) && !result.rows.is_empty() {
        let width = names.iter().map(|name| name.chars().count()).max().unwrap_or_default();
        let records = result.rows.iter().map(|row| {
            names
                .iter()
                .zip(row)
                .map(|(name, value)| format!("{name:width$}  {}\n", shown(value)))
                .collect::<String>()
                + "\n"
        });
        return records.collect();
    }
    let mut table = Table::new();
    table.load_style(presets::UTF8_FULL_CONDENSED).set_header(names);
    if let Some(width) = width {
        table.set_content_arrangement(ContentArrangement::Dynamic);
        table.set_width(u16::try_from(width).unwrap_or(u16::MAX));
    }
    for row in &result.rows {
        table.add_row(
            row.iter()
                .zip(&result.schema)
                .map(|(value, column)| Cell::new(shown(value)).set_alignment(alignment(column))),
        );
    }
    table.trim_fmt() + "\n"
}

fn alignment(column: &Column) -> CellAlignment {
    let is_number = column.data_type.split('(').next().is_some_and(|name| NUMBER_TYPES.contains(&name));
    if is_number { CellAlignment::Right } else { CellAlignment::Left }
}

/// As in `COPY`, null is an empty cell, and an empty string has quotes.
fn csv(result: &SqlResult, has_header: bool) -> String {
    let mut text = Vec::new();
    if has_header {
        write_record(result.schema.iter().map(|column| (column.name.as_str(), false)), b',', "\n", &mut text);
    }
    for row in &result.rows {
        let values: Vec<Option<String>> = row.iter().map(|value| text_of(value)).collect();
        let cells =
            values.iter().map(|value| value.as_deref().map_or(("", false), |text| (text, text.is_empty())));
        write_record(cells, b',', "\n", &mut text);
    }
    String::from_utf8_lossy(&text).into_owned()
}

/// The rows as JSON objects. A repeated name gets a number, because parsers would keep only one of its values.
fn objects(result: &SqlResult) -> impl Iterator<Item = String> {
    let mut taken: HashSet<String> = result.schema.iter().map(|column| column.name.clone()).collect();
    let mut seen = HashSet::new();
    let key = |Column { name, .. }: &Column| match seen.insert(name.clone()) {
        true => json!(name),
        false => {
            json!((2..).map(|number| format!("{name}_{number}")).find(|other| taken.insert(other.clone())))
        }
    };
    let keys: Vec<_> = result.schema.iter().map(key).collect();
    result.rows.iter().map(move |row| {
        let fields: Vec<String> = keys.iter().zip(row).map(|(key, value)| format!("{key}:{value}")).collect();
        format!("{{{}}}", fields.join(","))
    })
}
