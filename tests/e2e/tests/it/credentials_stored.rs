//! Credentials in dumps and backups, and the erasure of deleted users and accounts.

use std::path::Path;
use std::process::{Command, Output};
use std::thread::sleep;
use std::time::{Duration, Instant};

use photondb_test_support::{Server, server_binary};
use serde_json::json;

use crate::credentials::{Key, USERS, prepare, request, run, with_http};

fn tool(folder: &Path, server: &Server, arguments: &[&str]) -> Output {
    let mut command = Command::new(server_binary());
    command
        .current_dir(folder)
        .args(arguments)
        .env("PHOTONDB_CONNECT", format!("127.0.0.1:{}", server.port()));
    command.output().expect("it runs")
}

fn status(server: &Server, key: &Key) -> u16 {
    request(server, "POST /api/query", Some(&key.text), &json!({ "query": "r.expr(1)" })).0
}

#[test]
fn keys_work_after_a_dump_or_backup_is_restored() {
    let folder = tempfile::tempdir().expect("a folder");
    let start = |name: &str| Server::start_with(&folder.path().join(name), &with_http()).expect("it starts");
    let succeed = |server: &Server, arguments: &[&str]| {
        let output = tool(folder.path(), server, arguments);
        assert!(output.status.success(), "{arguments:?}: {output:?}");
    };
    let first = start("first");
    prepare(&first);
    let [visitor, worker] = ["app", "worker"].map(|user| Key::create(&first, user, "readonly"));
    succeed(&first, &["dump", "-f", "all.tar.gz"]);
    succeed(&first, &["backup", "--into", "backups"]);

    run(
        &first,
        &format!("[{USERS}.insert({{id: 'reader', password: false}}), r.grant('reader', {{read: true}})]"),
    );
    let partial = tool(folder.path(), &first, &["dump", "--user", "reader", "-f", "partial.tar.gz"]);
    assert!(
        !partial.status.success() && String::from_utf8_lossy(&partial.stderr).contains("has credentials"),
        "{partial:?}"
    );
    succeed(
        &first,
        &["dump", "--user", "reader", "-e", "test", "-f", "partial.tar.gz", "--allow-incomplete"],
    );

    let second = start("second");
    succeed(&second, &["restore", "all.tar.gz"]);
    assert_eq!([status(&second, &visitor), status(&second, &worker)], [200, 200]);

    let without = start("without");
    succeed(&without, &["restore", "all.tar.gz", "--without-users"]);
    run(&without, &format!("{USERS}.insert({{id: 'worker', password: 'new'}})('errors')"));
    assert_eq!([status(&without, &visitor), status(&without, &worker)], [200, 401]);

    run(&second, &worker.deletion());
    let revival = tool(folder.path(), &second, &["restore", "all.tar.gz", "--force"]);
    assert!(
        String::from_utf8_lossy(&revival.stderr).contains("would bring back revoked keys"),
        "{revival:?}"
    );
    succeed(&second, &["restore", "all.tar.gz", "--force", "-i", "test"]);
    assert_eq!(status(&second, &worker), 401);

    let mut restore = Command::new(server_binary());
    let restored =
        restore.current_dir(folder.path()).args(["restore", "backups", "--data-dir", "third"]).output();
    assert!(restored.as_ref().is_ok_and(|output| output.status.success()), "{restored:?}");
    let third = start("third");
    assert_eq!([status(&third, &visitor), status(&third, &worker)], [200, 200]);
}

#[test]
fn deleted_users_and_accounts_are_erased_with_their_rows_after_30_days() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start_with(folder.path(), &with_http()).expect("it starts");
    let auth = "r.db('photondb_auth')";
    run(
        &server,
        &format!(
            "{USERS}.insert(r.expr(['old', 'new']).map(id => ({{id: id, password: 'p', role: 'user'}})))"
        ),
    );
    for (user, uid) in [("old", "kept"), ("app", "old_account"), ("app", "new_account")] {
        let settings = json!({ "user": user, "scope": "readonly", "auth": { "uid": uid } });
        assert_eq!(request(&server, "POST /api/auth/keys", None, &settings).0, 201);
    }
    let uids = "r.expr(['old', 'new', 'old_account', 'new_account'])";
    for (table, owner, row) in [
        ("nested", "by.uid", "{by: {uid: uid}}"),
        ("lists", "owners", "{owners: [uid]}"),
        ("shared", "owners", "{owners: [uid, 'ann']}"),
        ("keyed", "id", "{id: uid}"),
        ("prefixed", "id[0]", "{id: [uid, 1]}"),
    ] {
        run(&server, &format!("r.tableCreate('{table}')"));
        run(&server, &format!("r.table('{table}').config().update({{rules: {{owner: '{owner}'}}}})"));
        run(
            &server,
            &format!("r.table('{table}').insert({uids}.map(uid => r.expr({row}).merge({{name: uid}})))"),
        );
    }
    for (name, days) in [("old", 31), ("new", 29)] {
        let deleted_at = format!("r.now().sub({})", days * 86400);
        run(&server, &format!("{USERS}.get('{name}').update({{deleted_at: {deleted_at}}})"));
        run(
            &server,
            &format!("{auth}.table('accounts').insert({{id: '{name}_account', deleted_at: {deleted_at}}})"),
        );
    }
    // The first round begins at the start.
    assert!(server.stop("TERM").expect("it stops").success());
    let server = Server::start(folder.path()).expect("it starts again");
    let end = Instant::now() + Duration::from_secs(300);
    while run(&server, &format!("{auth}.table('accounts')('id')")) != json!(["new_account"]) {
        assert!(Instant::now() < end, "{}", server.output());
        sleep(Duration::from_millis(50));
    }
    assert_eq!(run(&server, &format!("{USERS}('id').distinct()")), json!(["admin", "app", "new"]));
    assert_eq!(run(&server, &format!("{auth}.table('keys')('auth')('uid')")), json!(["new_account"]));
    for table in ["nested", "lists", "keyed", "prefixed"] {
        assert_eq!(
            run(&server, &format!("r.table('{table}')('name').distinct()")),
            json!(["new", "new_account"]),
            "{table}"
        );
    }
    assert_eq!(run(&server, "r.table('shared').count()"), json!(4));
}

#[test]
fn a_foreign_key_only_keeps_the_account_whose_rows_others_refer_to() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start_with(folder.path(), &with_http()).expect("it starts");
    let settings = json!({ "user": "app", "scope": "readonly" });
    assert_eq!(request(&server, "POST /api/auth/keys", None, &settings).0, 201);
    let accounts = "r.db('photondb_auth').table('accounts')";
    for (table, keys) in
        [("a", "[]"), ("b", "[{columns: ['id'], table: 'a'}]"), ("c", "[{columns: ['id'], table: 'b'}]")]
    {
        run(&server, &format!("r.tableCreate('{table}', {{foreignKeys: {keys}}})"));
        run(&server, &format!("r.table('{table}').config().update({{rules: {{owner: 'id'}}}})"));
        run(&server, &format!("r.table('{table}').insert([{{id: 'held'}}, {{id: 'free'}}])"));
    }
    run(&server, "r.tableCreate('invoices', {foreignKeys: [{columns: ['of'], table: 'a'}]})");
    run(&server, "r.table('invoices').insert({of: 'held'})");
    for (id, days) in [("held", 32), ("free", 31)] {
        run(
            &server,
            &format!("{accounts}.insert({{id: '{id}', deleted_at: r.now().sub({})}})", days * 86400),
        );
    }
    assert!(server.stop("TERM").expect("it stops").success());
    let server = Server::start(folder.path()).expect("it starts again");
    let end = Instant::now() + Duration::from_secs(300);
    let issues = "r.db('rethinkdb').table('current_issues').filter({type: 'blocked_erasure'}).count()";
    while run(&server, &format!("[{accounts}('id').coerceTo('array'), {issues}]")) != json!([["held"], 1]) {
        assert!(Instant::now() < end, "{}", server.output());
        sleep(Duration::from_millis(50));
    }
    assert_eq!(run(&server, "r.union(r.table('a'), r.table('b'), r.table('c'))"), json!([{"id": "held"}]));
}
