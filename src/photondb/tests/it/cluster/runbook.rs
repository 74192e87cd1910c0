//! Causes each symptom of the runbook, and runs the commands of its section.

use std::cell::Cell;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use tempfile::TempDir;

use super::ranges::{divide, divide_as_configured};
use super::returning::copy_folder;
use super::shards::{ask, assert_same_documents_in, create, run};
use super::{PROGRAM, Server, port, refusal, tool, try_request, wait, wait_for_line, wait_until_ready};

const PAGE: &str = include_str!("../../../../../docs/guide/runbook.md");
const NAMES: [&str; 3] = ["one", "two", "three"];
const TABLE: &str = "ticks";
/// A little longer than a report about the shards of a server counts.
const REPORT_LIFETIME: Duration = Duration::from_secs(3);

/// The cluster of the guide, on free ports.
struct Guide {
    servers: [Server; 3],
    folder: TempDir,
}

impl Guide {
    /// With a table in three shards, and the same documents in the table `whole`.
    fn new(replicas: usize) -> Self {
        let folder = TempDir::new().expect("a folder");
        let mut servers = NAMES.map(|name| Server::new(folder.path(), name));
        let [first, others @ ..] = &mut servers;
        first.start(&[]);
        [TABLE, "whole"].into_iter().for_each(|table| create(first, table));
        others.iter_mut().for_each(|server| server.join(first));
        wait_until_ready(first, 3);
        divide(&mut servers, &[TABLE], 3, replicas);
        Self { servers, folder }
    }

    fn wipe(&mut self, server: usize) {
        self.servers[server].kill();
        std::fs::remove_dir_all(&self.servers[server].directory).expect("removed");
    }

    /// Copies the directory of a server that does not run.
    fn take_snapshot(&self, server: usize) {
        let directory = &self.servers[server].directory;
        copy_folder(directory, &directory.with_extension("snapshot"));
    }

    fn restore_snapshot(&mut self, server: usize) {
        self.servers[server].kill();
        let directory = &self.servers[server].directory;
        copy_folder(&directory.with_extension("snapshot"), directory);
    }

    /// Runs the commands of a section. `after_start` is called with each server that they start.
    fn follow_with(&mut self, heading: &str, after_start: impl Fn(&mut Server)) {
        let (_, section) = PAGE.split_once(&format!("\n## {heading}\n")).expect("a section");
        let section = section.split("\n## ").next().unwrap_or_default();
        let (commands, _) =
            section.split_once("```sh\n").and_then(|(_, rest)| rest.split_once("```")).expect("commands");
        for line in commands.lines() {
            let line = self.with_own_ports(line);
            match line.strip_prefix("photondb serve ") {
                Some(arguments) => after_start(self.serve(arguments)),
                None => shell(self.folder.path(), &line),
            }
        }
    }

    fn follow(&mut self, heading: &str) {
        self.follow_with(heading, |_| {});
    }

    fn with_own_ports(&self, line: &str) -> String {
        let mut line = line.to_owned();
        for (offset, server) in (0..).zip(&self.servers) {
            for (first, own) in
                [(28015, server.driver_port), (29015, server.cluster_port), (29115, server.cluster_port)]
            {
                line = line.replace(&format!("localhost:{}", first + offset), &format!("127.0.0.1:{own}"));
            }
        }
        line
    }

    /// Starts a server. It has its own name and ports already.
    fn serve(&mut self, arguments: &str) -> &mut Server {
        let token = self.folder.path().join("token").display().to_string();
        let words: Vec<&str> =
            arguments.split(' ').map(|word| if word == "token" { &token } else { word }).collect();
        let name = words.chunks(2).find(|pair| pair[0] == "-d").expect("a directory")[1];
        let further = words.chunks(2).filter(|pair| !["-d", "-n", "-o", "--cluster-port"].contains(&pair[0]));
        let server = self.servers.iter_mut().find(|server| server.name == name).expect("a server");
        server.start(&further.flatten().copied().collect::<Vec<_>>());
        server
    }

    fn assert_complete(&self, server: usize) {
        assert_same_documents_in(&self.servers[server], TABLE);
    }

    fn issues(&self, server: usize) -> String {
        let critical =
            "r.db('rethinkdb').table('current_issues').filter({critical: true})('type').distinct()";
        run(&self.servers[server], critical)
    }
}

fn shell(folder: &Path, line: &str) {
    let script = format!("photondb() {{ \"$PROGRAM\" \"$@\"; }}; {line}");
    let output =
        Command::new("sh").args(["-c", &script]).env("PROGRAM", PROGRAM).current_dir(folder).output();
    let output = output.expect("it runs");
    assert!(output.status.success(), "{line}: {output:?}");
}

#[test]
#[ignore = "needs a cluster"]
fn every_section_with_commands_has_a_test() {
    let tests = include_str!("runbook.rs");
    let with_commands = PAGE.split("\n## ").filter(|section| section.contains("```"));
    for heading in with_commands.filter_map(|section| section.lines().next()) {
        assert!(tests.contains(&format!("\"{heading}\"")), "{heading}");
    }
}

#[test]
#[ignore = "long run; needs a cluster"]
fn servers_are_removed_only_while_a_majority_remains() {
    let mut guide = Guide::new(2);
    guide.servers[2].kill();
    // At once, before the leader has missed any answer.
    for arguments in [&["leave", "--yes"][..], &["remove", "one", "--yes"]] {
        let refused = refusal(&guide.servers[1], arguments);
        assert!(
            refused.contains("would lose its majority") && refused.contains("`three` cannot be"),
            "{refused}"
        );
    }
    wait("the issue", || guide.issues(0).contains("unreachable_server").then_some(()));
    assert!(tool(&guide.servers[2], &["status"]).status.success(), "the directory lists the other servers");
    guide.follow("A removal is refused");
    guide.servers[1].wait_for_success();
    guide.assert_complete(0);
}

#[test]
#[ignore = "needs a cluster"]
fn lost_servers_are_replaced() {
    let mut guide = Guide::new(2);
    guide.wipe(2);
    guide.follow("A server has lost its directory");
    wait_until_ready(&guide.servers[0], 3);
    guide.assert_complete(2);

    guide.servers[2].kill();
    wait("the issue", || guide.issues(0).contains("unreachable_server").then_some(()));
    guide.follow("A server is unreachable");
    wait_until_ready(&guide.servers[0], 2);
    guide.assert_complete(1);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn servers_return_late_and_from_snapshots() {
    let mut guide = Guide::new(1);
    guide.servers[2].kill();
    guide.take_snapshot(2);
    run(&guide.servers[0], "r.table('whole').update({round: 1})");
    guide.servers[2].start(&[]);
    guide.follow("A server is behind or cut off");
    let behind = "r.table('whole', {readMode: 'outdated'}).filter(d => d.hasFields('round').not()).count()";
    assert_eq!(run(&guide.servers[2], behind), "0");

    run(&guide.servers[0], "r.table('ticks').update({round: 1})");
    guide.assert_complete(2);
    guide.restore_snapshot(2);
    guide.follow("A disk was restored from a snapshot");
    (0..3).for_each(|server| guide.assert_complete(server));
}

#[test]
#[ignore = "long run; needs a cluster"]
fn writes_that_the_majority_has_lost_can_be_kept() {
    let mut guide = Guide::new(3);
    for server in [1, 2] {
        guide.servers[server].kill();
        guide.take_snapshot(server);
        guide.servers[server].start(&[]);
    }
    let mark = |text| format!("r.table('whole').limit(20).update({{mark: '{text}'}})");
    (0..10).for_each(|round| drop(run(&guide.servers[0], &mark(format!("kept {round}")))));
    guide.servers[0].stop();
    [1, 2].into_iter().for_each(|server| guide.restore_snapshot(server));
    // Their term must not be lower than that of the first server, which could otherwise be elected.
    for round in 0..4 {
        guide.servers[1..].iter_mut().filter(|_| round > 0).for_each(Server::kill);
        guide.servers[1..].iter_mut().for_each(|server| server.start(&[]));
        run(&guide.servers[1], &mark(format!("lost {round}")));
    }
    guide.servers[0].start(&[]);
    assert!(guide.servers[0].failure().contains("have accepted different writes"));

    guide.servers[1..].iter_mut().for_each(Server::kill);
    guide.follow(r#"A server ends with "have accepted different writes""#);
    assert_eq!(run(&guide.servers[0], "r.table('whole')('mark').distinct()"), r#"["kept 9"]"#);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn wiped_first_server_is_no_healthy_database() {
    let mut guide = Guide::new(2);
    guide.wipe(0);
    std::fs::remove_file(guide.servers[0].directory.with_extension("log")).expect("removed");
    guide.servers[0].start(&[]);
    wait("the issue", || guide.issues(0).contains("foreign_cluster").then_some(()));
    let port = wait_for_line(&guide.servers[0], "HTTP connections on port ").parse().expect("a port");
    let health = try_request(port, "GET /health/ready", "Accept: text/plain", "");
    assert!(health.starts_with("HTTP/1.1 503") && health.contains("another cluster"), "{health}");

    let mut connection = guide.servers[0].connect().expect("a login");
    for query in ["r.tableCreate('t')", "r.table('ticks')", "r.table('ticks').changes()"] {
        let refusal = super::ask(&mut connection, query).expect_err(query);
        assert!(refusal.contains("lost its directory"), "{refusal}");
    }
    let answer = try_request(port, "POST /api/query", "Content-Type: text/plain", "r.tableCreate('t')");
    assert!(answer.contains("lost its directory"), "{answer}");

    // Its peers start with their usual command, but it cannot join them with this directory.
    let [one, two, _] = &mut guide.servers;
    two.stop();
    two.start(&["--join", &one.address()]);
    assert_same_documents_in(two, TABLE);
    one.stop();
    one.join(two);
    assert!(one.failure().contains("belongs to another cluster"));

    guide.follow("A server has no tables, and the issue `foreign_cluster`");
    wait_until_ready(&guide.servers[1], 3);
    guide.assert_complete(0);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn all_servers_move() {
    let mut guide = Guide::new(1);
    guide.servers.iter_mut().for_each(Server::kill);
    // Two of them get the former addresses of others.
    let ports = [
        port::free_port().expect("a free port"),
        guide.servers[2].cluster_port,
        guide.servers[1].cluster_port,
    ];
    guide.servers.iter_mut().zip(ports).for_each(|(server, port)| server.cluster_port = port);
    guide.follow("The servers have new addresses");
    (0..3).for_each(|server| guide.assert_complete(server));

    let stored = "r.db('rethinkdb').table('replication').orderBy('name')('address')";
    let expected = format!("{:?}", [0, 2, 1].map(|server| guide.servers[server].address())).replace(' ', "");
    wait("the stored addresses", || (run(&guide.servers[0], stored) == expected).then_some(()));
    guide.servers.iter_mut().for_each(Server::kill);
    guide.servers.iter_mut().for_each(|server| server.start(&[]));
    guide.assert_complete(1);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn survivor_with_all_shards_is_repaired() {
    let mut guide = Guide::new(3);
    [0, 2].into_iter().for_each(|server| guide.servers[server].kill());
    guide.follow("The majority is lost");
    guide.assert_complete(1);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn shards_are_only_given_up_on_request_and_can_be_handed_back() {
    let mut guide = Guide::new(1);
    [0, 2].into_iter().for_each(|server| guide.servers[server].kill());
    let two = &guide.servers[1];
    wait("the issue", || {
        ask(two, "r.table('whole').status()('raft_leader')").ok().filter(|leader| leader == "null")
    });
    let by_query = ask(two, "r.table('whole').reconfigure({emergencyRepair: 'unsafe_rollback'})");
    for (refused, permission) in [
        (by_query.expect_err("refused"), "unsafe_rollback_or_erase"),
        (refusal(two, &["repair", "--yes"]), "--give-up-shards"),
    ] {
        assert!(refused.contains(permission) && refused.contains("`test.ticks`"), "{refused}");
    }
    assert!(tool(two, &["repair", "--yes", "--give-up-shards"]).status.success());
    wait("the issue", || guide.issues(1).contains("table_availability").then_some(()));

    // A killed server may still have documents that it had passed on, so only the sum is certain.
    let handed_back = Cell::new(0);
    guide.follow_with("A repair has given up shards", |server| {
        let ended = server.failure();
        assert!(ended.contains("was removed"), "{ended}");
        let count = ended
            .split_once("handed back ")
            .and_then(|(_, rest)| rest.split(' ').next()?.parse::<u32>().ok());
        handed_back.set(handed_back.get() + count.unwrap_or(0));
    });
    assert_eq!(handed_back.get(), 400);
    guide.servers[1].kill();
    guide.servers[1].start(&[]);
    guide.assert_complete(1);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn documents_that_a_stale_survivor_has_missed_are_imported() {
    let mut guide = Guide::new(3);
    let shard = "{primary_replica: 'one', replicas: ['one']}";
    run(
        &guide.servers[0],
        &format!("r.table('ticks').config().update({{shards: [{shard}, {shard}], partition: null}})"),
    );
    divide_as_configured(&mut guide.servers, &[TABLE]);
    let shards = "r.db('rethinkdb').table('replication').orderBy('name')('shards')";
    wait("the move", || (run(&guide.servers[0], shards) == "[2,0,0]").then_some(()));
    guide.servers[1].kill();
    for table in [TABLE, "whole"] {
        run(&guide.servers[0], &format!("r.table('{table}').getAll(7, 500).update({{at: r.epochTime(1)}})"));
    }
    [0, 2].into_iter().for_each(|server| guide.servers[server].kill());
    assert!(tool(&guide.servers[1], &["repair", "--yes", "--give-up-shards"]).status.success());
    guide.servers[1].start(&[]);
    wait("the repair", || guide.issues(1).contains("table_availability").then_some(()));
    guide.servers[0].start(&[]);
    assert!(guide.servers[0].failure().contains("598 documents that the cluster lacked, and has 2 more"));

    guide.follow(r#"A removed server has documents "in another version""#);
    run(&guide.servers[1], "r.table('whole').getAll(7, 500).update({at: r.epochTime(1)})");
    guide.assert_complete(1);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn lost_documents_are_erased() {
    let mut guide = Guide::new(1);
    guide.wipe(2);
    // While the last report of that server counts, its removal would move the replicas. That can rescue the documents
    // from snapshots which the others have retained since before the eviction.
    std::thread::sleep(REPORT_LIFETIME);
    let [one, _, three] = &mut guide.servers;
    three.join(one);
    assert!(three.failure().contains("some documents of the table `test.ticks`"));
    guide.follow("A shard is unavailable");
    assert_eq!(run(&guide.servers[1], "r.table('ticks')('text').count()"), "400");

    // The directory of one member, used for a single server.
    guide.servers[..2].iter_mut().for_each(Server::stop);
    let check = |folder: &Path| {
        Command::new(PROGRAM).args(["check", "one"]).current_dir(folder).output().expect("it runs")
    };
    assert!(check(guide.folder.path()).status.success());
    assert!(refusal(&guide.servers[0], &["repair", "--yes"]).contains("`test.ticks`"));
    std::fs::remove_dir_all(guide.servers[0].directory.join("cluster")).expect("removed");
    let checked = check(guide.folder.path());
    assert!(
        !checked.status.success()
            && String::from_utf8_lossy(&checked.stdout).contains("200 documents missing")
    );
    guide.servers[0].start_alone();
    assert_eq!(guide.issues(0), r#"["table_availability"]"#);
    guide.follow("A shard is unavailable");
    assert_eq!(run(&guide.servers[0], "r.table('ticks')('text').count()"), "200");
    assert_eq!(guide.issues(0), "[]");
    guide.servers[0].stop();
    assert!(check(guide.folder.path()).status.success());
}
