//! Nodes that return far behind, or with less than they have acknowledged. These tests need no threads or real time.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use photondb_replica::{Applier, Node, NodeOptions, Replica, ReplicaError, Role, Status, TICK};
use photondb_storage::{Batch, Engine, KeyRange, MemoryEngine};
use protobuf::Message as _;
use raft::eraftpb::{Message, MessageType};

use crate::cluster::{TREE, copy, member};

/// Enough ticks for several elections.
const LONG: u32 = 200;
const LOG_BYTES_MAX: usize = 20_000;
const VALUE_BYTES: usize = 1000;

/// The data and the log of a server.
struct Disks {
    data: Arc<dyn Engine>,
    log: Arc<dyn Engine>,
}

fn empty() -> Arc<dyn Engine> {
    Arc::new(MemoryEngine::new())
}

#[derive(Default)]
struct Cluster {
    disks: BTreeMap<u64, Disks>,
    running: BTreeMap<u64, (Node, Applier)>,
    /// A server that receives no entries.
    starved: Option<u64>,
    /// Whether heartbeats lack the fields that earlier versions do not send.
    has_earlier_leader: bool,
    /// The servers that were asked to copy the data.
    asked_to_copy: Vec<u64>,
    failures: Vec<(u64, ReplicaError)>,
    ticks: u32,
    written: u64,
}

impl Cluster {
    fn founded() -> Self {
        let (data, log) = (empty(), empty());
        Replica::found(data.as_ref(), log.as_ref(), member(1)).expect("founded");
        let mut cluster = Self { disks: [(1, Disks { data, log })].into(), ..Self::default() };
        cluster.start(1);
        cluster.run(1);
        cluster
    }

    /// Three servers, of which the first leads.
    fn new() -> Self {
        let mut cluster = Self::founded();
        cluster.grow();
        cluster
    }

    fn grow(&mut self) {
        for number in [2, 3] {
            self.node(1).add(&member(number));
            self.run(1);
            self.disks.insert(number, Disks { data: self.snapshot(1).data, log: empty() });
            self.start(number);
            self.run(LONG);
        }
        self.write(1);
    }

    fn start(&mut self, number: u64) {
        let Disks { data, log } = &self.disks[&number];
        let options = NodeOptions { log_bytes_max: LOG_BYTES_MAX, ..NodeOptions::new(number, number) };
        let node = Node::open(options, data.as_ref(), log.as_ref()).expect("a node");
        self.running.insert(number, (node, Applier::open(Arc::clone(data)).expect("an applier")));
    }

    fn stop(&mut self, number: u64) {
        self.running.remove(&number);
    }

    fn snapshot(&self, number: u64) -> Disks {
        let Disks { data, log } = &self.disks[&number];
        Disks { data: copy(data.as_ref()), log: copy(log.as_ref()) }
    }

    fn restore(&mut self, number: u64, disks: Disks) {
        self.disks.insert(number, disks);
        self.start(number);
    }

    /// Restarts a server with other data, and its own log.
    fn replace_data(&mut self, number: u64, data: Arc<dyn Engine>) {
        self.restore(number, Disks { data, ..self.snapshot(number) });
    }

    fn node(&mut self, number: u64) -> &mut Node {
        &mut self.running.get_mut(&number).expect("it runs").0
    }

    fn status(&self, number: u64) -> Status {
        self.running[&number].0.status()
    }

    fn leader(&self) -> Option<(u64, u64)> {
        self.running.iter().find_map(|(number, (node, _))| match node.role() {
            Role::Leader { term } => Some((*number, term)),
            _ => None,
        })
    }

    fn propose(&mut self, count: u64) {
        let (leader, term) = self.leader().expect("a leader");
        for _ in 0..count {
            self.written += 1;
            let mut batch = Batch::new();
            batch.put(TREE, self.written.to_be_bytes(), vec![7; VALUE_BYTES]);
            let batch = batch.seal().expect("sealed").to_vec();
            self.node(leader).propose(term, [0; 16], batch).expect("proposed");
        }
    }

    fn write(&mut self, count: u64) {
        self.propose(count);
        self.run(20);
    }

    fn documents(&self, number: u64) -> u64 {
        self.disks[&number].data.snapshot().count(TREE, &KeyRange::all()).expect("a count")
    }

    /// The approximate number of entries in a stored log.
    fn log_length(&self, number: u64) -> u64 {
        let log = self.disks[&number].log.snapshot();
        let trees = log.trees().expect("trees").into_iter();
        trees.map(|(tree, _)| log.count(tree, &KeyRange::all()).expect("a count")).sum()
    }

    fn run(&mut self, ticks: u32) {
        for _ in 0..ticks {
            self.ticks += 1;
            self.running.values_mut().for_each(|(node, _)| node.tick(TICK * self.ticks));
            // A starved server and its leader could exchange messages forever.
            for _ in 0..10 {
                let numbers: Vec<u64> = self.running.keys().copied().collect();
                for (to, message) in
                    numbers.into_iter().flat_map(|number| self.work(number)).collect::<Vec<_>>()
                {
                    self.deliver(to, &message);
                }
            }
        }
    }

    /// Carries out what a node wants, and returns its messages.
    fn work(&mut self, number: u64) -> Vec<(u64, Bytes)> {
        let (node, applier) = self.running.get_mut(&number).expect("it runs");
        let mut ready = match node.ready() {
            Ok(ready) => ready,
            Err(error) => {
                self.failures.push((number, error));
                self.stop(number);
                return Vec::new();
            }
        };
        for save in ready.saves {
            save.write(self.disks[&number].log.as_ref()).expect("written");
            save.number.into_iter().for_each(|saved| node.saved(saved));
            ready.messages.extend(save.messages);
        }
        for entry in &ready.committed {
            let applied = applier.apply(entry).expect("applied");
            node.applied_durably(applied.id.index);
            node.applied(applied);
        }
        self.asked_to_copy.extend(ready.is_behind.then_some(number));
        ready.messages
    }

    fn deliver(&mut self, to: u64, message: &Bytes) {
        let mut message = Message::parse_from_carllerche_bytes(message).expect("a message");
        match message.msg_type {
            MessageType::MsgAppend if self.starved == Some(to) => return,
            MessageType::MsgHeartbeat if self.has_earlier_leader => {
                (message.index, message.log_term) = (0, 0)
            }
            _ => {}
        }
        if let Some((node, _)) = self.running.get_mut(&to) {
            node.receive(message.write_to_bytes().expect("encoded").into());
        }
    }

    #[track_caller]
    fn assert_complete(&mut self, number: u64, documents: u64) {
        self.run(LONG);
        assert!(self.failures.is_empty(), "{:?}", self.failures);
        assert_eq!((self.documents(number), self.status(number).has_forgotten), (documents, false));
    }

    #[track_caller]
    fn assert_diverged(&mut self, number: u64) {
        self.run(LONG);
        assert!(
            matches!(self.failures[..], [(at, ReplicaError::Diverged)] if at == number),
            "{:?}",
            self.failures
        );
    }
}

#[test]
fn restored_followers_catch_up() {
    for has_earlier_leader in [false, true] {
        let mut cluster = Cluster { has_earlier_leader, ..Cluster::new() };
        let (old, leader) = (cluster.snapshot(2), cluster.leader());
        cluster.write(5);
        cluster.restore(2, old);
        cluster.assert_complete(2, 6);
        assert_eq!(cluster.leader() == leader, !has_earlier_leader, "only earlier versions need an election");
    }
}

#[test]
fn replaced_entries_of_a_restored_leader_are_not_applied() {
    for has_earlier_leader in [false, true] {
        let mut cluster = Cluster { has_earlier_leader, ..Cluster::new() };
        // The leader stores entries that reach no follower.
        cluster.propose(9);
        cluster.work(1);
        cluster.stop(1);
        let old = cluster.snapshot(1);
        cluster.run(LONG);
        cluster.start(1);
        cluster.write(2);
        cluster.restore(1, old);
        cluster.run(LONG);
        assert!(cluster.documents(1) <= 3);
        // An earlier version only reveals the loss with a later entry.
        cluster.write(9);
        cluster.assert_complete(1, 12);
    }
}

#[test]
fn no_leader_is_elected_without_the_forgotten_writes() {
    // Whether the data is restored, and the log. `None` deletes the log.
    for (restores_data, restores_log) in
        [(true, Some(true)), (true, Some(false)), (false, Some(true)), (true, None)]
    {
        let mut cluster = Cluster::new();
        let old = cluster.snapshot(2);
        cluster.stop(3);
        cluster.write(30);
        let new = cluster.snapshot(2);
        let data = if restores_data { old.data } else { new.data };
        let log = restores_log.map_or_else(empty, |restores| if restores { old.log } else { new.log });
        if (restores_data, restores_log) == (true, Some(true)) {
            // Only a heartbeat reveals that.
            cluster.restore(2, Disks { data, log });
            cluster.starved = Some(2);
            cluster.run(20);
            cluster.starved = None;
        } else {
            cluster.restore(2, Disks { data, log });
        }
        cluster.stop(1);
        cluster.start(2);
        cluster.start(3);
        cluster.run(LONG);
        let status = cluster.status(2);
        assert_eq!((cluster.leader(), status.has_forgotten, status.role), (None, true, Role::Unknown));

        cluster.start(1);
        cluster.run(LONG);
        let data = cluster.snapshot(1).data;
        if cluster.asked_to_copy.contains(&2) {
            cluster.replace_data(2, data);
        }
        cluster.assert_complete(2, 31);
    }
}

#[test]
fn one_of_two_servers_can_lose_its_log() {
    let mut cluster = Cluster::new();
    cluster.stop(3);
    cluster.node(1).remove(3);
    cluster.write(1);
    cluster.start(1);
    cluster.restore(2, Disks { log: empty(), ..cluster.snapshot(2) });
    cluster.assert_complete(2, 2);
}

#[test]
fn a_server_with_writes_that_the_majority_has_lost_stops() {
    for later_writes in [0, 20, 60] {
        let mut cluster = Cluster::new();
        let old = [2, 3].map(|number| (number, cluster.snapshot(number)));
        cluster.write(70);
        cluster.stop(1);
        old.into_iter().for_each(|(number, disks)| cluster.restore(number, disks));
        cluster.run(LONG);
        cluster.write(later_writes);
        cluster.start(1);
        cluster.assert_diverged(1);
        assert_eq!(cluster.documents(1), 71);
    }
}

#[test]
fn a_first_server_from_before_the_others_stops() {
    let mut cluster = Cluster::founded();
    let old = cluster.snapshot(1);
    cluster.grow();
    cluster.restore(1, old);
    cluster.assert_diverged(1);
    assert_eq!(cluster.documents(2), 1);
}

#[test]
fn the_only_server_refuses_data_that_is_older_than_its_log() {
    let mut cluster = Cluster::founded();
    let data = cluster.snapshot(1).data;
    cluster.write(30);
    let opened = Node::open(NodeOptions::new(1, 1), data.as_ref(), cluster.disks[&1].log.as_ref());
    assert!(matches!(opened, Err(ReplicaError::DataOlderThanLog)));
}

#[test]
fn one_copy_is_enough_and_the_log_is_only_long_until_then() {
    let mut cluster = Cluster::new();
    cluster.write(100);
    let short = cluster.log_length(1);
    assert!(short < 30, "servers that have joined need no longer log: {short}");
    cluster.stop(3);
    cluster.write(100);
    cluster.start(3);
    cluster.run(20);
    assert!(cluster.asked_to_copy.contains(&3));
    let data = cluster.snapshot(1).data;
    cluster.node(1).copied(3, true);
    // The leader repeats its request meanwhile.
    cluster.write(100);
    cluster.run(LONG);
    assert!(cluster.log_length(1) > 100);

    cluster.replace_data(3, data);
    assert!(!cluster.status(3).has_forgotten);
    cluster.asked_to_copy.clear();
    cluster.run(20);
    assert_eq!(cluster.documents(3), 301);
    cluster.run(LONG);
    assert_eq!((cluster.log_length(1), &cluster.asked_to_copy[..]), (short, &[][..]));
}
