//! Replaced passwords, disconnected users, and requests of Redis as jobs.

use std::thread;
use std::time::Duration;

use photondb_test_support::{Cluster, Connection, RespClient, Server, ServerOptions};
use postgres::error::SqlState;
use postgres::{Client, Config, NoTls};
use serde_json::{Value, json};
use tempfile::TempDir;

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(180);
const FLAGS: [&str; 4] = ["--postgres-port", "0", "--resp-port", "0"];
const REPLACED: &str = "The password of this connection has been replaced.";

fn options() -> ServerOptions {
    ServerOptions { arguments: FLAGS.map(str::to_owned).into(), ..ServerOptions::default() }
}

fn start(folder: &TempDir) -> Server {
    let mut options = options();
    options.arguments.push("--audit-log".to_owned());
    Server::start_with(&folder.path().join("data"), &options).expect("a server")
}

fn sql(server: &Server, user: &str, password: &str) -> Client {
    let port = server.postgres_port().expect("a port");
    Config::new()
        .host("127.0.0.1")
        .port(port)
        .user(user)
        .password(password)
        .dbname("test")
        .connect(NoTls)
        .expect("a client")
}

fn driver(server: &Server, user: &str, password: &str) -> Connection {
    Connection::open(server.port(), user, password, PATIENCE).expect("a connection")
}

fn redis(server: &Server) -> RespClient {
    RespClient::connect(server.resp_port().expect("a port")).expect("a connection")
}

fn table(database: &str, name: &str) -> Value {
    json!([15, [[14, [database]], name]])
}

fn update_user(name: &str, fields: Value) -> Value {
    json!([53, [[16, [table("rethinkdb", "users"), name]], fields]])
}

/// The result or the error of a term.
fn outcome(connection: &mut Connection, term: Value) -> String {
    format!("{:?}", connection.value(&term.to_string()))
}

fn replace_password(server: &Server, user: &str) {
    let mut admin = sql(server, "admin", "");
    admin.batch_execute(&format!("CREATE USER {user} WITH PASSWORD 'first' ROLE system")).expect("a user");
    admin
        .batch_execute(&format!("CREATE SHARED TABLE {user} (id int PRIMARY KEY) ACCESS LEVEL private"))
        .expect("a table");
    let mut old_sql = sql(server, user, "first");
    let mut old_driver = driver(server, user, "first");
    let mut author = sql(server, user, "first");
    for password in ["second", "third"] {
        author
            .batch_execute(&format!("ALTER USER {user} SET PASSWORD '{password}'"))
            .expect("it knows its password");
    }
    for statement in [
        "ALTER USER NAME SET PASSWORD 'stolen'",
        "CREATE USER accomplice WITH PASSWORD 'stolen'",
        "GRANT SELECT ON NAME TO NAME",
        "ALTER TABLE NAME SET ACCESS LEVEL public",
        "KILL USER admin",
    ] {
        let error = old_sql.batch_execute(&statement.replace("NAME", user)).expect_err(statement);
        assert_eq!(error.code(), Some(&SqlState::INSUFFICIENT_PRIVILEGE), "{statement}: {error:?}");
    }
    old_sql.batch_execute(&format!("INSERT INTO {user} VALUES (1)")).expect("it continues");
    assert_eq!(old_driver.value(&json!([43, [table("test", user)]]).to_string()).expect("it continues"), 1);
    for term in [update_user(user, json!({"password": "stolen"})), json!([188, [user, {"read": true}]])] {
        let text = outcome(&mut old_driver, term);
        assert!(text.contains(REPLACED), "{text}");
    }
    sql(server, user, "third").batch_execute(&format!("DROP TABLE {user}")).expect("the password holds");
}

fn disconnect(server: &Server, leader: &Server, user: &str) {
    let mut admin = sql(leader, "admin", "");
    admin.batch_execute(&format!("CREATE USER {user} WITH PASSWORD 'first' ROLE service")).expect("a user");
    for uses_sql in [true, false] {
        let mut of_driver = driver(server, user, "first");
        let mut of_redis = redis(server);
        of_redis.check(&[(&format!("AUTH {user} first"), "+OK")]);
        let mut of_sql = sql(server, user, "first");
        let error = of_sql.batch_execute("KILL USER admin").expect_err("no administrator");
        assert_eq!(error.code(), Some(&SqlState::INSUFFICIENT_PRIVILEGE));
        let mut bystander = driver(server, "admin", "");
        if uses_sql {
            admin.batch_execute(&format!("KILL USER {user}")).expect("it may");
        } else {
            let term = update_user(user, json!({"disconnect": true}));
            assert_eq!(bystander.value(&term.to_string()).expect("it may")["errors"], 0);
        }
        of_driver.read_to_close(PATIENCE).expect("it is closed");
        assert_eq!(of_redis.rest(), b"");
        assert!(of_sql.batch_execute("SELECT pg_sleep(100)").is_err());
        assert_eq!(bystander.value("1").expect("it continues"), 1);
    }
}

/// The text would be a syntax error, if it was parsed to its end.
fn limit_parsing(server: &Server, user: &str) {
    let creation = format!("CREATE USER {user} WITH PASSWORD 'first' ROLE user");
    sql(server, "admin", "").batch_execute(&creation).expect("a user");
    let error = sql(server, user, "first")
        .batch_execute(&("SELECT 1;".repeat(5000) + "SELEC"))
        .expect_err("an error");
    assert!(error.code().is_some_and(|state| state.code().starts_with('5')), "{user}: {error:?}");
}

#[test]
fn a_single_server_withdraws_rights() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder);
    replace_password(&server, "ann");
    disconnect(&server, &server, "bob");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn followers_and_proxies_withdraw_rights() {
    let folder = TempDir::new().expect("a folder");
    let cluster = Cluster::start(folder.path(), None, &FLAGS, |_| {}).expect("a cluster");
    let number = cluster.leader().expect("a leader");
    let proxy = Server::start_proxy_with(&[cluster.members[number].address()], options()).expect("a proxy");
    let leader = cluster.members[number].server.as_ref().expect("it runs");
    let follower = cluster.members[(number + 1) % 3].server.as_ref().expect("it runs");
    for (server, name) in [(leader, "leader"), (follower, "follower"), (&proxy, "proxy")] {
        replace_password(server, &format!("ann_{name}"));
        disconnect(server, leader, &format!("bob_{name}"));
        limit_parsing(server, &format!("eve_{name}"));
    }
}

#[test]
fn connections_from_before_the_password_of_admin_reach_no_credentials() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder);
    let mut old = driver(&server, "admin", "");
    let guarded = [("photondb_auth", "keys"), ("tree", "chat_meta")];
    for (database, name) in guarded {
        old.value(&json!([57, [database]]).to_string()).expect("a database");
        old.value(&json!([60, [[14, [database]], name]]).to_string()).expect("a table");
    }
    let mut old_sql = sql(&server, "admin", "");
    old_sql.batch_execute("CREATE USER root WITH PASSWORD 'first' ROLE system").expect("a user");
    let read = "SELECT count(*) FROM photondb_auth.keys";
    let reads = [read.to_owned(), format!("EXECUTE AS USER 'root' ({read})")];
    for statement in &reads {
        old_sql.batch_execute(statement).expect(statement);
    }
    let feed =
        old.send(&json!([1, [152, [table("photondb_auth", "keys")]]]).to_string()).expect("it is sent");
    assert!(!old.receive(feed, PATIENCE).expect("the feed opens").is_error());
    let mut admin = sql(&server, "admin", "");
    admin.batch_execute("ALTER USER admin SET PASSWORD 'secret'").expect("a password");
    old.send_continue(feed).expect("it is sent");
    assert!(old.receive(feed, PATIENCE).expect("the feed ends").is_error());
    for (database, name) in guarded {
        let text = outcome(&mut old, json!([56, [table(database, name), {}]]));
        assert!(text.contains(REPLACED), "{text}");
    }
    for statement in &reads {
        admin.batch_execute(statement).expect(statement);
        old_sql.batch_execute(statement).expect_err(statement);
    }
    let term = update_user("admin", json!({"disconnect": true}));
    assert_eq!(driver(&server, "admin", "secret").value(&term.to_string()).expect("an answer")["errors"], 0);
    old.read_to_close(PATIENCE).expect("it is closed");
}

#[test]
fn a_script_is_a_job_and_a_slow_query() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder);
    let mut admin = driver(&server, "admin", "");
    let mut client = redis(&server);
    client.call(&["EVAL", "while true do end", "0", "hush"]);
    let slow = outcome(&mut admin, table("rethinkdb", "slow_queries"));
    assert!(slow.contains("redis EVAL in ") && !slow.contains("hush"), "{slow}");

    // A slow machine may miss a script, so there are several.
    let scripts = thread::spawn(move || {
        let script = ["EVAL", "while true do redis.call('get', 'a') end", "0"];
        (0..100).any(|_| client.call(&script).contains("terminated"))
    });
    while !scripts.is_finished() {
        let jobs = admin.value(&table("rethinkdb", "jobs").to_string()).expect("jobs");
        let is_script =
            |job: &&Value| job["info"]["query"].as_str().is_some_and(|text| text.starts_with("redis"));
        if let Some(job) = jobs.as_array().expect("rows").iter().find(is_script) {
            outcome(&mut admin, json!([54, [[16, [table("rethinkdb", "jobs"), [2, job["id"]]]]]]));
        }
        thread::sleep(Duration::from_millis(20));
    }
    assert!(scripts.join().expect("no panic"));
}

#[test]
fn access_levels_are_in_the_audit_log() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder);
    let mut admin = sql(&server, "admin", "");
    admin
        .batch_execute("CREATE SHARED TABLE pay (id int PRIMARY KEY) ACCESS LEVEL private")
        .expect("a table");
    admin.batch_execute("ALTER TABLE pay SET ACCESS LEVEL public").expect("a change");
    let events = outcome(&mut driver(&server, "admin", ""), table("rethinkdb", "audit_log"));
    assert!(events.contains("The access level of table `test.pay` is now public."), "{events}");
}

#[test]
fn direct_writes_to_credentials_and_rules_are_in_the_audit_log() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder);
    let mut admin = driver(&server, "admin", "");
    for database in ["photondb_auth", "tree"] {
        admin.value(&json!([57, [database]]).to_string()).expect("a database");
    }
    for (database, name, is_recorded) in [
        ("photondb_auth", "keys", true),
        ("tree", "chat_meta", true),
        ("tree", "chat", false),
        ("test", "chat_meta", false),
    ] {
        admin.value(&json!([60, [[14, [database]], name]]).to_string()).expect("a table");
        admin.value(&json!([56, [table(database, name), {"id": "hush"}]]).to_string()).expect("a row");
        let events = outcome(&mut admin, table("rethinkdb", "audit_log"));
        assert_eq!(
            events.contains(&format!("written to table `{database}.{name}`")),
            is_recorded,
            "{events}"
        );
        assert!(!events.contains("hush"), "{events}");
    }
}
