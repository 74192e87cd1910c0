//! Deciding whether a server may continue alone, because the majority of its cluster is lost.
//!
//! The command line only requests a repair, with a file in the data directory. The server carries it out when it
//! starts, and restarts itself if it finds the file while it runs. A query repairs its server without a restart. It
//! writes the same file, so that the next start completes the repair after a crash.

use std::path::Path;
use std::thread;
use std::time::SystemTime;

use photondb_replica::{Repair, Replica};
use photondb_storage::encryption_keys;

use crate::error::ClusterError;
use crate::files::MemberFiles;
use crate::tool::{Report, member_report};

/// After a repair, the numbers of servers continue at the time in seconds multiplied by this. So they differ from all
/// numbers that the lost servers assign if they return, even if one of those is repaired, too.
const NUMBERS_PER_SECOND: u64 = 1 << 16;

/// A repair that has not been requested yet.
pub struct RepairPlan {
    /// The repair.
    pub repair: Repair,
    /// Whether the server answers at its old address.
    pub is_running: bool,
    /// The addresses of the other servers that run.
    survivors: Vec<String>,
}

impl RepairPlan {
    /// Asks the server of the directory to carry out the repair. Of two survivors that are asked at the same time, at least
    /// one sees the request of the other afterwards, and withdraws its own. Must not be called within a runtime.
    pub fn request(
        &self,
        directory: &Path,
        files: &MemberFiles,
        may_give_up_shards: bool,
    ) -> Result<(), ClusterError> {
        MemberFiles::request_repair(directory, &self.repair, may_give_up_shards)?;
        let is_waiting = |report: Report| !report.is_repair_requested && report.has_member(files.number);
        match self.survivors.iter().find(|address| !member_report(files, address).is_ok_and(is_waiting)) {
            Some(address) if !MemberFiles::is_repairing(directory) => {
                MemberFiles::forget_repair(directory)?;
                Err(refused(format!(
                    "the server at {address} is being repaired, too, or has just stopped. Repair only one server"
                )))
            }
            _ => Ok(()),
        }
    }
}

/// Whether a server with this number was repaired, or has joined a repaired cluster.
pub(crate) fn is_after_repair(number: u64) -> bool {
    number > NUMBERS_PER_SECOND
}

/// Checks that the cluster cannot continue by itself, and that no running server has newer data than the one of the
/// directory. `address` is a new one for it. Must not be called within a runtime.
pub fn plan_repair(
    directory: &Path,
    files: &MemberFiles,
    address: Option<&str>,
) -> Result<RepairPlan, ClusterError> {
    if MemberFiles::needs_copy(directory) {
        return Err(refused("this server has not finished copying the data. Repair another one"));
    }
    let seconds = SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_secs());
    let new_number = (seconds * NUMBERS_PER_SECOND).max(files.number + NUMBERS_PER_SECOND);
    let repair = Repair {
        old_number: files.number,
        new_number,
        address: address.unwrap_or(&files.address).to_owned(),
    };
    let (addresses, reports): (Vec<_>, Vec<_>) = ask_members(directory, files, &repair)?.into_iter().unzip();
    check(files.number, &reports)?;
    let is_own = |report: &Report| report.own == files.number;
    let is_running = reports.iter().any(is_own);
    let survivors = addresses.into_iter().zip(&reports).filter(|(_, report)| !is_own(report));
    Ok(RepairPlan { repair, is_running, survivors: survivors.map(|(address, _)| address).collect() })
}

/// The repair that a starting server has to carry out. Withdraws the request if the lost servers have returned since,
/// because they may have accepted writes. Must not be called within a runtime.
pub fn begin_repair(directory: &Path, files: &MemberFiles) -> Result<Option<Repair>, ClusterError> {
    let Some(repair) = MemberFiles::requested_repair(directory)? else { return Ok(None) };
    if !MemberFiles::is_repairing(directory) {
        let obstacle = match ask_members(directory, files, &repair) {
            Ok(answers) => {
                let reports: Vec<Report> = answers.into_iter().map(|(_, report)| report).collect();
                can_continue(files.number, &reports)
                    .then(|| "more than half of the servers are running again".to_owned())
            }
            Err(ClusterError::RepairRefused(reason)) => Some(reason),
            Err(error) => return Err(error),
        };
        if let Some(obstacle) = obstacle {
            tracing::warn!("the repair was cancelled, because {obstacle}");
            return MemberFiles::forget_repair(directory).map(|()| None);
        }
    }
    MemberFiles::set_repairing(directory)?;
    Ok(Some(repair))
}

/// Repairs the running server of a directory, after the checks of [`plan_repair`]. Must not be called within a runtime.
pub fn repair_running(directory: &Path, replica: &Replica) -> Result<(), ClusterError> {
    let keys = encryption_keys(replica.engine().snapshot().as_ref());
    let mut files = MemberFiles::read(directory, keys.as_ref())?
        .ok_or_else(|| refused("the files of this server are missing"))?;
    let plan = plan_repair(directory, &files, None)?;
    plan.request(directory, &files, true)?;
    let repair = plan.repair;
    MemberFiles::set_repairing(directory)?;
    replica.repair(repair.clone())?;
    files.finish_repair(directory, repair)
}

/// The addresses and reports of all running servers of the same cluster. Refuses the repair if this server has left, or
/// another one was repaired, and the cluster continues. A repair at a new address is meant to make a separate cluster.
fn ask_members(
    directory: &Path,
    files: &MemberFiles,
    repair: &Repair,
) -> Result<Vec<(String, Report)>, ClusterError> {
    // Without a usable certificate, all servers would seem to be lost.
    files.credentials.check()?;
    let addresses = files.addresses();
    let running: Vec<&String> = thread::scope(|scope| {
        let ask = |address| {
            scope.spawn(move || Some(address).filter(|at: &&String| member_report(files, at).is_ok()))
        };
        let asking: Vec<_> = addresses.iter().map(ask).collect();
        asking.into_iter().filter_map(|asked| asked.join().ok().flatten()).collect()
    });
    // Waiting for the lost servers has taken longer than an election, so these reports name no former leader.
    let answer = |address: &String| Some((address.clone(), member_report(files, address).ok()?));
    let (fellows, others): (Vec<_>, Vec<_>) =
        running.into_iter().filter_map(answer).partition(|(_, report)| report.has_member(files.number));
    let continues = |report: &Report| {
        let is_known =
            report.cluster.is_some() && (MemberFiles::has_left(directory) || is_after_repair(report.own));
        is_known && report.members.iter().any(|member| member.is_leader)
    };
    match others.iter().find(|(_, report)| continues(report) && repair.address == files.address) {
        Some((address, _)) => Err(refused(format!(
            "the cluster continues without this server, at {address}. To open this directory as a separate cluster, give the repair an unused --address"
        ))),
        None => Ok(fellows),
    }
}

/// Whether there is a leader, or the running servers and this one can elect one.
fn can_continue(own: u64, reports: &[Report]) -> bool {
    // A server only reports that it is behind itself if it has lost acknowledged changes. Then it may be unable to vote.
    let is_able = |report: &Report| report.members.iter().all(|m| m.number != report.own || m.behind == 0);
    let is_running =
        |number| reports.iter().find(|report| report.own == number).map_or(number == own, is_able);
    reports.iter().any(|Report { members, .. }| {
        let voters = || members.iter().filter(|member| member.votes);
        let has_majority = voters().filter(|voter| is_running(voter.number)).count() > voters().count() / 2;
        has_majority || members.iter().any(|member| member.is_leader)
    })
}

fn check(own: u64, reports: &[Report]) -> Result<(), ClusterError> {
    let Some(newest) = reports.iter().max_by_key(|report| (report.last, report.own == own)) else {
        return Ok(());
    };
    let is_running = |number| reports.iter().any(|report| report.own == number);
    if can_continue(own, reports) {
        return Err(refused(
            "with this one, more than half of the servers are available, so the cluster needs no repair. `photondb cluster remove NAME` removes a lost server",
        ));
    }
    let other = newest.members.iter().find(|member| member.number == newest.own && member.number != own);
    match other.map(|other| &other.member.name) {
        None => Ok(()),
        Some(name) if is_running(own) => {
            Err(refused(format!("the server `{name}` has newer data than this one. Run the repair there")))
        }
        Some(name) => Err(refused(format!(
            "the server `{name}` is running and may have newer data. Start this server, so that they can be compared"
        ))),
    }
}

fn refused(reason: impl Into<String>) -> ClusterError {
    ClusterError::RepairRefused(reason.into())
}

#[cfg(test)]
mod tests {
    use photondb_replica::Member;
    use uuid::Uuid;

    use super::*;
    use crate::MemberStatus;

    /// The report of one of five servers.
    fn report(own: u64, last: (u64, u64), leader: u64) -> Report {
        let member = |number| MemberStatus {
            number,
            member: Member { id: Uuid::nil(), name: format!("s{number}"), address: String::new() },
            is_leader: number == leader,
            votes: true,
            is_nonvoting: false,
            is_connected: false,
            behind: 0,
        };
        Report { own, last, members: (1..=5).map(member).collect(), ..Report::default() }
    }

    #[test]
    fn only_the_newest_server_of_a_minority_is_repaired() {
        let own = || report(1, (3, 10), 0);
        for reports in
            [vec![], vec![own()], vec![own(), report(2, (3, 10), 0)], vec![own(), report(2, (2, 99), 0)]]
        {
            check(1, &reports).expect("allowed");
        }
        for (reports, reason) in [
            (vec![own(), report(2, (3, 11), 0)], "`s2` has newer data"),
            (vec![own(), report(2, (4, 5), 0)], "`s2` has newer data"),
            (vec![report(2, (1, 1), 0)], "Start this server"),
            (vec![own(), report(2, (3, 9), 0), report(3, (3, 9), 0)], "needs no repair"),
            // Only this machine is cut off from the leader.
            (vec![own(), report(2, (3, 9), 4)], "needs no repair"),
        ] {
            let error = check(1, &reports).expect_err(reason).to_string();
            assert!(error.contains(reason), "{error}");
        }
    }
}
