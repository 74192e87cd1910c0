//! Kills a server while it writes vectors and builds graphs from them: each search must find the vectors that
//! documents have, and no others.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::{Duration, Instant};

use crate::reql::Ask;
use photondb_base::{Random, SeededRandom};
use photondb_test_support::{Connection, Failure, Server, server_binary};
use serde_json::{Value, json};

const SEED_VARIABLE: &str = "PHOTONDB_KILL_SEED";
/// More than an index compares without a graph.
const DOCUMENTS: u64 = 21_000;
const BATCH: u64 = 500;
const ROUNDS: usize = 8;
const ROUND_MS_MAX: u64 = 1500;
/// Time for building the graph that no kill interrupts.
const BUILD_TIMEOUT: Duration = Duration::from_secs(120);
const INDEX: &str = "r.table('t').indexCreate('v', d => ({vector: d('v'), dimensions: 4, metric: 'l2'}))";

type Vector = [i64; 4];

/// The documents that the server has acknowledged.
struct Vectors {
    random: SeededRandom,
    stored: BTreeMap<u64, Vector>,
    /// The last write, of which it is unknown whether the server has executed it.
    pending: Option<(u64, Option<Vector>)>,
}

impl Vectors {
    fn vector(&self) -> Vector {
        std::array::from_fn(|_| self.random.below(100_000) as i64)
    }

    fn insert_all(&mut self, connection: &mut Connection) {
        for first in (0..DOCUMENTS).step_by(BATCH as usize) {
            let documents: Vec<Value> = (first..first + BATCH)
                .map(|id| {
                    let vector = self.vector();
                    self.stored.insert(id, vector);
                    json!({"id": id, "v": vector})
                })
                .collect();
            let summary = connection.ask(&format!("r.table('t').insert({})", json!(documents)));
            assert_eq!(summary.expect("an answer")["inserted"], BATCH);
        }
    }

    /// Changes and deletes single documents until the server is killed.
    fn write(&mut self, port: u16) {
        let Ok(mut connection) = Connection::open(port, "admin", "", Duration::from_secs(10)) else { return };
        loop {
            let id = self.random.below(DOCUMENTS);
            let vector = (self.random.below(4) > 0).then(|| self.vector());
            let write = match vector {
                Some(vector) => {
                    let document = json!({"id": id, "v": vector});
                    format!("r.table('t').insert({document}, {{conflict: 'replace'}})")
                }
                None => format!("r.table('t').get({id}).delete()"),
            };
            self.pending = Some((id, vector));
            match connection.ask(&write) {
                Ok(_) => self.settle(),
                Err(Failure::Support(_)) => return,
                Err(Failure::Server(response)) => panic!("{write}: {:?}", response.message()),
            }
        }
    }

    fn settle(&mut self) {
        match self.pending.take() {
            Some((id, Some(vector))) => drop(self.stored.insert(id, vector)),
            Some((id, None)) => drop(self.stored.remove(&id)),
            None => {}
        }
    }

    fn verify(&mut self, connection: &mut Connection) {
        // Finds out whether the last write was executed.
        if let Some((id, vector)) = self.pending {
            let found = connection.ask(&format!("r.table('t').get({id})")).expect("an answer");
            if found["v"] == json!(vector) || (found.is_null() && vector.is_none()) {
                self.settle();
            }
            self.pending = None;
        }
        for _ in 0..40 {
            let query = self.vector();
            let nearest =
                format!("r.table('t').getNearest({}, {{index: 'v', maxResults: 10}})", json!(query));
            let found = connection.ask(&nearest).expect("an answer");
            let found: Vec<u64> = found
                .as_array()
                .expect("an array")
                .iter()
                .filter_map(|found| found["doc"]["id"].as_u64())
                .collect();
            let square =
                |vector: &Vector| vector.iter().zip(&query).map(|(a, b)| (a - b).pow(2)).sum::<i64>();
            let mut expected: Vec<(i64, u64)> =
                self.stored.iter().map(|(id, vector)| (square(vector), *id)).collect();
            expected.sort_unstable();
            let hits = expected[..10].iter().filter(|(_, id)| found.contains(id)).count();
            assert!(found.len() == 10 && hits >= 9, "{query:?}: {found:?} instead of {:?}", &expected[..10]);
            assert_eq!(found[0], expected[0].1, "{query:?}");
        }
    }
}

/// Number of entries in the index.
fn entries(connection: &mut Connection) -> u64 {
    let stats = "r.db('rethinkdb').table('stats').filter({table: 't'})";
    let rows = connection.ask(stats).expect("the statistics");
    let rows = rows.as_array().cloned().unwrap_or_default();
    rows.iter()
        .filter_map(|row| row["storage_engine"]["table"]["index_entries"].as_u64())
        .max()
        .unwrap_or_default()
}

#[test]
#[ignore = "long run"]
fn searches_are_right_after_kills() {
    let seed = std::env::var(SEED_VARIABLE).ok().and_then(|seed| seed.parse().ok());
    let seed = seed.unwrap_or_else(photondb_sample::seed);
    println!("{SEED_VARIABLE}={seed}");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = folder.path().join("data");
    let random = SeededRandom::new(seed);
    let mut vectors =
        Vectors { random: SeededRandom::new(random.next_u64()), stored: BTreeMap::new(), pending: None };

    let mut server = Server::start(&data).expect("the first start");
    let mut connection = server.connect().expect("a connection");
    connection.ask("r.tableCreate('t')").expect("a table");
    connection.ask(INDEX).expect("an index");
    vectors.insert_all(&mut connection);
    for _ in 0..photondb_sample::size(2, ROUNDS, "rounds") {
        let (port, round_ms) = (server.port(), random.below(ROUND_MS_MAX));
        std::thread::scope(|scope| {
            let vectors = &mut vectors;
            scope.spawn(move || vectors.write(port));
            std::thread::sleep(Duration::from_millis(round_ms));
            server.kill().expect("the server can be killed");
        });
        server = Server::start(&data).expect("a start after a kill");
        vectors.verify(&mut server.connect().expect("a connection"));
    }
    // Without a graph, each document has two entries.
    let mut connection = server.connect().expect("a connection");
    let started = Instant::now();
    while entries(&mut connection) > DOCUMENTS * 3 / 2 {
        assert!(started.elapsed() < BUILD_TIMEOUT, "no graph was built: {}", server.output());
        std::thread::sleep(Duration::from_millis(100));
    }
    vectors.verify(&mut connection);
    drop(connection);
    server.stop("TERM").expect("the server stops");
    let check = Command::new(server_binary()).arg("check").arg(&data).output().expect("a check");
    assert!(check.status.success(), "{}", String::from_utf8_lossy(&check.stdout));
}
