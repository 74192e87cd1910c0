//! The limits of restricted users on requests and cursors.

use photondb::{DatabaseOptions, HttpOptions, RestrictedLimits};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use crate::keys::{ask, closed, log_in, open_socket};
use crate::support::{Fixture, send};

const REQUEST_BYTES_MAX: usize = 64 * 1024;

/// Starts a server with changed limits. Also returns the keys of two restricted users.
async fn start(change: impl FnOnce(&mut RestrictedLimits)) -> (Fixture, [String; 2]) {
    let mut limits = RestrictedLimits::default();
    limits.request_bytes_max = REQUEST_BYTES_MAX;
    limits.duration_max *= 1000;
    change(&mut limits);
    let options = DatabaseOptions { restricted_limits: limits, ..DatabaseOptions::in_memory() };
    let fixture = Fixture::open(&options, HttpOptions::default()).await;
    let settings = |uid| json!({ "user": "app", "scope": "read_write", "auth": { "uid": uid } });
    let keys = [fixture.create_key(&settings("ann")).await, fixture.create_key(&settings("bob")).await];
    (fixture, keys)
}

fn query_of_size(bytes: usize) -> String {
    format!("r.expr('{}').count()", "x".repeat(bytes))
}

fn is_limit(answer: &Value, limit: &str) -> bool {
    answer["error"]["message"]
        .as_str()
        .is_some_and(|text| text.starts_with(&format!("Limit reached: {limit}")))
}

#[tokio::test]
async fn large_requests_are_refused() {
    let (fixture, [ann, _]) = start(|_| ()).await;
    let (small, large) = (query_of_size(REQUEST_BYTES_MAX - 200), query_of_size(REQUEST_BYTES_MAX));
    assert_eq!(ask(&fixture, &ann, &small).await.status, StatusCode::OK);
    let refused = ask(&fixture, &ann, &large).await;
    assert_eq!(refused.status, StatusCode::PAYLOAD_TOO_LARGE);
    assert!(is_limit(&refused.json(), "a request may have 65536 bytes."), "{refused:?}");
    assert_eq!(fixture.result(&large).await, REQUEST_BYTES_MAX);

    let mut socket = open_socket(&fixture).await;
    log_in(&mut socket, &ann).await;
    assert!(is_limit(&socket.ask(1, &large).await, "a request may have"));
    assert_eq!(socket.ask(2, "r.expr(7)").await["rows"], json!([7]));
    assert_eq!(socket.next().await["type"], "done");
    socket.send(json!({ "id": 3, "type": "query", "query": query_of_size(4 * REQUEST_BYTES_MAX) })).await;
    assert_eq!(closed(&mut socket).await.0, 1009);
    fixture.stop().await;
}

#[tokio::test]
async fn each_user_has_a_rate_of_their_own() {
    let (fixture, [ann, bob]) = start(|limits| limits.queries_per_second_max = 1).await;
    let refused = loop {
        let reply = ask(&fixture, &ann, "r.expr(1)").await;
        if reply.status != StatusCode::OK {
            break reply;
        }
    };
    assert_eq!((refused.status, refused.header("retry-after")), (StatusCode::TOO_MANY_REQUESTS, "1"));
    assert!(is_limit(&refused.json(), "too many queries. A user may run 1 per second."), "{refused:?}");
    assert_eq!(ask(&fixture, &bob, "r.expr(1)").await.status, StatusCode::OK);
    fixture.stop().await;
}

#[tokio::test]
async fn one_user_cannot_take_all_cursors() {
    let (fixture, [ann, bob]) = start(|limits| limits.cursors_max = 2).await;
    let open = async |key| ask(&fixture, key, "r.range()").await.json();
    let (first, second) = (open(&ann).await, open(&ann).await);
    assert!(first["cursor"].is_string() && second["cursor"].is_string(), "{first}");
    assert!(is_limit(&open(&ann).await, "a user may have at most 2 open cursors."));
    assert_eq!(ask(&fixture, &ann, "r.range(3)").await.status, StatusCode::OK, "it needs no cursor");
    assert!(open(&bob).await["cursor"].is_string());
    let path = format!("/api/cursors/{}", first["cursor"].as_str().expect("an id"));
    assert!(send(fixture.request(Method::DELETE, &path).bearer_auth(&ann)).await.status.is_success());
    assert!(open(&ann).await["cursor"].is_string());
    fixture.stop().await;
}

#[tokio::test]
async fn the_option_auth_is_plain_json() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    fixture.result("r.table('t').insert([{id: 1}, {id: 2}, {id: 'a'}, {id: 'b'}])").await;
    fixture.result("r.table('t').config().update({rules: {read: [{field: 'id', auth: 'ids'}]}})").await;
    for ids in [json!([1, 2]), json!(["a"]), json!([2, "b"]), json!([])] {
        let request =
            json!({ "query": "r.table('t')('id')", "options": { "auth": { "uid": "ann", "ids": ids } } });
        assert_eq!(fixture.post("/api/query", &request).await.json()["result"], ids);
    }
    fixture.stop().await;
}
