//! The leader of a cluster fails in different ways, again and again, while clients write, read and follow changes at
//! all servers. No acknowledged write may be lost, no read may return an older state than an earlier one of any client,
//! and no changefeed may miss or repeat a change.
//!
//! `PHOTONDB_FAILURES=100` repeats each kind of failure so often, and `PHOTONDB_FAILURE_KIND=killed` selects one.
//! The test prints how long writes were interrupted. It does not judge that, because other programs use the machine,
//! too.
//!
//! In another test, an administrator changes shards, indexes and servers under the same clients, and has mishaps. `PHOTONDB_FAILURES`
//! also repeats each of these steps.

mod administrator;
mod clients;
mod follower;
mod mishaps;
mod partitioned;
mod reader;
mod writer;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use self::administrator::{STEPS, Step};
use self::clients::{EndClients, PATIENCE, PERFECT, Progress, SERVERS, Servers};
use self::follower::{Feed, follow, last_documents};
use self::mishaps::MISHAPS;
use self::reader::read;
use self::writer::{Written, table, write};
use photondb_base::{Random, SeededRandom};
use photondb_test_support::{Cluster, Link, Network, Server};
use serde_json::{Value, json};

/// Number of writers at each server.
const WRITERS_EACH: usize = 2;
/// How long a server can remain frozen or cut off after writes have resumed.
const FAILURE_MS_MAX: u64 = 4000;
/// Pause before the next failure.
const PEACE_MS_MAX: u64 = 500;
/// What is wrong with the network in [`Kind::KilledOnBadNetwork`].
const BAD: Link = Link { delay: Duration::from_millis(2), lost: 30, is_cut: false };

/// A way in which the leader fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Killed,
    Frozen,
    /// It was asked to stop.
    Stopped,
    /// Its packets do not arrive.
    Mute,
    /// It receives no packets.
    Deaf,
    KilledOnBadNetwork,
}

const KINDS: [(&str, Kind); 6] = [
    ("killed", Kind::Killed),
    ("frozen", Kind::Frozen),
    ("stopped", Kind::Stopped),
    ("mute", Kind::Mute),
    ("deaf", Kind::Deaf),
    ("killed-on-bad-network", Kind::KilledOnBadNetwork),
];

/// A cluster whose servers fail, and what its clients know about it.
struct Trial<'a> {
    cluster: Cluster,
    network: Arc<Network>,
    random: SeededRandom,
    servers: &'a Servers,
    writers: &'a [Progress],
}

/// How many servers have begun to lead. On a busy machine, there can be more than one for a failure.
fn leaderships(cluster: &Cluster) -> usize {
    let running = cluster.members.iter().filter_map(|member| member.server.as_ref());
    running.map(|server| server.output().matches("this server leads").count()).sum()
}

impl Trial<'_> {
    /// Lets the leader fail and return, or any server if the table is partitioned. Returns for how long the clients of the other servers could not write.
    fn fail(&mut self, kind: Kind) -> Duration {
        thread::sleep(Duration::from_millis(self.random.below(PEACE_MS_MAX)));
        let leader = match self.servers.is_partitioned && self.random.below(2) == 0 {
            true => self.random.below(SERVERS as u64) as usize,
            false => self.cluster.leader().expect("a leader"),
        };
        let others: Vec<usize> = (0..SERVERS).filter(|server| *server != leader).collect();
        let clients = self.writers.iter().enumerate().filter(|(writer, _)| writer % SERVERS != leader);
        let clients: Vec<&Progress> = clients.map(|(_, progress)| progress).collect();
        let unknown = || clients.iter().map(|client| client.unknown.load(Ordering::SeqCst)).sum::<u64>();
        let unknown_before = unknown();
        if kind == Kind::KilledOnBadNetwork {
            let ways = (0..SERVERS).flat_map(|from| (0..SERVERS).map(move |to| (from, to)));
            ways.for_each(|(from, to)| self.network.set(from, to, BAD));
        }
        let has_ended = matches!(kind, Kind::Killed | Kind::Stopped | Kind::KilledOnBadNetwork);
        let server = if has_ended { self.cluster.members[leader].server.take() } else { None };
        let leaderships_before = leaderships(&self.cluster);
        if has_ended {
            self.servers.set_port(leader, 0);
        }
        clients.iter().for_each(|client| client.begin_phase());
        match (kind, server) {
            (Kind::Stopped, Some(server)) => assert!(server.stop("TERM").expect("it stops").success()),
            (_, Some(server)) => server.kill().expect("killed"),
            (Kind::Frozen, None) => self.freeze(leader, true),
            (kind, None) => others.iter().for_each(|other| {
                let (from, to) = if kind == Kind::Mute { (leader, *other) } else { (*other, leader) };
                self.network.set(from, to, Link { is_cut: true, ..PERFECT });
            }),
        }
        clients.iter().for_each(|client| client.note_failure());
        clients.iter().for_each(|client| client.wait_until_resumed());
        let changes = leaderships(&self.cluster) - leaderships_before;
        if has_ended {
            self.start(leader);
        } else {
            thread::sleep(Duration::from_millis(self.random.below(FAILURE_MS_MAX)));
            if kind == Kind::Frozen {
                self.freeze(leader, false);
            }
        }
        self.network.heal();
        self.cluster.wait_until_ready(SERVERS).expect("all servers return");
        // Each change of the leader can interrupt one write of each client, unless the leader has finished them.
        let interrupted = changes.max(leaderships(&self.cluster) - leaderships_before);
        let each = match self.servers.is_partitioned {
            // A write can pass two leaders, and a group that ends in a move gets no next one.
            true => 2 * interrupted + 1,
            false => interrupted.saturating_sub(usize::from(kind == Kind::Stopped)),
        };
        let allowed = each * clients.len();
        let unknown = unknown() - unknown_before;
        assert!(unknown as usize <= allowed, "{kind:?}: {unknown} unknown outcomes, {interrupted} leaders");
        clients.iter().map(|client| client.longest_pause()).max().unwrap_or_default()
    }

    fn start(&mut self, server: usize) {
        self.cluster.members[server].start().expect("it starts again");
        self.note_port(server);
    }

    fn note_port(&self, server: usize) {
        let port = self.cluster.members[server].server.as_ref().map_or(0, Server::port);
        self.servers.set_port(server, port);
    }

    fn freeze(&self, server: usize, is_frozen: bool) {
        let server = self.cluster.members[server].server.as_ref().expect("it runs");
        server.freeze(is_frozen).expect("a signal");
    }

    /// Fails if a changefeed has ended without a reason. The log of its server has the cause.
    fn check_feeds_continue(&self) {
        let Some((server, ending)) = self.servers.lost_feed.get() else { return };
        let log = self.cluster.members[*server].server.as_ref().map(Server::output).unwrap_or_default();
        panic!("the feed of server {server} has ended {ending}\n{log}");
    }

    /// Ends the changefeeds, and returns the numbers of all stored documents by their writer.
    fn finish(&self) -> Vec<BTreeSet<u64>> {
        // A feed that began after the last documents would never end.
        clients::wait("all feeds", || self.servers.open_feeds.load(Ordering::SeqCst) == SERVERS as u64);
        let mut connection = self.servers.connect(0).expect("a connection");
        connection.timeout = PATIENCE;
        connection
            .value(&json!([56, [table(), last_documents(self.writers.len())]]).to_string())
            .expect("stored");
        let rows = connection.value(&table().to_string()).expect("all documents");
        let mut stored = vec![BTreeSet::new(); self.writers.len()];
        for row in rows.as_array().expect("an array") {
            if let Some((writer, number)) = row["writer"].as_u64().zip(row["number"].as_u64()) {
                stored[writer as usize].insert(number);
            }
        }
        stored
    }
}

/// Prints how long writes were interrupted.
fn print(name: &str, mut interruptions: Vec<Duration>) {
    interruptions.sort_unstable();
    let part = |percent: usize| {
        let at = (interruptions.len() * percent).div_ceil(100).max(1) - 1;
        format!("{:.2} s", interruptions[at].as_secs_f64())
    };
    let (half, most, longest) = (part(50), part(95), part(100));
    println!("{name}, {} times: median {half}, 95 % up to {most}, longest {longest}", interruptions.len());
}

fn check(written: &[Written], feeds: &[Feed], stored: &[BTreeSet<u64>]) {
    for (writer, (written, stored)) in written.iter().zip(stored).enumerate() {
        assert!(written.errors.is_empty(), "{:?}", written.errors);
        let lost = written.stored.iter().find(|number| !stored.contains(number));
        assert_eq!(lost, None, "a document of writer {writer} was acknowledged and is lost");
        let known: BTreeSet<u64> = written.stored.iter().chain(&written.unknown).copied().collect();
        assert!(stored.is_subset(&known), "documents of writer {writer} that it has not written");
        feeds.iter().for_each(|feed| feed.check(writer, stored));
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

fn number(name: &str) -> Option<u64> {
    variable(name).map(|text| text.parse().expect("a number"))
}

#[test]
fn clients_survive_failures_of_the_leader() {
    fail_in_each_way(false);
}

fn fail_in_each_way(is_partitioned: bool) {
    let (count, only) = (number("PHOTONDB_FAILURES").unwrap_or(1), variable("PHOTONDB_FAILURE_KIND"));
    with_clients(is_partitioned, |trial| {
        for (name, kind) in KINDS.iter().filter(|(name, _)| only.as_deref().is_none_or(|only| only == *name))
        {
            print(name, (0..count).map(|_| trial.fail(*kind)).collect());
        }
    });
}

#[test]
#[ignore = "long run"]
fn clients_survive_random_administration() {
    administer_at_random(false);
}

fn administer_at_random(is_partitioned: bool) {
    with_clients(is_partitioned, |trial| {
        let steps = [&STEPS[..], &MISHAPS.map(Step::Suffer)].concat();
        let mut steps = steps.repeat(number("PHOTONDB_FAILURES").unwrap_or(1) as usize);
        while !steps.is_empty() {
            let step = steps.swap_remove(trial.random.below(steps.len() as u64) as usize);
            println!("{step:?}");
            trial.administer(step);
        }
    });
}

/// Does something to a cluster while clients use it, and checks what they have seen.
fn with_clients(is_partitioned: bool, work: impl FnOnce(&mut Trial<'_>)) {
    let _turn = crate::cluster_turn();
    let seed = number("PHOTONDB_FAILURE_SEED").unwrap_or_else(photondb_sample::seed);
    println!("PHOTONDB_FAILURE_SEED={seed}");
    let folder = tempfile::tempdir().expect("a folder");
    let network = Arc::new(Network::new(seed));
    let create = |server: &Server| {
        let created = server.connect().expect("a connection").value(&json!([60, ["writes"]]).to_string());
        assert_eq!(created.expect("a table")["tables_created"], Value::from(1));
    };
    let cluster = Cluster::start(folder.path(), Some(&network), &[], create).expect("a cluster");
    let mut servers = Servers::default();
    servers.is_partitioned = is_partitioned;
    let writers: Vec<Progress> = (0..SERVERS * WRITERS_EACH).map(|_| Progress::default()).collect();
    let random = SeededRandom::new(seed);
    let mut trial = Trial { cluster, network, random, servers: &servers, writers: &writers };
    (0..SERVERS).for_each(|server| trial.note_port(server));
    if is_partitioned {
        trial.move_table(Some(SERVERS), |_| {});
    }
    thread::scope(|scope| {
        let (servers, writers) = (&servers, &writers);
        let _clients = EndClients(servers);
        let following: Vec<_> =
            (0..SERVERS).map(|server| scope.spawn(move || follow(server, servers, writers))).collect();
        let writing = writers.iter().enumerate().map(|(writer, progress)| {
            scope.spawn(move || write(writer, writer % SERVERS, servers, progress))
        });
        let writing: Vec<_> = writing.collect();
        let reading: Vec<_> =
            (0..SERVERS).map(|server| scope.spawn(move || read(server, servers, writers))).collect();
        work(&mut trial);
        servers.is_over.store(true, Ordering::SeqCst);
        let written: Vec<Written> =
            writing.into_iter().map(|writer| writer.join().expect("a writer")).collect();
        let reads: u64 = reading.into_iter().map(|reader| reader.join().expect("a reader")).sum();
        trial.check_feeds_continue();
        let stored = trial.finish();
        let feeds: Vec<Feed> =
            following.into_iter().flat_map(|follower| follower.join().expect("a follower")).collect();
        trial.check_feeds_continue();
        check(&written, &feeds, &stored);
        let all: usize = stored.iter().map(BTreeSet::len).sum();
        println!("{all} documents are stored, {reads} reads and {} changefeeds were complete", feeds.len());
    });
}
