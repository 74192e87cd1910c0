//! Roles, deleted users, and the routes of restricted users.

use reqwest::{Method, StatusCode};
use serde_json::json;

use crate::support::{Fixture, KEYS, Reply, USERS, send};

const CREDENTIALS: &str = "r.db('photondb_auth')";

/// Starts a server with a table, and a user of each role who is named after it. `global` has all global grants.
async fn start() -> Fixture {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    let roles = "r.expr(['user', 'service', 'dba', 'system'])";
    fixture
        .result(&format!("{USERS}.insert({roles}.map(role => ({{id: role, password: 'p', role: role}})))"))
        .await;
    fixture.result(&format!("{USERS}.insert({{id: 'global', password: 'p'}})")).await;
    fixture.result("r.grant('global', {read: true, write: true, config: true})").await;
    fixture
}

async fn ask(fixture: &Fixture, user: &str, query: &str) -> Reply {
    let request = fixture.request(Method::POST, "/api/query").basic_auth(user, Some("p"));
    send(request.json(&json!({ "query": query }))).await
}

/// Whether a query succeeds. Otherwise, it must lack a permission.
async fn may(fixture: &Fixture, user: &str, query: &str) -> bool {
    let reply = ask(fixture, user, query).await;
    let succeeds = reply.status == StatusCode::OK && !reply.text.contains("first_error");
    let is_denied = reply.status == StatusCode::FORBIDDEN
        || reply.text.contains("permission")
        || reply.text.contains("`admin` and the role `system`");
    assert!(succeeds || is_denied || user == "user", "{user}: {query}: {reply:?}");
    succeeds
}

async fn create_key(fixture: &Fixture, author: &str, user: &str) -> StatusCode {
    let request = fixture.request(Method::POST, KEYS).basic_auth(author, Some("p"));
    send(request.json(&json!({ "user": user, "scope": "readonly" }))).await.status
}

#[tokio::test]
async fn each_role_has_its_permissions() {
    let fixture = start().await;
    assert_eq!(create_key(&fixture, "dba", "service").await, StatusCode::CREATED);
    for (query, allowed) in [
        ("[r.table('t').insert({}), r.table('t').delete()]", &["service", "global", "dba", "system"][..]),
        ("[r.tableCreate('new'), r.tableDrop('new')]", &["global", "dba", "system"]),
        (
            &format!(
                "[{USERS}.insert({{id: 'new', password: 'p'}}), r.grant('new', {{read: true}}), {USERS}.get('new').delete()]"
            ),
            &["dba", "system"],
        ),
        (&format!("{CREDENTIALS}.table('keys').count()"), &["system"]),
        (&format!("{CREDENTIALS}.table('settings').insert({{}})"), &["system"]),
        (&format!("{CREDENTIALS}.tableCreate('new')"), &["system"]),
    ] {
        for user in ["user", "service", "global", "dba", "system"] {
            assert_eq!(may(&fixture, user, query).await, allowed.contains(&user), "{user}: {query}");
        }
    }
    for user in ["user", "service", "global"] {
        assert_eq!(create_key(&fixture, user, user).await, StatusCode::FORBIDDEN, "{user}");
    }
    // A server in memory has no backups.
    for (user, status) in [("dba", StatusCode::FORBIDDEN), ("system", StatusCode::NOT_FOUND)] {
        assert_eq!(
            send(fixture.request(Method::GET, "/api/backups").basic_auth(user, Some("p"))).await.status,
            status
        );
    }
    fixture.result(&format!("{CREDENTIALS}.grant('global', {{read: true}})")).await;
    assert!(may(&fixture, "global", &format!("{CREDENTIALS}.table('keys').count()")).await);
    fixture.stop().await;
}

#[tokio::test]
async fn a_dba_has_no_way_to_all_permissions() {
    let fixture = start().await;
    // It must not prepare the database of credentials before the server creates it.
    for query in ["r.dbCreate('photondb_auth')", "r.db('test').config().update({name: 'photondb_auth'})"] {
        assert!(!may(&fixture, "dba", query).await && !may(&fixture, "global", query).await, "{query}");
    }
    fixture.create_key(&json!({ "user": "app", "scope": "readonly" })).await;
    fixture.result(&format!("{USERS}.insert({{id: 'manager', password: 'p'}})")).await;
    fixture.result(&format!("{USERS}.grant('manager', {{read: true, write: true}})")).await;
    let tables = "r.db('rethinkdb').table('table_config')";
    let everything = format!(
        "[{USERS}.coerceTo('array'), r.db('rethinkdb').table('permissions').coerceTo('array'), {tables}.orderBy('id').coerceTo('array')]"
    );
    let before = fixture.result(&everything).await;
    let databases = "r.db('rethinkdb').table('db_config').filter({name: 'photondb_auth'})";
    for query in [
        format!("{USERS}.get('dba').update({{role: 'system'}})"),
        format!("{USERS}.insert({{id: 'new', password: 'p', role: 'system'}})"),
        format!("{USERS}.get('admin').update({{password: 'mine'}})"),
        format!("{USERS}.get('system').update({{password: 'mine'}})"),
        format!("{USERS}.get('system').update({{role: null}})"),
        format!("{USERS}.get('system').update({{deleted_at: r.now()}})"),
        format!("{USERS}.get('system').delete()"),
        format!("{USERS}.get('manager').update({{password: 'mine'}})"),
        format!("{USERS}.grant('global', {{read: true, write: true}})"),
        "r.db('rethinkdb').grant('dba', {write: true})".to_owned(),
        format!("{CREDENTIALS}.grant('dba', {{read: true}})"),
        format!("{CREDENTIALS}.table('keys').grant('global', {{config: true}})"),
        format!(
            "r.db('rethinkdb').table('permissions').insert({{id: ['dba', {databases}.nth(0)('id')], permissions: {{read: true}}}})"
        ),
        format!("{tables}.filter({{name: 'keys'}}).update({{db: 'test'}})"),
        format!("{tables}.filter({{name: 'keys'}}).delete()"),
        format!("{tables}.filter({{name: 't'}}).update({{db: 'photondb_auth'}})"),
        format!("{databases}.update({{name: 'open'}})"),
        format!("{databases}.delete()"),
        "r.dbDrop('photondb_auth')".to_owned(),
        format!("{CREDENTIALS}.table('keys').setWriteHook((context, old, row) => row)"),
    ] {
        assert!(!may(&fixture, "dba", &query).await, "{query}");
    }
    assert_eq!(fixture.result(&everything).await, before);
    for user in ["admin", "system", "manager"] {
        assert_eq!(create_key(&fixture, "dba", user).await, StatusCode::FORBIDDEN, "{user}");
    }
    fixture.stop().await;
}

#[tokio::test]
async fn a_deleted_user_keeps_its_name_and_can_be_restored() {
    let fixture = start().await;
    let user = format!("{USERS}.get('service')");
    assert!(may(&fixture, "service", "r.table('t').count()").await);
    fixture.result(&format!("{user}.update({{deleted_at: r.now()}})")).await;
    assert_eq!(ask(&fixture, "service", "r.expr(1)").await.status, StatusCode::UNAUTHORIZED);
    assert_eq!(fixture.result(&format!("{user}('deleted_at').le(r.now())")).await, json!(true));
    for refused in [
        format!("{USERS}.insert({{id: 'service', password: 'other'}})"),
        format!("{user}.update({{deleted_at: 'today'}})"),
        format!("{USERS}.get('admin').update({{deleted_at: r.now()}})"),
    ] {
        assert_eq!(fixture.result(&refused).await["errors"], json!(1), "{refused}");
    }
    fixture.result(&format!("{user}.update({{deleted_at: null}})")).await;
    assert_eq!(fixture.result(&user).await, json!({ "id": "service", "password": true, "role": "service" }));
    assert!(may(&fixture, "service", "r.table('t').count()").await);
    fixture.stop().await;
}

#[tokio::test]
async fn the_permission_to_delete_is_shown_only_if_it_is_set() {
    let fixture = start().await;
    let grant = async |value| {
        let query = format!(
            "r.table('t').grant('global', {{write: true, delete: {value}}})('permissions_changes')(0)('new_val')"
        );
        fixture.result(&query).await
    };
    assert_eq!(grant("false").await, json!({ "write": true, "delete": false }));
    assert!(!may(&fixture, "global", "r.table('t').config().update({ttl: {field: 'at'}})").await);
    assert_eq!(grant("null").await, json!({ "write": true }));
    fixture.stop().await;
}

#[tokio::test]
async fn keys_and_rules_without_a_password_of_admin_are_an_issue() {
    let fixture = start().await;
    let issues =
        "r.db('rethinkdb').table('current_issues').filter({type: 'access_control_without_password'})('info')";
    assert_eq!(fixture.result(issues).await, json!([]));
    fixture.result("r.table('t').config().update({rules: {owner: 'author'}})").await;
    assert_eq!(fixture.result(issues).await, json!([{ "credentials": false, "rules": true }]));
    fixture.create_key(&json!({ "user": "app", "scope": "readonly" })).await;
    assert_eq!(fixture.result(issues).await, json!([{ "credentials": true, "rules": true }]));
    fixture.result(&format!("{USERS}.get('admin').update({{password: 'p'}})")).await;
    assert_eq!(ask(&fixture, "admin", issues).await.json()["result"], json!([]));
    fixture.stop().await;
}

#[tokio::test]
async fn restricted_users_reach_documents_under_rules_and_learn_nothing_of_closed_tables() {
    let fixture = start().await;
    fixture.result("r.table('t').config().update({rules: {owner: 'author'}})").await;
    fixture.result("r.table('t').insert([{id: 'own', author: 'user'}, {id: 'other', author: 'ann'}])").await;
    fixture.result("r.tableCreate('closed', {primaryKey: 'email'})").await;
    let request = |method, path: &str| {
        fixture.request(method, &format!("/api/tables/{path}")).basic_auth("user", Some("p"))
    };
    let page = send(request(Method::GET, "t/documents")).await;
    assert!(page.text.contains("own") && !page.text.contains("other"), "{page:?}");
    assert_eq!(send(request(Method::GET, "t/documents/other")).await.status, StatusCode::NOT_FOUND);
    let file =
        send(request(Method::POST, "t/documents").header("content-type", "text/csv").body("a\n1\n")).await;
    assert!(file.text.contains("Files are closed"), "{file:?}");
    for (method, path) in [
        (Method::GET, ""),
        (Method::POST, ""),
        (Method::GET, "/1"),
        (Method::PUT, "/1"),
        (Method::DELETE, "/1"),
    ] {
        let answer = async |table: &str| {
            let reply = send(
                request(method.clone(), &format!("{table}/documents{path}")).json(&json!({ "email": "a" })),
            )
            .await;
            (reply.status, reply.text.replace(table, ""))
        };
        let closed = answer("closed").await;
        assert_eq!((closed.0, &closed), (StatusCode::FORBIDDEN, &answer("absent").await), "{method} {path}");
    }
    fixture.stop().await;
}

/// The operations that restricted users reach. Those of `/health` and `/api/terms` need no login.
const OPEN: &[&str] = &[
    "post /api/query",
    "post /v1/api/sql",
    "post /api/sql",
    "post /v1/api/auth/login",
    "post /v1/api/auth/refresh",
    "post /v1/api/auth/logout",
    "get /v1/api/auth/me",
    "get /v1/api/healthcheck",
    "get /api/cursors/{id}",
    "delete /api/cursors/{id}",
    "get /api/changes",
    "get /api/tables/{table}/documents",
    "post /api/tables/{table}/documents",
    "get /api/tables/{table}/documents/{id}",
    "put /api/tables/{table}/documents/{id}",
    "patch /api/tables/{table}/documents/{id}",
    "delete /api/tables/{table}/documents/{id}",
    "get /api/databases/{db}/tables/{table}/documents",
    "post /api/databases/{db}/tables/{table}/documents",
    "get /api/databases/{db}/tables/{table}/documents/{id}",
    "put /api/databases/{db}/tables/{table}/documents/{id}",
    "patch /api/databases/{db}/tables/{table}/documents/{id}",
    "delete /api/databases/{db}/tables/{table}/documents/{id}",
    "post /api/databases/{db}/hooks/{function}",
    "post /api/files",
    "delete /api/files/uploads/{id}",
    "get /api/files/uploads/{id}",
    "post /api/files/urls",
    "get /api/files/{id}",
    "get /api/terms",
    "get /api/session",
    "post /api/login",
    "post /api/logout",
    "get /health/live",
    "get /health/ready",
    "get /health/startup",
    "post /api/auth/signup",
    "post /api/auth/token",
    "post /api/auth/logout",
    "get /api/auth/me",
    "post /api/auth/verify",
    "post /api/auth/password-reset",
    "post /api/auth/me/password",
    "post /api/auth/me/email",
    "post /api/auth/me/verification",
    "post /api/auth/me/signup",
    "get /api/auth/me/sessions",
    "delete /api/auth/me/sessions",
    "delete /api/auth/me/sessions/{id}",
    "post /api/auth/me/delete",
    "post /api/auth/me/language",
    "post /api/auth/me/invitations",
    "get /api/auth/me/second-factor",
    "post /api/auth/me/second-factor",
    "post /api/auth/me/second-factor/verify",
    "post /api/auth/me/second-factor/recovery-codes",
    "post /api/auth/me/second-factor/remove",
    "post /api/auth/login-link",
    "get /api/auth/jwks",
    "get /api/auth/authorize",
    "get /api/auth/callback",
    "post /api/auth/callback",
];

#[tokio::test]
async fn all_other_routes_are_closed_to_restricted_users() {
    let fixture = start().await;
    let description = fixture.get("/api/openapi.json").await.json();
    let mut closed = 0;
    for (pattern, operations) in description["paths"].as_object().expect("paths") {
        let path = pattern.replace("{db}", "test").replace("{table}", "t").replace(['{', '}'], "");
        for method in operations.as_object().expect("operations").keys() {
            let request = fixture.request(method.to_uppercase().parse().expect("a method"), &path);
            let reply = send(request.basic_auth("user", Some("p"))).await;
            let is_closed =
                reply.status == StatusCode::FORBIDDEN && reply.text.contains(&format!("{path} is closed"));
            assert_eq!(
                is_closed,
                !OPEN.contains(&format!("{method} {pattern}").as_str()),
                "{method} {pattern}: {reply:?}"
            );
            closed += usize::from(is_closed);
        }
    }
    assert!(closed >= 25, "{closed}");
    let session =
        send(fixture.request(Method::GET, "/api/session").basic_auth("user", Some("p"))).await.json();
    assert_eq!((&session["role"], &session["permissions"]), (&json!("user"), &json!([])));
    fixture.stop().await;
}

#[tokio::test]
async fn the_routes_of_trees_run_as_the_user_who_has_logged_in() {
    let fixture = start().await;
    for (user, status) in [("system", 200), ("user", 403), ("unknown", 401)] {
        let request = fixture.request(Method::PUT, "/api/trees/chat/rules").basic_auth(user, Some("p"));
        let reply = send(request.json(&json!({"text": r#"{"rules": {".read": true}}"#}))).await;
        assert_eq!(reply.status.as_u16(), status, "{user}: {reply:?}");
    }
    let list = || fixture.request(Method::GET, "/api/trees");
    assert_eq!(send(list()).await.json(), json!({"namespaces": ["chat"], "port": null, "emulator": false}));
    assert_eq!(send(list().header("origin", "https://other.example")).await.status, StatusCode::FORBIDDEN);
    fixture.stop().await;
}
