//! Rolling upgrades under load, without an error at any client.

use std::env;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread::{self, JoinHandle};

use photondb_client::{Connection, Options, Term};
use photondb_datum::Datum;
use tempfile::TempDir;

use super::{PROGRAM, Server, are_ready, ask, leader, term, wait, wait_until_ready};

/// The variable with the program that an upgrade replaces. By default, that is the current one.
const EARLIER_PROGRAM: &str = "PHOTONDB_EARLIER_BIN";
/// Number of writes that each client must get acknowledged before a step of the upgrade.
const WRITES_MIN: u32 = 20;

/// A client that inserts documents over one connection. It repeats nothing, and fails at its first error.
struct Writer {
    written: Arc<AtomicU32>,
    is_over: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Writer {
    fn start(server: &Server) -> Self {
        let (written, is_over) = (Arc::<AtomicU32>::default(), Arc::<AtomicBool>::default());
        let (count, stops, port) = (Arc::clone(&written), Arc::clone(&is_over), server.driver_port);
        let thread = thread::spawn(move || {
            let mut connection = Connection::open(&Options::new("127.0.0.1", port)).expect("a connection");
            while !stops.load(Ordering::Relaxed) {
                let inserted = ask(&mut connection, "r.table('scores').insert({})('inserted')");
                assert_eq!(inserted.as_deref(), Ok("1"));
                count.fetch_add(1, Ordering::Relaxed);
            }
        });
        Self { written, is_over, thread }
    }

    /// Waits until it has written some more.
    fn wait_for_progress(&self) {
        let end = self.written.load(Ordering::Relaxed) + WRITES_MIN;
        let is_done = || self.written.load(Ordering::Relaxed) >= end || self.thread.is_finished();
        wait("writes", || is_done().then_some(()));
    }

    /// Returns the number of its documents.
    fn finish(self) -> u32 {
        self.wait_for_progress();
        self.is_over.store(true, Ordering::Relaxed);
        self.thread.join().expect("it writes without an error");
        self.written.load(Ordering::Relaxed)
    }
}

/// Three servers of the earlier version.
fn earlier_cluster(folder: &Path) -> [Server; 3] {
    let program = env::var_os(EARLIER_PROGRAM).map_or_else(|| PROGRAM.into(), PathBuf::from);
    let mut servers = ["ann", "bob", "eve"].map(|name| Server::new(folder, name));
    servers.iter_mut().for_each(|server| server.program.clone_from(&program));
    let [first, others @ ..] = &mut servers;
    first.start(&[]);
    first.run(&term("r.tableCreate('scores')"));
    first.run(&term("r.tableCreate('ticks')"));
    for (joined, server) in others.iter_mut().enumerate() {
        server.join(first);
        wait("a new server", || {
            // Not every version updates the status of an idle cluster.
            first.run(&term("r.table('ticks').insert({})"));
            are_ready(first, joined + 2).then_some(())
        });
    }
    servers
}

fn upgrade(server: &mut Server) {
    server.stop();
    server.program = PROGRAM.into();
    server.start(&[]);
    wait_until_ready(server, 3);
}

fn assert_documents(servers: &[Server], count: u32) {
    for server in servers {
        assert_eq!(server.run(&Term::table("scores").count()), Datum::from(count), "{}", server.name);
    }
}

/// Clients keep their connections to the other two servers, whichever of them leads and whatever their versions are.
#[test]
fn servers_are_upgraded_in_any_order() {
    let folder = TempDir::new().expect("a folder");
    let (mut servers, mut written) = (earlier_cluster(folder.path()), 0);
    for number in 0..3 {
        let writers = [1, 2].map(|step| Writer::start(&servers[(number + step) % 3]));
        writers.iter().for_each(Writer::wait_for_progress);
        upgrade(&mut servers[number]);
        written += writers.into_iter().map(Writer::finish).sum::<u32>();
    }
    assert_documents(&servers, written);
}

/// Clients use the earlier version until its last server is replaced. So the versions only have to share the log, and need
/// not relay each other's clients.
#[test]
fn servers_are_upgraded_with_the_leader_last() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = earlier_cluster(folder.path());
    let leader = leader(&servers);
    servers.swap(leader, 2);
    let [first, second, leader] = &mut servers;
    let (at_second, at_leader) = (Writer::start(second), Writer::start(leader));
    [&at_second, &at_leader].into_iter().for_each(Writer::wait_for_progress);
    upgrade(first);
    let mut written = at_second.finish();
    upgrade(second);
    written += at_leader.finish();
    let writers = [Writer::start(first), Writer::start(second)];
    upgrade(leader);
    written += writers.into_iter().map(Writer::finish).sum::<u32>();
    assert_documents(&servers, written);
}
