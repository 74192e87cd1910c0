//! Errors of tables. Those of programs have the format of the evaluator.

use photondb_base::{IndexId, TableId};
use photondb_datum::DatumErrorKind;
use photondb_storage::StorageError;

use super::{ByteForm, ByteFormError, ByteReader, ByteWriter, byte_form_of_choice, byte_form_of_fields};
use crate::error::{RemoteError, RemoteErrorKind, RowError, TableError};
use crate::function::Evaluator;

byte_form_of_fields! { RemoteError { kind, message } }

byte_form_of_choice! {
    RemoteErrorKind { Logic = 0, Absent = 1, Limit = 2, Unavailable = 3, Internal = 4 }
}

impl TableError {
    /// Appends the error. Its cause is lost, except if a program has failed.
    pub fn write_bytes(&self, evaluator: &dyn Evaluator, out: &mut ByteWriter) -> Option<()> {
        match self {
            Self::NoTable(table) => {
                out.byte(0);
                table.write(out)
            }
            Self::NoIndex(index) => {
                out.byte(1);
                index.write(out)
            }
            Self::IndexNotReady(index) => {
                out.byte(2);
                index.write(out)
            }
            Self::IndexBroken { index, source } => {
                out.byte(3);
                index.write(out)?;
                source.write(out)
            }
            Self::IndexQuery(error) => {
                out.byte(4);
                error.write(out)
            }
            Self::WriteHookBroken(error) => {
                out.byte(5);
                error.write(out)
            }
            Self::ForeignSnapshot => {
                out.byte(6);
                Some(())
            }
            Self::Program(error) => {
                out.byte(7);
                out.bytes(&evaluator.encode_error(error));
                Some(())
            }
            Self::Conflict => 9_u64.write(out),
            Self::Moved => 10_u64.write(out),
            Self::Storage(StorageError::LeadershipLost) => 11_u64.write(out),
            Self::Storage(StorageError::Full { file, operation: "add data to" }) => {
                (12_u64, file.clone()).write(out)
            }
            other => {
                out.byte(8);
                RemoteError { kind: kind_of(other), message: other.to_string() }.write(out)
            }
        }
    }

    /// Reads an error that [`TableError::write_bytes`] has written.
    pub fn read_bytes(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        Ok(match input.byte()? {
            0 => Self::NoTable(TableId::read(input)?),
            1 => Self::NoIndex(IndexId::read(input)?),
            2 => Self::IndexNotReady(IndexId::read(input)?),
            3 => Self::IndexBroken { index: IndexId::read(input)?, source: RowError::read(input)? },
            4 => Self::IndexQuery(RowError::read(input)?),
            5 => Self::WriteHookBroken(RowError::read(input)?),
            6 => Self::ForeignSnapshot,
            7 => {
                let encoded = input.bytes()?;
                Self::Program(input.evaluator().decode_error(encoded))
            }
            8 => Self::Remote(RemoteError::read(input)?),
            9 => Self::Conflict,
            10 => Self::Moved,
            11 => StorageError::LeadershipLost.into(),
            12 => StorageError::Full { file: String::read(input)?, operation: "add data to" }.into(),
            _ => return Err(ByteFormError::Malformed("an unknown error")),
        })
    }
}

fn kind_of(error: &TableError) -> RemoteErrorKind {
    match error {
        TableError::Remote(error) => error.kind,
        TableError::Limit { .. } => RemoteErrorKind::Limit,
        TableError::Key(error) => match error.kind() {
            DatumErrorKind::Logic => RemoteErrorKind::Logic,
            DatumErrorKind::NonExistence => RemoteErrorKind::Absent,
            DatumErrorKind::ResourceLimit => RemoteErrorKind::Limit,
            DatumErrorKind::Internal => RemoteErrorKind::Internal,
        },
        other if other.is_unavailable() => RemoteErrorKind::Unavailable,
        _ => RemoteErrorKind::Internal,
    }
}
