//! The official Python driver at a server of a cluster, while another server leads, and then fails or stops.

use std::collections::BTreeSet;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use photondb_test_support::{Cluster, Connection, Failure, Member, PythonClient, Script, Server};
use serde_json::{Value, json};

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(180);
/// Number of documents that a driver has to write before and after the leader ends.
const WRITES: u64 = 50;
/// Number of attempts, because a busy machine can make a server lose the leadership.
const ATTEMPTS_MAX: u32 = 5;
/// More rows than the first batches contain.
const ROWS: u64 = 2000;

fn server(member: &Member) -> &Server {
    member.server.as_ref().expect("it runs")
}

/// Runs a query of which the result is one value.
fn value(server: &Server, term: &Value) -> Value {
    let mut connection = server.connect().expect("a connection");
    connection.timeout = PATIENCE;
    connection.value(&term.to_string()).expect("an answer")
}

fn wait<T>(what: &str, mut ready: impl FnMut() -> Option<T>) -> T {
    let end = Instant::now() + PATIENCE;
    loop {
        if let Some(value) = ready() {
            return value;
        }
        assert!(Instant::now() < end, "{what}");
        thread::sleep(Duration::from_millis(20));
    }
}

fn table(name: &str) -> Value {
    json!([15, [name]])
}

fn create_tables(first: &Server) {
    for name in ["ticks", "control", "rows"] {
        value(first, &json!([60, [name]]));
    }
    let rows: Vec<Value> = (0..ROWS).map(|id| json!({"id": id})).collect();
    value(first, &json!([56, [table("rows"), [2, rows]]]));
}

/// What a driver has seen while the leader of its cluster ended.
struct Phase {
    seen: Value,
    /// Number of servers that have begun to lead. On a busy machine, there can be more than one.
    leaders: usize,
}

/// How often the servers that are running have begun to lead.
fn leaders(cluster: &Cluster) -> usize {
    let running = cluster.members.iter().filter_map(|member| member.server.as_ref());
    running.map(|server| server.output().matches("this server leads the cluster").count()).sum()
}

/// Ends the leader while a driver uses another server.
fn run_phase(cluster: &mut Cluster, phase: &str, end: impl Fn(Server)) -> Phase {
    if let Some(ended) = cluster.members.iter_mut().find(|member| member.server.is_none()) {
        ended.start().expect("it starts");
        cluster.wait_until_ready(3).expect("three servers");
    }
    let leader = cluster.leader().expect("a leader");
    let follower = (leader + 1) % cluster.members.len();
    let client = PythonClient::fetch().expect("the Python driver can be fetched");
    let mut command = client.command();
    command
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/failover.py"))
        .env("PHOTONDB_PORT", server(&cluster.members[follower]).port().to_string())
        .env("PHASE", phase);
    let users = Users::log_in(server(&cluster.members[follower]));
    let script = thread::spawn(move || Script::new(command, PATIENCE).run().expect("it can be started"));
    let written = |server: &Server| {
        let own = json!([39, [table("ticks"), {"phase": phase}]]);
        value(server, &json!([43, [own]])).as_u64().unwrap_or_default()
    };
    let wait_for_writes = |server: &Server, count| {
        let is_done = || (written(server) >= count || script.is_finished()).then_some(());
        wait("writes of the driver", is_done);
    };
    wait_for_writes(server(&cluster.members[follower]), WRITES);
    let ending = cluster.members[leader].server.take().expect("it runs");
    let leaders_before = leaders(cluster);
    end(ending);
    let other = server(&cluster.members[follower]);
    wait_for_writes(other, written(other) + WRITES);
    value(other, &json!([56, [table("control"), {"id": phase}]]));
    let output = script.join().expect("no panic");
    assert!(output.success, "{phase}: {}\n{}\n{}", output.stdout, output.stderr, other.output());
    let seen = serde_json::from_str(&output.stdout).expect("an object");
    check(&seen);
    users.check();
    Phase { seen, leaders: leaders(cluster) - leaders_before }
}

/// Repeats a phase until only one other server has begun to lead, and returns what the driver has seen.
fn fail_over_once(cluster: &mut Cluster, name: &str, end: impl Fn(Server)) -> Value {
    for attempt in 1..=ATTEMPTS_MAX {
        let phase = run_phase(cluster, &format!("{name}{attempt}"), &end);
        if phase.leaders == 1 {
            return phase.seen;
        }
    }
    panic!("the leader has changed without a reason in each of {ATTEMPTS_MAX} attempts");
}

fn texts(value: &Value) -> Vec<&str> {
    value.as_array().expect("an array").iter().filter_map(Value::as_str).collect()
}

/// The connections of two users, of whom one has changed the password since the login.
struct Users {
    unchanged: Connection,
    changed: Connection,
}

impl Users {
    fn log_in(server: &Server) -> Self {
        let set_password = |user: &str, password: &str| {
            let users = json!([15, [[14, ["rethinkdb"]], "users"]]);
            let document = json!({"id": user, "password": password});
            let summary = value(server, &json!([56, [users, document], {"conflict": "update"}]));
            assert_eq!(summary["errors"], json!(0), "{summary}");
        };
        let [unchanged, changed] = ["ida", "max"].map(|user| {
            set_password(user, "first");
            Connection::open(server.port(), user, "first", PATIENCE).expect("a connection")
        });
        set_password("max", "second");
        Self { unchanged, changed }
    }

    /// The next leader continues only the session with a valid password.
    fn check(mut self) {
        assert_eq!(self.unchanged.value("7").expect("an answer"), json!(7));
        match self.changed.value("7") {
            Err(Failure::Server(error)) => assert!(error.message().contains("new password"), "{error:?}"),
            other => panic!("{other:?}"),
        }
    }
}

/// Every stored document is there, and the feed has returned exactly the documents that are there.
#[track_caller]
fn check(seen: &Value) {
    let found: BTreeSet<&str> = texts(&seen["found"]).into_iter().collect();
    let (stored, unknown) = (texts(&seen["stored"]), texts(&seen["unknown"]));
    assert!(stored.len() as u64 > WRITES && stored.iter().all(|id| found.contains(id)), "{seen}");
    let in_order = stored.iter().chain(&unknown).filter(|id| found.contains(*id)).count();
    assert_eq!(in_order, found.len(), "{seen}");
    let changes = texts(&seen["seen"]);
    assert_eq!(changes.len(), found.len(), "{seen}");
    assert_eq!(changes.into_iter().collect::<BTreeSet<_>>(), found, "{seen}");
}

#[test]
fn drivers_stay_connected_when_the_leader_ends() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut cluster = Cluster::start(folder.path(), None, &[], create_tables).expect("a cluster");

    // A server that stops regularly causes no error.
    let seen = fail_over_once(&mut cluster, "stopped", |leader| {
        assert!(leader.stop("TERM").expect("it stops").success());
    });
    assert_eq!(
        (&seen["unknown"], &seen["rows"], &seen["lost_rows"]),
        (&json!([]), &json!(ROWS), &Value::Null)
    );

    // A failure concerns at most the write that was under way.
    let seen = fail_over_once(&mut cluster, "killed", |leader| leader.kill().expect("killed"));
    assert!(texts(&seen["unknown"]).len() <= 1, "{seen}");
    assert_eq!((&seen["rows"], &seen["lost_rows"]), (&json!(ROWS), &Value::Null));
}
