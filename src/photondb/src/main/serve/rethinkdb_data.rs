//! Keeps a server that has replaced RethinkDB from starting without the data.

use std::path::Path;

use photondb::refuse_rethinkdb_directory;

use crate::command_error::CommandError;

/// The default directories of both programs.
pub const RETHINKDB_DIRECTORY: &str = "rethinkdb_data";
const OWN_DIRECTORY: &str = "photondb_data";

/// Fails if the server was meant to serve a directory of RethinkDB.
pub fn refuse(directory: &Path) -> Result<(), CommandError> {
    let check = |directory| {
        refuse_rethinkdb_directory(directory).map_err(|error| CommandError::Refused(error.to_string()))
    };
    check(directory)?;

    // A script without `--directory` relies on the other default.
    let is_new_default = directory == Path::new(OWN_DIRECTORY) && !directory.exists();
    if is_new_default && let Err(error) = check(Path::new(RETHINKDB_DIRECTORY)) {
        let remedy = format!("To start an empty server beside it, run `mkdir {OWN_DIRECTORY}` first");
        return Err(CommandError::Refused(format!("{}. {remedy}", error.to_string().trim_end_matches('.'))));
    }
    Ok(())
}
