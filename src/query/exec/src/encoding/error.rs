//! Errors of programs that run on another server, with their position in the query.

use photondb_reql::{ErrorKind, Reason, TermId};
use photondb_table::{ByteReader, ByteWriter, ProgramError};

use super::{Decoded, Decoder, Encoder, Loaded};
use crate::error::EvalError;

impl Encoder<'_> {
    /// Appends an error that a stage raises for its first row.
    pub(crate) fn error(&mut self, error: &EvalError) -> Option<()> {
        // This form has no room for a reason. The program then runs on the server of its query, which keeps it.
        if error.reason() != Reason::Other {
            return None;
        }

        write_kind(error, &mut self.out);
        self.optional(error.site().as_ref(), |out, site| out.site(*site))
    }
}

impl Decoder<'_> {
    pub(crate) fn error(&mut self) -> Decoded<EvalError> {
        let error = read_kind(&mut self.input)?;
        Ok(match self.optional(Self::site)? {
            Some(site) => error.at(site),
            None => error,
        })
    }
}

impl<T> Loaded<T> {
    /// Replaces the position in the program by the one in the query.
    pub(super) fn relocate(&self, error: EvalError) -> EvalError {
        error.relocated(|site| self.origins.get(site.index()).map(|origin| TermId::from_index(*origin)))
    }
}

/// Encodes the error of a program for the server of its query.
pub(crate) fn encode_error(error: &ProgramError) -> Vec<u8> {
    let mut out = ByteWriter::default();
    match error.downcast_ref::<EvalError>() {
        Some(error) => {
            write_kind(error, &mut out);
            // Zero stands for none.
            out.number(error.site().map_or(0, |site| site.index() as u64 + 1));
            out.bytes(error.reason().name().as_bytes());
            out.byte(error.is_empty().into());
        }
        None => {
            write_kind(&EvalError::new(ErrorKind::Internal, error.to_string()), &mut out);
            out.number(0);
        }
    }
    out.into_bytes()
}

/// Decodes an error from [`encode_error`].
pub(crate) fn decode_error(mut input: ByteReader<'_>) -> ProgramError {
    let mut read = || {
        let mut error = read_kind(&mut input)?;
        let site = input.number()?;
        // An internal error ends here.
        if let Ok(name) = input.text() {
            error = error.because(Reason::from_name(&name));
        }
        if input.byte().is_ok_and(|is_empty| is_empty != 0) {
            error = EvalError::empty();
        }
        Ok(match u32::try_from(site).ok().and_then(|site| site.checked_sub(1)) {
            Some(site) => error.at(TermId::from_index(site)),
            None => error,
        })
    };
    let read: Decoded<EvalError> = read();
    read.unwrap_or_else(|error| EvalError::new(ErrorKind::Internal, error.to_string())).into()
}

fn write_kind(error: &EvalError, out: &mut ByteWriter) {
    out.byte(error.kind().response_type());
    out.number(error.kind().code().map_or(0, u64::from));
    out.bytes(error.message().as_bytes());
}

fn read_kind(input: &mut ByteReader<'_>) -> Decoded<EvalError> {
    let (response_type, code) = (input.byte()?, u32::try_from(input.number()?).ok());
    let kind = ErrorKind::from_wire(response_type, code).unwrap_or(ErrorKind::Internal);
    Ok(EvalError::new(kind, input.text()?.as_str()))
}
