//! A restricted user sends wide, deep, repeated and costly requests to every port that admits such users. Each is answered or
//! refused within its limits, while another user goes on reading.

mod clients;
mod requests;

use std::path::Path;
use std::thread;
use std::time::Duration;

use fastrand::Rng;
use photondb_test_support::{Server, ServerOptions};
use serde_json::json;

use self::clients::{Outcome, Sender, User, sql_client};
use self::requests::{JSON, REQL, SQL, generate};
use crate::cluster_rpc::rpc_arguments;
use crate::credentials::{Key, response, send_to};

/// The server is killed at this size.
const CAP_MEGABYTES: u64 = 1024;
/// What one request may add to the server: its 16 MB, their copies, buffers and stacks.
const REQUEST_MEGABYTES_MAX: u64 = 200;
/// Several times the limit of 2 s, because the server is not optimized. A busy machine does not raise the CPU time.
const REQUEST_CPU_SECONDS_MAX: u64 = 15;
/// A larger request may end its connection.
const REQUEST_BYTES_MAX: usize = 1 << 20;
/// The client of the driver port parses deep queries by recursion.
const SENDER_STACK_BYTES: usize = 256 << 20;
const TICKS_PER_SECOND: u64 = 100;
const READ_PAUSE: Duration = Duration::from_millis(100);
const READ: &str = "r.table('notes').get(1)('body')";

const SCHEMA: &str = "
    CREATE SHARED TABLE notes (id int PRIMARY KEY, body text) ACCESS LEVEL public;
    CREATE SHARED TABLE news (id int PRIMARY KEY, body text) ACCESS LEVEL public;
    CREATE USER TABLE drafts (id int PRIMARY KEY, body text);
    CREATE USER TABLE documents (body jsonb);
    CREATE USER 'ann' WITH PASSWORD 'first' ROLE user;
    CREATE USER 'bob' WITH PASSWORD 'second' ROLE user;
    INSERT INTO notes VALUES (1, 'x'), (2, 'y');
    EXECUTE AS USER 'ann' (INSERT INTO drafts SELECT generate_series(1, 200), 'x')";

fn start(folder: &Path, mut arguments: Vec<String>) -> Server {
    arguments.extend(["--postgres-port=0", "--tree-port=0", "--cache-size=32"].map(str::to_owned));
    let options = ServerOptions { arguments, http: true, ..ServerOptions::default() };
    Server::start_with(&folder.join("data"), &options).expect("it starts")
}

/// Creates the tables and a tree. Returns the keys of two restricted users.
fn prepare(server: &Server) -> [Key; 2] {
    sql_client(server, "admin", "").batch_execute(SCHEMA).expect("the tables");
    let [admin, ann, bob] =
        ["admin", "ann", "bob"].map(|user| Key::create(server, user, "read_write_delete"));
    let rules = json!({"rules": {".write": true}});
    let port = server.tree_port().expect("a port");
    assert_eq!(response(send_to(port, "PUT /.settings/rules.json?ns=app", Some(&admin.text), &rules)).0, 200);
    [ann, bob]
}

/// What a server has used since some moment.
struct Usage {
    folder: String,
    start_megabytes: u64,
    start_ticks: u64,
}

impl Usage {
    fn begin(server: &Server) -> Self {
        let folder = format!("/proc/{}", server.process_id());
        let mut usage = Self { folder, start_megabytes: 0, start_ticks: 0 };
        usage.start_megabytes = usage.peak_megabytes();
        usage.start_ticks = usage.ticks();
        usage
    }

    fn peak_megabytes(&self) -> u64 {
        let status = std::fs::read_to_string(format!("{}/status", self.folder)).expect("the server exists");
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("the server runs");
        line.trim_end_matches("kB").trim().parse::<u64>().expect("a size") >> 10
    }

    fn ticks(&self) -> u64 {
        let stat = std::fs::read_to_string(format!("{}/stat", self.folder)).expect("the server exists");
        let (_, fields) = stat.rsplit_once(')').expect("a name");
        fields.split_whitespace().skip(11).take(2).map(|ticks| ticks.parse::<u64>().expect("a time")).sum()
    }

    fn check(&self, server: &Server, what: &str) {
        let peak = self.peak_megabytes();
        let grown = peak.saturating_sub(self.start_megabytes);
        let seconds = (self.ticks() - self.start_ticks) / TICKS_PER_SECOND;
        if peak > CAP_MEGABYTES || grown > REQUEST_MEGABYTES_MAX || seconds > REQUEST_CPU_SECONDS_MAX {
            server.signal("KILL").expect("killed");
            panic!("{what} took {grown} MB of {peak} MB, and {seconds} s");
        }
    }
}

/// Sends the requests of some templates in one way, after a modest one that must be answered.
fn check_requests([sender, reader]: &[User<'_>; 2], name: &str, send: Sender, templates: &'static str) {
    let modest = match templates {
        SQL => "SELECT body FROM notes",
        REQL => READ,
        _ => r#"{"a":1}"#,
    };
    assert_eq!(send(sender, modest).expect(name), Outcome::Answered, "{name}");
    let read = if reader.roots.is_some() { clients::rpc } else { clients::http_query };
    let seed = name.bytes().map(u64::from).fold(photondb_sample::seed(), u64::wrapping_add);
    let requests = generate(templates, &mut Rng::with_seed(seed));
    for request in &requests[..photondb_sample::size(requests.len() / 20, requests.len(), "requests")] {
        let what = format!("{name}: {request}");
        let text = request.text();
        let usage = Usage::begin(sender.server);
        let outcome = thread::scope(|scope| {
            let work = || send(sender, &text).unwrap_or_else(|error| Outcome::Lost(error.to_string()));
            let sending = thread::Builder::new()
                .stack_size(SENDER_STACK_BYTES)
                .spawn_scoped(scope, work)
                .expect("a thread");
            loop {
                let is_over = sending.is_finished();
                usage.check(sender.server, &what);
                assert_eq!(read(reader, READ).expect(&what), Outcome::Answered, "{what}");
                if is_over {
                    return sending.join().expect("an outcome");
                }
                thread::sleep(READ_PAUSE);
            }
        });
        println!("{what}: {:.200}", format!("{outcome:?}"));
        match outcome {
            Outcome::Answered => {}
            Outcome::Refused(error) => {
                assert!(!error.contains("XX000") && !error.contains("Internal"), "{what}: {error}")
            }
            Outcome::Lost(error) => {
                assert!(json!(text).to_string().len() > REQUEST_BYTES_MAX, "{what}: {error}")
            }
        }
    }
    assert!(!sender.server.output().contains("panicked"), "{}", sender.server.output());
}

fn check_ways(ways: &[(&str, Sender, &'static str)]) {
    let folder = tempfile::tempdir().expect("a folder");
    let server = start(folder.path(), Vec::new());
    let users = prepare(&server).map(|key| User { server: &server, key, roots: None });
    for (name, send, templates) in ways {
        check_requests(&users, name, *send, templates);
    }
}

#[test]
fn queries_stay_within_their_limits() {
    check_ways(&[
        ("driver", clients::driver, REQL),
        ("wire form", clients::driver_term, JSON),
        ("HTTP", clients::http_query, REQL),
        ("WebSocket", clients::socket_query, REQL),
    ]);
}

#[test]
#[ignore = "long run"]
fn statements_stay_within_their_limits() {
    check_ways(&[
        ("SQL port", clients::sql, SQL),
        ("SQL over HTTP", clients::http_sql, SQL),
        ("subscription", clients::subscription, SQL),
    ]);
}

#[test]
fn values_stay_within_their_limits() {
    check_ways(&[
        ("parameter", clients::sql_parameter, JSON),
        ("parameter over HTTP", clients::http_parameter, JSON),
        ("COPY", clients::sql_copy, JSON),
        ("tree", clients::tree, JSON),
        ("tree over WebSocket", clients::tree_socket, JSON),
    ]);
}

#[test]
fn calls_over_quic_stay_within_their_limits() {
    let folder = tempfile::tempdir().expect("a folder");
    let without_tls = start(folder.path(), Vec::new());
    let keys = prepare(&without_tls);
    assert!(without_tls.stop("TERM").expect("it stops").success());
    let (arguments, roots) = rpc_arguments(folder.path());
    let server = start(folder.path(), arguments);
    let users = keys.map(|key| User { server: &server, key, roots: Some(roots.clone()) });
    check_requests(&users, "Cap'n Proto", clients::rpc, REQL);
}

/// With ample time, only the memory limit can stop these.
#[test]
fn trees_plans_values_and_results_count_as_memory() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = start(folder.path(), vec!["--restricted-time-ms=600000".to_owned()]);
    prepare(&server);
    let mut ann = sql_client(&server, "ann", "first");
    for text in [
        "SELECT 1;".repeat(50_000),
        format!("SELECT {}true{}", "(".repeat(40), " BETWEEN false AND true)".repeat(40)),
        "SELECT ('[' || repeat('1,', 3000000) || '1]')::jsonb IS NULL".to_owned(),
        format!("SELECT 0{} FROM notes", ", repeat(body, 8000000)".repeat(60)),
        "SELECT array_fill(1e-16383, ARRAY[50000])".to_owned(),
    ] {
        let usage = Usage::begin(&server);
        let error = ann.batch_execute(&text).expect_err("too large");
        assert_eq!(error.code().map(|state| state.code()), Some("53200"), "{text:.100}");
        usage.check(&server, &format!("{text:.100}"));
    }
    let rows: Vec<_> = (1001..=2000).map(|id| format!("({id}, 'a draft')")).collect();
    assert_eq!(
        ann.execute(&format!("INSERT INTO drafts VALUES {}", rows.join(", ")), &[]).expect("it fits"),
        1000
    );
}
