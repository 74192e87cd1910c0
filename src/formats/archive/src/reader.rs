//! Reading an archive.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use flate2::bufread::MultiGzDecoder;
use photondb_base::limits::VALUE_BYTES_MAX;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, Object};
use photondb_seal::{KeyRing, open_file};

use crate::description::TableDescription;
use crate::documents::Documents;
use crate::error::ArchiveError;
use crate::member::{ACCESS, Content, EMPTY_DATABASES, Member, is_plugin};

/// Maximum number of tables in an archive.
const TABLES_MAX: usize = 1_000_000;
/// Maximum length of a table's description or of a plugin in bytes.
const DESCRIPTION_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Maximum length of a document's text. JSON takes six bytes for a control character.
const DOCUMENT_BYTES_MAX: usize = 6 * VALUE_BYTES_MAX;
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// The first bytes of files in other formats.
const OTHER_MAGICS: [(&[u8], &str); 4] =
    [(b"PK", "zip"), (b"BZh", "bzip2"), (b"\xfd7zXZ", "xz"), (b"\x28\xb5\x2f\xfd", "zstd")];

/// Opens an archive at its start. Called each time it is read.
type Open = Box<dyn Fn() -> io::Result<Box<dyn Read>> + Send + Sync>;

/// A dump: a tar archive, possibly compressed with gzip.
pub struct Archive {
    name: String,
    open: Open,
    tables: Vec<ArchivedTable>,
    plugins: usize,
    has_access: bool,
    empty_databases: Option<Object>,
}

/// A table of an archive.
#[derive(Clone, Debug, PartialEq)]
pub struct ArchivedTable {
    /// The name of its database, from the folder.
    pub database: String,
    /// Its name, from the file.
    pub table: String,
    /// Its description. Without one, it is created with default settings, and with `id` as its
    /// primary key.
    pub description: Option<TableDescription>,
    /// Length of the text of its documents in bytes.
    pub documents_bytes: u64,
    /// Whether the archive has the files that they name.
    pub has_files: bool,
}

impl Archive {
    /// Opens an archive, which some keys may have sealed, and reads its list of tables.
    pub fn open(path: &Path, keys: Option<&KeyRing>) -> Result<Self, ArchiveError> {
        let file: PathBuf = path.to_owned();
        let keys = keys.cloned();
        Self::read(path.display().to_string(), move || open_file(&file, keys.as_ref()))
    }

    /// Opens the archive that `open` returns. `name` is its name for errors. It is read once for
    /// the descriptions, and once for each call of [`Archive::each`].
    pub fn read(
        name: String,
        open: impl Fn() -> io::Result<Box<dyn Read>> + Send + Sync + 'static,
    ) -> Result<Self, ArchiveError> {
        let mut archive = Self {
            name,
            open: Box::new(open),
            tables: Vec::new(),
            plugins: 0,
            has_access: false,
            empty_databases: None,
        };
        archive.look()?;
        Ok(archive)
    }

    /// The tables, in the order of their names.
    pub fn tables(&self) -> &[ArchivedTable] {
        &self.tables
    }

    /// The descriptions of the databases that have no tables, by their names.
    pub fn empty_databases(&self) -> Option<&Object> {
        self.empty_databases.as_ref()
    }

    /// Finds the tables, the empty databases and the number of plugins.
    fn look(&mut self) -> Result<(), ArchiveError> {
        let mut tables: BTreeMap<(String, String), ArchivedTable> = BTreeMap::new();
        let mut with_documents = Vec::new();
        let mut plugins = 0;
        let mut has_access = false;
        let mut empty_databases = None;
        self.files(|path, length, source| {
            plugins += usize::from(is_plugin(path));
            has_access |= path.rsplit('/').next() == Some(ACCESS);
            if path.rsplit('/').next() == Some(EMPTY_DATABASES) {
                empty_databases = Some(read_object(path, source)?);
            }
            let Some(member) = Member::parse(path)? else { return Ok(true) };
            let key = (member.database.clone(), member.table.clone());
            if tables.len() >= TABLES_MAX && !tables.contains_key(&key) {
                return Err(ArchiveError::TooMany("a million tables"));
            }
            let table = tables.entry(key.clone()).or_insert_with(|| ArchivedTable {
                database: member.database,
                table: member.table,
                description: None,
                documents_bytes: 0,
                has_files: false,
            });
            match member.content {
                Content::Documents => {
                    table.documents_bytes = length;
                    with_documents.push(key);
                }
                Content::Files => table.has_files = true,
                Content::Description => {
                    table.description = Some(TableDescription::parse(path, &read_whole(path, source)?)?)
                }
            }
            Ok(true)
        })?;
        with_documents.sort_unstable();
        tables.retain(|key, _| with_documents.binary_search(key).is_ok());
        if tables.is_empty() && empty_databases.is_none() {
            return Err(ArchiveError::NoTables);
        }

        self.tables = tables.into_values().collect();
        self.plugins = plugins;
        self.has_access = has_access;
        self.empty_databases = empty_databases;
        Ok(())
    }

    /// Calls `visit` with the documents of each table, in the order of the archive. Documents that
    /// it does not read are skipped.
    pub fn each<E: From<ArchiveError>>(
        &self,
        visit: impl FnMut(&ArchivedTable, Documents<&mut dyn Read>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.each_member(Content::Documents, visit)
    }

    /// The same for the records and the parts of the files that their rows name.
    pub fn each_with_files<E: From<ArchiveError>>(
        &self,
        visit: impl FnMut(&ArchivedTable, Documents<&mut dyn Read>) -> Result<(), E>,
    ) -> Result<(), E> {
        if self.tables.iter().any(|table| table.has_files) {
            self.each_member(Content::Files, visit)
        } else {
            Ok(())
        }
    }

    fn each_member<E: From<ArchiveError>>(
        &self,
        content: Content,
        mut visit: impl FnMut(&ArchivedTable, Documents<&mut dyn Read>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.files(|path, _, source| {
            let Some(member) = Member::parse(path)? else { return Ok(true) };
            let order = |table: &ArchivedTable| {
                (&table.database, &table.table).cmp(&(&member.database, &member.table))
            };
            match self.tables.binary_search_by(order).map(|position| &self.tables[position]) {
                Ok(table) if member.content == content => {
                    let documents = Documents::new(path, source).with_document_bytes_max(DOCUMENT_BYTES_MAX);
                    visit(table, documents.with_microseconds()).map(|()| true)
                }
                _ => Ok(true),
            }
        })
    }

    /// The manifests of some plugins, which include their code.
    pub fn plugins(&self, is_wanted: impl Fn(&Object) -> bool) -> Result<Vec<Object>, ArchiveError> {
        let mut left = self.plugins;
        let mut wanted = Vec::new();
        self.files(|path, _, source| {
            if left > 0 && is_plugin(path) {
                wanted.extend(Some(read_object(path, source)?).filter(&is_wanted));
                left -= 1;
            }
            Ok::<_, ArchiveError>(left > 0)
        })?;
        Ok(wanted)
    }

    /// The users, grants and storages, if the dump has them.
    pub fn access(&self) -> Result<Option<Object>, ArchiveError> {
        let mut access = None;
        self.files(|path, _, source| {
            if path.rsplit('/').next() == Some(ACCESS) {
                access = Some(read_object(path, source)?);
            }
            Ok::<_, ArchiveError>(self.has_access && access.is_none())
        })?;
        Ok(access)
    }

    /// Calls `visit` with the path, the length and the content of each file, as long as it returns `true`. The first
    /// reading also verifies the checksum.
    fn files<E: From<ArchiveError>>(
        &self,
        mut visit: impl FnMut(&str, u64, &mut dyn Read) -> Result<bool, E>,
    ) -> Result<(), E> {
        let failed = |operation| ArchiveError::io(operation, self.name.clone());
        let mut source = BufReader::new((self.open)().map_err(failed("open"))?);
        let head = source.fill_buf().map_err(failed("read"))?;
        if let Some((_, format)) = OTHER_MAGICS.iter().find(|(magic, _)| head.starts_with(magic)) {
            let detail = format!(
                "this is a {format} file, not .tar.gz or .tar: extract it, and import the folder with `photondb import -d`"
            );
            return Err(ArchiveError::member(&self.name, detail).into());
        }
        let is_compressed = head.starts_with(&GZIP_MAGIC);
        let source: Box<dyn Read> =
            if is_compressed { Box::new(MultiGzDecoder::new(source)) } else { Box::new(source) };
        let mut archive = tar::Archive::new(source);
        let mut visit_all = || {
            for entry in archive.entries().map_err(failed("read"))? {
                let mut entry = entry.map_err(failed("read"))?;
                if entry.header().entry_type().is_file() {
                    let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
                    if !visit(&path, entry.size(), &mut entry)? {
                        break;
                    }
                }
            }
            Ok(())
        };
        let visited = visit_all();
        // The checksum follows the last member. Damage is also the better explanation of any other error.
        if is_compressed && self.tables.is_empty() {
            match io::copy(&mut archive.into_inner(), &mut io::sink()) {
                // As for `gzip`, other bytes may follow the compressed ones.
                Err(error) if error.to_string() != "invalid gzip header" => {
                    return Err(ArchiveError::member(
                        &self.name,
                        format!("is damaged or incomplete: {error}"),
                    )
                    .into());
                }
                _ => {}
            }
        }
        visited
    }
}

fn read_object(path: &str, source: &mut dyn Read) -> Result<Object, ArchiveError> {
    let limits = ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() };
    match json::parse(&read_whole(path, source)?, limits) {
        Ok(Datum::Object(object)) => Ok(object),
        _ => Err(ArchiveError::member(path, "is not a JSON object")),
    }
}

fn read_whole(path: &str, source: &mut dyn Read) -> Result<Vec<u8>, ArchiveError> {
    let mut text = Vec::new();
    let read = source.take(DESCRIPTION_BYTES_MAX + 1).read_to_end(&mut text);
    read.map_err(ArchiveError::io("read", path))?;
    if text.len() as u64 > DESCRIPTION_BYTES_MAX {
        return Err(ArchiveError::member(path, format!("is longer than {DESCRIPTION_BYTES_MAX} bytes")));
    }
    Ok(text)
}
