//! A model of Kubernetes and of a cluster in it. Each of its parts lags behind at random.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fastrand::Rng;
use photondb_operator::observation::{
    self as seen, Claim, ClaimState, Observation, Ordinal, Phase, Record, Report, Size, Wanted,
};
use photondb_protocol::maintenance::{Quorum, ReplicaSet};

const TICK: Duration = Duration::from_secs(4);
/// The index of the root among the data.
const ROOT: usize = 0;

/// How the servers of a pod template behave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Template {
    Good,
    /// They neither retire members nor report where the data is.
    EarlierVersion,
    Crashing,
    /// They run, but never take part in the cluster.
    Isolated,
}

#[derive(Clone, Debug)]
pub struct Pod {
    pub revision: usize,
    pub phase: Phase,
    /// A terminating server runs on for a while.
    pub is_running: bool,
    pub has_served: bool,
    since: Duration,
}

#[derive(Clone, Debug)]
pub struct Set {
    pub size: Size,
    pub revision: usize,
    /// The revision of which the controller makes pods.
    pub observed_revision: usize,
}

/// The root, a group or a shard.
#[derive(Clone, Debug)]
pub struct Data {
    pub quorum: Quorum,
    /// The number of servers that it should have.
    replicas: usize,
    pub servers: BTreeSet<Ordinal>,
    /// The volumes that have it.
    pub copies: BTreeSet<Ordinal>,
}

impl Data {
    pub fn is_available(&self, counts: impl Fn(Ordinal) -> bool) -> bool {
        let mut present = self.copies.iter().filter(|server| counts(**server));
        match self.quorum {
            Quorum::Majority => 2 * present.count() > self.servers.len(),
            Quorum::One => present.next().is_some(),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct World {
    pub now: Duration,
    pub wanted: Wanted,
    /// By revision. The resource has the last one.
    pub templates: Vec<Template>,
    pub cluster_id: Option<String>,
    pub is_backup_blocked: bool,
    pub set: Option<Set>,
    pub pods: BTreeMap<Ordinal, Pod>,
    pub claims: BTreeMap<Ordinal, Claim>,
    /// New pods with these ordinals get no node.
    pub held: BTreeSet<Ordinal>,
    /// These servers reach no others.
    pub cut_off: BTreeSet<Ordinal>,
    /// These do not reach the operator.
    pub silent: BTreeSet<Ordinal>,
    /// Empty until the cluster is founded.
    pub data: Vec<Data>,
    pub leader: Option<Ordinal>,
    pub retiring: Option<Ordinal>,
    /// The counts of members in the last ticks. Servers act on the oldest.
    pub counts_read: [u32; 2],
}

impl World {
    pub fn members(&self) -> BTreeSet<Ordinal> {
        self.data.first().map(|root| root.servers.clone()).unwrap_or_default()
    }

    fn template(&self, server: Ordinal) -> Template {
        self.templates[self.pods[&server].revision]
    }

    pub fn is_connected(&self, server: Ordinal) -> bool {
        self.pods.get(&server).is_some_and(|pod| pod.is_running)
            && self.template(server) != Template::Isolated
            && !self.cut_off.contains(&server)
    }

    /// Whether a server takes part, and will go on doing so.
    pub fn is_dependable(&self, server: Ordinal) -> bool {
        self.is_connected(server) && self.pods[&server].phase != Phase::Terminating
    }

    fn has_joined(&self, server: Ordinal) -> bool {
        self.data.first().is_some_and(|root| root.copies.contains(&server))
    }

    fn serves(&self, server: Ordinal) -> bool {
        self.leader.is_some() && self.has_joined(server) && self.is_connected(server)
    }

    pub fn set_phase(&mut self, server: Ordinal, phase: Phase) {
        let pod = self.pods.get_mut(&server).expect("a pod");
        if (phase == Phase::Ready) != (pod.phase == Phase::Ready) {
            pod.since = self.now;
        }
        if phase != Phase::Terminating {
            pod.is_running = matches!(phase, Phase::NotReady | Phase::Ready);
        }
        pod.has_served |= phase == Phase::Ready;
        pod.phase = phase;
    }

    pub fn destroy_volume(&mut self, server: Ordinal) {
        self.claims.remove(&server);
        for data in &mut self.data {
            data.copies.remove(&server);
        }
    }

    pub fn tick(&mut self, rng: &mut Rng) {
        self.now += TICK;
        if rng.bool() {
            self.run_controllers();
        }
        for server in self.pods.keys().copied().collect::<Vec<_>>() {
            if rng.bool() {
                self.run_kubelet(server);
            }
        }

        self.found();
        self.elect(rng);
        if let Some(leader) = self.leader {
            self.admit(rng);
            self.copy_data(rng);
            if self.template(leader) != Template::EarlierVersion && rng.bool() {
                self.retire(rng);
            }
            self.elect(rng);
        }

        if let Some(set) = &self.set {
            self.counts_read = [self.counts_read[1], set.size.members];
        }
    }

    fn run_controllers(&mut self) {
        let Some(set) = &mut self.set else { return };
        set.observed_revision = set.revision;
        for server in 0..set.size.pods {
            self.pods.entry(server).or_insert_with(|| {
                self.claims.entry(server).or_insert(Claim {
                    state: ClaimState::Bound,
                    requested_bytes: 1,
                    capacity_bytes: 1,
                });
                Pod {
                    revision: set.revision,
                    phase: Phase::Unscheduled,
                    is_running: false,
                    has_served: false,
                    since: self.now,
                }
            });
        }
        for (_, pod) in self.pods.range_mut(set.size.pods..) {
            pod.phase = Phase::Terminating;
        }
        for claim in self.claims.values_mut() {
            claim.capacity_bytes = claim.requested_bytes;
        }
    }

    fn run_kubelet(&mut self, server: Ordinal) {
        let claim = self.claims.get(&server).map(|claim| claim.state);
        match self.pods[&server].phase {
            Phase::Unscheduled if claim == Some(ClaimState::Bound) && !self.held.contains(&server) => {
                self.set_phase(server, Phase::NotRunning);
            }
            Phase::NotRunning if self.template(server) != Template::Crashing => {
                self.set_phase(server, Phase::NotReady)
            }
            Phase::NotReady if self.serves(server) => self.set_phase(server, Phase::Ready),
            Phase::Ready if !self.serves(server) => self.set_phase(server, Phase::NotReady),
            Phase::Terminating => {
                self.pods.remove(&server);
                if claim == Some(ClaimState::Terminating) {
                    self.destroy_volume(server);
                }
            }
            _ => {}
        }
    }

    fn found(&mut self) {
        let count = self.set.as_ref().map_or(0, |set| set.size.pods);
        let new = (0..count).filter(|server| self.is_connected(*server)).count() as u32;
        if self.data.is_empty() && self.is_connected(0) && 2 * new > count {
            let kinds = [(Quorum::Majority, 0), (Quorum::Majority, 3), (Quorum::One, 2), (Quorum::One, 1)];
            self.data = kinds
                .map(|(quorum, replicas)| Data { quorum, replicas, servers: [0].into(), copies: [0].into() })
                .into();
        }
    }

    fn elect(&mut self, rng: &mut Rng) {
        let Some(root) = self.data.first() else { return };
        let mut candidates: Vec<_> =
            root.copies.iter().copied().filter(|server| self.is_connected(*server)).collect();
        if !root.is_available(|server| self.is_connected(server)) {
            candidates.clear();
        }
        if !self.leader.is_some_and(|leader| candidates.contains(&leader)) {
            self.leader = rng.choice(candidates);
            self.retiring = None;
        }
    }

    fn admit(&mut self, rng: &mut Rng) {
        for server in 0..self.counts_read[0] {
            if self.is_dependable(server) && rng.bool() {
                self.data[ROOT].servers.insert(server);
                self.data[ROOT].copies.insert(server);
            }
        }
    }

    /// Gives groups and shards further replicas, and now and then moves a shard.
    fn copy_data(&mut self, rng: &mut Rng) {
        for index in 1..self.data.len() {
            let target = rng.u32(..7);
            let is_possible =
                self.serves(target) && self.data[index].is_available(|server| self.is_connected(server));
            // A copy takes longer than a server needs to stop.
            if !is_possible || !self.is_dependable(target) || self.retiring == Some(target) {
                continue;
            }

            let data = &mut self.data[index];
            if data.servers.contains(&target) || data.servers.len() < data.replicas {
                data.servers.insert(target);
                data.copies.insert(target);
            } else if data.quorum == Quorum::One && rng.u32(..20) == 0 {
                data.servers.pop_first();
                data.servers.insert(target);
            }
            if data.copies.is_superset(&data.servers) {
                data.copies.clone_from(&data.servers);
            }
        }
    }

    /// Like the real leader, this counts on every server that answers, and finishes what it has begun.
    fn retire(&mut self, rng: &mut Rng) {
        let Some(leaving) = self.retiring else {
            let members = self.members();
            let surplus = members.range(self.counts_read[0]..).rev();
            self.retiring = surplus.min_by_key(|server| self.serves(**server)).copied();
            return;
        };
        if rng.u32(..4) != 0 {
            return;
        }
        self.retiring = None;

        let Some(heir) = (0..7).find(|server| *server != leaving && self.serves(*server)) else { return };
        let mut changed = self.data.clone();
        for data in changed
            .iter_mut()
            .filter(|data| data.servers.contains(&leaving) || data.copies.contains(&leaving))
        {
            let has_source = data.is_available(|server| self.is_connected(server));
            for servers in [&mut data.servers, &mut data.copies] {
                servers.remove(&leaving);
                servers.insert(heir);
            }
            if !has_source || !data.is_available(|server| self.is_connected(server)) {
                return;
            }
        }
        self.data = changed;
    }

    pub fn observe(&self, members_age: Duration) -> Observation {
        let pod = |(&server, pod): (&Ordinal, &Pod)| {
            let seen = seen::Pod {
                phase: pod.phase,
                readiness_age: self.now - pod.since,
                has_served: pod.has_served,
                reason: None,
                is_outdated: self.set.as_ref().is_none_or(|set| set.observed_revision != pod.revision),
                report: self.report(server),
            };
            (server, seen)
        };
        Observation {
            name: "db".to_owned(),
            wanted: self.wanted.clone(),
            cluster_id: self.cluster_id.clone(),
            set: self.set.as_ref().map(|set| seen::StatefulSet {
                size: set.size,
                members_age,
                is_current: set.revision + 1 == self.templates.len(),
                is_observed: set.observed_revision == set.revision,
            }),
            pods: self.pods.iter().map(pod).collect(),
            claims: self.claims.clone(),
            record: Record {
                members: self.members(),
                retired: self.retiring.into_iter().collect(),
                obstacle: None,
            },
            is_backup_blocked: self.is_backup_blocked,
            secret_problem: None,
        }
    }

    fn report(&self, server: Ordinal) -> Option<Report> {
        if !self.pods[&server].is_running || !self.has_joined(server) || self.silent.contains(&server) {
            return None;
        }

        let name = |server: &Ordinal| format!("db-{server}");
        let describe = |data: &Data| ReplicaSet {
            name: "some data".to_owned(),
            quorum: data.quorum,
            servers: data.servers.iter().map(name).collect(),
            current: data.copies.iter().filter(|server| self.is_connected(**server)).map(name).collect(),
        };
        let lacks_data =
            self.data.iter().any(|data| data.servers.contains(&server) && !data.copies.contains(&server));
        let is_leader = self.leader == Some(server);
        let retires = is_leader && self.template(server) != Template::EarlierVersion;
        Some(Report {
            cluster_id: "the id".to_owned(),
            is_leader,
            is_healthy: self.serves(server) && !lacks_data,
            retires,
            members: self.members(),
            unreachable: self.members().into_iter().filter(|member| !self.is_connected(*member)).collect(),
            replica_sets: retires.then(|| self.data.iter().map(describe).collect()),
        })
    }
}
