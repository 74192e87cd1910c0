//! Job queues and message layers for Redis, with their own workers.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{Cluster, JavascriptClient, PythonClient, Script, Server, ServerOptions};

/// Longer than the scripts' own limit, at which they end their workers.
const TIMEOUT: Duration = Duration::from_secs(600);
const ARGUMENTS: [&str; 2] = ["--resp-port", "0"];
const PYTHON_FOLDER: &str = "redis-queues-py-8.2.1-5.7.0-3.1.0-2.2.1-5.2.20-4.3.2-4.3.0";
const PYTHON_PACKAGES: [&str; 8] = [
    "redis==8.2.1",
    "celery==5.7.0",
    "kombu[redis]==5.7.0",
    "rq==3.1.0",
    "dramatiq==2.2.1",
    "django==5.2.20",
    "channels==4.3.2",
    "channels-redis==4.3.0",
];
const JAVASCRIPT_FOLDER: &str = "redis-queues-js-6.4.0-6.2.0-6.9.0-4.16.5-4.8.4-8.3.0-0.3.1";
const JAVASCRIPT_PACKAGES: [&str; 8] = [
    "redis@6.4.0",
    "ioredis@6.2.0",
    "bullmq@6.9.0",
    "bull@4.16.5",
    "socket.io@4.8.4",
    "socket.io-client@4.8.4",
    "@socket.io/redis-adapter@8.3.0",
    "@socket.io/redis-streams-adapter@0.3.1",
];
const PYTHON_SCRIPTS: [&str; 4] =
    ["celery_tasks.py", "rq_jobs.py", "channels_groups.py", "dramatiq_actors.py"];
const JAVASCRIPT_SCRIPTS: [&str; 3] = ["bullmq_jobs.js", "bull_jobs.js", "socket_io_adapters.js"];

#[test]
#[ignore = "long run"]
fn python_applications_at_a_follower() {
    run_at_a_follower(&PYTHON_SCRIPTS);
}

#[test]
#[ignore = "long run"]
fn javascript_applications_at_a_follower() {
    run_at_a_follower(&JAVASCRIPT_SCRIPTS);
}

#[test]
#[ignore = "long run"]
fn python_applications_at_a_single_server() {
    run_at_a_single_server(&PYTHON_SCRIPTS);
}

#[test]
#[ignore = "long run"]
fn javascript_applications_at_a_single_server() {
    run_at_a_single_server(&JAVASCRIPT_SCRIPTS);
}

#[test]
#[ignore = "long run"]
fn bullmq_completes_every_accepted_job_when_leaders_are_killed() {
    // Each job is several commits in a row, so the larger number takes hours without `--release`.
    let jobs =
        photondb_sample::size(600, if cfg!(debug_assertions) { 4000 } else { 100_000 }, "waiting jobs");
    let kills = photondb_sample::size(1, 3, "killed leaders");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut cluster = Cluster::start(folder.path(), None, &ARGUMENTS, |_| {}).expect("a cluster");
    let proxy = Server::start_proxy_with(&[cluster.members[0].address()], options(&["--resp-port", "0"]))
        .expect("a proxy");

    // The script ends by itself if it makes no progress, or if the test ends and so closes its input.
    let mut node = command("bullmq_failover.js", &proxy);
    node.env("JOBS", jobs.to_string()).env("KILLS", kills.to_string());
    let mut script = node.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("the script starts");
    let mut input = script.stdin.take().expect("its input");
    let mut lines = BufReader::new(script.stdout.take().expect("its output")).lines();
    let mut wait_for = |step: &str| {
        let line = lines.next().transpose().expect("text");
        assert_eq!(line.as_deref(), Some(step), "proxy:\n{}", proxy.output());
    };
    for _ in 0..kills {
        wait_for("kill");
        let leader = cluster.leader().expect("a leader");
        cluster.members[leader].server.take().expect("it runs").kill().expect("killed");
        writeln!(input).expect("the script runs");
        wait_for("restart");
        cluster.members[leader].start().expect("it starts");
        cluster.wait_until_ready(3).expect("all are ready");
        writeln!(input).expect("the script runs");
    }
    wait_for("passed");
    let status = script.wait().expect("the script ends");
    assert!(status.success(), "{status}");
}

fn run_at_a_follower(scripts: &[&str]) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let cluster = Cluster::start(folder.path(), None, &ARGUMENTS, |_| {}).expect("a cluster");
    let follower = (cluster.leader().expect("a leader") + 1) % cluster.members.len();
    run(scripts, cluster.members[follower].server.as_ref().expect("it runs"));
}

fn run_at_a_single_server(scripts: &[&str]) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = Server::start_with(&folder.path().join("data"), &options(&ARGUMENTS));
    run(scripts, &server.expect("the server starts"));
}

fn run(scripts: &[&str], server: &Server) {
    for script in scripts {
        let output = Script::new(command(script, server), TIMEOUT).run().expect("the script starts");
        let passed = output.success && output.stdout == "passed\n";
        assert!(passed, "{script}:\n{}\n{}\nserver:\n{}", output.stdout, output.stderr, server.output());
    }
}

fn options(arguments: &[&str]) -> ServerOptions {
    let arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
    ServerOptions { arguments, ..ServerOptions::default() }
}

fn command(script: &str, server: &Server) -> Command {
    let mut command = if script.ends_with(".py") {
        PythonClient::fetch_packages(PYTHON_FOLDER, &PYTHON_PACKAGES).expect("the packages").command()
    } else {
        let packages = JavascriptClient::fetch_packages(JAVASCRIPT_FOLDER, &JAVASCRIPT_PACKAGES);
        packages.expect("the packages").command()
    };
    command.arg(file("scripts/redis/queues").join(script));
    command.env("RESP_PORT", server.resp_port().expect("a port").to_string());
    command
}
