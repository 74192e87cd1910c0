//! Three replicas in one process, whose messages can be lost.

use std::collections::HashSet;
use std::sync::{Arc, Weak, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_replica::{Links, LogStore, LogTrees, Member, Replica, ReplicaOptions, ReplicatedEngine, Role};
use photondb_storage::{Batch, Engine, KeyRange, MemoryEngine, StorageError, TreeId};
use uuid::Uuid;

pub const TREE: TreeId = TreeId(20);
/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(60);

/// The connections between all servers of a test.
#[derive(Default)]
struct Network {
    replicas: Mutex<Vec<(u64, Weak<Replica>)>>,
    /// Servers without connections.
    cut_off: Mutex<HashSet<u64>>,
}

struct Ports {
    own: u64,
    network: Arc<Network>,
}

impl Links for Ports {
    fn send(&self, to: u64, messages: Vec<Bytes>) {
        let is_cut_off = |number| self.network.cut_off.lock().contains(&number);
        if is_cut_off(self.own) || is_cut_off(to) {
            return;
        }
        // No lock is held during the delivery, because the receiver answers on this thread.
        let known = self.network.replicas.lock().iter().find(|(number, _)| *number == to).cloned();
        if let Some(receiver) = known.and_then(|(_, replica)| replica.upgrade()) {
            messages.into_iter().for_each(|message| receiver.receive(message));
        }
    }

    fn role_changed(&self, _role: Role) {}

    fn is_behind(&self) {}

    fn has_failed(&self) {}
}

struct TestServer {
    replica: Arc<Replica>,
    engine: Arc<dyn Engine>,
}

pub fn member(number: u64) -> Member {
    Member { id: Uuid::from_u128(number.into()), name: format!("s{number}"), address: "none:1".to_owned() }
}

fn start(network: &Arc<Network>, number: u64, engine: Arc<dyn Engine>, log: Arc<dyn Engine>) -> TestServer {
    let links = Arc::new(Ports { own: number, network: Arc::clone(network) });
    let options = ReplicaOptions {
        number,
        engine: Arc::clone(&engine),
        log: LogStore::new(log),
        links,
        log_bytes_max: usize::MAX,
        priority: Default::default(),
        timeout_factor: 1.0,
    };
    let replica = Arc::new(Replica::start(options).expect("it starts"));
    network.replicas.lock().push((number, Arc::downgrade(&replica)));
    TestServer { replica, engine }
}

/// Copies all trees, as a backup does.
pub fn copy(from: &dyn Engine) -> Arc<dyn Engine> {
    let (snapshot, to) = (from.snapshot(), MemoryEngine::new());
    for (tree, _) in snapshot.trees().expect("trees") {
        let mut cursor = snapshot.range(tree, KeyRange::all(), photondb_storage::Direction::Forward);
        let mut batch = Batch::new();
        while let Some((key, value)) = cursor.next().expect("an entry") {
            batch.put(tree, key, value);
        }
        to.append(batch).expect("copied");
    }
    Arc::new(to)
}

fn wait<T>(what: &str, mut ready: impl FnMut() -> Option<T>) -> T {
    let end = Instant::now() + PATIENCE;
    loop {
        if let Some(value) = ready() {
            return value;
        }
        assert!(Instant::now() < end, "{what}");
        thread::sleep(Duration::from_millis(5));
    }
}

/// Waits for a leader among some servers, and returns its engine.
fn leader(servers: &[&TestServer]) -> (u64, ReplicatedEngine) {
    wait("a leader", || {
        servers.iter().find_map(|server| match server.replica.status() {
            status if let Role::Leader { term } = status.role => {
                Some((status.own, ReplicatedEngine::new(Arc::clone(&server.replica), term)))
            }
            _ => None,
        })
    })
}

fn put(engine: &dyn Engine, key: u32) -> Result<(), photondb_storage::StorageError> {
    let mut batch = Batch::new();
    batch.put(TREE, key.to_be_bytes(), b"value");
    engine.append(batch).map(drop)
}

fn has(server: &TestServer, key: u32) -> bool {
    server.engine.snapshot().get(TREE, &key.to_be_bytes()).expect("a read").is_some()
}

/// Three servers, of which the first has founded the cluster.
fn cluster() -> (Arc<Network>, [TestServer; 3]) {
    let network = Arc::new(Network::default());
    let memory = || Arc::new(MemoryEngine::new()) as Arc<dyn Engine>;
    let (engine, log) = (memory(), memory());
    put(engine.as_ref(), 0).expect("a write before the cluster exists");
    Replica::found(engine.as_ref(), log.as_ref(), LogTrees::ALONE, member(1)).expect("founded");
    let first = start(&network, 1, engine, log);
    let (_, writer) = leader(&[&first]);
    put(&writer, 1).expect("a write of a single server");
    let join = |number| {
        first.replica.add(member(number));
        wait("a new member", || first.replica.status().members.by_number.contains_key(&number).then_some(()));
        let (engine, log) = (copy(first.engine.as_ref()), memory());
        let server = start(&network, number, engine, log);
        wait("a voter", || {
            let members = first.replica.status().members;
            members.by_number.get(&number).is_some_and(|(_, votes)| *votes).then_some(())
        });
        server
    };
    let (second, third) = (join(2), join(3));
    (network, [first, second, third])
}

#[test]
fn writes_reach_all_servers() {
    let (_network, servers) = cluster();
    let (_, writer) = leader(&servers.each_ref());
    for key in 2..200 {
        put(&writer, key).expect("a write");
        assert!(writer.snapshot().get(TREE, &key.to_be_bytes()).expect("a read").is_some());
    }
    for server in &servers {
        wait("all writes", || (0..200).all(|key| has(server, key)).then_some(()));
    }
}

#[test]
fn concurrent_writes_share_entries() {
    const WRITERS: u32 = 16;
    const WRITES: u32 = 50;
    let (_network, servers) = cluster();
    let (_, writer) = leader(&servers.each_ref());
    let entries = || Replica::applied_in(&writer).expect("a position");
    let before = entries();
    thread::scope(|scope| {
        for first in (0..WRITERS).map(|number| 10 + number * WRITES) {
            let writer = &writer;
            scope.spawn(move || {
                for key in first..first + WRITES {
                    put(writer, key).expect("a write");
                    assert!(writer.snapshot().get(TREE, &key.to_be_bytes()).expect("a read").is_some());
                }
            });
        }
    });
    assert!(entries() - before < u64::from(WRITERS * WRITES), "each write has an entry of its own");
    for server in &servers {
        wait("all writes", || (10..10 + WRITERS * WRITES).all(|key| has(server, key)).then_some(()));
    }
}

#[test]
fn acknowledged_writes_survive_their_leader() {
    let (network, servers) = cluster();
    let mut key = 10;
    for _ in 0..5 {
        let (old, writer) = leader(&servers.each_ref());
        put(&writer, key).expect("a write");
        network.cut_off.lock().insert(old);
        // The old leader must neither acknowledge nor apply this.
        let lost = thread::spawn(move || put(&writer, key + 1));
        let others: Vec<_> = servers.iter().filter(|server| server.replica.status().own != old).collect();
        let (new, writer) = leader(&others);
        assert_ne!(new, old);
        assert!(writer.snapshot().get(TREE, &key.to_be_bytes()).expect("a read").is_some());
        put(&writer, key + 2).expect("a write at the new leader");
        assert!(lost.join().expect("no panic").is_err(), "a leader without others acknowledged a write");
        assert!(!servers.iter().any(|server| has(server, key + 1)));
        network.cut_off.lock().clear();
        for server in &servers {
            wait("the missed write", || has(server, key + 2).then_some(()));
        }
        key += 3;
    }
}

#[test]
fn isolated_leaders_answer_no_reads() {
    let (network, servers) = cluster();
    let (old, isolated) = leader(&servers.each_ref());
    wait("a lease", || isolated.is_current().then_some(()));
    network.cut_off.lock().insert(old);
    let others: Vec<_> = servers.iter().filter(|server| server.replica.status().own != old).collect();
    let (_, writer) = leader(&others);
    assert!(!isolated.is_current(), "two leaders answer reads");
    let (done, confirmed) = mpsc::channel();
    isolated.when_current(Box::new(move |result| drop(done.send(result))));
    let confirmed = confirmed.recv_timeout(PATIENCE).expect("an answer");
    assert!(matches!(confirmed, Err(StorageError::LeadershipLost)), "{confirmed:?}");
    wait("a lease of the new leader", || writer.is_current().then_some(()));
}

#[test]
fn full_servers_refuse_writes_until_another_one_has_space() {
    let (_network, servers) = cluster();
    let full = StorageError::Full { file: "data".to_owned(), operation: "grow" };
    servers.iter().for_each(|server| server.replica.set_full(Some(full.clone())));
    // The leader learns from the next answers that the others are full, too.
    thread::sleep(Duration::from_millis(300));
    let (old, writer) = leader(&servers.each_ref());
    let refused = put(&writer, 5);
    assert!(matches!(refused, Err(StorageError::Full { .. })), "{refused:?}");
    assert!(writer.health().refused_write.is_some());
    assert!(writer.snapshot().get(TREE, &1_u32.to_be_bytes()).expect("a read").is_some());
    let with_space = servers.iter().filter(|server| server.replica.status().own != old);
    with_space.for_each(|server| server.replica.set_full(None));
    wait("a leader with space", || {
        let (new, writer) = leader(&servers.each_ref());
        (new != old && put(&writer, 6).is_ok()).then_some(())
    });
    servers.iter().for_each(|server| server.replica.set_full(None));
    for server in &servers {
        wait("the write", || has(server, 6).then_some(()));
        assert!(!has(server, 5), "a refused write took effect");
    }
}

#[test]
fn leadership_is_handed_over() {
    let (_network, servers) = cluster();
    let (old, writer) = leader(&servers.each_ref());
    let server = servers.iter().find(|server| server.replica.status().own == old).expect("the leader");
    // The followers must have answered once.
    put(&writer, 5).expect("a write");
    wait("another leader", || {
        server.replica.resign();
        (leader(&servers.each_ref()).0 != old).then_some(())
    });
    assert!(put(&writer, 6).is_err(), "the term of this engine is over");
}

#[test]
fn proposals_end_when_the_replica_stops() {
    let (network, servers) = cluster();
    let (number, engine) = leader(&servers.each_ref());
    network.cut_off.lock().insert(number);
    thread::scope(|scope| {
        let writers =
            [2, 3, 4, 5].map(|key| (key, &engine)).map(|(key, engine)| scope.spawn(move || put(engine, key)));
        servers[number as usize - 1].replica.stop();
        for writer in writers {
            assert!(matches!(writer.join().expect("no panic"), Err(StorageError::LeadershipLost)));
        }
    });
    assert!(put(&engine, 6).is_err(), "nothing is proposed any more");
}

#[test]
fn removed_servers_no_longer_count() {
    let (network, servers) = cluster();
    let (leading, _) = leader(&servers.each_ref());
    let removed: Vec<u64> = (1..=3).filter(|number| *number != leading).collect();
    let server = servers.iter().find(|server| server.replica.status().own == leading).expect("the leader");
    for number in removed {
        server.replica.remove(number);
        wait("fewer members", || {
            (!server.replica.status().members.by_number.contains_key(&number)).then_some(())
        });
        network.cut_off.lock().insert(number);
    }
    let (_, writer) = leader(&[server]);
    put(&writer, 9).expect("the last server is enough");
}
