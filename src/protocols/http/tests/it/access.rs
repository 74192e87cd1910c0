//! Authentication, and requests from pages of other origins.

use crate::support::{Fixture, Reply, send};
use photondb::{DatabaseOptions, HttpOptions};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

const PASSWORD: &str = "correct horse";

async fn locked() -> Fixture {
    Fixture::start_with(Some(PASSWORD), HttpOptions::default()).await
}

async fn ask_as(fixture: &Fixture, user: &str, password: &str, query: &str) -> Reply {
    let request = fixture.request(Method::POST, "/api/query").basic_auth(user, Some(password));
    send(request.json(&json!({ "query": query }))).await
}

/// Returns the cookie that a response sets.
fn cookie(reply: &Reply) -> String {
    reply.header("set-cookie").split(';').next().unwrap_or_default().to_owned()
}

#[tokio::test]
async fn login_is_required_once_admin_has_a_password() {
    let fixture = Fixture::start().await;
    let session = fixture.get("/api/session").await.json();
    assert_eq!((&session["user"], &session["login_required"]), (&json!("admin"), &json!(false)));
    assert_eq!(session["ports"]["http"]["tls"], json!(false));
    fixture
        .result(&format!("r.db('rethinkdb').table('users').get('admin').update({{password: '{PASSWORD}'}})"))
        .await;
    let refused = fixture.ask("r.expr(1)").await;
    assert_eq!((refused.status, refused.error_kind().as_str()), (StatusCode::UNAUTHORIZED, "Unauthorized"));
    assert!(refused.header("www-authenticate").starts_with("Basic"));
    let session = fixture.get("/api/session").await.json();
    assert_eq!((&session["user"], &session["login_required"]), (&Value::Null, &json!(true)));
    assert!(session["server"]["name"].is_string());
    assert_eq!(session.get("ports"), None);
    assert_eq!(ask_as(&fixture, "admin", PASSWORD, "r.expr(1)").await.json()["result"], json!(1));
    for (user, password) in [("admin", ""), ("admin", "wrong"), ("nobody", PASSWORD), ("", "")] {
        assert_eq!(ask_as(&fixture, user, password, "r.expr(1)").await.status, StatusCode::UNAUTHORIZED);
    }
    assert_eq!(fixture.get("/health/ready").await.status, StatusCode::OK);
    fixture.stop().await;
}

#[tokio::test]
async fn changing_a_password_ends_its_sessions() {
    let fixture = locked().await;
    assert_eq!(ask_as(&fixture, "admin", PASSWORD, "r.expr(1)").await.status, StatusCode::OK);
    let login = fixture.post("/api/login", &json!({ "user": "admin", "password": PASSWORD })).await;
    let cookie = cookie(&login);
    let change = "r.db('rethinkdb').table('users').get('admin').update({password: 'new'})";
    assert_eq!(ask_as(&fixture, "admin", PASSWORD, change).await.status, StatusCode::OK);
    assert_eq!(ask_as(&fixture, "admin", PASSWORD, "r.expr(1)").await.status, StatusCode::UNAUTHORIZED);
    let session = send(fixture.request(Method::GET, "/api/session").header("cookie", &cookie)).await.json();
    assert_eq!(session["user"], Value::Null);
    fixture.stop().await;
}

#[tokio::test]
async fn cookies_require_the_csrf_token() {
    let fixture = locked().await;
    let wrong = fixture.post("/api/login", &json!({ "user": "admin", "password": "?" })).await;
    assert_eq!((wrong.status, wrong.header("set-cookie")), (StatusCode::UNAUTHORIZED, ""));
    let login = fixture.post("/api/login", &json!({ "user": "admin", "password": PASSWORD })).await;
    let flags = login.header("set-cookie");
    assert!(flags.contains("HttpOnly") && flags.contains("SameSite=Strict"), "{flags}");
    assert!(!flags.contains("Secure"), "a plain connection cannot keep it: {flags}");
    let (cookie, csrf) = (cookie(&login), login.json()["csrf"].as_str().expect("a token").to_owned());
    let query = |token: &str| {
        let request = fixture.request(Method::POST, "/api/query").header("cookie", &cookie);
        send(request.header("x-csrf-token", token).json(&json!({ "query": "r.expr(1)" })))
    };
    assert_eq!(query(&csrf).await.json()["result"], json!(1));
    assert_eq!(query("").await.status, StatusCode::FORBIDDEN);
    assert_eq!(query(&csrf[1..]).await.error_kind(), "Forbidden");
    let session = send(fixture.request(Method::GET, "/api/session").header("cookie", &cookie)).await.json();
    assert_eq!((&session["user"], &session["csrf"]), (&json!("admin"), &json!(csrf)));
    let logout = fixture.request(Method::POST, "/api/logout").header("cookie", &cookie);
    let logout = send(logout.header("x-csrf-token", &csrf)).await;
    assert_eq!((logout.status, &logout.json()["user"]), (StatusCode::OK, &Value::Null));
    assert_eq!(query(&csrf).await.status, StatusCode::UNAUTHORIZED);
    fixture.stop().await;
}

#[tokio::test]
async fn foreign_origins_are_refused() {
    let fixture = Fixture::start().await;
    let own = format!("http://{}", fixture.address());
    let ask = |name: &'static str, value: String| {
        let request = fixture.request(Method::POST, "/api/query").header(name, value);
        send(request.header("content-type", "text/plain").body("r.expr(1)"))
    };
    assert_eq!(ask("origin", own).await.status, StatusCode::OK);
    assert_eq!(ask("origin", "http://evil.example".into()).await.error_kind(), "Forbidden");
    assert_eq!(ask("origin", "null".into()).await.status, StatusCode::FORBIDDEN);
    assert_eq!(ask("sec-fetch-site", "cross-site".into()).await.status, StatusCode::FORBIDDEN);
    let renamed = ask("host", "evil.example".into()).await;
    assert_eq!(renamed.status, StatusCode::FORBIDDEN);
    assert!(renamed.text.contains("--http-host-name"), "{renamed:?}");
    assert_eq!(ask("host", "localhost:1".into()).await.status, StatusCode::OK);
    fixture.stop().await;
}

#[tokio::test]
async fn configured_hosts_and_origins_are_accepted() {
    let http = HttpOptions {
        host_names: vec!["db.example.com".into()],
        cors_origins: vec!["https://app.example.com".into()],
    };
    let fixture = Fixture::start_with(None, http).await;
    let request = fixture.request(Method::POST, "/api/query").header("host", "db.example.com");
    let request = request.header("origin", "https://app.example.com");
    let reply = send(request.json(&json!({ "query": "r.expr(1)" }))).await;
    assert_eq!(reply.status, StatusCode::OK);
    assert_eq!(reply.header("access-control-allow-origin"), "https://app.example.com");
    assert_eq!(reply.header("access-control-allow-credentials"), "");
    let preflight = fixture.request(Method::OPTIONS, "/api/query").header("origin", "https://other.example");
    let preflight = send(preflight.header("access-control-request-method", "POST")).await;
    assert_eq!(preflight.header("access-control-allow-origin"), "");
    fixture.stop().await;
}

#[tokio::test]
async fn allowing_any_origin_requires_a_password() {
    let http = HttpOptions { cors_origins: vec!["*".into()], ..HttpOptions::default() };
    let fixture = Fixture::start_with(None, http).await;
    let from_other_origin =
        || fixture.request(Method::POST, "/api/query").header("origin", "https://evil.example");
    let anonymous = send(from_other_origin().json(&json!({ "query": "r.expr(1)" }))).await;
    assert_eq!(anonymous.status, StatusCode::FORBIDDEN);
    let with_password = |password| {
        send(from_other_origin().basic_auth("admin", Some(password)).json(&json!({ "query": "r.expr(1)" })))
    };
    assert_eq!(with_password("").await.status, StatusCode::FORBIDDEN);
    fixture.result("r.db('rethinkdb').table('users').get('admin').update({password: 'secret'})").await;
    assert_eq!(with_password("secret").await.status, StatusCode::OK);
    fixture.stop().await;
}

#[tokio::test]
async fn the_empty_password_opens_no_foreign_host_name() {
    let fixture = Fixture::start().await;
    let request = |method, path| fixture.request(method, path).header("host", "evil.example");
    let basic = request(Method::GET, "/api/tables").basic_auth("admin", Some(""));
    let login = request(Method::POST, "/api/login").json(&json!({ "user": "admin" }));
    for request in [basic, login] {
        assert_eq!(send(request).await.status, StatusCode::FORBIDDEN);
    }
    fixture.stop().await;
}

#[tokio::test]
async fn clients_of_a_reverse_proxy_need_an_admin_with_a_password() {
    let trusted_proxies = vec!["127.0.0.1".parse().expect("a network")];
    let options = DatabaseOptions { trusted_proxies, ..DatabaseOptions::in_memory() };
    let fixture = Fixture::open(&options, HttpOptions::default()).await;
    let get = |path, (name, value): (&'static str, &'static str), password: &str| {
        send(fixture.request(Method::GET, path).header(name, value).basic_auth("admin", Some(password)))
    };
    let headers = [
        ("x-forwarded-for", "192.0.2.1"),
        ("x-forwarded-for", "127.0.0.1"),
        ("forwarded", "for=192.0.2.1"),
        ("x-real-ip", "192.0.2.1"),
    ];

    for header in headers {
        for path in ["/api/tables", "/api/auth/jwks", "/api/ws"] {
            let refused = get(path, header, "").await;
            assert!(
                refused.status == StatusCode::FORBIDDEN && refused.text.contains("user passwd"),
                "{refused:?}"
            );
        }
        assert_eq!(get("/health/ready", header, "").await.status, StatusCode::OK);
    }

    fixture.result("r.db('rethinkdb').table('users').get('admin').update({password: 'secret'})").await;
    for header in headers {
        assert_eq!(get("/api/tables", header, "secret").await.status, StatusCode::OK);
    }
    fixture.stop().await;
}

#[tokio::test]
async fn a_restricted_user_may_do_what_is_granted() {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('open').do(r.tableCreate('closed'))").await;
    fixture.result("r.db('rethinkdb').table('users').insert({id: 'eve', password: 'p'})").await;
    fixture.result("r.table('open').grant('eve', {read: true})").await;
    let read = ask_as(&fixture, "eve", "p", "r.table('open').count()").await;
    assert_eq!(read.json()["result"], json!(0));
    for query in ["r.table('closed').count()", "r.table('open').insert({})", "r.tableCreate('x')"] {
        let reply = ask_as(&fixture, "eve", "p", query).await;
        assert_eq!(reply.status, StatusCode::FORBIDDEN, "{query}: {reply:?}");
        assert_eq!(reply.error_kind(), "ReqlPermissionsError");
    }
    // A user who cannot read the table `permissions` still receives their own rows.
    let session =
        send(fixture.request(Method::GET, "/api/session").basic_auth("eve", Some("p"))).await.json();
    assert_eq!(session["permissions"].as_array().map(Vec::len), Some(1), "{session}");
    let own = &session["permissions"][0];
    assert_eq!((&own["table"], &own["permissions"]), (&json!("open"), &json!({ "read": true })));
    // Users cannot read each other's cursors.
    let first = fixture.post("/api/query", &json!({ "query": "r.range(9)", "batch_rows": 2 })).await.json();
    let path = format!("/api/cursors/{}", first["cursor"].as_str().expect("a cursor"));
    let stolen = send(fixture.request(Method::GET, &path).basic_auth("eve", Some("p"))).await;
    assert_eq!(stolen.status, StatusCode::NOT_FOUND);
    assert_eq!(fixture.get(&path).await.status, StatusCode::OK);
    fixture.stop().await;
}

#[tokio::test]
async fn failed_logins_are_limited() {
    let fixture = locked().await;
    let mut replies = Vec::new();
    for _ in 0..photondb_server::protocol::FAILURES_PER_USER_MAX + 1 {
        replies.push(fixture.post("/api/login", &json!({ "user": "admin", "password": "?" })).await);
    }
    let last = replies.pop().expect("the last one");
    assert!(replies.iter().all(|reply| reply.status == StatusCode::UNAUTHORIZED), "{replies:?}");
    assert_eq!((last.status, last.error_kind().as_str()), (StatusCode::TOO_MANY_REQUESTS, "TooManyLogins"));
    assert!(last.header("retry-after").parse::<u64>().is_ok_and(|seconds| seconds > 0), "{last:?}");
    let right = fixture.post("/api/login", &json!({ "user": "admin", "password": PASSWORD })).await;
    assert_eq!(right.status, StatusCode::TOO_MANY_REQUESTS, "the correct password is refused, too");
    fixture.stop().await;
}

#[tokio::test]
async fn cached_passwords_do_not_bypass_the_limit() {
    let fixture = locked().await;
    // The server remembers a correct password, so that programs can send it with each request.
    assert_eq!(ask_as(&fixture, "admin", PASSWORD, "r.expr(1)").await.status, StatusCode::OK);
    for _ in 0..photondb_server::protocol::FAILURES_PER_USER_MAX {
        assert_eq!(ask_as(&fixture, "admin", "?", "r.expr(1)").await.status, StatusCode::UNAUTHORIZED);
    }
    let right = ask_as(&fixture, "admin", PASSWORD, "r.expr(1)").await;
    assert_eq!(right.status, StatusCode::TOO_MANY_REQUESTS, "{right:?}");
    fixture.stop().await;
}

#[tokio::test]
async fn servers_on_one_host_have_separate_cookies() {
    let (first, second) = (locked().await, locked().await);
    // Browsers send the cookies of a host to all its ports.
    let mut jar = std::collections::BTreeMap::new();
    let mut tokens = Vec::new();
    for fixture in [&first, &second] {
        let reply = fixture.post("/api/login", &json!({ "user": "admin", "password": PASSWORD })).await;
        for cookie in reply.headers.get_all("set-cookie") {
            let pair = cookie.to_str().expect("text").split(';').next().expect("a pair");
            let (name, value) = pair.split_once('=').expect("a name and a value");
            jar.insert(name.to_owned(), value.to_owned());
        }
        tokens.push(reply.json()["csrf"].clone());
    }
    let cookies = jar.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("; ");
    for (fixture, token) in [&first, &second].into_iter().zip(&tokens) {
        let session =
            send(fixture.request(Method::GET, "/api/session").header("cookie", &cookies)).await.json();
        assert_eq!((&session["user"], &session["csrf"]), (&json!("admin"), token));
    }
    first.stop().await;
    second.stop().await;
}
