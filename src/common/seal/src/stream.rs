//! Sealed files: a header with the file's own key, and numbered chunks, the last of which is marked.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, ErrorKind, Read, Write};
use std::path::Path;

use crate::key::{Key, OVERHEAD_BYTES};
use crate::ring::{KeyRing, WRAPPED_KEY_BYTES, missing_key};

pub(crate) const MAGIC: &[u8; 8] = b"PHOTOEN1";
const CHUNK_BYTES: usize = 64 * 1024;
/// Set in the length of the last chunk.
const LAST: u32 = 1 << 31;

/// Whether a file that begins with these bytes is sealed.
pub fn is_sealed(start: &[u8]) -> bool {
    start.starts_with(MAGIC)
}

/// Opens the content of a file that may be sealed.
pub fn open_file(path: &Path, keys: Option<&KeyRing>) -> io::Result<Box<dyn Read>> {
    let mut file = BufReader::new(File::open(path)?);
    if is_sealed(file.fill_buf()?) {
        Ok(Box::new(SealedReader::new(file, keys)?))
    } else {
        Ok(Box::new(file))
    }
}

fn damaged() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "the encrypted content is damaged or was altered")
}

/// The key of a file, and the number of its next chunk.
struct Chunks {
    key: Key,
    number: u64,
}

impl Chunks {
    fn context(&self, head: [u8; 4]) -> Vec<u8> {
        [&self.number.to_le_bytes()[..], &head].concat()
    }

    fn seal(&mut self, plain: &[u8], flags: u32) -> Vec<u8> {
        let head = (plain.len() as u32 | flags).to_le_bytes();
        let sealed = self.key.seal(&self.context(head), plain);
        self.number += 1;
        [&head[..], &sealed].concat()
    }

    fn open(&mut self, head: [u8; 4], sealed: &[u8]) -> io::Result<Vec<u8>> {
        let plain = self.key.open(&self.context(head), sealed).ok_or_else(damaged)?;
        self.number += 1;
        Ok(plain)
    }
}

/// The length of the piece that follows the head of a chunk.
fn sealed_bytes(head: [u8; 4]) -> io::Result<usize> {
    let length = (u32::from_le_bytes(head) & !LAST) as usize;
    if length <= CHUNK_BYTES { Ok(length + OVERHEAD_BYTES) } else { Err(damaged()) }
}

/// Writes a sealed file, which is incomplete until [`finish`](Self::finish) is called.
pub struct SealedWriter<W> {
    output: W,
    chunks: Option<Chunks>,
    pending: Vec<u8>,
}

impl<W: Write> SealedWriter<W> {
    /// Begins a file. Without keys, all bytes pass unchanged.
    pub fn new(mut output: W, keys: Option<&KeyRing>) -> io::Result<Self> {
        let Some(keys) = keys else { return Ok(Self { output, chunks: None, pending: Vec::new() }) };
        let key = Key::random();
        output.write_all(&[&MAGIC[..], &keys.wrap_key(&key)].concat())?;
        Ok(Self::without_header(output, key))
    }

    /// Begins chunks for a [`ChunkDecoder`].
    pub fn without_header(output: W, key: Key) -> Self {
        Self { output, chunks: Some(Chunks { key, number: 0 }), pending: Vec::new() }
    }

    /// The output, which has all complete chunks.
    pub fn get_mut(&mut self) -> &mut W {
        &mut self.output
    }

    /// Writes the last chunk.
    pub fn finish(mut self) -> io::Result<W> {
        self.write_chunk(LAST)?;
        Ok(self.output)
    }

    fn write_chunk(&mut self, flags: u32) -> io::Result<()> {
        if let Some(chunks) = &mut self.chunks {
            self.output.write_all(&chunks.seal(&self.pending, flags))?;
            self.pending.clear();
        }
        Ok(())
    }
}

impl<W: Write> Write for SealedWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.chunks.is_none() {
            return self.output.write(bytes);
        }
        if self.pending.len() == CHUNK_BYTES {
            self.write_chunk(0)?;
        }
        let count = bytes.len().min(CHUNK_BYTES - self.pending.len());
        self.pending.extend_from_slice(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        if !self.pending.is_empty() {
            self.write_chunk(0)?;
        }
        self.output.flush()
    }
}

/// Reads a sealed file up to its last chunk. Damage and truncation are errors of the kind `InvalidData`.
pub struct SealedReader<R> {
    input: R,
    chunks: Chunks,
    current: Cursor<Vec<u8>>,
    is_last: bool,
}

impl<R: Read> SealedReader<R> {
    /// Reads the header. Fails unless one of the keys fits.
    pub fn new(mut input: R, keys: Option<&KeyRing>) -> io::Result<Self> {
        let mut header = [0; MAGIC.len() + WRAPPED_KEY_BYTES];
        fill(&mut input, &mut header)?;
        let wrapped = header.strip_prefix(MAGIC).ok_or_else(damaged)?;
        let key = keys.ok_or_else(missing_key)?.unwrap_key(wrapped)?;
        Ok(Self { input, chunks: Chunks { key, number: 0 }, current: Cursor::default(), is_last: false })
    }

    /// The input, which is at the end of a chunk.
    pub fn get_mut(&mut self) -> &mut R {
        &mut self.input
    }
}

impl<R: Read> Read for SealedReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current.fill_buf()?.is_empty() && !self.is_last {
            let mut head = [0; 4];
            fill(&mut self.input, &mut head)?;
            let mut sealed = vec![0; sealed_bytes(head)?];
            fill(&mut self.input, &mut sealed)?;
            self.current = Cursor::new(self.chunks.open(head, &sealed)?);
            self.is_last = u32::from_le_bytes(head) & LAST != 0;
        }
        self.current.read(buffer)
    }
}

fn fill(input: &mut impl Read, buffer: &mut [u8]) -> io::Result<()> {
    input
        .read_exact(buffer)
        .map_err(|error| if error.kind() == ErrorKind::UnexpectedEof { damaged() } else { error })
}

/// Opens chunks that arrive in parts of any length.
pub struct ChunkDecoder {
    chunks: Chunks,
    pending: Vec<u8>,
}

impl ChunkDecoder {
    /// For what [`SealedWriter::without_header`] writes.
    pub fn new(key: Key) -> Self {
        Self { chunks: Chunks { key, number: 0 }, pending: Vec::new() }
    }

    /// Returns the content of the chunks that a part completes.
    pub fn push(&mut self, part: &[u8]) -> io::Result<Vec<u8>> {
        self.pending.extend_from_slice(part);
        let mut plain = Vec::new();
        let mut rest = &self.pending[..];
        while let Some((head, body)) = rest.split_first_chunk()
            && let Some((sealed, after)) = body.split_at_checked(sealed_bytes(*head)?)
        {
            plain.append(&mut self.chunks.open(*head, sealed)?);
            rest = after;
        }
        self.pending = rest.to_vec();
        Ok(plain)
    }
}
