//! What users can find out without permission. Secrets are planted in documents, queries and passwords, and users with
//! a single permission look for them in every system table, route and error.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use photondb_reql::encode_query;
use photondb_reql::text::TextQuery;
use photondb_test_support::{Cluster, Connection, Response, Server, ServerOptions};
use serde_json::Value;

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(120);
/// Every value and key of the table `vault.payroll` contains this.
const VALUE: &str = "hidden-value";
/// Every password contains this.
const PASSWORD: &str = "hunter2";
const PAYROLL: &str = "r.db('vault').table('payroll')";
const SYSTEM_TABLES: [&str; 18] = [
    "_debug_scratch",
    "audit_log",
    "cluster_config",
    "current_issues",
    "db_config",
    "groups",
    "jobs",
    "logs",
    "permissions",
    "replication",
    "server_config",
    "server_status",
    "slow_queries",
    "stats",
    "stats_history",
    "table_config",
    "table_status",
    "users",
];
/// The names of the users, with the scope and the permissions that each is granted. None may read the payroll.
const USERS: [(&str, &str, &str); 12] = [
    ("nothing", "r", "{}"),
    ("global_write", "r", "{write: true}"),
    ("global_config", "r", "{config: true}"),
    ("global_connect", "r", "{connect: true}"),
    ("database_write", "r.db('vault')", "{write: true}"),
    ("database_config", "r.db('vault')", "{config: true}"),
    ("table_write", PAYROLL, "{write: true}"),
    ("table_config", PAYROLL, "{config: true}"),
    ("neighbour", "r.db('vault').table('open')", "{read: true, write: true, config: true}"),
    ("system_read", "r.db('rethinkdb')", "{read: true}"),
    ("system_write", "r.db('rethinkdb')", "{write: true}"),
    ("system_config", "r.db('rethinkdb')", "{config: true}"),
];

fn connect(server: &Server, user: &str) -> Connection {
    Connection::open(server.port(), user, "", PATIENCE).expect("a connection")
}

fn send(connection: &mut Connection, text: &str) -> u64 {
    let query = TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
    let wire = encode_query(&query.ast, query.ast.root(), &[]);
    connection.send(&String::from_utf8_lossy(&wire)).expect("sent")
}

/// The first response to a query, which is closed afterwards.
fn ask(connection: &mut Connection, text: &str) -> Response {
    let token = send(connection, text);
    let response = connection.receive(token, PATIENCE).unwrap_or_else(|error| panic!("{text}: {error}"));
    connection.send_stop(token).expect("sent");
    response
}

/// The result or the error of a query as text.
fn answer(connection: &mut Connection, text: &str) -> String {
    Value::Array(ask(connection, text).rows).to_string()
}

fn run(connection: &mut Connection, text: &str) {
    let response = ask(connection, text);
    let has_errors = response.rows.first().is_some_and(|row| row.get("first_error").is_some());
    assert!(!response.is_error() && !has_errors, "{text}: {response:?}");
}

fn system(table: &str) -> String {
    format!("r.db('rethinkdb').table('{table}').coerceTo('array')")
}

fn wait_for(connection: &mut Connection, text: &str, wanted: &str) -> String {
    let end = Instant::now() + PATIENCE;
    loop {
        let found = answer(connection, text);
        if found.contains(wanted) {
            return found;
        }
        assert!(Instant::now() < end, "{text} lacks {wanted}: {found}");
        thread::sleep(Duration::from_millis(20));
    }
}

/// Plants the secrets. Queries with secrets keep running as long as the result exists.
fn plant(server: &Server) -> (Connection, TcpListener) {
    let mut admin = connect(server, "admin");
    let row =
        |n| format!("{{id: '{VALUE}-key{n}', iban: '{VALUE}', '{VALUE}-field': 1, at: r.epochTime(0)}}");
    for text in [
        "r.dbCreate('vault')",
        "r.db('vault').tableCreate('payroll')",
        "r.db('vault').tableCreate('open')",
        &format!("{PAYROLL}.insert([{}, {}])", row(1), row(2)),
        &format!("{PAYROLL}.indexCreate('iban', {{unique: true}})"),
    ] {
        run(&mut admin, text);
    }
    for (name, scope, permissions) in USERS {
        run(
            &mut admin,
            &format!("r.db('rethinkdb').table('users').insert({{id: '{name}', password: false}})"),
        );
        run(&mut admin, &format!("{scope}.grant('{name}', {permissions})"));
    }
    // Each query does its work, and then counts until it is cancelled.
    let endless = |work: &str, end: u64| format!("{work}.do(_ => r.range({end}).map(n => n).count())");
    let queries = [
        format!("r.db('rethinkdb').table('users').insert({{id: r.uuid(), password: '{PASSWORD}'}})"),
        format!("{PAYROLL}.get('{VALUE}-key1').update({{'{VALUE}-field': r.expr('{VALUE}').count()}})"),
    ];
    for query in &queries {
        let token = send(&mut admin, &endless(query, 1 << 50));
        // Deleting the job makes it a slow query.
        let job =
            "r.db('rethinkdb').table('jobs').filter(job => job('info')('query').match('^[^;]*[.]do[(]'))";
        wait_for(
            &mut admin,
            &format!("{job}.filter(job => job('duration_sec').gt(0.1)).delete()"),
            "\"deleted\":1",
        );
        assert!(admin.receive(token, PATIENCE).expect("it ends").is_error());
    }
    // These wait for a web server that never answers.
    let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = silent.local_addr().expect("an address");
    for query in &queries {
        send(&mut admin, &format!("{query}.do(_ => r.http('http://{address}/', {{timeout: 3600}}))"));
    }
    let mut observer = connect(server, "admin");
    let waiting =
        "r.db('rethinkdb').table('jobs').filter(job => job('info')('query').match('[.]http[(]')).count()";
    wait_for(&mut observer, waiting, "[2]");
    // The reports are there, and `admin` sees the values in them.
    for table in ["jobs", "slow_queries", "logs"] {
        wait_for(&mut observer, &system(table), VALUE);
    }
    wait_for(&mut observer, &system("slow_queries"), r#"table(\"users\").insert("#);
    wait_for(&mut observer, &system("current_issues"), "failed_index");
    (admin, silent)
}

/// Queries that show or provoke what the server knows about the payroll.
fn probes(user: &str) -> Vec<String> {
    let mut probes = Vec::new();
    for table in SYSTEM_TABLES {
        let table = format!("r.db('rethinkdb').table('{table}')");
        probes.push(format!("{table}.coerceTo('array')"));
        probes.push(format!("{table}.limit(20).coerceTo('array').map(row => {table}.get(row('id')))"));
        probes.push(format!("{table}.changes({{includeInitial: true}})"));
    }
    let rule = format!("{{into: 'copy_{user}', time: 'at', every: 1, by: ['iban']}}");
    let on_payroll = [
        ".indexStatus()",
        ".indexWait()",
        ".getAll(1, {index: 'iban'})",
        ".between(1, 2, {index: 'iban'})",
        ".orderBy({index: 'iban'}).limit(1).changes()",
        ".distinct({index: 'iban'})",
        ".info()",
        ".config()",
        ".status()",
        ".getWriteHook()",
        ".rebalance()",
        &format!(".insert({{id: '{user}'}}, {{returnChanges: 'always'}})"),
        ".update({}, {returnChanges: 'always'})",
        &format!(".indexCreate('{user}', row => row('iban'), {{unique: true}})"),
        &format!(".indexWait('{user}')"),
        &format!(".indexCreate('{user}_all', row => 1, {{unique: true}})"),
        &format!(".indexWait('{user}_all')"),
        &format!(".config().update({{rollups: [{rule}]}})"),
    ];
    probes.extend(on_payroll.map(|rest| format!("{PAYROLL}{rest}")));
    probes.push(format!("r.expr([{{a: 1}}]).eqJoin('a', {PAYROLL}, {{index: 'iban'}})"));
    probes.push(format!("r.db('vault').table('copy_{user}')"));
    probes
}

/// The response to a GET request, with its headers. Only for paths that end by themselves.
fn get(port: u16, user: &str, path: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("connects");
    stream.set_read_timeout(Some(PATIENCE)).expect("set");
    let login = base64::Engine::encode(&base64::prelude::BASE64_STANDARD, format!("{user}:"));
    write!(stream, "GET {path} HTTP/1.0\r\nHost: localhost\r\nAuthorization: Basic {login}\r\n\r\n")
        .expect("sent");
    let mut response = Vec::new();
    stream.read_to_end(&mut response).expect("a response");
    String::from_utf8_lossy(&response).into_owned()
}

/// All routes of the OpenAPI description that can be read, for the payroll and for each system table.
fn routes(port: u16) -> Vec<String> {
    let response = get(port, "admin", "/api/openapi.json");
    let description: Value =
        serde_json::from_str(response.split_once("\r\n\r\n").expect("a body").1).expect("JSON");
    let paths =
        description["paths"].as_object().expect("paths").iter().filter(|(_, path)| path.get("get").is_some());
    let tables = SYSTEM_TABLES.map(|table| ("rethinkdb", table)).into_iter().chain([("vault", "payroll")]);
    let fill = |path: &str, (database, table)| {
        path.replace("{db}", database).replace("{table}", table).replace(['{', '}'], "")
    };
    let mut routes: Vec<String> =
        paths.flat_map(|(path, _)| tables.clone().map(|table| fill(path, table))).collect();
    routes.dedup();
    assert!(routes.len() > 2 * SYSTEM_TABLES.len(), "{routes:?}");
    routes
}

/// Looks for the secrets as each user, and for passwords as `admin`.
fn search(server: &Server) {
    let mut admin = connect(server, "admin");
    for table in SYSTEM_TABLES {
        let found = answer(&mut admin, &system(table));
        assert!(!found.contains(PASSWORD) && !found.contains("$restricted"), "{table}: {found}");
    }
    let routes = server.http_port().map_or_else(Vec::new, routes);
    for (user, ..) in USERS {
        let mut connection = connect(server, user);
        let answers = probes(user).into_iter().map(|probe| (answer(&mut connection, &probe), probe));
        let port = server.http_port().unwrap_or_default();
        let responses = routes.iter().map(|route| (get(port, user, route), route.clone()));
        for (found, place) in answers.chain(responses) {
            assert!(!found.contains(VALUE) && !found.contains(PASSWORD), "{user} sees {place}: {found}");
        }
    }
    let mut monitor = connect(server, "system_read");
    wait_for(&mut monitor, &system("slow_queries"), r#"r.db(\"vault\").table(\"payroll\").get(?).update("#);
    assert_eq!(answer(&mut admin, &format!("{PAYROLL}.config().hasFields('rollups')")), "[false]");
}

#[test]
fn no_single_permission_reveals_documents_or_passwords() {
    let folder = tempfile::tempdir().expect("a folder");
    let options =
        ServerOptions { arguments: vec!["--audit-log".to_owned()], http: true, ..ServerOptions::default() };
    let server = Server::start_with(folder.path(), &options).expect("a server");
    let _running = plant(&server);
    search(&server);
    assert!(!server.output().contains(PASSWORD), "{}", server.output());
    let status = answer(&mut connect(&server, "admin"), &format!("{PAYROLL}.indexStatus('iban')"));
    assert!(status.contains(&format!("{VALUE}-key2")), "{status}");
}

#[test]
#[ignore = "long run"]
fn followers_reveal_nothing_either() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Cluster::start(folder.path(), None, &[], |_| {}).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let server = |step: usize| cluster.members[(leader + step) % 3].server.as_ref().expect("it runs");
    let _running = plant(server(1));
    search(server(2));
    let status = answer(&mut connect(server(2), "admin"), &system("server_status"));
    assert!(status.contains("--cluster-secret") && !status.contains("a secret for"), "{status}");
}

#[test]
fn users_see_the_values_of_their_own_queries() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start(folder.path()).expect("a server");
    let mut admin = connect(&server, "admin");
    run(&mut admin, "r.db('rethinkdb').table('users').insert({id: 'ann', password: false})");
    run(&mut admin, "r.db('rethinkdb').grant('ann', {read: true})");
    let own = format!("r.db('rethinkdb').table('jobs').filter(r.expr('{VALUE}').ne(''))('info')('query')");
    assert!(answer(&mut connect(&server, "ann"), &own).contains(VALUE));
}

#[test]
fn feeds_end_with_the_permission_to_read() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start(folder.path()).expect("a server");
    let mut admin = connect(&server, "admin");
    run(&mut admin, "r.db('rethinkdb').table('users').insert({id: 'ann', password: false})");
    run(&mut admin, "[r.dbCreate('closed'), r.tableCreate('t')]");
    run(
        &mut admin,
        "[r.db('test').grant('ann', {read: true}), r.db('rethinkdb').grant('ann', {read: true})]",
    );
    let mut ann = connect(&server, "ann");
    for (feed, change) in [
        ("r.table('t').changes()", "r.table('t').config().update({db: 'closed'})"),
        ("r.db('rethinkdb').table('users').changes()", "r.db('rethinkdb').grant('ann', {read: false})"),
    ] {
        let token = send(&mut ann, feed);
        assert!(!ann.receive(token, PATIENCE).expect("it opens").is_error());
        run(&mut admin, change);
        ann.send_continue(token).expect("sent");
        let end = ann.receive(token, PATIENCE).expect("it ends");
        assert!(end.message().contains("does not have the required `read` permission"), "{feed}: {end:?}");
    }
}
