//! API keys: creating them, what they may do, and their revocation.

use futures_util::StreamExt;
use photondb::{DatabaseOptions, HttpOptions};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::time::timeout;
use tokio_tungstenite::connect_async;
use tokio_tungstenite::tungstenite::Message;

use crate::socket::{Socket, WAIT_MAX};
use crate::support::{Fixture, KEYS, Reply, USERS, send};

/// Starts a server with the tables `test.t` and `other.t`, and the user `worker` with the role `service`.
async fn start() -> Fixture {
    let fixture = Fixture::start().await;
    fixture.result("[r.tableCreate('t'), r.dbCreate('other'), r.db('other').tableCreate('t')]").await;
    fixture.result(&format!("{USERS}.insert({{id: 'worker', password: 'p', role: 'service'}})")).await;
    fixture
}

async fn reader(fixture: &Fixture) -> String {
    fixture.create_key(&json!({ "user": "worker", "scope": "readonly" })).await
}

fn id(key: &str) -> &str {
    key.split('_').nth(1).expect("an id")
}

pub async fn revoke(fixture: &Fixture, key: &str) -> StatusCode {
    send(fixture.request(Method::DELETE, &format!("{KEYS}/{}", id(key)))).await.status
}

pub async fn ask(fixture: &Fixture, key: &str, query: &str) -> Reply {
    send(fixture.request(Method::POST, "/api/query").bearer_auth(key).json(&json!({ "query": query }))).await
}

/// Whether a query succeeds without an error in its summary.
async fn succeeds(fixture: &Fixture, key: &str, query: &str) -> bool {
    let reply = ask(fixture, key, query).await;
    assert!([StatusCode::OK, StatusCode::FORBIDDEN].contains(&reply.status), "{query}: {reply:?}");
    reply.status == StatusCode::OK && !reply.text.contains("first_error")
}

pub async fn open_socket(fixture: &Fixture) -> Socket {
    Socket(connect_async(format!("ws://{}/api/ws?auth=message", fixture.address())).await.expect("opens").0)
}

pub async fn log_in(socket: &mut Socket, key: &str) -> Value {
    socket.send(json!({ "type": "auth", "token": key })).await;
    socket.next().await
}

/// Returns the code and the reason with which the server closes a socket. No text may precede them.
pub async fn closed(socket: &mut Socket) -> (u16, String) {
    loop {
        match timeout(WAIT_MAX, socket.0.next()).await.expect("in time").expect("a message").expect("whole") {
            Message::Close(Some(frame)) => return (frame.code.into(), frame.reason.to_string()),
            Message::Ping(_) => {}
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn keys_are_shown_once_listed_in_pages_and_revoked() {
    let fixture = start().await;
    assert_eq!(fixture.get(KEYS).await.json(), json!({ "items": [], "next": null }));
    let settings =
        json!({ "name": "ci", "user": "worker", "scope": "readonly", "expires_at": "2999-01-31T12:00:00Z" });
    let mut created = fixture.post(KEYS, &settings).await.json();
    let key = created.as_object_mut().and_then(|fields| fields.remove("key")).expect("a key");
    let key = key.as_str().expect("a text");
    assert_eq!(
        (&created["id"], &created["expires_at"]),
        (&json!(id(key)), &json!("2999-01-31T12:00:00+00:00"))
    );
    assert_eq!(fixture.get(KEYS).await.json()["items"], json!([created]));
    let secret = key.rsplit('_').next().expect("a secret");
    assert!(!fixture.result("r.db('photondb_auth').table('keys')").await.to_string().contains(secret));

    let other = reader(&fixture).await;
    let first = fixture.get(&format!("{KEYS}?limit=1")).await.json();
    let second =
        fixture.get(&format!("{KEYS}?limit=1&after={}", first["next"].as_str().expect("more"))).await.json();
    let mut ids = [id(key), id(&other)];
    ids.sort_unstable();
    assert_eq!(
        json!([first["items"][0]["id"], second["items"][0]["id"], second["next"]]),
        json!([ids[0], ids[1], null])
    );

    assert!(succeeds(&fixture, key, "r.table('t').count()").await);
    assert_eq!(
        [revoke(&fixture, key).await, revoke(&fixture, key).await],
        [StatusCode::NO_CONTENT, StatusCode::NOT_FOUND]
    );
    assert_eq!(ask(&fixture, key, "r.expr(1)").await.status, StatusCode::UNAUTHORIZED);
    assert!(succeeds(&fixture, &other, "r.table('t').count()").await);
    fixture.stop().await;
}

#[tokio::test]
async fn invalid_settings_create_nothing() {
    let fixture = start().await;
    for (field, value, words) in [
        ("user", json!("eve"), "no user `eve`"),
        ("scope", json!("all"), "no scope `all`"),
        ("databases", json!([]), "is empty"),
        ("databases", json!(["missing"]), "does not exist"),
        ("databases", json!(["rethinkdb"]), "cannot use"),
        ("expires_at", json!("2001-01-01T00:00:00Z"), "in the past"),
        ("expires_at", json!("2999-01-01T00:00:00"), "time zone"),
        ("auth", json!({ "uid": "a" }), "role `user`"),
        ("secret", json!("mine"), "unknown field"),
    ] {
        let mut settings = json!({ "user": "worker", "scope": "readonly" });
        settings[field] = value;
        let reply = fixture.post(KEYS, &settings).await;
        assert!(
            reply.status == StatusCode::BAD_REQUEST && reply.text.contains(words),
            "{settings}: {reply:?}"
        );
    }
    let nameless =
        fixture.post(KEYS, &json!({ "user": "app", "scope": "readonly", "auth": { "tenant": 1 } })).await;
    assert!(nameless.text.contains("`uid`"), "{nameless:?}");
    assert_eq!(fixture.result("r.dbList().contains('photondb_auth')").await, json!(false));
    fixture.stop().await;
}

#[tokio::test]
async fn a_scope_and_databases_narrow_the_permissions_of_the_user() {
    let fixture = start().await;
    let queries = ["r.table('t').count()", "r.table('t').insert({})", "r.db('other').table('t').count()"];
    for (scope, databases, expected) in [
        ("readonly", json!(null), [true, false, true]),
        ("read_write", json!(["test"]), [true, true, false]),
        ("read_write_delete", json!(["other"]), [false, false, true]),
    ] {
        let key =
            fixture.create_key(&json!({ "user": "worker", "scope": scope, "databases": databases })).await;
        for (query, expected) in queries.into_iter().zip(expected) {
            assert_eq!(succeeds(&fixture, &key, query).await, expected, "{scope}: {query}");
        }
    }
    for (scope, may_delete) in [("read_write", false), ("read_write_delete", true)] {
        let key = fixture.create_key(&json!({ "user": "worker", "scope": scope })).await;
        for deletion in ["delete()", "replace(null)"] {
            fixture.result("r.table('t').insert({id: 1})").await;
            let deleted = succeeds(&fixture, &key, &format!("r.table('t').get(1).{deletion}")).await;
            assert_eq!(
                (deleted, fixture.result("r.table('t').get(1)").await.is_null()),
                (may_delete, may_delete),
                "{scope}: {deletion}"
            );
        }
    }
    let key = reader(&fixture).await;
    fixture.result("r.table('t').grant('worker', {read: false})").await;
    assert!(!succeeds(&fixture, &key, queries[0]).await);
    fixture.stop().await;
}

#[tokio::test]
async fn a_key_knows_only_of_what_it_may_read() {
    let fixture = start().await;
    fixture.result("[r.tableCreate('denied'), r.db('other').table('t').indexCreate('a')]").await;
    fixture.result("r.table('denied').grant('worker', {read: false})").await;
    let key =
        fixture.create_key(&json!({ "user": "worker", "scope": "readonly", "databases": ["test"] })).await;
    let known = ask(&fixture, &key, "[r.dbList(), r.tableList(), r.db('test').wait()]").await;
    assert_eq!(known.json()["result"], json!([["test"], ["t"], { "ready": 1 }]));

    for table in ["r.table('denied')", "r.db('other').table('t')"] {
        for term in ["indexList", "indexStatus", "indexWait", "status", "wait", "info"] {
            assert!(!succeeds(&fixture, &key, &format!("{table}.{term}()")).await, "{table}.{term}");
        }
    }
    assert!(!succeeds(&fixture, &key, "r.db('rethinkdb').table('users').info()").await);
    for path in ["other/tables", "none/tables", "other/tables/t", "other/tables/none"] {
        let reply =
            send(fixture.request(Method::GET, &format!("/api/databases/{path}")).bearer_auth(&key)).await;
        assert_eq!(reply.status, StatusCode::FORBIDDEN, "{path}");
    }
    fixture.stop().await;
}

#[tokio::test]
async fn metrics_cover_the_tables_that_the_caller_may_read() {
    let fixture = start().await;
    fixture
        .result(&format!(
            "{USERS}.insert([{{id: 'nobody', password: 'p'}}, {{id: 'monitor', password: 'p'}}])"
        ))
        .await;
    fixture.result("r.db('rethinkdb').grant('monitor', {read: true})").await;
    let narrow =
        fixture.create_key(&json!({ "user": "admin", "scope": "readonly", "databases": ["test"] })).await;
    let wide = reader(&fixture).await;

    let request = || fixture.request(Method::GET, "/_metrics");
    for (request, expected) in [
        (request().bearer_auth(&narrow), [true, false]),
        (request().bearer_auth(&wide), [true, true]),
        (request().basic_auth("nobody", Some("p")), [false, false]),
        (request().basic_auth("monitor", Some("p")), [true, true]),
    ] {
        let text = send(request).await.text;
        assert!(text.contains("photondb_queries_total"), "{text}");
        assert_eq!(["test", "other"].map(|name| text.contains(&format!("db=\"{name}\""))), expected);
    }
    fixture.stop().await;
}

#[tokio::test]
async fn even_a_key_of_admin_reaches_only_documents() {
    let fixture = start().await;
    let key = fixture.create_key(&json!({ "user": "admin", "scope": "read_write_delete" })).await;
    assert!(succeeds(&fixture, &key, "[r.table('t').insert({}), r.table('t').delete()]").await);
    for query in [
        "r.tableCreate('new')",
        "r.dbCreate('new')",
        "r.tableDrop('t')",
        "r.table('t').indexCreate('a')",
        "r.table('t').config().update({name: 'new'})",
        "r.table('t').grant('worker', {read: true})",
        "r.db('rethinkdb').table('users').insert({id: 'eve', password: false})",
        "r.db('rethinkdb').table('jobs')",
        "r.db('photondb_auth').table('keys')",
    ] {
        assert!(!succeeds(&fixture, &key, query).await, "{query}");
    }
    for (method, path) in [
        (Method::GET, KEYS),
        (Method::POST, KEYS),
        (Method::GET, "/api/backups"),
        (Method::GET, "/api/saved-queries"),
    ] {
        let reply = send(fixture.request(method, path).bearer_auth(&key)).await;
        assert_eq!(reply.status, StatusCode::FORBIDDEN, "{path}");
    }
    let cookie =
        fixture.post("/api/login", &json!({ "user": format!("pdb_{}", id(&key)), "password": key })).await;
    assert_eq!((cookie.status, cookie.header("set-cookie")), (StatusCode::BAD_REQUEST, ""));

    // Cursors and transactions of the same user are closed to it.
    let cursor = fixture.ask("r.range(100000)").await.json()["cursor"].as_str().expect("a cursor").to_owned();
    let rows = send(fixture.request(Method::GET, &format!("/api/cursors/{cursor}")).bearer_auth(&key)).await;
    assert_eq!(rows.status, StatusCode::NOT_FOUND);
    let transaction = send(fixture.request(Method::POST, "/api/transactions")).await.json();
    let commit = format!("/api/transactions/{}/commit", transaction["id"].as_str().expect("an id"));
    assert_eq!(
        send(fixture.request(Method::POST, &commit).bearer_auth(&key)).await.status,
        StatusCode::NOT_FOUND
    );
    fixture.stop().await;
}

#[tokio::test]
async fn bad_credentials_are_refused_and_do_not_fall_back_to_admin() {
    let fixture = start().await;
    fixture.database.process().audit.turn_on();
    let key = reader(&fixture).await;
    let user = format!("pdb_{}", id(&key));
    let basic = |user: &str, password: &str| {
        send(fixture.request(Method::GET, "/api/tables").basic_auth(user, Some(password)))
    };
    assert_eq!([basic(&user, &key).await.status, basic(&key, "").await.status], [StatusCode::OK; 2]);
    let (wrong, token) = (format!("{key}0"), "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhZG1pbiJ9.");
    for text in [&wrong, &user, token, "", "admin", &"e".repeat(20_000)] {
        let reply = ask(&fixture, text, "r.expr(1)").await;
        assert_eq!(reply.status, StatusCode::UNAUTHORIZED, "{text}");
    }
    for (user, password) in [(user.as_str(), ""), (&user, &wrong), (token, ""), (token, "p"), (&key, "p")] {
        assert_eq!(basic(user, password).await.status, StatusCode::UNAUTHORIZED, "{user}:{password}");
    }
    let logs = fixture.result("r.db('rethinkdb').table('audit_log')").await.to_string();
    assert!(
        logs.contains("was created for `worker`") && logs.contains(&format!("as `{user}` failed")),
        "{logs}"
    );
    assert!(!logs.contains(&key) && !logs.contains("eyJ"), "{logs}");
    fixture.stop().await;
}

#[tokio::test]
async fn keys_end_with_their_user() {
    let fixture = start().await;
    let key = reader(&fixture).await;
    let worker = format!("{USERS}.get('worker')");
    for (change, status) in [
        (format!("{worker}.update({{password: 'new'}})"), StatusCode::OK),
        (format!("{worker}.update({{deleted_at: r.now()}})"), StatusCode::UNAUTHORIZED),
        (format!("{worker}.update({{deleted_at: null}})"), StatusCode::OK),
        (format!("{worker}.delete()"), StatusCode::UNAUTHORIZED),
        (format!("{USERS}.insert({{id: 'worker', password: 'p'}})"), StatusCode::UNAUTHORIZED),
    ] {
        assert_eq!(fixture.result(&change).await["errors"], json!(0), "{change}");
        assert_eq!(ask(&fixture, &key, "r.expr(1)").await.status, status, "{change}");
    }
    fixture.stop().await;
}

#[tokio::test]
async fn a_revocation_closes_sockets_and_event_streams_before_the_next_write() {
    let fixture = start().await;
    let keys = "r.db('photondb_auth').table('keys')";
    for (number, reason) in ["revoked", "tables of credentials", "user was deleted"].into_iter().enumerate() {
        let key = reader(&fixture).await;
        let mut socket = open_socket(&fixture).await;
        assert_eq!(
            log_in(&mut socket, &key).await,
            json!({ "type": "authenticated", "uid": "worker", "expires_at": null, "message_bytes_max": 4 << 20 })
        );
        assert_eq!(socket.ask(1, "r.table('t').changes()").await["kind"], "feed");
        let events =
            fixture.request(Method::GET, "/api/changes?query=r.table('t').changes()").bearer_auth(&key);
        let events = events.send().await.expect("a stream");
        let revocation = [
            format!("{keys}.get('{}').delete()", id(&key)),
            format!("{keys}.config().update({{name: 'former_keys'}})"),
            format!("{USERS}.get('worker').delete()"),
        ];
        fixture
            .result(&format!("{}.do(_ => r.table('t').insert({{text: 'too late'}}))", revocation[number]))
            .await;
        let (code, text) = closed(&mut socket).await;
        assert!(code == 4401 && text.contains(reason), "{code} {text}");
        let events = timeout(WAIT_MAX, events.text()).await.expect("it ends").expect("a text");
        assert!(events.contains(reason) && !events.contains("too late"), "{events}");
    }
    fixture.stop().await;
}

#[tokio::test]
async fn a_socket_needs_a_credential_of_one_party_and_outlives_the_first() {
    let fixture = start().await;
    let mut anonymous = open_socket(&fixture).await;
    anonymous.send(json!({ "id": 1, "type": "query", "query": "r.expr(1)" })).await;
    assert_eq!(closed(&mut anonymous).await.0, 4401);
    let mut wrong = open_socket(&fixture).await;
    wrong.send(json!({ "type": "auth", "token": "admin" })).await;
    assert_eq!(closed(&mut wrong).await, (4401, "The token or key is not valid.".to_owned()));

    let (first, second) = (reader(&fixture).await, reader(&fixture).await);
    let mut socket = open_socket(&fixture).await;
    log_in(&mut socket, &first).await;
    socket.ask(1, "r.table('t').changes()('new_val')('id')").await;
    assert_eq!(log_in(&mut socket, &second).await["type"], "authenticated");
    revoke(&fixture, &first).await;
    fixture.result("r.table('t').insert({id: 1})").await;
    assert_eq!(socket.next().await["rows"], json!([1]));
    let wider = fixture.create_key(&json!({ "user": "worker", "scope": "read_write" })).await;
    socket.send(json!({ "type": "auth", "token": wider })).await;
    assert_eq!(closed(&mut socket).await.0, 4401);
    fixture.stop().await;
}

#[tokio::test]
async fn an_expired_key_closes_its_socket_and_is_not_throttled() {
    let fixture = start().await;
    let (key, lasting) = (reader(&fixture).await, reader(&fixture).await);
    let mut socket = open_socket(&fixture).await;
    log_in(&mut socket, &lasting).await;
    let row = format!("r.db('photondb_auth').table('keys').get('{}')", id(&key));
    fixture.result(&format!("{row}.update({{expires_at: r.now().add(0.5)}})")).await;
    // On a busy machine, the key has expired before it is sent.
    socket.send(json!({ "type": "auth", "token": key })).await;
    let is_text = |message: &Result<Message, _>| {
        std::future::ready(matches!(message, Ok(Message::Text(_) | Message::Ping(_))))
    };
    let last = timeout(WAIT_MAX, (&mut socket.0).skip_while(is_text).next()).await.expect("in time");
    assert!(
        matches!(&last, Some(Ok(Message::Close(Some(frame)))) if frame.reason.contains("expired")),
        "{last:?}"
    );
    for _ in 0..60 {
        let reply = ask(&fixture, &key, "r.expr(1)").await;
        assert!(reply.status == StatusCode::UNAUTHORIZED && reply.text.contains("expired"), "{reply:?}");
    }
    fixture.stop().await;
}

#[tokio::test]
async fn keys_of_app_are_visitors_or_devices_whatever_its_role() {
    let fixture = start().await;
    let visitor = fixture.create_key(&json!({ "user": "app", "scope": "readonly" })).await;
    let device =
        fixture.create_key(&json!({ "user": "app", "scope": "readonly", "auth": { "uid": "d1" } })).await;
    fixture.result(&format!("{USERS}.get('app').update({{role: 'service'}})")).await;
    for (key, uid) in [(&visitor, json!(null)), (&device, json!("d1"))] {
        assert_eq!(log_in(&mut open_socket(&fixture).await, key).await["uid"], uid);
        assert!(!succeeds(&fixture, key, "r.table('t').count()").await);
        let as_ann = json!({ "query": "r.expr(1)", "options": { "auth": { "uid": "ann" } } });
        let reply = send(fixture.request(Method::POST, "/api/query").bearer_auth(key).json(&as_ann)).await;
        assert_eq!(reply.status, StatusCode::FORBIDDEN, "{reply:?}");
    }
    fixture.result("r.db('photondb_auth').table('accounts').insert({id: 'd1', deleted_at: r.now()})").await;
    assert_eq!(ask(&fixture, &device, "r.expr(1)").await.status, StatusCode::UNAUTHORIZED);
    fixture.stop().await;
}

#[tokio::test]
async fn pages_of_any_origin_may_send_a_key_but_no_password() {
    let fixture = start().await;
    let key = reader(&fixture).await;
    let origin = "https://app.example";
    let request = |method| fixture.request(method, "/api/tables").header("origin", origin);
    let preflight = request(Method::OPTIONS).header("access-control-request-method", "GET");
    let preflight =
        send(preflight.header("access-control-request-headers", "content-type, authorization")).await;
    assert_eq!(preflight.header("access-control-allow-origin"), origin);
    for (request, status, allowed) in [
        (request(Method::GET).bearer_auth(&key), StatusCode::OK, origin),
        (request(Method::GET).bearer_auth("wrong"), StatusCode::UNAUTHORIZED, origin),
        (request(Method::GET).basic_auth("worker", Some("p")), StatusCode::FORBIDDEN, ""),
        (request(Method::GET), StatusCode::FORBIDDEN, ""),
    ] {
        let reply = send(request).await;
        assert_eq!((reply.status, reply.header("access-control-allow-origin")), (status, allowed));
    }
    fixture.stop().await;
}

#[tokio::test]
async fn revoked_keys_do_not_lock_out_their_address() {
    let fixture = start().await;
    let (revoked, unused) = (reader(&fixture).await, reader(&fixture).await);
    revoke(&fixture, &revoked).await;
    for _ in 0..60 {
        assert_eq!(ask(&fixture, &revoked, "r.expr(1)").await.status, StatusCode::UNAUTHORIZED);
    }
    assert!(succeeds(&fixture, &unused, "r.expr(1)").await);
    fixture.stop().await;
}

#[tokio::test]
async fn failed_logins_count_for_the_client_behind_a_trusted_proxy() {
    for (proxy, others_get) in [("127.0.0.1", StatusCode::OK), ("10.0.0.0/8", StatusCode::TOO_MANY_REQUESTS)]
    {
        let options = DatabaseOptions {
            initial_password: Some("right".to_owned()),
            trusted_proxies: vec![proxy.parse().expect("a network")],
            ..DatabaseOptions::in_memory()
        };
        let fixture = Fixture::open(&options, HttpOptions::default()).await;
        let log_in = |client: &str, password: &str| {
            let request = fixture.request(Method::GET, "/api/tables").header("x-forwarded-for", client);
            send(request.basic_auth("admin", Some(password)))
        };
        while log_in("192.0.2.1", "wrong").await.status == StatusCode::UNAUTHORIZED {}
        assert_eq!(log_in("192.0.2.2, 192.0.2.1", "right").await.status, StatusCode::TOO_MANY_REQUESTS);
        assert_eq!(log_in("192.0.2.2", "right").await.status, others_get, "{proxy}");
        fixture.stop().await;
    }
}

#[tokio::test]
async fn changes_of_providers_and_accounts_are_in_the_audit_log() {
    let options = DatabaseOptions { audit_log: true, ..DatabaseOptions::in_memory() };
    let fixture = Fixture::open(&options, HttpOptions::default()).await;
    let provider = json!({"kind": "oidc", "issuer": "shop", "audience": "web", "secret": "hush".repeat(8)});
    for (method, path, body, event) in [
        (Method::PUT, "providers/shop", provider, "Provider `shop` was set."),
        (
            Method::PATCH,
            "accounts/shop:1",
            json!({"claims": {"role": "hush"}}),
            "`shop:1` was changed: claims.",
        ),
        (Method::PATCH, "settings", json!({"guests": true}), "were changed: guests."),
    ] {
        send(fixture.request(method, &format!("/api/auth/{path}")).json(&body)).await;
        let events = fixture.result("r.db('rethinkdb').table('audit_log')").await.to_string();
        assert!(events.contains(event) && !events.contains("hush"), "{events}");
    }
    fixture.stop().await;
}
