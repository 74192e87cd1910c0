//! Building, removing and repairing order rows.

use std::sync::Arc;

use photondb_firebase::TreeError;
use photondb_firebase::service::{Checked, ReadOptions};
use photondb_server::database::DatabaseOptions;
use photondb_server::{Context, ProcessState, Server};
use photondb_tree::Query;
use serde_json::json;

use super::{App, key, patch, path, put, select};

/// More children than one step takes.
const COUNT: usize = 2500;

#[tokio::test]
async fn the_next_server_finishes_an_index_while_queries_scan() {
    let mut app = App::open().await;
    app.fill("rooms/a/list", COUNT, |number| json!({"n": COUNT - number})).await;
    let database = DatabaseOptions::in_memory();
    let context = || Context::new(ProcessState::new(&database), Arc::clone(&app.site.context.backend), 0);
    let (idle, next) = (Server::start(context(), Vec::new()), context());
    assert!(std::mem::replace(&mut app.site.server, idle).stop().await);

    app.set_rules(json!({"rooms": {"$room": {"list": {".indexOn": "n"}}}})).await;
    // Before and after the child at which the build has stopped.
    let changes = json!({key(0): null, format!("{}/n", key(1)): 0, key(COUNT - 1): {"other": 1}});
    patch(&app.owner, "rooms/a/list", changes).await.unwrap();
    let (first, expected) = (json!({"i": "n", "l": 3, "vf": "l"}), [1, COUNT - 2, COUNT - 1].map(key));
    assert_eq!(select(&app.owner, "rooms/a/list", first.clone()).await.unwrap(), expected);
    assert!(!app.has_settled().await);

    photondb_firebase::register(&next.process);
    let _next = Server::start(next, Vec::new());
    app.settle().await;
    assert_eq!(select(&app.owner, "rooms/a/list", first).await.unwrap(), expected);
    assert_eq!((app.check().await, app.query("ORDER.count()").await), (COUNT as u64 - 1, json!(COUNT - 1)));
}

#[tokio::test]
async fn the_rows_of_an_index_go_with_it() {
    let app = App::open().await;
    app.fill("list", COUNT, |number| json!({"n": number, "m": 1})).await;
    for (names, indexes) in [(json!(["n", "m"]), 2), (json!("m"), 1), (json!([]), 0)] {
        app.set_rules(json!({"list": {".indexOn": names}})).await;
        app.settle().await;
        assert_eq!(app.query("ORDER.count()").await, indexes * COUNT);
    }
}

#[tokio::test]
async fn only_rest_needs_the_index_in_the_rules() {
    let app = App::start(json!({"$list": {".indexOn": "a/b"}, "special": {}})).await;
    let query = Query::from_wire(br#"{"i": "a/b", "l": 1, "vf": "l"}"#).unwrap();
    let read = async |at, needs_index| {
        let options = ReadOptions { needs_index, ..ReadOptions::default() };
        app.owner.read(&path(at), &query, options).await.map(|reading| reading.is_indexed)
    };
    assert_eq!((read("any", true).await, read("special", false).await), (Ok(true), Ok(false)));
    let error = read("special", true).await.unwrap_err();
    assert!(matches!(error, TreeError::NoIndex { .. }));
    assert_eq!(
        error.to_string(),
        r#"Index not defined, add ".indexOn": "a/b", for path "/special", to the rules"#
    );
}

const ALLOW_QUERIES: &str = "r.db('rethinkdb').table('table_config').filter({db: 'tree'}).update({data: {allow_unsafe_writes: true}})";

#[tokio::test]
async fn a_check_repairs_what_queries_have_written() {
    let app = App::start(json!({"list": {".indexOn": "n"}})).await;
    app.fill("list", COUNT, |number| json!({"n": number})).await;
    put(&app.owner, "leaf", json!(1)).await.unwrap();
    let rows = "[{id: ['list', 'new', 'n'], value: -1}, {id: ['list', 'k00007', 'n'], value: 1e6},
        {id: ['list', 'k00001', '.priority'], value: 1},
        {id: 'no path', value: 1}, {id: ['a.b'], value: 1}, {id: ['c'], value: [1]}, {id: ['leaf', 'below'], value: 1}]";
    app.query(ALLOW_QUERIES).await;
    app.query(&format!("LEAVES.insert({rows}, {{conflict: 'replace'}})")).await;
    app.query("[LEAVES.get(['list', 'k00000', 'n']).delete(), ORDER.insert({id: 'no position'})]").await;
    let end = async |from| select(&app.owner, "list", json!({"i": "n", "l": 1, "vf": from})).await.unwrap();
    assert_eq!([end("l").await, end("r").await], [[key(1)], [key(COUNT - 1)]]);

    let leaves = COUNT as u64 + 2;
    let found =
        Checked { leaves, invalid_rows: 4, missing_order_rows: 3, stale_order_rows: 3, is_repaired: false };
    assert_eq!(app.owner.check(false).await, Ok(found));
    assert_eq!(app.owner.check(true).await, Ok(Checked { is_repaired: true, ..found }));
    assert_eq!(app.owner.check(false).await, Ok(Checked { leaves, invalid_rows: 4, ..Checked::default() }));
    assert_eq!([end("l").await, end("r").await], [["new".to_owned()], [key(7)]]);
    assert_eq!(select(&app.owner, "list", json!({"l": 1, "vf": "r"})).await.unwrap(), [key(1)]);
}

#[tokio::test]
async fn leaves_that_were_restored_alone_get_their_order_rows() {
    let app = App::open().await;
    put(&app.owner, "list", json!({"a": {".value": 1, ".priority": 2}, "b": 1})).await.unwrap();
    app.query(ALLOW_QUERIES).await;
    app.query("[ORDER.delete(), META.delete()]").await;
    assert!(matches!(put(&app.owner, "a", json!(1)).await, Err(TreeError::NoNamespace(_))));
    app.set_rules(json!({})).await;
    assert_eq!(select(&app.owner, "list", json!({"l": 1, "vf": "r"})).await.unwrap(), ["a"]);
    assert_eq!((app.check().await, app.query("ORDER.count()").await), (3, json!(1)));
}
