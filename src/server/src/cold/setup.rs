//! Gives a database the stores of its options.

use std::fmt;
use std::io::{self, Write};
use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;

use bytes::Bytes;
use photondb_catalog::stored_storage;
use photondb_seal::private;
use photondb_storage::cold::{self, ColdSource};
use photondb_storage::{Engine, Snapshot, StorageError, TreeId};
use photondb_table::cold::{ColdError, ColdStores, Ledger, Storages};

use crate::database::DatabaseOptions;

/// The default storage root, in the data directory.
const DEFAULT_ROOT: &str = "storage";
/// The file in the data directory with the last storage root that was given, for commands that open it without a server.
pub(super) const ROOT_FILE: &str = "storage-root";

/// Where a database keeps its cold documents.
#[derive(Clone)]
pub struct ColdOptions {
    /// Opens the storages.
    pub stores: Arc<dyn ColdStores>,
    /// The folder of local storages. By default it is the last one that was given, or `storage` in the data directory.
    pub storage_root: Option<PathBuf>,
}

impl fmt::Debug for ColdOptions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("ColdOptions")
            .field("storage_root", &self.storage_root)
            .finish_non_exhaustive()
    }
}

/// Lets an engine read its cold documents. Fails if there are some, but the options have no stores.
pub fn attach(engine: &dyn Engine, options: &DatabaseOptions) -> Result<(), StorageError> {
    let snapshot = engine.snapshot();
    if options.is_copy {
        // A flush would leave files behind.
        cold::attach(snapshot.as_ref(), Arc::new(NoFiles));
        return Ok(());
    }

    let Err(missing) = Storages::of(snapshot.as_ref()) else { return Ok(()) };
    let Some(given) = &options.cold else {
        for ledger in Ledger::all(snapshot.as_ref())? {
            if ledger.totals(snapshot.as_ref())?.rows > 0 {
                return Err(missing);
            }
        }
        return Ok(());
    };

    let root = storage_root(given.storage_root.as_deref(), options.place.directory())
        .map_err(|error| ColdError(format!("the storage root cannot be determined or stored: {error}")))?;
    Storages::attach(snapshot.as_ref(), Arc::clone(&given.stores), root, stored_storage);
    Ok(())
}

struct NoFiles;

impl ColdSource for NoFiles {
    fn read(&self, _: &dyn Snapshot, _: TreeId, _: u32, _: &[u32]) -> Result<Vec<Bytes>, StorageError> {
        Err(ColdError("a temporary copy has no cold files".into()).into())
    }

    fn reshape(
        &self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        _: std::ops::RangeInclusive<u32>,
        _: &mut dyn Iterator<Item = &mut Bytes>,
    ) -> Result<(), StorageError> {
        self.read(snapshot, tree, 0, &[]).map(drop)
    }
}

fn storage_root(given: Option<&Path>, directory: Option<&Path>) -> io::Result<Option<PathBuf>> {
    let given = given.map(absolute).transpose()?;
    let Some(directory) = directory else { return Ok(given) };
    let file = directory.join(ROOT_FILE);
    let stored = match std::fs::read_to_string(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        read => read?.lines().next().map(PathBuf::from),
    };
    if let Some(root) = given.as_ref().filter(|_| given != stored) {
        private::create_file(&file)?.write_all(format!("{}\n", root.display()).as_bytes())?;
    }
    given.or(stored).map_or_else(|| absolute(directory.join(DEFAULT_ROOT)), Ok).map(Some)
}
