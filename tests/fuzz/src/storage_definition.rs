//! The definitions of storages. The lines of the input are a path, credentials, and a name for templates. Storages are
//! only opened, which uses neither the disk nor the network.

use std::path::{Component, Path};

use photondb_cold::{Credentials, ParquetStores, directory_below};
use photondb_table::cold::{ColdStores, StorageDefinition, StorageKind};

const ROOT: &str = "/cold";
/// The key in the corpus.
const SECRET: &str = "hunter2";

pub(crate) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let mut lines = text.splitn(3, '\n');
    let [path, credentials, name] = std::array::from_fn(|_| lines.next().unwrap_or_default());
    let stores = ParquetStores::default();
    for kind in [StorageKind::Filesystem, StorageKind::S3, StorageKind::Azure, StorageKind::Gcs] {
        let storage = StorageDefinition {
            credentials: Some(credentials.into()),
            ..StorageDefinition::new("s", kind, path)
        };
        assert_eq!(StorageDefinition::parse(&storage.encode()).as_ref(), Ok(&storage));
        let refusal = stores.open(&storage, Some(Path::new(ROOT))).err();
        assert!(path.contains(SECRET) || !format!("{storage:?} {refusal:?}").contains(SECRET));
        let encoded = canonical(kind, credentials);
        assert_eq!(encoded.as_ref().and_then(|text| canonical(kind, text)), encoded);
    }
    check_directories(&StorageDefinition::new("s", StorageKind::Filesystem, path), name);
}

fn canonical(kind: StorageKind, text: &str) -> Option<String> {
    let mut credentials = Credentials::new(kind);
    credentials.add(text).ok()?;
    credentials.encode()
}

/// Files stay below the root, and users do not share a directory.
fn check_directories(storage: &StorageDefinition, name: &str) {
    let Ok(directory) = storage.directory(name, name, Some(name)) else { return };
    assert_ne!(storage.directory(name, name, Some(&format!("{name}/"))).as_ref(), Ok(&directory));
    if let Ok(base) = directory_below(Some(Path::new(ROOT)), storage.base()) {
        let path = base.join(directory);
        assert!(path.starts_with(ROOT) && path.components().all(|part| part != Component::ParentDir));
    }
}
