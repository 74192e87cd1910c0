//! The files of `COPY`, with two columns.

use photondb_postgres_wire::{CopyFormat, CopyReader, CopyWriter};
use photondb_sql_value::{FixedEnvironment, Kind, Result, Type, Value};

use crate::pieces::cuttings;

const FORMATS: [&[(&str, &str)]; 5] = [
    &[],
    &[("format", "binary")],
    &[("delimiter", ","), ("header", "match")],
    &[("format", "csv")],
    &[("format", "csv"), ("escape", "\\"), ("header", "on"), ("encoding", "latin1")],
];

pub(crate) fn check(bytes: &[u8]) {
    for options in FORMATS {
        let options: Vec<_> =
            options.iter().map(|&(name, value)| (name.into(), vec![value.into()])).collect();
        let columns = ["a", "b"].map(|name| (name.to_owned(), Type::new(Kind::Text)));
        let format = CopyFormat::new(&options, columns, true).expect("valid options");
        let [whole, single_bytes, uneven] = cuttings(bytes).map(|pieces| read(&format, &pieces));
        assert_eq!(whole, single_bytes);
        assert_eq!(whole, uneven);
        if let Ok(rows) = whole {
            let file = write(&format, &rows).expect("what was read can be written");
            assert_eq!(read(&format, &[&file]), Ok(rows));
        }
    }
}

fn read(format: &CopyFormat, pieces: &[&[u8]]) -> Result<Vec<Vec<Value>>> {
    let mut reader = CopyReader::new(format.clone());
    let mut rows = Vec::new();
    for piece in pieces.iter().map(Some).chain([None]) {
        match piece {
            Some(piece) => reader.push(piece),
            None => reader.finish(),
        }
        while let Some(row) = reader.next_row(&FixedEnvironment::default())? {
            rows.push(row);
        }
    }
    Ok(rows)
}

fn write(format: &CopyFormat, rows: &[Vec<Value>]) -> Result<Vec<u8>> {
    let mut writer = CopyWriter::new(format.clone());
    let mut file = writer.header()?.unwrap_or_default().into_owned();
    for row in rows {
        file.extend(&*writer.row(row, &FixedEnvironment::default())?);
    }
    file.extend(writer.trailer().unwrap_or_default());
    Ok(file)
}
