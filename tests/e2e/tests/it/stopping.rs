//! The servers of a cluster stop together or one after the other, whatever their clients do. Each process ends within
//! seconds, and no acknowledged write is lost.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use photondb_test_support::{Cluster, Connection, Member, Server, kind};
use serde_json::{Value, json};

/// How long a server may take to stop on a busy machine.
const STOP_MAX: Duration = Duration::from_secs(12);
/// Far longer than any other step takes.
const PATIENCE: Duration = Duration::from_secs(120);
/// Number of writes without a reply between two waits for them.
const WRITES_TOGETHER: u64 = 20;

/// What the clients of a round share.
#[derive(Default)]
struct Clients {
    is_over: AtomicBool,
    next: AtomicU64,
}

fn table() -> Value {
    json!([15, ["writes"]])
}

impl Clients {
    fn insert(&self, round: u64) -> (String, Value) {
        let id = format!("{round}-{}", self.next.fetch_add(1, Ordering::Relaxed));
        let insert = json!([56, [table(), {"id": id}]]);
        (id, insert)
    }

    /// Runs `work` with a connection again and again until the server ends.
    fn repeat(&self, port: u16, mut work: impl FnMut(&mut Connection) -> Option<()>) {
        while !self.is_over.load(Ordering::Relaxed) {
            let Ok(mut connection) = Connection::open(port, "admin", "", STOP_MAX) else { continue };
            while work(&mut connection).is_some() && !self.is_over.load(Ordering::Relaxed) {}
        }
    }

    /// Writes documents and returns those that were acknowledged.
    fn write(&self, port: u16, round: u64) -> Vec<String> {
        let mut stored = Vec::new();
        self.repeat(port, |connection| {
            let (id, insert) = self.insert(round);
            connection.value(&insert.to_string()).ok()?;
            stored.push(id);
            Some(())
        });
        stored
    }

    /// The same without replies. They are acknowledged together.
    fn write_without_replies(&self, port: u16, round: u64) -> Vec<String> {
        let mut stored = Vec::new();
        self.repeat(port, |connection| {
            let mut ids = Vec::new();
            for _ in 0..WRITES_TOGETHER {
                let (id, insert) = self.insert(round);
                connection.send(&json!([1, insert, {"noreply": true}]).to_string()).ok()?;
                ids.push(id);
            }
            let answer = connection.noreply_wait(STOP_MAX).ok()?;
            if answer.kind == kind::WAIT_COMPLETE {
                stored.append(&mut ids);
            }
            Some(())
        });
        stored
    }

    fn follow(&self, port: u16, changing: &Value) {
        self.repeat(port, |connection| {
            let feed = connection.send(&json!([1, [152, [changing]], {}]).to_string()).ok()?;
            while !connection.receive(feed, STOP_MAX).ok()?.is_error() {
                connection.send_continue(feed).ok()?;
            }
            Some(())
        });
    }

    fn build_indexes(&self, port: u16) {
        self.repeat(port, |connection| {
            let name = format!("i{}", self.next.fetch_add(1, Ordering::Relaxed));
            connection.value(&json!([75, [table(), name]]).to_string()).ok()?;
            connection.value(&json!([140, [table(), name]]).to_string()).ok()?;
            connection.value(&json!([76, [table(), name]]).to_string()).ok().map(drop)
        });
    }
}

/// Stops the running servers in an order while clients use all of them. Returns the acknowledged documents.
fn stop(cluster: &mut Cluster, order: &[usize], pause: Duration, round: u64) -> Vec<String> {
    let clients = Clients::default();
    let ports: Vec<u16> =
        cluster.members.iter().flat_map(|member| &member.server).map(Server::port).collect();
    thread::scope(|scope| {
        let clients = &clients;
        let mut writers = Vec::new();
        for port in ports {
            writers.push(scope.spawn(move || clients.write(port, round)));
            writers.push(scope.spawn(move || clients.write_without_replies(port, round)));
            scope.spawn(move || clients.follow(port, &table()));
            // Two of them can keep both threads of a small machine busy.
            for system_table in ["server_status", "jobs"] {
                let rows = json!([15, [[14, ["rethinkdb"]], system_table]]);
                scope.spawn(move || clients.follow(port, &rows));
            }
            scope.spawn(move || clients.build_indexes(port));
        }
        thread::sleep(Duration::from_secs(2));
        let mut stopping = Vec::new();
        for member in order {
            let server = cluster.members[*member].server.take().expect("it runs");
            server.signal("TERM").expect("a signal");
            stopping.push((*member, Instant::now(), server));
            thread::sleep(pause);
        }
        let ended: Vec<_> = stopping
            .into_iter()
            .map(|(member, asked, mut server)| {
                let status = server.wait_for_exit(STOP_MAX.saturating_sub(asked.elapsed()));
                (member, status.map_err(|_| server.output()))
            })
            .collect();
        clients.is_over.store(true, Ordering::Relaxed);
        for (member, status) in ended {
            let status = status.unwrap_or_else(|log| panic!("the server {member} does not stop: {log}"));
            assert!(status.success(), "the server {member} has failed: {status}");
        }
        writers.into_iter().flat_map(|writer| writer.join().expect("a writer")).collect()
    })
}

fn start_all(cluster: &mut Cluster) {
    thread::scope(|scope| {
        let stopped = cluster.members.iter_mut().filter(|member| member.server.is_none());
        // They only accept clients when more than half of them run.
        let starting: Vec<_> = stopped.map(|member: &mut Member| scope.spawn(|| member.start())).collect();
        starting.into_iter().for_each(|started| started.join().expect("no panic").expect("it starts"));
    });
    cluster.wait_until_ready(3).expect("all servers return");
}

#[test]
#[ignore = "long run"]
fn servers_stop_in_any_order() {
    let folder = tempfile::tempdir().expect("a folder");
    let create = |server: &Server| {
        let created = server.connect().expect("a connection").value(&json!([60, ["writes"]]).to_string());
        assert_eq!(created.expect("a table")["tables_created"], json!(1));
    };
    let mut cluster = Cluster::start(folder.path(), None, &[], create).expect("a cluster");
    let mut stored = BTreeSet::new();
    for round in 0..4 {
        let leader = cluster.leader().expect("a leader");
        let others = [(leader + 1) % 3, (leader + 2) % 3];
        let (order, pause) = match round {
            0 => (vec![leader, others[0], others[1]], Duration::ZERO),
            1 => (vec![others[0], others[1], leader], Duration::from_millis(300)),
            2 => (vec![leader, others[0], others[1]], Duration::from_millis(300)),
            // Each of the last two servers needs the other one to write.
            _ => {
                cluster.members[others[0]].server.take().expect("it runs").kill().expect("killed");
                (vec![leader, others[1]], Duration::ZERO)
            }
        };
        stored.extend(stop(&mut cluster, &order, pause, round));
        start_all(&mut cluster);
        let server = cluster.members[round as usize % 3].server.as_ref().expect("it runs");
        let mut connection = server.connect().expect("a connection");
        connection.timeout = PATIENCE;
        let found = connection.value(&json!([170, [table(), "id"]]).to_string()).expect("all documents");
        let found: BTreeSet<&str> =
            found.as_array().expect("an array").iter().filter_map(Value::as_str).collect();
        let lost: Vec<&String> = stored.iter().filter(|id| !found.contains(id.as_str())).collect();
        assert!(lost.is_empty(), "round {round}: acknowledged documents are lost: {lost:?}");
    }
    assert!(!stored.is_empty());
}
