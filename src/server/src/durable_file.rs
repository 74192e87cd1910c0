//! Small files that survive a crash.

use std::fs::{self, File, Metadata};
use std::io::{self, Write};
use std::path::Path;

use photondb_seal::private;

/// Replaces a file completely or not at all.
pub(crate) fn write_durably(
    directory: &Path,
    name: &str,
    content: impl FnOnce(&Metadata) -> String,
) -> io::Result<()> {
    let draft = directory.join(format!("{name}.partial"));
    let mut file = private::create_file(&draft)?;
    file.write_all(content(&file.metadata()?).as_bytes())?;
    file.sync_all()?;
    fs::rename(draft, directory.join(name))?;
    File::open(directory)?.sync_all()
}
