//! `photondb cluster alive`, `ready` and `wait`: whether a server works, and has caught up with its cluster.

use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use photondb_mesh::{Heartbeat, LastHeartbeat, MemberFiles, Readiness, is_copying, wait_until_caught_up};

use super::{ClusterArguments, member, refused};
use crate::command_error::CommandError;

/// How long a server with data may take to found a cluster. Otherwise it is a single server, which never catches up.
const FOUNDING_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval at which a directory is checked until its server has joined.
const POLL: Duration = Duration::from_millis(100);
/// A server without a heartbeat for so long is not ready.
const READY_SILENCE_MAX: Duration = Duration::from_secs(12);
/// After this time, it should be restarted.
const ALIVE_SILENCE_MAX: Duration = Duration::from_secs(30);

/// Fails if the server of the data directory hangs. One that is starting may take any time.
pub(super) fn alive(arguments: &ClusterArguments) -> Result<(), CommandError> {
    recent_heartbeat(&arguments.directory, ALIVE_SILENCE_MAX)?;
    arguments.output.report("No server hangs in this directory", &[("hangs", false.into())])
}

fn recent_heartbeat(directory: &Path, silence_max: Duration) -> Result<Option<LastHeartbeat>, CommandError> {
    match Heartbeat::last(directory).map_err(refused)? {
        Some(last) if last.age > silence_max => Err(CommandError::Refused(format!(
            "this server hangs: its last heartbeat was {} seconds ago",
            last.age.as_secs()
        ))),
        last => Ok(last),
    }
}

/// Fails unless the server of the data directory is ready.
pub(super) fn ready(arguments: &ClusterArguments) -> Result<(), CommandError> {
    check_ready(arguments)?;
    arguments.output.report("ready", &[("ready", true.into())])
}

pub(super) fn check_ready(arguments: &ClusterArguments) -> Result<(), CommandError> {
    let directory = &arguments.directory;
    member(arguments)?;
    if is_copying(directory) || MemberFiles::needs_copy(directory) {
        return Err(CommandError::Refused(
            "this server has not finished copying the data of the leader".to_owned(),
        ));
    }

    let heartbeat = recent_heartbeat(directory, READY_SILENCE_MAX)?;
    if Readiness::is_announced(directory).map_err(refused)? {
        return Ok(());
    }
    Err(CommandError::Refused(match heartbeat {
        Some(last) if !last.obstacle.is_empty() => last.obstacle,
        _ => "this server does not run, or has not caught up with a leader".to_owned(),
    }))
}

/// Waits until the server of the data directory has caught up.
pub(super) fn wait(arguments: &ClusterArguments, timeout: Duration) -> Result<(), CommandError> {
    let (directory, begun) = (&arguments.directory, Instant::now());
    wait_until_joined(directory, timeout);
    member(arguments)?;
    wait_until_caught_up(directory, arguments.keys.get(), timeout.saturating_sub(begun.elapsed()))
        .map_err(refused)?;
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
