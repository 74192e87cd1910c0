//! The format of the cells in `TABLE.csv` or `TABLE.xlsx`, stored in `TABLE.info` so that an import returns the
//! same documents.
//!
//! RethinkDB's tools read the file too, but ignore this field.

use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, Object};
use photondb_files::{ExportedCells, Format};

/// The field of the description.
const CELLS: &str = "csv_cells";
const TEXT_COLUMNS: &str = "text_columns";
const MIXED_COLUMNS: &str = "mixed_columns";
const DECLARED_COLUMNS: &str = "declared_columns";
const JSON_COLUMNS: &str = "json_columns";
const HAS_TEXT_MARKS: &str = "text_marks";
const CHECKSUM: &str = "checksum";
/// The field with the extension of the exported file, if that is no text.
const BINARY_FORMAT: &str = "binary_format";

/// Adds the format of the cells to a description.
pub fn add(info: &[u8], cells: &ExportedCells) -> Option<Vec<u8>> {
    let columns = |names: &[String]| Datum::array(names.iter().map(|name| Datum::from(name.as_str())));
    let checksum = cells.checksum.map(|checksum| (CHECKSUM, Datum::Number(checksum.into())));
    let facts = [
        (TEXT_COLUMNS, columns(&cells.text_columns)),
        (MIXED_COLUMNS, columns(&cells.mixed_columns)),
        (DECLARED_COLUMNS, columns(&cells.declared_columns)),
        (JSON_COLUMNS, columns(&cells.json_columns)),
        (HAS_TEXT_MARKS, Datum::Bool(cells.has_text_marks)),
    ];
    with_field(info, CELLS, Datum::object(facts.into_iter().chain(checksum)))
}

/// Adds to a description that its file has a format that is no text.
pub fn add_binary_format(info: &[u8], extension: &str) -> Option<Vec<u8>> {
    with_field(info, BINARY_FORMAT, extension.into())
}

/// Whether a description was written for a file in a format that is no text.
pub fn has_binary_format(info: &[u8], format: Format) -> bool {
    parse(info).and_then(|info| info.get(BINARY_FORMAT)) == Some(format.name().into())
}

fn with_field(info: &[u8], name: &str, value: Datum) -> Option<Vec<u8>> {
    let mut text = Vec::new();
    json::write(&Datum::Object(parse(info)?.with(name.into(), value)), &mut text).ok()?;
    text.push(b'\n');
    Some(text)
}

/// Reads the format of the cells from a description. `None` if RethinkDB's tools wrote it.
pub fn read(info: &[u8]) -> Option<ExportedCells> {
    let facts = parse(info)?.get(CELLS)?;
    let names = |columns: Datum| -> Option<Vec<String>> {
        Some(columns.as_array()?.iter().filter_map(|name| name.as_str().map(str::to_owned)).collect())
    };
    let checksum = facts.get(CHECKSUM).and_then(|checksum| checksum.as_number());
    Some(ExportedCells {
        text_columns: names(facts.get(TEXT_COLUMNS)?)?,
        mixed_columns: facts.get(MIXED_COLUMNS).and_then(names).unwrap_or_default(),
        declared_columns: facts.get(DECLARED_COLUMNS).and_then(names).unwrap_or_default(),
        json_columns: facts.get(JSON_COLUMNS).and_then(names).unwrap_or_default(),
        has_text_marks: facts.get(HAS_TEXT_MARKS) == Some(Datum::Bool(true)),
        checksum: checksum.map(|checksum| checksum as u32),
    })
}

fn parse(info: &[u8]) -> Option<Object> {
    match json::parse(info, ParseLimits::default()) {
        Ok(Datum::Object(object)) => Some(object),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn facts_about_cells_round_trip() {
        let cells = ExportedCells {
            text_columns: vec!["a".to_owned()],
            mixed_columns: vec!["b".to_owned()],
            declared_columns: vec!["c".to_owned()],
            json_columns: vec!["d".to_owned()],
            has_text_marks: true,
            checksum: Some(u32::MAX),
        };
        let text = add(b"{\"name\":\"t\"}\n", &cells).expect("an object");
        assert_eq!(read(&text), Some(cells));
        assert!(text.starts_with(b"{\"csv_cells\":"));
        assert_eq!(read(b"{\"name\":\"t\"}\n"), None);
    }
}
