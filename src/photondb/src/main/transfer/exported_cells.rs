//! The format of the cells in `TABLE.csv`, stored in `TABLE.info` so that an import returns the
//! same documents.
//!
//! RethinkDB's tools read the file too, but ignore this field.

use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, Object};
use photondb_files::ExportedCells;

/// The field of the description.
const CELLS: &str = "csv_cells";
const TEXT_COLUMNS: &str = "text_columns";
const MIXED_COLUMNS: &str = "mixed_columns";
const HAS_TEXT_MARKS: &str = "text_marks";
const CHECKSUM: &str = "checksum";

/// Adds the format of the cells to a description.
pub fn add(info: &[u8], cells: &ExportedCells) -> Option<Vec<u8>> {
    let object = parse(info)?;
    let columns = |names: &[String]| Datum::array(names.iter().map(|name| Datum::from(name.as_str())));
    let checksum = cells.checksum.map(|checksum| (CHECKSUM, Datum::Number(checksum.into())));
    let facts = [
        (TEXT_COLUMNS, columns(&cells.text_columns)),
        (MIXED_COLUMNS, columns(&cells.mixed_columns)),
        (HAS_TEXT_MARKS, Datum::Bool(cells.has_text_marks)),
    ];
    let facts = Datum::object(facts.into_iter().chain(checksum));
    let mut text = Vec::new();
    json::write(&Datum::Object(object.with(CELLS.into(), facts)), &mut text).ok()?;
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
            has_text_marks: true,
            checksum: Some(u32::MAX),
        };
        let text = add(b"{\"name\":\"t\"}\n", &cells).expect("an object");
        assert_eq!(read(&text), Some(cells));
        assert!(text.starts_with(b"{\"csv_cells\":"));
        assert_eq!(read(b"{\"name\":\"t\"}\n"), None);
    }
}
