//! Deletions and backups on a full disk.

use std::fs::File;
use std::io::Write;

use photondb_test_support::{Server, Volumes};
use postgres::Client;

use super::cold_tier::Site;
use super::{assert_fails, connect, options, run, state, try_run};

const DISK_FULL: &str = "53100";
const SIZE_MB: u64 = 24;

fn start(volumes: &Volumes) -> Server {
    let options = options(&["--postgres-port=0", "--cache-size=16"]);
    Server::start_with(&volumes.folder.join("data"), &options).expect("a server")
}

fn fill(client: &mut Client) {
    let insert = "INSERT INTO t (body) SELECT repeat('x', 1500) FROM generate_series(1, 100)";
    let error = (0..1000).find_map(|_| try_run(client, insert).err()).expect("the disk gets full");
    assert_eq!(state(&error), DISK_FULL, "{error:?}");
}

#[test]
#[ignore = "long run; needs user namespaces"]
fn a_shared_table_can_be_emptied() {
    let volumes = Volumes::mount(&["data"], SIZE_MB).expect("user namespaces");
    let server = start(&volumes);
    let client = &mut connect(&server);
    run(client, "CREATE SHARED TABLE t (id serial PRIMARY KEY, body text)");
    fill(client);
    run(client, "DELETE FROM t WHERE id = 1");
    run(client, "DELETE FROM t WHERE id < 20");
    assert_eq!(run(client, "SELECT count(*) FROM t WHERE _deleted"), "19");

    // There is no room for a copy of all rows.
    let error = try_run(client, "DELETE FROM t").expect_err("the rows stay recoverable");
    assert_eq!(state(&error), DISK_FULL);
    let hint = error.as_db_error().and_then(|error| error.hint()).unwrap_or_default();
    assert!(hint.contains("DELETED_RETENTION_HOURS 0"), "{error:?}");
    assert_fails(client, "UPDATE t SET body = body || 'y'", DISK_FULL);
    run(client, "TRUNCATE t");
    assert_eq!(run(client, "INSERT INTO t (body) VALUES ('new'); SELECT body FROM t"), "new");

    fill(client);
    run(client, "ALTER TABLE t SET DELETED_RETENTION_HOURS 0");
    assert_eq!(run(client, "DELETE FROM t; SELECT count(*) FROM t"), "0");
}

#[test]
#[ignore = "needs user namespaces"]
fn the_first_backup_needs_no_free_byte() {
    let volumes = Volumes::mount(&["data"], SIZE_MB).expect("user namespaces");
    let server = start(&volumes);
    run(&mut connect(&server), "CREATE TABLE t AS SELECT generate_series(1, 5000) AS id");
    let mut other = File::create(volumes.folder.join("data/other")).expect("a file");
    while other.write_all(&[1; 4096]).is_ok() {}

    let site = Site::new();
    site.command(&format!("backup --into backups --connect 127.0.0.1:{}", server.port())).expect("a backup");
    site.command("restore backups --data-dir restored").expect("it is complete");
    assert_eq!(run(&mut connect(&site.start("restored")), "SELECT count(*) FROM t"), "5000");
}
