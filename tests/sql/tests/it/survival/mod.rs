//! Every kind of stored thing in `things.txt` survives restarts, each kind of backup, a join and a failover.

mod completeness;
mod encrypted;
mod grants;
mod namesakes;
mod restores;

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use photondb_reql::encode;
use photondb_reql::text::TextQuery;
use photondb_test_support::{Cluster, RespClient, Server, ServerOptions, server_binary, workspace_root};
use postgres::{Client, Config, NoTls};
use tempfile::TempDir;
use tokio_tungstenite::tungstenite;

use crate::definitions::answer;

const PATIENCE: Duration = Duration::from_secs(120);
const FLAGS: [&str; 6] = [
    "--postgres-port=0",
    "--resp-port=0",
    "--tree-port=0",
    "--tree-emulator",
    "--restricted-time-ms=120000",
    "--restricted-rate=10000",
];
/// All settings of all tables, apart from what belongs to one server.
const SETTINGS: &str =
    "r.db('rethinkdb').table('table_config').without('id', 'shards').orderBy('db', 'name')";

fn start(directory: &Path) -> Server {
    start_with(directory, &[])
}

fn start_with(directory: &Path, more: &[String]) -> Server {
    let arguments = [&FLAGS.map(String::from), more].concat();
    let options = ServerOptions { arguments, http: true, ..ServerOptions::default() };
    Server::start_with(directory, &options).expect("the server starts")
}

fn connect(server: &Server, user: &str, database: &str) -> Client {
    let password = if user == "admin" { "" } else { "a long password" };
    let mut config = Config::new();
    config.host("127.0.0.1").port(server.postgres_port().expect("a port")).user(user).password(password);
    config.dbname(database).connect(NoTls).unwrap_or_else(|error| panic!("{user}: {error:?}"))
}

fn sql(server: &Server, text: &str) -> String {
    answer(&mut connect(server, "admin", "test"), text)
}

/// The result as JSON, or the error.
pub(crate) fn reql(server: &Server, text: &str) -> String {
    let ast = TextQuery::parse(text).expect(text).ast;
    let term = String::from_utf8(encode(&ast, ast.root())).expect("text");
    let result = server.connect().expect("a connection").value(&term);
    result.map_or_else(|error| format!("error: {error}"), |value| value.to_string())
}

/// Sends `METHOD PATH [BODY]`, and returns the body of the response.
fn http(port: u16, request: &str) -> String {
    let mut parts = request.splitn(3, ' ');
    let [method, path, body] = [(); 3].map(|()| parts.next().unwrap_or_default());
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("it connects");
    let headers =
        format!("Host: localhost\r\nContent-Type: application/json\r\nContent-Length: {}", body.len());
    write!(stream, "{method} {path} HTTP/1.0\r\n{headers}\r\n\r\n{body}").expect("it is sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    response.split_once("\r\n\r\n").expect("a head").1.trim().to_owned()
}

/// Sends a push as a replica does, and returns its answers.
fn push(port: u16, message: &str) -> String {
    let (mut socket, _) =
        tungstenite::connect(format!("ws://127.0.0.1:{port}/api/sync")).expect("it connects");
    socket.send(message.into()).expect("it is sent");
    loop {
        let received = socket.read().expect("a message").into_data();
        if let Some(answers) =
            serde_json::from_slice::<serde_json::Value>(&received).unwrap_or_default().get("answers")
        {
            return answers.to_string();
        }
    }
}

fn ask(server: &Server, who: &str, text: &str) -> String {
    match who {
        "sql" => sql(server, text),
        "reql" => reql(server, text),
        "http" => http(server.http_port().expect("a port"), text),
        "replica" => push(server.http_port().expect("a port"), text),
        "outdated" => {
            let id = std::time::UNIX_EPOCH.elapsed().expect("a later time").as_nanos();
            push(server.http_port().expect("a port"), &text.replace("NEW_ID", &id.to_string()))
        }
        "tree" => http(server.tree_port().expect("a port"), text),
        "redis" => RespClient::connect(server.resp_port().expect("a port")).expect("it connects").ask(text),
        user => answer(&mut connect(server, user, "test"), text),
    }
}

/// Asks until the answer is accepted, and returns the last one.
fn wait_for(ask: impl Fn() -> String, is_accepted: impl Fn(&str) -> bool) -> String {
    let end = Instant::now() + PATIENCE;
    loop {
        let found = ask();
        if is_accepted(&found) || Instant::now() > end {
            return found;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Runs either the lines that set things up, or those that check them.
fn run_lines(server: &Server, checks: bool, moment: &str) {
    let things = std::fs::read_to_string(workspace_root().join("tests/sql/tests/it/survival/things.txt"));
    for line in things.expect("the list").lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (who, rest) = line.split_once('>').expect("a client");
        let may_wait = rest.starts_with('~');
        // Functions of ReQL have arrows, too, but JSON follows only the last one.
        let is_result = |(_, expected): &(&str, &str)| {
            who != "reql" || serde_json::from_str::<serde_json::Value>(expected).is_ok()
        };
        let rest = rest.trim_start_matches('~').trim();
        let check = rest
            .strip_suffix(" =>")
            .map(|text| (text, ""))
            .or_else(|| rest.rsplit_once(" => ").filter(is_result));
        if check.is_some() != checks {
            continue;
        }
        let is_accepted = |found: &str| match check {
            Some((_, expected)) if who == "http" => found.contains(expected),
            // A dump has no receipts. Replicas give such an age to a push that went to other servers.
            Some(_) if who == "replica" && matches!(moment, "from a dump" | "after --force") => {
                found.contains("OutcomeUnknown")
            }
            Some((_, expected)) => found == expected,
            None if may_wait => found == "true",
            None => {
                let is_sqlstate = found.len() == 5 && found.starts_with(['0', '2', '4', '5', 'X']);
                !is_sqlstate && !found.replace("\"errors\":0", "").contains("error")
            }
        };
        let ask = || ask(server, who, check.map_or(rest, |(text, _)| text));
        let found = if may_wait { wait_for(ask, is_accepted) } else { ask() };
        assert!(is_accepted(&found), "{moment}: {line} gave: {found}");
    }
}

fn set_up(server: &Server) {
    run_lines(server, false, "at the start");
    check(server, "at the start");
}

fn check(server: &Server, moment: &str) {
    run_lines(server, true, moment);
}

/// Runs a command with a server. Returns all that it has printed, as an error if it has failed.
fn command(folder: &Path, server: &Server, words: &str) -> Result<String, String> {
    let mut command = Command::new(server_binary());
    command.args(words.split(' ')).args(["--connect", &format!("127.0.0.1:{}", server.port())]);
    let output = command.current_dir(folder).output().expect("the program starts");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() { Ok(text) } else { Err(text) }
}

#[track_caller]
fn succeed(folder: &Path, server: &Server, words: &str) -> String {
    command(folder, server, words).unwrap_or_else(|text| panic!("{words}: {text}"))
}

/// Restores a backup into a data directory, and returns the warnings.
fn restore_directory(folder: &Path, words: &str) -> String {
    let output =
        Command::new(server_binary()).arg("restore").args(words.split(' ')).current_dir(folder).output();
    let output = output.expect("the program starts");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn restarts_and_every_kind_of_backup() {
    restart_and_back_up(TempDir::new().unwrap().path(), &[]);
}

/// `flags` are for all servers, and for the commands of physical backups.
fn restart_and_back_up(folder: &Path, flags: &[String]) {
    let start = |directory: &Path| start_with(directory, flags);
    let with_flags = |words: &str| [&[words.to_owned()], flags].concat().join(" ");
    let server = start(&folder.join("data"));
    set_up(&server);
    let settings = reql(&server, SETTINGS);
    let check_copy = |server: &Server, moment| {
        assert_eq!(reql(server, SETTINGS), settings, "{moment}");
        check(server, moment);
    };
    server.stop("TERM").unwrap();
    let server = start(&folder.join("data"));
    check_copy(&server, "after a restart");
    succeed(folder, &server, &with_flags("backup --into backups"));
    server.kill().unwrap();
    let server = start(&folder.join("data"));
    check_copy(&server, "after a kill");

    succeed(folder, &server, &with_flags("backup --into backups"));
    restore_directory(folder, &with_flags("backups --data-dir physical"));
    check_copy(&start(&folder.join("physical")), "from a backup");

    server.stop("TERM").unwrap();
    let destination = format!("--backup-to={}", folder.join("continuous").display());
    let server = start_with(
        &folder.join("data"),
        &[flags, &[destination, "--backup-verify-after=1".to_owned()]].concat(),
    );
    check(&server, "with a continuous backup");
    let is_complete = |metrics: &str| {
        metrics.contains("\nphotondb_continuous_backup_lag_seconds 0\n")
            && !metrics.contains("\nphotondb_continuous_backup_timestamp_seconds 0\n")
            && !metrics.contains("\nphotondb_continuous_backup_verified_timestamp_seconds 0\n")
    };
    assert!(is_complete(&wait_for(|| ask(&server, "http", "GET /_metrics") + "\n", is_complete)));
    restore_directory(folder, &with_flags("continuous --data-dir latest"));
    check_copy(&start(&folder.join("latest")), "from a continuous backup");

    succeed(folder, &server, "dump --users -f dump.tar.gz");
    let logical = start(&folder.join("logical"));
    let said = succeed(folder, &logical, "restore dump.tar.gz --users --resume-expiry");
    assert!(!said.contains("note") && !said.contains("warning"), "{said}");
    check_copy(&logical, "from a dump");
    assert_eq!(answer(&mut connect(&logical, "admin", "shop"), "TABLE app.items"), "42P01");
    assert_eq!(sql(&logical, "SELECT count(*) FROM app.items"), "0");
    assert_eq!(ask(&logical, "analyst", "SELECT count(*) FROM salaries"), "1");
    // A table that exists applies its checks to restored rows as to any others, and this one's row is ahead of UTC.
    sql(&logical, "DROP TABLE visits");
    succeed(folder, &logical, "restore dump.tar.gz --force -i test");
    check_copy(&logical, "after --force");

    assert!(sql(&server, "BACKUP DATABASE public TO 'b'").starts_with("test|b|"));
    reql(&server, "[r.dbDrop('test'), r.db('rethinkdb').table('plugins').delete()]");
    assert!(
        answer(&mut connect(&server, "admin", "keys"), "RESTORE DATABASE test FROM 'b' RESUME EXPIRY")
            .starts_with("test|b|")
    );
    check_copy(&server, "after RESTORE DATABASE");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_join_and_a_failover() {
    let folder = TempDir::new().unwrap();
    join_and_fail_over(folder.path(), &[]);
}

fn join_and_fail_over(folder: &Path, flags: &[String]) -> Cluster {
    let mut arguments = [&FLAGS.map(String::from), flags].concat();
    arguments.push(format!("--storage-root={}", folder.join("cold").display()));
    let mut cluster = Cluster::start_with_http_and(folder, &arguments, set_up).unwrap();
    let leader = cluster.leader().unwrap();
    let follower = (leader + 1) % 3;
    check(cluster.members[follower].server.as_ref().unwrap(), "at a follower");
    cluster.members[leader].server.take().unwrap().kill().unwrap();
    let server = cluster.members[follower].server.as_ref().unwrap();
    assert_eq!(
        wait_for(|| sql(server, "UPDATE salaries SET id = 1 RETURNING id"), |found| found == "1"),
        "1"
    );
    check(server, "after a failover");
    cluster
}
