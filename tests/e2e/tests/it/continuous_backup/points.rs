//! Named restore points.

use std::process::Output;

use photondb_test_support::{Cluster, Server};
use serde_json::{Value, json};
use tempfile::tempdir;

use super::stores::Store;
use super::trials::wait_for_proof;
use super::{ask, create_tables, photondb, printed, serve_arguments, wait};

fn back_up(server: &Server, arguments: &[&str]) -> Output {
    photondb(
        &[&["backup"], arguments, &["-o", "json"]].concat(),
        &[format!("--connect=127.0.0.1:{}", server.port())],
    )
}

fn keys_at(store: &Store, point: &str) -> Value {
    let folder = tempdir().expect("a folder");
    let data = format!("--data-dir={}", folder.path().display());
    printed(photondb(&["restore", "--to-point", point, &data, "-o", "json"], &store.arguments()));
    printed(photondb(&["query", "-o", "json", &data, "r.table('debits').orderBy('id')('id')"], &[]))
}

fn assert_refused(output: &Output, reason: &str) {
    assert!(
        !output.status.success() && String::from_utf8_lossy(&output.stderr).contains(reason),
        "{output:?}"
    );
}

fn server(cluster: &Cluster, number: usize) -> &Server {
    cluster.members[number % 3].server.as_ref().expect("runs")
}

#[test]
#[ignore = "long run"]
fn points_and_the_last_proof_outlast_their_leader() {
    let folder = tempdir().expect("a folder");
    let store = Store::directory(folder.path());
    let mut arguments = serve_arguments(&store);
    arguments.extend(["--backup-interval=240", "--backup-verify-after=1"].map(str::to_owned));
    let mut cluster = Cluster::start_with_http_and(folder.path(), &arguments, create_tables).expect("starts");
    let leader = cluster.leader().expect("a leader");
    let proven = wait_for_proof(server(&cluster, leader), 0.0);

    let follower = server(&cluster, leader + 1);
    ask(follower, "r.table('debits').insert({id: 1})");
    assert_eq!(printed(back_up(follower, &["mark", "before 'ä'"]))["backed_up"], true);
    ask(follower, "r.table('debits').insert({id: 2})");
    cluster.members[leader].server.take().expect("runs").kill().expect("killed");
    assert_eq!(keys_at(&store, "before 'ä'"), json!([1]));

    let next = server(&cluster, wait("a leader", || cluster.leader().ok().filter(|next| *next != leader)));
    printed(back_up(next, &["mark", "later"]));
    assert_eq!(wait_for_proof(next, 0.0), proven);
    assert_eq!(keys_at(&store, "later"), json!([1, 2]));

    let points = printed(photondb(&["backup", "log", "--points", "-o", "json"], &store.arguments()));
    let names: Vec<&Value> = points.as_array().expect("rows").iter().map(|row| &row["point"]).collect();
    assert_eq!(names, ["before 'ä'", "later"]);
}

#[test]
fn a_point_needs_the_permission_a_free_name_and_an_increment() {
    let folder = tempdir().expect("a folder");
    let store = Store::directory(folder.path());
    let into = format!("--into={}", store.arguments()[0]);
    let server = Server::start(&folder.path().join("data")).expect("starts");
    create_tables(&server);
    printed(back_up(&server, &[&into]));

    ask(&server, "r.db('rethinkdb').table('users').insert({id: 'ann', password: false})");
    ask(&server, "r.db('rethinkdb').grant('ann', {read: true, write: true, config: true})");
    assert_refused(&back_up(&server, &["mark", "first", "--user=ann"]), "Only `admin`");
    assert_refused(&back_up(&server, &["mark", "two\nlines"]), "one line");
    assert_eq!(printed(back_up(&server, &["mark", "first"]))["backed_up"], false);
    assert_refused(&back_up(&server, &["mark", "first"]), "exists already");

    let data = format!("--data-dir={}", folder.path().join("restored").display());
    assert_refused(
        &photondb(&["restore", "--to-point=first", &data], &store.arguments()),
        "no restore point",
    );

    ask(&server, "r.table('debits').insert({id: 1})");
    ask(&server, "r.db('rethinkdb').table('restore_points').get('first').delete()");
    printed(back_up(&server, &["mark", "first"]));
    ask(&server, "r.table('debits').delete()");
    printed(back_up(&server, &[&into]));
    assert_eq!(keys_at(&store, "first"), json!([1]));
}

#[test]
fn the_log_shows_definitions_and_no_point_is_confirmed_without_its_files() {
    let folder = tempdir().expect("a folder");
    let store = Store::directory(folder.path());
    let server = super::start(&folder.path().join("data"), &store);
    create_tables(&server);
    printed(back_up(&server, &["mark", "before"]));
    ask(&server, "r.table('debits').config().update({durability: 'soft'})");
    printed(back_up(&server, &["mark", "after"]));

    let log = printed(photondb(&["backup", "log", "--table=test.debits", "-o", "json"], &store.arguments()));
    let actions: Vec<_> =
        log.as_array().expect("rows").iter().filter_map(|row| row["action"].as_str()).collect();
    assert!(actions.ends_with(&["mark", "alter", "mark"]), "{actions:?}");

    let files = folder.path().join("files");
    std::fs::rename(&files, folder.path().join("lost")).expect("moved");
    std::fs::create_dir(&files).expect("created");
    assert_refused(&back_up(&server, &["mark", "lost"]), "No restore point was made");

    // A failed upload makes the server look at its files, which it otherwise does once a minute.
    let has_issue = |kind: &str| {
        let kinds = ask(&server, "r.db('rethinkdb').table('current_issues')('type')").to_string();
        kinds.contains(kind).then_some(())
    };
    std::fs::rename(&files, folder.path().join("lost-again")).expect("moved");
    ask(&server, "r.table('debits').insert({})");
    wait("a failed upload", || has_issue("continuous_backup_behind"));

    std::fs::create_dir(&files).expect("created");
    wait("the report of the loss", || has_issue("backup_files_lost"));
    printed(back_up(&server, &["mark", "mended"]));
}
