//! The messages of the server. Those that every query sends are written in place, without allocations.

use std::fmt::{Display, Write};

use bytes::{BufMut, BytesMut};
use pgwire::messages::Message;
use pgwire::messages::response::{ErrorResponse, NoticeResponse};
use photondb_sql_value::budget::check_room;
use photondb_sql_value::{
    Environment, Error, Reason, Result, SqlState, Type, Value, write_binary, write_text,
};

use crate::request::Formats;

/// Maximum size of a row in bytes.
const ROW_BYTES_MAX: usize = 1 << 30;
/// Size above which the buffer for one value is freed after a row, in bytes.
const KEPT_BYTES_MAX: usize = 64 << 10;

/// Messages that have not been sent. It never holds a part of one that has failed.
#[derive(Default)]
pub struct Output {
    /// The encoded messages. Their sender removes them.
    pub bytes: BytesMut,
    value: Vec<u8>,
}

/// What an error or notice means for the session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The statement continues.
    Notice,
    /// The statement continues, but may not do what was meant.
    Warning,
    /// The statement has failed.
    Error,
    /// The connection ends.
    Fatal,
}

/// A column of a result.
pub struct ResultColumn<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its type.
    pub ty: Type,
    /// The OID of the table from which it comes, and its number there.
    pub origin: Option<(u32, i16)>,
}

impl Output {
    /// Adds a message.
    pub fn send(&mut self, message: &impl Message) -> Result<()> {
        let start = self.bytes.len();
        message.encode(&mut self.bytes).map_err(|error| {
            self.bytes.truncate(start);
            Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, error.to_string())
        })
    }

    /// Adds an error or notice. `context` says where it arose, such as the line of `COPY`.
    pub fn report(&mut self, severity: Severity, error: &Error, context: Option<&str>) -> Result<()> {
        let level = match severity {
            Severity::Notice => "NOTICE",
            Severity::Warning => "WARNING",
            Severity::Error => "ERROR",
            Severity::Fatal => "FATAL",
        };
        let position = error.position().map(|position| position.to_string());
        let fields = [
            (b'S', Some(level)),
            (b'V', Some(level)),
            (b'C', Some(error.code.code())),
            (b'M', Some(error.message())),
            (b'D', error.detail()),
            (b'H', error.hint()),
            (b'P', position.as_deref()),
            (b'W', context),
            (b's', error.schema()),
            (b't', error.table()),
            (b'c', error.column()),
            (b'n', error.constraint()),
            // Drivers prepare a statement again if this routine has refused it.
            (b'R', (error.reason() == Reason::OutdatedStatement).then_some("RevalidateCachedQuery")),
        ];
        let fields =
            fields.iter().filter_map(|&(code, text)| Some((code, text?.replace('\0', "\\0")))).collect();
        match severity {
            Severity::Notice | Severity::Warning => self.send(&NoticeResponse::new(fields)),
            Severity::Error | Severity::Fatal => self.send(&ErrorResponse::new(fields)),
        }
    }

    /// Adds the description of a result.
    pub fn describe<'a>(
        &mut self,
        columns: impl ExactSizeIterator<Item = ResultColumn<'a>>,
        formats: &Formats,
    ) -> Result<()> {
        self.frame(b'T', |Self { bytes, .. }| {
            bytes.put_i16(column_count(columns.len())?);
            for (index, ResultColumn { name, ty, origin }) in columns.enumerate() {
                let (table, number) = origin.unwrap_or_default();
                // The name of a document's field may contain a zero.
                name.split('\0').for_each(|piece| bytes.put_slice(piece.as_bytes()));
                bytes.put_u8(0);
                bytes.put_u32(table);
                bytes.put_i16(number);
                bytes.put_u32(ty.oid());
                bytes.put_i16(ty.size());
                bytes.put_i32(ty.public_modifier());
                bytes.put_i16(formats.is_binary(index).into());
            }
            Ok(())
        })
    }

    /// Adds a row.
    pub fn row<'a>(
        &mut self,
        values: impl ExactSizeIterator<Item = (&'a Value, Type)>,
        formats: &Formats,
        environment: &dyn Environment,
    ) -> Result<()> {
        self.frame(b'D', |Self { bytes, value: encoded }| {
            let start = bytes.len();
            bytes.put_i16(column_count(values.len())?);
            for (index, (value, ty)) in values.enumerate() {
                if value.is_null() {
                    bytes.put_i32(-1);
                    continue;
                }
                encoded.clear();
                if formats.is_binary(index) {
                    write_binary(value, ty, encoded)?;
                } else {
                    write_text(value, ty, environment, encoded)?;
                }
                check_row_size(bytes.len() - start + encoded.len())?;
                bytes.put_u32(encoded.len() as u32);
                bytes.put_slice(encoded);
            }
            encoded.clear();
            encoded.shrink_to(KEPT_BYTES_MAX);
            Ok(())
        })
    }

    /// Adds a line of `COPY`.
    pub fn copy_line(&mut self, line: &[u8]) -> Result<()> {
        self.frame(b'd', |output| check_row_size(line.len()).map(|()| output.bytes.put_slice(line)))
    }

    /// Adds the end of a statement, with a tag such as `UPDATE 3`.
    pub fn complete(&mut self, tag: impl Display) -> Result<()> {
        self.frame(b'C', |output| {
            write!(output.bytes, "{tag}\0").map_err(|error| Error::internal(error.to_string()))
        })
    }

    fn frame(&mut self, tag: u8, write_body: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        let start = self.bytes.len();
        self.bytes.put_slice(&[tag, 0, 0, 0, 0]);
        write_body(self).inspect_err(|_| self.bytes.truncate(start))?;
        let length = (self.bytes.len() - start - 1) as u32;
        self.bytes[start + 1..start + 5].copy_from_slice(&length.to_be_bytes());
        Ok(())
    }
}

pub(crate) fn check_row_size(size_bytes: usize) -> Result<()> {
    if size_bytes > ROW_BYTES_MAX {
        return Err(Error::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("a row has more than {ROW_BYTES_MAX} bytes"),
        ));
    }
    check_room(size_bytes)
}

fn column_count(count: usize) -> Result<i16> {
    let too_many =
        |_| Error::new(SqlState::TOO_MANY_COLUMNS, format!("a row has more than {} columns", i16::MAX));
    i16::try_from(count).map_err(too_many)
}
