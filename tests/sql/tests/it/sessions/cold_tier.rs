//! Sessions on tables with cold rows, through kills, definitions, backups and failovers.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::{scope, sleep};
use std::time::Duration;

use photondb_test_support::{Cluster, Server, server_binary};
use postgres::Client;
use tempfile::TempDir;

use super::{connect, options, reql, run, try_run, wait_until};

const TABLE: &str = "CREATE SHARED TABLE t (id int PRIMARY KEY, n int, body text UNIQUE) STORAGE local;
    INSERT INTO t SELECT i, 0, repeat(md5(i::text), 3) FROM generate_series(1, 1200) i";
const DIGEST: &str = "SELECT count(*), sum(n), md5(string_agg(body, '' ORDER BY id)) FROM t";
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);

/// A folder for data directories and storage roots.
pub(super) struct Site(TempDir);

impl Site {
    pub(super) fn new() -> Self {
        Self(TempDir::new().expect("a directory"))
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(super) fn root_flag(&self, name: &str) -> String {
        format!("--storage-root={}", self.0.path().join(name).display())
    }

    pub(super) fn start(&self, directory: &str) -> Server {
        Server::start_with(
            &self.0.path().join(directory),
            &options(&[&self.root_flag("cold"), "--postgres-port=0"]),
        )
        .expect("a server")
    }

    pub(super) fn start_cluster(&self, prepare: impl Fn(&Server)) -> Cluster {
        Cluster::start(self.0.path(), None, &[&self.root_flag("cold"), "--postgres-port=0"], prepare)
            .expect("a cluster")
    }

    /// Runs `photondb`, and returns its output if it fails.
    pub(super) fn command(&self, arguments: &str) -> Result<(), String> {
        let output = Command::new(server_binary())
            .args(arguments.split(' '))
            .current_dir(&self.0)
            .output()
            .expect("it starts");
        if output.status.success() {
            Ok(())
        } else {
            Err(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
        }
    }

    #[track_caller]
    pub(super) fn wait_for_files(&self, count: usize) {
        wait_until(|| count_files(&self.0.path().join("cold")) == count);
    }

    /// Compacts `t`, and waits until all other files have been deleted.
    #[track_caller]
    pub(super) fn assert_no_orphans(&self, client: &mut Client) {
        run(client, "FLUSH TABLE t; STORAGE COMPACT TABLE t");
        self.wait_for_files(1);
    }
}

fn count_files(path: &Path) -> usize {
    fs::read_dir(path).map_or(path.is_file().into(), |entries| {
        entries.flatten().map(|entry| count_files(&entry.path())).sum()
    })
}

/// Kills a server while it updates, flushes and compacts. Returns the number of acknowledged increments.
fn kill_while_flushing(server: Server, delay: Duration) -> usize {
    let [mut writer, mut flusher] = [connect(&server), connect(&server)];
    scope(|scope| {
        let writes = scope.spawn(|| {
            let increment =
                |id: &usize| is_alive(&mut writer, &format!("UPDATE t SET n = n + 1 WHERE id = {id}"));
            (1..=1200).step_by(97).cycle().take_while(increment).count()
        });
        scope.spawn(|| while is_alive(&mut flusher, "FLUSH TABLE t; STORAGE COMPACT TABLE t") {});
        sleep(delay);
        server.kill().expect("it ends");
        writes.join().expect("no errors")
    })
}

pub(super) fn is_alive(client: &mut Client, sql: &str) -> bool {
    try_run(client, sql).inspect_err(|error| assert!(error.code().is_none(), "{sql}: {error:?}")).is_ok()
}

/// Checks all rows, of which one more increment may have been stored than acknowledged. Returns their sum.
#[track_caller]
fn assert_intact(client: &mut Client, acknowledged: usize) -> usize {
    assert_eq!(run(client, "SELECT count(_doc) FROM t WHERE body = repeat(md5(id::text), 3)"), "1200");
    let sum = run(client, "SELECT sum(n) FROM t").parse().expect("a number");
    assert!(sum == acknowledged || sum == acknowledged + 1, "{sum} of {acknowledged}");
    sum
}

#[test]
fn kills_lose_nothing_and_leave_no_orphans() {
    let site = Site::new();
    let mut server = site.start("data");
    run(&mut connect(&server), TABLE);
    let mut random = fastrand::Rng::with_seed(photondb_sample::seed());
    let mut sum = 0;
    for _ in 0..photondb_sample::size(4, 60, "kills") {
        sum += kill_while_flushing(server, Duration::from_millis(random.u64(20..500)));
        server = site.start("data");
        sum = assert_intact(&mut connect(&server), sum);
    }
    site.assert_no_orphans(&mut connect(&server));
    drop(server);
    site.command("check data").expect("no damage");
}

#[test]
fn definitions_keep_cold_rows_or_delete_their_files() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    let expected = run(client, &format!("{TABLE}; {DIGEST}"));
    for definition in [
        "ALTER TABLE t ADD COLUMN extra int DEFAULT 7; CREATE INDEX ON t (n)",
        "ALTER TABLE t ALTER COLUMN n TYPE numeric(20), DROP COLUMN extra",
        "ALTER TABLE t RENAME TO u; ALTER TABLE u RENAME TO t",
    ] {
        run(client, &format!("FLUSH TABLE t; {definition}"));
        assert_eq!(run(client, DIGEST), expected, "{definition}");
    }
    site.assert_no_orphans(client);
    run(client, "TRUNCATE t");
    site.wait_for_files(0);
    run(
        client,
        "CREATE NAMESPACE app; CREATE USER TABLE app.t (id int) STORAGE local; INSERT INTO app.t VALUES (1); FLUSH ALL IN app",
    );
    site.wait_for_files(1);
    run(client, "DROP NAMESPACE app CASCADE");
    site.wait_for_files(0);
}

#[test]
fn backups_are_restored_without_the_storage() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    let backup = format!("backup --into online --connect 127.0.0.1:{}", server.port());
    run(client, &format!("{TABLE}; FLUSH TABLE t; UPDATE t SET n = 1 WHERE id < 50"));
    site.command(&backup).expect("a base");
    run(
        client,
        "FLUSH TABLE t; DELETE FROM t WHERE id % 40 = 0; STORAGE COMPACT; UPDATE t SET n = 5 WHERE id = 1",
    );
    site.command(&format!("{backup} --incremental-only")).expect("an increment");
    let expected = run(client, DIGEST);
    drop(server);
    site.command("backup --into offline --data-dir data").expect("a backup without a server");

    for name in ["online", "offline"] {
        fs::remove_dir_all(site.0.path().join("cold")).expect("it exists");
        site.command(&format!("restore {name} --data-dir from-{name}")).expect(name);
        let restored = site.start(&format!("from-{name}"));
        assert_eq!(run(&mut connect(&restored), DIGEST), expected);
        assert!(run(&mut connect(&restored), "FLUSH TABLE t").starts_with("test t 1170 1 "));
    }
    for arguments in ["check data", "backup --into incomplete --data-dir data"] {
        let output = site.command(arguments).expect_err(arguments);
        assert!(output.contains("missing"), "{output}");
    }
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_cluster_shares_cold_rows_through_a_failover() {
    let site = Site::new();
    let mut cluster =
        site.start_cluster(|founder| drop(run(&mut connect(founder), &format!("{TABLE}; FLUSH TABLE t"))));
    let position = cluster.leader().expect("a leader");
    let [leader, follower, other] =
        [0, 1, 2].map(|step| cluster.members[(position + step) % 3].server.take().expect("it runs"));
    let client = &mut connect(&follower);
    assert_intact(client, 0);

    run(client, "UPDATE t SET n = 1 WHERE id = 1");
    let mut feed = follower.connect().expect("a connection");
    // r.table('t').changes()
    let token = feed.send(r#"[1,[152,[[15,["t"]]]],{}]"#).expect("sent");
    assert!(feed.receive(token, TIMEOUT).expect("it begins").rows.is_empty());
    run(client, "FLUSH TABLE t; STORAGE COMPACT TABLE t; UPDATE t SET n = 2 WHERE id = 1");
    feed.send_continue(token).expect("sent");
    let changes = feed.receive(token, TIMEOUT).expect("a change").rows;
    assert!(
        matches!(&changes[..], [only] if only["old_val"]["n"] == 1 && only["new_val"]["n"] == 2),
        "{changes:?}"
    );

    // A table with cold rows cannot be partitioned.
    run(client, "UPDATE t SET n = 1 WHERE id % 12 = 0");
    reql(&leader, "r.table('t').reconfigure({shards: 3, replicas: 2}).do(_ => r.table('t').wait())");
    assert!(reql(&leader, "r.table('t').status()('whole_copy')").contains("cold storage"));
    let acknowledged = kill_while_flushing(leader, Duration::from_millis(700));
    wait_until(|| try_run(client, "FLUSH TABLE t").is_ok());
    let sum = assert_intact(&mut connect(&other), 102 + acknowledged);
    cluster.members[position].start().expect("it starts again");
    site.assert_no_orphans(client);
    assert_intact(&mut connect(cluster.members[position].server.as_ref().expect("it runs")), sum);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_directory_that_is_not_shared_gets_no_rows() {
    let site = Site::new();
    let mut cluster = site.start_cluster(|_| ());
    let position = cluster.leader().expect("a leader");
    let member = &mut cluster.members[(position + 1) % 3];
    let name = member.name;
    member.server = None;
    member.arguments[0] = site.root_flag("own");
    member.start().expect("it starts again");
    let client = &mut connect(member.server.as_ref().expect("it runs"));
    cluster.wait_until_ready(3).expect("it catches up");
    wait_until(|| !run(client, "STORAGE CHECK local").contains("has not answered"));

    let report = run(client, "STORAGE CHECK local");
    assert!(
        report.contains(&format!("{name} unreachable")) && report.matches("healthy").count() == 2,
        "{report}"
    );
    run(client, TABLE);
    try_run(client, "FLUSH TABLE t").expect_err("a server could not read the file");
    assert_intact(client, 0);
}
