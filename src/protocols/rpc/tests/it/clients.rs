//! Cap'n Proto clients of a server.

use std::time::Duration;

use photondb::{Database, DatabaseOptions, Datum, RpcOptions, Server, ServerOptions, TlsFiles};
use photondb_proto::{Answer, Connection, Rows, RpcError, Session};
use rustls::RootCertStore;
use tempfile::TempDir;
use tokio::task::LocalSet;
use tokio::time::timeout;

/// Far longer than any test takes.
const TIMEOUT: Duration = Duration::from_secs(60);

struct TestServer {
    database: Database,
    server: Server,
    port: u16,
    roots: RootCertStore,
    _files: TempDir,
}

impl TestServer {
    async fn start() -> Self {
        let files = tempfile::tempdir().expect("a folder");
        let own = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("a certificate");
        let (certificate, key) = (files.path().join("cert.pem"), files.path().join("key.pem"));
        std::fs::write(&certificate, own.cert.pem()).expect("written");
        std::fs::write(&key, own.signing_key.serialize_pem()).expect("written");
        let mut roots = RootCertStore::empty();
        roots.add(own.cert.der().clone()).expect("an authority");

        let database = Database::open(&DatabaseOptions::in_memory()).expect("a database");
        database.run("r.tableCreate('t')").expect("a table");
        let options = ServerOptions { driver_port: 0, http_port: None, ..ServerOptions::default() };
        let mut server = database.serve(&options).await.expect("a server");
        let tls = TlsFiles { certificate, key, client_authorities: None };
        let port = server.open_rpc(&RpcOptions::new(0, tls)).expect("a port");
        Self { database, server, port, roots, _files: files }
    }

    async fn connect(&self) -> Connection {
        let address = ([127, 0, 0, 1], self.port).into();
        Connection::open(address, "localhost", self.roots.clone()).await.expect("connects")
    }
}

/// Runs a test on one thread, with a session of `admin`.
fn check<F: Future<Output = ()>>(test: impl FnOnce(TestServer, Connection, Session) -> F) {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().expect("a runtime");
    let work = async {
        let server = TestServer::start().await;
        let connection = server.connect().await;
        let session = connection.log_in("admin", "").await.expect("admin has no password");
        test(server, connection, session).await;
    };
    let ended = LocalSet::new().block_on(&runtime, async { timeout(TIMEOUT, work).await });
    ended.expect("the test ends");
}

async fn value(session: &Session, query: &str) -> String {
    match session.run(query).await {
        Ok(Answer::Value(value)) => value,
        Ok(Answer::Rows(_)) => panic!("{query} returns rows"),
        Err(error) => panic!("{query}: {error}"),
    }
}

async fn rows(session: &Session, query: &str) -> Rows {
    match session.run(query).await {
        Ok(Answer::Rows(rows)) => rows,
        Ok(Answer::Value(value)) => panic!("{query} returns {value}"),
        Err(error) => panic!("{query}: {error}"),
    }
}

#[test]
fn queries_return_values_and_rows() {
    check(async |_server, _connection, session| {
        assert_eq!(value(&session, "r.expr({a: [1, 'ü', null]})").await, r#"{"a":[1,"ü",null]}"#);
        // More rows than in a batch.
        let mut range = rows(&session, "r.range(5000)").await;
        for expected in 0..5000 {
            assert_eq!(range.next().await.expect("a row"), Some(expected.to_string()));
        }
        assert_eq!(range.next().await.expect("the end"), None);
        let Ok(Answer::Value(name)) =
            session.run_with("r.table('stats').info()('db')('name')", &[("db", "\"rethinkdb\"")]).await
        else {
            panic!("the option `db` selects the database")
        };
        assert_eq!(name, "\"rethinkdb\"");
    });
}

#[test]
fn errors_have_their_kind_and_place() {
    check(async |_server, _connection, session| {
        let too_long = format!("r.expr([{} @", "0,".repeat(150_000));
        for (query, expected_kind, expected_message, expected_backtrace) in [
            ("r.table('none').count()", "ReqlOpFailedError", "Table `test.none` does not exist.", "[0]"),
            ("r.expr([1]).add(2)", "ReqlQueryLogicError", "Expected type ARRAY but found NUMBER.", "[]"),
            ("r.table('t').cuont()", "ReqlTextError", "count", "[]"),
            (&too_long, "ReqlResourceLimitError", "Array over size limit `100000`", "[]"),
            (
                "r.range(2000).map(x => r.expr(1).div(x.sub(1500)))",
                "ReqlQueryLogicError",
                "divide by zero",
                "",
            ),
        ] {
            let error = match session.run(query).await {
                Ok(Answer::Rows(mut rows)) => loop {
                    match rows.next().await {
                        Ok(Some(_)) => {}
                        Ok(None) => panic!("{query} succeeds"),
                        Err(error) => break error,
                    }
                },
                Ok(Answer::Value(value)) => panic!("{query} returns {value}"),
                Err(error) => error,
            };
            let RpcError::Query { kind, message, backtrace } = error else { panic!("{query}: {error}") };
            assert_eq!(kind, expected_kind, "{query}");
            assert!(message.contains(expected_message), "{query}: {message}");
            assert!(backtrace.starts_with(expected_backtrace), "{query}: {backtrace}");
        }
    });
}

#[test]
fn changes_arrive_until_the_feed_is_dropped() {
    check(async |server, _connection, session| {
        let mut feed = rows(&session, "r.table('t').changes()").await;
        server.database.run("r.table('t').insert({id: 1})").expect("inserted");
        let change = feed.next().await.expect("a change").expect("a row");
        assert_eq!(change, r#"{"new_val":{"id":1},"old_val":null}"#);
        drop(feed);
        assert_eq!(value(&session, "r.table('t').delete()('deleted')").await, "1");
    });
}

#[test]
fn dropping_a_call_ends_its_query() {
    check(async |server, _connection, session| {
        let jobs = "r.db('rethinkdb').table('jobs').filter({type: 'query'}).count()";
        let running = async |expected: u32| {
            while server.database.run(jobs).expect("a count") != [Datum::from(expected)] {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let endless = "r.range(100000000000).map(x => x.add(1)).sum()";
        tokio::select! {
            _ = session.run(endless) => panic!("it has no end"),
            () = running(1) => {}
        }
        running(0).await;
    });
}

#[test]
fn passwords_are_checked() {
    check(async |server, connection, _session| {
        server
            .database
            .run("r.db('rethinkdb').table('users').insert({id: 'ann', password: 'right'})")
            .expect("a user");
        for (user, password) in [("ann", "wrong"), ("ann", ""), ("nobody", "")] {
            let error = connection.log_in(user, password).await.err().expect("refused").to_string();
            assert!(error.contains("Wrong user name or password."), "{error}");
        }
        let ann = connection.log_in("ann", "right").await.expect("the right password");
        let error = ann.run("r.table('t').count()").await.err().expect("no permission").to_string();
        assert!(error.contains("ReqlPermissionsError"), "{error}");
    });
}

#[test]
fn clients_learn_that_the_server_stops() {
    check(async |server, _connection, session| {
        let mut feed = rows(&session, "r.table('t').changes()").await;
        let TestServer { server, .. } = server;
        assert!(server.stop().await, "all queries end");
        assert!(feed.next().await.is_err());
        assert!(session.run("r.now()").await.is_err());
    });
}
