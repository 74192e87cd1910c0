//! Databases, tables and documents as REST resources.

use crate::support::{Fixture, Reply, send};
use photondb_datum::{Datum, message_pack};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

async fn call(fixture: &Fixture, method: Method, path: &str, body: Value) -> Reply {
    send(fixture.request(method, path).json(&body)).await
}

async fn delete(fixture: &Fixture, path: &str) -> Reply {
    send(fixture.request(Method::DELETE, path)).await
}

/// Creates a table with `count` documents of the form `{id: n, even: bool, name: "n"}`.
async fn with_rows(count: usize) -> Fixture {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    let rows = format!(
        "r.range({count}).map(n => ({{id: n, even: n.mod(2).eq(0), name: n.coerceTo('string')}})).coerceTo('array')"
    );
    fixture.result(&format!("r.table('t').insert({rows})")).await;
    fixture
}

fn ids(page: &Value) -> Vec<i64> {
    let rows = page["documents"].as_array().unwrap_or_else(|| panic!("{page}"));
    rows.iter().map(|row| row["id"].as_i64().expect("an id")).collect()
}

#[tokio::test]
async fn databases_and_tables_are_created_and_dropped() {
    let fixture = Fixture::start().await;
    let made = call(&fixture, Method::POST, "/api/databases", json!({ "name": "shop" })).await;
    assert_eq!((made.status, made.header("location")), (StatusCode::CREATED, "/api/databases/shop"));
    let again = call(&fixture, Method::POST, "/api/databases", json!({ "name": "shop" })).await;
    assert_eq!((again.status, again.error_kind().as_str()), (StatusCode::CONFLICT, "Conflict"));
    let listed = fixture.get("/api/databases").await.json();
    assert!(listed["databases"].as_array().expect("names").contains(&json!("shop")), "{listed}");
    let table = json!({ "name": "items", "primary_key": "sku" });
    let made = call(&fixture, Method::POST, "/api/databases/shop/tables", table.clone()).await;
    assert_eq!(made.status, StatusCode::CREATED, "{made:?}");
    assert_eq!(call(&fixture, Method::POST, "/api/databases/shop/tables", table).await.status, 409);
    let described = fixture.get("/api/databases/shop/tables/items").await.json();
    assert_eq!((&described["primary_key"], &described["documents"]), (&json!("sku"), &json!(0)));
    assert_eq!(fixture.get("/api/databases/shop").await.json()["tables"], json!(["items"]));
    assert_eq!(delete(&fixture, "/api/databases/shop/tables/items").await.status, StatusCode::NO_CONTENT);
    assert_eq!(delete(&fixture, "/api/databases/shop").await.status, StatusCode::NO_CONTENT);
    for path in ["/api/databases/shop", "/api/databases/shop/tables/items", "/api/tables/none"] {
        let lost = fixture.get(path).await;
        assert_eq!((lost.status, lost.error_kind().as_str()), (StatusCode::NOT_FOUND, "NotFound"), "{path}");
        assert_eq!(delete(&fixture, path).await.status, StatusCode::NOT_FOUND, "{path}");
    }
    let bad = call(&fixture, Method::POST, "/api/databases", json!({ "name": "no spaces" })).await;
    assert_eq!((bad.status, bad.error_kind().as_str()), (StatusCode::BAD_REQUEST, "ReqlQueryLogicError"));
    fixture.stop().await;
}

#[tokio::test]
async fn documents_are_inserted_changed_and_deleted() {
    let fixture = Fixture::start().await;
    assert_eq!(call(&fixture, Method::POST, "/api/tables", json!({ "name": "people" })).await.status, 201);
    assert_eq!(fixture.get("/api/tables").await.json(), json!({ "tables": ["people"] }));
    let all = "/api/tables/people/documents";
    let made = call(&fixture, Method::POST, all, json!({ "name": "Ann", "tags": ["x", [1]] })).await;
    assert_eq!(made.status, StatusCode::CREATED, "{made:?}");
    let location = made.header("location").to_owned();
    assert_eq!(fixture.get(&location).await.json()["tags"], json!(["x", [1]]));
    let one = format!("{all}/1");
    assert_eq!(call(&fixture, Method::PUT, &one, json!({ "a": 1 })).await.status, StatusCode::CREATED);
    assert_eq!(call(&fixture, Method::PUT, &one, json!({ "b": 2 })).await.status, StatusCode::OK);
    assert_eq!(fixture.get(&one).await.json(), json!({ "id": "1", "b": 2 }));
    assert_eq!(call(&fixture, Method::PATCH, &one, json!({ "c": { "d": 3 } })).await.status, StatusCode::OK);
    assert_eq!(fixture.get(&one).await.json(), json!({ "id": "1", "b": 2, "c": { "d": 3 } }));
    assert_eq!(call(&fixture, Method::PUT, &one, json!({ "id": "2" })).await.status, StatusCode::BAD_REQUEST);
    assert_eq!(
        call(&fixture, Method::PATCH, &one, json!({ "id": "2" })).await.status,
        StatusCode::BAD_REQUEST
    );
    let taken = call(&fixture, Method::POST, all, json!({ "id": "1" })).await;
    assert_eq!((taken.status, taken.error_kind().as_str()), (StatusCode::CONFLICT, "Conflict"));
    let several = call(&fixture, Method::POST, all, json!([{ "id": "1" }, { "id": 7 }])).await.json();
    assert_eq!((&several["inserted"], &several["errors"]), (&json!(1), &json!(1)));
    assert_eq!(fixture.get(&format!("{all}/7?json_key=true")).await.json(), json!({ "id": 7 }));
    assert_eq!(fixture.get(&format!("{all}/7")).await.status, StatusCode::NOT_FOUND, "a string is no number");
    assert_eq!(delete(&fixture, &one).await.status, StatusCode::NO_CONTENT);
    assert_eq!(delete(&fixture, &one).await.status, StatusCode::NOT_FOUND);
    assert_eq!(call(&fixture, Method::PATCH, &one, json!({})).await.status, StatusCode::NOT_FOUND);
    for bad in [json!(1), json!("x"), json!(null)] {
        assert_eq!(call(&fixture, Method::POST, all, bad).await.status, StatusCode::BAD_REQUEST);
    }
    fixture.stop().await;
}

#[tokio::test]
async fn listings_are_paged() {
    let fixture = with_rows(25).await;
    let all = "/api/tables/t/documents";
    let (mut seen, mut after) = (Vec::new(), String::new());
    loop {
        let page = fixture.get(&format!("{all}?limit=10&json_key=true{after}")).await.json();
        seen.extend(ids(&page));
        assert_eq!(page["more"], json!(!page["next"].is_null()), "{page}");
        if page["next"].is_null() {
            break;
        }
        after = format!("&after={}", page["next"]);
    }
    assert_eq!(seen, (0..25).collect::<Vec<_>>());
    let filtered = fixture.get(&format!("{all}?filter=%7B%22even%22:true%7D&limit=3")).await.json();
    assert_eq!((ids(&filtered), &filtered["next"]), (vec![0, 2, 4], &json!(4)));
    let sorted = fixture.get(&format!("{all}?order=-id&limit=2&skip=1&fields=name")).await.json();
    assert_eq!(sorted["documents"], json!([{ "id": 23, "name": "23" }, { "id": 22, "name": "22" }]));
    assert_eq!((&sorted["more"], &sorted["next"]), (&json!(true), &json!(null)));
    fixture.result("r.table('t').indexCreate('name')").await;
    fixture.result("r.table('t').indexWait()").await;
    assert_eq!(ids(&fixture.get(&format!("{all}?index=-name&limit=2")).await.json()), [9, 8]);
    for bad in ["limit=1001", "limit=x", "filter=1", "order=id&after=1", "color=red", "after=x&json_key=true"]
    {
        let refused = fixture.get(&format!("{all}?{bad}")).await;
        assert_eq!(
            (refused.status, refused.error_kind().as_str()),
            (StatusCode::BAD_REQUEST, "BadRequest"),
            "{bad}"
        );
    }
    assert_eq!(fixture.get(&format!("{all}?index=none")).await.status, StatusCode::BAD_REQUEST);
    fixture.stop().await;
}

#[tokio::test]
async fn documents_are_sent_as_json_lines() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    let all = "/api/tables/t/documents";
    let text: String = (0..5000).map(|number| format!("{{\"id\":{number},\"text\":\"é\"}}\n")).collect();
    let post = |query: &str, text: String| {
        let request = fixture.request(Method::POST, &format!("{all}{query}"));
        send(request.header("content-type", "application/x-ndjson").body(text))
    };
    let summary = post("?durability=soft", text.clone()).await;
    assert_eq!(summary.json()["inserted"], json!(5000), "{summary:?}");
    let again = post("?conflict=replace", text.trim_end().to_owned()).await.json();
    assert_eq!((&again["unchanged"], &again["errors"]), (&json!(5000), &json!(0)));
    let lines =
        |path: String| send(fixture.request(Method::GET, &path).header("accept", "application/x-ndjson"));
    let streamed = lines(all.to_owned()).await;
    assert_eq!(streamed.header("content-type"), "application/x-ndjson");
    assert_eq!(streamed.text, text);
    assert_eq!(lines(format!("{all}?limit=2")).await.text.lines().count(), 2);
    let broken = post("", "{\"id\":-1}\n\n{\"id\":".to_owned()).await;
    assert_eq!(broken.status, StatusCode::BAD_REQUEST);
    assert!(
        broken.json()["error"]["message"].as_str().is_some_and(|text| text.contains("Line 3")),
        "{broken:?}"
    );
    let query = fixture.request(Method::POST, "/api/query").header("accept", "application/x-ndjson");
    let query = send(query.json(&json!({ "query": "r.range(10000)" }))).await;
    assert_eq!(query.text.lines().count(), 10_000);
    let value = fixture.request(Method::POST, "/api/query").header("accept", "application/x-ndjson");
    assert_eq!(send(value.json(&json!({ "query": "[1, 'x']" }))).await.text, "1\n\"x\"\n");
    fixture.stop().await;
}

#[tokio::test]
async fn resources_require_permissions() {
    let fixture = with_rows(1).await;
    fixture.result("r.db('rethinkdb').table('users').insert({id: 'eve', password: 'p'})").await;
    let eve = |method: Method, path: &str| fixture.request(method, path).basic_auth("eve", Some("p"));
    for path in ["/api/tables/t/documents", "/api/tables/t/documents/1", "/api/tables/t"] {
        let reply = send(eve(Method::GET, path)).await;
        assert_eq!(
            (reply.status, reply.error_kind().as_str()),
            (StatusCode::FORBIDDEN, "ReqlPermissionsError")
        );
    }
    let written = send(eve(Method::POST, "/api/tables/t/documents").json(&json!({}))).await;
    assert_eq!(written.status, StatusCode::FORBIDDEN);
    assert_eq!(send(eve(Method::DELETE, "/api/databases/test")).await.status, StatusCode::FORBIDDEN);
    fixture.result("r.table('t').grant('eve', {read: true})").await;
    assert_eq!(send(eve(Method::GET, "/api/tables/t/documents")).await.status, StatusCode::OK);
    let system = fixture.get("/api/databases/rethinkdb/tables/table_config/documents").await.json();
    assert_eq!(system["documents"].as_array().map(Vec::len), Some(1), "{system}");
    fixture.stop().await;
}

#[tokio::test]
async fn message_pack_is_supported() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    let media_type = "application/msgpack";
    let get = |path: &str| fixture.request(Method::GET, path).header("accept", media_type);
    let document = Datum::object([("id", Datum::from("a")), ("bytes", Datum::Binary(vec![0, 255].into()))]);
    let mut packed = Vec::new();
    message_pack::write(&document, &mut packed).expect("it can be written");
    let all = "/api/tables/t/documents";
    let post = fixture.request(Method::POST, all).header("content-type", media_type);
    assert_eq!(send(post.body(packed.clone())).await.status, StatusCode::CREATED);
    let response = get(&format!("{all}/a")).send().await.expect("an answer");
    assert_eq!(response.headers()["content-type"], media_type);
    let read = message_pack::parse(&response.bytes().await.expect("all of it")).expect("MessagePack");
    assert_eq!(read, document);
    let query = fixture.request(Method::POST, "/api/query").header("accept", media_type);
    let query =
        query.json(&json!({ "query": "r.range(3)", "batch_rows": 2 })).send().await.expect("an answer");
    let answer = message_pack::parse(&query.bytes().await.expect("all of it")).expect("MessagePack");
    assert_eq!(answer.get("result"), Some(Datum::array([0, 1].map(Datum::from))));
    let cursor = answer.get("cursor").expect("a cursor");
    let next =
        get(&format!("/api/cursors/{}", cursor.as_str().expect("text"))).send().await.expect("an answer");
    let next = message_pack::parse(&next.bytes().await.expect("all of it")).expect("MessagePack");
    assert_eq!(
        (next.get("result"), next.get("more")),
        (Some(Datum::array([Datum::from(2)])), Some(false.into()))
    );
    let post = fixture.request(Method::POST, all).header("content-type", media_type);
    assert_eq!(send(post.body(vec![0xc1])).await.error_kind(), "BadRequest");
    fixture.stop().await;
}

#[tokio::test]
async fn response_format_is_negotiated() {
    let fixture = Fixture::start().await;
    let ask = |accept: &'static str| {
        let request = fixture.request(Method::POST, "/api/query").header("accept", accept);
        send(request.json(&json!({ "query": "r.expr([1])" })))
    };
    for (accept, expected) in [
        ("application/json, application/x-ndjson;q=0.1", "application/json"),
        ("application/x-ndjson, application/json;q=0.1", "application/x-ndjson"),
        ("application/msgpack;q=0", "application/json"),
    ] {
        let reply = ask(accept).await;
        assert_eq!(reply.header("content-type"), expected, "{accept}");
        let vary: Vec<_> =
            reply.headers.get_all("vary").iter().filter_map(|value| value.to_str().ok()).collect();
        assert!(vary.join(",").split(',').any(|name| name.trim() == "accept"), "{vary:?}");
    }
    fixture.stop().await;
}

#[tokio::test]
async fn location_header_leads_to_the_new_document() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    let keys = [
        json!("plain"),
        json!("a/b c?d#e%f"),
        json!("é\n"),
        json!(""),
        json!(".."),
        json!(4.5),
        json!([1, "x"]),
    ];
    for key in keys {
        let made = fixture.post("/api/tables/t/documents", &json!({ "id": key })).await;
        assert_eq!(made.status, StatusCode::CREATED, "{made:?}");
        let found = fixture.get(made.header("location")).await;
        assert_eq!(found.json(), json!({ "id": key }), "{made:?}");
    }
    fixture.stop().await;
}

#[tokio::test]
async fn keys_of_the_wrong_type_get_a_hint_and_no_twin() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    fixture.result("r.table('t').insert([{id: 1}, {id: -2.5}, {id: true}, {id: [1, 'a']}, {id: '7'}])").await;
    let all = "/api/tables/t/documents";
    for key in ["1", "-2.5", "true", "%5B1,%22a%22%5D"] {
        let path = format!("{all}/{key}");
        for (reply, status) in [
            (fixture.get(&path).await, StatusCode::NOT_FOUND),
            (call(&fixture, Method::PATCH, &path, json!({ "a": 1 })).await, StatusCode::NOT_FOUND),
            (delete(&fixture, &path).await, StatusCode::NOT_FOUND),
            (call(&fixture, Method::PUT, &path, json!({ "a": 1 })).await, StatusCode::CONFLICT),
            (fixture.get(&format!("{all}?after={key}")).await, StatusCode::BAD_REQUEST),
        ] {
            assert_eq!(reply.status, status, "{reply:?}");
            assert!(reply.text.contains("add `json_key=true`"), "{reply:?}");
        }
    }
    let differing = call(&fixture, Method::PUT, &format!("{all}/3"), json!({ "id": 3 })).await;
    assert!(differing.status == 400 && differing.text.contains("add `json_key=true`"), "{differing:?}");
    assert!(fixture.get(&format!("{all}/7?json_key=true")).await.text.contains("Leave out `json_key=true`"));
    for key in ["8", "null", "%7B%7D", "text"] {
        let reply = fixture.get(&format!("{all}/{key}")).await;
        assert!(reply.status == 404 && !reply.text.contains("json_key"), "{reply:?}");
    }
    assert_eq!(fixture.result("r.table('t').count()").await, 5);

    // A request that states the type may create both keys. From then on, the plain path is the string.
    for (path, status) in [("1?json_key=false", 201), ("1", 200), ("7?json_key=true", 201), ("8", 201)] {
        let reply = call(&fixture, Method::PUT, &format!("{all}/{path}"), json!({})).await;
        assert_eq!(reply.status, status, "{path}: {reply:?}");
    }
    assert_eq!(ids_after(&fixture, "1").await, json!([{ "id": "7" }, { "id": "8" }]));
    assert_eq!(call(&fixture, Method::PUT, "/api/tables/none/documents/1", json!({})).await.status, 404);
    fixture.stop().await;
}

async fn ids_after(fixture: &Fixture, key: &str) -> Value {
    fixture.get(&format!("/api/tables/t/documents?after={key}")).await.json()["documents"].clone()
}

#[tokio::test]
async fn hints_about_keys_need_a_permission() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    fixture.result("r.table('t').insert({id: 1})").await;
    let users = "r.expr(['reader', 'writer', 'stranger']).map(id => ({id: id, password: 'pw'}))";
    fixture.result(&format!("r.db('rethinkdb').table('users').insert({users})")).await;
    fixture.result("r.table('t').grant('writer', {write: true})").await;
    fixture.result("r.table('t').grant('reader', {read: true})").await;
    for (user, method, status) in [
        ("reader", Method::GET, 404),
        ("reader", Method::PUT, 403),
        ("writer", Method::PUT, 403),
        ("writer", Method::DELETE, 403),
        ("writer", Method::GET, 403),
        ("stranger", Method::PUT, 403),
        ("stranger", Method::PATCH, 403),
        ("stranger", Method::DELETE, 403),
    ] {
        let request = fixture.request(method, "/api/tables/t/documents/1").basic_auth(user, Some("pw"));
        let reply = send(request.json(&json!({}))).await;
        assert_eq!(reply.status, status, "{user}: {reply:?}");
        assert_eq!(reply.text.contains("json_key"), status != 403, "{user}: {reply:?}");
    }
    fixture.stop().await;
}
