//! A table whose documents are spread over the servers of a cluster.

use std::time::{Duration, Instant};

use photondb_test_support::Cluster;
use postgres::NoTls;

use super::{check, config, reql, restricted_user, set_rules};

#[test]
#[ignore = "long run; needs a cluster"]
fn every_server_reads_and_writes_all_shards() {
    let directory = tempfile::tempdir().expect("a directory");
    let arguments = ["--postgres-port", "0", "--restricted-time-ms", "120000"];
    let cluster = Cluster::start(directory.path(), None, &arguments, |_| {}).expect("a cluster");
    let servers = cluster.members.each_ref().map(|member| member.server.as_ref().expect("it runs"));
    let mut clients = servers.map(|server| config(server, "admin", "").connect(NoTls).expect("it connects"));
    check(
        &mut clients[0],
        "CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE, n int, filler text)
        INSERT INTO t SELECT n, -n, n % 3, repeat('x', 200) FROM generate_series(1, 600) AS n",
    );
    set_rules(servers[0], "t", "{read: [{field: 'n', value: 1}]}");
    reql(servers[0], "r.table('t').reconfigure({shards: 3, replicas: 1}).do(_ => r.table('t').wait())");
    let deadline = Instant::now() + Duration::from_secs(120);
    while reql(servers[0], "r.db('rethinkdb').table('replication').sum('shards')") != 3 {
        assert!(Instant::now() < deadline, "the documents have not moved");
        std::thread::sleep(Duration::from_millis(50));
    }
    check(&mut restricted_user(servers[1], "ann"), "SELECT count(*), sum(n) FROM t => 200,200");
    for client in &mut clients {
        check(
            client,
            "SELECT count(*), sum(id), sum(n) FROM t => 600,180300,600
            SELECT id FROM t WHERE code IN (-1, -300, -600) ORDER BY id => 1; 300; 600
            SELECT id FROM t ORDER BY id DESC LIMIT 1 OFFSET 450 => 150
            UPDATE t SET n = n + 1 WHERE id % 100 = 0 => count 6
            UPDATE t SET n = n - 5 WHERE id = 301 => count 1
            INSERT INTO t VALUES (0, -599) ON CONFLICT (code) DO UPDATE SET n = t.n - 1 RETURNING id => 599",
        );
    }
}
