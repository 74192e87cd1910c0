//! Transactions of one request and of several.

use crate::support::{Fixture, Reply, send};
use photondb::HttpOptions;
use reqwest::{Method, RequestBuilder, StatusCode};
use serde_json::{Value, json};

const HEADER: &str = "photon-transaction";
const DOCUMENTS: &str = "/api/tables/accounts/documents";
const ANN: &str = "/api/tables/accounts/documents/ann";

async fn bank() -> Fixture {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('accounts')").await;
    fixture.result("r.table('accounts').insert([{id: 'ann', sum: 10}, {id: 'bob', sum: 0}])").await;
    fixture
}

async fn sums(fixture: &Fixture) -> Value {
    fixture.result("r.table('accounts').orderBy('id')('sum')").await
}

/// A transaction by the value of its header.
struct Transaction<'a>(&'a Fixture, String);

impl<'a> Transaction<'a> {
    async fn begin(fixture: &'a Fixture) -> Self {
        let reply = send(fixture.request(Method::POST, "/api/transactions")).await;
        assert_eq!(reply.status, StatusCode::CREATED, "{}", reply.text);
        let id = reply.json()["id"].as_str().expect("an id").to_owned();
        assert_eq!(reply.header("location"), format!("/api/transactions/{id}"));
        Self(fixture, id)
    }

    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.0.request(method, path).header(HEADER, &self.1)
    }

    async fn ask(&self, query: &str) -> Reply {
        send(self.request(Method::POST, "/api/query").json(&json!({ "query": query }))).await
    }

    async fn upload(&self, lines: String) -> Reply {
        send(self.request(Method::POST, DOCUMENTS).header("content-type", "application/x-ndjson").body(lines))
            .await
    }

    async fn commit(&self) -> Reply {
        send(self.request(Method::POST, &format!("/api/transactions/{}/commit", self.1))).await
    }

    async fn roll_back(&self) -> StatusCode {
        send(self.request(Method::DELETE, &format!("/api/transactions/{}", self.1))).await.status
    }
}

#[tokio::test]
async fn requests_take_effect_together_at_the_commit() {
    let fixture = bank().await;
    let open = Transaction::begin(&fixture).await;
    for request in [
        open.request(Method::PATCH, ANN).json(&json!({ "sum": 3 })),
        open.request(Method::DELETE, "/api/databases/test/tables/accounts/documents/bob"),
        open.request(Method::POST, DOCUMENTS).json(&json!({ "id": "cy", "sum": 4 })),
        open.request(Method::PUT, &format!("{DOCUMENTS}/di")).json(&json!({ "sum": 2 })),
    ] {
        let reply = send(request).await;
        assert!(reply.status.is_success(), "{}", reply.text);
    }
    assert_eq!(open.upload(r#"{"id": "ed", "sum": 1}"#.to_owned()).await.status, StatusCode::OK);
    assert_eq!(open.ask("r.table('accounts').insert([{id: 'fay'}, {id: 'ann'}])").await.status, 400);

    assert_eq!(send(open.request(Method::GET, ANN)).await.json()["sum"], 3);
    assert_eq!(send(open.request(Method::GET, DOCUMENTS)).await.json()["documents"][1]["id"], "cy");
    let lines = send(open.request(Method::GET, DOCUMENTS).header("accept", "application/x-ndjson")).await;
    assert_eq!(lines.text.lines().count(), 4);
    assert_eq!(open.ask("r.table('accounts').count()").await.json()["result"], 4);
    assert_eq!(sums(&fixture).await, json!([10, 0]));

    assert_eq!(open.commit().await.status, StatusCode::NO_CONTENT);
    assert_eq!(sums(&fixture).await, json!([3, 4, 2, 1]));
}

#[tokio::test]
async fn a_transaction_that_has_ended_is_not_found() {
    let fixture = bank().await;
    let open = Transaction::begin(&fixture).await;
    assert_eq!(open.ask("r.table('accounts').delete()").await.json()["result"]["deleted"], 2);
    assert_eq!(open.roll_back().await, StatusCode::NO_CONTENT);
    assert_eq!(open.roll_back().await, StatusCode::NOT_FOUND);
    let replies = [
        open.commit().await,
        open.ask("r.table('accounts').delete()").await,
        send(open.request(Method::DELETE, ANN)).await,
        Transaction(&fixture, "nothing".to_owned()).commit().await,
    ];
    for reply in replies {
        assert!(
            reply.status == StatusCode::NOT_FOUND && reply.text.contains("is not open"),
            "{}",
            reply.text
        );
    }
    assert_eq!(sums(&fixture).await, json!([10, 0]));
}

#[tokio::test]
async fn a_conflict_writes_nothing() {
    let fixture = bank().await;
    let open = Transaction::begin(&fixture).await;
    assert_eq!(send(open.request(Method::GET, ANN)).await.json()["sum"], 10);
    assert_eq!(open.ask("r.table('accounts').get('bob').update({sum: 10})").await.status, StatusCode::OK);
    fixture.result("r.table('accounts').get('ann').update({sum: 7})").await;
    let reply = open.commit().await;
    assert_eq!((reply.status, reply.error_kind().as_str()), (StatusCode::CONFLICT, "ReqlOpFailedError"));
    assert_eq!(sums(&fixture).await, json!([7, 0]));
}

#[tokio::test]
async fn a_single_request_is_all_or_nothing() {
    let fixture = bank().await;
    let own = Transaction(&fixture, "serializable".to_owned());
    // More than one batch.
    let file: String = (0..5000).map(|id| format!("{{\"id\": {id}, \"sum\": 1}}\n")).collect();
    let failures = [
        own.ask("r.expr([r.table('accounts').delete(), r.error('No.')])").await,
        send(own.request(Method::POST, DOCUMENTS).json(&json!([{ "id": "cy" }, { "id": "ann" }]))).await,
        own.upload(format!("{file}{{\"id\": \"ann\"}}")).await,
        own.upload(format!("{file}no JSON")).await,
    ];
    for (reply, reason) in failures.iter().zip(["No.", "Duplicate", "Duplicate", "nothing was inserted"]) {
        assert!(reply.status == StatusCode::BAD_REQUEST && reply.text.contains(reason), "{}", reply.text);
    }
    assert_eq!(sums(&fixture).await, json!([10, 0]));
    assert_eq!(own.upload(file).await.json()["inserted"], 5000);
    assert_eq!(fixture.result("r.table('accounts').count()").await, 5002);
    assert_eq!(fixture.result("r.db('rethinkdb').table('transactions').count()").await, 0);
}

#[tokio::test]
async fn the_header_is_never_ignored() {
    let fixture = bank().await;
    let own = Transaction(&fixture, "serializable".to_owned());
    let with_option =
        json!({ "query": "r.table('accounts').delete()", "options": { "read_mode": "single" } });
    for request in [
        fixture.request(Method::DELETE, ANN).header(HEADER, "yes"),
        fixture.request(Method::DELETE, ANN).header(HEADER, ""),
        own.request(Method::DELETE, ANN).header(HEADER, "serializable"),
        own.request(Method::DELETE, "/api/tables/accounts"),
        own.request(Method::POST, "/api/transactions"),
        own.request(Method::GET, "/api/changes?query=r.table('accounts').changes().limit(0)"),
        own.request(Method::POST, "/api/query").json(&with_option),
    ] {
        let reply = send(request).await;
        assert!(
            reply.status == StatusCode::BAD_REQUEST && reply.text.contains("Photon-Transaction"),
            "{}",
            reply.text
        );
    }
    assert_eq!(sums(&fixture).await, json!([10, 0]));
}

#[tokio::test]
async fn pages_of_trusted_origins_may_send_the_header() {
    let origin = "https://app.example.com";
    let fixture =
        Fixture::start_with(None, HttpOptions { cors_origins: vec![origin.into()], ..Default::default() })
            .await;
    let request = fixture.request(Method::OPTIONS, "/api/query").header("origin", origin);
    let reply = send(request.header("access-control-request-method", "POST")).await;
    assert!(reply.header("access-control-allow-headers").contains(HEADER));
}
