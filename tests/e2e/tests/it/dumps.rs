//! Dumps of databases without tables, and restores into a server that is in use.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::thread;

use photondb_test_support::{Server, server_binary};
use serde_json::{Value, json};
use tempfile::tempdir;

fn run(port: u16, arguments: &[&str]) -> Value {
    let mut command = Command::new(server_binary());
    command.env_clear().args(arguments).args(["-o", "json", "-c", &format!("127.0.0.1:{port}")]);
    let output = command.output().expect("the binary runs");
    assert!(output.status.success(), "{arguments:?}: {output:?}");
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

fn ask(server: &Server, query: &str) -> Value {
    run(server.port(), &["query", query])
}

fn start(folder: &Path, name: &str) -> Server {
    Server::start(&folder.join(name)).expect("the server starts")
}

#[test]
fn empty_databases_and_schemas_are_copied() {
    const DATABASES: &str = "r.db('rethinkdb').table('db_config').without('id').orderBy('name')";
    const GRANTS: &str = "r.db('rethinkdb').table('permissions').filter({user: 'bob'}).without('id')";
    let folder = tempdir().expect("a folder");
    let file = folder.path().join("dump.tar.gz").display().to_string();
    let [old, whole, part] = ["old", "whole", "part"].map(|name| start(folder.path(), name));
    ask(&old, "CREATE SCHEMA staging");
    ask(&old, "CREATE DATABASE shop");
    run(old.port(), &["query", "--db", "shop", "CREATE SCHEMA archive"]);
    ask(&old, "r.db('rethinkdb').table('users').insert({id: 'bob', password: 'secret'})");
    ask(&old, "r.db('shop').grant('bob', {read: true, write: false})");
    run(old.port(), &["dump", "--users", "-f", &file]);

    run(whole.port(), &["restore", "--users", &file]);
    assert_eq!(ask(&whole, DATABASES), ask(&old, DATABASES));
    assert_eq!(ask(&whole, GRANTS), ask(&old, GRANTS));

    ask(&part, "r.db('rethinkdb').table('users').insert({id: 'bob', password: 'other'})");
    run(part.port(), &["restore", "-i", "shop", &file]);
    assert_eq!(ask(&part, "r.dbList()"), json!(["archive", "rethinkdb", "shop", "test"]));
    assert_eq!(ask(&part, GRANTS)[0]["permissions"], json!({"write": false}));

    run(part.port(), &["migrate", "--from", &format!("127.0.0.1:{}", old.port())]);
    assert_eq!(ask(&part, DATABASES), ask(&old, DATABASES));
}

/// Passes one connection on to a server, and calls `overtake` just before the client's first `dbCreate` arrives.
fn relay(listener: &TcpListener, port: u16, overtake: impl FnOnce()) -> io::Result<()> {
    const DB_CREATE: &str = "[1,[57,";
    let (mut client, _) = listener.accept()?;
    let mut server = TcpStream::connect(("127.0.0.1", port))?;
    let mut replies = (server.try_clone()?, client.try_clone()?);
    thread::spawn(move || io::copy(&mut replies.0, &mut replies.1));

    let mut overtake = Some(overtake);
    let mut sent = String::new();
    let mut buffer = [0; 4096];
    while let Ok(length @ 1..) = client.read(&mut buffer) {
        sent.push_str(&String::from_utf8_lossy(&buffer[..length]));
        if sent.contains(DB_CREATE)
            && let Some(overtake) = overtake.take()
        {
            overtake();
        }
        server.write_all(&buffer[..length])?;
    }
    assert!(overtake.is_none(), "{sent}");
    server.shutdown(Shutdown::Both)
}

#[test]
fn a_restore_takes_over_the_tables_of_credentials_that_appear_meanwhile() {
    let set_up = |server: &Server, origin: &str| {
        ask(server, "r.dbCreate('photondb_auth')");
        ask(server, "r.db('photondb_auth').tableCreate('accounts')");
        ask(server, "r.db('photondb_auth').table('accounts').indexCreate('deleted_at')");
        ask(
            server,
            &format!("r.db('photondb_auth').table('accounts').insert({{id: 'a', origin: '{origin}'}})"),
        );
    };
    let folder = tempdir().expect("a folder");
    let file = folder.path().join("dump.tar.gz").display().to_string();
    let [old, new] = ["old", "new"].map(|name| start(folder.path(), name));
    set_up(&old, "dump");
    run(old.port(), &["dump", "-f", &file]);

    let listener = TcpListener::bind("127.0.0.1:0").expect("binds");
    let port = listener.local_addr().expect("an address").port();
    let restore = thread::spawn(move || run(port, &["restore", &file]));
    relay(&listener, new.port(), || set_up(&new, "server")).expect("relays");
    restore.join().expect("succeeds");

    assert_eq!(ask(&new, "r.db('photondb_auth').table('accounts')('origin')"), json!(["dump"]));
    let config = "r.db('photondb_auth').table('accounts').config().pluck('indexes', 'data')";
    assert_eq!(ask(&new, config), ask(&old, config));
}
