//! `photondb cluster leave`: removing the server of a directory, which then stops.

use std::time::Instant;

use photondb_mesh::{ClusterError, MemberFiles, remove, status};

use super::{CHANGE_TIMEOUT, ClusterArguments, RETRY_PAUSE, refused};
use crate::command_error::CommandError;
use crate::confirm::Confirmation;
use crate::serve::entry::pod_name;

pub(super) fn run(
    arguments: &ClusterArguments,
    files: &MemberFiles,
    stateful_set: Option<&str>,
    confirmation: Confirmation,
) -> Result<(), CommandError> {
    let (directory, output) = (&arguments.directory, arguments.output);
    if let Some(stateful_set) = stateful_set {
        let pod = pod_name()
            .map_err(|error| CommandError::Refused(format!("the name of this pod is unknown: {error}")))?;
        let keeps = photondb_discovery::keeps(stateful_set, &pod);
        if keeps.map_err(|error| CommandError::Refused(error.to_string()))? {
            let sentence = format!("{pod} stays in the cluster");
            return output.report(&sentence, &[("left", false.into())]);
        }
    }
    let members = status(&files.credentials, &files.address).map_err(refused)?;
    let own = members.iter().find(|member| member.number == files.number);
    let Some(name) = own.map(|own| own.member.name.as_str()) else {
        return Err(CommandError::Refused("this server does not belong to its cluster any more".to_owned()));
    };
    if members.len() == 1 {
        return Err(CommandError::Refused(format!("`{name}` is the only server, which has the only data")));
    }
    confirmation.ask(&format!("remove the server `{name}` from the cluster"))?;
    // Before the removal, because the server then stops, and in a container this command ends with it.
    let _leaving = MemberFiles::begin_leaving(directory).map_err(refused)?;
    // Nobody could repeat the command for a pod, and the server whose absence prevents it may be restarting.
    if let Err(error) = remove_own(files, name, stateful_set.is_some()) {
        // Otherwise the removal may still take effect, and the server notices by itself that it stays.
        if stateful_set.is_none() && !error.is_temporary() {
            MemberFiles::cancel_leaving(directory).map_err(refused)?;
        }
        return Err(refused(error));
    }
    if MemberFiles::read(directory, arguments.keys.get())
        .is_ok_and(|now| now.is_some_and(|now| now.number == files.number))
    {
        MemberFiles::set_left(directory).map_err(refused)?;
    }
    output.report(&format!("The server {name} has left the cluster, and stops"), &[("left", true.into())])
}

fn remove_own(files: &MemberFiles, name: &str, retries_refusals: bool) -> Result<(), ClusterError> {
    let end = Instant::now() + CHANGE_TIMEOUT;
    while let Err(error) = remove(files, name) {
        // The answer may have been lost.
        if is_removed(files) {
            break;
        }
        if Instant::now() >= end || !(retries_refusals || error.is_temporary()) {
            return Err(error);
        }
        std::thread::sleep(RETRY_PAUSE);
    }
    Ok(())
}

/// Whether another server of the cluster reports that this one does not belong to it.
fn is_removed(files: &MemberFiles) -> bool {
    let others = MemberFiles { address: files.others.first().cloned().unwrap_or_default(), ..files.clone() };
    photondb_mesh::members(&others)
        .is_ok_and(|members| members.iter().all(|member| member.number != files.number))
}
