//! A cluster for suites that know nothing of partitions: each table that they create is partitioned, and their server has no
//! replica of it.

mod relay;
mod rewrite;

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use self::relay::Relay;
use crate::{Connection, Failure, Server, ServerOptions, SupportError, while_doing};

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(180);
const POLL_PAUSE: Duration = Duration::from_millis(50);
/// The tag of the servers with replicas.
const TAG: &str = "data";

/// The name of the server to which clients connect.
const ENTRY: &str = "entry";

/// The options that each new table gets.
#[derive(Clone, Copy)]
struct Placement {
    partition: &'static str,
    shards: usize,
    replicas: usize,
}

/// Two servers with the replicas of all tables, and a third for the clients.
#[derive(Debug)]
pub struct PartitionedCluster {
    relay: Relay,
    servers: Vec<Server>,
}

impl PartitionedCluster {
    /// A table in `test` that keeps the groups alive while a suite drops its own tables. Founding groups takes seconds.
    pub const ANCHOR: &str = "partition_anchor";

    /// Starts the servers in a folder, with additional command line arguments. `partition` is `key` or `prefix`.
    pub fn start(folder: &Path, partition: &'static str, arguments: &[&str]) -> Result<Self, Failure> {
        let placement = Placement { partition, shards: 3, replicas: 2 };
        let start = |name: &str, more: &[&str]| {
            let arguments =
                [&["-n", name], more, arguments].concat().into_iter().map(str::to_owned).collect();
            Server::found_cluster(
                &folder.join(name),
                &ServerOptions { arguments, ..ServerOptions::default() },
            )
        };
        let (first, address) = start("first", &["--server-tag", TAG])?;
        let (second, _) = start("second", &["--server-tag", TAG, "--join", &address])?;
        let (entry, _) = start(ENTRY, &["--join", &address])?;
        let relay = Relay::start(entry.port(), placement).map_err(while_doing("start the relay"))?;
        let cluster = Self { relay, servers: vec![first, second, entry] };
        cluster.create_anchor(placement.shards)?;
        Ok(cluster)
    }

    /// The driver port. A `tableCreate` that is sent there gains the options for partitions.
    pub fn port(&self) -> u16 {
        self.relay.port()
    }

    /// The output of all servers so far.
    pub fn output(&self) -> String {
        self.servers.iter().map(Server::output).collect()
    }

    /// Drops [`Self::ANCHOR`], for suites that would notice it.
    pub fn drop_anchor(&self) -> Result<(), Failure> {
        self.connect()?.value(&format!(r#"[61,["{}"]]"#, Self::ANCHOR)).map(drop)
    }

    fn connect(&self) -> Result<Connection, SupportError> {
        Connection::open(self.port(), "admin", "", PATIENCE)
    }

    /// Also checks that tables are placed as promised.
    fn create_anchor(&self, shards: usize) -> Result<(), Failure> {
        let mut connection = self.connect()?;
        let end = Instant::now() + PATIENCE;
        // This is refused until the leader knows the tags and versions of all servers.
        while let Err(error) = connection.value(&format!(r#"[60,["{}"]]"#, Self::ANCHOR)) {
            if Instant::now() >= end {
                return Err(error);
            }
            thread::sleep(POLL_PAUSE);
        }
        let replicas = connection.value(r#"[31,[[15,[[14,["rethinkdb"]],"groups"]],"replicas"]]"#)?;
        let is_elsewhere = |replicas: &&Value| !replicas.to_string().contains(ENTRY);
        let groups = replicas.as_array().into_iter().flatten().filter(is_elsewhere);
        assert_eq!(groups.count(), shards, "the groups are on {replicas}");
        Ok(())
    }
}
