//! Clusters whose servers are 80 ms apart. The last tests print the figures of `docs/performance.md`, and do not judge them.

use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use photondb_test_support::{Cluster, Link, Network, Server};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::credentials::{Key, request, run, send_to, term};

const PATIENCE: Duration = Duration::from_secs(120);
const FAR: Link = Link { delay: Duration::from_millis(40), lost: 0, is_cut: false };
const CUT: Link = Link { is_cut: true, ..FAR };
/// Keeps a busy machine from causing elections.
const CALM: &str = "--cluster-timeout-factor=5";
const USERS: usize = 4800;
const THREE_GROUPS: &str = "WITH (partition = 'key', shards = 3, replicas = 3)";
const OUTDATED_COUNT: &str = "r.table('t', {readMode: 'outdated'}).count()";

struct Regions {
    cluster: Cluster,
    network: Arc<Network>,
    _folder: TempDir,
}

impl Regions {
    /// Three servers with a table `t`. The first one leads.
    fn start(arguments: [&[&str]; 3]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let network = Arc::new(Network::without_jitter());
        let cluster = Cluster::start_in_regions(folder.path(), &network, arguments).expect("a cluster");
        let regions = Self { cluster, network, _folder: folder };
        run(regions.server(0), "r.tableCreate('t')");
        for number in 0..3 {
            regions.connect(number, FAR);
        }
        regions
    }

    fn server(&self, number: usize) -> &Server {
        self.cluster.members[number].server.as_ref().expect("it runs")
    }

    fn kill(&mut self, number: usize) {
        self.cluster.members[number].server.take().expect("it runs").kill().expect("killed");
    }

    fn connect(&self, number: usize, link: Link) {
        for other in (0..3).filter(|other| *other != number) {
            self.network.set(number, other, link);
            self.network.set(other, number, link);
        }
    }

    fn leads(&self, number: usize) -> bool {
        self.cluster.leader().expect("a leader") == number
    }
}

fn becomes(condition: impl Fn() -> bool) -> bool {
    let begun = Instant::now();
    while begun.elapsed() < PATIENCE {
        if condition() {
            return true;
        }
        thread::sleep(Duration::from_millis(200));
    }
    false
}

pub fn has_metric(server: &Server, line: &str) -> bool {
    let mut text = String::new();
    let port = server.http_port().expect("HTTP is on");
    send_to(port, "GET /_metrics", None, &Value::Null).read_to_string(&mut text).expect("metrics");
    text.lines().any(|found| found == line)
}

fn has_lease(server: &Server) -> bool {
    has_metric(server, "photondb_cluster_has_catalog_lease 1")
}

fn connect_sql(server: &Server) -> postgres::Client {
    let port = server.postgres_port().expect("SQL is on");
    postgres::Client::connect(&format!("host=127.0.0.1 port={port} user=admin dbname=test"), postgres::NoTls)
        .expect("it connects")
}

/// The status of an outdated read over HTTP.
fn read(server: &Server, key: Option<&Key>) -> u16 {
    request(server, "POST /api/query", key.map(|key| key.text.as_str()), &json!({ "query": OUTDATED_COUNT }))
        .0
}

#[test]
#[ignore = "long run"]
fn a_revocation_holds_at_once_at_a_follower_with_a_lease() {
    let regions = Regions::start([&[CALM]; 3]);
    // The quorum is near, so the third server learns of each change long after its commit.
    regions.network.heal();
    regions.connect(2, FAR);
    let [leader, far] = [0, 2].map(|number| regions.server(number));
    run(leader, "r.db('rethinkdb').table('users').insert({id: 'kim', password: 'secret'})");
    run(leader, "r.grant('kim', {read: true})");
    let keys = [(); 2].map(|()| Key::create(leader, "kim", "readonly"));
    let revocations = [(keys[0].deletion(), 401), ("r.grant('kim', {read: false})".to_owned(), 403)];
    for (key, (revocation, status)) in keys.iter().zip(revocations) {
        assert_eq!(read(far, Some(key)), 200);
        assert!(becomes(|| has_lease(far)));
        run(leader, &revocation);
        assert_eq!(read(far, Some(key)), status, "{revocation}");
    }
    assert!(becomes(|| has_lease(far)));
    regions.connect(2, CUT);
    run(leader, "r.tableCreate('u')");
    assert!(!has_lease(far), "the change waits until the lease has lapsed");
}

#[test]
#[ignore = "long run"]
fn the_preferred_leader_takes_over_under_load_and_returns() {
    let flags: &[&str] = &[CALM, "--leader-tag=eu", "--postgres-port=0"];
    let mut regions = Regions::start([flags; 3]);
    let [mut holder, mut waiter] = [0, 1].map(|number| connect_sql(regions.server(number)));
    holder.batch_execute("SELECT pg_advisory_lock(1)").expect("locked");
    waiter.batch_execute("BEGIN; SELECT pg_advisory_xact_lock(2)").expect("locked");
    let waiting = thread::spawn(move || waiter.batch_execute("SELECT pg_advisory_xact_lock(1)"));
    let is_over = AtomicBool::new(false);
    let write = |server: &Server| {
        let mut connection = server.connect().expect("a connection");
        connection.timeout = PATIENCE;
        let mut written = 0;
        while !is_over.load(Ordering::Relaxed) {
            let summary = connection.value(&term("r.table('t').insert([{}, {}])")).expect("no write fails");
            written += summary["inserted"].as_u64().expect("a count");
        }
        written
    };
    run(
        regions.server(0),
        "r.db('rethinkdb').table('server_config').filter({name: 'eve'}).update({tags: ['default', 'eu']})",
    );
    let written: u64 = thread::scope(|scope| {
        let writers =
            [0, 1, 2].map(|number| regions.server(number)).map(|server| scope.spawn(|| write(server)));
        let has_taken_over = becomes(|| regions.leads(2));
        is_over.store(true, Ordering::Relaxed);
        assert!(has_taken_over);
        writers.into_iter().map(|writer| writer.join().expect("no panic")).sum()
    });
    let ended = waiting.join().expect("no panic").expect_err("the handover ends the wait");
    assert_eq!(ended.code().map(|code| code.code()), Some("40001"), "{ended:?}");
    assert!(!regions.server(0).output().contains("take too long"));
    regions.kill(2);
    assert!(becomes(|| !regions.leads(2)));
    regions.cluster.members[2].start().expect("it starts");
    assert!(becomes(|| regions.leads(2)));
    assert_eq!(run(regions.server(0), "r.table('t').count()"), json!(written));
}

#[test]
#[ignore = "long run"]
fn nonvoting_servers_answer_reads_and_are_not_needed_for_writes() {
    let mut regions = Regions::start([&[], &["--nonvoting"], &["--nonvoting", "--postgres-port=0"]]);
    let votes = "r.db('rethinkdb').table('replication').orderBy('name')('votes')";
    assert_eq!(run(regions.server(2), votes), json!([true, false, false]));
    assert!(becomes(|| has_metric(regions.server(0), r#"photondb_server_votes{server="eve"} 0"#)));
    assert!(regions.cluster.members[2].command(&["wait"]).expect("it runs").status.success());
    let mut sql = connect_sql(regions.server(2));
    let count = |sql: &mut postgres::Client| {
        sql.query_one("SELECT count(*) FROM t", &[]).expect("a count").get::<_, i64>(0)
    };
    run(regions.server(2), "r.table('t').insert({})");
    assert_eq!(count(&mut sql), 1);
    sql.batch_execute("SET photondb.read_mode = 'outdated'").expect("accepted");

    regions.kill(1);
    regions.connect(2, CUT);
    run(regions.server(0), "r.table('t').insert({})");
    assert_eq!(count(&mut sql), 1);
    assert_eq!(run(regions.server(2), OUTDATED_COUNT), json!(1));
    regions.connect(2, FAR);
    assert!(becomes(|| run(regions.server(2), OUTDATED_COUNT) == json!(2)));

    regions.cluster.members[1].arguments.clear();
    regions.cluster.members[1].start().expect("it starts");
    assert!(becomes(|| run(regions.server(0), votes) == json!([true, true, false])));
}

/// Returns how many inserts of 100 rows some writers finish in a second.
fn batch_rate(server: &Server, table: &str, writers: usize) -> f64 {
    let insert =
        term(&format!("r.table('{table}').insert(r.range(100).map(n => ({{n: r.random()}})))('inserted')"));
    let begun = Instant::now();
    let write = || {
        let mut connection = server.connect().expect("a connection");
        let mut batches = 0;
        while begun.elapsed() < Duration::from_secs(8) {
            assert_eq!(connection.value(&insert).expect("written"), json!(100));
            batches += 1;
        }
        batches
    };
    let batches: u32 = thread::scope(|scope| {
        let threads: Vec<_> = (0..writers).map(|_| scope.spawn(write)).collect();
        threads.into_iter().map(|thread| thread.join().expect("no panic")).sum()
    });
    f64::from(batches) / begun.elapsed().as_secs_f64()
}

#[test]
#[ignore = "long run"]
fn figures() {
    let regions = Regions::start([&[]; 3]);
    let leader = regions.server(0);
    run(leader, "r.tableCreate('unique')");
    run(leader, "r.table('unique').indexCreate('n', {unique: true})");
    run(leader, "r.table('unique').indexWait()");
    let time = |_| {
        let begun = Instant::now();
        assert_eq!(read(regions.server(2), None), 200);
        begun.elapsed()
    };
    let mut times: Vec<Duration> = (0..100).map(time).collect();
    times.sort();
    println!("outdated read over HTTP: {:?}", times[times.len() / 2]);
    for table in ["t", "unique"] {
        let [one, many] = [1, 32].map(|writers| batch_rate(leader, table, writers));
        println!("{table}: {one:.1} batches a second with one writer, {many:.1} with 32");
    }
}

/// Three servers that are 40 ms apart, with SQL.
fn start_with_sql() -> Regions {
    let regions = Regions::start([&[CALM, "--postgres-port=0"]; 3]);
    for number in 0..3 {
        regions.connect(number, Link { delay: Duration::from_millis(20), ..FAR });
    }
    regions
}

fn create_users(server: &Server, table: &str, settings: &str) {
    for statement in [
        format!("CREATE TABLE {table} (id int PRIMARY KEY, email text, logins int) {settings}"),
        format!("CREATE INDEX ON {table} (email)"),
        format!("INSERT INTO {table} SELECT g, 'user' || g, 0 FROM generate_series(0, {USERS} - 1) g"),
    ] {
        connect_sql(server).batch_execute(&statement).expect(&statement);
    }
}

/// The number of updates that some clients make until `wait` returns. Each finds its own rows by an index.
fn update_users(server: &Server, table: &str, writers: usize, wait: impl FnOnce()) -> u64 {
    let is_over = AtomicBool::new(false);
    let write = |first: usize, mut client: postgres::Client| {
        let update = client
            .prepare(&format!("UPDATE {table} SET logins = logins + 1 WHERE email = $1"))
            .expect("a statement");
        let users = (first..USERS).step_by(writers).cycle().take_while(|_| !is_over.load(Ordering::Relaxed));
        users.map(|user| client.execute(&update, &[&format!("user{user}")]).expect("an update")).sum::<u64>()
    };

    let clients: Vec<_> = (0..writers).map(|_| connect_sql(server)).collect();
    thread::scope(|scope| {
        let threads: Vec<_> =
            (0..).zip(clients).map(|(first, client)| scope.spawn(move || write(first, client))).collect();
        wait();
        is_over.store(true, Ordering::Relaxed);
        threads.into_iter().map(|thread| thread.join().expect("a writer")).sum()
    })
}

/// Updates the partitioned table until one server leads all its groups. Returns the number of updates.
fn gather_leaders(regions: &Regions) -> u64 {
    let leaders = || run(regions.server(0), "r.db('rethinkdb').table('groups')('leader').distinct()");
    let own = json!([regions.cluster.members[0].name]);
    let mut are_gathered = false;
    let updates =
        update_users(regions.server(0), "parted", 3, || are_gathered = becomes(|| leaders() == own));
    assert!(are_gathered, "{}", leaders());
    updates
}

#[test]
#[ignore = "long run"]
fn joint_commits_draw_the_leaders_of_their_groups_without_failing() {
    let regions = start_with_sql();
    create_users(regions.server(0), "parted", THREE_GROUPS);

    let updates = gather_leaders(&regions);
    assert_eq!(run(regions.server(1), "r.table('parted').sum('logins')"), json!(updates));
}

#[test]
#[ignore = "long run"]
fn joint_commit_figures() {
    const DURATION: Duration = Duration::from_secs(10);
    let regions = start_with_sql();
    let server = regions.server(0);
    create_users(server, "whole", "");
    create_users(server, "parted", THREE_GROUPS);
    gather_leaders(&regions);

    for writers in [1, 24] {
        let [whole, parted] = ["whole", "parted"].map(|table| {
            update_users(server, table, writers, || thread::sleep(DURATION)) as f64 / DURATION.as_secs_f64()
        });
        println!(
            "updates a second of {writers}: {whole:.1} without partitions, {parted:.1} with them, a ratio of {:.2}",
            parted / whole
        );
    }
}
