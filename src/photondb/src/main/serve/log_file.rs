//! The file of `--log-file`.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::OnceLock;

static FILE: OnceLock<File> = OnceLock::new();

/// Opens or creates it. Messages may quote documents, so other users cannot read a new one.
pub fn open(path: &Path) -> io::Result<()> {
    let file = File::options().create(true).append(true).mode(0o640).open(path)?;
    FILE.get_or_init(|| file);
    Ok(())
}

pub fn is_open() -> bool {
    FILE.get().is_some()
}

/// Adds a line, if there is a file.
pub fn append(line: &str) {
    if let Some(mut file) = FILE.get() {
        // A full disk must not stop the server, and the table `logs` still gets the message.
        file.write_all(format!("{line}\n").as_bytes()).ok();
    }
}
