//! Reading a Parquet file that was copied from a stream into a temporary file.

use std::io::{BufReader, Read, Seek, SeekFrom};

use bytes::Bytes;
use parquet::errors::{ParquetError, Result};
use parquet::file::reader::{ChunkReader, Length};
use photondb_seal::TemporaryFile;

pub(crate) struct Spooled(pub(crate) TemporaryFile);

impl Length for Spooled {
    fn len(&self) -> u64 {
        self.0.length()
    }
}

impl ChunkReader for Spooled {
    type T = BufReader<TemporaryFile>;

    fn get_read(&self, start: u64) -> Result<Self::T> {
        let mut file = self.0.clone();
        file.seek(SeekFrom::Start(start))?;
        Ok(BufReader::new(file))
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes> {
        let mut bytes = Vec::new();
        if self.get_read(start)?.take(length as u64).read_to_end(&mut bytes)? < length {
            return Err(ParquetError::EOF(format!("the file has no {length} bytes at offset {start}")));
        }
        Ok(bytes.into())
    }
}
