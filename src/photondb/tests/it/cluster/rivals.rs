//! Directories with an outdated list of members, which must not become a second cluster.

use std::fs;
use std::thread;

use tempfile::TempDir;

use super::returning::{catch_up, copy_folder, succeed};
use super::shards::run;
use super::{Server, cluster, insert, leader, refusal, tool, wait, wait_until_ready};

const COUNT: &str = "r.table('scores').count()";

fn join(folder: &TempDir, name: &str, member: &Server) -> Server {
    let mut server = Server::new(folder.path(), name);
    server.join(member);
    catch_up(&server);
    server
}

fn first(folder: &TempDir) -> Server {
    let mut ann = Server::new(folder.path(), "ann");
    ann.start(&[]);
    run(&ann, "r.tableCreate('scores')");
    insert(&ann, 0);
    ann
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_server_returns_although_it_knows_none_of_the_others() {
    let folder = TempDir::new().expect("a folder");
    let [mut away, bob, eve] = cluster(folder.path());
    away.stop();
    let newer = ["dan", "fay"].map(|name| join(&folder, name, &bob));
    [&bob, &eve].into_iter().for_each(|server| succeed(server, &["leave", "--yes"]));
    insert(&newer[0], 1);
    away.start(&[]);
    catch_up(&away);
    assert_eq!(run(&away, COUNT), "2");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn servers_learn_of_a_repair_from_followers_and_newer_members() {
    let folder = TempDir::new().expect("a folder");
    let [mut ann, bob, mut eve] = cluster(folder.path());
    [&mut ann, &mut eve].into_iter().for_each(Server::kill);
    wait("a repair", || tool(&bob, &["repair", "--yes"]).status.success().then_some(()));
    assert!(refusal(&eve, &["repair", "--yes"]).contains("continues without this server"));
    let [dan, fay] = ["dan", "fay"].map(|name| join(&folder, name, &bob));
    let mut servers = [bob, dan, fay];
    while leader(&servers) == 0 {
        servers[0].stop();
        insert(&servers[1], 1);
        servers[0].start(&[]);
        catch_up(&servers[0]);
    }
    ann.start(&[]);
    assert!(ann.failure().contains("was removed"));
    servers[0].stop();
    eve.start(&["--join", &servers[1].address()]);
    assert!(eve.failure().contains("was removed"));
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_snapshot_of_the_only_member_ends_when_others_have_joined() {
    let folder = TempDir::new().expect("a folder");
    let (mut ann, snapshot) = (first(&folder), folder.path().join("snapshot"));
    ann.stop();
    copy_folder(&ann.directory, &snapshot);
    ann.start(&[]);
    let mut bob = join(&folder, "bob", &ann);
    ann.kill();
    copy_folder(&snapshot, &ann.directory);
    ann.start(&[]);
    assert!(ann.failure().contains("was the only member"));

    // It remembers that, but can be repaired.
    bob.kill();
    ann.start(&[]);
    assert!(ann.failure().contains("was the only member"));
    succeed(&ann, &["repair", "--yes"]);
    ann.start(&[]);
    assert_eq!(run(&ann, COUNT), "1");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_server_that_has_left_keeps_its_data_until_it_is_admitted() {
    let folder = TempDir::new().expect("a folder");
    let mut ann = first(&folder);
    let mut bob = join(&folder, "bob", &ann);
    succeed(&bob, &["leave", "--yes"]);
    bob.wait_for_success();
    assert!(refusal(&bob, &["repair", "--yes"]).contains("continues without this server"));
    ann.kill();
    fs::remove_dir_all(&ann.directory).expect("removed");
    bob.start(&["--join", &ann.address()]);
    assert!(bob.failure().contains("needs a token"));

    // Its usual --join names a server that has founded another cluster.
    succeed(&bob, &["repair", "--yes"]);
    ann.start(&[]);
    wait_until_ready(&ann, 1);
    bob.start(&["--join", &ann.address()]);
    catch_up(&bob);
    assert_eq!(run(&bob, COUNT), "1");
}

#[test]
#[ignore = "long run"]
fn at_most_one_of_two_survivors_is_repaired() {
    let folder = TempDir::new().expect("a folder");
    let [mut ann, mut bob, eve] = cluster(folder.path());
    let survivors = [eve, join(&folder, "dan", &ann)];
    survivors.iter().for_each(catch_up);
    [&mut ann, &mut bob].into_iter().for_each(Server::kill);
    let outputs = thread::scope(|scope| {
        let repairs = survivors.each_ref().map(|server| scope.spawn(|| tool(server, &["repair", "--yes"])));
        repairs.map(|repair| repair.join().expect("it ends"))
    });
    assert!(outputs.iter().any(|output| !output.status.success()), "{outputs:?}");
    if outputs.iter().all(|output| !output.status.success()) {
        wait("a repair", || {
            survivors.iter().find(|server| tool(server, &["repair", "--yes"]).status.success())
        });
    }
}
