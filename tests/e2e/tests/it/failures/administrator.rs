//! An administrator who changes the shards, the indexes and the servers of a cluster while clients use it.

use std::sync::atomic::Ordering;

use photondb_base::Random;
use photondb_test_support::Failure;
use serde_json::{Value, json};

use super::Trial;
use super::clients::{PATIENCE, SERVERS, wait};
use super::mishaps::Mishap;
use super::writer::table;

const SHARDS_MAX: u64 = 8;

/// Something that the administrator does.
#[derive(Clone, Copy, Debug)]
pub enum Step {
    /// Splits or merges shards, and changes the number of replicas.
    Reconfigure,
    Rebalance,
    /// Places all shards on one server by updating `table_config`.
    Move,
    /// Builds an index, compares it with the table, and drops it.
    Index,
    Restart,
    /// Removes a server that has lost its disk, and joins a new one.
    Replace,
    /// Loses all servers but the leader, repairs it, and joins new ones.
    Repair,
    Suffer(Mishap),
}

pub const STEPS: [Step; 8] = [
    Step::Reconfigure,
    Step::Reconfigure,
    Step::Rebalance,
    Step::Move,
    Step::Index,
    Step::Restart,
    Step::Replace,
    Step::Repair,
];

impl Trial<'_> {
    /// Carries out a step, and waits until the cluster has settled and all writers have continued.
    pub fn administer(&mut self, step: Step) {
        let server = self.random.below(SERVERS as u64) as usize;
        let moves = matches!(step, Step::Reconfigure | Step::Move);
        if moves && !self.servers.is_partitioned {
            return;
        }
        self.servers.is_moving.store(moves, Ordering::SeqCst);
        match step {
            Step::Reconfigure => {
                let [shards, replicas] = [SHARDS_MAX, SERVERS as u64].map(|max| 1 + self.random.below(max));
                let done =
                    self.ask(server, json!([176, [table()], {"shards": shards, "replicas": replicas}]));
                let placed = done["config_changes"][0]["new_val"]["shards"].as_array().map(Vec::len);
                assert_eq!(placed, Some(shards as usize), "{done}");
            }
            Step::Rebalance => drop(self.ask(server, json!([179, [table()]]))),
            Step::Move => {
                let name = self.cluster.members[server].name;
                let shard = json!({"primary_replica": name, "replicas": [2, [name]]});
                let done = self.ask(server, json!([53, [[174, [table()]], {"shards": [2, [shard, shard]]}]]));
                assert_eq!(done["errors"], 0, "{done}");
            }
            Step::Index => self.compare_index(server),
            Step::Restart => {
                self.require_replicas(server);
                self.servers.set_port(server, 0);
                let running = self.cluster.members[server].server.take().expect("it runs");
                assert!(running.stop("TERM").expect("it stops").success());
                self.start(server);
            }
            Step::Replace => {
                self.require_replicas(server);
                self.lose(server);
                let (name, other) = (self.cluster.members[server].name, (server + 1) % SERVERS);
                // It counts as running for some seconds.
                let remove = || self.cluster.members[other].command(&["remove", name, "--dead", "--yes"]);
                wait("the removal", || remove().expect("it runs").status.success());
                self.join(server, other);
            }
            Step::Repair => {
                self.require_replicas(server);
                let survivor = self.cluster.leader().expect("a leader");
                self.repair(survivor, |trial| {
                    let repair = json!([176, [table()], {"emergency_repair": "unsafe_rollback"}]);
                    assert_eq!(trial.ask(survivor, repair)["repaired"], 1);
                });
            }
            Step::Suffer(mishap) => self.suffer(mishap, server),
        }
        self.settle(server);
    }

    /// Waits until all servers and replicas are ready, and all writers have continued.
    pub fn settle(&self, server: usize) {
        self.cluster.wait_until_ready(SERVERS).expect("all servers are ready");
        assert_eq!(self.ask(server, json!([177, [table()]]))["ready"], 1);
        self.wait_for_writes();
        self.check_feeds_continue();
    }

    /// Gives all partitions enough replicas for the loss of a server.
    pub fn require_replicas(&self, server: usize) {
        if !self.servers.is_partitioned {
            return;
        }
        let config = self.ask(server, json!([174, [table()]]));
        let shards = config["shards"].as_array().expect("shards");
        let has_few =
            |shard: &Value| shard["replicas"].as_array().is_some_and(|replicas| replicas.len() < SERVERS);
        if shards.iter().any(has_few) {
            self.ask(server, json!([176, [table()], {"shards": shards.len(), "replicas": SERVERS}]));
            self.ask(server, json!([177, [table()]]));
        }
    }

    fn wait_for_writes(&self) {
        self.writers.iter().for_each(|writer| writer.note_failure());
        self.writers.iter().for_each(|writer| writer.wait_until_resumed());
    }

    fn try_ask(&self, server: usize, term: &Value) -> Result<Value, Failure> {
        let running = self.cluster.members[server].server.as_ref().expect("it runs");
        let mut connection = running.connect().map_err(Failure::Support)?;
        connection.timeout = PATIENCE;
        connection.value(&term.to_string())
    }

    pub fn ask(&self, server: usize, term: Value) -> Value {
        self.try_ask(server, &term).unwrap_or_else(|error| panic!("{term}: {error}"))
    }

    fn compare_index(&self, server: usize) {
        self.ask(server, json!([75, [table(), "number"]]));
        self.ask(server, json!([140, [table(), "number"]]));
        self.wait_for_writes();
        // Documents with these numbers are no longer written.
        let next = self.writers.iter().map(|writer| writer.next.load(Ordering::SeqCst));
        let end = next.min().unwrap_or_default();
        let by_index = json!([43, [[182, [table(), 0, end], {"index": "number"}]]]);
        let all = self.ask(server, json!([31, [table(), "number"]]));
        let earlier = all.as_array().into_iter().flatten().filter(|number| number.as_u64() < Some(end));
        assert_eq!(self.ask(server, by_index), earlier.count());
        self.ask(server, json!([76, [table(), "number"]]));
    }

    pub fn kill(&mut self, server: usize) {
        self.servers.set_port(server, 0);
        self.cluster.members[server].server.take().expect("it runs").kill().expect("killed");
    }

    /// Kills a server and removes its data.
    pub fn lose(&mut self, server: usize) {
        self.kill(server);
        std::fs::remove_dir_all(&self.cluster.members[server].directory).expect("removed");
    }

    pub fn join(&mut self, server: usize, known: usize) {
        self.cluster.join(server, known).expect("it joins");
        self.note_port(server);
    }

    /// A feed cannot continue in a repaired group, and must end without waiting for a timeout.
    fn check_repair_ends_feeds(&self, survivor: usize) {
        wait("the end of the feeds", || self.servers.open_feeds.load(Ordering::SeqCst) == 0);
        let log = self.cluster.members[survivor].server.as_ref().expect("it runs").output();
        let since_repair = log.rsplit_once("without a quorum was repaired").map_or("", |(_, rest)| rest);
        assert!(!since_repair.contains("a partition does not answer"), "{log}");
    }

    /// The leader has all acknowledged writes, so none may be lost.
    pub fn repair(&mut self, survivor: usize, repair: impl FnOnce(&Self)) {
        let others = [1, 2].map(|distance| (survivor + distance) % SERVERS);
        self.servers.set_port(survivor, 0);
        others.into_iter().for_each(|other| self.lose(other));
        let is_lost = || {
            let status = self.try_ask(survivor, &json!([175, [table()]]));
            status.is_ok_and(|status| status["status"]["ready_for_writes"] == false)
        };
        wait("the loss of the majority", is_lost);
        repair(self);
        if self.servers.is_partitioned {
            self.check_repair_ends_feeds(survivor);
        }
        for (joined, other) in others.into_iter().enumerate() {
            self.join(other, survivor);
            self.cluster.wait_until_ready(joined + 2).expect("it is ready");
        }
        self.note_port(survivor);
    }
}
