//! Servers that join, leave or start with options and directories that do not fit.

use std::net::{TcpListener, UdpSocket};
use std::process::Command;

use photondb::ClusterMember;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_mesh::MemberFiles;
use tempfile::TempDir;

use super::shards::run;
use super::{Server, cluster, insert, port, states, tool, wait, wait_for_line, wait_until_ready};

const SECRET: [&str; 2] = ["--cluster-secret", "a secret for the servers of this test only"];

fn join(server: &mut Server, member: &Server, arguments: &[&str]) {
    server.start(&[&SECRET[..], &["--join", &member.address()], arguments].concat());
}

fn first(folder: &TempDir) -> Server {
    let mut first = Server::new(folder.path(), "ann");
    first.start(&SECRET);
    run(&first, "r.tableCreate('scores')");
    first
}

fn count(server: &Server) -> Datum {
    server.run(&Term::table("scores").count())
}

#[test]
#[ignore = "long run; needs a cluster"]
fn servers_that_could_not_work_do_not_join() {
    let folder = TempDir::new().expect("a folder");
    let (ann, mut bob) = (first(&folder), Server::new(folder.path(), "bob"));
    let taken = TcpListener::bind(("127.0.0.1", bob.driver_port)).expect("a port");
    join(&mut bob, &ann, &[]);
    assert!(bob.failure().contains("the port is in use"));
    drop(taken);

    join(&mut bob, &ann, &["--canonical-address", &ann.address()]);
    assert!(bob.failure().contains("already belongs to a cluster"));
    let silent = UdpSocket::bind("127.0.0.1:0").expect("a port");
    join(&mut bob, &ann, &["--canonical-address", &silent.local_addr().expect("an address").to_string()]);
    wait_for_line(&bob, "the leader cannot reach this server");
    bob.kill();
    assert!(!ClusterMember::exists(&bob.directory));
    assert_eq!(states(&ann).map(|states| states.len()), Some(1));

    let address = format!("localhost:{}", bob.cluster_port);
    join(&mut bob, &ann, &["--canonical-address", &address]);
    wait_until_ready(&ann, 2);
    let addresses =
        run(&ann, "r.db('rethinkdb').table('replication').filter({name: 'bob'})('address').nth(0)");
    assert_eq!(addresses, format!("{address:?}"));
}

#[test]
#[ignore = "long run; needs a cluster"]
fn copy_of_a_running_member_does_not_start() {
    let folder = TempDir::new().expect("a folder");
    let [ann, mut bob, _eve] = cluster(folder.path());
    bob.stop();
    let mut copy = Server::new(folder.path(), "copy");
    assert!(
        Command::new("cp")
            .arg("-r")
            .args([&bob.directory, &copy.directory])
            .status()
            .expect("it runs")
            .success()
    );
    bob.start(&[]);
    assert_eq!(count(&bob), Datum::from(1));
    copy.start(&[]);
    assert!(copy.failure().contains(&format!("already runs at {}", bob.address())));

    // The original moves.
    bob.kill();
    bob.cluster_port = port::free_port().expect("a free port");
    bob.start(&[]);
    insert(&ann, 1);
    assert_eq!(count(&bob), Datum::from(2));
    wait_until_ready(&ann, 3);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn clusters_with_the_same_secret_stay_apart() {
    let folder = TempDir::new().expect("a folder");
    let mut ann = first(&folder);
    let [mut bob, mut eve, mut joe] = ["bob", "eve", "joe"].map(|name| Server::new(folder.path(), name));
    [&mut bob, &mut eve].into_iter().for_each(|server| join(server, &ann, &[]));
    wait_until_ready(&ann, 3);
    ann.kill();
    std::fs::remove_dir_all(&ann.directory).expect("removed");
    ann.start(&SECRET);
    let issues = "r.db('rethinkdb').table('current_issues')('type').distinct()";
    wait("the issue", || run(&ann, issues).contains("foreign_cluster").then_some(()));
    // Its second member has the number of `bob`.
    join(&mut joe, &ann, &[]);
    wait_until_ready(&ann, 2);
    insert(&bob, 1);
    assert_eq!((count(&eve), run(&joe, "r.tableList()")), (Datum::from(1), "[]".to_owned()));
    assert!(tool(&bob, &["remove", "ann", "--yes"]).status.success());
    wait_until_ready(&bob, 2);
    wait_until_ready(&ann, 2);
}

#[test]
#[ignore = "long run"]
fn server_has_left_although_its_command_was_killed() {
    let folder = TempDir::new().expect("a folder");
    let [ann, _bob, mut eve] = cluster(folder.path());
    for is_running in [true, false] {
        // The first step of `leave`, and then only the removal.
        let leaving = MemberFiles::begin_leaving(&eve.directory).expect("written");
        if !is_running {
            eve.kill();
        }
        assert!(tool(&ann, &["remove", "eve", "--yes"]).status.success());
        drop(leaving);
        if is_running {
            eve.wait_for_success();
        }
        eve.join(&ann);
        wait_until_ready(&ann, 3);
        assert_eq!(count(&eve), Datum::from(1));
    }
}
