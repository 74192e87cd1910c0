//! Full-text indexes on real servers: killed ones, dumps, and changefeeds.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::reql::{Ask, term_of};
use photondb_test_support::{Connection, Server, kind, server_binary};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(20);
const DOCUMENTS: u64 = 300;

fn create(connection: &mut Connection) {
    connection.ask("r.tableCreate('texts')").expect("the table is created");
    let index = "d => ({text: [d('title'), d('body')], language: 'english'})";
    connection.ask(&format!("r.table('texts').indexCreate('words', {index})")).expect("the index is created");
    connection.ask("r.table('texts').indexWait()").expect("the index is ready");
}

/// The keys that `getAll` finds.
fn found(connection: &mut Connection, query: &str) -> Value {
    let keys = format!("r.table('texts').getAll({}, {{index: 'words'}})('id')", json!(query));
    connection.ask(&keys).expect("searches")
}

fn run(arguments: &[&str]) -> String {
    let output = Command::new(server_binary()).args(arguments).output().expect("the program runs");
    let text =
        String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{arguments:?}: {text}");
    text
}

fn path(path: &Path) -> &str {
    path.to_str().expect("a path in UTF-8")
}

#[test]
fn searches_find_every_acknowledged_write_after_a_kill() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = folder.path().join("data");
    let server = Server::start(&data).expect("the server starts");
    let mut connection = server.connect().expect("a connection");
    create(&mut connection);
    for id in 0..DOCUMENTS {
        let insert = format!("r.table('texts').insert({{id: {id}, title: 'Text {id}', body: 'old words'}})");
        connection.ask(&insert).expect("inserted");
        if id % 3 == 0 {
            let update = format!("r.table('texts').get({id}).update({{body: 'new words'}})");
            connection.ask(&update).expect("updated");
        }
    }
    server.kill().expect("killed");
    let server = Server::start(&data).expect("the server starts again");
    let mut connection = server.connect().expect("a connection");
    let keys =
        |is_wanted: fn(u64) -> bool| json!((0..DOCUMENTS).filter(|id| is_wanted(*id)).collect::<Vec<_>>());
    assert_eq!(found(&mut connection, "new"), keys(|id| id % 3 == 0));
    assert_eq!(found(&mut connection, "old word"), keys(|id| id % 3 != 0));
    assert_eq!(found(&mut connection, "\"text 17\""), json!([17]));
    server.stop("TERM").expect("it stops");
    run(&["check", path(&data)]);
}

#[test]
fn dumps_contain_text_indexes() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let dump = folder.path().join("dump.tar.gz");
    let first = Server::start(&folder.path().join("first")).expect("the server starts");
    let mut connection = first.connect().expect("a connection");
    create(&mut connection);
    let documents = "[{id: 1, title: 'Databases'}, {id: 2, body: 'A database'}, {id: 3}]";
    connection.ask(&format!("r.table('texts').insert({documents})")).expect("inserted");
    run(&["dump", "-c", &format!("127.0.0.1:{}", first.port()), "-f", path(&dump)]);

    let second = Server::start(&folder.path().join("second")).expect("the server starts");
    run(&["restore", path(&dump), "-c", &format!("127.0.0.1:{}", second.port())]);
    let mut connection = second.connect().expect("a connection");
    connection.ask("r.table('texts').indexWait()").expect("the index is ready");
    assert_eq!(found(&mut connection, "database"), json!([1, 2]));
}

#[test]
fn changefeeds_report_matching_documents() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = Server::start(&folder.path().join("data")).expect("the server starts");
    let mut connection = server.connect().expect("a connection");
    create(&mut connection);
    let feed = term_of("r.table('texts').getAll('rust -java', {index: 'words'}).changes()");
    let feed = connection.send(&format!("[1,{feed},{{}}]")).expect("a feed");
    assert_eq!(connection.receive(feed, TIMEOUT).expect("the feed opens").kind, kind::PARTIAL);
    let mut writer = server.connect().expect("a second connection");
    let documents = "[{id: 1, title: 'Java'}, {id: 2, title: 'Rust and Java'}, {id: 3, title: 'Rust'}]";
    writer.ask(&format!("r.table('texts').insert({documents})")).expect("inserted");
    writer.ask("r.table('texts').get(3).update({title: 'Java'})").expect("updated");
    let mut changes = Vec::new();
    while changes.len() < 2 {
        connection.send_continue(feed).expect("sent");
        changes.extend(connection.receive(feed, TIMEOUT).expect("changes").rows);
    }
    let document = json!({"id": 3, "title": "Rust"});
    assert_eq!(
        changes,
        [json!({"old_val": null, "new_val": document}), json!({"old_val": document, "new_val": null})]
    );

    writer.ask("r.table('texts').indexDrop('words')").expect("dropped");
    writer.ask("r.table('texts').insert({title: 'Rust'})").expect("inserted");
    connection.send_continue(feed).expect("sent");
    let end = connection.receive(feed, TIMEOUT).expect("an answer");
    assert_eq!(end.rows, [json!("Changefeed aborted (index unavailable).")]);
}
