//! Reads and changefeeds at a server of a cluster that does not lead.

use std::thread;
use std::time::{Duration, Instant};

use photondb_test_support::{Cluster, Connection, Server};
use serde_json::{Value, json};

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(120);
/// Queries that take so long are recorded as slow.
const SLOW: Duration = Duration::from_millis(100);

fn system(name: &str) -> Value {
    json!([15, [[14, ["rethinkdb"]], name]])
}

fn connect(server: &Server) -> Connection {
    let mut connection = server.connect().expect("a connection");
    connection.timeout = PATIENCE;
    connection
}

fn value(connection: &mut Connection, term: &Value) -> Value {
    connection.value(&term.to_string()).unwrap_or_else(|error| panic!("{term}: {error}"))
}

/// Waits until a system table contains a row about the endless query, and returns it.
fn find(connection: &mut Connection, table: &str) -> Value {
    let end = Instant::now() + PATIENCE;
    loop {
        let rows = value(connection, &system(table));
        let is_wanted = |row: &&Value| row.to_string().contains("r.range(0, 1000000000)");
        if let Some(row) = rows.as_array().and_then(|rows| rows.iter().find(is_wanted)) {
            return row.clone();
        }
        assert!(Instant::now() < end, "{table} has no row about the query: {rows}");
        thread::sleep(Duration::from_millis(20));
    }
}

#[test]
#[ignore = "long run"]
fn reads_run_on_the_server_of_their_client() {
    let folder = tempfile::tempdir().expect("a folder");
    let table = json!([15, ["rows"]]);
    let create = |first: &Server| {
        let mut connection = connect(first);
        value(&mut connection, &json!([60, ["rows"]]));
        value(&mut connection, &json!([56, [table, {"id": 1}]]));
    };
    let mut cluster = Cluster::start(folder.path(), None, &[], create).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let own = &cluster.members[(leader + 1) % 3];
    let (name, server) = (own.name, own.server.as_ref().expect("it runs"));
    let (mut reader, mut administrator) = (connect(server), connect(server));

    // r.table("rows").concatMap(row => r.range(0, 1000000000)).count()
    let endless = json!([43, [[40, [table, [69, [[2, [1]], [173, [0, 1_000_000_000]]]]]]]]);
    let token = reader.send(&json!([1, endless]).to_string()).expect("sent");
    let job = find(&mut administrator, "jobs");
    assert_eq!(job["servers"], json!([name]), "{job}");
    thread::sleep(SLOW);
    value(&mut administrator, &json!([54, [[16, [system("jobs"), [2, job["id"]]]]]]));
    let ended = reader.receive(token, PATIENCE).expect("an answer");
    assert!(ended.is_error() && ended.message().contains("terminated"), "{ended:?}");
    let slow = find(&mut administrator, "slow_queries");
    assert_eq!(slow["server"], json!(name), "{slow}");
    value(&mut administrator, &json!([54, [[16, [system("slow_queries"), slow["id"]]]]]));
    let slow = value(&mut administrator, &system("slow_queries"));
    assert!(!slow.to_string().contains("r.range"), "{slow}");

    // Reads of old data do not even need a leader.
    let outdated = json!([16, [[15, ["rows"], {"read_mode": "outdated"}], 1]]);
    assert_eq!(value(&mut reader, &outdated), json!({"id": 1}));
    for other in [leader, (leader + 2) % 3] {
        cluster.members[other].server.take().expect("it runs").kill().expect("killed");
    }
    assert_eq!(value(&mut reader, &outdated), json!({"id": 1}));
}

/// The rows of a changefeed so far.
struct Feed {
    connection: Connection,
    token: u64,
    changes: Vec<Value>,
}

impl Feed {
    fn open(server: &Server, query: &Value) -> Self {
        let mut connection = connect(server);
        let token = connection.send(&json!([1, query]).to_string()).expect("sent");
        let mut feed = Self { connection, token, changes: Vec::new() };
        feed.receive();
        feed
    }

    fn receive(&mut self) {
        let response = self.connection.receive(self.token, PATIENCE).expect("a response");
        assert!(!response.is_error(), "the feed has ended: {response:?}");
        self.changes.extend(response.rows);
        self.connection.send_continue(self.token).expect("sent");
    }

    /// Waits for a change whose new row satisfies a condition, and returns that row.
    fn wait_for(&mut self, is_wanted: impl Fn(&Value) -> bool) -> Value {
        loop {
            if let Some(row) = self.changes.iter().map(|change| &change["new_val"]).find(|row| is_wanted(row))
            {
                return row.clone();
            }
            self.receive();
        }
    }
}

/// They describe the next leader without an error, and report nothing that has not changed.
#[test]
#[ignore = "long run"]
fn changefeeds_of_system_tables_survive_the_leader() {
    let folder = tempfile::tempdir().expect("a folder");
    let create = |first: &Server| drop(value(&mut connect(first), &json!([60, ["rows"]])));
    let mut cluster = Cluster::start(folder.path(), None, &[], create).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let lost = cluster.members[leader].name;
    let servers = [(leader + 1) % 3, (leader + 2) % 3].map(|other| &cluster.members[other]);
    let servers = servers.map(|member| (member.name, member.server.as_ref().expect("it runs")));
    let changes = |table: &str| json!([152, [system(table)]]);
    let mut feeds = servers.map(|(_, server)| {
        ["table_status", "server_status", "table_config", "current_issues"]
            .map(|name| Feed::open(server, &changes(name)))
    });
    let ended = cluster.members[leader].server.take().expect("it runs");
    ended.kill().expect("killed");
    let servers = [(leader + 1) % 3, (leader + 2) % 3].map(|other| &cluster.members[other]);
    let survivors = servers.map(|member| member.name);
    for [tables, processes, settings, issues] in &mut feeds {
        tables.wait_for(|row| survivors.iter().any(|name| row["raft_leader"] == *name));
        issues.wait_for(|row| row["type"] == "unreachable_server" && row.to_string().contains(lost));
        let is_gone = |change: &Value| change["old_val"]["name"] == lost && change["new_val"].is_null();
        while !processes.changes.iter().any(is_gone) {
            processes.receive();
        }
        // The others have not been lost for a moment.
        assert!(
            processes.changes.iter().all(|change| !change["new_val"].is_null() || is_gone(change)),
            "{:?}",
            processes.changes
        );
        assert_eq!(settings.changes, [] as [Value; 0]);
    }
    let create = json!([60, ["more"]]);
    value(&mut connect(servers[0].server.as_ref().expect("it runs")), &create);
    for [_, _, settings, _] in &mut feeds {
        settings.wait_for(|row| row["name"] == "more");
    }
}
