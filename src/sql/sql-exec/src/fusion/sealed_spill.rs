//! The temporary files of DataFusion's operators on an encrypted server.

use std::io::{self, Write};
use std::sync::Arc;

use bytes::Bytes;
use datafusion_common::Result;
use datafusion_execution::{SpillFile, SpillWriter};
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use photondb_seal::{ChunkDecoder, Key, SealedWriter, temporary_key};

/// Seals a new file, if the process has encrypted data.
pub(super) fn protect(file: Arc<dyn SpillFile>) -> Arc<dyn SpillFile> {
    match temporary_key() {
        Some(key) => Arc::new(SealedSpill { file, key }),
        None => file,
    }
}

struct SealedSpill {
    file: Arc<dyn SpillFile>,
    key: Key,
}

impl SpillFile for SealedSpill {
    fn size(&self) -> Option<u64> {
        self.file.size()
    }

    fn read_stream(&self) -> Result<BoxStream<'static, Result<Bytes>>> {
        let mut decoder = ChunkDecoder::new(self.key);
        let parts = self.file.read_stream()?.map(move |part| Ok(Bytes::from(decoder.push(&part?)?)));
        Ok(parts.filter(|part| std::future::ready(!part.as_ref().is_ok_and(Bytes::is_empty))).boxed())
    }

    fn open_writer(&self) -> Result<Box<dyn SpillWriter>> {
        Ok(Box::new(Writer(SealedWriter::without_header(self.file.open_writer()?, self.key))))
    }
}

struct Writer(SealedWriter<Box<dyn SpillWriter>>);

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl SpillWriter for Writer {
    fn finish(&mut self) -> Result<()> {
        self.0.flush()?;
        self.0.get_mut().finish()
    }
}
