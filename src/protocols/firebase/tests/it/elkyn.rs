//! Elkyn's routes.

use photondb_firebase::TreeOptions;
use reqwest::Method;
use serde_json::{Value, json};

use crate::support::{Site, send};

#[tokio::test]
async fn paths_need_no_suffix() {
    let site = Site::emulator().await;
    site.get("/users/alice").await.error(404);
    let put = site.put("/users/alice", json!({"name": "Alice"})).await;
    assert_eq!((put.status, put.text.as_str()), (200, ""));
    assert_eq!(site.get("/users/alice/name").await.ok(), "Alice");
    assert_eq!(site.get("/?shallow=true").await.ok(), json!({"users": true}));
    assert_eq!(site.get("/users.json").await.ok(), json!({"alice": {"name": "Alice"}}));
    assert_eq!(send(site.request(Method::DELETE, "/users").header("if-match", "other")).await.status, 412);
    for method in [Method::POST, Method::PATCH] {
        assert!(site.call(method, "/users", "{}").await.error(405).contains(".json"));
    }
    let deleted = site.call(Method::DELETE, "/users/alice", "").await;
    assert_eq!((deleted.status, deleted.text.as_str()), (200, ""));
    site.get("/users").await.error(404);
    site.call(Method::DELETE, "/users/alice", "").await.error(404);
    site.call(Method::DELETE, "/users/alice.json", "").await.ok();
    // Only those who may read learn what is absent.
    site.set_rules("default", json!({".write": true})).await;
    assert_eq!(site.call(Method::DELETE, "/users/alice", "").await.status, 200);

    site.set_rules("default", json!({})).await;
    for (method, path) in
        [(Method::GET, "/a"), (Method::PUT, "/a"), (Method::DELETE, "/a"), (Method::GET, "/a/.watch")]
    {
        assert_eq!(site.call(method, path, "1").await.error(403), "Permission denied");
    }
    site.get("/a?auth=x").await.error(401);
}

#[tokio::test]
async fn a_watch_sends_whole_values() {
    let site = Site::emulator().await;
    let mut watch = site.stream("/users/.watch").await;
    let mut next = async || -> Value {
        let event = watch.next_text().await.expect("an event");
        serde_json::from_str(event.strip_prefix("data: ").expect(&event)).expect(&event)
    };
    assert_eq!(next().await, Value::Null);
    site.put("/users/alice", json!([1])).await;
    assert_eq!(next().await, json!({"alice": [1]}));
    site.put("/other", json!(1)).await;
    let large = "s".repeat(100_000);
    site.call(Method::PATCH, "/.json", &json!({"users/alice/1": 2, "users/bob": large}).to_string())
        .await
        .ok();
    assert_eq!(next().await, json!({"alice": [1, 2], "bob": large}));
    site.call(Method::DELETE, "/users", "").await;
    assert_eq!(next().await, Value::Null);
    assert_eq!(site.stream("/.watch").await.next_text().await.as_deref(), Some(r#"data: {"other":1}"#));
}

#[tokio::test]
async fn tokens_are_for_administrators_and_the_emulator() {
    let alice = r#"{"uid": "alice", "email": "alice@example.com"}"#;
    for (site, is_emulator) in [(Site::start().await, false), (Site::emulator().await, true)] {
        site.set_rules(
            "default",
            json!({"$uid": {".write": "auth.uid == $uid && auth.email == 'alice@example.com'"}}),
        )
        .await;
        let anonymous = site.call(Method::POST, "/auth/token", alice).await;
        assert_eq!(anonymous.status, if is_emulator { 200 } else { 403 });
        let target = format!("/auth/token?auth={}", site.administrator());
        let token =
            site.call(Method::POST, &target, alice).await.ok()["token"].as_str().expect("a token").to_owned();
        for (path, status) in [("/alice", 200), ("/bob", 403)] {
            assert_eq!(
                send(site.request(Method::PUT, path).bearer_auth(&token).body("1")).await.status,
                status
            );
        }
        if !is_emulator {
            site.call(Method::POST, &format!("/auth/token?auth={token}"), alice).await.error(403);
        }
        for body in ["", "[]", "{}", r#"{"uid": ""}"#, r#"{"uid": 1}"#, r#"{"uid": "a", "email": 1}"#] {
            site.call(Method::POST, &target, body).await.error(400);
        }
        for body in [
            r#"{"uid": "a", "roles": ["editor"]}"#,
            r#"{"uid": "a", "admin": true}"#,
            r#"{"uid": "a", "x": 1}"#,
        ] {
            site.call(Method::POST, &target, body).await.error(400);
        }
        site.call(Method::POST, &target, r#"{"uid": "a", "roles": [], "admin": false}"#).await.ok();
    }
}

#[tokio::test]
async fn the_page_is_in_the_admin_interface() {
    let site = Site::start_with(TreeOptions::default(), None, |_| {}).await;
    site.get("/index.html").await.error(404);
    site.context.process.listeners.write().http_port = Some(8123);
    let reply = site.get("/index.html?ns=my-chat").await;
    assert_eq!(
        (reply.status, reply.header("location")),
        (307, Some("http://127.0.0.1:8123/_admin/#/trees/my-chat"))
    );
}
