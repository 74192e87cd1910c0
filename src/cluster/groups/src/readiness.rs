//! Whether this server does its part in all its groups, so that another server may be stopped.
//!
//! A group that cannot elect a leader is left out. Its other servers may only be started when this one is ready.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::GroupId;
use photondb_catalog::{ServerId, ShardConfig};

use crate::gossip::{GroupReport, MemberReport};
use crate::groups::Groups;

/// All running servers have reported their replicas within this time.
const REPORT_TIME: Duration = Duration::from_secs(4);
/// How long a group may take to open its replicas and to elect a leader, while most of its servers run.
const ELECTION_TIME: Duration = Duration::from_secs(20);
/// How long the root's leader may take to assign replicas. It usually needs one round, but a move can be stuck.
const PLACEMENT_TIME: Duration = Duration::from_secs(20);
/// Goals that were reached count for so long. Later checks ask for newer entries.
const GOALS_LIFETIME: Duration = Duration::from_secs(2);

/// Observes how the replicas of this server catch up.
pub struct GroupReadiness {
    groups: Arc<Groups>,
    progress: Mutex<Progress>,
}

/// A group as this server sees it.
pub struct GroupHealth {
    /// Its id.
    pub id: GroupId,
    /// The database and the name of one of its tables.
    pub table: String,
    /// The servers that vote.
    pub voters: Vec<ServerId>,
    /// Those that follow the leader closely.
    pub current: Vec<ServerId>,
    /// The end of the leader's log. `None` if this server hears of no leader.
    pub last_index: Option<u64>,
    /// The last entry that this server has applied. `None` if it runs no replica.
    pub applied: Option<u64>,
}

#[derive(Default)]
struct Progress {
    /// For each group, the end of its leader's log after this server had joined. It stays, because writes may never pause.
    goals: BTreeMap<GroupId, u64>,
    reached_at: Option<Instant>,
    /// Since when this server is due for replicas that no group names yet.
    unplaced_since: Option<Instant>,
}

impl GroupReadiness {
    /// Observes the groups of a server.
    pub fn new(groups: &Arc<Groups>) -> Self {
        Self { groups: Arc::clone(groups), progress: Mutex::default() }
    }

    /// Whether this server has joined and caught up in each group of which it should be a replica. May load the catalog.
    pub fn check(&self) -> bool {
        if !self.groups.may_exist() {
            return true;
        }
        let directory = self.groups.peers.load_directory();
        let Some(state) = &directory.state else { return false };
        let own = self.groups.peers.own;
        let now = Instant::now();
        let mut progress = self.progress.lock();

        // A server that replaces another one gets its replicas only after it has joined the root.
        if !state.is_due_for_partitions(own) {
            progress.unplaced_since = None;
        } else if now - *progress.unplaced_since.get_or_insert(now) < PLACEMENT_TIME {
            return false;
        }

        if progress.reached_at.take_if(|reached_at| now - *reached_at > GOALS_LIFETIME).is_some() {
            progress.goals.clear();
        }
        let mut is_ready = true;
        for (group, config) in &directory.groups {
            if config.shard.replicas.contains(&own) {
                is_ready &= self.check_group(*group, &config.shard, &mut progress.goals);
            }
        }

        if is_ready {
            progress.reached_at.get_or_insert(now);
        }
        is_ready
    }

    /// All groups of the cluster. May load the catalog.
    pub fn survey(&self) -> Vec<GroupHealth> {
        if !self.groups.may_exist() {
            return Vec::new();
        }
        let directory = self.groups.peers.load_directory();
        let Some(state) = &directory.state else { return Vec::new() };

        let mut survey = Vec::new();
        for (id, config) in &directory.groups {
            let Some((table, _)) = config.tables.first() else { continue };
            let mut health = GroupHealth {
                id: *id,
                table: format!("{}.{}", state.database_name(table), table.name),
                voters: config.shard.voting().collect(),
                current: Vec::new(),
                last_index: None,
                applied: self.groups.host.hosted(*id).map(|hosted| hosted.replica.status().applied),
            };

            // While replicas move, the voters differ from those in the settings.
            if let Some((_, leader)) = self.groups.peers.leader(*id) {
                let voters = leader.members.iter().filter(|member| member.votes);
                health.voters = voters.map(|member| ServerId(member.server)).collect();
                health.current =
                    health.voters.iter().copied().filter(|server| leader.is_ready(*server)).collect();
                health.last_index = Some(leader.last.1);
            }
            survey.push(health);
        }
        survey
    }

    fn check_group(&self, group: GroupId, shard: &ShardConfig, goals: &mut BTreeMap<GroupId, u64>) -> bool {
        let earlier_goal = goals.remove(&group);
        let Some((_, leader)) = self.groups.peers.leader(group) else {
            return self.lacks_quorum(group, shard);
        };
        let Some(hosted) = self.groups.host.hosted(group) else { return false };

        let status = hosted.replica.status();
        let has_joined = hosted.epoch == leader.epoch
            && !status.has_forgotten
            && leader.members.iter().any(|member| member.number == status.own && member.is_ready);
        if !has_joined || is_dropping_lost_voter(&leader, shard) {
            return false;
        }

        // The log of a new leader can be shorter.
        let (_, last_index) = leader.last;
        let goal = earlier_goal.map_or(last_index, |goal| goal.min(last_index));
        goals.insert(group, goal);
        status.applied >= goal
    }

    /// Whether waiting for the leader of a group is in vain.
    fn lacks_quorum(&self, group: GroupId, shard: &ShardConfig) -> bool {
        // An elected server leads as soon as enough others have copied its data.
        if self.groups.peers.replicas(group).iter().any(|(_, report)| report.is_elected) {
            return false;
        }

        let gossip = self.groups.peers.gossip.read();
        let running = shard.voting().filter(|server| gossip.is_connected(*server)).count();
        let patience = if 2 * running > shard.voting().count() { ELECTION_TIME } else { REPORT_TIME };
        gossip.outage(group) > patience
    }
}

/// Whether a leader is about to remove a replaced voter. Until then, that counts as a failed one, and no other may fail.
fn is_dropping_lost_voter(leader: &GroupReport, shard: &ShardConfig) -> bool {
    let is_lost = |member: &MemberReport| {
        member.votes && !member.is_ready && !shard.replicas.contains(&ServerId(member.server))
    };
    leader.members.iter().any(is_lost) && shard.voting().all(|server| leader.is_ready(server))
}
