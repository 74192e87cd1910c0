//! Backup files on another machine, which are read piece by piece instead of being copied first.

use std::fmt::Debug;
use std::io::{self, Cursor, Read};
use std::ops::Range;
use std::sync::Arc;

/// Maximum length of one request in bytes.
const PIECE_BYTES: u64 = 32 * 1024 * 1024;

/// A directory of backups on another machine.
pub trait RemoteDirectory: Debug + Send + Sync {
    /// Its address, for messages.
    fn address(&self) -> &str;

    /// The names of its files. Those that are no backups are ignored.
    fn names(&self) -> io::Result<Vec<String>>;

    /// The length of a file in bytes.
    fn length(&self, name: &str) -> io::Result<u64>;

    /// All bytes of a range, which is inside the file and not empty.
    fn read(&self, name: &str, range: Range<u64>) -> io::Result<Vec<u8>>;
}

/// A file of a remote directory.
#[derive(Clone, Debug)]
pub(crate) struct RemoteFile {
    pub directory: Arc<dyn RemoteDirectory>,
    pub name: String,
}

impl PartialEq for RemoteFile {
    fn eq(&self, other: &Self) -> bool {
        self.directory.address() == other.directory.address() && self.name == other.name
    }
}

impl Eq for RemoteFile {}

/// Reads a range of a remote file. A piece is only requested when its first byte is needed.
pub(crate) struct RemoteReader {
    file: RemoteFile,
    rest: Range<u64>,
    piece: Cursor<Vec<u8>>,
}

impl RemoteReader {
    pub(crate) fn new(file: RemoteFile, range: Range<u64>) -> Self {
        Self { file, rest: range, piece: Cursor::default() }
    }
}

impl Read for RemoteReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.piece.position() == self.piece.get_ref().len() as u64 && !self.rest.is_empty() {
            let end = self.rest.end.min(self.rest.start.saturating_add(PIECE_BYTES));
            self.piece = Cursor::new(self.file.directory.read(&self.file.name, self.rest.start..end)?);
            self.rest.start = end;
        }
        self.piece.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each byte is the number of the piece that was requested with it.
    #[derive(Debug)]
    struct Pieces;

    impl RemoteDirectory for Pieces {
        fn address(&self) -> &str {
            "pieces"
        }

        fn names(&self) -> io::Result<Vec<String>> {
            Ok(Vec::new())
        }

        fn length(&self, _: &str) -> io::Result<u64> {
            Ok(u64::MAX)
        }

        fn read(&self, _: &str, range: Range<u64>) -> io::Result<Vec<u8>> {
            Ok(vec![(range.start / PIECE_BYTES) as u8; (range.end - range.start) as usize])
        }
    }

    #[test]
    fn long_ranges_are_read_in_pieces() {
        let file = RemoteFile { directory: Arc::new(Pieces), name: String::new() };
        let mut bytes = Vec::new();
        RemoteReader::new(file, 7..PIECE_BYTES + 9).read_to_end(&mut bytes).expect("readable");
        assert_eq!(bytes[PIECE_BYTES as usize - 1..], [0, 1, 1]);
    }
}
