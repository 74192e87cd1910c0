//! Limits of connections and queries, and the audit log.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

use crate::support::Fixture;
use photondb::{AccessOptions, Database, DatabaseOptions, Datum, Limit, ServerError, ServerOptions};
use photondb_driver::{EmbeddedSocket, serve_embedded};
use photondb_server::Context;
use photondb_server::protocol::{LoginError, Password};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::sync::watch;

fn with_limits(access: AccessOptions) -> Fixture {
    Fixture::start_with(&DatabaseOptions { access, ..DatabaseOptions::in_memory() })
}

fn limit<S>(max: u32) -> Vec<Limit<S>> {
    vec![Limit { subject: None, max }]
}

#[test]
fn clients_of_other_networks_receive_the_reason() {
    let networks = vec!["10.0.0.0/8".parse().expect("a network")];
    let mut server = with_limits(AccessOptions { driver_networks: networks, ..AccessOptions::default() });
    let ran = server.command(&["query", "r.now()"]);
    assert_eq!(ran.code, Some(3), "{ran:?}");
    assert!(ran.errors.contains("This server does not accept connections from 127.0.0.1."), "{ran:?}");
    // Silent clients do not occupy a connection for long.
    assert!(server.connect_silently().read_to_end().is_empty());
    assert!(server.stop());
}

/// The answer to the handshake of a driver that seems to come from an address, and has a password of `admin`.
async fn handshake(context: &Arc<Context>, client: SocketAddr, password: &str) -> String {
    const VERSION_0_4: u32 = 0x400c_2d20;
    const JSON: u32 = 0x7e69_70c7;

    let (mut near, far) = UnixStream::pair().expect("sockets");
    let (_stop, stopping) = watch::channel(false);
    tokio::spawn(serve_embedded(Arc::clone(context), EmbeddedSocket::Unix(far), client, None, stopping));

    let length = (password.len() as u32).to_le_bytes();
    let request =
        [&VERSION_0_4.to_le_bytes()[..], &length, password.as_bytes(), &JSON.to_le_bytes()].concat();
    near.write_all(&request).await.expect("sent");
    let mut answer = Vec::new();
    BufReader::new(near).read_until(0, &mut answer).await.expect("an answer");
    String::from_utf8_lossy(&answer).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn other_machines_are_refused_while_admin_has_no_password() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    let context = || Arc::clone(database.admin_session().expect("admin").context());
    let set_password = |value: &str| {
        let users = "r.db('rethinkdb').table('users')";
        database.run(&format!("{users}.get('admin').update({{password: {value}}})")).expect("set");
    };
    let [local, remote] = ["127.0.0.1:1", "192.0.2.1:1"].map(|text| text.parse().expect("an address"));
    let admin = |password| Password { user: "admin", password };

    let running = context();
    set_password("'secret'");
    assert!(running.logins.log_in(admin("secret"), remote).await.is_ok());
    assert!(handshake(&running, remote, "secret").await.starts_with("SUCCESS"));

    set_password("false");
    for login in [
        running.logins.without_password(remote).await,
        running.logins.log_in(admin(""), remote).await,
        running.logins.log_in_bearer("any key", remote).await,
    ] {
        assert!(matches!(login, Err(LoginError::Refused(_))));
    }
    assert!(handshake(&running, remote, "").await.contains("photondb user passwd admin"));
    assert!(handshake(&running, local, "").await.starts_with("SUCCESS"));

    let public = ServerOptions { addresses: vec![Ipv4Addr::UNSPECIFIED.into()], ..ServerOptions::default() };
    assert!(matches!(database.serve(&public).await, Err(ServerError::NoPassword(_))));

    database
        .set_access(AccessOptions { allows_remote_admin_without_password: true, ..AccessOptions::default() });
    assert!(context().logins.without_password(remote).await.is_ok());
    assert!(handshake(&context(), remote, "").await.starts_with("SUCCESS"));
}

#[test]
fn connections_of_a_user_are_limited() {
    let server = with_limits(AccessOptions { connections_per_user: limit(1), ..AccessOptions::default() });
    let client = server.connect();
    let ran = server.command(&["query", "r.now()"]);
    assert!(ran.errors.contains("the user `admin` may have 1"), "{ran:?}");
    drop(client);
    let is_possible = || server.command(&["query", "1"]).code == Some(0);
    assert!((0..50).any(|_| is_possible() || {
        sleep(Duration::from_millis(100));
        false
    }));
}

#[test]
fn queries_of_a_user_are_limited() {
    let server = with_limits(AccessOptions { queries_per_user: limit(2), ..AccessOptions::default() });
    let mut client = server.connect();
    let replies: Vec<String> = (1..=20).map(|token| client.ask(token, "[1,[24,[1,1]],{}]")).collect();
    assert!(replies[..2].iter().all(|reply| reply.contains("\"r\":[2]")), "{replies:?}");
    let refused =
        replies.iter().filter(|reply| reply.contains("the user `admin` may run 2 per second")).count();
    assert!(refused > 0, "{replies:?}");
    sleep(Duration::from_secs(1));
    assert!(client.ask(21, "[1,[24,[1,1]],{}]").contains("\"r\":[2]"), "more queries are possible later");
}

#[test]
fn the_audit_log_contains_the_author_of_each_change() {
    let start =
        |audit_log| Fixture::start_with(&DatabaseOptions { audit_log, ..DatabaseOptions::in_memory() });
    let events = |server: &Fixture| {
        let query = "r.db('rethinkdb').table('audit_log').orderBy('id').pluck('event', 'user', 'message')";
        let rows = server.database.run(query).expect("reads");
        let rows = rows.iter().flat_map(|row| row.as_array().into_iter().flatten());
        let text =
            |row: &Datum, field: &str| row.get(field).and_then(|text| text.as_str().map(str::to_owned));
        rows.map(|row| ["user", "event", "message"].map(|field| text(&row, field).expect(field)))
            .collect::<Vec<_>>()
    };
    let folder = tempfile::tempdir().expect("a folder");
    let password = folder.path().join("password");
    std::fs::write(&password, "secret").expect("writes");
    let password = password.display();
    let work = |server: &Fixture| {
        server.did(&format!("user create ann --new-password-file {password}"));
        server.did("user grant ann config,read=no");
        server.did(&format!("table create people -u ann --password-file {password}"));
        assert_eq!(server.command(&["query", "1", "-u", "ann"]).code, Some(3));
    };

    let server = start(true);
    work(&server);
    let expected = [
        ["admin", "user", "User `ann` was created."],
        [
            "admin",
            "permissions",
            "The permissions of user `ann` for everything are now no read, config; they were not set.",
        ],
        ["ann", "table", "Table `test.people` was created."],
        ["ann", "failed_login", "A login as `ann` failed."],
    ];
    assert_eq!(events(&server), expected);

    let server = start(false);
    work(&server);
    assert!(events(&server).is_empty());
}
