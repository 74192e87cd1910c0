//! Files that a server cannot use, and must not delete.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use super::create_directory;

/// The folder with files that may be the only copy of writes. Only people remove them.
pub const SET_ASIDE_FOLDER: &str = "set-aside";

/// Moves files or folders durably into a new folder `PARENT/set-aside/LABEL-NUMBER`. Does nothing if there are none.
pub fn set_aside(paths: &[PathBuf], parent: &Path, label: &str) -> io::Result<()> {
    if paths.is_empty() {
        return Ok(());
    }

    let numbered = |number: u64| parent.join(SET_ASIDE_FOLDER).join(format!("{label}-{number}"));
    let mut number = 1;
    while numbered(number).try_exists()? {
        number += 1;
    }
    let folder = numbered(number);
    create_directory(&folder)?;

    for path in paths {
        let (origin, name) = path.parent().zip(path.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
        fs::rename(path, folder.join(name))?;
        File::open(&folder)?.sync_all()?;
        File::open(origin)?.sync_all()?;
    }
    tracing::warn!(
        "files that may have the only copy of some writes were moved to {}. Delete that folder when you no longer need them",
        folder.display()
    );
    Ok(())
}
