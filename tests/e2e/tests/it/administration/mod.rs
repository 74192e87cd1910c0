//! The answers of a cluster to administrators, compared with those that RethinkDB has given.
//!
//! The questions and answers are in `vectors/cluster`, which `record.py` has written there.

mod comparison;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use comparison::{Recorded, differs};
use photondb_test_support::{Failure, Server, ServerOptions, free_port};
use serde_json::{Value, json};

/// Far longer than any answer takes.
const PATIENCE: Duration = Duration::from_secs(60);
const SECRET: &str = "a secret for the servers of this test only";
/// Writes the current differences into the list.
const BLESS: &str = "PHOTONDB_BLESS";
const NO_REASON: &str = "(no reason yet)";

/// The servers with their tags. The first one founds the cluster.
const SERVERS: [(&str, &[&str]); 3] = [("a", &["east"]), ("b", &["west"]), ("c", &["west", "ssd"])];

#[test]
#[ignore = "long run"]
fn two_servers() {
    compare("two_servers", 2);
}

#[test]
fn three_servers() {
    compare("three_servers", 3);
}

/// Settings of servers and tables are the same at all servers, and survive restarts and failures.
#[test]
fn settings_are_kept() {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let mut servers = start(folder.path(), &SERVERS);
    let named = |name: &str| json!([39, [system("server_config"), { "name": name }]]);
    let update = |rows: Value, change: Value| json!([53, [rows, change]]);
    // Makes values literal.
    let list = |names: &[&str]| json!([2, names]);
    // r.db("test").tableCreate("t")
    ask(&servers["b"], &json!([60, [[14, ["test"]], "t"]]));
    let table = json!([39, [system("table_config"), {"name": "t"}]]);
    let shard =
        json!({"primary_replica": "b", "replicas": list(&["b", "c"]), "nonvoting_replicas": list(&["c"])});
    for (rows, change) in [
        (table, json!({"shards": [2, [shard]]})),
        (named("b"), json!({"name": "bob", "tags": list(&["default", "fast"])})),
        (named("c"), json!({"cache_size_mb": 64})),
    ] {
        assert_eq!(ask(&servers["c"], &update(rows, change))["replaced"], json!(1));
    }
    let settings = |server: &Server| {
        let config = ask(server, &json!([174, [[15, ["t"]]]]));
        (ask(server, &json!([41, [system("server_config"), "name"]])), config)
    };
    let expected = settings(&servers["a"]);
    assert_eq!(
        expected.1["shards"],
        json!([{"primary_replica": "bob", "replicas": expected.1["shards"][0]["replicas"], "nonvoting_replicas": ["c"]}])
    );
    assert_eq!(expected.0[1]["tags"], json!(["default", "fast"]));
    assert_eq!(expected, settings(&servers["b"]));
    // A driver can ask which server it is connected to.
    for (name, now) in [("a", "a"), ("b", "bob"), ("c", "c")] {
        let info = servers[name].connect().expect("a connection").run("[5]", PATIENCE).expect("an answer");
        assert_eq!(info.response.rows[0]["name"], json!(now));
        let id = ask(&servers["a"], &json!([31, [[45, [named(now), 0]], "id"]]));
        assert_eq!(info.response.rows[0]["id"], id);
    }
    // The cache of a running server changes its size.
    let size = json!([31, [[31, [[45, [[39, [system("server_status"), {"name": "c"}]], 0]], "process"]], "cache_size_mb"]]);
    wait("the size of the cache", || ask(&servers["a"], &size) == json!(64));

    servers.remove("a").expect("a server").kill().expect("killed");
    wait_for(&servers["b"], 2);
    assert_eq!(settings(&servers["c"]).1, expected.1);
    let arguments = ["--cache-size", "256"].map(str::to_owned).to_vec();
    let options = ServerOptions { arguments, ..ServerOptions::default() };
    let again = Server::start_with(&folder.path().join("a"), &options).expect("it starts");
    wait_for(&again, 3);
    assert_eq!(settings(&again), expected);
}

/// `r.db("rethinkdb").table(name)`
fn system(name: &str) -> Value {
    json!([15, [[14, ["rethinkdb"]], name]])
}

fn ask(server: &Server, term: &Value) -> Value {
    let mut connection = server.connect().expect("a connection");
    connection.timeout = PATIENCE;
    connection.value(&term.to_string()).unwrap_or_else(|error| panic!("{term}: {error}"))
}

fn wait(what: &str, is_done: impl Fn() -> bool) {
    let end = Instant::now() + PATIENCE;
    while !is_done() {
        assert!(Instant::now() < end, "{what}");
        thread::sleep(Duration::from_millis(50));
    }
}

fn vectors() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors/cluster")
}

/// Asks new servers all questions of a file, and compares the differences with the list of expected ones.
fn compare(file: &str, count: usize) {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let mut servers = start(folder.path(), &SERVERS[..count]);
    let text =
        std::fs::read_to_string(vectors().join(file).with_extension("jsonl")).expect("recorded answers");
    let order = order_of(&servers["a"]);
    let mut found = BTreeMap::new();
    for line in text.lines() {
        let line: Value = serde_json::from_str(line).expect("an object");
        if let Some(stopped) = line["stop"].as_str() {
            let stopped = servers.remove(stopped).expect("a server");
            assert!(stopped.stop("TERM").expect("it stops").success());
            wait_for(&servers["a"], servers.len());
            continue;
        }
        let recorded: Recorded = serde_json::from_value(line).expect("a recorded answer");
        let mut connection = servers[recorded.on.as_str()].connect().expect("a connection");
        connection.timeout = PATIENCE;
        let answer = match connection.value(&recorded.term().to_string()) {
            Ok(answer) => Ok(answer),
            Err(Failure::Server(response)) => Err(response.message().to_owned()),
            Err(Failure::Support(error)) => panic!("{}: {error}", recorded.name),
        };
        if let Some(difference) = differs(&recorded, &answer, &order) {
            found.insert(recorded.name, difference);
        }
    }
    check(file, &found);
}

/// The names of the servers by descending ids, by which RethinkDB chooses between equal ones.
fn order_of(server: &Server) -> String {
    let servers = ask(server, &system("server_config"));
    let mut servers = servers.as_array().expect("rows").clone();
    servers.sort_by_key(|server| std::cmp::Reverse(server["id"].to_string()));
    servers.iter().filter_map(|server| server["name"].as_str()).collect()
}

/// Compares differences with the list of expected ones.
fn check(file: &str, found: &BTreeMap<String, String>) {
    let path = vectors().join(file).with_extension("differences.txt");
    let text = std::fs::read_to_string(&path).unwrap_or_default();
    let is_comment = |line: &&str| line.starts_with('#');
    let expected: BTreeMap<&str, &str> = text
        .lines()
        .filter(|line| !is_comment(line))
        .map(|line| line.split_once(' ').expect("a name and a reason"))
        .collect();
    if std::env::var_os(BLESS).is_some() {
        let comments = text.lines().filter(is_comment).map(str::to_owned);
        let listed = found
            .keys()
            .map(|name| format!("{name} {}", expected.get(name.as_str()).copied().unwrap_or(NO_REASON)));
        let lines: Vec<String> = comments.chain(listed).collect();
        std::fs::write(&path, lines.join("\n") + "\n").expect("written");
    }
    let new: Vec<String> = found
        .iter()
        .filter(|(name, _)| !expected.contains_key(name.as_str()))
        .map(|(name, difference)| format!("{name}: {difference}"))
        .collect();
    assert!(new.is_empty(), "{} answers differ from RethinkDB's:\n{}", new.len(), new.join("\n"));
    let gone: Vec<&&str> = expected.keys().filter(|name| !found.contains_key(**name)).collect();
    assert!(gone.is_empty(), "remove from {}, because the answers are the same: {gone:?}", path.display());
    assert!(expected.values().all(|reason| *reason != NO_REASON), "{}: a reason is missing", path.display());
}

fn start(folder: &Path, wanted: &[(&'static str, &[&str])]) -> BTreeMap<&'static str, Server> {
    let port = || free_port().expect("a port");
    let first = port();
    let mut servers = BTreeMap::new();
    for (name, tags) in wanted {
        let own = if servers.is_empty() { first } else { port() };
        let mut arguments = vec!["--server-name", name, "--cluster-secret", SECRET, "--cache-size", "256"];
        // Balancing would move replicas between two questions.
        arguments.extend(["--no-update-check", "--automatic-sharding=false"]);
        arguments.extend(tags.iter().flat_map(|tag| ["--server-tag", tag]));
        let mut arguments: Vec<String> = arguments.into_iter().map(str::to_owned).collect();
        arguments.extend(["--cluster-port".to_owned(), own.to_string()]);
        if !servers.is_empty() {
            arguments.extend(["--join".to_owned(), format!("127.0.0.1:{first}")]);
        }
        let options = ServerOptions { arguments, http: true, ..ServerOptions::default() };
        servers.insert(*name, Server::start_with(&folder.join(name), &options).expect("it starts"));
        wait_for(&servers["a"], servers.len());
    }
    servers
}

/// Waits until all running servers describe themselves and are connected with each other.
fn wait_for(server: &Server, count: usize) {
    let status = system("server_status").to_string();
    let is_connected = |row: &Value| {
        row["network"]["connected_to"].as_object().is_some_and(|others| others.len() + 1 >= count)
    };
    wait(&format!("{count} servers"), || {
        // There may be no leader yet.
        let answer = server.connect().ok().and_then(|mut connection| connection.value(&status).ok());
        let rows = answer.as_ref().and_then(Value::as_array);
        rows.is_some_and(|rows| rows.len() == count && rows.iter().all(is_connected))
    });
}
