//! Sources of files.

use std::fs::File;
use std::io::{self, Cursor, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use flate2::Crc;
use flate2::read::MultiGzDecoder;
use photondb_base::Cancel;
use photondb_seal::TemporaryFile;

use crate::pipe::Pipe;

/// The first bytes of a gzip stream.
const GZIP: [u8; 2] = [0x1f, 0x8b];
/// Length of the start of a file from which its format is detected, in bytes.
pub(crate) const HEAD_BYTES: usize = 256 * 1024;
/// Number of bytes read at once for a checksum.
const PART_BYTES: usize = 256 * 1024;
/// Streams up to this length are kept in memory if they have to be read twice.
const MEMORY_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// Maximum length of a workbook or a Parquet file that has to be copied from a stream or unpacked.
const COPY_BYTES_MAX: u64 = 4 << 30;

type Input = Box<dyn Read + Send>;

/// Provides the bytes of a file. Decompresses gzip.
pub struct Source {
    kind: Kind,
    /// Whether reading must not wait for the end of the content.
    is_pipe: bool,
    bytes_read: Arc<AtomicU64>,
    cancel: Cancel,
}

enum Kind {
    /// A file, which can be read several times.
    Path(PathBuf),
    Memory(Bytes),
    /// The content of a stream in a temporary file without a name.
    Spool(TemporaryFile),
    /// A stream that can only be read once, already decompressed.
    Stream(Option<Input>),
}

impl Source {
    /// Number of bytes that a [`Pipe`] should contain when it is opened, so that detection
    /// gives the same result as for a file. Compression may add a few bytes to the head.
    pub const DETECTION_BYTES: usize = HEAD_BYTES + HEAD_BYTES / 8;

    /// Opens a file. Pipes and devices are treated as streams.
    pub fn path(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        match file.metadata()?.is_file() {
            true => Ok(Self::new(Kind::Path(path.to_owned()))),
            false => Self::stream(file),
        }
    }

    /// A stream that can only be read once, such as standard input.
    pub fn stream(input: impl Read + Send + 'static) -> io::Result<Self> {
        let source = Self::new(Kind::Stream(None));
        let input = unpacked(source.counted(input))?;
        Ok(Self { kind: Kind::Stream(Some(input)), ..source })
    }

    /// Bytes that are still arriving. JSON is read from them at once, without a first pass.
    pub fn pipe(pipe: Pipe) -> io::Result<Self> {
        Ok(Self { is_pipe: true, ..Self::stream(pipe)? })
    }

    pub(crate) fn is_pipe(&self) -> bool {
        self.is_pipe
    }

    /// Bytes in memory.
    pub fn memory(bytes: impl Into<Bytes>) -> Self {
        Self::new(Kind::Memory(bytes.into()))
    }

    /// The content that was written to a [`spool`].
    pub(crate) fn from_spool(spool: Spool) -> Self {
        match spool {
            Spool::InMemory(bytes) => Self::memory(bytes),
            Spool::OnDisk(file) => Self::new(Kind::Spool(file)),
        }
    }

    fn new(kind: Kind) -> Self {
        Self { kind, is_pipe: false, bytes_read: Arc::default(), cancel: Cancel::default() }
    }

    /// Makes every read fail once the flag is set.
    #[must_use]
    pub fn with_cancel(self, cancel: Cancel) -> Self {
        Self { cancel, ..self }
    }

    /// The flag that ends reading, for long work between reads.
    pub(crate) fn cancel(&self) -> &Cancel {
        &self.cancel
    }

    /// The number of bytes read, updated while the file is read. Tables are read twice.
    pub fn bytes_read(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.bytes_read)
    }

    /// The start of the content, and whether this is all of it.
    pub fn head(&mut self) -> io::Result<(Vec<u8>, bool)> {
        let mut head = Vec::new();
        let mut input = self.open()?;
        let is_whole = match input.by_ref().take(HEAD_BYTES as u64).read_to_end(&mut head) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => false,
            read => read? < HEAD_BYTES,
        };
        if matches!(self.kind, Kind::Stream(_)) {
            self.kind = Kind::Stream(Some(Box::new(Cursor::new(head.clone()).chain(input))));
        }
        Ok((head, is_whole))
    }

    /// The checksum of the content.
    pub fn checksum(&mut self) -> io::Result<u32> {
        self.keep()?;
        let (mut input, mut part, mut checksum) = (self.open()?, vec![0; PART_BYTES], Crc::new());
        loop {
            match input.read(&mut part)? {
                0 => return Ok(checksum.sum()),
                count => checksum.update(part.get(..count).unwrap_or_default()),
            }
        }
    }

    /// Stores the content of a stream, so that it can be opened several times.
    pub(crate) fn keep(&mut self) -> io::Result<()> {
        if let Kind::Stream(input) = &mut self.kind {
            let input = input.take().ok_or_else(read_already)?;
            let mut input = Cancellable { input, cancel: self.cancel.clone() };
            let mut copy = spool();
            io::copy(&mut input, &mut copy)?;
            self.kind = Self::from_spool(copy).kind;
        }
        Ok(())
    }

    /// Opens the content for a format that has its directory at the end.
    pub(crate) fn seekable(&mut self) -> io::Result<Seekable> {
        match &self.kind {
            Kind::Memory(bytes) if !bytes.starts_with(&GZIP) => {
                return Ok(Seekable::Memory(Cursor::new(bytes.clone())));
            }
            Kind::Path(path) => {
                let mut file = File::open(path)?;
                let mut start = [0; GZIP.len()];
                if file.read_exact(&mut start).is_ok() && start != GZIP {
                    return Ok(Seekable::File(file));
                }
            }
            _ => {}
        }
        let mut copy = spool();
        if io::copy(&mut self.open()?.take(COPY_BYTES_MAX), &mut copy)? == COPY_BYTES_MAX {
            return Err(io::Error::other(format!(
                "it has more than {COPY_BYTES_MAX} bytes: save it as a file without gzip"
            )));
        }
        Ok(match copy {
            Spool::InMemory(bytes) => Seekable::Memory(Cursor::new(bytes.into())),
            Spool::OnDisk(file) => Seekable::Spool(file),
        })
    }

    /// Opens the content at its start.
    pub(crate) fn open(&mut self) -> io::Result<Input> {
        Ok(Box::new(Cancellable { input: self.content()?, cancel: self.cancel.clone() }))
    }

    /// Opens the content for an additional pass, which does not count as bytes read.
    pub(crate) fn open_uncounted(&mut self) -> io::Result<Input> {
        let counter = std::mem::take(&mut self.bytes_read);
        let input = self.open();
        self.bytes_read = counter;
        input
    }

    fn content(&mut self) -> io::Result<Input> {
        match &mut self.kind {
            Kind::Path(path) => {
                let file = File::open(path)?;
                unpacked(self.counted(file))
            }
            Kind::Memory(bytes) => {
                let bytes = Cursor::new(bytes.clone());
                unpacked(self.counted(bytes))
            }
            Kind::Spool(spool) => {
                let mut file = spool.clone();
                file.seek(SeekFrom::Start(0))?;
                Ok(Box::new(self.counted(file)))
            }
            Kind::Stream(input) => input.take().ok_or_else(read_already),
        }
    }

    fn counted<R>(&self, input: R) -> Counted<R> {
        Counted { input, bytes_read: Arc::clone(&self.bytes_read) }
    }
}

/// A buffer that moves to a temporary file when it grows.
pub(crate) fn spool() -> Spool {
    Spool::InMemory(Vec::new())
}

pub(crate) enum Spool {
    InMemory(Vec<u8>),
    OnDisk(TemporaryFile),
}

impl Write for Spool {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::InMemory(content) if (content.len() + bytes.len()) as u64 > MEMORY_BYTES_MAX => {
                let mut file = TemporaryFile::create_in(&std::env::temp_dir())?;
                file.write_all(content)?;
                *self = Self::OnDisk(file);
                self.write(bytes)
            }
            Self::InMemory(content) => content.write(bytes),
            Self::OnDisk(file) => file.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Content that can be read in any order. Its position is unspecified until the first seek.
pub enum Seekable {
    /// A file.
    File(File),
    /// The copy of a stream.
    Spool(TemporaryFile),
    /// Bytes in memory.
    Memory(Cursor<Bytes>),
}

impl Read for Seekable {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::File(file) => file.read(buffer),
            Self::Spool(file) => file.read(buffer),
            Self::Memory(bytes) => bytes.read(buffer),
        }
    }
}

impl Seek for Seekable {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        match self {
            Self::File(file) => file.seek(position),
            Self::Spool(file) => file.seek(position),
            Self::Memory(bytes) => bytes.seek(position),
        }
    }
}

/// Counts the bytes read.
struct Counted<R> {
    input: R,
    bytes_read: Arc<AtomicU64>,
}

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(buffer)?;
        self.bytes_read.fetch_add(count as u64, Ordering::Relaxed);
        Ok(count)
    }
}

/// Stops reading when the work is cancelled. It follows decompression, where a few bytes may become
/// very many.
pub(crate) struct Cancellable<R> {
    pub input: R,
    pub cancel: Cancel,
}

impl<R: Read> Read for Cancellable<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.cancel.is_cancelled() {
            true => Err(io::Error::other("reading was cancelled")),
            false => self.input.read(buffer),
        }
    }
}

/// Decompresses the input if it is compressed.
fn unpacked(mut input: impl Read + Send + 'static) -> io::Result<Input> {
    let mut begun = Vec::new();
    input.by_ref().take(GZIP.len() as u64).read_to_end(&mut begun)?;
    let is_packed = begun == GZIP;
    let whole = Cursor::new(begun).chain(input);
    Ok(if is_packed { Box::new(MultiGzDecoder::new(whole)) } else { Box::new(whole) })
}

fn read_already() -> io::Error {
    io::Error::other("the stream was read already")
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    fn all(source: &mut Source) -> Vec<u8> {
        let mut bytes = Vec::new();
        source.open().expect("opens").read_to_end(&mut bytes).expect("reads");
        bytes
    }

    #[test]
    fn streams_are_buffered_and_decompressed() {
        let mut packer = GzEncoder::new(Vec::new(), Compression::fast());
        packer.write_all(b"a,b\n1,2\n").expect("packs");
        let packed = packer.finish().expect("packs");
        let mut stream = Source::stream(Cursor::new(packed.clone())).expect("opens");
        assert_eq!(stream.head().expect("reads"), (b"a,b\n1,2\n".to_vec(), true));
        stream.keep().expect("keeps");
        assert_eq!((all(&mut stream), all(&mut stream)), (b"a,b\n1,2\n".to_vec(), b"a,b\n1,2\n".to_vec()));
        assert_eq!(all(&mut Source::memory(packed)), b"a,b\n1,2\n");

        let long: Vec<u8> = (0..5_000_000_u32).map(|number| number as u8 | 1).collect();
        let mut stream = Source::stream(Cursor::new(long.clone())).expect("opens");
        stream.keep().expect("keeps");
        assert!(all(&mut stream) == long && all(&mut stream) == long);
        assert_eq!(stream.bytes_read().load(Ordering::Relaxed), 15_000_000);
    }
}
