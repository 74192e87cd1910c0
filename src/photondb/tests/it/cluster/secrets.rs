//! Servers follow the files with the secret of their cluster and the password of `admin`.

use std::fs;

use photondb_client::{Connection, Options};
use tempfile::TempDir;

use super::{Server, ask, leader, term, wait, wait_for_line, wait_until_ready};

const ISSUES: &str = "r.db('rethinkdb').table('current_issues')('type').coerceTo('array')";

fn log_in(server: &Server, password: &str) -> Option<Connection> {
    let mut options = Options::new("127.0.0.1", server.driver_port);
    options.password = password.into();
    Connection::open(&options).ok()
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_new_secret_replaces_the_old_one_when_all_servers_have_it() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = ["ann", "bob", "eve", "old"].map(|name| Server::new(folder.path(), name));
    let give = |server: &Server, letter: &str| {
        let file = server.directory.with_extension("secret");
        fs::write(&file, format!("{}\r\n", letter.repeat(32))).expect("written");
        format!("--cluster-secret-file={}", file.display())
    };
    let join = format!("--join={}", servers[0].address());
    let [ann, bob, ..] = &mut servers;
    ann.start(&[&give(ann, "a")]);
    bob.start(&[&give(bob, "a"), &join]);
    wait_until_ready(ann, 2);

    // The leader lists the issues, although only the other server knows of the change.
    let leader = leader(&servers);
    give(&servers[1 - leader], "b");
    let has_issue = || servers[0].run(&term(ISSUES)).print().contains("cluster_secrets_differ");
    wait("an issue", || has_issue().then_some(()));
    give(&servers[leader], "b");
    for server in &servers[..2] {
        wait_for_line(server, "refuses the old one now");
    }
    wait("the end of the issue", || (!has_issue()).then_some(()));

    // The new secret was stored.
    let [ann, _, eve, old] = &mut servers;
    ann.kill();
    ann.start(&[]);
    eve.start(&[&give(eve, "b"), &join]);
    wait_until_ready(ann, 3);
    old.start(&[&give(old, "a"), &join]);
    wait_for_line(old, "waiting for a cluster");
    assert!(!old.directory.join("data").exists());
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_member_sets_the_initial_password_before_it_has_clients() {
    let folder = TempDir::new().expect("a folder");
    let [ann, mut bob, _eve] = super::cluster(folder.path());
    bob.stop();
    bob.start(&["--initial-password=first"]);
    wait("the password", || {
        assert!(log_in(&bob, "").is_none());
        log_in(&bob, "first")
    });
    assert!(log_in(&ann, "").is_none() && log_in(&ann, "first").is_some());
}

/// Waits for a number of changes. Trying a password again and again would make the server refuse logins for a while.
fn wait_for_changes(server: &Server, count: usize) {
    let log = || fs::read_to_string(server.directory.with_extension("log")).expect("a log");
    wait("a new password", || (log().matches("was set from its file").count() == count).then_some(()));
}

#[test]
#[ignore = "needs a cluster"]
fn of_a_password_and_its_file_the_changed_one_wins() {
    let folder = TempDir::new().expect("a folder");
    let file = folder.path().join("password");
    let flag = format!("--admin-password-file={}", file.display());
    let mut server = Server::new(folder.path(), "ann");

    // Like a restored directory, this one has never followed the file.
    server.start_with(&["--initial-password=restored"]);
    wait("the start", || log_in(&server, "restored"));
    server.stop();
    fs::write(&file, "first\n").expect("written");
    server.start(&[&flag]);
    wait_for_changes(&server, 1);
    wait("the first password", || log_in(&server, "first"));
    assert!(log_in(&server, "restored").is_none());

    server.stop();
    fs::write(&file, "second\r\n").expect("written");
    server.start(&[&flag]);
    wait_for_changes(&server, 2);
    let mut connection = wait("the second password", || log_in(&server, "second"));

    ask(&mut connection, "r.db('rethinkdb').table('users').get('admin').update({password: 'own'})")
        .expect("changed");
    server.stop();
    server.start(&[&flag]);
    let wait_for_issue = |password| {
        let mut connection = wait(password, || log_in(&server, password));
        wait("an issue", || {
            ask(&mut connection, ISSUES).ok().filter(|all| all.contains("admin_password_differs"))
        });
    };
    wait_for_issue("own");

    fs::write(&file, "\u{feff}third").expect("written");
    wait_for_changes(&server, 3);
    wait("the third password", || log_in(&server, "third"));

    // An empty file must not open the server to everyone.
    fs::write(&file, "").expect("written");
    wait_for_issue("third");
    assert!(log_in(&server, "").is_none());
}
