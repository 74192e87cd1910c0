//! `--alert-webhook`, with a receiver on this machine.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, Mutex};

use photondb_test_support::{Cluster, Server, ServerOptions, server_binary};
use serde_json::Value;

use crate::regions::has_metric;
use crate::reql::{ask, connect, eventually};

const SECRET: &str = "T0PSECRET";

struct Receiver {
    url: String,
    accepted: Arc<Mutex<Vec<Value>>>,
}

impl Receiver {
    /// Answers with these statuses first, and then with 200.
    fn start(failures: &'static [u16]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/{SECRET}", listener.local_addr().unwrap());
        let accepted = Arc::<Mutex<Vec<Value>>>::default();
        let alerts = Arc::clone(&accepted);
        std::thread::spawn(move || {
            let statuses = failures.iter().copied().chain(std::iter::repeat(200));
            for (mut socket, status) in listener.incoming().flatten().zip(statuses) {
                // The sender may be killed at any time.
                let Ok(alert) = read_alert(&socket) else { continue };
                if write!(socket, "HTTP/1.1 {status} -\r\nContent-Length: 0\r\n\r\n").is_ok() && status == 200
                {
                    alerts.lock().unwrap().push(alert);
                }
            }
        });
        Self { url, accepted }
    }

    /// Waits until exactly these events have arrived for an issue, and returns the first.
    fn wait_for(&self, kind: &str, server: Option<&str>, events: &[&str]) -> Value {
        eventually(|| {
            let mut alerts = self.accepted.lock().unwrap().clone();
            alerts.retain(|alert| {
                alert["issue"]["type"] == kind && alert["issue"]["info"]["server"].as_str() == server
            });
            if !alerts.iter().map(|alert| &alert["event"]).eq(events) {
                return Err(format!("{alerts:?} instead of {events:?}"));
            }
            assert!(alerts.iter().all(|alert| alert["issue"]["id"] == alerts[0]["issue"]["id"]));
            Ok(alerts.remove(0))
        })
    }
}

fn read_alert(socket: &TcpStream) -> io::Result<Value> {
    let mut reader = BufReader::new(socket);
    let head: Vec<String> =
        reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let length =
        head.iter().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
    let alert = serde_json::from_reader(reader.take(length.unwrap_or(0)))?;
    assert_eq!(head[0], format!("POST /{SECRET} HTTP/1.1"));
    assert!(head.iter().any(|line| line.eq_ignore_ascii_case("content-type: application/json")));
    Ok(alert)
}

/// Causes an issue, and waits for its alert. The reporter has then stored all earlier ones.
fn fail_view(server: &Server, receiver: &Receiver) {
    let connection = &mut connect(server);
    ask(connection, "r.tableCreate('numbers')");
    ask(connection, "r.table('numbers').insert({id: 0})");
    ask(
        connection,
        "r.table('numbers').config().update({views: [{into: 'inverses',
            query: `r.table('numbers').merge(row => ({inverse: r.expr(1).div(row('id'))}))`}]})",
    );
    receiver.wait_for("incomplete_view", None, &["began"]);
}

#[test]
#[ignore = "long run"]
fn alerts_are_retried_and_end_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let receiver = Receiver::start(&[503]);
    let hook = ["--alert-webhook".to_owned(), receiver.url.clone()];
    let mut options = ServerOptions { arguments: hook.to_vec(), http: true, ..ServerOptions::default() };
    options.arguments.extend(["--total-query-memory-max=100000GB", "--log-level=trace"].map(str::to_owned));
    let server = Server::start_with(folder.path(), &options).unwrap();
    let alert = receiver.wait_for("too_little_memory", None, &["began"]);
    let issues = ask(&mut connect(&server), "r.db('rethinkdb').table('current_issues')");
    assert!(issues.as_array().unwrap().contains(&alert["issue"]), "{alert}");
    assert!(alert["text"].as_str().unwrap().starts_with("Warning") && alert["time"].is_u64(), "{alert}");
    fail_view(&server, &receiver);
    let status = ask(&mut connect(&server), "r.db('rethinkdb').table('server_status')");
    let shown = format!("{status}{}", server.output());
    assert!(shown.contains("status 503") && !shown.contains(SECRET), "{shown}");
    assert!(!shown.contains("POST /") && !shown.contains("application/json"), "{shown}");
    assert!(has_metric(&server, "photondb_webhook_failures_total 1"));
    server.kill().unwrap();
    let check = Command::new(server_binary()).arg("check").arg(folder.path()).output().unwrap();
    assert!(check.status.success(), "{check:?}");

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("{}\n", receiver.url)).unwrap();
    options.arguments = vec![format!("--alert-webhook-file={}", file.path().display())];
    let _server = Server::start_with(folder.path(), &options).unwrap();
    receiver.wait_for("too_little_memory", None, &["began", "ended"]);
}

#[test]
#[ignore = "long run"]
fn a_cluster_posts_each_alert_once_also_without_a_majority() {
    const UNREACHABLE: &str = "unreachable_server";
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().unwrap();
    let receiver = Receiver::start(&[]);
    let mut cluster = Cluster::start(folder.path(), None, &["--alert-webhook", &receiver.url], |server| {
        ask(&mut connect(server), "r.tableCreate('events')");
    })
    .unwrap();
    let first = cluster.leader().unwrap();
    cluster.members[first].server = None;
    receiver.wait_for(UNREACHABLE, Some(cluster.members[first].name), &["began"]);
    let second = cluster.leader().unwrap();
    fail_view(cluster.members[second].server.as_ref().unwrap(), &receiver);
    cluster.members[second].server = None;
    let alert = receiver.wait_for(UNREACHABLE, Some(cluster.members[second].name), &["began"]);
    assert!(alert["text"].as_str().unwrap().contains("lost its majority"), "{alert}");
    for number in [first, second] {
        cluster.members[number].start().unwrap();
    }
    for number in [first, second] {
        receiver.wait_for(UNREACHABLE, Some(cluster.members[number].name), &["began", "ended"]);
    }
    let alerts = receiver.accepted.lock().unwrap();
    assert!(alerts.iter().all(|alert| alert["issue"]["type"] != "table_availability"), "{alerts:?}");
}

#[test]
fn an_invalid_url_stops_the_start_and_is_not_shown() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("data");
    for start in ["127.0.0.1/", "ftp://127.0.0.1/", "http:///", "http://127.0.0.1:99999/"] {
        let flag = format!("--alert-webhook={start}{SECRET}");
        let output =
            Command::new(server_binary()).args(["serve", &flag, "-d"]).arg(&directory).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(error.contains("needs a valid URL") && !error.contains(SECRET), "{error}");
        assert!(!output.status.success() && !directory.exists());
    }
}
