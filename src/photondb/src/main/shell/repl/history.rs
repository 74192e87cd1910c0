//! The file with the history of inputs.

use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use reedline::{FileBackedHistory, History, HistoryItem, SearchDirection, SearchQuery};

use crate::command_error::CommandError;

/// Maximum number of inputs in the history.
const INPUTS_MAX: usize = 10_000;

/// The inputs that are kept for later sessions.
pub struct HistoryFile {
    path: PathBuf,
    inputs: FileBackedHistory,
}

impl HistoryFile {
    /// Reads the file, which is created if it does not exist.
    pub fn open(path: PathBuf) -> Result<Self, CommandError> {
        prepare(&path).map_err(|error| failed(&path, &error))?;
        let inputs = FileBackedHistory::with_file(INPUTS_MAX, path.clone());
        Ok(Self { inputs: inputs.map_err(|error| failed(&path, &error))?, path })
    }

    /// A history for the line editor, which adds every input to it, including those with secrets.
    pub fn copy_in_memory(&self) -> Result<Box<dyn History>, CommandError> {
        let copy = || -> reedline::Result<Box<dyn History>> {
            let mut copy = FileBackedHistory::new(INPUTS_MAX)?;
            for item in self.inputs.search(SearchQuery::everything(SearchDirection::Forward, None))? {
                copy.save(item)?;
            }
            Ok(Box::new(copy))
        };
        copy().map_err(|error| failed(&self.path, &error))
    }

    /// Writes an input to the file.
    pub fn append(&mut self, text: &str) -> Result<(), CommandError> {
        self.inputs.save(HistoryItem::from_command_line(text)).map_err(|error| failed(&self.path, &error))?;
        self.inputs.sync().map_err(|error| failed(&self.path, &error))
    }
}

fn failed(path: &Path, error: &dyn std::error::Error) -> CommandError {
    CommandError::file("keep history in", path)(io::Error::other(error.to_string()))
}

/// Returns the default path; `None` if the user has no home directory.
pub fn default_path() -> Option<PathBuf> {
    let variable = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let state = variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")))?;
    Some(state.join("photondb/history"))
}

/// Creates the file if it does not exist. Only the owner can read it, because queries may contain
/// private data.
fn prepare(path: &Path) -> io::Result<()> {
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder)?;
    }
    OpenOptions::new().append(true).create(true).mode(0o600).open(path).map(drop)
}
