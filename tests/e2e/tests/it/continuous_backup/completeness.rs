//! Backups that would lack something are completed, refused or reported.

use photondb_test_support::{Cluster, Server, ServerOptions};
use tempfile::tempdir;

use super::stores::Store;
use super::{
    ISSUES, PATIENCE, ask, create_tables, files, metric, photondb, printed, restore, serve_arguments, start,
    wait, wait_for_backup,
};

#[test]
#[ignore = "long run"]
fn a_cluster_that_stops_sends_its_last_writes() {
    let folder = tempdir().expect("a folder");
    let store = Store::directory(folder.path());
    let mut cluster =
        Cluster::start_with_http_and(folder.path(), &serve_arguments(&store), create_tables).expect("starts");
    let leader = cluster.members[cluster.leader().expect("a leader")].server.as_ref().expect("runs");
    wait_for_backup(leader);
    ask(leader, "r.table('debits').insert({id: 1})");

    let servers = cluster.members.each_mut().map(|member| member.server.take().expect("runs"));
    servers.iter().for_each(|server| server.signal("TERM").expect("signalled"));
    for mut server in servers {
        assert!(server.wait_for_exit(PATIENCE).expect("ends").success());
    }

    let data = folder.path().join("restored");
    restore(&store, &data);
    let count = ["query", "-o", "json", "r.table('debits').count()", "--data-dir"];
    assert_eq!(printed(photondb(&count, &[data.display().to_string()])), 1);
}

#[test]
fn a_trial_with_the_same_destination_is_reported_and_not_restored_by_default() {
    let folder = tempdir().expect("a folder");
    let store = Store::directory(folder.path());
    let production = start(&folder.path().join("data"), &store);
    wait_for_backup(&production);
    restore(&store, &folder.path().join("trial"));
    wait_for_backup(&start(&folder.path().join("trial"), &store));

    // A start lists the destination, which would otherwise take a minute.
    assert!(production.stop("TERM").expect("stops").success());
    let production = start(&folder.path().join("data"), &store);
    wait("the issue", || ask(&production, ISSUES).to_string().contains("Another server").then_some(()));

    let data = folder.path().join("restored").display().to_string();
    let refused = photondb(&["restore", "--data-dir", &data], &store.arguments());
    assert!(String::from_utf8_lossy(&refused.stderr).contains("choose one with --timeline"), "{refused:?}");
}

#[test]
fn a_long_interval_collects_writes() {
    let folder = tempdir().expect("a folder");
    let data = folder.path().join("data");
    let store = Store::Directory(folder.path().join("backups"));
    let arguments = [serve_arguments(&store), vec!["--backup-interval=240".to_owned()]].concat();
    let server =
        Server::start_with(&data, &ServerOptions { arguments, http: true, ..ServerOptions::default() })
            .expect("starts");
    wait("the base", || metric(&server, "timestamp_seconds").filter(|seconds| *seconds > 0.0));

    create_tables(&server);
    wait("a lag", || metric(&server, "lag_seconds").filter(|seconds| *seconds > 2.0));
    assert_eq!(files(&store).len(), 1);
    assert!(server.stop("TERM").expect("stops").success());
    assert_eq!(files(&store).len(), 2);
}
