//! `photondb cluster may-stop`: waits until the cluster can do without a server.

use std::path::Path;
use std::time::{Duration, Instant};

use photondb_mesh::{ClusterError, MemberFiles, StopNotice, stop_obstacle};
use uuid::Uuid;

use super::wait::check_ready;
use super::{ClusterArguments, RETRY_PAUSE, member, refused};
use crate::command_error::CommandError;
use crate::serve::entry::pod_name;

pub(super) fn run(
    arguments: &ClusterArguments,
    stateful_set: Option<&str>,
    timeout: Duration,
) -> Result<(), CommandError> {
    let directory = &arguments.directory;
    let begun = Instant::now();
    let mut reported = String::new();

    // A release can be uninstalled while its pod waits.
    while stateful_set.is_none_or(|name| must_wait(directory, name)) {
        let Some(reason) = claim_stop(arguments)? else { break };
        if begun.elapsed() >= timeout {
            return Err(CommandError::Refused(format!("this server must not stop now: {reason}")));
        }
        if reason != reported {
            eprintln!("photondb: waiting: {reason}");
            reported = reason;
        }

        // Two servers that have hindered each other must not try again at the same moment.
        let jitter = Duration::from_millis(10) * Uuid::new_v4().as_bytes()[0].into();
        std::thread::sleep(RETRY_PAUSE + jitter);
    }
    arguments.output.report("This server may stop", &[("may_stop", true.into())])
}

/// Whether this pod has to wait for its peers. An uninstallation takes away the right to ask.
fn must_wait(directory: &Path, stateful_set: &str) -> bool {
    let pod = pod_name().unwrap_or_default();
    let revision = std::env::var("POD_REVISION").unwrap_or_default();
    MemberFiles::is_member(directory)
        && match photondb_discovery::observe(stateful_set) {
            Ok(seen) => seen.must_wait(&pod, &revision),
            Err(error) => !error.is_denied(),
        }
}

/// Gives notice that the server stops, or returns why it must not.
fn claim_stop(arguments: &ClusterArguments) -> Result<Option<String>, CommandError> {
    if let Some(reason) = obstacle(arguments)? {
        return Ok(Some(reason));
    }

    // The notice precedes a second check. So of two servers that ask at once, at least one sees that of the other.
    let notice = StopNotice::of(&arguments.directory);
    notice.give().map_err(refused)?;
    let reason = obstacle(arguments)?;
    if reason.is_some() {
        notice.withdraw().map_err(refused)?;
    }
    Ok(reason)
}

fn obstacle(arguments: &ClusterArguments) -> Result<Option<String>, CommandError> {
    Ok(match stop_obstacle(&member(arguments)?) {
        Ok(obstacle) => obstacle,
        // This is no election, which a server outlasts as ready. It serves no quorum, and a restart may be the cure.
        Err(ClusterError::NoLeader) if check_ready(arguments).is_err() => None,
        Err(error) => Some(error.to_string()),
    })
}
