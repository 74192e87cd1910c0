//! Changefeeds on aggregates and joins, through drivers and in clusters.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use photondb_base::{Random, SeededRandom};
use photondb_test_support::{
    Cluster, Connection, PythonClient, Script, Server, ServerOptions, workspace_root,
};
use serde_json::{Value, json};

use crate::reql::{Ask, term_of};

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(180);
const TRANSFERS: usize = 40;
const JOIN: &str = "r.table('orders').eqJoin('customer', r.table('customers'))";

fn connect(server: &Server) -> Connection {
    let mut connection = server.connect().expect("a connection");
    connection.timeout = PATIENCE;
    connection
}

fn ask(connection: &mut Connection, query: &str) -> Value {
    connection.ask(query).unwrap_or_else(|error| panic!("{query}: {error}"))
}

/// Creates the tables of the guide.
fn create_shop(server: &Server) {
    let mut connection = connect(server);
    for query in [
        "r.expr(['orders', 'customers']).forEach(name => r.tableCreate(name))",
        "r.table('customers').insert({id: 'ida', city: 'Oslo'})",
        "r.table('orders').insert([{id: 1, customer: 'ida', total: 10}, {id: 2, customer: 'max', total: 5}])",
        "r.table('orders').indexCreate('customer')",
        "r.table('orders').indexWait()",
    ] {
        ask(&mut connection, query);
    }
}

/// The rows that a client has after applying the changes so far.
struct Mirror {
    connection: Connection,
    token: u64,
    rows: Vec<String>,
}

impl Mirror {
    fn open(server: &Server, query: &str) -> Self {
        let mut connection = connect(server);
        let feed = term_of(&format!("{query}.changes({{includeInitial: true}})"));
        let token = connection.send(&format!("[1,{feed},{{}}]")).expect("sent");
        let mut mirror = Self { connection, token, rows: Vec::new() };
        mirror.receive();
        mirror
    }

    /// Applies the next changes, and returns them.
    fn receive(&mut self) -> Vec<Value> {
        let response = self.connection.receive(self.token, PATIENCE);
        let response = response.unwrap_or_else(|error| panic!("{error} with {:?}", self.rows));
        assert!(!response.is_error(), "the feed has ended: {response:?}");
        for change in &response.rows {
            assert!(change["error"].is_null(), "{change}");
            if !change["old_val"].is_null() {
                let at = self.rows.binary_search(&change["old_val"].to_string());
                self.rows.remove(at.unwrap_or_else(|_| panic!("{change} does not fit {:?}", self.rows)));
            }
            self.rows.extend((!change["new_val"].is_null()).then(|| change["new_val"].to_string()));
            self.rows.sort();
        }
        self.connection.send_continue(self.token).expect("sent");
        response.rows
    }

    /// Waits until it has the rows of an array.
    fn reach(&mut self, expected: &Value) {
        let mut expected: Vec<_> = expected.as_array().expect("rows").iter().map(Value::to_string).collect();
        expected.sort();
        while self.rows != expected {
            self.receive();
        }
    }
}

/// Writes to both tables. Writes may fail while there is no leader.
fn write_at_random(mut connection: Connection, seed: u64) {
    let random = SeededRandom::new(seed);
    let mut written = 0;
    while written < 60 {
        let (order, customer, number) = (random.below(20), random.below(4), random.below(100));
        let write = match random.below(6) {
            0 => format!("r.table('orders').get({order}).delete()"),
            1 => format!("r.table('customers').get({customer}).delete()"),
            2 | 3 => format!(
                "r.table('customers').get({customer}).replace({{id: {customer}, city: {}}})",
                number % 3
            ),
            _ => format!(
                "r.table('orders').get({order}).replace({{id: {order}, customer: {customer}, total: {number}}})"
            ),
        };
        written += usize::from(connection.ask(&write).is_ok());
    }
}

#[test]
#[ignore = "long run"]
fn results_stay_right_when_the_leader_is_killed() {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let mut cluster = Cluster::start(folder.path(), None, &[], create_shop).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let proxy = cluster.proxy((leader + 1) % 3).expect("a proxy");
    let leader = cluster.members[leader].server.take().expect("it runs");
    let followers: Vec<&Server> =
        cluster.members.iter().filter_map(|member| member.server.as_ref()).collect();
    let (cities, highest) =
        (format!("{JOIN}.zip().group('city').sum('total')"), "r.table('orders').max('total')");
    let queries = [
        (JOIN, format!("{JOIN}.coerceTo('array')")),
        (&cities, format!("{cities}.ungroup()")),
        (highest, format!("[{highest}]")),
    ];
    let open = |server: &Server| queries.each_ref().map(|(query, _)| Mirror::open(server, query));
    // The proxy has only just found the cluster. Two others share their results.
    let mut mirrors =
        vec![open(&proxy), open(followers[0]), open(followers[0]), open(followers[1]), open(&leader)];
    let mut leader = Some(leader);
    for round in 0..3 {
        thread::scope(|scope| {
            for (number, server) in (0..).zip(&followers) {
                // A connection survives the leader, but half a login does not.
                let connection = connect(server);
                scope.spawn(move || {
                    write_at_random(connection, photondb_sample::seed() ^ (2 * round + number))
                });
            }
            if round == 1 {
                mirrors.pop().expect("those of the leader")[0].receive();
                leader.take().expect("it runs").kill().expect("killed");
            }
        });
        let mut connection = connect(followers[0]);
        for (at, (_, query)) in queries.iter().enumerate() {
            let expected = ask(&mut connection, query);
            mirrors.iter_mut().for_each(|mirrors| mirrors[at].reach(&expected));
        }
    }
}

#[test]
fn a_join_is_a_live_query_over_http() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ServerOptions { http: true, ..ServerOptions::default() };
    let server = Server::start_with(folder.path(), &options).expect("it starts");
    create_shop(&server);
    let query =
        format!("{JOIN}.zip().group('city').sum('total').changes({{includeInitial: true}})('new_val')");
    let query: String = query.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let mut stream =
        TcpStream::connect(("127.0.0.1", server.http_port().expect("a port"))).expect("it connects");
    stream.set_read_timeout(Some(PATIENCE)).expect("set");
    write!(stream, "GET /api/changes?query={query} HTTP/1.1\r\nHost: localhost\r\n\r\n").expect("sent");
    let lines = BufReader::new(stream).lines().map(|line| line.expect("a line"));
    let data = lines.filter_map(|line| serde_json::from_str::<Value>(line.strip_prefix("data: ")?).ok());
    let mut values = data.filter(|value| *value != json!({}));
    assert_eq!(values.next(), Some(json!({"group": "Oslo", "reduction": 10})));
    ask(&mut connect(&server), "r.table('customers').insert({id: 'max', city: 'Oslo'})");
    assert_eq!(values.next(), Some(json!({"group": "Oslo", "reduction": 15})));
}

#[test]
fn the_dashboard_of_the_guide_works() {
    check_python_example("docs/guide/live.md");
}

#[test]
fn the_reconnecting_reader_of_the_guide_works() {
    check_python_example("docs/guide/changefeeds.md");
}

/// Runs the program of a page. It must print the comments at the ends of its lines.
fn check_python_example(page: &str) {
    let guide = std::fs::read_to_string(workspace_root().join(page)).expect("a page");
    let example = guide.split("```").find_map(|part| part.strip_prefix("python\n")).expect("an example");
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start(folder.path()).expect("it starts");
    create_shop(&server);
    let mut python = PythonClient::fetch().expect("the driver can be fetched").command();
    python.arg("-c").arg(example.replace("28015", &server.port().to_string()));
    let output = Script::new(python, PATIENCE).run().expect("the script starts");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
    let comments: Vec<&str> = example.lines().filter_map(|line| Some(line.split_once("  # ")?.1)).collect();
    assert_eq!(output.stdout.lines().collect::<Vec<_>>(), comments);
}

/// Opens feeds at `reader`, while clients of `writer` commit transactions that change both tables.
fn check_transactions(writer: &Server, reader: &Server) {
    let mut connection = connect(writer);
    ask(
        &mut connection,
        "[r.table('orders').update({step: 0}), r.table('customers').update({step: 0, total: 85})]",
    );
    let mut sum = Mirror::open(reader, "r.table('orders').union(r.table('customers')).sum('total')");
    let mut own_sum = Mirror::open(reader, "r.table('orders').hasFields('customer').sum('total')");
    let mut steps =
        Mirror::open(reader, &format!("{JOIN}.map(pair => [pair('left')('step'), pair('right')('step')])"));
    sum.reach(&json!([100]));
    own_sum.reach(&json!([15]));
    let transfer = term_of(
        "[r.table('orders').get(1).update(o => ({total: o('total').sub(3), step: o('step').add(1)})),
          r.table('orders').get(2).update(o => ({total: o('total').add(3)})),
          r.table('customers').get('ida').update(c => ({step: c('step').add(1)}))]",
    );
    let across = term_of(
        "[r.table('customers').get('ida').update(c => ({total: c('total').sub(1)})),
          r.table('orders').insert({total: 1})]",
    );
    thread::scope(|scope| {
        for term in [&transfer, &transfer, &across] {
            scope.spawn(move || {
                let (mut connection, query) =
                    (connect(writer), format!(r#"[1,{term},{{"read_mode":"serializable"}}]"#));
                for _ in 0..TRANSFERS {
                    let token = connection.send(&query).expect("sent");
                    let response = connection.receive(token, PATIENCE).expect("a response");
                    assert!(!response.is_error(), "{response:?}");
                }
            });
        }
        while steps.rows != [json!([2 * TRANSFERS, 2 * TRANSFERS]).to_string()] {
            steps.receive().iter().for_each(|change| assert_eq!(change["new_val"][0], change["new_val"][1]));
        }
    });
    // The first change of the sums is the only write that is no transfer.
    ask(&mut connection, "r.table('orders').insert({customer: 'max', total: 1000})");
    assert_eq!(sum.receive(), [json!({"old_val": 100, "new_val": 1100})]);
    assert_eq!(own_sum.receive(), [json!({"old_val": 15, "new_val": 1015})]);
}

#[test]
fn a_server_never_shows_half_a_transaction() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start(folder.path()).expect("it starts");
    create_shop(&server);
    check_transactions(&server, &server);
}

#[test]
#[ignore = "long run"]
fn a_follower_never_shows_half_a_transaction() {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Cluster::start(folder.path(), None, &[], create_shop).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let server = |at: usize| cluster.members[at % 3].server.as_ref().expect("it runs");
    check_transactions(server(leader), server(leader + 1));
}
