//! `photondb cluster repair`: continuing with one server after the majority is lost.

use std::time::Instant;

use photondb_member::{given_up_shards, incomplete_tables_in};
use photondb_mesh::{MemberFiles, MemberStatus, RepairPlan, incomplete_tables, plan_repair, status};

use super::{CHANGE_TIMEOUT, ClusterArguments, RETRY_PAUSE, refused};
use crate::command_error::CommandError;
use crate::confirm::Confirmation;

pub(super) fn run(
    arguments: &ClusterArguments,
    files: &MemberFiles,
    address: Option<&String>,
    gives_up_shards: bool,
    confirmation: Confirmation,
) -> Result<(), CommandError> {
    let (directory, output) = (&arguments.directory, arguments.output);
    let is_requested =
        || MemberFiles::requested_repair(directory).map(|repair| repair.is_some()).map_err(refused);
    if is_requested()? {
        return Err(CommandError::Refused(
            "a repair was already requested. Start the server to finish it".to_owned(),
        ));
    }
    let shards = if gives_up_shards { " and shards" } else { "" };
    confirmation.ask(&format!(
        "remove all other servers from the cluster, and lose the writes{shards} that only they have"
    ))?;
    let plan = plan_repair(directory, files, address.map(String::as_str)).map_err(refused)?;
    if !gives_up_shards {
        check_shards(arguments, files, plan.is_running)?;
    }
    plan.request(directory, files, gives_up_shards).map_err(refused)?;
    let RepairPlan { repair, is_running, .. } = plan;
    if !is_running {
        let sentence =
            "Requested the repair. Start the server, which then continues as the only one of its cluster";
        return output.report(sentence, &[("repaired", false.into())]);
    }
    eprintln!("photondb: waiting for the server to restart. If it has stopped, its next start repairs it");
    let leads = |member: &MemberStatus| member.is_leader && member.number == repair.new_number;
    let end = Instant::now() + CHANGE_TIMEOUT;
    while !status(&files.credentials, &repair.address).is_ok_and(|members| members.iter().any(leads)) {
        // The server stores its new number before it removes the request.
        let is_cancelled = !is_requested()? && super::member(arguments)?.number != repair.new_number;
        if is_cancelled || Instant::now() >= end {
            let state = if is_cancelled { "cancelled the repair" } else { "not finished the repair yet" };
            return Err(CommandError::Refused(format!("the server has {state}; see its log")));
        }
        std::thread::sleep(RETRY_PAUSE);
    }
    let sentence = "Repaired the cluster. This server has the only copy of the data until others join";
    output.report(sentence, &[("repaired", true.into())])
}

/// Refuses a repair after which documents would be missing.
fn check_shards(
    arguments: &ClusterArguments,
    files: &MemberFiles,
    is_running: bool,
) -> Result<(), CommandError> {
    let tables = match is_running {
        true => incomplete_tables(files).map_err(refused)?,
        false => incomplete_tables_in(&arguments.directory, arguments.keys.get())
            .map_err(|error| CommandError::Refused(error.to_string()))?,
    };
    if tables.is_empty() {
        return Ok(());
    }
    let reason = given_up_shards(&tables, "--give-up-shards");
    let advice = if is_running {
        ""
    } else {
        ". This server has to run in order to copy the shards of other survivors"
    };
    Err(CommandError::Refused(format!("the cluster was not repaired: {reason}{advice}")))
}
