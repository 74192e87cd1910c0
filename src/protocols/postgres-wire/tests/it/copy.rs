//! Reading and writing the formats of `COPY`.

use photondb_postgres_wire::{CopyFormat, CopyReader, CopyWriter};
use photondb_sql_value::{FixedEnvironment, Kind, Type, Value};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::proptest;
use proptest::sample::select;

const FORMATS: &[&str] = &[
    "",
    "delimiter=, header=on",
    "format=csv",
    r"format=csv quote=' escape=\ null=N",
    "format=csv header=on encoding=win1252",
];

fn format(options: &str, first: Kind) -> CopyFormat {
    let options = options.split(' ').filter_map(|option| option.split_once('='));
    let options: Vec<_> = options.map(|(name, value)| (name.to_owned(), vec![value.to_owned()])).collect();
    let columns = [("id".to_owned(), Type::new(first)), ("name".to_owned(), Type::new(Kind::Text))];
    CopyFormat::new(&options, columns, true).expect("valid options")
}

/// The error is the state, the context and the hint.
fn read(format: &CopyFormat, file: &[u8], piece_bytes: usize) -> Result<Vec<Vec<Value>>, String> {
    let mut reader = CopyReader::new(format.clone());
    let mut rows = Vec::new();
    for piece in file.chunks(piece_bytes).map(Some).chain([None]) {
        match piece {
            Some(piece) => reader.push(piece),
            None => reader.finish(),
        }
        while let Some(row) = reader.next_row(&FixedEnvironment::default()).transpose() {
            rows.push(row.map_err(|error| {
                format!("{} {} {}", error.code, reader.error_context(), error.hint().unwrap_or_default())
            })?);
        }
    }
    Ok(rows)
}

proptest! {
    #![proptest_config(crate::seeded())]

    #[test]
    fn rows_are_read_as_written(
        options in select(FORMATS),
        rows in vec(vec(option::of("[N.,'\"\\\\\t\r\n€]{0,4}"), 2), 0..4),
        piece_bytes in 1..9usize,
    ) {
        let value = |text: &Option<String>| text.as_deref().map_or(Value::Null, Value::text);
        let rows: Vec<Vec<Value>> = rows.iter().map(|row| row.iter().map(value).collect()).collect();
        let format = format(options, Kind::Text);
        let mut writer = CopyWriter::new(format.clone());
        let mut file = writer.header().expect("written").unwrap_or_default().into_owned();
        for row in &rows {
            file.extend(&*writer.row(row, &FixedEnvironment::default()).expect("written"));
        }
        assert_eq!(read(&format, &file, piece_bytes), Ok(rows));
    }

    #[test]
    fn pieces_make_no_difference(options in select(FORMATS), file in "[N7x.,'\"\\\\\t\r\né]{0,16}") {
        let format = format(options, Kind::Text);
        assert_eq!(read(&format, file.as_bytes(), 1), read(&format, file.as_bytes(), usize::MAX));
    }
}

#[test]
fn every_line_ending_is_read() {
    let rows = vec![vec![Value::Int(1), Value::text("a\nb")], vec![Value::Int(2), Value::Null]];
    for file in ["1,\"a\nb\"\n2,", "1,\"a\nb\"\r\n2,\r\n\\.\nignored", "1,\"a\nb\"\r2,\r"] {
        assert_eq!(read(&format("format=csv", Kind::Int4), file.as_bytes(), 1).as_ref(), Ok(&rows));
    }
}

#[test]
fn errors_name_the_line_and_the_likely_cause() {
    let cases: [(&[u8], &str, &str); 9] = [
        (b"x,1,a\n", "22P04 line 1", "x,1,a"),
        (b"1,\"a\nb\"\nx,c\n", "22P02 line 3", "column id: \"x\""),
        (b"1,a\n2,\"b\n3,c\n", "22P04 line 2", "2,\"b"),
        (b"1,a\n2,b\r\n", "22P04 line 2", "line breaks"),
        (b"1,a\n\n", "22P04 line 2", "empty line"),
        (b"1;a\n", "22P02 line 1", "DELIMITER ';'"),
        (b"ID,Name\n", "22P02 line 1", "HEADER"),
        (b"1,Zo\xeb\n", "22021 line 1", "ENCODING"),
        (b"\xef\xbb\xbf1,a\n", "22P02 line 1", "byte order mark"),
    ];
    for (file, start, cause) in cases {
        let error = read(&format("format=csv", Kind::Int4), file, 3).expect_err(cause);
        assert!(error.starts_with(start) && error.contains(cause), "{error}");
    }
}
