//! Simulates a table with ranges of keys until its conversion, with the code of `photondb-sharding` that real servers run.
//!
//! Raft is replaced by a list of committed changes, which each server applies at its own pace. A server that is behind may
//! have to copy another one's data instead, as if the log had been shortened. From time to time, all servers evict documents as
//! the last release does. At the end, each server must get a whole copy.

mod administration;
mod feeds;
mod last_release;
mod network;
mod server;

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{ManualClock, Random, SeededRandom, TableId, TreeId};
use photondb_datum::{Datum, packed};
use photondb_storage::stub::{Fetcher, is_stub};
use photondb_storage::{Batch, Cut, Snapshot, StorageError};
use photondb_table::{Shard, ShardMap};

use feeds::Changed;
use network::Wires;
pub(crate) use server::NoFunctions;
use server::{INDEX, Server, index_of};

const TABLE: TableId = TableId(1);
const DOCUMENTS: TreeId = TreeId(20);
const KEYS: u64 = 40;
/// Duration of a round, in which each server can send a report.
const ROUND_US: u64 = 500_000;
const ROUNDS: u32 = 150;
/// Number of rounds without writes and failures after which all documents must be in their places.
const SETTLING_ROUNDS: u32 = 20;

type Outcome = Result<(), Box<dyn Error>>;

/// What has happened in a run without an error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShardSummary {
    /// Number of documents that were fetched from other servers.
    pub fetched: u64,
    /// Those among them that had been changed since the reader's snapshot.
    pub fetched_outdated: u64,
    /// Number of changes that feeds have received.
    pub changes: u64,
    /// Number of feeds that have ended with an error, because an old document could not be fetched.
    pub failed_feeds: u64,
    /// Number of servers that were removed.
    pub removals: u64,
    /// Number of times that a server has replaced its data by a copy.
    pub copies: u64,
    /// Number of times that a server has continued alone.
    pub repairs: u64,
    /// Number of repairs that were refused, because a server with documents was cut off during them.
    pub failed_repairs: u64,
}

struct World {
    random: SeededRandom,
    clock: Arc<ManualClock>,
    wires: Arc<Wires>,
    servers: BTreeMap<u128, Server>,
    last_id: u128,
    /// The committed changes. The first one has the index 1.
    log: Vec<Batch>,
    /// For each key, its values by the index at which they were written.
    versions: BTreeMap<Bytes, BTreeMap<u64, Option<Bytes>>>,
    /// The changes of documents by their indexes.
    changes: BTreeMap<u64, Changed>,
    map: ShardMap,
    /// The shards before the last reconfiguration.
    earlier_shards: Vec<Shard>,
    /// The server that is being removed.
    leaving: Option<u128>,
    /// Whether servers and the network fail. Otherwise, every read must succeed.
    has_failures: bool,
    summary: ShardSummary,
}

/// Simulates a sharded table under writers, readers, feeds and an administrator. With even seeds, servers and the network fail,
/// too. Returns the first error.
pub fn run_shards(seed: u64) -> Result<ShardSummary, String> {
    let shards = vec![Shard { start: Bytes::new(), replicas: Vec::new() }];
    let mut world = World {
        random: SeededRandom::new(seed),
        clock: Arc::default(),
        wires: Arc::default(),
        servers: BTreeMap::new(),
        last_id: 0,
        log: Vec::new(),
        versions: BTreeMap::new(),
        changes: BTreeMap::new(),
        earlier_shards: shards.clone(),
        map: ShardMap { table: TABLE, tree: DOCUMENTS, shards },
        leaving: None,
        has_failures: seed.is_multiple_of(2),
        summary: ShardSummary::default(),
    };
    match world.run() {
        Ok(()) => Ok(world.summary),
        Err(error) => Err(format!("seed {seed}: {error}\nreplay with PHOTONDB_SIMULATION_SEED={seed}")),
    }
}

fn key(number: u64) -> Bytes {
    format!("{number:03}").into()
}

/// A document that is too short to be evicted.
fn short_document() -> Bytes {
    packed::encode(&Datum::object([("short", Datum::Bool(true))]))
}

fn long_document(key: &[u8], version: u64) -> Bytes {
    let text = format!("{} {version:0100}", key.escape_ascii());
    packed::encode(&Datum::object([("text", Datum::string(text))]))
}

impl World {
    fn run(&mut self) -> Outcome {
        (0..3).try_for_each(|_| self.add_server())?;
        for _ in 0..ROUNDS {
            if self.is_likely(15) {
                self.evict()?;
            }
            self.administer()?;
            if self.has_failures {
                self.fail()?;
            }
            for _ in 0..self.random.below(3) {
                (0..self.random.below(6)).for_each(|_| self.write());
                self.work(false)?;
            }
            self.report()?;
            self.read()?;
            self.check_feeds()?;
        }
        self.wires.cut_off.lock().clear();
        // Servers that were cut off catch up.
        self.work(true)?;
        self.check_feeds()?;
        (self.has_failures, self.leaving) = (false, None);
        self.map.shards = vec![Shard { start: Bytes::new(), replicas: Vec::new() }];
        self.commit_map();
        for _ in 0..SETTLING_ROUNDS {
            self.work(true)?;
            self.report()?;
        }
        self.check()
    }

    /// Does nothing unless all replicas have reported that they have the newest documents.
    fn evict(&mut self) -> Outcome {
        if !self.wires.cut_off.lock().is_empty() || self.leaving.is_some() {
            return Ok(());
        }
        self.work(true)?;
        self.report()?;
        self.check_feeds()?;

        if self.servers.values().all(|server| server.sharding.is_complete().unwrap_or_default()) {
            for server in self.servers.values() {
                last_release::evict(server.stored.as_ref(), &self.map, server.id)?;
            }
        }
        Ok(())
    }

    fn is_likely(&self, percent: u64) -> bool {
        self.random.below(100) < percent
    }

    fn any_server(&self) -> u128 {
        self.servers
            .keys()
            .copied()
            .nth(self.random.below(self.servers.len() as u64) as usize)
            .unwrap_or_default()
    }

    fn commit(&mut self, mut batch: Batch) -> u64 {
        let index = self.log.len() as u64 + 1;
        batch.put(INDEX.0, INDEX.1, index.to_be_bytes());
        self.log.push(batch);
        index
    }

    /// Documents have few different values, so that they often return to an earlier one.
    fn write(&mut self) {
        // Some keys are written much more often than others.
        let key = key(self.random.below(if self.is_likely(50) { 4 } else { KEYS }) * 11 % KEYS);
        let value = match self.random.below(8) {
            0 => None,
            1 => Some(short_document()),
            number => Some(long_document(&key, number % 2)),
        };
        let mut batch = Batch::new();
        match &value {
            Some(value) => batch.put(DOCUMENTS, &key, value),
            None => batch.delete(DOCUMENTS, &key),
        }
        let index = self.commit(batch);
        let versions = self.versions.entry(key.clone()).or_default();
        let old = versions.values().next_back().cloned().flatten();
        versions.insert(index, value.clone());
        if old.is_some() || value.is_some() {
            self.changes.insert(index, (key, old, value));
        }
    }

    /// Lets the servers apply changes and move documents.
    fn work(&mut self, applies_all: bool) -> Outcome {
        let cut_off = self.wires.cut_off.lock().clone();
        for server in self.servers.values() {
            let left = &self.log[server.index()? as usize..];
            let count = match self.random.below(3) {
                _ if cut_off.contains(&server.id) => 0,
                0 if !applies_all => self.random.below(left.len() as u64 + 1) as usize,
                _ => left.len(),
            };
            left[..count].iter().try_for_each(|batch| server.apply(batch))?;
            for _ in 0..=self.random.below(6) {
                server.sharding.move_documents()?;
            }
        }
        Ok(())
    }

    fn report(&mut self) -> Outcome {
        self.clock.advance_us(ROUND_US);
        self.servers.values().try_for_each(|server| server.sharding.report())?;
        self.wires.deliver(|| match self.random.below(10) {
            0 if self.has_failures => network::Fate::Lost,
            1 if self.has_failures => network::Fate::Delayed,
            _ => network::Fate::Delivered,
        });
        Ok(())
    }

    /// Cuts off a server, crashes it, or lets it copy the data.
    fn fail(&mut self) -> Outcome {
        let id = self.any_server();
        match self.random.below(12) {
            0 => drop(self.wires.cut_off.lock().insert(id)),
            1 | 2 => drop(self.wires.cut_off.lock().remove(&id)),
            3 | 4 => {
                let Some(server) = self.servers.remove(&id) else { return Ok(()) };
                let disk = server.disk.after_cut(Cut::DropUnsynced, self.random.next_u64());
                drop(server);
                self.start(id, disk)?;
            }
            5 | 6 => self.copy_to(id)?,
            _ => {}
        }
        Ok(())
    }

    /// Reads all documents in new snapshots, and in some that were taken earlier.
    fn read(&mut self) -> Outcome {
        for id in self.servers.keys().copied().collect::<Vec<_>>() {
            let (keeps, drops) = (self.is_likely(10), self.is_likely(8));
            let Some(server) = self.servers.get_mut(&id) else { continue };
            let mut snapshots = vec![server.snapshot()];
            snapshots.extend(server.held.iter().cloned());
            if keeps && server.held.len() < 2 {
                server.held.push(server.snapshot());
            } else if drops && !server.held.is_empty() {
                server.held.remove(0);
            }
            snapshots.iter().try_for_each(|snapshot| self.read_all(id, snapshot.as_ref()))?;
        }
        Ok(())
    }

    fn read_all(&mut self, id: u128, snapshot: &dyn Snapshot) -> Outcome {
        let index = index_of(snapshot)?;
        for (key, versions) in &self.versions {
            let expected = versions.range(..=index).next_back().and_then(|(_, value)| value.clone());
            let mut fetcher = Fetcher::default();
            let resolve = |stored| fetcher.resolve(snapshot, DOCUMENTS, key, stored, &|_| Ok(Vec::new()));
            match snapshot.get(DOCUMENTS, key)?.map(resolve).transpose() {
                Err(StorageError::Unreachable)
                    if self.has_failures || index < self.servers[&id].stale_before =>
                {
                    continue;
                }
                Ok(found) if found == expected => {}
                found => {
                    return Err(
                        format!("at index {index}, server {id} has read {found:?} for {key:?}").into()
                    );
                }
            }
            if snapshot.get(DOCUMENTS, key)?.is_some_and(|stored| is_stub(&stored)) {
                self.summary.fetched += 1;
                self.summary.fetched_outdated += u64::from(versions.values().next_back() != Some(&expected));
            }
        }
        Ok(())
    }

    /// Checks that nothing is lost, and that each server has all documents.
    fn check(&mut self) -> Outcome {
        let ids: Vec<u128> = self.servers.keys().copied().collect();
        for id in &ids {
            let (snapshot, sharding) = (self.servers[id].snapshot(), Arc::clone(&self.servers[id].sharding));
            self.read_all(*id, snapshot.as_ref())?;
            for key in self.versions.keys() {
                let Some(stored) = snapshot.get(DOCUMENTS, key)?.filter(|stored| *stored != short_document())
                else {
                    continue;
                };
                if is_stub(&stored) {
                    return Err(
                        format!("server {id} stores {stored:?} for {key:?}, with {:?}", self.map).into()
                    );
                }
            }
            if let Some(backfill) = sharding.backfills()?.first() {
                return Err(format!("server {id} reports {backfill:?}").into());
            }
            for (shard, condition) in self.map.shards.iter().zip(sharding.conditions(DOCUMENTS, &ids)?) {
                if condition.is_unavailable || condition.incomplete.iter().any(|server| shard.is_on(*server))
                {
                    return Err(format!("server {id} reports {condition:?} for {shard:?}").into());
                }
            }
        }
        Ok(())
    }
}
