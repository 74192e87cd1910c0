//! What followers and proxies send to the leader, and what it keeps when they fail.

use std::sync::Arc;
use std::thread::spawn;

use photondb_test_support::{Cluster, Network, Server};

use super::cluster::{PORT, start_three};
use super::{connect, options, reql, run, try_run, wait_until};

#[test]
#[ignore = "long run; needs a cluster"]
fn parameters_and_rows_cross_servers_in_their_own_size() {
    const BYTES: usize = 1_000_000;
    let directory = tempfile::tempdir().expect("a directory");
    let network = Arc::new(Network::without_jitter());
    let cluster = Cluster::start(directory.path(), Some(&network), &PORT, |_| {}).expect("a cluster");
    let follower = &cluster.members[(cluster.leader().expect("a leader") + 1) % 3];
    let proxy = Server::start_proxy_with(&[follower.address()], options(&PORT)).expect("a proxy");
    run(&mut connect(&proxy), "CREATE TABLE files (body bytea)");

    let body: Vec<u8> = (0..=u8::MAX).cycle().take(BYTES).collect();
    for server in [follower.server.as_ref().expect("it runs"), &proxy] {
        // The leader runs all statements of such a transaction, and replicates nothing before its commit.
        let mut client = connect(server);
        run(&mut client, "BEGIN; INSERT INTO files VALUES (NULL)");

        assert_sends(&network, BYTES, || {
            assert_eq!(client.execute("UPDATE files SET body = $1", &[&body]).expect("an update"), 1);
        });
        assert_sends(&network, BYTES, || {
            let row = client.query_one("TABLE files", &[]).expect("a row");
            assert_eq!(row.get::<_, &[u8]>(0), body);
        });
    }
}

/// The best attempt counts, because a busy machine loses packets and sends them again.
fn assert_sends(network: &Network, bytes: usize, mut request: impl FnMut()) {
    let mut attempts = Vec::new();
    while !attempts.last().is_some_and(|sent| (bytes..bytes + bytes / 10).contains(sent)) {
        assert!(attempts.len() < 20, "{attempts:?}");
        let before = network.sent_bytes();
        request();
        attempts.push(network.sent_bytes() - before);
    }
    println!("bytes between the servers: {attempts:?}");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn locks_end_with_their_server_and_no_sooner() {
    let (_cluster, [leader, killed, surviving]) = start_three();
    let observer = &mut connect(&leader);
    run(observer, "CREATE TABLE stock (id int PRIMARY KEY, amount int)");
    run(observer, "INSERT INTO stock SELECT n, 0 FROM generate_series(1, 4) n");
    let hold = |server: &Server, id: u32| {
        let mut client = connect(server);
        run(&mut client, &format!("BEGIN; UPDATE stock SET amount = 1 WHERE id = {id}"));
        client
    };

    // Each server has an idle transaction, and one with a running statement. Those that must survive are older.
    let mut idle = hold(&surviving, 1);
    let mut waiting = hold(&surviving, 2);
    let waiting =
        spawn(move || run(&mut waiting, "UPDATE stock SET amount = amount + 1 WHERE id = 1; COMMIT"));
    let _lost = hold(&killed, 3);
    let mut sleeping = hold(&killed, 4);
    let sleeping = spawn(move || try_run(&mut sleeping, "SELECT pg_sleep(600)"));
    wait_until(|| reql(&leader, "r.db('rethinkdb').table('jobs').coerceTo('array')").contains("pg_sleep"));
    killed.kill().expect("it ends");

    run(observer, "SET lock_timeout = '40s'; UPDATE stock SET amount = amount + 5 WHERE id > 2");
    run(&mut idle, "COMMIT");
    waiting.join().expect("it has kept its lease");
    assert!(sleeping.join().expect("it ends").is_err());
    assert_eq!(run(observer, "SELECT amount FROM stock ORDER BY id"), "2 1 5 5");
}
