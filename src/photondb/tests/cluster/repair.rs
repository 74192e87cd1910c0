//! Recovery after the majority of the servers is lost.

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;
use tempfile::TempDir;

use super::{Server, cluster, insert, refusal, states, tool, wait_until_ready};

fn repair(server: &Server, arguments: &[&str]) {
    let output = tool(server, &[&["repair", "--yes"], arguments].concat());
    assert!(output.status.success(), "{output:?}");
}

fn count(server: &Server) -> Datum {
    server.run(&Term::table("scores").count())
}

#[test]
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
