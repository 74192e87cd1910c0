//! A cluster of nodes without threads or real time.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use photondb_replica::{
    Applier, LogTrees, Node, NodeOptions, Replica, ReplicaError, Role, Status, TICK, Verdict,
};
use photondb_storage::{Batch, Engine, KeyRange, MemoryEngine};
use protobuf::Message as _;
use raft::eraftpb::{Message, MessageType};

use crate::cluster::{TREE, copy, member};

/// Enough ticks for several elections.
pub const LONG: u32 = 200;
pub const LOG_BYTES_MAX: usize = 20_000;
pub const VALUE_BYTES: usize = 1000;

/// The data and the log of a server.
pub struct Disks {
    pub data: Arc<dyn Engine>,
    pub log: Arc<dyn Engine>,
}

pub fn empty() -> Arc<dyn Engine> {
    Arc::new(MemoryEngine::new())
}

#[derive(Default)]
pub struct Cluster {
    pub disks: BTreeMap<u64, Disks>,
    pub running: BTreeMap<u64, (Node, Applier)>,
    /// A server that receives no entries.
    pub starved: Option<u64>,
    /// Whether heartbeats lack the fields that earlier versions do not send.
    pub has_earlier_leader: bool,
    /// The servers that were asked to copy the data.
    pub asked_to_copy: Vec<u64>,
    pub failures: Vec<(u64, ReplicaError)>,
    pub timeout_factor: f64,
    /// Whether nodes start with a pending verdict.
    pub is_in_doubt: bool,
    pub spare_log_bytes_max: Option<usize>,
    pub ticks: u32,
    pub written: u64,
}

impl Cluster {
    pub fn founded() -> Self {
        let (data, log) = (empty(), empty());
        Replica::found(data.as_ref(), log.as_ref(), LogTrees::ALONE, member(1)).expect("founded");
        let mut cluster = Self { disks: [(1, Disks { data, log })].into(), ..Self::default() };
        cluster.start(1);
        cluster.run(1);
        cluster
    }

    /// Three servers, of which the first leads.
    pub fn new() -> Self {
        let mut cluster = Self::founded();
        cluster.grow();
        cluster
    }

    pub fn grow(&mut self) {
        for number in [2, 3] {
            self.node(1).add(&member(number));
            self.run(1);
            self.disks.insert(number, Disks { data: self.snapshot(1).data, log: empty() });
            self.start(number);
            self.run(LONG);
        }
        self.write(1);
    }

    pub fn start(&mut self, number: u64) {
        let Disks { data, log } = &self.disks[&number];
        let options = NodeOptions {
            log_bytes_max: LOG_BYTES_MAX,
            spare_log_bytes_max: self.spare_log_bytes_max.unwrap_or(usize::MAX),
            timeout_factor: self.timeout_factor,
            verdict: if self.is_in_doubt { Verdict::Pending } else { Verdict::Intact },
            ..NodeOptions::new(number, number)
        };
        let node = Node::open(options, data.as_ref(), log.as_ref()).expect("a node");
        self.running.insert(number, (node, Applier::open(Arc::clone(data)).expect("an applier")));
    }

    pub fn stop(&mut self, number: u64) {
        self.running.remove(&number);
    }

    pub fn snapshot(&self, number: u64) -> Disks {
        let Disks { data, log } = &self.disks[&number];
        Disks { data: copy(data.as_ref()), log: copy(log.as_ref()) }
    }

    pub fn restore(&mut self, number: u64, disks: Disks) {
        self.disks.insert(number, disks);
        self.start(number);
    }

    /// Restarts a server with other data, and its own log.
    pub fn replace_data(&mut self, number: u64, data: Arc<dyn Engine>) {
        self.restore(number, Disks { data, ..self.snapshot(number) });
    }

    pub fn node(&mut self, number: u64) -> &mut Node {
        &mut self.running.get_mut(&number).expect("it runs").0
    }

    pub fn status(&self, number: u64) -> Status {
        self.running[&number].0.status()
    }

    pub fn leader(&self) -> Option<(u64, u64)> {
        self.running.iter().find_map(|(number, (node, _))| match node.role() {
            Role::Leader { term } => Some((*number, term)),
            _ => None,
        })
    }

    pub fn propose(&mut self, count: u64) {
        let (leader, term) = self.leader().expect("a leader");
        for _ in 0..count {
            self.written += 1;
            let mut batch = Batch::new();
            batch.put(TREE, self.written.to_be_bytes(), vec![7; VALUE_BYTES]);
            let batch = batch.seal().expect("sealed").to_vec();
            self.node(leader).propose(term, [0; 16], batch).expect("proposed");
        }
    }

    pub fn write(&mut self, count: u64) {
        self.propose(count);
        self.run(20);
    }

    pub fn documents(&self, number: u64) -> u64 {
        self.disks[&number].data.snapshot().count(TREE, &KeyRange::all()).expect("a count")
    }

    /// The approximate number of entries in a stored log.
    pub fn log_length(&self, number: u64) -> u64 {
        let log = self.disks[&number].log.snapshot();
        let trees = log.trees().expect("trees").into_iter();
        trees.map(|(tree, _)| log.count(tree, &KeyRange::all()).expect("a count")).sum()
    }

    pub fn run(&mut self, ticks: u32) {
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
    pub fn work(&mut self, number: u64) -> Vec<(u64, Bytes)> {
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

    pub fn deliver(&mut self, to: u64, message: &Bytes) {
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
    pub fn assert_complete(&mut self, number: u64, documents: u64) {
        self.run(LONG);
        assert!(self.failures.is_empty(), "{:?}", self.failures);
        assert_eq!((self.documents(number), self.status(number).has_forgotten), (documents, false));
    }

    #[track_caller]
    pub fn assert_diverged(&mut self, number: u64) {
        self.run(LONG);
        assert!(
            matches!(self.failures[..], [(at, ReplicaError::Diverged)] if at == number),
            "{:?}",
            self.failures
        );
    }
}
