//! Backups of running servers, and servers that are restored from them.

use std::path::Path;
use std::process::{Command, Output};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use photondb_storage::{Batch, Direction, DiskEngine, Engine, KeyRange, OpenOptions, RealDisk};
use photondb_test_support::{Connection, Server, ServerOptions, kind, server_binary};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(60);
const TABLE: &str = r#"[15,[[14,["test"]],"people"]]"#;

/// Runs the binary with a server.
fn photondb(server: &Server, arguments: &[&str]) -> Output {
    let mut command = Command::new(server_binary());
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("PHOTONDB_")) {
        command.env_remove(name);
    }
    command.env("PHOTONDB_CONNECT", format!("127.0.0.1:{}", server.port()));
    command.args(arguments).output().expect("the binary runs")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Runs the binary with a server and returns its output. The command must succeed.
fn did(server: &Server, arguments: &[&str]) -> String {
    let output = photondb(server, arguments);
    assert!(output.status.success(), "{arguments:?}: {}", text(&output.stderr));
    text(&output.stdout)
}

fn asked(server: &Server, query: &str) -> Value {
    serde_json::from_str(&did(server, &["query", "-o", "json", query])).expect("JSON")
}

fn backed_up(server: &Server, into: &Path, more: &[&str]) -> Value {
    let into = into.display().to_string();
    let arguments = [&["backup", "--into", into.as_str(), "-o", "json"], more].concat();
    serde_json::from_str(&did(server, &arguments)).expect("JSON")
}

fn restored(server: &Server, from: &Path, data: &Path, more: &[&str]) -> Value {
    let (from, data) = (from.display().to_string(), data.display().to_string());
    let arguments = [&["restore", from.as_str(), "--data-dir", data.as_str(), "-o", "json"], more].concat();
    serde_json::from_str(&did(server, &arguments)).expect("JSON")
}

/// Returns all documents of the table, sorted by key.
fn documents(server: &Server) -> Value {
    asked(server, r#"r.table("people").orderBy({index: "id"})"#)
}

fn with_people(data: &Path) -> Server {
    let server = Server::start(data).expect("the server starts");
    did(&server, &["table", "create", "test.people"]);
    asked(&server, r#"r.table("people").indexCreate("town")"#);
    asked(&server, r#"r.table("people").indexWait()"#);
    server
}

/// Inserts documents one by one until `is_over` is true. Counts the acknowledged ones.
fn write(server_port: u16, first: u64, is_over: &AtomicBool, acknowledged: &AtomicU64) {
    let mut connection = Connection::open(server_port, "admin", "", TIMEOUT).expect("a connection");
    for id in first.. {
        if is_over.load(Ordering::Relaxed) {
            return;
        }
        let document = format!(r#"{{"id":{id},"town":"t{}"}}"#, id % 7);
        // The server may be killed at any time.
        match connection.value(&format!("[56,[{TABLE},{document}]]")) {
            Ok(summary) => assert_eq!(summary["inserted"], json!(1), "{summary}"),
            Err(_) => return,
        }
        acknowledged.fetch_add(1, Ordering::Relaxed);
    }
}

#[test]
fn backups_continue_after_a_kill() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (data, backups) = (folder.path().join("data"), folder.path().join("backups"));
    let server = with_people(&data);
    asked(&server, r#"r.db("rethinkdb").table("users").insert({id: "bob", password: "secret"})"#);
    asked(&server, r#"r.db("test").grant("bob", {read: true})"#);
    let (is_over, acknowledged) = (AtomicBool::new(false), AtomicU64::new(0));
    let wait_for = |count: u64| {
        let end = Instant::now() + TIMEOUT;
        while acknowledged.load(Ordering::Relaxed) < count {
            assert!(Instant::now() < end, "the writer is stuck");
            std::thread::sleep(Duration::from_millis(1));
        }
    };

    // Take a full and an incremental backup during writes, then kill the server.
    let port = server.port();
    std::thread::scope(|scope| {
        scope.spawn(|| write(port, 0, &is_over, &acknowledged));
        wait_for(50);
        let first = backed_up(&server, &backups, &[]);
        assert_eq!(first["kind"], json!("base"), "{first}");
        wait_for(acknowledged.load(Ordering::Relaxed) + 50);
        let second = backed_up(&server, &backups, &["--incremental-only"]);
        assert_eq!(second["kind"], json!("increment"), "{second}");
        wait_for(acknowledged.load(Ordering::Relaxed) + 10);
        server.kill().expect("the server is killed");
        is_over.store(true, Ordering::Relaxed);
    });
    let survived = acknowledged.load(Ordering::Relaxed);

    // Writes that were acknowledged before the crash must be in the next increment.
    let server = Server::start(&data).expect("the server starts again");
    let before = documents(&server);
    let third = backed_up(&server, &backups, &["--incremental-only"]);
    assert_eq!(third["discontinued"], Value::Null);
    asked(&server, r#"r.table("people").get(3).update({town: "elsewhere"})"#);
    asked(&server, r#"r.table("people").get(4).delete()"#);
    let after = documents(&server);
    backed_up(&server, &backups, &["--incremental-only"]);
    asked(&server, r#"r.table("people").delete()"#);
    assert!(before.as_array().is_some_and(|rows| rows.len() as u64 >= survived));

    let position = third["position"].to_string();
    let earlier = folder.path().join("earlier");
    restored(&server, &backups, &earlier, &["--to-position", &position]);
    let latest = folder.path().join("latest");
    restored(&server, &backups, &latest, &[]);
    server.stop("TERM").expect("the server stops");
    for (data, expected) in [(&earlier, &before), (&latest, &after)] {
        let server = Server::start(data).expect("a server starts on what was restored");
        assert_eq!(&documents(&server), expected);
        let by_index = asked(&server, r#"r.table("people").getAll("t2", {index: "town"}).count()"#);
        let by_scan = asked(&server, r#"r.table("people").filter({town: "t2"}).count()"#);
        assert_eq!(by_index, by_scan);
        let mut bob = Connection::open(server.port(), "bob", "secret", TIMEOUT).expect("bob logs in");
        assert_eq!(
            bob.value(&format!("[43,[{TABLE}]]")).expect("bob reads"),
            json!(expected.as_array().map(Vec::len))
        );
        // A restored server has a new identity, so its backups cannot continue those of the
        // original server.
        let into = backups.display().to_string();
        let refused = photondb(&server, &["backup", "--into", &into, "--incremental-only"]);
        assert_eq!(refused.status.code(), Some(1));
        assert!(text(&refused.stderr).contains("cannot be continued"), "{}", text(&refused.stderr));
        server.stop("TERM").expect("the server stops");
        let check = Command::new(server_binary()).arg("check").arg(data).output().expect("the check runs");
        assert!(check.status.success(), "{}", text(&check.stdout));
    }
}

#[test]
fn only_admin_can_back_up_and_all_users_see_the_job() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = with_people(&folder.path().join("data"));
    let fill = r#"r.table("people").insert(r.range(3000).map(i => ({town: r.uuid(), more: r.range(30).map(j => r.uuid()).coerceTo("array")})).coerceTo("array"))"#;
    asked(&server, fill);
    asked(&server, r#"r.db("rethinkdb").table("users").insert({id: "bob", password: "secret"})"#);
    asked(&server, r#"r.grant("bob", {read: true, write: true, config: true})"#);
    let mut bob = Connection::open(server.port(), "bob", "secret", TIMEOUT).expect("bob logs in");
    let refused = bob.run("[101]", TIMEOUT).expect("an answer").response;
    assert!(refused.is_error() && refused.message().contains("Only the user `admin`"), "{refused:?}");
    let password = folder.path().join("password");
    std::fs::write(&password, "secret").expect("written");
    let into = folder.path().join("backups").display().to_string();
    let password = password.display().to_string();
    let login = ["--user", "bob", "--password-file", &password];
    let arguments = [&["backup", "--into", into.as_str()], login.as_slice()].concat();
    let refused = photondb(&server, &arguments);
    assert_eq!(refused.status.code(), Some(1));
    assert!(text(&refused.stderr).contains("Only the user `admin`"), "{}", text(&refused.stderr));

    let refused = bob.run("[102]", TIMEOUT).expect("an answer").response;
    assert!(refused.is_error() && refused.message().contains("Only the user `admin`"), "{refused:?}");

    let mut admin = server.connect().expect("a connection");
    for nonsense in ["[101,7]", "[102,1,2,3]", "[101,\"x\"]", "[101,\"1-0\",3]", "[101,null]"] {
        assert!(admin.run(nonsense, TIMEOUT).expect("an answer").response.is_error(), "{nonsense}");
    }
    let token = admin.send("[101]").expect("sent");
    assert_eq!(admin.receive(token, TIMEOUT).expect("a batch").kind, kind::PARTIAL);
    let backups = || {
        let jobs = asked(
            &server,
            r#"r.db("rethinkdb").table("jobs").filter({type: "query"}).filter(j => j("info")("query").eq("backup"))"#,
        );
        jobs.as_array().cloned().unwrap_or_default()
    };
    let jobs = backups();
    assert_eq!(jobs.len(), 1, "{jobs:?}");
    // An administrator can stop a backup like a query.
    asked(&server, &format!(r#"r.db("rethinkdb").table("jobs").get({}).delete()"#, jobs[0]["id"]));
    admin.send_continue(token).expect("sent");
    assert!(admin.receive(token, TIMEOUT).expect("an answer").message().contains("terminated"));
    assert_eq!(backups().len(), 0);
    // A backup ends with its connection.
    let token = admin.send("[101]").expect("sent");
    assert_eq!(admin.receive(token, TIMEOUT).expect("a batch").kind, kind::PARTIAL);
    drop(admin);
    let end = Instant::now() + TIMEOUT;
    while !backups().is_empty() {
        assert!(Instant::now() < end, "the backup outlives its connection");
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn directories_without_a_server_are_backed_up_and_damage_is_reported() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (data, backups) = (folder.path().join("data"), folder.path().join("backups"));
    let server = with_people(&data);
    asked(&server, r#"r.table("people").insert(r.range(100).map(i => ({id: i})).coerceTo("array"))"#);
    let (data_text, into) = (data.display().to_string(), backups.display().to_string());
    let busy = photondb(&server, &["backup", "--into", &into, "--data-dir", &data_text]);
    assert_eq!(busy.status.code(), Some(3), "{}", text(&busy.stderr));
    backed_up(&server, &backups, &[]);
    asked(&server, r#"r.table("people").insert({id: "later"})"#);
    server.stop("TERM").expect("the server stops");
    let elsewhere = tempfile::tempdir().expect("a temporary folder");
    let server = Server::start(&elsewhere.path().join("data")).expect("another server starts");
    let report = backed_up(&server, &backups, &["--data-dir", &data_text]);
    assert_eq!((&report["kind"], &report["discontinued"]), (&json!("increment"), &Value::Null), "{report}");
    let report = backed_up(&server, &backups, &["--data-dir", &data_text, "--full"]);
    assert_eq!(report["kind"], json!("base"));
    let listed: Value =
        serde_json::from_str(&did(&server, &["backup", "list", &into, "-o", "json"])).expect("JSON");
    let files: Vec<String> = listed
        .as_array()
        .expect("rows")
        .iter()
        .map(|row| row["file"].as_str().expect("a name").to_owned())
        .collect();
    assert_eq!(files.len(), 3);
    assert!(did(&server, &["backup", "verify", &into]).contains("3 backups"));

    let path = backups.join(&files[0]);
    let mut bytes = std::fs::read(&path).expect("read");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&path, bytes).expect("written");
    let verified = photondb(&server, &["backup", "verify", &into]);
    assert_eq!(verified.status.code(), Some(1));
    let errors = text(&verified.stderr);
    assert!(errors.contains(&files[0]) && errors.contains("1 damaged file"), "{errors}");
    // With `--keep 1`, everything older than the newest full backup is deleted.
    let report = backed_up(&server, &backups, &["--data-dir", &data_text, "--keep", "1"]);
    assert_eq!((&report["files_removed"], &report["file"]), (&json!(2), &Value::Null), "{report}");
    assert!(did(&server, &["backup", "verify", &into]).contains("1 backup "));
    let new = folder.path().join("new");
    assert_eq!(restored(&server, &backups, &new, &[])["records"], json!(0));
}

#[test]
#[ignore = "long run"]
fn unused_space_can_be_returned() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = folder.path().join("data");
    let server = with_people(&data);
    let insert = r#"r.table("people").insert(r.range(60000).map(i => ({id: i, text: r.range(12).map(j => r.uuid()).coerceTo("array")})).coerceTo("array"))"#;
    asked(&server, insert);
    asked(&server, r#"r.table("people").filter(r.row("id").mod(8).ne(0)).delete()"#);
    let report: Value =
        serde_json::from_str(&did(&server, &["admin", "compact", "-o", "json"])).expect("JSON");
    let bytes = |name: &str| report[name].as_u64().expect("bytes");
    assert!(bytes("data_bytes_after") < 20_000_000, "{report}");
    assert_eq!(asked(&server, r#"r.table("people").count()"#), json!(7500));
    server.stop("TERM").expect("the server stops");
    let elsewhere = Server::start(&folder.path().join("other")).expect("another server starts");
    did(&elsewhere, &["admin", "compact", "--data-dir", &data.display().to_string()]);
    let check = Command::new(server_binary()).arg("check").arg(&data).output().expect("the check runs");
    assert!(check.status.success(), "{}", text(&check.stdout));
}

/// Copies the backups of a directory into another one, as a tool for buckets does.
fn upload(volume: &Path, bucket: &Path) {
    std::fs::create_dir_all(bucket).expect("a folder");
    for entry in std::fs::read_dir(volume).expect("listed").map(|entry| entry.expect("an entry")) {
        std::fs::copy(entry.path(), bucket.join(entry.file_name())).expect("copied");
    }
}

#[test]
fn the_state_after_a_recovery_is_restored_from_a_bucket_and_from_a_tar_file() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = |name: &str| folder.path().join(name);
    let text_of = |name: &str| path(name).display().to_string();
    let lost = with_people(&path("lost"));
    for flags in [&[][..], &[], &["--full"]] {
        asked(&lost, r#"r.table("people").insert({town: "before"})"#);
        backed_up(&lost, &path("first"), flags);
    }
    upload(&path("first"), &path("bucket"));
    assert_eq!(restored(&lost, &path("bucket"), &path("recovered"), &[])["histories"], json!(1));
    let recovered = Server::start(&path("recovered")).expect("the server starts");
    asked(&recovered, r#"r.table("people").insert({town: "after"})"#);
    backed_up(&recovered, &path("second"), &[]);
    upload(&path("second"), &path("bucket"));

    let listed = did(&recovered, &["backup", "list", &text_of("bucket"), "-o", "json"]);
    let listed: Vec<Value> = serde_json::from_str(&listed).expect("JSON");
    assert_eq!(listed.iter().map(|file| file["history"].clone()).collect::<Value>(), json!([1, 1, 1, 2]));
    let packed = Command::new("tar").args(["cf", "bucket.tar", "bucket"]).current_dir(folder.path()).status();
    assert!(packed.expect("tar runs").success());
    for (source, data) in [("bucket", "one"), ("bucket.tar", "other")] {
        let verified = did(&recovered, &["backup", "verify", &text_of(source), "-o", "table"]);
        assert!(verified.contains("There are 2 histories"), "{verified}");
        let output = photondb(&recovered, &["restore", &text_of(source), "--data-dir", &text_of(data)]);
        assert!(text(&output.stderr).contains("history 2 (restored)"), "{output:?}");
        assert_eq!(documents(&Server::start(&path(data)).expect("the server starts")), documents(&recovered));
    }

    // All remaining files are intact, but the newest one continues nothing.
    asked(&recovered, r#"r.table("people").delete()"#);
    assert_eq!(backed_up(&recovered, &path("bucket"), &[])["kind"], json!("increment"));
    std::fs::remove_file(path("bucket").join(listed[3]["file"].as_str().expect("a name"))).expect("removed");
    let output = photondb(&recovered, &["backup", "verify", &text_of("bucket")]);
    assert!(!output.status.success() && text(&output.stderr).contains("no predecessor"), "{output:?}");
}

/// Runs the binary without a server, in a folder.
fn offline(folder: &Path, words: &str) -> Output {
    Command::new(server_binary())
        .env_clear()
        .current_dir(folder)
        .args(words.split(' '))
        .output()
        .expect("the binary runs")
}

/// Runs the binary without a server. The command must fail with an explanation.
#[track_caller]
fn assert_refused(folder: &Path, words: &str, expected: &str) {
    let output = offline(folder, words);
    assert!(!output.status.success() && text(&output.stderr).contains(expected), "{words}: {output:?}");
}

#[track_caller]
fn assert_done(folder: &Path, words: &str) -> String {
    let output = offline(folder, words);
    assert!(output.status.success(), "{words}: {output:?}");
    text(&output.stdout)
}

#[test]
fn a_member_is_only_backed_up_while_it_runs() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (server, _) =
        Server::found_cluster(&folder.path().join("data"), &ServerOptions::default()).expect("starts");
    asked(&server, r#"r.tableCreate("people")"#);
    asked(&server, r#"r.table("people").insert([{id: 1}, {id: 2}])"#);
    backed_up(&server, &folder.path().join("backups"), &[]);
    server.kill().expect("the server is killed");

    assert_refused(folder.path(), "backup --data-dir data --into backups", "--connect");
    assert!(assert_done(folder.path(), "backup verify backups -o table").contains("has 2 documents"));
}

#[test]
fn another_database_neither_hides_nor_deletes_backups() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    for name in ["lost", "empty"] {
        std::fs::create_dir(folder.join(name)).expect("a folder");
        assert_done(folder, &format!("query --data-dir {name} r.tableCreate('of_{name}')"));
    }
    assert_done(folder, "backup --data-dir lost --into backups");

    let empty = Server::start(&folder.join("empty")).expect("the server starts");
    for flags in ["", " --full --keep 1", " --full-after 0 --keep 1"] {
        let words = format!("backup --connect 127.0.0.1:{} --into backups{flags}", empty.port());
        assert_refused(folder, &words, "another database");
    }
    assert_done(folder, "restore backups --data-dir restored");
    assert!(assert_done(folder, "query --data-dir restored r.tableList()").contains("of_lost"));

    // A copy into the same bucket gets past that refusal.
    backed_up(&empty, &folder.join("volume"), &[]);
    upload(&folder.join("volume"), &folder.join("backups"));
    assert_refused(folder, "restore backups --data-dir unclear", "several databases");
    assert_refused(folder, "backup verify backups", "several databases");
    let words = format!("backup --connect 127.0.0.1:{} --into backups --keep 1", empty.port());
    assert_refused(folder, &words, "another database");

    let listed: Value =
        serde_json::from_str(&assert_done(folder, "backup list backups -o json")).expect("JSON");
    let time = listed[0]["time"].as_str().expect("a time");
    assert_done(folder, &format!("restore backups --data-dir chosen --to {time}"));
    assert!(assert_done(folder, "query --data-dir chosen r.tableList()").contains("of_lost"));
}

#[test]
fn backups_with_an_unknown_key_are_not_replaced() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    for (name, digit) in [("lost", "1"), ("empty", "2")] {
        std::fs::create_dir(folder.join(name)).expect("a folder");
        std::fs::write(folder.join(format!("{name}.key")), digit.repeat(64)).expect("written");
        assert_done(folder, &format!("query --data-dir {name} --encryption-key-file {name}.key r.dbList()"));
    }

    let backup = |name: &str| {
        format!("backup --data-dir {name} --encryption-key-file {name}.key --into backups --keep 1")
    };
    assert_done(folder, &backup("lost"));
    assert_refused(folder, &backup("empty"), "may have backups of another database");
}

#[test]
fn a_recovered_cluster_continues_in_the_directory_of_the_lost_one() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let backups = folder.path().join("backups");
    let found = |name: &str| {
        Server::found_cluster(&folder.path().join(name), &ServerOptions::default()).expect("starts").0
    };
    let lost = found("lost");
    asked(&lost, r#"r.tableCreate("people")"#);
    backed_up(&lost, &backups, &[]);
    restored(&lost, &backups, &folder.path().join("recovered"), &[]);

    let recovered = found("recovered");
    asked(&recovered, r#"r.table("people").insert({id: 1})"#);
    let report = backed_up(&recovered, &backups, &["--full-after=7", "--keep=4"]);
    assert_eq!(report["kind"], json!("base"), "{report}");
    assert!(assert_done(folder.path(), "backup verify backups -o table").contains("has 1 document"));
}

#[test]
fn backups_that_would_protect_nothing_are_refused() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    let server = with_people(&folder.join("data"));
    let backup = format!("backup --connect 127.0.0.1:{} --into", server.port());
    assert_refused(folder, &format!("{backup} s3://bucket/shop"), "a folder of this machine");
    assert_refused(folder, &format!("{backup} data/mine"), "inside the data directory");

    std::fs::create_dir(folder.join("unmounted")).expect("a folder");
    assert_refused(folder, "backup --data-dir unmounted --into backups", "is not a data directory");
    assert_eq!(std::fs::read_dir(folder).expect("lists").count(), 2, "no backup was begun");
}

/// Changes the stored bytes of the document with the field `planted`, behind the back of its table.
fn alter_document(data: &Path, alter: fn(&mut Vec<u8>)) {
    let engine = DiskEngine::open(OpenOptions::new(Arc::new(RealDisk::open(data, None).expect("opens"))))
        .expect("opens");
    let snapshot = engine.snapshot();
    let mut batch = Batch::new();
    for (tree, _) in snapshot.trees().expect("trees") {
        let first = snapshot.range(tree, KeyRange::all(), Direction::Forward).next().expect("reads");
        if let Some((key, value)) = first.filter(|(_, value)| text(value).contains("planted")) {
            let mut value = value.to_vec();
            alter(&mut value);
            batch.put(tree, key, value);
        }
    }
    engine.wait_durable(engine.commit(batch).expect("commits")).expect("is durable");
}

#[test]
fn verify_finds_wrong_documents_and_indexes_in_intact_files() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = folder.path().join("data");
    let server = with_people(&data);
    asked(&server, r#"r.table("people").insert({id: 1, planted: true, town: "Oslo"})"#);
    server.stop("TERM").expect("the server stops");

    let check = |expected: &str| {
        assert!(offline(folder.path(), "backup --data-dir data --into backups").status.success());
        assert!(offline(folder.path(), "backup verify backups --checksums-only").status.success());
        let verified = offline(folder.path(), "backup verify backups --temp-dir .");
        assert!(!verified.status.success() && text(&verified.stderr).contains(expected), "{verified:?}");
        assert_eq!(std::fs::read_dir(folder.path()).expect("lists").count(), 2, "the trial is removed");
    };
    alter_document(&data, |value| {
        let town = value.windows(4).position(|word| word == b"Oslo").expect("has the town");
        value[town] = b'A';
    });
    check("test.people: index `town` lacks an entry");
    alter_document(&data, |value| value.rotate_right(8));
    check("test.people: the document");
}

#[test]
fn verify_fails_without_a_temporary_folder() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = with_people(&folder.path().join("data"));
    backed_up(&server, &folder.path().join("backups"), &[]);

    let verified = Command::new(server_binary())
        .current_dir(&folder)
        .env("TMPDIR", "absent")
        .args(["backup", "verify", "backups"])
        .output()
        .expect("the binary runs");
    assert_eq!(verified.status.code(), Some(1), "{verified:?}");
    assert!(text(&verified.stderr).contains("--checksums-only"), "{verified:?}");

    assert!(!offline(folder.path(), "backup verify backups --temp-dir absent").status.success());
}

#[test]
fn the_log_leads_to_the_state_before_an_accident() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let backups = folder.path().join("backups");
    let server = with_people(&folder.path().join("data"));
    backed_up(&server, &backups, &[]);
    for query in [
        r#"r.table("people").insert([{id: 1, town: "Oslo"}, {id: 2}])"#,
        r#"r.tableCreate("pets")"#,
        r#"r.table("people").get(1).delete()"#,
        r#"r.table("pets").config().update({name: "cats"})"#,
        r#"r.tableDrop("people")"#,
    ] {
        asked(&server, query);
        backed_up(&server, &backups, &[]);
    }

    let log = |flags: &str| -> Vec<Value> {
        let output = offline(folder.path(), &format!("backup log backups -o json{flags}"));
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))
    };
    let commits = log("");
    let summary = |row: &Value| json!([row["table"], row["action"], row["written"], row["deleted"]]);
    let expected = json!([
        ["test.people", "write", 2, 0],
        ["test.pets", "create", 0, 0],
        ["test.people", "write", 0, 1],
        ["test.cats", "rename", 0, 0],
        ["test.pets", "rename", 0, 0],
        ["test.people", "drop", 0, 0],
    ]);
    assert_eq!(commits.iter().map(summary).collect::<Value>(), expected);
    let [from, to] = [1, 3].map(|row| commits[row]["time"].as_str().expect("a time"));
    assert_eq!(log(&format!(" --table people --from {from} --to {to}")), commits[2..3]);

    let before = (commits[2]["position"].as_u64().expect("a position") - 1).to_string();
    restored(&server, &backups, &folder.path().join("before"), &["--to-position", &before]);
    let counted = offline(folder.path(), "query --data-dir before r.table('people').count()");
    assert_eq!(text(&counted.stdout).trim(), "2");
}
