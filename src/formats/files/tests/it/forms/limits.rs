//! Very wide, very long and endless input.

use std::io::{self, Read};

use photondb_base::Cancel;
use photondb_files::{Format, Pipe, ReadOptions, Rows, Source};

use super::{packed, read, read_with};

#[test]
fn long_headers_are_read_completely() {
    let names: Vec<String> = (0..20_000).rev().map(|number| format!("GENE{number:011}")).collect();
    let rows = (vec!["1.5"; names.len()].join(";") + "\n").repeat(2);
    let (documents, notes) = read(format!("A title\n{}\n{rows}", names.join(";")).as_bytes()).expect("reads");
    assert_eq!(documents.len(), 2);
    assert_eq!(documents[1].as_object().map(|object| object.len()), Some(names.len()));
    assert_eq!(notes.len(), 1, "{notes:?}");
}

#[test]
fn very_many_columns_get_names_and_few_notes() {
    let columns = 50_000;
    let text = format!("{}\n{}\n", vec!["a"; columns].join(","), vec!["+1"; columns].join(","));
    let (documents, notes) = read(text.as_bytes()).expect("reads");
    assert!(documents[0].get("a_50000").is_some());
    assert!(notes.len() < 30, "{}", notes.len());
    assert_eq!(notes.last().map(String::as_str), Some("further notes about fields are not shown: 49980"));
}

#[test]
fn oversized_rows_and_documents_are_refused() {
    let options = ReadOptions {
        document_bytes_max: Some(1_000_000),
        document_values_max: Some(1000),
        ..ReadOptions::default()
    };
    let filled =
        |start: &str, filler: &str, end: &str| packed(&format!("{start}{}{end}", filler.repeat(300_000)));
    for (bytes, format, error) in [
        (filled("a,b\n", ",", "\n"), Format::Csv, "line 2: the row has more than 200000 cells"),
        (filled("a,b\n1,", "xxxx", "\n"), Format::Csv, "line 2: the row is longer than 1000000 bytes"),
        (filled("a,b\n1,\"x\"", "    ", "\n"), Format::Csv, "line 2: the row is longer than 1000000 bytes"),
        (filled("", "a", "\n1\n"), Format::Csv, "is longer than 4096 bytes"),
        (filled("{\"a\":[", "0,", "0]}"), Format::Json, "line 1: the document has more than 1000 values"),
        (filled("{\"a\":\"", "xxxx", "\"}"), Format::Json, "the document is longer than 1000000 bytes"),
    ] {
        let found = read_with(&bytes, format, &options).expect_err(error);
        assert!(found.contains(error), "{found}");
    }
}

/// Endless line breaks. The reading is cancelled after some of them.
struct Endless {
    bytes_until_cancel: usize,
    cancel: Cancel,
}

impl Read for Endless {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        assert!(!self.cancel.is_cancelled(), "reading goes on");
        self.bytes_until_cancel = self.bytes_until_cancel.saturating_sub(buffer.len());
        if self.bytes_until_cancel == 0 {
            self.cancel.cancel();
        }
        buffer.fill(b'\n');
        Ok(buffer.len())
    }
}

#[test]
fn reading_ends_when_it_is_cancelled() {
    for format in [Format::Json, Format::Csv] {
        let cancel = Cancel::default();
        let endless = Endless { bytes_until_cancel: 1_000_000, cancel: cancel.clone() };
        let mut source = Source::stream(endless).expect("opens").with_cancel(cancel);
        let read = Rows::open("f", &mut source, format, &ReadOptions::default())
            .and_then(|mut rows| rows.next_row());
        assert_eq!(read.expect_err("cancelled").to_string(), "cannot read f: reading was cancelled");
    }
}

#[test]
fn json_is_read_from_a_pipe_while_it_arrives() {
    let text: String = (0..300).map(|id| format!("{{\"id\": {id}, \"name\": \"Zoë\"}}\n")).collect();
    let (expected, _) = read_with(text.as_bytes(), Format::Ndjson, &ReadOptions::default()).expect("reads");
    for bytes in [text.clone().into_bytes(), packed(&text)] {
        let pipe = Pipe::default();
        let mut parts = bytes.chunks(7);
        pipe.push(parts.next().expect("a part"));
        let mut source = Source::pipe(pipe.clone()).expect("opens");
        let mut rows = Rows::open("f", &mut source, Format::Ndjson, &ReadOptions::default()).expect("opens");
        let mut documents = Vec::new();
        loop {
            match rows.next_row() {
                Ok(Some(row)) => documents.push(row.document),
                Ok(None) => break,
                Err(error) if error.is_pending() => match parts.next() {
                    Some(part) => pipe.push(part),
                    None => pipe.close(),
                },
                Err(error) => panic!("{error}"),
            }
        }
        assert_eq!(documents, expected);
    }
}
