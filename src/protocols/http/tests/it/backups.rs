//! The server's own backups.

use std::path::Path;
use std::time::{Duration, Instant};

use crate::support::{BACKUP_TIMEOUT, BACKUPS, Fixture, Reply, send};
use photondb::{Database, DatabaseOptions};
use photondb_backup::{BackupSet, Moment, restore_directory};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

const ISSUES: &str = "r.db('rethinkdb').table('current_issues')('type').coerceTo('array')";

async fn ask(fixture: &Fixture, method: Method, path: &str) -> Reply {
    send(fixture.request(method, &format!("{BACKUPS}{path}"))).await
}

/// Returns the number of documents in the table `t` of a directory.
fn documents(directory: &Path) -> usize {
    let database = Database::open(&DatabaseOptions::directory(directory)).expect("opens");
    let rows = database.run("r.table('t')").expect("the table is there");
    database.close().expect("closes");
    rows.len()
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_sets_are_extended_downloaded_and_restored() {
    let place = tempfile::tempdir().expect("a place");
    let fixture = Fixture::start_in(&place.path().join("data")).await;
    assert_eq!(
        fixture.begin_backup("incremental").await.status,
        StatusCode::CONFLICT,
        "there is nothing yet"
    );
    fixture.result("r.tableCreate('t')").await;
    fixture.result("r.table('t').insert(r.range(100).map(n => ({id: n})).coerceTo('array'))").await;
    fixture.back_up("automatic").await;
    fixture.result("r.table('t').insert(r.range(100, 130).map(n => ({id: n})).coerceTo('array'))").await;
    let found = fixture.back_up("automatic").await;
    let set = &found["sets"][0];
    assert_eq!(
        (set["files"].as_array().map(Vec::len), set["problems"].as_array().map(Vec::len)),
        (Some(2), Some(0))
    );
    assert!(set["first_position"].as_u64() < set["last_position"].as_u64(), "{set}");
    let found = fixture.back_up("automatic").await;
    assert_eq!(
        (&found["last"]["bytes"], found["sets"][0]["files"].as_array().map(Vec::len)),
        (&json!(0), Some(2))
    );
    let found = fixture.back_up("full").await;
    assert_eq!(found["sets"].as_array().map(Vec::len), Some(2), "a set of its own: {found}");

    // The download is a tar file of the announced length.
    let name = found["sets"][1]["name"].as_str().expect("a name").to_owned();
    assert_eq!(ask(&fixture, Method::GET, &format!("/sets/{name}")).await.json()["name"], name.as_str());
    let request = fixture.request(Method::GET, &format!("{BACKUPS}/sets/{name}/download"));
    let response = request.send().await.expect("answers");
    assert_eq!(response.headers()["content-type"], "application/x-tar");
    let length = response.content_length();
    let bytes = response.bytes().await.expect("the whole body");
    assert_eq!(length, Some(bytes.len() as u64));
    tar::Archive::new(&bytes[..]).unpack(place.path()).expect("unpacks");
    fixture.stop_all().await;

    let set = BackupSet::open(place.path().join(&name)).expect("opens");
    let plan = set.plan(Moment::Latest).expect("it is whole");
    let restored = place.path().join("restored");
    restore_directory(&plan, &restored, &mut |_| true).expect("restores");
    assert_eq!(documents(&restored), 130);
}

#[tokio::test(flavor = "multi_thread")]
async fn tasks_are_exclusive_and_can_be_cancelled() {
    let place = tempfile::tempdir().expect("a place");
    let fixture = Fixture::start_in(&place.path().join("data")).await;
    fixture.result("r.tableCreate('t', {durability: 'soft'})").await;
    let long = "x".repeat(2000);
    for start in (0..20_000).step_by(5000) {
        let rows = format!(
            "r.range({start}, {}).map(n => ({{id: n, s: '{long}'}})).coerceTo('array')",
            start + 5000
        );
        fixture.result(&format!("r.table('t').insert({rows})")).await;
    }
    let end = Instant::now() + BACKUP_TIMEOUT;
    let (mut was_busy, mut was_cancelled) = (false, false);
    // A task may end before the other request arrives.
    while !(was_busy && was_cancelled) {
        assert!(Instant::now() < end, "busy: {was_busy}, cancelled: {was_cancelled}");
        assert_eq!(fixture.begin_backup("full").await.status, StatusCode::ACCEPTED);
        let second = fixture.begin_backup("full").await;
        was_busy |= second.status == StatusCode::CONFLICT;
        if second.status == StatusCode::ACCEPTED {
            fixture.settled_backups().await;
            continue;
        }
        let cancelled = ask(&fixture, Method::DELETE, "/running").await;
        assert!([StatusCode::NO_CONTENT, StatusCode::NOT_FOUND].contains(&cancelled.status), "{cancelled:?}");
        let before = fixture.settled_backups().await;
        was_cancelled |= before["last"]["outcome"] == "cancelled";
    }
    assert_eq!(ask(&fixture, Method::GET, "/running").await.status, StatusCode::NOT_FOUND);
    // Cancelled backups leave no files.
    let folders = std::fs::read_dir(place.path().join("data/backups")).expect("it is there").count();
    let found = fixture.settled_backups().await;
    assert_eq!(found["sets"].as_array().map(Vec::len), Some(folders), "{found}");
    fixture.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn final_response_contains_the_result_of_the_task() {
    let place = tempfile::tempdir().expect("a place");
    let fixture = Fixture::start_in(&place.path().join("data")).await;
    fixture.result("r.tableCreate('t')").await;
    let found = fixture.back_up("full").await;
    let name = found["sets"][0]["name"].as_str().expect("a name").to_owned();
    for round in 0..100 {
        let reply = ask(&fixture, Method::POST, &format!("/sets/{name}/verify")).await;
        assert_eq!(reply.status, StatusCode::ACCEPTED, "{reply:?}");
        let found = loop {
            let found = fixture.get(BACKUPS).await.json();
            if found["running"].is_null() {
                break found;
            }
        };
        assert_eq!(
            found["last"]["ended_ms"], found["sets"][0]["verification"]["at_ms"],
            "round {round}: {found}"
        );
    }
    fixture.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_is_reported_and_sets_are_deleted() {
    let place = tempfile::tempdir().expect("a place");
    let data = place.path().join("data");
    let fixture = Fixture::start_in(&data).await;
    fixture.result("r.tableCreate('t')").await;
    fixture
        .result("r.table('t').insert(r.range(2000).map(n => ({id: n, s: r.uuid()})).coerceTo('array'))")
        .await;
    let found = fixture.back_up("full").await;
    let name = found["sets"][0]["name"].as_str().expect("a name").to_owned();
    let verify = || async {
        let reply = ask(&fixture, Method::POST, &format!("/sets/{name}/verify")).await;
        assert_eq!(reply.status, StatusCode::ACCEPTED, "{reply:?}");
        fixture.settled_backups().await
    };
    assert_eq!(verify().await["sets"][0]["verification"]["problems"], json!([]));
    let file = found["sets"][0]["files"][0]["name"].as_str().expect("a name");
    let path = data.join("backups").join(&name).join(file);
    let mut bytes = std::fs::read(&path).expect("reads");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&path, bytes).expect("writes");
    let found = verify().await;
    assert_eq!(found["last"]["outcome"], "damaged", "{found}");
    assert_ne!(found["sets"][0]["verification"]["problems"], json!([]));
    assert_eq!(fixture.result(ISSUES).await, json!(["damaged_backup"]));

    // The damage is known after a restart, and until a full backup takes its place.
    fixture.stop_all().await;
    let fixture = Fixture::start_in(&data).await;
    assert_eq!(fixture.settled_backups().await["sets"], found["sets"]);
    assert_eq!(fixture.result(ISSUES).await, json!(["damaged_backup"]));
    let replaced = fixture.back_up("automatic").await;
    assert_eq!(replaced["sets"][1]["name"], name.as_str(), "{replaced}");
    assert_eq!(fixture.result(ISSUES).await, json!([]));
    let newest = format!("/sets/{}", replaced["sets"][0]["name"].as_str().expect("a name"));
    assert_eq!(ask(&fixture, Method::DELETE, &newest).await.status, StatusCode::NO_CONTENT);

    // No name leads out of the folder.
    std::fs::create_dir(data.join("backups/not a set")).expect("made");
    for name in ["..", "%2e%2e", "..%2f..%2fdata", "not%20a%20set", "nowhere", "a/b"] {
        for (method, path) in [
            (Method::GET, format!("/sets/{name}")),
            (Method::DELETE, format!("/sets/{name}")),
            (Method::GET, format!("/sets/{name}/download")),
            (Method::POST, format!("/sets/{name}/verify")),
        ] {
            let reply = ask(&fixture, method.clone(), &path).await;
            let is_refused = [StatusCode::NOT_FOUND, StatusCode::METHOD_NOT_ALLOWED].contains(&reply.status);
            assert!(is_refused, "{method} {path}: {reply:?}");
        }
    }
    assert_eq!(ask(&fixture, Method::DELETE, &format!("/sets/{name}")).await.status, StatusCode::NO_CONTENT);
    assert!(data.join("backups/not a set").exists() && !path.exists());
    assert_eq!(fixture.settled_backups().await["sets"], json!([]));
    assert_eq!(fixture.begin_backup("sometimes").await.status, StatusCode::BAD_REQUEST);
    fixture.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn single_tables_are_restored() {
    let place = tempfile::tempdir().expect("a place");
    let data = place.path().join("data");
    let fixture = Fixture::start_in(&data).await;
    fixture.result("r.tableCreate('films', {primaryKey: 'title'})").await;
    fixture.result("r.table('films').insert(r.range(2500).map(n => ({title: n, year: n.mod(100)})))").await;
    fixture.result("r.table('films').indexCreate('year')").await;
    fixture.result("r.table('films').indexWait()").await;
    fixture.result("r.table('films').config().update({rules: {owner: 'director'}})").await;
    fixture
        .result("r.table('films').setWriteHook((context, before, after) => r.branch(after.eq(null), null, after.merge({edited: true})))")
        .await;
    let found = fixture.back_up("full").await;
    let name = found["sets"][0]["name"].as_str().expect("a name").to_owned();
    let before_ms = found["sets"][0]["last_ms"].as_u64().expect("a time");
    // The deletion must have a later time than the backup.
    tokio::time::sleep(Duration::from_millis(2)).await;
    fixture.result("r.table('films').delete()").await;
    fixture.back_up("incremental").await;

    let restore = async |body: Value| {
        let reply = fixture.post(&format!("{BACKUPS}/sets/{name}/restore"), &body).await;
        match reply.status {
            StatusCode::ACCEPTED => fixture.settled_backups().await["last"].clone(),
            _ => reply.json()["error"].clone(),
        }
    };
    let message = |reply: &Value| reply["message"].as_str().expect("a message").to_owned();
    let refused = restore(json!({ "table": "test.films" })).await;
    assert!(message(&refused).contains("`test.films` exists already"), "{refused}");
    let done = restore(json!({ "table": "test.films", "into": "test.old", "time_ms": before_ms })).await;
    assert_eq!((&done["outcome"], &done["kind"]), (&json!("done"), &json!("restore")), "{done}");
    assert_eq!(message(&done), "2500 documents are in test.old now.");
    let query = "r.table('old').getAll(7, {index: 'year'}).count()";
    assert_eq!(fixture.result(query).await, 25);
    assert_eq!(fixture.result("r.table('old').hasFields('edited').count()").await, 0);
    assert_eq!(fixture.result("r.table('old').getWriteHook().typeOf()").await, "OBJECT");
    assert_eq!(fixture.result("r.table('old').info()('primary_key')").await, "title");
    assert_eq!(fixture.result("r.table('old').config()('rules')").await, json!({ "owner": "director" }));

    // The newest state of the backup has no documents any more.
    fixture.result("r.tableDrop('films')").await;
    let done = restore(json!({ "table": "test.films" })).await;
    assert_eq!(message(&done), "0 documents are in test.films now.", "{done}");
    let failed = restore(json!({ "table": "test.flims" })).await;
    assert_eq!(failed["outcome"], "failed");
    assert!(message(&failed).contains("It contains: test.films."), "{failed}");
    assert!(!fixture.result(ISSUES).await.to_string().contains("backup"), "the backup itself is sound");
    assert_eq!(fixture.result("r.tableList()").await, json!(["films", "old"]));
    for (body, part) in [
        (json!({ "table": "films" }), "`films` is not DATABASE.TABLE"),
        (json!({ "table": "test.films", "into": "shop.films" }), "Database `shop` does not exist"),
    ] {
        let refused = restore(body).await;
        assert!(message(&refused).contains(part), "{refused}");
    }
    assert!(!data.join("backups/.restored").exists());
    fixture.stop_all().await;
}

#[tokio::test]
async fn servers_in_memory_have_no_backups() {
    let fixture = Fixture::start().await;
    let reply = ask(&fixture, Method::GET, "").await;
    assert_eq!((reply.status, reply.error_kind().as_str()), (StatusCode::NOT_FOUND, "NotFound"));
    assert_eq!(fixture.begin_backup("full").await.status, StatusCode::NOT_FOUND);
    fixture.stop().await;
}
