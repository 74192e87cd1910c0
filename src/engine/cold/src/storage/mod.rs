//! The places that keep files.

mod backups;
mod bucket;
mod client;
mod credentials;
mod directory;
mod location;
mod retries;
mod sealed;

use std::ops::Range;
use std::path::Path;

use bytes::Bytes;
use photondb_table::cold::{ColdError, StorageDefinition, StorageKind, StoreLocation};

pub use self::backups::BackupBucket;
use self::bucket::Bucket;
pub use self::credentials::Credentials;
use self::credentials::Setting;
use self::directory::Directory;
pub use self::directory::directory_below;
use self::location::Location;
pub(crate) use self::sealed::Sealed;
use crate::error::FileError;

/// Files as bytes. All methods block.
pub(crate) trait Storage: Send + Sync {
    /// Writes a file durably. It appears completely or not at all.
    fn write(&self, path: &str, content: Bytes) -> Result<(), FileError>;

    /// Reads a file, which is damaged if it is larger than `bytes_max`.
    fn read(&self, path: &str, bytes_max: usize) -> Result<Bytes, FileError>;

    /// Reads exactly these parts of a file, which is damaged unless it has the size `bytes`.
    fn read_ranges(&self, path: &str, bytes: u64, ranges: &[Range<usize>]) -> Result<Vec<Bytes>, FileError>;

    /// Deletes a file if it exists.
    fn delete(&self, path: &str) -> Result<(), FileError>;
}

/// Validates a definition, without using the disk or the network.
pub(crate) fn open(
    definition: &StorageDefinition,
    root: Option<&Path>,
) -> Result<Box<dyn Storage>, ColdError> {
    let credentials = credentials_of(definition)?;
    Ok(match definition.kind {
        StorageKind::Filesystem => Box::new(Directory::new(directory_below(root, definition.base())?)),
        _ => Box::new(Bucket::new(definition.base(), credentials)?),
    })
}

/// Where the files of a definition are.
pub(crate) fn location(
    definition: &StorageDefinition,
    root: Option<&Path>,
) -> Result<StoreLocation, ColdError> {
    if definition.kind == StorageKind::Filesystem {
        return directory_below(root, definition.base()).map(StoreLocation::Directory);
    }
    let credentials = credentials_of(definition)?;
    let service = [Setting::Endpoint, Setting::AccountName].map(|setting| credentials.get(setting));
    Ok(StoreLocation::Service(format!("{} {} {service:?}", definition.kind.name(), definition.base())))
}

/// The checks from which stored definitions are exempt, because their files must stay readable.
pub(crate) fn check_new(definition: &StorageDefinition) -> Result<(), ColdError> {
    if definition.kind == StorageKind::Filesystem {
        return Ok(());
    }
    let credentials = credentials_of(definition)?;
    let location = Location::parse(definition.kind, definition.base())?;
    client::check_virtual_host(&location, &credentials)
}

fn credentials_of(definition: &StorageDefinition) -> Result<Credentials, ColdError> {
    let mut credentials = Credentials::new(definition.kind);
    if let Some(text) = &definition.credentials {
        credentials.add(text)?;
    }
    Ok(credentials)
}
