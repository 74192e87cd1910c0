//! Servers that leave, and groups that have lost their quorum.

use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use photondb_base::GroupId;
use photondb_catalog::{PartitionStep, ServerId, Table};
use photondb_table::TableError;

use crate::Result;
use crate::calls::Target;
use crate::directory::{Directory, GroupConfig, failure};
use crate::gossip::GroupReport;
use crate::host::files::GroupFiles;
use crate::host::keeper::Keeper;
use crate::message::Request;
use crate::peers::Peers;

use super::Director;

/// A group counts as lost when it has had no leader for so long. Elections and first reports take less.
const OUTAGE_MIN: Duration = Duration::from_secs(6);
const POLL: Duration = Duration::from_millis(50);

const NO_REPLICA: &str = "One or more shards of this table have no available replicas. To continue without their documents, and those of other tables in the same groups, repeat the repair with `unsafe_rollback_or_erase`. They are lost for good then, even if their servers return.";

/// Whether a server can be removed from its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Departure {
    /// No group has it as a member.
    Possible,
    /// Its replicas are moving to other servers.
    Waiting,
    /// The text says why not, and what to do.
    Refused(String),
}

impl Director {
    fn is_lost(&self, peers: &Peers, group: GroupId) -> bool {
        peers.gossip.read().outage(group).min(self.begun.elapsed()) > OUTAGE_MIN
    }

    /// Lets a group continue with the newest replica that is connected, with one that has lost its log, or else without rows.
    fn repair(
        &self,
        peers: &Arc<Peers>,
        group: GroupId,
        config: &GroupConfig,
        may_erase: bool,
    ) -> Result<()> {
        let newest = peers.replicas(group).pop();
        let epoch = newest.as_ref().map_or(config.epoch, |(_, report)| report.epoch) + 1;
        let found = |server, may_be_empty| {
            peers
                .call::<()>(group, Target::Server(server), &Request::Found((epoch, may_be_empty)))
                .map(|()| server)
        };

        let server = if let Some((server, _)) = newest {
            found(server, may_erase)?
        } else {
            // A replica that does not run sends no report, but may still have its data.
            let candidates = connected_voters(peers, config);
            let founder = candidates.first().copied().unwrap_or(peers.own);
            let mut attempts = candidates.into_iter().chain([peers.own]).map(|server| found(server, false));

            // A server that has not answered may have founded the group, and no second one must do that.
            let is_refusal =
                |error: &TableError| !matches!(error, TableError::Conflict) && !error.is_outcome_unknown();
            match attempts.find(|attempt| !attempt.as_ref().is_err_and(is_refusal)) {
                Some(attempt) => attempt?,
                None if may_erase => found(founder, true)?,
                None => return Err(TableError::unavailable(NO_REPLICA)),
            }
        };
        self.root.catalog.partition_step(PartitionStep::SetEpoch(group, epoch)).map_err(failure)?;
        tracing::warn!(group = group.0, %server, "a partition without a quorum was repaired");
        let begun = Instant::now();
        while peers.leader(group).is_none() && begun.elapsed() < OUTAGE_MIN {
            sleep(POLL);
        }
        Ok(())
    }

    fn is_orphan(&self, peers: &Arc<Peers>, group: GroupId) -> bool {
        let members = peers.members();
        // A removal waits for the groups, so only a repair leaves a single server with an orphan.
        let is_repaired = members.len() == 1;
        let Some((server, report)) = peers.replicas(group).pop() else {
            let is_gathered = is_repaired
                && self.is_lost(peers, group)
                && GroupFiles::new(&self.host.folder, group).data().is_some();
            // A cluster of one looks the same if its replica has lost the log, and then a repair loses writes.
            return is_gathered && !Keeper::of(&self.host, group).is_damaged(&self.host);
        };
        let voters: Vec<_> = report
            .members
            .iter()
            .filter(|member| member.votes)
            .map(|member| ServerId(member.server))
            .collect();
        // Of two voters, both have every committed entry.
        let has_all = voters.len() == 2 && voters.contains(&server) && self.is_lost(peers, group);
        2 * voters.iter().filter(|voter| members.contains(voter)).count() <= voters.len()
            && (has_all || is_repaired)
    }

    /// Repairs the groups whose quorum has left the cluster, if that loses nothing, or if the operator has repaired the root.
    pub(super) fn repair_orphans(&self, peers: &Arc<Peers>) {
        for (group, config) in
            peers.directory().groups.iter().filter(|(group, _)| peers.leader(**group).is_none())
        {
            if self.is_orphan(peers, *group)
                && let Err(error) = self.repair(peers, *group, config, false)
            {
                tracing::warn!(group = group.0, %error, "a partition without a quorum cannot be repaired");
            }
        }
    }

    pub(crate) fn evacuate(&self, peers: &Peers, server: ServerId) -> Departure {
        let state = self.root.catalog.state();
        if let Some(table) =
            state.partitioned_tables().find(|table| state.lacks_tagged_successor(table, server))
        {
            return Departure::Refused(format!(
                "No other server with the tags of the table `{}.{}` can take its replica. Add one, or reconfigure the table first.",
                state.database_name(table),
                table.name
            ));
        }
        let directory = Directory::of(state);
        let mut departure = Departure::Possible;
        for (group, config) in &directory.groups {
            let leader = peers.leader(*group);
            let has_server = |(_, report): &(ServerId, Arc<GroupReport>)| {
                report.members.iter().any(|member| member.server == server.0)
            };
            let is_member =
                leader.as_ref().map_or_else(|| peers.replicas(*group).iter().any(has_server), has_server);
            if !is_member && !config.shard.replicas.contains(&server) {
                continue;
            }
            if leader.is_some() {
                departure = Departure::Waiting;
            } else if self.is_lost(peers, *group) {
                self.leaving.lock().remove(&server);
                let table = directory.table_name(*group).unwrap_or_default();
                return Departure::Refused(format!(
                    "A partition of the table `{table}` has no quorum. Start its servers, or continue without them with `reconfigure({{emergencyRepair: 'unsafe_rollback'}})`."
                ));
            } else {
                return Departure::Waiting;
            }
        }
        self.leaving.lock().insert(server, Instant::now());
        departure
    }

    pub(crate) fn repair_table(
        &self,
        peers: &Arc<Peers>,
        table: &Table,
        may_erase: bool,
        is_dry_run: bool,
    ) -> Result<bool> {
        let all = || table.partitioning.home.iter().flat_map(|home| home.groups());
        // A leader that has just failed still has its report.
        sleep(2 * crate::gossip::REPORT_PERIOD);
        while all().any(|group| {
            peers.gossip.read().outage(group) > 2 * crate::gossip::REPORT_PERIOD
                && !self.is_lost(peers, group)
        }) {
            TableError::check_cancelled()?;
            sleep(POLL);
        }
        let directory = peers.directory();
        let is_lost = |group: &GroupId| all().any(|own| own == *group) && self.is_lost(peers, *group);
        let mut lost: Vec<_> = directory.groups.iter().filter(|(group, _)| is_lost(group)).collect();

        let has_replica = |group: GroupId| !peers.replicas(group).is_empty();
        let is_gone = |(group, config): &(&GroupId, &GroupConfig)| {
            !has_replica(**group) && connected_voters(peers, config).is_empty()
        };
        if !may_erase && lost.iter().any(is_gone) {
            return Err(TableError::unavailable(NO_REPLICA));
        }

        // First those that may still be refused, so that no running replica is rolled back in vain.
        lost.sort_by_cached_key(|(group, _)| has_replica(**group));
        if !is_dry_run {
            for (group, config) in &lost {
                self.repair(peers, **group, config, may_erase)?;
            }
        }
        Ok(!lost.is_empty())
    }
}

fn connected_voters(peers: &Peers, config: &GroupConfig) -> Vec<ServerId> {
    let is_connected = |server: &ServerId| *server == peers.own || peers.gossip.read().is_connected(*server);
    config.shard.voting().filter(is_connected).collect()
}
