//! Recognises the data directories of RethinkDB, whose files PhotonDB cannot read.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use photondb_storage::StorageError;

/// RethinkDB's file with databases and users, and how it begins.
const METADATA: &str = "metadata";
const MAGIC: &[u8; 10] = b"RethinkDB\0";

const ADVICE: &str = "it contains the data of RethinkDB, whose files PhotonDB cannot read. Keep RethinkDB running, start \
    PhotonDB with another directory, and copy the tables with `photondb migrate --from HOST:PORT`";

/// Fails for a directory of RethinkDB. Opening it would give an empty database without a password.
#[doc(hidden)]
pub fn refuse_rethinkdb_directory(directory: &Path) -> Result<(), StorageError> {
    // Earlier versions have put their files beside those of RethinkDB.
    if directory.join("data").is_file() {
        return Ok(());
    }

    let metadata = directory.join(METADATA);
    let begins_with_magic = || {
        let mut start = [0; MAGIC.len()];
        File::open(&metadata).and_then(|mut file| file.read_exact(&mut start)).is_ok() && start == *MAGIC
    };
    // The log may be elsewhere, and the metadata may be readable only for RethinkDB's user.
    if metadata.is_file() && (directory.join("log_file").exists() || begins_with_magic()) {
        let source = Arc::new(io::Error::other(ADVICE));
        return Err(StorageError::Io { file: directory.display().to_string(), operation: "use", source });
    }
    Ok(())
}
