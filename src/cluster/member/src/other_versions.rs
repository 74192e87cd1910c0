//! Documents that a removed server has in another version than its cluster lacks. The cluster's indexes do not fit these, so
//! they are written to files, which can be imported.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_datum::{json, packed};
use photondb_seal::{KeyRing, SealedWriter, private};

/// A file of NDJSON for each table.
pub(crate) struct OtherVersions {
    folder: PathBuf,
    keys: Option<KeyRing>,
    names: BTreeMap<TreeId, String>,
    files: BTreeMap<TreeId, BufWriter<SealedWriter<File>>>,
    count: u64,
    /// The first error.
    written: io::Result<()>,
}

impl OtherVersions {
    /// The folder in a data directory.
    pub(crate) fn folder(directory: &Path) -> PathBuf {
        directory.join("other-versions")
    }

    pub(crate) fn new(directory: &Path, keys: Option<&KeyRing>, names: BTreeMap<TreeId, String>) -> Self {
        Self {
            folder: Self::folder(directory),
            keys: keys.cloned(),
            names,
            files: BTreeMap::new(),
            count: 0,
            written: Ok(()),
        }
    }

    /// Adds a stored document. An error is left to [`OtherVersions::finish`], so that it keeps nothing from being handed back.
    pub(crate) fn add(&mut self, tree: TreeId, document: Bytes) {
        if self.written.is_ok() {
            self.written = self.write(tree, document);
        }
    }

    fn write(&mut self, tree: TreeId, document: Bytes) -> io::Result<()> {
        let Some(name) = self.names.get(&tree) else { return Ok(()) };
        let file = match self.files.entry(tree) {
            Entry::Occupied(open) => open.into_mut(),
            Entry::Vacant(missing) => {
                private::create_subdirectories(&self.folder)?;
                let file = private::create_file(&self.folder.join(format!("{name}.ndjson")))?;
                missing.insert(BufWriter::new(SealedWriter::new(file, self.keys.as_ref())?))
            }
        };
        let text = packed::decode(document).and_then(|document| json::to_string(&document));
        self.count += 1;
        writeln!(file, "{}", text.map_err(io::Error::other)?)
    }

    /// Returns the number of documents, when they are durable.
    pub(crate) fn finish(self) -> io::Result<u64> {
        self.written?;
        self.files.into_values().try_for_each(|file| file.into_inner()?.finish()?.sync_all())?;
        Ok(self.count)
    }
}
