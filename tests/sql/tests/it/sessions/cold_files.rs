//! Cold files that are copied, moved, lost or erased.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use photondb_test_support::{Cluster, Server};
use postgres::Client;

use super::cold_tier::Site;
use super::{assert_fails, connect, options, reql, run, try_run, wait_until};

/// Three files with one row each.
const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE) STORAGE local;
    INSERT INTO t VALUES (1, 10); FLUSH TABLE t;
    INSERT INTO t VALUES (2, 20); FLUSH TABLE t;
    INSERT INTO t VALUES (3, 30); FLUSH TABLE t";
const ROWS: &str = "SELECT n FROM t ORDER BY id";
const IO_ERROR: &str = "58030";
const ISSUES: &str = "r.db('rethinkdb').table('current_issues')";
const REPAIR: &str = "r.table('t').reconfigure({emergencyRepair: 'unsafe_rollback_or_erase'})";

/// The files of the table `t` below a storage, oldest first.
fn files(storage: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(storage.join("test/t")).into_iter().flatten().flatten();
    let mut files: Vec<_> = entries.map(|entry| entry.path()).collect();
    files.sort();
    files
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-R").args([from, to]).status().expect("it starts").success());
}

/// Changes a byte of the first row group.
fn damage(file: &Path) {
    let mut content = fs::read(file).expect("a file");
    content[10] ^= 1;
    fs::write(file, content).expect("it is writable");
}

fn start_without_root(site: &Site, directory: &str) -> Server {
    Server::start_with(&site.path(directory), &options(&["--postgres-port=0"])).expect("a server")
}

fn has_issue(server: &Server, fields: &str) -> bool {
    reql(server, &format!("{ISSUES}.filter({fields}).isEmpty()")) == "false"
}

fn has_lost_files(server: &Server) -> bool {
    has_issue(server, "{type: 'cold_storage', critical: true}")
}

#[track_caller]
fn refusal(server: &Server, text: &str) -> String {
    let ast = photondb_reql::text::TextQuery::parse(text).expect(text).ast;
    let term = String::from_utf8(photondb_reql::encode(&ast, ast.root())).expect("JSON");
    server.connect().expect("a connection").value(&term).expect_err(text).to_string()
}

/// Leaves all files without live rows. The statement deletes those that it may before it returns.
fn abandon_files(client: &mut Client) {
    run(client, "DELETE FROM t; STORAGE COMPACT TABLE t");
}

#[test]
fn a_copied_directory_deletes_nothing_until_it_takes_over() {
    let site = Site::new();
    run(&mut connect(&site.start("data")), TABLE);
    let original = files(&site.path("cold/local"));
    copy(&site.path("data"), &site.path("copy"));
    // The second start must still know it.
    drop(start_without_root(&site, "copy"));
    let server = site.start("copy");
    let client = &mut connect(&server);
    assert_eq!(run(client, ROWS), "10 20 30");
    abandon_files(client);
    run(client, "DROP TABLE t");
    assert!(has_issue(&server, "{type: 'copied_directory'}"));
    assert_eq!(files(&site.path("cold/local")), original);
    assert_eq!(run(&mut connect(&site.start("data")), ROWS), "10 20 30");

    fs::remove_file(site.path("copy/storage-copy")).expect("a marker");
    site.wait_for_files(0);
    assert!(!has_issue(&server, "{type: 'copied_directory'}"));
}

#[test]
fn renamed_directories_and_complete_copies_own_their_files() {
    let site = Site::new();
    run(&mut connect(&site.start("data")), TABLE);
    run(&mut connect(&start_without_root(&site, "inner")), TABLE);
    copy(&site.path("inner"), &site.path("inner-copy"));
    copy(&site.path("data"), &site.path("copy"));
    copy(&site.path("cold"), &site.path("cold-copy"));
    fs::rename(site.path("data"), site.path("renamed")).expect("it moves");
    let own_root = options(&[&site.root_flag("cold-copy"), "--postgres-port=0"]);
    for (server, root) in [
        (start_without_root(&site, "inner-copy"), "inner-copy/storage"),
        (Server::start_with(&site.path("copy"), &own_root).expect("a server"), "cold-copy"),
        (start_without_root(&site, "renamed"), "cold"),
    ] {
        let client = &mut connect(&server);
        assert_eq!(run(client, ROWS), "10 20 30", "{root}");
        abandon_files(client);
        wait_until(|| files(&site.path(root).join("local")).is_empty());
    }
    assert_eq!(files(&site.path("inner/storage/local")).len(), 3);
}

#[test]
fn moves_and_checks_verify_every_file() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    run(client, TABLE);
    copy(&site.path("cold/local"), &site.path("cold/new"));
    let old = &files(&site.path("cold/local"))[1];
    let new = &files(&site.path("cold/new"))[1];
    let alter = "ALTER STORAGE local SET PATH 'new'";
    damage(new);
    assert_fails(client, alter, "22023");
    fs::remove_file(new).expect("it exists");
    assert_fails(client, alter, "22023");
    assert_fails(client, "CREATE STORAGE local TYPE filesystem PATH 'new'", "22023");
    fs::copy(old, new).expect("a copy");
    run(client, alter);

    // The caches must not hide it.
    assert_eq!(run(client, ROWS), "10 20 30");
    damage(new);
    let report = run(client, "STORAGE CHECK local");
    assert!(report.contains(" damaged Cannot read the file `test/t/batch-000001-"), "{report}");
    assert!(has_lost_files(&server));
    fs::copy(old, new).expect("a copy");
    wait_until(|| !has_lost_files(&server));
    assert!(run(client, "STORAGE CHECK local").ends_with("healthy NULL"));
}

#[test]
fn a_repair_gives_up_only_the_rows_of_a_lost_file() {
    let site = Site::new();
    let server = site.start("data");
    run(&mut connect(&server), &format!("{TABLE}; INSERT INTO t VALUES (4, 40)"));
    assert!(refusal(&server, REPAIR).contains("doesn't need to be repaired"));
    drop(server);
    fs::remove_file(&files(&site.path("cold/local"))[1]).expect("it exists");
    let server = site.start("data");
    let client = &mut connect(&server);
    wait_until(|| has_lost_files(&server));
    assert!(refusal(&server, "r.table('t').get(2).delete()").contains("unsafe_rollback_or_erase"));
    assert!(refusal(&server, &REPAIR.replace("_or_erase", "")).contains("lost cold files"));
    reql(&server, &REPAIR.replace("})", ", dryRun: true})"));
    assert_eq!(reql(&server, "r.table('t').count()"), "4");

    assert_eq!(reql(&server, &format!("{REPAIR}('repaired')")), "1");
    assert_eq!(run(client, ROWS), "10 30 40");
    run(client, "INSERT INTO t VALUES (2, 20)");
    assert_fails(client, "INSERT INTO t VALUES (5, 10)", "23505");
    wait_until(|| !has_issue(&server, "{type: 'cold_storage'}"));
    site.command(&format!("backup --into backups --connect 127.0.0.1:{}", server.port())).expect("a backup");
    drop(server);
    site.command("check data").expect("no damage");
}

#[test]
fn a_repair_keeps_the_intact_parts_of_a_file() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    run(
        client,
        "CREATE TABLE t (id int PRIMARY KEY, body text) STORAGE local;
        INSERT INTO t SELECT i, repeat(md5(i::text), 100) FROM generate_series(1, 1000) i; FLUSH TABLE t",
    );
    damage(&files(&site.path("cold/local"))[0]);
    reql(&server, REPAIR);
    let intact = "SELECT min(id) > 1, max(id), count(*) = 1001 - min(id), count(*) > 500 FROM t
        WHERE body = repeat(md5(id::text), 100)";
    assert_eq!(run(client, intact), "t 1000 t t");
    site.wait_for_files(0);
}

#[test]
fn a_storage_that_fails_is_no_loss() {
    let site = Site::new();
    run(&mut connect(&site.start("data")), TABLE);
    fs::rename(site.path("cold"), site.path("away")).expect("it moves");
    let output = site.command("check data --accept-loss").expect_err("the files are not given up");
    assert!(output.contains("mount it"), "{output}");
    fs::write(site.path("cold"), "not a directory").expect("a file");
    let server = site.start("data");
    let client = &mut connect(&server);
    assert!(refusal(&server, REPAIR).contains("was not repaired"));
    assert_fails(client, "TRUNCATE t", IO_ERROR);
    fs::remove_file(site.path("cold")).expect("it exists");
    fs::rename(site.path("away"), site.path("cold")).expect("it moves");
    assert_eq!(run(client, ROWS), "10 20 30");
}

#[test]
fn truncate_and_check_give_up_lost_rows() {
    let site = Site::new();
    run(&mut connect(&site.start("data")), TABLE);
    let lose_first = || fs::remove_file(&files(&site.path("cold/local"))[0]).expect("it exists");
    lose_first();
    site.command("check data").expect_err("a file is missing");
    site.command("check data --accept-loss").expect("no damage remains");
    assert_eq!(run(&mut connect(&site.start("data")), ROWS), "20 30");

    lose_first();
    let server = site.start("data");
    let client = &mut connect(&server);
    run(client, "TRUNCATE t");
    assert_eq!(run(client, "SELECT count(*) FROM t"), "0");
    site.wait_for_files(0);
    assert!(!has_lost_files(&server));
}

#[test]
fn erasure_reaches_files_and_views() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    run(client, "CREATE USER 'leaver' WITH PASSWORD 'a long password'");
    run(client, "CREATE TABLE t (id int PRIMARY KEY, author text) STORAGE local");
    reql(&server, "r.table('t').config().update({rules: {owner: 'author'}})");
    // The first file has a row that was deleted earlier, the second a live one, and the third none of this user.
    for (first, author) in [(10, "leaver"), (20, "leaver"), (30, "other")] {
        let others = format!("SELECT {first} + i, 'other' FROM generate_series(1, 3) i");
        run(
            client,
            &format!("INSERT INTO t VALUES ({first}, '{author}'); INSERT INTO t {others}; FLUSH TABLE t"),
        );
    }
    run(
        client,
        "DELETE FROM t WHERE id = 10;
        CREATE VIEW plain AS SELECT * FROM t;
        CREATE MATERIALIZED VIEW second AS SELECT * FROM plain ORDER BY id LIMIT 100;
        CREATE MATERIALIZED VIEW first AS SELECT * FROM second ORDER BY id LIMIT 100;
        CREATE TABLE unowned (id int);
        CREATE MATERIALIZED VIEW unrelated AS SELECT * FROM unowned LIMIT 100;
        INSERT INTO unowned VALUES (1)",
    );
    let before = files(&site.path("cold/local"));
    run(client, "DROP USER 'leaver' PURGE");
    wait_until(|| !before[0].exists() && !before[1].exists());
    assert!(before[2].exists());
    for table in ["t", "first", "second"] {
        assert_eq!(run(client, &format!("SELECT author, count(*) FROM {table} GROUP BY 1")), "other 10");
    }
    assert_eq!(run(client, "SELECT count(*) FROM unrelated"), "0");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_server_does_not_leave_with_the_only_copy() {
    let site = Site::new();
    let prepare = |founder: &Server| drop(run(&mut connect(founder), TABLE));
    let cluster = Cluster::start(&site.path(""), None, &["--postgres-port=0"], prepare).expect("a cluster");
    let [founder, second, third] = &cluster.members;
    let leave = || founder.command(&["leave", "--yes"]).expect("it starts");
    let output = leave();
    let message = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && message.contains("cold files of the table `test.t`"), "{output:?}");
    // Another server leads now, which lacks the files.
    let server = second.server.as_ref().expect("it runs");
    wait_until(|| refusal(server, REPAIR).contains("server `ann` has cold files"));

    for member in [second, third] {
        fs::create_dir_all(member.directory.join("storage")).expect("a folder");
        copy(&founder.directory.join("storage/local"), &member.directory.join("storage"));
    }
    let output = leave();
    assert!(output.status.success(), "{output:?}");
    wait_until(|| try_run(&mut connect(server), ROWS).is_ok_and(|rows| rows == "10 20 30"));
}

#[test]
#[ignore = "needs a cluster"]
fn a_cluster_repairs_a_lost_file() {
    let site = Site::new();
    let cluster = site.start_cluster(|founder| drop(run(&mut connect(founder), TABLE)));
    fs::remove_file(&files(&site.path("cold/local"))[0]).expect("it exists");
    let servers = cluster.members.each_ref().map(|member| member.server.as_ref().expect("it runs"));
    reql(servers[1], REPAIR);
    for server in servers {
        assert_eq!(run(&mut connect(server), ROWS), "20 30");
    }
}
