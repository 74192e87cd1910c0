//! User, shared and stream tables.
//!
//! In the scripts in `scripts/table_types`, `[ann]` or `[ann reql]` says who runs the next lines, which have the form of
//! [`check`]. A line that begins with `eventually` is repeated until it holds. `[restore]` moves to a new server by a dump.

use std::collections::HashMap;
use std::io::{Read, Write};
use std::process::Command;
use std::time::{Duration, Instant};

use photondb_sql::PhotonDb;
use photondb_test_support::{Cluster, Connection, Server, ServerOptions, server_binary, workspace_root};
use postgres::NoTls;
use serde_json::json;

use super::{
    PASSWORD, check, config, failure, is_expected, new_user, outcome, restricted_user, start_with, term,
};

const PATIENCE: Duration = Duration::from_secs(60);

fn script(name: &str) -> String {
    std::fs::read_to_string(workspace_root().join(format!("tests/sql/scripts/table_types/{name}.txt")))
        .expect(name)
}

fn reql_outcome(server: &Server, user: &str, query: &str) -> String {
    let (login, password, options) = match user {
        "admin" => (user, "", json!({})),
        "visitor" => ("admin", "", json!({"auth": {"uid": null}})),
        _ => (user, PASSWORD, json!({})),
    };
    let mut connection = Connection::open(server.port(), login, password, PATIENCE).expect("it connects");
    let token = connection.send(&format!("[1,{},{options}]", term(query))).expect("it is sent");
    let mut response = connection.receive(token, PATIENCE).expect(query);
    response.rows[0].sort_all_objects();
    if response.is_error() { format!("error: {}", response.message()) } else { response.rows[0].to_string() }
}

fn run(server: &Server, script: &str) {
    let mut clients = HashMap::from([
        ("admin", config(server, "admin", "").connect(NoTls).expect("it connects")),
        ("ann", restricted_user(server, "ann")),
        ("bob", restricted_user(server, "bob")),
        ("service", new_user(server, "service", "role: 'service',")),
    ]);
    let mut speaker = "admin";
    let mut failures = Vec::new();
    for line in script.lines() {
        if let Some(name) = line.strip_prefix('[') {
            speaker = name.trim_end_matches(']');
            continue;
        }
        let (text, expected) =
            line.rsplit_once(" =>").map_or((line, None), |(text, rest)| (text, Some(rest.trim())));
        let repeated = text.strip_prefix("eventually ");
        let text = repeated.unwrap_or(text);
        let began = Instant::now();
        loop {
            let found = match speaker.strip_suffix(" reql") {
                Some(user) => reql_outcome(server, user, text),
                None => outcome(clients.get_mut(speaker).expect(speaker), text),
            };
            if is_expected(&found, expected) {
                break;
            }
            if repeated.is_none() || began.elapsed() > PATIENCE {
                failures.push(format!("{speaker}: {line}\n  but found: {found}"));
                break;
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn all_spellings_and_id_functions() {
    run(&start_with(&[]).server, &script("syntax"));
}

#[test]
#[ignore = "long run; needs a cluster"]
fn users_are_isolated_at_a_follower() {
    let directory = tempfile::tempdir().expect("a directory");
    let arguments = ["--postgres-port", "0", "--restricted-rate", "100000", "--restricted-time-ms", "120000"];
    let cluster = Cluster::start(directory.path(), None, &arguments, |_| {}).expect("a cluster");
    let follower = &cluster.members[(cluster.leader().expect("a leader") + 1) % 3];
    run(follower.server.as_ref().expect("it runs"), &script("isolation"));
}

#[test]
fn shared_tables_and_streams_are_closed_unless_their_definition_opens_them() {
    run_with_restore(&script("access"));
}

#[test]
fn the_key_of_a_deleted_row_reveals_no_rows_that_referred_to_it() {
    run(&start_with(&[]).server, &script("referred_keys"));
}

#[test]
fn rows_of_streams_expire() {
    run(&start_with(&[]).server, &script("streams"));
}

#[test]
fn only_volatile_streams_are_empty_after_a_restart() {
    let directory = tempfile::tempdir().expect("a directory");
    let arguments = ["--postgres-port", "0"].map(String::from).into();
    let options = ServerOptions { arguments, ..ServerOptions::default() };
    let start = || Server::start_with(&directory.path().join("data"), &options).expect("it starts");
    let connect = |server: &Server| config(server, "admin", "").connect(NoTls).expect("it connects");
    let mut server = start();
    check(
        &mut connect(&server),
        "CREATE STREAM TABLE gone (id int PRIMARY KEY, n int UNIQUE) TTL 1h VOLATILE
        CREATE STREAM TABLE kept (id int) WITH (TTL_SECONDS = 3600, VOLATILE = true)
        CREATE MATERIALIZED VIEW copied WITH (live = true) AS SELECT id FROM gone
        INSERT INTO kept VALUES (1); ALTER TABLE kept RESET (volatile); CREATE TABLE durable (id int)",
    );
    for signal in ["TERM", "KILL"] {
        check(
            &mut connect(&server),
            "INSERT INTO gone SELECT n, n FROM generate_series(1, 2500) n => count 2500
            INSERT INTO durable VALUES (1)",
        );
        server.stop(signal).expect("it ends");
        server = start();
        check(
            &mut connect(&server),
            "SELECT count(*) FROM gone => 0
            SELECT count(*) FROM kept => 1
            REFRESH MATERIALIZED VIEW copied
            SELECT count(*) FROM copied => 0",
        );
    }
}

#[test]
fn deleted_rows_are_recovered_after_rewrites_and_a_restore() {
    run_with_restore(&script("deletion"));
}

#[test]
fn rows_that_reql_or_a_cascade_deletes_are_kept() {
    run(&start_with(&[]).server, &script("deletion_by_reql"));
}

#[test]
fn reql_neither_reads_nor_breaks_plain_views() {
    run_with_restore(&script("views"));
}

fn run_with_restore(script: &str) {
    let directory = tempfile::tempdir().expect("a directory");
    let tool = |command: &[&str], database: &PhotonDb| {
        let mut tool = Command::new(server_binary());
        tool.args(command).arg(directory.path().join("dump.tar.gz"));
        let output = tool
            .args(["--connect", &format!("127.0.0.1:{}", database.server.port())])
            .output()
            .expect("it runs");
        assert!(output.status.success(), "{output:?}");
    };
    let [source, target] = [start_with(&[]), start_with(&[])];
    let (before, after) = script.split_once("[restore]\n").expect("a restore");
    run(&source.server, before);
    tool(&["dump", "--file"], &source);
    tool(&["restore"], &target);
    tool(&["restore", "--force"], &target);
    run(&target.server, after);
}

#[test]
fn feeds_copy_and_errors_only_have_own_rows() {
    let database = start_with(&[]);
    let [ann, bob] = &mut ["ann", "bob"].map(|name| restricted_user(&database.server, name));
    check(
        &mut database.connect(),
        "CREATE USER TABLE notes (id int PRIMARY KEY, body text)
        CREATE STREAM TABLE pings (body text) TTL 1h EPHEMERAL ACCESS LEVEL public
        INSERT INTO pings VALUES ('unheard') => count 1",
    );
    let mut watcher =
        Connection::open(database.server.port(), "bob", PASSWORD, PATIENCE).expect("it connects");
    let feeds = ["notes", "pings"].map(|table| {
        let feed = watcher
            .send(&format!("[1,{}]", term(&format!("r.table('{table}').changes()('new_val')('body')"))))
            .expect("it is sent");
        assert!(!watcher.receive(feed, PATIENCE).expect("the feed opens").is_error());
        feed
    });
    check(
        ann,
        "INSERT INTO notes VALUES (1, 'secret'); INSERT INTO pings VALUES ('open')\nSELECT * FROM pings => open",
    );
    let mut copy = bob.copy_in("COPY notes FROM STDIN").expect("it begins");
    copy.write_all(b"1\topen\n").expect("it is sent");
    assert_eq!(copy.finish().expect("it ends"), 1);
    for feed in feeds {
        watcher.send_continue(feed).expect("it is sent");
        assert_eq!(watcher.receive(feed, PATIENCE).expect("a change").rows, ["open"]);
    }
    let mut copied = String::new();
    bob.copy_out("COPY notes TO STDOUT").expect("it begins").read_to_string(&mut copied).expect("it ends");
    assert_eq!(copied, "1\topen\n");
    assert_eq!(failure(bob, "INSERT INTO notes VALUES (1)").detail(), Some("Key (id)=(1) already exists."));
    assert!(
        outcome(&mut database.connect(), "EXPLAIN SELECT * FROM notes ORDER BY _updated DESC LIMIT 5")
            .contains("notes_updated")
    );
}
