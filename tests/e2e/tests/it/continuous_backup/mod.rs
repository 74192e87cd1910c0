//! Servers with a continuous backup that are killed under writes, and lose their directories.

#[cfg(target_os = "linux")]
mod combined;
mod completeness;
mod modes;
mod points;
mod stores;
mod trials;

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicBool, AtomicU16, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant, SystemTime};

use photondb_test_support::{Cluster, Connection, Server, ServerOptions, server_binary};
use serde_json::{Value, json};
use tempfile::tempdir;

use self::stores::{SECRET, Store};

const PATIENCE: Duration = Duration::from_secs(180);
const TABLES: [&str; 2] = ["debits", "credits"];
const ISSUES: &str =
    r#"r.db("rethinkdb").table("current_issues").filter({type: "continuous_backup_behind"})"#;

fn wait<T>(what: &str, mut result: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(result) = result() {
            return result;
        }
        assert!(Instant::now() < deadline, "waited in vain for {what}");
        thread::sleep(Duration::from_millis(50));
    }
}

fn now_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_millis() as u64
}

/// The body of a successful response.
fn request(port: u16, method_and_path: &str, body: &str) -> Option<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
    stream.set_read_timeout(Some(PATIENCE)).ok()?;
    let kind = if body.starts_with('{') { "Content-Type: application/json\r\n" } else { "" };
    let headers = format!("Host: localhost\r\n{kind}Content-Length: {}", body.len());
    stream.write_all(format!("{method_and_path} HTTP/1.0\r\n{headers}\r\n\r\n{body}").as_bytes()).ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    let (head, body) = response.split_once("\r\n\r\n")?;
    head.split(' ').nth(1)?.starts_with('2').then(|| body.to_owned())
}

fn metric(server: &Server, name: &str) -> Option<f64> {
    let metrics = request(server.http_port()?, "GET /_metrics", "")?;
    let prefix = format!("photondb_continuous_backup_{name} ");
    metrics.lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok())
}

/// Waits until the backup has everything that was written so far. Returns the time up to which it is complete.
fn wait_for_backup(server: &Server) -> u64 {
    let start_ms = now_ms();
    let time_ms = || Some((metric(server, "timestamp_seconds")? * 1000.0) as u64);
    wait("the backup", || time_ms().filter(|time_ms| *time_ms > start_ms))
}

fn photondb(arguments: &[&str], more: &[String]) -> Output {
    Command::new(server_binary()).env_clear().args(arguments).args(more).output().expect("the binary runs")
}

fn printed(output: Output) -> Value {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    // A statement without rows prints nothing.
    if output.stdout.is_empty() { Value::Null } else { serde_json::from_slice(&output.stdout).expect("JSON") }
}

fn ask(server: &Server, query: &str) -> Value {
    printed(photondb(&["query", "-c", &format!("127.0.0.1:{}", server.port()), "-o", "json", query], &[]))
}

fn serve_arguments(store: &Store) -> Vec<String> {
    [vec!["--backup-to".to_owned()], store.arguments()].concat()
}

fn start(data: &Path, store: &Store) -> Server {
    let options = ServerOptions { arguments: serve_arguments(store), http: true, ..ServerOptions::default() };
    Server::start_with(data, &options).expect("the server starts")
}

fn create_tables(server: &Server) {
    for table in TABLES {
        ask(server, &format!("r.tableCreate('{table}')"));
    }
}

fn files(store: &Store) -> Vec<Value> {
    let listed = printed(photondb(&["backup", "list", "-o", "json"], &store.arguments()));
    listed.as_array().cloned().expect("an array")
}

fn restore(store: &Store, data: &Path) {
    let data = data.display().to_string();
    printed(photondb(&["restore", "--data-dir", &data, "-o", "json"], &store.arguments()));
    let checked = photondb(&["check", &data], &[]);
    assert!(checked.status.success(), "{}", String::from_utf8_lossy(&checked.stdout));
}

/// A client whose transactions each insert one key into both tables.
struct Writer {
    progress: Arc<Progress>,
    thread: JoinHandle<()>,
}

#[derive(Default)]
struct Progress {
    port: AtomicU16,
    is_over: AtomicBool,
    /// The keys, with the times of their acknowledgements.
    acknowledged: Mutex<Vec<(u64, u64)>>,
}

impl Progress {
    fn write(&self, keys: &mut std::ops::RangeFrom<u64>) -> Option<()> {
        let mut connection =
            Connection::open(self.port.load(Ordering::Relaxed), "admin", "", PATIENCE).ok()?;
        for key in keys.take_while(|_| !self.is_over.load(Ordering::Relaxed)) {
            let inserts = TABLES.map(|table| json!([56, [[15, [table]], {"id": key}]]));
            let query = json!([1, [2, inserts], {"read_mode": "serializable"}]);
            if !connection.run(&query.to_string(), PATIENCE).ok()?.response.is_error() {
                self.acknowledged.lock().expect("no panic").push((key, now_ms()));
            }
            thread::sleep(Duration::from_millis(2));
        }
        Some(())
    }
}

impl Writer {
    fn start(server: &Server) -> Self {
        let progress = Arc::new(Progress { port: server.port().into(), ..Progress::default() });
        let own = Arc::clone(&progress);
        let thread = thread::spawn(move || {
            let mut keys = 0..;
            while own.write(&mut keys).is_none() && !own.is_over.load(Ordering::Relaxed) {
                thread::sleep(Duration::from_millis(20));
            }
        });
        Self { progress, thread }
    }

    fn wait_for_writes(&self) {
        let count = || self.progress.acknowledged.lock().expect("no panic").len();
        let wanted = count() + 20;
        wait("writes", || (count() >= wanted).then_some(()));
    }

    /// Checks that a server has only whole transactions, and all that were acknowledged before a time.
    fn check(self, restored: &Server, complete_ms: u64) {
        self.progress.is_over.store(true, Ordering::Relaxed);
        self.thread.join().expect("no panic");
        let [debits, credits] = TABLES.map(|table| {
            let keys = ask(restored, &format!("r.table('{table}').between(0, r.maxval)('id')"));
            serde_json::from_value::<BTreeSet<u64>>(keys).expect("keys")
        });
        assert_eq!(debits, credits);
        let acknowledged = self.progress.acknowledged.lock().expect("no panic");
        let due: Vec<_> = acknowledged.iter().filter(|(_, time_ms)| *time_ms < complete_ms).collect();
        assert!(due.len() >= 20);
        assert_eq!(due.into_iter().find(|(key, _)| !debits.contains(key)), None);
    }
}

fn lose_a_server(folder: &Path, store: &Store) {
    let server = start(&folder.join("data"), store);
    create_tables(&server);
    let writer = Writer::start(&server);
    wait_for_backup(&server);
    store.outage(|| {
        writer.wait_for_writes();
        wait("a lag", || metric(&server, "lag_seconds").filter(|seconds| *seconds > 2.0));
        let issue = wait("the issue", || ask(&server, ISSUES).get(0).cloned());
        assert_eq!(issue["info"]["destination"], store.arguments()[0]);
        writer.wait_for_writes();
    });
    wait("the end of the issue", || ask(&server, ISSUES).get(0).is_none().then_some(()));
    writer.wait_for_writes();
    let complete_ms = wait_for_backup(&server);
    let tables =
        ask(&server, r#"["server_status", "logs"].map(t => r.db("rethinkdb").table(t).coerceTo("array"))"#);
    assert!(!format!("{tables}{}", server.output()).contains(SECRET));
    server.kill().expect("killed");
    std::fs::remove_dir_all(folder.join("data")).expect("removed");

    // The empty server that a service manager would start does not hide the backup.
    let empty = start(&folder.join("empty"), store);
    wait("a refusal", || ask(&empty, ISSUES).to_string().contains("another database").then_some(()));
    drop(empty);

    restore(store, &folder.join("data"));
    let restored = start(&folder.join("data"), store);
    writer.check(&restored, complete_ms);

    // The restored server has a timeline of its own, which is now the one that is restored.
    wait_for_backup(&restored);
    ask(&restored, "r.table('debits').insert({id: 'late'})");
    wait_for_backup(&restored);
    drop(restored);
    restore(store, &folder.join("again"));
    let again = Server::start(&folder.join("again")).expect("the server starts");
    assert_eq!(ask(&again, "r.table('debits').get('late')"), json!({"id": "late"}));
    let first = folder.join("first").display().to_string();
    let timeline = files(store)[0]["timeline"].as_str().expect("a timeline").to_owned();
    printed(photondb(
        &["restore", "--data-dir", &first, "--timeline", &timeline, "-o", "json"],
        &store.arguments(),
    ));
    let query = ["query", "--data-dir", &first, "-o", "json", "r.table('debits').getAll('late').count()"];
    assert_eq!(printed(photondb(&query, &[])), 0);
}

fn expire_the_first_base(folder: &Path, store: &Store) {
    let mut arguments = serve_arguments(store);
    arguments.extend(["--backup-full-after=0.00001".to_owned(), "--backup-retention=0.00001".to_owned()]);
    let options = ServerOptions { arguments, http: true, ..ServerOptions::default() };
    let server = Server::start_with(&folder.join("data"), &options).expect("the server starts");
    create_tables(&server);
    let writer = Writer::start(&server);
    wait_for_backup(&server);
    wait("the removal", || {
        let listed = photondb(&["backup", "list", "-o", "json"], &store.arguments());
        (listed.status.success() && !String::from_utf8_lossy(&listed.stdout).contains("000001-base"))
            .then_some(())
    });
    writer.wait_for_writes();
    let complete_ms = wait_for_backup(&server);
    drop(server);
    restore(store, &folder.join("restored"));
    writer.check(&Server::start(&folder.join("restored")).expect("the server starts"), complete_ms);
}

fn lose_a_leader_and_then_the_cluster(folder: &Path, store: &Store) {
    let mut cluster =
        Cluster::start_with_http_and(folder, &serve_arguments(store), create_tables).expect("starts");
    let leader = cluster.leader().expect("a leader");
    let first = cluster.members[leader].server.as_ref().expect("runs");
    // Each server has a log with positions of its own.
    ask(
        first,
        "r.table('debits').insert(r.range(-200, 0).map(id => ({id: id, text: r.uuid().add(r.uuid())})))",
    );
    ask(first, "r.table('debits').reconfigure({shards: 3, replicas: 2})");
    ask(first, "r.table('debits').wait()");
    let writer = Writer::start(first);
    writer.wait_for_writes();
    wait_for_backup(first);
    writer.wait_for_writes();
    cluster.members[leader].server.take().expect("runs").kill().expect("killed");
    std::fs::remove_dir_all(&cluster.members[leader].directory).expect("removed");

    let running = || cluster.members.iter().filter_map(|member| member.server.as_ref());
    let next = wait("a leader", || running().find(|server| metric(server, "lag_seconds").is_some()));
    writer.progress.port.store(next.port(), Ordering::Relaxed);
    writer.wait_for_writes();
    let start_ms = now_ms() as f64;
    let complete_ms = wait("the backup", || {
        let mut times_ms = running().filter_map(|server| Some(metric(server, "timestamp_seconds")? * 1000.0));
        times_ms.find(|time_ms| *time_ms > start_ms)
    });
    drop(cluster);

    let files = files(store);
    assert!(files.iter().all(|file| file["timeline"] == files[0]["timeline"]), "{files:?}");
    assert_eq!(files.iter().filter(|file| file["kind"] == "base").count(), 1, "{files:?}");
    restore(store, &folder.join("restored"));
    let restored = Server::start(&folder.join("restored")).expect("the server starts");
    assert_eq!(ask(&restored, "r.table('debits').hasFields('text').count()"), 200);
    writer.check(&restored, complete_ms as u64);
}

#[test]
fn lost_server_is_restored_from_a_directory() {
    let folder = tempdir().expect("a folder");
    lose_a_server(folder.path(), &Store::directory(folder.path()));
}

#[test]
fn next_leader_continues_in_a_directory() {
    let folder = tempdir().expect("a folder");
    lose_a_leader_and_then_the_cluster(folder.path(), &Store::directory(folder.path()));
}

#[test]
#[ignore = "long run; needs SeaweedFS"]
fn lost_server_is_restored_from_s3() {
    let folder = tempdir().expect("a folder");
    lose_a_server(folder.path(), &Store::seaweedfs(folder.path()));
}

#[test]
#[ignore = "long run; needs SeaweedFS"]
fn next_leader_continues_in_s3() {
    let folder = tempdir().expect("a folder");
    lose_a_leader_and_then_the_cluster(folder.path(), &Store::seaweedfs(folder.path()));
}

#[test]
fn old_files_are_removed_from_a_directory() {
    let folder = tempdir().expect("a folder");
    expire_the_first_base(folder.path(), &Store::directory(folder.path()));
}

#[test]
#[ignore = "long run; needs SeaweedFS"]
fn old_files_are_removed_from_s3() {
    let folder = tempdir().expect("a folder");
    expire_the_first_base(folder.path(), &Store::seaweedfs(folder.path()));
}

#[test]
#[ignore = "long run; needs SeaweedFS"]
fn long_files_are_sent_in_parts() {
    let folder = tempdir().expect("a folder");
    let store = Store::seaweedfs(folder.path());
    let server = Server::start(&folder.path().join("data")).expect("the server starts");
    let mut random = fastrand::Rng::with_seed(1);
    let text: String = std::iter::repeat_with(|| random.alphanumeric()).take(1 << 20).collect();
    create_tables(&server);
    let insert = json!([56, [[15, ["debits"]], {"text": text}]]).to_string();
    for _ in 0..20 {
        server.connect().expect("connects").value(&insert).expect("inserts");
    }
    drop(server);
    wait_for_backup(&start(&folder.path().join("data"), &store));
    assert!(files(&store)[0]["bytes"].as_u64() > Some(17 << 20));
    printed(photondb(&["backup", "verify", "-o", "json"], &store.arguments()));
}

#[test]
fn cold_rows_and_the_last_writes_before_a_stop_come_back() {
    let folder = tempdir().expect("a folder");
    let store = Store::directory(folder.path());
    let data = folder.path().join("data");
    let insert_and_flush = |server: &Server, first: u32| {
        ask(
            server,
            &format!("INSERT INTO notes SELECT i, 'note' FROM generate_series({first}, {first} + 49) i"),
        );
        assert_eq!(ask(server, "FLUSH TABLE notes")[0]["rows"], 50);
    };
    let server = Server::start(&data).expect("the server starts");
    ask(&server, "CREATE TABLE notes (id int PRIMARY KEY, body text) STORAGE local");
    insert_and_flush(&server, 1);
    drop(server);
    let server = start(&data, &store);
    wait_for_backup(&server);
    insert_and_flush(&server, 51);
    wait_for_backup(&server);
    ask(&server, "UPDATE notes SET body = 'changed' WHERE id = 7");
    assert!(server.stop("TERM").expect("stops").success());
    std::fs::remove_dir_all(&data).expect("removed");
    restore(&store, &data);
    let restored = Server::start(&data).expect("the server starts");
    assert_eq!(ask(&restored, "r.table('notes').filter({body: 'note'}).count()"), 99);
    assert_eq!(ask(&restored, "r.table('notes').get(7)('body')"), "changed");
}

#[test]
fn unusable_destinations_are_refused_at_the_start() {
    let folder = tempdir().expect("a folder");
    let data = folder.path().join("data").display().to_string();
    let keys = format!(
        r#"--backup-credentials={{"key": "a", "secret": "{SECRET}", "endpoint": "http://127.0.0.1:1"}}"#
    );
    let with_password = format!("--backup-to=s3://a:{SECRET}@files");
    let inside = format!("--backup-to={}/absent/../data/backups", folder.path().display());
    for (arguments, expected) in [
        (["--backup-to=s3://files", "--no-http-admin"], "needs --backup-credentials"),
        (["--backup-to=ftp://files", keys.as_str()], "must begin with `s3://`"),
        ([with_password.as_str(), keys.as_str()], "must have the form"),
        (["--backup-to=s3://files", "--backup-credentials={}"], "neither keys nor `instance`"),
        (["--backup-to=store", "--backup-retention=0"], "above 0"),
        (["--backup-to=s3:/files/shop", "--no-http-admin"], "two slashes"),
        ([inside.as_str(), "--no-http-admin"], "inside the data directory"),
        (["--backup-to=files/shop", keys.as_str()], "but no bucket"),
        (["--backup-verify-after=1", "--no-http-admin"], "no effect without --backup-to"),
        (["--backup-retention=7", "--no-http-admin"], "no effect without --backup-to"),
        (["--backup-to=store", "--backup-verify-dir=trials"], "no effect without --backup-verify-after"),
        (["--backup-dir=s3://files", "--no-http-admin"], "a folder of this machine"),
    ] {
        let output = photondb(&["serve", "-d", &data], &arguments.map(str::to_owned));
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(expected) && !error.contains(SECRET), "{error}");
        assert!(!Path::new(&data).exists());
    }
}
