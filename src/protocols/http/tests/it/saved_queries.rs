//! Saved queries of several users.

use crate::support::{Fixture, Reply, send};
use photondb::HttpOptions;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

const QUERIES: &str = "/api/saved-queries";

/// A user whose password is the name.
struct User<'a>(&'a Fixture, &'a str);

impl User<'_> {
    async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> Reply {
        let request = self.0.request(method, path).basic_auth(self.1, Some(self.1));
        send(match body {
            Some(body) => request.json(body),
            None => request,
        })
        .await
    }

    async fn save(&self, name: &str, text: &str, shared: bool) -> Reply {
        let body = json!({ "text": text, "shared": shared });
        self.send(Method::PUT, &format!("{QUERIES}/{name}"), Some(&body)).await
    }

    async fn remove(&self, name: &str) -> StatusCode {
        self.send(Method::DELETE, &format!("{QUERIES}/{name}"), None).await.status
    }

    /// Returns the names of the visible queries with their owners.
    async fn names(&self) -> Vec<String> {
        let found = self.send(Method::GET, QUERIES, None).await.json();
        let name = |query: &Value| format!("{}/{}", query["owner"], query["name"]).replace('"', "");
        found["queries"].as_array().expect("a list").iter().map(name).collect()
    }
}

#[tokio::test]
async fn queries_are_shared_by_choice() {
    let fixture = Fixture::start_with(Some("admin"), HttpOptions::default()).await;
    let [admin, ann, bob] = ["admin", "ann", "bob"].map(|name| User(&fixture, name));
    for name in ["ann", "bob"] {
        let create = format!("r.db('rethinkdb').table('users').insert({{id: '{name}', password: '{name}'}})");
        let created = admin.send(Method::POST, "/api/query", Some(&json!({ "query": create }))).await;
        assert_eq!(created.status, StatusCode::OK, "{created:?}");
    }
    assert!(ann.names().await.is_empty());
    assert_eq!(ann.remove("missing").await, StatusCode::NOT_FOUND);
    // Users without any permission can save queries.
    let saved = ann.save("by%20city%2Fyear", "r.table('a')", true).await;
    assert_eq!(saved.status, StatusCode::OK, "{saved:?}");
    assert_eq!((&saved.json()["name"], &saved.json()["owner"]), (&json!("by city/year"), &json!("ann")));
    ann.save("mine", "r.table('b')", false).await;
    bob.save("mine", "r.table('c')", true).await;
    assert_eq!(ann.names().await, ["ann/by city/year", "ann/mine"]);

    // Shared queries need `read` on their table.
    let grant = "r.expr(['ann', 'bob']).forEach(user => r.db('photondb').table('saved_queries').grant(user, {read: true}))";
    admin.send(Method::POST, "/api/query", Some(&json!({ "query": grant }))).await;
    assert_eq!(ann.names().await, ["ann/by city/year", "ann/mine", "bob/mine"]);
    assert_eq!(bob.names().await, ["ann/by city/year", "bob/mine"]);

    // A query of the same name is replaced, but only the user's own.
    ann.save("mine", "r.table('d')", true).await;
    let found = bob.send(Method::GET, QUERIES, None).await.json();
    let texts: Vec<&Value> =
        found["queries"].as_array().expect("a list").iter().map(|q| &q["text"]).collect();
    assert_eq!(texts, ["r.table('a')", "r.table('d')", "r.table('c')"]);

    assert_eq!(bob.remove("by%20city%2Fyear").await, StatusCode::NOT_FOUND);
    assert_eq!(bob.remove("mine?owner=ann").await, StatusCode::FORBIDDEN);
    assert_eq!(admin.remove("mine?owner=ann").await, StatusCode::NO_CONTENT);
    assert_eq!(bob.remove("mine").await, StatusCode::NO_CONTENT);
    assert_eq!(bob.names().await, ["ann/by city/year"]);

    let long = "x".repeat(20_001);
    assert_eq!(ann.save("long", &long, true).await.status, StatusCode::PAYLOAD_TOO_LARGE);
    assert_eq!(ann.save(&long[..101], "1", true).await.status, StatusCode::BAD_REQUEST);
    assert_eq!(fixture.get(QUERIES).await.status, StatusCode::UNAUTHORIZED);
    fixture.stop().await;
}

/// Starts a server with users who have no permissions.
async fn start_with_users(names: &[&str]) -> Fixture {
    let fixture = Fixture::start().await;
    let users: Vec<Value> = names.iter().map(|name| json!({ "id": name, "password": name })).collect();
    fixture.result(&format!("r.db('rethinkdb').table('users').insert({})", json!(users))).await;
    fixture.result("r.dbCreate('photondb')").await;
    fixture.result("r.db('photondb').tableCreate('saved_queries')").await;
    fixture
}

/// Stores shared queries `q0`, `q1`, … in the format of the first release.
async fn store(fixture: &Fixture, owner: &str, count: usize) {
    let query = |n| {
        let name = format!("q{n}");
        json!({ "id": [owner, name], "name": name, "owner": owner, "saved_ms": 1, "shared": true, "text": "1" })
    };
    let queries: Vec<Value> = (0..count).map(query).collect();
    fixture.result(&format!("r.db('photondb').table('saved_queries').insert({})", json!(queries))).await;
}

#[tokio::test]
async fn no_grant_or_key_reaches_private_queries() {
    let fixture = start_with_users(&["ann", "bob"]).await;
    let [ann, bob] = ["ann", "bob"].map(|name| User(&fixture, name));
    let saved = ann.send(Method::PUT, &format!("{QUERIES}/mine"), Some(&json!({ "text": "1" }))).await;
    assert_eq!(saved.json()["shared"], false);
    let table = "r.db('photondb').table('saved_queries')";
    let all = "'bob', {read: true, write: true, config: true}";
    fixture.result(&format!("[r.grant({all}), {table}.grant({all})]")).await;

    assert!(bob.names().await.is_empty());
    for query in [
        table,
        &format!("{table}.changes()"),
        &format!("{table}.config().update({{name: 'open'}})"),
        "r.db('photondb').config().update({name: 'open'})",
    ] {
        let reply = bob.send(Method::POST, "/api/query", Some(&json!({ "query": query }))).await;
        assert!(
            reply.status == StatusCode::FORBIDDEN || reply.text.contains("Only `admin`"),
            "{query}: {reply:?}"
        );
    }
    let key = fixture.create_key(&json!({ "user": "admin", "scope": "readonly" })).await;
    assert_eq!(crate::keys::ask(&fixture, &key, table).await.status, StatusCode::FORBIDDEN);
    assert_eq!(fixture.result(&format!("{table}.count()")).await, 1);
    fixture.stop().await;
}

#[tokio::test]
async fn a_namesake_inherits_no_private_query() {
    let fixture = start_with_users(&["ann"]).await;
    let ann = User(&fixture, "ann");
    ann.save("private", "1", false).await;
    ann.save("shared", "2", true).await;

    fixture.result("r.db('rethinkdb').table('users').get('ann').delete()").await;
    fixture.result("r.db('rethinkdb').table('users').insert({id: 'ann', password: 'ann'})").await;
    assert_eq!(ann.names().await, ["ann/shared"]);
}

#[tokio::test]
async fn each_user_has_a_limit() {
    let fixture = start_with_users(&["ann", "anna", "bob"]).await;
    let [ann, anna, bob] = ["ann", "anna", "bob"].map(|name| User(&fixture, name));
    store(&fixture, "ann", 497).await;
    assert_eq!(ann.save(&"я".repeat(100), "1", false).await.status, StatusCode::OK);
    let names: Vec<String> = (0..8).map(|n| format!("concurrent{n}")).collect();
    let replies = futures_util::future::join_all(names.iter().map(|name| ann.save(name, "1", false))).await;
    let count = |status| replies.iter().filter(|reply| reply.status == status).count();
    assert_eq!((count(StatusCode::OK), count(StatusCode::CONFLICT)), (2, 6), "{replies:?}");
    assert_eq!(ann.remove("q0").await, StatusCode::NO_CONTENT);
    assert_eq!(ann.save("new", "1", false).await.status, StatusCode::OK);

    // Queries above the limit stay readable and replaceable.
    store(&fixture, "bob", 2000).await;
    assert_eq!(bob.save("new", "1", true).await.status, StatusCode::CONFLICT);
    assert_eq!(bob.save("q1999", "2", true).await.status, StatusCode::OK);
    assert_eq!(bob.names().await.iter().filter(|name| name.starts_with("bob/")).count(), 2000);

    // The queries of others neither use up a user's limit nor displace each other in the list.
    assert_eq!(anna.save("mine", "1", false).await.status, StatusCode::OK);
    let names = anna.names().await;
    let owned_by = |owner| names.iter().filter(|name| name.starts_with(owner)).count();
    assert_eq!(["ann/", "anna/", "bob/"].map(owned_by), [496, 1, 1504]);
    assert_eq!(anna.send(Method::GET, QUERIES, None).await.json()["omitted"], 495);
    fixture.stop().await;
}

#[tokio::test]
async fn names_have_a_hundred_characters_in_any_script() {
    let longest_user = "u".repeat(126);
    let fixture = start_with_users(&["ann", &longest_user]).await;
    for user in [User(&fixture, "ann"), User(&fixture, &longest_user)] {
        let names = ["x", "я", "語", "😀"].map(|letter| letter.repeat(99));
        let names: Vec<String> =
            names.iter().flat_map(|name| [format!("{name}a"), format!("{name}b")]).collect();
        for name in names.iter().chain(&names) {
            let saved = user.save(name, "1", false).await;
            assert_eq!((saved.status, &saved.json()["name"]), (StatusCode::OK, &json!(name)), "{saved:?}");
        }
        assert_eq!(user.names().await.len(), names.len());
        for name in &names {
            assert_eq!(user.remove(name).await, StatusCode::NO_CONTENT);
        }
        assert_eq!(user.save(&"я".repeat(101), "1", false).await.status, StatusCode::BAD_REQUEST);
    }
    fixture.stop().await;
}

#[tokio::test]
async fn a_query_keeps_its_database_and_shares_no_password() {
    let fixture = Fixture::start_with(Some("admin"), HttpOptions::default()).await;
    let admin = User(&fixture, "admin");
    let body = json!({ "text": "SELECT 1", "database": "shop" });
    let saved = admin.send(Method::PUT, &format!("{QUERIES}/a"), Some(&body)).await.json();
    assert_eq!((&saved["database"], &saved["shared"]), (&json!("shop"), &json!(false)));
    assert_eq!(admin.send(Method::GET, QUERIES, None).await.json()["queries"], json!([saved]));

    for text in ["CREATE USER eve PASSWORD 'x'", "users.insert({password: 'x'})", r#"{"password":"x"}"#] {
        assert_eq!(admin.save("b", text, true).await.status, StatusCode::BAD_REQUEST, "{text}");
        assert_eq!(admin.save("b", text, false).await.status, StatusCode::OK, "{text}");
    }
    for text in ["SELECT password_changed_at, 'x' FROM t", "users.without('password', 'role')"] {
        assert_eq!(admin.save("b", text, true).await.status, StatusCode::OK, "{text}");
    }
    fixture.stop().await;
}
