//! Encrypted backups: a whole plain file is sealed, between readable copies of its header and its totals. So they can be
//! listed and pruned without a key.

use std::borrow::Cow;
use std::io::{self, ErrorKind, Read, Write};
use std::path::Path;

use photondb_seal::{KeyRing, SealedReader, SealedWriter};

use crate::block::{TOTALS_BLOCK_BYTES, last_totals, readable_totals};
use crate::error::BackupError;
use crate::header::{FileHeader, HEADER_BYTES, Totals};
use crate::reader::read;

/// The start of an encrypted file that includes its key.
pub(crate) const KEY_END_BYTES: u64 = 256;

/// Turns the pieces of a plain file into the bytes that are stored. The header and the totals are pieces of their own.
pub(crate) struct Sealer {
    pub keys: Option<KeyRing>,
    /// The plain header, and the writer of everything from there on.
    begun: Option<([u8; HEADER_BYTES], SealedWriter<Vec<u8>>)>,
}

impl Sealer {
    pub(crate) fn new(keys: Option<&KeyRing>) -> Self {
        Self { keys: keys.cloned(), begun: None }
    }

    pub(crate) fn stored<'a>(&mut self, piece: &'a [u8]) -> io::Result<Cow<'a, [u8]>> {
        let Some(keys) = &self.keys else { return Ok(piece.into()) };
        let (header, mut writer) = match self.begun.take() {
            Some(begun) => begun,
            None => {
                let header = piece.try_into().map_err(io::Error::other)?;
                (header, SealedWriter::new(FileHeader::sealed_copy(&header).to_vec(), Some(keys))?)
            }
        };
        writer.write_all(piece)?;
        if let Some(totals) = last_totals(FileHeader::seed(&header), piece) {
            return Ok([writer.finish()?, trailer(&header, totals)].concat().into());
        }
        let stored = std::mem::take(writer.get_mut());
        self.begun = Some((header, writer));
        Ok(stored.into())
    }
}

fn trailer(header: &[u8; HEADER_BYTES], totals: Totals) -> Vec<u8> {
    readable_totals(FileHeader::seed(&FileHeader::sealed_copy(header)), totals).into()
}

/// The blocks of a plain file, or of the one inside an encrypted file.
pub(crate) enum Blocks<R> {
    Plain(R),
    Sealed(SealedReader<R>, [u8; HEADER_BYTES]),
}

impl<R: Read> Blocks<R> {
    /// Also returns the header of the plain file.
    pub(crate) fn open(
        file: &str,
        mut input: R,
        keys: Option<&KeyRing>,
    ) -> Result<([u8; HEADER_BYTES], Self), BackupError> {
        let mut outer = [0; HEADER_BYTES];
        let offset = read(file, &mut input, 0, &mut outer)?;
        FileHeader::decode(file, &outer)?;
        if !FileHeader::is_sealed(&outer) {
            return Ok((outer, Self::Plain(input)));
        }
        let mut reader = SealedReader::new(input, keys).map_err(|error| read_error(file, offset, error))?;
        let mut header = [0; HEADER_BYTES];
        read(file, &mut reader, offset, &mut header)?;
        if FileHeader::sealed_copy(&header) != outer {
            return Err(BackupError::damaged(file, 0, "the header was altered"));
        }
        Ok((header, Self::Sealed(reader, header)))
    }

    /// Whether an encrypted file ends with the copy of these totals. All blocks must have been read.
    pub(crate) fn ends_with(&mut self, totals: Totals) -> io::Result<bool> {
        let Self::Sealed(reader, header) = self else { return Ok(true) };
        let mut rest = Vec::new();
        let is_at_end = reader.read(&mut [0])? == 0;
        reader.get_mut().take(TOTALS_BLOCK_BYTES as u64 + 1).read_to_end(&mut rest)?;
        Ok(is_at_end && rest == trailer(header, totals))
    }
}

impl<R: Read> Read for Blocks<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(input) => input.read(buffer),
            Self::Sealed(input, _) => input.read(buffer),
        }
    }
}

/// Distinguishes damage from a missing key and a failed transfer.
pub(crate) fn read_error(file: &str, offset: u64, error: io::Error) -> BackupError {
    if error.kind() == ErrorKind::InvalidData {
        return BackupError::damaged(file, offset, "the encrypted content is incomplete or was altered");
    }
    BackupError::io("read", Path::new(file))(error)
}

/// Whether a file with this start may be continued with some keys: both are plain, or the keys open it.
pub(crate) fn fits_keys(start: impl Read, keys: Option<&KeyRing>) -> io::Result<bool> {
    let mut bytes = Vec::new();
    start.take(KEY_END_BYTES).read_to_end(&mut bytes)?;
    Ok(match bytes.split_first_chunk() {
        Some((header, rest)) if FileHeader::is_sealed(header) => SealedReader::new(rest, keys).is_ok(),
        _ => keys.is_none(),
    })
}
