//! Writing an archive.

use std::io::{BufWriter, Read, Seek, SeekFrom, Write};
use std::path::Path;

use flate2::Compression;
use flate2::write::GzEncoder;
use photondb_datum::{Datum, json};
use photondb_seal::TemporaryFile;

use crate::description::TableDescription;
use crate::error::ArchiveError;
use crate::member::{ACCESS, Content, EMPTY_DATABASES, Member, PLUGIN_SUFFIX};

/// Compression level. It achieves most of the best level's compression in a third of the time.
const COMPRESSION_LEVEL: u32 = 3;
const MEMBER_MODE: u32 = 0o644;
const BUFFER_BYTES: usize = 256 * 1024;

/// An archive that is being written.
pub struct ArchiveWriter<W: Write> {
    archive: tar::Builder<GzEncoder<W>>,
    top: String,
    /// Modification time of the members, in seconds since 1970.
    time: u64,
}

/// The documents of a table in a temporary file. It is needed because the length of a member
/// precedes its content in an archive.
pub struct TableSpool {
    file: BufWriter<TemporaryFile>,
    text: Vec<u8>,
    documents: u64,
}

impl TableSpool {
    /// Creates a temporary file without a name in a folder.
    pub fn new(folder: &Path) -> Result<Self, ArchiveError> {
        let file = TemporaryFile::create_in(folder);
        let file = file.map_err(ArchiveError::io("create a file in", folder.display().to_string()))?;
        Ok(Self { file: BufWriter::with_capacity(BUFFER_BYTES, file), text: Vec::new(), documents: 0 })
    }

    /// Adds a document.
    pub fn push(&mut self, document: &Datum) -> Result<(), ArchiveError> {
        self.text.clear();
        self.text.extend_from_slice(if self.documents == 0 { b"[\n" } else { b",\n" });
        let written = json::write(document, &mut self.text);
        written.map_err(|error| ArchiveError::member("a document", error.to_string()))?;
        self.documents += 1;
        self.file.write_all(&self.text).map_err(failed)
    }

    /// Number of documents.
    pub fn documents(&self) -> u64 {
        self.documents
    }

    /// The complete text from its start, and its length in bytes.
    fn finish(mut self) -> Result<(TemporaryFile, u64), ArchiveError> {
        self.file.write_all(if self.documents == 0 { b"[\n]\n" } else { b"\n]\n" }).map_err(failed)?;
        let mut file = self.file.into_inner().map_err(|error| failed(error.into_error()))?;
        let length = file.stream_position().map_err(failed)?;
        file.seek(SeekFrom::Start(0)).map_err(failed)?;
        Ok((file, length))
    }
}

fn failed(error: std::io::Error) -> ArchiveError {
    ArchiveError::io("write", "the temporary file for the documents of a table")(error)
}

impl<W: Write> ArchiveWriter<W> {
    /// Begins an archive. Its members are in a folder `top`.
    pub fn new(out: W, top: &str, time_seconds: u64) -> Self {
        let out = GzEncoder::new(out, Compression::new(COMPRESSION_LEVEL));
        Self { archive: tar::Builder::new(out), top: top.to_owned(), time: time_seconds }
    }

    /// Adds a table.
    pub fn add(&mut self, description: &TableDescription, documents: TableSpool) -> Result<(), ArchiveError> {
        let text = description.write()?;
        self.append(description, Content::Description, text.len() as u64, text.as_slice())?;
        let (file, length) = documents.finish()?;
        self.append(description, Content::Documents, length, file)
    }

    /// Adds the files that the rows of a table name: the record of each, followed by its parts.
    pub fn add_files(
        &mut self,
        description: &TableDescription,
        files: TableSpool,
    ) -> Result<(), ArchiveError> {
        let (file, length) = files.finish()?;
        self.append(description, Content::Files, length, file)
    }

    /// Adds the manifest of a plugin with its code. `label` is `NAME@VERSION`.
    pub fn add_plugin(&mut self, label: &str, plugin: &Datum) -> Result<(), ArchiveError> {
        self.append_value(&format!("{label}{PLUGIN_SUFFIX}"), plugin)
    }

    /// Adds the users, grants and storages of a server.
    pub fn add_access(&mut self, access: &Datum) -> Result<(), ArchiveError> {
        self.append_value(ACCESS, access)
    }

    /// Adds an object with the descriptions of the databases that have no tables, by their names.
    pub fn add_empty_databases(&mut self, databases: &Datum) -> Result<(), ArchiveError> {
        self.append_value(EMPTY_DATABASES, databases)
    }

    fn append_value(&mut self, name: &str, value: &Datum) -> Result<(), ArchiveError> {
        let path = format!("{}/{name}", self.top);
        let text = json::to_string(value).map_err(|error| ArchiveError::member(&path, error.to_string()))?;
        self.append_file(path, text.len() as u64, text.as_bytes())
    }

    fn append(
        &mut self,
        description: &TableDescription,
        content: Content,
        length: u64,
        source: impl Read,
    ) -> Result<(), ArchiveError> {
        let (database, table) = (description.database.clone(), description.table.clone());
        let path = Member { database, table, content }.path(&self.top);
        self.append_file(path, length, source)
    }

    fn append_file(&mut self, path: String, length: u64, source: impl Read) -> Result<(), ArchiveError> {
        let mut header = tar::Header::new_gnu();
        header.set_size(length);
        header.set_mode(MEMBER_MODE);
        header.set_mtime(self.time);
        let appended = self.archive.append_data(&mut header, &path, source);
        appended.map_err(ArchiveError::io("write", path))
    }

    /// Ends the archive. Returns its output.
    pub fn finish(self) -> Result<W, ArchiveError> {
        let out = self.archive.into_inner().and_then(GzEncoder::finish);
        out.map_err(ArchiveError::io("write", "the end of the archive"))
    }
}
