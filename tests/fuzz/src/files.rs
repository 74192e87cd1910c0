//! The readers of files to import. Every input is read as a table, as JSON, as GeoJSON and as a workbook.

use photondb_datum::Datum;
use photondb_files::{Format, ReadOptions, Rows, Source, notes_on_json, parse_json};

/// Maximum size of a document in bytes, small enough that inputs can exceed it.
const DOCUMENT_BYTES_MAX: usize = 1024;
/// Maximum number of documents, because a few compressed bytes may contain very many small ones.
const DOCUMENTS_MAX: usize = 2000;
const MESSAGE_BYTES_MAX: usize = 32 * 1024;

pub(crate) fn check(bytes: &[u8]) {
    Format::detect("file", &mut Source::memory(bytes.to_vec()), None).ok();
    let at =
        |path: &str| (Format::Json, ReadOptions { documents: path.parse().ok(), ..ReadOptions::default() });
    let detected = [Format::Csv, Format::Json, Format::GeoJson, Format::Xlsx]
        .map(|format| (format, ReadOptions::default()));
    for (format, options) in detected.into_iter().chain([at("."), at("data")]) {
        if let Err(message) = read(bytes, format, options) {
            assert!(message.len() < MESSAGE_BYTES_MAX, "a message must be readable");
        }
    }
    // An array has the same documents whether it is parsed as a whole or read as a file, which has notes on what it changes.
    if let Ok(value @ Datum::Array(_)) = parse_json(bytes)
        && let Ok((documents, notes)) =
            read(bytes, Format::Json, ReadOptions { as_written: true, ..ReadOptions::default() })
    {
        assert!(notes_on_json(bytes, &value, "id").iter().all(|note| note.text.len() < MESSAGE_BYTES_MAX));
        assert!(value == Datum::array(documents) || !notes.is_empty());
    }
}

/// Returns the documents and the notes, or the error.
fn read(bytes: &[u8], format: Format, options: ReadOptions) -> Result<(Vec<Datum>, Vec<String>), String> {
    let options = ReadOptions { document_bytes_max: Some(DOCUMENT_BYTES_MAX), ..options };
    let mut source = Source::memory(bytes.to_vec());
    let mut rows = Rows::open("file", &mut source, format, &options).map_err(|error| error.to_string())?;
    let mut documents = Vec::new();
    let mut line = 1;
    while documents.len() < DOCUMENTS_MAX {
        let row = match rows.next_row() {
            Ok(Some(row)) => row,
            Ok(None) => break,
            Err(error) => return Err(error.to_string()),
        };
        assert!(row.line >= line, "lines must not decrease");
        line = row.line;
        documents.push(row.document);
    }
    Ok((documents, rows.notes().iter().map(ToString::to_string).collect()))
}
