//! Three servers of a cluster as processes. Whichever of them is killed, no acknowledged write is lost.

mod admission;
mod backups;
mod certificates;
mod fluxion;
mod group_tools;
mod https;
mod kubernetes_api;
#[path = "../../../../../tests/simulation/src/shards/last_release.rs"]
mod last_release;
mod maintenance;
mod membership;
mod partitions;
mod pods;
#[path = "../../../../../tests/support/src/port.rs"]
pub mod port;
mod ranges;
mod repair;
mod returning;
mod rivals;
mod rules;
mod runbook;
mod secrets;
mod shards;
mod tree_files;
mod upgrades;
mod writes;

use std::env;
use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use photondb_client::{Connection, Options, Term};
use photondb_datum::Datum;
use photondb_datum::json::{ParseLimits, parse, to_string};
use photondb_reql::TermType;
use photondb_reql::text::TextQuery;
use tempfile::TempDir;

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(120);
const PROGRAM: &str = env!("CARGO_BIN_EXE_photondb");

struct Server {
    program: PathBuf,
    name: String,
    directory: PathBuf,
    driver_port: u16,
    cluster_port: u16,
    process: Option<Child>,
}

impl Server {
    fn new(folder: &Path, name: &str) -> Self {
        Self {
            program: PROGRAM.into(),
            name: name.to_owned(),
            directory: folder.join(name),
            driver_port: port::free_port().expect("a free port"),
            cluster_port: port::free_port().expect("a free port"),
            process: None,
        }
    }

    fn start(&mut self, arguments: &[&str]) {
        self.start_with(&[&["--cluster-port", &self.cluster_port.to_string()], arguments].concat());
    }

    /// Starts a server that belongs to no cluster.
    fn start_alone(&mut self) {
        self.start_with(&[]);
    }

    fn start_with(&mut self, arguments: &[&str]) {
        let log = File::options().create(true).append(true).open(self.directory.with_extension("log"));
        let log = log.expect("a log");
        let process = Command::new(&self.program)
            .args(["serve", "--http-port", "0", "-n", &self.name])
            .arg("-d")
            .arg(&self.directory)
            .args(["--driver-port", &self.driver_port.to_string()])
            .args(arguments)
            .stdout(log.try_clone().expect("a log"))
            .stderr(log)
            .spawn();
        self.process = Some(process.expect("it starts"));
    }

    fn kill(&mut self) {
        let mut process = self.process.take().expect("it runs");
        process.kill().and_then(|()| process.wait()).expect("killed");
    }

    /// Asks the server to stop, and waits until it has.
    fn stop(&mut self) {
        let process = self.process.as_mut().expect("it runs");
        let asked = Command::new("kill").args(["-TERM", &process.id().to_string()]).status();
        assert!(asked.expect("it can be asked").success());
        self.wait_for_success();
    }

    /// Waits until the server ends without an error.
    fn wait_for_success(&mut self) {
        let process = self.process.as_mut().expect("it was started");
        let ended = wait("the end of a server", || process.try_wait().expect("its state is known"));
        assert!(ended.success(), "{} failed", self.name);
        self.process = None;
    }

    /// Waits until the server ends with an error. Returns its last line without a timestamp.
    fn failure(&mut self) -> String {
        let process = self.process.as_mut().expect("it was started");
        let ended = wait("the end of a server", || process.try_wait().expect("its state is known"));
        assert!(!ended.success());
        self.process = None;
        let log = std::fs::read_to_string(self.directory.with_extension("log")).expect("a log");
        log.lines().rfind(|line| !line.starts_with(char::is_numeric)).unwrap_or_default().to_owned()
    }

    /// Starts the server with a token of a member.
    fn join(&mut self, member: &Self) {
        let token = String::from_utf8(tool(member, &["token"]).stdout).expect("a token");
        self.start(&["--join", &member.address(), "--join-token", token.trim()]);
    }

    fn address(&self) -> String {
        format!("127.0.0.1:{}", self.cluster_port)
    }

    fn connect(&self) -> Option<Connection> {
        Connection::open(&Options::new("127.0.0.1", self.driver_port)).ok()
    }

    /// Runs a query at this server, as soon as the cluster has a leader. Returns null if it creates something, and an
    /// earlier attempt has succeeded whose answer was lost.
    fn run(&self, term: &Term) -> Datum {
        let mut is_repeated = false;
        wait(&format!("an answer of {}", self.name), || {
            let answer = self.connect()?.run_value(&term.clone().start());
            let is_repeated = std::mem::replace(&mut is_repeated, true);
            match answer {
                Err(error) if is_repeated && error.to_string().contains("already exists") => {
                    Some(Datum::Null)
                }
                answer => answer.ok(),
            }
        })
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if self.process.is_some() {
            self.kill();
        }
        if thread::panicking() {
            let log = std::fs::read_to_string(self.directory.with_extension("log")).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            println!("{}:\n{}", self.name, lines[lines.len().saturating_sub(12)..].join("\n"));
        }
    }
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

/// A query in ReQL's text form.
fn term(text: &str) -> Term {
    Term::from(&TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text))).ast)
}

/// The result of such a query as JSON, or its error.
fn ask(connection: &mut Connection, text: &str) -> Result<String, String> {
    let value = connection.run_value(&term(text).start()).map_err(|error| error.to_string())?;
    Ok(to_string(&value).expect("JSON"))
}

fn tool(server: &Server, arguments: &[&str]) -> Output {
    let command = Command::new(&server.program)
        .args(["cluster", "-o", "json", "-d"])
        .arg(&server.directory)
        .args(arguments)
        .stdin(Stdio::null())
        .output();
    command.expect("it runs")
}

/// The message of a command that must fail.
fn refusal(server: &Server, arguments: &[&str]) -> String {
    let output = tool(server, arguments);
    assert!(!output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// The state of each server by its name.
fn states(server: &Server) -> Option<Vec<(String, String)>> {
    let output = tool(server, &["status"]);
    let Datum::Array(rows) = parse(&output.stdout, ParseLimits::default()).ok()? else { return None };
    let text = |row: &Datum, field: &str| Some(row.get(field)?.as_str()?.to_owned());
    rows.iter().map(|row| Some((text(&row, "name")?, text(&row, "state")?))).collect()
}

/// The place of the leader, as soon as there is one. All servers must be running.
fn leader(servers: &[Server]) -> usize {
    wait("a leader", || {
        let (name, _) = states(&servers[0])?.into_iter().find(|(_, state)| state == "leader")?;
        servers.iter().position(|server| server.name == name)
    })
}

/// Whether a server reports this number of servers, and all as ready.
fn are_ready(server: &Server, count: usize) -> bool {
    let is_ready = |(_, state): &(String, String)| state == "ready" || state == "leader";
    states(server).is_some_and(|all| all.len() == count && all.iter().all(is_ready))
}

fn wait_until_ready(server: &Server, count: usize) {
    wait(&format!("{count} servers"), || are_ready(server, count).then_some(()));
}

fn cluster(folder: &Path) -> [Server; 3] {
    let mut servers = ["ann", "bob", "eve"].map(|name| Server::new(folder, name));
    let [first, others @ ..] = &mut servers;
    first.start(&[]);
    first.run(&Term::call(TermType::TableCreate, &[Term::db("test"), "scores".into()], &[]));
    first.run(&Term::table("scores").insert(Datum::object([("id", Datum::from("before"))])));
    for (joined, server) in others.iter_mut().enumerate() {
        server.join(first);
        wait_until_ready(first, joined + 2);
    }
    servers
}

fn insert(server: &Server, id: u32) {
    let document = Datum::object([("id", Datum::from(id))]);
    // An earlier attempt may have succeeded although its answer was lost.
    let summary = server.run(&Term::table("scores").insert(document));
    let count = |field: &str| summary.get(field).and_then(|count| count.as_number()).unwrap_or_default();
    assert_eq!(count("inserted") + count("errors"), 1.0, "{}", summary.print());
}

#[test]
#[ignore = "needs a cluster"]
fn acknowledged_writes_survive_every_server() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = cluster(folder.path());
    for round in 0..3 {
        // Any server accepts writes.
        (0..10).for_each(|n| insert(&servers[n as usize % 3], round * 10 + n));
        let leader = leader(&servers);
        servers[leader].kill();
        let other = &servers[(leader + 1) % 3];
        let expected = Datum::from(round * 10 + 11);
        assert_eq!(other.run(&Term::table("scores").count()), expected);
        servers[leader].start(&[]);
        wait_until_ready(&servers[leader], 3);
    }
}

#[test]
#[ignore = "long run; needs a cluster"]
fn servers_are_listed_and_removed() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = cluster(folder.path());
    let [first, second, third] = &mut servers;
    let on_all = [("shards", 1.into()), ("replicas", 3.into())];
    second.run(&Term::call(TermType::Reconfigure, &[Term::table("scores")], &on_all));
    let status = Term::db("rethinkdb").table_of("table_status").nth(0);
    let replicas = second.run(&status.clone().field("shards").nth(0).field("replicas").count());
    assert_eq!(replicas, Datum::from(3));

    let refused = Command::new(PROGRAM)
        .args(["serve", "--join", "127.0.0.1:1", "--join-token", "nonsense", "-d"])
        .arg(folder.path().join("new"))
        .output()
        .expect("it runs");
    assert!(String::from_utf8_lossy(&refused.stderr).contains("not a join token"), "{refused:?}");

    third.kill();
    let system = |name| Term::db("rethinkdb").table_of(name);
    let lost = Datum::object([("type", Datum::from("unreachable_server"))]);
    let issues = system("current_issues").filter(lost);
    wait("an issue", || (first.run(&issues.clone().count()) == Datum::from(1)).then_some(()));
    let description = first.run(&issues.nth(0).field("description"));
    assert!(
        description.as_str().is_some_and(|text| text.contains("`eve` cannot be reached")),
        "{description:?}"
    );
    let ann = Datum::object([("name", Datum::from("ann"))]);
    let connected =
        first.run(&system("server_status").filter(ann).nth(0).field("network").field("connected_to"));
    let connected = ["bob", "eve"].map(|name| connected.get(name));
    assert_eq!(connected, [Some(Datum::Bool(true)), None]);
    assert!(refusal(first, &["remove", "bob", "--dead", "--yes"]).contains("`bob` is running"));
    let removed = tool(first, &["remove", "eve", "--dead", "--yes"]);
    assert!(removed.status.success(), "{removed:?}");
    wait_until_ready(first, 2);
    let listed =
        Command::new(PROGRAM).args(["cluster", "status", "-o", "table", "-d"]).arg(&first.directory).output();
    assert!(
        String::from_utf8_lossy(&listed.expect("it runs").stdout).contains("two servers stops if either")
    );
    let csv =
        Command::new(PROGRAM).args(["cluster", "status", "-o", "csv", "-d"]).arg(&first.directory).output();
    let csv = csv.expect("it runs");
    assert!(csv.status.success() && csv.stdout.starts_with(b"name,state,behind,address,id"), "{csv:?}");
    let unknown = tool(second, &["remove", "eve", "--yes"]);
    assert!(String::from_utf8_lossy(&unknown.stderr).contains("has no server `eve`"), "{unknown:?}");

    // A removed server that still runs notices it, and ends.
    let removed = tool(first, &["remove", &second.name, "--yes"]);
    assert!(removed.status.success(), "{removed:?}");
    assert!(second.failure().contains("was removed"));
}

#[test]
#[ignore = "long run; needs a cluster"]
fn lag_is_reported() {
    let folder = TempDir::new().expect("a folder");
    let [ann, bob, mut eve] = cluster(folder.path());
    let of_eve =
        Term::db("rethinkdb").table_of("replication").filter(Datum::object([("name", "eve".into())])).nth(0);
    let wait_for = |state: &str, is_behind: fn(Datum) -> bool| {
        wait(state, || {
            let row = bob.run(&of_eve);
            (row.get("state")?.as_str()? == state && is_behind(row.get("behind")?)).then_some(())
        });
    };
    eve.kill();
    (0..5).for_each(|id| insert(&ann, id));
    // It is unknown if a busy machine has changed the leader.
    wait_for("unreachable", |behind| behind.is_null() || behind >= Datum::from(5));
    eve.start(&[]);
    wait_for("ready", |behind| behind == Datum::from(0));

    let port: u16 = wait_for_line(&bob, "HTTP connections on port ").parse().expect("a port");
    let expected = [
        "photondb_cluster_term ",
        "photondb_server_leader{server=\"eve\"} 0",
        "photondb_server_lag_changes{server=\"eve\"} 0",
        "photondb_server_round_trip_seconds{server=\"eve\"} 0.",
    ];
    let metrics = wait("the metrics", || {
        let metrics = request(port, "GET /_metrics", "Accept: text/plain", "");
        expected.iter().all(|line| metrics.contains(line)).then_some(metrics)
    });
    let dashboard = include_str!("../../../../../helm/photondb/monitoring/grafana-cluster.json");
    let shown: Vec<&str> = dashboard.split(['"', '{']).filter(|text| text.starts_with("photondb_")).collect();
    assert!(!shown.is_empty() && shown.iter().all(|name| metrics.contains(name)), "{shown:?}");
}

#[test]
#[ignore = "needs a cluster"]
fn server_leaves_and_joins_again() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = cluster(folder.path());
    let leaving = leader(&servers);
    let left = tool(&servers[leaving], &["leave", "--yes"]);
    assert!(left.status.success(), "{left:?}");
    servers[leaving].wait_for_success();
    let other = (leaving + 1) % 3;
    wait_until_ready(&servers[other], 2);
    insert(&servers[other], 1);

    let directory = servers[leaving].directory.clone();
    let refused = Command::new(PROGRAM).arg("serve").arg("-d").arg(directory).output().expect("it runs");
    assert!(String::from_utf8_lossy(&refused.stderr).contains("has left its cluster"), "{refused:?}");
    let token = String::from_utf8(tool(&servers[other], &["token"]).stdout).expect("a token");
    let address = format!("127.0.0.1:{}", servers[other].cluster_port);
    servers[leaving].start(&["--join", &address, "--join-token", token.trim()]);
    wait_until_ready(&servers[other], 3);
    assert_eq!(servers[leaving].run(&Term::table("scores").count()), Datum::from(2));
}

/// Waits for a text in the log of a server, and returns the rest of its line.
fn wait_for_line(server: &Server, text: &str) -> String {
    let log = server.directory.with_extension("log");
    let rest = |log: String| Some(log.split_once(text)?.1.lines().next()?.to_owned());
    wait(text, || rest(std::fs::read_to_string(&log).ok()?))
}

fn post(port: u16, path: &str, headers: &str, body: &str) -> String {
    request(port, &format!("POST {path}"), headers, body)
}

/// Sends an HTTP request that must succeed, and returns the response.
fn request(port: u16, method_and_path: &str, headers: &str, body: &str) -> String {
    let response = try_request(port, method_and_path, headers, body);
    assert!(response.starts_with("HTTP/1.1 200"), "{body}: {response}");
    response
}

fn try_request(port: u16, method_and_path: &str, headers: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("a connection");
    stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    let head = format!("{method_and_path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{headers}");
    write!(stream, "{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).expect("sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    response
}

/// Runs a query over HTTP.
fn ask_http(port: u16, query: &str) -> String {
    post(port, "/api/query", "Content-Type: text/plain", query)
}

/// Logs in. Returns the headers of further requests.
fn log_in(port: u16, user: &str, password: &str) -> String {
    let body = format!(r#"{{"user":"{user}","password":"{password}"}}"#);
    let response = post(port, "/api/login", "Content-Type: application/json", &body);
    let part = |before: &str, after: char| {
        let (_, rest) = response.split_once(before).unwrap_or_else(|| panic!("{response}"));
        rest.split(after).next().unwrap_or_default().to_owned()
    };
    let (cookie, csrf) = (part("set-cookie: ", ';'), part("\"csrf\":\"", '"'));
    format!("Content-Type: text/plain\r\nCookie: {cookie}\r\nX-CSRF-Token: {csrf}")
}

/// HTTP clients of a server that does not lead notice nothing when the leader fails. Before, writers must not wait for
/// each other because of a changefeed.
#[test]
#[ignore = "needs a cluster"]
fn http_clients_survive_the_leader() {
    const WRITERS: u32 = 8;
    const WRITES: u32 = 20;
    let folder = TempDir::new().expect("a folder");
    let mut servers = cluster(folder.path());
    let leader = leader(&servers);
    let own = (leader + 1) % 3;
    let port: u16 = wait_for_line(&servers[own], "HTTP connections on port ").parse().expect("a port");
    let mut events = TcpStream::connect(("127.0.0.1", port)).expect("a connection");
    let query = "r.table(%27scores%27).changes()";
    write!(events, "GET /api/changes?query={query} HTTP/1.1\r\nHost: localhost\r\n\r\n").expect("sent");
    events.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    let mut received = String::new();
    let mut receive_until = |text: &str, count: usize| {
        while received.matches(text).count() < count {
            let mut buffer = [0; 4096];
            let length = events.read(&mut buffer).expect("events");
            assert!(length > 0, "the feed has ended: {received}");
            received.push_str(&String::from_utf8_lossy(&buffer[..length]));
        }
    };
    receive_until("event: open", 1);
    thread::scope(|scope| {
        for writer in 0..WRITERS {
            let server = &servers[writer as usize % 3];
            scope.spawn(move || (0..WRITES).for_each(|n| insert(server, writer * WRITES + n)));
        }
    });
    let written = WRITERS * WRITES;
    receive_until("event: change", written as usize);

    assert!(ask_http(port, "r.table('scores').insert({id: 'a'})").contains("\"inserted\":1"));
    assert!(ask_http(port, "r.table('scores').count()").contains(&(written + 2).to_string()));
    ask_http(port, "r.db('rethinkdb').table('users').insert({id: 'ida', password: 'x'})");
    ask_http(port, "r.table('scores').grant('ida', {read: true})");
    let session = log_in(port, "ida", "x");
    let get = "r.table('scores').get('a')";
    assert!(post(port, "/api/query", &session, get).contains("\"id\":\"a\""));
    servers[leader].kill();
    assert!(post(port, "/api/query", &session, get).contains("\"id\":\"a\""));
    assert!(ask_http(port, "r.table('scores').count()").contains(&(written + 2).to_string()));
    assert!(ask_http(port, "r.table('scores').insert({id: 'b'})").contains("\"inserted\":1"));
    receive_until("event: change", written as usize + 2);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn lost_first_server_founds_no_second_cluster() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = ["ann", "bob", "eve"].map(|name| Server::new(folder.path(), name));
    let addresses = servers.each_ref().map(|server| format!("127.0.0.1:{}", server.cluster_port)).join(",");
    let join = ["--join", &addresses, "--cluster-secret", "a secret for the servers of this test only"];
    let founds = [&join[..], &["--found-if-alone"]].concat();
    // New servers start in any order.
    servers[0].start(&founds);
    wait_for_line(&servers[0], "1 of 3 servers are new");
    servers[1].start(&join);
    servers[2].start(&join);
    wait_until_ready(&servers[0], 3);
    servers[0].run(&Term::call(TermType::TableCreate, &[Term::db("test"), "scores".into()], &[]));
    insert(&servers[2], 1);

    servers.iter_mut().for_each(Server::kill);
    std::fs::remove_dir_all(&servers[0].directory).expect("removed");
    std::fs::remove_file(servers[0].directory.with_extension("log")).expect("removed");
    servers[0].start(&founds);
    wait_for_line(&servers[0], "1 of 3 servers are new");
    servers[1].start(&join);
    servers[2].start(&join);
    assert_eq!(servers[0].run(&Term::table("scores").count()), Datum::from(1));
}
