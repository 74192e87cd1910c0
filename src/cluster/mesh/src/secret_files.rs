//! The files of a member that contain private keys. They are sealed if its directory is encrypted.

use std::fs;
use std::io::{self, Write};
use std::path::Path;

use photondb_seal::{KeyRing, SealedWriter, is_sealed, needless_key, open_file};

use crate::error::ClusterError;
use crate::files::{AUTHORITY, IDENTITY, MemberFiles, write_bytes};

/// Fails unless the file fits the keys, or their absence.
pub(crate) fn read_secret(path: &Path, keys: Option<&KeyRing>) -> Result<String, ClusterError> {
    if keys.is_some() && !is_sealed(&fs::read(path).map_err(failed(path))?) {
        return Err(failed(path)(needless_key()));
    }
    read_any(path, keys)
}

fn read_any(path: &Path, keys: Option<&KeyRing>) -> Result<String, ClusterError> {
    open_file(path, keys).and_then(io::read_to_string).map_err(failed(path))
}

pub(crate) fn write_secret(path: &Path, text: &str, keys: Option<&KeyRing>) -> Result<(), ClusterError> {
    let stored = SealedWriter::new(Vec::new(), keys).and_then(|mut writer| {
        writeln!(writer, "{text}")?;
        writer.finish()
    });
    write_bytes(path, &stored.map_err(failed(path))?)
}

/// Seals the secrets of a directory with the first key of `target`, or with none, unless that is so already. They are plain, or
/// fit `keys`.
pub fn reseal_secrets(
    directory: &Path,
    keys: Option<&KeyRing>,
    target: Option<&KeyRing>,
) -> Result<(), ClusterError> {
    let paths = [IDENTITY, AUTHORITY].map(|name| MemberFiles::folder(directory).join(name));
    for path in paths.iter().filter(|path| path.exists()) {
        let stored = fs::read(path).map_err(failed(path))?;
        if !target.map_or(!is_sealed(&stored), |target| target.has_sealed(&stored)) {
            write_secret(path, read_any(path, keys)?.trim_end(), target)?;
        }
    }
    Ok(())
}

fn failed(path: &Path) -> impl Fn(io::Error) -> ClusterError {
    |source| ClusterError::File { path: path.to_owned(), source }
}
