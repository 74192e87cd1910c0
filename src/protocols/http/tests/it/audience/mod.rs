//! Live queries of restricted users, whose row rules read a table of memberships.

mod framing;
mod lost;
mod memberships;
mod random;
mod stalled;
mod wakeups;

use photondb::{DatabaseOptions, HttpOptions, RestrictedLimits};
use serde_json::{Value, json};
use tokio::net::TcpSocket;
use tokio_tungstenite::tungstenite::Error;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::{MaybeTlsStream, client_async};

use crate::socket::Socket;
use crate::support::Fixture;

/// The tables with rules. Their rows have a `room` and a `rank`.
const TABLES: [&str; 2] = ["messages", "files"];
const ROOMS: &str = "auth => r.table('members').getAll(auth('uid'), {index: 'user'})('room')";
const BY_ROOM: &str = "{field: 'room', auth: 'rooms'}";
const RULES_CHANGED: &str = "The rules have changed";

/// Starts a server on which users see the rows of their rooms, and may have `feeds_max` changefeeds.
async fn start(feeds_max: usize) -> Fixture {
    let mut limits = RestrictedLimits::default();
    limits.feeds_max = feeds_max;
    limits.queries_per_second_max = 1_000_000;
    limits.duration_max *= 1000;
    let options = DatabaseOptions { restricted_limits: limits, ..DatabaseOptions::in_memory() };
    let fixture = Fixture::open(&options, HttpOptions::default()).await;

    write(&fixture, "r.tableCreate('members')").await;
    write(&fixture, "[r.table('members').indexCreate('user'), r.table('members').indexWait()]").await;
    for name in TABLES {
        let table = format!("r.table('{name}')");
        write(&fixture, &format!("r.tableCreate('{name}')")).await;
        write(&fixture, &format!("[{table}.indexCreate('room'), {table}.indexCreate('rank')]")).await;
        write(&fixture, &format!("{table}.indexWait()")).await;
        write(&fixture, &set_rules(name, BY_ROOM)).await;
    }
    fixture
}

/// Runs a query as `admin`, and checks that no row is refused.
async fn write(fixture: &Fixture, query: &str) {
    let summary = fixture.result(query).await.to_string();
    assert!(!summary.contains("first_error"), "{query}: {summary}");
}

fn set_rules(table: &str, clauses: &str) -> String {
    let rules = format!(r#"{{with: {{rooms: "{ROOMS}"}}, read: [{clauses}]}}"#);
    format!("r.table('{table}').config().update({{rules: {rules}}})")
}

fn join(user: &str, room: u64) -> String {
    let member = json!({ "id": format!("{user} {room}"), "user": user, "room": room });
    format!("r.table('members').insert({member}, {{conflict: 'replace'}})")
}

fn leave(user: &str, room: u64) -> String {
    format!("r.table('members').get('{user} {room}').delete()")
}

async fn key_of(fixture: &Fixture, user: &str) -> String {
    fixture.create_key(&json!({ "user": "app", "scope": "readonly", "auth": { "uid": user } })).await
}

/// Adds a user to room 0, and returns a key.
async fn member(fixture: &Fixture, user: &str) -> String {
    write(fixture, &join(user, 0)).await;
    key_of(fixture, user).await
}

async fn connect(fixture: &Fixture, key: &str) -> Socket {
    connect_with(TcpSocket::new_v4().expect("a socket"), &fixture.address(), key).await.expect("opens")
}

async fn connect_with(socket: TcpSocket, address: &str, key: &str) -> Result<Socket, Error> {
    let stream = socket.connect(address.parse().expect("an address")).await?;
    stream.set_nodelay(true)?;
    let mut request = format!("ws://{address}/api/ws").into_client_request()?;
    request.headers_mut().insert("authorization", format!("Bearer {key}").parse().expect("a value"));
    Ok(Socket(client_async(request, MaybeTlsStream::Plain(stream)).await?.0))
}

/// The rows of a message, which must be no error.
#[track_caller]
fn rows_of(message: &Value) -> &[Value] {
    message["rows"].as_array().unwrap_or_else(|| panic!("no rows: {message}"))
}

fn has_error(message: &Value, start: &str) -> bool {
    message["error"]["message"].as_str().is_some_and(|text| text.starts_with(start))
}

/// Applies a row of a changefeed to a copy of its result. Only lists, which have offsets, keep an order.
fn apply(copy: &mut Vec<Value>, change: &Value) -> Result<(), &'static str> {
    let (old, new) = (&change["old_val"], &change["new_val"]);
    let offset = |name: &str| change[name].as_u64().map(|offset| offset as usize);
    if change.get("error").is_some() {
        return Err("changes were skipped");
    }

    if !old.is_null() {
        let position = copy.iter().position(|row| row == old).ok_or("the old row was not shown")?;
        if offset("old_offset").is_some_and(|offset| offset != position) {
            return Err("the old row has another offset");
        }
        copy.remove(position);
    }

    if !new.is_null() {
        let position = offset("new_offset").unwrap_or(copy.len());
        if position > copy.len() || copy.iter().any(|row| row["id"] == new["id"]) {
            return Err("the new row is repeated, or beyond the end");
        }
        copy.insert(position, new.clone());
    }
    Ok(())
}
