//! `photondb cluster ready` and `photondb cluster wait`: whether a server has caught up with its cluster.

use std::time::Duration;

use photondb_mesh::{is_copying, wait_until_caught_up};

use super::{ClusterArguments, member, refused};
use crate::command_error::CommandError;

/// Fails unless the server of the data directory is ready.
pub(super) fn ready(arguments: &ClusterArguments) -> Result<(), CommandError> {
    member(&arguments.directory)?;
    if is_copying(&arguments.directory) {
        return Err(CommandError::Refused("this server is copying the data of the leader".to_owned()));
    }
    arguments.output.report("ready", &[("ready", true.into())])
}

/// Waits until the server of the data directory has caught up.
pub(super) fn wait(arguments: &ClusterArguments, timeout: Duration) -> Result<(), CommandError> {
    let files = member(&arguments.directory)?;
    wait_until_caught_up(&arguments.directory, &files, timeout).map_err(refused)?;
    arguments.output.report("This server has caught up", &[("ready", true.into())])
}
