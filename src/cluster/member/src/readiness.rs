//! When a member is ready: from the moment that it has caught up, until it cannot do its part any more.
//!
//! Only a fault of this server takes its readiness away, or the lack of a leader. Load, a new replica that it has to copy, or a
//! table that no server can read would otherwise take all servers out of a load balancer at once.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::GroupId;
use photondb_datum::Datum;
use photondb_groups::GroupHealth;
use photondb_mesh::{Heartbeat, Leader, Readiness};
use photondb_replica::Replica;
use photondb_server::{Peers, ProcessState};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

use crate::backend::MemberBackend;
use crate::peer_monitor::PeerMonitor;
use crate::standing::StandingMonitor;

/// Interval of the heartbeats, and of the checks of a server that is ready.
const CHECK_PERIOD: Duration = Duration::from_secs(3);
/// Interval at which a server checks its progress while it catches up.
const POLL: Duration = Duration::from_millis(20);
/// Interval at which it checks whether an obstacle has gone.
const RETRY_PERIOD: Duration = Duration::from_millis(250);
/// The peers have reported their shards within this time.
const REPORT_TIME: Duration = Duration::from_secs(3);
/// A server stays ready during a shorter outage, such as an election. Queries wait about as long.
const OUTAGE_MAX: Duration = Duration::from_secs(8);
/// A replica is stuck if it is behind, and applies nothing for so long.
const STALL_MAX: Duration = Duration::from_secs(30);
/// The report with the groups and shards that a server cannot reach.
const UNREACHABLE_REPORT: &str = "unreachable_data";

const NO_LEADER: &str = "no leader answers this server";
const STUCK: &str = "a replica of this server applies no changes";
const CUT_OFF: &str = "this server cannot reach data that the leader reaches";

/// Reports the readiness of a member to probes.
pub(crate) struct ReadinessMonitor {
    pub(crate) directory: PathBuf,
    pub(crate) backend: Arc<MemberBackend>,
    pub(crate) replica: Arc<Replica>,
    pub(crate) process: Arc<ProcessState>,
}

/// When a replica has last applied a change, or had none to apply.
struct Progress {
    applied: u64,
    at: Instant,
}

impl Progress {
    fn new() -> Self {
        Self { applied: 0, at: Instant::now() }
    }

    /// Notes the present state, and returns whether the replica is stuck.
    fn is_stuck(&mut self, applied: u64, goal: u64, now: Instant) -> bool {
        if applied >= goal || applied != self.applied {
            *self = Self { applied, at: now };
        }
        now - self.at > STALL_MAX
    }
}

impl ReadinessMonitor {
    /// Never returns. The server is no longer ready when this is dropped.
    pub(crate) async fn run(self) {
        // The process must not keep the peers, which refer to it.
        let peers = Arc::downgrade(&self.backend.peers);
        let report = move |_: &Datum| {
            let Some(peers) = peers.upgrade() else { return Vec::new() };
            vec![Datum::array(unreachable_data(&peers, &peers.partitions.readiness.survey()))]
        };
        self.process.reports.register(UNREACHABLE_REPORT, Arc::new(report));

        let standing = StandingMonitor {
            standing: Arc::clone(&self.backend.standing),
            mesh: Arc::clone(&self.backend.mesh),
        };
        tokio::join!(standing.run(), self.follow_readiness(&standing), self.send_heartbeats());
    }

    async fn follow_readiness(&self, monitor: &StandingMonitor) {
        let standing = &self.backend.standing;
        let started = Instant::now();
        loop {
            monitor.catch_up().await;
            // Later, the shards that it lacks are new ones, which it reads from their former replicas.
            let has_shards = || standing.has_been_ready() || self.has_shards(started);
            while !(self.has_joined() && has_shards() && self.has_groups().await) {
                sleep(POLL).await;
            }
            while let Some(obstacle) = self.remaining_obstacle().await {
                standing.note_obstacle(obstacle);
                sleep(RETRY_PERIOD).await;
            }

            let _readiness = self.announce().await;
            if standing.has_been_ready() {
                tracing::info!("this server is ready again");
            }
            standing.note_ready();

            let obstacle = self.until_obstacle().await;
            tracing::warn!(reason = obstacle, "this server is no longer ready");
            standing.note_obstacle(obstacle);
        }
    }

    /// Why a server that has caught up is not ready.
    async fn remaining_obstacle(&self) -> Option<&'static str> {
        if self.is_cut_off(self.survey().await).await {
            return Some(CUT_OFF);
        }
        self.backend.outside_obstacle()
    }

    /// Waits until this server cannot serve, and returns the reason.
    async fn until_obstacle(&self) -> &'static str {
        let mesh = &self.backend.mesh;
        let mut root = Progress::new();
        let mut groups = BTreeMap::new();
        let mut connected_at = Instant::now();
        loop {
            sleep(CHECK_PERIOD).await;
            if let Some(obstacle) = self.backend.outside_obstacle() {
                return obstacle;
            }

            let Ok(read_index) = timeout(OUTAGE_MAX, mesh.read_index()).await else { return NO_LEADER };
            let survey = self.survey().await;
            let applied = mesh.applied_index().unwrap_or_default();
            if root.is_stuck(applied, read_index, Instant::now())
                || self.has_stuck_group(&survey, &mut groups)
            {
                return STUCK;
            }

            if !self.is_cut_off(survey).await {
                connected_at = Instant::now();
            } else if connected_at.elapsed() > OUTAGE_MAX {
                return CUT_OFF;
            }
        }
    }

    fn has_stuck_group(&self, survey: &[GroupHealth], progress: &mut BTreeMap<GroupId, Progress>) -> bool {
        let mut earlier = std::mem::take(progress);
        for group in survey.iter().filter(|group| group.voters.contains(&self.backend.peers.own_id())) {
            let Some(goal) = group.last_index else { continue };
            let mut of_group = earlier.remove(&group.id).unwrap_or_else(Progress::new);
            if of_group.is_stuck(group.applied.unwrap_or_default(), goal, Instant::now()) {
                return true;
            }
            progress.insert(group.id, of_group);
        }
        false
    }

    /// Whether the leader reaches a group or a shard that this server does not, as when the link between two followers fails.
    async fn is_cut_off(&self, survey: Vec<GroupHealth>) -> bool {
        let peers = Arc::clone(&self.backend.peers);
        let Leader::Peer(leader) = self.backend.mesh.leader() else { return false };
        if peers.reached().len() + 1 >= self.replica.status().members.by_number.len() {
            return false;
        }

        let own = spawn_blocking(move || unreachable_data(&peers, &survey)).await.unwrap_or_default();
        if own.is_empty() {
            return false;
        }
        let answer = self.backend.peers.report_of(leader, UNREACHABLE_REPORT, Datum::Null).await;
        let Some(Datum::Array(of_leader)) = answer else { return false };
        own.iter().any(|data| of_leader.iter().all(|other| other != *data))
    }

    async fn survey(&self) -> Vec<GroupHealth> {
        let partitions = &self.backend.peers.partitions;
        if !partitions.groups.may_exist() {
            return Vec::new();
        }
        let groups = Arc::clone(&partitions.readiness);
        spawn_blocking(move || groups.survey()).await.unwrap_or_default()
    }

    fn has_joined(&self) -> bool {
        let status = self.replica.status();
        !status.has_forgotten && status.members.has_joined(status.own)
    }

    /// Whether this server has the documents of its shards, as far as running peers have them.
    fn has_shards(&self, started: Instant) -> bool {
        let sharding = &self.backend.peers.placement.sharding;
        let has_no_source = || sharding.backfills().is_ok_and(|backfills| backfills.is_empty());
        sharding.is_complete().unwrap_or_default() || (started.elapsed() > REPORT_TIME && has_no_source())
    }

    async fn has_groups(&self) -> bool {
        let groups = Arc::clone(&self.backend.peers.partitions.readiness);
        spawn_blocking(move || groups.check()).await.unwrap_or_default()
    }

    /// Reports readiness to probes, as soon as the disk allows that.
    async fn announce(&self) -> Readiness {
        let mut has_failed = false;
        loop {
            match Readiness::announce(&self.directory) {
                Ok(readiness) => return readiness,
                Err(_) if std::mem::replace(&mut has_failed, true) => {}
                Err(error) => {
                    tracing::warn!(%error, "this server cannot report that it is ready; trying again")
                }
            }
            sleep(RETRY_PERIOD).await;
        }
    }

    /// Each heartbeat needs the runtime, a thread that may block, and the disk.
    async fn send_heartbeats(&self) {
        let mut heartbeat: Option<Heartbeat> = None;
        loop {
            let directory = self.directory.clone();
            let obstacle = self.backend.standing.obstacle();

            // After an error, as on a full disk, probes expect no heartbeats. A restart would not help.
            let beat = move || {
                let mut heartbeat = heartbeat.or_else(|| Heartbeat::start(&directory).ok())?;
                heartbeat.beat(obstacle).ok()?;
                Some(heartbeat)
            };
            heartbeat = spawn_blocking(beat).await.unwrap_or_default();
            sleep(CHECK_PERIOD).await;
        }
    }
}

/// The groups whose leaders this server does not hear, and the shards of which it reaches no replica. Blocks.
fn unreachable_data(peers: &PeerMonitor, survey: &[GroupHealth]) -> Vec<Datum> {
    let leaderless = survey.iter().filter(|group| group.last_index.is_none());
    let mut names: Vec<String> = leaderless.map(|group| format!("group {}", group.id)).collect();

    let sharding = &peers.placement.sharding;
    let reached: Vec<u128> = peers.reached().iter().map(|server| server.0).collect();
    for map in sharding.maps() {
        let conditions = sharding.conditions(map.tree, &reached).unwrap_or_default();
        let lost = conditions.iter().enumerate().filter(|(_, condition)| condition.is_unavailable);
        names.extend(lost.map(|(shard, _)| format!("shard {shard} of {}", map.table)));
    }
    names.into_iter().map(Datum::string).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_is_only_stuck_if_it_is_behind_and_applies_nothing() {
        let mut progress = Progress::new();
        let mut now = Instant::now();
        let mut is_stuck_later = |applied, goal| {
            now += 2 * STALL_MAX;
            progress.is_stuck(applied, goal, now)
        };

        assert!(!is_stuck_later(5, 5));
        assert!(!is_stuck_later(5, 5), "it is idle");
        assert!(!is_stuck_later(6, 1000), "it is slow");
        assert!(is_stuck_later(6, 1000));
        assert!(!is_stuck_later(7, 1000));
    }
}
