//! Drives the operator's function through random failures and changes, and judges each action by the state of the model.

use std::collections::HashSet;
use std::mem::discriminant;
use std::time::Duration;

use fastrand::Rng;
use photondb_operator::decision::{Action, Decision, decide};
use photondb_operator::observation::{ClaimState, Observation, Ordinal, Phase, Size, Wanted};
use photondb_protocol::maintenance::Quorum;

use crate::world::{Data, Set, Template, World};

const TROUBLED_TICKS: u32 = 400;
const CALM_TICKS_MAX: u32 = 2_000;

const QUORUM: &str = "a quorum was taken away";
const DATA: &str = "a volume that is needed was destroyed";
const NO_POD: &str = "a member has lost its pod";
const OVERLAP: &str = "a server was stopped during a retirement";
const PAUSED: &str = "a paused cluster was changed";
const STUCK: &str = "the cluster does not converge";

type Verdict = Result<(), &'static str>;
/// Falsifies an observation, which has the effect of a check that the operator lacks.
type Mistake = fn(&mut Observation);

fn require(condition: bool, complaint: &'static str) -> Verdict {
    if condition { Ok(()) } else { Err(complaint) }
}

struct Simulation {
    rng: Rng,
    world: World,
    mistake: Mistake,
    /// All that the operator's process remembers: since when it has seen the same count of members.
    members_since: Duration,
    actions: Vec<Action>,
}

impl Simulation {
    fn new(seed: u64, replicas: u32) -> Self {
        let wanted = Wanted { replicas, storage_bytes: 1, is_paused: false, replaces_lost_claims: true };
        let world = World { wanted, templates: vec![Template::Good], ..World::default() };
        Self {
            rng: Rng::with_seed(seed),
            world,
            mistake: |_| {},
            members_since: Duration::ZERO,
            actions: Vec::new(),
        }
    }

    fn running(replicas: u32) -> Self {
        let mut simulation = Self::new(1, replicas);
        simulation.converge().expect("it starts");
        simulation.actions.clear();
        simulation
    }

    fn decision(&self) -> Decision {
        let mut seen = self.world.observe(self.world.now - self.members_since);
        (self.mistake)(&mut seen);
        decide(&seen)
    }

    fn tick(&mut self) -> Verdict {
        self.world.tick(&mut self.rng);

        // The operator may be down, or much faster than everything else. It may be killed after any action.
        for _ in 0..self.rng.u32(..4) {
            let Decision::Act(action) = self.decision() else { break };
            self.carry_out(action)?;
            if self.rng.u32(..4) == 0 {
                self.members_since = self.world.now;
            }
        }

        let world = &self.world;
        let pods = world.set.as_ref().map_or(u32::MAX, |set| set.size.pods);
        require(world.members().range(pods..).all(|member| !world.data[0].copies.contains(member)), NO_POD)
    }

    fn carry_out(&mut self, action: Action) -> Verdict {
        let world = &mut self.world;
        require(!world.wanted.is_paused, PAUSED)?;
        self.actions.push(action.clone());

        match action {
            Action::ApplyStatefulSet(size) => {
                let revision = world.templates.len() - 1;
                if world.set.as_ref().is_none_or(|set| set.size.members != size.members) {
                    self.members_since = world.now;
                }
                if world.set.is_none() {
                    world.counts_read = [size.members; 2];
                }
                let observed_revision = world.set.as_ref().map_or(revision, |set| set.observed_revision);
                world.set = Some(Set { size, revision, observed_revision });
            }
            Action::DeleteBackupJob => world.is_backup_blocked = false,
            Action::RecordCluster(id) => world.cluster_id = Some(id),
            Action::EvictPod(server) | Action::DeletePod(server) => {
                judge_stop(world, server)?;
                world.set_phase(server, Phase::Terminating);
            }
            Action::EnlargeClaim(server) => {
                world.claims.get_mut(&server).expect("a claim").requested_bytes = world.wanted.storage_bytes;
            }
            Action::DeleteClaim(server) => {
                require(
                    world.wanted.replaces_lost_claims && world.claims[&server].state == ClaimState::Lost,
                    DATA,
                )?;
                judge_loss(world, server)?;
                world.destroy_volume(server);
            }
        }
        Ok(())
    }

    fn cause_trouble(&mut self) {
        let Self { rng, world, .. } = self;
        let server = rng.u32(..world.set.as_ref().map_or(1, |set| set.size.pods));
        let is_bound = world.claims.get(&server).is_some_and(|claim| claim.state == ClaimState::Bound);
        let is_up = is_bound && world.is_dependable(server);

        match rng.u32(..200) {
            0..=3 => world.wanted.replicas = [1, 3, 3, 5, 5, 7][rng.usize(..6)],
            4..=9 => world.templates.push(Template::Good),
            10..=11 => world
                .templates
                .push([Template::EarlierVersion, Template::Crashing, Template::Isolated][rng.usize(..3)]),
            12 => world.wanted.storage_bytes = rng.u64(1..100),
            13 => world.wanted.is_paused = true,
            14 => world.wanted.replaces_lost_claims = rng.bool(),
            15..=18 if is_up => world.set_phase(server, Phase::NotRunning),
            19..=20 => world.cut_off.extend([server]),
            21 => world.silent.extend([server]),
            22..=23 if is_up => {
                world.pods.remove(&server);
                world.held.insert(server);
            }
            24..=25 if is_up => self.lose_node(server),
            26 if is_up => world.claims.get_mut(&server).expect("a claim").state = ClaimState::Terminating,
            // The resource is deleted, and created again.
            27 if rng.u32(..3) == 0 => {
                world.set = None;
                world.cluster_id = None;
                world.pods.clear();
                self.end_trouble();
            }
            28..=29 => self.members_since = world.now,
            30..=38 => self.end_trouble(),
            39 => world.is_backup_blocked = true,
            _ => {}
        }
    }

    fn lose_node(&mut self, server: Ordinal) {
        self.world.pods.remove(&server);
        self.world.claims.get_mut(&server).expect("a claim").state = ClaimState::Lost;
    }

    fn end_trouble(&mut self) {
        let world = &mut self.world;
        world.wanted.is_paused = false;
        world.held.clear();
        world.cut_off.clear();
        world.silent.clear();
        for claim in world.claims.values_mut() {
            claim.state = ClaimState::Bound;
        }
    }

    fn has_converged(&self) -> bool {
        let world = &self.world;
        let count = world.wanted.replicas;
        let is_as_wanted = |server| {
            let pod = world.pods.get(&server);
            pod.is_some_and(|pod| pod.phase == Phase::Ready && pod.revision + 1 == world.templates.len())
                && world.claims[&server].capacity_bytes >= world.wanted.storage_bytes
        };
        (0..count).all(is_as_wanted)
            && world.set.as_ref().is_some_and(|set| set.size == Size { pods: count, members: count })
            && !world.is_backup_blocked
            && world.members() == (0..count).collect()
            && world.data.iter().all(|data| data.copies.is_superset(&data.servers))
            && self.decision() == Decision::Done
    }

    fn converge(&mut self) -> Verdict {
        for _ in 0..CALM_TICKS_MAX {
            self.tick()?;
            if self.has_converged() {
                return Ok(());
            }
        }
        Err(STUCK)
    }

    fn run(&mut self) -> Verdict {
        for _ in 0..TROUBLED_TICKS {
            self.cause_trouble();
            self.tick()?;
        }

        self.end_trouble();
        if self.world.templates.last() != Some(&Template::Good) {
            self.world.templates.push(Template::Good);
        }
        self.converge()
    }

    /// What the operator waits for, long after a change.
    fn lasting_obstacle(&mut self) -> String {
        assert_eq!(self.converge(), Err(STUCK));
        match self.decision() {
            Decision::Wait(obstacle) => obstacle,
            other => panic!("{other:?}"),
        }
    }
}

/// Data that is available must stay so, unless it has too few replicas for that even when all of them run.
fn judge_stop(world: &World, server: Ordinal) -> Verdict {
    if world.claims.get(&server).is_some_and(|claim| claim.state == ClaimState::Terminating) {
        judge_loss(world, server)?;
    }
    // Without a leader, nothing is available, but the election may need any server that has proven to work.
    // A leader that the operator cannot hear only counts from the moment that a pod is ready for clients.
    let has_clients = world.pods.values().any(|pod| pod.phase == Phase::Ready);
    if world.leader.is_none_or(|leader| world.silent.contains(&leader) && !has_clients) {
        let pod = &world.pods[&server];
        return require(!(pod.is_running && pod.has_served), QUORUM);
    }
    if !world.is_connected(server) || !world.members().contains(&server) {
        return Ok(());
    }
    require(world.retiring.is_none(), OVERLAP)?;

    let is_harmed = |data: &Data| {
        let is_complete =
            data.servers.iter().all(|other| data.copies.contains(other) && world.is_dependable(*other));
        let is_too_small = data.servers.len() <= if data.quorum == Quorum::Majority { 2 } else { 1 };
        data.is_available(|other| world.is_dependable(other))
            && !data.is_available(|other| other != server && world.is_dependable(other))
            && !(is_too_small && is_complete)
    };
    require(!world.data.iter().any(is_harmed), QUORUM)
}

fn judge_loss(world: &World, server: Ordinal) -> Verdict {
    require(world.data.iter().all(|data| data.is_available(|other| other != server)), DATA)
}

#[test]
fn no_action_harms_a_cluster_and_each_converges() {
    let first = photondb_sample::seed();
    let mut kinds = HashSet::new();
    for seed in (0..photondb_sample::size(100, 10_000, "seeds")).map(|offset| first.wrapping_add(offset)) {
        let mut simulation = Simulation::new(seed, 3);
        if let Err(complaint) = simulation.run() {
            panic!("seed {seed}: {complaint}\n{:?}\n{:?}", simulation.decision(), simulation.world);
        }
        kinds.extend(simulation.actions.iter().map(discriminant));
    }
    assert_eq!(kinds.len(), 7, "each kind of action occurs");
}

#[test]
fn planted_mistakes_are_found() {
    let mistakes: [(&str, &str, Mistake); 8] = [
        ("a stopping pod counts as ready", QUORUM, |seen| {
            for pod in seen.pods.values_mut().filter(|pod| pod.phase == Phase::Terminating) {
                pod.phase = Phase::Ready;
                pod.readiness_age = Duration::MAX;
                pod.is_outdated = false;
            }
        }),
        ("a pod that is not ready is never needed", QUORUM, |seen| {
            for pod in seen.pods.values_mut().filter(|pod| pod.phase == Phase::NotReady) {
                pod.phase = Phase::NotRunning;
            }
        }),
        ("only the root counts", DATA, |seen| {
            for sets in seen.pods.values_mut().filter_map(|pod| pod.report.as_mut()?.replica_sets.as_mut()) {
                sets.truncate(1);
            }
        }),
        ("a deleted claim is overlooked", DATA, |seen| {
            for claim in seen.claims.values_mut().filter(|claim| claim.state == ClaimState::Terminating) {
                claim.state = ClaimState::Bound;
            }
        }),
        ("the record of the members is not read", NO_POD, |seen| seen.record.members.clear()),
        ("servers learn of a new count at once", NO_POD, |seen| {
            if let Some(set) = &mut seen.set {
                set.members_age = Duration::MAX;
            }
        }),
        ("a retirement ends when the count is raised", OVERLAP, |seen| seen.record.retired.clear()),
        ("only ready pods are replaced", STUCK, |seen| {
            for pod in seen.pods.values_mut() {
                pod.is_outdated &= pod.phase == Phase::Ready;
            }
        }),
    ];

    for (name, complaint, mistake) in mistakes {
        let is_found =
            (0..1_000).any(|seed| Simulation { mistake, ..Simulation::new(seed, 3) }.run() == Err(complaint));
        assert!(is_found, "{name}");
    }
}

#[test]
fn the_leader_is_replaced_last() {
    let mut simulation = Simulation::running(3);
    simulation.world.leader = Some(1);
    simulation.world.templates.push(Template::Good);

    simulation.converge().expect("it converges");
    assert_eq!(simulation.actions[1..], [2, 0, 1].map(Action::EvictPod));
}

#[test]
fn a_wrong_image_stops_only_one_server() {
    let mut simulation = Simulation::running(7);
    simulation.world.templates.push(Template::Crashing);

    assert_eq!(simulation.lasting_obstacle(), "Replacing `db-5` waits, because `db-6` does not run.");
    assert_eq!(simulation.actions[1..], [Action::EvictPod(6)]);
}

#[test]
fn servers_that_stay_down_are_scaled_away_or_replaced_unless_they_have_the_only_copy() {
    let without_last_node = |holder| {
        let mut simulation = Simulation::running(5);
        for data in &mut simulation.world.data[1..] {
            data.servers = [holder].into();
            data.copies = [holder].into();
        }
        simulation.lose_node(4);
        simulation
    };

    let mut replaced = without_last_node(0);
    replaced.converge().expect("it converges");
    assert_eq!(replaced.actions, [Action::DeleteClaim(4), Action::DeletePod(4)]);

    let mut shrunk = without_last_node(0);
    shrunk.world.wanted.replicas = 3;
    shrunk.converge().expect("it converges");

    let mut needed = without_last_node(4);
    assert!(needed.lasting_obstacle().starts_with("The lost volume of `db-4` is kept"));
    needed.world.wanted.replicas = 3;
    assert!(needed.lasting_obstacle().contains("`db-4`"));
    assert!(needed.world.pods.contains_key(&4));
}

#[test]
fn a_cluster_without_room_for_its_pods_is_founded_with_fewer() {
    let mut simulation = Simulation::new(1, 5);
    simulation.world.held = (1..5).collect();
    assert!(simulation.lasting_obstacle().starts_with("The cluster is starting"));

    simulation.world.wanted.replicas = 1;
    simulation.converge().expect("it converges");
}

#[test]
fn nothing_is_replaced_without_its_secrets_or_on_the_word_of_another_cluster() {
    let mut simulation = Simulation::running(3);
    simulation.world.templates.push(Template::Good);
    simulation.mistake = |seen| seen.secret_problem = Some("It is missing.".to_owned());
    assert_eq!(simulation.lasting_obstacle(), "It is missing.");
    assert_eq!(simulation.actions, []);

    simulation.mistake = |seen| seen.cluster_id = Some("another id".to_owned());
    assert!(simulation.lasting_obstacle().contains("belongs to another cluster"));
    assert_eq!(simulation.actions[1..], []);
}
