//! The binary format: a header, and for each row the number of its fields, each with its length.

use bytes::{Buf, BytesMut};
use photondb_sql_value::budget::collect;
use photondb_sql_value::{Error, Result, SqlState, Value, parse_binary, write_binary};

use super::format::Column;
use super::{COPY_LINE_BYTES_MAX, bad_format};
use crate::output::check_row_size;

/// The signature, no flags, and an empty extension.
pub(super) const HEADER: &[u8] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";
pub(super) const TRAILER: &[u8] = b"\xff\xff";
const SIGNATURE_BYTES: usize = 11;

pub(super) fn write_row(row: &[Value], columns: &[Column], line: &mut Vec<u8>) -> Result<()> {
    line.extend((row.len() as u16).to_be_bytes());
    for (value, column) in row.iter().zip(columns) {
        line.extend((-1_i32).to_be_bytes());
        if !value.is_null() {
            let start = line.len();
            write_binary(value, column.ty, line)?;
            check_row_size(line.len())?;
            let length = (line.len() - start) as u32;
            line[start - 4..start].copy_from_slice(&length.to_be_bytes());
        }
    }
    Ok(())
}

/// Turns the pieces of a file into rows.
#[derive(Default)]
pub(super) struct BinaryRows {
    input: BytesMut,
    has_header: bool,
    has_trailer: bool,
    /// How many rows it has returned.
    pub(super) rows: u64,
}

impl BinaryRows {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
    }

    pub(super) fn pending_bytes(&self) -> usize {
        self.input.len()
    }

    /// The next row, or `None` if none is complete.
    pub(super) fn next(&mut self, columns: &[Column], is_complete: bool) -> Result<Option<Vec<Value>>> {
        let row = if self.has_header || self.read_header()? { self.read_row(columns)? } else { None };
        match row {
            Some(_) => self.rows += 1,
            None if self.has_trailer && !self.input.is_empty() => {
                return Err(bad_format("received copy data after EOF marker"));
            }
            None if is_complete && (!self.has_header || !self.input.is_empty()) => {
                return Err(bad_format("unexpected EOF in COPY data"));
            }
            None if self.input.len() > COPY_LINE_BYTES_MAX => {
                let message = format!("a row of COPY has more than {} MiB", COPY_LINE_BYTES_MAX >> 20);
                return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
            }
            None => {}
        }
        Ok(row)
    }

    fn read_header(&mut self) -> Result<bool> {
        if self.input.iter().zip(&HEADER[..SIGNATURE_BYTES]).any(|(found, expected)| found != expected) {
            return Err(bad_format("COPY file signature not recognized"));
        }
        let Some(mut numbers) = self.input.get(SIGNATURE_BYTES..HEADER.len()) else { return Ok(false) };
        if numbers.get_u32() >> 16 != 0 {
            return Err(bad_format("unrecognized critical flags in COPY file header"));
        }
        let length = HEADER.len().saturating_add(numbers.get_u32() as usize);
        self.has_header = self.input.len() >= length;
        self.input.advance(if self.has_header { length } else { 0 });
        Ok(self.has_header)
    }

    fn read_row(&mut self, columns: &[Column]) -> Result<Option<Vec<Value>>> {
        let mut rest = &self.input[..];
        let Some(count) = rest.try_get_i16().ok().filter(|_| !self.has_trailer) else { return Ok(None) };
        if count == -1 {
            self.has_trailer = true;
            self.input.advance(TRAILER.len());
            return Ok(None);
        }
        if usize::try_from(count) != Ok(columns.len()) {
            return Err(bad_format(format!("row field count is {count}, expected {}", columns.len())));
        }
        let mut fields = Vec::with_capacity(columns.len());
        for _ in columns {
            fields.push(match rest.try_get_i32() {
                Ok(-1) => None,
                Ok(..0) => return Err(bad_format("invalid field size")),
                Ok(length) if let Some(bytes) = rest.split_off(..length as usize) => Some(bytes),
                _ => return Ok(None),
            });
        }
        let values = fields.into_iter().zip(columns);
        let values = values
            .map(|(bytes, column)| bytes.map_or(Ok(Value::Null), |bytes| parse_binary(bytes, column.ty)));
        let row = collect(values, Value::size_bytes)?;
        self.input.advance(self.input.len() - rest.len());
        Ok(Some(row))
    }
}
