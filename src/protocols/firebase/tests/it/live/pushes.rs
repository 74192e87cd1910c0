//! What listeners are sent.

use std::sync::Arc;

use photondb_firebase::live::{Event, WatchOptions};
use serde_json::json;

use super::fixture::{Client, Fixture, NOTHING};

#[tokio::test]
async fn each_write_is_sent_at_its_own_path() {
    let site = Fixture::start().await;
    site.put("a/b", json!({"c": 1})).await;
    let mut client = Client::new(&site.owner);
    assert_eq!(client.listen("a/b", json!({})).await, "0 put / {c:1}");
    site.put("a/b/d/e", json!(2)).await;
    site.patch("a/b/d", json!({"e": null, "f/g": 3})).await;
    site.patch("", json!({"a/b/c": 4, "x": 1})).await;
    site.patch("a", json!({"b": {"h": 5}})).await;
    let last = site.put("a", json!("a leaf")).await;
    assert_eq!(
        client.events(last).await,
        ["0 put /d/e 2", "0 patch /d {e:null,f/g:3}", "0 patch / {c:4}", "0 put / {h:5}", "0 put / null"]
    );
    client.watcher.unlisten(client.ids[0]);
    assert_eq!(client.listen("x", json!({})).await, "1 put / 1");
    assert_eq!(client.events(site.put("a/b", json!(1)).await).await, NOTHING);
}

#[tokio::test]
async fn writes_that_change_nothing_at_a_listener_send_nothing() {
    let site = Fixture::start().await;
    site.put("a", json!({"b": {"c": 1}, "d": 1})).await;
    let (mut client, mut stream) =
        (Client::new(&site.owner), Client::with(&site.owner, WatchOptions::STREAM));
    client.listen("a/b", json!({})).await;
    client.listen("a/absent", json!({})).await;
    stream.listen("a/b", json!({})).await;
    site.put("a/b/c", json!(1)).await;
    site.put("a/b/x", json!(null)).await;
    site.patch("a", json!({"b/c": 1, "d": 2})).await;
    assert_eq!(client.events(site.put("a", json!({"b": {"c": 1}})).await).await, NOTHING);
    let last = site.put("a/b/.priority", json!(7)).await;
    assert_eq!(client.events(last).await, ["0 put /.priority 7"]);
    assert_eq!(stream.events(last).await, NOTHING);
    assert_eq!(client.events(site.put("a", json!(null)).await).await, ["0 put / null"]);
}

#[tokio::test]
async fn a_window_is_kept_and_refilled() {
    let site = Fixture::start().await;
    site.put("scores", json!({"a": {"n": 1}, "b": {"n": 2}, "c": {"n": 3}})).await;
    let mut client = Client::new(&site.owner);
    assert_eq!(
        client.listen("scores", json!({"i": "n", "l": 2, "vf": "r"})).await,
        "0 put / {b:{n:2},c:{n:3}}"
    );
    for (at, value, expected) in [
        ("scores/d", json!({"n": 4}), Some("0 patch / {b:null,d:{n:4}}")),
        ("scores/d/x", json!(true), Some("0 put /d/x true")),
        ("scores/a/x", json!(true), None),
        ("scores/c", json!(null), Some("0 patch / {b:{n:2},c:null}")),
        ("scores/a/n", json!(9), Some("0 patch / {a:{n:9,x:true},b:null}")),
        ("scores", json!({"a": {"n": 9, "x": true}, "d": {"n": 4, "x": true}}), None),
        ("scores", json!({"e": {"n": 1}}), Some("0 put / {e:{n:1}}")),
    ] {
        assert_eq!(client.events(site.put(at, value).await).await, Vec::from_iter(expected), "{at}");
    }
    let refused = Client::with(&site.owner, WatchOptions::STREAM).listen("scores", json!({"i": "n"})).await;
    assert!(refused.starts_with("0 cancelled: Index not defined"), "{refused}");
}

#[tokio::test]
async fn a_refill_keeps_its_place_among_the_pushes_of_other_listeners() {
    let site = Fixture::start().await;
    site.put("list", json!({"a": 1, "b": 2, "c": 3})).await;
    let mut client = Client::new(&site.owner);
    client.listen("list", json!({"i": ".key", "l": 1, "vf": "l"})).await;
    client.listen("list/b", json!({})).await;
    client.listen("other", json!({})).await;
    site.put("list/a", json!(null)).await;
    let last = site.put("other", json!(1)).await;
    assert_eq!(client.events(last).await, ["0 patch / {a:null,b:2}", "2 put / 1"]);
    // The snapshot of the refill has `b: 6`, so `b: 5` must not follow it.
    site.put("list/b", json!(null)).await;
    site.put("list/b", json!(5)).await;
    let last = site.put("list/b", json!(6)).await;
    assert_eq!(client.events(last).await, ["1 put / null", "1 put / 5", "0 put / {b:6}", "1 put / 6"]);
}

#[tokio::test]
async fn listeners_of_a_path_share_one_encoding() {
    let site = Fixture::start().await;
    site.put("chat/a", json!("first")).await;
    for (query, key) in [(json!({}), "chat/b"), (json!({"i": ".key", "l": 1, "vf": "r"}), "chat/c")] {
        let mut clients = [Client::new(&site.owner), Client::new(&site.user("ann").await)];
        for client in &mut clients {
            client.listen("chat", query.clone()).await;
        }
        let (sequence, mut pushes) = (site.put(key, json!("next")).await, Vec::new());
        for client in &mut clients {
            let Some(Event::Changed { push, .. }) = client.watcher.catch_up(sequence).await else {
                panic!("no push")
            };
            pushes.push(push);
        }
        assert!(Arc::ptr_eq(&pushes[0], &pushes[1]), "{query}");
    }
}

#[tokio::test]
async fn data_that_an_event_leaves_out_is_read() {
    let site = Fixture::start().await;
    site.put("files/f/name", json!("f")).await;
    let mut client = Client::new(&site.owner);
    for at in ["files", "files/f/name", "files/f/size"] {
        client.listen(at, json!({})).await;
    }
    let text = "x".repeat(200_000);
    let last = site.put("files/f", json!({"name": "f", "size": 7, "text": text})).await;
    let events: Vec<_> = client.events(last).await.iter().map(|event| event.replace(&text, "long")).collect();
    assert_eq!(events, ["0 put /f {name:f,size:7,text:long}", "2 put / 7"]);
    site.put("files/g", json!(text)).await;
    let last = site.put("files", json!({"g": "short"})).await;
    let mut events = client.events(last).await;
    events.sort();
    assert_eq!(events, ["0 put / {g:short}", "1 put / null", "2 put / null"]);
}

#[tokio::test]
async fn a_slow_listener_gets_its_whole_value_again() {
    const WRITES: usize = 60;
    let site = Fixture::start().await;
    let visitor = site.restricted(None).await;
    let (mut slow, mut fast) = (Client::new(&visitor), Client::new(&visitor));
    slow.listen("a", json!({})).await;
    fast.listen("a", json!({})).await;
    let text = "x".repeat(visitor.limits().expect("limits").feed_queue_bytes_max * 2 / WRITES);
    for number in 0..WRITES {
        let sequence = site.put("a/text", json!(format!("{text}{number}"))).await;
        assert_eq!(fast.events(sequence).await.len(), 1);
    }
    let last = site.put("a/text", json!("last")).await;
    assert_eq!(slow.events(last).await, ["0 put / {text:last}"]);
    assert_eq!(slow.events(site.put("a/b", json!(1)).await).await, ["0 put /b 1"]);
}

#[tokio::test]
async fn a_gap_in_the_journal_leads_to_a_new_value() {
    let site = Fixture::start().await;
    site.put("", json!({"a": 1, "b": 1})).await;
    let mut client = Client::new(&site.owner);
    client.listen("a", json!({})).await;
    client.listen("b", json!({})).await;
    site.run("r.db('rethinkdb').table('table_config').filter({db: 'tree'}).update({data: {allow_unsafe_writes: true}})")
        .await;
    site.run("r.db('tree').table('default').get(['a']).update({value: 2})").await;
    site.run("r.db('tree').table('default_meta').get('journal').update(row => ({sequence: row('sequence').add(5)}))")
        .await;
    assert_eq!(client.next().await, "0 put / 2");
    assert_eq!(client.events(site.put("b", json!(3)).await).await, ["1 put / 3"]);
}

#[tokio::test]
async fn listeners_end_with_their_namespace_and_can_start_in_a_new_one() {
    let site = Fixture::start().await;
    let mut client = Client::new(&site.restricted(None).await);
    client.listen("a", json!({})).await;
    site.run("r.dbDrop('tree')").await;
    assert!(client.next().await.starts_with("0 cancelled"));
    assert!(client.listen("a", json!({})).await.starts_with("1 cancelled"));
    site.set_rules(json!({".read": true})).await;
    assert_eq!(client.listen("a", json!({})).await, "2 put / null");
    assert_eq!(client.events(site.put("a", json!(1)).await).await, ["2 put / 1"]);
}

#[tokio::test]
async fn only_a_new_listener_fails_without_a_leader() {
    let site = Fixture::start().await;
    site.put("list", json!({"a": 1, "b": 2})).await;
    let mut client = Client::new(&site.owner);
    client.listen("list", json!({"i": ".key", "l": 1, "vf": "l"})).await;
    let last = site.put("list/a", json!(null)).await;
    site.outages.begin();
    assert_eq!(Client::new(&site.owner).listen("list", json!({})).await, "0 cancelled: There is no leader.");
    let (events, ()) = tokio::join!(client.events(last), site.outages.end_after(3));
    assert_eq!(events, ["0 patch / {a:null,b:2}"]);
}
