//! Gives the databases of this process the stores of the program.

use std::io::{self, Write};
use std::path::{Path, PathBuf, absolute};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use photondb_catalog::stored_storage;
use photondb_seal::private;
use photondb_storage::cold::{self, ColdSource};
use photondb_storage::{Engine, Snapshot, StorageError, TreeId};
use photondb_table::cold::{ColdError, ColdStores, Ledger, Storages};

use crate::database::Place;

/// The default storage root, in the data directory.
const DEFAULT_ROOT: &str = "storage";
/// The file in the data directory with the last storage root that was given, for commands that open it without a server.
pub(super) const ROOT_FILE: &str = "storage-root";

static INSTALLED: OnceLock<(Arc<dyn ColdStores>, Option<PathBuf>)> = OnceLock::new();

/// Gives a cold tier to the databases that this process opens from now on. Only the first call has an effect.
pub fn install(stores: Arc<dyn ColdStores>, storage_root: Option<PathBuf>) {
    INSTALLED.get_or_init(|| (stores, storage_root));
}

/// Lets an engine read the cold documents of its data directory. Fails if there are some, but no stores are installed.
pub fn attach(engine: &dyn Engine, directory: Option<&Path>) -> Result<(), StorageError> {
    let snapshot = engine.snapshot();
    let Err(missing) = Storages::of(snapshot.as_ref()) else { return Ok(()) };
    let Some((stores, given)) = INSTALLED.get() else {
        for ledger in Ledger::all(snapshot.as_ref())? {
            if ledger.totals(snapshot.as_ref())?.rows > 0 {
                return Err(missing);
            }
        }
        return Ok(());
    };
    let root = storage_root(given.as_deref(), directory)
        .map_err(|error| ColdError(format!("the storage root cannot be determined or stored: {error}")))?;
    Storages::attach(snapshot.as_ref(), Arc::clone(stores), root, stored_storage);
    Ok(())
}

/// The same for the engine of a database.
pub(crate) fn prepare(engine: &dyn Engine, place: &Place) -> Result<(), StorageError> {
    match place {
        Place::Directory(directory) => attach(engine, Some(directory)),
        Place::Memory => attach(engine, None),
    }
}

/// Keeps a temporary copy of a database from flushing, which would leave files behind. Call it before the database is opened.
pub fn withhold(engine: &dyn Engine) {
    cold::attach(engine.snapshot().as_ref(), Arc::new(NoFiles));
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
