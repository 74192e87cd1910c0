//! `photondb cluster ready` and `photondb cluster wait`: whether a server has caught up with its cluster.

use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use photondb_mesh::{MemberFiles, Readiness, is_copying, wait_until_caught_up};

use super::{ClusterArguments, member, refused};
use crate::command_error::CommandError;

/// How long a server with data may take to found a cluster. Otherwise it is a single server, which never catches up.
const FOUNDING_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval at which a directory is checked until its server has joined.
const POLL: Duration = Duration::from_millis(100);

/// Fails unless the server of the data directory is ready.
pub(super) fn ready(arguments: &ClusterArguments) -> Result<(), CommandError> {
    let directory = &arguments.directory;
    member(directory)?;
    if is_copying(directory) || MemberFiles::needs_copy(directory) {
        return Err(CommandError::Refused(
            "this server has not finished copying the data of the leader".to_owned(),
        ));
    }
    if !Readiness::is_announced(directory).map_err(refused)? {
        let reason = "this server does not run, or has not caught up with a leader since its start";
        return Err(CommandError::Refused(reason.to_owned()));
    }
    arguments.output.report("ready", &[("ready", true.into())])
}

/// Waits until the server of the data directory has caught up.
pub(super) fn wait(arguments: &ClusterArguments, timeout: Duration) -> Result<(), CommandError> {
    let (directory, begun) = (&arguments.directory, Instant::now());
    wait_until_joined(directory, timeout);
    member(directory)?;
    wait_until_caught_up(directory, timeout.saturating_sub(begun.elapsed())).map_err(refused)?;
    arguments.output.report("This server has caught up", &[("ready", true.into())])
}

/// Waits until a directory belongs to a cluster, but not longer than there is hope for that.
fn wait_until_joined(directory: &Path, timeout: Duration) {
    let begun = Instant::now();
    let patience = || if directory.join("data").exists() { timeout.min(FOUNDING_TIMEOUT) } else { timeout };
    let is_waiting = || !MemberFiles::exist(directory) && begun.elapsed() < patience();
    if is_waiting() {
        eprintln!(
            "photondb: waiting for a server that joins a cluster with the directory {}",
            directory.display()
        );
    }
    while is_waiting() {
        sleep(POLL);
    }
}
