//! Recovery after the majority of the servers is lost.

use photondb_client::{Connection, Options, Term};
use photondb_datum::Datum;
use photondb_reql::TermType;
use tempfile::TempDir;

use super::{
    Server, ask, cluster, insert, leader, log_in, post, refusal, request, states, term, tool, try_request,
    wait, wait_for_line, wait_until_ready,
};

fn repair(server: &Server, arguments: &[&str]) {
    let output = tool(server, &[&["repair", "--yes"], arguments].concat());
    assert!(output.status.success(), "{output:?}");
}

fn count(server: &Server) -> Datum {
    server.run(&Term::table("scores").count())
}

#[test]
#[ignore = "long run; needs a cluster"]
fn last_server_continues_and_lost_ones_cannot_return() {
    let folder = TempDir::new().expect("a folder");
    let [mut ann, mut bob, mut eve] = cluster(folder.path());
    assert!(refusal(&bob, &["repair", "--yes"]).contains("needs no repair"));
    eve.kill();
    assert!(refusal(&bob, &["repair", "--yes"]).contains("needs no repair"));
    // Each of these is stored by both remaining servers.
    (0..20).for_each(|id| insert(&ann, id));
    ann.kill();
    assert!(refusal(&bob, &["repair"]).contains("confirm with --yes"));
    repair(&bob, &[]);
    assert_eq!(states(&bob), Some(vec![("bob".to_owned(), "leader".to_owned())]));
    insert(&bob, 20);
    assert_eq!(count(&bob), Datum::from(22));
    // The table was placed on a lost server.
    let waited = bob.run(&Term::call(TermType::Wait, &[Term::table("scores")], &[("timeout", 10.into())]));
    assert_eq!(waited.get("ready"), Some(Datum::from(1)));

    // Together, they are a majority of the old cluster.
    ann.start(&[]);
    eve.start(&[]);
    assert!(ann.failure().contains("was removed") && eve.failure().contains("was removed"));
    bob.kill();
    ann.start(&[]);
    assert!(ann.failure().contains("was removed"), "it remembers that");
    bob.start(&[]);

    for server in [&mut ann, &mut eve] {
        std::fs::remove_dir_all(&server.directory).expect("removed");
        server.join(&bob);
    }
    wait_until_ready(&bob, 3);
    bob.kill();
    insert(&eve, 21);
    assert_eq!(count(&ann), Datum::from(23));
}

#[test]
#[ignore = "long run"]
fn data_directory_is_recovered_at_another_address() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = cluster(folder.path());
    insert(&servers[2], 1);
    assert_eq!(count(&servers[2]), Datum::from(2));
    servers.iter_mut().for_each(Server::kill);
    let mut moved = Server::new(folder.path(), "eve");
    assert!(refusal(&moved, &["repair", "--yes", "--address", "db1"]).contains("a host and a port"));
    repair(&moved, &["--address", &moved.address()]);
    assert!(refusal(&moved, &["repair", "--yes"]).contains("already requested"));
    moved.start(&[]);
    let mut new = Server::new(folder.path(), "new");
    new.join(&moved);
    wait_until_ready(&moved, 2);
    assert_eq!(count(&new), Datum::from(2));
}

#[test]
#[ignore = "long run"]
fn repair_is_cancelled_if_the_majority_has_returned() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = cluster(folder.path());
    servers.iter_mut().for_each(Server::kill);
    repair(&servers[0], &[]);
    servers[1..].iter_mut().for_each(|server| server.start(&[]));
    insert(&servers[1], 1);
    servers[0].start(&[]);
    wait_until_ready(&servers[0], 3);
    assert_eq!(count(&servers[0]), Datum::from(2));
}

#[test]
#[ignore = "long run"]
fn repaired_stranger_at_the_address_of_a_member_is_ignored() {
    let folder = TempDir::new().expect("a folder");
    let [mut ann, bob, mut old] = cluster(folder.path());
    old.kill();
    assert!(tool(&ann, &["remove", "eve", "--yes"]).status.success());
    let mut new = Server::new(folder.path(), "new");
    new.cluster_port = old.cluster_port;
    new.join(&ann);
    wait_until_ready(&ann, 3);
    new.kill();
    repair(&old, &[]);
    old.start(&[]);
    wait_until_ready(&old, 1);
    // At its start, a server asks all others whether it is still a member.
    ann.kill();
    ann.start(&[]);
    insert(&ann, 1);
    assert_eq!([count(&bob), count(&old)], [Datum::from(2), Datum::from(1)]);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn survivor_describes_the_cluster_and_is_repaired_by_a_query() {
    let folder = TempDir::new().expect("a folder");
    let [mut ann, mut bob, mut eve] = cluster(folder.path());
    for query in [
        "r.tableCreate('other')",
        "r.db('rethinkdb').table('users').insert({id: 'joe', password: false})",
        "r.db('test').grant('joe', {config: true})",
    ] {
        bob.run(&term(query));
    }
    assert_eq!(count(&bob), Datum::from(1));
    ann.kill();
    eve.kill();
    wait_without_leader(&bob);

    let mut admin = wait("a login without a leader", || bob.connect());
    let mut run = |query: &str| ask(&mut admin, query);
    let status = "r.table('scores').status()('status').values()";
    assert_eq!(run(status), Ok("[false,true,false,false]".to_owned()));
    assert_eq!(run("r.table('scores', {readMode: 'outdated'}).count()"), Ok("1".to_owned()));
    let issues = "r.db('rethinkdb').table('current_issues').filter({critical: true})('type').distinct()";
    assert_eq!(run(issues), Ok(r#"["table_availability","unreachable_server"]"#.to_owned()));
    let servers = "r.db('rethinkdb').table('server_status')('network')('connected_to').coerceTo('array')";
    assert_eq!(run(servers), Ok("[{}]".to_owned()));
    let members = "r.db('rethinkdb').table('replication').orderBy('name')('state')";
    assert_eq!(run(members), Ok(r#"["unreachable","ready","unreachable"]"#.to_owned()));
    let refused = run("r.table('scores').insert({id: 1})").expect_err("there is no leader");
    assert!(
        refused.contains("Cannot perform write: The primary replica isn't connected to a quorum"),
        "{refused}"
    );

    // None of these may repair anything.
    let repair = |table: &str, options: &str| {
        format!("r.table('{table}').reconfigure({{emergencyRepair: 'unsafe_rollback'{options}}})('repaired')")
    };
    assert_eq!(run(&repair("scores", ", dryRun: true")), Ok("0".to_owned()));
    assert!(run(&repair("missing", "")).is_err_and(|error| error.contains("does not exist")));
    assert_eq!(run(&format!("r.branch(false, {}, 7)", repair("scores", ""))), Ok("7".to_owned()));
    let mut options = Options::new("127.0.0.1", bob.driver_port);
    options.user = "joe".into();
    let refused = ask(&mut Connection::open(&options).expect("a connection"), &repair("scores", ""));
    assert!(refused.is_err_and(|error| error.contains("`config` permission")));
    assert_eq!(run(status), Ok("[false,true,false,false]".to_owned()));

    assert_eq!(
        [run(&repair("scores", "")), run(&repair("other", ""))],
        [Ok("1".to_owned()), Ok("1".to_owned())]
    );
    assert_eq!(run("r.db('test').wait()('ready')"), Ok("2".to_owned()));
    assert_eq!(run("r.table('scores').insert({id: 1})('inserted')"), Ok("1".to_owned()));
    bob.kill();
    bob.start(&[]);
    assert_eq!(count(&bob), Datum::from(2));
    ann.start(&[]);
    assert!(ann.failure().contains("was removed"));
}

/// Kills all servers but one that does not lead, and waits until it has noticed the loss. Returns its HTTP port.
fn isolate_follower(servers: &mut [Server; 3]) -> u16 {
    let survivor = (leader(servers) + 1) % 3;
    servers[(survivor + 1) % 3].kill();
    // Only the survivor can acknowledge this write, from which it learns that the earlier ones are committed.
    insert(&servers[(survivor + 2) % 3], 1);
    servers[(survivor + 2) % 3].kill();
    wait_without_leader(&servers[survivor]);
    wait_for_line(&servers[survivor], "HTTP connections on port ").parse().expect("a port")
}

#[test]
#[ignore = "long run"]
fn survivor_serves_the_admin_interface() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = cluster(folder.path());
    // The survivor has no clients before, so it has had no reason to load the users.
    let first = &servers[leader(&servers)];
    first.run(&term("r.db('rethinkdb').table('users').insert({id: 'ida', password: 'x'})"));
    first.run(&term("r.db('rethinkdb').grant('ida', {read: true})"));
    let port = isolate_follower(&mut servers);

    let page = || try_request(port, "GET /_admin/", "Accept: text/html", "");
    wait("the interface", || page().contains("<title>PhotonDB</title>").then_some(()));
    let ida = log_in(port, "ida", "x");
    let wrong = r#"{"user":"ida","password":"y"}"#;
    let refused = try_request(port, "POST /api/login", "Content-Type: application/json", wrong);
    assert!(refused.starts_with("HTTP/1.1 401"), "{refused}");
    assert!(request(port, "GET /api/session", &ida, "").contains(r#""user":"ida""#));
    let issues = post(port, "/api/query", &ida, "r.db('rethinkdb').table('current_issues')('type')");
    assert!(issues.contains("unreachable_server"), "{issues}");
    for (path, reason) in [("/health/ready", "no quorum"), ("/api/tables/scores/documents/1", "NoLeader")] {
        let refused = try_request(port, &format!("GET {path}"), &ida, "");
        assert!(refused.starts_with("HTTP/1.1 503") && refused.contains(reason), "{refused}");
    }
}

fn wait_without_leader(server: &Server) {
    wait("the end of the leadership", || {
        states(server)?.iter().all(|(_, state)| state == "no leader").then_some(())
    });
}
