//! Rolling upgrades under load, without an error at any client.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread::{self, JoinHandle};

use photondb_catalog::{LEVEL, stored_level};
use photondb_client::{Connection, Options, Term};
use photondb_datum::{Datum, packed};
use photondb_storage::{Batch, DiskEngine, Engine, OpenOptions, RealDisk, TreeId};
use tempfile::TempDir;

use super::{PROGRAM, Server, are_ready, ask, leader, refusal, term, tool, wait};

/// The variable with the program that an upgrade replaces.
const EARLIER_PROGRAM: &str = "PHOTONDB_EARLIER_BIN";
/// Number of writes that each client must get acknowledged at least.
const WRITES_MIN: u32 = 20;

/// A client that writes over one connection. It repeats no query, and fails at the first error.
pub(super) struct Writer {
    written: Arc<AtomicU32>,
    is_over: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Writer {
    fn start(server: &Server) -> Self {
        Self::repeating(server, |connection| {
            let inserted = ask(connection, "r.table('scores').insert({})('inserted')");
            assert_eq!(inserted.as_deref(), Ok("1"));
        })
    }

    pub(super) fn repeating(
        server: &Server,
        mut write: impl FnMut(&mut Connection) + Send + 'static,
    ) -> Self {
        let (written, is_over) = (Arc::<AtomicU32>::default(), Arc::<AtomicBool>::default());
        let (count, stops, port) = (Arc::clone(&written), Arc::clone(&is_over), server.driver_port);
        let thread = thread::spawn(move || {
            // A login fails if the leader changes during its handshake.
            let open = || Connection::open(&Options::new("127.0.0.1", port));
            let mut connection = open().or_else(|_| open()).expect("a connection");
            while !stops.load(Ordering::Relaxed) {
                write(&mut connection);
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
    pub(super) fn finish(self) -> u32 {
        self.wait_for_progress();
        self.is_over.store(true, Ordering::Relaxed);
        self.thread.join().expect("it writes without an error");
        self.written.load(Ordering::Relaxed)
    }
}

fn earlier_program() -> PathBuf {
    let program = env::var_os(EARLIER_PROGRAM).unwrap_or_else(|| {
        panic!("{EARLIER_PROGRAM} is not set; `.ci/run long upgrade` builds the last release")
    });
    let version = |program: &Path| Command::new(program).arg("--version").output().expect("it runs").stdout;
    assert_ne!(version(program.as_ref()), version(PROGRAM.as_ref()), "{EARLIER_PROGRAM} names this version");
    program.into()
}

/// The data of a server that does not run.
pub(super) fn open(server: &Server) -> DiskEngine {
    let disk = Arc::new(RealDisk::open(&server.directory, None).expect("a directory"));
    DiskEngine::open(OpenOptions::new(disk)).expect("an engine")
}

pub(super) fn set_level(engine: &dyn Engine, level: Option<u64>) {
    let (metadata, header) = (TreeId(0), [0]);
    let stored = engine.snapshot().get(metadata, &header).expect("readable").expect("a header");
    let Ok(Datum::Object(fields)) = packed::decode(stored) else { panic!("the header is not an object") };
    let others = fields.iter().filter(|(name, _)| name.as_str() != "level");
    let level = level.map(|level| ("level".into(), Datum::Number(level as f64)));
    let mut batch = Batch::new();
    batch.put(metadata, header, packed::encode(&Datum::object(others.chain(level))));
    engine.append(batch).and_then(|position| engine.wait_durable(position)).expect("written");
}

/// Makes the cluster of a single server look as if a release before the last one had founded it.
fn remove_level(server: &mut Server) {
    server.stop();
    set_level(&open(server), None);
    server.start(&[]);
}

/// Three servers of the earlier version.
fn earlier_cluster(folder: &Path, needs_lower_level: bool) -> [Server; 3] {
    cluster_of(&earlier_program(), folder, needs_lower_level)
}

fn cluster_of(program: &Path, folder: &Path, needs_lower_level: bool) -> [Server; 3] {
    let mut servers = ["ann", "bob", "eve"].map(|name| Server::new(folder, name));
    servers.iter_mut().for_each(|server| server.program = program.into());
    let [first, others @ ..] = &mut servers;
    first.start(&[]);
    first.run(&term("r.tableCreate('scores')"));
    if needs_lower_level {
        remove_level(first);
    }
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
    assert!(tool(server, &["wait"]).status.success());
}

/// The output of `finish-upgrade`, as soon as it succeeds.
pub(super) fn finish_upgrade(server: &Server) -> String {
    let finish = || Some(tool(server, &["finish-upgrade"])).filter(|output| output.status.success());
    String::from_utf8_lossy(wait("the end of the upgrade", finish).stdout.trim_ascii()).into_owned()
}

fn assert_documents(servers: &[Server], count: u32) {
    for server in servers {
        assert_eq!(server.run(&Term::table("scores").count()), Datum::from(count), "{}", server.name);
    }
}

#[test]
#[ignore = "long run; needs the last release"]
fn servers_are_upgraded_in_any_order() {
    let folder = TempDir::new().expect("a folder");
    replace_in_any_order(&mut earlier_cluster(folder.path(), false), 0);
}

#[test]
#[ignore = "needs a cluster"]
fn servers_are_restarted_in_any_order() {
    let folder = TempDir::new().expect("a folder");
    replace_in_any_order(&mut cluster_of(PROGRAM.as_ref(), folder.path(), false), 0);
}

#[test]
#[ignore = "long run; needs the last release"]
fn writes_to_a_table_of_ranges_continue_through_an_upgrade() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = earlier_cluster(folder.path(), false);
    let text = "long enough to be evicted ".repeat(4);
    servers[0].run(&term(&format!("r.table('scores').insert(r.range(3000).map(_ => ({{text: '{text}'}})))")));
    servers[0].run(&term("r.table('scores').reconfigure({shards: 3, replicas: 2})"));
    let copies = term("r.db('rethinkdb').table('replication')('shards').reduce((a, b) => a.add(b))");
    wait("the eviction", || (servers[0].run(&copies) == Datum::from(6)).then_some(()));
    let mut written = replace_in_any_order(&mut servers, 3000);

    let writers = [Writer::start(&servers[0]), Writer::start(&servers[1])];
    finish_upgrade(&servers[2]);
    let replicas = term(
        "r.db('rethinkdb').table('groups').map(group => group('ready_replicas').count()).coerceTo('array')",
    );
    wait("the conversion", || {
        (servers[2].run(&replicas) == Datum::array([3, 3, 3].map(Datum::from))).then_some(())
    });
    servers[2].run(&term("r.table('scores').wait()"));
    written += writers.into_iter().map(Writer::finish).sum::<u32>();
    assert_documents(&servers, written);
    assert_eq!(
        servers[0].run(&term(&format!("r.table('scores')('text').count('{text}')"))),
        Datum::from(3000)
    );
}

#[test]
#[ignore = "needs a cluster"]
fn the_first_leader_raises_the_level_of_an_older_release() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Server::new(folder.path(), "ann");
    server.start(&[]);
    server.run(&term("r.tableCreate('scores')"));
    remove_level(&mut server);

    server.run(&term("r.table('scores').insert({})"));
    server.stop();
    assert_eq!(stored_level(open(&server).snapshot().as_ref()).expect("a level"), LEVEL);
}

/// Clients keep their connections to the other two servers, whichever of them leads and whatever their versions are. Returns the
/// number of documents, of which some were `written` before.
fn replace_in_any_order(servers: &mut [Server; 3], mut written: u32) -> u32 {
    for number in 0..3 {
        let writers = [1, 2].map(|step| Writer::start(&servers[(number + step) % 3]));
        writers.iter().for_each(Writer::wait_for_progress);
        upgrade(&mut servers[number]);
        written += writers.into_iter().map(Writer::finish).sum::<u32>();
    }
    assert_documents(servers, written);
    written
}

/// Clients move to the new version just before the leader is replaced. So the versions only have to share the log, and
/// need not relay each other's clients.
#[test]
#[ignore = "long run; needs the last release"]
fn servers_are_upgraded_with_the_leader_last() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = earlier_cluster(folder.path(), false);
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

#[test]
#[ignore = "long run; needs the last release"]
fn a_cluster_below_the_level_of_the_last_release_is_only_upgraded_as_a_whole() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = earlier_cluster(folder.path(), true);
    servers[0].run(&term("r.table('scores').insert({})"));
    let advice = "Run 0.1.5 on all servers and `photondb cluster finish-upgrade` first";

    let mut newcomer = Server::new(folder.path(), "joe");
    newcomer.join(&servers[0]);
    assert!(newcomer.failure().contains(advice));
    assert!(are_ready(&servers[0], 3), "the newcomer was added");

    let eve = &mut servers[2];
    eve.stop();
    eve.program = PROGRAM.into();
    eve.start(&[]);
    let log = eve.directory.with_extension("log");
    wait("the refusal", || fs::read_to_string(&log).ok()?.contains(advice).then_some(()));
    servers[0].run(&term("r.table('scores').insert({})"));
    assert_eq!(
        servers[2].run(&term("r.table('scores', {readMode: 'outdated'}).count().le(1)")),
        Datum::Bool(true)
    );

    servers.iter_mut().for_each(Server::stop);
    for server in &mut servers {
        server.program = PROGRAM.into();
        server.start(&[]);
    }
    assert_documents(&servers, 2);
    assert_eq!(finish_upgrade(&servers[0]), r#"{"upgraded":false}"#);
}

#[test]
#[ignore = "long run; needs the last release"]
fn upgraded_servers_can_return_until_the_upgrade_is_finished() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = earlier_cluster(folder.path(), false);
    servers.iter_mut().for_each(upgrade);
    let [ann, bob, eve] = &mut servers;
    ann.run(&term("r.table('scores').insert(r.range(30).map(id => ({id: id})))"));
    // Shards are only placed on connected servers.
    let connected = term("r.db('rethinkdb').table('server_config').count()");
    wait("three servers", || (ann.run(&connected) == Datum::from(3)).then_some(()));
    ann.run(&term("r.table('scores').reconfigure({shards: 3, replicas: 1})"));
    ann.run(&term("r.table('scores').wait()"));
    eve.stop();
    assert!(refusal(eve, &["wait", "--timeout", "0"]).contains("cannot reach the server"));
    assert!(
        refusal(ann, &["finish-upgrade"]).contains("`eve` runs an earlier version, or cannot be reached")
    );
    eve.program = earlier_program();
    eve.start(&[]);
    assert_eq!(eve.run(&term("r.table('scores').sum('id')")), Datum::from(435));

    upgrade(eve);
    assert_eq!(finish_upgrade(bob), r#"{"upgraded":true}"#);
    assert_eq!(finish_upgrade(bob), r#"{"upgraded":false}"#);

    let mut newcomer = Server::new(folder.path(), "joe");
    newcomer.program = earlier_program();
    newcomer.join(ann);
    assert!(newcomer.failure().contains("Start it with the version of the others"));
}

const ACCOUNTS: u32 = 30;

/// Moves units between accounts, and records each transfer in the root. Conflicts are the only errors that it accepts.
fn start_transfers(server: &Server, mut source: u32) -> Writer {
    Writer::repeating(server, move |connection| {
        source = (source + 7) % ACCOUNTS;
        let add = |id: u32, amount: i32| {
            format!("r.table('accounts').get({id}).update(row => ({{sum: row('sum').add({amount})}}))")
        };
        let target = (source + 1) % ACCOUNTS;
        let record = format!("r.table('scores').insert({{source: {source}, target: {target}}})");
        let transfer = term(&format!("[{}, {}, {record}]", add(source, -1), add(target, 1)));
        let committed = connection.transaction(|transaction| transaction.run_term(&transfer));
        committed.expect("a transfer");

        assert_eq!(ask(connection, "r.table('accounts').sum('sum')").as_deref(), Ok("0"));
    })
}

#[test]
#[ignore = "long run; needs the last release"]
fn transfers_across_groups_continue_through_an_upgrade() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = earlier_cluster(folder.path(), false);
    for query in [
        "r.tableCreate('accounts', {partition: 'key', shards: 3, replicas: 3})",
        "r.table('accounts').wait()",
        &format!("r.table('accounts').insert(r.range({ACCOUNTS}).map(id => ({{id: id, sum: 0}})))"),
    ] {
        servers[0].run(&term(query));
    }

    let mut transfers = 0;
    let mut under_load = |number: usize, change: fn(&mut Server)| {
        let writers = [1, 2].map(|step| start_transfers(&servers[(number + step) % 3], step as u32));
        writers.iter().for_each(Writer::wait_for_progress);
        change(&mut servers[number]);
        transfers += writers.into_iter().map(Writer::finish).sum::<u32>();
    };
    (0..3).for_each(|number| under_load(number, upgrade));
    under_load(0, |server| assert_eq!(finish_upgrade(server), r#"{"upgraded":true}"#));
    // A restart reads what both versions have stored.
    under_load(1, upgrade);

    assert_documents(&servers, transfers);
    let count = |side: &str| format!("r.table('scores')('{side}').count(id => id.eq(row('id')))");
    let agreeing = format!(
        "r.table('accounts').count(row => row('sum').eq({}.sub({})))",
        count("target"),
        count("source")
    );
    assert_eq!(servers[0].run(&term(&agreeing)), Datum::from(ACCOUNTS));
}
