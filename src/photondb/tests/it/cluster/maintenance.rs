//! What probes and hooks say about a server.

use std::fs::File;
use std::process::Command;
use std::time::{Duration, SystemTime};

use tempfile::TempDir;

use super::{Server, cluster, refusal, term, tool, wait, wait_for_line};

const MAY_STOP: [&str; 2] = ["may-stop", "--timeout=0"];

fn wait_for_success(server: &Server, arguments: &[&str]) {
    wait(arguments[0], || tool(server, arguments).status.success().then_some(()));
}

fn wait_for_refusal(server: &Server, arguments: &[&str], reason: &str) {
    wait(reason, || String::from_utf8_lossy(&tool(server, arguments).stderr).contains(reason).then_some(()));
}

fn signal(server: &Server, name: &str) {
    let id = server.process.as_ref().expect("it runs").id().to_string();
    assert!(Command::new("kill").args([name, &id]).status().expect("it runs").success());
}

#[test]
#[ignore = "long run; needs a cluster"]
fn readiness_is_lost_without_a_leader_and_liveness_only_without_progress() {
    let folder = TempDir::new().expect("a folder");
    let [ann, bob, eve] = cluster(folder.path());
    for server in [&ann, &bob, &eve] {
        wait_for_success(server, &["ready"]);
    }

    signal(&ann, "-STOP");
    signal(&bob, "-STOP");
    wait_for_line(&eve, "no longer ready");
    wait_for_refusal(&eve, &["ready"], "no leader answers");
    assert!(tool(&eve, &["alive"]).status.success());

    // As if a minute had passed.
    let heartbeat = File::options().write(true).open(ann.directory.join("cluster/heartbeat"));
    heartbeat
        .and_then(|file| file.set_modified(SystemTime::now() - Duration::from_secs(60)))
        .expect("a heartbeat");
    for probe in ["ready", "alive"] {
        assert!(refusal(&ann, &[probe]).contains("hangs"));
    }

    signal(&ann, "-CONT");
    wait_for_success(&ann, &["alive"]);
    wait_for_success(&eve, &["ready"]);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn only_one_of_three_servers_may_stop() {
    let folder = TempDir::new().expect("a folder");
    let [ann, bob, mut eve] = cluster(folder.path());
    ann.run(&term("r.tableCreate('parts', {shards: 2, replicas: 3, partition: 'key'})"));

    wait_for_success(&eve, &MAY_STOP);
    wait_for_refusal(&bob, &MAY_STOP, "needs `bob` until `eve` runs");
    eve.stop();
    assert!(refusal(&ann, &MAY_STOP).contains("must not stop now"));

    eve.start(&[]);
    wait_for_success(&bob, &MAY_STOP);
}
