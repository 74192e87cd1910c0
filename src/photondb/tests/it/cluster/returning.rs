//! Servers that return, catch up, and hand the leadership over.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::thread;

use photondb_client::Term;
use photondb_datum::Datum;
use tempfile::TempDir;

use super::shards::{assert_same_documents, run, sharded};
use super::{PROGRAM, Server, ask, cluster, insert, leader, refusal, term, tool, wait, wait_for_line};

fn log(server: &Server) -> String {
    fs::read_to_string(server.directory.with_extension("log")).expect("a log")
}

#[track_caller]
pub(super) fn succeed(server: &Server, arguments: &[&str]) {
    let output = tool(server, arguments);
    assert!(output.status.success(), "{output:?}\n{}", log(server));
}

pub(super) fn catch_up(server: &Server) {
    succeed(server, &["wait", "--timeout", "120"]);
}

/// Replaces a folder by a copy of another one.
pub(super) fn copy_folder(from: &Path, to: &Path) {
    drop(fs::remove_dir_all(to));
    assert!(Command::new("cp").arg("-R").args([from, to]).status().expect("it runs").success());
}

/// The servers with the leader first.
fn by_role(mut servers: [Server; 3]) -> [Server; 3] {
    let leader = leader(&servers);
    servers.swap(0, leader);
    servers
}

#[test]
#[ignore = "long run; needs a cluster"]
fn servers_recover_from_older_snapshots() {
    let folder = TempDir::new().expect("a folder");
    let [mut former_leader, other, _third] = by_role(sharded(folder.path(), 3, 1));
    let (server, snapshot) = (&mut former_leader, folder.path().join("snapshot"));
    server.kill();
    copy_folder(&server.directory, &snapshot);
    server.start(&[]);
    let (directory, raft_log) = (server.directory.clone(), Path::new("cluster/log"));
    let mishaps: [&dyn Fn(); 3] = [
        &|| copy_folder(&snapshot, &directory),
        &|| copy_folder(&snapshot.join(raft_log), &directory.join(raft_log)),
        &|| fs::remove_dir_all(directory.join(raft_log)).expect("removed"),
    ];
    for (round, mishap) in mishaps.into_iter().enumerate() {
        for table in ["t", "whole"] {
            run(&other, &format!("r.table('{table}').update({{round: {round}}})"));
        }
        catch_up(server);
        server.kill();
        mishap();
        server.start(&[]);
        catch_up(server);
        // Each server has the only replica of a shard.
        assert_same_documents(server);
        assert_same_documents(&other);
    }
    assert!(
        log(server).contains("has all changes again") && !log(server).contains("panic"),
        "{}",
        log(server)
    );
}

#[test]
fn the_only_server_needs_its_log_or_a_repair() {
    let folder = TempDir::new().expect("a folder");
    let mut ann = Server::new(folder.path(), "ann");
    ann.start(&[]);
    run(&ann, "r.tableCreate('t')");
    ann.stop();
    let directory = ann.directory.clone();
    let offline =
        |words: &[&str]| Command::new(PROGRAM).args(words).arg(&directory).output().expect("it runs");
    let checked = offline(&["check"]);
    assert!(checked.status.success() && String::from_utf8_lossy(&checked.stdout).contains("cluster/log"));

    fs::remove_dir_all(directory.join("cluster/log")).expect("removed");
    assert!(!offline(&["check"]).status.success());
    let refused = offline(&["serve", "--driver-port=0", "--no-http-admin", "-d"]);
    assert!(String::from_utf8_lossy(&refused.stderr).contains("photondb cluster repair"), "{refused:?}");
    assert!(!offline(&["check"]).status.success(), "the new, empty log is no better");

    succeed(&ann, &["repair", "--yes"]);
    ann.start(&[]);
    assert_eq!(run(&ann, "r.table('t').count()"), "0");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn servers_are_only_ready_after_they_have_caught_up() {
    let folder = TempDir::new().expect("a folder");
    let [mut ann, mut bob] = ["ann", "bob"].map(|name| Server::new(folder.path(), name));
    assert!(refusal(&ann, &["wait", "--timeout", "0"]).contains("is not the data directory"));
    ann.start(&[]);
    catch_up(&ann);
    // The command waits for a server that has not even started.
    let mut waiting = Command::new(PROGRAM);
    waiting.args(["cluster", "wait", "--timeout", "120", "-d"]).arg(&bob.directory);
    let waiting = thread::spawn(move || waiting.output().expect("it runs"));
    bob.join(&ann);
    assert!(waiting.join().expect("it ends").status.success());
    succeed(&bob, &["ready"]);

    ann.kill();
    assert!(refusal(&ann, &["ready"]).contains("does not run"));
    bob.stop();
    bob.start(&[]);
    // It answers, but no leader has reached it.
    wait("an answer", || tool(&bob, &["status"]).status.success().then_some(()));
    assert!(refusal(&bob, &["ready"]).contains("has not caught up"));
    ann.start(&[]);
    wait("readiness", || tool(&bob, &["ready"]).status.success().then_some(()));
}

#[test]
#[ignore = "long run"]
fn a_server_that_is_far_behind_copies_once_and_answers_reads() {
    let folder = TempDir::new().expect("a folder");
    let [leader, _other, mut away] = by_role(cluster(folder.path()));
    away.kill();
    // More than the leader keeps of its log.
    let megabyte = Datum::string("x".repeat(1 << 20));
    for id in 0..100 {
        leader.run(
            &Term::table("scores").insert(Datum::object([("id", id.into()), ("text", megabyte.clone())])),
        );
    }
    away.start(&[]);
    wait_for_line(&away, "copies all data again");
    let mut connection = away.connect().expect("a connection");
    assert_eq!(ask(&mut connection, "r.table('scores').get(99)('id')").as_deref(), Ok("99"));
    assert!(!tool(&away, &["ready"]).status.success());
    thread::scope(|scope| {
        let waiting = scope.spawn(|| catch_up(&away));
        (1000..).take_while(|_| !waiting.is_finished()).for_each(|id| insert(&leader, id));
    });
    let counts = ["copies all data again", "Server ready"].map(|line| log(&away).matches(line).count());
    assert_eq!(counts, [1, 3], "it has joined, returned, and restarted with the copy");
    succeed(&away, &["ready"]);
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "long run"]
fn a_server_restarts_after_its_program_was_replaced() {
    let folder = TempDir::new().expect("a folder");
    // A link needs the file system of the program.
    let programs = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).expect("a folder");
    let [mut ann, mut bob] = ["ann", "bob"].map(|name| Server::new(folder.path(), name));
    ann.program = programs.path().join("photondb");
    fs::hard_link(PROGRAM, &ann.program).expect("a link");
    ann.start(&[]);
    catch_up(&ann);
    bob.join(&ann);
    catch_up(&bob);
    bob.kill();
    fs::remove_file(std::mem::replace(&mut ann.program, PROGRAM.into())).expect("removed");
    wait("a repair", || tool(&ann, &["repair", "--yes"]).status.success().then_some(()));
    catch_up(&ann);
    let process = ann.process.as_ref().expect("it runs").id();
    assert_eq!(fs::read_to_string(format!("/proc/{process}/comm")).expect("a name"), "photondb\n");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn short_writes_continue_while_a_stopping_leader_waits_for_a_long_one() {
    let folder = TempDir::new().expect("a folder");
    let [mut leader, other, _third] = by_role(cluster(folder.path()));
    // The long write lasts until this listener answers.
    let web = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}/", web.local_addr().expect("an address"));
    let [mut long, mut short] = [(); 2].map(|()| wait("a connection", || other.connect()));
    let stopping = leader.directory.with_extension("log");
    thread::scope(|scope| {
        let query = format!("r.table('scores').insert({{page: r.http('{url}')}})('inserted')");
        let writing = scope.spawn(move || ask(&mut long, &query));
        let (mut request, _) = web.accept().expect("a request");
        assert!(request.read(&mut [0; 4096]).expect("readable") > 0);
        scope.spawn(|| leader.stop());
        wait("the signal", || fs::read_to_string(&stopping).ok()?.contains("stopping").then_some(()));
        for _ in 0..3 {
            assert_eq!(ask(&mut short, "r.table('scores').insert({})('inserted')").as_deref(), Ok("1"));
        }
        request.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n7").expect("sent");
        assert_eq!(writing.join().expect("it ends").as_deref(), Ok("1"));
    });
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_stopping_leader_does_not_wait_for_the_clients_of_a_killed_server() {
    let folder = TempDir::new().expect("a folder");
    let [mut leader, other, mut killed] = by_role(cluster(folder.path()));
    let _connection = wait("a connection", || killed.connect());
    killed.kill();
    killed.start(&[]);
    catch_up(&killed);
    leader.stop();
    insert(&other, 1);
    assert!(!log(&leader).contains("take too long"), "{}", log(&leader));
}

#[test]
#[ignore = "long run; needs a cluster"]
fn feeds_report_the_loss_of_the_majority() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = cluster(folder.path());
    // The leader survives first, and then a follower.
    for step in 0..photondb_sample::size(1, 2, "survivors") as usize {
        let survivor = (leader(&servers) + step) % 3;
        servers.swap(0, survivor);
        let [survivor, others @ ..] = &mut servers;
        let [mut tables, mut hosts] = [(); 2].map(|()| wait("a connection", || survivor.connect()));
        let query =
            "r.db('rethinkdb').table('table_status').changes()('new_val')('status')('ready_for_writes')";
        let mut is_writable = tables.cursor(&term(query).start()).expect("a feed");
        let query =
            "r.db('rethinkdb').table('server_status').changes().filter({new_val: null})('old_val')('name')";
        let lost = hosts.cursor(&term(query).start()).expect("a feed");
        others.iter_mut().for_each(Server::kill);
        assert!(is_writable.any(|row| row.expect("a change") == Datum::Bool(false)));
        assert_eq!(lost.take(2).flatten().count(), 2);

        let mut connection = wait("a connection", || survivor.connect());
        let query = "r.table('scores').status().changes({includeInitial: true})('new_val')('status')('ready_for_reads')";
        let first = connection.cursor(&term(query).start()).expect("a new feed").next();
        assert_eq!(first.expect("a row").expect("a status"), Datum::Bool(false));
        others.iter_mut().for_each(|server| server.start(&[]));
        assert!(is_writable.any(|row| row.expect("a change") == Datum::Bool(true)));
        others.iter().for_each(catch_up);
    }
}

#[test]
#[ignore = "long run; needs a cluster"]
fn removing_a_dead_server_waits_for_the_new_replicas() {
    let folder = TempDir::new().expect("a folder");
    let [leader, _other, mut dead] = by_role(sharded(folder.path(), 3, 2));
    dead.kill();
    wait("the removal", || {
        tool(&leader, &["remove", &dead.name, "--dead", "--yes"]).status.success().then_some(())
    });
    let copies = "r.db('rethinkdb').table('replication')('shards').reduce((a, b) => a.add(b))";
    assert_eq!(run(&leader, copies), "6");
}
