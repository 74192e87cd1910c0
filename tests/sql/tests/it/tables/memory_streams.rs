//! Streams whose rows are only in memory.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use photondb_test_support::{Cluster, Connection, Server, ServerOptions, server_binary};
use postgres::{Client, NoTls};
use serde_json::{Value, json};

use super::{check, config, reql, restricted_user, start_with, term};

const PATIENCE: Duration = Duration::from_secs(120);
const CREATE: &str = "CREATE STREAM TABLE s (id int PRIMARY KEY, body text UNIQUE) TTL 1h MEMORY_MB 1
    CREATE TABLE stored (body text)";
/// One transaction with a row of each kind. The texts are computed, so that no record of statements has them.
const WRITE_BOTH: &str =
    "INSERT INTO s VALUES (1, upper('qzxjkvbwm')); INSERT INTO stored VALUES (upper('fyghpdlcu'))";

fn connect(server: &Server) -> Client {
    config(server, "admin", "").connect(NoTls).expect("it connects")
}

fn contains(path: &Path, text: &str) -> bool {
    let search = Command::new("grep").args(["-rqsF", text]).arg(path).env("LC_ALL", "C").status();
    search.expect("grep runs").success()
}

/// The stored row proves that the search would find the other one.
#[track_caller]
fn assert_only_the_stored_row_is_in(path: &Path) {
    assert!(contains(path, "FYGHPDLCU"), "{path:?} lacks the stored row");
    assert!(!contains(path, "QZXJKVBWM"), "{path:?} has the row of the stream");
}

#[test]
fn no_file_and_no_backup_has_their_rows() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name| folder.path().join(name);
    let arguments =
        vec!["--postgres-port=0".to_owned(), format!("--storage-root={}", path("root").display())];
    let options = ServerOptions { arguments, ..ServerOptions::default() };
    let server = Server::start_with(&path("data"), &options).expect("it starts");
    let tool = |arguments: &[&str]| {
        let output =
            Command::new(server_binary()).current_dir(&folder).args(arguments).output().expect("it runs");
        assert!(output.status.success(), "{arguments:?}: {output:?}");
    };
    let address = format!("127.0.0.1:{}", server.port());
    check(&mut connect(&server), CREATE);
    tool(&["backup", "--into", "increments", "--connect", &address]);

    check(&mut connect(&server), WRITE_BOTH);
    check(
        &mut connect(&server),
        "BEGIN; CREATE INDEX ON s (body, id); COMMIT
        ALTER TABLE s ALTER id TYPE bigint USING id + 1
        ALTER TABLE s SET TTL 2h
        INSERT INTO s VALUES (9, lower(reverse('MWBVKJXZQ')))
        CREATE UNIQUE INDEX ON s (upper(body)) => error 23505
        DELETE FROM s WHERE id = 9
        SELECT id FROM s WHERE body = upper('qzxjkvbwm') => 2
        BACKUP DATABASE test TO 'b'
        RESTORE DATABASE copy FROM 'b'
        SELECT count(*) FROM copy.s => 0
        INSERT INTO copy.s SELECT id, body FROM s => count 1",
    );
    for backup in ["increments", "full"] {
        tool(&["backup", "--into", backup, "--connect", &address]);
        tool(&["restore", backup, "--data-dir", &format!("{backup}.restored")]);
        assert_only_the_stored_row_is_in(&folder.path().join(format!("{backup}.restored")));
    }
    tool(&["dump", "--file", "dump.tar.gz", "--connect", &address]);
    let unpacked = Command::new("gzip").arg("-d").arg(path("dump.tar.gz")).status();
    assert!(unpacked.expect("gzip runs").success());
    assert_only_the_stored_row_is_in(&path("dump.tar"));

    let messages = reql(&server, "r.db('rethinkdb').table('logs').coerceTo('array')").to_string();
    assert!(messages.contains("cannot be unique") && !messages.contains("QZXJKVBWM"), "{messages}");

    server.stop("TERM").expect("it ends");
    assert_only_the_stored_row_is_in(folder.path());
    tool(&["check", "data"]);
    let server = Server::start_with(&path("data"), &options).expect("it starts");
    check(&mut connect(&server), "SELECT count(*) FROM s => 0\nSELECT count(*) FROM stored => 1");
    check(&mut connect(&server), WRITE_BOTH);
}

#[test]
fn their_size_is_limited() {
    let database = start_with(&[]);
    check(
        &mut database.connect(),
        "CREATE STREAM TABLE s (id int PRIMARY KEY, body text) TTL 1h MEMORY_MB 1 ACCESS LEVEL public",
    );
    check(
        &mut restricted_user(&database.server, "ann"),
        "INSERT INTO s SELECT n, repeat('a', 100000) FROM generate_series(1, 11) n => error 54000: the limit of 1 MiB
        INSERT INTO s SELECT n, repeat('a', 100000) FROM generate_series(1, 10) n => count 10
        INSERT INTO s VALUES (11, repeat('a', 100000)) => error 54000
        UPDATE s SET body = body || body WHERE id = 1 => error 54000
        UPDATE s SET body = upper(body) => count 10
        DELETE FROM s WHERE id = 1
        INSERT INTO s VALUES (11, repeat('a', 100000)) => count 1
        ALTER TABLE s SET MEMORY_MB 2 => error 42501",
    );
    check(
        &mut database.connect(),
        "ALTER TABLE s SET MEMORY_MB 2
        UPDATE s SET body = body || body => count 10
        ALTER TABLE s SET MEMORY_MB 1
        DELETE FROM s WHERE id = 2 => count 1
        ALTER TABLE s SET MEMORY_MB 257 => error 22023
        ALTER TABLE s SET MEMORY_MB 0 => error 22023
        CREATE STREAM TABLE indexed (a text UNIQUE, b int, UNIQUE (a, b), UNIQUE (b, a)) TTL 1h MEMORY_MB 1
        INSERT INTO indexed SELECT n || repeat('x', 100), n FROM generate_series(1, 2000) n => error 54000",
    );
}

#[test]
fn what_would_store_their_rows_is_refused() {
    let database = start_with(&[]);
    check(&mut database.connect(), CREATE);
    check(
        &mut database.connect(),
        "ALTER TABLE s RESET (memory_mb) => error 22023
        ALTER TABLE stored SET (memory_mb = 1) => error 22023
        CREATE STREAM TABLE logged (id int) TTL 1h
        ALTER TABLE logged SET MEMORY_MB 1 => error 0A000
        CREATE TABLE child (id int REFERENCES s) => error",
    );

    let mut connection = database.server.connect().expect("it connects");
    for (query, reason) in [
        ("r.table('s').config().update({change_log: {}})", "cannot have a change log"),
        ("r.table('s').reconfigure({shards: 2, replicas: 1})", "cannot have several shards"),
        ("r.table('s').indexCreate('place', {geo: true})", "cannot have an index"),
        ("r.table('s').config().update({table_type: r.literal({kind: 'stream'})})", "cannot move"),
        ("r.table('logged').config().update({table_type: {memory_mb: 1}})", "cannot move"),
    ] {
        let answer = format!("{:?}", connection.value(&term(query)));
        assert!(answer.contains(reason), "{query}: {answer}");
    }
}

/// A changefeed of `s` with its initial rows.
struct Feed {
    connection: Connection,
    token: u64,
}

impl Feed {
    fn open(server: &Server) -> Self {
        let query = "r.table('s').changes({includeInitial: true}).map(it => [it('old_val')('id').default(0), it('new_val')('id').default(0)])";
        let mut connection = server.connect().expect("it connects");
        let token = connection.send(&format!("[1,{}]", term(query))).expect("it is sent");
        Self { connection, token }
    }

    /// Compares the old and the new id of the next changes. Zero stands for no row.
    #[track_caller]
    fn expect(&mut self, changes: &[[u8; 2]]) {
        let mut received = Vec::new();
        while received.len() < changes.len() {
            received.extend(self.connection.receive(self.token, PATIENCE).expect("a change").rows);
            self.connection.send_continue(self.token).expect("it is sent");
        }
        assert_eq!(Value::from(received), json!(changes));
    }
}

#[test]
#[ignore = "long run; needs a cluster"]
fn their_rows_outlive_followers_and_end_with_the_leader() {
    fn server(cluster: &Cluster, member: usize) -> &Server {
        cluster.members[member].server.as_ref().expect("it runs")
    }
    let folder = tempfile::tempdir().expect("a folder");
    // An election on a busy machine would delete the rows.
    let arguments = ["--postgres-port", "0", "--cluster-timeout-factor", "5"];
    let mut cluster = Cluster::start(folder.path(), None, &arguments, |_| {}).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let [steady, restarted] = [1, 2].map(|step| (leader + step) % 3);
    let mut client = connect(server(&cluster, steady));
    check(&mut client, CREATE);
    check(&mut client, WRITE_BOTH);
    let mut early = Feed::open(server(&cluster, steady));
    early.expect(&[[0, 1]]);

    check(
        &mut client,
        "CREATE STREAM TABLE large (id int PRIMARY KEY, body text) TTL 1h MEMORY_MB 8
        INSERT INTO large SELECT n, repeat('x', 30000) FROM generate_series(1, 100) n",
    );
    cluster.members[restarted].server.take().expect("it runs").kill().expect("it ends");
    check(&mut client, "INSERT INTO s VALUES (2, 'missed')");
    cluster.members[restarted].start().expect("it starts");
    cluster.wait_until_ready(3).expect("it is ready");
    let mut late = Feed::open(server(&cluster, restarted));
    late.expect(&[[0, 1], [0, 2]]);
    check(&mut connect(server(&cluster, restarted)), "SELECT id FROM s WHERE body = upper('qzxjkvbwm') => 1");
    check(&mut connect(server(&cluster, restarted)), "SELECT count(body) FROM large => 100");

    // The rows that were sent again are no changes.
    check(&mut client, "UPDATE s SET body = 'seen' WHERE id = 2");
    early.expect(&[[0, 2], [2, 2]]);
    late.expect(&[[2, 2]]);

    cluster.members[leader].server.take().expect("it runs").kill().expect("it ends");
    early.expect(&[[1, 0], [2, 0]]);
    reql(server(&cluster, steady), "r.table('s').insert({id: 3, body: 'seen'})");
    early.expect(&[[0, 3]]);
    late.expect(&[[1, 0], [2, 0], [0, 3]]);
    assert_only_the_stored_row_is_in(folder.path());
}
