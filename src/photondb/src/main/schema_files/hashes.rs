//! The hidden file that lists the versions of files that a server has seen, so that `pull` overwrites no edit.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use photondb_schema::Files;

use crate::command_error::CommandError;

const FILE_NAME: &str = ".hashes";
/// The parameters of FNV-1a with 64 bits.
const HASH_START: u64 = 0xcbf2_9ce4_8422_2325;
const HASH_PRIME: u64 = 0x0100_0000_01b3;

/// A line for each file, as it was when it was last pulled or applied. Other lines mean nothing.
pub struct Hashes {
    path: PathBuf,
    lines: BTreeSet<String>,
}

impl Hashes {
    pub fn read(folder: &Path) -> Result<Self, CommandError> {
        let path = folder.join(FILE_NAME);
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            read => read.map_err(CommandError::file("read", &path))?,
        };
        Ok(Self { lines: String::from_utf8_lossy(&bytes).lines().map(str::to_owned).collect(), path })
    }

    /// Whether a file with this text was pulled or applied.
    pub fn knows(&self, relative: &str, text: &str) -> bool {
        self.lines.contains(&line(relative, text))
    }

    /// Notes that a server has the schema of some files. Of the `others`, the known ones stay known.
    pub fn write(&self, seen: &Files, others: &Files) -> Result<(), CommandError> {
        let others = others
            .iter()
            .filter(|(relative, text)| !seen.contains_key(*relative) && self.knows(relative, text));
        let lines: BTreeSet<String> =
            seen.iter().chain(others).map(|(relative, text)| line(relative, text)).collect();
        if lines == self.lines {
            return Ok(());
        }
        let text: String = lines.into_iter().map(|line| line + "\n").collect();
        fs::write(&self.path, text).map_err(CommandError::file("write", &self.path))
    }
}

/// Git may change the line ends of a file, which is no edit.
fn line(relative: &str, text: &str) -> String {
    let bytes = text.bytes().filter(|byte| *byte != b'\r');
    let hash = bytes.fold(HASH_START, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(HASH_PRIME));
    format!("{relative} {hash:016x}")
}
