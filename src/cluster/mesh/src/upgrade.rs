//! The calls that an administrator needs for a rolling upgrade.

use std::path::Path;
use std::time::{Duration, Instant};

use photondb_proto::cluster_capnp::peer;
use photondb_seal::KeyRing;

use crate::error::ClusterError;
use crate::files::MemberFiles;
use crate::next_copy::is_copying;
use crate::tool::{LEADER_TIMEOUT, RETRY_PAUSE, call_leader, report};

/// Lets a cluster use the formats of the version that all its servers run. Returns whether it has not done that before. Must
/// not be called within a runtime.
pub fn finish_upgrade(files: &MemberFiles) -> Result<bool, ClusterError> {
    call_leader(&files.credentials, &files.addresses(), LEADER_TIMEOUT, async |peer: peer::Client| {
        let response = peer.finish_upgrade_request().send().promise.await?;
        let answer = response.get()?;
        let leader = answer.get_leader()?.to_string().map_err(capnp::Error::from)?;
        Ok(if leader.is_empty() { Ok(answer.get_has_changed()) } else { Err(leader) })
    })
}

/// Waits until the server of a directory runs, has joined, and has the documents of its shards and all changes from before this
/// call. Must not be called within a runtime.
pub fn wait_until_caught_up(
    directory: &Path,
    keys: Option<&KeyRing>,
    timeout: Duration,
) -> Result<(), ClusterError> {
    let (begun, mut goal) = (Instant::now(), None);
    loop {
        match check_caught_up(directory, keys, &mut goal) {
            Err(_) if begun.elapsed() < timeout => std::thread::sleep(RETRY_PAUSE),
            outcome => return outcome,
        }
    }
}

/// `goal` is the end of the leader's log at the first call. It stays the same, because writes may never pause.
fn check_caught_up(
    directory: &Path,
    keys: Option<&KeyRing>,
    goal: &mut Option<(u64, u64)>,
) -> Result<(), ClusterError> {
    // A server can get another number or address when it starts.
    let files = MemberFiles::read(directory, keys)?.ok_or(ClusterError::Behind)?;
    let members = report(&files.credentials, &files.address)?.members;
    let leader = members.iter().find(|member| member.is_leader).ok_or(ClusterError::NoLeader)?;
    let of_leader = report(&files.credentials, &leader.member.address)?;
    if is_copying(directory) {
        // A copy can take long, and a restart and many changes follow it.
        *goal = None;
        return Err(ClusterError::Behind);
    }
    let goal = *goal.get_or_insert(of_leader.last);
    let own = of_leader.members.iter().find(|member| member.number == files.number);
    let has_joined = own.is_some_and(|own| own.is_connected && (own.votes || own.is_nonvoting));
    let stored = report(&files.credentials, &files.address)?;
    match has_joined && stored.last >= goal {
        true if !stored.is_backfilling => Ok(()),
        true if stored.lacks_shards => Err(ClusterError::LacksShards),
        _ => Err(ClusterError::Behind),
    }
}
